/* SPDX-License-Identifier: MIT
 *
 * Tells the library how user code has ended: by returning, throwing, calling exit(), or leaving a
 * transaction open. The library decides what follows (sys/attempt.h).
 */
#include "outcome.h"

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

void php_jobq_handle_exception(php_jobq_attempt *attempt)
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
void php_jobq_retire_after_exit(php_jobq_attempt *attempt, const char *reason)
{
    attempt->exited = true;
    attempt->worker->exit_status = EG(exit_status);
    jobq_worker_retire(attempt->worker->worker, reason, strlen(reason));
}

void php_jobq_handle_exit(php_jobq_attempt *attempt)
{
    char message[64];
    int n = snprintf(message, sizeof(message), "the handler called exit(%d)", EG(exit_status));
    php_jobq_retire_after_exit(attempt, message);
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

void php_jobq_handle_rollback(php_jobq_attempt *attempt, zend_string *connection)
{
    const bool is_failure_hook = jobq_worker_dead_job(attempt->worker->worker) != NULL;
    if (!is_failure_hook && jobq_decision_apply_rollback(&attempt->decision)) {
        set_uncommitted_error(attempt, connection);
    } else {
        php_jobq_transactions_log_rollback(connection, is_failure_hook ? "failure hook" : "job",
                                           jobq_job_id(attempt->job));
    }
}
