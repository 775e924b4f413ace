/* SPDX-License-Identifier: MIT
 *
 * Counts the failed tries of a step, and decides whether it is retried.
 */
#ifndef JOBQ_API_STEPS_RETRY_H
#define JOBQ_API_STEPS_RETRY_H

#include "orchestration/steps/run.h"

/* A failed try: an exception, or an interruption whose outcome is the error's class. */
typedef struct {
    jobq__job_error error;
    jobq_step_value code;
    bool is_final; /* the error must not be retried */
} jobq__step_failure;

/* Returns the backoff after that many failures, or -1 if the step is not retried. */
int64_t jobq__step_retry_delay(const jobq_job *job, const jobq__policy *policy, int64_t failures);

/* Converts a step's failure to an error of the job, with a location such as `step "charge" at
 * Order.php:12`. The job owns the strings. */
jobq__job_error jobq__step_error_copy(jobq_job *job, const jobq__begun_step *begun,
                                      jobq__job_error error);

/* Counts a try whose function has thrown. `error` is the result of jobq__step_error_copy. Returns
 * true if the step is retried, at record->due_at_ms. Otherwise the record's state is now FAILED. */
bool jobq__step_count_failure(const jobq_job *job, jobq__step_record *record,
                              const jobq__policy *policy, const jobq__step_failure *failure,
                              jobq__job_error error);

/* Counts a try that a crash or timeout cut short in the job's previous run. If no retry is left,
 * the state of begun->record is now FAILED. */
void jobq__step_count_interruption(jobq_job *job, jobq__begun_step *begun, jobq__policy policy);

#endif
