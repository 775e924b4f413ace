/* SPDX-License-Identifier: MIT
 *
 * Queue::chain(), batch() and graph(), which build flows from iterables. Each member is given as an
 * item like those of pushMany().
 */
#include "php_jobqueue.h"

#include <ext/spl/spl_iterators.h>
#include <jobqueue/sys/array.h>

typedef struct {
    php_jobq_queue *queue;
    jobq_flow_kind kind;
    jobq_flow *flow;
    jobq_message *message; /* not the queue's own, because a generator may push jobs meanwhile */
} builder;

/* ---- members --------------------------------------------------------------------------------- */

/* Appends the key to a list of strings. */
static zend_result collect_key(zval *keys, zval *value, const char *argument)
{
    zend_string *key = NULL;
    if (php_jobq_member_key(value, argument, &key) == FAILURE) {
        return FAILURE;
    }
    add_next_index_str(keys, key);
    return SUCCESS;
}

/* `after` is one key or a list of keys. */
static zend_result collect_dependencies(zval *keys, zval *after)
{
    zval *value;
    ZVAL_DEREF(after);
    if (Z_TYPE_P(after) != IS_ARRAY) {
        return collect_key(keys, after, "after");
    }
    ZEND_HASH_FOREACH_VAL (Z_ARRVAL_P(after), value) {
        if (collect_key(keys, value, "after") == FAILURE) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

/* `keys` has the member's own key, followed by those of its dependencies. */
static void add_with_keys(builder *b, HashTable *keys)
{
    const uint32_t count = zend_hash_num_elements(keys);
    const char **strings = ecalloc(count + 1, sizeof(*strings));
    size_t i = 0;
    zval *key;
    ZEND_HASH_FOREACH_VAL (keys, key) {
        strings[i++] = Z_STRVAL_P(key);
    }
    ZEND_HASH_FOREACH_END();
    php_jobq_check(jobq_flow_add(b->flow, b->message, strings[0], strings + 1, count - 1));
    efree(strings);
}

static void add_graph_member(builder *b, zval *key, zval *item)
{
    zval keys, job;
    zval *after = Z_TYPE_P(item) == IS_ARRAY
                      ? zend_hash_str_find(Z_ARRVAL_P(item), ZEND_STRL("after"))
                      : NULL;
    array_init(&keys);
    ZVAL_COPY(&job, item);
    if (after) { /* it is not a push option */
        SEPARATE_ARRAY(&job);
        zend_hash_str_del(Z_ARRVAL(job), ZEND_STRL("after"));
    }
    if (collect_key(&keys, key, "jobs") == SUCCESS &&
        (!after || collect_dependencies(&keys, after) == SUCCESS) &&
        php_jobq_message_fill_item(b->queue, b->message, &job) == SUCCESS) {
        add_with_keys(b, Z_ARRVAL(keys));
    }
    zval_ptr_dtor(&job);
    zval_ptr_dtor(&keys);
}

static void add_member(builder *b, zval *key, zval *item)
{
    ZVAL_DEREF(item);
    jobq_message_reset(b->message);
    if (b->kind == JOBQ_FLOW_GRAPH) {
        add_graph_member(b, key, item);
    } else if (php_jobq_message_fill_item(b->queue, b->message, item) == SUCCESS) {
        php_jobq_check(jobq_flow_add(b->flow, b->message, NULL, NULL, 0));
    }
    php_jobq_fire_stored_members(b->queue, b->flow);
}

static int apply_member(zend_object_iterator *iterator, void *argument)
{
    zval key;
    zval *item = iterator->funcs->get_current_data(iterator);
    ZVAL_LONG(&key, (zend_long)iterator->index);
    if (!EG(exception) && item && iterator->funcs->get_current_key) {
        iterator->funcs->get_current_key(iterator, &key);
    }
    if (!EG(exception) && item) {
        add_member(argument, &key, item);
    }
    zval_ptr_dtor(&key);
    return EG(exception) ? ZEND_HASH_APPLY_STOP : ZEND_HASH_APPLY_KEEP;
}

static void add_members(builder *b, zval *jobs)
{
    zend_string *name;
    zend_ulong index;
    zval *item, key;
    if (Z_TYPE_P(jobs) == IS_OBJECT) {
        spl_iterator_apply(jobs, apply_member, b);
        return;
    }
    ZEND_HASH_FOREACH_KEY_VAL (Z_ARRVAL_P(jobs), index, name, item) {
        ZVAL_LONG(&key, (zend_long)index);
        if (name) {
            ZVAL_STR(&key, name);
        }
        add_member(b, &key, item);
        if (EG(exception)) {
            return;
        }
    }
    ZEND_HASH_FOREACH_END();
}

/* ---- the methods ----------------------------------------------------------------------------- */

/* In the order of the parameters. */
static const char *const option_names[] = {"onFailure", "keepFor", "id", "idempotent"};
enum { OPTION_COUNT = JOBQ_ARRAY_LENGTH(option_names) };

static zend_result set_options(jobq_conf *conf, zval *const *options)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (options[i] && php_jobq_conf_set(conf, option_names[i], options[i]) == FAILURE) {
            return FAILURE;
        }
    }
    return SUCCESS;
}

static zend_result begin_flow(builder *b, zval *const *options)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_FLOW, JOBQ_STYLE_CAMEL);
    if (!conf || !(b->message = jobq_message_new())) {
        php_jobq_throw_last();
    } else if (set_options(conf, options) == SUCCESS) {
        php_jobq_check(jobq_flow_new(b->queue->queue, b->kind, conf, &b->flow));
    }
    jobq_conf_free(conf);
    if (Z_TYPE(php_jobq_queue_root(b->queue)->listeners) == IS_ARRAY) {
        jobq_flow_track_members(b->flow);
    }
    return b->flow ? SUCCESS : FAILURE;
}

static zend_result set_callbacks(builder *b, zval *const *callbacks)
{
    for (int which = 0; which < JOBQ_FLOW_CALLBACKS; which++) {
        if (!callbacks[which]) {
            continue;
        }
        jobq_message *m = jobq_flow_callback(b->flow, (jobq_flow_callback_kind)which);
        if (!m) {
            return php_jobq_throw_last();
        }
        if (php_jobq_message_fill_item(b->queue, m, callbacks[which]) == FAILURE) {
            return FAILURE;
        }
    }
    return SUCCESS;
}

static void create_flow(INTERNAL_FUNCTION_PARAMETERS, jobq_flow_kind kind)
{
    zval *jobs, *callbacks[JOBQ_FLOW_CALLBACKS] = {NULL}, *options[OPTION_COUNT] = {NULL};
    if (zend_parse_parameters(ZEND_NUM_ARGS(), "z|z!z!z!z!z!z!z!", &jobs,
                              &callbacks[JOBQ_FLOW_THEN], &callbacks[JOBQ_FLOW_CATCH],
                              &callbacks[JOBQ_FLOW_FINALLY], &options[0], &options[1], &options[2],
                              &options[3]) == FAILURE) {
        RETURN_THROWS();
    }
    if (!zend_is_iterable(jobs)) {
        zend_argument_type_error(1, "must be of type iterable, %s given",
                                 zend_zval_type_name(jobs));
        RETURN_THROWS();
    }
    builder b = {.queue = php_jobq_queue_get_pusher(ZEND_THIS), .kind = kind};
    if (b.queue && begin_flow(&b, options) == SUCCESS && set_callbacks(&b, callbacks) == SUCCESS) {
        add_members(&b, jobs);
    }
    if (!EG(exception) && php_jobq_check(jobq_flow_commit(b.flow)) == SUCCESS) {
        RETVAL_STRING(jobq_flow_id(b.flow));
        php_jobq_fire_stored_members(b.queue, b.flow);
    }
    jobq_flow_free(b.flow);
    jobq_message_free(b.message);
}

ZEND_METHOD(JobQueue_Queue, chain)
{
    create_flow(INTERNAL_FUNCTION_PARAM_PASSTHRU, JOBQ_FLOW_CHAIN);
}

ZEND_METHOD(JobQueue_Queue, batch)
{
    create_flow(INTERNAL_FUNCTION_PARAM_PASSTHRU, JOBQ_FLOW_BATCH);
}

ZEND_METHOD(JobQueue_Queue, graph)
{
    create_flow(INTERNAL_FUNCTION_PARAM_PASSTHRU, JOBQ_FLOW_GRAPH);
}

/* ---- for Job::addMembers() and callAll() ----------------------------------------------------- */

jobq_message **php_jobq_messages_new(php_jobq_queue *queue, HashTable *items)
{
    jobq_message **messages = ecalloc(zend_hash_num_elements(items) + 1, sizeof(jobq_message *));
    size_t count = 0;
    zval *item;
    ZEND_HASH_FOREACH_VAL (items, item) {
        ZVAL_DEREF(item);
        jobq_message *m = messages[count++] = jobq_message_new();
        if ((m ? php_jobq_message_fill_item(queue, m, item) : php_jobq_throw_last()) == FAILURE) {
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
