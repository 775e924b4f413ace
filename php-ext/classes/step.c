/* SPDX-License-Identifier: MIT
 *
 * The class Step. Calls a step's function or undo, and stores its checkpoints and result.
 */
#include "php_jobqueue.h"

#include "arginfo/step_arginfo.h"
#include "steps/steps.h"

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
static const php_jobq_declared no_type; /* for a cursor, which has no declared type */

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
        php_jobq_step_fail_and_end_run(self->job, &self->step, self->options);
        return FAILURE;
    }
    return SUCCESS;
}

void php_jobq_step_run_function(php_jobq_job *job, const char *name, jobq_step *step,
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
