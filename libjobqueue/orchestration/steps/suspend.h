/* SPDX-License-Identifier: MIT
 *
 * Suspends a job, and finds the keys that it can await.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_SUSPEND_H
#define JOBQ_ORCHESTRATION_STEPS_SUSPEND_H

#include "orchestration/steps/run.h"

/* Sets *out to the key of the oldest unconsumed signal of this name. If there is no such signal, it
 * is the key that the next one will get. */
int jobq__steps_next_signal(jobq_job *job, const char *name, jobq__step_key *out);
/* Sets *out to the JOBQ__KEY_ARRIVAL that the next signal of any name will write. */
void jobq__steps_next_arrival(const jobq_job *job, jobq__step_key *out);
/* Tells the log why the job is about to be suspended, unless another step has suspended it. `event`
 * is a JOBQ__STEP_EVENT_*. */
void jobq__steps_set_event(jobq_job *job, uint8_t event, const char *format, ...) JOBQ_PRINTF(3, 4);
/* Suspends the job, and sets step_out->state to SUSPENDED. To make the job wait, first call
 * jobq__steps_write with `awaited`. The job then runs again when that key is written, or at
 * `due_at_ms` at the latest (0 = no limit). Without an awaited key, it can run again at once. */
void jobq__steps_suspend(jobq_job *job, int64_t due_at_ms, jobq_step *step_out);
/* Suspends the job and returns true if its worker is stopping or it is cancelled. */
bool jobq__steps_suspend_if_stopping(jobq_job *job, jobq_step *step_out);

#endif
