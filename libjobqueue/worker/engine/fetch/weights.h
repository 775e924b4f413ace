/* SPDX-License-Identifier: MIT
 *
 * Implements the option `weights`, which shares a worker among its queues in fixed proportions.
 * These functions have no effect in a worker without weights.
 */
#ifndef JOBQ_WORKER_ENGINE_FETCH_WEIGHTS_H
#define JOBQ_WORKER_ENGINE_FETCH_WEIGHTS_H

#include "worker/engine/state.h"

typedef struct jobq__weights {
    /* Parallel to engine->queues: */
    int64_t usage[JOBQ__WEIGHTS_MAX]; /* fetched jobs / weight, in fixed point */
    bool empty[JOBQ__WEIGHTS_MAX];    /* it had no more jobs when a fetch last reached it */
    /* The priority of its latest fetched job, if it has supplied one: */
    bool has_priority[JOBQ__WEIGHTS_MAX];
    uint8_t priority[JOBQ__WEIGHTS_MAX];
    /* The queues of the current fetch, as indexes into engine->queues and by name: */
    size_t order[JOBQ__WEIGHTS_MAX];
    jobq_slice names[JOBQ__WEIGHTS_MAX];
} jobq__weights;

void jobq__weights_init(jobq__engine *engine);
/* Sets the queues of an exchange, and may lower the number of jobs that it asks for. Afterwards,
 * the caller may drop queues from the end of the list or fetch nothing. */
void jobq__weights_prepare(jobq__engine *engine, jobq_exchange *exchange);
/* Charges the queues for the jobs of a successful exchange. */
void jobq__weights_record_exchange(jobq__engine *engine, const jobq_exchange *exchange);

#endif
