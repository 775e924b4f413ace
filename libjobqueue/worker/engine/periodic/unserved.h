/* SPDX-License-Identifier: MIT
 *
 * Warns once a minute of due jobs in a queue that a handler declares and no worker serves (rule
 * N14). Only a worker whose command names no queues does so, because its user may expect it to run
 * every job of the application.
 */
#ifndef JOBQ_WORKER_ENGINE_PERIODIC_UNSERVED_H
#define JOBQ_WORKER_ENGINE_PERIODIC_UNSERVED_H

#include "worker/engine/state.h"

/* A pass visits all handlers, but looks at only a few queues in each tick. */
typedef struct jobq__unserved {
    int64_t next_pass_ms; /* monotonic; 0 before the first tick */
    size_t unvisited;     /* handlers; 0 between passes */
} jobq__unserved;

/* Call in each iteration of the engine's loop. Continues the pass, or starts one if due. */
void jobq__unserved_tick(jobq__engine *engine);

#endif
