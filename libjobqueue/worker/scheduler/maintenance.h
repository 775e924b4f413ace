/* SPDX-License-Identifier: MIT
 *
 * Schedules and runs the store's maintenance, which makes due delayed jobs ready and requeues the
 * jobs of dead workers.
 */
#ifndef JOBQ_WORKER_SCHEDULER_MAINTENANCE_H
#define JOBQ_WORKER_SCHEDULER_MAINTENANCE_H

#include "worker/scheduler/state.h"

typedef struct jobq__maintenance {
    int64_t not_before_ms; /* limits the rate of runs that do nothing */
} jobq__maintenance;

size_t jobq__maintenance_run(jobq__scheduler *scheduler); /* returns the number of jobs handled */
/* Schedules the next run from the due time reported by an exchange (a call that fetches jobs). */
void jobq__maintenance_reschedule(jobq__scheduler *scheduler, const jobq_exchange *exchange);

#endif
