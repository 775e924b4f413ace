/* SPDX-License-Identifier: MIT
 *
 * Finds the handler for a job, builds its callable and calls it through the middleware chain.
 *
 * The resolver is the application's callable or PSR-11 container that supplies handlers by name. It
 * is asked if no handler is registered. A job class is a class with the attribute #[AsJob].
 *
 * In an attempt, `given_handler` is the callable, object or name that was registered or resolved,
 * and `handler` is the callable built from it.
 */
#include "php_jobqueue.h"

#include <zend_closures.h>

/* ---- the resolver ---------------------------------------------------------------------------- */

static void log_not_a_job_class(const zend_string *name)
{
    php_jobq_log(
        "jobqueue: the job name \"%s\" does not resolve to a class with #[JobQueue\\AsJob]; "
        "add the attribute, or register a handler with Worker::handle()",
        ZSTR_VAL(name));
}

/* Returns NULL if the resolver is a callable or is not set. */
static zend_object *container_of(php_jobq_worker *worker)
{
    return Z_TYPE(worker->resolver) == IS_OBJECT && !zend_is_callable(&worker->resolver, 0, NULL)
               ? Z_OBJ(worker->resolver)
               : NULL;
}

static bool container_has(zend_object *container, zend_string *id)
{
    zval name, has;
    ZVAL_STR(&name, id);
    zend_call_method_with_1_params(container, container->ce, NULL, "has", &has, &name);
    const bool known = !EG(exception) && zend_is_true(&has);
    zval_ptr_dtor(&has);
    return known;
}

/* Sets `out` to the resolver's entry for `id`, or to null. If it is `required`, a container's has()
 * is skipped, so that get() can autowire the class or explain why it is missing. */
zend_result php_jobq_resolve_service(php_jobq_worker *worker, zend_string *id, bool required,
                                     zval *out)
{
    zend_object *container = container_of(worker);
    zval name;
    ZVAL_NULL(out);
    ZVAL_STR(&name, id);
    if (!container) {
        return Z_ISUNDEF(worker->resolver) ? SUCCESS
                                           : php_jobq_call(&worker->resolver, 1, &name, out);
    }
    if (required || container_has(container, id)) {
        zend_call_method_with_1_params(container, container->ce, NULL, "get", out, &name);
    }
    return EG(exception) ? FAILURE : SUCCESS;
}

/* Asks the resolver for a job's handler, and sets `out` to null if it has none. A container's get()
 * is called only for a job class. With autowiring, it would construct any class that the sender of
 * the job names. */
static zend_result resolve_job_name(php_jobq_worker *worker, zend_string *name, zval *out)
{
    zend_object *container = container_of(worker);
    ZVAL_NULL(out);
    if (container && !container_has(container, name)) {
        return EG(exception) ? FAILURE : SUCCESS;
    }
    if (container && !php_jobq_is_job_class(zend_lookup_class(name))) {
        log_not_a_job_class(name);
        return EG(exception) ? FAILURE : SUCCESS;
    }
    return php_jobq_resolve_service(worker, name, /* required */ true, out);
}

/* ---- finding --------------------------------------------------------------------------------- */

/* Returns the class of an object, a class name or an [object, method] pair; otherwise NULL. */
static zend_class_entry *class_of(zval *handler)
{
    if (Z_TYPE_P(handler) == IS_STRING) {
        return zend_is_callable(handler, 0, NULL) ? NULL : zend_lookup_class(Z_STR_P(handler));
    }
    if (Z_TYPE_P(handler) == IS_ARRAY) {
        handler = zend_hash_index_find(Z_ARRVAL_P(handler), 0);
    }
    return handler && Z_TYPE_P(handler) == IS_OBJECT ? Z_OBJCE_P(handler) : NULL;
}

static bool is_instance_of(const zval *object, zend_string *class_name)
{
    const zend_class_entry *ce =
        zend_lookup_class_ex(class_name, NULL, ZEND_FETCH_CLASS_NO_AUTOLOAD);
    return ce && instanceof_function(Z_OBJCE_P(object), ce);
}

/* Returns whether a resolver's result may run. A careless resolver would let the sender of a job
 * run any code by naming it. These results are therefore rejected, unless they are job classes:
 *
 *  - the name of a function or class, as from `fn ($name) => $name`;
 *  - an instance of the class that the job names, as from `fn ($name) => $container->get($name)`.
 */
static bool is_safe_to_run(zval *handler, zend_string *job_name)
{
    const zval *receiver =
        Z_TYPE_P(handler) == IS_ARRAY ? zend_hash_index_find(Z_ARRVAL_P(handler), 0) : handler;
    if (php_jobq_is_job_class(class_of(handler))) {
        return true;
    }
    if (receiver && Z_TYPE_P(receiver) == IS_STRING) {
        return false;
    }
    if (receiver && Z_TYPE_P(receiver) == IS_OBJECT) {
        return Z_OBJCE_P(receiver) == zend_ce_closure || !is_instance_of(receiver, job_name);
    }
    return true; /* null means "no handler", and php_jobq_handler_build rejects other values */
}

/* Whether the job was pushed with the payload version that its class declares. The version is not
 * checked when the worker runs the `failed` callback of a dead job. */
static bool supports_version(php_jobq_attempt *attempt, php_jobq_as_job *attribute)
{
    if (jobq_worker_dead_job(attempt->worker->worker)) {
        return true;
    }
    return Z_LVAL_P(PHP_JOBQ_AS(attribute, VERSION)) ==
           jobq_job_get(attempt->job, JOBQ_JOB_VERSION);
}

/* Prepares the attempt for a handler that came from the resolver. The C library has not seen that
 * handler's #[AsJob] options, so they are passed to it now. Reports like php_jobq_handler_find. */
static void prepare_resolved_handler(php_jobq_attempt *attempt)
{
    jobq_worker *worker = attempt->worker->worker;
    zend_class_entry *ce = class_of(&attempt->given_handler);
    php_jobq_as_job *attribute = php_jobq_is_job_class(ce) ? php_jobq_as_job_of(ce) : NULL;
    if (attribute && !supports_version(attempt, attribute)) {
        attempt->outcome = JOBQ_OUTCOME_UNSUPPORTED_VERSION;
        return;
    }

    jobq_conf *conf = attribute ? php_jobq_as_job_options(attribute) : NULL;
    if (EG(exception)) {
        jobq_conf_free(conf);
        return;
    }

    int rc = jobq_worker_set_resolved_options(worker, attempt->job, conf);
    if (rc < 0) {
        php_jobq_throw_last();
    } else if (rc > 0) {
        /* The worker scheduled this job before it knew the handler's options, such as its timeout.
         * It delivers the job again with those options. */
        attempt->outcome = JOBQ_OUTCOME_UNSTARTED;
    }
    jobq_conf_free(conf);
    attempt->has_handler = rc == 0;
    /* A job class that is given by name is constructed from the payload. An object is used as it
     * is. */
    attempt->job_class = attribute && Z_TYPE(attempt->given_handler) == IS_STRING ? ce : NULL;
}

/* Looks for a registered handler, and then asks the resolver. If the job may run now, this sets the
 * attempt's `given_handler` and `has_handler`. Otherwise it throws, or sets `outcome` to the
 * reason. */
void php_jobq_handler_find(void *argument)
{
    php_jobq_attempt *attempt = argument;
    php_jobq_worker *worker = attempt->worker;
    int index = jobq_worker_handler_index(worker->worker, attempt->job);
    if (index >= 0) {
        ZVAL_COPY(&attempt->given_handler, &worker->handlers[index].callable);
        attempt->job_class = worker->handlers[index].job_class;
        attempt->has_handler = true;
        return;
    }

    size_t n;
    const char *name = jobq_job_name(attempt->job, &n);
    zend_string *id = zend_string_init(name, n, 0);
    zend_result result = resolve_job_name(worker, id, &attempt->given_handler);
    if (result == SUCCESS && !is_safe_to_run(&attempt->given_handler, id)) {
        log_not_a_job_class(id);
        zval_ptr_dtor(&attempt->given_handler);
        ZVAL_NULL(&attempt->given_handler);
    }

    zend_string_release(id);
    if (result == FAILURE || EG(exception)) {
        return;
    }
    if (Z_TYPE(attempt->given_handler) != IS_NULL) {
        prepare_resolved_handler(attempt);
        return;
    }
    attempt->outcome = jobq_worker_missing_handler_outcome(worker->worker, (jobq_slice){name, n});
}

/* ---- building -------------------------------------------------------------------------------- */

/* Sets `out` to [object, 'handle'], or to the object itself if it is callable. */
static zend_result callable_of(zval *object, zval *out)
{
    if (zend_hash_str_exists(&Z_OBJCE_P(object)->function_table, ZEND_STRL("handle"))) {
        php_jobq_method_callable(out, object, "handle");
        return SUCCESS;
    }
    if (zend_is_callable(object, 0, NULL)) {
        ZVAL_COPY(out, object);
        return SUCCESS;
    }
    return php_jobq_throw_type("the handler %s has neither handle() nor __invoke()",
                               ZSTR_VAL(Z_OBJCE_P(object)->name));
}

/* Gets the instance for a class name from the resolver, or else constructs one. */
static zend_result instantiate_by_name(php_jobq_attempt *attempt, zval *out)
{
    zend_class_entry *ce = zend_lookup_class(Z_STR(attempt->given_handler));
    /* Only the resolver can supply constructor arguments. */
    const bool required = ce && ce->constructor && ce->constructor->common.required_num_args > 0;
    ZVAL_UNDEF(out);
    if (EG(exception) || php_jobq_resolve_service(attempt->worker, Z_STR(attempt->given_handler),
                                                  required, out) == FAILURE) {
        return FAILURE;
    }
    if (Z_TYPE_P(out) == IS_OBJECT) {
        return SUCCESS;
    }
    php_jobq_unset(out);
    if (!ce) {
        return php_jobq_throw_usage("handler \"%s\": no such function or class",
                                    Z_STRVAL(attempt->given_handler));
    }
    return php_jobq_construct(ce, NULL, out);
}

zend_result php_jobq_handler_build(php_jobq_attempt *attempt)
{
    zval object;
    if (!attempt->job_class && zend_is_callable(&attempt->given_handler, 0, NULL)) {
        ZVAL_COPY(&attempt->handler, &attempt->given_handler);
        return SUCCESS;
    }
    if (Z_TYPE(attempt->given_handler) == IS_OBJECT) {
        return callable_of(&attempt->given_handler, &attempt->handler);
    }
    if (Z_TYPE(attempt->given_handler) != IS_STRING) {
        return php_jobq_throw_type(
            "handler: expected a callable, an object or a class name, got %s",
            zend_zval_type_name(&attempt->given_handler));
    }

    zend_result result = attempt->job_class
                             ? php_jobq_as_job_build(attempt->job_class, &attempt->payload, &object,
                                                     &attempt->payload_mismatch)
                             : instantiate_by_name(attempt, &object);
    if (result == SUCCESS) {
        result = callable_of(&object, &attempt->handler);
    }
    zval_ptr_dtor(&object);
    return result;
}

/* ---- calling --------------------------------------------------------------------------------- */

/* Calls the middleware at `position`, or the handler after the last middleware. */
zend_result php_jobq_middleware_run(php_jobq_attempt *attempt, uint32_t position, zval *payload,
                                    zval *result)
{
    enum { JOB, PAYLOAD, NEXT, ARGUMENT_COUNT };
    zval arguments[ARGUMENT_COUNT];
    zval *list = &attempt->worker->middleware;
    zval *middleware =
        Z_TYPE_P(list) == IS_ARRAY ? zend_hash_index_find(Z_ARRVAL_P(list), position) : NULL;
    ZVAL_COPY_VALUE(&arguments[JOB], &attempt->object);
    ZVAL_COPY_VALUE(&arguments[PAYLOAD], payload);
    if (!middleware) {
        return php_jobq_call_with_services(attempt, &attempt->handler, arguments, payload, result);
    }

    php_jobq_next_make(&arguments[NEXT], attempt, position + 1, payload);
    zend_result rc = php_jobq_call(middleware, ARGUMENT_COUNT, arguments, result);
    /* A middleware that returns nothing passes on the result of $next(). */
    if (rc == SUCCESS && Z_TYPE_P(result) == IS_NULL) {
        ZVAL_COPY(result, php_jobq_next_result(&arguments[NEXT]));
    }
    zval_ptr_dtor(&arguments[NEXT]);
    return rc;
}

void php_jobq_handler_run(php_jobq_attempt *attempt)
{
    zval result;
    ZVAL_UNDEF(&result);
    zend_result rc = php_jobq_middleware_run(attempt, 0, &attempt->payload, &result);
    if (rc == SUCCESS && !EG(exception) && Z_TYPE(result) > IS_NULL) {
        php_jobq_result_set_or_report(attempt->job, attempt->job_class, &result);
    }
    zval_ptr_dtor(&result);
}
