/* SPDX-License-Identifier: MIT
 *
 * The part of the coordinator's round that pushes the jobs of schedules.
 */
#ifndef JOBQ_CORE_SCHEDULES_TICK_H
#define JOBQ_CORE_SCHEDULES_TICK_H

#include "core/txn/round.h"

enum { JOBQ__CLOCK_STEP_MS = 1000 }; /* smaller steps back of the store's clock are ignored */

/* Adds what every round needs to the read that takes the claim. */
void jobq__schedules_prefetch(jobq__txn *txn);
/* Handles the round's schedule timers. If this process cannot run a schedule, it writes the reason
 * to `warning`, which has `size` bytes. Errors are recorded in the transaction. */
void jobq__schedules_tick(const jobq__round *round, char *warning, size_t size);

#endif
