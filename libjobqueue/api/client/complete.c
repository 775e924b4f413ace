/* SPDX-License-Identifier: MIT */
#include "api/client/complete.h"

#include "api/client/spare_worker.h"
#include "util/error.h"

enum { BATCH_JOBS = 1000, BATCH_BYTES = 4 << 20, LEASE_MS = 30000 };

static int complete_fetched(jobq__store *store, const jobq_exchange *fetch)
{
    jobq_batch *jobs = fetch->out;
    jobq_exchange exchange = {.worker = fetch->worker, .lease_ms = fetch->lease_ms};

    exchange.settle = jobq_batch_alloc(jobs, jobs->count * sizeof(*exchange.settle));
    if (!exchange.settle)
        return jobq__error_nomem();
    for (const jobq_record *job = jobs->first; job; job = job->next)
        exchange.settle[exchange.settle_count++] = (jobq_settlement){.token = job->token,
                                                                     .id = job->id,
                                                                     .queue = job->queue,
                                                                     .op = JOBQ_OP_DONE,
                                                                     .keep_ms = job->dedup_ms,
                                                                     .counters = job->counters};
    return jobq__store_exchange(store, &exchange);
}

/* Returns 1 if it has completed jobs, 0 if none was ready, or an error code. */
static int complete_batch(jobq_queue *queue, jobq_slice name)
{
    jobq_exchange fetch = {.worker = jobq__slice_text(queue->spare_worker.id),
                           .lease_ms = LEASE_MS,
                           .queues = &name,
                           .queue_count = 1,
                           .want = BATCH_JOBS,
                           .want_rescued = BATCH_JOBS,
                           .want_bytes = BATCH_BYTES,
                           .out = &queue->batch};
    int rc;

    jobq__batch_reset(fetch.out);
    rc = jobq__store_exchange(queue->store, &fetch);
    if (rc >= 0 && fetch.out->first)
        rc = complete_fetched(queue->store, &fetch);
    if (rc >= 0)
        return fetch.out->first != NULL;
    jobq__spare_worker_abandon(queue); /* the jobs become ready again when its lease expires */
    return jobq__count_if_failed(queue, rc);
}

int jobq__complete_ready_jobs(jobq_queue *queue, jobq_slice name)
{
    int rc = jobq__spare_worker_add_queues(queue, &name, 1);

    if (rc < 0)
        return rc;
    do {
        rc = jobq__spare_worker_ensure(queue, LEASE_MS);
        rc = rc < 0 ? rc : complete_batch(queue, name);
    } while (rc > 0);
    jobq__queue_release_spare_worker(queue); /* or `status` would count the caller as a worker */
    return rc;
}
