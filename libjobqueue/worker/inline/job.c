/* SPDX-License-Identifier: MIT
 *
 * The running job of an inline worker: its start, its end and the handler's calls on it. `job` is
 * the handler's record of it, and state->current the scheduler's.
 */
#include "worker/inline/job.h"

#include "util/clock.h"
#include "worker/common/handlers.h"
#include "worker/common/readiness.h"
#include "worker/common/trace.h"
#include "worker/scheduler/accept.h"
#include "worker/scheduler/exchange.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/resolve.h"

/* Nothing renews the lease while a job with a timeout runs, so it covers that timeout, its grace
 * period and a margin of one normal lease. */
int64_t jobq__inline_lease(const jobq__scheduler *scheduler, const jobq__policy *policy)
{
    return policy->timeout_ms > 0
               ? policy->timeout_ms + policy->timeout_grace_ms + scheduler->settings->lease_ms
               : scheduler->settings->lease_ms;
}

/* A job without a timeout can outlast any lease, so a thread renews its lease while it runs. */
void jobq__inline_ensure_heartbeat(struct jobq__inline *state, const jobq__delivery *delivery)
{
    const jobq__scheduler *scheduler = state->scheduler;

    if (state->timer.timeout_at_ms > 0 || state->heartbeat)
        return;
    if (jobq__heartbeat_start(scheduler->worker->queue, scheduler->id, delivery->token,
                              scheduler->settings->lease_ms, &state->heartbeat) < 0)
        jobq__logger_error(scheduler->logger,
                           "cannot start a thread to renew the lease of job %s; it may run "
                           "twice unless its handler calls extend()",
                           delivery->id);
}

/* A worker that has fetched a job is registered in the store and ready. This tells health checks
 * and systemd so, because the worker's loop cannot while the handler runs. */
static void report_worker_ready(struct jobq__inline *state)
{
    jobq__scheduler *scheduler = state->scheduler;

    atomic_store(&scheduler->control_block->registered, 1);
    jobq__ready_set(scheduler->worker, true); /* the handler may query readiness */
    jobq__notify_tick(&state->notifier, scheduler->control_block, state->started_us / 1000);
}

static void log_job_start(const jobq__scheduler *scheduler, const jobq__delivery *delivery)
{
    if (scheduler->settings->verbose && !delivery->is_hook_job && !delivery->policy.unresolved)
        jobq__logger_processing(scheduler->logger, delivery);
}

void jobq__inline_start_job(jobq_worker *worker, jobq__inflight *inflight)
{
    struct jobq__inline *state = worker->inline_state;
    jobq__scheduler *scheduler = state->scheduler;
    const int64_t timeout_ms = inflight->delivery->policy.timeout_ms;

    jobq__jobs_assign(scheduler, inflight);
    state->current = inflight;
    state->started_us = jobq__clock_mono_us();
    jobq__usage_begin(&state->meter, state->started_us);

    state->timer.timeout_received = state->timer.stop_received = false;
    state->timer.timeout_at_ms = timeout_ms > 0 ? state->started_us / 1000 + timeout_ms : 0;
    /* The caller has just renewed the lease to cover this deadline. */
    state->deadline_at_renewal_ms = state->timer.timeout_at_ms;
    jobq__inline_ensure_heartbeat(state, inflight->delivery);
    jobq__inline_timer_set(&state->timer, jobq__inline_timer_due_ms(&state->timer));

    report_worker_ready(state);
    log_job_start(scheduler, inflight->delivery);

    worker->job.ops = &jobq__inline_job_ops;
    worker->job.owner = worker;
    worker->job.started_mono_ms = state->started_us / 1000;
    /* Another thread may have requested a stop just now, which limits the time that the job has. */
    if (atomic_load(&scheduler->control_block->stop) != JOBQ__SHUTDOWN_NONE)
        jobq__inline_begin_drain(state);
}

/* Stops the worker if the job may have left this process in an unknown state. An inline worker
 * cannot replace its own process, so it leaves that to the service manager. */
static void stop_if_unsafe(const struct jobq__inline *state, jobq_outcome outcome)
{
    jobq_worker *worker = state->scheduler->worker;

    if (jobq__worker_is_forked(worker)) /* the handler has forked, and this is the copy */
        return;
    worker->interrupted = worker->abandoned_connection || jobq__worker_needs_restart(&worker->job);
    if (worker->interrupted)
        jobq__inline_stop_interrupted(state, JOBQ__STOP_INTERRUPTED);
    else if (outcome == JOBQ_OUTCOME_EXITED)
        jobq__inline_stop_interrupted(state, JOBQ__STOP_EXITED);
    else if (outcome == JOBQ_OUTCOME_CLEANUP_FAILED)
        jobq__inline_stop_interrupted(state, JOBQ__STOP_CLEANUP);
}

/* The binding has only looked up the handler. The job starts again with that handler's options. */
static void requeue_resolved(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    jobq__policy policy;

    jobq__jobs_unassign(scheduler, inflight);
    jobq__policy_init(&policy, scheduler->worker->run_conf, scheduler->worker->resolved_conf,
                      /* header */ NULL, /* deadline_base_ms */ 0);
    jobq__accept_resolved(scheduler, inflight->delivery, &policy);
}

static void record_run_metrics(struct jobq__inline *state, jobq__inflight *inflight)
{
    inflight->ran_us = jobq__clock_mono_us() - state->started_us;
    inflight->usage = jobq__usage_end(&state->meter, state->started_us + inflight->ran_us);
    jobq__jobs_count_run(state->scheduler, inflight);
}

static void schedule_rest(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const int64_t rest_ms = scheduler->settings->rest_ms;

    scheduler->input.fetch.rest_until_ms =
        rest_ms > 0 && inflight->ran ? scheduler->now_ms + rest_ms : 0;
}

void jobq__inline_end_current(struct jobq__inline *state, jobq_outcome outcome, int64_t delay_ms)
{
    jobq__scheduler *scheduler = state->scheduler;
    jobq__inflight *inflight = state->current;
    char log_buffer[JOBQ__JOB_LOG_MAX];

    jobq__inline_timer_set(&state->timer, 0);
    /* A job that has asked to resume later has the outcome SUSPENDED even if its handler then
     * called exit(). The safety of the process depends on how the handler really ended. */
    stop_if_unsafe(state, outcome == JOBQ_OUTCOME_SUSPENDED ? scheduler->worker->job.handler_outcome
                                                            : outcome);
    jobq__heartbeat_stop(state->heartbeat);
    state->heartbeat = NULL;
    state->current = NULL;
    scheduler->now_ms = jobq__clock_mono_ms();
    if (jobq__resolve_can_requeue(inflight, outcome)) {
        requeue_resolved(scheduler, inflight);
        return;
    }

    inflight->delay_ms = delay_ms;
    jobq__inflight_set_log(inflight,
                           jobq__log_ring_read(scheduler->worker->job.own_log, log_buffer));
    if (jobq__outcome_was_started(outcome)) {
        record_run_metrics(state, inflight);
        schedule_rest(scheduler, inflight);
    }
    jobq__jobs_end(scheduler, inflight, outcome);
}

static void attach_result(struct jobq__inline *state, jobq_job *job)
{
    jobq__job_encode_result(job, /* with_result */ true, &state->result_data);
    jobq__inflight_set_result(state->current,
                              jobq__slice(state->result_data.p, state->result_data.n));
}

/* A retried job has no result, so the revision uses that buffer. Returns false if out of memory. */
static bool attach_revision(jobq__inflight *inflight, const jobq_job *job)
{
    jobq__inflight_set_result(inflight, job->revision);
    return inflight->result_data.n > 0;
}

int jobq__inline_settle(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    jobq_worker *worker = job->owner;
    struct jobq__inline *state = worker->inline_state;
    const int rc = check_current(job);

    if (rc < 0)
        return rc;
    jobq__stdio_guard_restore(&worker->stdio);
    state->current->delivery->cause = job->cause;
    jobq__inflight_set_step_detail(state->current, job->step_detail);
    if (!jobq__job_error_is_empty(&job->job_error))
        jobq__inflight_set_error(state->current, &job->job_error);

    if (jobq__job_has_stored_result(job) && outcome == JOBQ_OUTCOME_DONE && jobq_job_is_kept(job)) {
        attach_result(state, job);
    } else if (jobq__job_revision(job, outcome).p) {
        if (!attach_revision(state->current, job))
            outcome = JOBQ_OUTCOME_STOPPED; /* repeats the attempt without using a try */
    }
    jobq__inline_end_current(state, outcome, delay_ms);
    return 0;
}

void jobq__inline_fatal(jobq_worker *worker, const char *text, size_t n)
{
    struct jobq__inline *state = worker->inline_state;
    jobq__job_error job_error = {.message = jobq__slice(text, text ? n : 0)};

    if (!state->current)
        return;
    jobq__trace_attach(jobq__trace_of(worker), &job_error);
    jobq__inflight_set_error(state->current, &job_error);
    jobq__inline_end_current(state, JOBQ_OUTCOME_CRASHED, /* no delay given */ -1);
    /* Store the outcome now, and fetch nothing. */
    jobq__exchange_run(state->scheduler, /* want */ 0, /* want_rescued */ 0);
    jobq__logger_tick(state->scheduler->logger, state->scheduler->now_ms);
}
