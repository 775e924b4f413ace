/* SPDX-License-Identifier: MIT
 *
 * Clears a queue, for callers that need the counts of an incomplete action.
 */
#ifndef JOBQ_API_ADMIN_CLEAR_H
#define JOBQ_API_ADMIN_CLEAR_H

#include <jobqueue/filter.h>

/* Implements jobq_queue_clear. Uses the `progress` of `action` and sets its output members. Returns
 * 0 or an error code. */
int jobq__clear(jobq_queue *queue, const char *name, size_t n, jobq_action *action);

#endif
