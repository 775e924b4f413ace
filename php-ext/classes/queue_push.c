/* SPDX-License-Identifier: MIT
 *
 * Queue::push(), and pushStatement(), which returns SQL that pushes the job in the application's
 * own transaction. Each Queue reuses one message (the library's description of a job to push) for
 * all calls.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <jobqueue/sys/array.h>

zend_result php_jobq_message_fill(jobq_message *m, zval *job, zval *payload)
{
    ZVAL_DEREF(job);
    if (Z_TYPE_P(job) == IS_OBJECT) {
        if (payload && Z_TYPE_P(payload) != IS_NULL) {
            return php_jobq_throw_usage(
                "cannot pass a payload together with a job object; pass either the object "
                "or a name and a payload");
        }
        return php_jobq_as_job_fill(m, Z_OBJ_P(job));
    }
    if (Z_TYPE_P(job) != IS_STRING) {
        return php_jobq_throw_type(
            "job: expected a name or an object with #[JobQueue\\AsJob], got %s",
            zend_zval_type_name(job));
    }
    if (jobq_message_set_name(m, Z_STRVAL_P(job), Z_STRLEN_P(job)) < 0) {
        return php_jobq_throw_last();
    }
    return payload ? php_jobq_encode(jobq_message_payload(m), payload) : SUCCESS;
}

static zend_result add_context(jobq_message *m, HashTable *context)
{
    zend_string *key;
    zend_ulong index;
    zval *value;
    ZEND_HASH_FOREACH_KEY_VAL (context, index, key, value) {
        char digits[MAX_LENGTH_OF_LONG + 1];
        ZVAL_DEREF(value);
        int n = key ? 0 : snprintf(digits, sizeof(digits), ZEND_LONG_FMT, (zend_long)index);
        const char *name = key ? ZSTR_VAL(key) : digits;
        if (Z_TYPE_P(value) != IS_STRING) {
            return php_jobq_throw_type("context: the value of \"%s\" must be a string, %s given",
                                       name, zend_zval_type_name(value));
        }
        if (jobq_message_add_context(m, name, key ? ZSTR_LEN(key) : (size_t)n, Z_STRVAL_P(value),
                                     Z_STRLEN_P(value)) < 0) {
            return php_jobq_throw_last();
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

/* Releases `data`. */
static void fire(php_jobq_queue *queue, const char *queue_name, zval *data)
{
    int status = 0;
    php_jobq_call_status call_status = php_jobq_fire_producer(
        php_jobq_queue_root(queue), "job.pushed", queue_name, strlen(queue_name), data, &status);
    zval_ptr_dtor(data);
    if (call_status == PHP_JOBQ_FATAL) {
        zend_bailout();
    } else if (call_status == PHP_JOBQ_EXITED) {
        EG(exit_status) = status;
        zend_throw_unwind_exit();
    }
}

void php_jobq_fire_pushed(php_jobq_queue *queue, const jobq_message *m, zval *job)
{
    zval data;
    if (Z_TYPE(php_jobq_queue_root(queue)->listeners) != IS_ARRAY) {
        return;
    }
    array_init_size(&data, 2);
    add_assoc_string(&data, "id", jobq_message_id(m));
    /* The attribute lookup cannot fail, because the push has already cached it. */
    zval name = Z_TYPE_P(job) == IS_STRING
                    ? *job
                    : php_jobq_as_job_of(Z_OBJCE_P(job))->fields[PHP_JOBQ_AS_NAME];
    Z_TRY_ADDREF(name);
    add_assoc_zval(&data, "name", &name);
    fire(queue, jobq_message_queue(m, queue->queue), &data);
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
        fire(queue, jobq_info_text(member, JOBQ_INFO_QUEUE, NULL), &data);
        jobq_info_free(member);
    }
}

/* The parameters after $payload, in the order of the stub. $context is handled separately because
 * it is not a library option. */
static const char *const option_names[] = {"queue",   "delay",  "at",    "priority", "id",
                                           "version", "unique", "tries", "timeout",  "backoff"};
enum {
    FIRST_OPTION = 2,
    OPTION_COUNT = JOBQ_ARRAY_LENGTH(option_names),
    CONTEXT_INDEX = FIRST_OPTION + OPTION_COUNT,
    PARAMETER_COUNT
};

/* The stub's types, one letter each: s string, n number, i integer, d date, b backoff. */
static const char types[OPTION_COUNT + 1] = "sndisisinb";

static bool has_type(char type, const zval *value)
{
    switch (type) {
    case 's':
        return Z_TYPE_P(value) == IS_STRING;
    case 'i':
        return Z_TYPE_P(value) == IS_LONG;
    case 'n':
        return Z_TYPE_P(value) == IS_LONG || Z_TYPE_P(value) == IS_DOUBLE;
    case 'd':
        return Z_TYPE_P(value) == IS_OBJECT &&
               instanceof_function(Z_OBJCE_P(value), php_date_get_interface_ce());
    default:
        return Z_TYPE_P(value) == IS_LONG || Z_TYPE_P(value) == IS_DOUBLE ||
               Z_TYPE_P(value) == IS_STRING || Z_TYPE_P(value) == IS_ARRAY;
    }
}

static const char *type_name(char type)
{
    return type == 's'   ? "?string"
           : type == 'i' ? "?int"
           : type == 'n' ? "int|float|null"
           : type == 'd' ? "?DateTimeInterface"
                         : "int|float|array|string|null";
}

/* Each parameter, positional or named, has a fixed position in `arguments`, which is null or
 * undefined if omitted. */
static zend_result set_options(jobq_conf *conf, zval *arguments, uint32_t count)
{
    for (uint32_t i = 0; i < OPTION_COUNT && FIRST_OPTION + i < count; i++) {
        zval *value = arguments + FIRST_OPTION + i;
        ZVAL_DEREF(value);
        if (Z_TYPE_P(value) == IS_NULL || Z_TYPE_P(value) == IS_UNDEF) {
            continue;
        }
        if (!has_type(types[i], value)) {
            zend_argument_type_error(FIRST_OPTION + i + 1, "must be of type %s, %s given",
                                     type_name(types[i]), zend_zval_type_name(value));
            return FAILURE;
        }
        if (php_jobq_conf_set(conf, option_names[i], value) == FAILURE) {
            return FAILURE;
        }
    }
    return SUCCESS;
}

static zend_result set_context(jobq_message *m, zval *arguments, uint32_t count)
{
    if (count <= CONTEXT_INDEX || Z_TYPE(arguments[CONTEXT_INDEX]) == IS_UNDEF) {
        return SUCCESS;
    }
    zval *context = arguments + CONTEXT_INDEX;
    ZVAL_DEREF(context);
    if (Z_TYPE_P(context) != IS_ARRAY) {
        zend_argument_type_error(CONTEXT_INDEX + 1, "must be of type array, %s given",
                                 zend_zval_type_name(context));
        return FAILURE;
    }
    return add_context(m, Z_ARRVAL_P(context));
}

/* The extras are the options passed through the variadic parameter. They have camelCase names, so
 * they are collected in a separate option set. */
zend_result php_jobq_extras_begin(php_jobq_queue *queue)
{
    if (queue->extras) {
        jobq_conf_reset(queue->extras);
    } else if (!(queue->extras = jobq_conf_new(JOBQ_SCOPE_PUSH, JOBQ_STYLE_CAMEL))) {
        return php_jobq_throw_last();
    }
    return SUCCESS;
}

zend_result php_jobq_extras_end(php_jobq_queue *queue, jobq_message *m)
{
    return php_jobq_check(jobq_conf_merge(jobq_message_options(m), queue->extras));
}

/* A guard is a query that must be true for the job to be stored. */
static zend_result set_guard(jobq_message *m, zval *value)
{
    php_jobq_statement guard;
    ZVAL_DEREF(value);
    if (Z_TYPE_P(value) == IS_NULL) {
        return SUCCESS;
    }
    if (php_jobq_statement_read("guard", /* allow_string */ true, value, &guard) == FAILURE) {
        return FAILURE;
    }
    int rc = jobq_message_set_guard(m, &guard.statement);
    php_jobq_statement_free(&guard);
    return php_jobq_check(rc);
}

zend_result php_jobq_message_option(php_jobq_queue *queue, jobq_message *m, zend_string *name,
                                    zval *value)
{
    if (zend_string_equals_literal(name, "guard")) {
        return set_guard(m, value);
    }
    if (!zend_string_equals_literal(name, "context")) {
        return php_jobq_conf_named(queue->extras, name, value);
    }
    if (Z_TYPE_P(value) == IS_ARRAY) {
        return add_context(m, Z_ARRVAL_P(value));
    }
    return php_jobq_throw_type("context must be an array, %s given", zend_zval_type_name(value));
}

static zend_result set_extras(php_jobq_queue *queue, jobq_message *m, HashTable *extra)
{
    zend_string *name;
    zval *value;
    if (!extra) {
        return SUCCESS;
    }
    if (php_jobq_extras_begin(queue) == FAILURE) {
        return FAILURE;
    }
    ZEND_HASH_FOREACH_STR_KEY_VAL (extra, name, value) {
        if (php_jobq_message_option(queue, m, name, value) == FAILURE) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return php_jobq_extras_end(queue, m);
}

/* Fills the queue's message, or returns NULL after throwing. The types are checked manually because
 * most calls pass only two of the thirteen parameters. */
static php_jobq_queue *parse_push_arguments(zend_execute_data *execute_data, HashTable *extra)
{
    uint32_t count = ZEND_NUM_ARGS();
    if (count < 1 || count > PARAMETER_COUNT) {
        zend_wrong_parameters_count_error(1, PARAMETER_COUNT);
        return NULL;
    }
    php_jobq_queue *queue = php_jobq_queue_get_pusher(ZEND_THIS);
    if (!queue) {
        return NULL;
    }
    jobq_message *m = queue->message;
    zval *arguments = ZEND_CALL_ARG(execute_data, 1);
    jobq_message_reset(m);
    if (php_jobq_message_fill(m, arguments, count > 1 ? arguments + 1 : NULL) == FAILURE ||
        set_options(jobq_message_options(m), arguments, count) == FAILURE ||
        set_context(m, arguments, count) == FAILURE || set_extras(queue, m, extra) == FAILURE) {
        return NULL;
    }
    return queue;
}

ZEND_METHOD(JobQueue_Queue, push)
{
    php_jobq_queue *queue =
        parse_push_arguments(execute_data, php_jobq_named_arguments(execute_data));
    if (!queue) {
        RETURN_THROWS();
    }
    int rc = jobq_queue_push(queue->queue, queue->message);
    if (rc < 0) {
        php_jobq_throw_last();
        RETURN_THROWS();
    }
    const char *id = jobq_message_id(queue->message);
    RETVAL_STRINGL(id, strlen(id));
    if (rc == JOBQ_PUSH_STORED) {
        php_jobq_fire_pushed(queue, queue->message, ZEND_CALL_ARG(execute_data, 1));
    }
}

/* Removes `placeholders` before validation, because it is not a push option. */
static zend_result extract_placeholders(HashTable *extra, int *out)
{
    zval *value = extra ? zend_hash_str_find(extra, ZEND_STRL("placeholders")) : NULL;
    *out = JOBQ_PLACEHOLDER_QUESTION;
    if (!value) {
        return SUCCESS;
    }
    ZVAL_DEREF(value);
    if (Z_TYPE_P(value) != IS_STRING) {
        return php_jobq_throw_type("placeholders must be a string, %s given",
                                   zend_zval_type_name(value));
    }
    zend_result result = php_jobq_placeholders(Z_STR_P(value), out);
    zend_hash_str_del(extra, ZEND_STRL("placeholders"));
    return result;
}

/* Only builds the statement. A full queue or a duplicate is detected when the application executes
 * it, and is reported in its result row. */
ZEND_METHOD(JobQueue_Queue, pushStatement)
{
    HashTable *extra = php_jobq_named_arguments(execute_data);
    const jobq_statement *statement = NULL;
    int placeholders;
    if (extract_placeholders(extra, &placeholders) == FAILURE) {
        RETURN_THROWS();
    }
    php_jobq_queue *queue = parse_push_arguments(execute_data, extra);
    if (!queue) {
        RETURN_THROWS();
    }
    if (jobq_queue_push_statement(php_jobq_queue_root(queue)->queue, queue->message, placeholders,
                                  &statement) < 0) {
        php_jobq_throw_last();
        RETURN_THROWS();
    }
    php_jobq_statement_make(return_value, statement);
}
