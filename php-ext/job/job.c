/* SPDX-License-Identifier: MIT
 *
 * The class Job, and the static methods of JobInternals, which only framework adapters call.
 *
 * The application may keep the object after the attempt has ended, and job->job is then NULL. Each
 * require_ function returns the object's struct if the method may be called now, and otherwise
 * throws. log() and the methods that mask text need none, because the library accepts a NULL job
 * there.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/array.h>

#include "classes/arginfo/job_arginfo.h"

zend_class_entry *php_jobq_ce_job;
static zend_object_handlers object_handlers;

/* Property indexes, in the order of the stub. The integer properties must be adjacent, start at
 * P_VERSION and have the order of integer_fields. */
enum {
    P_ID,
    P_NAME,
    P_QUEUE,
    P_VERSION,
    P_ATTEMPT,
    P_FAILURES,
    P_CRASHES,
    P_RELEASES,
    P_DELIVERIES,
    P_STALLS,
    P_FENCE,
    P_PAYLOAD,
    P_CONTEXT,
    P_TAGS,
    P_ENQUEUED_AT,
    P_FLOW_ID
};
static const jobq_job_number integer_fields[] = {
    JOBQ_JOB_VERSION,  JOBQ_JOB_ATTEMPT,    JOBQ_JOB_FAILURES, JOBQ_JOB_CRASHES,
    JOBQ_JOB_RELEASES, JOBQ_JOB_DELIVERIES, JOBQ_JOB_STALLS,   JOBQ_JOB_FENCE};

/* ---- the object ------------------------------------------------------------------------------ */

static zend_object *create_job(zend_class_entry *ce)
{
    return php_jobq_object_new(ce, &object_handlers);
}

void php_jobq_job_detach(php_jobq_job *job)
{
    if (job->kind == PHP_JOBQ_RESERVED) {
        jobq_job_free(job->job);
    }
    job->job = NULL;
}

static void free_job(zend_object *object)
{
    php_jobq_job *job = php_jobq_job_from(object);
    php_jobq_job_detach(job);
    zval_ptr_dtor(&job->on_interrupt);
    zval_ptr_dtor(&job->defers);
    zval_ptr_dtor(&job->queue);
    zval_ptr_dtor(&job->step_guard);
    zend_object_std_dtor(object);
}

static HashTable *get_gc(zend_object *object, zval **table, int *n)
{
    php_jobq_job *job = php_jobq_job_from(object);
    zend_get_gc_buffer *buffer = zend_get_gc_buffer_create();
    zend_get_gc_buffer_add_zval(buffer, &job->on_interrupt);
    zend_get_gc_buffer_add_zval(buffer, &job->defers);
    zend_get_gc_buffer_add_zval(buffer, &job->queue);
    zend_get_gc_buffer_add_zval(buffer, &job->step_guard);
    for (int i = 0; i < object->ce->default_properties_count; i++) {
        zend_get_gc_buffer_add_zval(buffer, OBJ_PROP_NUM(object, i));
    }
    zend_get_gc_buffer_use(buffer, table, n);
    return NULL;
}

/* Splits a comma-separated list, which may be NULL. */
static void make_tags(zval *out, const char *tags)
{
    if (!tags) {
        ZVAL_EMPTY_ARRAY(out);
        return;
    }
    array_init(out);
    for (;;) {
        const size_t length = strcspn(tags, ",");
        add_next_index_stringl(out, tags, length);
        if (tags[length] == '\0') {
            return;
        }
        tags += length + 1;
    }
}

static void make_context(zval *out, const jobq_job *job)
{
    const char *key, *value;
    size_t key_n, value_n;
    ZVAL_EMPTY_ARRAY(out); /* immutable, but saves an allocation if there is no context */
    for (size_t i = 0; jobq_job_context(job, i, &key, &key_n, &value, &value_n); i++) {
        if (i == 0) {
            array_init(out);
        }
        add_assoc_stringl_ex(out, key, key_n, value, value_n);
    }
}

void php_jobq_job_read_counters(php_jobq_job *job)
{
    for (uint32_t i = 0; i < JOBQ_ARRAY_LENGTH(integer_fields); i++) {
        ZVAL_LONG(OBJ_PROP_NUM(&job->std, P_VERSION + i),
                  (zend_long)jobq_job_get(job->job, integer_fields[i]));
    }
}

void php_jobq_job_make(zval *out, jobq_job *job, int kind, zval *payload)
{
    object_init_ex(out, php_jobq_ce_job);
    php_jobq_job *self = php_jobq_job_from(Z_OBJ_P(out));
    zval *properties = OBJ_PROP_NUM(&self->std, 0);
    self->job = job;
    self->kind = kind;
    ZVAL_STRING(&properties[P_ID], jobq_job_id(job));
    ZVAL_STRING(&properties[P_NAME], jobq_job_name(job, NULL));
    ZVAL_STRING(&properties[P_QUEUE], jobq_job_queue(job, NULL));
    php_jobq_job_read_counters(self);
    ZVAL_COPY_VALUE(&properties[P_PAYLOAD], payload);
    make_context(&properties[P_CONTEXT], job);
    make_tags(&properties[P_TAGS], jobq_job_tags(job));
    php_jobq_time_make_ms(&properties[P_ENQUEUED_AT], jobq_job_get(job, JOBQ_JOB_ENQUEUED_AT_MS));
    ZVAL_NULL(&properties[P_FLOW_ID]);
    if (jobq_job_flow_id(job)) {
        ZVAL_STRING(&properties[P_FLOW_ID], jobq_job_flow_id(job));
    }
}

ZEND_METHOD(JobQueue_Job, __construct)
{
    ZEND_PARSE_PARAMETERS_NONE();
}

/* ---- checking that a method may be called ---------------------------------------------------- */

static php_jobq_job *require_not_ended(zval *self)
{
    php_jobq_job *job = php_jobq_job_from(Z_OBJ_P(self));
    if (!job->job) {
        php_jobq_throw_logic("the attempt has ended, so this Job can no longer be used");
        return NULL;
    }
    return job;
}

static php_jobq_job *require_writable(zval *self)
{
    php_jobq_job *job = require_not_ended(self);
    if (job && job->kind == PHP_JOBQ_EVENT) {
        php_jobq_throw_logic("%s(): the job of this event is read-only",
                             get_active_function_name());
    }
    return EG(exception) ? NULL : job;
}

static php_jobq_job *require_no_outcome(zval *self)
{
    php_jobq_job *job = require_writable(self);
    if (job && job->lost) {
        php_jobq_throw_lease_lost();
    } else if (job && job->is_outcome_set) {
        php_jobq_throw_logic("%s(): the job's outcome is already set (%s)",
                             get_active_function_name(), jobq_outcome_name(job->outcome));
    }
    return EG(exception) ? NULL : job;
}

static php_jobq_job *require_reserved(zval *self)
{
    php_jobq_job *job = require_no_outcome(self);
    if (job && job->kind != PHP_JOBQ_RESERVED) {
        php_jobq_throw_logic(
            "%s() can only be called on a job from Queue::reserve(); a handler should "
            "return, throw, or call release(), fail() or delete()",
            get_active_function_name());
    }
    return EG(exception) ? NULL : job;
}

static php_jobq_job *require_handler(zval *self)
{
    php_jobq_job *job = require_not_ended(self);
    if (job && job->kind != PHP_JOBQ_HANDLER) {
        php_jobq_throw_logic("%s() can only be called in a handler", get_active_function_name());
    }
    return EG(exception) ? NULL : job;
}

/* ---- choosing the outcome -------------------------------------------------------------------- */

/* Takes the result of the library's call that sets `outcome`. */
static void note_outcome(php_jobq_job *job, jobq_outcome outcome, int rc)
{
    job->lost = rc == JOBQ_ELEASE;
    if (php_jobq_check(rc) == SUCCESS) {
        job->is_outcome_set = true;
        job->outcome = outcome;
    }
}

/* Sets the attempt's outcome, and settles a RESERVED job with it. `error`, unless NULL, becomes the
 * job's last error. PHP_JOBQ_NO_DELAY means "unspecified", not zero: a failed job then waits for
 * its usual backoff. Throws if the job cannot be settled. */
static void set_outcome(php_jobq_job *job, jobq_outcome outcome, int64_t delay_ms,
                        zend_object *error)
{
    if (!error) {
        note_outcome(job, outcome, jobq_attempt_set_outcome(job->job, outcome, delay_ms, NULL));
        return;
    }
    php_jobq_error_text text;
    const jobq_exception described = php_jobq_describe_exception(error, job->job, &text);
    note_outcome(job, outcome, jobq_attempt_set_outcome(job->job, outcome, delay_ms, &described));
    php_jobq_error_text_free(&text);
}

/* A release uses no try. With an $error, however, it is a failed attempt with a chosen delay. */
ZEND_METHOD(JobQueue_Job, release)
{
    double delay = 0;
    zend_object *error = NULL;
    int64_t ms;
    php_jobq_accept_interval(execute_data, 1);
    ZEND_PARSE_PARAMETERS_START(0, 2)
        Z_PARAM_OPTIONAL
        Z_PARAM_DOUBLE(delay)
        Z_PARAM_OBJ_OF_CLASS_OR_NULL(error, zend_ce_throwable)
    ZEND_PARSE_PARAMETERS_END();
    if (php_jobq_seconds_to_ms(delay, "delay", &ms) == FAILURE) {
        RETURN_THROWS();
    }

    php_jobq_job *job = require_no_outcome(ZEND_THIS);
    if (!job) {
        RETURN_THROWS();
    }
    set_outcome(job, error ? JOBQ_OUTCOME_FAILED : JOBQ_OUTCOME_RELEASED, ms, error);
}

/* The library records this release as THROTTLED, which does not count towards Job::$releases. */
ZEND_METHOD(JobQueue_Job, throttle)
{
    double delay;
    bool all_groups = false;
    int64_t ms;
    php_jobq_accept_interval(execute_data, 1);
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_DOUBLE(delay)
        Z_PARAM_OPTIONAL
        Z_PARAM_BOOL(all_groups)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_no_outcome(ZEND_THIS);
    if (job && php_jobq_seconds_to_ms(delay, "delay", &ms) == SUCCESS &&
        php_jobq_check(all_groups ? jobq_job_throttle_all_groups(job->job, ms)
                                  : jobq_job_throttle(job->job, ms)) == SUCCESS) {
        set_outcome(job, JOBQ_OUTCOME_RELEASED, ms, NULL);
    }
}

ZEND_METHOD(JobQueue_Internal_JobInternals, postpone)
{
    zval *object;
    double delay;
    int64_t ms;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
        Z_PARAM_DOUBLE(delay)
    ZEND_PARSE_PARAMETERS_END();
    if (php_jobq_seconds_to_ms(delay, "delay", &ms) == FAILURE) {
        RETURN_THROWS();
    }

    php_jobq_job *job = require_no_outcome(object);
    if (!job) {
        RETURN_THROWS();
    }
    set_outcome(job, JOBQ_OUTCOME_THROTTLED, ms, NULL);
}

ZEND_METHOD(JobQueue_Internal_JobInternals, revise)
{
    zval *object;
    zval *item;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
        Z_PARAM_ARRAY(item)
    ZEND_PARSE_PARAMETERS_END();

    jobq_message *message = jobq_message_new();
    if (!message) {
        php_jobq_throw_last();
        RETURN_THROWS();
    }

    php_jobq_job *job =
        php_jobq_message_fill_item(message, item) == SUCCESS ? require_no_outcome(object) : NULL;
    if (job) {
        php_jobq_check(jobq_job_revise(job->job, message));
    }
    jobq_message_free(message);
}

ZEND_METHOD(JobQueue_Job, fail)
{
    zend_object *exception = NULL;
    zend_string *reason = NULL;
    bool undo = true;
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_OBJ_OF_CLASS_OR_STR(exception, zend_ce_throwable, reason)
        Z_PARAM_OPTIONAL
        Z_PARAM_BOOL(undo)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_job *job = require_no_outcome(ZEND_THIS);
    if (!job) {
        RETURN_THROWS();
    }
    if (exception) {
        php_jobq_set_job_exception(job->job, exception);
    } else {
        php_jobq_set_job_error(job->job, NULL, ZSTR_VAL(reason), ZSTR_LEN(reason));
    }
    note_outcome(job, JOBQ_OUTCOME_FAILED_BY_HANDLER, jobq_attempt_fail(job->job, NULL, undo));
}

ZEND_METHOD(JobQueue_Job, delete)
{
    zend_object *error = NULL;
    ZEND_PARSE_PARAMETERS_START(0, 1)
        Z_PARAM_OPTIONAL
        Z_PARAM_OBJ_OF_CLASS_OR_NULL(error, zend_ce_throwable)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_no_outcome(ZEND_THIS);
    if (!job) {
        RETURN_THROWS();
    }
    set_outcome(job, JOBQ_OUTCOME_DONE, PHP_JOBQ_NO_DELAY, error);
}

ZEND_METHOD(JobQueue_Internal_JobInternals, markTimedOut)
{
    zval *object;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_no_outcome(object);
    if (job) {
        jobq_job_mark_timed_out(job->job);
    }
}

ZEND_METHOD(JobQueue_Internal_JobInternals, markNotAttempted)
{
    zval *object;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_no_outcome(object);
    if (job) {
        jobq_job_mark_not_attempted(job->job);
    }
}

ZEND_METHOD(JobQueue_Internal_JobInternals, expireIfDead)
{
    zval *object;
    zend_long days;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
        Z_PARAM_LONG(days)
    ZEND_PARSE_PARAMETERS_END();
    if (days < 1 || days > UINT8_MAX) {
        zend_argument_value_error(2, "must be 1 to %d", UINT8_MAX);
        RETURN_THROWS();
    }
    jobq_job_expire_if_dead(php_jobq_job_from(Z_OBJ_P(object))->job, (uint8_t)days);
}

ZEND_METHOD(JobQueue_Internal_JobInternals, storeDoneMark)
{
    zval *object;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_no_outcome(object);
    if (job) {
        php_jobq_check(jobq_attempt_store_done_mark(job->job));
    }
}

ZEND_METHOD(JobQueue_Internal_JobInternals, hasDoneMark)
{
    zval *object;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_no_outcome(object);
    if (!job) {
        RETURN_THROWS();
    }

    const int rc = jobq_attempt_has_done_mark(job->job);
    if (rc < 0) {
        php_jobq_throw_last();
        RETURN_THROWS();
    }
    RETURN_BOOL(rc);
}

/* ---- settling a RESERVED job ----------------------------------------------------------------- */

ZEND_METHOD(JobQueue_Job, done)
{
    zval *result = NULL;
    ZEND_PARSE_PARAMETERS_START(0, 1)
        Z_PARAM_OPTIONAL
        Z_PARAM_ZVAL(result)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_reserved(ZEND_THIS);
    if (job && (!result || php_jobq_result_set(job->job, result) == SUCCESS)) {
        set_outcome(job, JOBQ_OUTCOME_DONE, PHP_JOBQ_NO_DELAY, NULL);
    }
}

ZEND_METHOD(JobQueue_Job, retry)
{
    double delay = 0;
    bool delay_is_null = true;
    zend_object *error = NULL;
    int64_t ms = PHP_JOBQ_NO_DELAY;
    php_jobq_accept_interval(execute_data, 1);
    ZEND_PARSE_PARAMETERS_START(0, 2)
        Z_PARAM_OPTIONAL
        Z_PARAM_DOUBLE_OR_NULL(delay, delay_is_null)
        Z_PARAM_OBJ_OF_CLASS_OR_NULL(error, zend_ce_throwable)
    ZEND_PARSE_PARAMETERS_END();
    if (!delay_is_null && php_jobq_seconds_to_ms(delay, "delay", &ms) == FAILURE) {
        RETURN_THROWS();
    }

    php_jobq_job *job = require_reserved(ZEND_THIS);
    if (!job) {
        RETURN_THROWS();
    }
    set_outcome(job, JOBQ_OUTCOME_FAILED, ms, error);
}

void php_jobq_reserved_jobs_report_crash(void)
{
    char message[2048];
    const size_t n = php_jobq_last_error(message, sizeof(message));
    for (uint32_t i = 1; i < EG(objects_store).top; i++) {
        zend_object *object = EG(objects_store).object_buckets[i];
        if (IS_OBJ_VALID(object) && object->ce == php_jobq_ce_job &&
            php_jobq_job_from(object)->kind == PHP_JOBQ_RESERVED) {
            jobq_job_fatal(php_jobq_job_from(object)->job, message, n);
        }
    }
}

/* ---- callbacks of a handler ------------------------------------------------------------------ */

ZEND_METHOD(JobQueue_Job, defer)
{
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_FUNC(fci, fcc)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_handler(ZEND_THIS);
    if (job) {
        php_jobq_append(&job->defers, &fci.function_name);
    }
}

ZEND_METHOD(JobQueue_Internal_JobInternals, onInterrupt)
{
    zval *object;
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
        Z_PARAM_FUNC(fci, fcc)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_handler(object);
    if (job) {
        php_jobq_assign(&job->on_interrupt, &fci.function_name);
    }
}

/* ---- logging and masking --------------------------------------------------------------------- */

ZEND_METHOD(JobQueue_Job, log)
{
    zend_string *message;
    if (zend_parse_parameters(ZEND_NUM_ARGS(), "S", &message) == SUCCESS) {
        jobq_job_log(php_jobq_job_from(Z_OBJ_P(ZEND_THIS))->job, ZSTR_VAL(message),
                     ZSTR_LEN(message));
    }
}

ZEND_METHOD(JobQueue_Internal_JobInternals, mask)
{
    zval *object;
    zend_string *text;
    if (zend_parse_parameters(ZEND_NUM_ARGS(), "OS", &object, php_jobq_ce_job, &text) == FAILURE) {
        RETURN_THROWS();
    }
    const jobq_slice masked = jobq_job_mask(php_jobq_job_from(Z_OBJ_P(object))->job,
                                            (jobq_slice){ZSTR_VAL(text), ZSTR_LEN(text)});
    RETURN_STRINGL(masked.p, masked.n);
}

ZEND_METHOD(JobQueue_Internal_JobInternals, hideExceptionMessages)
{
    zval *object;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
    ZEND_PARSE_PARAMETERS_END();
    jobq_job_hide_messages(php_jobq_job_from(Z_OBJ_P(object))->job);
}

/* ---- lease, timeout and cancellation --------------------------------------------------------- */

ZEND_METHOD(JobQueue_Job, extend)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_job *job = require_not_ended(ZEND_THIS);
    if (job && jobq_job_extend(job->job) < 0) {
        php_jobq_throw_last();
    }
}

ZEND_METHOD(JobQueue_Job, keepAlive)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_job *job = require_not_ended(ZEND_THIS);
    if (job && jobq_job_keep_alive(job->job) < 0) {
        php_jobq_throw_last();
    }
}

ZEND_METHOD(JobQueue_Internal_JobInternals, resetTimeout)
{
    zval *object;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_OBJECT_OF_CLASS(object, php_jobq_ce_job)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_writable(object);
    if (job) {
        jobq_job_reset_timeout(job->job);
    }
}

ZEND_METHOD(JobQueue_Job, isCancelled)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_job *job = require_not_ended(ZEND_THIS);
    RETURN_BOOL(job && jobq_job_is_cancelled(job->job));
}

ZEND_METHOD(JobQueue_Job, isStopping)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_job *job = require_not_ended(ZEND_THIS);
    RETURN_BOOL(job && jobq_job_is_stopping(job->job));
}

ZEND_METHOD(JobQueue_Job, throwIfInterrupted)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_job *job = require_not_ended(ZEND_THIS);
    if (!job) {
        RETURN_THROWS();
    }

    /* A RESERVED job has no attempt. */
    php_jobq_attempt *attempt = JQG(attempt) && JQG(attempt)->job == job->job ? JQG(attempt) : NULL;
    const bool cancelled = jobq_job_is_cancelled(job->job);
    if (jobq_job_is_lost(job->job)) {
        php_jobq_throw_lease_lost();
        return;
    }
    if (attempt) {
        php_jobq_throw_if_interrupted(attempt);
    }
    /* An ordinary cancellation does not interrupt the handler, so the call above has not thrown for
     * it. */
    if (cancelled && !EG(exception)) {
        php_jobq_throw_interrupt(JOBQ_INTERRUPT_STOP, job->job);
    }
}

ZEND_METHOD(JobQueue_Job, remaining)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_job *job = require_not_ended(ZEND_THIS);
    int64_t ms = job ? jobq_job_get(job->job, JOBQ_JOB_REMAINING_MS) : -1;
    if (ms < 0) { /* the job has no timeout */
        RETURN_NULL();
    }
    RETURN_DOUBLE((double)ms / 1000.0);
}

/* ---- information and progress ---------------------------------------------------------------- */

ZEND_METHOD(JobQueue_Job, age)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_job *job = require_not_ended(ZEND_THIS);
    RETURN_DOUBLE(job ? (double)jobq_job_get(job->job, JOBQ_JOB_AGE_MS) / 1000.0 : 0);
}

ZEND_METHOD(JobQueue_Job, fingerprint)
{
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_job *job = require_not_ended(ZEND_THIS);
    if (job) {
        RETURN_STRING(jobq_job_fingerprint(job->job));
    }
}

ZEND_METHOD(JobQueue_Job, progress)
{
    double percent;
    zend_string *note = NULL;
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_DOUBLE(percent)
        Z_PARAM_OPTIONAL
        Z_PARAM_STR_OR_NULL(note)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_writable(ZEND_THIS);
    if (job && jobq_job_progress(job->job, percent, note ? ZSTR_VAL(note) : NULL,
                                 note ? ZSTR_LEN(note) : 0) < 0) {
        php_jobq_throw_last();
    }
}

ZEND_METHOD(JobQueue_Job, reportCost)
{
    zval *cost;
    bool group_only = false;
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_ZVAL(cost)
        Z_PARAM_OPTIONAL
        Z_PARAM_BOOL(group_only)
    ZEND_PARSE_PARAMETERS_END();
    const jobq_token value = php_jobq_token_of(cost);
    php_jobq_job *job = require_writable(ZEND_THIS);
    if (job) {
        php_jobq_check(jobq_job_report_cost_value(job->job, &value, group_only));
    }
}

/* ---- the application's own writes ------------------------------------------------------------ */

ZEND_METHOD(JobQueue_Job, executeFenced)
{
    zval *array;
    jobq_param value = {0};
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_ARRAY(array)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_writable(ZEND_THIS);
    zend_string *statement = job ? php_jobq_encode_string(array, "statement") : NULL;
    if (statement &&
        php_jobq_check(jobq_job_execute_encoded(job->job, JOBQ_FORMAT_MSGPACK, ZSTR_VAL(statement),
                                                ZSTR_LEN(statement), &value)) == SUCCESS) {
        php_jobq_param_make(return_value, &value);
    }
    zend_tmp_string_release(statement);
}

ZEND_METHOD(JobQueue_Job, doneStatement)
{
    zend_string *style = NULL;
    zval *result = NULL;
    int placeholders = JOBQ_PLACEHOLDER_QUESTION;
    const jobq_statement *statement = NULL;
    ZEND_PARSE_PARAMETERS_START(0, 2)
        Z_PARAM_OPTIONAL
        Z_PARAM_STR(style)
        Z_PARAM_ZVAL_OR_NULL(result)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_job *job = require_writable(ZEND_THIS);
    if (!job || (style && php_jobq_placeholders(style, &placeholders) == FAILURE)) {
        RETURN_THROWS();
    }
    if (result && php_jobq_result_set(job->job, result) == FAILURE) {
        RETURN_THROWS();
    }
    if (php_jobq_check(jobq_job_done_statement(job->job, placeholders, &statement)) == FAILURE) {
        RETURN_THROWS();
    }
    php_jobq_statement_make(return_value, statement);
}

/* ---- flows ----------------------------------------------------------------------------------- */

ZEND_METHOD(JobQueue_Job, resultOf)
{
    zval *key_value = NULL;
    zend_string *key = NULL;
    jobq_flow_result result;
    ZEND_PARSE_PARAMETERS_START(0, 1)
        Z_PARAM_OPTIONAL
        Z_PARAM_ZVAL_OR_NULL(key_value)
    ZEND_PARSE_PARAMETERS_END();

    php_jobq_job *job = require_writable(ZEND_THIS);
    if (!job || (key_value && php_jobq_member_key(key_value, "key", &key) == FAILURE)) {
        RETURN_THROWS();
    }
    if (php_jobq_check(jobq_job_result_of(job->job, key ? ZSTR_VAL(key) : NULL, &result)) ==
        SUCCESS) {
        php_jobq_check(php_jobq_decode(result.format, result.body, result.n,
                                       /* maps_as_objects */ false, return_value));
    }
    zend_tmp_string_release(key);
}

ZEND_METHOD(JobQueue_Job, addMembers)
{
    HashTable *items;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_ARRAY_HT(items)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = require_writable(ZEND_THIS);
    jobq_message **messages = job ? php_jobq_messages_new(items) : NULL;
    if (messages) {
        php_jobq_check(jobq_job_add_members(job->job, messages, zend_hash_num_elements(items)));
        php_jobq_messages_free(messages);
    }
}

/* ---- registration ---------------------------------------------------------------------------- */

void php_jobq_register_job(void)
{
    php_jobq_ce_job = register_class_JobQueue_Job();
    php_jobq_ce_job->create_object = create_job;
    php_jobq_handlers_init(&object_handlers, offsetof(php_jobq_job, std), free_job, get_gc);
}
