/* SPDX-License-Identifier: MIT
 *
 * The parts from which run.c builds Worker::run(). Jobs run either in child processes, or in the
 * calling process, which is then called an inline worker.
 */
#ifndef PHP_JOBQ_WORKER_RUN_H
#define PHP_JOBQ_WORKER_RUN_H

#include "php_jobqueue.h"

typedef struct {
    int64_t jobs; /* how many have run */
    bool exited;  /* the application has called exit() in an inline worker */
    bool failed;  /* the library has reported an error */
} php_jobq_loop_result;

/* Runs jobs until the worker stops (loop.c). */
php_jobq_loop_result php_jobq_loop(php_jobq_worker *worker);
/* Runs that loop in a child process, and exits (child.c). */
ZEND_COLD void php_jobq_child_main(php_jobq_worker *worker);

/* These call the listeners of the event in their name (lifecycle_events.c). The first two return
 * true if a listener called exit(). `code` is the worker's exit code. */
bool php_jobq_fire_worker_starting(php_jobq_worker *worker);
bool php_jobq_fire_child_started(php_jobq_worker *worker);
void php_jobq_fire_child_stopping(php_jobq_worker *worker);
void php_jobq_fire_worker_stopping(php_jobq_worker *worker, int code);

/* The application can pass a callable that receives the worker's log lines. The library calls it,
 * and PHP must not jump out of the library on a fatal error. output.c therefore only sets a flag,
 * and this function ends the process once the library has returned. */
static inline void php_jobq_end_if_output_was_fatal(php_jobq_worker *worker)
{
    if (worker->output_fatal) {
        php_jobq_exit_after_fatal(worker);
    }
}

#endif
