/* SPDX-License-Identifier: MIT
 *
 * Gets services and handlers from the resolver.
 */
#include "php_jobqueue.h"

#include <zend_closures.h>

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
    /* Of a pair [class or object, method], only the first element matters. */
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

/* The version is not checked for a failure hook. */
static bool supports_version(php_jobq_attempt *attempt, php_jobq_as_job *attribute)
{
    if (jobq_worker_dead_job(attempt->worker->worker)) {
        return true;
    }
    return Z_LVAL_P(PHP_JOBQ_AS(attribute, VERSION)) ==
           jobq_job_get(attempt->job, JOBQ_JOB_VERSION);
}

/* The library has not seen the #[AsJob] options of a handler from the resolver, so they are passed
 * to it now. */
static void prepare_resolved_handler(php_jobq_attempt *attempt)
{
    jobq_worker *worker = attempt->worker->worker;
    zend_class_entry *ce = class_of(&attempt->given_handler);
    php_jobq_as_job *attribute = php_jobq_is_job_class(ce) ? php_jobq_as_job_of(ce) : NULL;
    if (attribute && !supports_version(attempt, attribute)) {
        attempt->decision.outcome = JOBQ_OUTCOME_UNSUPPORTED_VERSION;
        return;
    }

    jobq_conf *conf = attribute ? php_jobq_as_job_options(attribute) : NULL;
    if (EG(exception)) {
        jobq_conf_free(conf);
        return;
    }

    int rc = jobq_worker_set_resolved_options(worker, attempt->job, conf);
    const bool options_are_new = rc > 0;
    if (rc < 0) {
        php_jobq_throw_last();
    } else if (options_are_new) {
        /* The worker scheduled this job before it knew the handler's options, such as its timeout.
         * It delivers the job again with those options. */
        attempt->decision.outcome = JOBQ_OUTCOME_UNSTARTED;
    }
    jobq_conf_free(conf);
    attempt->has_handler = rc == 0;
    /* A job class that is given by name is constructed from the payload. An object is used as it
     * is. */
    attempt->job_class = attribute && Z_TYPE(attempt->given_handler) == IS_STRING ? ce : NULL;
}

void php_jobq_resolve_handler(php_jobq_attempt *attempt)
{
    php_jobq_worker *worker = attempt->worker;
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
    attempt->decision.outcome =
        jobq_worker_missing_handler_outcome(worker->worker, (jobq_slice){name, n});
}
