/* SPDX-License-Identifier: MIT
 *
 * The outbox, which carries messages between queues (see outbox.h). It uses these keys:
 *
 *     OUTBOX, destination, NUL, number   a message, or nothing if it has been delivered
 *     LAST_SENT, destination             the last number that was assigned
 *     LAST_RECEIVED, source              the last number that arrived, and how many were skipped
 */
#include "core/txn/outbox.h"

#include "util/error.h"

enum { STORED_LIMIT = 500 /* messages that one round reads */, RETRY_MS = 500 };

/* ---- messages -------------------------------------------------------------------------------- */

typedef struct {
    jobq_slice source; /* absent if the message did not come from an outbox */
    int64_t number, sent_at_ms, count;
    jobq_slice events;
} message;

/* Empties the list. */
static jobq_slice encode_message(jobq__txn *txn, jobq__event_list *list, jobq_slice source,
                                 int64_t number)
{
    jobq__buf *out = jobq__txn_encoder(txn);

    if (list->events.failed)
        jobq__txn_fail(txn, jobq__error_nomem());
    jobq__buf_addc(out, JOBQ__OWNER_FLOWS);
    jobq__encode_bytes(out, source);
    jobq__encode_int(out, number);
    jobq__encode_int(out, txn->now_ms);
    jobq__encode_int(out, (int64_t)list->count);
    jobq__buf_add(out, list->events.p, list->events.n);
    jobq__buf_reset(&list->events);
    list->count = 0;
    return jobq__txn_encoded(txn);
}

static message decode_message(jobq_slice bytes)
{
    jobq__decoder in = jobq__decoder_of(bytes);
    message m = {0};

    if (jobq__decode_byte(&in) != JOBQ__OWNER_FLOWS)
        return m;
    m.source = jobq__decode_bytes(&in);
    m.number = jobq__decode_int(&in);
    m.sent_at_ms = jobq__decode_int(&in);
    m.count = jobq__decode_int(&in);
    m.events = jobq__decode_rest(&in);
    return m;
}

static message message_of(const jobq_journal_entry *entry)
{
    return entry->kind == JOBQ_JOURNAL_MESSAGE ? decode_message(entry->data) : (message){0};
}

void jobq__event_list_append(jobq__event_list *list, jobq__txn *txn)
{
    if (list->count > 0)
        jobq__txn_append(txn, encode_message(txn, list, jobq__slice(NULL, 0), /* number */ 0));
}

/* ---- receiving ------------------------------------------------------------------------------- */

size_t jobq__message_event_count(const jobq_journal_entry *entry)
{
    return (size_t)message_of(entry).count;
}

void jobq__message_prefetch(jobq__txn *txn, const jobq_journal_entry *entry)
{
    const message m = message_of(entry);

    if (m.source.p)
        jobq__txn_prefetch(txn, jobq__txn_key(txn, JOBQ__KEY_LAST_RECEIVED, m.source));
}

jobq_slice jobq__message_receive(jobq__txn *txn, const jobq_journal_entry *entry)
{
    const message m = message_of(entry);
    jobq_slice key;
    jobq__decoder in;
    jobq__buf *value;
    int64_t last, lost;

    if (!m.source.p)
        return m.events;
    key = jobq__txn_key(txn, JOBQ__KEY_LAST_RECEIVED, m.source);
    in = jobq__decoder_of(jobq__txn_get(txn, key));
    last = jobq__decode_int(&in);
    lost = jobq__decode_int(&in);
    if (m.number <= last)
        return jobq__slice(NULL, 0);
    /* A number is skipped only if the store has lost writes. Waiting for it would stop all later
     * flows too. */
    value = jobq__txn_encoder(txn);
    jobq__encode_int(value, m.number);
    jobq__encode_int(value, lost + (m.number - last - 1));
    jobq__txn_put(txn, key, jobq__txn_encoded(txn));
    return m.events;
}

/* ---- sending --------------------------------------------------------------------------------- */

typedef struct jobq__outbox_destination {
    struct jobq__outbox_destination *next;
    jobq_slice queue, last_sent_key;
    jobq__event_list list;
} destination;

static jobq_kv_range range_of_kind(jobq__txn *txn, jobq__key_kind kind)
{
    return jobq__txn_prefix_range(txn, jobq__txn_key(txn, kind, jobq__slice(NULL, 0)),
                                  STORED_LIMIT);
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

static void store_message(jobq__outbox *outbox, destination *to)
{
    jobq__txn *txn = outbox->txn;
    jobq__decoder last_sent = jobq__decoder_of(jobq__txn_get(txn, to->last_sent_key));
    const int64_t number = jobq__decode_int(&last_sent) + 1;
    jobq_kv item = {.value = encode_message(txn, &to->list, txn->queue, number)};
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_OUTBOX);
    jobq__buf_add(key, to->queue.p, to->queue.n);
    jobq__buf_addc(key, '\0');
    jobq__encode_int(key, number);
    item.key = jobq__txn_encoded(txn);
    jobq__txn_put(txn, item.key, item.value);
    jobq__encode_int(jobq__txn_encoder(txn), number);
    jobq__txn_put(txn, to->last_sent_key, jobq__txn_encoded(txn));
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
    /* This process may die before it has delivered the messages. */
    if (!jobq__outbox_is_empty(outbox))
        jobq__txn_wake_by(outbox->txn, outbox->txn->now_ms + RETRY_MS);
}

bool jobq__outbox_is_empty(const jobq__outbox *outbox)
{
    return outbox->stored.count == 0 && !outbox->destinations;
}

/* ---- diagnosis ------------------------------------------------------------------------------- */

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
    for (size_t i = 0; i < received.count; i++) {
        jobq__decoder in = jobq__decoder_of(received.items[i].value);

        jobq__decode_int(&in); /* the last number */
        out->lost += jobq__decode_int(&in);
    }
    for (size_t i = 0; i < stored.count; i++) {
        const message m = decode_message(stored.items[i].value);

        if (m.source.p && txn.now_ms - m.sent_at_ms > out->undelivered_ms)
            out->undelivered_ms = txn.now_ms - m.sent_at_ms;
    }
    jobq__txn_free(&txn);
    return rc;
}
