/* SPDX-License-Identifier: MIT
 *
 * The struct behind the class JobQueue\Worker, and the functions that run a worker.
 */
#ifndef PHP_JOBQ_INTERNAL_WORKER_H
#define PHP_JOBQ_INTERNAL_WORKER_H

#include "internal/base.h"

typedef struct {
    zval callable;               /* a callable, or the name of a class or container service */
    zval failed;                 /* the failure hook, or undefined */
    zend_class_entry *job_class; /* the #[AsJob] class that handles its own jobs, or NULL */
} php_jobq_handler;

typedef struct {
    jobq_worker *worker;
    zval queue; /* the Queue object: outlives the worker */

    /* What the application has registered. */
    php_jobq_handler *handlers; /* same indexes as in the library */
    uint32_t handler_count;
    zval resolver;
    zval middleware, listeners;
    zval pools; /* the options of each pool of processes, or undefined */

    /* Where the worker's log goes. */
    zval output;          /* the constructor's `output` option, if it is a stream or callable */
    zval output_callable; /* the output callable of the current run */
    bool output_muted;    /* output_callable must no longer be called */
    bool output_fatal;    /* output_callable had a fatal error, so the process must end */

    /* The state of this process. */
    int exit_status; /* status that user code passed to exit() in inline mode */
    bool child;
    uint32_t started_listeners; /* how many listeners of child.started have succeeded */
    bool runs_jobs;             /* this process is a child, or is in an inline run */
    struct php_jobq_connection *connections; /* from addConnection() */
    zend_object std;
} php_jobq_worker;

#define php_jobq_worker_from(object) PHP_JOBQ_FROM(php_jobq_worker, object)

/* Returns the C struct of a Worker. Throws and returns NULL if its constructor was not called, or
 * if a test has replaced its Queue. */
php_jobq_worker *php_jobq_worker_get(zval *object);

/* ---- running --------------------------------------------------------------------------------- */

/* Runs the worker, or its pools if it has any and no queues are given. Returns the exit code, or -1
 * with an exception pending; never returns in a child. If `output` is undefined, the constructor's
 * output is used. */
int php_jobq_run(php_jobq_worker *worker, const char *const *queues, size_t count,
                 const jobq_conf *overrides, zval *output);
/* Like php_jobq_run(), but ignores worker->pools. */
int php_jobq_run_worker(php_jobq_worker *worker, const char *const *queues, size_t count,
                        const jobq_conf *overrides, zval *output);
/* Throws and returns false if no worker may start here. */
bool php_jobq_check_can_run(void);
/* Validates the pools. The caller destroys *checked, even after a failure. */
zend_result php_jobq_pools_read(HashTable *pools, zval *checked);
/* Returns 1 if a job ran, 0 if there was none, or -1 with an exception pending. */
int php_jobq_run_next(php_jobq_worker *worker, const char *const *queues, size_t count);

/* ---- the worker's log (worker/output.c) ------------------------------------------------------ */

/* Copies the `output` option to `out` if it is a stream or callable; otherwise `out` is
 * undefined. */
zend_result php_jobq_output_read(HashTable *options, zval *out);
/* Install the output before a run, and remove it afterwards. */
zend_result php_jobq_output_apply(php_jobq_worker *worker, zval *output);
void php_jobq_output_release(php_jobq_worker *worker);
/* Enables PHP's output again, which PHP disables after a broken pipe or a full disk. */
void php_jobq_output_reopen(void);

#endif
