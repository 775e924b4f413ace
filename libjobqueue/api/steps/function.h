/* SPDX-License-Identifier: MIT
 *
 * Runs the tries of a step's function or undo. After jobq__step_begin, one of these functions
 * prepares a try with the step's own `options`. The binding then calls the application's code, and
 * reports the outcome with jobq_job_step_done or jobq_job_step_failed.
 */
#ifndef JOBQ_API_STEPS_FUNCTION_H
#define JOBQ_API_STEPS_FUNCTION_H

#include "orchestration/steps/begin.h"
#include "orchestration/steps/run.h"

/* Starts a try of the function of a step that has not ended. Returns an error code, or 0 with one
 * of these states in *step_out:
 *
 *     RUNNING     call the function
 *     FAILED      do not call it: a crash or timeout in the previous run has used the last try */
int jobq__function_start(jobq_job *job, jobq__begun_step *begun, const jobq_conf *options,
                         bool has_undo, jobq_step *step_out);

/* Starts a try of the step's undo. Returns an error code, or 0 with one of these states:
 *
 *     UNDO        call the undo
 *     SUSPENDED   leave the handler: the undo has no try left, or the worker is stopping */
int jobq__undo_start(jobq_job *job, jobq__begun_step *begun, const jobq_conf *options,
                     jobq_step *step_out);

/* Returns NULL with the error set to JOBQ_EINVAL unless the step's function or undo is running. */
jobq__begun_step *jobq__function_find_running(const jobq_job *job, const jobq_step *step);

void jobq__step_to_public(const jobq__begun_step *begun, jobq_step *step_out);

/* Converts a step's failure to an error of the job, with a location such as `step "charge" at
 * Order.php:12`. The job owns the strings. */
jobq__job_error jobq__step_error_copy(jobq_job *job, const jobq__begun_step *begun,
                                      jobq__job_error error);

#endif
