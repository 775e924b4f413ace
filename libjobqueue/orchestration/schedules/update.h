/* SPDX-License-Identifier: MIT
 *
 * Pauses, resumes or redefines a schedule, and keeps its timer in step.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_UPDATE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_UPDATE_H

#include "orchestration/schedules/location.h"

/* Pauses or resumes the schedule. `argument` points to a bool, which is true to pause. */
void jobq__schedule_put_paused(jobq__txn *txn, const jobq__schedule_ref *ref, const void *argument);
/* Creates or updates the schedule from `definition`, a jobq__schedule. An existing schedule keeps
 * its pause and counters, and also its next tick unless the timing has changed. */
void jobq__schedule_put_definition(jobq__txn *txn, const jobq__schedule_ref *ref,
                                   const void *definition);

/* Compares everything that a user defines, except for the schedule's name and queue. */
bool jobq__schedule_same_definition(const jobq__schedule *a, const jobq__schedule *b);

#endif
