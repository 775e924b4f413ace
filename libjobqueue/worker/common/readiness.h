/* SPDX-License-Identifier: MIT
 *
 * The flag behind jobq_worker_ready, and the ready_file that exists while it is set.
 */
#ifndef JOBQ_WORKER_COMMON_READINESS_H
#define JOBQ_WORKER_COMMON_READINESS_H

#include <jobqueue/sys/worker.h>

/* Call before a run. Returns JOBQ_EINVAL if ready_file cannot be created. */
int jobq__ready_begin(jobq_worker *worker);
bool jobq__ready_set(jobq_worker *worker, bool ready); /* returns whether it changed */

#endif
