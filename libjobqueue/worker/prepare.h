/* SPDX-License-Identifier: MIT
 *
 * Determines and checks the options and queues of a run, which lasts from a start until the worker
 * stops. A worker can run repeatedly, with other options each time.
 */
#ifndef JOBQ_WORKER_PREPARE_H
#define JOBQ_WORKER_PREPARE_H

#include "worker/application/worker_state.h"

/* Sets the options, queues and id for a new run, and frees the state of the previous one.
 * `overrides` (may be NULL) take precedence over the worker's options. A `single_job` run handles
 * one job in the calling process. Returns 0 or an error code. */
int jobq__worker_prepare(jobq_worker *worker, const char *const *queues, size_t count,
                         const jobq_conf *overrides, bool single_job);
void jobq__worker_free_queues(jobq_worker *worker);
/* `conf` may be NULL. Returns 0, or JOBQ_EINVAL with a message that starts with `operation`. */
int jobq__worker_check_scope(const jobq_conf *conf, int scope, const char *operation);

#endif
