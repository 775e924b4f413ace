/* SPDX-License-Identifier: MIT */
#include "worker/scheduler/undo_check.h"

#include "orchestration/steps/request_undo.h"
#include "util/error.h"
#include "worker/scheduler/postponed.h"

/* Reads the job's undos from the store, and changes its disposition accordingly. After a store
 * error, this postpones the settlement and returns false. */
bool jobq__undo_check_before_settling(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;
    jobq__undo_review review = {.queue = jobq__slice(delivery->queue, delivery->queue_n),
                                .id = jobq__slice_text(delivery->id),
                                .worker = scheduler->id,
                                .token = delivery->token,
                                .fence = delivery->fence,
                                .cause = delivery->cause,
                                .error = inflight->job_error,
                                .class_only = delivery->policy.error_class_only,
                                .no_wait = true};
    int rc;

    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    rc = jobq__undos_review(scheduler->store, &review, &inflight->disposition);
    if (rc < 0) {
        if (rc != JOBQ_EBUSY && jobq__scheduler_should_log(scheduler, "undos", review.queue))
            jobq__logger_error(scheduler->logger,
                               "cannot check the undos of job %s, so its outcome is postponed: %s",
                               delivery->id, jobq_error_message(jobq_error_last()));
        jobq__postponed_add(scheduler, inflight);
        jobq__postponed_back_off(scheduler);
    } else if (*review.message) { /* the handler has returned, but the job must fail */
        inflight->outcome = JOBQ_OUTCOME_NOT_RETRYABLE;
        jobq__inflight_set_error_message(inflight, review.message);
    }
    return rc == 0;
}

/* Starts the undos of a job that has just become dead, if a cancel request arrived between
 * jobq__undo_check_before_settling and the settlement. */
void jobq__undo_check_after_death(jobq__scheduler *scheduler, const char *id)
{
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    if (jobq__undo_if_cancelled(scheduler->store, jobq__slice_text(id)) < 0)
        jobq__logger_error(scheduler->logger,
                           "cannot check whether the dead job %s must be undone: %s", id,
                           jobq_error_message(jobq_error_last()));
}
