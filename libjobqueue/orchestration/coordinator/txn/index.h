/* SPDX-License-Identifier: MIT
 *
 * An index of the queues that have schedules, flows or paused jobs, so that a lookup need not read
 * every queue. Each queue keeps such data in its own key-value map (txn.h). The index is the map of
 * an internal queue that has no jobs.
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
/* Adds a record to `out` for each queue that may have keys of this kind. Only its field `queue` is
 * set. Returns 0 or an error code. */
int jobq__index_queues(jobq__store *store, jobq__key_kind kind, jobq_batch *out);

/* Returns 0 to continue. Any other result ends the iteration. The two functions below return that
 * result, a store error or 0, and use bounded memory. */
typedef int (*jobq__key_visitor)(void *context, jobq_slice queue, jobq_kv item);
/* Visits the keys of one queue that start with `prefix`. */
int jobq__each_key(jobq__store *store, jobq_slice queue, jobq_slice prefix, jobq__key_visitor visit,
                   void *context);
/* Visits the keys of `visited_kind` in all queues that the index lists for `kind`. */
int jobq__index_each_key(jobq__store *store, jobq__key_kind kind, jobq__key_kind visited_kind,
                         jobq__key_visitor visit, void *context);

#endif
