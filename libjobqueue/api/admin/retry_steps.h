/* SPDX-License-Identifier: MIT
 *
 * Lets "jobqueue retry" refuse a job that would only replay the failure of one of its steps. A step
 * is a named part of a handler whose outcome is stored, so that a later run replays the outcome
 * instead of repeating the work.
 */
#ifndef JOBQ_API_ADMIN_RETRY_STEPS_H
#define JOBQ_API_ADMIN_RETRY_STEPS_H

#include "orchestration/steps/undos.h"

/* Refuses a retry that would only replay the failure that ended the job. That happens if a handler
 * catches a step's failure, runs another step to clean up, and then throws the error again.
 *
 * `undos` is the result of jobq__undos_read, which includes all of the job's stored steps. Returns
 * 0, or JOBQ_EINVAL with an error that names the remedy. */
int jobq__steps_check_retry(const jobq_record *job, const jobq__undos *undos);

#endif
