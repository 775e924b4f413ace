/* SPDX-License-Identifier: MIT
 *
 * The beginning and the end of a run that undoes its job.
 *
 * A step is a named part of a handler whose outcome is stored, so that a later run of the job does
 * not repeat it. An undo is a function that reverses a step when its job gives up, like a
 * compensation in a saga.
 *
 * The handler runs once more for each undo that is "pending" (has yet to succeed), newest first.
 */
#ifndef JOBQ_API_STEPS_UNDO_H
#define JOBQ_API_STEPS_UNDO_H

#include "orchestration/steps/store.h"

struct jobq__undo_run {
    jobq__undos undos;        /* as they were when the run began */
    bool is_prepared;         /* begin.c has made its checks before the first step */
    const char *skipped_step; /* the first step reached that has no stored outcome, or NULL */
};

/* Reads the job's steps, once. Sets job->undo_run if the job is being undone, and discards the
 * steps if it was undone and has been retried since. Returns 0 or an error code. */
int jobq__undo_load(jobq_job *job);
/* Ends the run after an undo has succeeded or failed for good. The job becomes dead if the undo has
 * failed, or was the last one of a job that gave up. Otherwise the job runs again at once. */
void jobq__undo_end_run(jobq_job *job, const jobq__begun_step *undo, jobq_step *step_out);
/* Ends a job that has no undo left, with the error for which it gave up. */
void jobq__undo_finish(jobq_job *job);
/* Ends the job as undo_failed. `cause` says why the next undo cannot run. */
void jobq__undo_refuse(jobq_job *job, const char *cause);
/* Fails the job if this run has bypassed a step of an earlier run whose undo is pending. `verb` is
 * "returned" or "committed", for the message. Returns 1 if it failed the job, 0 if not, or an error
 * code. */
int jobq__undo_fail_if_unreached(jobq_job *job, const char *verb);

#endif
