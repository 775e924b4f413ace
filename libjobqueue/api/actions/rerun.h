/* SPDX-License-Identifier: MIT
 *
 * Edits the arguments of a job for its retry.
 */
#ifndef JOBQ_API_ACTIONS_RERUN_H
#define JOBQ_API_ACTIONS_RERUN_H

#include <jobqueue/filter.h>

#include "driver/driver.h"

/* Computes the result of retry->edit, allocating in `arena`. *out stays empty if nothing changes.
 * Returns 0, JOBQ_EUNSUPPORTED if the job cannot be edited, JOBQ_EINVAL for an invalid edit, or
 * another error code. */
int jobq__edit_prepare(jobq_queue *queue, const jobq_info *job, const jobq_action *retry,
                       jobq__arena *arena, jobq_payload_edit *out);

#endif
