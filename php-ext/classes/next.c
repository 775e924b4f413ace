/* SPDX-License-Identifier: MIT
 *
 * The $next argument of a middleware, which runs the remaining middleware and then the handler:
 *
 *     $worker->middleware(fn (Job $job, $payload, Closure $next) => $next());
 *
 * A function written in C cannot capture variables. So $next is a Closure of the method __invoke()
 * of an internal object, which holds the position in the list of middleware.
 */
#include "php_jobqueue.h"

#include <zend_closures.h>

#include "arginfo/next_arginfo.h"

static zend_class_entry *next_ce;
static zend_object_handlers handlers;

typedef struct {
    php_jobq_attempt *attempt;
    uint32_t position;
    zval payload, job; /* the Job object outlives `attempt`, and shows whether that has ended */
    zval result;       /* of the last $next(); used if the middleware returns nothing */
    zend_object std;
} next_object;

static zend_object *create_next(zend_class_entry *ce)
{
    return php_jobq_object_new(ce, &handlers);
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

void php_jobq_next_make(zval *out, php_jobq_attempt *attempt, uint32_t position, zval *payload)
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
    zend_create_fake_closure(out, invoke, next_ce, next_ce, &self);
    zval_ptr_dtor(&self);
}

zval *php_jobq_next_result(zval *closure)
{
    return &PHP_JOBQ_FROM(next_object, Z_OBJ_P(zend_get_closure_this_ptr(closure)))->result;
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
    php_jobq_middleware_run(next->attempt, next->position, payload ? payload : &next->payload,
                            return_value);
    if (!EG(exception)) {
        php_jobq_assign(&next->result, return_value);
    }
}

void php_jobq_register_next(void)
{
    next_ce = register_class_JobQueue_Next();
    next_ce->create_object = create_next;
    php_jobq_handlers_init(&handlers, offsetof(next_object, std), free_next, get_gc);
}
