/* SPDX-License-Identifier: MIT
 *
 * Applies concurrency limits, rate limits and pauses when a worker or jobq_queue_reserve fetches
 * jobs. A jobq_exchange holds the request and the result of such a fetch.
 *
 * A job that has a group (such as a customer), or to which a limit applies, waits in the state
 * "blocked". The coordinator (round.h) "admits" it when the limits allow, which makes it ready. It
 * admits only about as many jobs as the workers can take. The ready queue thus stays short, and a
 * new customer does not wait behind another customer's backlog.
 *
 * After each fetch, the caller therefore has two questions, one for each section below:
 *
 * 1. How many blocked jobs should be admitted now? That number is the "demand".
 * 2. May the fetched jobs start? Producers do not know the limits, so they push a job without a
 *    group as ready. If a limit applies to it, the worker must block it instead of running it.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_DEMAND_H
#define JOBQ_ORCHESTRATION_COORDINATOR_DEMAND_H

#include "core/job/retry.h"
#include "core/metrics.h"
#include "driver/driver.h"

/* ---- how many jobs to admit ------------------------------------------------------------------ */

/* What a fetch has revealed about one of its queues. */
typedef struct {
    size_t fetched;    /* jobs reserved from the queue */
    size_t unadmitted; /* those of them that have not passed through the coordinator */
    size_t to_block;   /* those of the unadmitted jobs that may not start */
    /* How many blocked jobs to admit. If the queue has run out of ready jobs, this is enough for
     * two more fetches. Otherwise it equals `unadmitted`, so that blocked jobs take turns with the
     * jobs that need no admission, or it is 0 if every job of the queue needs one. */
    size_t demand;
    /* The lowest priority that is worth admitting; 0 means any. Suppose that a full fetch ends with
     * a job of priority 5 that has no group. More like it may be ready, so an admitted job of
     * priority 4 would only occupy a place in its limit while it waits behind them. */
    uint8_t min_priority;
} jobq__queue_demand;

/* Call this after a successful fetch. Fills one element of `out` for each of its queues. */
void jobq__demand_measure(const jobq_exchange *exchange, jobq__queue_demand *out);

/* Whether a run of the coordinator (a "round") has work to do in a queue, given the status that the
 * fetch returned and the two values above. Another process may already be doing that work. */
bool jobq__round_has_work(const jobq_queue_status *status, size_t demand, uint8_t min_priority,
                          int64_t now_ms);

/* ---- blocking the jobs that may not start ---------------------------------------------------- */

/* Checks the fetched jobs against the pauses and limits that apply only to some jobs of a queue,
 * such as those named SendMail. A job that must wait for one of them is "held": its record->hold is
 * set. This takes one read for each queue that has such rules. Returns 0 or an error code. */
int jobq__mark_held_jobs(jobq__store *store, const jobq_exchange *fetch);

/* Whether a fetched job must be blocked instead of started. That is so in three cases:
 * - It is held (see above).
 * - Its whole queue has a limit, and it was never admitted. `queue_flags` (JOBQ_QUEUE_*) comes from
 *   the queue's status in the fetch.
 * - It has a rate limit and has started before, as after a crash. Each start needs an admission. */
bool jobq__job_must_block(const jobq_record *record, uint8_t queue_flags);

/* Returns the outcome that a worker must store to block such a job. It is valid as long as the
 * record is. */
jobq__disposition jobq__block_disposition(const jobq_record *record);

/* Gives all fetched jobs back to the store: blocks those that must wait for an admission, and
 * requeues the others. Returns 0 or an error code. */
int jobq__return_jobs(jobq__store *store, const jobq_exchange *fetch, uint8_t queue_flags);

/* When a limit is set on a long queue, ordinary fetches would block its jobs only a few at a time.
 * This fetches one large batch on behalf of `worker`, and passes it to jobq__return_jobs.
 *
 * Returns 1 if the caller should repeat the call: most of the jobs were held, and more of those may
 * be in the way of jobs that could run. Otherwise returns 0 or an error code. After an error, jobs
 * may remain reserved by `worker`. */
int jobq__block_ready_jobs(jobq__store *store, jobq_slice worker, int64_t lease_ms,
                           jobq_slice queue, jobq__metrics_buffer *metrics);

#endif
