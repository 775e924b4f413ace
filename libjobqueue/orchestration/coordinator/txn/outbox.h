/* SPDX-License-Identifier: MIT
 *
 * A transactional outbox, which sends events from one queue to another exactly once.
 *
 * Suppose that a job of a batch ends in queue A, while queue B stores the batch's progress. B must
 * learn of it, but a transaction (txn.h) can change only one queue: its jobs, its key-value map and
 * its journal (event log). So the event travels in three steps:
 *
 * 1. A "round", the transaction in which a worker processes A's journal, packs its events for B
 *    into a numbered message. It commits the message to A's key-value map.
 * 2. The worker then appends the message to B's journal. After a crash, this may happen twice.
 * 3. B ignores the numbers that it has seen. It remembers skipped numbers, because a message that
 *    it could not process is retried later (aside.h).
 *
 * All events belong to flows (chains, batches and graphs). They are opaque here (flows/format.h).
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_OUTBOX_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_OUTBOX_H

#include "orchestration/coordinator/txn/round.h"

/* ---- building a message ---------------------------------------------------------------------- */

/* A message is full when it has reached either limit. */
enum { JOBQ__MESSAGE_EVENTS = 500, JOBQ__MESSAGE_BYTES = 1 << 20 };

/* Collects the events of one message. Zero-initialize it, and free `events`. */
typedef struct {
    jobq__buf events;
    size_t count; /* the caller increments it for each event that it writes */
} jobq__event_list;

static inline bool jobq__event_list_is_full(const jobq__event_list *list)
{
    return list->count >= JOBQ__MESSAGE_EVENTS || list->events.n >= JOBQ__MESSAGE_BYTES;
}

/* Sends the events to the queue that `txn` changes, and empties the list. This needs no outbox,
 * because the commit itself appends the message to that queue's journal. */
void jobq__event_list_flush(jobq__event_list *list, jobq__txn *txn);

/* ---- receiving ------------------------------------------------------------------------------- */

/* Returns the number of events in a journal entry, which is 0 unless it is a message for flows. */
size_t jobq__message_event_count(const jobq_journal_entry *entry);
/* Adds the record of the numbers seen from the entry's sender to the transaction's next read. Call
 * it for all entries before receiving them, so that one round trip serves them all. */
void jobq__message_prefetch(jobq__txn *txn, const jobq_journal_entry *entry);
/* Marks the message as seen, and returns its encoded events. The slice is empty for a duplicate,
 * and for an entry that is not a message for flows. */
jobq_slice jobq__message_receive(jobq__txn *txn, const jobq_journal_entry *entry);

/* ---- sending --------------------------------------------------------------------------------- */

/* The outbox of one round. After the commit, ../round.c delivers `stored` and `written`. */
typedef struct {
    jobq__txn *txn;
    jobq_kv_range stored; /* the messages that earlier rounds have left in the map */
    struct jobq__outbox_destination *destinations; /* the new events, in one list per queue */
    jobq__buf written; /* this round's messages, as an array of jobq_kv */
} jobq__outbox;

/* Call before the round locks the queue, so that the same store call also fills `stored`. */
void jobq__outbox_init(jobq__outbox *outbox, jobq__txn *txn);
void jobq__outbox_free(jobq__outbox *outbox);
/* Returns the buffer to which the caller must write one event for `queue`, or NULL after an error.
 * The name is borrowed. Events for the same queue arrive in the order in which they were added. */
jobq__buf *jobq__outbox_add(jobq__outbox *outbox, jobq_slice queue);
/* Packs the added events into messages, and writes those in the transaction. Call it once, after
 * the last event. */
void jobq__outbox_store(jobq__outbox *outbox);
/* Whether there are neither stored messages nor new events. */
bool jobq__outbox_is_empty(const jobq__outbox *outbox);
/* Returns the queue to which the message under `key` must go, or "" if the key is damaged. */
jobq_slice jobq__outbox_destination_of(jobq_slice key);

/* ---- diagnosis ------------------------------------------------------------------------------- */

typedef struct {
    int64_t lost;           /* incoming messages that are missing, although later ones arrived */
    int64_t undelivered_ms; /* the age of this queue's oldest undelivered message, or 0 */
} jobq__outbox_health;

/* Checks whether a queue's messages are lost or stuck. Returns 0 or an error code. */
int jobq__outbox_inspect(jobq__store *store, jobq_slice queue, jobq__outbox_health *out);

#endif
