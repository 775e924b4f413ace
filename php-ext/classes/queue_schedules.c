/* SPDX-License-Identifier: MIT
 *
 * The methods of Queue that create and preview schedules (periodic jobs).
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <jobqueue/sys/array.h>

enum { DEFAULT_RUNS = 5 };

/* `context` is the only named argument that belongs to the message instead of the options. */
static zend_result fill_message(php_jobq_queue *queue, zval *job, zval *payload, HashTable *options)
{
    zend_string *name;
    zval *value;
    jobq_message_reset(queue->message);
    if (php_jobq_message_fill(queue->message, job, payload) == FAILURE) {
        return FAILURE;
    }
    if (!options) {
        return SUCCESS;
    }
    ZEND_HASH_FOREACH_STR_KEY_VAL (options, name, value) {
        if (name && zend_string_equals_literal(name, "context")) {
            return php_jobq_message_option(queue->message, "context", value);
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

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
    if (!queue || fill_message(queue, job, payload, options) == FAILURE) {
        RETURN_THROWS();
    }
    jobq_conf *conf = php_jobq_conf_new(JOBQ_SCOPE_SCHEDULE, options, "context");
    if (!conf) {
        RETURN_THROWS();
    }
    int rc =
        jobq_queue_schedule(queue->queue, ZSTR_VAL(name), ZSTR_LEN(name), queue->message, conf);
    jobq_conf_free(conf);
    php_jobq_check(rc);
    RETURN_BOOL(rc != JOBQ_SCHEDULE_UNCHANGED);
}

/* Returns the runs as dates, or throws if `count` is an error code. */
static void return_runs(zval *return_value, const int64_t *runs, int count)
{
    if (php_jobq_check(count) == FAILURE) {
        return;
    }
    array_init(return_value);
    for (int i = 0; i < count; i++) {
        zval run;
        php_jobq_time_from_ms(&run, runs[i]);
        add_next_index_zval(return_value, &run);
    }
}

/* Reads a date as Unix time, or the current time if `date` is NULL. Returns -1, which the library
 * rejects, if the date is not initialized or too far from the present. */
static int64_t read_after(zval *date)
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
    static const char *const names[] = {"cron", "every", "timezone"};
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
    jobq_conf *conf = php_jobq_conf_new(JOBQ_SCOPE_SCHEDULE, NULL, NULL);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(names) && values[i] && !EG(exception); i++) {
        php_jobq_conf_set(conf, names[i], values[i]);
    }
    int listed =
        EG(exception) ? JOBQ_EINVAL : jobq_schedule_preview(conf, read_after(after), count, runs);
    jobq_conf_free(conf);
    return_runs(return_value, runs, listed);
}
