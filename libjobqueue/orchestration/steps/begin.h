/* SPDX-License-Identifier: MIT
 *
 * Decides from a step's record whether the step runs, is replayed or is undone.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_BEGIN_H
#define JOBQ_ORCHESTRATION_STEPS_BEGIN_H

#include "orchestration/steps/run.h"

/* Called when the handler reaches a step. Sets *begun_out, which the other functions take,
 * and *step_out, the public description of the step. Its state tells the caller what to do:
 *
 *     RUNNING    Run the step, which has no outcome yet.
 *     UNDO       Run the step's undo, because the step failed and the handler caught the failure.
 *     SUSPENDED  End the run: the job is suspended or cancelled, or its worker is stopping.
 *                Only in this case is *begun_out left unchanged.
 *     any other  Replay the stored outcome in *step_out.
 *
 * Beginning a new step makes the failures of earlier ones final. */
int jobq__steps_begin(jobq_job *job, const char *name, jobq_step_kind kind, bool has_undo,
                      jobq__begun_step **begun_out, jobq_step *step_out);
/* Whether an earlier run may have crashed or been killed inside this RUNNING step's function. */
bool jobq__steps_was_interrupted(const jobq_job *job, const jobq__begun_step *step);

/* An undo run calls this instead of jobq__steps_begin, to only read the step's record. */
int jobq__steps_replay(jobq_job *job, const char *name, jobq_step_kind kind,
                       jobq__begun_step **begun_out);
/* Replaces step->key and step->record by those of the undo, which then runs like a step. */
int jobq__steps_begin_undo(jobq_job *job, jobq__begun_step *step);

/* Called when the handler has returned. If it caught the failure of a step whose undo is pending,
 * this suspends the job, so that the next run undoes the step. */
int jobq__steps_undo_caught_failures(jobq_job *job);

#endif
