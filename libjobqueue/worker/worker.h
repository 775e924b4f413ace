/* SPDX-License-Identifier: MIT
 *
 * Preparation of a worker for a run, shared by worker.c and run.c.
 */
#ifndef JOBQ_WORKER_WORKER_H
#define JOBQ_WORKER_WORKER_H

#include "worker/common/worker_state.h"

/* Sets the options, queues and id for a new run, and frees the state of the previous one. */
int jobq__worker_prepare(jobq_worker *worker, const char *const *queues, size_t count,
                         const jobq_conf *overrides, bool single_job);

#endif
