/* SPDX-License-Identifier: MIT
 *
 * Runs the failure hook of a dead (permanently failed) job: logs one line, fires job.failed, and
 * calls the handler's `failed` option or failed() method. The hook is a separate attempt with the
 * dead job's timeout. If it throws, it is retried without repeating the log line and the event.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/array.h>

enum { MAX_PAYLOAD_CRASHES = 2 }; /* after this many crashes, the hook gets no payload */

typedef struct {
    php_jobq_attempt attempt;
    const jobq_info *dead;
    zval info, exception; /* the hook's arguments */
    zval callable;
} hook;

static void make_arguments(void *argument)
{
    hook *h = argument;
    /* After repeated crashes of the hook, omit the payload, because decoding it may have caused the
     * crashes. */
    php_jobq_job_info_make(&h->info, h->dead,
                           jobq_job_get(h->attempt.job, JOBQ_JOB_CRASHES) < MAX_PAYLOAD_CRASHES);
    php_jobq_recorded_make(&h->exception, h->dead);
}

static void release_arguments(void *argument)
{
    hook *h = argument;
    zval *values[] = {&h->callable, &h->info, &h->exception};
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(values); i++) {
        zval_ptr_dtor(values[i]);
        ZVAL_UNDEF(values[i]);
    }
}

static void log_dead_job(const jobq_info *dead)
{
    const char *message = NULL, *reason = jobq_info_text(dead, JOBQ_INFO_REASON, NULL);
    if (reason && strcmp(reason, "cancelled") == 0) {
        return; /* someone asked for this, possibly for a whole backlog */
    }
    jobq_info_error(dead, NULL, &message, NULL, NULL);
    php_jobq_report("Queue job %s %s failed permanently: %.2000s",
                    jobq_display_name(jobq_info_text(dead, JOBQ_INFO_NAME, NULL)),
                    jobq_info_text(dead, JOBQ_INFO_ID, NULL),
                    message && *message ? message : reason);
}

static bool fire_job_failed(hook *h)
{
    php_jobq_worker *worker = h->attempt.worker;
    size_t queue_n;
    const char *queue = jobq_info_text(h->dead, JOBQ_INFO_QUEUE, &queue_n);
    zval data;
    array_init_size(&data, 4);
    add_assoc_string(&data, "id", jobq_info_text(h->dead, JOBQ_INFO_ID, NULL));
    add_assoc_string(&data, "reason", jobq_info_text(h->dead, JOBQ_INFO_REASON, NULL));
    Z_TRY_ADDREF(h->info);
    add_assoc_zval(&data, "info", &h->info);
    Z_TRY_ADDREF(h->exception);
    add_assoc_zval(&data, "exception", &h->exception);
    return php_jobq_attempt_apply_status(
        &h->attempt, php_jobq_fire(worker, "job.failed", NULL, queue, queue_n, &data));
}

static bool has_failed_method(zend_class_entry *ce)
{
    const zend_function *method =
        ce ? zend_hash_str_find_ptr(&ce->function_table, ZEND_STRL("failed")) : NULL;
    return method && (method->common.fn_flags & ZEND_ACC_PUBLIC) &&
           !(method->common.fn_flags & ZEND_ACC_ABSTRACT);
}

/* Returns the object that a callable is bound to, or NULL. */
static zval *object_of(zval *callable)
{
    if (Z_TYPE_P(callable) == IS_ARRAY) {
        zval *first = zend_hash_index_find(Z_ARRVAL_P(callable), 0);
        return first && Z_TYPE_P(first) == IS_OBJECT ? first : NULL;
    }
    return Z_TYPE_P(callable) == IS_OBJECT ? callable : NULL;
}

/* Instantiates a handler only if it may have a failed() method. a->spec is the handler as
 * registered. If it names a container service rather than a class, the method cannot be looked up
 * in advance, so the service is always instantiated. */
static bool needs_building(const php_jobq_attempt *a)
{
    if (a->as_job) {
        return has_failed_method(a->as_job);
    }
    if (Z_TYPE(a->spec) != IS_STRING || zend_is_callable((zval *)&a->spec, 0, NULL)) {
        return false;
    }
    zend_class_entry *ce = zend_lookup_class(Z_STR(a->spec));
    return !EG(exception) && (!ce || has_failed_method(ce));
}

/* Decodes the payload from which a job object is built. Returns false if it is missing or
 * invalid. */
static bool decode(hook *h)
{
    php_jobq_attempt *a = &h->attempt;
    size_t n;
    int format;
    const void *body = jobq_info_body(h->dead, &n, &format);
    if (!a->as_job) {
        return true;
    }
    if (jobq_info_check(h->dead) < 0 ||
        php_jobq_decode(format, body, n, /* maps_as_objects */ false, &a->payload) < 0) {
        php_jobq_report("jobqueue: cannot call %s::failed(): %s", ZSTR_VAL(a->as_job->name),
                        jobq_error_message(jobq_error_last()));
        return false;
    }
    return true;
}

static void build(hook *h)
{
    php_jobq_attempt *a = &h->attempt;
    if (!decode(h)) {
        return;
    }
    if (php_jobq_handler_build(a) == FAILURE) {
        if (a->mismatch) {
            a->mismatch = false;
            php_jobq_report_exception("cannot call failed(): constructing the job object");
        }
        return;
    }
    zval *object = object_of(&a->handler);
    if (object && has_failed_method(Z_OBJCE_P(object))) {
        php_jobq_method_callable(&h->callable, object, "failed");
    }
}

static void find_hook(hook *h)
{
    php_jobq_attempt *a = &h->attempt;
    int index = jobq_worker_handler_index(a->worker->worker, a->job);
    zval *object = object_of(&a->spec);
    if (index >= 0 && Z_TYPE(a->worker->handlers[index].failed) != IS_UNDEF) {
        ZVAL_COPY(&h->callable, &a->worker->handlers[index].failed);
    } else if (object && has_failed_method(Z_OBJCE_P(object))) {
        php_jobq_method_callable(&h->callable, object, "failed");
    } else if (needs_building(a)) {
        build(h);
    }
}

static void call_hook(void *argument)
{
    hook *h = argument;
    zval arguments[2], rv;
    find_hook(h);
    if (EG(exception) || Z_TYPE(h->callable) == IS_UNDEF) {
        return;
    }
    ZVAL_COPY_VALUE(&arguments[0], &h->info);
    ZVAL_COPY_VALUE(&arguments[1], &h->exception);
    zval *payload =
        zend_read_property(php_jobq_ce_job_info, Z_OBJ(h->info), ZEND_STRL("payload"), true, &rv);
    php_jobq_call_with_services(&h->attempt, &h->callable, arguments, payload, NULL);
}

/* Returns whether to log the dead job and fire job.failed. `job` is the hook's own job, so its
 * counters describe the hook. After the hook has thrown, the report has already been made. A crash
 * may have prevented the report. It does not count as a failure, so the report is repeated. */
static bool should_report(const jobq_job *job)
{
    return jobq_job_get(job, JOBQ_JOB_FAILURES) == 0;
}

static void run(hook *h)
{
    php_jobq_attempt *a = &h->attempt;
    if (!php_jobq_attempt_find_handler(a)) {
        return;
    }
    if (should_report(a->job)) {
        log_dead_job(h->dead);
    }
    if (!php_jobq_attempt_call(a, make_arguments, h) ||
        (should_report(a->job) && !fire_job_failed(h)) || a->interrupt != JOBQ_INTERRUPT_NONE) {
        return;
    }
    php_jobq_attempt_call(a, call_hook, h);
}

php_jobq_call_status php_jobq_failure_hook_run(php_jobq_worker *worker, jobq_job *job)
{
    hook h = {.dead = jobq_worker_dead_job(worker->worker)};
    php_jobq_attempt_begin(&h.attempt, worker, job);
    run(&h);
    php_jobq_attempt_resolve(&h.attempt);
    php_jobq_attempt_call(&h.attempt, release_arguments, &h);
    return php_jobq_attempt_finish(&h.attempt);
}
