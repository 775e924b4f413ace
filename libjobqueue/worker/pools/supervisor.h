/* SPDX-License-Identifier: MIT
 *
 * The supervisor: a process that runs no jobs and never loads new code. It executes its own command
 * line once for each pool, passes signals on, and starts a pool again when it exits. At a restart
 * request it exits itself, unless the restart is a rolling one.
 *
 * Three features use it. Named pools are the general case. A worker with the
 * option rolling_restart is one unnamed pool. `work --reload` also starts as one unnamed
 * pool, and restarts when a file changes.
 *
 * The supervisor knows only the names of the pools. Each process that it starts reads the
 * configuration itself, and sends the names in it (channel.h).
 */
#ifndef JOBQ_WORKER_POOLS_SUPERVISOR_H
#define JOBQ_WORKER_POOLS_SUPERVISOR_H

#include "worker/pools/channel.h"
#include "worker/pools/watch.h"

/* Runs `pools`, whose names are separated by spaces, until all have ended. `rolling` says that they
 * are known to have the option rolling_restart. `files` is NULL without --reload. Returns 0 and the
 * exit code, or an error code. */
int jobq__supervisor_run(const char *pools, bool rolling, jobq__watch_list *files, int *code_out);

#endif
