/* SPDX-License-Identifier: MIT
 *
 * Measures how long a queue's next job has been waiting for a free worker. The time for which a
 * concurrency or rate limit holds it back does not count.
 */
#ifndef JOBQ_WORKER_SCHEDULER_QUEUE_WAIT_H
#define JOBQ_WORKER_SCHEDULER_QUEUE_WAIT_H

#include "worker/scheduler/state.h"

/* Returns the wait, 0 if no job waits, or an error code. */
int64_t jobq__queue_wait_measure_ms(jobq__scheduler *scheduler, jobq_slice queue,
                                    int64_t *runnable_since_ms);

#endif
