/* SPDX-License-Identifier: MIT
 *
 * Weighted queues (the option `weights`): chooses the order of the queues and the number of jobs
 * for each fetch, by a variant of deficit round robin.
 *
 * In one turn, a queue supplies as many jobs as its weight. The queue that has used the fewest
 * turns goes first, and the others follow in case it runs out of jobs. A fetch may use many turns
 * at once, which keeps batches large. The other queues then catch up in the next fetches.
 *
 * All functions do nothing in a worker without weights.
 */
#ifndef JOBQ_WORKER_SCHEDULER_WEIGHTS_H
#define JOBQ_WORKER_SCHEDULER_WEIGHTS_H

#include "worker/scheduler/state.h"

typedef struct jobq__weights {
    /* Parallel to scheduler->queues: */
    int64_t used[JOBQ__WEIGHTS_MAX]; /* turns, in fixed point */
    bool empty[JOBQ__WEIGHTS_MAX];   /* it had no more jobs when a fetch last reached it */
    /* The queues of the current fetch, as indexes into scheduler->queues and by name: */
    size_t order[JOBQ__WEIGHTS_MAX];
    jobq_slice names[JOBQ__WEIGHTS_MAX];
} jobq__weights;

void jobq__weights_init(jobq__scheduler *scheduler);
/* Sets the queues of an exchange (the store call that acknowledges and fetches jobs), and may lower
 * its `want`. Afterwards, the caller may drop queues from the end of the list or fetch nothing. */
void jobq__weights_prepare(jobq__scheduler *scheduler, jobq_exchange *exchange);
/* Charges the queues for the jobs of a successful exchange. */
void jobq__weights_record_exchange(jobq__scheduler *scheduler, const jobq_exchange *exchange);

#endif
