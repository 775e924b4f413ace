/* SPDX-License-Identifier: MIT
 *
 * Finds a job's handler and calls it through the middleware.
 */
#ifndef PHP_JOBQ_INTERNAL_HANDLER_H
#define PHP_JOBQ_INTERNAL_HANDLER_H

#include "internal/attempt.h"

/* Sets `out` to the service `id` from the worker's resolver, or to null. With `required`, a
 * container's has() is not asked first, so that get() can autowire the service or explain why it is
 * missing. */
zend_result php_jobq_resolve_service(php_jobq_worker *worker, zend_string *id, bool required,
                                     zval *out);
/* Sets the attempt's `given_handler` to the callable, object or name that handles the job. If none
 * may run now, `has_handler` is false and `decision.outcome` gives the reason. May throw. */
void php_jobq_handler_find(void *attempt);
void php_jobq_resolve_handler(php_jobq_attempt *attempt);
/* Builds the callable `handler` from `given_handler`, and instantiates a class if necessary. */
zend_result php_jobq_handler_build(php_jobq_attempt *attempt);
/* Calls the handler through the middleware chain and records its result. */
void php_jobq_handler_run(php_jobq_attempt *attempt);

/* Returns the first #[AsJob] class among the parameters of the function (may be NULL), or NULL. */
zend_class_entry *php_jobq_job_class_parameter(const zend_function *function);
/* Calls a handler or failure hook. `standard` has the two arguments that each one is offered, such
 * as the Job and its payload. Other parameters get a service from the resolver or, if their type is
 * a job class, an object built from `payload`. `result` may be NULL. */
zend_result php_jobq_call_with_services(php_jobq_attempt *attempt, zval *callable, zval *standard,
                                        zval *payload, zval *result);

#endif
