/* SPDX-License-Identifier: MIT
 *
 * Logs a warning and emits the event queue.long_wait when a queue's next job has waited for a
 * worker for longer than the option `long_wait`. Each worker checks its own queues. The store keeps
 * the time of a queue's last report, so that several workers do not report the same wait.
 */
#ifndef JOBQ_WORKER_ENGINE_PERIODIC_LONG_WAIT_H
#define JOBQ_WORKER_ENGINE_PERIODIC_LONG_WAIT_H

#include "worker/engine/state.h"

/* What is needed to ignore waits that are intended. All times in this file are monotonic. */
typedef struct {
    /* A queue that was paused has old jobs. They get until this time to start, without a report. */
    int64_t quiet_until_ms;
    /* A job that a rate or concurrency limit holds back is not waiting for a worker. Its wait
     * counts only while the limit would let it start and the worker is busy. This is when that
     * began, or 0. */
    int64_t runnable_since_ms;
} jobq__watched_queue;

typedef struct jobq__long_wait {
    jobq__watched_queue *queues; /* one for each of engine->queues */

    /* A pass checks all queues, but only a few in each tick, so that it does not hold up jobs. */
    int64_t pass_started_ms;
    size_t unchecked_queues; /* 0 between passes */

    /* When an event began to wait for a free child, or 0. */
    int64_t undelivered_since_ms;
} jobq__long_wait;

/* Returns 0 or JOBQ_ENOMEM. */
int jobq__long_wait_init(jobq__engine *engine);
void jobq__long_wait_free(jobq__engine *engine);

/* Sets *job_out to the queue's first job in `state`, or to NULL. Returns 0 or an error code. The
 * queue's statistics are not used, because they take longer the more jobs there are. */
int jobq__read_first_job(jobq__engine *engine, jobq_slice queue, uint8_t state,
                         const jobq_record **job_out);

/* Call in each iteration of the engine's loop. Continues the pass, or starts one if due. */
void jobq__long_wait_tick(jobq__engine *engine);

#endif
