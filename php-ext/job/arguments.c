/* SPDX-License-Identifier: MIT
 *
 * Chooses the arguments of a handler or failure hook by the types of its parameters:
 *
 *     function (SendMail $mail, Mailer $mailer, Job $job)
 *
 *  - A class with #[AsJob] gets the job object, which is built from the payload.
 *  - Most other classes get a service from the application's container (Worker::resolver()).
 *  - The remaining parameters get the two standard arguments: the Job and the payload for a
 *    handler, or the JobInfo and the exception for a failure hook.
 */
#include "php_jobqueue.h"

/* Indexes of the array `standard`: the Job or JobInfo, and the payload or exception. */
enum { STANDARD_JOB, STANDARD_DATA, STANDARD_COUNT };

static uint32_t parameter_count(const zend_function *function)
{
    return function && function->type == ZEND_USER_FUNCTION ? function->common.num_args : 0;
}

/* Returns NULL unless the type is one existing class, which may be nullable. */
static zend_class_entry *declared_class(zend_type type)
{
    const bool is_class = ZEND_TYPE_HAS_NAME(type) && !ZEND_TYPE_PURE_MASK_WITHOUT_NULL(type);
    return is_class && !EG(exception) ? zend_lookup_class(ZEND_TYPE_NAME(type)) : NULL;
}

zend_class_entry *php_jobq_job_class_parameter(const zend_function *function)
{
    for (uint32_t i = 0; i < parameter_count(function); i++) {
        zend_class_entry *ce = declared_class(function->op_array.arg_info[i].type);
        if (php_jobq_is_job_class(ce)) {
            return ce;
        }
    }
    return NULL;
}

/* Returns whether a parameter of this class is filled from the container. Dates, enums, exceptions
 * and similar values are not. An autowiring container would otherwise supply the current time when
 * the payload is null. */
static bool is_service(const zend_class_entry *ce, const zval *standard)
{
    if (php_jobq_is_instance(&standard[STANDARD_JOB], ce) ||
        php_jobq_is_instance(&standard[STANDARD_DATA], ce) ||
        instanceof_function(ce, zend_ce_throwable)) {
        return false;
    }
    /* The kind says how a payload would store the class. A service such as Mailer has no special
     * form there: it would be stored property by property (VALUE_OBJECT), or not at all. */
    const php_jobq_class_kind kind = php_jobq_class_kind_of(ce);
    return kind == PHP_JOBQ_CLASS_VALUE_OBJECT || kind == PHP_JOBQ_CLASS_UNSUPPORTED;
}

/* Returns whether a parameter may accept the object. `ce` is the result of declared_class(). */
static bool may_accept(zend_type type, const zend_class_entry *ce, const zval *object)
{
    if (ce) {
        return php_jobq_is_instance(object, ce);
    }
    const bool names_classes = ZEND_TYPE_IS_COMPLEX(type);
    return !ZEND_TYPE_IS_SET(type) || names_classes || ZEND_TYPE_CONTAINS_CODE(type, IS_OBJECT);
}

/* Sets `out` to the container's service for the i-th parameter. If there is none, the parameter
 * gets the worker's Queue if that fits, or else its default (`out` is undefined), or else null.
 * Throws if it allows none of these. */
static void get_service(php_jobq_worker *worker, const zend_function *function, uint32_t i,
                        zend_class_entry *ce, zval *out)
{
    const zend_arg_info *parameter = &function->op_array.arg_info[i];
    const bool has_default = i >= function->common.required_num_args;
    const bool is_queue = php_jobq_is_instance(&worker->queue, ce);
    const bool required = !has_default && !is_queue && !ZEND_TYPE_ALLOW_NULL(parameter->type);
    if (php_jobq_resolve_service(worker, ce->name, required, out) == FAILURE ||
        Z_TYPE_P(out) != IS_NULL) {
        return;
    }
    if (is_queue) {
        ZVAL_COPY(out, &worker->queue);
    } else if (has_default) {
        ZVAL_UNDEF(out);
    } else if (required) {
        php_jobq_throw_logic("cannot call %s() at %s:%u: there is no service %s for $%s; pass a "
                             "container that has it to Worker::resolver()",
                             ZSTR_VAL(function->common.function_name),
                             ZSTR_VAL(function->op_array.filename), function->op_array.line_start,
                             ZSTR_VAL(ce->name), ZSTR_VAL(parameter->name));
    }
}

/* A job that is pushed without a payload has null, which stands for no arguments. */
static void copy_standard_argument(zval *out, zval *value, zend_type type)
{
    const bool requires_array =
        ZEND_TYPE_CONTAINS_CODE(type, IS_ARRAY) && !ZEND_TYPE_ALLOW_NULL(type);
    if (Z_TYPE_P(value) == IS_NULL && requires_array) {
        ZVAL_EMPTY_ARRAY(out);
    } else {
        ZVAL_COPY(out, value);
    }
}

/* Fills `out`, whose elements are undefined at first, and returns the number of arguments. PHP
 * replaces an undefined one with the parameter's default.
 *
 * Each standard argument is passed once, and the Job goes to the first parameter that may accept
 * it. So ($job, $payload), (array $payload, Job $job) and (array $payload) all work. */
static uint32_t choose_arguments(php_jobq_attempt *attempt, const zend_function *function,
                                 zval *standard, zval *payload, zval *out)
{
    bool used[STANDARD_COUNT] = {false};
    uint32_t n = 0;
    for (; n < parameter_count(function) && !EG(exception); n++) {
        const zend_type type = function->op_array.arg_info[n].type;
        zend_class_entry *ce = declared_class(type);
        const bool takes_job = !used[STANDARD_JOB] && may_accept(type, ce, &standard[STANDARD_JOB]);
        const int standard_index = takes_job ? STANDARD_JOB : STANDARD_DATA;
        /* A middleware may already have replaced the payload with the job object. */
        const bool needs_job_object =
            php_jobq_is_job_class(ce) && !php_jobq_is_instance(payload, ce);
        if (needs_job_object) {
            php_jobq_as_job_build(ce, payload, &out[n], &attempt->payload_mismatch);
        } else if (ce && is_service(ce, standard)) {
            get_service(attempt->worker, function, n, ce, &out[n]);
        } else if (!used[standard_index]) {
            copy_standard_argument(&out[n], &standard[standard_index], type);
            used[standard_index] = true;
        }
    }

    /* A variadic function, or one whose parameters are unknown, gets the unused standard
     * arguments. */
    const bool takes_rest = !function || function->type != ZEND_USER_FUNCTION ||
                            (function->common.fn_flags & ZEND_ACC_VARIADIC);
    for (int i = 0; takes_rest && i < STANDARD_COUNT; i++) {
        if (!used[i]) {
            ZVAL_COPY(&out[n++], &standard[i]);
        }
    }
    return n;
}

zend_result php_jobq_call_with_services(php_jobq_attempt *attempt, zval *callable, zval *standard,
                                        zval *payload, zval *result)
{
    const zend_function *function = php_jobq_function_of(callable);
    zval *arguments = ecalloc(parameter_count(function) + STANDARD_COUNT, sizeof(zval));
    const uint32_t n = choose_arguments(attempt, function, standard, payload, arguments);
    const zend_result rc = EG(exception) ? FAILURE : php_jobq_call(callable, n, arguments, result);
    for (uint32_t i = 0; i < n; i++) {
        zval_ptr_dtor(&arguments[i]);
    }
    efree(arguments);
    return rc;
}
