/* SPDX-License-Identifier: MIT
 *
 * Delivers the messages in a queue's outbox (txn/outbox.h) to other queues.
 *
 * A destination may have no worker, so the sender also runs its rounds of the coordinator. If it
 * cannot finish them, it leaves a reminder in the outbox: an empty message, which is not delivered
 * but makes the sender's later rounds try again.
 */
#include "core/coordinator/delivery.h"

#include <stdlib.h>
#include <string.h>

#include "util/error.h"
#include "util/str.h"

enum {
    ROUNDS_PER_DESTINATION = 4,
    MAX_NESTED_ROUNDS = 16 /* for all destinations, and for the destinations of those */
};

/* The name is empty if the key is damaged, so the delivery fails and is reported. */
static jobq_slice destination_of(const jobq_kv *item)
{
    return jobq__outbox_destination_of(item->key);
}

static int compare_keys(const void *a, const void *b)
{
    const jobq_slice x = ((const jobq_kv *)a)->key, y = ((const jobq_kv *)b)->key;
    const int order = memcmp(x.p, y.p, x.n < y.n ? x.n : y.n);

    return order ? order : (x.n > y.n) - (x.n < y.n);
}

/* Returns the number of messages that were appended to the journal. The result is negative if the
 * sender must keep them, because the append failed or a failover could undo it. */
static int append_messages(jobq__store *store, jobq__round_params *round, const jobq_kv *items,
                           size_t count)
{
    jobq__txn txn;
    int rc = 0;

    jobq__txn_init(&txn, store, destination_of(items));
    if (txn.queue.n == 0)
        rc = jobq__error_set(JOBQ_EPROTO, "the message's key is damaged; run \"jobqueue doctor\"");
    for (size_t i = 0; i < count; i++)
        if (items[i].value.n > 0)
            jobq__txn_append(&txn, items[i].value);
    txn.commit.replicas = JOBQ_REPLICAS_BEFORE_OTHER_QUEUES;
    txn.commit.helps_to_drain = true;
    if (rc == 0 && txn.commit.message_count > 0)
        rc = jobq__txn_commit(&txn);
    if (rc < 0)
        jobq__format(
            round->warning, sizeof(round->warning),
            "cannot advance the flows of queue \"%.*s\" into queue \"%s\", will try again: %s",
            (int)round->queue.n, (const char *)round->queue.p, (const char *)txn.queue.p,
            jobq_error_message(jobq_error_last()));
    jobq__txn_free(&txn);
    return rc < 0 || txn.commit.unreplicated ? -1 : (int)txn.commit.message_count;
}

/* Runs rounds for `queue`. Returns true if the sender no longer has to look after it. */
static bool run_rounds(jobq__store *store, jobq__round_params *sender, jobq_slice queue)
{
    jobq__round_params round = {.queue = queue, .sender = sender}, *first = sender;

    /* If a round of that queue led to this one, its caller runs the next. Two queues that send to
     * each other would otherwise keep their reminders forever. */
    for (jobq__round_params *caller = sender; caller; caller = caller->sender) {
        if (jobq__slice_equal(caller->queue, queue)) {
            caller->unfinished = true;
            caller->status.due_at_ms = caller->now_ms;
            return true;
        }
        first = caller;
    }
    for (int i = 0; i < ROUNDS_PER_DESTINATION && first->nested_rounds < MAX_NESTED_ROUNDS; i++) {
        first->nested_rounds++;
        jobq__coordinator_run_round(store, &round);
        if (round.warning[0])
            memcpy(sender->warning, round.warning, sizeof(round.warning));
        if (!round.committed || round.unreplicated)
            return false;
        if (!round.unfinished)
            return true;
    }
    return false;
}

/* Delivers the messages for one destination, and adds the changes of their keys to `cleanup`. */
static void deliver_to(jobq__txn *cleanup, jobq__round_params *round, const jobq_kv *items,
                       size_t count)
{
    const int appended = append_messages(cleanup->store, round, items, count);
    const jobq_kv *last = &items[count - 1];

    if (appended < 0) {
        round->unfinished = true;
        return;
    }
    round->added += (size_t)appended; /* the worker may also serve the destination */
    for (const jobq_kv *item = items; item < last; item++)
        jobq__txn_delete(cleanup, item->key);
    if (run_rounds(cleanup->store, round, destination_of(items))) {
        jobq__txn_delete(cleanup, last->key);
        return;
    }
    round->unfinished = true;
    if (last->value.n > 0)
        jobq__txn_put(cleanup, last->key, jobq__slice_text(""));
}

void jobq__outbox_deliver(jobq__outbox *outbox, jobq__round_params *round)
{
    jobq__buf *all = &outbox->written;
    jobq__txn cleanup;
    jobq_kv *items;
    size_t count;

    /* New messages must not overtake stored ones that this round has not read. */
    if (outbox->stored.more) {
        jobq__buf_reset(all);
        round->unfinished = true;
    }
    if (outbox->stored.count > 0)
        jobq__buf_add(all, outbox->stored.items, outbox->stored.count * sizeof(*items));
    round->unfinished |= all->failed;
    if (all->n == 0 || all->failed)
        return;
    items = (void *)all->p;
    count = all->n / sizeof(*items);
    qsort(items, count, sizeof(*items), compare_keys);
    /* Removing a delivered message needs no claim. A round that still sees it merely repeats it. */
    jobq__txn_init(&cleanup, outbox->txn->store, outbox->txn->queue);
    cleanup.commit.replicas = JOBQ_REPLICAS_NO_WAIT;
    cleanup.commit.helps_to_drain = true;
    for (size_t start = 0, end = 0; start < count; start = end) {
        while (end < count &&
               jobq__slice_equal(destination_of(&items[start]), destination_of(&items[end])))
            end++;
        deliver_to(&cleanup, round, &items[start], end - start);
    }
    if (cleanup.commit.write_count > 0)
        jobq__txn_commit(&cleanup);
    jobq__txn_free(&cleanup);
    jobq__error_clear(); /* an unreachable destination must not stop the work on this queue */
}
