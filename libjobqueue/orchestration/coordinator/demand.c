/* SPDX-License-Identifier: MIT
 *
 * Works out, after each fetch (a jobq_exchange), how many more jobs a worker should ask to have
 * admitted: its "demand".
 *
 * A job to which a concurrency or rate limit applies waits in the state "blocked". The coordinator,
 * which is code that the workers run in turn, "admits" it when the limit allows. The job is then
 * ready, and counts against the limit. Admitting only what workers can take keeps a new customer
 * from waiting behind another customer's backlog.
 *
 * `queue_flags` (JOBQ_QUEUE_*) is the coordinator's summary of a queue, which each fetch returns.
 */
#include "orchestration/coordinator/demand.h"

#include "config/validate.h"

static void count_fetched_job(jobq__queue_demand *counts, const jobq_record *record,
                              uint8_t queue_flags)
{
    counts->fetched++;
    if (record->admission)
        return;
    counts->unadmitted++;
    if (jobq__job_must_block(record, queue_flags))
        counts->to_block++;
}

/* Returns the demand of a queue that may still have ready jobs. Blocked jobs must not starve behind
 * a stream of jobs that need no admission: if 10 such jobs were fetched, 10 blocked jobs are
 * admitted. If the whole queue has a limit, every job needs an admission, so none is owed a
 * turn. */
static size_t demand_for_fairness(size_t unadmitted, uint8_t queue_flags)
{
    return queue_flags & JOBQ_QUEUE_LIMITED ? 0 : unadmitted;
}

/* Returns the lowest priority worth admitting, or 0 for any, after a fetch that got all the jobs it
 * wanted. Suppose that the `last` job from this queue has priority 5 and no group. More jobs like
 * it may be ready. An admitted job of priority 4 would only wait behind them, while it occupies a
 * place in its limit.
 *
 * A job of a group, such as one customer, sets no minimum, because groups take turns. */
static uint8_t min_priority_to_admit(const jobq_record *last)
{
    return last && !jobq__group_is_user_defined(last->group) ? last->priority : 0;
}

/* Computes the demand of each queue of a fetch. `out` has one element per queue. */
void jobq__demand_measure(const jobq_exchange *exchange, jobq__queue_demand *out)
{
    const jobq_record *record = exchange->out->first;
    size_t total_fetched = 0;

    /* A fetch empties one queue after another until it has `want` jobs. */
    for (size_t i = 0; i < exchange->queue_count; i++) {
        const jobq_record *last = NULL;

        out[i] = (jobq__queue_demand){0};
        while (record && jobq__slice_equal(record->queue, exchange->queues[i])) {
            count_fetched_job(&out[i], record, exchange->status[i].flags);
            last = record;
            record = record->next;
        }
        total_fetched += out[i].fetched;

        if (total_fetched < exchange->want) {
            /* This queue has run out of ready jobs. Admit enough for two more fetches. */
            out[i].demand = 2 * exchange->want;
        } else {
            out[i].demand = demand_for_fairness(out[i].unadmitted, exchange->status[i].flags);
            out[i].min_priority = min_priority_to_admit(last);
        }
    }
}

/* Whether a run of the coordinator (a round) is worth its store calls. It is if:
 *
 * - a timer or an unprocessed event is due;
 * - the worker wants jobs, and the limits allow some blocked ones to run (HAS_RUNNABLE); or
 * - admitted jobs may be below min_priority. The round would revoke their admissions, so that they
 *   do not occupy their limits while they cannot start.
 *
 * A stream of priority 5 jobs should not cause a round after every fetch. A round therefore leaves
 * a cutoff in the flags' upper bits. A cutoff of 5 means that it has admitted all that it could
 * from priority 5 up, and nothing below. A min_priority of 4 may then admit more jobs, one of 6 may
 * revoke some, and one of 5 changes nothing. */
bool jobq__round_has_work(const jobq_queue_status *status, size_t demand, uint8_t min_priority,
                          int64_t now_ms)
{
    const int cutoff = status->flags >> JOBQ_QUEUE_PRIORITY_SHIFT; /* 0 = none */
    const bool is_due = status->due_at_ms > 0 && status->due_at_ms <= now_ms;
    const bool has_runnable = status->flags & JOBQ_QUEUE_HAS_RUNNABLE;
    const bool has_admitted = status->flags & JOBQ_QUEUE_HAS_ADMITTED;
    const bool may_admit = has_runnable && demand > 0 && (cutoff == 0 || min_priority < cutoff);
    const bool may_revoke = has_admitted && min_priority > cutoff;

    return is_due || may_admit || may_revoke;
}
