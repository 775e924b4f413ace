/* SPDX-License-Identifier: MIT
 *
 * Lets a framework's adapter take part in an erasure, which deletes all jobs that match a filter,
 * such as those of one customer. The library cannot reach the framework's own data, so it calls
 * three closures of the adapter (see jobq_eraser in jobqueue/sys/admin.h):
 *
 *     erase          deletes the framework's records of failed jobs
 *     list_embedded  lists the jobs inside another job's payload, such as the rest of a chain
 *     job_deleted    cleans up after a deleted job, for example by releasing its locks
 *
 * Each has a C function of the same name here, which reports a failure by writing to `problem`.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/admin.h>
#include <jobqueue/sys/array.h>
#include <zend_closures.h>

static void convert_filter(const jobq_filter *filter, zval *out)
{
    const struct {
        const char *name, *value;
    } criteria[] = {{"queue", filter->queue}, {"name", filter->name},   {"tag", filter->tag},
                    {"arg", filter->arg},     {"group", filter->group}, {"search", filter->search}};
    array_init(out);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(criteria); i++) {
        if (criteria[i].value) {
            add_assoc_string(out, criteria[i].name, criteria[i].value);
        }
    }
}

/* Catches the closure's exception, if it has thrown one, and writes its message to `problem`. */
static void catch_problem(const char *prefix, char problem[JOBQ_SKIP_REASON_SIZE])
{
    if (EG(exception) && php_jobq_is_catchable()) {
        snprintf(problem, JOBQ_SKIP_REASON_SIZE, "%s%s", prefix,
                 php_jobq_exception_text(EG(exception), ZEND_STR_MESSAGE));
        zend_clear_exception();
    }
}

/* Reads [int $deleted, string $problem], which $erase returns. Returns $deleted. */
static int64_t read_result(const HashTable *result, char problem[JOBQ_SKIP_REASON_SIZE])
{
    const zval *count = zend_hash_index_find(result, 0), *text = zend_hash_index_find(result, 1);
    if (text && Z_TYPE_P(text) == IS_STRING) {
        snprintf(problem, JOBQ_SKIP_REASON_SIZE, "%s", Z_STRVAL_P(text));
    }
    return count && Z_TYPE_P(count) == IS_LONG ? Z_LVAL_P(count) : 0;
}

/* Calls $erase(array $filter, array $erased, bool $dryRun), and returns how many records it
 * deleted. The keys of $erased are the `ids` of the jobs that the library has erased. */
static int64_t erase(void *user_data, const jobq_filter *filter, const jobq_slice *ids,
                     size_t id_count, bool dry_run, char problem[JOBQ_SKIP_REASON_SIZE])
{
    php_jobq_queue *queue = user_data;
    zval arguments[3], result;
    convert_filter(filter, &arguments[0]);
    array_init(&arguments[1]);
    for (size_t i = 0; i < id_count; i++) {
        add_assoc_bool_ex(&arguments[1], ids[i].p, ids[i].n, true);
    }
    ZVAL_BOOL(&arguments[2], dry_run);
    call_user_function(NULL, NULL, &queue->eraser, &result, 3, arguments);
    const int64_t count = Z_TYPE(result) == IS_ARRAY ? read_result(Z_ARRVAL(result), problem) : 0;
    zval_ptr_dtor(&result);
    zval_ptr_dtor(&arguments[0]);
    zval_ptr_dtor(&arguments[1]);
    catch_problem("the framework's failed jobs may remain: ", problem);
    return count;
}

static void call_with_job(zval *closure, const jobq_info *job, zval *result)
{
    zval info;
    php_jobq_job_info_make(&info, job, /* with_payload */ true);
    call_user_function(NULL, NULL, closure, result, 1, &info);
    zval_ptr_dtor(&info);
}

/* The closure returns the jobs in the format of pushMany(). The library takes them as messages, its
 * description of jobs that are not stored yet. */
static void list_embedded(void *user_data, const jobq_info *job, jobq_embedded_jobs *out,
                          char problem[JOBQ_SKIP_REASON_SIZE])
{
    php_jobq_queue *queue = user_data;
    zval items;
    call_with_job(&queue->list_embedded, job, &items);
    jobq_message **messages =
        Z_TYPE(items) == IS_ARRAY ? php_jobq_messages_new(Z_ARRVAL(items)) : NULL;
    if (messages) {
        for (size_t i = 0; messages[i]; i++) {
            jobq_embedded_jobs_add(out, messages[i]);
        }
        php_jobq_messages_free(messages);
    }
    zval_ptr_dtor(&items);
    catch_problem("cannot read the later jobs inside others: ", problem);
}

static void job_deleted(void *user_data, const jobq_info *job, char problem[JOBQ_SKIP_REASON_SIZE])
{
    php_jobq_queue *queue = user_data;
    zval result;
    call_with_job(&queue->job_deleted, job, &result);
    zval_ptr_dtor(&result);
    catch_problem("", problem);
}

ZEND_METHOD(JobQueue_Internal_QueueInternals, setEraser)
{
    zval *object;
    zend_string *framework;
    zval *erase_closure, *list_embedded_closure = NULL, *job_deleted_closure = NULL;
    zval framework_value;
    ZEND_PARSE_PARAMETERS_START(3, 5)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_queue)
        Z_PARAM_PATH_STR(framework)
        Z_PARAM_OBJECT_OF_CLASS(erase_closure, zend_ce_closure)
        Z_PARAM_OPTIONAL
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(list_embedded_closure, zend_ce_closure)
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(job_deleted_closure, zend_ce_closure)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_queue *queue = php_jobq_queue_get(object);
    if (!queue) {
        RETURN_THROWS();
    }
    ZVAL_STR(&framework_value, framework);
    php_jobq_assign(&queue->eraser_name, &framework_value); /* keeps eraser.framework alive */
    php_jobq_assign(&queue->eraser, erase_closure);
    jobq_eraser eraser = {.framework = ZSTR_VAL(framework), .erase = erase, .user_data = queue};
    if (list_embedded_closure) {
        php_jobq_assign(&queue->list_embedded, list_embedded_closure);
        eraser.list_embedded = list_embedded;
    }
    if (job_deleted_closure) {
        php_jobq_assign(&queue->job_deleted, job_deleted_closure);
        eraser.job_deleted = job_deleted;
    }
    jobq_queue_set_eraser(queue->queue, &eraser);
}
