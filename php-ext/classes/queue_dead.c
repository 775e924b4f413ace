/* SPDX-License-Identifier: MIT
 *
 * Queue methods that list jobs (jobs, dead) and retry or delete dead jobs (retry, forget).
 */
#include "php_jobqueue.h"

/* Returns and frees the list, or throws if `rc` is an error. */
static void return_list(int rc, jobq_list *list, zval *return_value)
{
    if (php_jobq_check(rc) == FAILURE) {
        return;
    }
    array_init(return_value);
    for (size_t i = 0; i < jobq_list_count(list); i++) {
        zval info;
        php_jobq_job_info_make(&info, jobq_list_get(list, i), /* with_payload */ true);
        add_next_index_zval(return_value, &info);
    }
    jobq_list_free(list);
}

ZEND_METHOD(JobQueue_Queue, jobs)
{
    zend_string *name;
    zval *state_object;
    zend_long limit = 50;
    char *after = NULL;
    size_t after_n;
    jobq_state state;
    jobq_list *list = NULL;
    ZEND_PARSE_PARAMETERS_START(2, 4)
        Z_PARAM_STR(name)
        Z_PARAM_OBJECT_OF_CLASS(state_object, php_jobq_ce_state)
        Z_PARAM_OPTIONAL
        Z_PARAM_LONG(limit)
        Z_PARAM_PATH_OR_NULL(after, after_n)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    if (!php_jobq_state_value(Z_OBJ_P(state_object), &state)) {
        php_jobq_throw_last();
        RETURN_THROWS();
    }
    int rc = jobq_queue_jobs(queue->queue, ZSTR_VAL(name), ZSTR_LEN(name), state, (size_t)limit,
                             after, &list);
    return_list(rc, list, return_value);
}

typedef struct {
    char *queue, *name, *reason;
    double older_than;
    bool older_than_is_null;
} filter_arguments;

static zend_result make_filter(const filter_arguments *a, jobq_filter *out)
{
    *out = (jobq_filter){
        .size = sizeof(*out), .queue = a->queue, .name = a->name, .reason = a->reason};
    return a->older_than_is_null
               ? SUCCESS
               : php_jobq_seconds(a->older_than, "olderThan", &out->older_than_ms);
}

ZEND_METHOD(JobQueue_Queue, dead)
{
    filter_arguments a = {.older_than_is_null = true};
    size_t queue_n, name_n, reason_n, after_n;
    zend_long limit = 50;
    char *after = NULL;
    jobq_filter filter;
    jobq_list *list = NULL;
    ZEND_PARSE_PARAMETERS_START(0, 6)
        Z_PARAM_OPTIONAL
        Z_PARAM_PATH_OR_NULL(a.queue, queue_n)
        Z_PARAM_PATH_OR_NULL(a.name, name_n)
        Z_PARAM_PATH_OR_NULL(a.reason, reason_n)
        Z_PARAM_DOUBLE_OR_NULL(a.older_than, a.older_than_is_null)
        Z_PARAM_LONG(limit)
        Z_PARAM_PATH_OR_NULL(after, after_n)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || make_filter(&a, &filter) == FAILURE) {
        RETURN_THROWS();
    }
    int rc = jobq_queue_dead(queue->queue, &filter, (size_t)limit, after, &list);
    return_list(rc, list, return_value);
}

static zend_result read_ids(HashTable *list, const char **ids)
{
    zval *id;
    size_t i = 0;
    ZEND_HASH_FOREACH_VAL (list, id) {
        ZVAL_DEREF(id);
        if (Z_TYPE_P(id) != IS_STRING) {
            return php_jobq_throw_type("ids: expected a list of strings, got an element of type %s",
                                       zend_zval_type_name(id));
        }
        if (strlen(Z_STRVAL_P(id)) != Z_STRLEN_P(id)) {
            return php_jobq_throw_usage("ids: an id must not contain a NUL byte");
        }
        ids[i++] = Z_STRVAL_P(id);
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

/* Throws if some ids could not be processed. The others have already been processed. */
static void throw_partial_error(php_jobq_queue *queue, const char *const *ids, size_t n,
                                const int *results)
{
    zval list;
    int rc = jobq_queue_partial_error(queue->queue, ids, n, results);
    if (rc == 0) {
        return;
    }
    if (rc == JOBQ_EEXISTS) {
        php_jobq_throw_last();
        return;
    }
    array_init(&list);
    for (size_t i = 0; i < n; i++) {
        if (results[i] < 0) {
            add_next_index_string(&list, ids[i]);
        }
    }
    php_jobq_throw_not_found(&list, "%s", jobq_error_message(jobq_error_last()));
    zval_ptr_dtor(&list);
}

static void apply_to_ids(php_jobq_queue *queue, bool retries, HashTable *list, unsigned flags,
                         zval *return_value)
{
    size_t n = zend_hash_num_elements(list);
    const char **ids = safe_emalloc(n, sizeof(*ids), 0);
    int *results = safe_emalloc(n, sizeof(*results), 0);
    if (read_ids(list, ids) == SUCCESS) {
        int64_t affected = retries ? jobq_queue_retry_dead_ids(queue->queue, ids, n, flags, results)
                                   : jobq_queue_delete_dead_ids(
                                         queue->queue, ids, n, flags & JOBQ_RETRY_DRY_RUN, results);
        if (affected < 0) {
            php_jobq_throw_last();
        } else {
            RETVAL_LONG((zend_long)affected);
            throw_partial_error(queue, ids, n, results);
        }
    }
    efree(ids);
    efree(results);
}

static void apply_dead_action(INTERNAL_FUNCTION_PARAMETERS, bool retries)
{
    filter_arguments a = {.older_than_is_null = true};
    size_t queue_n, name_n, reason_n;
    HashTable *list = NULL;
    zend_string *single_id = NULL;
    bool given_all = false, dry_run = false, fresh = false;
    ZEND_PARSE_PARAMETERS_START(0, retries ? 8 : 7)
        Z_PARAM_OPTIONAL
        Z_PARAM_ARRAY_HT_OR_STR_OR_NULL(list, single_id)
        Z_PARAM_PATH_OR_NULL(a.queue, queue_n)
        Z_PARAM_PATH_OR_NULL(a.name, name_n)
        Z_PARAM_PATH_OR_NULL(a.reason, reason_n)
        Z_PARAM_DOUBLE_OR_NULL(a.older_than, a.older_than_is_null)
        PHP_JOBQ_PARAM_FLAG(given_all)
        PHP_JOBQ_PARAM_FLAG(dry_run)
        PHP_JOBQ_PARAM_FLAG(fresh)
    ZEND_PARSE_PARAMETERS_END();
    const unsigned flags = (dry_run ? JOBQ_RETRY_DRY_RUN : 0) | (fresh ? JOBQ_RETRY_FRESH : 0);
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    jobq_filter filter;
    zval single;
    if (!queue) {
        RETURN_THROWS();
    }
    ZVAL_UNDEF(&single);
    if (single_id) {
        array_init(&single);
        add_next_index_str(&single, zend_string_copy(single_id));
        list = Z_ARRVAL(single);
    }
    bool by_id = list != NULL;
    bool filtered = given_all || a.queue || a.name || a.reason || !a.older_than_is_null;
    if (jobq_selection_check(by_id, by_id ? zend_hash_num_elements(list) : 0, filtered) < 0) {
        php_jobq_throw_last();
    } else if (by_id) {
        apply_to_ids(queue, retries, list, flags, return_value);
    } else if (make_filter(&a, &filter) == SUCCESS) {
        int64_t affected =
            retries ? jobq_queue_retry_dead(queue->queue, &filter, flags, NULL, NULL, NULL)
                    : jobq_queue_delete_dead(queue->queue, &filter, dry_run, NULL, NULL);
        RETVAL_LONG((zend_long)affected);
        php_jobq_check(Z_LVAL_P(return_value));
    }
    zval_ptr_dtor(&single);
}

ZEND_METHOD(JobQueue_Queue, retry)
{
    apply_dead_action(INTERNAL_FUNCTION_PARAM_PASSTHRU, /* retries */ true);
}

ZEND_METHOD(JobQueue_Queue, forget)
{
    apply_dead_action(INTERNAL_FUNCTION_PARAM_PASSTHRU, /* retries */ false);
}
