/* SPDX-License-Identifier: MIT
 *
 * What an exception means for its job, given the traits that the binding has found in it.
 */
#include <jobqueue/sys/attempt.h>

#include "core/job/job.h"

static bool options_allow_retry(const jobq_exception *exception, const jobq_job *job,
                                bool ignore_retry_on)
{
    return !job || !job->ops || !job->ops->may_retry ||
           job->ops->may_retry(job, exception, ignore_retry_on);
}

bool jobq_exception_is_retryable(const jobq_exception *exception, const jobq_job *job)
{
    const bool asks_for_retry = exception->traits & JOBQ_EXCEPTION_RETRY_AFTER;

    return !(exception->traits & JOBQ_EXCEPTION_NOT_RETRYABLE) &&
           options_allow_retry(exception, job, /* ignore_retry_on */ asks_for_retry);
}

/* A bug must not start the undos, because the job can continue once it is fixed. The binding's own
 * exceptions report bugs, and retry_on excludes every bug. */
bool jobq_exception_gives_up(const jobq_exception *exception, const jobq_job *job)
{
    if (exception->traits & JOBQ_EXCEPTION_FROM_STEP)
        return true;
    if (exception->traits & (JOBQ_EXCEPTION_LIBRARY | JOBQ_EXCEPTION_EXIT))
        return false;
    return (exception->traits & JOBQ_EXCEPTION_NOT_RETRYABLE) ||
           !options_allow_retry(exception, job, /* ignore_retry_on */ true);
}

bool jobq_exception_fails_step(const jobq_exception *exception, const jobq_job *job)
{
    const unsigned concerns_run = JOBQ_EXCEPTION_STOP | JOBQ_EXCEPTION_EXIT |
                                  JOBQ_EXCEPTION_SUSPENSION | JOBQ_EXCEPTION_STEP_MISUSE;

    return !(exception->traits & concerns_run) && !(job && job->was_interrupted);
}

int64_t jobq__exception_delay_ms(const jobq_exception *exception)
{
    const int64_t delay_ms = exception->retry_after_ms;

    if (!(exception->traits & JOBQ_EXCEPTION_RETRY_AFTER) || delay_ms < 0)
        return -1;
    return delay_ms < JOBQ__TEN_YEARS_MS ? delay_ms : JOBQ__TEN_YEARS_MS;
}

void jobq_job_set_exception(jobq_job *job, const jobq_exception *exception)
{
    if (exception && (exception->class_name.p || exception->message.p))
        jobq_job_set_error(job, exception->class_name.p, exception->class_name.n,
                           exception->message.p, exception->message.n, exception->where.p,
                           exception->where.n, exception->trace.p, exception->trace.n);
}
