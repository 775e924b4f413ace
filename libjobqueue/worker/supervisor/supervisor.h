/* SPDX-License-Identifier: MIT
 *
 * The supervisor keeps one worker process running for each pool (a worker with its own queues and
 * options). It runs no jobs and never loads new code. It executes its own command line once per
 * pool, passes signals on, and starts a pool again when it exits. It is used for:
 *
 * - several named pools;
 * - `work --reload`, which restarts the worker when a file changes;
 * - the rolling restart of a single worker, whose master then runs a supervisor in its own loop.
 *
 * A single worker runs as a pool called JOBQ__UNNAMED_POOL.
 *
 * The supervisor knows only the names of the pools. Each process that it starts reads the
 * configuration itself, and reports which pools it defines (channel.h).
 */
#ifndef JOBQ_WORKER_SUPERVISOR_SUPERVISOR_H
#define JOBQ_WORKER_SUPERVISOR_SUPERVISOR_H

#include "worker/supervisor/channel.h"
#include "worker/supervisor/release.h"
#include "worker/supervisor/watch.h"

/* How long a restart waits for the running jobs before new processes start beside them. Most jobs
 * end sooner, and the application is then loaded only once, by the service manager. */
enum { JOBQ__ROLLING_RESTART_DELAY_MS = 2000 };

/* Runs `pools`, whose names are separated by spaces, until all have ended. `files` is NULL without
 * --reload. Returns an error code, or 0 with the exit code for this process in *code_out. */
int jobq__supervisor_run(const char *pools, jobq__watch_list *files, int *code_out);

/* ---- inside a master that is restarting ------------------------------------------------------ */

typedef struct jobq__supervisor jobq__supervisor;

/* Returns a supervisor for the master's successor, or NULL without memory. It borrows `logger` and
 * `release`. Free it with jobq__free once it has ended. */
jobq__supervisor *jobq__supervisor_new(jobq__logger *logger, const jobq__release *release,
                                       bool paused);
/* Does the pending work without blocking. Returns true once no process is left or will be started,
 * and then sets *code_out. */
bool jobq__supervisor_tick(jobq__supervisor *supervisor, bool master_is_busy, int *code_out);
void jobq__supervisor_handle_signal(jobq__supervisor *supervisor, int signal_number);
/* Whether `pid` is one of its processes, which nothing else may reap. */
bool jobq__supervisor_has_process(const jobq__supervisor *supervisor, pid_t pid);

#endif
