/* SPDX-License-Identifier: MIT
 *
 * The worker's main loop.
 */
#include "run.h"

static void convert_event_data(const jobq_event *event, zval *out)
{
    const jobq_event_field *field;
    array_init(out);
    for (size_t i = 0; (field = jobq_event_data(event, i)); i++) {
        char camel_name[64];
        zval value;
        if (field->text) {
            ZVAL_STRING(&value, field->text);
        } else if (field->number == (double)(zend_long)field->number) {
            ZVAL_LONG(&value, (zend_long)field->number);
        } else {
            ZVAL_DOUBLE(&value, field->number);
        }
        zend_hash_str_update(Z_ARRVAL_P(out), camel_name,
                             php_jobq_camel(field->key, camel_name, sizeof(camel_name)), &value);
    }
}

static void retire_if_exited(php_jobq_worker *worker, php_jobq_call_status call_status)
{
    if (call_status == PHP_JOBQ_EXITED) {
        jobq_worker_retire(worker->worker, ZEND_STRL("a listener called exit()"));
    }
}

static void fire_library_event(php_jobq_worker *worker, jobq_event *event)
{
    zval data, object, payload;
    size_t queue_n = 0;
    const char *queue = jobq_event_queue(event, &queue_n);
    jobq_job *job = jobq_event_job(event);
    convert_event_data(event, &data);
    ZVAL_NULL(&object);
    if (job) { /* a payload that cannot be decoded is null */
        php_jobq_decode_payload(job, /* maps_as_objects */ false, &payload);
        php_jobq_job_make(&object, job, PHP_JOBQ_EVENT, &payload);
    }
    retire_if_exited(worker,
                     php_jobq_fire(worker, jobq_event_name(event), &object, queue, queue_n, &data));
    if (job) {
        php_jobq_job_detach(php_jobq_job_from(Z_OBJ(object)));
    }
    zval_ptr_dtor(&object);
}

/* A signal handler may run meanwhile, so its exception or exit() is caught. */
static void save_or_restore_signals(php_jobq_worker *worker, void (*body)(void *),
                                    php_jobq_signals *saved)
{
    retire_if_exited(worker, php_jobq_worker_call(worker, body, saved));
    php_jobq_catch_and_log("a signal handler");
}

/* Runs what jobq_worker_next() has returned. Returns true if a handler or failure hook called
 * exit(). */
static bool run_work(php_jobq_worker *worker, int kind, jobq_job *job, jobq_event *event)
{
    if (kind == JOBQ_STEP_EVENT) {
        fire_library_event(worker, event);
        return false;
    }
    php_jobq_opcache_allow_new_files();
    const php_jobq_call_status call_status = kind == JOBQ_STEP_JOB
                                                 ? php_jobq_attempt_run(worker, job)
                                                 : php_jobq_failure_hook_run(worker, job);
    php_jobq_reload_report();
    return call_status == PHP_JOBQ_EXITED;
}

/* Runs jobs, failure hooks and events until the worker stops. */
php_jobq_loop_result php_jobq_loop(php_jobq_worker *worker)
{
    php_jobq_signals signals = {.worker = worker->worker};
    php_jobq_loop_result result = {0};
    php_jobq_process_save_cwd();
    save_or_restore_signals(worker, php_jobq_signals_save, &signals);
    while (!result.exited) {
        jobq_job *job = NULL;
        jobq_event *event = NULL;
        const int kind = jobq_worker_next(worker->worker, &job, &event);
        php_jobq_end_if_output_was_fatal(worker);
        if (kind != JOBQ_STEP_JOB && kind != JOBQ_STEP_HOOK && kind != JOBQ_STEP_EVENT) {
            result.failed = kind < 0;
            break;
        }
        result.jobs += kind == JOBQ_STEP_JOB;
        const bool called_exit = run_work(worker, kind, job, event);
        result.exited = called_exit && !worker->child; /* a child is retired instead */
        save_or_restore_signals(worker, php_jobq_signals_restore, &signals);
    }
    php_jobq_signals_free(&signals);
    return result;
}
