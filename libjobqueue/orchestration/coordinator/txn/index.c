/* SPDX-License-Identifier: MIT
 *
 * If the queue "mail" has a schedule, JOBQ__INDEX_QUEUE has the key JOBQ__KEY_SCHEDULE + "mail"
 * with an empty value.
 *
 * A view appends a NUL and a random id to that key. Its row stays locked until the application
 * commits, so no other producer may need the same one. A queue can thus have several entries.
 */
#include "orchestration/coordinator/txn/index.h"

#include <string.h>

#include "config/validate.h"
#include "core/record/id.h"
#include "driver/store/store.h"
#include "util/error.h"

static bool has_entry(jobq__txn *txn, jobq_slice key)
{
    jobq_kv_range entries = jobq__txn_prefix_range(txn, jobq__txn_key_after(txn, key), 1);

    entries.from = key; /* includes the entry without a suffix */
    return jobq__txn_next_page(txn, &entries);
}

static jobq_slice with_random_suffix(jobq__txn *txn, jobq_slice key)
{
    jobq__buf *out = jobq__txn_encoder(txn);
    char id[JOBQ__UUID_SIZE];

    jobq__id_new_job(id);
    jobq__buf_add(out, key.p, key.n);
    jobq__buf_addc(out, '\0');
    jobq__buf_adds(out, id);
    return jobq__txn_encoded(txn);
}

int jobq__index_add_queue(jobq__store *store, jobq__key_kind kind, jobq_slice queue)
{
    jobq__txn txn;
    jobq_slice key;
    int rc;

    jobq__txn_init(&txn, store, JOBQ__INDEX_QUEUE);
    key = jobq__txn_key(&txn, kind, queue);
    /* This needs no claim, because concurrent writers store the same value. */
    if (!has_entry(&txn, key)) {
        jobq__txn_put(&txn, store->is_view ? with_random_suffix(&txn, key) : key,
                      jobq__slice_text(""));
        jobq__txn_commit(&txn);
    }
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}

static jobq_slice queue_of(jobq_slice key)
{
    const char *name = (const char *)key.p + 1;

    return jobq__slice(name, strnlen(name, key.n - 1));
}

static void add_queue_name(jobq__txn *txn, jobq_slice queue, jobq_batch *out)
{
    jobq_record *record = jobq_batch_add(out);

    if (record)
        record->queue = jobq_batch_copy(out, queue.p, queue.n);
    if (!record || !record->queue.p)
        jobq__txn_fail(txn, jobq__error_nomem());
}

int jobq__index_queues(jobq__store *store, jobq__key_kind kind, jobq_batch *out)
{
    jobq__txn txn;
    jobq_kv_range page;
    jobq_slice previous = {0};
    int rc;

    jobq__txn_init(&txn, store, JOBQ__INDEX_QUEUE);
    page = jobq__txn_prefix_range(&txn, jobq__txn_key(&txn, kind, jobq__slice(NULL, 0)),
                                  JOBQ_KV_MAX_ITEMS);
    while (jobq__txn_next_page(&txn, &page)) {
        for (size_t i = 0; i < page.count; i++) {
            const jobq_slice queue = queue_of(page.items[i].key);

            /* Damaged keys are ignored. The entries of one queue are adjacent. */
            if (jobq__is_queue_name(queue) && !jobq__slice_equal(queue, previous))
                add_queue_name(&txn, queue, out);
            previous = queue;
        }
    }
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}
