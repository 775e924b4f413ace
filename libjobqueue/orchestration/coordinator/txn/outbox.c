/* SPDX-License-Identifier: MIT
 *
 * A transactional outbox. When a job of a flow (a chain, batch or graph) ends in queue A, and the
 * flow's state is in queue B, B must receive the event "job done" exactly once. However, a commit
 * can change only one queue.
 *
 * Each queue has a key-value map, and a journal: an event log that a worker processes in
 * transactions called "rounds". The event travels as follows:
 *
 * 1. A round of A packs its events for B into a message with the next number, say 7. It commits the
 *    message under the key (OUTBOX, B, 7), and sets the counter (LAST_SENT, B) to 7.
 * 2. ../round.c appends the message to B's journal, and then deletes the OUTBOX key. After a crash
 *    between the two, a later round appends the message again.
 * 3. A round of B notes 7 in its counter (LAST_RECEIVED, A), and so ignores a second copy.
 *
 * A transaction keeps its first error, so the jobq__txn_* calls here need no checks.
 */
#include "orchestration/coordinator/txn/outbox.h"

#include <string.h>

#include "util/error.h"

enum { MAX_KEYS_PER_READ = 500, RETRY_MS = 500 };

/* ---- counters -------------------------------------------------------------------------------- */

enum { NUMBER_SIZE = 8 /* bytes of an encoded number */, MAX_LISTED = 500 };

/* The value of a LAST_SENT or LAST_RECEIVED key. LAST_SENT uses only `last`. A receiver also tracks
 * gaps: after the messages 1, 2 and 5, `last` is 5, and 3 and 4 are missing. */
typedef struct {
    int64_t last;            /* the highest message number so far */
    int64_t missing_count;   /* how many numbers were skipped and have not arrived since */
    jobq_slice missing_list; /* up to MAX_LISTED of those numbers, encoded */
} counter;

static bool decode_counter(jobq_slice value, counter *out)
{
    jobq__decoder in = jobq__record_open(value);

    out->last = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    out->missing_count = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    out->missing_list = jobq__decode_rest(&in);
    return jobq__record_close(&in) != JOBQ__RECORD_UNREADABLE;
}

/* Returns zeros if the key does not exist. Fails the transaction if the counter is unreadable. The
 * error names the other queue, which follows the key's first byte. */
static counter get_counter(jobq__txn *txn, jobq_slice key)
{
    counter found;

    if (!decode_counter(jobq__txn_get(txn, key), &found) && !txn->error)
        jobq__txn_fail(
            txn, jobq__error_set(JOBQ_EPROTO, "the message counter for queue \"%.*s\" %s",
                                 (int)key.n - 1, (const char *)key.p + 1, JOBQ__IS_UNREADABLE));
    return found;
}

/* Like all values here, the counter is built in the transaction's scratch buffer. jobq__txn_encoder
 * empties that buffer, and jobq__txn_sealed returns a copy with a checksum. */
static void put_counter(jobq__txn *txn, jobq_slice key, counter value)
{
    jobq__buf *out = jobq__txn_encoder(txn);

    jobq__encode_int(out, value.last);
    jobq__encode_int(out, value.missing_count);
    if (value.missing_list.n > 0)
        jobq__buf_add(out, value.missing_list.p, value.missing_list.n);
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}

static bool is_missing(const counter *received, int64_t number)
{
    for (jobq__decoder in = jobq__decoder_of(received->missing_list); in.n >= NUMBER_SIZE;)
        if (jobq__decode_int(&in) == number)
            return true;
    return false;
}

/* Returns the new missing_list once `number` has arrived: the old list without `number`, followed
 * by any numbers between received->last and `number`. */
static jobq_slice missing_after_arrival(jobq__txn *txn, const counter *received, int64_t number)
{
    jobq__buf *missing = jobq__txn_encoder(txn);

    for (jobq__decoder in = jobq__decoder_of(received->missing_list); in.n >= NUMBER_SIZE;) {
        const int64_t skipped_earlier = jobq__decode_int(&in);

        if (skipped_earlier != number)
            jobq__encode_int(missing, skipped_earlier);
    }

    for (int64_t n = received->last + 1; n < number && n <= received->last + MAX_LISTED; n++)
        if (missing->n / NUMBER_SIZE < MAX_LISTED)
            jobq__encode_int(missing, n);
    return jobq__txn_encoded(txn);
}

/* Adds a message number to `received`. Returns false if the message is a duplicate.
 *
 * A message that could not be processed is retried later, and must not hold up other flows. Numbers
 * are therefore accepted out of order: if 7 arrives after 4, then 5 and 6 are listed as missing,
 * and each is still accepted once. */
static bool mark_received_if_new(jobq__txn *txn, counter *received, int64_t number)
{
    const bool was_missing = is_missing(received, number);

    received->missing_list = missing_after_arrival(txn, received, number);
    if (number > received->last) {
        received->missing_count += number - received->last - 1;
        received->last = number;
        return true;
    }
    if (was_missing && received->missing_count > 0)
        received->missing_count--;
    return was_missing;
}

/* ---- messages -------------------------------------------------------------------------------- */

typedef struct {
    jobq_slice source; /* the sending queue; NULL if a queue sends to itself */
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
    jobq__buf_addc(out, JOBQ__OWNER_FLOWS); /* says which module the message is for */
    jobq__encode_bytes(out, source);
    jobq__encode_int(out, number);
    jobq__encode_int(out, txn->now_ms);
    jobq__encode_int(out, (int64_t)list->count);
    jobq__buf_add(out, list->events.p, list->events.n);
    jobq__buf_reset(&list->events);
    list->count = 0;
    return jobq__txn_sealed(txn);
}

/* A journal also has messages for other modules, whose first byte is not JOBQ__OWNER_FLOWS. For
 * such a message, and for an unreadable one, the result has no events. */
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

/* Sends the events to the transaction's own queue, which needs no outbox: the commit itself appends
 * the message to the journal. It cannot be duplicated, so it has no source or number. */
void jobq__event_list_flush(jobq__event_list *list, jobq__txn *txn)
{
    if (list->count > 0)
        jobq__txn_append(txn, drain_into_message(txn, list, jobq__slice(NULL, 0), /* number */ 0));
}

/* ---- receiving ------------------------------------------------------------------------------- */

size_t jobq__message_event_count(const jobq_journal_entry *entry)
{
    return (size_t)message_of(entry).count;
}

/* Adds the counter that jobq__message_receive will need to the transaction's next read. */
void jobq__message_prefetch(jobq__txn *txn, const jobq_journal_entry *entry)
{
    const message decoded = message_of(entry);

    if (decoded.source.p)
        jobq__txn_prefetch(txn, jobq__txn_key(txn, JOBQ__KEY_LAST_RECEIVED, decoded.source));
}

/* Records the message's arrival, and returns its events. A duplicate yields no events. */
jobq_slice jobq__message_receive(jobq__txn *txn, const jobq_journal_entry *entry)
{
    const message decoded = message_of(entry);
    jobq_slice key;
    counter received;

    if (decoded.is_unreadable)
        jobq__txn_fail_input(txn); /* the round keeps the message for a later retry */
    if (!decoded.source.p)         /* not from another queue, so it cannot be a duplicate */
        return decoded.events;
    key = jobq__txn_key(txn, JOBQ__KEY_LAST_RECEIVED, decoded.source);
    received = get_counter(txn, key);
    if (!mark_received_if_new(txn, &received, decoded.number))
        return jobq__slice(NULL, 0);
    put_counter(txn, key, received);
    return decoded.events;
}

/* ---- sending --------------------------------------------------------------------------------- */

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

/* Starts a round's outbox. The transaction's next read fills outbox->stored with the messages that
 * earlier rounds have left undelivered. */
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

/* Adds the events collected for a destination to the transaction, as its next numbered message.
 * Also lists the message in outbox->written, which ../round.c delivers after the commit. */
static void store_message(jobq__outbox *outbox, destination *to)
{
    jobq__txn *txn = outbox->txn;
    const int64_t number = get_counter(txn, to->last_sent_key).last + 1;
    const jobq_slice encoded = drain_into_message(txn, &to->list, txn->queue, number);
    const jobq_kv item = {.key = message_key(txn, to->queue, number), .value = encoded};

    jobq__txn_put(txn, item.key, item.value);
    put_counter(txn, to->last_sent_key, (counter){.last = number});
    jobq__buf_add(&outbox->written, &item, sizeof(item));
    if (outbox->written.failed)
        jobq__txn_fail(txn, jobq__error_nomem());
}

/* Returns the buffer to which the caller must write one event for `queue`, or NULL on error. */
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

/* Packs the remaining events into messages. A round calls this once, after its last event. */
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

/* Returns the queue in a key from message_key, or "" if the key is malformed. */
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

/* For `jobqueue doctor`: counts the queue's missing incoming messages, and finds the age of its
 * oldest undelivered outgoing one. */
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
            out->lost += from_source.missing_count;
    }
    for (size_t i = 0; i < stored.count; i++) {
        const message decoded = decode_message(jobq__record_open(stored.items[i].value));

        if (decoded.source.p && txn.now_ms - decoded.sent_at_ms > out->undelivered_ms)
            out->undelivered_ms = txn.now_ms - decoded.sent_at_ms;
    }
    jobq__txn_free(&txn);
    return rc;
}
