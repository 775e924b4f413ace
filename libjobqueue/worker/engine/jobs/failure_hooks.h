/* SPDX-License-Identifier: MIT
 *
 * Gets a dead job's failure hook run, even if the worker crashes in between. The write that marks
 * the job dead also inserts a hook job ("hook" below), into the hook queue of its queue.
 *
 * A hook is reserved and run like other jobs, but is excluded from statistics and never becomes a
 * dead job. It is logged and discarded after three tries, or if no worker has a handler in time.
 */
#ifndef JOBQ_WORKER_ENGINE_JOBS_FAILURE_HOOKS_H
#define JOBQ_WORKER_ENGINE_JOBS_FAILURE_HOOKS_H

#include "worker/engine/jobs/inflight.h"
#include "worker/engine/state.h"

typedef struct jobq__hooks {
    jobq_slice *queues;  /* the name of the hook queue for each of the worker's queues */
    jobq_slice *watched; /* the buffer for the result of jobq__hooks_watch */
    int64_t polled_ms;   /* when the hook queues were last polled; 0 = never */

    /* A hook that has failed is delayed, and the store's maintenance later makes it ready again.
     * The worker polls for it at retry_due_ms. If maintenance is late, the worker repeats the poll
     * at poll_again_ms, until give_up_ms. is_awaiting_retry is true during this whole wait.
     *
     * poll_again_ms also serves any other postponed poll. A time of 0 is not set. */
    bool is_awaiting_retry;
    int64_t retry_due_ms, poll_again_ms, give_up_ms;
} jobq__hooks;

/* Returns 0 or an error code. */
int jobq__hooks_init(jobq__engine *engine);
void jobq__hooks_free(jobq__engine *engine);

/* ---- 1. a job dies --------------------------------------------------------------------------- */

/* Whether the write of this job's outcome must also insert a hook. */
bool jobq__hooks_is_needed(const jobq__engine *engine, const jobq__inflight *inflight);
/* Call after that write. If it has inserted a hook, this schedules a poll to fetch it. */
void jobq__hooks_poll_if_inserted(jobq__engine *engine, const jobq__inflight *inflight);

/* ---- 2. the hook is fetched ------------------------------------------------------------------ */

/* Hook queues are usually empty, so ordinary fetches leave them out. They are polled after a job
 * dies in this worker, after a wakeup that finds no job, at each lease renewal, and when a hook's
 * retry is due. */

/* Call before the engine chooses its next action. Sets engine->input.hooks, which says when
 * to poll, and whether the worker should wait for a hook before it exits. */
void jobq__hooks_update_input(jobq__engine *engine);
/* Call after a poll has returned `fetched` hooks. Decides whether and when to poll again. */
void jobq__hooks_record_poll(jobq__engine *engine, const jobq_exchange *exchange, size_t fetched);
/* Returns the queues on which an idle worker waits for work: the *count ordinary queues in
 * `served`, followed by the hook queues. Updates *count. */
const jobq_slice *jobq__hooks_watch(jobq__engine *engine, const jobq_slice *served, size_t *count);
/* Call in a process that replaces a crashed one. Schedules polls for the hooks that the crashed
 * process may have been waiting for. */
void jobq__hooks_recover(jobq__engine *engine);

/* Turns `policy`, the options of the dead job, into the tries, backoff and timeout of its hook. */
void jobq__hooks_set_policy(const jobq__engine *engine, jobq__policy *policy);
/* Reads the dead jobs of the fetched hooks, so that the children need no store connection for
 * that. */
void jobq__hooks_load_dead_jobs(jobq__engine *engine);

/* ---- 3. the hook ends ------------------------------------------------------------------------ */

/* Call before an outcome is stored. Has a hook deleted that would become a dead job. */
void jobq__hooks_adjust_disposition(jobq__inflight *inflight);
/* Call when the store has replied to the write of a hook's outcome. If the hook has failed, this
 * logs that, and schedules a poll for any retry. */
void jobq__hooks_complete(jobq__engine *engine, const jobq__inflight *inflight);

#endif
