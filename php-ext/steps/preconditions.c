/* SPDX-License-Identifier: MIT
 *
 * Tells the library from where a step is used: inside another step, or in a transaction.
 */
#include "php_jobqueue.h"

#include "steps/steps.h"

/* Calls a framework's callback from guardSteps(), which throws if the framework has a database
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

static zend_result ensure_no_transaction(const php_jobq_job *job, const char *name)
{
    const php_jobq_attempt *attempt = php_jobq_attempt_of(job);
    const char *connection = attempt ? php_jobq_transactions_find_open(attempt->worker) : NULL;
    return EG(exception) ? FAILURE : php_jobq_check(jobq_step_check_caller(name, NULL, connection));
}

zend_result php_jobq_step_ensure_can_store(php_jobq_job *job, const char *name)
{
    /* The run has already ended, and this step is in a finally block, for example. */
    if (job->job && (job->has_unwound || jobq_job_is_suspended(job->job))) {
        return php_jobq_end_run(job, name);
    }
    call_step_guard(job, name);
    if (EG(exception)) {
        return FAILURE;
    }
    if (!job->job || job->kind == PHP_JOBQ_EVENT) {
        return php_jobq_throw_logic("step \"%s\": this Job does not belong to a running attempt",
                                    name);
    }
    return ensure_no_transaction(job, name);
}

php_jobq_job *php_jobq_step_require_can_begin(zval *self, const char *name)
{
    php_jobq_job *job = php_jobq_job_from(Z_OBJ_P(self));
    if (php_jobq_step_ensure_can_store(job, name) == FAILURE) {
        return NULL;
    }
    /* The library does not learn that a function has ended if it has left a transaction open. */
    jobq_job_allow_overlapping_steps(job->job);
    return php_jobq_check(jobq_step_check_caller(name, job->running_step, NULL)) == SUCCESS ? job
                                                                                            : NULL;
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
