/* SPDX-License-Identifier: MIT
 *
 * Job::sleep(), waitFor() and waitForAny(), and Queue::signal().
 */
#include "php_jobqueue.h"

#include "steps/steps.h"

/* Treats a negative duration as 0. A handler that passes `$deadline - time()` computes it again
 * in every run, also after the deadline. */
static zend_result read_duration(double seconds, const char *name, int64_t *ms_out)
{
    return php_jobq_seconds_to_ms(seconds < 0 ? 0 : seconds, name, ms_out);
}

zend_result php_jobq_step_read_timeout(zval *seconds, const char *name, int64_t *ms_out)
{
    *ms_out = -1;
    return seconds ? read_duration(zval_get_double(seconds), name, ms_out) : SUCCESS;
}

ZEND_METHOD(JobQueue_Job, sleep)
{
    char *name;
    size_t n;
    double seconds;
    int64_t ms;
    jobq_step step;
    php_jobq_accept_interval(execute_data, /* argument */ 2);
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_PATH(name, n)
        Z_PARAM_DOUBLE(seconds)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_job *job = php_jobq_step_require_can_begin(ZEND_THIS, name);
    if (job && read_duration(seconds, "seconds", &ms) == SUCCESS) {
        const int rc = jobq_job_sleep(job->job, name, ms, &step);
        php_jobq_continue_or_end_run(job, name, rc, &step);
    }
}

/* Waits for any of the named signals. Sets `value` and returns the name of the one that arrived.
 * Returns NULL after throwing, which is also how the run ends. */
static const char *wait_for(zval *self, const char *const *names, size_t count, zval *timeout,
                            zval *value)
{
    int64_t ms;
    size_t index;
    jobq_step step;
    const char *name = count ? names[0] : ""; /* stands for the wait in errors */
    php_jobq_job *job = php_jobq_step_require_can_begin(self, name);
    if (!job || php_jobq_step_read_timeout(timeout, "timeout", &ms) == FAILURE) {
        return NULL;
    }

    const int rc = jobq_job_wait_for_any(job->job, names, count, ms, &step, &index);
    if (php_jobq_continue_or_end_run(job, name, rc, &step) == FAILURE) {
        return NULL;
    }
    if (step.state == JOBQ_STEP_TIMED_OUT) {
        php_jobq_throw_coded(php_jobq_ce_signal_timed_out, "signal_timed_out",
                             "the signal \"%s\"%s did not arrive in time", name,
                             count > 1 ? " and its alternatives" : "");
        return NULL;
    }
    return php_jobq_step_decode_untyped(job, step.value, value) == SUCCESS ? names[index] : NULL;
}

ZEND_METHOD(JobQueue_Job, waitFor)
{
    zend_string *name;
    zval *timeout = NULL;
    php_jobq_accept_interval(execute_data, /* argument */ 2);
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_PATH_STR(name)
        Z_PARAM_OPTIONAL
        Z_PARAM_NUMBER_OR_NULL(timeout)
    ZEND_PARSE_PARAMETERS_END();
    wait_for(ZEND_THIS, (const char *[]){ZSTR_VAL(name)}, 1, timeout, return_value);
}

ZEND_METHOD(JobQueue_Job, waitForAny)
{
    HashTable *list;
    zval *timeout = NULL, value;
    php_jobq_names names;
    php_jobq_accept_interval(execute_data, /* argument */ 2);
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_ARRAY_HT(list)
        Z_PARAM_OPTIONAL
        Z_PARAM_NUMBER_OR_NULL(timeout)
    ZEND_PARSE_PARAMETERS_END();

    if (php_jobq_strings_read(&names, list, "names") == FAILURE) {
        RETURN_THROWS();
    }
    const char *name = wait_for(ZEND_THIS, names.names, names.count, timeout, &value);
    if (name) {
        array_init(return_value);
        add_next_index_string(return_value, name);
        add_next_index_zval(return_value, &value);
    }
    php_jobq_names_free(&names);
}

ZEND_METHOD(JobQueue_Queue, signal)
{
    char *id, *name, *idempotency_key = NULL;
    size_t id_n, name_n, key_n;
    zval *value = &EG(uninitialized_zval);
    ZEND_PARSE_PARAMETERS_START(2, 4)
        Z_PARAM_PATH(id, id_n)
        Z_PARAM_PATH(name, name_n)
        Z_PARAM_OPTIONAL
        Z_PARAM_ZVAL(value)
        Z_PARAM_PATH_OR_NULL(idempotency_key, key_n)
    ZEND_PARSE_PARAMETERS_END();

    if (UNEXPECTED(php_jobq_is_view_in_test(ZEND_THIS))) {
        php_jobq_view_push_in_test(INTERNAL_FUNCTION_PARAM_PASSTHRU);
        return;
    }
    php_jobq_queue *queue = php_jobq_queue_get_for_push(ZEND_THIS);
    zend_string *encoded = queue ? php_jobq_encode_string(value, "payload") : NULL;
    if (encoded) {
        const int rc = jobq_queue_signal(queue->queue, id, name, php_jobq_step_value(encoded),
                                         idempotency_key);
        RETVAL_BOOL(php_jobq_check(rc) == SUCCESS && rc != JOBQ_SIGNAL_JOB_ENDED);
        zend_string_release(encoded);
    }
    if (EG(exception) && EG(exception)->ce == php_jobq_ce_not_found) {
        zval ids;
        array_init(&ids);
        add_next_index_string(&ids, id);
        zend_update_property(php_jobq_ce_not_found, EG(exception), ZEND_STRL("ids"), &ids);
        zval_ptr_dtor(&ids);
    }
}
