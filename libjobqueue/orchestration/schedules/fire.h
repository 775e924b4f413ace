/* SPDX-License-Identifier: MIT
 *
 * Pushes the jobs of the recurring schedules that are due, as cron would.
 *
 * Workers do this as a part of a queue's background work, one transaction of which is called a
 * "round" (coordinator/round.h). A round calls:
 *
 * 1. jobq__schedules_prefetch, before its first read;
 * 2. jobq__schedules_tick, which adds the jobs to the transaction;
 * 3. jobq__schedules_report (skips.h), after the transaction has committed.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_FIRE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_FIRE_H

#include "orchestration/coordinator/txn/round.h"
#include "orchestration/schedules/clock_change.h"
#include "orchestration/schedules/skips.h"

/* Adds a key that step 2 always needs to the transaction's first read, to save a round trip. */
void jobq__schedules_prefetch(jobq__txn *txn);

/* Adds the jobs of the due schedules to the round's transaction, which also records any error.
 * Returns the list for step 3, or NULL if it is empty. If this process cannot run a schedule, it
 * writes the reason to `warning`, a buffer of `size` bytes. */
const jobq__tick_result *jobq__schedules_tick(const jobq__round *round, char *warning, size_t size);

#endif
