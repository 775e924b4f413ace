/* SPDX-License-Identifier: MIT
 *
 * Runs the failure hook of a dead job: logs one line, fires job.failed, and calls the handler's
 * `failed` option or failed() method. The hook is a separate attempt with the dead job's timeout.
 * If it throws, it is retried without repeating the log line and the event.
 *
 * Two jobs are involved. `dead` is the job that has failed. `attempt.job` is an internal job that
 * stands for the call of the hook, and has its own counts of failures and crashes.
 */
#include "php_jobqueue.h"

enum { MAX_CRASHES_WITH_PAYLOAD = 2 };

typedef struct {
    php_jobq_attempt attempt;
    const jobq_info *dead;
    zval info, exception; /* the hook's arguments */
    zval callable;
} failure_hook;

static void make_arguments(void *argument)
{
    failure_hook *hook = argument;
    /* After repeated crashes of the hook, omit the payload, because decoding it may have caused the
     * crashes. */
    const bool with_payload =
        jobq_job_get(hook->attempt.job, JOBQ_JOB_CRASHES) < MAX_CRASHES_WITH_PAYLOAD;
    php_jobq_job_info_make(&hook->info, hook->dead, with_payload);
    php_jobq_recorded_exception_make(&hook->exception, hook->dead);
}

static void release_arguments(void *argument)
{
    failure_hook *hook = argument;
    php_jobq_unset(&hook->callable);
    php_jobq_unset(&hook->info);
    php_jobq_unset(&hook->exception);
}

static void log_dead_job(const jobq_info *dead)
{
    const char *message = NULL, *reason = jobq_info_text(dead, JOBQ_INFO_REASON, NULL);
    if (reason && strcmp(reason, "cancelled") == 0) {
        return; /* cancelling a whole backlog must not flood the log */
    }
    jobq_info_error(dead, NULL, &message, NULL, NULL);
    php_jobq_log("Queue job %s %s failed permanently: %.2000s",
                 jobq_display_name(jobq_info_text(dead, JOBQ_INFO_NAME, NULL)),
                 jobq_info_text(dead, JOBQ_INFO_ID, NULL), message && *message ? message : reason);
}

/* Returns false if a listener has called exit(). */
static bool fire_job_failed(failure_hook *hook)
{
    php_jobq_worker *worker = hook->attempt.worker;
    size_t queue_n;
    const char *queue = jobq_info_text(hook->dead, JOBQ_INFO_QUEUE, &queue_n);
    zval data;
    array_init_size(&data, 4);
    add_assoc_string(&data, "id", jobq_info_text(hook->dead, JOBQ_INFO_ID, NULL));
    add_assoc_string(&data, "reason", jobq_info_text(hook->dead, JOBQ_INFO_REASON, NULL));
    Z_TRY_ADDREF(hook->info);
    add_assoc_zval(&data, "info", &hook->info);
    Z_TRY_ADDREF(hook->exception);
    add_assoc_zval(&data, "exception", &hook->exception);
    return php_jobq_attempt_apply_status(
        &hook->attempt, php_jobq_fire(worker, "job.failed", NULL, queue, queue_n, &data));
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

/* Returns whether the handler is given by name and may have a failed() method. If the name is that
 * of a container's service rather than a class, only the instance can tell. */
static bool needs_instance(const php_jobq_attempt *attempt)
{
    if (attempt->job_class) {
        return has_failed_method(attempt->job_class);
    }
    if (Z_TYPE(attempt->given_handler) != IS_STRING ||
        zend_is_callable((zval *)&attempt->given_handler, 0, NULL)) {
        return false;
    }
    zend_class_entry *ce = zend_lookup_class(Z_STR(attempt->given_handler));
    return !EG(exception) && (!ce || has_failed_method(ce));
}

/* Decodes the payload if the handler is an #[AsJob] class, which is constructed from it. Logs an
 * error and returns false if that payload is missing or invalid. */
static bool decode_job_object_payload(failure_hook *hook)
{
    php_jobq_attempt *attempt = &hook->attempt;
    size_t n;
    int format;
    const void *body = jobq_info_body(hook->dead, &n, &format);
    if (!attempt->job_class) {
        return true;
    }
    if (jobq_info_check(hook->dead) < 0 ||
        php_jobq_decode(format, body, n, /* maps_as_objects */ false, &attempt->payload) < 0) {
        php_jobq_log("jobqueue: cannot call %s::failed(): %s", ZSTR_VAL(attempt->job_class->name),
                     jobq_error_message(jobq_error_last()));
        return false;
    }
    return true;
}

static void instantiate_handler(failure_hook *hook)
{
    php_jobq_attempt *attempt = &hook->attempt;
    if (!decode_job_object_payload(hook)) {
        return;
    }
    if (php_jobq_handler_build(attempt) == FAILURE) {
        /* A retry cannot help if the payload does not fit the constructor, so the hook is skipped.
         * Any other exception stays pending and fails this attempt. */
        if (attempt->payload_mismatch) {
            attempt->payload_mismatch = false;
            php_jobq_catch_and_log("cannot call failed(): constructing the job object");
        }
        return;
    }
    zval *object = object_of(&attempt->handler);
    if (object && has_failed_method(Z_OBJCE_P(object))) {
        php_jobq_method_callable(&hook->callable, object, "failed");
    }
}

/* Sets the hook's callable to the `failed` option, or else to the handler's failed() method. It
 * stays undefined if there is neither. */
static void find_hook(failure_hook *hook)
{
    php_jobq_attempt *attempt = &hook->attempt;
    int index = jobq_worker_handler_index(attempt->worker->worker, attempt->job);
    php_jobq_handler *registered = index >= 0 ? &attempt->worker->handlers[index] : NULL;
    zval *object = object_of(&attempt->given_handler);
    if (registered && !Z_ISUNDEF(registered->failed)) {
        ZVAL_COPY(&hook->callable, &registered->failed);
    } else if (object && has_failed_method(Z_OBJCE_P(object))) {
        php_jobq_method_callable(&hook->callable, object, "failed");
    } else if (needs_instance(attempt)) {
        instantiate_handler(hook);
    }
}

static void call_hook(void *argument)
{
    failure_hook *hook = argument;
    zval arguments[2], rv;
    find_hook(hook);
    if (EG(exception) || Z_TYPE(hook->callable) == IS_UNDEF) {
        return;
    }
    ZVAL_COPY_VALUE(&arguments[0], &hook->info);
    ZVAL_COPY_VALUE(&arguments[1], &hook->exception);
    zval *payload = zend_read_property(php_jobq_ce_job_info, Z_OBJ(hook->info),
                                       ZEND_STRL("payload"), /* silent */ true, &rv);
    php_jobq_call_with_services(&hook->attempt, &hook->callable, arguments, payload, NULL);
}

/* Returns whether to log the dead job and fire job.failed. If an earlier try of the hook has
 * thrown, both were done then. A crash may have come before them, so they are repeated after a
 * crash. */
static bool should_report(const jobq_job *job)
{
    return jobq_job_get(job, JOBQ_JOB_FAILURES) == 0;
}

static void run(failure_hook *hook)
{
    php_jobq_attempt *attempt = &hook->attempt;
    if (!php_jobq_attempt_prepare(attempt)) {
        return;
    }
    if (should_report(attempt->job)) {
        log_dead_job(hook->dead);
    }
    if (!php_jobq_attempt_call(attempt, make_arguments, hook)) {
        return;
    }
    if (should_report(attempt->job) && !fire_job_failed(hook)) {
        return;
    }
    if (attempt->interrupt != JOBQ_INTERRUPT_NONE ||
        php_jobq_attempt_call(attempt, call_hook, hook)) {
        php_jobq_attempt_decide(attempt, NULL);
    }
}

php_jobq_call_status php_jobq_failure_hook_run(php_jobq_worker *worker, jobq_job *job)
{
    failure_hook hook = {.dead = jobq_worker_dead_job(worker->worker)};
    php_jobq_attempt_begin(&hook.attempt, worker, job);
    run(&hook);
    php_jobq_attempt_call(&hook.attempt, release_arguments, &hook);
    return php_jobq_attempt_finish(&hook.attempt);
}
