/* SPDX-License-Identifier: MIT
 *
 * A transactional outbox, which sends the events of flows from one queue to another exactly once. A
 * commit can change only one queue, so an event from A to B travels in three steps:
 *
 * 1. A round of A packs its events for B into a message with the next number, say 7. It commits the
 *    message under the key (OUTBOX, B, 7), and sets the counter (LAST_SENT, B) to 7.
 * 2. The process appends the message to B's journal, and then deletes the OUTBOX key. After a crash
 *    between the two, a later round appends the message again.
 * 3. A round of B notes 7 in its counter (LAST_RECEIVED, A), and so ignores a second copy.
 *
 * The events are opaque here (flows/format/event.h).
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_OUTBOX_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_OUTBOX_H

#include "orchestration/coordinator/txn/round_data.h"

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
/* Call this for all entries before receiving them, so that one round trip serves them all. */
void jobq__message_prefetch(jobq__txn *txn, const jobq_journal_entry *entry);
/* Marks the message as seen, and returns its encoded events. The slice is empty for a duplicate,
 * and for an entry that is not a message for flows. */
jobq_slice jobq__message_receive(jobq__txn *txn, const jobq_journal_entry *entry);

/* ---- the outbox ------------------------------------------------------------------------------ */

/* The outbox of one round. */
typedef struct {
    jobq__txn *txn;
    jobq_kv_range stored;                          /* the messages that earlier rounds have left */
    struct jobq__outbox_destination *destinations; /* the new events, in one list per queue */
    jobq__buf written; /* this round's messages, as an array of jobq_kv */
} jobq__outbox;

/* Call before the round takes the claim, so that the same store call also fills `stored`. */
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

typedef struct {
    int64_t lost;           /* incoming messages that are missing, although later ones arrived */
    int64_t undelivered_ms; /* the age of this queue's oldest undelivered message, or 0 */
} jobq__outbox_health;

/* Checks whether a queue's messages are lost or stuck. */
int jobq__outbox_inspect(jobq__store *store, jobq_slice queue, jobq__outbox_health *out);

/* ---- delivering ------------------------------------------------------------------------------ */

typedef struct {
    /* Makes `queue` process the messages that it has just received, because it may have no worker.
     * Returns false if that must be tried again later. */
    bool (*process)(jobq__store *store, void *user_data, jobq_slice queue);
    void *user_data;
    char *warning; /* receives the text of an error */
    size_t warning_size;

    /* The results, which must start as zero: */
    size_t delivered; /* the number of messages */
    bool unfinished;  /* something is left for the next round */
} jobq__outbox_delivery;

/* Call this after the outbox's transaction has committed. What fails stays in the outbox. */
void jobq__outbox_deliver(jobq__outbox *outbox, jobq__outbox_delivery *delivery);

#endif
