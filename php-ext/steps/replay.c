/* SPDX-License-Identifier: MIT
 *
 * Job::step(), which runs a named part of a handler and stores its outcome, so that a retry of the
 * job does not repeat it (doc/guides/steps.md):
 *
 *     $id = $job->step('charge', fn () => charge($order), undo: fn () => refund($order));
 *
 * Every run of the job starts the handler from the top, and step() asks the library for the step's
 * state:
 *
 *     RUNNING  call the function, and store its result or exception
 *     DONE     return the result that an earlier run has stored
 *     FAILED   throw StepFailed, because the function has used up its tries
 *     UNDO     call `undo`, because the job has failed later on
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

/* Gets the step's state. Returns FAILURE after an error, or if the job is suspended instead. */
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
    } else if (!step.error_class) { /* DONE, with a result */
        php_jobq_step_decode_result(job, name, &type, step.value, return_value);
    }

    /* In `$job->step('send', fn() => $mailer->send($mail))`, the function may return an object that
     * cannot be stored, and that nobody needs. Such a step is DONE, but has an `error_class`. It
     * throws only if the PHP caller uses the return value (USED_RET). */
    if (step.error_class && !EG(exception) && USED_RET()) {
        php_jobq_throw_coded(php_jobq_ce_invalid_step_value, "invalid_step_value", "%s",
                             step.error_message);
    }
    if (EG(exception) && EG(exception)->ce == php_jobq_ce_invalid_step_value) {
        ZVAL_OBJ_COPY(&job->invalid_value, EG(exception)); /* the next step rethrows it */
    }
    jobq_conf_free(options);
}
