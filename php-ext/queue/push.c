/* SPDX-License-Identifier: MIT
 *
 * Queue::push() and pushMany().
 *
 * pushMany() pushes an iterable in chunks. An item's result is its job's id, or the exception that
 * rejected it. The optional callback gets the results after each chunk. Without it, they are
 * returned if all are ids, and otherwise thrown in a PushIncomplete. If a generator throws, the
 * items that it has yielded are stored before the exception propagates.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/bulk.h>

enum { FIRST_OPTION_PARAMETER = 2 }; /* of push(), after $job and $payload */

typedef struct {
    php_jobq_queue *queue;
    jobq_bulk *chunk;
    /* For each item of the current chunk, including those that were rejected before sending: */
    zval item_jobs[JOBQ_PUSH_CHUNK];    /* its name or job object, for listeners */
    zval item_results[JOBQ_PUSH_CHUNK]; /* its id or exception, once known */
    uint32_t item_count;
    zval *on_chunk;        /* the callback, or NULL */
    zval results;          /* the list for the callback, or else for the return value */
    uint32_t failed_count; /* of the results that are exceptions */
    uint32_t array_length; /* of the jobs, or 0 if they come from an iterator */
} bulk_push;

/* ---- push() ---------------------------------------------------------------------------------- */

/* `job` is the name or the job object that was pushed. */
static void fire_pushed(php_jobq_queue *queue, const jobq_message *message, zval *job)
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

/* Sets an option for each argument of push() after $job and $payload, under the parameter's name.
 * PHP's argument parser is not used, because most calls pass only two of the thirteen parameters.
 * The given arguments are therefore checked here against their declared types. */
static zend_result set_options_from_arguments(jobq_message *message,
                                              zend_execute_data *execute_data)
{
    for (uint32_t i = FIRST_OPTION_PARAMETER; i < ZEND_NUM_ARGS(); i++) {
        const zend_arg_info *parameter = &EX(func)->common.arg_info[i];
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
            php_jobq_message_set_option(message, get_function_arg_name(EX(func), i + 1), value) ==
                FAILURE) {
            return FAILURE;
        }
    }
    HashTable *variadic_options = php_jobq_named_arguments(execute_data);
    return variadic_options ? php_jobq_message_set_options(message, variadic_options) : SUCCESS;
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
        set_options_from_arguments(message, execute_data) == FAILURE ||
        php_jobq_as_job_derive(message, job) == FAILURE) {
        RETURN_THROWS();
    }

    const int rc = jobq_queue_push(queue->queue, message);
    if (php_jobq_check(rc) == FAILURE) {
        RETURN_THROWS();
    }
    RETVAL_STRING(jobq_message_id(message));
    if (rc == JOBQ_PUSH_STORED) { /* not for a duplicate of an existing job */
        fire_pushed(queue, message, job);
    }
}

/* ---- pushMany() ------------------------------------------------------------------------------ */

static void reset_chunk(bulk_push *push)
{
    for (uint32_t i = 0; i < push->item_count; i++) {
        php_jobq_unset(&push->item_results[i]);
        php_jobq_unset(&push->item_jobs[i]);
    }
    push->item_count = 0;
}

/* After a chunk was sent, fires job.pushed for its stored jobs and appends each item's result to
 * `results`, in the items' order. If there is a callback, it gets that list, which then starts
 * empty again. */
static void report_results(bulk_push *push)
{
    const jobq_message *message;
    int64_t position;
    while (!EG(exception) && (message = jobq_bulk_result(push->chunk, &position))) {
        if (jobq_message_result(message) < 0) {
            php_jobq_error_make(&push->item_results[position], jobq_message_error(message));
        } else {
            ZVAL_STRING(&push->item_results[position], jobq_message_id(message));
        }
        if (jobq_message_result(message) == JOBQ_PUSH_STORED) {
            fire_pushed(push->queue, message, &push->item_jobs[position]);
        }
    }

    for (uint32_t i = 0; i < push->item_count && !EG(exception); i++) {
        push->failed_count += Z_TYPE(push->item_results[i]) == IS_OBJECT;
        add_next_index_zval(&push->results, &push->item_results[i]);
        ZVAL_UNDEF(&push->item_results[i]);
    }
    reset_chunk(push);
    if (push->on_chunk) {
        if (!EG(exception)) {
            php_jobq_call(push->on_chunk, 1, &push->results, NULL);
        }
        zval_ptr_dtor(&push->results);
        array_init(&push->results);
    }
}

/* Throws PushIncomplete with the results so far. Its message is `summary` and that of `cause`. */
static void throw_incomplete(bulk_push *push, zend_string *summary, zend_object *cause)
{
    php_jobq_throw_coded(php_jobq_ce_push_incomplete, jobq_error_name(JOBQ_EINCOMPLETE), "%s: %s",
                         ZSTR_VAL(summary), php_jobq_exception_text(cause, ZEND_STR_MESSAGE));
    zend_string_release(summary);
    zend_object *thrown = EG(exception);
    zend_update_property(thrown->ce, thrown, ZEND_STRL("results"), &push->results);
    GC_ADDREF(cause);
    zend_exception_set_previous(thrown, cause);
}

static void throw_if_rejected(bulk_push *push)
{
    if (push->on_chunk || push->failed_count == 0) {
        return;
    }
    const HashTable *results = Z_ARRVAL(push->results);
    uint32_t first = 0;
    while (Z_TYPE_P(zend_hash_index_find(results, first)) != IS_OBJECT) {
        first++;
    }
    throw_incomplete(push,
                     zend_strpprintf(0, "%u of %u pushes failed, the first at index %u",
                                     push->failed_count, zend_hash_num_elements(results), first),
                     Z_OBJ_P(zend_hash_index_find(results, first)));
}

/* The store's own exception tells a caller to repeat the call. That would duplicate the jobs that
 * were accepted before, so it is then wrapped in a PushIncomplete, which says which they are. */
static void throw_store_failure(bulk_push *push)
{
    zval failure;
    php_jobq_error_make(&failure, NULL);
    report_results(push);
    const uint32_t count = zend_hash_num_elements(Z_ARRVAL(push->results));
    if (EG(exception) || push->failed_count == count) {
        zend_throw_exception_object(&failure);
        return;
    }
    /* A caller who pushes the failed jobs again must not miss those that were never sent. */
    for (uint32_t i = count; i < push->array_length; i++) {
        Z_ADDREF(failure);
        add_next_index_zval(&push->results, &failure);
    }
    throw_incomplete(push,
                     zend_strpprintf(0,
                                     "the bulk push accepted %u jobs, and did not finish the rest",
                                     count - push->failed_count),
                     Z_OBJ(failure));
    zval_ptr_dtor(&failure);
}

static void send_chunk(bulk_push *push)
{
    if (push->item_count == 0) {
        return;
    }
    if (jobq_bulk_send(push->chunk, push->queue->queue) >= 0) {
        report_results(push);
    } else if (push->on_chunk || EG(exception)) { /* a view's connection throws its own */
        php_jobq_throw_last();
        reset_chunk(push);
    } else {
        throw_store_failure(push);
    }
}

/* If the item has an invalid payload or option, the exception becomes its result. */
static void add_item(void *state, zval *key, zval *item)
{
    bulk_push *push = state;
    bool is_full = false;
    (void)key;
    if (!php_jobq_check_item(item)) { /* a programming error, which fails the whole call */
        return;
    }

    jobq_message *message = jobq_bulk_next(push->chunk);
    if (!message) {
        php_jobq_throw_last();
        return;
    }
    const uint32_t position = push->item_count; /* jobq_bulk_result() reports it back */
    if (php_jobq_message_fill_item(message, item) == FAILURE) {
        if (zend_is_unwind_exit(EG(exception))) {
            return;
        }
        php_jobq_catch(&push->item_results[position]);
    } else {
        zval *name_or_object = Z_TYPE_P(item) == IS_ARRAY
                                   ? zend_hash_index_find(Z_ARRVAL_P(item), PHP_JOBQ_ITEM_JOB)
                                   : item;
        ZVAL_COPY_DEREF(&push->item_jobs[position], name_or_object);
        is_full = jobq_bulk_add(push->chunk, position);
    }

    /* The library limits the chunk's jobs and bytes, but does not see the rejected items, which
     * also fill our arrays. */
    push->item_count++;
    if (push->item_count == JOBQ_PUSH_CHUNK || is_full) {
        send_chunk(push);
    }
}

/* Sends the last chunk and frees the state. An exception from the iterable is set aside meanwhile,
 * so that listeners can run. After exit(), nothing more is sent. */
static void finish_bulk_push(bulk_push *push, zval *out)
{
    zend_object *pending = EG(exception);
    bool is_exiting = pending && zend_is_unwind_exit(pending);
    if (!is_exiting) {
        EG(exception) = NULL;
        send_chunk(push);
        if (EG(exception)) {
            zend_exception_set_previous(EG(exception), pending);
        } else {
            EG(exception) = pending;
        }
    }
    if (!EG(exception)) {
        throw_if_rejected(push);
    }
    reset_chunk(push);
    jobq_bulk_free(push->chunk);
    ZVAL_COPY_VALUE(out, &push->results);
    efree(push);
}

ZEND_METHOD(JobQueue_Queue, pushMany)
{
    zval *jobs;
    zend_fcall_info fci = empty_fcall_info;
    zend_fcall_info_cache fcc = empty_fcall_info_cache;
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_ITERABLE(jobs)
        Z_PARAM_OPTIONAL
        Z_PARAM_FUNC_OR_NULL(fci, fcc)
    ZEND_PARSE_PARAMETERS_END();

    if (UNEXPECTED(php_jobq_is_view_in_test(ZEND_THIS))) {
        php_jobq_view_push_in_test(INTERNAL_FUNCTION_PARAM_PASSTHRU);
        return;
    }
    php_jobq_queue *queue = php_jobq_queue_get_for_push(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }

    bulk_push *push = ecalloc(1, sizeof(*push));
    push->queue = queue;
    push->chunk = jobq_bulk_new();
    if (!push->chunk) {
        efree(push);
        php_jobq_throw_last();
        RETURN_THROWS();
    }

    push->on_chunk = ZEND_FCI_INITIALIZED(fci) ? &fci.function_name : NULL;
    push->array_length = Z_TYPE_P(jobs) == IS_ARRAY ? zend_hash_num_elements(Z_ARRVAL_P(jobs)) : 0;
    array_init(&push->results);
    php_jobq_each(jobs, add_item, push);
    finish_bulk_push(push, return_value);
}
