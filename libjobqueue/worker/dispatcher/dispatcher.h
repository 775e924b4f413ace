/* SPDX-License-Identifier: MIT
 *
 * The dispatcher process. It runs no application code and never forks.
 */
#ifndef JOBQ_WORKER_DISPATCHER_DISPATCHER_H
#define JOBQ_WORKER_DISPATCHER_DISPATCHER_H

#include "worker/log/logger.h"

/* Runs the dispatcher until the worker stops and all outcomes are stored. With `restarted` it
 * recovers the jobs of a previous dispatcher. `log_pipes` carry its log to the master process. */
_Noreturn void jobq__dispatcher_main(jobq_worker *worker, bool restarted,
                                     const int log_pipes[JOBQ__PIPE_ENDS]);

#endif
