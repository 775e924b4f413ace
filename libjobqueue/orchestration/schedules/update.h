/* SPDX-License-Identifier: MIT
 *
 * Pauses, resumes or redefines a stored schedule within one transaction on its queue. A schedule
 * pushes a job at recurring times, its "ticks". It has a stored timer for its next tick (next_ms),
 * which must be kept in step with these changes.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_UPDATE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_UPDATE_H

#include "orchestration/schedules/location.h"

/* These two are callbacks for jobq__schedule_commit. */

/* Pauses or resumes the schedule. `argument` points to a bool, which is true to pause. */
void jobq__schedule_put_paused(jobq__txn *txn, const jobq__schedule_ref *ref, const void *argument);
/* Creates or updates the schedule from `definition`, a jobq__schedule. An existing schedule keeps
 * its pause and counters, and also its next tick unless the timing has changed. */
void jobq__schedule_put_definition(jobq__txn *txn, const jobq__schedule_ref *ref,
                                   const void *definition);

/* Compares everything that a user defines, except for the schedule's name and queue. */
bool jobq__schedule_same_definition(const jobq__schedule *a, const jobq__schedule *b);

#endif
