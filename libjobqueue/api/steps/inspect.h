/* SPDX-License-Identifier: MIT
 *
 * Reads the steps of a job whose record the caller has already.
 */
#ifndef JOBQ_API_STEPS_INSPECT_H
#define JOBQ_API_STEPS_INSPECT_H

#include <jobqueue/sys/step_summary.h>

#include "orchestration/steps/undos.h"

jobq_undo_state jobq__undo_state_of(const jobq_record *job, const jobq__undos *undos);

/* Visits the sleeps, waits and calls that have the status "waiting", oldest first. It takes one
 * store call. Returns 0, also if the job is gone, or an error code. */
int jobq__visit_waiting_steps(jobq_queue *queue, const jobq_record *job,
                              void (*visit)(const jobq_step_info *info, void *user_data),
                              void *user_data);

/* Whether `name` is among the names of a wait, such as "approved, rejected". */
bool jobq__signal_is_listed(const char *names, const char *name);

#endif
