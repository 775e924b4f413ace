/* SPDX-License-Identifier: MIT
 *
 * Runs one attempt of a job:
 *
 *     decode -> find handler -> job.processing -> build handler -> middleware, handler
 *            -> outcome event -> cleanups -> destructors -> settle
 *
 * Each step that can run user code is a protected call, which catches exit() and fatal errors
 * (callback.c). php_jobq_attempt_apply_status() turns the result of such a call into the job's
 * outcome. Cleanups are the callbacks of Job::defer(). To settle the job is to report its outcome
 * to the store. Open transactions are rolled back after the handler and after each later step.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/array.h>
#include <main/php_output.h>

/* ---- outcome --------------------------------------------------------------------------------- */

static void set_outcome(php_jobq_attempt *a, jobq_outcome outcome, int64_t delay_ms)
{
    a->outcome = outcome;
    a->delay_ms = delay_ms;
}

static bool is_instance(void *thrown, const char *name)
{
    zend_string *key = zend_string_init(name, strlen(name), 0);
    zend_class_entry *ce = zend_lookup_class_ex(key, NULL, ZEND_FETCH_CLASS_NO_AUTOLOAD);
    zend_string_release(key);
    return ce && instanceof_function(thrown, ce);
}

bool php_jobq_is_not_retryable(const php_jobq_attempt *a, zend_class_entry *thrown)
{
    return instanceof_function(thrown, php_jobq_ce_not_retryable) ||
           (a && !jobq_worker_may_retry(a->worker->worker, a->job, is_instance, thrown,
                                        instanceof_function(thrown, php_jobq_ce_retry_after)));
}

/* Also searches the previous exceptions, because a library may have wrapped the original. */
static bool is_caused_by(zend_object *exception, const zend_class_entry *ce)
{
    for (int i = 0; exception && i < 16 /* chain limit */; i++) {
        if (exception->ce == ce) {
            return true;
        }
        exception = php_jobq_exception_previous(exception);
    }
    return false;
}

static int64_t retry_after(zend_object *exception)
{
    zval rv;
    zval *seconds =
        zend_read_property(php_jobq_ce_retry_after, exception, ZEND_STRL("seconds"), true, &rv);
    double value = zval_get_double(seconds);
    return value >= 0 && value < 1e12 ? (int64_t)(value * 1000.0 + 0.5) : PHP_JOBQ_NO_DELAY;
}

static void classify_exception(php_jobq_attempt *a, zend_object *exception)
{
    if (a->mismatch) {
        set_outcome(a, JOBQ_OUTCOME_UNDECODABLE, PHP_JOBQ_NO_DELAY);
    } else if (a->interrupt == JOBQ_INTERRUPT_TIMEOUT &&
               is_caused_by(exception, php_jobq_ce_job_timeout)) {
        set_outcome(a, JOBQ_OUTCOME_TIMED_OUT, PHP_JOBQ_NO_DELAY);
    } else if (a->interrupt == JOBQ_INTERRUPT_STOP && exception->ce == php_jobq_ce_job_stop) {
        set_outcome(a, JOBQ_OUTCOME_STOPPED, PHP_JOBQ_NO_DELAY);
    } else if (php_jobq_is_not_retryable(a, exception->ce)) {
        set_outcome(a, JOBQ_OUTCOME_NOT_RETRYABLE, PHP_JOBQ_NO_DELAY);
    } else if (instanceof_function(exception->ce, php_jobq_ce_retry_after)) {
        set_outcome(a, JOBQ_OUTCOME_FAILED, retry_after(exception));
    } else {
        set_outcome(a, JOBQ_OUTCOME_FAILED, PHP_JOBQ_NO_DELAY);
    }
}

static php_jobq_job *job_of(php_jobq_attempt *a)
{
    return Z_TYPE(a->object) == IS_OBJECT ? php_jobq_job_from(Z_OBJ(a->object)) : NULL;
}

/* Applies release(), fail() or delete(), which override a later return or exception. */
static bool apply_explicit_outcome(php_jobq_attempt *a)
{
    php_jobq_job *job = job_of(a);
    if (!job || !job->decided) {
        return false;
    }
    set_outcome(a, job->decision, job->delay_ms);
    a->decided = true;
    return true;
}

static void handle_exception(php_jobq_attempt *a)
{
    if (jobq_job_is_suspended(a->job)) {
        php_jobq_report_exception("a handler whose job was already suspended");
        return;
    }
    ZVAL_OBJ_COPY(&a->exception, EG(exception));
    if (apply_explicit_outcome(a)) {
        php_jobq_report_exception("a handler that had already set the job's outcome");
        return;
    }
    php_jobq_record_exception(a->job, EG(exception));
    if (instanceof_function(EG(exception)->ce, php_jobq_ce_step_exception)) {
        php_jobq_give_up(a->job, JOBQ_OUTCOME_NOT_RETRYABLE);
    }
    classify_exception(a, EG(exception));
    zend_clear_exception();
}

/* The process must not run another job after user code has called exit(). Retiring it asks the
 * worker to replace the process. */
static void retire_after_exit(php_jobq_attempt *a, const char *reason)
{
    a->exited = true;
    a->worker->exit_status = EG(exit_status);
    jobq_worker_retire(a->worker->worker, reason, strlen(reason));
}

static void handle_exit(php_jobq_attempt *a)
{
    char message[64];
    int n = snprintf(message, sizeof(message), "the handler called exit(%d)", EG(exit_status));
    retire_after_exit(a, message);
    if (!apply_explicit_outcome(a)) {
        php_jobq_record_error(a->job, NULL, message, (size_t)n);
        set_outcome(a, JOBQ_OUTCOME_EXITED, PHP_JOBQ_NO_DELAY);
    }
}

bool php_jobq_attempt_apply_status(php_jobq_attempt *a, php_jobq_call_status call_status)
{
    if (call_status == PHP_JOBQ_THREW) {
        handle_exception(a);
    } else if (call_status == PHP_JOBQ_EXITED) {
        handle_exit(a);
    }
    return call_status == PHP_JOBQ_RETURNED;
}

void php_jobq_attempt_resolve(php_jobq_attempt *a)
{
    if (jobq_job_is_suspended(a->job)) {
        set_outcome(a, JOBQ_OUTCOME_SUSPENDED, PHP_JOBQ_NO_DELAY);
    } else if (a->interrupt != JOBQ_INTERRUPT_NONE && !a->decided) {
        a->outcome = jobq_job_resolve_outcome(a->job, a->outcome);
    }
}

bool php_jobq_attempt_call(php_jobq_attempt *a, void (*body)(void *argument), void *argument)
{
    return php_jobq_attempt_apply_status(a, php_jobq_worker_call(a->worker, body, argument));
}

/* Rolls back the transactions that the last step has left open. After an explicit one, a job that
 * would be done fails permanently, because a retry would repeat the work that it has committed. */
static void end_transactions(php_jobq_attempt *a)
{
    zval exception;
    zend_string *connection = php_jobq_transactions_roll_back(a->worker, /* after_job */ true);
    const bool is_hook = connection && jobq_worker_dead_job(a->worker->worker);
    if (!connection || is_hook || a->outcome != JOBQ_OUTCOME_DONE) {
        php_jobq_transactions_report(connection, is_hook ? "failure hook" : "job",
                                     jobq_job_id(a->job));
        return;
    }
    object_init_ex(&exception, php_jobq_ce_uncommitted);
    php_jobq_uncommitted_init(Z_OBJ(exception), connection);
    zend_string_release(connection);
    php_jobq_record_exception(a->job, Z_OBJ(exception));
    set_outcome(a, JOBQ_OUTCOME_NOT_RETRYABLE, PHP_JOBQ_NO_DELAY);
    a->decided = false;
    if (Z_ISUNDEF(a->exception)) {
        ZVAL_COPY(&a->exception, &exception);
    }
    zval_ptr_dtor(&exception);
}

/* ---- steps ----------------------------------------------------------------------------------- */

static void call_decoder(void *argument)
{
    php_jobq_attempt *a = argument;
    const bool as_objects = jobq_worker_maps_as_objects(a->worker->worker, a->job);
    a->decode_rc = php_jobq_decode_payload(a->job, as_objects, &a->payload);
}

/* Decoding is protected because a large payload can exhaust the memory, which counts as a crash. */
static bool decode(php_jobq_attempt *a)
{
    if (!php_jobq_attempt_call(a, call_decoder, a)) {
        return false;
    }
    if (a->decode_rc >= 0) {
        return true;
    }
    php_jobq_record_payload_error(a->job);
    set_outcome(a, a->decode_rc == JOBQ_ENOMEM ? JOBQ_OUTCOME_FAILED : JOBQ_OUTCOME_UNDECODABLE,
                PHP_JOBQ_NO_DELAY);
    return false;
}

bool php_jobq_attempt_find_handler(php_jobq_attempt *a)
{
    if (!php_jobq_attempt_call(a, php_jobq_handler_find, a) || !a->has_handler) {
        return false;
    }
    if (!php_jobq_connections_ping(a->worker)) {
        set_outcome(a, JOBQ_OUTCOME_UNSTARTED, PHP_JOBQ_NO_DELAY);
        return false;
    }
    return true;
}

static php_jobq_call_status fire(php_jobq_attempt *a, const char *name, zval *data)
{
    size_t n;
    const char *queue = jobq_job_queue(a->job, &n);
    return php_jobq_fire(a->worker, name, &a->object, queue, n, data);
}

static void call_handler(void *argument)
{
    php_jobq_attempt *a = argument;
    if (php_jobq_handler_build(a) == SUCCESS) {
        job_of(a)->boundaries++;
        php_jobq_handler_run(a);
        php_jobq_job_leave_boundary(job_of(a));
    }
    if (!EG(exception) && !job_of(a)->decided && a->interrupt == JOBQ_INTERRUPT_NONE) {
        php_jobq_check_undos(a->job);
    }
}

static void run_handler(php_jobq_attempt *a)
{
    php_jobq_job_make(&a->object, a->job, PHP_JOBQ_HANDLER, &a->payload);
    Z_TRY_ADDREF(a->payload); /* one for the object, one for the call */
    if (php_jobq_attempt_apply_status(a, fire(a, "job.processing", NULL)) &&
        a->interrupt == JOBQ_INTERRUPT_NONE && php_jobq_attempt_call(a, call_handler, a)) {
        apply_explicit_outcome(a);
    }
}

/* Makes the outcome final. A later release(), fail() or delete() from a listener, cleanup or
 * destructor then throws instead of being silently ignored. */
static void finalize_outcome(php_jobq_attempt *a)
{
    php_jobq_job *job = job_of(a);
    if (job) {
        job->decided = true;
        job->decision = a->outcome;
    }
}

static void fire_outcome_event(php_jobq_attempt *a)
{
    zval data;
    const char *name = a->outcome == JOBQ_OUTCOME_RELEASED    ? "job.released"
                       : a->outcome == JOBQ_OUTCOME_DONE      ? "job.processed"
                       : a->outcome == JOBQ_OUTCOME_SUSPENDED ? "job.suspended"
                                                              : NULL;
    if (Z_TYPE(a->exception) == IS_OBJECT && !a->decided && a->outcome != JOBQ_OUTCOME_SUSPENDED) {
        name = "job.exception";
    }
    if (!name || !php_jobq_listeners(&a->worker->listeners, name)) {
        return;
    }
    array_init(&data);
    if (Z_TYPE(a->exception) == IS_OBJECT) {
        Z_ADDREF(a->exception);
        add_assoc_zval(&data, "exception", &a->exception);
        add_assoc_string(&data, "outcome", jobq_outcome_display_name(a->outcome));
    }
    if (a->outcome == JOBQ_OUTCOME_RELEASED) {
        add_assoc_double(&data, "delay", (double)MAX(a->delay_ms, 0) / 1000.0);
    }
    if (fire(a, name, &data) == PHP_JOBQ_EXITED) {
        retire_after_exit(a, "a listener called exit()");
    }
}

/* ---- cleanups, freeing ----------------------------------------------------------------------- */

static void call_cleanup(void *argument)
{
    php_jobq_call(argument, 0, NULL, NULL);
}

/* A failed cleanup fails the job, unless the job already has a more severe outcome. */
static void handle_cleanup_failure(php_jobq_attempt *a, php_jobq_call_status call_status)
{
    const int status = EG(exit_status);
    if (call_status == PHP_JOBQ_THREW) {
        php_jobq_record_exception(a->job, EG(exception));
        php_jobq_report_exception("a deferred cleanup");
    } else {
        char message[64];
        int n = snprintf(message, sizeof(message), "a deferred cleanup called exit(%d)", status);
        php_jobq_record_error(a->job, NULL, message, (size_t)n);
    }
    a->exited |= call_status == PHP_JOBQ_EXITED;
    a->worker->exit_status = status;
    jobq_worker_retire(a->worker->worker, ZEND_STRL("a deferred cleanup failed"));
    if (a->outcome == JOBQ_OUTCOME_DONE || a->outcome == JOBQ_OUTCOME_RELEASED ||
        a->outcome == JOBQ_OUTCOME_FAILED) {
        set_outcome(a, JOBQ_OUTCOME_CLEANUP_FAILED, PHP_JOBQ_NO_DELAY);
    }
}

/* Cleanups run in reverse order, and a cleanup may defer another one. */
static void run_cleanups(php_jobq_attempt *a)
{
    php_jobq_job *job = job_of(a);
    while (job && Z_TYPE(job->defers) == IS_ARRAY &&
           zend_hash_num_elements(Z_ARRVAL(job->defers)) > 0) {
        HashTable *list = Z_ARRVAL(job->defers);
        zend_ulong last = list->nNextFreeElement - 1;
        zval cleanup, *found = zend_hash_index_find(list, last);
        ZVAL_COPY(&cleanup, found);
        zend_hash_index_del(list, last);
        list->nNextFreeElement = (zend_long)last;
        php_jobq_call_status call_status = php_jobq_worker_call(a->worker, call_cleanup, &cleanup);
        if (call_status != PHP_JOBQ_RETURNED) {
            handle_cleanup_failure(a, call_status);
        }
        zval_ptr_dtor(&cleanup);
        end_transactions(a);
    }
}

/* Destructors and output callbacks are user code, too. */
static void destroy_values(void *argument)
{
    php_jobq_attempt *a = argument;
    while (php_output_get_level() > a->output_level && php_output_end() == SUCCESS) {
    }
    zval *values[] = {&a->handler, &a->spec, &a->payload, &a->exception};
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(values); i++) {
        php_jobq_assign(values[i], &(zval){0});
    }
}

static void free_values(php_jobq_attempt *a)
{
    if (php_jobq_worker_call(a->worker, destroy_values, a) == PHP_JOBQ_EXITED) {
        retire_after_exit(a, "a destructor called exit()");
    }
    php_jobq_report_exception("a destructor");
}

static void settle(php_jobq_attempt *a)
{
    php_jobq_job *job = job_of(a);
    a->settled = true;
    if (jobq_job_settle(a->job, a->outcome, a->delay_ms) < 0) {
        php_jobq_report("jobqueue: job %s could not be settled as %s: %s", jobq_job_id(a->job),
                        jobq_outcome_name(a->outcome), jobq_error_message(jobq_error_last()));
    }
    if (job) {
        php_jobq_job_detach(job);
    }
    zval_ptr_dtor(&a->object);
}

/* PHP's timer keeps running after a handler's set_time_limit() and would end a later job. */
static void restore_time_limit(zend_long seconds)
{
    if (EG(timeout_seconds) == seconds) {
        return;
    }
    zend_string *name = ZSTR_INIT_LITERAL("max_execution_time", false);
    zend_string *value = zend_long_to_str(seconds);
    zend_alter_ini_entry(name, value, PHP_INI_USER, PHP_INI_STAGE_RUNTIME);
    zend_string_release(value);
    zend_string_release(name);
}

/* ---- entry points ---------------------------------------------------------------------------- */

void php_jobq_attempt_begin(php_jobq_attempt *a, php_jobq_worker *worker, jobq_job *job)
{
    *a = (php_jobq_attempt){.worker = worker, .job = job, .outer = JQG(attempt)};
    a->output_level = php_output_get_level();
    a->time_limit = EG(timeout_seconds);
    set_outcome(a, JOBQ_OUTCOME_DONE, PHP_JOBQ_NO_DELAY);
    JQG(attempt) = a;
}

php_jobq_call_status php_jobq_attempt_finish(php_jobq_attempt *a)
{
    free_values(a);
    end_transactions(a);
    zval_ptr_dtor(&a->exception); /* only end_transactions() can have set it again */
    ZVAL_UNDEF(&a->exception);
    restore_time_limit(a->time_limit);
    php_jobq_process_restore_cwd(a->job);
    php_jobq_output_reopen();
    JQG(attempt) = a->outer;
    settle(a);
    php_jobq_process_reopen_stdio();
    fflush(stdout);
    return a->exited ? PHP_JOBQ_EXITED : PHP_JOBQ_RETURNED;
}

php_jobq_call_status php_jobq_attempt_run(php_jobq_worker *worker, jobq_job *job)
{
    php_jobq_attempt a;
    php_jobq_attempt_begin(&a, worker, job);
    if (decode(&a) && php_jobq_attempt_find_handler(&a)) {
        run_handler(&a);
        php_jobq_attempt_resolve(&a);
        end_transactions(&a);
        finalize_outcome(&a);
        fire_outcome_event(&a);
        run_cleanups(&a);
    }
    return php_jobq_attempt_finish(&a);
}

/* Runs the callback of JobInternals::onInterrupt(). The callback may kill the process, so the
 * outcome is recorded first. Otherwise the worker would count the attempt as a crash. */
static void call_on_interrupt(php_jobq_attempt *a, bool timed_out)
{
    php_jobq_job *job = job_of(a);
    zval callback, arguments[2];
    if (!job || Z_ISUNDEF(job->on_interrupt)) {
        return;
    }
    if (!job->decided) {
        jobq_job_record_outcome(a->job, timed_out ? JOBQ_OUTCOME_TIMED_OUT : JOBQ_OUTCOME_STOPPED,
                                PHP_JOBQ_NO_DELAY);
    }
    const jobq_trace *trace = jobq_worker_record_trace(a->worker->worker);
    ZVAL_COPY_VALUE(&callback, &job->on_interrupt);
    ZVAL_UNDEF(&job->on_interrupt);
    ZVAL_BOOL(&arguments[0], timed_out);
    array_init(&arguments[1]);
    add_assoc_string(&arguments[1], "location", trace->location);
    add_assoc_string(&arguments[1], "trace", trace->text);
    php_jobq_call(&callback, 2, arguments, NULL);
    zval_ptr_dtor(&arguments[1]);
    zval_ptr_dtor(&callback);
}

void php_jobq_attempt_interrupt(php_jobq_attempt *a)
{
    int kind = a->settled ? JOBQ_INTERRUPT_NONE : jobq_job_interrupted(a->job);
    if (kind != JOBQ_INTERRUPT_NONE) {
        a->interrupt = kind;
        call_on_interrupt(a, kind == JOBQ_INTERRUPT_TIMEOUT);
        if (!EG(exception)) {
            php_jobq_throw_interrupt(kind, a->job);
        }
    }
}
