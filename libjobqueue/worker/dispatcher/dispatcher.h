/* SPDX-License-Identifier: MIT
 *
 * Entry point of the dispatcher process.
 */
#ifndef JOBQ_WORKER_DISPATCHER_DISPATCHER_H
#define JOBQ_WORKER_DISPATCHER_DISPATCHER_H

#include <jobqueue/worker.h>

/* Runs the dispatcher until all jobs are settled. With `restarted` it recovers the jobs of a
 * previous dispatcher. `relay` holds the log pipes to the master (see jobq__pipes). */
_Noreturn void jobq__dispatcher_main(jobq_worker *worker, bool restarted, const int relay[4]);

#endif
