/* SPDX-License-Identifier: MIT
 *
 * Continues a call of child jobs, or stops them because their parent is being undone.
 *
 * A "call" is a step that pushes other jobs, its children, and waits for them.
 */
#ifndef JOBQ_API_STEPS_CALL_H
#define JOBQ_API_STEPS_CALL_H

#include "orchestration/steps/store.h"

/* Implements jobq_job_call for a step that has begun as *step_out says. */
int jobq__call_continue(jobq_job *job, jobq__begun_step *begun, const jobq_call *request,
                        jobq_step *step_out, jobq_step *children_out);
/* Cancels the child jobs of a stored call, including dead ones with pending undos. While one has
 * not ended, the job is suspended for at most `wait_ms`. *failed_id_out is a child job whose undo
 * has failed, or NULL. Returns 0 or an error code. */
int jobq__call_stop(jobq_job *job, const jobq__stored_step *stored, int64_t wait_ms,
                    const char **failed_id_out);

#endif
