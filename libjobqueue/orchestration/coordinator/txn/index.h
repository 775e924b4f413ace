/* SPDX-License-Identifier: MIT
 *
 * Records which queues have keys of a kind, so that listing all schedules, for example, need not
 * read every queue. Three kinds are indexed:
 *
 *     JOBQ__KEY_SCHEDULE      schedules
 *     JOBQ__KEY_FLOW          flows
 *     JOBQ__KEY_SHARED_RULES  pauses of selected jobs
 *
 * The index may list too many queues, but never too few. It cannot be updated atomically with a
 * queue's keys, so a queue is added before its data is written, and is never removed.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_INDEX_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_INDEX_H

#include "orchestration/coordinator/txn/txn.h"

/* Adds `queue` to the index. Call this before writing a key of this kind. It takes one read, and a
 * write the first time. */
int jobq__index_add_queue(jobq__store *store, jobq__key_kind kind, jobq_slice queue);
/* Lists the queues that may have keys of this kind. Each becomes a record in `out`, of which only
 * the field `queue` is set. */
int jobq__index_queues(jobq__store *store, jobq__key_kind kind, jobq_batch *out);

#endif
