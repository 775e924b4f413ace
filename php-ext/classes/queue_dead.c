/* SPDX-License-Identifier: MIT
 *
 * Queue methods that list jobs (jobs, dead) and retry or delete dead jobs (retry, forget, flush).
 */
#include "php_jobqueue.h"

/* ---- lists ----------------------------------------------------------------------------------- */

/* Selects the jobs to list. */
typedef struct {
    php_jobq_queue *queue;
    const char *name; /* queue name, or NULL to list dead jobs by `filter` */
    size_t name_n;
    jobq_state state;
    jobq_filter filter;
} list_query;

static void return_page(const list_query *query, zend_long limit, const char *after,
                        zval *return_value)
{
    jobq_queue *queue = query->queue->queue;
    jobq_list *list = NULL;
    int rc = query->name ? jobq_queue_jobs(queue, query->name, query->name_n, query->state,
                                           (size_t)limit, after, &list)
                         : jobq_queue_dead(queue, &query->filter, (size_t)limit, after, &list);
    if (rc < 0) {
        php_jobq_throw_last();
        return;
    }
    array_init(return_value);
    for (size_t i = 0; i < jobq_list_count(list); i++) {
        zval info;
        php_jobq_job_info_make(&info, jobq_list_get(list, i), true);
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
    list_query query = {0};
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
    query.queue = queue;
    query.name = ZSTR_VAL(name);
    query.name_n = ZSTR_LEN(name);
    if (!php_jobq_state_value(Z_OBJ_P(state_object), &query.state)) {
        php_jobq_throw_last();
        RETURN_THROWS();
    }
    return_page(&query, limit, after, return_value);
}

/* ---- filters --------------------------------------------------------------------------------- */

typedef struct {
    char *queue, *name, *reason;
    double older_than;
    bool no_age;
} filter_arguments;

static zend_result make_filter(const filter_arguments *a, jobq_filter *out)
{
    *out = (jobq_filter){
        .size = sizeof(*out), .queue = a->queue, .name = a->name, .reason = a->reason};
    return a->no_age ? SUCCESS : php_jobq_seconds(a->older_than, "olderThan", &out->older_than_ms);
}

ZEND_METHOD(JobQueue_Queue, dead)
{
    filter_arguments a = {.no_age = true};
    size_t queue_n, name_n, reason_n, after_n;
    zend_long limit = 50;
    char *after = NULL;
    list_query query = {0};
    ZEND_PARSE_PARAMETERS_START(0, 6)
        Z_PARAM_OPTIONAL
        Z_PARAM_PATH_OR_NULL(a.queue, queue_n)
        Z_PARAM_PATH_OR_NULL(a.name, name_n)
        Z_PARAM_PATH_OR_NULL(a.reason, reason_n)
        Z_PARAM_DOUBLE_OR_NULL(a.older_than, a.no_age)
        Z_PARAM_LONG(limit)
        Z_PARAM_PATH_OR_NULL(after, after_n)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || make_filter(&a, &query.filter) == FAILURE) {
        RETURN_THROWS();
    }
    query.queue = queue;
    return_page(&query, limit, after, return_value);
}

/* ---- retry, forget --------------------------------------------------------------------------- */

static zend_result read_ids(HashTable *list, const char **ids)
{
    zval *id;
    size_t i = 0;
    ZEND_HASH_FOREACH_VAL (list, id) {
        ZVAL_DEREF(id);
        if (Z_TYPE_P(id) != IS_STRING) {
            php_jobq_throw_type("ids: expected a list of strings, got an element of type %s",
                                zend_zval_type_name(id));
            return FAILURE;
        }
        if (strlen(Z_STRVAL_P(id)) != Z_STRLEN_P(id)) {
            php_jobq_throw_usage("ids: an id must not contain a NUL byte");
            return FAILURE;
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

static void apply_to_ids(php_jobq_queue *queue, int action, HashTable *list, bool dry_run,
                         zval *return_value)
{
    size_t n = zend_hash_num_elements(list);
    const char **ids = safe_emalloc(n, sizeof(*ids), 0);
    int *results = safe_emalloc(n, sizeof(*results), 0);
    if (read_ids(list, ids) == SUCCESS) {
        int64_t affected =
            jobq_queue_resolve_dead_ids(queue->queue, action, ids, n, dry_run, results);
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

static void apply_to_filter(php_jobq_queue *queue, int action, const filter_arguments *a,
                            bool dry_run, zval *return_value)
{
    jobq_filter filter;
    if (make_filter(a, &filter) == FAILURE) {
        return;
    }
    int64_t affected =
        jobq_queue_resolve_dead(queue->queue, action, &filter, dry_run, NULL, NULL, NULL);
    if (affected < 0) {
        php_jobq_throw_last();
        return;
    }
    RETVAL_LONG((zend_long)affected);
}

static void apply_dead_action(INTERNAL_FUNCTION_PARAMETERS, int action, bool all_by_default)
{
    filter_arguments a = {.no_age = true};
    size_t queue_n, name_n, reason_n;
    HashTable *list = NULL;
    zend_string *single_id = NULL;
    bool given_all = false, dry_run = false;
    ZEND_PARSE_PARAMETERS_START(0, 7)
        Z_PARAM_OPTIONAL
        Z_PARAM_ARRAY_HT_OR_STR_OR_NULL(list, single_id)
        Z_PARAM_PATH_OR_NULL(a.queue, queue_n)
        Z_PARAM_PATH_OR_NULL(a.name, name_n)
        Z_PARAM_PATH_OR_NULL(a.reason, reason_n)
        Z_PARAM_DOUBLE_OR_NULL(a.older_than, a.no_age)
        PHP_JOBQ_PARAM_FLAG(given_all)
        PHP_JOBQ_PARAM_FLAG(dry_run)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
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
    bool filtered =
        given_all || a.queue || a.name || a.reason || !a.no_age || (all_by_default && !by_id);
    if (jobq_selection_check(by_id, by_id ? zend_hash_num_elements(list) : 0, filtered) < 0) {
        php_jobq_throw_last();
    } else if (by_id) {
        apply_to_ids(queue, action, list, dry_run, return_value);
    } else {
        apply_to_filter(queue, action, &a, dry_run, return_value);
    }
    zval_ptr_dtor(&single);
}

ZEND_METHOD(JobQueue_Queue, retry)
{
    apply_dead_action(INTERNAL_FUNCTION_PARAM_PASSTHRU, JOBQ_DEAD_RETRY, false);
}

ZEND_METHOD(JobQueue_Queue, forget)
{
    apply_dead_action(INTERNAL_FUNCTION_PARAM_PASSTHRU, JOBQ_DEAD_FORGET, false);
}

/* Unlike forget(), selects all dead jobs by default. */
ZEND_METHOD(JobQueue_Queue, flush)
{
    apply_dead_action(INTERNAL_FUNCTION_PARAM_PASSTHRU, JOBQ_DEAD_FORGET, true);
}
