/* SPDX-License-Identifier: MIT
 *
 * The life of a child process.
 */
#include "run.h"

#include <unistd.h>

static void run_child(php_jobq_worker *worker)
{
    /* A forked child has inherited the master's objects, whose destructors must not run here. A
     * spawned child (preload=false) has run the script again, and inherits nothing. */
    if (!jobq_worker_is_spawned()) {
        php_jobq_process_disown_inherited();
    }
    php_jobq_transactions_begin_run(worker);
    if (php_jobq_fire_child_started(worker)) {
        jobq_worker_retire(worker->worker, ZEND_STRL("a listener of child.started called exit()"));
    }
    php_jobq_loop(worker);
    /* If a job was cut short, this closes the network connections, so that a shutdown function
     * cannot commit that job's transaction. */
    const bool interrupted = jobq_worker_begin_exit(worker->worker);
    php_jobq_fire_child_stopping(worker);
    php_jobq_process_shut_down(interrupted);
}

/* An atexit() handler that reports the running job as crashed. PHP's exit() never gets here. The C
 * function is called only by an extension, or by PHP when the system is out of memory. */
static void handle_native_exit(void)
{
    const php_jobq_attempt *attempt = JQG(attempt);
    if (attempt && !attempt->settled) {
        jobq_worker_fatal(attempt->worker->worker,
                          ZEND_STRL("PHP or an extension ended the process with exit(); "
                                    "the system may be out of memory"));
        _exit(EXIT_FAILURE);
    }
}

/* Never returns to the script. A child must not run PHP's normal shutdown, which would release the
 * master's resources. So this also catches fatal errors outside user code, such as running out of
 * memory while building an event. */
ZEND_COLD void php_jobq_child_main(php_jobq_worker *worker)
{
    zend_execute_data *frame = EG(current_execute_data);
    worker->child = true;
    /* This handler runs before those inherited from the master. */
    atexit(handle_native_exit);
    php_jobq_end_output(); /* closes the script's ob_start() buffers */
    zend_try
    {
        run_child(worker);
    }
    zend_catch
    {
        EG(current_execute_data) = frame;
        php_jobq_exit_after_fatal(worker);
    }
    zend_end_try();
    php_jobq_end_output();
    jobq_worker_finish(worker->worker);
    php_jobq_exit_process(0); /* not reached: finish does not return in a child */
}

ZEND_COLD void php_jobq_exit_after_fatal(php_jobq_worker *worker)
{
    char message[4096];
    size_t n = php_jobq_last_error(message, sizeof(message));
    worker->output_muted = true; /* the application's log callable can no longer be called */
    jobq_worker_fatal(worker->worker, message, n);
    JQG(attempt) = NULL;
    if (!worker->child) {
        zend_bailout();
    }
#ifdef ZEND_HAS_OOM
    /* After exhausting its memory limit, PHP calls no function until this state is reset. */
    EG(delayed_oom).state = ZEND_OOM_STATE_NONE;
#endif
    php_jobq_process_shut_down_after_fatal();
    php_jobq_exit_process(PHP_JOBQ_FATAL_EXIT_STATUS);
}
