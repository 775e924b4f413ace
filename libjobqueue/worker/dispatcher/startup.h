/* SPDX-License-Identifier: MIT
 *
 * Sets up a newly forked dispatcher, the process that makes a pool's store calls.
 */
#ifndef JOBQ_WORKER_DISPATCHER_STARTUP_H
#define JOBQ_WORKER_DISPATCHER_STARTUP_H

#include "worker/scheduler/state.h"

/* Closes inherited descriptors and returns the new scheduler. Exits if memory runs out. The
 * parameters are those of jobq__dispatcher_main. */
jobq__scheduler *jobq__dispatcher_set_up(jobq_worker *worker, bool restarted,
                                         const int log_pipes[JOBQ__PIPE_ENDS]);

#endif
