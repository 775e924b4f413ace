/* SPDX-License-Identifier: MIT
 *
 * Sets up a newly forked dispatcher.
 */
#ifndef JOBQ_WORKER_DISPATCHER_STARTUP_H
#define JOBQ_WORKER_DISPATCHER_STARTUP_H

#include "worker/scheduler/state.h"

/* Exits if memory runs out. */
jobq__scheduler *jobq__dispatcher_set_up(jobq_worker *worker, bool restarted,
                                         const int log_pipes[JOBQ__PIPE_ENDS]);

#endif
