/* SPDX-License-Identifier: MIT
 *
 * Entry point of the dispatcher, the process of a pool that fetches jobs, hands them to the
 * children, acknowledges them and renews the lease.
 */
#ifndef JOBQ_WORKER_DISPATCHER_DISPATCHER_H
#define JOBQ_WORKER_DISPATCHER_DISPATCHER_H

#include "worker/log/logger.h"

/* Runs the dispatcher until the worker stops and all outcomes are stored. With `restarted` it
 * recovers the jobs of a previous dispatcher. `log_pipes` carry its log to the master process. */
_Noreturn void jobq__dispatcher_main(jobq_worker *worker, bool restarted,
                                     const int log_pipes[JOBQ__PIPE_ENDS]);

#endif
