/* SPDX-License-Identifier: MIT
 *
 * Decides whether a run may continue at a step, and leaves the handler if the job is suspended:
 *
 *     $job->sleep('trial', 86400);    // this run of the handler ends here
 *     sendReminder();                 // tomorrow's run gets here
 *
 * The handler's own `catch (Throwable)` must not prevent that, so the stack is unwound with an
 * internal exception that PHP code cannot catch.
 */
#include "php_jobqueue.h"

#include "steps/steps.h"

/* Ends the run as PHP ends a destroyed fiber: finally blocks run, but no catch block does. Without
 * a boundary, that would silently end the script, so a LogicException is thrown instead. Always
 * returns FAILURE. */
static zend_result end_run(php_jobq_job *job, const char *name)
{
    const php_jobq_attempt *attempt = php_jobq_attempt_of(job);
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

static void throw_if_interrupted(const php_jobq_job *job)
{
    php_jobq_attempt *attempt = php_jobq_attempt_of(job);
    if (!attempt) {
        return;
    }
    php_jobq_throw_if_interrupted(attempt); /* throws only for a new interruption */
    if (!EG(exception)) {
        /* The handler may have caught an earlier one and gone on to this step. Throw it again. */
        php_jobq_throw_interrupt(attempt->interrupt, attempt->job);
    }
}

zend_result php_jobq_continue_or_end_run(php_jobq_job *job, const char *name, int rc,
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

ZEND_METHOD(JobQueue_Job, isSuspended)
{
    ZEND_PARSE_PARAMETERS_NONE();
    const php_jobq_job *job = php_jobq_job_from(Z_OBJ_P(ZEND_THIS));
    RETURN_BOOL(job->job ? jobq_job_is_suspended(job->job)
                         : job->outcome == JOBQ_OUTCOME_SUSPENDED);
}

ZEND_METHOD(JobQueue_Internal_JobInternals, stepDetail)
{
    zval *object;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
    ZEND_PARSE_PARAMETERS_END();
    const char *detail = jobq_job_step_detail(php_jobq_job_from(Z_OBJ_P(object))->job);
    if (detail) {
        RETURN_STRING(detail);
    }
}

/* ---- whether a step may run here ------------------------------------------------------------- */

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
