/* SPDX-License-Identifier: MIT
 *
 * Queue::limit(), removeLimit() and limits(), which manage the concurrency and rate limits of
 * queues and of groups of jobs.
 */
#include "php_jobqueue.h"

ZEND_METHOD(JobQueue_Queue, limit)
{
    char *name, *group = NULL;
    size_t n, group_n = 0;
    HashTable *named = php_jobq_named_arguments(execute_data);
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_STRING(name, n)
        Z_PARAM_OPTIONAL
        Z_PARAM_STRING_OR_NULL(group, group_n)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    jobq_conf *options = queue ? php_jobq_conf_new(JOBQ_SCOPE_LIMIT, named, NULL) : NULL;
    if (!options) {
        RETURN_THROWS();
    }
    php_jobq_check(jobq_queue_limit(queue->queue, name, n, group, group_n, options));
    jobq_conf_free(options);
}

ZEND_METHOD(JobQueue_Queue, removeLimit)
{
    char *name, *group = NULL;
    size_t n, group_n = 0;
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_STRING(name, n)
        Z_PARAM_OPTIONAL
        Z_PARAM_STRING_OR_NULL(group, group_n)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    const int removed = jobq_queue_remove_limit(queue->queue, name, n, group, group_n);
    php_jobq_check(removed);
    RETURN_BOOL(removed > 0);
}

ZEND_METHOD(JobQueue_Queue, limits)
{
    char *name = NULL;
    size_t n = 0;
    jobq_limits *limits = NULL;
    ZEND_PARSE_PARAMETERS_START(0, 1)
        Z_PARAM_OPTIONAL
        Z_PARAM_STRING_OR_NULL(name, n)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || php_jobq_check(jobq_queue_limits(queue->queue, name, n, &limits)) == FAILURE) {
        RETURN_THROWS();
    }
    array_init(return_value);
    for (size_t i = 0; i < jobq_limits_count(limits); i++) {
        php_jobq_record record;
        jobq_limit_fields(jobq_limits_get(limits, i), php_jobq_record_begin(&record));
        add_next_index_zval(return_value, &record.array);
    }
    jobq_limits_free(limits);
}
