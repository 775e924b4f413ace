/* SPDX-License-Identifier: MIT
 *
 * Decides whether an operator has asked this worker to restart, as after a deployment.
 */
#ifndef JOBQ_WORKER_SCHEDULER_RESTART_CHECK_H
#define JOBQ_WORKER_SCHEDULER_RESTART_CHECK_H

#include "worker/scheduler/state.h"

/* Sets scheduler->input.control.restart if a restart has been requested since the worker started.
 * `current` has the store's counters of requests.
 *
 * Returns an error code, or the control version (control.h) of the latest request that names this
 * worker or one of its queues, which is 0 if there is none. If the store has had no request of any
 * kind since the last call, pass that call's result as `cached` to save a query. Otherwise pass
 * NULL. */
int64_t jobq__restart_check(jobq__scheduler *scheduler, const jobq_control *current,
                            const int64_t *cached);

#endif
