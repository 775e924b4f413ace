/* SPDX-License-Identifier: MIT
 *
 * The beginning and the end of a run that undoes its job.
 *
 * A step is a named part of a handler whose outcome is stored, so that a later run of the job does
 * not repeat it. An undo is a function that reverses a step when its job gives up, like a
 * compensation in a saga.
 */
#ifndef JOBQ_API_STEPS_UNDO_H
#define JOBQ_API_STEPS_UNDO_H

#include "orchestration/steps/store.h"

struct jobq__undo_run {
    jobq__undos undos;        /* as they were when the run began */
    bool is_prepared;         /* the child jobs have been dealt with */
    const char *skipped_step; /* the first step that was SKIPPED, or NULL */
};

/* Reads the job's steps, once. Sets job->undo_run if the job is being undone, and discards the
 * steps if it was undone and has been retried since. Returns 0 or an error code. */
int jobq__undo_load(jobq_job *job);
/* Ends the run after an undo has succeeded or failed for good, and the job if nothing follows. */
void jobq__undo_end_run(jobq_job *job, const jobq__begun_step *undo, jobq_step *step_out);
/* Ends a job that has no undo left, with the error for which it gave up. */
void jobq__undo_finish(jobq_job *job);
/* Ends the job as undo_failed. `cause` says why the next undo cannot run. */
void jobq__undo_refuse(jobq_job *job, const char *cause);
/* Ends the job if this run has not reached a step whose undo is pending. `verb` says what the
 * handler did instead. Returns 1 in that case, 0 or an error code. */
int jobq__undo_fail_if_unreached(jobq_job *job, const char *verb);

#endif
