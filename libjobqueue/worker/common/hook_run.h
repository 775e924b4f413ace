/* SPDX-License-Identifier: MIT
 *
 * Loads the dead job whose failure hook is about to run.
 */
#ifndef JOBQ_WORKER_COMMON_HOOK_RUN_H
#define JOBQ_WORKER_COMMON_HOOK_RUN_H

#include <jobqueue/sys/worker.h>

/* Sets worker->dead_job and returns JOBQ_STEP_HOOK, which tells the caller to run the callback. If
 * loading fails, postpones or fails the hook job and returns 0.
 *
 * The dead job may have arrived with the hook job, as `packed_n` bytes after its body. If
 * `packed_n` is 0, it is read from the store. */
int jobq__hook_open(jobq_worker *worker, jobq_job *job, size_t packed_n);
void jobq__hook_close(jobq_worker *worker); /* frees the dead job */

#endif
