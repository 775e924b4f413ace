/* SPDX-License-Identifier: MIT
 *
 * Converts jobs and items to the library's messages.
 */
#include "php_jobqueue.h"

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

zend_result php_jobq_message_set_options(jobq_message *message, HashTable *options)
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
        return php_jobq_message_fill(message, item, NULL) == SUCCESS
                   ? php_jobq_as_job_derive(message, item)
                   : FAILURE;
    }
    HashTable *parts = Z_ARRVAL_P(item);
    zval *job = zend_hash_index_find(parts, PHP_JOBQ_ITEM_JOB);
    zval *payload = zend_hash_index_find(parts, PHP_JOBQ_ITEM_PAYLOAD);
    if (php_jobq_message_fill(message, job, payload) == FAILURE ||
        php_jobq_message_set_options(message, parts) == FAILURE) {
        return FAILURE;
    }
    return php_jobq_as_job_derive(message, job);
}

jobq_message **php_jobq_messages_new(HashTable *items)
{
    jobq_message **messages = ecalloc(zend_hash_num_elements(items) + 1, sizeof(jobq_message *));
    size_t count = 0;
    zval *item;
    ZEND_HASH_FOREACH_VAL (items, item) {
        ZVAL_DEREF(item);
        jobq_message *message = jobq_message_new();
        messages[count++] = message;
        if (!message || php_jobq_message_fill_item(message, item) == FAILURE) {
            php_jobq_throw_last();
            php_jobq_messages_free(messages);
            return NULL;
        }
    }
    ZEND_HASH_FOREACH_END();
    return messages;
}

void php_jobq_messages_free(jobq_message **messages)
{
    for (size_t i = 0; messages[i]; i++) {
        jobq_message_free(messages[i]);
    }
    efree(messages);
}

zend_result php_jobq_member_key(zval *value, const char *argument, zend_string **key_out)
{
    ZVAL_DEREF(value);
    if (Z_TYPE_P(value) != IS_STRING && Z_TYPE_P(value) != IS_LONG) {
        return php_jobq_throw_type("%s: the key of a member must be a string or an int, %s given",
                                   argument, zend_zval_type_name(value));
    }
    if (Z_TYPE_P(value) == IS_STRING && strlen(Z_STRVAL_P(value)) != Z_STRLEN_P(value)) {
        return php_jobq_throw_usage("%s: the key of a member must not contain a NUL byte",
                                    argument);
    }
    *key_out = zval_get_string(value);
    return SUCCESS;
}
