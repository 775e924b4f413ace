/* SPDX-License-Identifier: MIT
 *
 * The rules that connect fetching jobs with the coordinator, for workers and jobq_queue_reserve.
 *
 * Blocked jobs are admitted (made ready) only on demand. The ready queue thus stays short, and a
 * group that has just arrived does not wait behind another group's backlog.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_DEMAND_H
#define JOBQ_ORCHESTRATION_COORDINATOR_DEMAND_H

#include "core/job/retry.h"
#include "core/metrics.h"
#include "driver/driver.h"

/* What one exchange (the store call that fetches jobs) revealed about one of its queues. */
typedef struct {
    size_t fetched, unadmitted; /* the jobs reserved from it, and those without an admission */
    size_t to_block;            /* those of the latter that need one */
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
/* Whether a round has work to do at `now_ms`, regardless of who has the queue's claim. */
bool jobq__round_has_work(const jobq_queue_status *status, size_t demand, uint8_t min_priority,
                          int64_t now_ms);

/* Sets `hold` in the fetched jobs that a pause, or a limit of their name or tag, keeps from
 * starting. This takes one read for each queue that has such rules. Returns 0 or an error code. */
int jobq__match_rules(jobq__store *store, const jobq_exchange *fetch);
/* Whether a reserved job must wait for an admission instead of starting. That is so if it has a
 * `hold`, if its queue has a limit (`queue_flags`) and the job was never admitted, or if its
 * admission under a rate limit was already used by an earlier delivery. */
bool jobq__job_must_block(const jobq_record *record, uint8_t queue_flags);
/* Returns how to settle such a job. The result points into the record's batch. */
jobq__disposition jobq__block_disposition(const jobq_record *record);
/* Requeues the fetched jobs, or blocks those that must wait for an admission. */
int jobq__return_jobs(jobq__store *store, const jobq_exchange *fetch, uint8_t queue_flags);
/* Blocks one batch of the ready jobs of a queue that has a limit, by reserving and returning them
 * on behalf of `worker`. This is much faster than blocking them at the pace of ordinary fetches.
 * Returns 1 if most of them had a `hold`, so that jobs which could run may be behind more of those.
 * Otherwise returns 0 or an error code, after which the worker may own unknown jobs. */
int jobq__block_ready_jobs(jobq__store *store, jobq_slice worker, int64_t lease_ms,
                           jobq_slice queue, jobq__metrics_buffer *metrics);

#endif
