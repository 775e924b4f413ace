/* SPDX-License-Identifier: MIT
 *
 * Describes how a child (a process that runs handlers) has died, from what is left in its slot of
 * the shared memory.
 */
#ifndef JOBQ_WORKER_DISPATCHER_DEATH_ERROR_H
#define JOBQ_WORKER_DISPATCHER_DEATH_ERROR_H

#include "worker/scheduler/inflight.h"

enum { JOBQ__DEATH_TEXT_SIZE = JOBQ__FATAL_SIZE + 64 };

/* Writes the fatal error that the child left in its slot, or else describes its exit status. */
void jobq__death_describe_exit(const jobq__slot *slot, char *out, size_t size);

/* Gives the job `inflight` an error that says how and where its child died. If the job was in a
 * step (a named part of the handler), `run_in_step` supplies that step's name and timeout.
 * Otherwise it is NULL. */
void jobq__death_set_error(jobq__inflight *inflight, jobq_outcome outcome, const jobq__slot *slot,
                           const jobq__run *run_in_step, int64_t max_memory_mb);

#endif
