/* SPDX-License-Identifier: MIT
 *
 * Queue::chain(), batch() and graph(). Each member is an item, which in a graph also has a key and
 * dependencies:
 *
 *     ['fetch' => ['page.fetch', $url], 'index' => ['page.index', $url, 'after' => 'fetch']]
 */
#include "php_jobqueue.h"

typedef struct {
    php_jobq_queue *queue;
    jobq_flow_kind kind;
    jobq_flow *flow;
    /* The buffer in which each member is built. Queue::push() has a different one, because the
     * members may come from a generator that itself pushes jobs. */
    jobq_message *message;
} flow_builder;

/* ---- members --------------------------------------------------------------------------------- */

static void collect_dependency(void *keys, zval *position, zval *value)
{
    zend_string *key = NULL;
    (void)position;
    if (php_jobq_member_key(value, "after", &key) == SUCCESS) {
        add_next_index_str(keys, key);
    }
}

static void collect_dependencies(zval *keys, zval *after)
{
    if (Z_TYPE_P(after) == IS_ARRAY) {
        php_jobq_each(after, collect_dependency, keys);
    } else {
        collect_dependency(keys, /* position */ NULL, after);
    }
}

static void add_with_dependencies(flow_builder *builder, const zend_string *key, zval *job,
                                  zval *dependencies)
{
    php_jobq_names after;
    if (php_jobq_message_fill_item(builder->message, job) == SUCCESS &&
        php_jobq_strings_read(&after, Z_ARRVAL_P(dependencies), "after") == SUCCESS) {
        php_jobq_check(jobq_flow_add(builder->flow, builder->message, ZSTR_VAL(key), after.names,
                                     after.count));
        php_jobq_names_free(&after);
    }
}

/* Splits the item into its 'after' element and the rest, which is an ordinary job. */
static void add_graph_member(flow_builder *builder, zval *key_value, zval *item)
{
    zend_string *key = NULL;
    if (php_jobq_member_key(key_value, "jobs", &key) == FAILURE) {
        return;
    }

    zval dependencies, job;
    zval *after = Z_TYPE_P(item) == IS_ARRAY
                      ? zend_hash_str_find_deref(Z_ARRVAL_P(item), ZEND_STRL("after"))
                      : NULL;
    array_init(&dependencies);
    ZVAL_COPY(&job, item);
    if (after && !EG(exception)) {
        SEPARATE_ARRAY(&job); /* copy on write: the caller's array must not change */
        zend_hash_str_del(Z_ARRVAL(job), ZEND_STRL("after"));
        collect_dependencies(&dependencies, after);
    }
    if (!EG(exception)) {
        add_with_dependencies(builder, key, &job, &dependencies);
    }
    zval_ptr_dtor(&job);
    zval_ptr_dtor(&dependencies);
    zend_string_release(key);
}

/* A large flow is stored in parts. This fires job.pushed for the members that were stored since the
 * last call. */
static void fire_stored_members(php_jobq_queue *queue, jobq_flow *flow)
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

static void add_member(void *state, zval *key, zval *item)
{
    flow_builder *builder = state;
    jobq_message_reset(builder->message);
    if (builder->kind == JOBQ_FLOW_GRAPH) {
        add_graph_member(builder, key, item);
    } else if (php_jobq_message_fill_item(builder->message, item) == SUCCESS) {
        php_jobq_check(
            jobq_flow_add(builder->flow, builder->message, /* key */ NULL, /* after */ NULL, 0));
    }
    /* This member may have completed a chunk of a large batch, which is stored before the
     * commit. */
    fire_stored_members(builder->queue, builder->flow);
}

/* ---- the methods ----------------------------------------------------------------------------- */

/* In the order of the parameters. */
static const char *const option_names[] = {"onFailure", "keepFor", "id", "idempotent", NULL};
enum { ON_FAILURE, KEEP_FOR, ID, IDEMPOTENT, OPTION_COUNT };

static zend_result begin_flow(flow_builder *builder, zval *const *options)
{
    jobq_conf *conf = php_jobq_conf_of_arguments(JOBQ_SCOPE_FLOW, option_names, options);
    if (!conf) {
        return FAILURE;
    }
    builder->message = jobq_message_new();
    if (!builder->message ||
        jobq_flow_new(builder->queue->queue, builder->kind, conf, &builder->flow) < 0) {
        php_jobq_throw_last();
    }
    jobq_conf_free(conf);
    const bool has_listeners = Z_TYPE(php_jobq_queue_root(builder->queue)->listeners) == IS_ARRAY;
    if (has_listeners) {
        jobq_flow_track_members(builder->flow); /* to fire job.pushed for them */
    }
    return builder->flow ? SUCCESS : FAILURE;
}

static zend_result set_callbacks(flow_builder *builder, zval *const *callbacks)
{
    for (int which = 0; which < JOBQ_FLOW_CALLBACKS; which++) {
        if (!callbacks[which]) {
            continue;
        }
        jobq_message *message = jobq_flow_callback(builder->flow, (jobq_flow_callback_kind)which);
        if (!message) {
            return php_jobq_throw_last();
        }
        if (php_jobq_message_fill_item(message, callbacks[which]) == FAILURE) {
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
                              &callbacks[JOBQ_FLOW_FINALLY], &options[ON_FAILURE],
                              &options[KEEP_FOR], &options[ID], &options[IDEMPOTENT]) == FAILURE) {
        RETURN_THROWS();
    }
    if (!zend_is_iterable(jobs)) {
        zend_argument_type_error(1, "must be of type iterable, %s given",
                                 zend_zval_type_name(jobs));
        RETURN_THROWS();
    }
    if (UNEXPECTED(php_jobq_is_view_in_test(ZEND_THIS))) {
        php_jobq_view_push_in_test(INTERNAL_FUNCTION_PARAM_PASSTHRU);
        return;
    }

    flow_builder builder = {.queue = php_jobq_queue_get_for_push(ZEND_THIS), .kind = kind};
    if (builder.queue && begin_flow(&builder, options) == SUCCESS &&
        set_callbacks(&builder, callbacks) == SUCCESS) {
        php_jobq_each(jobs, add_member, &builder);
    }
    if (!EG(exception) && php_jobq_check(jobq_flow_commit(builder.flow)) == SUCCESS) {
        RETVAL_STRING(jobq_flow_id(builder.flow));
        fire_stored_members(builder.queue, builder.flow);
    }
    jobq_flow_free(builder.flow);
    jobq_message_free(builder.message);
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
