/* SPDX-License-Identifier: MIT
 *
 * The Queue object and its methods for reserving and inspecting jobs. The other methods are in
 * queue_*.c.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/view.h>
#include <zend_attributes.h>

#include "queue_arginfo.h"

zend_class_entry *php_jobq_ce_queue;
static zend_object_handlers handlers;

static zend_object *create_queue(zend_class_entry *ce)
{
    php_jobq_queue *queue = zend_object_alloc(sizeof(*queue), ce);
    zend_object_std_init(&queue->std, ce);
    object_properties_init(&queue->std, ce);
    queue->std.handlers = &handlers;
    queue->next = JQG(queues);
    queue->link = &JQG(queues);
    if (queue->next) {
        queue->next->link = &queue->next;
    }
    JQG(queues) = queue;
    return &queue->std;
}

static void free_queue(zend_object *object)
{
    php_jobq_queue *queue = php_jobq_queue_from(object);
    *queue->link = queue->next;
    if (queue->next) {
        queue->next->link = queue->link;
    }
    jobq_message_free(queue->message);
    jobq_conf_free(queue->extras);
    /* While a worker runs, the connection is closed instead of being cached for the next Queue. A
     * forked child would inherit a cached connection, and a job may close its descriptor. */
    if (Z_ISUNDEF(queue->parent)) {
        jobq_connection_cache_release(JQG(worker_running) ? NULL : JQG(connections), queue->queue);
    } else {
        jobq_view_free(queue->queue);
    }
    zval_ptr_dtor(&queue->connection);
    zval_ptr_dtor(&queue->parent);
    zval_ptr_dtor(&queue->listeners);
    zend_object_std_dtor(object);
}

static HashTable *get_gc(zend_object *object, zval **table, int *n)
{
    php_jobq_queue *queue = php_jobq_queue_from(object);
    zend_get_gc_buffer *buffer = zend_get_gc_buffer_create();
    zend_get_gc_buffer_add_zval(buffer, &queue->listeners);
    zend_get_gc_buffer_add_zval(buffer, &queue->parent);
    zend_get_gc_buffer_add_zval(buffer, &queue->connection);
    zend_get_gc_buffer_use(buffer, table, n);
    return NULL;
}

void php_jobq_queues_disconnect(void)
{
    jobq_connection_cache_clear(JQG(connections));
    for (php_jobq_queue *queue = JQG(queues); queue; queue = queue->next) {
        if (queue->queue && Z_ISUNDEF(queue->parent) &&
            strcmp(jobq_queue_driver(queue->queue), "memory") != 0) {
            jobq_queue_disconnect(queue->queue);
        }
    }
}

php_jobq_queue *php_jobq_queue_get_pusher(zval *object)
{
    php_jobq_queue *queue = php_jobq_queue_from(Z_OBJ_P(object));
    if (UNEXPECTED(!queue->queue)) {
        zend_throw_error(NULL, "the Queue's constructor was not called");
        return NULL;
    }
    if (UNEXPECTED(queue->is_executing)) {
        zend_throw_error(NULL, "cannot use a view while its connection executes a push; call "
                               "using() again for another view");
        return NULL;
    }
    return queue;
}

php_jobq_queue *php_jobq_queue_get(zval *object)
{
    zval root;
    ZVAL_OBJ(&root, &php_jobq_queue_root(php_jobq_queue_from(Z_OBJ_P(object)))->std);
    return php_jobq_queue_get_pusher(&root);
}

ZEND_METHOD(JobQueue_Queue, __construct)
{
    char *dsn = NULL;
    size_t dsn_n = 0;
    HashTable *options = NULL;
    ZEND_PARSE_PARAMETERS_START(0, 2)
        Z_PARAM_OPTIONAL
        Z_PARAM_PATH_OR_NULL(dsn, dsn_n)
        Z_PARAM_ARRAY_HT(options)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_from(Z_OBJ_P(ZEND_THIS));
    if (queue->queue) {
        zend_throw_error(NULL, "the Queue is already constructed");
        RETURN_THROWS();
    }
    jobq_conf *conf = php_jobq_conf_new(JOBQ_SCOPE_CONNECTION, options, NULL);
    queue->message = queue->message ? queue->message : jobq_message_new();
    if (conf && (!queue->message || jobq_queue_new(dsn, conf, &queue->queue) < 0)) {
        php_jobq_throw_last();
    }
    jobq_conf_free(conf);
    jobq_connection_cache_acquire(JQG(connections), queue->queue);
}

/* ---- reserving ------------------------------------------------------------------------------- */

static zend_result decode_reserved(jobq_job *job, zval *payload)
{
    size_t n;
    int format;
    const void *body = jobq_job_body(job, &n, &format);
    int rc = php_jobq_decode(format, body, n, /* maps_as_objects */ false, payload);
    if (rc >= 0) {
        return SUCCESS;
    }
    if (rc == JOBQ_ENOMEM) { /* the job may be valid; it is redelivered when its lease expires */
        php_jobq_throw_last();
        jobq_job_free(job);
        return FAILURE;
    }
    /* Mark the job as dead with its payload intact. The caller then reserves the next job. */
    php_jobq_record_payload_error(job);
    jobq_job_settle(job, JOBQ_OUTCOME_UNDECODABLE, PHP_JOBQ_NO_DELAY);
    jobq_job_free(job);
    return FAILURE;
}

static void reserve(php_jobq_queue *queue, zval *self, const php_jobq_names *names,
                    int64_t lease_ms, zval *return_value)
{
    for (;;) {
        jobq_job *job = NULL;
        zval payload;
        int rc = jobq_queue_reserve(queue->queue, names->names, names->count, lease_ms, &job);
        if (php_jobq_check(rc) == FAILURE || rc == 0) {
            return;
        }
        if (decode_reserved(job, &payload) == SUCCESS) {
            php_jobq_job_make(return_value, job, PHP_JOBQ_RESERVED, &payload);
            ZVAL_COPY(&php_jobq_job_from(Z_OBJ_P(return_value))->queue, self);
            return;
        }
        if (EG(exception)) {
            return;
        }
    }
}

ZEND_METHOD(JobQueue_Queue, reserve)
{
    HashTable *list = (HashTable *)&zend_empty_array;
    zend_string *comma_list = NULL;
    double lease = 30;
    int64_t lease_ms;
    php_jobq_names names;
    ZEND_PARSE_PARAMETERS_START(0, 2)
        Z_PARAM_OPTIONAL
        Z_PARAM_ARRAY_HT_OR_STR(list, comma_list)
        Z_PARAM_DOUBLE(lease)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || php_jobq_seconds(lease, "lease", &lease_ms) == FAILURE ||
        php_jobq_names_read(&names, list, comma_list) == FAILURE) {
        RETURN_THROWS();
    }
    reserve(queue, ZEND_THIS, &names, lease_ms, return_value);
    php_jobq_names_free(&names);
}

/* ---- inspecting ------------------------------------------------------------------------------ */

static bool check_minutes(zend_long minutes)
{
    if (minutes < 0 || minutes > 1440) {
        php_jobq_throw_usage("minutes must be between 0 and 1440, " ZEND_LONG_FMT " given",
                             minutes);
        return false;
    }
    return true;
}

static zend_result make_stats(php_jobq_queue *queue, const char *name, size_t n, zend_long minutes,
                              zval *out)
{
    int64_t values[JOBQ_STATS];
    jobq_metrics *list = NULL;
    size_t count = 0;
    if (jobq_queue_stats(queue->queue, name, n, values) < 0 ||
        (minutes > 0 && jobq_queue_metrics(queue->queue, name, n, minutes, &list, &count) < 0)) {
        return php_jobq_throw_last();
    }
    php_jobq_stats_make(out, name, n, values, list, count);
    jobq_metrics_free(list);
    return SUCCESS;
}

ZEND_METHOD(JobQueue_Queue, stats)
{
    zend_string *name;
    zend_long minutes = 60;
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_STR(name)
        Z_PARAM_OPTIONAL
        Z_PARAM_LONG(minutes)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (queue && check_minutes(minutes)) {
        make_stats(queue, ZSTR_VAL(name), ZSTR_LEN(name), minutes, return_value);
    }
}

/* Returns a list of queue names if `minutes` is negative, and otherwise a map of name => Stats. */
static void return_queues(php_jobq_queue *queue, zend_long minutes, zval *return_value)
{
    char **names;
    size_t count;
    if (jobq_queue_names(queue->queue, &names, &count) < 0) {
        php_jobq_throw_last();
        return;
    }
    array_init_size(return_value, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        zval value;
        if (minutes < 0) {
            add_next_index_string(return_value, names[i]);
        } else if (make_stats(queue, names[i], strlen(names[i]), minutes, &value) == SUCCESS) {
            zend_symtable_str_update(Z_ARRVAL_P(return_value), names[i], strlen(names[i]), &value);
        } else {
            break;
        }
    }
    jobq_names_free(names, count);
}

ZEND_METHOD(JobQueue_Queue, allStats)
{
    zend_long minutes = 0;
    ZEND_PARSE_PARAMETERS_START(0, 1)
        Z_PARAM_OPTIONAL
        Z_PARAM_LONG(minutes)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (queue && check_minutes(minutes)) {
        return_queues(queue, minutes, return_value);
    }
}

ZEND_METHOD(JobQueue_Queue, queues)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (queue) {
        return_queues(queue, /* minutes */ -1, return_value);
    }
}

static int64_t counter(const void *queue, size_t i, const char **name)
{
    return jobq_queue_counter(queue, i, name);
}

ZEND_METHOD(JobQueue_Queue, counters)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    php_jobq_counters(return_value, counter, queue->queue);
}

ZEND_METHOD(JobQueue_Queue, find)
{
    zend_string *id;
    jobq_info *info = NULL;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_STR(id)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    int rc = jobq_queue_find(queue->queue, ZSTR_VAL(id), ZSTR_LEN(id), &info);
    if (rc != JOBQ_ENOTFOUND && php_jobq_check(rc) == SUCCESS) {
        php_jobq_job_info_make(return_value, info, /* with_payload */ true);
        jobq_info_free(info);
    }
}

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

/* Waits for at most a second at a time. A signal that arrives just before a wait starts does not
 * interrupt that wait, so its PHP handler would otherwise be delayed until the timeout. */
static int wait_for(php_jobq_queue *queue, zend_string *id, int64_t timeout_ms,
                    zend_execute_data *execute_data, jobq_info **info_out,
                    jobq_flow_status *flow_out)
{
    const double deadline = php_jobq_now() + (double)timeout_ms / 1000.0;
    for (;;) {
        double remaining = deadline - php_jobq_now();
        int64_t interval_ms = remaining <= 0  ? 0
                              : remaining > 1 ? 1000
                                              : (int64_t)(remaining * 1000) + 1;
        int rc = flow_out ? jobq_queue_wait_flow(queue->queue, ZSTR_VAL(id), ZSTR_LEN(id),
                                                 interval_ms, flow_out)
                          : jobq_queue_wait(queue->queue, ZSTR_VAL(id), ZSTR_LEN(id), interval_ms,
                                            info_out);
        if ((rc != JOBQ_EPENDING || remaining <= 0) && rc != JOBQ_EINTR) {
            return rc;
        }
        run_interrupts(execute_data);
        if (EG(exception)) {
            return JOBQ_EINTR;
        }
    }
}

static void return_result(const jobq_info *info, zval *return_value)
{
    size_t n;
    int format;
    const char *result_error = NULL;
    const void *body = jobq_info_result(info, &n, &format, &result_error);
    if (result_error) {
        php_jobq_throw_payload(ZSTR_EMPTY_ALLOC(), "the result could not be stored: %s",
                               result_error);
    } else if (body &&
               php_jobq_decode(format, body, n, /* maps_as_objects */ false, return_value) < 0) {
        php_jobq_throw_last();
    }
}

/* Reports the total timeout, because the library's message covers only the last interval. */
static void set_wait_timeout_message(const zend_string *id, double timeout)
{
    zend_string *message = zend_strpprintf_unchecked(
        0, "%s \"%s\" did not finish within %.3H s",
        jobq_id_is_flow(ZSTR_VAL(id), ZSTR_LEN(id)) ? "flow" : "job", ZSTR_VAL(id), timeout);
    zend_update_property_str(zend_ce_exception, EG(exception), ZEND_STRL("message"), message);
    zend_string_release(message);
}

ZEND_METHOD(JobQueue_Queue, wait)
{
    zend_string *id;
    double timeout;
    int64_t timeout_ms;
    jobq_info *info = NULL;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_STR(id)
        Z_PARAM_DOUBLE(timeout)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || php_jobq_seconds(timeout, "timeout", &timeout_ms) == FAILURE) {
        RETURN_THROWS();
    }
    jobq_flow_status flow = {0};
    const bool is_flow = jobq_id_is_flow(ZSTR_VAL(id), ZSTR_LEN(id));
    int rc = wait_for(queue, id, timeout_ms, execute_data, &info, is_flow ? &flow : NULL);
    if (rc < 0 && !EG(exception)) {
        php_jobq_throw_wait(rc, ZSTR_VAL(id), info);
        if (rc == JOBQ_EPENDING) {
            set_wait_timeout_message(id, timeout);
        } else if (rc == JOBQ_EDEAD && is_flow) {
            zend_update_property_string(php_jobq_ce_job_dead, EG(exception), ZEND_STRL("reason"),
                                        jobq_flow_state_name(flow.state));
        }
    } else if (rc == 0 && is_flow) {
        php_jobq_flow_info_make(return_value, &flow);
    } else if (rc == 0) {
        return_result(info, return_value);
    }
    jobq_info_free(info);
}

ZEND_METHOD(JobQueue_Queue, setCapacity)
{
    zend_string *name;
    zval *capacity;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_STR(name)
        Z_PARAM_ZVAL(capacity)
    ZEND_PARSE_PARAMETERS_END();
    if (Z_TYPE_P(capacity) != IS_LONG) { /* coercion would turn 0.9 into 0 (unlimited) */
        php_jobq_throw_type("capacity must be of type int, %s given",
                            zend_zval_type_name(capacity));
        return;
    }
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (queue && jobq_queue_set_capacity(queue->queue, ZSTR_VAL(name), ZSTR_LEN(name),
                                         (int64_t)Z_LVAL_P(capacity)) < 0) {
        php_jobq_throw_last();
    }
}

/* ---- other methods --------------------------------------------------------------------------- */

ZEND_METHOD(JobQueue_Queue, on)
{
    zend_string *event;
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_STR(event)
        Z_PARAM_FUNC(fci, fcc)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || php_jobq_listen(&queue->listeners, event, &fci.function_name,
                                  /* producer */ true) == FAILURE) {
        RETURN_THROWS();
    }
    RETURN_OBJ_COPY(Z_OBJ_P(ZEND_THIS));
}

ZEND_METHOD(JobQueue_Queue, migrate)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (queue && jobq_queue_migrate(queue->queue) < 0) {
        php_jobq_throw_last();
    }
}

ZEND_METHOD(JobQueue_Queue, ping)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    int64_t microseconds = jobq_queue_ping(queue->queue);
    if (microseconds < 0) {
        php_jobq_throw_last();
        RETURN_THROWS();
    }
    RETURN_DOUBLE((double)microseconds / 1e6);
}

void php_jobq_register_queue(void)
{
    php_jobq_ce_queue = register_class_JobQueue_Queue();
    php_jobq_ce_queue->create_object = create_queue;
    php_jobq_handlers_init(&handlers, offsetof(php_jobq_queue, std), free_queue, get_gc);
}
