/* SPDX-License-Identifier: MIT
 *
 * Does the bookkeeping before the application's code for a step is called.
 *
 * A step is a named part of a handler, such as "charge", whose outcome is stored so that a later
 * run of the job does not repeat it. It has a function, and may have an "undo", such as a refund,
 * which reverses it if the job gives up. When a handler reaches a step:
 *
 * 1. jobq__step_begin (begin.h) looks up what earlier runs have stored. It returns `begun`, the
 *    library's state of the step.
 * 2. If the function or the undo has to run, jobq__function_start or jobq__undo_start prepares one
 *    try of it. `options` are the step's own settings, such as its tries and timeout.
 * 3. The PHP or Python extension receives *step_out, whose state (JOBQ_STEP_*) says what to call.
 * 4. The extension reports the outcome with jobq_job_step_done or jobq_job_step_failed.
 */
#ifndef JOBQ_API_STEPS_FUNCTION_H
#define JOBQ_API_STEPS_FUNCTION_H

#include "orchestration/steps/store.h"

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

/* Copies the step's current state to the public struct that the extension sees. */
void jobq__step_to_public(const jobq__begun_step *begun, jobq_step *step_out);

#endif
