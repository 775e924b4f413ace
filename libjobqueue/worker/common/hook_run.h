/* SPDX-License-Identifier: MIT
 *
 * Loads the dead job whose failure hook (the handler's `failed` callback) is about to run. The hook
 * is itself queued as a job.
 */
#ifndef JOBQ_WORKER_COMMON_HOOK_RUN_H
#define JOBQ_WORKER_COMMON_HOOK_RUN_H

#include <jobqueue/sys/worker.h>

/* Loads the current hook's dead job and returns JOBQ_STEP_HOOK. If that fails, postpones or fails
 * the hook job and returns 0. `packed_n` is the length of the dead job that the dispatcher has put
 * after the hook's body. If it is 0, the job is read from the store. */
int jobq__hook_open(jobq_worker *worker, size_t packed_n);
void jobq__hook_close(jobq_worker *worker); /* frees the dead job */

#endif
