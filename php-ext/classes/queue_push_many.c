/* SPDX-License-Identifier: MIT
 *
 * Queue::pushMany(): pushes an iterable in chunks, with a separate result for each item. If a
 * generator throws, the items that it has yielded are stored before the exception propagates.
 */
#include "php_jobqueue.h"

#include <ext/spl/spl_iterators.h>
#include <jobqueue/sys/bulk.h>

typedef struct {
    php_jobq_queue *queue;
    jobq_bulk *chunk;
    /* For each item since the last flush, including those that were rejected at once: */
    zval names[JOBQ_PUSH_CHUNK];    /* its name or job object, for listeners */
    zval outcomes[JOBQ_PUSH_CHUNK]; /* its id or exception, once known */
    uint32_t item_count;
    zval *on_chunk; /* NULL: everything is gathered in `results` */
    zval results;
} bulk;

/* ---- one chunk ------------------------------------------------------------------------------- */

static void reset_chunk(bulk *b)
{
    for (uint32_t i = 0; i < b->item_count; i++) {
        zval_ptr_dtor(&b->outcomes[i]);
        ZVAL_UNDEF(&b->outcomes[i]);
        zval_ptr_dtor(&b->names[i]);
        ZVAL_UNDEF(&b->names[i]);
    }
    b->item_count = 0;
}

static void report_results(bulk *b)
{
    zval chunk;
    zval *list = &b->results;
    if (b->on_chunk) {
        array_init_size(&chunk, b->item_count);
        list = &chunk;
    }
    const jobq_message *m;
    int64_t at;
    while (!EG(exception) && (m = jobq_bulk_result(b->chunk, &at))) {
        if (jobq_message_result(m) < 0) {
            php_jobq_error_make(&b->outcomes[at], jobq_message_error(m));
        } else {
            ZVAL_STRING(&b->outcomes[at], jobq_message_id(m));
        }
        if (jobq_message_result(m) == JOBQ_PUSH_STORED) {
            php_jobq_fire_pushed(b->queue, m, &b->names[at]);
        }
    }
    for (uint32_t i = 0; i < b->item_count && !EG(exception); i++) {
        add_next_index_zval(list, &b->outcomes[i]);
        ZVAL_UNDEF(&b->outcomes[i]);
    }
    reset_chunk(b);
    if (b->on_chunk) {
        if (!EG(exception)) {
            php_jobq_call(b->on_chunk, 1, &chunk, NULL);
        }
        zval_ptr_dtor(&chunk);
    }
}

static void flush(bulk *b)
{
    if (b->item_count == 0) {
        return;
    }
    if (jobq_bulk_send(b->chunk, b->queue->queue) < 0) {
        php_jobq_throw_last();
        reset_chunk(b);
        return;
    }
    report_results(b);
}

/* ---- one item -------------------------------------------------------------------------------- */

/* Reads an item of the form ['name', payload, 'queue' => ..., 'context' => ...] */
static zend_result fill_from_array(php_jobq_queue *queue, jobq_message *m, HashTable *item)
{
    zval *name = zend_hash_index_find(item, 0), *payload = zend_hash_index_find(item, 1), *value;
    zend_string *key;
    zend_ulong index;
    if (php_jobq_message_fill(m, name, payload) == FAILURE ||
        php_jobq_extras_begin(queue) == FAILURE) {
        return FAILURE;
    }
    ZEND_HASH_FOREACH_KEY_VAL (item, index, key, value) {
        ZVAL_DEREF(value);
        if (key ? php_jobq_message_option(queue, m, key, value) == FAILURE : index > 1) {
            if (!EG(exception)) {
                php_jobq_throw_usage(
                    "jobs: expected [name, payload, option => value, ...], got an extra "
                    "element at index " ZEND_LONG_FMT,
                    (zend_long)index);
            }
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return php_jobq_extras_end(queue, m);
}

static zend_result fill_item(php_jobq_queue *queue, jobq_message *m, zval *item)
{
    if (Z_TYPE_P(item) == IS_ARRAY) {
        return fill_from_array(queue, m, Z_ARRVAL_P(item));
    }
    return php_jobq_message_fill(m, item, NULL);
}

/* An item that is not a job is a programming error and fails the whole call. */
static bool is_job(zval *item)
{
    if (Z_TYPE_P(item) == IS_OBJECT) {
        return php_jobq_as_job_of(Z_OBJCE_P(item)) != NULL;
    }
    if (Z_TYPE_P(item) == IS_STRING ||
        (Z_TYPE_P(item) == IS_ARRAY && zend_hash_index_find(Z_ARRVAL_P(item), 0))) {
        return true;
    }
    php_jobq_throw_type(
        "jobs: expected [name, payload, option => value, ...] or a job object, got %s",
        Z_TYPE_P(item) == IS_ARRAY ? "an array without a name" : zend_zval_type_name(item));
    return false;
}

zend_result php_jobq_message_fill_item(php_jobq_queue *queue, jobq_message *m, zval *item)
{
    return is_job(item) ? fill_item(queue, m, item) : FAILURE;
}

static void add_item(bulk *b, zval *item)
{
    bool full = false;
    ZVAL_DEREF(item);
    if (!is_job(item)) {
        return;
    }
    jobq_message *m = jobq_bulk_next(b->chunk);
    if (!m) {
        php_jobq_throw_last();
        return;
    }
    if (fill_item(b->queue, m, item) == FAILURE) {
        if (zend_is_unwind_exit(EG(exception))) {
            return;
        }
        php_jobq_error_take(&b->outcomes[b->item_count]);
    } else {
        zval *name = Z_TYPE_P(item) == IS_ARRAY ? zend_hash_index_find(Z_ARRVAL_P(item), 0) : item;
        ZVAL_COPY_DEREF(&b->names[b->item_count], name);
        full = jobq_bulk_add(b->chunk, b->item_count);
    }
    if (++b->item_count == JOBQ_PUSH_CHUNK || full) {
        flush(b);
    }
}

/* ---- iteration ------------------------------------------------------------------------------- */

static int apply_item(zend_object_iterator *iterator, void *argument)
{
    zval *item = iterator->funcs->get_current_data(iterator);
    if (EG(exception) || !item) {
        return ZEND_HASH_APPLY_STOP;
    }
    add_item(argument, item);
    return EG(exception) ? ZEND_HASH_APPLY_STOP : ZEND_HASH_APPLY_KEEP;
}

static void add_all(bulk *b, zval *jobs)
{
    if (Z_TYPE_P(jobs) == IS_OBJECT) {
        spl_iterator_apply(jobs, apply_item, b);
        return;
    }
    zval *item;
    ZEND_HASH_FOREACH_VAL (Z_ARRVAL_P(jobs), item) {
        add_item(b, item);
        if (EG(exception)) {
            return;
        }
    }
    ZEND_HASH_FOREACH_END();
}

static void finish(bulk *b, zval *out)
{
    zend_object *pending = EG(exception);
    bool unwinding = pending && zend_is_unwind_exit(pending);
    if (!unwinding) {
        EG(exception) = NULL;
        flush(b);
        if (pending && EG(exception)) {
            zend_exception_set_previous(EG(exception), pending);
        } else if (pending) {
            EG(exception) = pending;
        }
    }
    reset_chunk(b);
    jobq_bulk_free(b->chunk);
    ZVAL_COPY_VALUE(out, &b->results);
    efree(b);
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
    php_jobq_queue *queue = php_jobq_queue_get_pusher(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    bulk *b = ecalloc(1, sizeof(*b));
    b->queue = queue;
    if (!(b->chunk = jobq_bulk_new())) {
        efree(b);
        php_jobq_throw_last();
        RETURN_THROWS();
    }
    b->on_chunk = ZEND_FCI_INITIALIZED(fci) ? &fci.function_name : NULL;
    array_init(&b->results);
    add_all(b, jobs);
    finish(b, return_value);
}
