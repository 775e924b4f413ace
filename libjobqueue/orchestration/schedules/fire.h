/* SPDX-License-Identifier: MIT
 *
 * Pushes the jobs of the recurring schedules that are due, as cron would.
 *
 * Workers do this as a part of a queue's background work, one transaction of which is called a
 * "round" (coordinator/round.h). A round calls:
 *
 * 1. jobq__schedules_prefetch, before its first read;
 * 2. jobq__schedules_tick, which adds the jobs to the transaction;
 * 3. jobq__schedules_report, after the transaction has committed.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_FIRE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_FIRE_H

#include "orchestration/coordinator/txn/round.h"

/* If the store's clock is set back by more than this, the schedules' due times are corrected. */
enum { JOBQ__CLOCK_STEP_MS = 1000 };

/* A list that says, for each due schedule, which jobs were pushed and how many runs were missed.
 * The round's transaction owns it. */
typedef struct jobq__tick_result jobq__tick_result;

/* Receives a line for the log about runs that the schedule `name` has skipped. */
typedef void (*jobq__skip_listener)(void *user_data, jobq_slice name, const char *text);

/* Adds a key that step 2 always needs to the transaction's first read, to save a round trip. */
void jobq__schedules_prefetch(jobq__txn *txn);

/* Adds the jobs of the due schedules to the round's transaction, which also records any error.
 * Returns the list for step 3, or NULL if it is empty. If this process cannot run a schedule, it
 * writes the reason to `warning`, a buffer of `size` bytes. */
const jobq__tick_result *jobq__schedules_tick(const jobq__round *round, char *warning, size_t size);

/* Reports skipped runs to `listener`, which may be NULL. A run is skipped if no worker pushed its
 * job in time, or if an unfinished job has the same unique key. Only the commit reveals such a
 * duplicate.
 *
 * Returns true if another round must follow, to add duplicates to the schedule's count of skips. */
bool jobq__schedules_report(const jobq__txn *txn, const jobq__tick_result *results,
                            jobq__skip_listener listener, void *user_data);

#endif
