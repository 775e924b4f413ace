/* SPDX-License-Identifier: MIT
 *
 * If the queue "mail" has a schedule, JOBQ__INDEX_QUEUE has the key JOBQ__KEY_SCHEDULE + "mail"
 * with an empty value.
 */
#include "orchestration/coordinator/txn/index.h"

#include "config/validate.h"
#include "util/error.h"

int jobq__index_add_queue(jobq__store *store, jobq__key_kind kind, jobq_slice queue)
{
    jobq__txn txn;
    jobq_slice key;
    int rc;

    jobq__txn_init(&txn, store, JOBQ__INDEX_QUEUE);
    key = jobq__txn_key(&txn, kind, queue);
    /* This needs no claim, because concurrent writers store the same value. */
    if (!jobq__txn_get(&txn, key).p) {
        jobq__txn_put(&txn, key, jobq__slice_text(""));
        jobq__txn_commit(&txn);
    }
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}

/* Damaged keys are ignored. */
static bool names_a_queue(jobq_slice key)
{
    return jobq__is_queue_name(jobq__slice((const char *)key.p + 1, key.n - 1));
}

static void add_queue_name(jobq__txn *txn, jobq_slice key, jobq_batch *out)
{
    jobq_record *record = jobq_batch_add(out);

    if (record)
        record->queue = jobq_batch_copy(out, (const char *)key.p + 1, key.n - 1);
    if (!record || !record->queue.p)
        jobq__txn_fail(txn, jobq__error_nomem());
}

int jobq__index_queues(jobq__store *store, jobq__key_kind kind, jobq_batch *out)
{
    jobq__txn txn;
    jobq_kv_range page;
    int rc;

    jobq__txn_init(&txn, store, JOBQ__INDEX_QUEUE);
    page = jobq__txn_prefix_range(&txn, jobq__txn_key(&txn, kind, jobq__slice(NULL, 0)),
                                  JOBQ_KV_MAX_ITEMS);
    while (jobq__txn_next_page(&txn, &page))
        for (size_t i = 0; i < page.count; i++)
            if (names_a_queue(page.items[i].key))
                add_queue_name(&txn, page.items[i].key, out);
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}
