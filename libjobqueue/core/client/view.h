/* SPDX-License-Identifier: MIT
 *
 * What pushes and flows need to know about views (jobqueue/sys/view.h).
 */
#ifndef JOBQ_CORE_CLIENT_VIEW_H
#define JOBQ_CORE_CLIENT_VIEW_H

#include "core/queue.h"

/* Returns the handle through which to write a row that all producers need, such as a capacity. An
 * open transaction must not lock it, so a view uses its parent. The exception is a store with a
 * single writer, where the parent would wait for the application's own lock. */
jobq_queue *jobq__queue_for_shared_rows(jobq_queue *queue);

/* Sets a key of `queue` if it is absent or still has the value `expected`, after waiting for any
 * transaction that is writing it. *current_out is its value afterwards, allocated in `out`. */
int jobq__view_swap_key(jobq_queue *view, jobq_slice queue, jobq_kv change, jobq_slice expected,
                        jobq_batch *out, jobq_slice *current_out);

#endif
