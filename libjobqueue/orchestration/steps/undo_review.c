/* SPDX-License-Identifier: MIT
 *
 * Suppose that a job is about to be dead or done while its undo, a refund, is pending:
 *
 *     how the run has ended                                    the job is
 *     the job was cancelled                                    retried, to make the refund
 *     it "gave up", as by fail() or an uncaught step failure   retried, to make the refund
 *     it tried to make the refund, and failed for good         kept as dead (UNDO_FAILED)
 *     otherwise, as after too many crashes                     kept as dead; the user decides
 *
 * A cancellation may also store an undo request in the middle of a run. Below, `call` is the store
 * call that has read the attachments, and is reused to write the request.
 */
#include "orchestration/steps/undo_review.h"

#include "core/job/job_error.h"

/* Whether a job that is about to end with pending undos must run them now. A job `is_skipped` if
 * its flow was cancelled. */
static bool must_undo(const jobq__undos *undos, jobq__cause cause,
                      const jobq__disposition *disposition)
{
    if (disposition->reason == JOBQ__REASON_CANCELLED || disposition->is_skipped)
        return true;
    if (!undos->is_requested)
        return cause.gives_up;
    /* The undos were requested before. Retry only in the two cases in which this run has not tried
     * them: it was already running ordinary steps, or the job expired before its handler began. */
    return cause.began_step || disposition->reason == JOBQ__REASON_EXPIRED;
}

/* Stores the undo request with the reason and error that the job will end with after its undos. */
static int store_request(jobq__store *store, jobq_attachments *call,
                         const jobq__undo_review *review, uint8_t reason)
{
    jobq__undo_request request = {
        .reason = reason, .error = review->error, .at_ms = call->now_ms, .fence = review->fence};
    jobq__buf reduced_error = {0};
    jobq__job_error error = {0};
    int rc;

    if (review->class_only && review->error.n > 0) {
        jobq__job_error_read(review->error, &call->out->arena, &error);
        jobq__job_error_write(&reduced_error, &(jobq__job_error){.class_name = error.class_name});
        request.error = jobq__job_error_bytes(&reduced_error);
    }
    rc = jobq__undo_request_store(store, call, &request);
    jobq__buf_free(&reduced_error);
    return rc;
}

/* Stores the undo request, and turns the disposition into a retry with fresh counters. It also
 * clears the job's `cancel` flag in the store, which would keep the next run from starting. */
static int continue_with_undos(jobq__store *store, jobq_attachments *call,
                               const jobq__undo_review *review, jobq__disposition *disposition)
{
    const uint8_t reason = disposition->is_skipped ? JOBQ__REASON_CANCELLED : disposition->reason;
    jobq_cancel_params withdrawal = {.id = call->id, .only_reserved = true, .withdraws = true};
    int rc = store_request(store, call, review, reason);

    /* JOBQ_ELEASE means that this worker has lost the job, and so must not change it. */
    if (rc == 0 && call->result != JOBQ_ELEASE && reason == JOBQ__REASON_CANCELLED)
        rc = jobq__store_cancel(store, &withdrawal);
    if (rc < 0)
        return rc;
    *disposition = (jobq__disposition){.op = JOBQ_OP_RETRY,
                                       .cause = disposition->cause,
                                       .counters = disposition->counters,
                                       .begins_undos = true};
    jobq__retry_reset_counters(&disposition->counters);
    disposition->counters.suspensions++; /* count the run as suspended, which uses up no try */
    return 0;
}

/* Turns the disposition into a dead job that never expires, because the job is the only record of
 * the effects that have not been undone. */
static void keep_as_dead(const jobq__undos *undos, jobq__undo_review *review,
                         jobq__disposition *disposition)
{
    if (disposition->reason == JOBQ__REASON_NONE) {
        /* The handler has returned normally, but without reaching a step of an earlier run whose
         * undo is pending. There is no exception, so the job needs an error message. */
        jobq__undos_explain_return(undos, review->message, sizeof(review->message));
        disposition->reason = JOBQ__REASON_NOT_RETRYABLE;
    }
    if (undos->is_requested)
        disposition->reason = JOBQ__REASON_UNDO_FAILED;
    disposition->op = JOBQ_OP_DEAD;
    disposition->leaves_undos = true;
    disposition->keep_ms = 0;            /* forever */
    disposition->keep_tombstone = false; /* keep the whole job, not only its id */
}

/* Changes the reason to "cancelled" if the job's `cancel` flag was set after the worker last
 * looked. The store would otherwise end the job as cancelled without its undos having run. */
static int apply_late_cancellation(jobq__store *store, const jobq__undo_review *review,
                                   jobq__disposition *disposition)
{
    jobq_batch found = {0};
    const int rc = jobq__store_find(store, review->queue, review->id, &found);

    if (rc == 0 && found.first && found.first->cancel)
        disposition->reason = JOBQ__REASON_CANCELLED;
    jobq__batch_free(&found);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

static int undo_or_keep_as_dead(jobq__store *store, jobq_attachments *call,
                                const jobq__undos *undos, jobq__undo_review *review,
                                jobq__disposition *disposition)
{
    int rc;

    if (must_undo(undos, review->cause, disposition))
        return continue_with_undos(store, call, review, disposition);

    rc = apply_late_cancellation(store, review, disposition);
    if (rc != 0)
        return rc;
    if (disposition->reason == JOBQ__REASON_CANCELLED)
        return continue_with_undos(store, call, review, disposition);
    keep_as_dead(undos, review, disposition);
    return 0;
}

int jobq__undos_review(jobq__store *store, jobq__undo_review *review,
                       jobq__disposition *disposition)
{
    jobq_batch batch = {0};
    jobq_attachments call = {.queue = review->queue,
                             .id = review->id,
                             .worker = review->worker,
                             .token = review->token,
                             .no_wait = review->no_wait,
                             .read = true,
                             .out = &batch};
    int rc = jobq__store_attachments(store, &call);
    /* After a lost lease there are no items, and the store will reject the disposition. */
    const jobq__undos undos = jobq__undos_of(call.items, rc < 0 ? 0 : call.item_count);

    if (undos.pending > 0)
        rc = undo_or_keep_as_dead(store, &call, &undos, review, disposition);
    jobq__batch_free(&batch);
    return rc;
}
