/* SPDX-License-Identifier: MIT
 *
 * Finds the library's operation by the method's name, and converts the arguments for it.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <zend_enum.h>

#include "classes/admin_call.h"

/* In these functions, `position` counts from 1. PHP's own parser provides coercion and errors.
 * read_arguments() skips an allowed null, so the format "!" only makes a type error say "?int"
 * instead of "int", and `is_null` is never needed. */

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
    php_jobq_accept_interval(EG(current_execute_data), position);
    if (zend_parse_parameter(0, position, value, parameter->is_nullable ? "d!" : "d", &seconds,
                             &is_null) == FAILURE) {
        return FAILURE;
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

static zend_result read_argument(php_jobq_admin_call *call, const jobq_parameter *parameter,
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
    default:
        return read_string(parameter, position, value, out);
    }
}

static void read_arguments(php_jobq_admin_call *call, zend_execute_data *execute_data,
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

zend_result php_jobq_admin_call_read(php_jobq_admin_call *call, zend_execute_data *execute_data)
{
    const zend_function *method = EX(func);
    const uint32_t count = ZEND_NUM_ARGS();
    zend_string *name = php_jobq_snake(method->common.function_name);
    *call = (php_jobq_admin_call){.operation = jobq_operation_find(ZSTR_VAL(name))};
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

void php_jobq_admin_call_free(php_jobq_admin_call *call)
{
    php_jobq_names_free(&call->ids);
    jobq_conf_free(call->options);
}
