/* SPDX-License-Identifier: MIT
 *
 * Reports queues whose next job has waited for longer than the option `long_wait`. Each
 * worker checks its own queues. A key in the store holds the time of a queue's last report,
 * so that only one worker makes the next.
 */
#ifndef JOBQ_WORKER_SCHEDULER_LONG_WAIT_H
#define JOBQ_WORKER_SCHEDULER_LONG_WAIT_H

#include "worker/scheduler/state.h"

/* All times are monotonic. */
typedef struct {
    int64_t quiet_until_ms;    /* no reports until `long_wait` after the last pause */
    int64_t runnable_since_ms; /* since when a limit has had room for waiting jobs, or 0 */
} jobq__watched_queue;

typedef struct jobq__long_wait {
    jobq__watched_queue *queues;  /* parallel to scheduler->queues */
    int64_t checked_ms;           /* when the latest pass over the queues began */
    size_t unchecked;             /* the number of queues that it has not reached */
    int64_t undelivered_since_ms; /* an event has been waiting for a child since then, or 0 */
} jobq__long_wait;

int jobq__long_wait_init(jobq__scheduler *scheduler);
void jobq__long_wait_free(jobq__scheduler *scheduler);
/* Call in each iteration of the scheduler's loop. Makes store calls only when a check is due, and
 * only for a few queues. */
void jobq__long_wait_tick(jobq__scheduler *scheduler);

#endif
