/* SPDX-License-Identifier: MIT
 *
 * Implements the administrative methods of Queue and QueueInternals, such as stats() and pause(),
 * with one function. The stubs declare each method as an alias of jobqueue_administer.
 *
 * The library has a table of these operations and their parameter types (jobqueue/sys/admin.h).
 * This file finds the operation by the method's name, converts the arguments by that table, runs
 * it, and converts its result, a tree of values that is called a document.
 */
#include "php_jobqueue.h"

#include <zend_enum.h>

typedef struct {
    const jobq_operation *operation;
    jobq_queue *queue;
    jobq_argument arguments[JOBQ_MAX_ARGUMENTS];
    php_jobq_names ids; /* owned */
    jobq_conf *options; /* owned */
} operation_call;

/* ---- arguments ------------------------------------------------------------------------------- */

/* In these functions, `position` counts from 1. PHP's own parser provides coercion and errors.
 * Its formats are "s" (string), "p" (string without NUL), "l" (int) and "d" (float); "!" allows
 * null. */

static zend_result read_string(const jobq_parameter *parameter, uint32_t position, zval *value,
                               jobq_argument *out)
{
    const char *format = parameter->is_nullable ? "p!" : "p";
    if (parameter->type == JOBQ_ARGUMENT_ANY_ID) { /* a malformed id is simply not found */
        format = "s";
    }
    return zend_parse_parameter(0, position, value, format, &out->string, &out->length);
}

static zend_result read_int(const jobq_parameter *parameter, uint32_t position, zval *value,
                            jobq_argument *out)
{
    zend_long integer = 0;
    bool is_null;
    const zend_result result = zend_parse_parameter(
        0, position, value, parameter->is_nullable ? "l!" : "l", &integer, &is_null);
    out->integer = integer;
    return result;
}

static zend_result read_duration(const jobq_parameter *parameter, uint32_t position, zval *value,
                                 jobq_argument *out)
{
    char name[32];
    double seconds;
    bool is_null;
    /* If `value` is a DateInterval, this replaces it with its number of seconds. */
    php_jobq_accept_interval(EG(current_execute_data), position);
    if (zend_parse_parameter(0, position, value, parameter->is_nullable ? "d!" : "d", &seconds,
                             &is_null) == FAILURE) {
        return FAILURE;
    }
    php_jobq_camel(parameter->name, name, sizeof(name));
    return php_jobq_seconds_to_ms(seconds, name, &out->integer);
}

static zend_result reject_type(uint32_t position, const char *expected, const zval *value)
{
    zend_argument_type_error(position, "must be of type %s, %s given", expected,
                             zend_zval_type_name(value));
    return FAILURE;
}

static zend_result read_argument(operation_call *call, const jobq_parameter *parameter,
                                 uint32_t position, zval *value, jobq_argument *out)
{
    out->is_set = true;
    switch (parameter->type) {
    case JOBQ_ARGUMENT_STATE:
        if (Z_TYPE_P(value) == IS_OBJECT && Z_OBJCE_P(value) == php_jobq_ce_state) {
            value = zend_enum_fetch_case_value(Z_OBJ_P(value));
        }
        return read_string(parameter, position, value, out);
    case JOBQ_ARGUMENT_KEY: /* the name or position of a job in a chain, batch or graph */
        if (Z_TYPE_P(value) == IS_LONG) {
            convert_to_string(value);
        }
        return Z_TYPE_P(value) == IS_STRING ? read_string(parameter, position, value, out)
                                            : reject_type(position, "string|int|null", value);
    case JOBQ_ARGUMENT_IDS: /* a list of ids, or a single one */
        if (Z_TYPE_P(value) == IS_ARRAY) {
            const zend_result result = php_jobq_strings_read(&call->ids, Z_ARRVAL_P(value), "ids");
            out->ids = call->ids.names;
            out->id_count = call->ids.count;
            return result;
        }
        out->ids = &out->string;
        out->id_count = 1;
        return read_string(parameter, position, value, out);
    case JOBQ_ARGUMENT_BOOL: /* not coerced, because "no" would be true */
        out->integer = Z_TYPE_P(value) == IS_TRUE;
        return out->integer || Z_TYPE_P(value) == IS_FALSE ? SUCCESS
                                                           : reject_type(position, "bool", value);
    case JOBQ_ARGUMENT_EXACT_INT: /* not coerced: 0.9 would become 0, which means unlimited */
        return Z_TYPE_P(value) == IS_LONG ? read_int(parameter, position, value, out)
                                          : reject_type(position, "int", value);
    case JOBQ_ARGUMENT_INT:
        return read_int(parameter, position, value, out);
    case JOBQ_ARGUMENT_DURATION:
        return read_duration(parameter, position, value, out);
    default:
        return read_string(parameter, position, value, out);
    }
}

/* Reads an argument for each parameter of the operation. Stops at the first exception. */
static void read_arguments(operation_call *call, zend_execute_data *execute_data,
                           uint32_t first_position)
{
    for (uint32_t i = 0; !EG(exception) && jobq_operation_parameter(call->operation, i); i++) {
        const jobq_parameter *parameter = jobq_operation_parameter(call->operation, i);
        const uint32_t position = first_position + i;
        zval *value = position <= ZEND_NUM_ARGS() ? ZEND_CALL_ARG(execute_data, position) : NULL;
        if (parameter->type == JOBQ_ARGUMENT_OPTIONS) { /* a limit's options, as named arguments */
            call->options =
                php_jobq_conf_new(JOBQ_SCOPE_LIMIT, php_jobq_named_arguments(execute_data), NULL);
            call->arguments[i] = (jobq_argument){.is_set = true, .options = call->options};
        } else if (value && !(parameter->is_nullable && Z_TYPE_P(value) == IS_NULL)) {
            read_argument(call, parameter, position, value, &call->arguments[i]);
        }
    }
}

/* Prepares the operation of the running method. Call end_call() even after a failure. */
static zend_result begin_call(operation_call *call, zend_execute_data *execute_data)
{
    const zend_function *method = EX(func);
    const uint32_t count = ZEND_NUM_ARGS();
    zend_string *name = php_jobq_snake(method->common.function_name);
    *call = (operation_call){.operation = jobq_operation_find(ZSTR_VAL(name))};
    zend_string_release(name);
    if (count < method->common.required_num_args || count > method->common.num_args) {
        zend_wrong_parameters_count_error(method->common.required_num_args,
                                          method->common.num_args);
        return FAILURE;
    }

    /* The static methods of QueueInternals take the Queue before the operation's arguments. */
    const bool is_static = method->common.fn_flags & ZEND_ACC_STATIC;
    const uint32_t first_position = is_static ? 2 : 1;
    zval *object = ZEND_THIS;
    if (is_static && zend_parse_parameter(0, 1, ZEND_CALL_ARG(execute_data, 1), "O", &object,
                                          php_jobq_ce_queue) == FAILURE) {
        return FAILURE;
    }

    read_arguments(call, execute_data, first_position);
    const php_jobq_queue *queue = EG(exception) ? NULL : php_jobq_queue_get(object);
    call->queue = queue ? queue->queue : NULL;
    return queue ? SUCCESS : FAILURE;
}

static void end_call(operation_call *call)
{
    php_jobq_names_free(&call->ids);
    jobq_conf_free(call->options);
}

/* ---- running --------------------------------------------------------------------------------- */

/* Sets the method's return value or throws the operation's error. After an error, the document is
 * NULL or has further properties for the exception, such as `ids`. Reading the document frees
 * it. */
static void return_or_throw(int rc, jobq_document *document, zval *return_value)
{
    zend_string *name;
    zval exception, properties, *value;
    if (rc == 0) {
        php_jobq_document_read(return_value, document);
        return;
    }
    php_jobq_error_make(&exception, NULL);
    if (document) {
        php_jobq_document_read(&properties, document);
        ZEND_HASH_FOREACH_STR_KEY_VAL (Z_ARRVAL(properties), name, value) {
            zend_update_property_ex(Z_OBJCE(exception), Z_OBJ(exception), name, value);
        }
        ZEND_HASH_FOREACH_END();
        zval_ptr_dtor(&properties);
    }
    zend_throw_exception_object(&exception);
}

ZEND_FUNCTION(jobqueue_administer)
{
    operation_call call;
    jobq_document *document;
    if (begin_call(&call, execute_data) == SUCCESS) {
        const int rc = jobq_operation_run(call.operation, call.queue, call.arguments, &document);
        return_or_throw(rc, document, return_value);
    }
    end_call(&call);
}

/* ---- Queue::wait() --------------------------------------------------------------------------- */

enum { WAIT_ID, WAIT_TIMEOUT }; /* the indexes of its arguments */
enum { WAIT_INTERVAL_MS = 1000 };

/* Runs PHP's pending signal handlers and timeout, which the VM only checks between opcodes. */
static void run_interrupts(zend_execute_data *execute_data)
{
    if (!zend_atomic_bool_load_ex(&EG(vm_interrupt))) {
        return;
    }
    zend_atomic_bool_store_ex(&EG(vm_interrupt), false);
    if (zend_atomic_bool_load_ex(&EG(timed_out))) {
        zend_timeout();
    } else if (zend_interrupt_function) {
        zend_interrupt_function(execute_data);
    }
}

/* Reports the total timeout, because the library's message covers only the last interval. */
static void set_wait_timeout_message(const char *id, double timeout)
{
    zend_string *message =
        zend_strpprintf_unchecked(0, "%s \"%s\" did not finish within %.3H s",
                                  jobq_id_is_flow(id, strlen(id)) ? "flow" : "job", id, timeout);
    zend_update_property_str(zend_ce_exception, EG(exception), ZEND_STRL("message"), message);
    zend_string_release(message);
}

/* Repeats the library's wait operation with a short timeout, and runs PHP's signal handlers between
 * the calls. With a single long call, a signal that arrived just before the call would not be
 * handled until the wait was over. Stops if a handler throws. */
static void wait_in_intervals(operation_call *call, int64_t timeout_ms,
                              zend_execute_data *execute_data, zval *return_value)
{
    const double timeout = (double)timeout_ms / 1000.0;
    const double deadline = php_jobq_now() + timeout;
    while (!EG(exception)) {
        jobq_document *document;
        const double remaining = deadline - php_jobq_now();
        call->arguments[WAIT_TIMEOUT].integer =
            remaining <= 0 ? 0 : (int64_t)MIN(remaining * 1000 + 1, WAIT_INTERVAL_MS);
        const int rc = jobq_operation_run(call->operation, call->queue, call->arguments, &document);
        if (rc != JOBQ_EPENDING) {
            return_or_throw(rc, document, return_value);
            return;
        }
        if (remaining <= 0) {
            php_jobq_throw_last();
            set_wait_timeout_message(call->arguments[WAIT_ID].string, timeout);
            return;
        }
        run_interrupts(execute_data);
    }
}

/* Waits for a job or a flow (a chain, batch or graph) to finish. */
ZEND_METHOD(JobQueue_Queue, wait)
{
    operation_call call;
    if (begin_call(&call, execute_data) == SUCCESS) {
        int64_t timeout_ms = call.arguments[WAIT_TIMEOUT].integer;
        /* An application's test has no worker to wait for. The test helper has registered a
         * callback that runs the queued jobs now. */
        if (Z_TYPE(JQG(run_test_jobs)) == IS_OBJECT && timeout_ms > 0) {
            php_jobq_call(&JQG(run_test_jobs), 0, NULL, NULL);
            timeout_ms = 0;
        }
        wait_in_intervals(&call, timeout_ms, execute_data, return_value);
    }
    end_call(&call);
}
