/* SPDX-License-Identifier: MIT
 *
 * Reports finished jobs in the counters, the metrics, the log and events, once the store has
 * replied to their settlement (acknowledgement). A job's `disposition` is what the retry policy
 * decided, and its `status` is 0 if the store recorded that.
 */
#include "worker/scheduler/report.h"

#include "driver/lane.h"
#include "worker/scheduler/event_queue.h"

static bool is_failure(jobq_outcome outcome)
{
    return outcome == JOBQ_OUTCOME_FAILED || outcome == JOBQ_OUTCOME_EXITED ||
           outcome == JOBQ_OUTCOME_TIMED_OUT || outcome == JOBQ_OUTCOME_CRASHED ||
           outcome == JOBQ_OUTCOME_CLEANUP_FAILED;
}

/* Adds an attempt whose outcome was stored to the metrics and the worker's counters. `record` is
 * NULL if the process that fetched the job has crashed since. The store appends an internal suffix
 * to a job's group, which jobq__lane_group removes. */
static void count_outcome(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;
    /* The time for which the job waited in this worker before it started. */
    const int64_t prefetched_ms =
        inflight->ended_mono_ms - inflight->ran_us / 1000 - delivery->delivered_mono_ms;
    const jobq__ended_attempt attempt = {
        .queue = jobq__slice(delivery->queue, delivery->queue_n),
        .id = jobq__slice_text(delivery->id),
        .name = jobq__slice(delivery->name, delivery->name_n),
        .header = inflight->record ? inflight->record->header : jobq__slice(NULL, 0),
        .body = inflight->record ? inflight->record->body : jobq__slice(NULL, 0),
        .payload_size = inflight->record ? (int64_t)inflight->record->body.n : 0,
        .worker = scheduler->id,
        .error_class = inflight->job_error.n > 0
                           ? jobq__inflight_error(inflight, &scheduler->arena).class_name
                           : jobq__slice(NULL, 0),
        .history_mb = scheduler->worker->queue->conf->s.history_mb,
        .group =
            inflight->record ? jobq__lane_group(inflight->record->group) : jobq__slice(NULL, 0),
        .counters = delivery->counters,
        .version = delivery->version,
        .priority = delivery->priority,
        .tracked = delivery->policy.tracked,
        .dedup_ms = delivery->policy.dedup_ms,
        .enqueued_at_ms = delivery->enqueued_at_ms,
        .ended_at_ms = jobq__scheduler_store_now(scheduler),
        .wait_ms = delivery->waited_ms + (prefetched_ms > 0 ? prefetched_ms : 0),
        .has_error = inflight->job_error.n > 0,
        .usage = inflight->usage,
        .run_us = inflight->ran_us};
    int counter = jobq__outcome_counter[inflight->outcome]; /* negative if it has none */

    jobq__metrics_count_outcome(scheduler->metrics, &attempt, inflight->outcome,
                                &inflight->disposition);
    if (counter >= 0)
        jobq__scheduler_count(scheduler, counter, 1);
    if (inflight->disposition.op == JOBQ_OP_DEAD)
        jobq__scheduler_count(scheduler, JOBQ__COUNT_DEAD, 1);
    else if (inflight->disposition.op == JOBQ_OP_REQUEUE)
        jobq__scheduler_count(scheduler, JOBQ__COUNT_REQUEUED, 1);
    else if (inflight->disposition.op == JOBQ_OP_RETRY && is_failure(inflight->outcome))
        jobq__scheduler_count(scheduler, JOBQ__COUNT_RETRIED, 1);
}

/* Emits the events that depend on the store's reply, or that the job's own process cannot emit. Any
 * failure to store the outcome is reported as job.lease_lost. */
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

/* Logs that a job was postponed for lack of a handler, at most once a minute per name. A job that
 * has an error was postponed for a more specific reason. */
static void log_missing_handler(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;
    const bool lacks_version = inflight->outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION;

    if (inflight->disposition.op != JOBQ_OP_RETRY || inflight->job_error.n > 0 ||
        !jobq__scheduler_should_log(scheduler, lacks_version ? "version" : "unknown",
                                    jobq__slice_text(delivery->name)))
        return;
    jobq__logger_error(scheduler->logger,
                       "this worker has no handler for \"%s\" version %d on queue \"%s\" (job %s); "
                       "postponed for %lld s",
                       delivery->name, (int)delivery->version, delivery->queue, delivery->id,
                       (long long)((inflight->disposition.delay_ms + 999) / 1000));
}

static void log_and_emit(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    int64_t duration_ms = inflight->ran_us < 0 ? -1 : inflight->ran_us / 1000;
    bool lacks_handler = jobq__inflight_lacks_handler(inflight);
    jobq__job_error job_error = jobq__inflight_error(inflight, &scheduler->arena);

    if (lacks_handler && inflight->status == 0)
        log_missing_handler(scheduler, inflight);
    if (!lacks_handler || inflight->disposition.op == JOBQ_OP_DEAD)
        jobq__logger_ended(scheduler->logger, inflight->delivery, inflight->outcome,
                           &inflight->disposition, duration_ms,
                           inflight->job_error.n > 0 ? &job_error : NULL, inflight->status);
    emit_events(scheduler, inflight, duration_ms, &job_error);
}

/* Jobs that never started are reported only if they died. */
static bool is_silent(const jobq__inflight *inflight)
{
    return inflight->outcome == JOBQ_OUTCOME_UNSTARTED && inflight->disposition.op != JOBQ_OP_DEAD;
}

/* Counts the job's outcome, or the failure to store it. JOBQ_EUNKNOWN means that the reply was
 * lost, so that neither is certain. */
static void count_settlement(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    if (inflight->status == 0)
        count_outcome(scheduler, inflight);
    else if (is_silent(inflight) || inflight->status == JOBQ_EUNKNOWN)
        return;
    else if (inflight->status == JOBQ_ELEASE)
        jobq__scheduler_count(scheduler, JOBQ__COUNT_LEASE_REJECTED, 1);
    else
        jobq__scheduler_count(scheduler, JOBQ__COUNT_RESULTS_LOST, 1);
}

void jobq__report_settlement(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    count_settlement(scheduler, inflight);
    if (!is_silent(inflight))
        log_and_emit(scheduler, inflight);
}

/* Errors are not logged during an outage, which has already been reported. */
void jobq__report_flush_metrics(jobq__scheduler *scheduler)
{
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    if (jobq__metrics_buffer_flush(scheduler->metrics, scheduler->store) == 0)
        return;
    if (scheduler->input.outage.failures == 0 &&
        jobq__scheduler_should_log(scheduler, "metrics", jobq__slice("", 0)))
        jobq__logger_error(scheduler->logger, "cannot write queue metrics: %s",
                           jobq_error_message(jobq_error_last()));
}
