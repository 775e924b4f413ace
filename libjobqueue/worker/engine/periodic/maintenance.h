/* SPDX-License-Identifier: MIT
 *
 * Schedules and runs the store's maintenance, which makes due delayed jobs ready and requeues the
 * jobs of dead workers.
 */
#ifndef JOBQ_WORKER_ENGINE_PERIODIC_MAINTENANCE_H
#define JOBQ_WORKER_ENGINE_PERIODIC_MAINTENANCE_H

#include "worker/engine/state.h"

typedef struct jobq__maintenance {
    int64_t not_before_ms;  /* monotonic; delays the next run after one that found no work */
    int64_t wanted_at_ms;   /* monotonic; when the next run would be without that delay */
    int64_t yield_until_ms; /* on the store's clock; see due_time_for_idle_worker */
} jobq__maintenance;

size_t jobq__maintenance_run(jobq__engine *engine); /* returns the number of jobs handled */
/* Whether maintenance has work, but must still pause after a run that found none. */
bool jobq__maintenance_is_delayed(const jobq__engine *engine);
/* Call after an exchange, whose reply says when maintenance will next have work. */
void jobq__maintenance_reschedule(jobq__engine *engine, const jobq_exchange *exchange);

#endif
