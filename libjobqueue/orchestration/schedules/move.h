/* SPDX-License-Identifier: MIT
 *
 * Moves a schedule to another queue, or removes it.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_MOVE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_MOVE_H

#include "orchestration/schedules/location.h"

/* Moves the schedule to the queue of its new definition `wanted`, or removes it if that is NULL.
 * Sets whether the old queue had the schedule. */
int jobq__schedule_move_or_remove(jobq__schedule_ref *ref, const jobq__schedule *wanted,
                                  bool *existed_out);
/* Completes the unfinished move or removal that ref->location describes. */
int jobq__schedule_finish_move(jobq__schedule_ref *ref);

#endif
