/* SPDX-License-Identifier: MIT
 *
 * Distributes the prefetched jobs among the children. Until a job starts, the dispatcher can
 * "revoke" it: make it prefetched again, for example to give it to an idle child.
 */
#ifndef JOBQ_WORKER_ENGINE_CHILDREN_ASSIGN_H
#define JOBQ_WORKER_ENGINE_CHILDREN_ASSIGN_H

#include "worker/engine/children/children.h"
#include "worker/engine/state.h"

/* Call in each iteration of the dispatcher's loop. Revokes jobs from slow or unavailable children,
 * and assigns the prefetched jobs in order. If a job has waited too long (prefetch.h), the waiting
 * jobs return to the store, so that other workers can run them. */
void jobq__assign_jobs(jobq__engine *engine);

/* These revoke the unstarted jobs of all children, or of one. */
void jobq__assign_revoke_all(jobq__engine *engine);
void jobq__assign_revoke_child(jobq__engine *engine, jobq__child_state *child);

/* A dispatcher that crashes while it sends or revokes a job can leave the job listed as assigned,
 * although the child will never run it. The next dispatcher calls this to take such jobs back. */
void jobq__assign_clear_stale(jobq__engine *engine, jobq__child_state *child);

#endif
