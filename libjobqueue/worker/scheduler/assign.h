/* SPDX-License-Identifier: MIT
 *
 * In the dispatcher (the process that fetches a pool's jobs): assigns reserved jobs to children in
 * the order in which they were fetched, takes unstarted jobs back from a child that is slow or
 * unavailable, and enforces the prefetch timeout (see prefetch.h).
 */
#ifndef JOBQ_WORKER_SCHEDULER_ASSIGN_H
#define JOBQ_WORKER_SCHEDULER_ASSIGN_H

#include "worker/scheduler/children.h"
#include "worker/scheduler/state.h"

/* Runs in each iteration of the dispatcher's loop. */
void jobq__assign_jobs(jobq__scheduler *scheduler);
/* These two functions move the jobs that have not started back to the prefetched jobs. */
void jobq__assign_revoke_all(jobq__scheduler *scheduler);
void jobq__assign_revoke_child(jobq__scheduler *scheduler, jobq__child_state *child);
/* Undoes assignments that a previous, crashed dispatcher had already revoked or had not yet
 * published. */
void jobq__assign_clear_stale(jobq__scheduler *scheduler, jobq__child_state *child);

#endif
