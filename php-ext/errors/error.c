/* SPDX-License-Identifier: MIT
 *
 * Converts library errors to exceptions. Usage errors become \ValueError or \TypeError. All others
 * become a QueueException whose errorCode is the library's name for the error.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/array.h>

/* Codes that are not listed become a plain QueueException. */
static const struct {
    int code;
    zend_class_entry **ce;
    const char *subject_property; /* receives what the error is about, such as a job's id */
} error_classes[] = {
    {JOBQ_ECONNECT, &php_jobq_ce_store_error, NULL},
    {JOBQ_EIO, &php_jobq_ce_store_error, NULL},
    {JOBQ_ETIMEOUT, &php_jobq_ce_store_error, NULL},
    {JOBQ_EBUSY, &php_jobq_ce_store_error, NULL},
    {JOBQ_EPROTO, &php_jobq_ce_store_error, NULL},
    {JOBQ_EINTR, &php_jobq_ce_store_error, NULL},
    {JOBQ_EUNKNOWN, &php_jobq_ce_outcome_unknown, "id"},
    {JOBQ_EEXISTS, &php_jobq_ce_duplicate_job, "id"},
    {JOBQ_ELEASE, &php_jobq_ce_lease_lost, NULL},
    {JOBQ_EPAYLOAD, &php_jobq_ce_payload_error, "path"},
    {JOBQ_ELIMIT, &php_jobq_ce_payload_error, "path"},
    {JOBQ_ENOTFOUND, &php_jobq_ce_not_found, NULL},
    {JOBQ_EFULL, &php_jobq_ce_queue_full, "queue"},
    {JOBQ_EGUARD, &php_jobq_ce_guard_failed, NULL},
    {JOBQ_EDEAD, &php_jobq_ce_job_dead, "id"},
    {JOBQ_EINCOMPLETE, &php_jobq_ce_action_incomplete, NULL},
    {JOBQ_EPENDING, &php_jobq_ce_wait_timeout, "id"},
    {JOBQ_ESTATE, &spl_ce_LogicException, NULL},
    {JOBQ_ETRANSACTION, &php_jobq_ce_uncommitted, NULL},
    {JOBQ_ESTEPVALUE, &php_jobq_ce_invalid_step_value, NULL},
};

static zend_class_entry *class_of(const jobq_error *err, const char **property_out)
{
    int code = jobq_error_code(err);
    *property_out = NULL;
    if (code == JOBQ_EINVAL) { /* includes errors found by the store, such as a bad guard script */
        return zend_ce_value_error;
    }
    if (code == JOBQ_ECONF) {
        /* An error from a driver (wrong password, newer schema) is not a usage error. */
        return *jobq_error_driver(err) ? php_jobq_ce_store_error : zend_ce_value_error;
    }
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(error_classes); i++) {
        if (error_classes[i].code == code) {
            *property_out = error_classes[i].subject_property;
            return *error_classes[i].ce;
        }
    }
    return php_jobq_ce_queue_exception;
}

static void make_exception(zval *out, zend_class_entry *ce, const char *message, size_t n)
{
    object_init_ex(out, ce);
    zend_update_property_stringl(zend_get_exception_base(Z_OBJ_P(out)), Z_OBJ_P(out),
                                 ZEND_STRL("message"), message, n);
}

void php_jobq_set_error_code(zend_object *exception, const char *error_code)
{
    if (instanceof_function(exception->ce, php_jobq_ce_queue_exception)) {
        zend_update_property_string(php_jobq_ce_queue_exception, exception, ZEND_STRL("errorCode"),
                                    error_code);
    }
}

void php_jobq_error_make(zval *out, const jobq_error *err)
{
    const char *subject_property;
    err = err ? err : jobq_error_last();
    zend_class_entry *ce = class_of(err, &subject_property);
    const char *message = jobq_error_message(err);
    make_exception(out, ce, message, strlen(message));
    if (!instanceof_function(ce, php_jobq_ce_queue_exception)) {
        return;
    }

    php_jobq_set_error_code(Z_OBJ_P(out), jobq_error_name(jobq_error_code(err)));
    zend_update_property_bool(php_jobq_ce_queue_exception, Z_OBJ_P(out), ZEND_STRL("retryable"),
                              jobq_error_is_retryable(err));
    if (subject_property) {
        const char *value = jobq_error_subject(err);
        if (!*value && ce == php_jobq_ce_payload_error) {
            value = "payload"; /* the path of the whole payload */
        }
        zend_update_property_string(ce, Z_OBJ_P(out), subject_property, strlen(subject_property),
                                    value);
    }
    if (ce == php_jobq_ce_queue_full) { /* this error has the capacity as its native code */
        zend_update_property_long(ce, Z_OBJ_P(out), ZEND_STRL("capacity"),
                                  (zend_long)jobq_error_native(err));
    }
}

zend_result php_jobq_throw_last(void)
{
    zval exception;
    if (!EG(exception)) {
        php_jobq_error_make(&exception, NULL);
        zend_throw_exception_object(&exception);
    }
    return FAILURE;
}

zval *php_jobq_exception_property(zend_object *exception, zend_known_string_id name, zval *rv)
{
    return zend_read_property_ex(zend_get_exception_base(exception), exception, ZSTR_KNOWN(name),
                                 /* silent */ true, rv);
}

const char *php_jobq_exception_text(zend_object *exception, zend_known_string_id name)
{
    zval rv;
    const zval *text = php_jobq_exception_property(exception, name, &rv);
    return Z_TYPE_P(text) == IS_STRING ? Z_STRVAL_P(text) : "";
}

zend_object *php_jobq_exception_previous(zend_object *exception)
{
    zval rv;
    zval *previous = php_jobq_exception_property(exception, ZEND_STR_PREVIOUS, &rv);
    return Z_TYPE_P(previous) == IS_OBJECT ? Z_OBJ_P(previous) : NULL;
}

zend_result php_jobq_throw_coded(zend_class_entry *ce, const char *error_code, const char *fmt, ...)
{
    zval exception;
    va_list args;
    va_start(args, fmt);
    zend_string *message = zend_vstrpprintf(0, fmt, args);
    va_end(args);
    make_exception(&exception, ce, ZSTR_VAL(message), ZSTR_LEN(message));
    zend_string_release(message);
    if (error_code) {
        php_jobq_set_error_code(Z_OBJ(exception), error_code);
    }
    zend_throw_exception_object(&exception);
    return FAILURE;
}

void php_jobq_throw_interrupt(int kind, jobq_job *job)
{
    if (kind == JOBQ_INTERRUPT_TIMEOUT) {
        php_jobq_throw_coded(php_jobq_ce_job_timeout, "timed_out",
                             "the job exceeded its timeout of %.14g s",
                             (double)jobq_job_get(job, JOBQ_JOB_TIMEOUT_MS) / 1000.0);
    } else if (kind == JOBQ_INTERRUPT_STOP && jobq_job_is_cancelled(job)) {
        php_jobq_throw_coded(php_jobq_ce_job_stop, "cancelled", "the job was cancelled");
    } else if (kind == JOBQ_INTERRUPT_STOP) {
        php_jobq_throw_coded(php_jobq_ce_job_stop, "stopped",
                             "the worker is stopping and cannot wait for the job");
    }
}

void php_jobq_throw_lease_lost(void)
{
    php_jobq_throw_coded(php_jobq_ce_lease_lost, jobq_error_name(JOBQ_ELEASE),
                         "the job's lease was lost, so its outcome cannot be stored");
}

zend_result php_jobq_error_prefix(const char *prefix, const zend_string *subject)
{
    zval message;
    zend_object *thrown = EG(exception);
    if (instanceof_function(thrown->ce, zend_ce_throwable)) { /* not exit() in an autoloader */
        const char *cause = php_jobq_exception_text(thrown, ZEND_STR_MESSAGE);
        ZVAL_STR(&message, strpprintf(0, "%s \"%s\": %s", prefix, ZSTR_VAL(subject), cause));
        zend_update_property_ex(zend_get_exception_base(thrown), thrown,
                                ZSTR_KNOWN(ZEND_STR_MESSAGE), &message);
        zval_ptr_dtor(&message);
    }
    return FAILURE;
}

void php_jobq_catch(zval *out)
{
    zend_object *thrown = EG(exception);
    GC_ADDREF(thrown);
    zend_clear_exception();
    ZVAL_OBJ(out, thrown);
}
