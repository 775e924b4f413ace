/* SPDX-License-Identifier: MIT
 *
 * The class Worker.
 */
#include "php_jobqueue.h"

#include <SAPI.h>
#include <ext/random/php_random.h>
#include <ext/standard/basic_functions.h>

#include "classes/arginfo/worker_arginfo.h"

zend_class_entry *php_jobq_ce_worker;
static zend_object_handlers object_handlers;

/* ---- the library's callbacks into PHP -------------------------------------------------------- */

/* Reseeds PHP's random number generators, so that children do not repeat each other's numbers. */
static void after_fork_child(void *user_data)
{
    uint32_t seed;
    (void)user_data;
#if PHP_VERSION_ID < 80400
    RANDOM_G(combined_lcg_seeded) = false;
#endif
    if (php_random_bytes_silent(&seed, sizeof(seed)) == SUCCESS) {
        php_mt_srand(seed);
    }
}

/* Runs in a signal handler, and sets the flag that makes PHP call interrupt_vm() in jobqueue.c. The
 * flag's address is passed in to avoid a thread-local lookup here. */
static void interrupt(void *user_data)
{
    zend_atomic_bool_store_ex((zend_atomic_bool *)user_data, true);
}

/* Lists the loaded PHP files, so that the master can notice when the code has changed. */
static void list_sources(void (*add)(void *list, const char *path), void *list)
{
    zend_string *path;
    ZEND_HASH_FOREACH_STR_KEY(&EG(included_files), path)
    {
        if (path) {
            add(list, ZSTR_VAL(path));
        }
    }
    ZEND_HASH_FOREACH_END();
    /* Those paths are resolved, but the command line may name the script through a link. */
    if (SG(request_info).argc > 0) {
        add(list, SG(request_info).argv[0]);
    }
}

/* Gives the library the callbacks that PHP needs for forks, interrupts and stack traces. */
static zend_result install_hooks(jobq_worker *worker)
{
    const jobq_worker_hooks hooks = {
        .size = sizeof(hooks),
        .user_data = &EG(vm_interrupt),
        .prepare_pool = php_jobq_process_find_connection, /* children must not share one */
        .after_fork_child = after_fork_child,
        .interrupt = interrupt,
        .trace = php_jobq_trace_write,
        .list_sources = list_sources,
    };
    if (jobq_worker_set_hooks(worker, &hooks) < 0) {
        return php_jobq_throw_last();
    }

    jobq_worker_set_failure_hooks(worker, true);
    return SUCCESS;
}

/* ---- the class ------------------------------------------------------------------------------- */

static zend_object *create_worker(zend_class_entry *ce)
{
    return php_jobq_object_new(ce, &object_handlers);
}

static void free_worker(zend_object *object)
{
    php_jobq_worker *worker = php_jobq_worker_from(object);
    worker->output_muted = true; /* log lines must not call PHP code from here on */
    jobq_worker_free(worker->worker);
    for (uint32_t i = 0; i < worker->handler_count; i++) {
        zval_ptr_dtor(&worker->handlers[i].callable);
        zval_ptr_dtor(&worker->handlers[i].failed);
    }
    if (worker->handlers) {
        efree(worker->handlers);
    }

    php_jobq_connections_free(worker);
    zval_ptr_dtor(&worker->resolver);
    zval_ptr_dtor(&worker->middleware);
    zval_ptr_dtor(&worker->listeners);
    zval_ptr_dtor(&worker->pools);
    zval_ptr_dtor(&worker->output);
    zval_ptr_dtor(&worker->output_callable);
    zval_ptr_dtor(&worker->queue);
    zend_object_std_dtor(object);
}

static HashTable *get_gc(zend_object *object, zval **table, int *n)
{
    php_jobq_worker *worker = php_jobq_worker_from(object);
    zend_get_gc_buffer *buffer = zend_get_gc_buffer_create();
    zend_get_gc_buffer_add_zval(buffer, &worker->queue);
    zend_get_gc_buffer_add_zval(buffer, &worker->resolver);
    zend_get_gc_buffer_add_zval(buffer, &worker->middleware);
    zend_get_gc_buffer_add_zval(buffer, &worker->listeners);
    zend_get_gc_buffer_add_zval(buffer, &worker->output);
    zend_get_gc_buffer_add_zval(buffer, &worker->output_callable);
    for (uint32_t i = 0; i < worker->handler_count; i++) {
        zend_get_gc_buffer_add_zval(buffer, &worker->handlers[i].callable);
        zend_get_gc_buffer_add_zval(buffer, &worker->handlers[i].failed);
    }
    zend_get_gc_buffer_use(buffer, table, n);
    return NULL;
}

php_jobq_worker *php_jobq_worker_get(zval *object)
{
    php_jobq_worker *worker = php_jobq_worker_from(Z_OBJ_P(object));
    if (UNEXPECTED(!worker->worker)) {
        zend_throw_error(NULL, "the Worker's constructor was not called");
        return NULL;
    }
    if (UNEXPECTED(php_jobq_queue_is_replaced(php_jobq_queue_from(Z_OBJ(worker->queue))))) {
        php_jobq_throw_logic(
            "this Worker is older than the test's queue, so it would use another store; "
            "create a new one in each test, after any call of useJobStore()");
        return NULL;
    }
    return worker;
}

/* Builds the worker options. An `output` stream or callable is returned separately in *output,
 * which is otherwise undefined. */
static jobq_conf *worker_conf_of(HashTable *options, zval *output)
{
    if (php_jobq_output_read(options, output) == FAILURE) {
        return NULL;
    }
    const char *skipped_option = Z_ISUNDEF_P(output) ? NULL : "output";
    jobq_conf *conf = php_jobq_conf_new(JOBQ_SCOPE_WORKER, options, skipped_option);
    if (!conf) {
        php_jobq_unset(output);
    }
    return conf;
}

ZEND_METHOD(JobQueue_Worker, __construct)
{
    zval *queue_object, output;
    HashTable *options = php_jobq_named_arguments(execute_data);
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_OBJECT_OF_CLASS(queue_object, php_jobq_ce_queue)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_worker *worker = php_jobq_worker_from(Z_OBJ_P(ZEND_THIS));
    php_jobq_queue *queue = php_jobq_queue_get(queue_object);
    if (worker->worker) {
        zend_throw_error(NULL, "the Worker is already constructed");
    }
    if (EG(exception)) {
        RETURN_THROWS();
    }

    jobq_conf *conf = worker_conf_of(options, &output);
    if (!conf) {
        RETURN_THROWS();
    }
    if (jobq_worker_new(queue->queue, conf, &worker->worker) < 0) {
        php_jobq_throw_last();
        zval_ptr_dtor(&output);
    } else {
        ZVAL_COPY_VALUE(&worker->output, &output);
        ZVAL_OBJ_COPY(&worker->queue, &queue->std);
        install_hooks(worker->worker);
    }
    jobq_conf_free(conf);
}

ZEND_METHOD(JobQueue_Worker, storeSchedules)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    if (worker) {
        php_jobq_check(jobq_worker_store_schedules(worker->worker));
    }
}

ZEND_METHOD(JobQueue_Worker, resolver)
{
    zval *resolver;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_ZVAL(resolver)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    if (!worker) {
        RETURN_THROWS();
    }

    bool is_container =
        Z_TYPE_P(resolver) == IS_OBJECT &&
        zend_hash_str_exists(&Z_OBJCE_P(resolver)->function_table, ZEND_STRL("has")) &&
        zend_hash_str_exists(&Z_OBJCE_P(resolver)->function_table, ZEND_STRL("get"));
    if (!is_container && !zend_is_callable(resolver, 0, NULL)) {
        zend_argument_type_error(1,
                                 "must be a callable or a container with has() and get(), %s given",
                                 zend_zval_type_name(resolver));
        RETURN_THROWS();
    }

    php_jobq_assign(&worker->resolver, resolver);
    jobq_worker_set_resolver(worker->worker, true);
    /* A class from the resolver may have options of its own in #[AsJob]. */
    jobq_worker_expect_resolved_options(worker->worker);
    RETURN_OBJ_COPY(Z_OBJ_P(ZEND_THIS));
}

ZEND_METHOD(JobQueue_Worker, middleware)
{
    zval *list;
    uint32_t n;
    ZEND_PARSE_PARAMETERS_START(0, -1)
        Z_PARAM_VARIADIC('*', list, n)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    for (uint32_t i = 0; i < n && !EG(exception); i++) {
        if (!zend_is_callable(&list[i], 0, NULL)) {
            zend_argument_type_error(i + 1, "must be of type callable, %s given",
                                     zend_zval_type_name(&list[i]));
        } else if (php_jobq_reject_generator(php_jobq_function_of(&list[i])) == SUCCESS) {
            php_jobq_append(&worker->middleware, &list[i]);
        }
    }
    RETURN_OBJ_COPY(Z_OBJ_P(ZEND_THIS));
}

ZEND_METHOD(JobQueue_Worker, on)
{
    zend_string *event;
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_PATH_STR(event)
        Z_PARAM_FUNC(fci, fcc)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    if (!worker ||
        php_jobq_listen(&worker->listeners, event, &fci.function_name, /* producer */ false) ==
            FAILURE ||
        php_jobq_check(jobq_worker_listen(worker->worker, ZSTR_VAL(event))) == FAILURE) {
        RETURN_THROWS();
    }
    RETURN_OBJ_COPY(Z_OBJ_P(ZEND_THIS));
}

ZEND_METHOD(JobQueue_Worker, addConnection)
{
    zval *connection;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_OBJECT(connection)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    if (!worker || php_jobq_connections_add(worker, connection) == FAILURE) {
        RETURN_THROWS();
    }
    RETURN_OBJ_COPY(Z_OBJ_P(ZEND_THIS));
}

ZEND_METHOD(JobQueue_Worker, pools)
{
    HashTable *pools;
    zval checked;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_ARRAY_HT(pools)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    if (!worker) {
        RETURN_THROWS();
    }
    if (php_jobq_pools_read(pools, &checked) == SUCCESS) {
        php_jobq_unset(&worker->pools);
        if (zend_hash_num_elements(pools) > 0) {
            ZVAL_COPY(&worker->pools, &checked);
        }
        RETVAL_OBJ_COPY(Z_OBJ_P(ZEND_THIS));
    }
    zval_ptr_dtor(&checked);
}

ZEND_METHOD(JobQueue_Worker, run)
{
    HashTable *list = (HashTable *)&zend_empty_array,
              *options = php_jobq_named_arguments(execute_data);
    zend_string *comma_list = NULL;
    php_jobq_names names;
    zval output;
    ZEND_PARSE_PARAMETERS_START(0, 1)
        Z_PARAM_OPTIONAL
        Z_PARAM_ARRAY_HT_OR_STR(list, comma_list)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    if (!worker || php_jobq_queue_names_read(&names, list, comma_list) == FAILURE) {
        RETURN_THROWS();
    }
    jobq_conf *overrides = worker_conf_of(options, &output);
    if (overrides) {
        int code = php_jobq_run(worker, names.names, names.count, overrides, &output);
        RETVAL_LONG(code);
        zval_ptr_dtor(&output);
    }
    jobq_conf_free(overrides);
    php_jobq_names_free(&names);
}

ZEND_METHOD(JobQueue_Worker, runNext)
{
    HashTable *list = (HashTable *)&zend_empty_array;
    zend_string *comma_list = NULL;
    php_jobq_names names;
    ZEND_PARSE_PARAMETERS_START(0, 1)
        Z_PARAM_OPTIONAL
        Z_PARAM_ARRAY_HT_OR_STR(list, comma_list)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    if (!worker || php_jobq_queue_names_read(&names, list, comma_list) == FAILURE) {
        RETURN_THROWS();
    }
    int found = php_jobq_run_next(worker, names.names, names.count);
    php_jobq_names_free(&names);
    RETURN_BOOL(found > 0);
}

ZEND_METHOD(JobQueue_Worker, stop)
{
    zend_long code = 0;
    ZEND_PARSE_PARAMETERS_START(0, 1)
        Z_PARAM_OPTIONAL
        Z_PARAM_LONG(code)
    ZEND_PARSE_PARAMETERS_END();
    if (code < 0 || code > UINT8_MAX) {
        php_jobq_throw_usage("exitCode must be between 0 and 255, " ZEND_LONG_FMT " given", code);
        RETURN_THROWS();
    }
    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    if (worker) {
        jobq_worker_stop_with_code(worker->worker, (uint8_t)code);
    }
}

ZEND_METHOD(JobQueue_Worker, restart)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    if (worker) {
        jobq_worker_restart(worker->worker);
    }
}

ZEND_METHOD(JobQueue_Internal_WorkerInternals, backOff)
{
    zval *object;
    zend_object *cause;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_worker)
        Z_PARAM_OBJ_OF_CLASS(cause, zend_ce_throwable)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_worker *worker = php_jobq_worker_get(object);
    RETURN_BOOL(worker && php_jobq_back_off(worker, cause));
}

ZEND_METHOD(JobQueue_Worker, ready)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    RETURN_BOOL(worker && jobq_worker_ready(worker->worker));
}

ZEND_METHOD(JobQueue_Worker, id)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    if (worker) {
        RETURN_STRING(jobq_worker_id(worker->worker));
    }
}

static int64_t read_counter(const void *worker, size_t i, const char **name)
{
    return jobq_worker_counter(worker, i, name);
}

ZEND_METHOD(JobQueue_Worker, counters)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    if (!worker) {
        RETURN_THROWS();
    }
    php_jobq_counters_make(return_value, read_counter, worker->worker);
}

void php_jobq_register_worker(void)
{
    php_jobq_ce_worker = register_class_JobQueue_Worker();
    php_jobq_ce_worker->create_object = create_worker;
    php_jobq_handlers_init(&object_handlers, offsetof(php_jobq_worker, std), free_worker, get_gc);
}
