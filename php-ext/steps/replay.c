/* SPDX-License-Identifier: MIT
 *
 * Job::step():
 *
 *     $id = $job->step('charge', fn () => charge($order), undo: fn () => refund($order));
 *
 * In every run, it asks the library for the step's state:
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

static const char *const option_names[] = {"tries", "backoff", "timeout", "failOnTimeout", NULL};
enum { OPTION_TRIES, OPTION_BACKOFF, OPTION_TIMEOUT, OPTION_FAIL_ON_TIMEOUT };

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
        php_jobq_step_run_function(job, name, &step, &function, &type, options, return_value);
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
