/* SPDX-License-Identifier: MIT
 *
 * Decides how many blocked jobs a process asks the coordinator to admit, and which reserved jobs
 * must wait for an admission.
 */
#include "orchestration/coordinator/demand.h"

#include "config/validate.h"
#include "orchestration/coordinator/txn/round.h"
#include "util/error.h"

enum { BLOCK_BATCH_JOBS = 500, BLOCK_BATCH_BYTES = 4 << 20 };

void jobq__demand_measure(const jobq_exchange *exchange, jobq__queue_demand *out)
{
    const jobq_record *record = exchange->out->first;
    size_t total = 0;

    /* The records are in the order of their queues. */
    for (size_t i = 0; i < exchange->queue_count; i++) {
        out[i] = (jobq__queue_demand){0};
        for (; record && jobq__slice_equal(record->queue, exchange->queues[i]);
             record = record->next) {
            out[i].fetched++;
            out[i].unadmitted += !record->admission;
        }
        total += out[i].fetched;
        /* A queue that could not fill the fetch admits enough jobs for the next two. Otherwise it
         * admits one per job without a group, so that those cannot starve the groups. */
        if (total < exchange->want)
            out[i].demand = 2 * exchange->want;
        else if (!(exchange->status[i].flags & JOBQ_QUEUE_LIMITED))
            out[i].demand = out[i].unadmitted;
    }
}

bool jobq__round_has_work(const jobq_queue_status *status, size_t demand, int64_t now_ms)
{
    return (status->due_at_ms > 0 && status->due_at_ms <= now_ms) ||
           (demand > 0 && status->flags & JOBQ_QUEUE_HAS_RUNNABLE);
}

bool jobq__job_must_block(const jobq_record *record, uint8_t queue_flags)
{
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
                                    .group = jobq__slice_text(JOBQ__DEFAULT_GROUP),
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

    for (const jobq_record *record = batch.first; rc == 0 && record; record = record->next)
        if (record->fence == 1) /* a push is counted at the job's first delivery */
            jobq__metrics_count_push(metrics, queue, record->enqueued_at_ms, fetch.now_ms);
    if (rc == 0 && batch.first)
        rc = jobq__return_jobs(store, &fetch, status.flags);
    jobq__batch_free(&batch);
    return rc;
}
