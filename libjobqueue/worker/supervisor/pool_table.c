/* SPDX-License-Identifier: MIT
 *
 * The table of pools. This file only sets when a pool's next process is due, and supervisor.c
 * starts it:
 *
 *     name       current    start_at_ms
 *     "mail"     a process  NOT_SCHEDULED  running
 *     "reports"  NULL       in 2 s         waiting, for example after a crash
 *     "import"   NULL       NOT_SCHEDULED  ended for good
 *     ""                                   an unused entry
 *
 * Processes are stopped with SIGHUP, which tells a worker to finish its running jobs and exit.
 */
#include "worker/supervisor/pool_table.h"

#include <signal.h>

#include "util/rng.h"
#include "util/str.h"

enum {
    RETRY_FIRST_MS = 1000,
    RETRY_MAX_MS = 8000,
    STABLE_MS = 30000, /* a failure after running for so long begins a new backoff */
    EXIT_USAGE = 2
};

void jobq__pool_reset(jobq__pool *pool, int64_t start_at_ms)
{
    if (pool->current)
        pool->current->pool = NULL;
    pool->current = NULL;
    pool->start_at_ms = start_at_ms;
}

static jobq__pool *find_pool(jobq__pool *pools, const char *name)
{
    for (jobq__pool *pool = pools; pool < pools + JOBQ__POOLS_MAX; pool++)
        if (strcmp(pool->name, name) == 0)
            return pool;
    return NULL;
}

void jobq__pool_table_add(jobq__pool *pools, const char *names, int64_t now_ms,
                          bool is_first_startup)
{
    for (size_t n = strcspn(names, " "); n > 0; n = strcspn(names, " ")) {
        jobq__pool added = {.start_at_ms = now_ms,
                            .instance = (uint32_t)jobq__rng_u64(),
                            .in_first_startup = is_first_startup};
        jobq__pool *unused = find_pool(pools, "");

        jobq__format(added.name, sizeof(added.name), "%.*s", (int)n, names);
        if (jobq__pool_is_unnamed(&added))
            jobq__format(added.label, sizeof(added.label), "the worker");
        else
            jobq__format(added.label, sizeof(added.label), "pool \"%s\"", added.name);
        if (unused && !find_pool(pools, added.name))
            *unused = added;
        names += names[n] == ' ' ? n + 1 : n;
    }
}

void jobq__pool_table_retain(jobq__pool *pools, const char *names, jobq__logger *logger)
{
    for (jobq__pool *pool = pools; pool < pools + JOBQ__POOLS_MAX; pool++) {
        if (!pool->name[0] || jobq__str_list_contains(names, pool->name, strlen(pool->name)))
            continue;
        if (!jobq__pool_is_unnamed(pool))
            jobq__logger_note(logger, "stopping %s, which is no longer configured", pool->label);
        if (pool->current)
            jobq__subprocess_signal(&pool->current->subprocess, SIGHUP);
        jobq__pool_reset(pool, JOBQ__NOT_SCHEDULED);
        *pool = (jobq__pool){0};
    }
}

void jobq__pool_table_restart(jobq__pool *pools, int64_t now_ms)
{
    for (jobq__pool *pool = pools; pool < pools + JOBQ__POOLS_MAX; pool++) {
        if (pool->current) {
            if (!pool->current->restarting)
                jobq__subprocess_signal(&pool->current->subprocess, SIGHUP);
            pool->current->restarting = true;
        } else if (pool->start_at_ms != JOBQ__NOT_SCHEDULED) {
            jobq__pool_reset(pool, now_ms);
        }
    }
}

/* ---- after an exit --------------------------------------------------------------------------- */

/* The main rules for the exit of a pool's process are:
 *
 * - A normal exit, or one for a restart request, starts the pool again.
 * - A failure during the command's startup stops all pools.
 * - A later failure starts the pool again after 1, 2, 4 and then 8 seconds. */

/* A command with a single worker ends with that worker, and leaves a restart to the service
 * manager. It cannot while an old process is finishing its jobs, so the pool is then restarted like
 * a named one. */
static bool ends_command(const jobq__exit_context *context, const jobq__pool *pool)
{
    return jobq__pool_is_unnamed(pool) && !context->has_processes;
}

static jobq__exit_decision fail_command(const jobq__exit_context *context, const jobq__pool *pool,
                                        const char *problem, const char *cause, int code)
{
    jobq__logger_error(context->logger, "%s %s: %s; stopping all pools", pool->label, problem,
                       cause);
    return (jobq__exit_decision){.stop_all_pools = true, .exit_code = code};
}

jobq__exit_decision jobq__pool_failed(const jobq__exit_context *context, jobq__pool *pool,
                                      const char *cause, int code)
{
    const int64_t doubled_ms = pool->backoff_ms ? 2 * pool->backoff_ms : RETRY_FIRST_MS;
    const bool is_first_usage_error = code == EXIT_USAGE && context->is_first_process;
    jobq__exit_decision decision = {0};

    /* With --reload, the next edit may fix the failure. The exception is a usage error of the very
     * first process, which probably comes from the command line. */
    if (context->is_reload_mode && !is_first_usage_error) {
        jobq__logger_error(context->logger, "%s: %s; waiting for a file change", pool->label,
                           cause);
        jobq__pool_reset(pool, /* start_at_ms */ JOBQ__AT_NEXT_RESTART);
    } else if (ends_command(context, pool)) {
        decision.exit_code = code;
        jobq__logger_error(context->logger, "%s: %s", pool->label, cause);
    } else if (pool->in_first_startup) {
        decision = fail_command(context, pool, "cannot start", cause, code);
    } else {
        pool->backoff_ms = jobq__min(doubled_ms, RETRY_MAX_MS);
        pool->start_at_ms = context->now_ms + pool->backoff_ms;
        jobq__logger_error(context->logger, "%s: %s; starting it again in %d s", pool->label, cause,
                           (int)(pool->backoff_ms / 1000));
    }
    return decision;
}

/* A restart ends the command in due course, which then reports a failure such as an interrupted
 * job. With --reload, the command goes on. */
static int code_after_restart(const jobq__exit_context *context, const jobq__pool_process *process,
                              int code)
{
    return jobq__pool_process_may_have_worked(process) && !context->is_reload_mode ? code : 0;
}

jobq__exit_decision jobq__pool_exited(const jobq__exit_context *context, jobq__pool *pool,
                                      const jobq__pool_process *process, int code)
{
    const int64_t flags = process->subprocess.flags;
    const bool worker_started = jobq__pool_process_has_loaded(process);
    const bool failed_to_start = !worker_started || (code != 0 && pool->in_first_startup);
    jobq__exit_decision decision = {0};
    char cause[96];

    jobq__format(cause, sizeof(cause), "process %d exited with code %d%s",
                 (int)process->subprocess.pid, code,
                 worker_started ? "" : " before its worker started");
    jobq__pool_reset(pool, /* start_at_ms */ JOBQ__NOT_SCHEDULED);
    if (worker_started && (code == 0 || context->now_ms - process->started_ms >= STABLE_MS))
        pool->backoff_ms = 0;

    if (process->restarting) {
        pool->start_at_ms = context->now_ms;
        decision.exit_code = code_after_restart(context, process, code);
    } else if (flags & JOBQ__REPORT_NO_STORE) {
        /* The store's password may have changed. A new process would inherit the supervisor's old
         * environment, so the service manager must start the whole command again. */
        decision = fail_command(context, pool, "cannot use the store", cause, code);
    } else if (failed_to_start) {
        decision = jobq__pool_failed(context, pool, cause, code ? code : 1);
    } else if (flags & JOBQ__REPORT_FINITE) {
        /* The worker was meant to end, as with --stop-when-empty, so it is not restarted. */
        pool->in_first_startup = false;
        if (code != 0)
            jobq__logger_error(context->logger, "%s: %s", pool->label, cause);
        decision.exit_code = code;
    } else if (code != 0) {
        decision = jobq__pool_failed(context, pool, cause, code);
    } else if (!ends_command(context, pool)) {
        /* A normal exit, as at max_jobs. The pool restarts, but at most once a second. */
        pool->start_at_ms = process->started_ms + RETRY_FIRST_MS;
    }
    return decision;
}
