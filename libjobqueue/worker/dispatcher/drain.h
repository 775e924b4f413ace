/* SPDX-License-Identifier: MIT
 *
 * Shrinks a stopping pool to the children that still run jobs (rule H1). A long job can keep the
 * pool for hours, and each idle child would hold its memory and connections for that long.
 *
 * Events such as job.crashed need a free child. If none is left, one comes back for them. Its start
 * can be slow, so a pool keeps its children after a stop request, when someone waits for the exit.
 */
#ifndef JOBQ_WORKER_DISPATCHER_DRAIN_H
#define JOBQ_WORKER_DISPATCHER_DRAIN_H

#include "worker/engine/state.h"

typedef struct {
    bool has_removed_child;
    int64_t requested_child_ms; /* when a child was requested for the waiting events, or 0 */
} jobq__drain;

/* Call in each iteration of the dispatcher's loop, after delivering events and updating
 * engine->input. Does nothing unless the pool is stopping. */
void jobq__drain_tick(jobq__drain *state, jobq__engine *engine);

#endif
