/* SPDX-License-Identifier: MIT
 *
 * Registers, renews and abandons the spare worker. For example:
 *
 *     call                    effect                                       spare afterwards
 *     reserve, queue empty    registers the worker W1                      W1
 *     reserve returns job A   A takes W1                                   none
 *     A is completed          A gives W1 back                              W1
 *     reserve, reply lost     abandons W1, which may now hold a job        none
 *     reserve, next call      requeues the jobs of W1, and registers W2    W2, if no job takes it
 */
#include "api/client/spare_worker.h"

#include <string.h>

#include "core/retry/settlement.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fork.h"

int jobq__spare_worker_add_queues(jobq_queue *queue, const jobq_slice *names, size_t count)
{
    jobq__spare_worker *spare = &queue->spare_worker;
    size_t i = 0;
    int rc = 0;

    while (i < count && jobq__string_set_has(&spare->queues, names[i]))
        i++;
    /* The rest is added without lookups, each of which would sort the set again. */
    for (; i < count && rc == 0; i++) {
        rc = jobq__string_set_add(&spare->queues, names[i]);
        spare->describe_at_mono_ms = 0;
    }
    jobq__string_set_sort(&spare->queues);
    return rc;
}

/* Registers or renews the spare, with its host and queues. The renewals for each job omit these. */
static int renew_with_description(jobq_queue *queue, int64_t lease_ms)
{
    const jobq__spare_worker *spare = &queue->spare_worker;
    jobq_renewal renewal = {.worker = jobq__slice_text(spare->id),
                            .lease_ms = lease_ms,
                            .host = jobq__slice(spare->id, strcspn(spare->id, ":"))};
    jobq__buf lines = {0};
    int rc;

    for (size_t i = 0; i < spare->queues.count; i++) {
        jobq__buf_add(&lines, spare->queues.items[i].p, spare->queues.items[i].n);
        jobq__buf_adds(&lines, "\n");
    }
    renewal.queues = jobq__slice(lines.p, lines.n);
    rc = lines.failed ? jobq__error_nomem() : jobq__store_renew(queue->store, &renewal);
    jobq__buf_free(&lines);
    return jobq__count_if_failed(queue, rc);
}

int jobq__spare_worker_ensure(jobq_queue *queue, int64_t lease_ms)
{
    jobq__spare_worker *spare = &queue->spare_worker;
    int64_t generation = jobq__fork_generation(), now = jobq__clock_mono_ms();
    int rc;

    /* An empty id means that there is no spare. One from before a fork belongs to the parent. */
    if (!spare->id[0] || spare->fork_generation != generation) {
        jobq__id_new_worker(spare->id);
        spare->fork_generation = generation;
    } else if (spare->lease_ms == lease_ms && spare->until_mono_ms - now > lease_ms / 2 &&
               now < spare->describe_at_mono_ms) {
        return 0;
    }

    rc = renew_with_description(queue, lease_ms);
    if (rc < 0 && rc != JOBQ_ELEASE) { /* an expired spare is simply registered again */
        spare->id[0] = '\0';
        return rc;
    }
    spare->lease_ms = lease_ms;
    spare->until_mono_ms = now + lease_ms;
    spare->describe_at_mono_ms = now + lease_ms / 2; /* in case the store loses the record */
    return 0;
}

void jobq__spare_worker_abandon(jobq_queue *queue)
{
    memcpy(queue->in_doubt_worker, queue->spare_worker.id, sizeof(queue->in_doubt_worker));
    queue->spare_worker.id[0] = '\0';
}

int jobq__spare_worker_requeue_abandoned(jobq_queue *queue, int64_t lease_ms)
{
    jobq_exchange exchange = {.worker = jobq__slice_text(queue->in_doubt_worker),
                              .lease_ms = lease_ms};
    int rc;

    jobq__batch_reset(&queue->batch);
    rc = jobq__store_list_reserved(queue->store, exchange.worker, &queue->batch);
    if (rc == 0 && queue->batch.first) {
        exchange.settle =
            jobq_batch_alloc(&queue->batch, queue->batch.count * sizeof(*exchange.settle));
        if (!exchange.settle)
            return jobq__error_nomem();
    }

    for (const jobq_record *record = queue->batch.first; rc == 0 && record; record = record->next)
        exchange.settle[exchange.settle_count++] = jobq__settlement_requeue(record);
    if (rc == 0 && exchange.settle_count)
        rc = jobq__store_exchange(queue->store, &exchange);
    if (rc < 0)
        return jobq__count_if_failed(queue, rc);

    queue->counters[JOBQ__COUNT_REQUEUED] += (int64_t)exchange.settle_count;
    /* An error is ignored, because the registration expires anyway. */
    jobq__store_deregister(queue->store, exchange.worker);
    queue->in_doubt_worker[0] = '\0';
    return 0;
}
