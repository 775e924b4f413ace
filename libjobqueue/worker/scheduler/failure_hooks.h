/* SPDX-License-Identifier: MIT
 *
 * Schedules failure hooks (the `failed` callbacks of handlers). When a job dies, a hook job is
 * inserted atomically into an internal queue. It is reserved and run like other jobs, but is
 * excluded from statistics and never becomes a dead job. It is logged and discarded after three
 * tries, or if no worker has a handler in time.
 *
 * The hook queues are polled after a job dies in this worker, after a wakeup that finds no job, at
 * each lease renewal, and when a hook's retry is due.
 */
#ifndef JOBQ_WORKER_SCHEDULER_FAILURE_HOOKS_H
#define JOBQ_WORKER_SCHEDULER_FAILURE_HOOKS_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

typedef struct jobq__hooks {
    jobq_slice *queues;  /* the internal failure-hook queue of each queue */
    jobq_slice *watched; /* see jobq__hooks_watch */
    int64_t polled_ms;   /* when the hook queues were last polled; 0 = never */
    bool retry_pending;  /* a hook awaits a retry */
    /* When the last retry is due, when to poll again, and when to stop waiting for maintenance to
     * make the retry ready. 0 = unset. */
    int64_t retry_due_ms, poll_again_ms, give_up_ms;
} jobq__hooks;

int jobq__hooks_init(jobq__scheduler *scheduler);
void jobq__hooks_free(jobq__scheduler *scheduler);
/* Replaces the dead job's retry policy with the one for hooks. */
void jobq__hooks_set_policy(const jobq__scheduler *scheduler, jobq__policy *policy);
/* Schedules a poll if marking the job dead inserted a hook job. */
void jobq__hooks_poll_if_inserted(jobq__scheduler *scheduler, const jobq__inflight *inflight);
/* Call in a process that replaces a crashed one, to find the hooks which that one was expecting. */
void jobq__hooks_recover(jobq__scheduler *scheduler);
/* Loads the dead jobs of the fetched hooks, so that the children need no connection for that. */
void jobq__hooks_load_dead_jobs(jobq__scheduler *scheduler);
/* Records the result of a fetch from the hook queues. */
void jobq__hooks_record_poll(jobq__scheduler *scheduler, const jobq_exchange *exchange,
                             size_t fetched);
/* Tells the scheduling policy (scheduler->input) when to poll, and whether hooks are pending. */
void jobq__hooks_update_input(jobq__scheduler *scheduler);
/* Discards a hook that has failed permanently, so that it never becomes a dead job. */
void jobq__hooks_adjust_disposition(jobq__inflight *inflight);
/* Call when the store has replied to a hook's own outcome. Logs a failure and expects the retry. */
void jobq__hooks_complete(jobq__scheduler *scheduler, const jobq__inflight *inflight);
/* Returns `served` followed by the hook queues, and updates `count`. */
const jobq_slice *jobq__hooks_watch(jobq__scheduler *scheduler, const jobq_slice *served,
                                    size_t *count);
/* Whether a hook job must be inserted together with the job's outcome. */
bool jobq__hooks_is_needed(const jobq__scheduler *scheduler, const jobq__inflight *inflight);

#endif
