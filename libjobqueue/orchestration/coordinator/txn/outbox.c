/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/txn/outbox.h"

#include "orchestration/coordinator/txn/txn.h"
#include "util/error.h"
#include "util/str.h"

#include <stdlib.h>
#include <string.h>

enum { NUMBER_SIZE = 8 /* bytes of an encoded number */, MAX_LISTED = 500 };

/* The value of a LAST_SENT or LAST_RECEIVED key. LAST_SENT uses only `last`. A receiver also tracks
 * gaps: after the messages 1, 2 and 5, `last` is 5, and 3 and 4 are missing. */
typedef struct {
    int64_t last;            /* the highest message number so far */
    int64_t missing_count;   /* how many numbers were skipped and have not arrived since */
    jobq_slice missing_list; /* up to MAX_LISTED of those numbers, encoded */
} counter;

typedef struct {
    jobq_slice source; /* the sending queue; NULL if a queue sends to itself */
    int64_t number, sent_at_ms;
    int64_t count; /* of events */
    jobq_slice events;
    bool is_unreadable;
} flow_message;

enum { MAX_KEYS_PER_READ = 500, RETRY_MS = 500 };

/* A queue to which this round sends, and the events for it that are not in a message yet. */
typedef struct jobq__outbox_destination {
    struct jobq__outbox_destination *next;
    jobq_slice queue, last_sent_key;
    jobq__event_list list;
} destination;

/* ---- sequence numbers ------------------------------------------------------------------------ */

static bool decode_counter(jobq_slice value, counter *out)
{
    jobq__decoder in = jobq__record_open(value);

    out->last = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    out->missing_count = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    out->missing_list = jobq__decode_rest(&in);
    return jobq__record_close(&in) != JOBQ__RECORD_UNREADABLE; /* an absent value gives zeros */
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
 * by any numbers between received->last and `number`. A number that does not fit into the list is
 * forgotten, and counts as a duplicate if it arrives later. */
static jobq_slice missing_after_arrival(jobq__txn *txn, const counter *received, int64_t number)
{
    jobq__buf *missing = jobq__txn_encoder(txn);

    for (jobq__decoder in = jobq__decoder_of(received->missing_list); in.n >= NUMBER_SIZE;) {
        const int64_t skipped_earlier = jobq__decode_int(&in);

        if (skipped_earlier != number)
            jobq__encode_int(missing, skipped_earlier);
    }

    /* The bound on `n` keeps the loop short after a huge gap. */
    for (int64_t n = received->last + 1; n < number && n <= received->last + MAX_LISTED; n++)
        if (missing->n / NUMBER_SIZE < MAX_LISTED)
            jobq__encode_int(missing, n);
    return jobq__txn_encoded(txn);
}

/* Adds a message number to `received`. Returns false if the message is a duplicate.
 *
 * A message that could not be processed is retried later, and must not hold up later ones. Numbers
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

/* Returns 0 before the first message. */
static int64_t get_last_sent(jobq__txn *txn, jobq_slice key)
{
    return get_counter(txn, key).last;
}

static void set_last_sent(jobq__txn *txn, jobq_slice key, int64_t number)
{
    put_counter(txn, key, (counter){.last = number});
}

/* Records that a message has arrived, in any order. Returns false if it is a duplicate. */
static bool accept_number(jobq__txn *txn, jobq_slice key, int64_t number)
{
    counter received = get_counter(txn, key);

    if (!mark_received_if_new(txn, &received, number))
        return false;
    put_counter(txn, key, received);
    return true;
}

/* Given the value of a LAST_RECEIVED key, returns how many messages are missing although later ones
 * have arrived. Returns 0 if the value is unreadable. */
static int64_t count_missing(jobq_slice value)
{
    counter received;

    return decode_counter(value, &received) ? received.missing_count : 0;
}

/* ---- messages -------------------------------------------------------------------------------- */

/* Returns the events as the message `number` from the queue `source`, and empties the list. */
static jobq_slice pack_events(jobq__txn *txn, jobq__event_list *list, jobq_slice source,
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

/* The result has no events if the message has another owner or is unreadable. */
static flow_message decode_message(jobq__decoder in)
{
    flow_message decoded = {0};

    if (jobq__decode_byte(&in) != JOBQ__OWNER_FLOWS)
        return decoded;
    decoded.source = jobq__decode_bytes(&in);
    decoded.number = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    decoded.sent_at_ms = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    decoded.count = jobq__decode_int_in(&in, 0, INT32_MAX);
    decoded.events = jobq__decode_rest(&in);
    if (in.failed)
        decoded = (flow_message){.is_unreadable = true};
    return decoded;
}

/* The round has already verified and removed the seal of an entry. */
static flow_message message_of(const jobq_journal_entry *entry)
{
    return entry->kind == JOBQ_JOURNAL_MESSAGE ? decode_message(jobq__decoder_of(entry->data))
                                               : (flow_message){0};
}

/* A message to the same queue cannot be duplicated, so it has no source or number. */
void jobq__event_list_flush(jobq__event_list *list, jobq__txn *txn)
{
    if (list->count > 0)
        jobq__txn_append(txn, pack_events(txn, list, jobq__slice(NULL, 0), /* number */ 0));
}

/* `packed` includes the seal. Returns 0 if it is unreadable. */
static int64_t get_message_age_ms(jobq_slice packed, int64_t now_ms)
{
    const flow_message decoded = decode_message(jobq__record_open(packed));

    return decoded.source.p ? now_ms - decoded.sent_at_ms : 0;
}

size_t jobq__message_event_count(const jobq_journal_entry *entry)
{
    return (size_t)message_of(entry).count;
}

void jobq__message_prefetch(jobq__txn *txn, const jobq_journal_entry *entry)
{
    const flow_message decoded = message_of(entry);

    if (decoded.source.p)
        jobq__txn_prefetch(txn, jobq__txn_key(txn, JOBQ__KEY_LAST_RECEIVED, decoded.source));
}

jobq_slice jobq__message_receive(jobq__txn *txn, const jobq_journal_entry *entry)
{
    const flow_message decoded = message_of(entry);
    jobq_slice key;

    if (decoded.is_unreadable)
        jobq__txn_fail_input(txn);
    if (!decoded.source.p) /* not from another queue, so it cannot be a duplicate */
        return decoded.events;
    key = jobq__txn_key(txn, JOBQ__KEY_LAST_RECEIVED, decoded.source);
    return accept_number(txn, key, decoded.number) ? decoded.events : jobq__slice(NULL, 0);
}

/* ---- the outbox ------------------------------------------------------------------------------ */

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
    const int64_t number = get_last_sent(txn, to->last_sent_key) + 1;
    const jobq_slice encoded = pack_events(txn, &to->list, txn->queue, number);
    const jobq_kv item = {.key = message_key(txn, to->queue, number), .value = encoded};

    jobq__txn_put(txn, item.key, item.value);
    set_last_sent(txn, to->last_sent_key, number);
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

/* Returns the queue to which the message under `key` must go, or "" if the key is damaged. */
static jobq_slice parse_destination(jobq_slice key)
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
        out->lost += count_missing(received.items[i].value);
    for (size_t i = 0; i < stored.count; i++)
        out->undelivered_ms =
            jobq__max(out->undelivered_ms, get_message_age_ms(stored.items[i].value, txn.now_ms));
    jobq__txn_free(&txn);
    return rc;
}

/* ---- delivering ------------------------------------------------------------------------------ */

/* Delivery takes three steps for each destination:
 *
 * 1. Append the messages to its journal, oldest first.
 * 2. Have it process them (delivery->process).
 * 3. Delete the messages from the outbox. If step 2 could not finish, an empty message is left as a
 *    reminder. It is never delivered, but makes the sender's later rounds repeat step 2. */

static jobq_slice destination_of(const jobq_kv *message)
{
    return parse_destination(message->key);
}

/* Returns the number of messages that were appended to the journal. The result is negative if the
 * sender must keep them, because the append failed or a failover could undo it. */
static int append_messages(const jobq__txn *source, jobq__outbox_delivery *delivery,
                           const jobq_kv *messages, size_t count)
{
    jobq__txn txn;
    int appended, rc = 0;

    jobq__txn_init(&txn, source->store, destination_of(messages));
    if (txn.queue.n == 0)
        rc = jobq__error_set(JOBQ_EPROTO, "the message's key is damaged; run \"jobqueue doctor\"");
    for (size_t i = 0; i < count; i++)
        if (messages[i].value.n > 0) /* an empty message is only a reminder */
            jobq__txn_append(&txn, messages[i].value);

    /* Wait for replicas, because the sender will delete its copies. */
    txn.commit.replicas = JOBQ_REPLICAS_BEFORE_OTHER_QUEUES;
    txn.commit.helps_to_drain = true; /* a store that is out of memory should still accept it */
    if (rc == 0 && txn.commit.message_count > 0)
        rc = jobq__txn_commit(&txn);
    if (rc < 0)
        jobq__format(
            delivery->warning, delivery->warning_size,
            "cannot advance the flows of queue \"%.*s\" into queue \"%s\", will try again: %s",
            (int)source->queue.n, (const char *)source->queue.p, (const char *)txn.queue.p,
            jobq_error_message(jobq_error_last()));

    appended = rc < 0 || txn.commit.unreplicated ? -1 : (int)txn.commit.message_count;
    jobq__txn_free(&txn);
    return appended;
}

/* Delivers the messages for one destination, and adds their removal to `cleanup`, a transaction on
 * the sending queue. */
static void deliver_to(jobq__txn *cleanup, jobq__outbox_delivery *delivery, const jobq_kv *messages,
                       size_t count)
{
    const int appended = append_messages(cleanup, delivery, messages, count);
    const jobq_kv *last = &messages[count - 1];

    if (appended < 0) {
        delivery->unfinished = true;
        return;
    }

    delivery->delivered += (size_t)appended;
    for (const jobq_kv *message = messages; message < last; message++)
        jobq__txn_delete(cleanup, message->key);
    if (delivery->process(cleanup->store, delivery->user_data, destination_of(messages))) {
        jobq__txn_delete(cleanup, last->key);
        return;
    }
    delivery->unfinished = true;
    /* The last message becomes the empty reminder, unless it already is one. */
    if (last->value.n > 0)
        jobq__txn_put(cleanup, last->key, jobq__slice_text(""));
}

/* Returns the messages to deliver now, sorted by destination and then by age, or NULL if there are
 * none. */
static const jobq_kv *merge_messages(jobq__outbox *outbox, jobq__outbox_delivery *delivery,
                                     size_t *count_out)
{
    /* If this round could not read all old messages, the new messages must not overtake the unread
     * ones. The new messages are committed, so a later round will deliver them. */
    if (outbox->stored.more) {
        jobq__buf_reset(&outbox->written);
        delivery->unfinished = true;
    }

    if (outbox->stored.count > 0)
        jobq__buf_add(&outbox->written, outbox->stored.items,
                      outbox->stored.count * sizeof(jobq_kv));
    delivery->unfinished |= outbox->written.failed; /* out of memory */
    if (outbox->written.n == 0 || outbox->written.failed)
        return NULL;

    *count_out = outbox->written.n / sizeof(jobq_kv);
    qsort(outbox->written.p, *count_out, sizeof(jobq_kv), jobq__compare_kv_keys);
    return (const void *)outbox->written.p;
}

void jobq__outbox_deliver(jobq__outbox *outbox, jobq__outbox_delivery *delivery)
{
    size_t count = 0;
    const jobq_kv *messages = merge_messages(outbox, delivery, &count);
    jobq__txn cleanup;

    if (!messages)
        return;

    /* The cleanup needs no claim. At worst, a concurrent round delivers a message a second time. */
    jobq__txn_init(&cleanup, outbox->txn->store, outbox->txn->queue);
    cleanup.commit.replicas = JOBQ_REPLICAS_NO_WAIT;
    cleanup.commit.helps_to_drain = true;
    for (size_t start = 0, end = 0; start < count; start = end) {
        while (end < count &&
               jobq__slice_equal(destination_of(&messages[start]), destination_of(&messages[end])))
            end++;
        deliver_to(&cleanup, delivery, &messages[start], end - start);
    }

    if (cleanup.commit.write_count > 0)
        jobq__txn_commit(&cleanup);
    jobq__txn_free(&cleanup);
    jobq__error_clear(); /* an unreachable destination must not stop the work on this queue */
}
