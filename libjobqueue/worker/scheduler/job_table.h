/* SPDX-License-Identifier: MIT
 *
 * The table of in-flight jobs (reserved, but not yet settled, that is acknowledged), and the
 * transitions between the phases that inflight.h describes.
 *
 * The running list names the jobs that the worker has reported to the store as running.
 */
#ifndef JOBQ_WORKER_SCHEDULER_JOB_TABLE_H
#define JOBQ_WORKER_SCHEDULER_JOB_TABLE_H

#include "worker/scheduler/children.h"
#include "worker/scheduler/state.h"

typedef struct jobq__job_table {
    jobq__inflight *entries;
    size_t capacity;
    jobq__inflight_list unused, prefetched, ended; /* each child lists its assigned jobs */
    size_t assigned;                               /* jobs in phase ASSIGNED */
    size_t postponed;                              /* ended jobs whose settlement met a lock */
    int64_t ran;                                   /* jobs that ran and are not settled yet */
    int64_t hooks;                                 /* jobs that run a `failed` callback */
    size_t progress_dirty_count;                   /* running jobs with unwritten progress */
    jobq__fetch_batch *free_batches;
    bool running_list_changed; /* since the last heartbeat */
    /* The stored running list contains an unstarted job. Renew now, or the death of this worker
     * would count as a crash of that job. */
    bool running_list_is_stale;
} jobq__job_table;

/* Creates n entries. Each borrows one of `deliveries`, the part of a job that is in shared
 * memory. */
int jobq__jobs_init(jobq__scheduler *scheduler, jobq__delivery *deliveries, size_t n);
void jobq__jobs_free(jobq__scheduler *scheduler);
size_t jobq__jobs_count(const jobq__scheduler *scheduler); /* in any phase but FREE */
jobq__inflight *jobq__jobs_find(jobq__scheduler *scheduler,
                                jobq_lease_token token); /* NULL if there is none */

/* Returns a cleared entry, or NULL if all entries are in use. */
jobq__inflight *jobq__jobs_allocate(jobq__scheduler *scheduler);
/* Makes a new entry PREFETCHED, once its delivery has been filled in. */
void jobq__jobs_add(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Moves a job from PREFETCHED to ASSIGNED. In a pool, its delivery must name the child. */
void jobq__jobs_assign(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Moves an assigned job that will not start to the front of the prefetched jobs. */
void jobq__jobs_unassign(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Likewise, but does nothing if the child has already started the job. */
void jobq__jobs_revoke(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Moves a job to ENDED. A later store call writes its outcome. */
void jobq__jobs_end(jobq__scheduler *scheduler, jobq__inflight *inflight, jobq_outcome outcome);
/* Marks an ended job whose outcome cannot be stored yet, and frees what it occupies in its
 * child. */
void jobq__jobs_postpone(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Ends all prefetched jobs as unstarted, so that they go back to their queues. */
void jobq__jobs_requeue_prefetched(jobq__scheduler *scheduler);
/* Drops an unstarted job whose lease is lost, or notifies the handler of a running one. */
void jobq__jobs_lose_lease(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Frees the entry, in any phase. */
void jobq__jobs_drop(jobq__scheduler *scheduler, jobq__inflight *inflight);

/* Records that the job has run, for the options max_jobs and `once`, which stop the worker. */
void jobq__jobs_count_run(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Applies the retry policy to an ended job, once. */
void jobq__jobs_decide(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Removes a job that will not start after all from the running list. */
void jobq__jobs_unmark_running(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Whether the application may complete the job in its own transaction. */
bool jobq__jobs_has_done_statement(const jobq__scheduler *scheduler,
                                   const jobq__inflight *inflight);

/* Returns an empty batch for the records of one fetch, or NULL if memory runs out. */
jobq__fetch_batch *jobq__jobs_acquire_batch(jobq__scheduler *scheduler);
void jobq__jobs_release_batch(jobq__scheduler *scheduler, jobq__fetch_batch *fetch);
/* Copies the job out of its fetch batch, so that a long job does not keep the batch in memory. */
void jobq__jobs_detach_record(jobq__scheduler *scheduler, jobq__inflight *inflight);

#endif
