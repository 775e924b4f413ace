/* SPDX-License-Identifier: MIT
 *
 * Begins and ends the undo runs, which roll back a job that has given up or was cancelled.
 */
#ifndef JOBQ_API_STEPS_UNDO_H
#define JOBQ_API_STEPS_UNDO_H

#include "orchestration/steps/begin.h"

#include <jobqueue/steps.h>

/* The type of job->undo_run, which is NULL in an ordinary run. */
struct jobq__undo_run {
    jobq__undos undos; /* how many were left when the run began, and which is next */
    bool is_prepared;  /* begin.c has done what precedes the replay, such as stopping child jobs */
    /* The first step that could not be replayed because it has no stored outcome, or NULL. The
     * job's error names it if the run then never reaches the step to undo. */
    const char *skipped_step;
};

/* ---- the start of a run ---------------------------------------------------------------------- */

/* Reads the job's stored steps, unless that is done already, and sets job->undo_run if this is an
 * undo run. If an operator has retried the job after its rollback, this discards the undone steps
 * so that they run again. */
int jobq__undo_load(jobq_job *job);

/* ---- the end of a run ------------------------------------------------------------------------ */

/* Call when `undo` has succeeded or failed for good. Sets *step_out so that the handler stops. The
 * job becomes dead if the undo has failed or has completed the rollback, and otherwise runs again
 * at once. */
void jobq__undo_end_run(jobq_job *job, const jobq__begun_step *undo, jobq_step *step_out);

/* Call when no undo is left. Makes the job dead with the error that caused the rollback. */
void jobq__undo_complete_rollback(jobq_job *job);

/* Call when the next undo cannot run, for example because a deployment has removed it. Makes the
 * job dead as undo_failed, with `cause` in its error message. */
void jobq__undo_fail_rollback(jobq_job *job, const char *cause);

/* ---- when the handler returns ---------------------------------------------------------------- */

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
