/* SPDX-License-Identifier: MIT
 *
 * The methods of Queue that create and preview schedules.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>

enum { DEFAULT_RUNS = 5 };

ZEND_METHOD(JobQueue_Queue, schedule)
{
    zend_string *name;
    zval *job, *payload = NULL;
    HashTable *options = php_jobq_named_arguments(execute_data);
    ZEND_PARSE_PARAMETERS_START(2, 3)
        Z_PARAM_STR(name)
        Z_PARAM_ZVAL(job)
        Z_PARAM_OPTIONAL
        Z_PARAM_ZVAL(payload)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    /* `context` belongs to the job, and all other named arguments to the schedule. */
    zval *context = options ? zend_hash_str_find(options, ZEND_STRL("context")) : NULL;
    jobq_message_reset(queue->message);
    if (php_jobq_message_fill(queue->message, job, payload) == FAILURE ||
        php_jobq_as_job_derive(queue->message, job) == FAILURE ||
        (context && php_jobq_message_set_option(queue->message, "context", context) == FAILURE)) {
        RETURN_THROWS();
    }

    jobq_conf *conf = php_jobq_conf_new(JOBQ_SCOPE_SCHEDULE, options, /* except */ "context");
    if (!conf) {
        RETURN_THROWS();
    }
    int rc =
        jobq_queue_schedule(queue->queue, ZSTR_VAL(name), ZSTR_LEN(name), queue->message, conf);
    jobq_conf_free(conf);
    php_jobq_check(rc);
    RETURN_BOOL(rc != JOBQ_SCHEDULE_UNCHANGED);
}

/* Returns a date as Unix time in milliseconds, or the current time if `date` is NULL. Returns -1,
 * which the library rejects, if the date is uninitialized, before 1970 or too large. */
static int64_t date_to_ms(zval *date)
{
    int64_t seconds = (int64_t)time(NULL);
    uint32_t microseconds = 0;
    if (date && !php_jobq_time_read(date, &seconds, &microseconds)) {
        return -1;
    }
    return seconds >= 0 && seconds < INT64_MAX / 1000 ? seconds * 1000 + microseconds / 1000 : -1;
}

ZEND_METHOD(JobQueue_Queue, previewSchedule)
{
    static const char *const names[] = {"cron", "every", "timezone", NULL};
    zval *values[] = {NULL, NULL, NULL}, *after = NULL;
    zend_long count = DEFAULT_RUNS;
    int64_t runs[JOBQ_SCHEDULE_MAX_RUNS];
    ZEND_PARSE_PARAMETERS_START(0, 5)
        Z_PARAM_OPTIONAL
        Z_PARAM_ZVAL(values[0])
        Z_PARAM_ZVAL(values[1])
        Z_PARAM_ZVAL(values[2])
        Z_PARAM_LONG(count)
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(after, php_date_get_interface_ce())
    ZEND_PARSE_PARAMETERS_END();

    jobq_conf *conf = php_jobq_conf_of_arguments(JOBQ_SCOPE_SCHEDULE, names, values);
    const int listed = conf ? jobq_schedule_preview(conf, date_to_ms(after), count, runs) : 0;
    php_jobq_check(listed);
    jobq_conf_free(conf);
    array_init(return_value);
    for (int i = 0; i < listed; i++) {
        php_jobq_time_make_ms(php_jobq_add_null(return_value, NULL, (zend_ulong)i), runs[i]);
    }
}
