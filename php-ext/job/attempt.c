/* SPDX-License-Identifier: MIT
 *
 * Runs one attempt of a job. Start reading at php_jobq_attempt_run() at the end, whose stages are:
 *
 *     decode -> find handler -> job.processing -> build handler -> middleware, handler
 *            -> roll back open transactions -> outcome event -> Job::defer() callbacks
 *            -> destructors -> roll back again -> settle
 *
 * Each stage that can run user code is a protected call.
 */
#include "php_jobqueue.h"

#include <main/php_output.h>

/* ---- telling the library how user code has ended --------------------------------------------- */

void php_jobq_attempt_decide(php_jobq_attempt *attempt, const jobq_exception *exception)
{
    jobq_attempt_decide(attempt->job, exception, &attempt->decision);

    /* These become exceptions only to be passed to the listeners. */
    if (attempt->decision.report == JOBQ_REPORT_UNDO_END) {
        php_jobq_throw_if_undos_ended(attempt->job);
    } else if (attempt->decision.report == JOBQ_REPORT_LAST_ERROR) {
        php_jobq_throw_last();
    }
    if (EG(exception)) {
        zval thrown;
        php_jobq_catch(&thrown);
        php_jobq_assign(&attempt->exception, &thrown);
        zval_ptr_dtor(&thrown);
    }
}

static void handle_exception(php_jobq_attempt *attempt)
{
    php_jobq_error_text text;
    zval thrown;
    php_jobq_catch(&thrown);
    jobq_exception described = php_jobq_describe_exception(Z_OBJ(thrown), attempt->job, &text);
    if (attempt->payload_mismatch) {
        described.traits |= JOBQ_EXCEPTION_BAD_PAYLOAD;
    }
    php_jobq_attempt_decide(attempt, &described);
    php_jobq_error_text_free(&text);

    if (attempt->decision.report == JOBQ_REPORT_IGNORED) {
        php_jobq_log("jobqueue: a handler %s threw %s: %s",
                     attempt->decision.outcome == JOBQ_OUTCOME_SUSPENDED
                         ? "whose job was already suspended"
                         : "that had already set the job's outcome",
                     ZSTR_VAL(Z_OBJCE(thrown)->name),
                     php_jobq_exception_text(Z_OBJ(thrown), ZEND_STR_MESSAGE));
    } else if (attempt->decision.report == JOBQ_REPORT_EXCEPTION) {
        php_jobq_assign(&attempt->exception, &thrown);
    }
    zval_ptr_dtor(&thrown);
}

/* The process must not run another job after exit(). This does not change the outcome. */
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
    php_jobq_attempt_decide(
        attempt, &(jobq_exception){.message = {message, (size_t)n}, .traits = JOBQ_EXCEPTION_EXIT});
}

/* Frees `connection`. */
static void set_uncommitted_error(php_jobq_attempt *attempt, zend_string *connection)
{
    zval exception;
    object_init_ex(&exception, php_jobq_ce_uncommitted);
    php_jobq_uncommitted_init(Z_OBJ(exception), connection);
    zend_string_release(connection);
    php_jobq_set_job_exception(attempt->job, Z_OBJ(exception));
    php_jobq_assign(&attempt->exception, &exception);
    zval_ptr_dtor(&exception);
}

/* A rollback fails a job that was DONE. Frees `connection`. */
static void handle_rollback(php_jobq_attempt *attempt, zend_string *connection)
{
    const bool is_failure_hook = jobq_worker_dead_job(attempt->worker->worker) != NULL;
    if (!is_failure_hook && jobq_decision_apply_rollback(&attempt->decision)) {
        set_uncommitted_error(attempt, connection);
    } else {
        php_jobq_transactions_log_rollback(connection, is_failure_hook ? "failure hook" : "job",
                                           jobq_job_id(attempt->job));
    }
}

static inline void roll_back_transactions(php_jobq_attempt *attempt)
{
    zend_string *connection =
        php_jobq_transactions_roll_back(attempt->worker, /* after_job */ true);
    if (connection) {
        handle_rollback(attempt, connection);
    }
}

/* ---- cleanups -------------------------------------------------------------------------------- */

static void call_cleanup(void *argument)
{
    php_jobq_call(argument, 0, NULL, NULL);
}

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
    jobq_decision_apply_cleanup_failure(&attempt->decision);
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

/* The cleanups of Job::defer() run in reverse order, and one may defer another. The job is not yet
 * settled, so a cleanup that fails can still fail it. */
static void call_cleanups(php_jobq_attempt *attempt, zval *cleanups)
{
    zval cleanup;
    while (pop(cleanups, &cleanup)) {
        php_jobq_call_status call_status =
            php_jobq_worker_call(attempt->worker, call_cleanup, &cleanup);
        if (call_status != PHP_JOBQ_RETURNED) {
            handle_cleanup_failure(attempt, call_status);
        }
        zval_ptr_dtor(&cleanup);
        roll_back_transactions(attempt);
    }
}

/* ---- the stages ------------------------------------------------------------------------------ */

bool php_jobq_attempt_apply_status(php_jobq_attempt *attempt, php_jobq_call_status call_status)
{
    if (call_status == PHP_JOBQ_THREW) {
        handle_exception(attempt);
    } else if (call_status == PHP_JOBQ_EXITED) {
        handle_exit(attempt);
    }
    return call_status == PHP_JOBQ_RETURNED;
}

bool php_jobq_attempt_call(php_jobq_attempt *attempt, void (*body)(void *argument), void *argument)
{
    return php_jobq_attempt_apply_status(attempt,
                                         php_jobq_worker_call(attempt->worker, body, argument));
}

void php_jobq_attempt_begin(php_jobq_attempt *attempt, php_jobq_worker *worker, jobq_job *job)
{
    *attempt = (php_jobq_attempt){.worker = worker, .job = job, .outer = JQG(attempt)};
    attempt->output_level = php_output_get_level();
    attempt->time_limit = EG(timeout_seconds);
    attempt->decision.delay_ms = PHP_JOBQ_NO_DELAY;
    JQG(attempt) = attempt;
}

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
    const bool may_be_valid = attempt->decode_rc == JOBQ_ENOMEM;
    php_jobq_attempt_decide(attempt,
                            &(jobq_exception){.traits = may_be_valid ? JOBQ_EXCEPTION_LIBRARY
                                                                     : JOBQ_EXCEPTION_BAD_PAYLOAD});
    return false;
}

bool php_jobq_attempt_prepare(php_jobq_attempt *attempt)
{
    if (!php_jobq_attempt_call(attempt, php_jobq_handler_find, attempt) || !attempt->has_handler) {
        return false;
    }
    if (!php_jobq_connections_ping(attempt->worker)) {
        attempt->decision.outcome = JOBQ_OUTCOME_UNSTARTED;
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

static void call_handler(void *argument)
{
    php_jobq_attempt *attempt = argument;
    if (php_jobq_handler_build(attempt) == SUCCESS) {
        php_jobq_job_object(attempt)->boundaries++;
        php_jobq_handler_run(attempt);
        php_jobq_job_leave_boundary(php_jobq_job_object(attempt));
    }
}

static void announce_and_call_handler(php_jobq_attempt *attempt)
{
    php_jobq_job_make(&attempt->object, attempt->job, PHP_JOBQ_HANDLER, &attempt->payload);
    Z_TRY_ADDREF(attempt->payload); /* the Job object has taken over one reference */
    if (!php_jobq_attempt_apply_status(attempt, fire_event(attempt, "job.processing", NULL))) {
        return;
    }
    if (attempt->interrupt != JOBQ_INTERRUPT_NONE ||
        php_jobq_attempt_call(attempt, call_handler, attempt)) {
        php_jobq_attempt_decide(attempt, NULL);
    }
}

/* Makes a later release(), fail() or delete() from a listener, cleanup or destructor throw, instead
 * of being silently ignored. */
static void forbid_explicit_outcome(php_jobq_attempt *attempt)
{
    php_jobq_job *object = php_jobq_job_object(attempt);
    if (object) {
        object->is_outcome_set = true;
        object->outcome = attempt->decision.outcome;
    }
}

static void fire_outcome_event(php_jobq_attempt *attempt)
{
    zval data;
    const char *name = attempt->decision.event;
    if (!name || !php_jobq_listeners(&attempt->worker->listeners, name)) {
        return;
    }

    array_init(&data);
    if (Z_TYPE(attempt->exception) == IS_OBJECT) {
        Z_ADDREF(attempt->exception);
        add_assoc_zval(&data, "exception", &attempt->exception);
        add_assoc_string(&data, "outcome", jobq_outcome_display_name(attempt->decision.outcome));
    }
    if (attempt->decision.outcome == JOBQ_OUTCOME_RELEASED) {
        add_assoc_double(&data, "delay", (double)MAX(attempt->decision.delay_ms, 0) / 1000.0);
    }
    if (fire_event(attempt, name, &data) == PHP_JOBQ_EXITED) {
        retire_after_exit(attempt, "a listener called exit()");
    }
}

static void run_cleanups(php_jobq_attempt *attempt)
{
    php_jobq_job *object = php_jobq_job_object(attempt);
    if (object && Z_TYPE(object->defers) == IS_ARRAY) {
        call_cleanups(attempt, &object->defers);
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
    php_jobq_job *object = php_jobq_job_object(attempt);
    attempt->settled = true;
    if (jobq_job_settle(attempt->job, attempt->decision.outcome, attempt->decision.delay_ms) < 0) {
        php_jobq_log("jobqueue: job %s could not be settled as %s: %s", jobq_job_id(attempt->job),
                     jobq_outcome_name(attempt->decision.outcome),
                     jobq_error_message(jobq_error_last()));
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

php_jobq_call_status php_jobq_attempt_finish(php_jobq_attempt *attempt)
{
    free_values_protected(attempt);

    /* A destructor may have left a transaction open. Rolling it back fails the job and sets
     * `exception` again, which no listener will receive any more. */
    roll_back_transactions(attempt);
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

php_jobq_call_status php_jobq_attempt_run(php_jobq_worker *worker, jobq_job *job)
{
    php_jobq_attempt attempt;
    php_jobq_attempt_begin(&attempt, worker, job);
    if (decode(&attempt) && php_jobq_attempt_prepare(&attempt)) {
        announce_and_call_handler(&attempt);
        roll_back_transactions(&attempt);
        forbid_explicit_outcome(&attempt);
        fire_outcome_event(&attempt);
        run_cleanups(&attempt);
    }
    return php_jobq_attempt_finish(&attempt);
}
