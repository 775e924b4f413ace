/* SPDX-License-Identifier: MIT
 *
 * Durable steps (doc/guides/steps.md): the class Step, and the methods of Job and Queue that use
 * steps. A step is a named part of a handler whose outcome is stored. Every run of the job starts
 * the handler from the top, and each step asks the library for its state (jobqueue/steps.h):
 *
 *     RUNNING             call the step's function, and store its result or exception
 *     DONE, FAILED        an earlier run has stored the outcome, so return or throw that
 *     UNDO                call the step's undo, the function that reverses it
 *     SUSPENDED           end this run; the job continues later, for example after a sleep
 *     SKIPPED             end this run; the job is being undone, and this step has no outcome
 *
 * end_run() leaves the handler by unwinding PHP's stack with an exception that cannot be caught.
 * The unwinding stops at a "boundary": the place where the worker or an adapter called the handler.
 * An adapter is the PHP package for a framework, such as Laravel. Adapters use the methods of
 * JobInternals and StepInternals.
 *
 * A step can save its progress with checkpoint(), and its next try gets that value as its cursor.
 * Sleeps, waits for a signal (a message from Queue::signal()) and calls of child jobs are steps
 * too. When a job gives up, further runs call the undos of its steps, newest first, and then it
 * fails.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/array.h>
#include <zend_interfaces.h>
#include <zend_smart_str.h>

#include "arginfo/step_arginfo.h"

/* Property indexes, in the order of stubs/step.stub.php. */
enum { P_NAME, P_CURSOR, P_FAILURES, P_KEY, P_RESULT };

typedef struct {
    jobq_step step;
    php_jobq_job *job;  /* NULL once the step's function has ended */
    jobq_conf *options; /* borrowed while `job` is set */
    bool is_standalone; /* created with `new`, as in a unit test; it stores nothing */
    zend_object std;
} step_object;

static zend_class_entry *step_ce;
static zend_object_handlers object_handlers;
static const php_jobq_declared no_type;

/* ---- values and exceptions ------------------------------------------------------------------- */

/* Returns the worker's state for the job's run, or NULL for a job from Queue::reserve(). */
static php_jobq_attempt *attempt_of(const php_jobq_job *job)
{
    return JQG(attempt) && JQG(attempt)->job == job->job ? JQG(attempt) : NULL;
}

/* Wraps MessagePack bytes for the library, without copying them. NULL stands for "no value". */
static jobq_step_value value_of(const zend_string *encoded)
{
    return (jobq_step_value){encoded ? ZSTR_VAL(encoded) : NULL, encoded ? ZSTR_LEN(encoded) : 0,
                             JOBQ_FORMAT_MSGPACK};
}

/* Returns whether maps are decoded as stdClass instead of arrays. That requires the handler's
 * option `maps` to ask for objects, and `type` to accept them. `job` may be NULL. */
static bool maps_as_objects(const php_jobq_job *job, const php_jobq_declared *type)
{
    const bool accepts_object =
        !ZEND_TYPE_IS_SET(type->type) || ZEND_TYPE_CONTAINS_CODE(type->type, IS_OBJECT);
    if (!job || type->array_of || !accepts_object) {
        return false;
    }
    const php_jobq_attempt *attempt = attempt_of(job);
    return attempt && jobq_worker_maps_as_objects(attempt->worker->worker, attempt->job);
}

/* Decodes a stored value, or sets `out` to null if there is none. */
static zend_result decode(jobq_step_value value, bool as_objects, zval *out)
{
    ZVAL_NULL(out);
    return php_jobq_check(
        value.body ? php_jobq_decode(value.format, value.body, value.n, as_objects, out) : 0);
}

/* Decodes a stored result and builds the objects that `type` declares. Throws if the value no
 * longer fits the type, as can happen after a deployment. */
static zend_result decode_result(const php_jobq_job *job, const char *name,
                                 const php_jobq_declared *type, jobq_step_value value, zval *out)
{
    zval plain;
    const php_jobq_path top = {.key = zend_strpprintf(0, "step \"%s\": stored result", name)};
    ZVAL_NULL(out);
    if (decode(value, maps_as_objects(job, type), &plain) == SUCCESS) {
        php_jobq_build(type, &plain, &top, out);
        zval_ptr_dtor(&plain);
    }
    zend_string_release(top.key);
    return EG(exception) ? FAILURE : SUCCESS;
}

/* Ends the run as PHP ends a destroyed fiber: finally blocks run, but no catch block does. Without
 * a boundary, that would silently end the script, so a LogicException is thrown instead. Always
 * returns FAILURE. */
static zend_result end_run(php_jobq_job *job, const char *name)
{
    const php_jobq_attempt *attempt = attempt_of(job);
    if (job->boundaries == 0) {
        return php_jobq_throw_logic(
            "step \"%s\" has ended the job's run; outside a handler, catch this "
            "and call release() if isSuspended()",
            name);
    }
    if (EG(active_fiber) && attempt && attempt->worker->child) {
        /* The event loop that resumed the fiber is unwound too, and may be unusable afterwards. The
         * worker therefore replaces this process. */
        jobq_worker_retire(attempt->worker->worker,
                           ZEND_STRL("a job was suspended inside a fiber"));
    }

    job->has_unwound = true;
    if (!EG(exception)) {
        zend_throw_graceful_exit();
    }
    return FAILURE;
}

void php_jobq_job_leave_boundary(php_jobq_job *job)
{
    job->boundaries--;
    if (job->has_unwound && EG(exception) && zend_is_graceful_exit(EG(exception))) {
        zend_clear_exception();
    }
}

/* Calls a function as a boundary. Returns its result, or null if a step has ended the run. */
ZEND_METHOD(JobQueue_Internal_JobInternals, untilSuspended)
{
    zval *object;
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
        Z_PARAM_FUNC(fci, fcc)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_job *job = php_jobq_job_from(Z_OBJ_P(object));
    job->boundaries++;
    fci.retval = return_value;
    zend_call_function(&fci, &fcc);
    if (Z_ISUNDEF_P(return_value)) {
        RETVAL_NULL();
    } else if (Z_ISREF_P(return_value)) {
        zend_unwrap_reference(return_value);
    }
    php_jobq_job_leave_boundary(job);
}

/* Throws JobTimeout or JobStop if the worker has interrupted this run. */
static void throw_if_interrupted(const php_jobq_job *job)
{
    php_jobq_attempt *attempt = attempt_of(job);
    if (!attempt) {
        return;
    }
    php_jobq_throw_if_interrupted(attempt); /* throws only for a new interruption */
    if (!EG(exception)) {
        /* The handler may have caught an earlier one and gone on to this step. Throw it again. */
        php_jobq_throw_interrupt(attempt->interrupt, attempt->job);
    }
}

/* Handles the result of a library call for a step. Returns SUCCESS if the handler may continue, and
 * refreshes the Job's counters, which a stored step resets. Throws if `rc` is an error, and ends
 * the run if the step is SUSPENDED or SKIPPED. */
static zend_result continue_or_end_run(php_jobq_job *job, const char *name, int rc,
                                       const jobq_step *step)
{
    /* JOBQ_ELEASE stands not only for a lost lease, but also for a timeout or a stop request. */
    if (rc == JOBQ_ELEASE) {
        throw_if_interrupted(job);
    }
    if (php_jobq_check(rc) == FAILURE) {
        return FAILURE;
    }
    php_jobq_job_read_counters(job);
    if (step->state == JOBQ_STEP_SUSPENDED || step->state == JOBQ_STEP_SKIPPED) {
        return end_run(job, name);
    }
    return SUCCESS;
}

static void throw_step_failed(const char *name, const jobq_step *step)
{
    zval code, exception;
    if (decode(step->value, /* as_objects */ false, &code) == SUCCESS) {
        object_init_ex(&exception, php_jobq_ce_step_failed);
        php_jobq_step_failed_init(Z_OBJ(exception), name, step, &code);
        zend_throw_exception_object(&exception);
        zval_ptr_dtor(&code);
    }
}

/* ---- preconditions --------------------------------------------------------------------------- */

/* Calls the adapter's callback from guardSteps(), which throws if the framework has a database
 * transaction open. */
static void call_step_guard(php_jobq_job *job, const char *name)
{
    zval argument;
    if (!Z_ISUNDEF(job->step_guard)) {
        ZVAL_STRING(&argument, name);
        php_jobq_call(&job->step_guard, 1, &argument, NULL);
        zval_ptr_dtor(&argument);
    }
}

/* Throws if a database connection that the worker knows has a transaction open. */
static zend_result ensure_no_transaction(const php_jobq_job *job, const char *name)
{
    const php_jobq_attempt *attempt = attempt_of(job);
    const char *connection = attempt ? php_jobq_transactions_find_open(attempt->worker) : NULL;
    if (!connection) {
        return EG(exception) ? FAILURE : SUCCESS;
    }

    php_jobq_throw_logic("step \"%s\": a transaction is open on the connection \"%s\", and a "
                         "rollback would not undo the stored step; begin and commit the "
                         "transaction inside the step, between its checkpoints",
                         name, connection);
    return FAILURE;
}

/* Returns SUCCESS if the run may store progress now. Otherwise throws or ends the run. */
static zend_result ensure_can_store(php_jobq_job *job, const char *name)
{
    /* The run has already ended, and this step is in a finally block, for example. */
    if (job->job && (job->has_unwound || jobq_job_is_suspended(job->job))) {
        return end_run(job, name);
    }
    call_step_guard(job, name);
    if (EG(exception)) {
        return FAILURE;
    }
    if (!job->job || job->kind == PHP_JOBQ_EVENT) {
        return php_jobq_throw_logic("step \"%s\": this Job does not belong to a running attempt",
                                    name);
    }
    /* If the step's own function has called release(), fail() or delete(), its result is
     * dropped. */
    if (job->is_outcome_set && job->running_step) {
        return end_run(job, name);
    }
    if (job->is_outcome_set) {
        return php_jobq_throw_logic("step \"%s\" cannot run: the job's outcome is already set (%s)",
                                    name, jobq_outcome_name(job->outcome));
    }
    return ensure_no_transaction(job, name);
}

/* Returns the job if the step may begin. Otherwise throws and returns NULL. */
static php_jobq_job *require_can_begin(zval *self, const char *name)
{
    php_jobq_job *job = php_jobq_job_from(Z_OBJ_P(self));
    if (ensure_can_store(job, name) == FAILURE) {
        return NULL;
    }
    if (job->running_step) {
        php_jobq_throw_logic("step \"%s\" cannot begin inside step \"%s\"; steps cannot be nested",
                             name, job->running_step);
    } else if (!Z_ISUNDEF(job->invalid_value)) {
        /* An earlier step has succeeded, but its value could not be stored. A handler that has
         * caught that exception must not go on as if the step had failed. */
        Z_ADDREF(job->invalid_value);
        zend_throw_exception_object(&job->invalid_value);
    }
    return EG(exception) ? NULL : job;
}

ZEND_METHOD(JobQueue_Job, isSuspended)
{
    ZEND_PARSE_PARAMETERS_NONE();
    const php_jobq_job *job = php_jobq_job_from(Z_OBJ_P(ZEND_THIS));
    RETURN_BOOL(job->job ? jobq_job_is_suspended(job->job)
                         : job->outcome == JOBQ_OUTCOME_SUSPENDED);
}

ZEND_METHOD(JobQueue_Internal_JobInternals, guardSteps)
{
    zval *object;
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
        Z_PARAM_FUNC(fci, fcc)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_assign(&php_jobq_job_from(Z_OBJ_P(object))->step_guard, &fci.function_name);
}

/* ---- step() and checkpoint() ----------------------------------------------------------------- */

/* If the pending exception has the class `ce`, wraps it in an InvalidStepValue, after which the
 * job is not retried. */
static void wrap_as_invalid_value(const char *name, const zend_class_entry *ce)
{
    if (instanceof_function(EG(exception)->ce, ce)) {
        zend_throw_exception_ex(php_jobq_ce_invalid_step_value, 0,
                                "step \"%s\" ran, but its value cannot be stored: %s", name,
                                php_jobq_exception_text(EG(exception), ZEND_STR_MESSAGE));
        php_jobq_set_error_code(EG(exception), "invalid_step_value");
    }
}

/* Stores a result or cursor with `write`, and decodes it into `out` as a later run would. */
static zend_result store_value(step_object *self, const php_jobq_declared *type, zval *value,
                               int (*write)(jobq_job *, jobq_step *, jobq_step_value), zval *out)
{
    php_jobq_job *job = self->job;
    if (ensure_can_store(job, job->running_step) == FAILURE) {
        return FAILURE;
    }
    zval plain;
    ZVAL_NULL(&plain);
    const php_jobq_path top = {.key = ZSTR_KNOWN(ZEND_STR_VALUE)};
    php_jobq_flatten(type, value, &top, &plain,
                     maps_as_objects(job, type) ? PHP_JOBQ_LOSSLESS_OR_STDCLASS
                                                : PHP_JOBQ_LOSSLESS);
    zend_string *encoded = EG(exception) ? NULL : php_jobq_encode_string(&plain, "value");
    zval_ptr_dtor(&plain);
    if (!encoded) {
        /* Any exception counts here, because toPayload() is user code. */
        wrap_as_invalid_value(job->running_step, zend_ce_throwable);
        return FAILURE;
    }

    const int rc = write(job->job, &self->step, value_of(encoded));
    if (continue_or_end_run(job, job->running_step, rc, &self->step) == SUCCESS) {
        decode_result(job, job->running_step, type, value_of(encoded), out);
    } else {
        wrap_as_invalid_value(job->running_step, php_jobq_ce_payload_error);
    }
    zend_string_release(encoded);
    return EG(exception) ? FAILURE : SUCCESS;
}

/* Stores the exception as a failed try of the step, and returns the library's return code. The
 * delay of a RetryAfter replaces the step's backoff. */
static int store_failure(step_object *self, zend_object *thrown)
{
    zval rv, *code = php_jobq_exception_property(thrown, ZEND_STR_CODE, &rv);
    /* The code of a PDOException is a string. */
    const bool has_code = Z_TYPE_P(code) == IS_LONG || Z_TYPE_P(code) == IS_STRING;
    zend_string *encoded = has_code ? php_jobq_encode_string(code, "code") : NULL;
    if (instanceof_function(thrown->ce, php_jobq_ce_retry_after)) {
        php_jobq_conf_set(
            self->options, "backoff",
            zend_read_property(thrown->ce, thrown, ZEND_STRL("seconds"), /* silent */ true, &rv));
    }

    zend_clear_exception(); /* an unusable code or delay must not hide the failure */
    php_jobq_error_text text = php_jobq_error_text_of(thrown, self->job->job);
    const jobq_step_failure failure = {
        .error_class = ZSTR_VAL(text.class_name),
        .message = ZSTR_VAL(text.message),
        .where = ZSTR_VAL(text.location),
        .trace = ZSTR_VAL(text.trace),
        .code = value_of(encoded),
        .is_final = php_jobq_is_not_retryable(attempt_of(self->job), thrown->ce),
        .options = self->options};
    const int rc = jobq_job_step_failed(self->job->job, &self->step, &failure);
    php_jobq_error_text_free(&text);
    zend_tmp_string_release(encoded);
    return rc;
}

/* Returns whether the pending exception is a failure of the running step. A timeout, a stop
 * request, InvalidStepValue, exit() and a suspension concern the whole run instead. */
static bool is_failure_of_step(const php_jobq_job *job)
{
    const php_jobq_attempt *attempt = attempt_of(job);
    const bool is_interrupted = attempt && attempt->interrupt != JOBQ_INTERRUPT_NONE;
    if (!job->job || jobq_job_is_suspended(job->job) || is_interrupted) {
        return false;
    }
    return php_jobq_is_catchable() && EG(exception)->ce != php_jobq_ce_invalid_step_value;
}

/* Stores the pending exception of a step's function and ends the run. The next run either tries
 * the step again or throws StepFailed. An exception that concerns the whole run is left pending. */
static void store_failure_and_end_run(step_object *self)
{
    zval thrown;
    php_jobq_job *job = self->job;
    php_jobq_attempt *attempt = attempt_of(job);
    if (!is_failure_of_step(job)) {
        return;
    }
    if (job->is_outcome_set) {
        php_jobq_catch_and_log("a step that had already set the job's outcome");
        end_run(job, job->running_step);
        return;
    }

    php_jobq_catch(&thrown);
    if (attempt) { /* an open transaction would block the store */
        zend_tmp_string_release(
            php_jobq_transactions_roll_back(attempt->worker, /* after_job */ true));
    }

    const int rc = store_failure(self, Z_OBJ(thrown));
    if (continue_or_end_run(job, job->running_step, rc, &self->step) == SUCCESS) {
        end_run(job, job->running_step);
    } else if (attempt && rc == 0) { /* the job is suspended until the step's next try */
        php_jobq_assign(&attempt->exception, &thrown); /* for the listeners of job.suspended */
    }
    zval_ptr_dtor(&thrown);
}

/* Catches the pending InvalidStepValue, and stores the step as done without a result. Its function
 * has succeeded, and so must not run again. */
static void store_without_result(step_object *self)
{
    zval thrown, rv;
    php_jobq_job *job = self->job;
    php_jobq_catch(&thrown);
    const zval *message = php_jobq_exception_property(Z_OBJ(thrown), ZEND_STR_MESSAGE, &rv);
    const int rc = jobq_job_step_done_without_result(job->job, &self->step, Z_STRVAL_P(message));
    zval_ptr_dtor(&thrown);
    continue_or_end_run(job, job->running_step, rc, &self->step);
}

/* The function of a step, or its undo. */
typedef struct {
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
} step_function;

static bool has_step_parameter(const step_function *function)
{
    const zend_function *handler = function->fcc.function_handler; /* NULL for __call() */
    return handler && handler->common.required_num_args > 0;
}

/* Creates the Step in `object`. It is the job's running step until leave_function(). */
static step_object *enter_function(php_jobq_job *job, const char *name, const jobq_step *step,
                                   jobq_conf *options, zval *object)
{
    object_init_ex(object, step_ce);
    step_object *self = PHP_JOBQ_FROM(step_object, Z_OBJ_P(object));
    self->step = *step;
    self->job = job;
    self->options = options;
    job->running_step = name;
    ZVAL_STRING(OBJ_PROP_NUM(&self->std, P_NAME), name);
    ZVAL_LONG(OBJ_PROP_NUM(&self->std, P_FAILURES), (zend_long)step->failures);
    ZVAL_NULL(OBJ_PROP_NUM(&self->std, P_RESULT));
    return self;
}

static void leave_function(step_object *self, zval *result)
{
    php_jobq_job *job = self->job;
    self->job = NULL;
    zval_ptr_dtor(result);
    OBJ_RELEASE(&self->std);
    job->running_step = NULL;
}

/* Sets Step::$cursor and, if the function takes the Step, Step::$key, the idempotency key for
 * external services. May throw. */
static void set_key_and_cursor(step_object *self, const step_function *function)
{
    char key[JOBQ_STEP_KEY_SIZE];
    if (has_step_parameter(function) &&
        php_jobq_check(jobq_job_step_key(self->job->job, &self->step, key)) == SUCCESS) {
        ZVAL_STRING(OBJ_PROP_NUM(&self->std, P_KEY), key);
    }
    if (!EG(exception)) {
        decode(self->step.value, maps_as_objects(self->job, &no_type),
               OBJ_PROP_NUM(&self->std, P_CURSOR));
    }
}

/* Calls a step's function or undo, and passes the Step `object` if the function has a required
 * parameter. An exception from the function, or from preparing the Step, is stored as a failed try,
 * and the result is then FAILURE. */
static zend_result call_or_store_failure(zval *object, step_function *function, zval *result)
{
    step_object *self = PHP_JOBQ_FROM(step_object, Z_OBJ_P(object));
    ZVAL_UNDEF(result);
    set_key_and_cursor(self, function);

    const uint32_t argument_count = has_step_parameter(function) ? 1 : 0;
    if (EG(exception) ||
        php_jobq_call(&function->fci.function_name, argument_count, object, result) == FAILURE) {
        store_failure_and_end_run(self);
        return FAILURE;
    }
    return SUCCESS;
}

/* Runs a RUNNING step, stores its outcome, and updates *step. */
static void run_function(php_jobq_job *job, const char *name, jobq_step *step,
                         step_function *function, const php_jobq_declared *type, jobq_conf *options,
                         zval *return_value)
{
    zval object, result;
    step_object *self = enter_function(job, name, step, options, &object);
    /* A store error after the function has succeeded is not a failure of the step. */
    if (call_or_store_failure(&object, function, &result) == SUCCESS) {
        const zend_result stored =
            store_value(self, type, &result, jobq_job_step_done, return_value);
        if (stored == FAILURE && EG(exception)->ce == php_jobq_ce_invalid_step_value) {
            store_without_result(self);
        }
    }
    *step = self->step;
    leave_function(self, &result);
}

/* Calls a step's undo and stores its outcome. A run performs only one undo, so this always ends the
 * run or throws. If the caller could not decode `step_result`, that pending exception counts as the
 * undo's failure. */
static void run_undo(php_jobq_job *job, const char *name, const jobq_step *step,
                     step_function *undo, jobq_conf *options, zval *step_result)
{
    zval object, ignored;
    step_object *self = enter_function(job, name, step, options, &object);
    if (!EG(exception)) {
        ZVAL_COPY(OBJ_PROP_NUM(&self->std, P_RESULT), step_result);
    }
    if (call_or_store_failure(&object, undo, &ignored) == SUCCESS &&
        ensure_can_store(job, name) == SUCCESS) {
        continue_or_end_run(job, name, jobq_job_step_done(job->job, &self->step, value_of(NULL)),
                            &self->step);
    }
    leave_function(self, &ignored);
}

static zend_result begin_step(php_jobq_job *job, const char *name, const step_function *undo,
                              const jobq_conf *options, jobq_step *step_out)
{
    const int rc = ZEND_FCI_INITIALIZED(undo->fci)
                       ? jobq_job_step_begin_with_undo(job->job, name, options, step_out)
                       : jobq_job_step_begin(job->job, name, options, step_out);
    return continue_or_end_run(job, name, rc, step_out);
}

static void run_undo_with_stored_result(php_jobq_job *job, const char *name, const jobq_step *step,
                                        step_function *undo, const php_jobq_declared *type,
                                        jobq_conf *options)
{
    zval result;
    ZVAL_NULL(&result);
    if (step->result.body) {
        decode_result(job, name, type, step->result, &result);
    }
    run_undo(job, name, step, undo, options, &result);
    zval_ptr_dtor(&result);
}

static const char *const option_names[] = {"tries", "backoff", "timeout", "failOnTimeout", NULL};
enum { OPTION_TRIES, OPTION_BACKOFF, OPTION_TIMEOUT, OPTION_FAIL_ON_TIMEOUT };

ZEND_METHOD(JobQueue_Job, step)
{
    char *name;
    size_t n;
    step_function function, undo = {0};
    zval *values[JOBQ_ARRAY_LENGTH(option_names)] = {NULL};
    jobq_step step;
    ZEND_PARSE_PARAMETERS_START(2, 7)
        Z_PARAM_PATH(name, n)
        Z_PARAM_FUNC(function.fci, function.fcc)
        Z_PARAM_OPTIONAL
        Z_PARAM_ZVAL_OR_NULL(values[OPTION_TRIES])
        Z_PARAM_ZVAL_OR_NULL(values[OPTION_BACKOFF])
        Z_PARAM_ZVAL_OR_NULL(values[OPTION_TIMEOUT])
        Z_PARAM_ZVAL_OR_NULL(values[OPTION_FAIL_ON_TIMEOUT])
        Z_PARAM_FUNC_OR_NULL(undo.fci, undo.fcc)
    ZEND_PARSE_PARAMETERS_END();

    const php_jobq_declared type =
        php_jobq_return_type(function.fcc.function_handler, function.fcc.called_scope);
    if (php_jobq_check_return_type(&type, name) == FAILURE) {
        RETURN_THROWS();
    }

    php_jobq_job *job = require_can_begin(ZEND_THIS, name);
    jobq_conf *options =
        job ? php_jobq_conf_of_arguments(JOBQ_SCOPE_HANDLER, option_names, values) : NULL;
    if (!options || begin_step(job, name, &undo, options, &step) == FAILURE) {
        jobq_conf_free(options);
        RETURN_THROWS();
    }
    if (step.state == JOBQ_STEP_RUNNING) {
        run_function(job, name, &step, &function, &type, options, return_value);
    } else if (step.state == JOBQ_STEP_UNDO) {
        run_undo_with_stored_result(job, name, &step, &undo, &type, options);
    } else if (step.state == JOBQ_STEP_FAILED) {
        throw_step_failed(name, &step);
    } else if (!step.error_class) { /* DONE, with a result */
        decode_result(job, name, &type, step.value, return_value);
    }

    /* In `$job->step('send', fn() => $mailer->send($mail))`, the function may return an object that
     * cannot be stored, and that nobody needs. Such a step is DONE, but has an `error_class`. It
     * throws only if the PHP caller uses the return value (USED_RET). */
    if (step.error_class && !EG(exception) && USED_RET()) {
        php_jobq_throw_coded(php_jobq_ce_invalid_step_value, "invalid_step_value", "%s",
                             step.error_message);
    }
    if (EG(exception) && EG(exception)->ce == php_jobq_ce_invalid_step_value) {
        ZVAL_OBJ_COPY(&job->invalid_value, EG(exception)); /* require_can_begin() rethrows it */
    }
    jobq_conf_free(options);
}

static void make_unique_key(zval *out)
{
    zval prefix, more_entropy;
    ZVAL_EMPTY_STRING(&prefix);
    ZVAL_TRUE(&more_entropy);
    zend_call_method(NULL, NULL, NULL, ZEND_STRL("uniqid"), out, 2, &prefix, &more_entropy);
}

ZEND_METHOD(JobQueue_Step, __construct)
{
    zend_string *name, *given_key = NULL;
    zval *cursor = &EG(uninitialized_zval), *result = &EG(uninitialized_zval), key;
    zend_long failures = 0;
    ZEND_PARSE_PARAMETERS_START(1, 5)
        Z_PARAM_STR(name)
        Z_PARAM_OPTIONAL
        Z_PARAM_ZVAL(cursor)
        Z_PARAM_LONG(failures)
        Z_PARAM_STR_OR_NULL(given_key)
        Z_PARAM_ZVAL(result)
    ZEND_PARSE_PARAMETERS_END();

    if (given_key) {
        ZVAL_STR_COPY(&key, given_key);
    } else {
        make_unique_key(&key);
    }

    zend_update_property_str(step_ce, Z_OBJ_P(ZEND_THIS), ZEND_STRL("name"), name);
    zend_update_property(step_ce, Z_OBJ_P(ZEND_THIS), ZEND_STRL("cursor"), cursor);
    zend_update_property_long(step_ce, Z_OBJ_P(ZEND_THIS), ZEND_STRL("failures"), failures);
    zend_update_property(step_ce, Z_OBJ_P(ZEND_THIS), ZEND_STRL("key"), &key);
    zend_update_property(step_ce, Z_OBJ_P(ZEND_THIS), ZEND_STRL("result"), result);
    zval_ptr_dtor(&key);
    PHP_JOBQ_FROM(step_object, Z_OBJ_P(ZEND_THIS))->is_standalone = !EG(exception);
}

ZEND_METHOD(JobQueue_Internal_StepInternals, encode)
{
    zval *value;
    if (zend_parse_parameters(ZEND_NUM_ARGS(), "z", &value) == FAILURE) {
        RETURN_THROWS();
    }
    zend_string *bytes = php_jobq_encode_string(value, "payload");
    if (bytes) {
        RETURN_STR(bytes);
    }
}

ZEND_METHOD(JobQueue_Internal_StepInternals, decode)
{
    zend_string *bytes;
    if (zend_parse_parameters(ZEND_NUM_ARGS(), "S", &bytes) == SUCCESS) {
        decode(value_of(bytes), /* as_objects */ false, return_value);
    }
}

ZEND_METHOD(JobQueue_Step, checkpoint)
{
    zval *cursor, stored;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_ZVAL(cursor)
    ZEND_PARSE_PARAMETERS_END();
    step_object *self = PHP_JOBQ_FROM(step_object, Z_OBJ_P(ZEND_THIS));
    if (self->is_standalone) {
        php_jobq_assign(OBJ_PROP_NUM(&self->std, P_CURSOR), cursor);
        ZVAL_LONG(OBJ_PROP_NUM(&self->std, P_FAILURES), 0);
    } else if (!self->job) {
        php_jobq_throw_logic("checkpoint() cannot be called after the step has ended");
    } else if (store_value(self, &no_type, cursor, jobq_job_step_checkpoint, &stored) == SUCCESS) {
        php_jobq_assign(OBJ_PROP_NUM(&self->std, P_CURSOR), &stored);
        ZVAL_LONG(OBJ_PROP_NUM(&self->std, P_FAILURES), (zend_long)self->step.failures);
        zval_ptr_dtor(&stored);
    }
}

ZEND_METHOD(JobQueue_Internal_StepInternals, setTries)
{
    zval *object;
    zval *tries;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, step_ce)
        Z_PARAM_ZVAL(tries)
    ZEND_PARSE_PARAMETERS_END();
    const step_object *self = PHP_JOBQ_FROM(step_object, Z_OBJ_P(object));
    if (self->job) {
        php_jobq_conf_set(self->options, "tries", tries);
    }
}

/* ---- undoing the job ------------------------------------------------------------------------- */

/* Marks a point of no return: the steps so far are never undone. */
ZEND_METHOD(JobQueue_Job, commit)
{
    jobq_step step;
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_job *job = require_can_begin(ZEND_THIS, "commit");
    if (job) {
        continue_or_end_run(job, "commit", jobq_job_commit(job->job, &step), &step);
    }
}

ZEND_METHOD(JobQueue_Job, isUndoing)
{
    ZEND_PARSE_PARAMETERS_NONE();
    const int rc = jobq_job_is_undoing(php_jobq_job_from(Z_OBJ_P(ZEND_THIS))->job);
    RETURN_BOOL(php_jobq_check(rc) == SUCCESS && rc > 0);
}

/* For an adapter that is about to fail the job. If undos are pending, this suspends the job so that
 * they run first, and returns true. The job's error is set only to pass the cause to the
 * library. */
ZEND_METHOD(JobQueue_Internal_JobInternals, suspendToUndo)
{
    zval *object;
    zend_object *error;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
        Z_PARAM_OBJ_OF_CLASS(error, zend_ce_throwable)
    ZEND_PARSE_PARAMETERS_END();
    const php_jobq_job *job = php_jobq_job_from(Z_OBJ_P(object));
    if (!job->job || job->is_outcome_set) {
        RETURN_FALSE;
    }
    php_jobq_set_job_exception(job->job, error);
    const int rc = jobq_job_suspend_to_undo(job->job, JOBQ_OUTCOME_FAILED_BY_HANDLER);
    jobq_job_set_error(job->job, NULL, 0, NULL, 0, NULL, 0, NULL, 0); /* clears the error */
    RETURN_BOOL(php_jobq_check(rc) == SUCCESS && rc > 0);
}

/* Announces that the job is about to fail permanently. If undos are pending, it is suspended
 * instead, so that listeners see no failure before they have run. */
void php_jobq_give_up(jobq_job *job, jobq_outcome outcome)
{
    jobq_job_give_up(job);
    /* An error can be ignored: because the job has given up, the worker also checks for undos when
     * it stores the outcome. */
    jobq_job_suspend_to_undo(job, outcome);
}

/* After the handler, throws JobUndone if the job's last undo has run, or UndoFailed if its undos
 * cannot be completed. Does not throw for any other job, except after a store error. */
void php_jobq_throw_if_undos_ended(jobq_job *job)
{
    zend_class_entry *ce = php_jobq_ce_job_undone;
    jobq_undo_end end;
    const int rc = jobq_job_check_undos(job, &end);
    if (rc <= 0) {
        php_jobq_check(rc);
    } else if (!end.is_undone) {
        php_jobq_throw_coded(php_jobq_ce_undo_failed, "undo_failed", "%s", end.message);
    } else {
        php_jobq_throw_coded(ce, "job_undone", "%s", end.message);
        zend_update_property_string(ce, EG(exception), ZEND_STRL("reason"), end.reason);
        zend_update_property_string(ce, EG(exception), ZEND_STRL("errorClass"), end.error_class);
        zend_update_property_bool(ce, EG(exception), ZEND_STRL("wasDead"), end.was_dead);
    }
}

ZEND_METHOD(JobQueue_Internal_JobInternals, checkUndos)
{
    zval *object;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_throw_if_undos_ended(php_jobq_job_from(Z_OBJ_P(object))->job);
}

/* ---- sleep() and waitFor() ------------------------------------------------------------------- */

/* Treats a negative duration as 0. A handler that passes `$deadline - time()` computes it again
 * in every run, also after the deadline. */
static zend_result read_duration(double seconds, const char *name, int64_t *ms_out)
{
    return php_jobq_seconds_to_ms(seconds < 0 ? 0 : seconds, name, ms_out);
}

/* Converts an optional timeout. If `seconds` is NULL, the result is -1, which means no timeout. */
static zend_result read_timeout(zval *seconds, const char *name, int64_t *ms_out)
{
    *ms_out = -1;
    return seconds ? read_duration(zval_get_double(seconds), name, ms_out) : SUCCESS;
}

ZEND_METHOD(JobQueue_Job, sleep)
{
    char *name;
    size_t n;
    double seconds;
    int64_t ms;
    jobq_step step;
    php_jobq_accept_interval(execute_data, /* argument */ 2);
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_PATH(name, n)
        Z_PARAM_DOUBLE(seconds)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_can_begin(ZEND_THIS, name);
    if (job && read_duration(seconds, "seconds", &ms) == SUCCESS) {
        continue_or_end_run(job, name, jobq_job_sleep(job->job, name, ms, &step), &step);
    }
}

/* Sets `value` and returns the name of the signal, or returns NULL after throwing. */
static const char *wait_for(zval *self, const char *const *names, size_t count, zval *timeout,
                            zval *value)
{
    int64_t ms;
    size_t index;
    jobq_step step;
    const char *name = count ? names[0] : "";
    php_jobq_job *job = require_can_begin(self, name);
    if (!job || read_timeout(timeout, "timeout", &ms) == FAILURE) {
        return NULL;
    }

    const int rc = jobq_job_wait_for_any(job->job, names, count, ms, &step, &index);
    if (continue_or_end_run(job, name, rc, &step) == FAILURE) {
        return NULL;
    }
    if (step.state == JOBQ_STEP_TIMED_OUT) {
        php_jobq_throw_coded(php_jobq_ce_signal_timed_out, "signal_timed_out",
                             "the signal \"%s\"%s did not arrive in time", name,
                             count > 1 ? " and its alternatives" : "");
        return NULL;
    }
    return decode(step.value, maps_as_objects(job, &no_type), value) == SUCCESS ? names[index]
                                                                                : NULL;
}

ZEND_METHOD(JobQueue_Job, waitFor)
{
    zend_string *name;
    zval *timeout = NULL;
    php_jobq_accept_interval(execute_data, /* argument */ 2);
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_PATH_STR(name)
        Z_PARAM_OPTIONAL
        Z_PARAM_NUMBER_OR_NULL(timeout)
    ZEND_PARSE_PARAMETERS_END();
    wait_for(ZEND_THIS, (const char *[]){ZSTR_VAL(name)}, 1, timeout, return_value);
}

ZEND_METHOD(JobQueue_Job, waitForAny)
{
    HashTable *list;
    zval *timeout = NULL, value;
    php_jobq_names names;
    php_jobq_accept_interval(execute_data, /* argument */ 2);
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_ARRAY_HT(list)
        Z_PARAM_OPTIONAL
        Z_PARAM_NUMBER_OR_NULL(timeout)
    ZEND_PARSE_PARAMETERS_END();

    if (php_jobq_strings_read(&names, list, "names") == FAILURE) {
        RETURN_THROWS();
    }
    const char *name = wait_for(ZEND_THIS, names.names, names.count, timeout, &value);
    if (name) {
        array_init(return_value);
        add_next_index_string(return_value, name);
        add_next_index_zval(return_value, &value);
    }
    php_jobq_names_free(&names);
}

/* ---- call() and callAll() -------------------------------------------------------------------- */

static void throw_child_failed(const char *name, const jobq_step *child, zval *results,
                               zval *errors)
{
    zend_class_entry *ce = php_jobq_ce_child_failed;
    php_jobq_throw_coded(ce, "child_failed", "step \"%s\": child job %s failed (%s): %s", name,
                         child->child_id, child->error_class, child->error_message);
    zend_update_property_string(ce, EG(exception), ZEND_STRL("id"), child->child_id);
    zend_update_property_string(ce, EG(exception), ZEND_STRL("reason"), child->error_class);
    zend_update_property(ce, EG(exception), ZEND_STRL("results"), results);
    zend_update_property(ce, EG(exception), ZEND_STRL("errors"), errors);
}

/* Returns the class of a child job's object, or NULL if the job is given by name. */
static zend_class_entry *job_class_of(zval *item)
{
    ZVAL_DEREF(item);
    item = Z_TYPE_P(item) == IS_ARRAY ? zend_hash_index_find_deref(Z_ARRVAL_P(item), 0) : item;
    return item && Z_TYPE_P(item) == IS_OBJECT ? Z_OBJCE_P(item) : NULL;
}

/* Adds the result of each child job to `results` under its key in `items`, and throws ChildFailed
 * if any has failed. `children` has the outcomes in the order of `items`. */
static void collect_outcomes(const php_jobq_job *job, const char *name, HashTable *items,
                             const jobq_step *children, zval *results)
{
    const jobq_step *child = children;
    const jobq_step *first_failed = NULL;
    zend_string *key;
    zend_ulong index;
    zval errors;
    array_init(&errors);
    ZEND_HASH_FOREACH_KEY_VAL (items, index, key, zval * item) {
        const php_jobq_declared type = php_jobq_result_type(job_class_of(item));
        if (child->state == JOBQ_STEP_DONE) {
            decode_result(job, name, &type, child->value, php_jobq_add_null(results, key, index));
        } else {
            first_failed = first_failed ? first_failed : child;
            ZVAL_STRING(php_jobq_add_null(&errors, key, index), child->error_message);
        }
        if (EG(exception)) {
            break;
        }
        child++;
    }
    ZEND_HASH_FOREACH_END();
    if (first_failed && !EG(exception)) {
        throw_child_failed(name, first_failed, results, &errors);
    }
    zval_ptr_dtor(&errors);
}

/* Like collect_outcomes(), for the undo of a call, which must run even if children have failed.
 * Failed children are left out, and a missing result is null whatever its declared type. */
static void collect_results_for_undo(const php_jobq_job *job, const char *name, HashTable *items,
                                     const jobq_step *children, zval *results)
{
    const jobq_step *child = children;
    zend_string *key;
    zend_ulong index;
    ZEND_HASH_FOREACH_KEY_VAL (items, index, key, zval * item) {
        const php_jobq_declared type = php_jobq_result_type(job_class_of(item));
        if (child->state == JOBQ_STEP_DONE) {
            decode_result(job, name, child->value.body ? &type : &no_type, child->value,
                          php_jobq_add_null(results, key, index));
        }
        if (EG(exception)) {
            break;
        }
        child++;
    }
    ZEND_HASH_FOREACH_END();
}

/* Orders array elements by key, with integer keys (`h`) before string keys. */
static int compare_keys(Bucket *a, Bucket *b)
{
    if (a->key && b->key) {
        return zend_binary_strcmp(ZSTR_VAL(a->key), ZSTR_LEN(a->key), ZSTR_VAL(b->key),
                                  ZSTR_LEN(b->key));
    }
    if (a->key || b->key) {
        return a->key ? 1 : -1;
    }
    return ZEND_THREEWAY_COMPARE((zend_long)a->h, (zend_long)b->h);
}

/* Joins the array's keys with NUL bytes, or returns "" for a list. The library uses this to check
 * that every run calls the same child jobs. */
static zend_string *join_keys(HashTable *items)
{
    smart_str out = {0};
    zend_string *key;
    zend_ulong index;
    if (zend_array_is_list(items)) {
        return ZSTR_EMPTY_ALLOC();
    }
    ZEND_HASH_FOREACH_KEY (items, index, key) {
        if (key) {
            smart_str_append(&out, key);
        } else {
            smart_str_append_long(&out, (zend_long)index);
        }
        smart_str_appendc(&out, '\0');
    }
    ZEND_HASH_FOREACH_END();
    return smart_str_extract(&out);
}

typedef struct {
    step_function function; /* not initialized if the call has no undo */
    zval *options[JOBQ_ARRAY_LENGTH(option_names)];
    bool is_of_one_child; /* from call(): the undo gets one result instead of an array */
} children_undo;

/* Implements call() and callAll(). The first run pushes the child jobs and ends. A later run fills
 * the empty array `results`, or runs the undo. `items` are as in Queue::batch(), and `within` is
 * the timeout or NULL. */
static void call_children(zval *self, const char *name, HashTable *items, zval *within,
                          children_undo *undo, zval *results)
{
    int64_t ms;
    if (read_timeout(within, "within", &ms) == FAILURE) {
        return;
    }
    php_jobq_job *job = require_can_begin(self, name);
    jobq_conf *options =
        job ? php_jobq_conf_of_arguments(JOBQ_SCOPE_HANDLER, option_names, undo->options) : NULL;
    jobq_message **messages = options ? php_jobq_messages_new(items) : NULL;
    if (!messages) {
        jobq_conf_free(options);
        return;
    }

    const size_t n = zend_hash_num_elements(items);
    jobq_step step, *children = ecalloc(n + 1, sizeof(*children));
    zend_string *keys = join_keys(items);
    const jobq_call call = {.messages = messages,
                            .count = n,
                            .keys = ZSTR_VAL(keys),
                            .keys_size = ZSTR_LEN(keys),
                            .timeout_ms = ms,
                            .has_undo = ZEND_FCI_INITIALIZED(undo->function.fci),
                            .undo_options = options};
    const int rc = jobq_job_call(job->job, name, &call, &step, children);
    zend_string_release(keys);
    if (continue_or_end_run(job, name, rc, &step) == SUCCESS) {
        if (step.state == JOBQ_STEP_UNDO) {
            collect_results_for_undo(job, name, items, children, results);
            run_undo(job, name, &step, &undo->function, options,
                     undo->is_of_one_child ? zend_hash_index_find(Z_ARRVAL_P(results), 0)
                                           : results);
        } else {
            collect_outcomes(job, name, items, children, results);
        }
    }
    jobq_conf_free(options);
    efree(children);
    php_jobq_messages_free(messages);
}

ZEND_METHOD(JobQueue_Job, call)
{
    char *name;
    size_t n;
    zval *child, *payload = &EG(uninitialized_zval), *within = NULL, items, results;
    HashTable *options = php_jobq_named_arguments(execute_data);
    children_undo undo = {.is_of_one_child = true};
    php_jobq_accept_interval(execute_data, /* argument */ 4);
    ZEND_PARSE_PARAMETERS_START(2, 5)
        Z_PARAM_PATH(name, n)
        Z_PARAM_ZVAL(child)
        Z_PARAM_OPTIONAL
        Z_PARAM_ZVAL(payload)
        Z_PARAM_NUMBER_OR_NULL(within)
        Z_PARAM_FUNC_OR_NULL(undo.function.fci, undo.function.fcc)
    ZEND_PARSE_PARAMETERS_END();

    /* This is callAll() for the single item [$child, $payload, ...$options]. */
    HashTable *item = options ? zend_array_dup(options) : zend_new_array(2);
    Z_TRY_ADDREF_P(child);
    Z_TRY_ADDREF_P(payload);
    zend_hash_index_update(item, PHP_JOBQ_ITEM_JOB, child);
    zend_hash_index_update(item, PHP_JOBQ_ITEM_PAYLOAD, payload);
    array_init(&items);
    add_next_index_array(&items, item);
    array_init(&results);
    call_children(ZEND_THIS, name, Z_ARRVAL(items), within, &undo, &results);
    if (!EG(exception)) {
        RETVAL_COPY(zend_hash_index_find(Z_ARRVAL(results), 0));
    }
    zval_ptr_dtor(&results);
    zval_ptr_dtor(&items);
}

/* Copies an element of the iterable to the array `items`. It rejects a repeated key, as `yield
 * from` produces, which would silently drop a child job. */
static void collect_item(void *items, zval *key, zval *item)
{
    const uint32_t count = zend_hash_num_elements(items);
    if (array_set_zval_key(items, key, item) == SUCCESS && zend_hash_num_elements(items) == count) {
        zend_string *text = zval_get_string(key);
        php_jobq_throw_usage("jobs: the key \"%s\" occurs twice; each child job needs its own key",
                             ZSTR_VAL(text));
        zend_string_release(text);
    }
}

ZEND_METHOD(JobQueue_Job, callAll)
{
    char *name;
    size_t n;
    zval *jobs, *within = NULL, items, results;
    children_undo undo = {0};
    php_jobq_accept_interval(execute_data, /* argument */ 3);
    ZEND_PARSE_PARAMETERS_START(2, 6)
        Z_PARAM_PATH(name, n)
        Z_PARAM_ITERABLE(jobs)
        Z_PARAM_OPTIONAL
        Z_PARAM_NUMBER_OR_NULL(within)
        Z_PARAM_FUNC_OR_NULL(undo.function.fci, undo.function.fcc)
        Z_PARAM_ZVAL_OR_NULL(undo.options[OPTION_TRIES])
        Z_PARAM_ZVAL_OR_NULL(undo.options[OPTION_BACKOFF])
    ZEND_PARSE_PARAMETERS_END();

    array_init(&items);
    php_jobq_each(jobs, collect_item, Z_ARRVAL(items));
    /* The library matches children by position, but the application may list them in another order
     * in each run. They are therefore sorted by key. */
    HashTable *sorted = zend_array_dup(Z_ARRVAL(items));
    zend_hash_sort(sorted, compare_keys, /* renumber */ false);
    array_init(&results);
    if (!EG(exception)) {
        call_children(ZEND_THIS, name, sorted, within, &undo, &results);
    }

    RETVAL_ARR(zend_array_dup(Z_ARRVAL(items))); /* the results get the caller's order of keys */
    zend_hash_copy(Z_ARRVAL_P(return_value), Z_ARRVAL(results), zval_add_ref);
    zval_ptr_dtor(&results);
    zend_array_destroy(sorted);
    zval_ptr_dtor(&items);
}

/* ---- Queue ----------------------------------------------------------------------------------- */

ZEND_METHOD(JobQueue_Queue, signal)
{
    char *id, *name, *key = NULL;
    size_t id_n, name_n, key_n;
    zval *value = &EG(uninitialized_zval);
    ZEND_PARSE_PARAMETERS_START(2, 4)
        Z_PARAM_PATH(id, id_n)
        Z_PARAM_PATH(name, name_n)
        Z_PARAM_OPTIONAL
        Z_PARAM_ZVAL(value)
        Z_PARAM_PATH_OR_NULL(key, key_n)
    ZEND_PARSE_PARAMETERS_END();

    /* $queue->using($pdo)->signal() belongs to the transaction of $pdo. In an application's tests,
     * the queue is not in that database, so a helper imitates the transaction. */
    if (UNEXPECTED(php_jobq_is_view_in_test(ZEND_THIS))) {
        php_jobq_view_push_in_test(INTERNAL_FUNCTION_PARAM_PASSTHRU);
        return;
    }
    php_jobq_queue *queue = php_jobq_queue_get_for_push(ZEND_THIS);
    zend_string *encoded = queue ? php_jobq_encode_string(value, "payload") : NULL;
    if (encoded) {
        const int rc = jobq_queue_signal(queue->queue, id, name, value_of(encoded), key);
        RETVAL_BOOL(php_jobq_check(rc) == SUCCESS && rc != JOBQ_SIGNAL_JOB_ENDED);
        zend_string_release(encoded);
    }
    if (EG(exception) && EG(exception)->ce == php_jobq_ce_not_found) {
        zval ids;
        array_init(&ids);
        add_next_index_string(&ids, id);
        zend_update_property(php_jobq_ce_not_found, EG(exception), ZEND_STRL("ids"), &ids);
        zval_ptr_dtor(&ids);
    }
}

/* ---- the class ------------------------------------------------------------------------------- */

static zend_object *create_step(zend_class_entry *ce)
{
    return php_jobq_object_new(ce, &object_handlers);
}

void php_jobq_register_step(void)
{
    step_ce = register_class_JobQueue_Step();
    step_ce->create_object = create_step;
    php_jobq_handlers_init(&object_handlers, offsetof(step_object, std), zend_object_std_dtor,
                           zend_std_get_gc);
}
