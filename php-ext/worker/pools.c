/* SPDX-License-Identifier: MIT
 *
 * The class Pools and Worker::pools(), which start several differently configured workers with one
 * command: ['mail' => ['queues' => ['mail'], 'processes' => 2], ...].
 *
 * The first process becomes a supervisor, which executes its own command line once for each pool.
 * Each of those processes reaches this code again. The same library call thus returns in two ways:
 *
 *     JOBQ_POOLS_SELECTED  in a new process, with the index of the pool that it is to run
 *     JOBQ_POOLS_ENDED     in the supervisor after all pools have ended, with the exit code
 *
 * A "checked" pool has been validated, and is the list [name, queues, options in camelCase].
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/pools.h>

enum { POOL_NAME, POOL_QUEUES, POOL_OPTIONS };

static zval *part_of(zval *pool, zend_ulong part)
{
    return zend_hash_index_find(Z_ARRVAL_P(pool), part);
}

/* ---- checking -------------------------------------------------------------------------------- */

/* Validates the `given` options of a pool by setting them in `conf`, and copies them to the array
 * `options` under camelCase names. Keys may also be in snake_case. `conf` is told the style of
 * each, so that an error spells it as the user did. */
static zend_result read_options(jobq_conf *conf, zval *options, HashTable *given)
{
    zend_string *key;
    zval *value;
    ZEND_HASH_FOREACH_STR_KEY_VAL (given, key, value) {
        const char *name = php_jobq_option_name(key);
        char camel[64];
        ZVAL_DEREF(value);
        if (!name) {
            return FAILURE;
        }
        if (strcmp(name, "queue") == 0) {
            return php_jobq_throw_usage("unknown option \"queue\", did you mean \"queues\"?");
        }
        if (strcmp(name, "queues") == 0) {
            continue;
        }
        jobq_conf_set_style(conf, strchr(name, '_') ? JOBQ_STYLE_SNAKE : JOBQ_STYLE_CAMEL);
        if (php_jobq_conf_set(conf, name, value) == FAILURE) {
            return FAILURE;
        }
        if (Z_TYPE_P(value) != IS_NULL) {
            Z_TRY_ADDREF_P(value);
            add_assoc_zval_ex(options, camel, php_jobq_camel(name, camel, sizeof(camel)), value);
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

/* `queues` is a list, a string such as "high, low", or missing. */
static zend_result read_queues(php_jobq_names *names, zval *queues)
{
    if (!queues || Z_TYPE_P(queues) == IS_NULL) {
        return php_jobq_queue_names_read(names, (HashTable *)&zend_empty_array, NULL);
    }
    if (Z_TYPE_P(queues) == IS_STRING) {
        return php_jobq_queue_names_read(names, NULL, Z_STR_P(queues));
    }
    if (Z_TYPE_P(queues) == IS_ARRAY) {
        return php_jobq_queue_names_read(names, Z_ARRVAL_P(queues), NULL);
    }
    return php_jobq_throw_type("queues: expected a list of strings, got %s",
                               zend_zval_type_name(queues));
}

static zend_result append_checked_pool(zval *checked, zend_string *name, zval *given)
{
    php_jobq_names names = {0};
    zval pool, options;
    if (Z_TYPE_P(given) != IS_ARRAY) {
        return php_jobq_throw_type("expected an array of options, got %s",
                                   zend_zval_type_name(given));
    }
    zval *queues = zend_hash_str_find_deref(Z_ARRVAL_P(given), ZEND_STRL("queues"));
    if (read_queues(&names, queues) == FAILURE) {
        return FAILURE;
    }

    array_init(&options);
    add_assoc_str(&options, "name", zend_string_copy(name));
    jobq_conf *conf = php_jobq_conf_new(JOBQ_SCOPE_WORKER, NULL, NULL);
    if (conf && read_options(conf, &options, Z_ARRVAL_P(given)) == SUCCESS) {
        php_jobq_check(jobq_pool_check(ZSTR_VAL(name), names.names, names.count, conf));
    }

    array_init(&pool);
    add_next_index_str(&pool, zend_string_copy(name));
    php_jobq_append(&pool, &names.list);
    add_next_index_zval(&pool, &options);
    add_next_index_zval(checked, &pool);
    jobq_conf_free(conf);
    php_jobq_names_free(&names);
    return EG(exception) ? FAILURE : SUCCESS;
}

zend_result php_jobq_pools_read(HashTable *pools, zval *checked)
{
    zend_string *name;
    zval *given;
    array_init(checked);
    ZEND_HASH_FOREACH_STR_KEY_VAL (pools, name, given) {
        ZVAL_DEREF(given);
        if (!name || strlen(ZSTR_VAL(name)) != ZSTR_LEN(name)) {
            return php_jobq_throw_usage(
                "pools: each key must be a pool's name, as in ['mail' => ['queues' => ['mail']]]");
        }
        if (append_checked_pool(checked, name, given) == FAILURE) {
            return php_jobq_error_prefix("pool", name);
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

/* ---- running --------------------------------------------------------------------------------- */

static void prepare_to_supervise(void)
{
    gc_collect_cycles();
    php_jobq_queues_disconnect();
    jobq_mask_process_title();
    php_jobq_signals_keep_nohup();
}

/* In a pool's process, returns that pool. The supervisor returns NULL after all pools have ended,
 * and sets *code_out to its exit code, or to -1 after throwing. */
static zval *supervise_or_select(HashTable *checked, int *code_out)
{
    const uint32_t count = zend_hash_num_elements(checked);
    int index_or_code = 0;
    *code_out = -1;
    if (!php_jobq_check_can_run()) {
        return NULL;
    }

    const char **names = safe_emalloc(count + 1, sizeof(*names), 0);
    for (uint32_t i = 0; i < count; i++) {
        names[i] = Z_STRVAL_P(part_of(zend_hash_index_find(checked, i), POOL_NAME));
    }
    prepare_to_supervise();
    const int rc = jobq_pools_start(names, count, &index_or_code);
    efree(names);
    if (php_jobq_check(rc) == SUCCESS && rc == JOBQ_POOLS_ENDED) {
        *code_out = index_or_code;
    }
    return rc == JOBQ_POOLS_SELECTED ? zend_hash_index_find(checked, (zend_ulong)index_or_code)
                                     : NULL;
}

static int run_pools(php_jobq_worker *worker, const jobq_conf *overrides, zval *output)
{
    php_jobq_names names;
    int code;
    zval *pool = supervise_or_select(Z_ARRVAL(worker->pools), &code);
    if (!pool || read_queues(&names, part_of(pool, POOL_QUEUES)) == FAILURE) {
        return code;
    }
    jobq_conf *conf =
        php_jobq_conf_new(JOBQ_SCOPE_WORKER, Z_ARRVAL_P(part_of(pool, POOL_OPTIONS)), NULL);
    if (conf && php_jobq_check(jobq_worker_configure(worker->worker, conf)) == SUCCESS) {
        code = php_jobq_run_worker(worker, names.names, names.count, overrides, output);
    }
    jobq_conf_free(conf);
    php_jobq_names_free(&names);
    return code;
}

int php_jobq_run(php_jobq_worker *worker, const char *const *queues, size_t count,
                 const jobq_conf *overrides, zval *output)
{
    return count == 0 && !Z_ISUNDEF(worker->pools)
               ? run_pools(worker, overrides, output)
               : php_jobq_run_worker(worker, queues, count, overrides, output);
}

static void call_run(zval *run, HashTable *arguments, zval *result)
{
    call_user_function_named(NULL, NULL, run, result, 0, NULL, arguments);
    if (!EG(exception) && Z_TYPE_P(result) != IS_LONG) {
        php_jobq_throw_type("run: expected it to return an exit code, got %s",
                            zend_zval_type_name(result));
    }
}

ZEND_METHOD(JobQueue_Pools, run)
{
    HashTable *pools;
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
    zval checked, *pool = NULL;
    int code = -1;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_ARRAY_HT(pools)
        Z_PARAM_FUNC(fci, fcc)
    ZEND_PARSE_PARAMETERS_END();

    if (php_jobq_pools_read(pools, &checked) == SUCCESS) {
        pool = supervise_or_select(Z_ARRVAL(checked), &code);
    }
    if (pool) {
        call_run(&fci.function_name, Z_ARRVAL_P(pool), return_value);
    } else {
        RETVAL_LONG(code);
    }
    zval_ptr_dtor(&checked);
}

/* Implements --reload. The first process becomes a supervisor, which executes its own command line
 * again whenever a file changes. In those processes, the library returns SELECTED and $run is
 * called. */
ZEND_METHOD(JobQueue_Internal_WorkerInternals, watch)
{
    HashTable *given_paths, *given_ignored;
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
    php_jobq_names paths, ignored;
    int code = -1;
    ZEND_PARSE_PARAMETERS_START(3, 3)
        Z_PARAM_ARRAY_HT(given_paths)
        Z_PARAM_ARRAY_HT(given_ignored)
        Z_PARAM_FUNC(fci, fcc)
    ZEND_PARSE_PARAMETERS_END();

    if (!php_jobq_check_can_run() ||
        php_jobq_strings_read(&paths, given_paths, "paths") == FAILURE) {
        RETURN_THROWS();
    }
    if (php_jobq_strings_read(&ignored, given_ignored, "ignored") == FAILURE) {
        php_jobq_names_free(&paths);
        RETURN_THROWS();
    }

    prepare_to_supervise();
    const int rc = jobq_pools_watch(paths.names, paths.count, ignored.names, ignored.count, &code);
    php_jobq_check(rc);
    php_jobq_names_free(&ignored);
    php_jobq_names_free(&paths);
    if (rc != JOBQ_POOLS_SELECTED) {
        RETURN_LONG(code);
    }
    php_jobq_reload_report();
    call_run(&fci.function_name, NULL, return_value);
}

ZEND_METHOD(JobQueue_Pools, check)
{
    HashTable *pools;
    zval checked;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_ARRAY_HT(pools)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_pools_read(pools, &checked);
    zval_ptr_dtor(&checked);
}
