/* SPDX-License-Identifier: MIT
 *
 * Convenience functions on top of jobq_worker_start, _next and _finish: the complete loop for C
 * handlers, and the start of a single job in the calling process (run_next in the bindings).
 *
 * In a pool, jobq_worker_start returns in each forked child, which then runs the loop. In the
 * master (the parent), it returns only after the pool has exited. To settle a job is to report its
 * outcome.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "util/error.h"
#include "util/platform.h"
#include "worker/common/signals.h"
#include "worker/inline/inline.h"
#include "worker/worker.h"

/* run_next is one call in the application's own loop. By default it therefore returns an error
 * after this many consecutive store failures, instead of waiting until the store is back. */
enum { RUN_NEXT_MAX_FAILURES = 5 };

/* State for the exit handler, in case a job calls exit(). */
static struct {
    jobq_worker *worker;
    jobq_job *job;                /* NULL between jobs */
    bool registered;              /* settle_on_exit is an exit handler of this process */
    bool skip_inherited_handlers; /* set by run_exit_handlers for a normal exit of a child */
} current;

/* Records the outcome of a job whose handler called exit(). This runs before the exit handlers
 * inherited from the master (the parent process), and ends a child without running them. In a
 * process forked by the handler, settling fails and the exit continues normally. */
static void settle_on_exit(int status)
{
    jobq_job *job = current.job;
    char text[64];
    const bool known = status != JOBQ__EXIT_STATUS_UNKNOWN;
    int n = known ? snprintf(text, sizeof(text), "the handler called exit(%d)", status)
                  : snprintf(text, sizeof(text), "the handler called exit()");

    if (current.skip_inherited_handlers)
        jobq_worker_finish(current.worker); /* does not return */
    if (!job || job->settled)
        return;
    current.job = NULL;
    jobq_job_set_error(job, "exit", strlen("exit"), text, (size_t)n, NULL, 0, NULL, 0);
    jobq_worker_retire(current.worker, NULL, 0);
    if (jobq_job_settle(job, jobq_job_resolve_outcome(job, JOBQ_OUTCOME_EXITED),
                        /* delay_ms */ -1) < 0)
        return;
    jobq_worker_finish(current.worker);
    /* Only a worker without children gets here, because jobq_worker_finish does not return in a
     * child. Replace the handler's exit status if it is 0 or unknown, because a service manager
     * would take 0 for an orderly stop. */
    if (status == 0 || !known) {
        fflush(NULL);
        _exit(JOBQ_EXIT_INTERRUPTED);
    }
}

static void register_exit_handler(jobq_worker *worker)
{
    current.worker = worker;
    current.job = NULL;
    /* A child always registers it, so that it runs before every inherited exit handler. */
    if (!current.registered || worker->role == JOBQ_ROLE_CHILD)
        current.registered = jobq__os_on_exit(settle_on_exit);
}

/* Sets the job's error from `rc`, with the library's last message if that has the same code. */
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

static bool has_error_class(void *job, const char *name)
{
    return jobq__slice_equal(((const jobq_job *)job)->job_error.class_name, jobq__slice_text(name));
}

static void run_job(jobq_job *job, jobq_handler handler, void *user_data)
{
    jobq_outcome outcome;

    jobq__error_clear();
    current.job = job;
    /* If the handler was interrupted, its outcome may become TIMED_OUT or STOPPED here. */
    outcome = jobq_job_resolve_outcome(job, outcome_of_return(job, handler(job, user_data)));
    current.job = NULL;
    if (!jobq__worker_is_forked(current.worker) && current.worker->role == JOBQ_ROLE_CHILD) {
        jobq__signals_reset_timers_and_mask();
        jobq__signals_reset_handlers(/* all */ false);
    }
    flush_output();
    if (job->settled)
        return;
    if (outcome == JOBQ_OUTCOME_FAILED &&
        !jobq_worker_may_retry(current.worker, job, has_error_class, job, /* requested */ false))
        outcome = JOBQ_OUTCOME_NOT_RETRYABLE;
    /* A released job is available again at once. Otherwise, -1 leaves the delay to the backoff. */
    jobq_job_settle(job, outcome, outcome == JOBQ_OUTCOME_RELEASED ? 0 : -1);
}

/* Runs the exit handlers that a child's jobs registered. exit() calls the newest first, so
 * settle_on_exit ends a forked child before the handlers inherited from the master are reached.
 * After an interrupted job no exit handlers run, because they could commit its SQLite transaction.
 */
static void run_exit_handlers(jobq_worker *worker)
{
    if (worker->role != JOBQ_ROLE_CHILD || jobq__worker_is_forked(worker) || !current.registered)
        return;
    if (jobq_worker_begin_exit(worker))
        return; /* a transaction may be open */
    /* Without preload, the child was started by exec and has inherited no exit handlers. */
    current.skip_inherited_handlers = worker->run_conf->s.preload;
    exit(0);
}

int jobq_worker_run(jobq_worker *worker, const char *const *queues, size_t count,
                    jobq_handler handler, void *user_data)
{
    int code = 0, rc = jobq_worker_start(worker, queues, count, NULL, &code);
    jobq_event *event;
    jobq_job *job;

    if (rc < 0 || rc == JOBQ_ROLE_MASTER)
        return rc < 0 ? rc : code;
    register_exit_handler(worker);
    while ((rc = jobq_worker_next(worker, &job, &event)) > 0)
        if (rc == JOBQ_STEP_JOB)
            run_job(job, handler, user_data);
    run_exit_handlers(worker);
    code = jobq_worker_finish(worker);
    return rc < 0 && code == 0 ? 1 : code;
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
