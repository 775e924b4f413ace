/* SPDX-License-Identifier: MIT
 *
 * Stores the schedules and limits that the application declares, and restores any that get lost.
 */
#ifndef JOBQ_WORKER_ENGINE_PERIODIC_DECLARATIONS_H
#define JOBQ_WORKER_ENGINE_PERIODIC_DECLARATIONS_H

#include "worker/engine/state.h"

typedef struct jobq__declarations {
    size_t next;        /* the next schedule of the current pass over all of them */
    int64_t pass_at_ms; /* monotonic; when the next pass may begin */
    bool first_pass_done;
    struct jobq__declared_queue *next_queue; /* of the current pass over the limits */
} jobq__declarations;

/* Continues the current passes, or begins those that are due, unless the store is unavailable.
 * Returns false if the worker must renew its lease and call this again before it fetches jobs. */
bool jobq__declarations_store(jobq__engine *engine);

#endif
