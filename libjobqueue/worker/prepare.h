/* SPDX-License-Identifier: MIT
 *
 * Prepares a worker for a run, which lasts from a start until the worker stops.
 */
#ifndef JOBQ_WORKER_PREPARE_H
#define JOBQ_WORKER_PREPARE_H

#include "worker/common/worker_state.h"

/* Sets the options, queues and id for a new run, and frees the state of the previous one.
 * `overrides` (may be NULL) take precedence over the worker's options. A `single_job` run handles
 * one job in the calling process. Returns 0 or an error code. */
int jobq__worker_prepare(jobq_worker *worker, const char *const *queues, size_t count,
                         const jobq_conf *overrides, bool single_job);
void jobq__worker_free_queues(jobq_worker *worker);
/* Checks that `conf`, which may be NULL, holds options of the kind `scope` (JOBQ_SCOPE_*), such as
 * a worker's. Returns 0, or JOBQ_EINVAL with a message that starts with `operation`. */
int jobq__worker_check_scope(const jobq_conf *conf, int scope, const char *operation);

#endif
