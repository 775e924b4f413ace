/* SPDX-License-Identifier: MIT
 *
 * Decides whether an operator has asked this worker to restart, as after a deployment.
 */
#ifndef JOBQ_WORKER_SCHEDULER_RESTART_CHECK_H
#define JOBQ_WORKER_SCHEDULER_RESTART_CHECK_H

#include "worker/scheduler/state.h"

/* Sets input.control.restart if the worker must restart. Returns the result of
 * find_targeted_restart, which the caller may pass as `cached` until the next request. */
int64_t jobq__restart_check(jobq__scheduler *scheduler, const jobq_control *current,
                            const int64_t *cached);

#endif
