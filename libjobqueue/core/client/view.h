/* SPDX-License-Identifier: MIT
 *
 * Internal operations of a view: a queue handle that writes through the application's database
 * connection, inside its transaction (jobqueue/sys/view.h). A view's parent is the ordinary handle
 * from which it was created.
 */
#ifndef JOBQ_CORE_CLIENT_VIEW_H
#define JOBQ_CORE_CLIENT_VIEW_H

#include "core/queue.h"

/* Returns the handle that writes the rows which all producers need, such as unique keys. An open
 * transaction must not lock them, so a view leaves them to its parent. The exception is a store
 * with a single writer (SQLite), where the parent would wait for the application's own lock. */
jobq_queue *jobq__queue_for_shared_rows(jobq_queue *queue);

/* Returns an error code unless the view's connection is to the store's database. */
int jobq__view_check_database(jobq_queue *view);

/* Whether two paths are equal or lead to one file. */
bool jobq__is_same_file(const char *a, const char *b);

/* Compare-and-swap in the key-value table of `queue`: applies `change` if the key is missing or
 * still has the value `expected`. Waits for any transaction that is writing the key. *current_out
 * is its value afterwards, allocated in `out`. Returns 0 or an error code. */
int jobq__view_swap_key(jobq_queue *view, jobq_slice queue, jobq_kv change, jobq_slice expected,
                        jobq_batch *out, jobq_slice *current_out);

/* Stores a message, such as a signal, for the job `id`. The workers of the job's queue process it
 * after the commit. *is_dead_out tells whether the job is dead. Returns 0, JOBQ_ENOTFOUND without
 * an error message if the job is unknown or done, or another error code. */
int jobq__view_add_message(jobq_queue *view, jobq_slice id, jobq_slice message, bool *is_dead_out);

#endif
