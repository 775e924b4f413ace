/* SPDX-License-Identifier: MIT
 *
 * Implements the administrative methods of Queue and QueueInternals, such as stats() and pause(),
 * with one function. The stubs declare each method as an alias of jobqueue_administer, which runs
 * the library's operation of the same name.
 *
 * Only wait() has its own function, because PHP's signal handlers must run while it blocks.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <jobqueue/sys/admin.h>
#include <zend_closures.h>
#include <zend_enum.h>

typedef struct {
    const jobq_operation *operation;
    jobq_queue *queue;
    jobq_argument arguments[JOBQ_MAX_ARGUMENTS];

    /* The call owns these, and `arguments` may point to them: */
    php_jobq_names ids;
    jobq_conf *options; /* a limit's options */
} admin_call;

/* ---- reading the arguments ------------------------------------------------------------------- */

/* In these functions, `position` counts from 1. PHP's own parsers provide coercion and errors.
 * read_arguments() skips an allowed null, so only a type error has to mention it. */

static zend_result reject_argument(uint32_t position, zend_expected_type expected, zval *value)
{
    zend_wrong_parameter_type_error(position, expected, value);
    return FAILURE;
}

static zend_result read_string(const jobq_parameter *parameter, uint32_t position, zval *value,
                               jobq_argument *out)
{
    const bool allows_nul = parameter->type == JOBQ_ARGUMENT_ANY_ID; /* it is simply not found */
    zend_string *string;
    if (!zend_parse_arg_str(value, &string, /* check_null */ false, position) ||
        (!allows_nul && zend_str_has_nul_byte(string))) {
        return reject_argument(
            position, parameter->is_nullable ? Z_EXPECTED_PATH_OR_NULL : Z_EXPECTED_PATH, value);
    }
    out->string = ZSTR_VAL(string);
    out->length = ZSTR_LEN(string);
    return SUCCESS;
}

static zend_result read_int(const jobq_parameter *parameter, uint32_t position, zval *value,
                            jobq_argument *out)
{
    zend_long integer;
    if (!zend_parse_arg_long(value, &integer, NULL, /* check_null */ false, position)) {
        return reject_argument(
            position, parameter->is_nullable ? Z_EXPECTED_LONG_OR_NULL : Z_EXPECTED_LONG, value);
    }
    out->integer = integer;
    return SUCCESS;
}

static zend_result read_duration(const jobq_parameter *parameter, uint32_t position, zval *value,
                                 jobq_argument *out)
{
    const zend_expected_type expected =
        parameter->is_nullable ? Z_EXPECTED_DOUBLE_OR_NULL : Z_EXPECTED_DOUBLE;
    char name[32];
    double seconds;
    php_jobq_accept_interval(EG(current_execute_data), position);
    if (!zend_parse_arg_double(value, &seconds, NULL, /* check_null */ false, position)) {
        return reject_argument(position, expected, value);
    }
    php_jobq_camel(parameter->name, name, sizeof(name));
    return php_jobq_seconds_to_ms(seconds, name, &out->integer);
}

static zend_result read_time(uint32_t position, zval *value, jobq_argument *out)
{
    int64_t seconds;
    uint32_t microseconds;
    if (!php_jobq_time_read(value, &seconds, &microseconds) || seconds <= INT64_MIN / 1000 ||
        seconds >= INT64_MAX / 1000) {
        zend_argument_value_error(position, "must be a valid date");
        return FAILURE;
    }
    out->is_time = true;
    out->integer = seconds * 1000 + microseconds / 1000;
    return SUCCESS;
}

static zend_result read_age(const jobq_parameter *parameter, uint32_t position, zval *value,
                            jobq_argument *out)
{
    return php_jobq_is_instance(value, php_date_get_interface_ce())
               ? read_time(position, value, out)
               : read_duration(parameter, position, value, out);
}

static zend_result reject_type(uint32_t position, const char *expected, const zval *value)
{
    zend_argument_type_error(position, "must be of type %s, %s given", expected,
                             zend_zval_type_name(value));
    return FAILURE;
}

static zend_result read_argument(admin_call *call, const jobq_parameter *parameter,
                                 uint32_t position, zval *value, jobq_argument *out)
{
    out->is_set = true;
    switch (parameter->type) {
    case JOBQ_ARGUMENT_STATE:
        if (Z_TYPE_P(value) == IS_OBJECT && Z_OBJCE_P(value) == php_jobq_ce_state) {
            value = zend_enum_fetch_case_value(Z_OBJ_P(value));
        }
        return read_string(parameter, position, value, out);
    case JOBQ_ARGUMENT_KEY: /* of a flow's member */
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
        if (Z_TYPE_P(value) != IS_TRUE && Z_TYPE_P(value) != IS_FALSE) {
            return reject_type(position, "bool", value);
        }
        out->integer = Z_TYPE_P(value) == IS_TRUE;
        return SUCCESS;
    case JOBQ_ARGUMENT_EXACT_INT: /* not coerced: 0.9 would become 0, which means unlimited */
        return Z_TYPE_P(value) == IS_LONG ? read_int(parameter, position, value, out)
                                          : reject_type(position, "int", value);
    case JOBQ_ARGUMENT_INT:
        return read_int(parameter, position, value, out);
    case JOBQ_ARGUMENT_DURATION:
        return read_duration(parameter, position, value, out);
    case JOBQ_ARGUMENT_AGE:
        return read_age(parameter, position, value, out);
    case JOBQ_ARGUMENT_TIME: /* like an age, but a DateInterval is no time */
        return Z_TYPE_P(value) == IS_LONG || Z_TYPE_P(value) == IS_DOUBLE ||
                       php_jobq_is_instance(value, php_date_get_interface_ce())
                   ? read_age(parameter, position, value, out)
                   : reject_type(position, "DateTimeInterface|int|float|null", value);
    default:
        return read_string(parameter, position, value, out);
    }
}

static void read_arguments(admin_call *call, zend_execute_data *execute_data,
                           uint32_t first_position)
{
    for (uint32_t i = 0; !EG(exception) && jobq_operation_parameter(call->operation, i); i++) {
        const jobq_parameter *parameter = jobq_operation_parameter(call->operation, i);
        const uint32_t position = first_position + i;
        zval *value = position <= ZEND_NUM_ARGS() ? ZEND_CALL_ARG(execute_data, position) : NULL;
        const bool is_omitted = !value || (parameter->is_nullable && Z_TYPE_P(value) == IS_NULL);
        if (parameter->type == JOBQ_ARGUMENT_OPTIONS) { /* a limit's options, as named arguments */
            call->options =
                php_jobq_conf_new(JOBQ_SCOPE_LIMIT, php_jobq_named_arguments(execute_data), NULL);
            call->arguments[i] = (jobq_argument){.is_set = true, .options = call->options};
        } else if (!is_omitted) {
            read_argument(call, parameter, position, value, &call->arguments[i]);
        }
    }
}

static zend_result read_call(admin_call *call, zend_execute_data *execute_data)
{
    const zend_function *method = EX(func);
    const uint32_t count = ZEND_NUM_ARGS();
    zend_string *name = php_jobq_snake(method->common.function_name);
    *call = (admin_call){.operation = jobq_operation_find(ZSTR_VAL(name))};
    zend_string_release(name);
    if (count < method->common.required_num_args || count > method->common.num_args) {
        zend_wrong_parameters_count_error(method->common.required_num_args,
                                          method->common.num_args);
        return FAILURE;
    }

    /* The static methods of QueueInternals take the Queue before the operation's arguments. */
    const bool is_static = method->common.fn_flags & ZEND_ACC_STATIC;
    const uint32_t first_position = is_static ? 2 : 1;
    zval *object = is_static ? ZEND_CALL_ARG(execute_data, 1) : ZEND_THIS;
    if (is_static && !php_jobq_is_instance(object, php_jobq_ce_queue)) {
        zend_wrong_parameter_class_error(1, ZSTR_VAL(php_jobq_ce_queue->name), object);
        return FAILURE;
    }

    read_arguments(call, execute_data, first_position);
    const php_jobq_queue *queue = EG(exception) ? NULL : php_jobq_queue_get(object);
    call->queue = queue ? queue->queue : NULL;
    return queue ? SUCCESS : FAILURE;
}

/* This is also necessary if read_call() has failed. */
static void free_call(admin_call *call)
{
    php_jobq_names_free(&call->ids);
    jobq_conf_free(call->options);
}

/* ---- running the operation ------------------------------------------------------------------- */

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
    admin_call call;
    jobq_document *document;
    if (read_call(&call, execute_data) == SUCCESS) {
        const int rc = jobq_operation_run(call.operation, call.queue, call.arguments, &document);
        return_or_throw(rc, document, return_value);
    }
    free_call(&call);
}

enum { WAIT_ID, WAIT_TIMEOUT }; /* the indexes of the arguments of wait() */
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

static double monotonic_seconds(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* Repeats the library's wait operation with a short timeout, and runs PHP's signal handlers between
 * the calls. With a single long call, a signal that arrived just before the call would not be
 * handled until the wait was over. Stops if a handler throws. */
static void wait_in_intervals(admin_call *call, int64_t timeout_ms, zend_execute_data *execute_data,
                              zval *return_value)
{
    const double timeout = (double)timeout_ms / 1000.0;
    const double deadline = monotonic_seconds() + timeout;
    while (!EG(exception)) {
        jobq_document *document;
        const double remaining = deadline - monotonic_seconds();
        /* The + 1 rounds up to whole milliseconds. */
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

ZEND_METHOD(JobQueue_Queue, wait)
{
    admin_call call;
    if (read_call(&call, execute_data) == SUCCESS) {
        int64_t timeout_ms = call.arguments[WAIT_TIMEOUT].integer;
        /* An application's test has no worker to wait for. The test helper has registered a
         * callback that runs the queued jobs now. */
        if (Z_TYPE(JQG(run_test_jobs)) == IS_OBJECT && timeout_ms > 0) {
            php_jobq_call(&JQG(run_test_jobs), 0, NULL, NULL);
            timeout_ms = 0;
        }
        wait_in_intervals(&call, timeout_ms, execute_data, return_value);
    }
    free_call(&call);
}

/* ---- the deletion listener of an adapter ----------------------------------------------------- */

/* An exit() stays pending, and only stops the action. */
static void move_exception_to_problem(char problem[JOBQ_SKIP_REASON_SIZE])
{
    const bool is_catchable = php_jobq_is_catchable();
    const char *text = is_catchable ? php_jobq_exception_text(EG(exception), ZEND_STR_MESSAGE) : "";
    snprintf(problem, JOBQ_SKIP_REASON_SIZE, "%s",
             *text ? text : ZSTR_VAL(EG(exception)->ce->name));
    if (is_catchable) {
        zend_clear_exception();
    }
}

static void call_listener(void *user_data, const jobq_info *const *jobs, size_t count,
                          char problem[JOBQ_SKIP_REASON_SIZE])
{
    php_jobq_queue *queue = user_data;
    zval list, result;
    array_init(&list);
    for (size_t i = 0; i < count; i++) {
        zval info;
        php_jobq_job_info_make(&info, jobs[i], /* with_payload */ true);
        add_next_index_zval(&list, &info);
    }
    call_user_function(NULL, NULL, &queue->deletion_listener, &result, 1, &list);
    zval_ptr_dtor(&result);
    zval_ptr_dtor(&list);
    if (EG(exception)) {
        move_exception_to_problem(problem);
    }
}

ZEND_METHOD(JobQueue_Internal_QueueInternals, setDeletionListener)
{
    zval *object, *listener;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_queue)
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(listener, zend_ce_closure)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_queue *queue = php_jobq_queue_get(object);
    if (!queue) {
        RETURN_THROWS();
    }
    jobq_queue_set_deletion_listener(queue->queue, listener ? call_listener : NULL, queue);
    if (listener) {
        php_jobq_assign(&queue->deletion_listener, listener);
    } else {
        php_jobq_unset(&queue->deletion_listener);
    }
}
