/* SPDX-License-Identifier: MIT
 *
 * Cancels one job. A waiting job becomes dead, and a running job is asked to stop.
 */
#include "core/job/cancel.h"

#include <jobqueue/control.h>
#include <jobqueue/inspect.h>

#include "core/job/failure_hook.h"
#include "core/job/job_error.h"
#include "core/job/retry.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

static void write_history_entry(jobq__buf *out)
{
    const int64_t now_ms = jobq__clock_wall_ms();
    const jobq__history_entry entry = {.started_at_ms = now_ms,
                                       .ended_at_ms = now_ms,
                                       .outcome = jobq__slice_text("stopped"),
                                       .message = jobq__slice_text(JOBQ__CANCELLED_TEXT)};

    jobq__history_entry_write(out, &entry);
}

/* Loads the job to compute its retention and build its failure hook (the job that runs its `failed`
 * callback) in the batch's arena. This read is not atomic with the cancellation. If a push with
 * on_duplicate=replace replaces the job in between, the retention and the hook are still those of
 * the old job. Returns JOBQ_ENOTFOUND for an unknown id or a hook job. */
static int prepare_cancel(jobq__store *store, jobq_slice queue, int64_t keep_dead_ms,
                          jobq_batch *batch, jobq_cancel_params *c)
{
    const jobq_record *record = NULL;
    jobq__dead_job dead_job = {.reason = JOBQ__REASON_CANCELLED};
    int rc;

    rc = jobq__store_find(store, queue, c->id, batch);
    if (rc < 0)
        return rc;
    record = batch->first;
    if (!record || jobq__queue_is_internal(record->queue))
        return JOBQ_ENOTFOUND;
    if (c->skip_locked && (record->state == JOBQ_DONE || record->state == JOBQ_DEAD))
        return JOBQ_ENOTFOUND;
    c->reason = JOBQ__REASON_CANCELLED;
    c->deletes &= !jobq__job_was_attempted(&record->counters);
    dead_job.id = record->id;
    dead_job.queue = record->queue;
    dead_job.name = record->name;
    dead_job.header = record->header;
    dead_job.version = record->version;
    dead_job.died_at_ms = jobq__clock_wall_ms();
    c->keep_ms = jobq__retry_keep_cancelled_ms(record, keep_dead_ms);
    c->failure_hook = jobq__failure_hook_build(&batch->arena, &dead_job);
    return c->failure_hook ? 0 : jobq__error_nomem();
}

jobq__cancelled_job jobq__cancelled_job_of(const jobq_record *record)
{
    jobq__cancelled_job job = {.was_delivered = record->counters.deliveries > 0,
                               .is_journaled = record->journaled};

    jobq__format(job.queue, sizeof(job.queue), "%.*s", (int)record->queue.n,
                 (const char *)record->queue.p);
    return job;
}

static int cancel(jobq__store *store, jobq_slice queue, jobq_cancel_params c, int64_t keep_dead_ms,
                  jobq__cancelled_job *job_out)
{
    jobq_batch batch = {0};
    jobq__buf entry = {0};
    int rc = prepare_cancel(store, queue, keep_dead_ms, &batch, &c);

    if (rc == 0) {
        *job_out = jobq__cancelled_job_of(batch.first);
        write_history_entry(&entry);
        if (!entry.failed)
            c.history = jobq__slice(entry.p, entry.n);
        rc = jobq__store_cancel(store, &c);
    }
    jobq__buf_free(&entry);
    jobq__batch_free(&batch);
    if (rc < 0)
        return rc;
    if (c.result == JOBQ_ENOTFOUND) /* the job was there a moment ago, so it may be locked */
        return c.skip_locked ? JOBQ_EBUSY : JOBQ_ENOTFOUND;
    return c.result == JOBQ_EEXISTS /* the job is running */ ? JOBQ_CANCEL_PENDING : JOBQ_CANCELLED;
}

int jobq__cancel_job(jobq__store *store, jobq_slice queue, jobq_slice id, bool hard,
                     int64_t keep_dead_ms, jobq__cancelled_job *job_out)
{
    return cancel(store, queue, (jobq_cancel_params){.id = id, .hard = hard}, keep_dead_ms,
                  job_out);
}

int jobq__cancel_member(jobq__store *store, jobq_slice queue, jobq_slice id, bool hard,
                        bool may_delete, int64_t keep_dead_ms, jobq__cancelled_job *job_out)
{
    const jobq_cancel_params c = {
        .id = id, .hard = hard, .deletes = may_delete, .skip_locked = true};

    return cancel(store, queue, c, keep_dead_ms, job_out);
}
