/* SPDX-License-Identifier: MIT
 *
 * Turns fetched records into in-flight jobs, builds their settlements, and reports the results in
 * the log, metrics and events. The retry policy itself is in core/job/retry.c.
 */
#include <string.h>

#include "util/alloc.h"
#include "util/rng.h"
#include "worker/common/handlers.h"
#include "worker/scheduler/scheduler.h"

/* ---- accept ---------------------------------------------------------------------------------- */

static void copy_texts(jobq__delivery *delivery, const jobq_record *record)
{
    size_t id_n = record->id.n < sizeof(delivery->id) ? record->id.n : sizeof(delivery->id) - 1;

    delivery->queue_n =
        (uint16_t)(record->queue.n < sizeof(delivery->queue) ? record->queue.n
                                                             : sizeof(delivery->queue) - 1);
    delivery->name_n =
        (uint16_t)(record->name.n < sizeof(delivery->name) ? record->name.n
                                                           : sizeof(delivery->name) - 1);
    memcpy(delivery->id, record->id.p, id_n);
    delivery->id[id_n] = '\0';
    memcpy(delivery->queue, record->queue.p, delivery->queue_n);
    delivery->queue[delivery->queue_n] = '\0';
    memcpy(delivery->name, record->name.p, delivery->name_n);
    delivery->name[delivery->name_n] = '\0';
}

static void copy_numbers(jobq__scheduler *scheduler, jobq__delivery *delivery,
                         const jobq_record *record)
{
    delivery->token = record->token;
    delivery->counters = record->counters;
    delivery->fence = record->fence;
    delivery->enqueued_at_ms = record->enqueued_at_ms;
    delivery->deadline_base_ms = record->deadline_base_ms;
    delivery->version = record->version;
    delivery->hook = jobq__queue_is_internal(record->queue);
    delivery->priority = record->priority;
    delivery->delivered_at_ms = jobq__scheduler_store_now(scheduler);
    delivery->delivered_mono_ms = scheduler->now_ms;
    delivery->number = 0;
    delivery->slot = 0;
}

static jobq_slice name_of(const jobq__delivery *delivery)
{
    return jobq__slice(delivery->name, delivery->name_n);
}

static jobq_outcome missing_handler_outcome(const jobq__scheduler *scheduler,
                                            const jobq__delivery *delivery)
{
    const jobq_worker *worker = scheduler->worker;

    for (size_t i = 0; i < worker->handler_count; i++)
        if (jobq__slice_equal(jobq__slice(worker->handlers[i].name, worker->handlers[i].name_n),
                              name_of(delivery)))
            return JOBQ_OUTCOME_UNSUPPORTED_VERSION;
    return JOBQ_OUTCOME_UNKNOWN_NAME;
}

/* A job written by a newer library is snoozed without a time limit, until a newer worker takes
 * it. */
static void snooze_newer_format(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;

    inflight->delivery->policy.unknown_handler_timeout_ms = -1;
    if (jobq__scheduler_should_log(scheduler, "newer", name_of(delivery)))
        jobq__logger_error(scheduler->logger,
                           "job %s (\"%s\") was written by a newer version of the library; it "
                           "waits for a newer worker",
                           delivery->id, delivery->name);
    jobq__delivery_set_error_message(inflight,
                                     "the job was written by a newer version of the library");
    jobq__delivery_end(scheduler, inflight, JOBQ_OUTCOME_UNSUPPORTED_VERSION);
}

/* Lets clients that wait for the result see why there is none. */
static void set_result_error(jobq__scheduler *scheduler, jobq__inflight *inflight, const char *text)
{
    const jobq__stored_result result_data = {.error = jobq__slice_text(text)};

    jobq__stored_result_write(&scheduler->buf, &result_data);
    jobq__inflight_copy_result(scheduler, inflight, &scheduler->buf);
}

static void bury_at_start(jobq__scheduler *scheduler, jobq__inflight *inflight, int how, int reason)
{
    jobq__retry_reject(&inflight->delivery->policy, &inflight->delivery->counters, how, reason,
                       &inflight->disposition);
    inflight->decided = true;
    if (how == JOBQ__START_DROP && inflight->disposition.keep_ms > 0 &&
        !inflight->disposition.keep_tombstone)
        set_result_error(scheduler, inflight, JOBQ__DROPPED_TEXT);
    if (reason == JOBQ__REASON_CRASHED)
        jobq__delivery_set_error_message(inflight, JOBQ__LOST_TEXT);
    jobq__delivery_end(scheduler, inflight, JOBQ_OUTCOME_UNSTARTED);
}

/* The resolver's handler may allow more attempts than the worker does. The worker's crash limit
 * still applies to a rescued job, because the resolver itself may be what kills the worker. */
static bool awaits_handler_limits(const jobq__inflight *inflight, int reason)
{
    const jobq__policy *policy = &inflight->delivery->policy;
    const bool crash_loop = inflight->record->was_rescued && policy->max_crashes > 0 &&
                            inflight->delivery->counters.crashes >= policy->max_crashes;

    return policy->unresolved && reason != JOBQ__REASON_EXPIRED && !crash_loop;
}

/* Ends the job if it must not be passed to a handler. */
static void decide_start(jobq__scheduler *scheduler, jobq__inflight *inflight, int header_problem)
{
    jobq__delivery *delivery = inflight->delivery;
    int reason = 0, how = jobq__retry_may_start(&delivery->policy, &delivery->counters,
                                                delivery->delivered_at_ms, &reason);

    if (inflight->record->cancel) {
        jobq__control_cancel(scheduler, inflight, inflight->record->cancel);
    } else if (header_problem == JOBQ_EUNSUPPORTED) {
        snooze_newer_format(scheduler, inflight);
    } else if (header_problem != 0) {
        jobq__delivery_set_error_message(inflight, jobq_error_message(jobq_error_last()));
        jobq__delivery_end(scheduler, inflight, JOBQ_OUTCOME_UNDECODABLE);
    } else if (how != JOBQ__START_RUN && !awaits_handler_limits(inflight, reason)) {
        bury_at_start(scheduler, inflight, how, reason);
    } else if (delivery->handler < 0 && !scheduler->worker->has_resolver) {
        jobq__delivery_end(scheduler, inflight, missing_handler_outcome(scheduler, delivery));
    } else if (!jobq__hooks_are_run(scheduler, delivery)) {
        jobq__delivery_end(scheduler, inflight, JOBQ_OUTCOME_DONE);
    }
}

static void hold(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    inflight->phase = JOBQ__INFLIGHT_PREFETCHED;
    scheduler->hooks += inflight->delivery->hook;
    scheduler->s.hooks_open += inflight->delivery->hook;
    if (inflight->delivery->hook) /* hooks are rare and run first */
        jobq__inflight_list_prepend(&scheduler->held, inflight);
    else
        jobq__inflight_list_append(&scheduler->held, inflight);
    atomic_store(&inflight->delivery->state, JOBQ__DELIVERY_PREFETCHED);
}

static void count_received(jobq__scheduler *scheduler, const jobq__delivery *delivery)
{
    if (delivery->hook)
        return;
    jobq__scheduler_count(scheduler, JOBQ__COUNT_RECEIVED, 1);
    atomic_store_explicit(&scheduler->control_block->counters[JOBQ__COUNT_LAST_AGE],
                          delivery->delivered_at_ms - delivery->enqueued_at_ms,
                          memory_order_relaxed);
    if (delivery->fence == 1) /* count only the first delivery */
        jobq__metrics_count_push(scheduler->tally, jobq__slice(delivery->queue, delivery->queue_n),
                                 delivery->enqueued_at_ms, delivery->delivered_at_ms);
}

void jobq__delivery_apply_policy(jobq__scheduler *scheduler, jobq__inflight *inflight,
                                 const jobq__policy *policy)
{
    const jobq_record *record = inflight->record;
    jobq__delivery *delivery = inflight->delivery;
    jobq__header header = {0};
    const int problem = jobq__envelope_read(record->header, &inflight->fetch->batch.arena, &header);

    delivery->policy = *policy;
    jobq__policy_apply_header(&delivery->policy, problem ? NULL : &header,
                              record->deadline_base_ms);
    if (delivery->hook)
        jobq__hooks_limit(&delivery->policy);
    delivery->write_ahead =
        policy->unresolved ? 0 : jobq__write_ahead_needs(scheduler, delivery, record->was_rescued);
    decide_start(scheduler, inflight, problem);
}

/* Returns NULL if no entry is free, which the fetch size normally prevents. */
jobq__inflight *jobq__delivery_accept(jobq__scheduler *scheduler, const jobq_record *record,
                                      jobq__fetch_batch *fetch)
{
    jobq__inflight *inflight = jobq__scheduler_allocate(scheduler);
    jobq__delivery *delivery;
    const jobq_conf *conf;
    const jobq__policy *resolved;
    jobq__policy policy;

    if (!inflight)
        return NULL;
    delivery = inflight->delivery;
    inflight->record = record;
    inflight->fetch = fetch;
    fetch->jobs++;
    copy_texts(delivery, record);
    copy_numbers(scheduler, delivery, record);
    delivery->handler =
        jobq__worker_match_handler(scheduler->worker, record->queue, record->name, record->version);
    conf = jobq__worker_handler_conf(scheduler->worker, delivery->handler);
    delivery->concurrency = delivery->hook ? 1 : jobq__handler_concurrency(conf);
    resolved = conf ? NULL : jobq__resolve_lookup(scheduler, delivery->name);
    jobq__policy_init(&policy, scheduler->worker->run_conf, conf, NULL, 0);
    policy.unresolved =
        !conf && scheduler->worker->has_resolver && scheduler->worker->expects_resolved_options;
    hold(scheduler, inflight);
    count_received(scheduler, delivery);
    jobq__delivery_apply_policy(scheduler, inflight, resolved ? resolved : &policy);
    return inflight;
}

/* ---- building settlements -------------------------------------------------------------------- */

/* The error is omitted if memory runs out. */
void jobq__delivery_set_error(jobq__inflight *inflight, const jobq__job_error *job_error)
{
    jobq__buf buf = {0};

    jobq__job_error_write(&buf, job_error);
    jobq__free(inflight->own_job_error);
    inflight->own_job_error = buf.p;
    inflight->job_error = jobq__slice(buf.p, buf.p ? buf.n : 0);
}

void jobq__delivery_set_error_message(jobq__inflight *inflight, const char *message)
{
    const jobq__job_error job_error = {.message = jobq__slice_text(message)};

    jobq__delivery_set_error(inflight, &job_error);
}

void jobq__delivery_decide(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;
    jobq__attempt_end end = {.outcome = inflight->outcome,
                             .delay_ms = inflight->delay_ms,
                             .cancelled = inflight->cancel != JOBQ_CANCEL_NONE};

    if (inflight->decided)
        return;
    if (inflight->outcome == JOBQ_OUTCOME_UNKNOWN_NAME ||
        inflight->outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION)
        end.handler_exists_elsewhere = jobq__scheduler_peer_has_handler(scheduler, delivery);
    jobq__retry_decide(
        &delivery->policy, &delivery->counters, &end, jobq__scheduler_store_now(scheduler),
        inflight->outcome == JOBQ_OUTCOME_DONE ? 0 : jobq__rng_unit(), &inflight->disposition);
    inflight->decided = true;
}

static jobq_slice copy_to_arena(jobq__scheduler *scheduler)
{
    const void *p = scheduler->buf.failed
                        ? NULL
                        : jobq__arena_copy(&scheduler->arena, scheduler->buf.p, scheduler->buf.n);

    return jobq__slice(p, p ? scheduler->buf.n : 0);
}

static jobq_slice write_entry(jobq__scheduler *scheduler, const jobq__inflight *inflight,
                              const jobq__job_error *job_error)
{
    const jobq__delivery *delivery = inflight->delivery;
    int64_t ended =
        delivery->delivered_at_ms + (inflight->ended_mono_ms - delivery->delivered_mono_ms);
    jobq__history_entry entry = {.ended_at_ms = ended, .worker = scheduler->id};

    entry.started_at_ms = inflight->ran_us < 0 ? ended : ended - inflight->ran_us / 1000;
    entry.outcome = jobq__slice_text(jobq_outcome_display_name(inflight->outcome));
    entry.shared = inflight->shared;
    entry.class_name = job_error->class_name;
    entry.message = scheduler->settings->errors == 1 ? jobq__slice(NULL, 0) : job_error->message;
    if (inflight->disposition.reason == JOBQ__REASON_CANCELLED && inflight->ran_us < 0)
        entry.message = jobq__slice_text(JOBQ__CANCELLED_TEXT);
    jobq__history_entry_write(&scheduler->buf, &entry);
    return copy_to_arena(scheduler);
}

static jobq_slice write_error(jobq__scheduler *scheduler, const jobq__inflight *inflight,
                              const jobq__job_error *job_error)
{
    jobq__job_error only = {.class_name = job_error->class_name};

    if (scheduler->settings->errors != 1)
        return inflight->job_error;
    jobq__job_error_write(&scheduler->buf, &only);
    return copy_to_arena(scheduler);
}

/* Decodes the job's error into the exchange's arena. The result is empty if there is no error. */
static jobq__job_error read_job_error(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    jobq__job_error job_error = {0};

    if (inflight->job_error.n > 0 &&
        !jobq__job_error_read(inflight->job_error, &scheduler->arena, &job_error))
        job_error = (jobq__job_error){0};
    return job_error;
}

/* A dead job needs an error message even if no handler ran. */
static void set_missing_handler_error(jobq__inflight *inflight)
{
    if (inflight->job_error.n > 0 || inflight->disposition.op != JOBQ_OP_DEAD)
        return;
    if (inflight->outcome == JOBQ_OUTCOME_UNKNOWN_NAME)
        jobq__delivery_set_error_message(inflight, "no handler of that name was found in time");
    else if (inflight->outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION)
        jobq__delivery_set_error_message(inflight, "no handler of that version was found in time");
}

/* Returns the placeholder for a result that the store rejected. */
static jobq_slice encode_rejected_result(jobq__scheduler *scheduler)
{
    const jobq__stored_result result_data = {.error = jobq__slice_text(JOBQ__RESULT_REJECTED_TEXT)};

    jobq__stored_result_write(&scheduler->buf, &result_data);
    return copy_to_arena(scheduler);
}

/* The strings in `out` are valid until the exchange is complete. */
void jobq__delivery_settlement(jobq__scheduler *scheduler, jobq__inflight *inflight,
                               jobq_settlement *out)
{
    const jobq__delivery *delivery = inflight->delivery;
    jobq__job_error job_error;

    jobq__delivery_decide(scheduler, inflight);
    jobq__hooks_adjust_disposition(inflight);
    *out = (jobq_settlement){.token = delivery->token,
                             .op = inflight->disposition.op,
                             .reason = inflight->disposition.reason};
    out->id = jobq__slice(delivery->id, strlen(delivery->id));
    out->queue = jobq__slice(delivery->queue, delivery->queue_n);
    out->delay_ms = inflight->disposition.delay_ms;
    out->keep_ms = inflight->disposition.keep_ms;
    out->keep_tombstone = inflight->disposition.keep_tombstone;
    out->counters = inflight->disposition.counters;
    if (out->op == JOBQ_OP_DONE && out->keep_ms > 0 && !out->keep_tombstone &&
        inflight->result_data.n > 0)
        out->stored_result =
            inflight->omit_details ? encode_rejected_result(scheduler) : inflight->result_data;
    if (out->op == JOBQ_OP_DEAD && inflight->progress_unsaved && !inflight->omit_details)
        out->stored_result = jobq__slice(inflight->progress.p, inflight->progress.n);
    set_missing_handler_error(inflight);
    job_error = read_job_error(scheduler, inflight);
    out->failure_hook = jobq__hooks_build_push(scheduler, inflight, &job_error);
    if (inflight->omit_details || (delivery->hook && out->op == JOBQ_OP_DONE))
        return;
    if (jobq__history_is_recorded(inflight->outcome, out))
        out->history = write_entry(scheduler, inflight, &job_error);
    else if (inflight->disposition.op != JOBQ_OP_DEAD)
        return;
    if (inflight->job_error.n > 0)
        out->error = write_error(scheduler, inflight, &job_error);
}

/* ---- completing settlements ------------------------------------------------------------------ */

/* The counter that each outcome increments; -1 = none. */
static const int counter_of[JOBQ_OUTCOMES] = {
    [JOBQ_OUTCOME_DONE] = JOBQ__COUNT_DONE,
    [JOBQ_OUTCOME_FAILED] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_EXITED] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_TIMED_OUT] = JOBQ__COUNT_TIMED_OUT,
    [JOBQ_OUTCOME_CRASHED] = JOBQ__COUNT_CRASHED,
    [JOBQ_OUTCOME_LEASE_LOST] = -1,
    [JOBQ_OUTCOME_RELEASED] = JOBQ__COUNT_RELEASED,
    [JOBQ_OUTCOME_CLEANUP_FAILED] = JOBQ__COUNT_CLEANUP_FAILED,
    [JOBQ_OUTCOME_STOPPED] = -1, /* the master counts drain timeouts */
    [JOBQ_OUTCOME_FAILED_BY_HANDLER] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_NOT_RETRYABLE] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_UNDECODABLE] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_UNKNOWN_NAME] = -1,
    [JOBQ_OUTCOME_UNSUPPORTED_VERSION] = -1,
    [JOBQ_OUTCOME_UNSTARTED] = -1,
};

static bool is_failure(jobq_outcome outcome)
{
    return outcome <= JOBQ_OUTCOME_CRASHED ? outcome != JOBQ_OUTCOME_DONE
                                           : outcome == JOBQ_OUTCOME_CLEANUP_FAILED;
}

static void count(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;
    int which = counter_of[inflight->outcome];

    jobq__metrics_count_outcome(scheduler->tally, jobq__slice(delivery->queue, delivery->queue_n),
                                jobq__scheduler_store_now(scheduler), inflight->outcome,
                                &inflight->disposition, inflight->ran_us);
    if (which >= 0)
        jobq__scheduler_count(scheduler, which, 1);
    if (inflight->disposition.op == JOBQ_OP_DEAD)
        jobq__scheduler_count(scheduler, JOBQ__COUNT_DEAD, 1);
    else if (inflight->disposition.op == JOBQ_OP_REQUEUE)
        jobq__scheduler_count(scheduler, JOBQ__COUNT_REQUEUED, 1);
    else if (inflight->disposition.op == JOBQ_OP_RETRY && is_failure(inflight->outcome))
        jobq__scheduler_count(scheduler, JOBQ__COUNT_RETRIED, 1);
}

static void emit_events(jobq__scheduler *scheduler, const jobq__inflight *inflight,
                        int64_t duration_ms, const jobq__job_error *job_error)
{
    if (inflight->status != 0) {
        jobq__event_queue_add_for_job(scheduler, "job.lease_lost", inflight, duration_ms,
                                      job_error);
        return;
    }
    if (inflight->outcome == JOBQ_OUTCOME_TIMED_OUT)
        jobq__event_queue_add_for_job(scheduler, "job.timed_out", inflight, duration_ms, job_error);
    else if (inflight->outcome == JOBQ_OUTCOME_CRASHED)
        jobq__event_queue_add_for_job(scheduler, "job.crashed", inflight, duration_ms, job_error);
    if (inflight->disposition.op == JOBQ_OP_RETRY && is_failure(inflight->outcome))
        jobq__event_queue_add_for_job(scheduler, "job.retrying", inflight, duration_ms, job_error);
}

static void log_snoozed(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;
    bool version = inflight->outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION;

    if (inflight->disposition.op != JOBQ_OP_RETRY || inflight->job_error.n > 0 ||
        !jobq__scheduler_should_log(scheduler, version ? "version" : "unknown", name_of(delivery)))
        return;
    jobq__logger_error(
        scheduler->logger,
        "no handler here for \"%s\" version %d on queue \"%s\" (job %s); postponed for %lld s",
        delivery->name, (int)delivery->version, delivery->queue, delivery->id,
        (long long)((inflight->disposition.delay_ms + 999) / 1000));
}

static void report_outcome(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    int64_t duration_ms = inflight->ran_us < 0 ? -1 : inflight->ran_us / 1000;
    bool snoozed = inflight->outcome == JOBQ_OUTCOME_UNKNOWN_NAME ||
                   inflight->outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION;
    jobq__job_error job_error = read_job_error(scheduler, inflight);

    if (snoozed && inflight->status == 0)
        log_snoozed(scheduler, inflight);
    if (!snoozed || inflight->disposition.op == JOBQ_OP_DEAD)
        jobq__logger_ended(scheduler->logger, inflight->delivery, inflight->outcome,
                           &inflight->disposition, duration_ms,
                           inflight->job_error.n > 0 ? &job_error : NULL, inflight->status);
    emit_events(scheduler, inflight, duration_ms, &job_error);
}

/* If the store rejected a value, the settlement is retried once without the error and result. */
static bool retry_without_details(jobq__inflight *inflight)
{
    if (inflight->status != JOBQ_EINVAL || inflight->omit_details)
        return false;
    inflight->omit_details = true;
    return true;
}

/* Jobs that never started are reported only if they died. */
static bool is_silent(const jobq__inflight *inflight)
{
    return inflight->outcome == JOBQ_OUTCOME_UNSTARTED && inflight->disposition.op != JOBQ_OP_DEAD;
}

static void count_settlement(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    if (inflight->status == 0)
        count(scheduler, inflight);
    else if (is_silent(inflight) || inflight->status == JOBQ_EUNKNOWN)
        return;
    else if (inflight->status == JOBQ_ELEASE)
        jobq__scheduler_count(scheduler, JOBQ__COUNT_LEASE_REJECTED, 1);
    else
        jobq__scheduler_count(scheduler, JOBQ__COUNT_RESULTS_LOST, 1);
}

static void report_settlement(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    count_settlement(scheduler, inflight);
    if (!is_silent(inflight))
        report_outcome(scheduler, inflight);
    jobq__hooks_died(scheduler, inflight);
}

/* The application completed the job in its own transaction, which overrides the handler's
 * outcome. */
static void mark_done(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->outcome != JOBQ_OUTCOME_DONE)
        jobq__logger_error(scheduler->logger,
                           "job %s (\"%s\") was ended as done by its own statement; that its "
                           "attempt ended as %s changes nothing",
                           inflight->delivery->id, inflight->delivery->name,
                           jobq_outcome_display_name(inflight->outcome));
    inflight->status = 0;
    inflight->outcome = JOBQ_OUTCOME_DONE;
    inflight->job_error = jobq__slice(NULL, 0);
    inflight->disposition =
        (jobq__disposition){.op = JOBQ_OP_DONE, .counters = inflight->delivery->counters};
}

void jobq__delivery_complete(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (retry_without_details(inflight))
        return;
    if (jobq__inflight_done_by_statement(inflight))
        mark_done(scheduler, inflight);
    if (inflight->status == JOBQ_ELEASE && inflight->maybe_settled)
        inflight->status = JOBQ_EUNKNOWN;
    if (inflight->delivery->hook)
        jobq__hooks_complete(scheduler, inflight);
    else
        report_settlement(scheduler, inflight);
    jobq__scheduler_drop(scheduler, inflight);
}
