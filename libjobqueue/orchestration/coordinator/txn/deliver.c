/* SPDX-License-Identifier: MIT
 *
 * Delivery takes three steps for each destination:
 *
 * 1. Append the messages to its journal, oldest first.
 * 2. Have it process them (delivery->process).
 * 3. Delete the messages from the outbox. If step 2 could not finish, an empty message is left as a
 *    reminder. It is never delivered, but makes the sender's later rounds repeat step 2.
 */
#include "orchestration/coordinator/txn/deliver.h"

#include <stdlib.h>

#include "util/error.h"
#include "util/str.h"

static jobq_slice destination_of(const jobq_kv *message)
{
    return jobq__outbox_destination_of(message->key);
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
