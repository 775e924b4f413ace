/* SPDX-License-Identifier: MIT
 *
 * For a job that throws on its first try:
 *
 * 1. inflight->outcome says what happened: it failed.
 * 2. jobq__settlement_prepare has the retry policy set inflight->disposition, which says what to
 *    do: retry in 30 s. It builds the settlement from that and the details, such as the error.
 * 3. exchange.c sends the settlements of several jobs in an exchange. It puts the reply for this
 *    job into inflight->status.
 * 4. jobq__settlement_complete logs the failure and frees `inflight`.
 */
#include "worker/scheduler/settlement.h"

#include <string.h>

#include "core/retry/settlement.h"
#include "orchestration/steps/request_undo.h"
#include "util/alloc.h"
#include "util/error.h"
#include "worker/scheduler/failure_hooks.h"
#include "worker/scheduler/hook_job.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/report.h"
#include "worker/scheduler/settlement_error.h"
#include "worker/scheduler/undo_check.h"

int jobq__settlements_init(jobq__scheduler *scheduler, size_t capacity)
{
    jobq__settlements *settlements = scheduler->settlements;
    const size_t max = jobq__store_driver(scheduler->store)->max_batch;

    settlements->items = jobq__zalloc(capacity * sizeof(*settlements->items));
    settlements->jobs = jobq__zalloc(capacity * sizeof(jobq__inflight *));
    /* A larger exchange would be split into several calls, making a partial failure ambiguous. */
    settlements->max = max > 0 && max < capacity ? max : capacity;
    return settlements->items && settlements->jobs ? 0 : jobq__error_nomem();
}

void jobq__settlements_free(jobq__scheduler *scheduler)
{
    jobq__free(scheduler->settlements->items);
    jobq__free(scheduler->settlements->jobs);
}

/* ---- building a settlement ------------------------------------------------------------------- */

/* A dead job needs an error message even if no handler ran. */
static void set_missing_handler_error(jobq__inflight *inflight)
{
    if (inflight->job_error.n > 0 || inflight->disposition.op != JOBQ_OP_DEAD)
        return;
    if (inflight->outcome == JOBQ_OUTCOME_UNKNOWN_NAME)
        jobq__inflight_set_error_message(
            inflight, "no worker had a handler for this job name within unknown_handler_timeout");
    else if (inflight->outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION)
        jobq__inflight_set_error_message(
            inflight,
            "no worker had a handler for this job version within unknown_handler_timeout");
}

static jobq__ended_delivery describe_attempt(const jobq__scheduler *scheduler,
                                             const jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;
    const int64_t ended_at_ms =
        delivery->delivered_at_ms + (inflight->ended_mono_ms - delivery->delivered_mono_ms);

    return (jobq__ended_delivery){
        .token = delivery->token,
        .id = jobq__slice_text(delivery->id),
        .queue = jobq__slice(delivery->queue, delivery->queue_n),
        .name = jobq__slice(delivery->name, delivery->name_n),
        .header = inflight->record ? inflight->record->header : jobq__slice(NULL, 0),
        .worker = scheduler->id,
        .version = delivery->version,
        .outcome = inflight->outcome,
        .started_at_ms = inflight->ran_us < 0 ? ended_at_ms : ended_at_ms - inflight->ran_us / 1000,
        .ended_at_ms = ended_at_ms,
        .now_ms = jobq__scheduler_store_now(scheduler),
        .error = inflight->job_error,
        .result = inflight->result_data,
        .progress = jobq__slice(inflight->progress.p,
                                inflight->final_progress_dirty ? inflight->progress.n : 0),
        .revision = jobq__inflight_revision(inflight),
        .usage = inflight->usage,
        .log = inflight->log,
        .started = inflight->ran_us >= 0,
        .had_concurrent_jobs = inflight->had_concurrent_jobs,
        .failure_hook = jobq__hooks_is_needed(scheduler, inflight),
        .class_only = scheduler->settings->errors == JOBQ__ERRORS_CLASS};
}

bool jobq__settlement_prepare(jobq__scheduler *scheduler, jobq__inflight *inflight,
                              jobq_settlement *out)
{
    const jobq__delivery *delivery = inflight->delivery;
    /* A job with pending undos runs again before it becomes dead. */
    const bool may_have_steps = delivery->policy.has_attachments || delivery->in_step;
    jobq__ended_delivery ended;

    jobq__jobs_decide(scheduler, inflight);
    if (jobq__undos_need_review(&inflight->disposition, delivery->cause, may_have_steps) &&
        !jobq__undo_check_before_settling(scheduler, inflight))
        return false;
    jobq__hooks_adjust_disposition(inflight);
    set_missing_handler_error(inflight);

    ended = describe_attempt(scheduler, inflight);
    jobq__settlement_build(&ended, &inflight->disposition, &scheduler->arena, &scheduler->buf, out);
    /* Leave out the details if the store has rejected them, or if they are those of a finished hook
     * job, of which no record is kept. */
    if (inflight->omit_details || (inflight->delivery->is_hook_job && out->op == JOBQ_OP_DONE))
        out->history = out->error = jobq__slice(NULL, 0);
    return true;
}

/* ---- handling the reply ---------------------------------------------------------------------- */

static void report_and_follow_up(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    inflight->outcome = jobq__outcome_to_report(inflight->outcome, &inflight->disposition);
    if (inflight->outcome == JOBQ_OUTCOME_UNSTARTED)
        inflight->ran_us = -1; /* report no duration */
    jobq__report_settlement(scheduler, inflight);
    jobq__hooks_poll_if_inserted(scheduler, inflight);
    /* The job died without its undos. They must run after all if it was cancelled meanwhile. */
    if (inflight->disposition.leaves_undos && inflight->status == 0)
        jobq__undo_check_after_death(scheduler, inflight->delivery->id);
}

void jobq__settlement_complete(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->status != 0 && jobq__settlement_handle_error(scheduler, inflight))
        return; /* the job stays among the ended ones, so a later exchange sends it again */

    if (inflight->delivery->is_hook_job)
        jobq__hooks_complete(scheduler, inflight);
    else
        report_and_follow_up(scheduler, inflight);
    jobq__jobs_drop(scheduler, inflight);
}

void jobq__settlement_abandon_all(jobq__scheduler *scheduler)
{
    scheduler->settlements->abandoned = true;
    jobq__arena_reset(&scheduler->arena);
    while (scheduler->jobs->ended.first) {
        jobq__inflight *inflight = scheduler->jobs->ended.first;

        /* An earlier exchange may have stored the outcome and only lost its reply. */
        inflight->status = inflight->maybe_settled ? JOBQ_EUNKNOWN : JOBQ_ECONNECT;
        jobq__settlement_complete(scheduler, inflight);
    }
}

/* ---- updates, after which the job is still reserved ------------------------------------------ */

void jobq__settlement_set_update(jobq__scheduler *scheduler, size_t n, jobq__inflight *inflight,
                                 uint8_t op)
{
    const jobq__delivery *delivery = inflight->delivery;
    jobq_settlement *out = &scheduler->settlements->items[n];

    *out = (jobq_settlement){.token = delivery->token, .op = op, .counters = delivery->counters};
    out->id = jobq__slice(delivery->id, strlen(delivery->id));
    out->queue = jobq__slice(delivery->queue, delivery->queue_n);
    if (op == JOBQ_OP_PROGRESS)
        out->stored_result = jobq__slice(inflight->progress.p, inflight->progress.n);
    scheduler->settlements->jobs[n] = inflight;
}

bool jobq__settlement_is_update(const jobq_settlement *settlement)
{
    return settlement->op == JOBQ_OP_FREE_KEY || settlement->op == JOBQ_OP_PROGRESS ||
           settlement->op == JOBQ_OP_STARTED;
}
