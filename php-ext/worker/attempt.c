/* SPDX-License-Identifier: MIT
 *
 * Runs one attempt of a job. Start reading at php_jobq_attempt_run(), whose stages are:
 *
 *     decode -> find handler -> job.processing -> build handler -> middleware, handler
 *            -> outcome event -> cleanups -> destructors -> settle
 *
 * Each stage that can run user code is a protected call, which catches exit() and fatal errors
 * (callback.c). php_jobq_attempt_apply_status() turns the result of such a call into the job's
 * outcome. Cleanups are the callbacks of Job::defer(). To settle the job is to report its outcome
 * to the store. Open transactions are rolled back after the handler and after each later stage.
 *
 * The outcome starts as DONE. These change it, and each overrides those above it:
 *
 *  1. an exception or exit() in the handler;
 *  2. a timeout or stop request, unless the handler has thrown an error that is not retryable;
 *  3. a call of release(), fail() or delete();
 *  4. a suspension, by which Job::sleep() or another step ends the handler to continue later.
 *
 * A transaction that was left open, or a cleanup that throws, can still fail the job afterwards.
 *
 * attempt->job is the C library's job, and attempt->object is the PHP Job object that the handler
 * receives. release(), fail() and delete() only note their "explicit" outcome in that object, from
 * which apply_explicit_outcome() copies it.
 */
#include "php_jobqueue.h"

#include <main/php_output.h>

enum { MAX_PREVIOUS_EXCEPTIONS = 16 };
#define MAX_DELAY_SECONDS 1e12 /* keeps the milliseconds within an int64_t */

/* ---- outcome --------------------------------------------------------------------------------- */

static void set_outcome(php_jobq_attempt *attempt, jobq_outcome outcome, int64_t delay_ms)
{
    attempt->outcome = outcome;
    attempt->delay_ms = delay_ms;
}

static bool is_instance(void *thrown, const char *name)
{
    zend_string *key = zend_string_init(name, strlen(name), 0);
    zend_class_entry *ce = zend_lookup_class_ex(key, NULL, ZEND_FETCH_CLASS_NO_AUTOLOAD);
    zend_string_release(key);
    return ce && instanceof_function(thrown, ce);
}

/* Returns whether the exception's class implements NotRetryable, or the options `dontRetry` and
 * `retryOn` exclude it. RetryAfter need not be listed in `retryOn`. `attempt` is NULL outside a
 * worker. */
bool php_jobq_is_not_retryable(const php_jobq_attempt *attempt, zend_class_entry *thrown)
{
    if (instanceof_function(thrown, php_jobq_ce_not_retryable)) {
        return true;
    }
    if (!attempt) {
        return false;
    }
    const bool is_retry_after = instanceof_function(thrown, php_jobq_ce_retry_after);
    return !jobq_worker_may_retry(attempt->worker->worker, attempt->job, is_instance, thrown,
                                  is_retry_after);
}

/* Returns whether the exception or one of its previous exceptions has the class `ce`. The
 * application may have wrapped the original. */
static bool is_caused_by(zend_object *exception, const zend_class_entry *ce)
{
    for (int i = 0; exception && i < MAX_PREVIOUS_EXCEPTIONS; i++) {
        if (exception->ce == ce) {
            return true;
        }
        exception = php_jobq_exception_previous(exception);
    }
    return false;
}

/* Returns the delay of a RetryAfter. For an invalid one, PHP_JOBQ_NO_DELAY selects the usual
 * backoff. */
static int64_t retry_delay_ms(zend_object *exception)
{
    zval rv;
    zval *seconds = zend_read_property(php_jobq_ce_retry_after, exception, ZEND_STRL("seconds"),
                                       /* silent */ true, &rv);
    double value = zval_get_double(seconds);
    return value >= 0 && value < MAX_DELAY_SECONDS ? (int64_t)(value * 1000.0 + 0.5)
                                                   : PHP_JOBQ_NO_DELAY;
}

static void set_outcome_for_exception(php_jobq_attempt *attempt, zend_object *exception)
{
    if (attempt->payload_mismatch) { /* the payload does not fit the job class's constructor */
        set_outcome(attempt, JOBQ_OUTCOME_UNDECODABLE, PHP_JOBQ_NO_DELAY);
    } else if (attempt->interrupt == JOBQ_INTERRUPT_TIMEOUT &&
               is_caused_by(exception, php_jobq_ce_job_timeout)) {
        set_outcome(attempt, JOBQ_OUTCOME_TIMED_OUT, PHP_JOBQ_NO_DELAY);
    } else if (attempt->interrupt == JOBQ_INTERRUPT_STOP && exception->ce == php_jobq_ce_job_stop) {
        set_outcome(attempt, JOBQ_OUTCOME_STOPPED, PHP_JOBQ_NO_DELAY);
    } else if (php_jobq_is_not_retryable(attempt, exception->ce)) {
        set_outcome(attempt, JOBQ_OUTCOME_NOT_RETRYABLE, PHP_JOBQ_NO_DELAY);
    } else if (instanceof_function(exception->ce, php_jobq_ce_retry_after)) {
        set_outcome(attempt, JOBQ_OUTCOME_FAILED, retry_delay_ms(exception));
    } else {
        set_outcome(attempt, JOBQ_OUTCOME_FAILED, PHP_JOBQ_NO_DELAY);
    }
}

/* Returns the handler's Job object, or NULL before it is created. A failure hook, the attempt that
 * runs a dead job's `failed` callback, has no such object. */
static php_jobq_job *job_object(php_jobq_attempt *attempt)
{
    return Z_TYPE(attempt->object) == IS_OBJECT ? php_jobq_job_from(Z_OBJ(attempt->object)) : NULL;
}

/* If the handler has called release(), fail() or delete(), adopts that outcome and returns true. */
static bool apply_explicit_outcome(php_jobq_attempt *attempt)
{
    php_jobq_job *object = job_object(attempt);
    if (!object || !object->is_outcome_set) {
        return false;
    }
    set_outcome(attempt, object->outcome, object->delay_ms);
    attempt->has_explicit_outcome = true;
    return true;
}

/* Catches the pending exception and sets the outcome for it. If the job already has an outcome, the
 * exception is logged instead. */
static void handle_exception(php_jobq_attempt *attempt)
{
    if (jobq_job_is_suspended(attempt->job)) {
        php_jobq_catch_and_log("a handler whose job was already suspended");
        return;
    }
    ZVAL_OBJ_COPY(&attempt->exception, EG(exception));
    if (apply_explicit_outcome(attempt)) {
        php_jobq_catch_and_log("a handler that had already set the job's outcome");
        return;
    }
    php_jobq_set_job_exception(attempt->job, EG(exception));
    if (instanceof_function(EG(exception)->ce, php_jobq_ce_step_exception)) {
        /* A Job::step() has failed for good. Giving up makes the job reverse its earlier steps with
         * their `undo` callbacks, for example to refund a payment. */
        php_jobq_give_up(attempt->job, JOBQ_OUTCOME_NOT_RETRYABLE);
    }
    set_outcome_for_exception(attempt, EG(exception));
    zend_clear_exception();
}

/* The process must not run another job after user code has called exit(). Retiring it asks the
 * worker to replace the process. */
static void retire_after_exit(php_jobq_attempt *attempt, const char *reason)
{
    attempt->exited = true;
    attempt->worker->exit_status = EG(exit_status);
    jobq_worker_retire(attempt->worker->worker, reason, strlen(reason));
}

static void handle_exit(php_jobq_attempt *attempt)
{
    char message[64];
    int n = snprintf(message, sizeof(message), "the handler called exit(%d)", EG(exit_status));
    retire_after_exit(attempt, message);
    if (!apply_explicit_outcome(attempt)) {
        php_jobq_set_job_error(attempt->job, NULL, message, (size_t)n);
        set_outcome(attempt, JOBQ_OUTCOME_EXITED, PHP_JOBQ_NO_DELAY);
    }
}

/* Sets the outcome if user code has thrown or called exit(). Returns true if it has returned
 * normally. */
bool php_jobq_attempt_apply_status(php_jobq_attempt *attempt, php_jobq_call_status call_status)
{
    if (call_status == PHP_JOBQ_THREW) {
        handle_exception(attempt);
    } else if (call_status == PHP_JOBQ_EXITED) {
        handle_exit(attempt);
    }
    return call_status == PHP_JOBQ_RETURNED;
}

/* Applies a suspension or an interruption. A handler that has caught JobTimeout or JobStop has not
 * finished its work, so the job still counts as timed out or stopped. */
void php_jobq_attempt_override_outcome(php_jobq_attempt *attempt)
{
    if (jobq_job_is_suspended(attempt->job)) {
        set_outcome(attempt, JOBQ_OUTCOME_SUSPENDED, PHP_JOBQ_NO_DELAY);
    } else if (attempt->interrupt != JOBQ_INTERRUPT_NONE && !attempt->has_explicit_outcome) {
        attempt->outcome = jobq_job_resolve_outcome(attempt->job, attempt->outcome);
    }
}

/* Makes a protected call of `body`. Returns false, with the outcome set, if it throws or exits. */
bool php_jobq_attempt_call(php_jobq_attempt *attempt, void (*body)(void *argument), void *argument)
{
    return php_jobq_attempt_apply_status(attempt,
                                         php_jobq_worker_call(attempt->worker, body, argument));
}

/* Fails a job whose handler has succeeded but has not committed its transaction. There is no retry,
 * which would repeat whatever the handler did commit. `connection` names the database connection
 * for the error message, and is freed here. */
static void fail_as_uncommitted(php_jobq_attempt *attempt, zend_string *connection)
{
    zval exception;
    object_init_ex(&exception, php_jobq_ce_uncommitted);
    php_jobq_uncommitted_init(Z_OBJ(exception), connection);
    zend_string_release(connection);
    php_jobq_set_job_exception(attempt->job, Z_OBJ(exception));
    set_outcome(attempt, JOBQ_OUTCOME_NOT_RETRYABLE, PHP_JOBQ_NO_DELAY);
    attempt->has_explicit_outcome = false; /* this failure overrides even delete() */
    if (Z_ISUNDEF(attempt->exception)) {
        ZVAL_COPY(&attempt->exception, &exception);
    }
    zval_ptr_dtor(&exception);
}

/* Rolls back the transactions that user code has left open. A job whose writes are lost in this way
 * must not count as done. With any other outcome, the rollback is only logged. */
static void roll_back_open_transactions(php_jobq_attempt *attempt)
{
    zend_string *connection =
        php_jobq_transactions_roll_back(attempt->worker, /* after_job */ true);
    if (!connection) { /* no explicit transaction was open */
        return;
    }

    const bool is_failure_hook = jobq_worker_dead_job(attempt->worker->worker) != NULL;
    if (is_failure_hook) {
        php_jobq_transactions_log_rollback(connection, "failure hook", jobq_job_id(attempt->job));
    } else if (attempt->outcome == JOBQ_OUTCOME_DONE) {
        fail_as_uncommitted(attempt, connection);
    } else {
        php_jobq_transactions_log_rollback(connection, "job", jobq_job_id(attempt->job));
    }
}

/* ---- stages ---------------------------------------------------------------------------------- */

static void call_decoder(void *argument)
{
    php_jobq_attempt *attempt = argument;
    const bool as_objects = jobq_worker_maps_as_objects(attempt->worker->worker, attempt->job);
    attempt->decode_rc = php_jobq_decode_payload(attempt->job, as_objects, &attempt->payload);
}

/* Decodes the payload, or sets the outcome and returns false. Decoding is protected because a large
 * payload can exhaust the memory, which counts as a crash. */
static bool decode(php_jobq_attempt *attempt)
{
    if (!php_jobq_attempt_call(attempt, call_decoder, attempt)) {
        return false;
    }
    if (attempt->decode_rc >= 0) {
        return true;
    }
    php_jobq_set_job_payload_error(attempt->job);
    set_outcome(attempt,
                attempt->decode_rc == JOBQ_ENOMEM ? JOBQ_OUTCOME_FAILED : JOBQ_OUTCOME_UNDECODABLE,
                PHP_JOBQ_NO_DELAY);
    return false;
}

/* Finds the handler and pings the application's database connections. Sets the outcome and returns
 * false if the handler cannot run. An UNSTARTED job is delivered again without using a try. */
bool php_jobq_attempt_prepare(php_jobq_attempt *attempt)
{
    if (!php_jobq_attempt_call(attempt, php_jobq_handler_find, attempt) || !attempt->has_handler) {
        return false;
    }
    if (!php_jobq_connections_ping(attempt->worker)) {
        set_outcome(attempt, JOBQ_OUTCOME_UNSTARTED, PHP_JOBQ_NO_DELAY);
        return false;
    }
    return true;
}

static php_jobq_call_status fire_event(php_jobq_attempt *attempt, const char *name, zval *data)
{
    size_t n;
    const char *queue = jobq_job_queue(attempt->job, &n);
    return php_jobq_fire(attempt->worker, name, &attempt->object, queue, n, data);
}

/* Builds the handler and runs it through the middleware. This is the body of a protected call. */
static void call_handler(void *argument)
{
    php_jobq_attempt *attempt = argument;
    if (php_jobq_handler_build(attempt) == SUCCESS) {
        /* Job::sleep() and other steps that wait end the handler by unwinding PHP's stack. The
         * unwinding stops at a "boundary" such as this one (steps/suspend.c). */
        job_object(attempt)->boundaries++;
        php_jobq_handler_run(attempt);
        php_jobq_job_leave_boundary(job_object(attempt));
    }

    /* After a job has failed, its handler is called again to run the `undo` callbacks of its steps.
     * Such a run must not count as a success, so it ends with JobUndone or UndoFailed. */
    const bool has_other_outcome = EG(exception) || job_object(attempt)->is_outcome_set ||
                                   attempt->interrupt != JOBQ_INTERRUPT_NONE;
    if (!has_other_outcome) {
        php_jobq_throw_if_undos_ended(attempt->job);
    }
}

/* Creates the Job object and fires job.processing. Then calls the handler, unless a listener has
 * ended the attempt or a timeout or stop request has already arrived. */
static void announce_and_call_handler(php_jobq_attempt *attempt)
{
    php_jobq_job_make(&attempt->object, attempt->job, PHP_JOBQ_HANDLER, &attempt->payload);
    Z_TRY_ADDREF(attempt->payload); /* one for the object, one for the call */
    if (!php_jobq_attempt_apply_status(attempt, fire_event(attempt, "job.processing", NULL))) {
        return;
    }
    if (attempt->interrupt == JOBQ_INTERRUPT_NONE &&
        php_jobq_attempt_call(attempt, call_handler, attempt)) {
        apply_explicit_outcome(attempt);
    }
}

/* Makes a later release(), fail() or delete() from a listener, cleanup or destructor throw, instead
 * of being silently ignored. */
static void forbid_explicit_outcome(php_jobq_attempt *attempt)
{
    php_jobq_job *object = job_object(attempt);
    if (object) {
        object->is_outcome_set = true;
        object->outcome = attempt->outcome;
    }
}

/* Returns NULL if the outcome has no event. */
static const char *outcome_event_name(const php_jobq_attempt *attempt)
{
    if (attempt->outcome == JOBQ_OUTCOME_SUSPENDED) {
        return "job.suspended";
    }
    if (Z_TYPE(attempt->exception) == IS_OBJECT && !attempt->has_explicit_outcome) {
        return "job.exception";
    }
    if (attempt->outcome == JOBQ_OUTCOME_RELEASED) {
        return "job.released";
    }
    return attempt->outcome == JOBQ_OUTCOME_DONE ? "job.processed" : NULL;
}

static void fire_outcome_event(php_jobq_attempt *attempt)
{
    zval data;
    const char *name = outcome_event_name(attempt);
    if (!name || !php_jobq_listeners(&attempt->worker->listeners, name)) {
        return;
    }

    array_init(&data);
    if (Z_TYPE(attempt->exception) == IS_OBJECT) {
        Z_ADDREF(attempt->exception);
        add_assoc_zval(&data, "exception", &attempt->exception);
        add_assoc_string(&data, "outcome", jobq_outcome_display_name(attempt->outcome));
    }
    if (attempt->outcome == JOBQ_OUTCOME_RELEASED) {
        add_assoc_double(&data, "delay", (double)MAX(attempt->delay_ms, 0) / 1000.0);
    }
    if (fire_event(attempt, name, &data) == PHP_JOBQ_EXITED) {
        retire_after_exit(attempt, "a listener called exit()");
    }
}

/* ---- cleanups, freeing ----------------------------------------------------------------------- */

static void call_cleanup(void *argument)
{
    php_jobq_call(argument, 0, NULL, NULL);
}

/* Handles an exception or exit() in a cleanup. The process is replaced, and the attempt fails
 * unless it already has a more severe outcome. */
static void handle_cleanup_failure(php_jobq_attempt *attempt, php_jobq_call_status call_status)
{
    const int exit_status = EG(exit_status);
    if (call_status == PHP_JOBQ_THREW) {
        php_jobq_set_job_exception(attempt->job, EG(exception));
        php_jobq_catch_and_log("a deferred cleanup");
    } else {
        char message[64];
        int n =
            snprintf(message, sizeof(message), "a deferred cleanup called exit(%d)", exit_status);
        php_jobq_set_job_error(attempt->job, NULL, message, (size_t)n);
    }
    attempt->exited |= call_status == PHP_JOBQ_EXITED;
    attempt->worker->exit_status = exit_status;
    jobq_worker_retire(attempt->worker->worker, ZEND_STRL("a deferred cleanup failed"));
    if (attempt->outcome == JOBQ_OUTCOME_DONE || attempt->outcome == JOBQ_OUTCOME_RELEASED ||
        attempt->outcome == JOBQ_OUTCOME_FAILED) {
        set_outcome(attempt, JOBQ_OUTCOME_CLEANUP_FAILED, PHP_JOBQ_NO_DELAY);
    }
}

/* Like array_pop(). Returns false if the list is empty or undefined. */
static bool pop(zval *list, zval *out)
{
    if (Z_TYPE_P(list) != IS_ARRAY || zend_hash_num_elements(Z_ARRVAL_P(list)) == 0) {
        return false;
    }
    const zend_ulong last = --Z_ARRVAL_P(list)->nNextFreeElement;
    ZVAL_COPY(out, zend_hash_index_find(Z_ARRVAL_P(list), last));
    zend_hash_index_del(Z_ARRVAL_P(list), last);
    return true;
}

/* Cleanups run in reverse order, and a cleanup may defer another one. */
static void run_cleanups(php_jobq_attempt *attempt)
{
    php_jobq_job *object = job_object(attempt);
    zval cleanup;
    while (object && pop(&object->defers, &cleanup)) {
        php_jobq_call_status call_status =
            php_jobq_worker_call(attempt->worker, call_cleanup, &cleanup);
        if (call_status != PHP_JOBQ_RETURNED) {
            handle_cleanup_failure(attempt, call_status);
        }
        zval_ptr_dtor(&cleanup);
        roll_back_open_transactions(attempt);
    }
}

/* Ends the job's output buffers and frees its values. That runs output callbacks and
 * destructors, so it needs a protected call. */
static void free_values(void *argument)
{
    php_jobq_attempt *attempt = argument;
    while (php_output_get_level() > attempt->output_level && php_output_end() == SUCCESS) {
        /* Flushes each output buffer that the job has left open. */
    }
    php_jobq_unset(&attempt->handler);
    php_jobq_unset(&attempt->given_handler);
    php_jobq_unset(&attempt->payload);
    php_jobq_unset(&attempt->exception);
}

static void free_values_protected(php_jobq_attempt *attempt)
{
    if (php_jobq_worker_call(attempt->worker, free_values, attempt) == PHP_JOBQ_EXITED) {
        retire_after_exit(attempt, "a destructor called exit()");
    }
    php_jobq_catch_and_log("a destructor");
}

static void settle(php_jobq_attempt *attempt)
{
    php_jobq_job *object = job_object(attempt);
    attempt->settled = true;
    if (jobq_job_settle(attempt->job, attempt->outcome, attempt->delay_ms) < 0) {
        php_jobq_log("jobqueue: job %s could not be settled as %s: %s", jobq_job_id(attempt->job),
                     jobq_outcome_name(attempt->outcome), jobq_error_message(jobq_error_last()));
    }
    if (object) {
        php_jobq_job_detach(object);
    }
    zval_ptr_dtor(&attempt->object);
}

/* Reverts a handler's set_time_limit(), whose timer would keep running and end a later job. */
static void restore_time_limit(zend_long seconds)
{
    if (EG(timeout_seconds) == seconds) {
        return;
    }
    zend_string *name = ZSTR_INIT_LITERAL("max_execution_time", false);
    zend_string *value = zend_long_to_str(seconds);
    zend_alter_ini_entry(name, value, PHP_INI_USER, PHP_INI_STAGE_RUNTIME);
    zend_string_release(value);
    zend_string_release(name);
}

/* ---- entry points ---------------------------------------------------------------------------- */

/* Makes `attempt` the current one, and saves the state that php_jobq_attempt_finish() restores. */
void php_jobq_attempt_begin(php_jobq_attempt *attempt, php_jobq_worker *worker, jobq_job *job)
{
    *attempt = (php_jobq_attempt){.worker = worker, .job = job, .outer = JQG(attempt)};
    attempt->output_level = php_output_get_level();
    attempt->time_limit = EG(timeout_seconds);
    set_outcome(attempt, JOBQ_OUTCOME_DONE, PHP_JOBQ_NO_DELAY);
    JQG(attempt) = attempt;
}

/* Frees the attempt's values, restores the state of the process and settles the job. Returns
 * PHP_JOBQ_EXITED if user code has called exit() at any stage. */
php_jobq_call_status php_jobq_attempt_finish(php_jobq_attempt *attempt)
{
    free_values_protected(attempt);
    roll_back_open_transactions(attempt);
    /* The rollback creates a new exception if a destructor has left a transaction open. */
    zval_ptr_dtor(&attempt->exception);
    ZVAL_UNDEF(&attempt->exception);

    /* The next job must not inherit this job's changes to the process. */
    restore_time_limit(attempt->time_limit);
    php_jobq_process_restore_cwd(attempt->job);
    php_jobq_output_reopen();
    JQG(attempt) = attempt->outer;
    settle(attempt);
    php_jobq_process_reopen_stdio();
    fflush(stdout);
    return attempt->exited ? PHP_JOBQ_EXITED : PHP_JOBQ_RETURNED;
}

/* Runs all stages for an ordinary job. failure_hook.c has the counterpart for `failed`
 * callbacks. */
php_jobq_call_status php_jobq_attempt_run(php_jobq_worker *worker, jobq_job *job)
{
    php_jobq_attempt attempt;
    php_jobq_attempt_begin(&attempt, worker, job);
    if (decode(&attempt) && php_jobq_attempt_prepare(&attempt)) {
        announce_and_call_handler(&attempt);
        php_jobq_attempt_override_outcome(&attempt);
        roll_back_open_transactions(&attempt);
        forbid_explicit_outcome(&attempt);
        fire_outcome_event(&attempt);
        run_cleanups(&attempt);
    }
    return php_jobq_attempt_finish(&attempt);
}

/* ---- timeouts and stop requests -------------------------------------------------------------- */

/* Runs the callback of JobInternals::onInterrupt(). The callback may kill the process, so the
 * outcome is recorded first. Otherwise the worker would count the attempt as a crash. */
static void call_on_interrupt(php_jobq_attempt *attempt, bool timed_out)
{
    php_jobq_job *object = job_object(attempt);
    zval callback, arguments[2];
    if (!object || Z_ISUNDEF(object->on_interrupt)) {
        return;
    }
    if (!object->is_outcome_set) {
        jobq_job_record_outcome(attempt->job,
                                timed_out ? JOBQ_OUTCOME_TIMED_OUT : JOBQ_OUTCOME_STOPPED,
                                PHP_JOBQ_NO_DELAY);
    }

    const jobq_trace *trace = jobq_worker_record_trace(attempt->worker->worker);
    ZVAL_COPY_VALUE(&callback, &object->on_interrupt);
    ZVAL_UNDEF(&object->on_interrupt);
    ZVAL_BOOL(&arguments[0], timed_out);
    array_init(&arguments[1]);
    add_assoc_string(&arguments[1], "location", trace->location);
    add_assoc_string(&arguments[1], "trace", trace->text);
    php_jobq_call(&callback, 2, arguments, NULL);
    zval_ptr_dtor(&arguments[1]);
    zval_ptr_dtor(&callback);
}

/* Throws JobTimeout or JobStop into the running handler, if the job has been interrupted. */
void php_jobq_throw_if_interrupted(php_jobq_attempt *attempt)
{
    int kind = attempt->settled ? JOBQ_INTERRUPT_NONE : jobq_job_interrupted(attempt->job);
    if (kind != JOBQ_INTERRUPT_NONE) {
        attempt->interrupt = kind;
        call_on_interrupt(attempt, kind == JOBQ_INTERRUPT_TIMEOUT);
        if (!EG(exception)) {
            php_jobq_throw_interrupt(kind, attempt->job);
        }
    }
}
