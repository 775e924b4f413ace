/* SPDX-License-Identifier: MIT
 *
 * Cancels the selected jobs, many per store call. A waiting job becomes dead, and a reserved one
 * gets a cancel request (../README.md has the whole path). A job with pending undos bypasses the
 * batch, and is made to run them.
 */
#include <string.h>

#include "api/actions/passes.h"
#include "config/settings.h"
#include "core/queue.h"
#include "core/record/info.h"
#include "orchestration/cancel.h"
#include "orchestration/steps/request_undo.h"
#include "orchestration/steps/undos.h"
#include "util/alloc.h"
#include "util/error.h"

enum { BATCH_BYTES = 4 << 20 }; /* of payloads, which a store may have to copy */

static const char undo_requested[] = "cancellation requested, a worker will undo it";

typedef struct {
    jobq__action_run *run;
    jobq__passes passes;

    /* The jobs for the next store call: */
    jobq_action_job jobs[JOBQ__ACTION_BATCH];
    jobq_cancel_params params[JOBQ__ACTION_BATCH];
    bool was_reported[JOBQ__ACTION_BATCH]; /* by an earlier pass, while it was reserved */
    size_t count, bytes;
    jobq__arena arena;
} cancellation;

static bool selects_reserved(const jobq__action_run *run)
{
    return run->selection.states & JOBQ__ONLY_RESERVED;
}

/* Whether a filter has found a job that already has this cancel request, or a stronger one. */
static bool is_requested_already(const jobq__action_run *run, const jobq_record *job)
{
    return !run->targets && selects_reserved(run) &&
           job->cancel >= (run->action->hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT);
}

static bool has_escaped(const cancellation *cancel, size_t i)
{
    const int result = cancel->params[i].result;

    return result == JOBQ_ENOTFOUND ||
           (result == JOBQ_STILL_RESERVED && !selects_reserved(cancel->run));
}

static void report_result(cancellation *cancel, size_t i)
{
    jobq__action_run *run = cancel->run;
    const bool is_reserved = cancel->params[i].result == JOBQ_STILL_RESERVED;

    if (has_escaped(cancel, i))
        jobq__pass_postpone(&cancel->passes, cancel->jobs[i]);
    else if (cancel->was_reported[i])
        return;
    else if (is_reserved)
        jobq__action_report(run, cancel->jobs[i], JOBQ_JOB_REQUESTED,
                            run->action->hard ? "running, interruption requested"
                                              : "running, cancellation requested");
    else
        jobq__action_report(run, cancel->jobs[i], JOBQ_JOB_CHANGED, NULL);
}

static int flush_batch(void *context)
{
    cancellation *cancel = context;
    jobq_queue *queue = cancel->run->queue;

    if (cancel->count == 0)
        return 0;
    if (!cancel->run->action->dry_run) {
        const int rc = jobq__cancel_execute(queue->store, cancel->params, cancel->count);

        if (rc < 0)
            return jobq__count_if_failed(queue, rc);
    }
    for (size_t i = 0; i < cancel->count; i++)
        report_result(cancel, i);
    cancel->count = cancel->bytes = 0;
    jobq__arena_reset(&cancel->arena);
    return jobq__action_progress(cancel->run);
}

static int append_job(cancellation *cancel, const jobq_record *job)
{
    const jobq__action_run *run = cancel->run;
    const size_t i = cancel->count++;
    const int rc = jobq__action_job_copy(job, &cancel->arena, &cancel->jobs[i]);

    cancel->bytes += job->body.n + job->omitted_bytes;
    cancel->was_reported[i] = cancel->passes.count > 0 && is_requested_already(run, job);
    cancel->params[i] = (jobq_cancel_params){.hard = run->action->hard,
                                             .skip_locked = !run->targets,
                                             .only_waiting = !selects_reserved(run)};
    if (rc < 0)
        return rc;
    if (run->action->dry_run) {
        cancel->params[i].result = job->state == JOBQ_RESERVED ? JOBQ_STILL_RESERVED : 0;
        return 0;
    }
    return jobq__cancel_prepare(job, run->queue->conf->s.keep_dead_ms, &cancel->arena,
                                &cancel->params[i]);
}

/* Cancels a job with child jobs, and then those. It passes the batch, so that a child in the batch
 * counts as cancelled with its parent. */
static int cancel_parent(cancellation *cancel, const jobq_record *job, jobq__open_calls *calls)
{
    jobq_queue *queue = cancel->run->queue;
    int rc = append_job(cancel, job);
    const size_t i = --cancel->count;

    if (rc == 0)
        rc =
            jobq__count_if_failed(queue, jobq__cancel_execute(queue->store, &cancel->params[i], 1));
    jobq__pass_end_calls(&cancel->passes, calls, rc < 0 || has_escaped(cancel, i));
    if (rc < 0)
        return rc;
    report_result(cancel, i);
    if (cancel->count > 0)
        return flush_batch(cancel);
    cancel->bytes = 0;
    jobq__arena_reset(&cancel->arena);
    return jobq__action_progress(cancel->run);
}

/* A job could run and gain an undo while the batch fills. The store guards against that if the job
 * has no attachments (`skip_with_attachments`, which must be the same throughout a call). Any other
 * job that is due is sent at once. */
static int add_to_batch(cancellation *cancel, const jobq_record *job)
{
    const bool is_guarded = !job->has_attachments;
    jobq__open_calls calls;
    int rc = 0;

    if (!cancel->run->action->dry_run && jobq__pass_detach(&cancel->passes, job, &calls))
        return cancel_parent(cancel, job, &calls);
    if (!cancel->run->action->dry_run && cancel->params[0].skip_with_attachments != is_guarded)
        rc = flush_batch(cancel);
    rc = rc < 0 ? rc : append_job(cancel, job);
    if (rc == 0 && (cancel->count == JOBQ__ACTION_BATCH || cancel->bytes >= BATCH_BYTES ||
                    (!is_guarded && job->state != JOBQ_DELAYED)))
        rc = flush_batch(cancel);
    return rc;
}

/* `is_repeated` says that the undos were requested before. */
static int request_undos(cancellation *cancel, const jobq_record *record, bool is_repeated)
{
    jobq__action_run *run = cancel->run;
    const jobq_action_job job = jobq__action_job_of(record);
    int rc = JOBQ__UNDO_REQUESTED;

    if (!run->action->dry_run) {
        jobq__open_calls calls;
        const bool has_children =
            (!is_repeated || run->targets) && jobq__pass_detach(&cancel->passes, record, &calls);

        rc = jobq__cancel_by_undoing(run->queue->store, record, run->action->hard,
                                     /* no_wait */ !run->targets);
        if (has_children)
            jobq__pass_end_calls(&cancel->passes, &calls, rc < 0 || rc == JOBQ__UNDO_NOT_NEEDED);
    }
    if (rc == JOBQ_EBUSY || rc == JOBQ__UNDO_NOT_NEEDED)
        jobq__pass_postpone(&cancel->passes, job);
    else if (rc == JOBQ_EINVAL) /* a dead job that cannot run again */
        jobq__action_report(run, job, JOBQ_SKIP_REFUSED, jobq_error_message(jobq_error_last()));
    else if (rc < 0)
        return jobq__count_if_failed(run->queue, rc);
    else if (!is_repeated || run->targets)
        jobq__action_report(run, job, JOBQ_JOB_REQUESTED, undo_requested);
    return 0;
}

/* Whether to repeat the request for a job that is being undone. An earlier cancellation may have
 * failed before it could wake the job, or may have been a soft one. */
static bool repeats_undo_request(const jobq__action_run *run, const jobq_record *job)
{
    return run->targets || job->state == JOBQ_DELAYED ||
           (run->action->hard && job->cancel == JOBQ_CANCEL_SOFT);
}

static int visit_job(void *context, const jobq_info *info)
{
    cancellation *cancel = context;
    jobq__action_run *run = cancel->run;
    const jobq_record *job = info->record;
    jobq_batch attachments = {0};
    jobq__undos undos;
    const int rc = jobq__undos_read(run->queue->store, job, &attachments, &undos);

    jobq__batch_free(&attachments);
    if (rc < 0)
        return jobq__count_if_failed(run->queue, rc);
    for (size_t i = 0; i < cancel->count; i++) /* a job that moves can be listed twice */
        if (strcmp(cancel->jobs[i].id, job->id.p) == 0)
            return 0;

    if (undos.pending > 0 && undos.is_requested && !repeats_undo_request(run, job))
        return 0;
    if (job->state == JOBQ_RESERVED && (!selects_reserved(run) || is_requested_already(run, job)))
        return jobq__pass_await_unless_started(&cancel->passes, job);
    if (undos.pending > 0)
        return request_undos(cancel, job, /* is_repeated */ undos.is_requested);
    if (job->state != JOBQ_DEAD)
        return add_to_batch(cancel, job);
    jobq__action_skip(run, jobq__action_job_of(job), JOBQ_SKIP_WRONG_STATE,
                      job->reason == JOBQ_REASON_CANCELLED ? "it is already cancelled"
                                                           : "it is dead");
    return 0;
}

int jobq__cancel_selected(jobq__action_run *run)
{
    cancellation *cancel = jobq__zalloc(sizeof(*cancel));
    int rc;

    if (!cancel)
        return jobq__error_nomem();
    cancel->run = cancel->passes.run = run;
    run->selection.needs_only_ids = run->action->dry_run;
    rc = jobq__passes_run(&cancel->passes, visit_job, flush_batch, cancel);
    jobq__arena_free(&cancel->arena);
    jobq__free(cancel);
    return rc;
}
