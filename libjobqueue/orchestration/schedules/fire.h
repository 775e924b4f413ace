/* SPDX-License-Identifier: MIT
 *
 * Pushes the jobs of the schedules that are due. Each "round", which is one transaction of a
 * queue's background work (coordinator/round.h), calls these three functions in order.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_FIRE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_FIRE_H

#include "orchestration/coordinator/txn/round.h"

/* If the store's clock is set back by more than this, the schedules' due times are corrected. */
enum { JOBQ__CLOCK_STEP_MS = 1000 };

/* Call before the round's first read, so that the schedules need no extra round trip. */
void jobq__schedules_prefetch(jobq__txn *txn);
/* What a round did for its schedules; a list that the round's transaction owns. */
typedef struct jobq__tick_result jobq__tick_result;
/* Receives a line for the log about runs that the schedule `name` has skipped. */
typedef void (*jobq__skip_listener)(void *user_data, jobq_slice name, const char *text);

/* Pushes the jobs of the schedules whose timers are due. Returns the list for
 * jobq__schedules_report, which is NULL if it is empty. If this process cannot run a schedule, it
 * writes the reason to `warning`, which has `size` bytes. Errors are recorded in the
 * transaction. */
const jobq__tick_result *jobq__schedules_tick(const jobq__round *round, char *warning, size_t size);
/* Call after the round's commit has succeeded. Reports skipped runs to `listener`, which may be
 * NULL. Returns true if it has left work for another round. */
bool jobq__schedules_report(const jobq__txn *txn, const jobq__tick_result *results,
                            jobq__skip_listener listener, void *user_data);

#endif
