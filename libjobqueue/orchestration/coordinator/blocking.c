/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/blocking.h"

#include "config/validate.h"
#include "orchestration/limits/selectors.h"
#include "util/error.h"

enum { BLOCK_BATCH_JOBS = 500, BLOCK_BATCH_BYTES = 4 << 20 };

/* ---- finding the held jobs ------------------------------------------------------------------- */

/* Whether a fetched job that matches `selectors` must not start.
 *
 * If the name SendMail has a rate limit, such a job is fetched twice. The first time it is held,
 * and blocked in a lane whose suffix names SendMail. After its admission, that suffix proves that
 * it has passed the limit. */
static bool is_held(const jobq__txn *txn, const jobq__shared_rules *rules,
                    const jobq_record *record, jobq_slice selectors)
{
    if (!jobq__selectors_include(jobq__lane_suffix(record->group), selectors))
        return true;
    /* It has passed all its limits, but a selector or its group may have been paused since. */
    for (jobq_slice id; jobq__selectors_next(&selectors, &id);)
        if (jobq__rule_for_selector(txn, rules, id).paused_until_ms)
            return true;
    return jobq__group_is_paused(txn, rules, jobq__lane_group(record->group));
}

/* hold->lane is for a job that has no lane yet, and so no group. Any other job first returns to the
 * lane in record->group. */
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

/* If the queue's rules are unreadable, no job may start. */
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

/* ---- giving jobs back ------------------------------------------------------------------------ */

/* Suppose that a queue may run 5 jobs at a time, and that its SendMail jobs are paused.
 * jobq__job_must_block (blocking.h) then decides:
 *
 *     fetched job            must wait for        as shown by    is blocked in
 *     SendMail               the pause            record->hold   record->hold->lane
 *     Resize, just pushed    the queue's limit    queue_flags    the default lane
 *     Resize, admitted       nothing
 */

/* record->group is the job's lane, if it already has one. A NULL slice keeps that lane. */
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

/* The metrics count a push when the job is first fetched, so every fetch must do this. */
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
