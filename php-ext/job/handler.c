/* SPDX-License-Identifier: MIT
 *
 * Calls a job's handler, in three stages:
 *
 * 1. Find sets `given_handler` to what the application has registered, or else asks the resolver.
 * 2. Build turns that value into the callable `handler`:
 *
 *        given_handler                     handler
 *        a callable                        the same
 *        another object                    its handle(), or else __invoke()
 *        SendMail::class, a `job_class`    handle() of a SendMail that is built from the payload
 *        another class or service name     handle() of the resolver's instance, or of a new one
 *
 * 3. Run calls the first middleware with ($job, $payload, $next). Each $next() calls the following
 *    middleware, and the last one calls `handler`. The return value becomes the job's result.
 */
#include "php_jobqueue.h"

#include <zend_closures.h>

#include "classes/arginfo/next_arginfo.h"

static zend_class_entry *next_ce;
static zend_object_handlers next_handlers;

/* A function written in C cannot capture variables. So a middleware's $next is a Closure of the
 * method __invoke() of this object, which holds the position in the list of middleware. */
typedef struct {
    php_jobq_attempt *attempt;
    uint32_t position;
    zval payload, job; /* the Job object outlives `attempt`, and shows whether that has ended */
    zval result;       /* of the last $next(); used if the middleware returns nothing */
    zend_object std;
} next_object;

/* ---- $next ----------------------------------------------------------------------------------- */

static zend_object *create_next(zend_class_entry *ce)
{
    return php_jobq_object_new(ce, &next_handlers);
}

static void free_next(zend_object *object)
{
    next_object *next = PHP_JOBQ_FROM(next_object, object);
    zval_ptr_dtor(&next->payload);
    zval_ptr_dtor(&next->job);
    zval_ptr_dtor(&next->result);
    zend_object_std_dtor(object);
}

static HashTable *get_gc(zend_object *object, zval **table, int *n)
{
    next_object *next = PHP_JOBQ_FROM(next_object, object);
    zend_get_gc_buffer *buffer = zend_get_gc_buffer_create();
    zend_get_gc_buffer_add_zval(buffer, &next->payload);
    zend_get_gc_buffer_add_zval(buffer, &next->job);
    zend_get_gc_buffer_add_zval(buffer, &next->result);
    zend_get_gc_buffer_use(buffer, table, n);
    return NULL;
}

/* The closure given to a middleware as its $next. */
static void make_next(zval *out, php_jobq_attempt *attempt, uint32_t position, zval *payload)
{
    zval self;
    object_init_ex(&self, next_ce);
    next_object *next = PHP_JOBQ_FROM(next_object, Z_OBJ(self));
    next->attempt = attempt;
    next->position = position;
    ZVAL_NULL(&next->result);
    ZVAL_COPY(&next->payload, payload);
    ZVAL_COPY(&next->job, &attempt->object);
    zend_function *invoke = zend_hash_str_find_ptr(&next_ce->function_table, ZEND_STRL("__invoke"));
#if PHP_VERSION_ID >= 80600
    zend_create_fake_closure(out, invoke, next_ce, next_ce, Z_OBJ(self));
#else
    zend_create_fake_closure(out, invoke, next_ce, next_ce, &self);
#endif
    zval_ptr_dtor(&self);
}

/* Returns what that $next last returned, or null. The value is borrowed. */
static zval *get_next_result(zval *closure)
{
#if PHP_VERSION_ID >= 80600
    zend_object *self = zend_get_closure_this_ptr(closure);
#else
    zend_object *self = Z_OBJ_P(zend_get_closure_this_ptr(closure));
#endif
    return &PHP_JOBQ_FROM(next_object, self)->result;
}

/* ---- the stages ------------------------------------------------------------------------------ */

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
    php_jobq_resolve_handler(attempt);
}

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

/* Calls the middleware at `position`, or the handler after the last middleware. */
static zend_result run_middleware(php_jobq_attempt *attempt, uint32_t position, zval *payload,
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

    make_next(&arguments[NEXT], attempt, position + 1, payload);
    zend_result rc = php_jobq_call(middleware, ARGUMENT_COUNT, arguments, result);
    /* A middleware that returns nothing passes on the result of $next(). */
    if (rc == SUCCESS && Z_TYPE_P(result) == IS_NULL) {
        ZVAL_COPY(result, get_next_result(&arguments[NEXT]));
    }
    zval_ptr_dtor(&arguments[NEXT]);
    return rc;
}

void php_jobq_handler_run(php_jobq_attempt *attempt)
{
    zval result;
    ZVAL_UNDEF(&result);
    zend_result rc = run_middleware(attempt, 0, &attempt->payload, &result);
    if (rc == SUCCESS && !EG(exception) && Z_TYPE(result) > IS_NULL) {
        php_jobq_result_set_or_report(attempt->job, attempt->job_class, &result);
    }
    zval_ptr_dtor(&result);
}

/* $next($job, $payload) replaces the payload. The first argument is accepted but ignored. */
ZEND_METHOD(JobQueue_Next, __invoke)
{
    zval *job = NULL, *payload = NULL;
    ZEND_PARSE_PARAMETERS_START(0, 2)
        Z_PARAM_OPTIONAL
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(job, php_jobq_ce_job)
        Z_PARAM_ZVAL(payload)
    ZEND_PARSE_PARAMETERS_END();
    next_object *next = PHP_JOBQ_FROM(next_object, Z_OBJ_P(ZEND_THIS));
    const bool has_ended =
        Z_TYPE(next->job) != IS_OBJECT || !php_jobq_job_from(Z_OBJ(next->job))->job;
    if (has_ended) {
        php_jobq_throw_logic("$next() was called after the job had ended");
        RETURN_THROWS();
    }
    run_middleware(next->attempt, next->position, payload ? payload : &next->payload, return_value);
    if (!EG(exception)) {
        php_jobq_assign(&next->result, return_value);
    }
}

void php_jobq_register_next(void)
{
    next_ce = register_class_JobQueue_Next();
    next_ce->create_object = create_next;
    php_jobq_handlers_init(&next_handlers, offsetof(next_object, std), free_next, get_gc);
}
