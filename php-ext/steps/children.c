/* SPDX-License-Identifier: MIT
 *
 * Job::call() and callAll(), with which a handler runs other jobs and gets their results:
 *
 *     $urls = $job->callAll('resize', ['small' => new Resize(64), 'large' => new Resize(512)]);
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/array.h>
#include <zend_smart_str.h>

#include "steps/steps.h"

static const php_jobq_declared no_type;

static const char *const option_names[] = {"tries", "backoff", NULL}; /* of the undo */
enum { OPTION_TRIES, OPTION_BACKOFF };

typedef struct {
    php_jobq_step_function function; /* not initialized if the call has no undo */
    zval *options[JOBQ_ARRAY_LENGTH(option_names)];
    bool is_of_one_child; /* from call(): the undo gets one result instead of an array */
} children_undo;

/* ---- results --------------------------------------------------------------------------------- */

static void throw_child_failed(const char *name, const jobq_step *child, zval *results,
                               zval *errors)
{
    zend_class_entry *ce = php_jobq_ce_child_failed;
    php_jobq_throw_coded(ce, "child_failed", "step \"%s\": child job %s failed (%s): %s", name,
                         child->child_id, child->error_class, child->error_message);
    zend_update_property_string(ce, EG(exception), ZEND_STRL("id"), child->child_id);
    zend_update_property_string(ce, EG(exception), ZEND_STRL("reason"), child->error_class);
    zend_update_property(ce, EG(exception), ZEND_STRL("results"), results);
    zend_update_property(ce, EG(exception), ZEND_STRL("errors"), errors);
}

/* Returns the class of a child job's object, or NULL if the job is given by name. */
static zend_class_entry *job_class_of(zval *item)
{
    ZVAL_DEREF(item);
    item = Z_TYPE_P(item) == IS_ARRAY ? zend_hash_index_find_deref(Z_ARRVAL_P(item), 0) : item;
    return item && Z_TYPE_P(item) == IS_OBJECT ? Z_OBJCE_P(item) : NULL;
}

/* Adds the result of each child job to `results` under its key in `items`, and throws ChildFailed
 * if any has failed. `children` has the outcomes in the order of `items`. */
static void collect_results(const php_jobq_job *job, const char *name, HashTable *items,
                            const jobq_step *children, zval *results)
{
    const jobq_step *child = children;
    const jobq_step *first_failed = NULL;
    zend_string *key;
    zend_ulong index;
    zval errors;
    array_init(&errors);
    ZEND_HASH_FOREACH_KEY_VAL (items, index, key, zval * item) {
        const php_jobq_declared type = php_jobq_result_type(job_class_of(item));
        if (child->state == JOBQ_STEP_DONE) {
            php_jobq_step_decode_result(job, name, &type, child->value,
                                        php_jobq_add_null(results, key, index));
        } else {
            first_failed = first_failed ? first_failed : child;
            ZVAL_STRING(php_jobq_add_null(&errors, key, index), child->error_message);
        }
        if (EG(exception)) {
            break;
        }
        child++;
    }
    ZEND_HASH_FOREACH_END();
    if (first_failed && !EG(exception)) {
        throw_child_failed(name, first_failed, results, &errors);
    }
    zval_ptr_dtor(&errors);
}

/* The same for the call's `undo` function, which must run even if children have failed. Failed
 * children are left out, and a missing result is null whatever its declared type. */
static void collect_results_for_undo(const php_jobq_job *job, const char *name, HashTable *items,
                                     const jobq_step *children, zval *results)
{
    const jobq_step *child = children;
    zend_string *key;
    zend_ulong index;
    ZEND_HASH_FOREACH_KEY_VAL (items, index, key, zval * item) {
        const php_jobq_declared type = php_jobq_result_type(job_class_of(item));
        if (child->state == JOBQ_STEP_DONE) {
            php_jobq_step_decode_result(job, name, child->value.body ? &type : &no_type,
                                        child->value, php_jobq_add_null(results, key, index));
        }
        if (EG(exception)) {
            break;
        }
        child++;
    }
    ZEND_HASH_FOREACH_END();
}

/* ---- calls ----------------------------------------------------------------------------------- */

/* Joins the array's keys with NUL bytes, or returns "" for a list. The library uses this to check
 * that every run calls the same child jobs. */
static zend_string *join_keys(HashTable *items)
{
    smart_str out = {0};
    zend_string *key;
    zend_ulong index;
    if (zend_array_is_list(items)) {
        return ZSTR_EMPTY_ALLOC();
    }
    ZEND_HASH_FOREACH_KEY (items, index, key) {
        if (key) {
            smart_str_append(&out, key);
        } else {
            smart_str_append_long(&out, (zend_long)index);
        }
        smart_str_appendc(&out, '\0');
    }
    ZEND_HASH_FOREACH_END();
    return smart_str_extract(&out);
}

/* Does one of three things, depending on how far the parent has come:
 *
 *  - At first, it pushes the children and ends the run with an uncatchable exception.
 *  - After they have ended, it fills the empty array `results`, or throws ChildFailed.
 *  - When the failed parent is being undone, it passes those results to the undo.
 *
 * `within` is the timeout or NULL. */
static void call_children(zval *self, const char *name, HashTable *items, zval *within,
                          children_undo *undo, zval *results)
{
    int64_t ms;
    if (php_jobq_step_read_timeout(within, "within", &ms) == FAILURE) {
        return;
    }
    php_jobq_job *job = php_jobq_step_require_can_begin(self, name);
    if (!job) {
        return;
    }
    jobq_conf *undo_options =
        php_jobq_conf_of_arguments(JOBQ_SCOPE_HANDLER, option_names, undo->options);
    jobq_message **messages = undo_options ? php_jobq_messages_new(items) : NULL;
    if (!messages) {
        jobq_conf_free(undo_options);
        return;
    }

    const size_t n = zend_hash_num_elements(items);
    jobq_step step;
    jobq_step *outcomes = ecalloc(n + 1, sizeof(*outcomes)); /* one per child; n may be 0 */
    zend_string *keys = join_keys(items);
    const jobq_call call = {.messages = messages,
                            .count = n,
                            .keys = ZSTR_VAL(keys),
                            .keys_size = ZSTR_LEN(keys),
                            .timeout_ms = ms,
                            .has_undo = ZEND_FCI_INITIALIZED(undo->function.fci),
                            .undo_options = undo_options,
                            .labels = ZSTR_VAL(keys),
                            .labels_size = ZSTR_LEN(keys)};
    const int rc = jobq_job_call(job->job, name, &call, &step, outcomes);
    zend_string_release(keys);
    if (php_jobq_continue_or_end_run(job, name, rc, &step) == SUCCESS) {
        if (step.state == JOBQ_STEP_UNDO) {
            collect_results_for_undo(job, name, items, outcomes, results);
            php_jobq_step_run_undo(
                job, name, &step, &undo->function, undo_options,
                undo->is_of_one_child ? zend_hash_index_find(Z_ARRVAL_P(results), 0) : results);
        } else {
            collect_results(job, name, items, outcomes, results);
        }
    }
    jobq_conf_free(undo_options);
    efree(outcomes);
    php_jobq_messages_free(messages);
}

ZEND_METHOD(JobQueue_Job, call)
{
    char *name;
    size_t n;
    zval *child, *payload = &EG(uninitialized_zval), *within = NULL, items, results;
    HashTable *options = php_jobq_named_arguments(execute_data);
    children_undo undo = {.is_of_one_child = true};
    php_jobq_accept_interval(execute_data, /* argument */ 4);
    ZEND_PARSE_PARAMETERS_START(2, 5)
        Z_PARAM_PATH(name, n)
        Z_PARAM_ZVAL(child)
        Z_PARAM_OPTIONAL
        Z_PARAM_ZVAL(payload)
        Z_PARAM_NUMBER_OR_NULL(within)
        Z_PARAM_FUNC_OR_NULL(undo.function.fci, undo.function.fcc)
    ZEND_PARSE_PARAMETERS_END();

    /* This is callAll() for the single item [$child, $payload, ...$options]. */
    HashTable *item = options ? zend_array_dup(options) : zend_new_array(2);
    Z_TRY_ADDREF_P(child);
    Z_TRY_ADDREF_P(payload);
    zend_hash_index_update(item, PHP_JOBQ_ITEM_JOB, child);
    zend_hash_index_update(item, PHP_JOBQ_ITEM_PAYLOAD, payload);
    array_init(&items);
    add_next_index_array(&items, item);
    array_init(&results);
    call_children(ZEND_THIS, name, Z_ARRVAL(items), within, &undo, &results);
    if (!EG(exception)) {
        RETVAL_COPY(zend_hash_index_find(Z_ARRVAL(results), 0));
    }
    zval_ptr_dtor(&results);
    zval_ptr_dtor(&items);
}

/* Rejects a repeated key, as `yield from` produces, which would silently drop a child job. */
static void collect_item(void *items, zval *key, zval *item)
{
    const uint32_t count_before = zend_hash_num_elements(items);
    if (array_set_zval_key(items, key, item) == SUCCESS &&
        zend_hash_num_elements(items) == count_before) {
        zend_string *text = zval_get_string(key);
        php_jobq_throw_usage("jobs: the key \"%s\" occurs twice; each child job needs its own key",
                             ZSTR_VAL(text));
        zend_string_release(text);
    }
}

/* Orders array elements by key, with integer keys (`h`) before string keys. */
static int compare_keys(Bucket *a, Bucket *b)
{
    if (a->key && b->key) {
        return zend_binary_strcmp(ZSTR_VAL(a->key), ZSTR_LEN(a->key), ZSTR_VAL(b->key),
                                  ZSTR_LEN(b->key));
    }
    if (a->key || b->key) {
        return a->key ? 1 : -1;
    }
    return ZEND_THREEWAY_COMPARE((zend_long)a->h, (zend_long)b->h);
}

ZEND_METHOD(JobQueue_Job, callAll)
{
    char *name;
    size_t n;
    zval *jobs, *within = NULL, items, results;
    children_undo undo = {0};
    php_jobq_accept_interval(execute_data, /* argument */ 3);
    ZEND_PARSE_PARAMETERS_START(2, 6)
        Z_PARAM_PATH(name, n)
        Z_PARAM_ITERABLE(jobs)
        Z_PARAM_OPTIONAL
        Z_PARAM_NUMBER_OR_NULL(within)
        Z_PARAM_FUNC_OR_NULL(undo.function.fci, undo.function.fcc)
        Z_PARAM_ZVAL_OR_NULL(undo.options[OPTION_TRIES])
        Z_PARAM_ZVAL_OR_NULL(undo.options[OPTION_BACKOFF])
    ZEND_PARSE_PARAMETERS_END();

    array_init(&items);
    php_jobq_each(jobs, collect_item, Z_ARRVAL(items));
    /* The library matches children by position, but the application may list them in another order
     * in each run. They are therefore sorted by key. */
    HashTable *sorted = zend_array_dup(Z_ARRVAL(items));
    zend_hash_sort(sorted, compare_keys, /* renumber */ false);
    array_init(&results);
    if (!EG(exception)) {
        call_children(ZEND_THIS, name, sorted, within, &undo, &results);
    }

    /* To restore the caller's order, copy the items and overwrite each with its result. */
    RETVAL_ARR(zend_array_dup(Z_ARRVAL(items)));
    zend_hash_copy(Z_ARRVAL_P(return_value), Z_ARRVAL(results), zval_add_ref);
    zval_ptr_dtor(&results);
    zend_array_destroy(sorted);
    zval_ptr_dtor(&items);
}
