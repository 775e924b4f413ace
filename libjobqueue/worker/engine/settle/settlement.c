/* SPDX-License-Identifier: MIT
 *
 * Settles ended jobs. For a job that throws on its first try:
 *
 * 1. inflight->outcome says what happened: it failed.
 * 2. jobq__settlement_prepare has the retry policy set inflight->disposition, which says what to
 *    do: retry in 30 s. It builds the settlement from that and the details, such as the error.
 * 3. exchange.c sends the settlements of several jobs in an exchange. It puts the reply for this
 *    job into inflight->status.
 * 4. jobq__settlement_complete logs the failure and frees `inflight`.
 */
#include "worker/engine/settle/settlement.h"

#include <string.h>

#include "config/settings.h"
#include "core/record/result.h"
#include "core/retry/settlement.h"
#include "orchestration/steps/request_undo.h"
#include "util/alloc.h"
#include "util/error.h"
#include "worker/engine/jobs/failure_hooks.h"
#include "worker/engine/jobs/inflight.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/settle/postponed.h"
#include "worker/engine/settle/report.h"
#include "worker/engine/state.h"

int jobq__settlements_init(jobq__engine *engine, size_t capacity)
{
    jobq__settlements *settlements = engine->settlements;
    const size_t max = jobq__store_driver(engine->store)->max_batch;

    settlements->items = jobq__zalloc(capacity * sizeof(*settlements->items));
    settlements->jobs = jobq__zalloc(capacity * sizeof(jobq__inflight *));
    /* A larger exchange would be split into several calls, making a partial failure ambiguous. */
    settlements->max = max > 0 && max < capacity ? max : capacity;
    return settlements->items && settlements->jobs ? 0 : jobq__error_nomem();
}

void jobq__settlements_free(jobq__engine *engine)
{
    jobq__free(engine->settlements->items);
    jobq__free(engine->settlements->jobs);
}

/* ---- pending undos --------------------------------------------------------------------------- */

/* Reads the job's undos from the store, and changes its disposition accordingly. After a store
 * error, this postpones the settlement and returns false. */
static bool review_undos(jobq__engine *engine, jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;
    jobq__undo_review review = {.queue = jobq__slice(delivery->queue, delivery->queue_n),
                                .id = jobq__slice_text(delivery->id),
                                .worker = engine->id,
                                .token = delivery->token,
                                .fence = delivery->fence,
                                .cause = delivery->cause,
                                .error = inflight->job_error,
                                .class_only = delivery->policy.error_class_only,
                                .no_wait = true};
    int rc;

    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__undos_review(engine->store, &review, &inflight->disposition);
    if (rc < 0) {
        if (rc != JOBQ_EBUSY && jobq__engine_should_log(engine, "undos", review.queue))
            jobq__logger_error(engine->logger,
                               "cannot check the undos of job %s, so its outcome is postponed: %s",
                               delivery->id, jobq_error_message(jobq_error_last()));
        jobq__postponed_add(engine, inflight);
        jobq__postponed_back_off(engine);
    } else if (*review.message) { /* the handler has returned, but the job must fail */
        inflight->outcome = JOBQ_OUTCOME_NOT_RETRYABLE;
        jobq__inflight_set_error_message(inflight, review.message);
    }
    return rc == 0;
}

/* Starts the undos of a job that has just become dead, if a cancel request arrived between
 * review_undos and the settlement. */
static void undo_if_cancelled(jobq__engine *engine, const char *id)
{
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    if (jobq__undo_if_cancelled(engine->store, jobq__slice_text(id)) < 0)
        jobq__logger_error(engine->logger,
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

static jobq__ended_delivery describe_attempt(const jobq__engine *engine,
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
        .worker = engine->id,
        .version = delivery->version,
        .outcome = inflight->outcome,
        .started_at_ms = inflight->ran_us < 0 ? ended_at_ms : ended_at_ms - inflight->ran_us / 1000,
        .ended_at_ms = ended_at_ms,
        .now_ms = jobq__engine_store_now(engine),
        .error = inflight->job_error,
        .result = inflight->result_data,
        .progress = jobq__slice(inflight->progress.p,
                                inflight->final_progress_dirty ? inflight->progress.n : 0),
        .revision = jobq__inflight_revision(inflight),
        .usage = inflight->usage,
        .log = inflight->log,
        .started = inflight->ran_us >= 0,
        .had_concurrent_jobs = inflight->had_concurrent_jobs,
        .failure_hook = jobq__hooks_is_needed(engine, inflight),
        .class_only = engine->settings->errors == JOBQ__ERRORS_CLASS};
}

bool jobq__settlement_prepare(jobq__engine *engine, jobq__inflight *inflight, jobq_settlement *out)
{
    const jobq__delivery *delivery = inflight->delivery;
    /* A job with pending undos runs again before it becomes dead. */
    const bool may_have_steps = delivery->policy.has_attachments || delivery->in_step;
    jobq__ended_delivery ended;

    jobq__jobs_decide(engine, inflight);
    if (jobq__undos_need_review(&inflight->disposition, delivery->cause, may_have_steps) &&
        !review_undos(engine, inflight))
        return false;
    jobq__hooks_adjust_disposition(inflight);
    set_missing_handler_error(inflight);

    ended = describe_attempt(engine, inflight);
    jobq__settlement_build(&ended, &inflight->disposition, &engine->arena, &engine->buf, out);
    /* Leave out the details if the store has rejected them, or if they are those of a finished hook
     * job, of which no record is kept. */
    if (inflight->omit_details || (inflight->delivery->is_hook_job && out->op == JOBQ_OP_DONE))
        out->history = out->error = jobq__slice(NULL, 0);
    return true;
}

/* ---- a refused settlement -------------------------------------------------------------------- */

/* The store's answer is in inflight->status:
 *
 * - JOBQ_EBUSY: another transaction has locked the job. The settlement is sent again later.
 * - JOBQ_EINVAL: the store rejected a value, for example because it is too large. The settlement is
 *   sent again without it.
 * - JOBQ_ELEASE: the job is no longer reserved for this worker. This becomes a success if the
 *   application has completed the job itself, and JOBQ_EUNKNOWN if an earlier call whose reply was
 *   lost may have settled it. */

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
static bool resend_without_details(jobq__engine *engine, jobq__inflight *inflight)
{
    if (inflight->status != JOBQ_EINVAL || inflight->omit_details)
        return false;
    inflight->omit_details = true;
    inflight->final_progress_dirty = false;
    if (inflight->result_data.n > 0)
        jobq__inflight_set_result(
            inflight, jobq__result_error_encode(&engine->buf, JOBQ__RESULT_REJECTED_TEXT));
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
static void mark_done(jobq__engine *engine, jobq__inflight *inflight)
{
    if (inflight->outcome != JOBQ_OUTCOME_DONE)
        jobq__logger_error(engine->logger,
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

/* Handles the error in inflight->status. Returns true if the write must be sent again. Otherwise
 * the status, which this may have changed, is final. */
static bool handle_refusal(jobq__engine *engine, jobq__inflight *inflight)
{
    if (inflight->status == JOBQ_EBUSY) {
        jobq__postponed_add_locked(engine, inflight);
        return true;
    }
    if (fail_if_revision_rejected(inflight) || resend_without_details(engine, inflight))
        return true;

    if (is_done_by_statement(inflight))
        mark_done(engine, inflight);
    if (inflight->status == JOBQ_ELEASE && inflight->maybe_settled)
        inflight->status = JOBQ_EUNKNOWN;
    return false;
}

/* ---- handling the reply ---------------------------------------------------------------------- */

static void report_and_follow_up(jobq__engine *engine, jobq__inflight *inflight)
{
    inflight->outcome = jobq__outcome_to_report(inflight->outcome, &inflight->disposition);
    if (inflight->outcome == JOBQ_OUTCOME_UNSTARTED)
        inflight->ran_us = -1; /* report no duration */
    jobq__report_settlement(engine, inflight);
    jobq__hooks_poll_if_inserted(engine, inflight);
    /* The job died without its undos. They must run after all if it was cancelled meanwhile. */
    if (inflight->disposition.leaves_undos && inflight->status == 0)
        undo_if_cancelled(engine, inflight->delivery->id);
}

void jobq__settlement_complete(jobq__engine *engine, jobq__inflight *inflight)
{
    if (inflight->status != 0 && handle_refusal(engine, inflight))
        return; /* the job stays among the ended ones, so a later exchange sends it again */

    if (inflight->delivery->is_hook_job)
        jobq__hooks_complete(engine, inflight);
    else
        report_and_follow_up(engine, inflight);
    jobq__jobs_drop(engine, inflight);
}

void jobq__settlement_abandon_all(jobq__engine *engine)
{
    engine->settlements->abandoned = true;
    jobq__arena_reset(&engine->arena);
    while (engine->jobs->ended.first) {
        jobq__inflight *inflight = engine->jobs->ended.first;

        /* An earlier exchange may have stored the outcome and only lost its reply. */
        inflight->status = inflight->maybe_settled ? JOBQ_EUNKNOWN : JOBQ_ECONNECT;
        jobq__settlement_complete(engine, inflight);
    }
}

/* ---- updates, after which the job is still reserved ------------------------------------------ */

void jobq__settlement_set_update(jobq__engine *engine, size_t n, jobq__inflight *inflight,
                                 uint8_t op)
{
    const jobq__delivery *delivery = inflight->delivery;
    jobq_settlement *out = &engine->settlements->items[n];

    *out = (jobq_settlement){.token = delivery->token, .op = op, .counters = delivery->counters};
    out->id = jobq__slice(delivery->id, strlen(delivery->id));
    out->queue = jobq__slice(delivery->queue, delivery->queue_n);
    if (op == JOBQ_OP_PROGRESS)
        out->stored_result = jobq__slice(inflight->progress.p, inflight->progress.n);
    engine->settlements->jobs[n] = inflight;
}

bool jobq__settlement_is_update(const jobq_settlement *settlement)
{
    return settlement->op == JOBQ_OP_FREE_KEY || settlement->op == JOBQ_OP_PROGRESS ||
           settlement->op == JOBQ_OP_STARTED;
}
