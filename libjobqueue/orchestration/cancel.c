/* SPDX-License-Identifier: MIT
 *
 * A job with pending undos must not simply become dead (steps/request_undo.h). Cancelling therefore
 * reads the job to see whether it has steps, and then changes it. The job is not locked in between,
 * so a worker may run it meanwhile.
 */
#include "orchestration/cancel.h"

#include <jobqueue/inspect.h>

#include "core/record/failure_hook.h"
#include "core/record/job_error.h"
#include "core/retry/retry.h"
#include "orchestration/steps/request_undo.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

int jobq__cancel_prepare(const jobq_record *record, int64_t keep_dead_ms, jobq__arena *arena,
                         jobq_cancel_params *params)
{
    const jobq__dead_job dead_job = {.id = record->id,
                                     .queue = record->queue,
                                     .name = record->name,
                                     .header = record->header,
                                     .version = record->version,
                                     .reason = JOBQ__REASON_CANCELLED,
                                     .died_at_ms = jobq__clock_wall_ms()};

    params->id = jobq__arena_slice(arena, record->id.p, record->id.n);
    /* A job that had no steps when it was read may store one before it is cancelled. This makes the
     * store report such a job as not found, so that the caller can read it again. */
    params->skip_with_attachments = !record->has_attachments;
    params->reason = JOBQ__REASON_CANCELLED;
    params->keep_ms = jobq__retry_keep_cancelled_ms(record, keep_dead_ms);
    params->failure_hook = jobq__failure_hook_build(arena, &dead_job);
    return params->id.p && params->failure_hook ? 0 : jobq__error_nomem();
}

int jobq__cancel_execute(jobq__store *store, jobq_cancel_params *jobs, size_t n)
{
    const int64_t now_ms = jobq__clock_wall_ms();
    const jobq__history_entry entry = {.started_at_ms = now_ms,
                                       .ended_at_ms = now_ms,
                                       .outcome = jobq__slice_text("stopped"),
                                       .message = jobq__slice_text(JOBQ__CANCELLED_TEXT)};
    jobq__buf history = {0};
    int rc;

    jobq__history_entry_write(&history, &entry);
    for (size_t i = 0; i < n && !history.failed; i++)
        jobs[i].history = jobq__slice(history.p, history.n);
    rc = jobq__store_cancel_many(store, jobs, n);
    jobq__buf_free(&history);

    /* A job that already had steps may have begun one with an undo since it was read. That undo
     * must still run, although the job is now dead. */
    for (size_t i = 0; i < n && rc == 0; i++) {
        const bool was_cancelled = jobs[i].result == 0;
        const bool had_steps = !jobs[i].skip_with_attachments; /* see jobq__cancel_prepare */

        if (was_cancelled && had_steps)
            rc = jobq__undo_if_cancelled(store, jobs[i].id);
    }
    return rc;
}

/* Returns JOBQ_ENOTFOUND also for an internal job. */
static int find_job(jobq__store *store, jobq_slice queue, jobq_slice id, jobq_batch *batch)
{
    const int rc = jobq__store_find(store, queue, id, batch);

    if (rc < 0)
        return rc;
    if (!batch->first || jobq__queue_is_internal(batch->first->queue))
        return JOBQ_ENOTFOUND;
    return 0;
}

jobq__cancelled_job jobq__cancelled_job_of(const jobq_record *record)
{
    jobq__cancelled_job job = {.was_delivered = record->counters.deliveries > 0,
                               .is_journaled = record->journaled};

    jobq__format(job.queue, sizeof(job.queue), "%.*s", (int)record->queue.n,
                 (const char *)record->queue.p);
    return job;
}

static int undo_or_cancel(jobq__store *store, const jobq_record *record, jobq_cancel_params *params)
{
    const int undo = jobq__cancel_by_undoing(store, record, params->hard, params->skip_locked);
    int rc;

    if (undo < 0)
        return undo;
    if (undo != JOBQ__UNDO_NOT_NEEDED)
        return JOBQ__CANCEL_PENDING;

    rc = jobq__cancel_execute(store, params, 1);
    if (rc < 0)
        return rc;
    if (params->result == JOBQ_ENOTFOUND) /* the job was there a moment ago, so it may be locked */
        return JOBQ_EBUSY;
    if (params->result == JOBQ_STILL_RESERVED)
        return JOBQ__CANCEL_PENDING;
    return JOBQ__CANCELLED;
}

static bool has_ended(const jobq_record *record)
{
    return record->state == JOBQ_DONE || record->state == JOBQ_DEAD;
}

int jobq__cancel_member(jobq__store *store, jobq_slice queue, jobq_slice id, bool hard,
                        bool may_delete, int64_t keep_dead_ms, jobq__cancelled_job *job_out)
{
    /* A worker does this in the background, and must not wait for a lock. */
    jobq_cancel_params params = {
        .id = id, .hard = hard, .deletes = may_delete, .skip_locked = true};
    jobq_batch batch = {0};
    int rc = find_job(store, queue, params.id, &batch);
    const jobq_record *record = batch.first;

    /* With skip_locked, the store answers "not found" both for a locked job and for an ended one.
     * Ended jobs stop here, so that undo_or_cancel does not report them as locked. */
    if (rc == 0 && has_ended(record))
        rc = JOBQ_ENOTFOUND;
    if (rc == 0) {
        if (jobq__job_was_attempted(&record->counters))
            params.deletes = false;
        rc = jobq__cancel_prepare(record, keep_dead_ms, &batch.arena, &params);
    }
    if (rc == 0) {
        *job_out = jobq__cancelled_job_of(record);
        rc = undo_or_cancel(store, record, &params);
    }
    jobq__batch_free(&batch);
    return rc;
}
