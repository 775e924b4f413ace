/* SPDX-License-Identifier: MIT
 *
 * Finds and deletes the finished flows (chains, batches and graphs) whose retention has expired.
 *
 * A flow is normally deleted by a timer that is stored with its "home" queue. Only workers fire
 * timers, however, so expired flows remain in a queue that no longer has a worker.
 */
#include "api/flows/flows.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/index.h"
#include "orchestration/flows/tasks.h"

enum {
    MAX_TIMERS = 100, /* examined per queue */
    PRUNE_MS = 60000  /* the time limit for pruning one queue */
};

jobq_slice jobq__flow_find_expired(jobq__txn *txn, int64_t margin_ms)
{
    jobq_kv_range range = jobq__timers_range(txn, MAX_TIMERS);
    jobq__timer timer;

    jobq__txn_next_page(txn, &range);
    for (size_t i = 0; i < range.count; i++)
        if (jobq__timer_decode(range.items[i], &timer) && timer.at_ms <= txn->now_ms - margin_ms &&
            jobq__flow_deleted_by(&timer).p)
            return jobq__flow_deleted_by(&timer);
    return jobq__slice(NULL, 0);
}

/* Where a deletion is overdue, this processes the queue's events and timers as a worker would. */
int jobq__flows_prune(jobq__store *store)
{
    jobq_batch homes = {0};
    int rc = jobq__index_queues(store, JOBQ__KEY_FLOW, &homes);

    for (const jobq_record *home = homes.first; home && rc == 0; home = home->next) {
        jobq__txn txn;

        jobq__txn_init(&txn, store, home->queue);
        if (jobq__flow_find_expired(&txn, /* margin_ms */ 0).p)
            jobq__coordinator_catch_up(store, home->queue, PRUNE_MS);
        rc = txn.error;
        jobq__txn_free(&txn);
    }
    jobq__batch_free(&homes);
    return rc;
}
