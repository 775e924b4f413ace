/* SPDX-License-Identifier: MIT
 *
 * Queue::workers(), which lists the live workers, and Queue::doctor(), which runs the health
 * checks.
 */
#include "php_jobqueue.h"

ZEND_METHOD(JobQueue_Queue, workers)
{
    jobq_workers *workers = NULL;
    ZEND_PARSE_PARAMETERS_NONE();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || php_jobq_check(jobq_queue_workers(queue->queue, &workers)) == FAILURE) {
        RETURN_THROWS();
    }
    array_init(return_value);
    for (size_t i = 0; i < jobq_workers_count(workers); i++) {
        php_jobq_record record;
        jobq_workers_fields(workers, i, php_jobq_record_begin(&record));
        add_next_index_zval(return_value, &record.array);
    }
    jobq_workers_free(workers);
}

typedef struct {
    zval *list;
    bool bailed_out; /* a fatal error occurred, such as running out of memory */
} findings;

/* A fatal error is deferred until the library returns, because longjmp must not cross it. */
static void add_finding(void *user_data, const jobq_finding *finding)
{
    findings *f = user_data;
    if (f->bailed_out) {
        return;
    }
    zend_try
    {
        php_jobq_record record;
        jobq_finding_fields(finding, php_jobq_record_begin(&record));
        add_next_index_zval(f->list, &record.array);
    }
    zend_catch
    {
        f->bailed_out = true;
    }
    zend_end_try();
}

/* An unusable store is reported as a finding. An audit that cannot finish throws. */
ZEND_METHOD(JobQueue_Queue, doctor)
{
    findings f = {.list = return_value};
    bool audit = false;
    ZEND_PARSE_PARAMETERS_START(0, 1)
        Z_PARAM_OPTIONAL
        PHP_JOBQ_PARAM_FLAG(audit)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    array_init(return_value);
    int64_t problems = jobq_queue_doctor(queue->queue, add_finding, &f);
    audit = audit && problems >= 0 && !f.bailed_out;
    if (audit) {
        problems = jobq_queue_audit(queue->queue, add_finding, NULL, &f);
    }
    if (f.bailed_out) {
        zend_bailout();
    }
    if (problems < 0 && (audit || zend_hash_num_elements(Z_ARRVAL_P(return_value)) == 0)) {
        php_jobq_throw_last();
        RETURN_THROWS();
    }
}
