/* SPDX-License-Identifier: MIT
 *
 * The Worker object and handler registration. The job loop is in worker/run.c.
 *
 * A handler is registered in one of two ways:
 *
 *     register(SendMail::class)      a job class, which has #[AsJob] and its own handle() method
 *     handle('mail.send', $handler)  a callable, or the name of a class or container service
 *
 * The resolver is the application's callable or PSR-11 container that supplies handlers by name.
 */
#include "php_jobqueue.h"

#include "arginfo/worker_arginfo.h"

zend_class_entry *php_jobq_ce_worker;
static zend_object_handlers object_handlers;

/* ---- the object ------------------------------------------------------------------------------ */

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

/* Returns the Worker, or NULL after throwing if it cannot be used. */
php_jobq_worker *php_jobq_worker_get(zval *object)
{
    php_jobq_worker *worker = php_jobq_worker_from(Z_OBJ_P(object));
    if (UNEXPECTED(!worker->worker)) {
        zend_throw_error(NULL, "the Worker's constructor was not called");
        return NULL;
    }
    /* In an application's tests, every Queue is redirected to the current test's own Queue. */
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
    zval *queue, output;
    HashTable *options = php_jobq_named_arguments(execute_data);
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_OBJECT_OF_CLASS(queue, php_jobq_ce_queue)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_worker *worker = php_jobq_worker_from(Z_OBJ_P(ZEND_THIS));
    php_jobq_queue *handle = php_jobq_queue_get(queue);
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
    if (jobq_worker_new(handle->queue, conf, &worker->worker) < 0) {
        php_jobq_throw_last();
        zval_ptr_dtor(&output);
    } else {
        ZVAL_COPY_VALUE(&worker->output, &output);
        ZVAL_OBJ_COPY(&worker->queue, &handle->std);
        php_jobq_install_hooks(worker->worker);
    }
    jobq_conf_free(conf);
}

/* ---- handlers -------------------------------------------------------------------------------- */

/* Returns the method that handles jobs, or NULL. */
static const zend_function *handler_method(const zend_class_entry *ce)
{
    const zend_function *handle = zend_hash_str_find_ptr(&ce->function_table, ZEND_STRL("handle"));
    return handle ? handle : zend_hash_str_find_ptr(&ce->function_table, ZEND_STRL("__invoke"));
}

/* Returns the return type of a job class's handler method if a stored result must be converted to
 * it, as for "handle(): Invoice" or an array of such objects. Returns a zeroed struct for a plain
 * type such as int, or if `ce` is NULL. */
php_jobq_declared php_jobq_result_type(zend_class_entry *ce)
{
    const php_jobq_declared out = php_jobq_return_type(ce ? handler_method(ce) : NULL, ce);
    return ZEND_TYPE_IS_COMPLEX(out.type) || out.array_of ? out : (php_jobq_declared){0};
}

/* Throws and returns false if a method that the worker calls is a generator. */
static bool check_methods(const zend_class_entry *ce)
{
    const zend_function *failed = zend_hash_str_find_ptr(&ce->function_table, ZEND_STRL("failed"));
    return php_jobq_reject_generator(handler_method(ce)) == SUCCESS &&
           php_jobq_reject_generator(failed) == SUCCESS;
}

/* Throws and returns false unless the value can be a handler. An unknown name is accepted if there
 * is a resolver, which may know it. */
static bool check_handler(php_jobq_worker *worker, zval *handler)
{
    if (zend_is_callable(handler, 0, NULL)) {
        return php_jobq_reject_generator(php_jobq_function_of(handler)) == SUCCESS;
    }
    if (Z_TYPE_P(handler) != IS_STRING) {
        zend_argument_type_error(2, "must be of type callable|string, %s given",
                                 zend_zval_type_name(handler));
        return false;
    }

    zend_class_entry *ce = zend_lookup_class(Z_STR_P(handler));
    if (EG(exception)) {
        return false;
    }
    if (!ce && Z_TYPE(worker->resolver) == IS_UNDEF) {
        php_jobq_throw_usage("handler \"%s\" is neither a function nor a class; to use a container "
                             "service, set the resolver first",
                             Z_STRVAL_P(handler));
        return false;
    }
    if (ce && !handler_method(ce)) {
        php_jobq_throw_usage("handler class %s has neither handle() nor __invoke()",
                             ZSTR_VAL(ce->name));
        return false;
    }
    return !ce || check_methods(ce);
}

/* Registers a handler with the library, and appends it to worker->handlers. The library identifies
 * a job's handler by that position. `job_class` is NULL unless the class handles its own jobs. */
static zend_result add_handler(php_jobq_worker *worker, zend_string *name, zend_long version,
                               zval *callable, zend_class_entry *job_class, jobq_conf *conf)
{
    php_jobq_check(
        jobq_worker_handle(worker->worker, ZSTR_VAL(name), ZSTR_LEN(name), version, conf));
    if (EG(exception)) {
        return FAILURE;
    }
    worker->handlers =
        safe_erealloc(worker->handlers, worker->handler_count + 1, sizeof(*worker->handlers), 0);
    php_jobq_handler *handler = &worker->handlers[worker->handler_count++];
    ZVAL_COPY(&handler->callable, callable);
    ZVAL_UNDEF(&handler->failed);
    handler->job_class = job_class;
    return SUCCESS;
}

/* Reads the callable of the `failed` option. Leaves *failed undefined if there is none. */
static zend_result read_failure_hook(HashTable *options, zval *failed)
{
    zval *given = options ? zend_hash_str_find(options, ZEND_STRL("failed")) : NULL;
    ZVAL_UNDEF(failed);
    if (!given || Z_TYPE_P(given) == IS_NULL) {
        return SUCCESS;
    }
    ZVAL_DEREF(given);
    if (!zend_is_callable(given, 0, NULL)) {
        return php_jobq_throw_type("failed must be of type ?callable, %s given",
                                   zend_zval_type_name(given));
    }
    ZVAL_COPY_VALUE(failed, given);
    return php_jobq_reject_generator(php_jobq_function_of(given));
}

/* These return the job name and the version in a class's #[AsJob]. */
static zend_string *declared_name(php_jobq_as_job *attribute)
{
    return Z_STR_P(PHP_JOBQ_AS(attribute, NAME));
}

static zend_long declared_version(php_jobq_as_job *attribute)
{
    return Z_LVAL_P(PHP_JOBQ_AS(attribute, VERSION));
}

/* Returns the job class whose jobs handle($name, $handler) is for, or NULL. It finds SendMail both
 * in handle(SendMail::class, ...) and in handle('mail.send', fn (SendMail $mail) => ...), if
 * "mail.send" is the name in the class's #[AsJob]. */
static zend_class_entry *find_job_class(zend_string *name, zval *handler)
{
    const zend_function *function = php_jobq_function_of(handler);
    if (!function && Z_TYPE_P(handler) == IS_STRING) {
        const zend_class_entry *handler_class = zend_lookup_class(Z_STR_P(handler));
        function = handler_class ? handler_method(handler_class) : NULL;
    }

    zend_class_entry *ce = php_jobq_job_class_parameter(function);
    if (!ce) { /* an autoloader is not asked for an ordinary job name, such as "report" */
        const bool has_namespace = strchr(ZSTR_VAL(name), '\\') != NULL;
        ce = zend_lookup_class_ex(name, NULL, has_namespace ? 0 : ZEND_FETCH_CLASS_NO_AUTOLOAD);
    }

    php_jobq_as_job *attribute = php_jobq_is_job_class(ce) ? php_jobq_as_job_of(ce) : NULL;
    if (!attribute) {
        return NULL;
    }
    const zend_string *job_name = declared_name(attribute);
    return zend_string_equals(name, ce->name) || zend_string_equals(name, job_name) ? ce : NULL;
}

/* Registers a handler with the name, version, options, queue and schedule in the #[AsJob] of `ce`.
 * `overrides` (may be NULL) replace the attribute's options. */
static zend_result add_class_handler(php_jobq_worker *worker, zend_class_entry *ce, zval *callable,
                                     bool handles_itself, const jobq_conf *overrides)
{
    php_jobq_as_job *attribute = php_jobq_as_job_of(ce);
    jobq_conf *conf = php_jobq_as_job_options(attribute);
    if (conf && (!overrides || php_jobq_check(jobq_conf_merge(conf, overrides)) == SUCCESS)) {
        add_handler(worker, declared_name(attribute), declared_version(attribute), callable,
                    handles_itself ? ce : NULL, conf);
    }
    jobq_conf_free(conf);
    if (EG(exception)) {
        return FAILURE;
    }

    const zval *queue = PHP_JOBQ_AS(attribute, QUEUE);
    if (Z_TYPE_P(queue) == IS_STRING) { /* applies to the handler that was just added */
        jobq_worker_set_handler_queue(worker->worker, Z_STRVAL_P(queue));
    }
    return php_jobq_as_job_declare_schedule(worker->worker, ce, attribute);
}

ZEND_METHOD(JobQueue_Worker, handle)
{
    zend_string *name;
    zval *handler, failed;
    zend_long version = 1;
    HashTable *options = php_jobq_named_arguments(execute_data);
    ZEND_PARSE_PARAMETERS_START(2, 3)
        Z_PARAM_STR(name)
        Z_PARAM_ZVAL(handler)
        Z_PARAM_OPTIONAL
        Z_PARAM_LONG(version)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    if (!worker || !check_handler(worker, handler) ||
        read_failure_hook(options, &failed) == FAILURE) {
        RETURN_THROWS();
    }
    if (options && zend_hash_str_exists(options, ZEND_STRL("asyncConcurrency"))) {
        php_jobq_throw_usage("unknown option \"asyncConcurrency\": only Python has async handlers");
        RETURN_THROWS();
    }

    zend_class_entry *ce = find_job_class(name, handler);
    if (EG(exception)) {
        RETURN_THROWS();
    }
    jobq_conf *conf = php_jobq_conf_new(JOBQ_SCOPE_HANDLER, options, /* except */ "failed");
    if (!conf) {
        RETURN_THROWS();
    }

    php_jobq_as_job *attribute = ce ? php_jobq_as_job_of(ce) : NULL;
    const bool is_version_given = ZEND_NUM_ARGS() == 3;
    if (!attribute) {
        add_handler(worker, name, version, handler, /* job_class */ NULL, conf);
    } else if (is_version_given && version != declared_version(attribute)) {
        /* The attribute's options and schedule apply only to the version that it declares. */
        add_handler(worker, declared_name(attribute), version, handler, /* job_class */ NULL, conf);
    } else {
        add_class_handler(worker, ce, handler, /* handles_itself */ false, conf);
    }
    jobq_conf_free(conf);
    if (EG(exception)) {
        RETURN_THROWS();
    }
    ZVAL_COPY(&worker->handlers[worker->handler_count - 1].failed, &failed);
    RETURN_OBJ_COPY(Z_OBJ_P(ZEND_THIS));
}

static zend_result register_class(php_jobq_worker *worker, zend_string *class_name)
{
    zend_class_entry *ce = zend_lookup_class(class_name);
    if (!ce) {
        if (!EG(exception)) {
            php_jobq_throw_usage("class \"%s\" not found", ZSTR_VAL(class_name));
        }
        return FAILURE;
    }
    if (!php_jobq_as_job_of(ce) || !check_methods(ce)) {
        return FAILURE;
    }
    if (!zend_hash_str_exists(&ce->function_table, ZEND_STRL("handle"))) {
        return php_jobq_throw_usage("job class %s has no method handle()", ZSTR_VAL(ce->name));
    }
    zval name;
    ZVAL_STR(&name, ce->name);
    return add_class_handler(worker, ce, &name, /* handles_itself */ true, /* overrides */ NULL);
}

ZEND_METHOD(JobQueue_Worker, register)
{
    zval *classes;
    uint32_t n;
    ZEND_PARSE_PARAMETERS_START(0, -1)
        Z_PARAM_VARIADIC('*', classes, n)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    for (uint32_t i = 0; worker && i < n; i++) {
        if (Z_TYPE(classes[i]) != IS_STRING) {
            zend_argument_type_error(i + 1, "must be of type string, %s given",
                                     zend_zval_type_name(&classes[i]));
        } else {
            register_class(worker, Z_STR(classes[i]));
        }
        if (EG(exception)) {
            RETURN_THROWS();
        }
    }
    RETURN_OBJ_COPY(Z_OBJ_P(ZEND_THIS));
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

/* ---- running --------------------------------------------------------------------------------- */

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

/* Makes this process take no jobs for a while, because something that all jobs need has failed.
 * Returns true for the first failure of an outage. */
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
    php_jobq_counters(return_value, read_counter, worker->worker);
}

void php_jobq_register_worker(void)
{
    php_jobq_ce_worker = register_class_JobQueue_Worker();
    php_jobq_ce_worker->create_object = create_worker;
    php_jobq_handlers_init(&object_handlers, offsetof(php_jobq_worker, std), free_worker, get_gc);
}
