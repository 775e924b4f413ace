/* SPDX-License-Identifier: MIT
 *
 * Loads the dead job whose failure hook (the handler's `failed` callback) is about to run. The hook
 * is itself queued as a job.
 */
#ifndef JOBQ_WORKER_COMMON_HOOK_RUN_H
#define JOBQ_WORKER_COMMON_HOOK_RUN_H

#include <jobqueue/worker.h>

/* Loads the current hook's dead job and returns JOBQ_STEP_HOOK. If that fails, postpones or fails
 * the hook job and returns 0. */
int jobq__hook_open(jobq_worker *worker);
void jobq__hook_close(jobq_worker *worker); /* frees the dead job */

#endif
