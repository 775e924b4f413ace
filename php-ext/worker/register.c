/* SPDX-License-Identifier: MIT
 *
 * Registers limits and handlers with a Worker. A handler is registered in one of two ways:
 *
 *     register(SendMail::class)      a job class, which has #[AsJob] and its own handle() method
 *     handle('mail.send', $handler)  a callable, or the name of a class or container service
 *
 * A handler is checked here, so that a mistake shows before any job runs.
 *
 * handle() can also be for the jobs of a job class, as in handle(SendMail::class, $handler). The
 * name and options then come from that class's #[AsJob], but $handler runs instead of its method.
 */
#include "php_jobqueue.h"

/* Throws and returns false if a method that the worker calls is a generator. */
static bool check_methods(const zend_class_entry *ce)
{
    const zend_function *failed = zend_hash_str_find_ptr(&ce->function_table, ZEND_STRL("failed"));
    return php_jobq_reject_generator(php_jobq_handler_method(ce)) == SUCCESS &&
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
    if (ce && !php_jobq_handler_method(ce)) {
        php_jobq_throw_usage("handler class %s has neither handle() nor __invoke()",
                             ZSTR_VAL(ce->name));
        return false;
    }
    return !ce || check_methods(ce);
}

/* The library identifies a job's handler by its position in worker->handlers. `registered_class` is
 * the argument of register(), or NULL. */
static zend_result add_handler(php_jobq_worker *worker, zend_string *name, zend_long version,
                               zval *callable, zend_class_entry *registered_class, jobq_conf *conf)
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
    handler->job_class = registered_class;
    return SUCCESS;
}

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

static zend_string *declared_name(php_jobq_as_job *attribute)
{
    return Z_STR_P(PHP_JOBQ_AS(attribute, NAME));
}

static zend_long declared_version(php_jobq_as_job *attribute)
{
    return Z_LVAL_P(PHP_JOBQ_AS(attribute, VERSION));
}

static const char *text_or_null(const zval *value)
{
    return Z_TYPE_P(value) == IS_STRING ? Z_STRVAL_P(value) : NULL;
}

/* Returns the job class whose jobs handle($name, $handler) is for, or NULL. It finds SendMail both
 * in handle(SendMail::class, ...) and in handle('mail.send', fn (SendMail $mail) => ...), if
 * "mail.send" is the name in the class's #[AsJob]. */
static zend_class_entry *find_job_class(zend_string *name, zval *handler)
{
    const zend_function *function = php_jobq_function_of(handler);
    if (!function && Z_TYPE_P(handler) == IS_STRING) {
        const zend_class_entry *handler_class = zend_lookup_class(Z_STR_P(handler));
        function = handler_class ? php_jobq_handler_method(handler_class) : NULL;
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
 * `overrides` (may be NULL) replace the attribute's options. `handles_itself` is true for
 * register(), and `callable` is then just the class's name. */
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
    const zval *group = PHP_JOBQ_AS(attribute, GROUP);
    jobq_worker_describe_handler(worker->worker, text_or_null(queue), text_or_null(group),
                                 Z_TYPE_P(PHP_JOBQ_AS(attribute, TRACK)) == IS_TRUE,
                                 Z_TYPE_P(PHP_JOBQ_AS(attribute, COST)) != IS_NULL);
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
        add_handler(worker, name, version, handler, /* registered_class */ NULL, conf);
    } else if (is_version_given && version != declared_version(attribute)) {
        /* The attribute's options and schedule apply only to the version that it declares. */
        add_handler(worker, declared_name(attribute), version, handler, /* registered_class */ NULL,
                    conf);
    } else {
        add_class_handler(worker, ce, handler, /* handles_itself */ false, conf);
    }
    jobq_conf_free(conf);
    if (EG(exception)) {
        RETURN_THROWS();
    }
    php_jobq_handler *added = &worker->handlers[worker->handler_count - 1];
    ZVAL_COPY(&added->failed, &failed);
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

ZEND_METHOD(JobQueue_Worker, limit)
{
    char *queue, *group = NULL, *name = NULL, *tag = NULL, *arg = NULL, *note = NULL;
    size_t queue_length, length;
    if (zend_parse_parameters(ZEND_NUM_ARGS(), "p|p!p!p!p!p!", &queue, &queue_length, &group,
                              &length, &name, &length, &tag, &length, &arg, &length, &note,
                              &length) == FAILURE) {
        RETURN_THROWS();
    }

    php_jobq_worker *worker = php_jobq_worker_get(ZEND_THIS);
    HashTable *options = php_jobq_named_arguments(execute_data);
    jobq_conf *conf = worker ? php_jobq_conf_new(JOBQ_SCOPE_LIMIT, options, NULL) : NULL;
    if (!conf) {
        RETURN_THROWS();
    }
    const jobq_selector jobs = {.group = group, .name = name, .tag = tag, .arg = arg};
    php_jobq_check(jobq_worker_limit(worker->worker, "from the PHP worker", queue, queue_length,
                                     jobs, conf, note));
    jobq_conf_free(conf);
    if (EG(exception)) {
        RETURN_THROWS();
    }
    RETURN_OBJ_COPY(Z_OBJ_P(ZEND_THIS));
}
