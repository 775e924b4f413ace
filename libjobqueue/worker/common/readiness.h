/* SPDX-License-Identifier: MIT
 *
 * Publishes whether the worker is connected and accepts jobs: in the flag behind jobq_worker_ready,
 * in the ready_file that exists while it is set, and to systemd. The dispatcher or inline worker
 * updates the flag and the file. The master clears them if the dispatcher dies.
 */
#ifndef JOBQ_WORKER_COMMON_READINESS_H
#define JOBQ_WORKER_COMMON_READINESS_H

#include <jobqueue/sys/worker.h>

/* Call before a run. Returns JOBQ_EINVAL if ready_file cannot be created. */
int jobq__ready_begin(jobq_worker *worker);
bool jobq__ready_set(jobq_worker *worker, bool ready); /* returns whether it changed */

#endif
