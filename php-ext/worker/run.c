/* SPDX-License-Identifier: MIT
 *
 * Implements Worker::run() and runNext(). Like fork(), jobq_worker_start() returns in several
 * processes, each with one of these roles:
 *
 *     master  the calling process, after it has supervised its child processes until the end
 *     child   a process that runs jobs and then exits, without returning to the script
 *     inline  the calling process, which runs the jobs itself (processes=0)
 *
 * If a handler calls exit() in an inline worker, that is caught so that the job's outcome can be
 * stored. The worker stops, and continues the exit() afterwards.
 */
#include "run.h"

#include <SAPI.h>
#include <main/php_output.h>

/* Continues an exit() that was caught. Returns -1, because PHP implements it as an exception. */
static int rethrow_exit(int status)
{
    EG(exit_status) = status;
    zend_throw_unwind_exit();
    return -1;
}

/* Runs jobs in the calling process. Returns the exit code, or -1 with an exception pending. */
static int run_inline(php_jobq_worker *worker, bool single_job, int64_t *jobs_out)
{
    php_jobq_end_if_output_was_fatal(worker);
    php_jobq_transactions_begin_run(worker);
    php_jobq_loop_result result = {.exited = php_jobq_fire_child_started(worker)};
    /* The next call of PHP code resets EG(exit_status), the argument of exit(), so it is saved:
     * here for a listener of child.started, and in the loop for a job. */
    worker->exit_status = EG(exit_status);
    if (!result.exited) {
        result = php_jobq_loop(worker);
    }
    *jobs_out = result.jobs;
    const int exit_argument = worker->exit_status;
    if (result.failed) {
        php_jobq_throw_last();
    }

    if (!single_job) {
        zend_object *pending = EG(exception); /* PHP calls no listener while one is pending */
        EG(exception) = NULL;
        php_jobq_fire_child_stopping(worker);
        EG(exception) = pending;
    }

    worker->runs_jobs = false; /* set by php_jobq_transactions_begin_run() */
    int code = jobq_worker_finish(worker->worker);
    php_jobq_end_if_output_was_fatal(worker);
    if (EG(exception) || php_jobq_check(code) == FAILURE) {
        return -1;
    }
    if (result.exited) {
        /* Even after exit(0), the worker has ended early, which must not look like success. */
        return rethrow_exit(exit_argument ? exit_argument : JOBQ_EXIT_INTERRUPTED);
    }
    return code;
}

bool php_jobq_check_can_run(void)
{
    if (strcmp(sapi_module.name, "cli") != 0 && strcmp(sapi_module.name, "phpdbg") != 0) {
        php_jobq_throw_coded(
            php_jobq_ce_queue_exception, jobq_error_name(JOBQ_EUNSUPPORTED),
            "a worker can only run from the command line, not under the SAPI \"%s\"",
            sapi_module.name);
        return false;
    }
    if (JQG(worker_running)) {
        php_jobq_throw_logic("a worker is already running in this process");
        return false;
    }

    /* A handler could suspend the worker's loop, and a child would then run the caller's code. */
    if (EG(active_fiber)) {
        php_jobq_throw_logic("a worker cannot run inside a Fiber; start it from the main program, "
                             "outside the event loop (handlers may use fibers)");
        return false;
    }
    return true;
}

static void flush_output(void)
{
    if (php_output_get_level() > 0) {
        php_output_flush_all();
    }
    sapi_flush();
}

/* Continues in the role that jobq_worker_start() has returned, which is negative after an error.
 * Returns the exit code, or -1 with an exception pending. */
static int run_role(php_jobq_worker *worker, int role, int master_code)
{
    int64_t jobs = 0;
    switch (role) {
    case JOBQ_ROLE_CHILD:
        php_jobq_child_main(worker);
        return 0; /* not reached */
    case JOBQ_ROLE_INLINE:
        return run_inline(worker, /* single_job */ false, &jobs);
    case JOBQ_ROLE_MASTER:
        php_jobq_end_if_output_was_fatal(worker);
        return master_code;
    default:
        php_jobq_throw_last();
        return -1;
    }
}

/* Runs the worker between the events worker.starting and worker.stopping. Returns the exit code, or
 * -1 with an exception pending. */
static int start_and_run(php_jobq_worker *worker, const char *const *queues, size_t count,
                         const jobq_conf *overrides)
{
    const int saved_status = EG(exit_status); /* calls of the application's code overwrite it */
    int master_code = 0;
    JQG(worker_running) = true;
    worker->started_listeners = 0;

    const bool listener_exited = php_jobq_fire_worker_starting(worker);
    if (listener_exited) {
        JQG(worker_running) = false;
        return rethrow_exit(EG(exit_status));
    }

    /* Children must not inherit connections, including those of unreachable objects. */
    gc_collect_cycles();
    php_jobq_queues_disconnect();
    jobq_mask_process_title();
    php_jobq_signals_keep_nohup();

    int role = jobq_worker_start(worker->worker, queues, count, overrides, &master_code);
    const int code = run_role(worker, role, master_code);
    JQG(worker_running) = false;
    if (role >= 0 && !EG(exception)) {
        php_jobq_fire_worker_stopping(worker, code);
        EG(exit_status) = saved_status;
    }
    return code;
}

int php_jobq_run_worker(php_jobq_worker *worker, const char *const *queues, size_t count,
                        const jobq_conf *overrides, zval *output)
{
    if (!php_jobq_check_can_run()) {
        return -1;
    }
    flush_output();
    zval *chosen_output = Z_ISUNDEF_P(output) ? &worker->output : output;
    if (EG(exception) || php_jobq_output_apply(worker, chosen_output) == FAILURE) {
        return -1;
    }
    const bool saved_ignore_abort = PG(ignore_user_abort);
    PG(ignore_user_abort) = true; /* or PHP aborts a handler whose output pipe is closed */
    int code = start_and_run(worker, queues, count, overrides);
    PG(ignore_user_abort) = saved_ignore_abort;
    php_jobq_output_release(worker);
    return code;
}

int php_jobq_run(php_jobq_worker *worker, const char *const *queues, size_t count,
                 const jobq_conf *overrides, zval *output)
{
    return count == 0 && !Z_ISUNDEF(worker->pools)
               ? php_jobq_pools_run(worker, overrides, output)
               : php_jobq_run_worker(worker, queues, count, overrides, output);
}

int php_jobq_run_next(php_jobq_worker *worker, const char *const *queues, size_t count)
{
    int64_t jobs = 0;
    int saved_status = EG(exit_status);
    if (!php_jobq_check_can_run()) {
        return -1;
    }
    if (jobq_worker_start_one(worker->worker, queues, count) < 0) {
        php_jobq_throw_last();
        return -1;
    }

    JQG(worker_running) = true;
    const bool saved_ignore_abort = PG(ignore_user_abort);
    PG(ignore_user_abort) = true; /* or PHP aborts a handler whose output pipe is closed */
    int code = run_inline(worker, /* single_job */ true, &jobs);
    PG(ignore_user_abort) = saved_ignore_abort;
    JQG(worker_running) = false;
    if (code < 0) {
        return -1;
    }
    EG(exit_status) = saved_status;
    return jobs > 0;
}
