/* SPDX-License-Identifier: MIT
 *
 * Sends events from one queue to another exactly once, although a commit can change only one queue.
 *
 * The events are those of flows (chains, batches and graphs), and are opaque here (flows/format.h).
 * They are produced by a "round", one iteration of a queue's coordinator (../round.h):
 *
 * 1. The round packs them into numbered messages, and commits those to its own queue's keys, the
 *    outbox.
 * 2. It then appends the messages to the journals (event logs) of their destinations, oldest first.
 *    After a crash, this may happen twice.
 * 3. The destination ignores the numbers that it has seen. It remembers skipped numbers, because a
 *    message that it could not process is retried later (aside.h).
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_OUTBOX_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_OUTBOX_H

#include "orchestration/coordinator/txn/round.h"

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

/* Makes the commit append the events to its own queue's journal, and empties the list. */
void jobq__event_list_append(jobq__event_list *list, jobq__txn *txn);

/* ---- receiving ------------------------------------------------------------------------------- */

/* Returns the number of events in a journal entry, which is 0 unless it is a message for flows. */
size_t jobq__message_event_count(const jobq_journal_entry *entry);
/* Adds the key that jobq__message_receive needs to the next read. */
void jobq__message_prefetch(jobq__txn *txn, const jobq_journal_entry *entry);
/* Returns the entry's encoded events. The slice is empty if the entry is not a message for flows,
 * or if the message has been received before. */
jobq_slice jobq__message_receive(jobq__txn *txn, const jobq_journal_entry *entry);

/* ---- sending --------------------------------------------------------------------------------- */

/* The outbox of one round. coordinator/round.c delivers `stored` and `written`. */
typedef struct {
    jobq__txn *txn;
    jobq_kv_range stored; /* what earlier rounds have left */
    struct jobq__outbox_destination *destinations;
    jobq__buf written; /* an array of the jobq_kv that this round has added */
} jobq__outbox;

/* Call before the round locks the queue, so that the same store call also fills `stored`. */
void jobq__outbox_init(jobq__outbox *outbox, jobq__txn *txn);
void jobq__outbox_free(jobq__outbox *outbox);
/* Returns the buffer to which the caller must write one event for `queue`, or NULL after an error.
 * The name is borrowed. Events for the same queue arrive in the order in which they were added. */
jobq__buf *jobq__outbox_add(jobq__outbox *outbox, jobq_slice queue);
/* Adds the events to the transaction. Call it once, after the last event. */
void jobq__outbox_store(jobq__outbox *outbox);
/* Whether there are neither stored messages nor new events. */
bool jobq__outbox_is_empty(const jobq__outbox *outbox);
/* Returns the queue in the key of a stored message, or an empty C string if the key is damaged. */
jobq_slice jobq__outbox_destination_of(jobq_slice key);

/* ---- diagnosis ------------------------------------------------------------------------------- */

typedef struct {
    int64_t lost;           /* messages for this queue that were skipped in the numbering */
    int64_t undelivered_ms; /* the age of this queue's oldest undelivered message, or 0 */
} jobq__outbox_health;

/* Returns 0 or an error code. */
int jobq__outbox_inspect(jobq__store *store, jobq_slice queue, jobq__outbox_health *out);

#endif
