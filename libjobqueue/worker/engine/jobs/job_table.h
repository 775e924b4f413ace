/* SPDX-License-Identifier: MIT
 *
 * The table of the jobs that this worker has reserved, and whose outcome it has not stored yet.
 * inflight.h shows their phases.
 */
#ifndef JOBQ_WORKER_ENGINE_JOBS_JOB_TABLE_H
#define JOBQ_WORKER_ENGINE_JOBS_JOB_TABLE_H

#include "worker/engine/children/children.h"
#include "worker/engine/jobs/inflight.h"
#include "worker/engine/state.h"

typedef struct jobq__job_table {
    jobq__inflight *entries;
    size_t capacity;

    /* The entries by phase. Those in phase ASSIGNED are in a list of their child. */
    jobq__inflight_list unused, prefetched, ended;

    size_t assigned_count;
    size_t postponed_count;      /* ended jobs that cannot be stored yet (postponed.h) */
    int64_t ran_count;           /* jobs whose handler has run; see jobq__jobs_count_run */
    int64_t hook_count;          /* hook jobs, in any phase */
    size_t progress_dirty_count; /* running jobs with unwritten progress */

    jobq__fetch_batch *free_batches; /* kept for reuse by jobq__jobs_acquire_batch */

    bool running_list_changed; /* since the last heartbeat */
    /* A job on the stored list will not start after all. A heartbeat is needed now, so that the job
     * cannot be blamed for a crash. */
    bool running_list_is_stale;
} jobq__job_table;

/* ---- the table ------------------------------------------------------------------------------- */

/* Creates n entries. Each borrows one of `deliveries`. Returns 0 or JOBQ_ENOMEM. */
int jobq__jobs_init(jobq__engine *engine, jobq__delivery *deliveries, size_t n);
void jobq__jobs_free(jobq__engine *engine);
size_t jobq__jobs_count(const jobq__engine *engine); /* in any phase but FREE */
/* Returns the job that was reserved with this token, or NULL. */
jobq__inflight *jobq__jobs_find(jobq__engine *engine, jobq_lease_token token);

/* ---- changing the phase ---------------------------------------------------------------------- */

/* Returns a cleared entry, or NULL if all entries are in use. */
jobq__inflight *jobq__jobs_allocate(jobq__engine *engine);
/* Makes a new entry PREFETCHED, once its delivery has been filled in. */
void jobq__jobs_add(jobq__engine *engine, jobq__inflight *inflight);
/* Moves a job from PREFETCHED to ASSIGNED. In a pool, delivery->slot selects the child. */
void jobq__jobs_assign(jobq__engine *engine, jobq__inflight *inflight);
/* Moves an assigned job that will not start to the front of the prefetched jobs. */
void jobq__jobs_unassign(jobq__engine *engine, jobq__inflight *inflight);
/* Takes an assigned job back from its child and unassigns it, unless the child has started it. */
void jobq__jobs_revoke(jobq__engine *engine, jobq__inflight *inflight);
/* Moves a job to ENDED. A later store call writes its outcome. */
void jobq__jobs_end(jobq__engine *engine, jobq__inflight *inflight, jobq_outcome outcome);
/* Ends all prefetched jobs as unstarted, so that they go back to their queues. */
void jobq__jobs_requeue_prefetched(jobq__engine *engine);
/* Handles a job that is no longer reserved for this worker. An unstarted one is dropped. A running
 * one is flagged, so that its handler can notice. */
void jobq__jobs_lose_lease(jobq__engine *engine, jobq__inflight *inflight);
/* Frees the entry, in any phase. This does not write to the store. */
void jobq__jobs_drop(jobq__engine *engine, jobq__inflight *inflight);

/* ---- the state of one job -------------------------------------------------------------------- */

/* Records that the job has run, for the options max_jobs and `once`, which stop the worker. */
void jobq__jobs_count_run(jobq__engine *engine, jobq__inflight *inflight);
/* Sets an ended job's disposition from the retry policy. Further calls keep the first decision. */
void jobq__jobs_decide(jobq__engine *engine, jobq__inflight *inflight);
/* Lets the job's child reuse its buffer for a large result, which this job has occupied. */
void jobq__jobs_release_result_buffer(const jobq__engine *engine, const jobq__inflight *inflight);
/* Removes a job that will not start after all from the running list. */
void jobq__jobs_unmark_running(jobq__engine *engine, jobq__inflight *inflight);
/* Whether the handler has asked for a done statement. Such a job can disappear from the store while
 * it runs. */
bool jobq__jobs_has_done_statement(const jobq__engine *engine, const jobq__inflight *inflight);

/* ---- the memory of fetched jobs -------------------------------------------------------------- */

/* The jobs of one fetch share a block of memory, a batch, which is released with the last of them.
 * Returns an empty batch, or NULL if memory runs out. */
jobq__fetch_batch *jobq__jobs_acquire_batch(jobq__engine *engine);
/* Empties the batch and keeps it for reuse. */
void jobq__jobs_release_batch(jobq__engine *engine, jobq__fetch_batch *fetch);

/* Drops one job's reference to its fetch batch, and releases the batch with the last one. */
static inline void jobq__jobs_unref_batch(jobq__engine *engine, jobq__fetch_batch *fetch)
{
    if (--fetch->ref_count == 0)
        jobq__jobs_release_batch(engine, fetch);
}

/* ---- long-running jobs ----------------------------------------------------------------------- */

enum { JOBQ__LONG_RUNNING_MS = 1000 };

/* Call, perhaps repeatedly, for a job that has run for JOBQ__LONG_RUNNING_MS. Adds it to the
 * heartbeats and copies it out of its fetch batch, both of which would be wasted on short jobs. */
void jobq__jobs_mark_long_running(jobq__engine *engine, jobq__inflight *inflight);

#endif
