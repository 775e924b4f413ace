/* SPDX-License-Identifier: MIT
 *
 * Lets "jobqueue restart" restart only the workers that serve one queue or have one name.
 *
 * Each request is stored with the current control version. A worker restarts if a request that
 * selects it has a later version than the one with which it started.
 */
#ifndef JOBQ_API_CONTROL_RESTARTS_H
#define JOBQ_API_CONTROL_RESTARTS_H

#include <jobqueue/inspect.h>

#include "driver/driver.h"

/* Records a request and notifies the workers. An empty `queue` or `name` matches any. */
int jobq__restart_request(jobq__store *store, jobq_slice queue, jobq_slice name);
/* Returns 0 if such a request selects one of the `workers`. Otherwise fails with JOBQ_ENOTFOUND. */
int jobq__restart_check_match(const jobq_workers *workers, jobq_slice queue, jobq_slice name);
/* Returns the control version of the latest request that selects a worker with these queues and
 * this name (which may be empty), 0 if there is none, or an error code. */
int64_t jobq__restart_latest(jobq__store *store, const jobq_slice *queues, size_t count,
                             jobq_slice name);

#endif
