/* SPDX-License-Identifier: MIT
 *
 * The store-wide index. Schedules and flows are keys of their queues, and the index names those
 * queues, so that a lookup need not read every queue. Its entries are the keys of an internal queue
 * that has no jobs.
 *
 * No commit spans two queues. An entry is therefore written before the data that it refers to, and
 * readers must tolerate an entry without data. The entry of a queue is never deleted.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_INDEX_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_INDEX_H

#include "orchestration/coordinator/txn/txn.h"

/* `kind` is JOBQ__KEY_SCHEDULE, JOBQ__KEY_FLOW, or JOBQ__KEY_SHARED_RULES for pauses of jobs. */

/* Records that `queue` may have keys of this kind. This takes one read, and a write the first time.
 * Returns 0 or an error code. */
int jobq__index_add_queue(jobq__store *store, jobq__key_kind kind, jobq_slice queue);
/* Lists the queues that may have schedules or flows, depending on `kind`. The result has the same
 * form as that of jobq__store_queues. */
int jobq__index_queues(jobq__store *store, jobq__key_kind kind, jobq_batch *out);

/* These read keys in bounded memory, and stop at the first result of `visit` that is not 0. They
 * return that result or the store's error. The first visits one queue's keys with a prefix. The
 * second visits the keys of `visited_kind` in all queues that the index lists for `kind`. */
typedef int (*jobq__key_visitor)(void *context, jobq_slice queue, jobq_kv item);
int jobq__each_key(jobq__store *store, jobq_slice queue, jobq_slice prefix, jobq__key_visitor visit,
                   void *context);
int jobq__index_each_key(jobq__store *store, jobq__key_kind kind, jobq__key_kind visited_kind,
                         jobq__key_visitor visit, void *context);

#endif
