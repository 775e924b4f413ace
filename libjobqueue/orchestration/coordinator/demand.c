/* SPDX-License-Identifier: MIT
 *
 * Connects the fetching of jobs with concurrency limits, rate limits and pauses.
 *
 * A job to which a limit applies is "blocked" until the coordinator (round.h) "admits" it, which
 * makes it ready. After each fetch, workers and jobq_queue_reserve ask this file two questions:
 *
 * - How many blocked jobs should the coordinator admit now? That number is the "demand".
 * - Must a fetched job be blocked instead of started? Producers do not know the limits, so a job
 *   can be ready although a limit or pause applies to it.
 *
 * Other terms:
 *
 * - A "round" is one iteration of the coordinator.
 * - An "exchange" is the store call that fetches jobs and "settles" earlier ones, which means that
 *   it stores what becomes of them.
 * - A "group" is a set of jobs that share limits, such as those of one customer. Its jobs are
 *   blocked from their push on. A job without a group joins a hidden default group when it is first
 *   blocked.
 * - A "selector" is a job name, tag or argument that has a limit or pause (limits/selectors.h).
 * - A "lane" has the jobs of one group that match the same selectors. Its name is the group with
 *   those selectors as a suffix. The field `group` of a job holds that name.
 */
#include "orchestration/coordinator/demand.h"

#include "orchestration/limits/selectors.h"
#include "util/error.h"

enum { BLOCK_BATCH_JOBS = 500, BLOCK_BATCH_BYTES = 4 << 20 };

/* Marks a fetched job that a pause or limit keeps from starting. */
struct jobq__hold {
    jobq_slice lane; /* in which the job waits if it has no group yet */
};

void jobq__demand_measure(const jobq_exchange *exchange, jobq__queue_demand *out)
{
    const jobq_record *record = exchange->out->first;
    size_t total_fetched = 0;

    /* The records are in the order of their queues. */
    for (size_t i = 0; i < exchange->queue_count; i++) {
        const jobq_record *last = NULL;

        out[i] = (jobq__queue_demand){0};
        for (; record && jobq__slice_equal(record->queue, exchange->queues[i]);
             record = record->next) {
            last = record;
            out[i].fetched++;
            out[i].unadmitted += !record->admission;
            out[i].to_block +=
                !record->admission && jobq__job_must_block(record, exchange->status[i].flags);
        }
        total_fetched += out[i].fetched;
        /* If the fetch is not full yet, this queue has run out of ready jobs, so enough are
         * admitted for two more fetches. Otherwise, one is admitted for each fetched job that
         * needed no admission, so that a stream of those cannot starve the blocked jobs. Under a
         * limit of the whole queue, there are no such jobs. */
        if (total_fetched < exchange->want)
            out[i].demand = 2 * exchange->want;
        else if (!(exchange->status[i].flags & JOBQ_QUEUE_LIMITED))
            out[i].demand = out[i].unadmitted;

        /* If a job without a group has filled the fetch, more of its priority may be ready. A job
         * of a lower priority could not start before them, so it should not be admitted. */
        if (total_fetched >= exchange->want && last && !jobq__group_is_visible(last->group))
            out[i].min_priority = last->priority;
    }
}

bool jobq__round_has_work(const jobq_queue_status *status, size_t demand, uint8_t min_priority,
                          int64_t now_ms)
{
    /* The high bits of the flags are a min_priority for which the last round left nothing to do, or
     * 0. If they are 5, all admitted jobs have a priority of at least 5, and all that could still
     * be admitted have less. Only a lower min_priority then lets a round admit a job, and only a
     * higher one lets it revoke an admission (block the job again). */
    const int handled_priority = status->flags >> JOBQ_QUEUE_PRIORITY_SHIFT;
    const bool is_due = status->due_at_ms > 0 && status->due_at_ms <= now_ms;
    const bool may_admit = demand > 0 && status->flags & JOBQ_QUEUE_HAS_RUNNABLE &&
                           (handled_priority == 0 || min_priority < handled_priority);
    const bool may_revoke =
        status->flags & JOBQ_QUEUE_HAS_ADMITTED && min_priority > handled_priority;

    return is_due || may_admit || may_revoke;
}

/* Whether a fetched job that matches `selectors` must not start. That is so if it is paused, or if
 * its lane lacks one of the selectors, because it has then not been counted towards that limit.
 * This also applies to admitted jobs, since the rules may have changed. */
static bool is_held(const jobq__txn *txn, const jobq__shared_rules *rules,
                    const jobq_record *record, jobq_slice selectors)
{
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
static void mark_held_jobs(jobq__txn *txn, jobq_batch *fetched)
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

int jobq__match_rules(jobq__store *store, const jobq_exchange *fetch)
{
    int rc = 0;

    for (size_t i = 0; fetch->status && i < fetch->queue_count && rc == 0; i++) {
        jobq__txn txn;

        /* A queue without this flag has neither selectors nor paused groups. */
        if (!(fetch->status[i].flags & JOBQ_QUEUE_SELECTIVE))
            continue;
        jobq__txn_init(&txn, store, fetch->queues[i]);
        mark_held_jobs(&txn, fetch->out);
        rc = txn.error;
        jobq__txn_free(&txn);
    }
    return rc;
}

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
    jobq_settlement *next = jobq_batch_alloc(fetch->out, fetch->out->count * sizeof(*next));
    jobq_exchange exchange = {.worker = fetch->worker,
                              .lease_ms = fetch->lease_ms,
                              .settle = next,
                              .settle_count = fetch->out->count};

    if (!next)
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

/* Fetches a large batch only to give it back, which blocks the jobs that must wait. Returns 1 if
 * most of them were held, so that another batch is worthwhile, and otherwise 0 or an error code. */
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
    size_t held = 0, others = 0;

    if (rc >= 0)
        rc = jobq__match_rules(store, &fetch);
    for (const jobq_record *record = batch.first; rc == 0 && record; record = record->next) {
        if (record->hold)
            held++;
        else
            others++;
        /* The metrics count a push at the job's first delivery. `fence` numbers the deliveries. */
        if (record->fence == 1)
            jobq__metrics_count_push(metrics, queue, record->enqueued_at_ms, fetch.now_ms);
    }

    if (rc == 0 && batch.first)
        rc = jobq__return_jobs(store, &fetch, status.flags);
    jobq__batch_free(&batch);
    return rc < 0 ? rc : held > others;
}
