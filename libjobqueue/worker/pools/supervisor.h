/* SPDX-License-Identifier: MIT
 *
 * The supervisor keeps one worker process running for each pool (a worker with its own queues and
 * options). It runs no jobs and never loads new code. It executes its own command line once per
 * pool, passes signals on, and starts a pool again when it exits. It is used for:
 *
 * - several named pools;
 * - the option rolling_restart, with which a new worker starts while the old one finishes its jobs;
 * - `work --reload`, which restarts the worker when a file changes.
 *
 * A single worker runs as a pool called JOBQ__UNNAMED_POOL. Without rolling_restart or --reload, a
 * restart request makes the supervisor exit, so that the service manager starts it again.
 *
 * The supervisor knows only the names of the pools. Each process that it starts reads the
 * configuration itself, and reports which pools it defines (channel.h).
 */
#ifndef JOBQ_WORKER_POOLS_SUPERVISOR_H
#define JOBQ_WORKER_POOLS_SUPERVISOR_H

#include "worker/pools/channel.h"
#include "worker/pools/watch.h"

/* Runs `pools`, whose names are separated by spaces, until all have ended. Pass `rolling` if the
 * caller already knows that rolling_restart is on. `files` is NULL without --reload. Returns an
 * error code, or 0 with the exit code for this process in *code_out. */
int jobq__supervisor_run(const char *pools, bool rolling, jobq__watch_list *files, int *code_out);

#endif
