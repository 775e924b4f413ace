/* SPDX-License-Identifier: MIT
 *
 * Internal operations of a view (jobqueue/sys/view.h).
 */
#ifndef JOBQ_CORE_PUSH_VIEW_H
#define JOBQ_CORE_PUSH_VIEW_H

#include "core/queue.h"

/* Returns the handle through which to write rows that all producers need, such as unique keys. An
 * ordinary handle returns itself. A view returns its parent, because the application's transaction
 * would keep those rows locked, and other producers would have to wait for its commit.
 *
 * On SQLite a view returns itself instead. There can be only one writer, so the parent would wait
 * for the application's own lock. */
jobq_queue *jobq__queue_for_shared_rows(jobq_queue *queue);

/* Returns 0 if the application's connection leads to the database that holds the jobs, and
 * otherwise an error code. */
int jobq__view_check_database(jobq_queue *view);

/* Offers a job with a unique key to the application's connection, which must have no transaction
 * open. Sets *is_pushed_out if the item has its result. Returns 0 or an error code. */
int jobq__view_try_unique_push(jobq_queue *view, jobq_push *item, bool *is_pushed_out);

/* A compare-and-swap in the key-value data of the queue named `queue`. If two transactions create a
 * batch or chain with the same application-chosen id, this lets only one of them claim the id.
 *
 * Writes `change` if its key is missing or still has the value `expected`, after waiting for any
 * transaction that is writing the key. *current_out is the key's value afterwards, allocated in
 * `out`, and so shows who has won. Returns 0 or an error code. */
int jobq__view_swap_key(jobq_queue *view, jobq_slice queue, jobq_kv change, jobq_slice expected,
                        jobq_batch *out, jobq_slice *current_out);

/* Stores a message for the job `id`, such as a signal. The workers of the job's queue deliver it
 * after the commit.
 *
 * Returns 0 or an error code. If the job is unknown or done, that is JOBQ_ENOTFOUND, and the caller
 * must set the error's text. */
int jobq__view_add_message(jobq_queue *view, jobq_slice id, jobq_slice message, bool *is_dead_out);

#endif
