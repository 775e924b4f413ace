/* SPDX-License-Identifier: MIT */
#include "orchestration/steps/request_undo.h"

#include "core/record/job_error.h"
#include "util/error.h"

#include <jobqueue/inspect.h>

/* ---- at a cancellation ----------------------------------------------------------------------- */

static jobq_attachments attachments_call(const jobq_record *job, bool no_wait, jobq_batch *memory)
{
    return (jobq_attachments){
        .queue = job->queue, .id = job->id, .no_wait = no_wait, .out = memory};
}

/* Retries the job, unless it has run since it was read. A worker may have undone it in that run,
 * and a retry would then start it from the beginning. */
static int retry_dead_job(jobq__store *store, const jobq_record *job, bool dry_run)
{
    int result = 0;
    jobq_update_params update = {.action = JOBQ_UPDATE_RETRY,
                                 .dry_run = dry_run,
                                 .ids = &job->id,
                                 .count = 1,
                                 .fences = &job->fence,
                                 .results = &result};
    const int rc = jobq__store_update_jobs(store, &update);

    /* JOBQ_ENOTFOUND means that someone else has retried the job, which is as good. */
    if (rc < 0 || result == 0 || result == JOBQ_ENOTFOUND)
        return rc;
    return jobq__error_set(
        JOBQ_EINVAL, "cannot undo job \"%.*s\": %s", (int)job->id.n, (const char *)job->id.p,
        result == JOBQ_EEXISTS
            ? "another job has its unique key; repeat this when that job has ended"
            : "its retention (keep_dead) has expired");
}

/* Makes a delayed job ready.
 *
 * The store wakes a suspended job at any write of its awaited key, even a deletion. Deleting the
 * key, which does not exist yet, thus wakes the job without faking a signal. If the real signal has
 * just arrived, `only_new` prevents its deletion. */
static int wake_delayed_job(jobq__store *store, const jobq_record *job, bool no_wait,
                            jobq_batch *memory)
{
    const jobq_kv deletion = {.key = job->awaited};
    jobq_attachments call = attachments_call(job, no_wait, memory);
    int ignored_result = 0;
    jobq_update_params run_now = {
        .action = JOBQ_UPDATE_RUN_NOW, .ids = &job->id, .count = 1, .results = &ignored_result};

    if (job->awaited.n == 0) /* an ordinary delay or backoff */
        return jobq__store_update_jobs(store, &run_now);
    call.writes = &deletion;
    call.write_count = 1;
    call.only_new = true;
    return jobq__store_attachments(store, &call);
}

/* Brings about a new run of the job, which will read the stored undo request. Returns a negative
 * error code on failure. */
static int stop_or_wake_job(jobq__store *store, const jobq_record *job, bool hard, bool no_wait,
                            jobq_batch *memory)
{
    /* Without only_reserved, the store would end a waiting job at once, without its undos. */
    jobq_cancel_params stop = {.id = job->id, .hard = hard, .only_reserved = true};
    const jobq_record *latest;
    int rc = jobq__store_cancel(store, &stop);

    if (rc < 0 || stop.result == JOBQ_STILL_RESERVED)
        return rc;

    /* The job is not running, but its state may have changed since the caller read it. */
    rc = jobq__store_find(store, job->queue, job->id, memory);
    latest = memory->first;
    if (rc < 0 || !latest)
        return rc == JOBQ_ENOTFOUND ? 0 : rc;
    if (latest->state == JOBQ_DEAD) /* it has just died, so start over for a dead job */
        return jobq__cancel_by_undoing(store, latest, hard, no_wait);
    return latest->state == JOBQ_DELAYED ? wake_delayed_job(store, latest, no_wait, memory) : 0;
}

/* Stores an undo request with the reason "cancelled", and makes the job run. For a dead job, a dry
 * run first checks that it can be retried. Returns the same as jobq__cancel_by_undoing. */
static int request_undo_as_cancelled(jobq__store *store, const jobq_record *job, bool hard,
                                     bool no_wait, jobq_batch *memory)
{
    jobq_attachments call = attachments_call(job, no_wait, memory);
    jobq__undo_request request = {.reason = JOBQ__REASON_CANCELLED, .fence = job->fence};
    int rc = job->state == JOBQ_DEAD ? retry_dead_job(store, job, /* dry_run */ true) : 0;

    if (rc >= 0)
        rc = jobq__store_now(store, &request.at_ms);
    if (rc >= 0)
        rc = jobq__undo_request_store(store, &call, &request);
    if (rc < 0)
        return rc;
    if (call.result == JOBQ_ENOTFOUND) /* it has just completed */
        return JOBQ__UNDO_NOT_NEEDED;

    if (job->state == JOBQ_DEAD)
        rc = retry_dead_job(store, job, /* dry_run */ false);
    else
        rc = stop_or_wake_job(store, job, hard, no_wait, memory);
    if (rc < 0)
        return rc;
    /* JOBQ_EEXISTS means that the job already had an undo request. */
    return call.result == JOBQ_EEXISTS ? JOBQ__UNDO_IN_PROGRESS : JOBQ__UNDO_REQUESTED;
}

int jobq__cancel_by_undoing(jobq__store *store, const jobq_record *job, bool hard, bool no_wait)
{
    jobq_batch batch = {0};
    jobq__undos undos = {0};
    int rc = job->state == JOBQ_DONE ? 0 : jobq__undos_read(store, job, &batch, &undos);

    if (rc == 0 && undos.pending > 0) {
        /* A repeated cancellation must neither interrupt an undo nor end its backoff. */
        if (undos.has_begun && job->state != JOBQ_DEAD)
            rc = JOBQ__UNDO_IN_PROGRESS;
        else
            rc = request_undo_as_cancelled(store, job, hard, no_wait, &batch);
    }
    jobq__batch_free(&batch);
    return rc;
}

int jobq__undo_if_cancelled(jobq__store *store, jobq_slice id)
{
    jobq_batch found = {0};
    int rc = jobq__store_find(store, jobq__slice(NULL, 0), id, &found);
    const jobq_record *job = rc == 0 ? found.first : NULL;

    if (job && job->state == JOBQ_DEAD && job->reason == JOBQ__REASON_CANCELLED)
        rc = jobq__cancel_by_undoing(store, job, /* hard */ false, /* no_wait */ false);
    jobq__batch_free(&found);
    return rc > 0 || rc == JOBQ_ENOTFOUND ? 0 : rc;
}

int jobq__undo_dead_child(jobq__store *store, const jobq_record *child)
{
    /* The request has the reason with which the child will end after its undos have succeeded. The
     * child keeps its present reason, except for UNDO_FAILED, which would then be untrue. */
    const uint8_t reason =
        child->reason == JOBQ__REASON_UNDO_FAILED ? JOBQ__REASON_NOT_RETRYABLE : child->reason;
    const jobq__undo_request request = {
        .reason = reason, .error = child->error, .at_ms = child->died_at_ms, .fence = child->fence};
    jobq_batch batch = {0};
    jobq_attachments call = attachments_call(child, /* no_wait */ false, &batch);
    jobq__undos undos;
    int rc = jobq__undos_read(store, child, &batch, &undos);

    if (undos.pending > 0) {
        rc = jobq__undo_request_store(store, &call, &request);
        if (rc == 0)
            rc = retry_dead_job(store, child, /* dry_run */ false);
    }
    jobq__batch_free(&batch);
    if (rc < 0)
        return rc;
    return undos.pending > 0 ? JOBQ__UNDO_REQUESTED : JOBQ__UNDO_NOT_NEEDED;
}

/* ---- at the end of a run --------------------------------------------------------------------- */

/* Suppose that a job is about to be dead or done while its undo, a refund, is pending:
 *
 *     how the run has ended                                    the job is
 *     the job was cancelled                                    retried, to make the refund
 *     it "gave up", as by fail() or an uncaught step failure   retried, to make the refund
 *     it tried to make the refund, and failed for good         kept as dead (UNDO_FAILED)
 *     otherwise, as after too many crashes                     kept as dead; the user decides
 *
 * A cancellation may also store an undo request in the middle of a run. Below, `call` is the store
 * call that has read the attachments, and is reused to write the request. */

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
                                       .cleared_failures = disposition->cleared_failures,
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
