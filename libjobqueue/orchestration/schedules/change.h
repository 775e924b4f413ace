/* SPDX-License-Identifier: MIT
 *
 * Finds, stores, pauses and removes schedules. A name is unique in the whole store, and a schedule
 * is kept in the queue of its job.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_CHANGE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_CHANGE_H

#include "orchestration/schedules/schedule.h"

#include <jobqueue/schedule.h>

/* Creates or updates a schedule from the definition in `wanted`. Its run-time fields, such as
 * is_paused and next_ms, are ignored. Returns a jobq_schedule_change or an error code. */
int jobq__schedule_store(jobq__store *store, const jobq__schedule *wanted);
/* Likewise, for a worker whose code defines the schedule. The stored definition is kept as long as
 * any live worker has it in its code. Workers of two releases can therefore call this repeatedly
 * without undoing each other's changes. */
int jobq__schedule_restore(jobq__store *store, const jobq__schedule *wanted);

/* These functions return 0, JOBQ_ENOTFOUND or another error code. */

/* Reads a schedule into `memory`. */
int jobq__schedule_find(jobq__store *store, jobq_slice name, jobq_batch *memory,
                        jobq__schedule *schedule_out);
int jobq__schedule_set_paused(jobq__store *store, jobq_slice name, bool paused);
int jobq__schedule_remove(jobq__store *store, jobq_slice name);

#endif
