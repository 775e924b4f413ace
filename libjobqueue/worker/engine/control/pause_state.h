/* SPDX-License-Identifier: MIT
 *
 * Tracks which of a worker's queues an operator has paused. A pause applies to one queue or to the
 * whole worker, and lasts for a given time or until it is resumed.
 */
#ifndef JOBQ_WORKER_ENGINE_CONTROL_PAUSE_STATE_H
#define JOBQ_WORKER_ENGINE_CONTROL_PAUSE_STATE_H

#include "core/control/pauses.h"
#include "worker/engine/state.h"

typedef struct jobq__pause_state {
    jobq__worker_requests requests; /* to pause or stop this worker or its host */

    bool is_worker_paused; /* all queues then count as paused, and no hook job runs */
    /* Per queue: the end of its own pause on the store's clock, 0 (until resumed) or
     * JOBQ__NOT_PAUSED. */
    int64_t *queue_paused_until_ms;
    bool *paused; /* per queue: its own pause or the worker's is in effect */
    size_t unpaused_queue_count;
} jobq__pause_state;

/* Which pauses are logged when they begin or end. Those of queues also cause an event. */
typedef struct {
    bool worker, queues;
} jobq__pause_reports;

/* Returns 0 or JOBQ_ENOMEM. */
int jobq__pause_state_init(jobq__engine *engine);
void jobq__pause_state_free(jobq__pause_state *pauses);

/* Copies what concerns this worker from the store's list of all pauses, without applying it. */
void jobq__pause_state_load(jobq__engine *engine, const jobq_pause *stored);
/* Applies the pauses that have begun or ended by now. Call this after loading them, and again at
 * engine->input.control.pause_end_ms, when the next one expires. */
void jobq__pause_state_apply(jobq__engine *engine, jobq__pause_reports reports);

/* Formats a suffix such as " (paused: mail; vetoed: default)" for the message that the worker stops
 * for lack of jobs. */
void jobq__pause_state_describe(const jobq__engine *engine, char *out, size_t size);

#endif
