/* SPDX-License-Identifier: MIT
 *
 * The table of a worker's in-flight jobs: those that it has reserved, and whose outcome it has not
 * stored yet. It belongs to the scheduler, the part of the worker that fetches jobs and hands them
 * to the child processes that run them. Each entry (a jobq__inflight) passes through these phases:
 *
 *     FREE         the entry is unused
 *     PREFETCHED   the job is reserved, and waits in this table
 *     ASSIGNED     it was sent to a child, or runs in this process if there are no children
 *     ENDED        its outcome is known; once that is stored, the entry is FREE again
 */
#ifndef JOBQ_WORKER_SCHEDULER_JOB_TABLE_H
#define JOBQ_WORKER_SCHEDULER_JOB_TABLE_H

#include "worker/scheduler/children.h"
#include "worker/scheduler/state.h"

typedef struct jobq__job_table {
    jobq__inflight *entries;
    size_t capacity;

    /* The entries by phase. Those in phase ASSIGNED are in a list of their child. */
    jobq__inflight_list unused, prefetched, ended;

    size_t assigned_count;       /* jobs in phase ASSIGNED */
    size_t postponed_count;      /* ended jobs that cannot be stored yet (postponed.h) */
    int64_t ran_count;           /* jobs whose handler has run; see jobq__jobs_count_run */
    int64_t hook_count;          /* internal jobs that run a dead job's `failed` callback */
    size_t progress_dirty_count; /* running jobs with unwritten progress */

    jobq__fetch_batch *free_batches; /* kept for reuse by jobq__jobs_acquire_batch */

    /* A heartbeat gives the store the "running list" of the jobs that have started. If the worker
     * dies, those jobs count as crashed. */
    bool running_list_changed; /* since the last heartbeat */
    /* A job on the stored list will not start after all. A heartbeat is needed now, so that the job
     * cannot be blamed for a crash. */
    bool running_list_is_stale;
} jobq__job_table;

/* ---- the table ------------------------------------------------------------------------------- */

/* Creates n entries. Each borrows one of `deliveries`. A delivery is the part of an entry that a
 * pool keeps in shared memory, where it survives a crash of this process. Returns 0 or
 * JOBQ_ENOMEM. */
int jobq__jobs_init(jobq__scheduler *scheduler, jobq__delivery *deliveries, size_t n);
void jobq__jobs_free(jobq__scheduler *scheduler);
size_t jobq__jobs_count(const jobq__scheduler *scheduler); /* in any phase but FREE */
/* Returns the job that was reserved with this token, or NULL. */
jobq__inflight *jobq__jobs_find(jobq__scheduler *scheduler, jobq_lease_token token);

/* ---- changing the phase ---------------------------------------------------------------------- */

/* Returns a cleared entry, or NULL if all entries are in use. */
jobq__inflight *jobq__jobs_allocate(jobq__scheduler *scheduler);
/* Makes a new entry PREFETCHED, once its delivery has been filled in. */
void jobq__jobs_add(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Moves a job from PREFETCHED to ASSIGNED. In a pool, delivery->slot selects the child. */
void jobq__jobs_assign(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Moves an assigned job that will not start to the front of the prefetched jobs. */
void jobq__jobs_unassign(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Takes an assigned job back from its child and unassigns it, unless the child has started it. */
void jobq__jobs_revoke(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Moves a job to ENDED. A later store call writes its outcome. */
void jobq__jobs_end(jobq__scheduler *scheduler, jobq__inflight *inflight, jobq_outcome outcome);
/* Ends all prefetched jobs as unstarted, so that they go back to their queues. */
void jobq__jobs_requeue_prefetched(jobq__scheduler *scheduler);
/* Handles a job that is no longer reserved for this worker. An unstarted one is dropped. A running
 * one is flagged, so that its handler can notice. */
void jobq__jobs_lose_lease(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Frees the entry, in any phase. This does not write to the store. */
void jobq__jobs_drop(jobq__scheduler *scheduler, jobq__inflight *inflight);

/* ---- the state of one job -------------------------------------------------------------------- */

/* Records that the job has run, for the options max_jobs and `once`, which stop the worker. */
void jobq__jobs_count_run(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Decides from the retry policy whether an ended job is done, retried, dead and so on, and saves
 * that in inflight->disposition. Further calls keep the first decision. */
void jobq__jobs_decide(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Lets the job's child reuse its buffer for a large result, which this job has occupied. */
void jobq__jobs_release_result_buffer(const jobq__scheduler *scheduler,
                                      const jobq__inflight *inflight);
/* Removes a job that will not start after all from the running list. */
void jobq__jobs_unmark_running(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Whether the handler has asked for a done statement: SQL that completes the job in the
 * application's own transaction. Such a job can disappear from the store while it runs. */
bool jobq__jobs_has_done_statement(const jobq__scheduler *scheduler,
                                   const jobq__inflight *inflight);

/* ---- the memory of fetched jobs -------------------------------------------------------------- */

/* The jobs of one fetch share a block of memory, a batch, which is released with the last of them.
 * Returns an empty batch, or NULL if memory runs out. */
jobq__fetch_batch *jobq__jobs_acquire_batch(jobq__scheduler *scheduler);
/* Empties the batch and keeps it for reuse. */
void jobq__jobs_release_batch(jobq__scheduler *scheduler, jobq__fetch_batch *fetch);

/* Drops one job's reference to its fetch batch, and releases the batch with the last one. */
static inline void jobq__jobs_unref_batch(jobq__scheduler *scheduler, jobq__fetch_batch *fetch)
{
    if (--fetch->ref_count == 0)
        jobq__jobs_release_batch(scheduler, fetch);
}

#endif
