/* SPDX-License-Identifier: MIT
 *
 * Interrupts a running handler when its job has timed out or the worker must stop, by throwing
 * JobTimeout or JobStop into it. A framework's adapter can register a callback that runs first.
 */
#include "php_jobqueue.h"

/* Runs the callback of JobInternals::onInterrupt(). The callback may kill the process, so the
 * outcome is recorded first. Otherwise the worker would count the attempt as a crash. */
static void call_on_interrupt(php_jobq_attempt *attempt, bool timed_out)
{
    php_jobq_job *object = php_jobq_job_object(attempt);
    zval callback, arguments[2];
    if (!object || Z_ISUNDEF(object->on_interrupt)) {
        return;
    }
    if (!object->is_outcome_set) {
        jobq_job_record_outcome(attempt->job,
                                timed_out ? JOBQ_OUTCOME_TIMED_OUT : JOBQ_OUTCOME_STOPPED,
                                PHP_JOBQ_NO_DELAY);
    }

    const jobq_trace *trace = jobq_worker_record_trace(attempt->worker->worker);
    ZVAL_COPY_VALUE(&callback, &object->on_interrupt);
    ZVAL_UNDEF(&object->on_interrupt);
    ZVAL_BOOL(&arguments[0], timed_out);
    array_init(&arguments[1]);
    add_assoc_string(&arguments[1], "location", trace->location);
    add_assoc_string(&arguments[1], "trace", trace->text);
    php_jobq_call(&callback, 2, arguments, NULL);
    zval_ptr_dtor(&arguments[1]);
    zval_ptr_dtor(&callback);
}

void php_jobq_throw_if_interrupted(php_jobq_attempt *attempt)
{
    int kind = attempt->settled ? JOBQ_INTERRUPT_NONE : jobq_job_interrupted(attempt->job);
    if (kind != JOBQ_INTERRUPT_NONE) {
        attempt->interrupt = kind;
        call_on_interrupt(attempt, kind == JOBQ_INTERRUPT_TIMEOUT);
        if (!EG(exception)) {
            php_jobq_throw_interrupt(kind, attempt->job);
        }
    }
}
