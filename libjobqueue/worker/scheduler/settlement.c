/* SPDX-License-Identifier: MIT
 *
 * Builds the settlements of ended jobs and handles the store's replies. A settlement is the store
 * write that makes a job done, dead or ready again, as decided by the retry policy (the
 * "disposition"). Settlements are sent in an exchange, the store call that also fetches jobs.
 *
 * exchange.c calls jobq__settlement_prepare before that call. Afterwards it puts the reply into the
 * job's `status` and calls jobq__settlement_complete. The status is 0 or an error code:
 * - JOBQ_EBUSY: another transaction has locked the job. The settlement is postponed and sent again.
 * - JOBQ_EINVAL: the store rejected a value, for example because it is too large.
 * - JOBQ_ELEASE: the job is no longer reserved for this worker.
 * - JOBQ_EUNKNOWN: the same, but an earlier call whose reply was lost may have settled it.
 *
 * A job stays in scheduler->jobs->ended until jobq__jobs_drop frees it. If its reply is handled
 * without dropping the job, a later exchange therefore builds and sends its settlement again.
 */
#include "worker/scheduler/settlement.h"

#include <string.h>

#include "core/job/result.h"
#include "core/job/settlement.h"
#include "orchestration/steps/request_undo.h"
#include "orchestration/steps/undo_review.h"
#include "util/alloc.h"
#include "util/error.h"
#include "worker/scheduler/failure_hooks.h"
#include "worker/scheduler/hook_job.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/report.h"

enum {
    RESEND_MIN_MS = 2, /* most locks last only until another process has committed */
    RESEND_MAX_MS = 500,
    LOG_LOCK_AFTER_MS = 1000
};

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

/* ---- postponing ------------------------------------------------------------------------------ */

bool jobq__settlement_is_due(const jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    return !inflight->postponed || scheduler->now_ms >= scheduler->input.deadlines.resend_at_ms;
}

/* Doubles the delay, which all postponed settlements share, and starts it anew. */
static void back_off(jobq__scheduler *scheduler)
{
    int64_t *delay_ms = &scheduler->settlements->resend_delay_ms;

    *delay_ms = *delay_ms ? 2 * *delay_ms : RESEND_MIN_MS;
    if (*delay_ms > RESEND_MAX_MS)
        *delay_ms = RESEND_MAX_MS;
    scheduler->input.deadlines.resend_at_ms = scheduler->now_ms + *delay_ms;
}

/* Sets when to send the postponed settlements again. `resent` says that they were just tried. */
void jobq__settlement_schedule_resend(jobq__scheduler *scheduler, bool resent)
{
    if (scheduler->jobs->postponed_count == 0) {
        scheduler->settlements->resend_delay_ms = 0;
        scheduler->input.deadlines.resend_at_ms = 0;
    } else if (resent) {
        back_off(scheduler);
    }
}

static void postpone_locked_job(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    jobq__jobs_postpone(scheduler, inflight);
    if (scheduler->now_ms - inflight->ended_mono_ms >= LOG_LOCK_AFTER_MS &&
        jobq__scheduler_should_log(scheduler, "locked", jobq__slice("", 0)))
        jobq__logger_info(scheduler->logger,
                          "Job %s is locked by another transaction; its outcome will be stored "
                          "when that ends",
                          inflight->delivery->id);
}

/* ---- undos ----------------------------------------------------------------------------------- */

/* A handler may consist of steps, and a step may have an "undo" that compensates it, as in a saga.
 * If a job has charged a card and is then cancelled, it must run once more to refund the charge,
 * instead of becoming dead at once.
 *
 * Reads the job's undos from the store, and changes its disposition accordingly. After a store
 * error, this postpones the settlement and returns false. */
static bool adjust_for_undos(jobq__scheduler *scheduler, jobq__inflight *inflight)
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
        jobq__jobs_postpone(scheduler, inflight);
        back_off(scheduler);
    } else if (*review.message) { /* the handler has returned, but the job must fail */
        inflight->outcome = JOBQ_OUTCOME_NOT_RETRYABLE;
        jobq__inflight_set_error_message(inflight, review.message);
    }
    return rc == 0;
}

/* Starts the undos of a job that has just become dead, if a cancel request arrived between
 * adjust_for_undos and the settlement. */
static void undo_if_cancelled(jobq__scheduler *scheduler, const char *id)
{
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    if (jobq__undo_if_cancelled(scheduler->store, jobq__slice_text(id)) < 0)
        jobq__logger_error(scheduler->logger,
                           "cannot check whether the dead job %s must be undone: %s", id,
                           jobq_error_message(jobq_error_last()));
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

/* Collects what is stored about the attempt. ran_us is negative if the handler never started. */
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

/* Builds the settlement in *out. Returns false if the job must wait for a later exchange. */
bool jobq__settlement_prepare(jobq__scheduler *scheduler, jobq__inflight *inflight,
                              jobq_settlement *out)
{
    const jobq__delivery *delivery = inflight->delivery;
    /* Steps are stored as attachments of the job. */
    const bool may_have_steps = delivery->policy.has_attachments || delivery->in_step;
    jobq__ended_delivery ended;

    jobq__jobs_decide(scheduler, inflight); /* sets the disposition */
    if (jobq__undos_need_review(&inflight->disposition, delivery->cause, may_have_steps) &&
        !adjust_for_undos(scheduler, inflight))
        return false;
    /* A hook job is an internal job that runs the `failed` callback of a dead job. It must not
     * become dead itself, so it counts as done even if it has failed for good. */
    jobq__hooks_adjust_disposition(inflight);
    set_missing_handler_error(inflight);

    ended = describe_attempt(scheduler, inflight);
    jobq__settlement_build(&ended, &inflight->disposition, &scheduler->arena, &scheduler->buf, out);
    /* Leave out the details if the store has rejected them (see resend_without_details), or if they
     * are those of a finished hook job, of which no record is kept. */
    if (inflight->omit_details || (inflight->delivery->is_hook_job && out->op == JOBQ_OP_DONE))
        out->history = out->error = jobq__slice(NULL, 0);
    return true;
}

/* ---- handling the reply ---------------------------------------------------------------------- */

/* A revision is a new payload for the job's retry. If the store has rejected it, the job fails for
 * good, because the retry must not run with the old payload. Returns true in that case, and the
 * next exchange stores the failure. */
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

/* Whether the application has already completed the job. A handler can get an SQL statement for
 * that (jobq_job_done_statement), and commit it together with its own writes. The store then
 * answers the worker's settlement with JOBQ_ELEASE, just as if the lease had expired. */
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

/* Logs and counts the outcome of an application's job, and starts what must follow if the job is
 * now dead: its `failed` callback and its undos. */
static void report_and_follow_up(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    inflight->outcome = jobq__outcome_to_report(inflight->outcome, &inflight->disposition);
    if (inflight->outcome == JOBQ_OUTCOME_UNSTARTED)
        inflight->ran_us = -1; /* report no duration */
    jobq__report_settlement(scheduler, inflight);
    jobq__hooks_poll_if_inserted(scheduler, inflight);
    if (inflight->disposition.leaves_undos && inflight->status == 0)
        undo_if_cancelled(scheduler, inflight->delivery->id);
}

void jobq__settlement_complete(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->status == JOBQ_EBUSY) {
        postpone_locked_job(scheduler, inflight);
        return;
    }
    if (fail_if_revision_rejected(inflight) || resend_without_details(scheduler, inflight))
        return;

    if (is_done_by_statement(inflight))
        mark_done(scheduler, inflight);
    if (inflight->status == JOBQ_ELEASE && inflight->maybe_settled)
        inflight->status = JOBQ_EUNKNOWN;

    if (inflight->delivery->is_hook_job)
        jobq__hooks_complete(scheduler, inflight);
    else
        report_and_follow_up(scheduler, inflight);
    jobq__jobs_drop(scheduler, inflight);
}

/* Reports and frees the ended jobs without storing their outcomes, as if the connection had failed.
 * A stopping worker does this when it gives up on the store. */
void jobq__settlement_abandon_all(jobq__scheduler *scheduler)
{
    scheduler->settlements->abandoned = true;
    jobq__arena_reset(&scheduler->arena);
    while (scheduler->jobs->ended.first) {
        jobq__inflight *inflight = scheduler->jobs->ended.first;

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
