/* SPDX-License-Identifier: MIT
 *
 * Suppose that a queue may run 5 jobs at a time, and that its SendMail jobs are paused.
 * jobq__job_must_block (blocking.h) then decides:
 *
 *     fetched job            must wait for        as shown by    is blocked in
 *     SendMail               the pause            record->hold   record->hold->lane
 *     Resize, just pushed    the queue's limit    queue_flags    the default lane
 *     Resize, admitted       nothing
 */
#include "orchestration/coordinator/blocking.h"

#include "config/validate.h"
#include "util/error.h"

enum { BLOCK_BATCH_JOBS = 500, BLOCK_BATCH_BYTES = 4 << 20 };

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
