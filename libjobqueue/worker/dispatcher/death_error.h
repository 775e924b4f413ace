/* SPDX-License-Identifier: MIT
 *
 * Describes how a child has died.
 */
#ifndef JOBQ_WORKER_DISPATCHER_DEATH_ERROR_H
#define JOBQ_WORKER_DISPATCHER_DEATH_ERROR_H

#include "worker/scheduler/inflight.h"

enum { JOBQ__DEATH_TEXT_SIZE = JOBQ__FATAL_SIZE + 64 };

void jobq__death_describe_exit(const jobq__slot *slot, char *out, size_t size);

/* Gives the job an error such as "the job exceeded its timeout of 60 s and was killed in handle()
 * at Import.php:12". `run_in_step` is NULL unless the job died in a step. */
void jobq__death_set_error(jobq__inflight *inflight, jobq_outcome outcome, const jobq__slot *slot,
                           const jobq__run *run_in_step, int64_t max_memory_mb);

#endif
