/* SPDX-License-Identifier: MIT
 *
 * Queue::push(), and the conversion of jobs and items to messages.
 */
#include "php_jobqueue.h"

enum { FIRST_OPTION_PARAMETER = 2 }; /* of push(), after $job and $payload */

zend_result php_jobq_message_fill(jobq_message *message, zval *job, zval *payload)
{
    ZVAL_DEREF(job);
    jobq_conf_set_style(jobq_message_options(message), JOBQ_STYLE_CAMEL);
    if (Z_TYPE_P(job) == IS_OBJECT) {
        if (payload && Z_TYPE_P(payload) != IS_NULL) {
            return php_jobq_throw_usage(
                "cannot pass a payload together with a job object; pass either the object "
                "or a name and a payload");
        }
        return php_jobq_as_job_fill(message, Z_OBJ_P(job));
    }
    if (Z_TYPE_P(job) != IS_STRING) {
        return php_jobq_throw_type(
            "job: expected a name or an object with #[JobQueue\\AsJob], got %s",
            zend_zval_type_name(job));
    }
    if (jobq_message_set_name(message, Z_STRVAL_P(job), Z_STRLEN_P(job)) < 0) {
        return php_jobq_throw_last();
    }
    return payload ? php_jobq_encode(jobq_message_payload(message), payload) : SUCCESS;
}

static zend_result add_context(jobq_message *message, HashTable *context)
{
    zend_string *key;
    zend_ulong index;
    zval *value;
    ZEND_HASH_FOREACH_KEY_VAL (context, index, key, value) {
        char digits[MAX_LENGTH_OF_LONG + 1]; /* an integer key as text */
        ZVAL_DEREF(value);
        const size_t name_length =
            key ? ZSTR_LEN(key)
                : (size_t)snprintf(digits, sizeof(digits), ZEND_LONG_FMT, (zend_long)index);
        const char *name = key ? ZSTR_VAL(key) : digits;
        if (Z_TYPE_P(value) != IS_STRING) {
            return php_jobq_throw_type("context: the value of \"%s\" must be a string, %s given",
                                       name, zend_zval_type_name(value));
        }
        if (jobq_message_add_context(message, name, name_length, Z_STRVAL_P(value),
                                     Z_STRLEN_P(value)) < 0) {
            return php_jobq_throw_last();
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

void php_jobq_fire_pushed(php_jobq_queue *queue, const jobq_message *message, zval *job)
{
    zval data;
    const bool has_listeners = Z_TYPE(php_jobq_queue_root(queue)->listeners) == IS_ARRAY;
    if (!has_listeners) {
        return;
    }
    array_init_size(&data, 2);
    add_assoc_string(&data, "id", jobq_message_id(message));
    /* An object's name is in its #[AsJob]. The push has cached that, so the lookup cannot fail. */
    zval *name =
        Z_TYPE_P(job) == IS_STRING ? job : PHP_JOBQ_AS(php_jobq_as_job_of(Z_OBJCE_P(job)), NAME);
    add_assoc_str(&data, "name", zend_string_copy(Z_STR_P(name)));
    php_jobq_fire_producer(queue, jobq_message_queue(message, queue->queue), &data);
}

void php_jobq_fire_stored_members(php_jobq_queue *queue, jobq_flow *flow)
{
    jobq_info *member;
    while (!EG(exception) && (member = jobq_flow_next_stored(flow))) {
        zval data, info;
        array_init_size(&data, 3);
        add_assoc_string(&data, "id", jobq_info_text(member, JOBQ_INFO_ID, NULL));
        add_assoc_string(&data, "name", jobq_info_text(member, JOBQ_INFO_NAME, NULL));
        php_jobq_job_info_make(&info, member, /* with_payload */ true);
        add_assoc_zval(&data, "info", &info);
        php_jobq_fire_producer(queue, jobq_info_text(member, JOBQ_INFO_QUEUE, NULL), &data);
        jobq_info_free(member);
    }
}

static zend_result set_guard(jobq_message *message, zval *value)
{
    zend_string *guard = php_jobq_encode_string(value, "guard");
    if (!guard) {
        return FAILURE;
    }
    int rc = jobq_message_set_guard(message, JOBQ_FORMAT_MSGPACK, ZSTR_VAL(guard), ZSTR_LEN(guard));
    zend_string_release(guard);
    return php_jobq_check(rc);
}

zend_result php_jobq_message_set_option(jobq_message *message, const char *name, zval *value)
{
    ZVAL_DEREF(value);
    if (strcmp(name, "guard") == 0) {
        return Z_TYPE_P(value) == IS_NULL ? SUCCESS : set_guard(message, value);
    }
    if (strcmp(name, "context") == 0) {
        if (Z_TYPE_P(value) != IS_ARRAY) {
            return php_jobq_throw_type("context must be an array, %s given",
                                       zend_zval_type_name(value));
        }
        return add_context(message, Z_ARRVAL_P(value));
    }
    return php_jobq_conf_set(jobq_message_options(message), name, value);
}

/* Sets an option for each string key of an item, or of push()'s ...$options. An item's first two
 * elements, the job and the payload, are skipped. */
static zend_result set_options(jobq_message *message, HashTable *options)
{
    zend_string *key;
    zend_ulong index;
    zval *value;
    ZEND_HASH_FOREACH_KEY_VAL (options, index, key, value) {
        if (!key && index > PHP_JOBQ_ITEM_PAYLOAD) {
            return php_jobq_throw_usage(
                "jobs: expected [name, payload, option => value, ...], got an extra "
                "element at index " ZEND_LONG_FMT,
                (zend_long)index);
        }
        if (key && (!php_jobq_option_name(key) ||
                    php_jobq_message_set_option(message, ZSTR_VAL(key), value) == FAILURE)) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

bool php_jobq_check_item(zval *item)
{
    if (Z_TYPE_P(item) == IS_OBJECT) {
        return php_jobq_as_job_of(Z_OBJCE_P(item)) != NULL;
    }
    if (Z_TYPE_P(item) == IS_STRING ||
        (Z_TYPE_P(item) == IS_ARRAY && zend_hash_index_find(Z_ARRVAL_P(item), PHP_JOBQ_ITEM_JOB))) {
        return true;
    }
    php_jobq_throw_type(
        "jobs: expected [name, payload, option => value, ...] or a job object, got %s",
        Z_TYPE_P(item) == IS_ARRAY ? "an array without a name" : zend_zval_type_name(item));
    return false;
}

zend_result php_jobq_message_fill_item(jobq_message *message, zval *item)
{
    if (!php_jobq_check_item(item)) {
        return FAILURE;
    }
    if (Z_TYPE_P(item) != IS_ARRAY) {
        return php_jobq_message_fill(message, item, NULL);
    }
    HashTable *parts = Z_ARRVAL_P(item);
    zval *job = zend_hash_index_find(parts, PHP_JOBQ_ITEM_JOB);
    zval *payload = zend_hash_index_find(parts, PHP_JOBQ_ITEM_PAYLOAD);
    return php_jobq_message_fill(message, job, payload) == SUCCESS ? set_options(message, parts)
                                                                   : FAILURE;
}

/* Sets an option for each argument of push() after $job and $payload, under the parameter's name.
 * PHP's argument parser is not used, because most calls pass only two of the thirteen parameters.
 * The given arguments are therefore checked here against their declared types. */
static zend_result set_options_from_arguments(jobq_message *message,
                                              zend_execute_data *execute_data)
{
    for (uint32_t i = FIRST_OPTION_PARAMETER; i < ZEND_NUM_ARGS(); i++) {
        const zend_internal_arg_info *parameter = &EX(func)->internal_function.arg_info[i];
        zval *value = ZEND_CALL_ARG(execute_data, i + 1);
        ZVAL_DEREF(value);
        /* An object's class is checked when the option is set. */
        const bool is_allowed_object =
            Z_TYPE_P(value) == IS_OBJECT && ZEND_TYPE_IS_COMPLEX(parameter->type);
        if (!ZEND_TYPE_CONTAINS_CODE(parameter->type, Z_TYPE_P(value)) && !is_allowed_object) {
            zend_string *type = zend_type_to_string(parameter->type);
            zend_argument_type_error(i + 1, "must be of type %s, %s given", ZSTR_VAL(type),
                                     zend_zval_type_name(value));
            zend_string_release(type);
            return FAILURE;
        }
        if (Z_TYPE_P(value) != IS_NULL &&
            php_jobq_message_set_option(message, parameter->name, value) == FAILURE) {
            return FAILURE;
        }
    }
    HashTable *variadic_options = php_jobq_named_arguments(execute_data);
    return variadic_options ? set_options(message, variadic_options) : SUCCESS;
}

ZEND_METHOD(JobQueue_Queue, push)
{
    const uint32_t count = ZEND_NUM_ARGS(), max = EX(func)->common.num_args;
    if (count < 1 || count > max) {
        zend_wrong_parameters_count_error(1, max);
        RETURN_THROWS();
    }
    if (UNEXPECTED(php_jobq_is_view_in_test(ZEND_THIS))) {
        php_jobq_view_push_in_test(INTERNAL_FUNCTION_PARAM_PASSTHRU);
        return;
    }

    php_jobq_queue *queue = php_jobq_queue_get_for_push(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    jobq_message *message = queue->message;
    zval *job = ZEND_CALL_ARG(execute_data, 1);
    zval *payload = count > 1 ? ZEND_CALL_ARG(execute_data, 2) : NULL;
    jobq_message_reset(message);
    if (php_jobq_message_fill(message, job, payload) == FAILURE ||
        set_options_from_arguments(message, execute_data) == FAILURE) {
        RETURN_THROWS();
    }

    const int rc = jobq_queue_push(queue->queue, message);
    if (php_jobq_check(rc) == FAILURE) {
        RETURN_THROWS();
    }
    RETVAL_STRING(jobq_message_id(message));
    if (rc == JOBQ_PUSH_STORED) { /* not for a duplicate of an existing job */
        php_jobq_fire_pushed(queue, message, job);
    }
}
