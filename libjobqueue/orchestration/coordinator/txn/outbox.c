/* SPDX-License-Identifier: MIT
 *
 * A transactional outbox, which carries the events of flows between queues exactly once, although a
 * commit can change only one queue.
 *
 * The sender packs its events into messages, numbers them per destination, and stores them in its
 * own commit. ../round.c then appends them to the destination's journal (its event log), possibly
 * more than once. The destination ignores the numbers that it has seen. These keys are used:
 *
 *     OUTBOX, destination, NUL, number   a message; empty if delivered but perhaps not processed
 *     LAST_SENT, destination             a counter with the last number that was assigned
 *     LAST_RECEIVED, source              a counter with the last number that arrived
 *
 * A flow is a chain, batch or graph of jobs, and an event says, for example, that one of them is
 * done. A "round" is one iteration of the coordinator, the code that processes a queue's journal.
 */
#include "orchestration/coordinator/txn/outbox.h"

#include <string.h>

#include "util/error.h"

enum { STORED_LIMIT = 500 /* messages that one round reads */, RETRY_MS = 500 };

/* ---- counters -------------------------------------------------------------------------------- */

enum { NUMBER_SIZE = 8, MAX_MISSING = 500 };

/* The value of a LAST_SENT or LAST_RECEIVED key. The former uses only `last`. */
typedef struct {
    int64_t last;       /* the highest message number so far */
    int64_t lost;       /* how many numbers were skipped and have not arrived since */
    jobq_slice missing; /* up to MAX_MISSING of those numbers, encoded */
} counter;

static bool decode_counter(jobq_slice value, counter *out)
{
    jobq__decoder in = jobq__record_open(value);

    out->last = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    out->lost = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    out->missing = jobq__decode_rest(&in);
    return jobq__record_close(&in) != JOBQ__RECORD_UNREADABLE;
}

/* Returns zeros if the key does not exist. Fails the transaction if the counter is unreadable. */
static counter get_counter(jobq__txn *txn, jobq_slice key)
{
    counter found;

    if (!decode_counter(jobq__txn_get(txn, key), &found) && !txn->error)
        jobq__txn_fail(
            txn, jobq__error_set(JOBQ_EPROTO, "the message counter for queue \"%.*s\" %s",
                                 (int)key.n - 1, (const char *)key.p + 1, JOBQ__IS_UNREADABLE));
    return found;
}

static void put_counter(jobq__txn *txn, jobq_slice key, counter value)
{
    jobq__buf *out = jobq__txn_encoder(txn);

    jobq__encode_int(out, value.last);
    jobq__encode_int(out, value.lost);
    if (value.missing.n > 0)
        jobq__buf_add(out, value.missing.p, value.missing.n);
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}

/* Adds a message number to `received`. Returns false if the message is a duplicate.
 *
 * Numbers are accepted out of order, because waiting for one that failed would stop all later flows
 * too. If 7 arrives after 4, then 5 and 6 are listed as missing, and each is still accepted
 * once. */
static bool mark_received_if_new(jobq__txn *txn, counter *received, int64_t number)
{
    jobq__decoder in = jobq__decoder_of(received->missing);
    jobq__buf *missing = jobq__txn_encoder(txn);
    const int64_t last = received->last;
    bool was_missing = false;

    /* The new list has the old missing numbers except this one, and then those that it skips. */
    while (in.n >= NUMBER_SIZE) {
        const int64_t skipped = jobq__decode_int(&in);

        was_missing |= skipped == number;
        if (skipped != number)
            jobq__encode_int(missing, skipped);
    }

    for (int64_t n = last + 1; n < number && n <= last + MAX_MISSING; n++)
        if (missing->n / NUMBER_SIZE < MAX_MISSING)
            jobq__encode_int(missing, n);
    received->missing = jobq__txn_encoded(txn);
    if (number > last) {
        received->lost += number - last - 1;
        received->last = number;
    } else if (was_missing && received->lost > 0) {
        received->lost--;
    }
    return number > last || was_missing;
}

/* ---- messages -------------------------------------------------------------------------------- */

typedef struct {
    jobq_slice source; /* the sending queue; NULL if the message bypassed the outbox */
    int64_t number, sent_at_ms;
    int64_t count; /* of events */
    jobq_slice events;
    bool is_unreadable;
} message;

/* Returns an encoded message with the events of `list`, and empties the list. */
static jobq_slice drain_into_message(jobq__txn *txn, jobq__event_list *list, jobq_slice source,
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
    return jobq__txn_sealed(txn);
}

/* The first byte of a message names the module that it is for. The result has no events if that is
 * not the module for flows, or if the message is unreadable. */
static message decode_message(jobq__decoder in)
{
    message decoded = {0};

    if (jobq__decode_byte(&in) != JOBQ__OWNER_FLOWS)
        return decoded;
    decoded.source = jobq__decode_bytes(&in);
    decoded.number = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    decoded.sent_at_ms = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    decoded.count = jobq__decode_int_in(&in, 0, INT32_MAX);
    decoded.events = jobq__decode_rest(&in);
    if (in.failed)
        decoded = (message){.is_unreadable = true};
    return decoded;
}

static message message_of(const jobq_journal_entry *entry)
{
    return entry->kind == JOBQ_JOURNAL_MESSAGE ? decode_message(jobq__decoder_of(entry->data))
                                               : (message){0};
}

/* A message for the transaction's own queue is appended by the commit itself. It cannot be
 * duplicated, so it needs neither a source nor a number. */
void jobq__event_list_append(jobq__event_list *list, jobq__txn *txn)
{
    if (list->count > 0)
        jobq__txn_append(txn, drain_into_message(txn, list, jobq__slice(NULL, 0), /* number */ 0));
}

/* ---- receiving ------------------------------------------------------------------------------- */

size_t jobq__message_event_count(const jobq_journal_entry *entry)
{
    return (size_t)message_of(entry).count;
}

void jobq__message_prefetch(jobq__txn *txn, const jobq_journal_entry *entry)
{
    const message decoded = message_of(entry);

    if (decoded.source.p)
        jobq__txn_prefetch(txn, jobq__txn_key(txn, JOBQ__KEY_LAST_RECEIVED, decoded.source));
}

jobq_slice jobq__message_receive(jobq__txn *txn, const jobq_journal_entry *entry)
{
    const message decoded = message_of(entry);
    jobq_slice key;
    counter received;

    if (decoded.is_unreadable)
        jobq__txn_fail_input(txn);
    if (!decoded.source.p)
        return decoded.events;
    key = jobq__txn_key(txn, JOBQ__KEY_LAST_RECEIVED, decoded.source);
    received = get_counter(txn, key);
    if (!mark_received_if_new(txn, &received, decoded.number))
        return jobq__slice(NULL, 0);
    put_counter(txn, key, received);
    return decoded.events;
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

/* Adds the events collected for a destination to the transaction, as its next numbered message. */
static void store_message(jobq__outbox *outbox, destination *to)
{
    jobq__txn *txn = outbox->txn;
    const int64_t number = get_counter(txn, to->last_sent_key).last + 1;
    jobq_kv item = {.value = drain_into_message(txn, &to->list, txn->queue, number)};
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_OUTBOX);
    jobq__buf_add(key, to->queue.p, to->queue.n);
    jobq__buf_addc(key, '\0');
    jobq__encode_int(key, number);
    item.key = jobq__txn_encoded(txn);
    jobq__txn_put(txn, item.key, item.value);
    put_counter(txn, to->last_sent_key, (counter){.last = number});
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
    enum { OTHER_BYTES = 1 + 1 + NUMBER_SIZE }; /* the kind, the NUL and the number */
    const char *name = (const char *)key.p + 1;
    const size_t length = key.n > OTHER_BYTES ? key.n - OTHER_BYTES : 0;

    if (length == 0 || memchr(name, '\0', length + 1) != name + length)
        return jobq__slice_text("");
    return jobq__slice(name, length);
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
        counter from_source;

        if (decode_counter(received.items[i].value, &from_source))
            out->lost += from_source.lost;
    }
    for (size_t i = 0; i < stored.count; i++) {
        const message decoded = decode_message(jobq__record_open(stored.items[i].value));

        if (decoded.source.p && txn.now_ms - decoded.sent_at_ms > out->undelivered_ms)
            out->undelivered_ms = txn.now_ms - decoded.sent_at_ms;
    }
    jobq__txn_free(&txn);
    return rc;
}
