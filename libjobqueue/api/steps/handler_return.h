/* SPDX-License-Identifier: MIT
 *
 * Keeps a job from succeeding if its handler has bypassed a step with a pending undo.
 */
#ifndef JOBQ_API_STEPS_HANDLER_RETURN_H
#define JOBQ_API_STEPS_HANDLER_RETURN_H

#include <jobqueue/steps.h>

/* Call when the handler of a job with stored steps has returned normally. It may fail the job, or
 * make it run again for an undo. Returns a negative value on error. */
int jobq__undo_check_return(jobq_job *job);

/* Suppose that the first try ran "charge", which has an undo, and this try took a branch without
 * that step. The job would succeed with a charge that its handler knows nothing of, so this
 * function fails it.
 *
 * `verb` tells the error message what the handler has just done: "returned", or "committed".
 * Returns 1 if it failed the job, 0 if not, or an error code. */
int jobq__undo_fail_if_unreached(jobq_job *job, const char *verb);

#endif
