/* SPDX-License-Identifier: MIT
 *
 * The main rules for the exit of a pool's process are:
 *
 * - A normal exit, or one for a restart request, starts the pool again.
 * - A failure during the command's startup stops all pools.
 * - A later failure starts the pool again after 1, 2, 4 and then 8 seconds.
 */
#include "worker/pools/exit_policy.h"

#include "util/str.h"

enum {
    RETRY_FIRST_MS = 1000,
    RETRY_MAX_MS = 8000,
    STABLE_MS = 30000, /* a failure after running for so long begins a new backoff */
    EXIT_USAGE = 2
};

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
