/* SPDX-License-Identifier: MIT
 *
 * JobInfo: a read-only snapshot of a stored job.
 */
#include "php_jobqueue.h"

#include "job_info_arginfo.h"

zend_class_entry *php_jobq_ce_job_info;

ZEND_METHOD(JobQueue_JobInfo, __construct)
{
    ZEND_PARSE_PARAMETERS_NONE();
}

/* Adds a decoded payload or result and its error. Without a body, the value is null. */
static void add_body(zval *array, const char *key, const void *body, size_t n, int format,
                     const char *error_key, const char *error)
{
    zval value;
    ZVAL_NULL(&value);
    if (body && php_jobq_decode(format, body, n, /* maps_as_objects */ false, &value) < 0) {
        ZVAL_NULL(&value);
        error = jobq_error_message(jobq_error_last());
    }
    add_assoc_zval(array, key, &value);
    if (error) {
        add_assoc_string(array, error_key, *error ? error : "cannot decode the value");
    } else {
        add_assoc_null(array, error_key);
    }
}

static void add_payload(zval *array, const jobq_info *info, bool with_payload)
{
    size_t n;
    int format;
    const void *body = jobq_info_body(info, &n, &format);
    const char *error = NULL;
    if (!with_payload) {
        error = "the payload is omitted because it may have crashed an earlier attempt";
    } else if (jobq_info_check(info) < 0) {
        error = jobq_error_message(jobq_error_last());
    }
    add_body(array, "payload", error ? NULL : body, n, format, "payloadError", error);
}

static void add_result(zval *array, const jobq_info *info)
{
    size_t n;
    int format;
    const char *error = NULL;
    const void *body = jobq_info_result(info, &n, &format, &error);
    add_body(array, "result", body, n, format, "resultError", error);
}

static bool context_pair(const void *info, size_t i, php_jobq_pair *pair)
{
    return jobq_info_context(info, i, &pair->key, &pair->key_n, &pair->value, &pair->value_n);
}

void php_jobq_job_info_make(zval *out, const jobq_info *info, bool with_payload)
{
    php_jobq_record record;
    zval value;
    jobq_info_fields(info, php_jobq_record_begin(&record));
    php_jobq_state_make(&value, (jobq_state)jobq_info_number(info, JOBQ_INFO_STATE));
    add_assoc_zval(&record.array, "state", &value); /* replaces the state's name */
    php_jobq_context(&value, context_pair, info);
    add_assoc_zval(&record.array, "context", &value);
    add_payload(&record.array, info, with_payload);
    add_result(&record.array, info);
    php_jobq_record_to_object(&record, php_jobq_ce_job_info, out);
}

void php_jobq_register_job_info(void)
{
    php_jobq_ce_job_info = register_class_JobQueue_JobInfo();
}
