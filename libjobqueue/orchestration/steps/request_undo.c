/* SPDX-License-Identifier: MIT */
#include "orchestration/steps/request_undo.h"

#include <jobqueue/inspect.h>

#include "core/job/retry.h"
#include "orchestration/steps/undos.h"
#include "util/error.h"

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
