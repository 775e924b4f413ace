/* SPDX-License-Identifier: MIT */
#include "worker/engine/settle/report.h"

#include "config/settings.h"
#include "driver/common/lane.h"
#include "worker/engine/event_queue.h"

static bool is_failure(jobq_outcome outcome)
{
    return outcome == JOBQ_OUTCOME_FAILED || outcome == JOBQ_OUTCOME_EXITED ||
           outcome == JOBQ_OUTCOME_TIMED_OUT || outcome == JOBQ_OUTCOME_CRASHED ||
           outcome == JOBQ_OUTCOME_CLEANUP_FAILED;
}

static void add_to_metrics(jobq__engine *engine, const jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;
    /* NULL if the process that fetched the job has crashed since. */
    const jobq_record *record = inflight->record;
    const jobq_slice none = jobq__slice(NULL, 0);
    const bool has_error = inflight->job_error.n > 0;
    const int64_t started_mono_ms = inflight->ended_mono_ms - inflight->ran_us / 1000;
    const int64_t wait_in_worker_ms = jobq__max(started_mono_ms - delivery->delivered_mono_ms, 0);
    const jobq__ended_attempt attempt = {
        /* The job. */
        .queue = jobq__slice(delivery->queue, delivery->queue_n),
        .id = jobq__slice_text(delivery->id),
        .name = jobq__slice(delivery->name, delivery->name_n),
        .version = delivery->version,
        .priority = delivery->priority,
        .header = record ? record->header : none,
        .body = record ? record->body : none,
        .payload_size = record ? (int64_t)record->body.n : 0,
        .group = record ? jobq__lane_group(record->group) : none, /* as the application named it */
        .enqueued_at_ms = delivery->enqueued_at_ms,

        /* This attempt. */
        .worker = engine->id,
        .counters = delivery->counters,
        .wait_ms = delivery->waited_ms + wait_in_worker_ms,
        .run_us = inflight->ran_us,
        .ended_at_ms = jobq__engine_store_now(engine),
        .usage = inflight->usage,
        .has_error = has_error,
        .error_class = has_error ? jobq__inflight_error(inflight, &engine->arena).class_name : none,

        /* The options that say what is kept of a finished job. */
        .history_mb = engine->worker->queue->conf->s.history_mb,
        .tracked = delivery->policy.tracked,
        .dedup_ms = delivery->policy.dedup_ms};

    jobq__metrics_count_outcome(engine->metrics, &attempt, inflight->outcome,
                                &inflight->disposition);
}

static void count_outcome(jobq__engine *engine, const jobq__inflight *inflight)
{
    int counter = jobq__outcome_counter[inflight->outcome]; /* negative if it has none */

    add_to_metrics(engine, inflight);
    if (counter >= 0)
        jobq__engine_count(engine, counter, 1);
    if (inflight->disposition.op == JOBQ_OP_DEAD)
        jobq__engine_count(engine, JOBQ__COUNT_DEAD, 1);
    else if (inflight->disposition.op == JOBQ_OP_REQUEUE)
        jobq__engine_count(engine, JOBQ__COUNT_REQUEUED, 1);
    else if (inflight->disposition.op == JOBQ_OP_RETRY && is_failure(inflight->outcome))
        jobq__engine_count(engine, JOBQ__COUNT_RETRIED, 1);
}

/* Emits the events that depend on the store's reply, or that the job's own process cannot emit. Any
 * failure to store the outcome is reported as job.lease_lost. */
static void emit_events(jobq__engine *engine, const jobq__inflight *inflight, int64_t duration_ms,
                        const jobq__job_error *job_error)
{
    if (inflight->status != 0) {
        jobq__event_queue_add_for_job(engine, "job.lease_lost", inflight, duration_ms, job_error);
        return;
    }
    if (inflight->outcome == JOBQ_OUTCOME_TIMED_OUT)
        jobq__event_queue_add_for_job(engine, "job.timed_out", inflight, duration_ms, job_error);
    else if (inflight->outcome == JOBQ_OUTCOME_CRASHED)
        jobq__event_queue_add_for_job(engine, "job.crashed", inflight, duration_ms, job_error);
    if (inflight->disposition.op == JOBQ_OP_RETRY && is_failure(inflight->outcome))
        jobq__event_queue_add_for_job(engine, "job.retrying", inflight, duration_ms, job_error);
}

/* Logs that a job will be retried because this worker has no handler for it, at most once a minute
 * per name. It skips a job with its own error, such as "written by a newer version". */
static void log_missing_handler(jobq__engine *engine, const jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;
    const bool lacks_version = inflight->outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION;

    if (inflight->disposition.op != JOBQ_OP_RETRY || inflight->job_error.n > 0 ||
        !jobq__engine_should_log(engine, lacks_version ? "version" : "unknown",
                                 jobq__slice_text(delivery->name)))
        return;
    jobq__logger_error(engine->logger,
                       "this worker has no handler for \"%s\" version %d on queue \"%s\" (job %s); "
                       "postponed for %lld s",
                       delivery->name, (int)delivery->version, delivery->queue, delivery->id,
                       (long long)((inflight->disposition.delay_ms + 999) / 1000));
}

static void log_and_emit(jobq__engine *engine, const jobq__inflight *inflight)
{
    int64_t duration_ms = inflight->ran_us < 0 ? -1 : inflight->ran_us / 1000;
    bool lacks_handler = jobq__inflight_lacks_handler(inflight);
    jobq__job_error job_error = jobq__inflight_error(inflight, &engine->arena);

    /* A job without a handler has not run, so its end is logged only if it is now dead. */
    if (lacks_handler && inflight->status == 0)
        log_missing_handler(engine, inflight);
    if (!lacks_handler || inflight->disposition.op == JOBQ_OP_DEAD)
        jobq__logger_ended(engine->logger, inflight->delivery, inflight->outcome,
                           &inflight->disposition, duration_ms,
                           inflight->job_error.n > 0 ? &job_error : NULL, inflight->step_detail,
                           inflight->status);
    emit_events(engine, inflight, duration_ms, &job_error);
}

/* Jobs that never started are reported only if they died. */
static bool is_silent(const jobq__inflight *inflight)
{
    return inflight->outcome == JOBQ_OUTCOME_UNSTARTED && inflight->disposition.op != JOBQ_OP_DEAD;
}

/* With JOBQ_EUNKNOWN, the reply was lost, so the outcome is neither known to be stored nor lost. */
static void count_settlement(jobq__engine *engine, const jobq__inflight *inflight)
{
    if (inflight->status == 0)
        count_outcome(engine, inflight);
    else if (is_silent(inflight) || inflight->status == JOBQ_EUNKNOWN)
        return;
    else if (inflight->status == JOBQ_ELEASE)
        jobq__engine_count(engine, JOBQ__COUNT_LEASE_REJECTED, 1);
    else
        jobq__engine_count(engine, JOBQ__COUNT_RESULTS_LOST, 1);
}

void jobq__report_settlement(jobq__engine *engine, const jobq__inflight *inflight)
{
    count_settlement(engine, inflight);
    if (!is_silent(inflight))
        log_and_emit(engine, inflight);
}

/* Errors are not logged during an outage, which has already been reported. */
void jobq__report_flush_metrics(jobq__engine *engine)
{
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    if (jobq__metrics_buffer_flush(engine->metrics, engine->store) == 0)
        return;
    if (engine->input.outage.failures == 0 &&
        jobq__engine_should_log(engine, "metrics", jobq__slice("", 0)))
        jobq__logger_error(engine->logger, "cannot write queue metrics: %s",
                           jobq_error_message(jobq_error_last()));
}
