/* SPDX-License-Identifier: MIT
 *
 * Warns about queue names that are probably misspelled.
 */
#ifndef JOBQ_API_INSPECT_QUEUE_NAMES_H
#define JOBQ_API_INSPECT_QUEUE_NAMES_H

#include <jobqueue/queue.h>

/* Calls `warn` for each name that is neither the default queue nor listed by the store. Invalid
 * names and store errors are ignored, because the caller's own operation reports them. */
void jobq__queue_warn_unknown(jobq_queue *queue, const char *const *names, size_t count,
                              void (*warn)(void *user_data, const char *message), void *user_data);

#endif
