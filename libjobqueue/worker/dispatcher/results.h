/* SPDX-License-Identifier: MIT
 *
 * Finds out how the children's jobs have ended, even if a child or the dispatcher dies.
 */
#ifndef JOBQ_WORKER_DISPATCHER_RESULTS_H
#define JOBQ_WORKER_DISPATCHER_RESULTS_H

#include "worker/engine/children/children.h"
#include "worker/engine/state.h"

/* Reads the children's new results, and queues them to be written to the store. */
void jobq__results_read(jobq__engine *engine);
void jobq__results_read_child(jobq__engine *engine, jobq__child_state *child);

/* Cleans up after each child that is marked as dead: reads its last results, ends the jobs that it
 * was running (as crashed or timed out, for example), and takes its unstarted jobs back.
 * See child_death.c. */
void jobq__results_handle_deaths(jobq__engine *engine);

/* Frees the ring buffer space of each child whose results are all stored. Results stay there until
 * then, so that they survive a crash of the dispatcher. */
void jobq__results_release(jobq__engine *engine);

/* Call once in a dispatcher that replaces a dead one, to take over its jobs. Results are read
 * again, running jobs continue, and unstarted jobs return to the store. */
void jobq__results_recover(jobq__engine *engine);

/* Counts the job as unsettled: it has finished, but its outcome is not stored yet. Its error and
 * result point into the child's slot, and the count keeps that memory from being reused. */
static inline void jobq__results_count_unsettled(jobq__child_state *child, jobq__inflight *inflight)
{
    inflight->counted_in_child = true;
    child->unsettled++;
}

#endif
