/* SPDX-License-Identifier: MIT
 *
 * Applies concurrency limits, rate limits and pauses when a worker fetches jobs.
 *
 * A job to which a limit applies waits in the state "blocked". The coordinator, which is code that
 * the workers run in turn, "admits" it when the limit allows. The job is then ready, and counts
 * against the limit. record->admission holds flags about this, or 0 if the job was not admitted.
 *
 * After each fetch (a jobq_exchange), a worker uses the three sections of this file:
 *
 * 1. It works out how many jobs the coordinator should admit, the "demand". Admitting only what
 *    workers can take keeps a new customer from waiting behind another customer's backlog.
 * 2. It checks the fetched jobs against the limits and pauses for particular jobs.
 * 3. It blocks the fetched jobs that may not start. This is needed because producers do not know
 *    the limits. They push a job as ready unless it has a group, such as a customer.
 *
 * `queue_flags` (JOBQ_QUEUE_*) is the coordinator's summary of a queue, which each fetch returns.
 */
#include "orchestration/coordinator/demand.h"

#include "orchestration/limits/selectors.h"
#include "util/error.h"

enum { BLOCK_BATCH_JOBS = 500, BLOCK_BATCH_BYTES = 4 << 20 };

/* ---- how many jobs to admit ------------------------------------------------------------------ */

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
 * place in its limit. */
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
 * from priority 5 up, and nothing below. Only another min_priority can then change anything. */
bool jobq__round_has_work(const jobq_queue_status *status, size_t demand, uint8_t min_priority,
                          int64_t now_ms)
{
    const int cutoff = status->flags >> JOBQ_QUEUE_PRIORITY_SHIFT; /* 0 = none */
    const bool is_due = status->due_at_ms > 0 && status->due_at_ms <= now_ms;
    const bool may_admit = demand > 0 && status->flags & JOBQ_QUEUE_HAS_RUNNABLE &&
                           (cutoff == 0 || min_priority < cutoff);
    const bool may_revoke = status->flags & JOBQ_QUEUE_HAS_ADMITTED && min_priority > cutoff;

    return is_due || may_admit || may_revoke;
}

/* ---- limits and pauses of particular jobs ---------------------------------------------------- */

/* A limit or pause can apply to only the jobs with some name, tag or argument, its "selector".
 *
 * Suppose that the name SendMail has a limit. The SendMail jobs of customer 42 must not delay that
 * customer's other jobs, so they are blocked in a list of their own, called a "lane". Its name is
 * the group "42" with the selectors as a suffix, and is stored in record->group. Jobs that were
 * pushed without a group use JOBQ__DEFAULT_GROUP. */

/* A fetched job that such a limit or a pause keeps from starting is "held". That is only a note in
 * memory, record->hold. The next section acts on it, and blocks the job in the store. */
struct jobq__hold {
    jobq_slice lane; /* where the job will wait, unless it has a lane already */
};

/* Whether a fetched job that matches `selectors` must not start. Admitted jobs are checked too,
 * because a limit or pause may have been added since their admission. */
static bool is_held(const jobq__txn *txn, const jobq__shared_rules *rules,
                    const jobq_record *record, jobq_slice selectors)
{
    /* An admission counts a job only against the selectors in its lane's name. If the job matches
     * any other selector, it has yet to pass that limit. */
    if (!jobq__selectors_include(jobq__lane_suffix(record->group), selectors))
        return true;
    for (jobq_slice id; jobq__selectors_next(&selectors, &id);)
        if (jobq__rule_for_selector(txn, rules, id).paused_until_ms)
            return true;
    return jobq__group_is_paused(txn, rules, jobq__lane_group(record->group));
}

static void mark_as_held(jobq__txn *txn, jobq_batch *fetched, jobq_record *record,
                         jobq_slice selectors)
{
    const jobq_slice lane = jobq__lane_name(txn, jobq__slice_text(JOBQ__DEFAULT_GROUP), selectors);
    struct jobq__hold *hold = jobq_batch_alloc(fetched, sizeof(*hold));

    if (hold && jobq__batch_copy_slice(fetched, &hold->lane, lane))
        record->hold = hold;
    else
        jobq__txn_fail(txn, jobq__error_nomem());
}

/* Sets `hold` in the fetched jobs of the transaction's queue that must not start. If the queue's
 * rules are unreadable, none may start. */
static void mark_held_in_queue(jobq__txn *txn, jobq_batch *fetched)
{
    jobq__shared_rules rules;
    bool are_rules_loaded = false, are_rules_readable = false;

    for (jobq_record *record = fetched->first; record && !txn->error; record = record->next) {
        jobq_slice selectors;

        if (!jobq__slice_equal(record->queue, txn->queue))
            continue;
        if (!are_rules_loaded) {
            are_rules_readable = jobq__shared_rules_load(txn, &rules);
            are_rules_loaded = true;
        }
        selectors =
            jobq__selectors_for_job(txn, &rules, record->name, record->header, record->body);
        if (!are_rules_readable || is_held(txn, &rules, record, selectors))
            mark_as_held(txn, fetched, record, selectors);
    }
}

/* Sets `hold` in all held jobs of a fetch. Returns 0 or an error code. */
int jobq__mark_held_jobs(jobq__store *store, const jobq_exchange *fetch)
{
    int rc = 0;

    for (size_t i = 0; fetch->status && i < fetch->queue_count && rc == 0; i++) {
        jobq__txn txn;

        /* A queue without this flag has neither selectors nor paused groups. */
        if (!(fetch->status[i].flags & JOBQ_QUEUE_SELECTIVE))
            continue;
        jobq__txn_init(&txn, store, fetch->queues[i]);
        mark_held_in_queue(&txn, fetch->out);
        rc = txn.error;
        jobq__txn_free(&txn);
    }
    return rc;
}

/* ---- blocking fetched jobs ------------------------------------------------------------------- */

/* Returns the lane to give a job when it is blocked. For a job that already has one, the result is
 * a NULL slice, which keeps that lane. The coordinator moves the job later if necessary. */
static jobq_slice new_lane_if_blocked(const jobq_record *record)
{
    if (record->group.p)
        return jobq__slice(NULL, 0);
    return record->hold ? record->hold->lane : jobq__slice_text(JOBQ__DEFAULT_GROUP);
}

/* Returns what the worker stores, in place of "done" or "retry", to block a fetched job. */
jobq__disposition jobq__block_disposition(const jobq_record *record)
{
    return (jobq__disposition){
        .op = JOBQ_OP_BLOCK, .counters = record->counters, .lane = new_lane_if_blocked(record)};
}

/* Whether a fetched job must be blocked instead of started. Call jobq__mark_held_jobs first. */
bool jobq__job_must_block(const jobq_record *record, uint8_t queue_flags)
{
    if (record->hold)
        return true;
    /* Under a rate limit, an admission is good for one start. A job that is delivered again after
     * it has started needs a new one. */
    if (record->admission)
        return record->admission & JOBQ_ADMISSION_STARTED;
    return queue_flags & JOBQ_QUEUE_LIMITED; /* a limit on the whole queue */
}

/* Gives all fetched jobs back to the store without running them: blocks those that must wait, and
 * requeues the others. A settlement is the request that ends one reservation. */
int jobq__return_jobs(jobq__store *store, const jobq_exchange *fetch, uint8_t queue_flags)
{
    jobq_settlement *const settlements =
        jobq_batch_alloc(fetch->out, fetch->out->count * sizeof(*settlements));
    jobq_settlement *next = settlements;
    jobq_exchange exchange = {.worker = fetch->worker,
                              .lease_ms = fetch->lease_ms,
                              .settle = settlements,
                              .settle_count = fetch->out->count};

    if (!settlements)
        return jobq__error_nomem();
    for (const jobq_record *record = fetch->out->first; record; record = record->next) {
        const bool block = jobq__job_must_block(record, queue_flags);

        *next++ = (jobq_settlement){.token = record->token,
                                    .id = record->id,
                                    .queue = record->queue,
                                    .op = block ? JOBQ_OP_BLOCK : JOBQ_OP_REQUEUE,
                                    .group = new_lane_if_blocked(record),
                                    .counters = record->counters};
    }
    return jobq__store_exchange(store, &exchange);
}

/* The metrics count a push when the job is first fetched, so every fetch must do this. `fence`
 * numbers a job's deliveries. */
static void count_pushes(jobq__metrics_buffer *metrics, jobq_slice queue,
                         const jobq_exchange *fetch)
{
    for (const jobq_record *record = fetch->out->first; record; record = record->next)
        if (record->fence == 1)
            jobq__metrics_count_push(metrics, queue, record->enqueued_at_ms, fetch->now_ms);
}

static bool is_mostly_held(const jobq_batch *batch)
{
    size_t held = 0, others = 0;

    for (const jobq_record *record = batch->first; record; record = record->next) {
        if (record->hold)
            held++;
        else
            others++;
    }
    return held > others;
}

/* When a limit is set on a long queue, ordinary fetches would block its jobs only a few at a time.
 * This fetches a large batch just to block the jobs that must wait, and requeues the rest.
 *
 * Returns 1 if the caller should repeat the call: most jobs were held, and more of those may be in
 * the way of jobs that could run. Otherwise returns 0 or an error code. */
int jobq__block_ready_jobs(jobq__store *store, jobq_slice worker, int64_t lease_ms,
                           jobq_slice queue, jobq__metrics_buffer *metrics)
{
    jobq_batch batch = {0};
    jobq_queue_status status = {0};
    jobq_exchange fetch = {.worker = worker,
                           .lease_ms = lease_ms,
                           .queues = &queue,
                           .queue_count = 1,
                           .status = &status,
                           .want = BLOCK_BATCH_JOBS,
                           .want_bytes = BLOCK_BATCH_BYTES,
                           .out = &batch};
    int rc = jobq__store_exchange(store, &fetch);
    bool should_repeat = false;

    if (rc >= 0)
        rc = jobq__mark_held_jobs(store, &fetch);
    if (rc == 0 && batch.first) {
        should_repeat = is_mostly_held(&batch);
        count_pushes(metrics, queue, &fetch);
        rc = jobq__return_jobs(store, &fetch, status.flags);
    }
    jobq__batch_free(&batch);
    return rc < 0 ? rc : should_repeat;
}
