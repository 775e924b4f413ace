/* SPDX-License-Identifier: MIT
 *
 * Sequence numbers, by which a queue ignores duplicate messages.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_SEQUENCE_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_SEQUENCE_H

#include "orchestration/coordinator/txn/txn.h"

/* Returns 0 before the first message. */
int64_t jobq__sequence_last_sent(jobq__txn *txn, jobq_slice key);
void jobq__sequence_set_last_sent(jobq__txn *txn, jobq_slice key, int64_t number);

/* Records that a message has arrived, in any order. Returns false if it is a duplicate. */
bool jobq__sequence_accept(jobq__txn *txn, jobq_slice key, int64_t number);
/* Given the value of a LAST_RECEIVED key, returns how many messages are missing although later ones
 * have arrived. Returns 0 if the value is unreadable. */
int64_t jobq__sequence_missing_count(jobq_slice value);

#endif
