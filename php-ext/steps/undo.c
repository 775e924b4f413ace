/* SPDX-License-Identifier: MIT
 *
 * Starts and ends the undoing of a job, also for framework adapters. Job::step() calls the undos
 * themselves.
 */
#include "php_jobqueue.h"

#include "steps/steps.h"

ZEND_METHOD(JobQueue_Job, commit)
{
    jobq_step step;
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_job *job = php_jobq_step_require_can_begin(ZEND_THIS, "commit");
    if (job) {
        php_jobq_continue_or_end_run(job, "commit", jobq_job_commit(job->job, &step), &step);
    }
}

ZEND_METHOD(JobQueue_Job, isUndoing)
{
    ZEND_PARSE_PARAMETERS_NONE();
    const int rc = jobq_job_is_undoing(php_jobq_job_from(Z_OBJ_P(ZEND_THIS))->job);
    RETURN_BOOL(php_jobq_check(rc) == SUCCESS && rc > 0);
}

ZEND_METHOD(JobQueue_Internal_JobInternals, suspendToUndo)
{
    zval *object;
    zend_object *error;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
        Z_PARAM_OBJ_OF_CLASS(error, zend_ce_throwable)
    ZEND_PARSE_PARAMETERS_END();
    const php_jobq_job *job = php_jobq_job_from(Z_OBJ_P(object));
    php_jobq_error_text text;
    const jobq_exception described = php_jobq_describe_exception(error, job->job, &text);
    const int rc = jobq_attempt_begin_undos(job->job, &described);
    php_jobq_error_text_free(&text);
    RETURN_BOOL(php_jobq_check(rc) == SUCCESS && rc > 0);
}

void php_jobq_throw_if_undos_ended(jobq_job *job)
{
    zend_class_entry *ce = php_jobq_ce_job_undone;
    jobq_undo_end end;
    const int rc = jobq_attempt_check_undos(job, &end);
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
