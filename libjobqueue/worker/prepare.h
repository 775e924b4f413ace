/* SPDX-License-Identifier: MIT
 *
 * Prepares a worker for a run, which lasts from a start until the worker stops.
 */
#ifndef JOBQ_WORKER_PREPARE_H
#define JOBQ_WORKER_PREPARE_H

#include "worker/common/worker_state.h"

/* Sets the options, queues and id for a new run, and frees the state of the previous one. */
int jobq__worker_prepare(jobq_worker *worker, const char *const *queues, size_t count,
                         const jobq_conf *overrides, bool single_job);
void jobq__worker_free_queues(jobq_worker *worker);
/* Returns JOBQ_EINVAL if `conf`, which may be NULL, configures something other than `scope`
 * (JOBQ_SCOPE_*), and otherwise 0. */
int jobq__worker_check_scope(const jobq_conf *conf, int scope, const char *operation);

#endif
