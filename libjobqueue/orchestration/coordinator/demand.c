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
 * A blocked job waits in a "lane": the jobs of one group that match the same limits of job names,
 * tags and arguments. Those are its "selectors", and the suffix of its name (limits/selectors.h).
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
    size_t total = 0;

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
        total += out[i].fetched;
        /* A queue that could not fill the fetch admits enough jobs for the next two. Otherwise it
         * admits one per job without a group, so that those cannot starve the groups. */
        if (total < exchange->want)
            out[i].demand = 2 * exchange->want;
        else if (!(exchange->status[i].flags & JOBQ_QUEUE_LIMITED))
            out[i].demand = out[i].unadmitted;
        if (total >= exchange->want && last && !jobq__group_is_visible(last->group))
            out[i].min_priority = last->priority;
    }
}

bool jobq__round_has_work(const jobq_queue_status *status, size_t demand, uint8_t min_priority,
                          int64_t now_ms)
{
    /* The last round left this priority in the flags. Every admitted job has at least this
     * priority. Unless it is 0, every job that could be admitted has a lower one. */
    const int boundary = status->flags >> JOBQ_QUEUE_PRIORITY_SHIFT;
    const bool is_due = status->due_at_ms > 0 && status->due_at_ms <= now_ms;
    const bool may_admit = demand > 0 && status->flags & JOBQ_QUEUE_HAS_RUNNABLE &&
                           (boundary == 0 || min_priority < boundary);
    const bool may_revoke = status->flags & JOBQ_QUEUE_HAS_ADMITTED && min_priority > boundary;

    return is_due || may_admit || may_revoke;
}

/* A job may start if no pause covers it, and it was admitted under every selector that it matches.
 * The rules may have changed since its admission. */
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

static void hold_job(jobq__txn *txn, jobq_batch *fetched, jobq_record *record, jobq_slice selectors)
{
    const jobq_slice lane = jobq__lane_name(txn, jobq__slice_text(JOBQ__DEFAULT_GROUP), selectors);
    struct jobq__hold *hold = jobq_batch_alloc(fetched, sizeof(*hold));

    if (hold && jobq__batch_copy_slice(fetched, &hold->lane, lane))
        record->hold = hold;
    else
        jobq__txn_fail(txn, jobq__error_nomem());
}

static void match_queue(jobq__txn *txn, jobq_batch *fetched)
{
    jobq__shared_rules rules;
    bool is_loaded = false, is_readable = false;

    for (jobq_record *record = fetched->first; record && !txn->error; record = record->next) {
        jobq_slice selectors;

        if (!jobq__slice_equal(record->queue, txn->queue))
            continue;
        if (!is_loaded) {
            is_readable = jobq__shared_rules_load(txn, &rules);
            is_loaded = true;
        }
        selectors =
            jobq__selectors_for_job(txn, &rules, record->name, record->header, record->body);
        if (!is_readable || is_held(txn, &rules, record, selectors))
            hold_job(txn, fetched, record, selectors);
    }
}

int jobq__match_rules(jobq__store *store, const jobq_exchange *fetch)
{
    int rc = 0;

    for (size_t i = 0; fetch->status && i < fetch->queue_count && rc == 0; i++) {
        jobq__txn txn;

        if (!(fetch->status[i].flags & JOBQ_QUEUE_SELECTIVE))
            continue;
        jobq__txn_init(&txn, store, fetch->queues[i]);
        match_queue(&txn, fetch->out);
        rc = txn.error;
        jobq__txn_free(&txn);
    }
    return rc;
}

/* A job that has a lane returns to the front of it. The coordinator moves it if necessary. */
static jobq_slice choose_lane(const jobq_record *record)
{
    if (record->group.p)
        return jobq__slice(NULL, 0);
    return record->hold ? record->hold->lane : jobq__slice_text(JOBQ__DEFAULT_GROUP);
}

jobq__disposition jobq__block_disposition(const jobq_record *record)
{
    return (jobq__disposition){
        .op = JOBQ_OP_BLOCK, .counters = record->counters, .lane = choose_lane(record)};
}

bool jobq__job_must_block(const jobq_record *record, uint8_t queue_flags)
{
    if (record->hold)
        return true;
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
                                    .group = choose_lane(record),
                                    .counters = record->counters};
    }
    return jobq__store_exchange(store, &exchange);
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
    size_t held = 0, others = 0;

    if (rc >= 0)
        rc = jobq__match_rules(store, &fetch);
    for (const jobq_record *record = batch.first; rc == 0 && record; record = record->next) {
        if (record->hold)
            held++;
        else
            others++;
        if (record->fence == 1) /* a push is counted at the job's first delivery */
            jobq__metrics_count_push(metrics, queue, record->enqueued_at_ms, fetch.now_ms);
    }

    if (rc == 0 && batch.first)
        rc = jobq__return_jobs(store, &fetch, status.flags);
    jobq__batch_free(&batch);
    return rc < 0 ? rc : held > others;
}
