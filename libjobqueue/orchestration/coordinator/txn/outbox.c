/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/txn/outbox.h"

#include <string.h>

#include "orchestration/coordinator/txn/sequence.h"
#include "util/error.h"

enum { MAX_KEYS_PER_READ = 500, RETRY_MS = 500 };

/* A queue to which this round sends, and the events for it that are not in a message yet. */
typedef struct jobq__outbox_destination {
    struct jobq__outbox_destination *next;
    jobq_slice queue, last_sent_key;
    jobq__event_list list;
} destination;

static jobq_kv_range range_of_kind(jobq__txn *txn, jobq__key_kind kind)
{
    return jobq__txn_prefix_range(txn, jobq__txn_key(txn, kind, jobq__slice(NULL, 0)),
                                  MAX_KEYS_PER_READ);
}

void jobq__outbox_init(jobq__outbox *outbox, jobq__txn *txn)
{
    *outbox = (jobq__outbox){.txn = txn, .stored = range_of_kind(txn, JOBQ__KEY_OUTBOX)};
    jobq__txn_prefetch_range(txn, &outbox->stored);
}

void jobq__outbox_free(jobq__outbox *outbox)
{
    for (destination *to = outbox->destinations; to; to = to->next)
        jobq__buf_free(&to->list.events);
    jobq__buf_free(&outbox->written);
}

static jobq_slice message_key(jobq__txn *txn, jobq_slice to_queue, int64_t number)
{
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_OUTBOX);
    jobq__buf_add(key, to_queue.p, to_queue.n);
    jobq__buf_addc(key, '\0');
    jobq__encode_int(key, number);
    return jobq__txn_encoded(txn);
}

/* Adds the events collected for a destination to the transaction, as its next numbered message. */
static void store_message(jobq__outbox *outbox, destination *to)
{
    jobq__txn *txn = outbox->txn;
    const int64_t number = jobq__sequence_last_sent(txn, to->last_sent_key) + 1;
    const jobq_slice encoded = jobq__event_list_pack(txn, &to->list, txn->queue, number);
    const jobq_kv item = {.key = message_key(txn, to->queue, number), .value = encoded};

    jobq__txn_put(txn, item.key, item.value);
    jobq__sequence_set_last_sent(txn, to->last_sent_key, number);
    jobq__buf_add(&outbox->written, &item, sizeof(item));
    if (outbox->written.failed)
        jobq__txn_fail(txn, jobq__error_nomem());
}

jobq__buf *jobq__outbox_add(jobq__outbox *outbox, jobq_slice queue)
{
    destination *to = outbox->destinations;

    while (to && !jobq__slice_equal(to->queue, queue))
        to = to->next;
    if (!to) {
        to = jobq__txn_alloc(outbox->txn, sizeof(*to));
        if (!to)
            return NULL;
        to->queue = queue;
        to->last_sent_key = jobq__txn_key(outbox->txn, JOBQ__KEY_LAST_SENT, queue);
        to->next = outbox->destinations;
        outbox->destinations = to;
        jobq__txn_prefetch(outbox->txn, to->last_sent_key);
    }

    if (jobq__event_list_is_full(&to->list))
        store_message(outbox, to);
    to->list.count++;
    return &to->list.events;
}

void jobq__outbox_store(jobq__outbox *outbox)
{
    for (destination *to = outbox->destinations; to; to = to->next)
        store_message(outbox, to);
    /* Request another round, in case this process dies before it has delivered the messages. */
    if (!jobq__outbox_is_empty(outbox))
        jobq__txn_wake_by(outbox->txn, outbox->txn->now_ms + RETRY_MS);
}

bool jobq__outbox_is_empty(const jobq__outbox *outbox)
{
    return outbox->stored.count == 0 && !outbox->destinations;
}

jobq_slice jobq__outbox_destination_of(jobq_slice key)
{
    enum { OTHER_BYTES = 1 + 1 + sizeof(int64_t) }; /* the kind, the NUL and the number */
    const char *name = (const char *)key.p + 1;
    const size_t length = key.n > OTHER_BYTES ? key.n - OTHER_BYTES : 0;

    /* The first NUL must be the one that ends the name. */
    if (length == 0 || memchr(name, '\0', length + 1) != name + length)
        return jobq__slice_text("");
    return jobq__slice(name, length);
}

int jobq__outbox_inspect(jobq__store *store, jobq_slice queue, jobq__outbox_health *out)
{
    jobq__txn txn;
    jobq_kv_range stored, received;
    int rc;

    *out = (jobq__outbox_health){0};
    jobq__txn_init(&txn, store, queue);
    stored = range_of_kind(&txn, JOBQ__KEY_OUTBOX);
    received = range_of_kind(&txn, JOBQ__KEY_LAST_RECEIVED);
    jobq__txn_prefetch_range(&txn, &stored);
    jobq__txn_prefetch_range(&txn, &received);
    rc = jobq__txn_fetch(&txn);
    for (size_t i = 0; i < received.count; i++)
        out->lost += jobq__sequence_missing_count(received.items[i].value);
    for (size_t i = 0; i < stored.count; i++)
        out->undelivered_ms =
            jobq__max(out->undelivered_ms, jobq__message_age_ms(stored.items[i].value, txn.now_ms));
    jobq__txn_free(&txn);
    return rc;
}
