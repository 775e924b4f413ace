/* SPDX-License-Identifier: MIT
 *
 * The Queue object, and its methods for reserving jobs. The Queues of a store share a connection
 * through JQG(connections), which outlives the request.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/view.h>
#include <zend_attributes.h>
#include <zend_closures.h>
#include <zend_interfaces.h>

#include "queue/pdo.h"

#include "classes/arginfo/queue_arginfo.h"
#include "classes/arginfo/queue_interface_arginfo.h"

zend_class_entry *php_jobq_ce_queue;
static zend_object_handlers handlers;

static inline bool is_view(const php_jobq_queue *queue)
{
    return !Z_ISUNDEF(queue->parent);
}

static zend_object *create_queue(zend_class_entry *ce)
{
    php_jobq_queue *queue = php_jobq_queue_from(php_jobq_object_new(ce, &handlers));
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
    if (is_view(queue)) {
        jobq_view_free(queue->queue);
    } else {
        jobq_connection_cache_release(JQG(connections), queue->queue);
        /* A forked child would inherit an idle connection, and a job may close its descriptor. */
        if (JQG(worker_running)) {
            jobq_connection_cache_clear(JQG(connections));
        }
    }

    zval_ptr_dtor(&queue->connection);
    zval_ptr_dtor(&queue->last_connection);
    zval_ptr_dtor(&queue->in_transaction);
    zval_ptr_dtor(&queue->parent);
    zval_ptr_dtor(&queue->listeners);
    zval_ptr_dtor(&queue->deletion_listener);
    zend_object_std_dtor(object);
}

static HashTable *get_gc(zend_object *object, zval **table, int *n)
{
    php_jobq_queue *queue = php_jobq_queue_from(object);
    zend_get_gc_buffer *buffer = zend_get_gc_buffer_create();
    zend_get_gc_buffer_add_zval(buffer, &queue->listeners);
    zend_get_gc_buffer_add_zval(buffer, &queue->deletion_listener);
    zend_get_gc_buffer_add_zval(buffer, &queue->parent);
    zend_get_gc_buffer_add_zval(buffer, &queue->connection);
    zend_get_gc_buffer_add_zval(buffer, &queue->in_transaction);
    zend_get_gc_buffer_use(buffer, table, n);
    return NULL;
}

/* A memory store is skipped: it would lose its jobs. */
void php_jobq_queues_disconnect(void)
{
    jobq_connection_cache_clear(JQG(connections));
    for (php_jobq_queue *queue = JQG(queues); queue; queue = queue->next) {
        if (queue->queue && !is_view(queue) &&
            strcmp(jobq_queue_driver(queue->queue), "memory") != 0) {
            jobq_queue_disconnect(queue->queue);
        }
    }
}

/* In tests, Testing\MemoryTransactions imitates transactions for the memory store. This lets it
 * catch up with the application's commits and rollbacks. Returns false if that throws. */
static inline bool sync_test_transactions(void)
{
    if (EXPECTED(Z_TYPE(JQG(test_transactions)) != IS_OBJECT) || EG(exception)) {
        return true;
    }
    zend_call_method_with_0_params(Z_OBJ(JQG(test_transactions)), NULL, NULL, "check", NULL);
    return !EG(exception);
}

static inline php_jobq_queue *redirect_for_test(php_jobq_queue *queue)
{
    if (UNEXPECTED(php_jobq_queue_is_replaced(queue))) {
        return php_jobq_queue_from(Z_OBJ(JQG(test_queue)));
    }
    /* A view of a memory store has no library handle. If it is used after its test has ended, its
     * parent pushes instead. */
    const bool is_memory_view = !queue->queue && is_view(queue);
    return UNEXPECTED(is_memory_view) ? php_jobq_queue_root(queue) : queue;
}

/* Tells the library whether the connection is in a transaction. Returns false after an exception.
 * Inside a transaction, a unique job is checked for duplicates only after the commit. If neither
 * the second argument of using() nor a PDO can tell, a transaction is assumed. */
static bool sync_view_transaction(php_jobq_queue *view)
{
    zval is_open;
    ZVAL_TRUE(&is_open);
    view->is_executing = true;
    if (!Z_ISUNDEF(view->in_transaction)) {
        php_jobq_call(&view->in_transaction, 0, NULL, &is_open);
    } else if (php_jobq_is_pdo(&view->connection)) {
        ZVAL_BOOL(&is_open, php_jobq_pdo_in_transaction(&view->connection, view->queue));
    }

    view->is_executing = false;
    jobq_view_set_in_transaction(view->queue, Z_TYPE(is_open) != IS_FALSE);
    zval_ptr_dtor(&is_open);
    return !EG(exception);
}

static bool prepare_view(php_jobq_queue *view)
{
    if (UNEXPECTED(view->is_executing)) {
        zend_throw_error(NULL, "cannot use a view while its connection executes a push; call "
                               "using() again for another view");
        return false;
    }
    return sync_view_transaction(view);
}

php_jobq_queue *php_jobq_queue_get_for_push(zval *object)
{
    php_jobq_queue *queue = php_jobq_queue_from(Z_OBJ_P(object));
    if (!sync_test_transactions()) {
        return NULL;
    }
    queue = redirect_for_test(queue);

    const bool is_constructed = queue->queue != NULL;
    if (UNEXPECTED(!is_constructed)) {
        zend_throw_error(NULL, "the Queue's constructor was not called");
        return NULL;
    }
    if (is_view(queue) && !prepare_view(queue)) {
        return NULL;
    }
    return queue;
}

php_jobq_queue *php_jobq_queue_get(zval *object)
{
    php_jobq_queue *parent_or_self = php_jobq_queue_root(php_jobq_queue_from(Z_OBJ_P(object)));
    zval target;
    ZVAL_OBJ(&target, &parent_or_self->std);
    return php_jobq_queue_get_for_push(&target);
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

    /* The library refuses "sqlite::memory:", but applications under test often give that DSN to
     * both their PDO and their Queue. This Queue is redirected anyway, so it gets the memory
     * store. */
    if (php_jobq_queue_is_replaced(queue) && dsn && strcmp(dsn, "sqlite::memory:") == 0) {
        dsn += strlen("sqlite::"); /* leaves "memory:" */
    }
    jobq_conf *conf = php_jobq_conf_new(JOBQ_SCOPE_CONNECTION, options, NULL);
    if (!queue->message) { /* push()'s buffer; it exists if an earlier constructor call threw */
        queue->message = jobq_message_new();
    }
    if (conf && (!queue->message || jobq_queue_new(dsn, conf, &queue->queue) < 0)) {
        php_jobq_throw_last();
    }
    jobq_conf_free(conf);
    jobq_connection_cache_acquire(JQG(connections), queue->queue);
}

/* ---- reserving ------------------------------------------------------------------------------- */

/* Sets `return_value` to the next Job, or leaves it null if there is none. A job that cannot be
 * decoded fails permanently with its payload intact, and the next one is tried. */
static void reserve(php_jobq_queue *queue, const php_jobq_names *names, int64_t lease_ms,
                    zval *return_value)
{
    for (;;) {
        jobq_job *job = NULL;
        const int reserved =
            jobq_queue_reserve(queue->queue, names->names, names->count, lease_ms, &job);
        if (reserved <= 0) {
            php_jobq_check(reserved);
            return;
        }

        zval payload;
        const int rc = php_jobq_decode_payload(job, /* maps_as_objects */ false, &payload);
        if (rc >= 0) {
            php_jobq_job_make(return_value, job, PHP_JOBQ_RESERVED, &payload);
            ZVAL_OBJ_COPY(&php_jobq_job_from(Z_OBJ_P(return_value))->queue, &queue->std);
            return;
        }
        if (rc == JOBQ_ENOMEM) { /* the job may be valid, and returns when its lease expires */
            php_jobq_throw_last();
            jobq_job_free(job);
            return;
        }
        php_jobq_set_job_payload_error(job);
        jobq_job_settle(job, JOBQ_OUTCOME_UNDECODABLE, PHP_JOBQ_NO_DELAY);
        jobq_job_free(job);
    }
}

ZEND_METHOD(JobQueue_Queue, reserve)
{
    HashTable *list = (HashTable *)&zend_empty_array;
    zend_string *comma_list = NULL;
    double lease = 30;
    int64_t lease_ms;
    php_jobq_names names;
    php_jobq_accept_interval(execute_data, 2);
    ZEND_PARSE_PARAMETERS_START(0, 2)
        Z_PARAM_OPTIONAL
        Z_PARAM_ARRAY_HT_OR_STR(list, comma_list)
        Z_PARAM_DOUBLE(lease)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || php_jobq_seconds_to_ms(lease, "lease", &lease_ms) == FAILURE ||
        php_jobq_queue_names_read(&names, list, comma_list) == FAILURE) {
        RETURN_THROWS();
    }
    reserve(queue, &names, lease_ms, return_value);
    php_jobq_names_free(&names);
}

/* ---- other methods --------------------------------------------------------------------------- */

static int64_t read_counter(const void *queue, size_t i, const char **name)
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
    php_jobq_counters_make(return_value, read_counter, queue->queue);
}

ZEND_METHOD(JobQueue_Queue, on)
{
    zend_string *event;
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_PATH_STR(event)
        Z_PARAM_FUNC(fci, fcc)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || php_jobq_listen(&queue->listeners, event, &fci.function_name,
                                  /* producer */ true) == FAILURE) {
        RETURN_THROWS();
    }
    RETURN_OBJ_COPY(Z_OBJ_P(ZEND_THIS));
}

/* ---- queues in an application's tests -------------------------------------------------------- */

void php_jobq_queues_replace(zval *queue, zval *run_jobs, zval *transactions)
{
    php_jobq_assign(&JQG(test_transactions), transactions ? transactions : &EG(uninitialized_zval));
    php_jobq_assign(&JQG(test_queue), queue ? queue : &EG(uninitialized_zval));
    php_jobq_assign(&JQG(run_test_jobs), run_jobs ? run_jobs : &EG(uninitialized_zval));
}

ZEND_METHOD(JobQueue_Internal_QueueInternals, replaceAll)
{
    zval *queue, *run_jobs = NULL, *transactions = NULL;
    ZEND_PARSE_PARAMETERS_START(1, 3)
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(queue, php_jobq_ce_queue)
        Z_PARAM_OPTIONAL
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(run_jobs, zend_ce_closure)
        Z_PARAM_OBJECT_OR_NULL(transactions)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queues_replace(queue, run_jobs, transactions);
}

/* Calls Testing\MemoryTransactions::push($method, $arguments, $connection[, $inTransaction]). */
void php_jobq_view_push_in_test(INTERNAL_FUNCTION_PARAMETERS)
{
    php_jobq_queue *view = php_jobq_queue_from(Z_OBJ_P(ZEND_THIS));
    HashTable *named = php_jobq_named_arguments(execute_data);
    zval method, call[4];
    ZVAL_STRING(&method, "push");
    ZVAL_STR(&call[0], EX(func)->common.function_name);
    array_init(&call[1]);
    for (uint32_t i = 1; i <= ZEND_NUM_ARGS(); i++) {
        php_jobq_append(&call[1], ZEND_CALL_ARG(execute_data, i));
    }
    if (named) {
        zend_hash_copy(Z_ARRVAL(call[1]), named, zval_add_ref);
    }

    ZVAL_COPY_VALUE(&call[2], &view->connection);
    ZVAL_COPY_VALUE(&call[3], &view->in_transaction);
    call_user_function(NULL, &JQG(test_transactions), &method, return_value,
                       Z_ISUNDEF(view->in_transaction) ? 3 : 4, call);
    zval_ptr_dtor(&call[1]);
    zval_ptr_dtor(&method);
}

/* ---- registration ---------------------------------------------------------------------------- */

void php_jobq_register_queue(void)
{
    php_jobq_ce_queue = register_class_JobQueue_Queue(register_class_JobQueue_QueueInterface());
    php_jobq_ce_queue->create_object = create_queue;
    php_jobq_handlers_init(&handlers, offsetof(php_jobq_queue, std), free_queue, get_gc);
}
