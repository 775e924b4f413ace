/* SPDX-License-Identifier: MIT
 *
 * Queue::pause(), resume(), restartWorkers(), cancel(), clear(), prune() and advanceTime().
 */
#include "php_jobqueue.h"

ZEND_METHOD(JobQueue_Queue, pause)
{
    zend_string *name = NULL;
    double ttl = 0;
    int64_t ttl_ms;
    ZEND_PARSE_PARAMETERS_START(0, 2)
        Z_PARAM_OPTIONAL
        Z_PARAM_STR_OR_NULL(name)
        Z_PARAM_DOUBLE(ttl)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || php_jobq_seconds(ttl, "ttl", &ttl_ms) == FAILURE) {
        RETURN_THROWS();
    }
    php_jobq_check(jobq_queue_pause(queue->queue, name ? ZSTR_VAL(name) : NULL,
                                    name ? ZSTR_LEN(name) : 0, ttl_ms));
}

ZEND_METHOD(JobQueue_Queue, resume)
{
    zend_string *name = NULL;
    ZEND_PARSE_PARAMETERS_START(0, 1)
        Z_PARAM_OPTIONAL
        Z_PARAM_STR_OR_NULL(name)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    php_jobq_check(
        jobq_queue_resume(queue->queue, name ? ZSTR_VAL(name) : NULL, name ? ZSTR_LEN(name) : 0));
}

ZEND_METHOD(JobQueue_Queue, restartWorkers)
{
    zend_string *served = NULL, *name = NULL;
    ZEND_PARSE_PARAMETERS_START(0, 2)
        Z_PARAM_OPTIONAL
        Z_PARAM_STR_OR_NULL(served)
        Z_PARAM_STR_OR_NULL(name)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    php_jobq_check(jobq_queue_restart_selected(
        queue->queue, served ? ZSTR_VAL(served) : NULL, served ? ZSTR_LEN(served) : 0,
        name ? ZSTR_VAL(name) : NULL, name ? ZSTR_LEN(name) : 0));
}

ZEND_METHOD(JobQueue_Queue, cancel)
{
    zend_string *id;
    bool hard = false;
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_STR(id)
        Z_PARAM_OPTIONAL
        PHP_JOBQ_PARAM_FLAG(hard)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    int rc = jobq_queue_cancel(queue->queue, ZSTR_VAL(id), ZSTR_LEN(id), hard);
    if (rc == JOBQ_ENOTFOUND) {
        RETURN_FALSE;
    }
    php_jobq_check(rc);
    RETURN_TRUE;
}

ZEND_METHOD(JobQueue_Queue, clear)
{
    zend_string *name;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_STR(name)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    int64_t cleared = jobq_queue_clear(queue->queue, ZSTR_VAL(name), ZSTR_LEN(name), NULL, NULL);
    php_jobq_check(cleared);
    RETURN_LONG((zend_long)cleared);
}

/* Dead jobs are deleted by age only if olderThan is given. */
ZEND_METHOD(JobQueue_Queue, prune)
{
    bool dry_run = false, older_than_is_null = true;
    double older_than = 0;
    jobq_filter filter = {.size = sizeof(filter)};
    ZEND_PARSE_PARAMETERS_START(0, 2)
        Z_PARAM_OPTIONAL
        PHP_JOBQ_PARAM_FLAG(dry_run)
        Z_PARAM_DOUBLE_OR_NULL(older_than, older_than_is_null)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || (!older_than_is_null &&
                   php_jobq_seconds(older_than, "olderThan", &filter.older_than_ms) == FAILURE)) {
        RETURN_THROWS();
    }
    int64_t pruned =
        jobq_queue_prune(queue->queue, older_than_is_null ? NULL : &filter, dry_run, NULL, NULL);
    php_jobq_check(pruned);
    RETURN_LONG((zend_long)pruned);
}

ZEND_METHOD(JobQueue_Queue, advanceTime)
{
    double seconds;
    int64_t ms;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_DOUBLE(seconds)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || php_jobq_seconds(seconds, "seconds", &ms) == FAILURE) {
        RETURN_THROWS();
    }
    php_jobq_check(jobq_queue_advance_time(queue->queue, ms));
}
