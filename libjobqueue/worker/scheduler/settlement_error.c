/* SPDX-License-Identifier: MIT
 *
 * The store's answer is in inflight->status:
 *
 * - JOBQ_EBUSY: another transaction has locked the job. The settlement is sent again later.
 * - JOBQ_EINVAL: the store rejected a value, for example because it is too large. The settlement is
 *   sent again without it.
 * - JOBQ_ELEASE: the job is no longer reserved for this worker. This becomes a success if the
 *   application has completed the job itself, and JOBQ_EUNKNOWN if an earlier call whose reply was
 *   lost may have settled it.
 */
#include "worker/scheduler/settlement_error.h"

#include "core/record/result.h"
#include "core/retry/settlement.h"
#include "worker/scheduler/postponed.h"

/* The job fails for good, because its retry must not run with the old payload. The next settlement
 * stores that failure. */
static bool fail_if_revision_rejected(jobq__inflight *inflight)
{
    if (inflight->status != JOBQ_EINVAL || jobq__inflight_revision(inflight).n == 0)
        return false;
    inflight->outcome = JOBQ_OUTCOME_NOT_RETRYABLE;
    inflight->decided = false;
    jobq__inflight_set_error_message(
        inflight, "the store rejected the payload of the retry, which may be too large");
    return true;
}

/* If the store rejected a value, the settlement is sent once more, without the error, progress and
 * result. Returns true if it has arranged that. */
static bool resend_without_details(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->status != JOBQ_EINVAL || inflight->omit_details)
        return false;
    inflight->omit_details = true;
    inflight->final_progress_dirty = false;
    if (inflight->result_data.n > 0)
        jobq__inflight_set_result(
            inflight, jobq__result_error_encode(&scheduler->buf, JOBQ__RESULT_REJECTED_TEXT));
    return true;
}

/* After a done statement, the store answers the worker's settlement with JOBQ_ELEASE, just as if
 * the lease had expired. */
static bool is_done_by_statement(const jobq__inflight *inflight)
{
    if (!inflight->has_done_statement || inflight->status != JOBQ_ELEASE)
        return false;
    /* With a lost lease the statement would have failed, and the handler with it. */
    if (inflight->outcome == JOBQ_OUTCOME_DONE)
        return true;
    /* The handler may have failed before or after its commit. Assume after, unless JOBQ_ELEASE has
     * another explanation: the lease is known to be lost, or this settlement was already sent in a
     * call that got no reply. */
    return !inflight->lost && !inflight->maybe_settled;
}

/* A job completed in the application's own transaction is done, whatever the handler's outcome. */
static void mark_done(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->outcome != JOBQ_OUTCOME_DONE)
        jobq__logger_error(scheduler->logger,
                           "job %s (\"%s\") was already completed in the application's "
                           "transaction; ignoring outcome %s",
                           inflight->delivery->id, inflight->delivery->name,
                           jobq_outcome_display_name(inflight->outcome));
    inflight->status = 0;
    inflight->outcome = JOBQ_OUTCOME_DONE;
    inflight->job_error = jobq__slice(NULL, 0);
    inflight->disposition =
        (jobq__disposition){.op = JOBQ_OP_DONE, .counters = inflight->delivery->counters};
}

bool jobq__settlement_handle_error(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->status == JOBQ_EBUSY) {
        jobq__postponed_add_locked(scheduler, inflight);
        return true;
    }
    if (fail_if_revision_rejected(inflight) || resend_without_details(scheduler, inflight))
        return true;

    if (is_done_by_statement(inflight))
        mark_done(scheduler, inflight);
    if (inflight->status == JOBQ_ELEASE && inflight->maybe_settled)
        inflight->status = JOBQ_EUNKNOWN;
    return false;
}
