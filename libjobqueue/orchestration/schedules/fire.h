/* SPDX-License-Identifier: MIT
 *
 * The part of a round that pushes the jobs of the due schedules.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_FIRE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_FIRE_H

#include "orchestration/coordinator/txn/round.h"
#include "orchestration/schedules/clock_change.h"
#include "orchestration/schedules/skips.h"

/* Call this before the round's first read. */
void jobq__schedules_prefetch(jobq__txn *txn);

/* Adds the jobs of the due schedules to the round's transaction. Returns the list for
 * jobq__schedules_report, or NULL if it is empty. If this process cannot run a schedule, it writes
 * the reason to `warning`. */
const jobq__tick_result *jobq__schedules_tick(const jobq__round *round, char *warning, size_t size);

#endif
