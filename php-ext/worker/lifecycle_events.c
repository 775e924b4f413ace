/* SPDX-License-Identifier: MIT
 *
 * Fires the events at the start and end of a worker, and of each process that runs jobs.
 */
#include "run.h"

/* Fires an event that has no job. Returns true if a listener called exit(). */
static bool fire_and_catch_exit(php_jobq_worker *worker, const char *name, zval *data)
{
    return php_jobq_fire(worker, name, NULL, NULL, 0, data) == PHP_JOBQ_EXITED;
}

/* Returns true if a listener called exit(). */
bool php_jobq_fire_worker_starting(php_jobq_worker *worker)
{
    /* A spawned child (preload=false) runs the script again and also gets here, but its parent has
     * fired the event. */
    return !jobq_worker_is_spawned() && fire_and_catch_exit(worker, "worker.starting", NULL);
}

/* Fires child.started until its listeners succeed. If one throws, for example because a database is
 * down, jobq_worker_next() waits for a backoff. It then returns JOBQ_STEP_EVENT to ask for another
 * try, unless the worker is stopping. Returns true if a listener called exit(). */
bool php_jobq_fire_child_started(php_jobq_worker *worker)
{
    php_jobq_call_status call_status;
    jobq_job *job;
    jobq_event *event;
    do {
        call_status = php_jobq_fire(worker, "child.started", NULL, NULL, 0, NULL);
        php_jobq_reload_report();
    } while (call_status == PHP_JOBQ_THREW &&
             jobq_worker_next(worker->worker, &job, &event) == JOBQ_STEP_EVENT);
    return call_status == PHP_JOBQ_EXITED;
}

/* An interrupted job may have left objects half updated. */
void php_jobq_fire_child_stopping(php_jobq_worker *worker)
{
    if (!jobq_worker_is_interrupted(worker->worker)) {
        fire_and_catch_exit(worker, "child.stopping", NULL);
    }
}

void php_jobq_fire_worker_stopping(php_jobq_worker *worker, int code)
{
    zval data;
    const char *reason = jobq_worker_stop_reason(worker->worker);
    array_init_size(&data, 3);
    add_assoc_string(&data, "reason", reason ? reason : "");
    add_assoc_long(&data, "code", code);
    add_assoc_long(&data, "jobs", (zend_long)jobq_worker_jobs_run(worker->worker));
    fire_and_catch_exit(worker, "worker.stopping", &data);
}
