/* SPDX-License-Identifier: MIT
 *
 * Lets "jobqueue retry" refuse a job that would only replay the failure of one of its steps.
 */
#ifndef JOBQ_API_ADMIN_RETRY_STEPS_H
#define JOBQ_API_ADMIN_RETRY_STEPS_H

#include "orchestration/steps/undos.h"

/* Refuses a retry that would only replay the failure that ended the job. */
int jobq__steps_check_retry(const jobq_record *job, const jobq__undos *undos);

#endif
