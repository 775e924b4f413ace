/* SPDX-License-Identifier: MIT
 *
 * Varies the number of children between the options `processes` and `max_processes`.
 *
 * The pool doubles if two checks, one second apart, find all children busy and jobs waiting. It
 * shrinks by each child that has been idle for `scale_down_after`. The size is in the control
 * block, where the master reads it, and so survives a restart of the dispatcher.
 */
#ifndef JOBQ_WORKER_DISPATCHER_AUTOSCALE_H
#define JOBQ_WORKER_DISPATCHER_AUTOSCALE_H

#include "worker/engine/state.h"

typedef struct {
    int64_t next_check_ms; /* monotonic; the earliest time to look for waiting jobs again */
    bool jobs_waited;      /* the last check found some, and no child has lacked a job since */
} jobq__autoscale;

/* Call in each iteration of the dispatcher's loop, after assigning jobs and updating
 * engine->input. May make store calls. In a pool of fixed size, it only removes surplus
 * children. */
void jobq__autoscale_tick(jobq__autoscale *state, jobq__engine *engine);

#endif
