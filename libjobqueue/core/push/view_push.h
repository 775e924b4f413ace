/* SPDX-License-Identifier: MIT
 *
 * Pushes jobs through the application's connection.
 */
#ifndef JOBQ_CORE_PUSH_VIEW_PUSH_H
#define JOBQ_CORE_PUSH_VIEW_PUSH_H

#include "core/push/view_sql.h"

/* Implements jobq_driver.push. `handle` is a jobq__view_connection. */
int jobq__view_push(void *handle, jobq_push *items, size_t n);
/* Pushes jobs as part of a larger operation, and sets the result of each item. */
void jobq__view_push_all(jobq__view_op *op, jobq_push *items, size_t n);
/* Implements jobq__view_try_unique_push. */
int jobq__view_push_unique(jobq__view_connection *connection, jobq_push *item, bool *is_pushed_out);

#endif
