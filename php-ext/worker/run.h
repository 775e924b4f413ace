/* SPDX-License-Identifier: MIT
 *
 * The parts of Worker::run().
 */
#ifndef PHP_JOBQ_WORKER_RUN_H
#define PHP_JOBQ_WORKER_RUN_H

#include "php_jobqueue.h"

typedef struct {
    int64_t jobs; /* how many have run */
    bool exited;  /* the application has called exit() in an inline worker */
    bool failed;  /* the library has reported an error */
} php_jobq_loop_result;

php_jobq_loop_result php_jobq_loop(php_jobq_worker *worker);
ZEND_COLD void php_jobq_child_main(php_jobq_worker *worker);

bool php_jobq_fire_worker_starting(php_jobq_worker *worker);
bool php_jobq_fire_child_started(php_jobq_worker *worker);
void php_jobq_fire_child_stopping(php_jobq_worker *worker);
void php_jobq_fire_worker_stopping(php_jobq_worker *worker, int code);

/* Must follow each library call that logs: see deliver_line() in output.c. */
static inline void php_jobq_end_if_output_was_fatal(php_jobq_worker *worker)
{
    if (worker->output_fatal) {
        php_jobq_exit_after_fatal(worker);
    }
}

#endif
