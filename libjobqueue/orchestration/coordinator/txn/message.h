/* SPDX-License-Identifier: MIT
 *
 * Packs the events of flows into journal messages, and unpacks them.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_MESSAGE_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_MESSAGE_H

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

/* Returns the events as the message `number` from the queue `source`, and empties the list. */
jobq_slice jobq__event_list_pack(jobq__txn *txn, jobq__event_list *list, jobq_slice source,
                                 int64_t number);
/* `packed` includes the seal. Returns 0 if it is unreadable. */
int64_t jobq__message_age_ms(jobq_slice packed, int64_t now_ms);

/* ---- receiving ------------------------------------------------------------------------------- */

/* Returns the number of events in a journal entry, which is 0 unless it is a message for flows. */
size_t jobq__message_event_count(const jobq_journal_entry *entry);
/* Call this for all entries before receiving them, so that one round trip serves them all. */
void jobq__message_prefetch(jobq__txn *txn, const jobq_journal_entry *entry);
/* Marks the message as seen, and returns its encoded events. The slice is empty for a duplicate,
 * and for an entry that is not a message for flows. */
jobq_slice jobq__message_receive(jobq__txn *txn, const jobq_journal_entry *entry);

#endif
