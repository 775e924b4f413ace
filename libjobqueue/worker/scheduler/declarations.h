/* SPDX-License-Identifier: MIT
 *
 * Stores the schedules (periodic jobs) that the worker's code declares. A first "pass" over them
 * replaces what is stored. Later passes run periodically, to restore any that have been lost.
 */
#ifndef JOBQ_WORKER_SCHEDULER_DECLARATIONS_H
#define JOBQ_WORKER_SCHEDULER_DECLARATIONS_H

#include "worker/scheduler/state.h"

typedef struct jobq__declarations {
    size_t next;        /* the next schedule of the current pass over all of them */
    int64_t pass_at_ms; /* monotonic; when the next pass may begin */
    bool first_pass_done;
} jobq__declarations;

/* Continues the current pass, or begins one if it is due, unless the store is unavailable. */
void jobq__declarations_store(jobq__scheduler *scheduler);

#endif
