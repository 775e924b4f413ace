/* SPDX-License-Identifier: MIT
 *
 * Decides when a job must be undone instead of simply ending.
 *
 * A step of a handler can have an "undo", a function that compensates it, as in a saga. Suppose
 * that a job has run the step "charge", whose undo is a refund. That undo is "pending" until it has
 * succeeded, the job completes, or the handler declares its steps final. If the job is cancelled
 * meanwhile, it must not end before the refund is made.
 *
 * Only a worker can run undos. This module therefore stores an "undo request" among the job's
 * attachments (key-value pairs that are stored with the job), and makes the job run again. The
 * file has a section for each occasion, with the helpers before their entry point:
 *
 * - jobq__cancel_by_undoing, when someone cancels the job. It is then stopped if it is running,
 *   woken if it is delayed, and retried if it is dead.
 * - jobq__undos_review, when a worker is about to record that the job is done or dead.
 */
#include "orchestration/steps/request_undo.h"

#include <jobqueue/inspect.h>

#include "core/job/job_error.h"
#include "orchestration/steps/undos.h"
#include "util/error.h"

/* ---- cancellations --------------------------------------------------------------------------- */

/* Prepares a store call on the job's attachments, whose reply is allocated in `memory`. With
 * `no_wait`, the call fails instead of waiting if the job is locked.
 *
 * Like the other store calls that change a job, it has two results. The return value says whether
 * the call worked, and the field `result` has the answer for the job, such as JOBQ_ENOTFOUND. */
static jobq_attachments attachments_call(const jobq_record *job, bool no_wait, jobq_batch *memory)
{
    return (jobq_attachments){
        .queue = job->queue, .id = job->id, .no_wait = no_wait, .out = memory};
}

/* Retries the job, unless it has run since it was read. A worker may have undone it in that run,
 * and a retry would then start it from the beginning. The store detects this by the job's `fence`,
 * a number that increases with each delivery. */
static int retry_dead_job(jobq__store *store, const jobq_record *job, bool dry_run)
{
    int result = 0;
    jobq_update_params update = {JOBQ_UPDATE_RETRY, .dry_run = dry_run,    .ids = &job->id,
                                 .count = 1,        .fences = &job->fence, .results = &result};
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
 * A job that waits in a step, for example for an approval, names the attachment that will end its
 * wait (job->awaited). The store wakes the job at any write of that key, even a deletion. Deleting
 * the key, which does not exist yet, thus wakes the job without faking an approval. If the real
 * approval has just arrived, `only_new` prevents its deletion. */
static int wake_delayed_job(jobq__store *store, const jobq_record *job, bool no_wait,
                            jobq_batch *memory)
{
    const jobq_kv deletion = {.key = job->awaited};
    jobq_attachments call = attachments_call(job, no_wait, memory);
    jobq_update_params run_now = {JOBQ_UPDATE_RUN_NOW, .ids = &job->id, .count = 1,
                                  .results = &(int){0}};

    if (job->awaited.n == 0) /* an ordinary delay or backoff */
        return jobq__store_update_jobs(store, &run_now);
    call.writes = &deletion;
    call.write_count = 1;
    call.only_new = true;
    return jobq__store_attachments(store, &call);
}

/* Brings about a new run of the job, which will read the stored undo request. A running job is
 * stopped like any cancelled job, and a delayed one is woken. `hard` interrupts a running handler
 * instead of only setting a flag. Returns a negative error code on failure. */
static int stop_or_wake_job(jobq__store *store, const jobq_record *job, bool hard, bool no_wait,
                            jobq_batch *memory)
{
    jobq_cancel_params stop = {.id = job->id, .hard = hard, .only_reserved = true};
    const jobq_record *latest;
    int rc = jobq__store_cancel(store, &stop);

    if (rc < 0 || stop.result == JOBQ_EEXISTS) /* EEXISTS: it is running, and was asked to stop */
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
 * run first checks that it can be retried. Returns JOBQ__UNDO_* or an error code. */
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

/* Cancels a job that has pending undos, by making a worker run them. Returns JOBQ__UNDO_* or an
 * error code. Any other job is left alone, with the result JOBQ__UNDO_NOT_NEEDED (0). */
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

/* Repairs a race: a job got its first pending undo just as it was cancelled in the ordinary way,
 * and is now dead without having been undone. */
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

/* Undoes a dead job because its parent, the job that pushed it and waited for it, is being
 * undone. */
int jobq__undo_dead_child(jobq__store *store, const jobq_record *child)
{
    /* The request has the reason with which the child will end after its undos have succeeded. The
     * child keeps its present reason, except for UNDO_FAILED, which would then be untrue. */
    const uint8_t reason =
        child->reason == JOBQ__REASON_UNDO_FAILED ? JOBQ__REASON_NOT_RETRYABLE : child->reason;
    const jobq__undo_request request = {reason, child->error, child->died_at_ms, child->fence};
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

/* ---- when a run ends ------------------------------------------------------------------------- */

/* After a run, the worker decides what to store for the job: its `disposition`. `review` describes
 * that run. If the job would end with pending undos, the disposition is changed:
 *
 * - If the job was cancelled, or its handler "gave up", it is retried to run the undos. A handler
 *   gives up by calling fail(), or by not catching the failure of a step.
 * - Otherwise it is kept as a dead job, and the user chooses whether to retry or cancel it. */

/* Whether a job that is about to end with pending undos must run them now. A job `is_skipped` if
 * its chain, batch or graph was cancelled. */
static bool must_undo(const jobq__undos *undos, jobq__cause cause,
                      const jobq__disposition *disposition)
{
    if (disposition->reason == JOBQ__REASON_CANCELLED || disposition->is_skipped)
        return true;
    if (!undos->is_requested)
        return cause.gives_up;
    /* The job already has an undo request. If this run tried the undos and failed, the job stays
     * dead. It gets another run only if this one never tried them: the request arrived while the
     * handler was running ordinary steps (`began_step`), or the job expired before the handler was
     * called. */
    return cause.began_step || disposition->reason == JOBQ__REASON_EXPIRED;
}

/* Stores the undo request with the reason and error that the job will end with after its undos.
 * With review->class_only, the error is reduced to its class name, without message or trace. */
static int store_request(jobq__store *store, jobq_attachments *call,
                         const jobq__undo_review *review, uint8_t reason)
{
    jobq__undo_request request = {reason, review->error, call->now_ms, review->fence};
    jobq__buf class_only = {0};
    jobq__job_error error = {0};
    int rc;

    if (review->class_only && review->error.n > 0) {
        jobq__job_error_read(review->error, &call->out->arena, &error);
        jobq__job_error_write(&class_only, &(jobq__job_error){.class_name = error.class_name});
        request.error = jobq__job_error_bytes(&class_only);
    }
    rc = jobq__undo_request_store(store, call, &request);
    jobq__buf_free(&class_only);
    return rc;
}

/* Stores the undo request, and turns the disposition into a retry with fresh counters. It also
 * withdraws the job's ordinary cancel request, which would keep the next run from starting. */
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

/* Changes the reason to "cancelled" if a cancel request has arrived that the worker has not seen.
 * The store would otherwise end the job as cancelled without its undos having run. */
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

/* Changes the disposition of a job that is about to end although it has pending undos. */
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

/* Reads the job's attachments, and changes the disposition if they include pending undos. */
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
