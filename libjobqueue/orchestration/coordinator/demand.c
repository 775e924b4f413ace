/* SPDX-License-Identifier: MIT
 *
 * Connects the fetching of jobs with concurrency limits, rate limits and pauses.
 *
 * A job to which a limit applies is "blocked" until the coordinator "admits" it, which makes it
 * ready and sets its `admission`. After each fetch (a jobq_exchange), a worker asks this file:
 *
 * - How many blocked jobs should the coordinator admit now? That number is the "demand".
 * - Must a fetched job be blocked instead of started? A job with a group, such as a customer, is
 *   blocked by its push. Other jobs are pushed as ready, because producers do not know the limits.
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

/* Returns the lowest priority worth admitting after a full fetch. If the queue's `last` fetched job
 * has priority 5 and no group, more jobs like it may be ready. A job of priority 4 would then
 * occupy a place in its limit while it waits behind them. */
static uint8_t min_priority_to_admit(const jobq_record *last)
{
    return last && !jobq__group_is_user_defined(last->group) ? last->priority : 0;
}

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

/* Whether a run of the coordinator (a round) could change anything.
 *
 * The last round may have stored a cutoff priority. A cutoff of 5 means that it has admitted all
 * that it could from priority 5 up, and nothing below. With a min_priority of 3, a new round may
 * admit more jobs. With 7, it may revoke admissions. With 5, it has nothing to do. */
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

/* A "selector" is a job name, tag or argument that has a limit or pause. Blocked jobs wait in
 * "lanes", one for each combination of group and selectors. For example, if the job name SendMail
 * has a limit, the SendMail jobs of customer 42 have a lane of their own. record->group is the
 * lane's name: the group (or JOBQ__DEFAULT_GROUP), with the selectors as a suffix. */

/* Marks a fetched job as "held": the worker must block it because of a selector or pause. */
struct jobq__hold {
    jobq_slice lane; /* where the job will wait, unless it has a lane already */
};

/* Whether a fetched job that matches `selectors` must not start. Admitted jobs are checked too,
 * because a limit or pause may have been added since their admission. */
static bool is_held(const jobq__txn *txn, const jobq__shared_rules *rules,
                    const jobq_record *record, jobq_slice selectors)
{
    /* A job has been counted only against the limits of the selectors in its lane's name. */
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

jobq__disposition jobq__block_disposition(const jobq_record *record)
{
    return (jobq__disposition){
        .op = JOBQ_OP_BLOCK, .counters = record->counters, .lane = new_lane_if_blocked(record)};
}

bool jobq__job_must_block(const jobq_record *record, uint8_t queue_flags)
{
    if (record->hold)
        return true;
    /* Under a rate limit, an admission is good for one start. A job that is delivered again after
     * it has started needs a new one. */
    if (record->admission)
        return record->admission & JOBQ_ADMISSION_STARTED;
    return queue_flags & JOBQ_QUEUE_LIMITED;
}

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
 * This fetches a large batch just to block the jobs that must wait, and requeues the rest. Returns
 * 1 if another batch is worthwhile, and otherwise 0 or an error code. */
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
