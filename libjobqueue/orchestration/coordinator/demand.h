/* SPDX-License-Identifier: MIT
 *
 * Connects the fetching of jobs with limits and pauses, for workers and jobq_queue_reserve.
 *
 * A job that has a group (such as a customer), or to which a limit applies, is "blocked" until it
 * is "admitted", which makes it ready. The coordinator does that in iterations called "rounds"
 * (round.h), and only as far as workers have a demand for jobs. The ready queue thus stays short,
 * and a new group does not wait behind another group's backlog.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_DEMAND_H
#define JOBQ_ORCHESTRATION_COORDINATOR_DEMAND_H

#include "core/job/retry.h"
#include "core/metrics.h"
#include "driver/driver.h"

/* What one exchange (the store call that fetches jobs) revealed about one of its queues. */
typedef struct {
    size_t fetched;    /* jobs reserved from the queue */
    size_t unadmitted; /* fetched jobs that were ready without having been admitted */
    size_t to_block;   /* unadmitted jobs that must be blocked instead of started */
    /* How many blocked jobs to admit. If the queue ran out of ready jobs, that is twice as many as
     * the exchange asked for. Otherwise it is one for each job without a group, so that those jobs
     * cannot starve the groups. */
    size_t demand;
    /* If a job without a group filled the exchange, its priority, and otherwise 0. More such jobs
     * may be ready, and a less urgent job could not start before them. */
    uint8_t min_priority;
} jobq__queue_demand;

/* Fills one element of `out` for each queue of a successful exchange. */
void jobq__demand_measure(const jobq_exchange *exchange, jobq__queue_demand *out);
/* Whether a round has work to do at `now_ms`, even if another process is already running one. */
bool jobq__round_has_work(const jobq_queue_status *status, size_t demand, uint8_t min_priority,
                          int64_t now_ms);

/* Sets `hold` in the fetched jobs that a pause, or a limit of their name or tag, keeps from
 * starting. This takes one read for each queue that has such rules. Returns 0 or an error code. */
int jobq__match_rules(jobq__store *store, const jobq_exchange *fetch);
/* Whether a reserved job must wait for an admission instead of starting. That is so if it has a
 * `hold`, if its queue has a limit (`queue_flags`) and the job was never admitted, or if its
 * admission under a rate limit was already used by an earlier delivery. */
bool jobq__job_must_block(const jobq_record *record, uint8_t queue_flags);
/* Returns the outcome that a worker must store to block such a job. It points into the record's
 * batch. */
jobq__disposition jobq__block_disposition(const jobq_record *record);
/* Gives all fetched jobs back to the store: blocks those that must wait for an admission, and
 * requeues the others. Returns 0 or an error code. */
int jobq__return_jobs(jobq__store *store, const jobq_exchange *fetch, uint8_t queue_flags);
/* Blocks one batch of the ready jobs of a queue that has a limit, by reserving and returning them
 * on behalf of `worker`. This is much faster than blocking them at the pace of ordinary fetches.
 * Returns 1 if most of them had a `hold`, so that jobs which could run may be behind more of those.
 * Otherwise returns 0 or an error code, after which the worker may own unknown jobs. */
int jobq__block_ready_jobs(jobq__store *store, jobq_slice worker, int64_t lease_ms,
                           jobq_slice queue, jobq__metrics_buffer *metrics);

#endif
