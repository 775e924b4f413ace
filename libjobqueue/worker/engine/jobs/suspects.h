/* SPDX-License-Identifier: MIT
 *
 * Keeps jobs that have crashed apart (rule C5). When a process dies, each of its jobs counts the
 * crash. If they kept running together, the job that causes the crashes would use up the tries of
 * all the others.
 *
 * A *suspect* is an async job that has crashed, and that one more crash would make dead. Whatever
 * caused its crashes has crashed at least as often, so no such job shares its child:
 *
 *     the suspect has        may run beside it             must wait
 *     2 crashes of 3 tries   jobs with 0 or 1 crashes      jobs with 2 or more
 *     1 crash of 2 tries     jobs that have not crashed    jobs with 1 or more
 *
 * Rescued jobs are kept apart in the whole worker instead, because one may kill all its processes.
 */
#ifndef JOBQ_WORKER_ENGINE_JOBS_SUSPECTS_H
#define JOBQ_WORKER_ENGINE_JOBS_SUSPECTS_H

#include "worker/engine/children/children.h"
#include "worker/engine/state.h"

/* Sets the delivery's past_crashes and is_suspect, once it has its policy and concurrency. It reads
 * the store only for an async job that was interrupted in a step. */
void jobq__suspects_classify(jobq__engine *engine, jobq__inflight *inflight);

/* Whether the job must not join the jobs that are assigned to the child or planned for it. */
bool jobq__suspects_conflict_in_child(const jobq__engine *engine, const jobq__child_state *child,
                                      const jobq__inflight *inflight);
/* Whether the job was rescued and has crashed, the worker has another such job, and either has
 * crashed twice. */
bool jobq__suspects_conflict_in_worker(const jobq__engine *engine, const jobq__inflight *inflight);

/* Returns a prefetched job to the store for a random time, without using a try. */
void jobq__suspects_postpone(jobq__engine *engine, jobq__inflight *inflight);

#endif
