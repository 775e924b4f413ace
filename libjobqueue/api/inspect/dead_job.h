/* SPDX-License-Identifier: MIT
 *
 * Provides the dead job that a failure hook receives.
 */
#ifndef JOBQ_API_INSPECT_DEAD_JOB_H
#define JOBQ_API_INSPECT_DEAD_JOB_H

#include "core/queue.h"
#include "core/record/info.h"

/* Loads the hook's job. If it has since been retried or deleted, the details of the failure come
 * from the hook's payload. Returns 0 or an error code. */
int jobq__info_for_failure_hook(jobq_queue *queue, const jobq_record *hook, jobq_info **info_out);

/* Copies a job into one block in the arena, so that a worker can send it to the child process that
 * runs the hook. Returns an absent slice if out of memory. */
jobq_slice jobq__info_pack(const jobq_info *info, jobq__arena *arena);
/* The reverse of jobq__info_pack. Returns NULL if out of memory. */
jobq_info *jobq__info_unpack(jobq_slice packed);

#endif
