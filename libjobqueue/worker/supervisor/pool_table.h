/* SPDX-License-Identifier: MIT
 *
 * The supervisor's records of its pools, and the rules for when each starts again. `pools` is an
 * array of JOBQ__POOLS_MAX entries, and `names` is a list separated by spaces.
 */
#ifndef JOBQ_WORKER_SUPERVISOR_POOL_TABLE_H
#define JOBQ_WORKER_SUPERVISOR_POOL_TABLE_H

#include <string.h>

#include "worker/log/logger.h"
#include "worker/supervisor/subprocess.h"

enum { JOBQ__POOL_LABEL_SIZE = JOBQ__POOL_NAME_SIZE + 8 };

/* Special values of start_at_ms. */
#define JOBQ__NOT_SCHEDULED 0
#define JOBQ__AT_NEXT_RESTART INT64_MAX /* it waits for a restart, as after a file change */

/* A running worker process. During a rolling restart, a pool has several. */
typedef struct jobq__pool_process {
    struct jobq__pool_process *next;
    jobq__subprocess subprocess;
    struct jobq__pool *pool; /* NULL unless it is a pool's current process */
    char label[JOBQ__POOL_LABEL_SIZE];
    int64_t number; /* in the order of starting, from 1 */
    int64_t started_ms;
    bool restarting; /* it exits because of a restart request */
} jobq__pool_process;

typedef struct jobq__pool {
    char name[JOBQ__POOL_NAME_SIZE];   /* empty = unused entry */
    char label[JOBQ__POOL_LABEL_SIZE]; /* for messages */
    jobq__pool_process *current;       /* its process, not counting replaced ones; or NULL */
    int64_t start_at_ms;               /* when its next process starts */
    int64_t backoff_ms;                /* the latest backoff */
    /* A part of the worker id that all its processes share, so that a paused worker stays paused
     * after a restart. */
    uint32_t instance;
    bool in_first_startup; /* it was started with the command, and has not become ready yet */
} jobq__pool;

/* If no pools are configured, the single worker is treated as a pool without a name. */
static inline bool jobq__pool_is_unnamed(const jobq__pool *pool)
{
    return strcmp(pool->name, JOBQ__UNNAMED_POOL) == 0;
}

/* A process sends its first report when it has loaded the application. */
static inline bool jobq__pool_process_has_loaded(const jobq__pool_process *process)
{
    return process->subprocess.flags != 0;
}

/* A process that ended or was killed while it was still loading has not run any jobs. */
static inline bool jobq__pool_process_may_have_worked(const jobq__pool_process *process)
{
    return jobq__pool_process_has_loaded(process) && !process->subprocess.killed_while_loading;
}

/* Makes the pool forget its process, and sets when its next process starts. A process that is still
 * running is left to finish. */
void jobq__pool_reset(jobq__pool *pool, int64_t start_at_ms);

/* Adds the listed pools that are missing, to start at now_ms. */
void jobq__pool_table_add(jobq__pool *pools, const char *names, int64_t now_ms,
                          bool is_first_startup);
/* Stops and forgets the pools that are not listed. */
void jobq__pool_table_retain(jobq__pool *pools, const char *names, jobq__logger *logger);
/* Restarts the running pools, and makes the waiting ones start now. */
void jobq__pool_table_restart(jobq__pool *pools, int64_t now_ms);

/* ---- after an exit --------------------------------------------------------------------------- */

typedef struct {
    jobq__logger *logger;
    int64_t now_ms;
    bool is_reload_mode;   /* --reload */
    bool is_first_process; /* the command has started at most one process so far */
    bool has_processes;    /* other processes are still running */
} jobq__exit_context;

/* What the exit means for the whole command. */
typedef struct {
    bool stop_all_pools;
    int exit_code; /* with which the command should eventually exit */
} jobq__exit_decision;

/* Call this when the pool's process has exited with `code`. Sets when the pool starts again, if at
 * all, and logs the exit if it is a failure. */
jobq__exit_decision jobq__pool_exited(const jobq__exit_context *context, jobq__pool *pool,
                                      const jobq__pool_process *process, int code);
/* The same for a known failure, such as a process that could not be started. Logs `cause`. */
jobq__exit_decision jobq__pool_failed(const jobq__exit_context *context, jobq__pool *pool,
                                      const char *cause, int code);

#endif
