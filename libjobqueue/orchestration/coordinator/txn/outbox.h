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
 * 3. B ignores the numbers that it has seen.
 *
 * This file is step 1. deliver.h is step 2, and message.h has step 3.
 *
 * All events belong to flows (chains, batches and graphs). They are opaque here
 * (flows/format/event.h).
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_OUTBOX_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_OUTBOX_H

#include "orchestration/coordinator/txn/message.h"

/* The outbox of one round. After the commit, deliver.c sends `stored` and `written`. */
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

typedef struct {
    int64_t lost;           /* incoming messages that are missing, although later ones arrived */
    int64_t undelivered_ms; /* the age of this queue's oldest undelivered message, or 0 */
} jobq__outbox_health;

/* Checks whether a queue's messages are lost or stuck. Returns 0 or an error code. */
int jobq__outbox_inspect(jobq__store *store, jobq_slice queue, jobq__outbox_health *out);

#endif
