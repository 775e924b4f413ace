/* SPDX-License-Identifier: MIT
 *
 * Job::step() and the class Step:
 *
 *     $id = $job->step('charge', fn () => charge($order), undo: fn () => refund($order));
 *
 * In every run, step() asks the library for the step's state:
 *
 *     state     step()                                                  using
 *     RUNNING   calls the function, and stores its result or exception
 *     UNDO      calls `undo`, because the job has failed later on       step.result, the stored $id
 *     FAILED    throws StepFailed; the function has used up its tries   step.value, the error code
 *     DONE      returns what an earlier run has stored                  step.value, the stored $id
 *
 * A function may also succeed but return something that cannot be stored, such as a connection. It
 * must not run again, so its step is DONE, with an `error_class` in place of the value.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/array.h>

#include "steps/steps.h"

#include "classes/arginfo/step_arginfo.h"

/* Property indexes, in the order of classes/stubs/step.stub.php. */
enum { P_NAME, P_CURSOR, P_FAILURES, P_KEY, P_RESULT };

typedef struct {
    jobq_step step;
    php_jobq_job *job;  /* NULL once the step's function has ended */
    jobq_conf *options; /* borrowed while `job` is set */
    bool is_standalone; /* created with `new`, as in a unit test; it stores nothing */
    bool has_logged_dropped_preview;
    zend_object std;
} step_object;

static zend_class_entry *step_ce;
static zend_object_handlers object_handlers;
static const php_jobq_declared no_type; /* for a cursor, which has no declared type */

static const char *const option_names[] = {"tries", "backoff", "timeout", "failOnTimeout", NULL};
enum { OPTION_TRIES, OPTION_BACKOFF, OPTION_TIMEOUT, OPTION_FAIL_ON_TIMEOUT };

/* ---- storing the outcome --------------------------------------------------------------------- */

/* Returns the encoded code of the exception, or NULL. That of a PDOException is a string. */
static zend_string *encode_code(zend_object *thrown)
{
    zval rv, *code = php_jobq_exception_property(thrown, ZEND_STR_CODE, &rv);
    const bool has_code = Z_TYPE_P(code) == IS_LONG || Z_TYPE_P(code) == IS_STRING;
    zend_string *encoded = has_code ? php_jobq_encode_string(code, "code") : NULL;
    zend_clear_exception(); /* an unusable code must not hide the failure */
    return encoded;
}

static void store_failure(php_jobq_job *job, jobq_step *step, jobq_conf *options,
                          const jobq_exception *described)
{
    zval thrown;
    php_jobq_attempt *attempt = php_jobq_attempt_of(job);
    ZVAL_OBJ_COPY(&thrown, EG(exception));
    if (job->is_outcome_set) { /* the library will not store it */
        php_jobq_catch_and_log("a step that had already set the job's outcome");
    }
    zend_clear_exception();
    if (attempt) { /* an open transaction would block the store; the returned name is unused */
        zend_tmp_string_release(
            php_jobq_transactions_roll_back(attempt->worker, /* after_job */ true));
    }

    zend_string *code = encode_code(Z_OBJ(thrown));
    const int rc =
        jobq_job_step_failed(job->job, step, described, php_jobq_step_value(code), options);
    php_jobq_continue_or_end_run(job, job->running_step, rc, step);
    if (attempt && rc > 0) {                           /* the step will be tried again */
        php_jobq_assign(&attempt->exception, &thrown); /* for the listeners of job.suspended */
    }
    zend_tmp_string_release(code);
    zval_ptr_dtor(&thrown);
}

/* Stores the pending exception as a failed try, so it does not reach the handler. The next run
 * calls the function again or, without tries left, throws StepFailed. Leaves a timeout, exit() and
 * the like pending. */
static void fail_and_end_run(php_jobq_job *job, jobq_step *step, jobq_conf *options)
{
    if (!job->job || !php_jobq_is_catchable()) { /* such as exit() or a suspension */
        return;
    }
    php_jobq_error_text text;
    const jobq_exception described = php_jobq_describe_exception(EG(exception), job->job, &text);
    if (jobq_exception_fails_step(&described, job->job)) {
        store_failure(job, step, options, &described);
    }
    php_jobq_error_text_free(&text);
}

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

/* Stores a result or cursor with `write`, and decodes it into `out` as a later run would. The
 * handler thus sees the same value in every run. `type` is the function's return type. */
static zend_result store_value(step_object *self, const php_jobq_declared *type, zval *value,
                               int (*write)(jobq_job *, jobq_step *, jobq_step_value), zval *out)
{
    php_jobq_job *job = self->job;
    if (php_jobq_step_ensure_can_store(job, job->running_step) == FAILURE) {
        return FAILURE;
    }
    zend_string *encoded = php_jobq_step_encode(job, type, value);
    if (!encoded) {
        /* Any exception counts here, because toPayload() is user code. */
        wrap_as_invalid_value(job->running_step, zend_ce_throwable);
        return FAILURE;
    }

    const int rc = write(job->job, &self->step, php_jobq_step_value(encoded));
    if (php_jobq_continue_or_end_run(job, job->running_step, rc, &self->step) == SUCCESS) {
        php_jobq_step_decode_result(job, job->running_step, type, php_jobq_step_value(encoded),
                                    out);
    } else {
        wrap_as_invalid_value(job->running_step, php_jobq_ce_payload_error);
    }
    zend_string_release(encoded);
    return EG(exception) ? FAILURE : SUCCESS;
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
    php_jobq_continue_or_end_run(job, job->running_step, rc, &self->step);
}

/* ---- calling the function -------------------------------------------------------------------- */

static bool has_step_parameter(const php_jobq_step_function *function)
{
    const zend_function *definition = function->fcc.function_handler; /* NULL for __call() */
    return definition && definition->common.required_num_args > 0;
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

static void leave_function(step_object *self, zval *result_to_free)
{
    php_jobq_job *job = self->job;
    self->job = NULL;
    zval_ptr_dtor(result_to_free);
    OBJ_RELEASE(&self->std);
    job->running_step = NULL;
}

static void set_key_and_cursor(step_object *self, const php_jobq_step_function *function)
{
    char key[JOBQ_STEP_KEY_SIZE];
    if (has_step_parameter(function) &&
        php_jobq_check(jobq_job_step_key(self->job->job, &self->step, key)) == SUCCESS) {
        ZVAL_STRING(OBJ_PROP_NUM(&self->std, P_KEY), key);
    }
    if (!EG(exception)) {
        php_jobq_step_decode_untyped(self->job, self->step.value,
                                     OBJ_PROP_NUM(&self->std, P_CURSOR));
    }
}

/* Calls a step's function or undo, and passes the Step `object` if the function has a required
 * parameter. An exception from the function, or from preparing the Step, is stored as a failed try,
 * and the result is then FAILURE. */
static zend_result call_or_store_failure(zval *object, php_jobq_step_function *function,
                                         zval *result)
{
    step_object *self = PHP_JOBQ_FROM(step_object, Z_OBJ_P(object));
    ZVAL_UNDEF(result);
    set_key_and_cursor(self, function);

    const uint32_t argument_count = has_step_parameter(function) ? 1 : 0;
    if (EG(exception) ||
        php_jobq_call(&function->fci.function_name, argument_count, object, result) == FAILURE) {
        fail_and_end_run(self->job, &self->step, self->options);
        return FAILURE;
    }
    return SUCCESS;
}

/* Calls the function, whose return type is `type`, stores its outcome, and updates *step. */
static void run_function(php_jobq_job *job, const char *name, jobq_step *step,
                         php_jobq_step_function *function, const php_jobq_declared *type,
                         jobq_conf *options, zval *return_value)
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

/* If the caller could not decode `step_result`, that pending exception counts as the undo's
 * failure. */
void php_jobq_step_run_undo(php_jobq_job *job, const char *name, const jobq_step *step,
                            php_jobq_step_function *undo, jobq_conf *options, zval *step_result)
{
    zval object, ignored;
    step_object *self = enter_function(job, name, step, options, &object);
    if (!EG(exception)) {
        ZVAL_COPY(OBJ_PROP_NUM(&self->std, P_RESULT), step_result);
    }
    if (call_or_store_failure(&object, undo, &ignored) == SUCCESS &&
        php_jobq_step_ensure_can_store(job, name) == SUCCESS) {
        const jobq_step_value no_result = php_jobq_step_value(NULL);
        const int rc = jobq_job_step_done(job->job, &self->step, no_result);
        php_jobq_continue_or_end_run(job, name, rc, &self->step);
    }
    leave_function(self, &ignored);
}

/* ---- the class Step -------------------------------------------------------------------------- */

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

static bool is_preview_due(const step_object *self)
{
    return self->job && jobq_job_is_preview_due(self->job->job);
}

/* Catches the exception that says why a preview was dropped, and logs the step's first one. Leaves
 * a timeout, exit() and the like pending. */
static void catch_preview_error(step_object *self)
{
    if (!EG(exception) || !php_jobq_is_catchable()) {
        return;
    }
    php_jobq_error_text text;
    const jobq_exception described = php_jobq_describe_exception(EG(exception), NULL, &text);
    if (jobq_exception_fails_step(&described, self->job ? self->job->job : NULL)) {
        if (!self->has_logged_dropped_preview) {
            php_jobq_log("jobqueue: dropped a preview of step \"%s\": %s",
                         Z_STRVAL_P(OBJ_PROP_NUM(&self->std, P_NAME)),
                         php_jobq_exception_text(EG(exception), ZEND_STR_MESSAGE));
        }
        self->has_logged_dropped_preview = true;
        zend_clear_exception();
    }
    php_jobq_error_text_free(&text);
}

/* A preview is encoded like a job's result, because its reader has no declared type either. */
static void store_preview(step_object *self, zval *value)
{
    zend_string *encoded = php_jobq_encode_string(value, "preview");
    if (encoded && self->job) { /* encoding can run user code */
        php_jobq_check(
            jobq_job_step_preview(self->job->job, &self->step, php_jobq_step_value(encoded)));
    }
    zend_tmp_string_release(encoded);
}

ZEND_METHOD(JobQueue_Step, preview)
{
    zval *value;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_ZVAL(value)
    ZEND_PARSE_PARAMETERS_END();
    step_object *self = PHP_JOBQ_FROM(step_object, Z_OBJ_P(ZEND_THIS));
    if (is_preview_due(self)) {
        store_preview(self, value);
        catch_preview_error(self);
    }
}

ZEND_METHOD(JobQueue_Internal_StepInternals, previewLazily)
{
    zval *object, value;
    php_jobq_step_function function;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, step_ce)
        Z_PARAM_FUNC(function.fci, function.fcc)
    ZEND_PARSE_PARAMETERS_END();
    step_object *self = PHP_JOBQ_FROM(step_object, Z_OBJ_P(object));
    if (!is_preview_due(self)) {
        return;
    }
    ZVAL_UNDEF(&value);
    if (php_jobq_call(&function.fci.function_name, 0, NULL, &value) == SUCCESS) {
        store_preview(self, &value);
    }
    zval_ptr_dtor(&value);
    catch_preview_error(self);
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

/* ---- Job::step() ----------------------------------------------------------------------------- */

static void throw_step_failed(const char *name, const jobq_step *step)
{
    zval code, exception;
    if (php_jobq_step_decode(step->value, /* as_objects */ false, &code) == SUCCESS) {
        object_init_ex(&exception, php_jobq_ce_step_failed);
        php_jobq_step_failed_init(Z_OBJ(exception), name, step, &code);
        zend_throw_exception_object(&exception);
        zval_ptr_dtor(&code);
    }
}

static zend_result begin_step(php_jobq_job *job, const char *name,
                              const php_jobq_step_function *undo, const jobq_conf *options,
                              jobq_step *step_out)
{
    const int rc = ZEND_FCI_INITIALIZED(undo->fci)
                       ? jobq_job_step_begin_with_undo(job->job, name, options, step_out)
                       : jobq_job_step_begin(job->job, name, options, step_out);
    return php_jobq_continue_or_end_run(job, name, rc, step_out);
}

static void run_undo_with_stored_result(php_jobq_job *job, const char *name, const jobq_step *step,
                                        php_jobq_step_function *undo, const php_jobq_declared *type,
                                        jobq_conf *options)
{
    zval result;
    ZVAL_NULL(&result);
    if (step->result.body) {
        php_jobq_step_decode_result(job, name, type, step->result, &result);
    }
    php_jobq_step_run_undo(job, name, step, undo, options, &result);
    zval_ptr_dtor(&result);
}

ZEND_METHOD(JobQueue_Job, step)
{
    char *name;
    size_t n;
    php_jobq_step_function function, undo = {0};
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

    php_jobq_job *job = php_jobq_step_require_can_begin(ZEND_THIS, name);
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
    } else if (!step.error_class) { /* only DONE is left */
        php_jobq_step_decode_result(job, name, &type, step.value, return_value);
    }

    /* A value that could not be stored matters only if the PHP caller uses it (USED_RET). The
     * statement `$job->step('send', fn () => $mailer->send($mail));` does not. */
    if (step.error_class && !EG(exception) && USED_RET()) {
        php_jobq_throw_coded(php_jobq_ce_invalid_step_value, "invalid_step_value", "%s",
                             step.error_message);
    } else if (step.error_class && !EG(exception)) {
        jobq_job_ignore_lost_result(job->job);
    }
    jobq_conf_free(options);
}
