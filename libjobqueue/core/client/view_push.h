/* SPDX-License-Identifier: MIT
 *
 * Pushes jobs through a view.
 */
#ifndef JOBQ_CORE_CLIENT_VIEW_PUSH_H
#define JOBQ_CORE_CLIENT_VIEW_PUSH_H

#include "core/client/view_sql.h"

/* Implements jobq_driver.push. `handle` is a jobq__view_connection. */
int jobq__view_push(void *handle, jobq_push *items, size_t n);
/* Pushes jobs as part of a larger operation, and sets the result of each item. */
void jobq__view_push_all(jobq__view_op *op, jobq_push *items, size_t n);

#endif
