/* SPDX-License-Identifier: MIT
 *
 * Registers the exception classes and implements their few methods.
 *
 * RecordedException and StepFailed stand for an exception that was thrown earlier, often in another
 * process. They are rebuilt from its stored class name, message and trace.
 */
#include "php_jobqueue.h"

#include <ext/spl/spl_exceptions.h>

#include "classes/arginfo/exceptions_arginfo.h"

zend_class_entry *php_jobq_ce_exception_interface, *php_jobq_ce_not_retryable,
    *php_jobq_ce_queue_exception, *php_jobq_ce_store_error, *php_jobq_ce_outcome_unknown,
    *php_jobq_ce_duplicate_job, *php_jobq_ce_lease_lost, *php_jobq_ce_payload_error,
    *php_jobq_ce_not_found, *php_jobq_ce_job_timeout, *php_jobq_ce_job_stop,
    *php_jobq_ce_recorded_error, *php_jobq_ce_retry_after, *php_jobq_ce_queue_full,
    *php_jobq_ce_guard_failed, *php_jobq_ce_job_dead, *php_jobq_ce_wait_timeout,
    *php_jobq_ce_action_incomplete, *php_jobq_ce_uncommitted, *php_jobq_ce_signal_timed_out,
    *php_jobq_ce_step_failed, *php_jobq_ce_child_failed, *php_jobq_ce_invalid_step_value,
    *php_jobq_ce_invalid_secret, *php_jobq_ce_step_exception, *php_jobq_ce_job_undone,
    *php_jobq_ce_undo_failed, *php_jobq_ce_push_incomplete;

ZEND_METHOD(JobQueue_QueueException, isRetryable)
{
    zval rv;
    ZEND_PARSE_PARAMETERS_NONE();
    zval *value = zend_read_property(php_jobq_ce_queue_exception, Z_OBJ_P(ZEND_THIS),
                                     ZEND_STRL("retryable"), /* silent */ true, &rv);
    RETURN_BOOL(zend_is_true(value));
}

ZEND_METHOD(JobQueue_RetryAfter, __construct)
{
    zval *seconds, *previous = NULL;
    zend_string *message = NULL;
    int64_t ms; /* unused: the conversion only validates the delay */
    php_jobq_accept_interval(execute_data, 1);
    ZEND_PARSE_PARAMETERS_START(1, 3)
        Z_PARAM_NUMBER(seconds)
        Z_PARAM_OPTIONAL
        Z_PARAM_STR(message)
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(previous, zend_ce_throwable)
    ZEND_PARSE_PARAMETERS_END();

    if (php_jobq_seconds_to_ms(zval_get_double(seconds), "seconds", &ms) == FAILURE) {
        RETURN_THROWS();
    }
    zend_object *self = Z_OBJ_P(ZEND_THIS);
    zend_update_property(php_jobq_ce_retry_after, self, ZEND_STRL("seconds"), seconds);
    if (message) {
        zend_update_property_str(zend_ce_exception, self, ZEND_STRL("message"), message);
    }
    if (previous) {
        zend_update_property_ex(zend_ce_exception, self, ZSTR_KNOWN(ZEND_STR_PREVIOUS), previous);
    }
    php_jobq_set_error_code(self, "retry_after");
}

zend_string *php_jobq_uncommitted_message(const zend_string *connection)
{
    return zend_strpprintf(0,
                           "a transaction was left open on the connection \"%s\" and has been "
                           "rolled back; commit or roll back before returning",
                           ZSTR_VAL(connection));
}

void php_jobq_uncommitted_init(zend_object *exception, const zend_string *connection)
{
    zend_string *message = php_jobq_uncommitted_message(connection);
    zend_update_property_str(zend_ce_exception, exception, ZEND_STRL("message"), message);
    zend_string_release(message);
    php_jobq_set_error_code(exception, "uncommitted_transaction");
}

ZEND_METHOD(JobQueue_UncommittedTransaction, __construct)
{
    zend_string *connection;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_STR(connection)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_uncommitted_init(Z_OBJ_P(ZEND_THIS), connection);
}

static void set_string(zend_object *self, const char *name, size_t n, const char *string)
{
    if (string) {
        zend_update_property_string(self->ce, self, name, n, string);
    } else {
        zend_update_property_null(self->ce, self, name, n);
    }
}

void php_jobq_recorded_exception_make(zval *out, const jobq_info *info)
{
    const char *class_name = NULL, *message = NULL, *location = NULL, *trace = NULL;
    ZVAL_NULL(out);
    if (!jobq_info_error(info, &class_name, &message, &location, &trace)) {
        return;
    }
    object_init_ex(out, php_jobq_ce_recorded_error);
    zend_object *self = Z_OBJ_P(out);
    zend_update_property_string(zend_ce_exception, self, ZEND_STRL("message"),
                                message ? message : "");
    set_string(self, ZEND_STRL("className"), class_name);
    set_string(self, ZEND_STRL("location"), location);
    set_string(self, ZEND_STRL("recordedTrace"), trace);
    /* An error without a class, such as a crash, was never an exception. This object stands for it
     * in error trackers, so it gets the file, line and trace at which the job was interrupted. */
    if (!class_name) {
        php_jobq_trace_apply(self, location, trace);
    }
    php_jobq_set_error_code(self, "recorded");
}

static const char *find_string(const HashTable *array, const char *key)
{
    const zval *value = array ? zend_hash_str_find(array, key, strlen(key)) : NULL;
    return value && Z_TYPE_P(value) == IS_STRING ? Z_STRVAL_P(value) : NULL;
}

ZEND_METHOD(JobQueue_RecordedException, applyTrace)
{
    zend_object *exception;
    HashTable *error;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJ_OF_CLASS(exception, zend_ce_throwable)
        Z_PARAM_ARRAY_HT_OR_NULL(error)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_trace_apply(exception, find_string(error, "location"), find_string(error, "trace"));
    RETURN_OBJ_COPY(exception);
}

void php_jobq_step_failed_init(zend_object *self, const char *name, const jobq_step *step,
                               zval *code)
{
    set_string(self, ZEND_STRL("step"), name);
    set_string(self, ZEND_STRL("errorClass"), step->error_class ? step->error_class : "");
    set_string(self, ZEND_STRL("message"), step->error_message ? step->error_message : "");
    set_string(self, ZEND_STRL("location"), step->error_where);
    set_string(self, ZEND_STRL("recordedTrace"), step->error_trace);
    if (Z_TYPE_P(code) == IS_LONG || Z_TYPE_P(code) == IS_STRING) {
        zend_update_property(self->ce, self, ZEND_STRL("code"), code);
    }
    php_jobq_set_error_code(self, "step_failed");
}

ZEND_METHOD(JobQueue_StepFailed, __construct)
{
    zend_string *name;
    zend_object *original;
    zval rv;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_PATH_STR(name)
        Z_PARAM_OBJ_OF_CLASS(original, zend_ce_throwable)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_error_text text = php_jobq_error_text_of(original, NULL);
    const jobq_step step = {.error_class = ZSTR_VAL(text.class_name),
                            .error_message = ZSTR_VAL(text.message),
                            .error_where = ZSTR_VAL(text.location),
                            .error_trace = ZSTR_VAL(text.trace)};
    php_jobq_step_failed_init(Z_OBJ_P(ZEND_THIS), ZSTR_VAL(name), &step,
                              php_jobq_exception_property(original, ZEND_STR_CODE, &rv));
    php_jobq_error_text_free(&text);
}

void php_jobq_register_exceptions(void)
{
    php_jobq_ce_exception_interface = register_class_JobQueue_ExceptionInterface(zend_ce_throwable);
    php_jobq_ce_not_retryable = register_class_JobQueue_NotRetryable();
    php_jobq_ce_queue_exception = register_class_JobQueue_QueueException(
        spl_ce_RuntimeException, php_jobq_ce_exception_interface);

    zend_class_entry *base = php_jobq_ce_queue_exception;
    php_jobq_ce_store_error = register_class_JobQueue_StoreException(base);
    php_jobq_ce_outcome_unknown = register_class_JobQueue_OutcomeUnknown(base);
    php_jobq_ce_duplicate_job = register_class_JobQueue_DuplicateJob(base);
    php_jobq_ce_queue_full = register_class_JobQueue_QueueFull(base);
    php_jobq_ce_guard_failed = register_class_JobQueue_GuardFailed(base);
    php_jobq_ce_push_incomplete = register_class_JobQueue_PushIncomplete(base);
    php_jobq_ce_job_dead = register_class_JobQueue_JobDead(base);
    php_jobq_ce_action_incomplete = register_class_JobQueue_ActionIncomplete(base);
    php_jobq_ce_wait_timeout = register_class_JobQueue_WaitTimeout(base);
    php_jobq_ce_lease_lost = register_class_JobQueue_LeaseLost(base);
    php_jobq_ce_payload_error = register_class_JobQueue_PayloadException(base);
    php_jobq_ce_not_found = register_class_JobQueue_NotFound(base);
    php_jobq_ce_job_timeout = register_class_JobQueue_JobTimeout(base);
    php_jobq_ce_job_stop = register_class_JobQueue_JobStop(base);
    php_jobq_ce_recorded_error = register_class_JobQueue_RecordedException(base);
    php_jobq_ce_retry_after = register_class_JobQueue_RetryAfter(base);

    php_jobq_ce_uncommitted =
        register_class_JobQueue_UncommittedTransaction(base, php_jobq_ce_not_retryable);
    php_jobq_ce_step_exception =
        register_class_JobQueue_StepException(base, php_jobq_ce_not_retryable);
    php_jobq_ce_invalid_step_value =
        register_class_JobQueue_InvalidStepValue(base, php_jobq_ce_not_retryable);
    php_jobq_ce_invalid_secret =
        register_class_JobQueue_InvalidSecret(base, php_jobq_ce_not_retryable);
    php_jobq_ce_job_undone = register_class_JobQueue_JobUndone(base, php_jobq_ce_not_retryable);
    php_jobq_ce_undo_failed = register_class_JobQueue_UndoFailed(base, php_jobq_ce_not_retryable);

    php_jobq_ce_signal_timed_out =
        register_class_JobQueue_SignalTimedOut(php_jobq_ce_step_exception);
    php_jobq_ce_step_failed = register_class_JobQueue_StepFailed(php_jobq_ce_step_exception);
    php_jobq_ce_child_failed = register_class_JobQueue_ChildFailed(php_jobq_ce_step_exception);
}
