/* SPDX-License-Identifier: MIT
 *
 * Convenience functions on top of jobq_worker_start, _next and _finish: the complete loop for C
 * handlers, and the start of a single job in the calling process (run_next in the bindings).
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config/settings.h"
#include "util/error.h"
#include "util/os/platform.h"
#include "worker/inline/inline.h"
#include "worker/prepare.h"
#include "worker/process/signals.h"

/* run_next is one call in the application's own loop. By default it therefore returns an error
 * after this many consecutive store failures, instead of waiting until the store is back. */
enum { RUN_NEXT_MAX_FAILURES = 5 };
enum { DEFAULT_DELAY = -1 }; /* for jobq_job_settle: the job's backoff decides */

/* State for the exit handler, in case a job calls exit(). */
static struct {
    jobq_worker *worker;
    jobq_job *job; /* NULL between jobs */
    bool has_exit_handler;
    bool is_orderly_child_exit; /* a forked child has left its loop and is calling exit() */
} current;

/* C has no exceptions, so the job with its recorded error takes the place of one. */
static bool has_error_class(void *job, const char *name)
{
    return jobq__slice_equal(((const jobq_job *)job)->job_error.class_name, jobq__slice_text(name));
}

/* The signal may have aborted a system call of a handler that never asked for the reason. */
static void note_interruption(jobq_job *job)
{
    job->was_interrupted = jobq__job_peek_interrupt(job) != JOBQ_INTERRUPT_NONE;
}

/* Reports the outcome that a C handler has returned as a binding would report its equivalent, and
 * settles the job. */
static int end_attempt(jobq_job *job, jobq_outcome outcome)
{
    jobq_exception exception = {.is_instance = has_error_class, .object = job};
    jobq_decision decision;

    if (outcome == JOBQ_OUTCOME_NOT_RETRYABLE)
        exception.traits = JOBQ_EXCEPTION_NOT_RETRYABLE;
    else if (outcome == JOBQ_OUTCOME_EXITED)
        exception.traits = JOBQ_EXCEPTION_EXIT;
    else if (outcome == JOBQ_OUTCOME_FAILED)
        exception.traits = job->was_interrupted ? JOBQ_EXCEPTION_TIMEOUT | JOBQ_EXCEPTION_STOP : 0;
    else if (outcome == JOBQ_OUTCOME_FAILED_BY_HANDLER)
        jobq_attempt_fail(job, NULL, /* undo */ true);
    else if (outcome != JOBQ_OUTCOME_DONE)
        return jobq_job_settle(job, outcome, outcome == JOBQ_OUTCOME_RELEASED ? 0 : DEFAULT_DELAY);
    jobq_attempt_decide(job, outcome == JOBQ_OUTCOME_DONE ? NULL : &exception, &decision);
    return jobq_job_settle(job, decision.outcome, decision.delay_ms);
}

static void set_exit_error(jobq_job *job, int status)
{
    char text[64];
    const int n = status == JOBQ__EXIT_STATUS_UNKNOWN
                      ? snprintf(text, sizeof(text), "the handler called exit()")
                      : snprintf(text, sizeof(text), "the handler called exit(%d)", status);

    jobq_job_set_error(job, "exit", strlen("exit"), text, (size_t)n, NULL, 0, NULL, 0);
}

/* If the handler has forked, and the exit is that of the new process, settling fails and the exit
 * continues normally. */
static void settle_exited_job(jobq_job *job, int status)
{
    set_exit_error(job, status);
    note_interruption(job);
    jobq_worker_retire(current.worker, NULL, 0);
    if (end_attempt(job, JOBQ_OUTCOME_EXITED) < 0)
        return;
    jobq_worker_finish(current.worker);
    /* Only a worker without children gets here, because jobq_worker_finish does not return in a
     * child. Replace the handler's exit status if it is 0 or unknown, because a service manager
     * would take 0 for an orderly stop. */
    if (status == 0 || status == JOBQ__EXIT_STATUS_UNKNOWN) {
        fflush(NULL);
        _exit(JOBQ_EXIT_INTERRUPTED);
    }
}

/* The worker's exit handler. exit() calls the newest exit handlers first, so in a child the order
 * is: those that jobs have registered, this one, and those inherited from the master. The inherited
 * ones would clean up the master's resources, so this one ends the child before they run. */
static void on_process_exit(int status)
{
    jobq_job *job = current.job;

    if (current.is_orderly_child_exit)
        jobq_worker_finish(current.worker); /* does not return */
    if (job && !job->settled) {
        current.job = NULL;
        settle_exited_job(job, status);
    }
}

static void register_exit_handler(jobq_worker *worker)
{
    current.worker = worker;
    current.job = NULL;
    /* A child registers again, because an inherited registration may not be the newest. */
    if (!current.has_exit_handler || worker->role == JOBQ_ROLE_CHILD)
        current.has_exit_handler = jobq__os_on_exit(on_process_exit);
}

static jobq_outcome fail_with_error_code(jobq_job *job, int rc)
{
    struct jobq_error err;
    const char *name = jobq_error_name(rc);

    jobq__error_save(&err);
    if (err.code != rc)
        snprintf(err.message, sizeof(err.message), "the handler returned %d (%s)", rc, name);
    jobq_job_set_error(job, name, strlen(name), err.message, strlen(err.message), NULL, 0, NULL, 0);
    return JOBQ_OUTCOME_FAILED;
}

/* A C handler returns either a jobq_outcome or a negative error code. */
static jobq_outcome outcome_of_return(jobq_job *job, int rc)
{
    if (rc >= 0 && rc < JOBQ_OUTCOMES)
        return (jobq_outcome)rc;
    if (rc < 0)
        return fail_with_error_code(job, rc);
    jobq__error_set(JOBQ_EINVAL, "the handler returned %d, which is not a jobq_outcome", rc);
    return fail_with_error_code(job, JOBQ_EINVAL);
}

/* Flushes the job's output, so that it precedes the log line and survives a later kill. A process
 * forked by the handler skips this, because it has a copy of the same buffer. */
static void flush_output(void)
{
    if (!jobq__worker_is_forked(current.worker))
        fflush(stdout);
}

static bool is_pool_child(const jobq_worker *worker)
{
    return worker->role == JOBQ_ROLE_CHILD && !jobq__worker_is_forked(worker);
}

static void run_job(jobq_job *job, jobq_handler handler, void *user_data)
{
    jobq_outcome outcome;

    jobq__error_clear();
    current.job = job;
    outcome = outcome_of_return(job, handler(job, user_data));
    note_interruption(job);
    current.job = NULL;
    if (is_pool_child(current.worker)) {
        jobq__signals_reset_timers_and_mask();
        jobq__signals_reset_handlers(/* all */ false);
    }
    flush_output();
    if (!job->settled)
        end_attempt(job, outcome);
}

/* Ends a child with exit(), so that the exit handlers that its jobs have registered run. It returns
 * instead if a job may have left a transaction open, for example at a timeout, because an exit
 * handler could commit that partial work. */
static void exit_child_if_safe(jobq_worker *worker)
{
    const bool may_be_in_transaction = jobq_worker_begin_exit(worker);

    if (may_be_in_transaction)
        return;
    /* With preload, the child was forked, and on_process_exit must end it. Otherwise it was started
     * by exec and has inherited no exit handlers, so exit() can run to its end. */
    current.is_orderly_child_exit = worker->run_conf->s.preload;
    exit(0);
}

int jobq_worker_run(jobq_worker *worker, const char *const *queues, size_t count,
                    jobq_handler handler, void *user_data)
{
    int exit_code = 0, next;
    const int role = jobq_worker_start(worker, queues, count, NULL, &exit_code);
    jobq_event *event; /* ignored: this loop calls no listeners */
    jobq_job *job;

    if (role < 0)
        return role;
    if (role == JOBQ_ROLE_MASTER)
        return exit_code;

    register_exit_handler(worker);
    do {
        next = jobq_worker_next(worker, &job, &event);
        if (next == JOBQ_STEP_JOB)
            run_job(job, handler, user_data);
    } while (next > 0);

    if (is_pool_child(worker) && current.has_exit_handler)
        exit_child_if_safe(worker);
    exit_code = jobq_worker_finish(worker);
    return next < 0 && exit_code == 0 ? EXIT_FAILURE : exit_code;
}

int jobq_worker_start_one(jobq_worker *worker, const char *const *queues, size_t count)
{
    int rc;

    jobq__error_clear();
    rc = jobq__worker_prepare(worker, queues, count, NULL, /* single_job */ true);
    if (rc < 0)
        return rc;
    worker->run_conf->s.processes = 0;
    worker->run_conf->s.once = true;
    if (!jobq__conf_is_set(worker->run_conf, max_reserve_failures))
        worker->run_conf->s.max_reserve_failures = RUN_NEXT_MAX_FAILURES;
    rc = jobq__signals_install(/* pool */ false);
    if (rc < 0)
        return rc;
    rc = jobq__inline_begin(worker, /* single_job */ true);
    if (rc < 0)
        jobq__signals_restore();
    return rc;
}
