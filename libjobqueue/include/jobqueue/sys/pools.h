/* SPDX-License-Identifier: MIT
 *
 * Starts several named pools with one command, as Horizon does with its supervisors. A pool is a
 * worker with its own queues, options and child processes (doc/guides/scaling.md).
 *
 * A language binding checks each pool, calls jobq_pools_start, and runs an ordinary worker if that
 * selects a pool.
 */
#ifndef JOBQUEUE_SYS_POOLS_H
#define JOBQUEUE_SYS_POOLS_H

#include <jobqueue/worker.h>

JOBQ_BEGIN_DECLS

/* Validates a pool's name, queues (none = the default queue) and worker options. Returns 0 or an
 * error code. The caller adds the pool's name to the message. @since 0.1 */
JOBQ_API int jobq_pool_check(const char *name, const char *const *queues, size_t count,
                             const jobq_conf *conf);

enum { JOBQ_POOLS_ENDED = 0, JOBQ_POOLS_SELECTED = 1 };
/* Makes this process the supervisor of the named pools. It executes its own command line once per
 * pool, and each of these processes must make the same call. Returns an error code, or:
 *
 *     JOBQ_POOLS_SELECTED  in a pool's process: run the worker of the pool names[*result_out]
 *     JOBQ_POOLS_ENDED     nothing is left to do: exit with the code *result_out
 *
 * @since 0.1 */
JOBQ_API int jobq_pools_start(const char *const *names, size_t count, int *result_out);

/* Implements --reload, and returns as jobq_pools_start does. This process becomes a supervisor that
 * executes its own command line, and again after each change of a file. In those processes the call
 * returns JOBQ_POOLS_SELECTED, and the caller goes on to start its worker or pools.
 *
 * It watches the files and directories in `paths`, which need not exist, and the files given to
 * jobq_console_loaded, but nothing in the directories `ignored`. @since 0.1 */
JOBQ_API int jobq_pools_watch(const char *const *paths, size_t count, const char *const *ignored,
                              size_t ignored_count, int *code_out);

/* Applies a pool's options on top of those given to jobq_worker_new. Returns 0 or an error code.
 * @since 0.1 */
JOBQ_API int jobq_worker_configure(jobq_worker *worker, const jobq_conf *conf);

/* Whether this process is going to run a worker, as far as that is known before the application
 * loads: the library has started it, or its command line contains "jobqueue work" or
 * "jobqueue:work". A binding uses this to configure its interpreter. @since 0.1 */
JOBQ_API bool jobq_process_is_worker(void);

JOBQ_END_DECLS
#endif
