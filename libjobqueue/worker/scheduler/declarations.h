/* SPDX-License-Identifier: MIT
 *
 * Stores the schedules that the worker declares in its code, once the worker has reached the store.
 */
#ifndef JOBQ_WORKER_SCHEDULER_DECLARATIONS_H
#define JOBQ_WORKER_SCHEDULER_DECLARATIONS_H

#include "worker/scheduler/state.h"

typedef struct jobq__declarations {
    size_t stored_count;
    int64_t retry_at_ms; /* monotonic; 0 if nothing has failed */
} jobq__declarations;

/* Stores the remaining schedules, if any, unless the store is unavailable. */
void jobq__declarations_store(jobq__scheduler *scheduler);

#endif
