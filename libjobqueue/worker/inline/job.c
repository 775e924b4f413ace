/* SPDX-License-Identifier: MIT
 *
 * The current job of an inline worker, which runs handlers in the calling process.
 *
 * 1. The worker's loop (inline.c) calls jobq__inline_start_job, at the end of this file.
 * 2. The handler runs. Its calls on the job, such as reporting progress, arrive at the functions in
 *    `job_ops`. The loop cannot run meanwhile, so these also look for signals and cancellations.
 * 3. settle_job passes the outcome to the scheduler, the code that fetches jobs and stores their
 *    outcomes.
 *
 * The job has two records: the handler's (`job`), and the scheduler's (state->current, also called
 * `inflight`). The latter's `delivery` has the job's id, options and counters. The scheduler's
 * control block holds the worker's flags, such as "stop" and "paused".
 *
 * Deadlines are on the monotonic clock, and 0 means no deadline.
 */
#include <signal.h>
#include <string.h>

#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"
#include "worker/common/handlers.h"
#include "worker/common/readiness.h"
#include "worker/common/signals.h"
#include "worker/inline/inline.h"
#include "worker/scheduler/accept.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/heartbeat.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/progress.h"
#include "worker/scheduler/resolve.h"

enum { INTERRUPT_REPEAT_MS = 500 };

/* ---- signals and the timer ------------------------------------------------------------------- */

/* A handler is interrupted at its timeout, or when a shutdown has waited long enough for it. A
 * timer then sends a signal, repeatedly. The PHP or Python binding reacts by calling
 * receive_interrupt, which tells it why the handler must end. */

/* Schedules the interrupt signal for the monotonic time at_ms; 0 cancels it. */
static void set_timer(struct jobq__inline *state, int64_t at_ms)
{
    const int64_t delay_ms = jobq__max(at_ms - jobq__clock_mono_ms(), 0);

    if (state->has_timer)
        jobq__os_timer_set(&state->timer, at_ms == 0 ? -1 : delay_ms, INTERRUPT_REPEAT_MS);
}

/* Returns the earlier of the deadlines whose interrupt the handler has not received yet, or 0. */
static int64_t next_interrupt_ms(const struct jobq__inline *state)
{
    const int64_t timeout_at_ms = state->timeout_received ? 0 : state->timeout_deadline_ms;
    const int64_t stop_at_ms = state->stop_received ? 0 : state->drain_deadline_ms;

    if (!state->current)
        return 0;
    if (timeout_at_ms && stop_at_ms)
        return jobq__min(timeout_at_ms, stop_at_ms);
    return timeout_at_ms ? timeout_at_ms : stop_at_ms;
}

/* At the first stop request, starts the time that the job has to finish (the option `drain`). */
static void begin_drain(struct jobq__inline *state)
{
    int64_t drain_ms = state->scheduler->settings->drain_ms;

    jobq__ready_set(state->scheduler->worker, false);
    if (drain_ms > 0 && state->drain_deadline_ms == 0) {
        state->drain_deadline_ms = jobq__clock_mono_ms() + drain_ms;
        set_timer(state, next_interrupt_ms(state));
    }
}

/* The first stop signal lets the job finish. A later SIGTERM or SIGINT interrupts it. */
static void request_stop(struct jobq__inline *state, int signal_number)
{
    jobq__control_block_stop_by_signal(state->scheduler->control_block, signal_number,
                                       /* is_first */ state->stop_signals++ == 0);
    if (state->stop_signals == 1)
        jobq__logger_draining(state->scheduler->logger, state->current != NULL);
}

static void log_status(const struct jobq__inline *state)
{
    jobq__scheduler *scheduler = state->scheduler;
    const jobq__delivery *delivery = state->current ? state->current->delivery : NULL;
    const long long ran = (long long)atomic_load(&scheduler->control_block->jobs_run);

    if (delivery)
        jobq__logger_info(scheduler->logger, "running %s %s for %.1f s; %lld job%s so far",
                          delivery->name, delivery->id,
                          (double)(jobq__clock_mono_us() - state->started_us) / 1e6, ran,
                          jobq__plural(ran));
    else
        jobq__logger_info(scheduler->logger, "idle; %lld job%s so far", ran, jobq__plural(ran));
}

/* Acts on the signals that have arrived since the last call. SIGUSR2 pauses the worker, and SIGCONT
 * resumes it. */
void jobq__inline_handle_signals(struct jobq__inline *state)
{
    int signal_number;

    while ((signal_number = jobq__signals_next()) != 0) {
        if (signal_number == SIGUSR1)
            log_status(state);
        else if (signal_number == SIGUSR2 || signal_number == SIGCONT)
            atomic_store(&state->scheduler->control_block->paused,
                         signal_number == SIGUSR2 ? JOBQ__PAUSED_BY_SIGNAL : 0);
        else if (signal_number == SIGTERM || signal_number == SIGINT || signal_number == SIGQUIT ||
                 signal_number == SIGHUP)
            request_stop(state, signal_number);
    }
    if (atomic_load(&state->scheduler->control_block->stop) != JOBQ__SHUTDOWN_NONE)
        begin_drain(state);
}

/* Makes the worker notice a stop request. A caller in another thread must not change the loop's
 * state. It wakes the loop and fires the timer instead, so that the worker's thread notices the
 * request even while a handler runs. */
void jobq__inline_stop(jobq_worker *worker)
{
    struct jobq__inline *state = worker->inline_state;

    if (pthread_equal(state->thread, pthread_self())) {
        begin_drain(state);
        return;
    }
    jobq__signals_wake();
    if (state->scheduler->settings->drain_ms > 0)
        set_timer(state, JOBQ__DUE_NOW);
}

/* ---- leases, and ending a job ---------------------------------------------------------------- */

/* Returns how long to reserve a job (its lease). Nothing renews the lease while a job with a
 * timeout runs, so it covers that timeout, its grace period and a margin of one normal lease. */
int64_t jobq__inline_lease(const jobq__scheduler *scheduler, const jobq__policy *policy)
{
    return policy->timeout_ms > 0
               ? policy->timeout_ms + policy->timeout_grace_ms + scheduler->settings->lease_ms
               : scheduler->settings->lease_ms;
}

/* Stops the worker because the application's state can no longer be trusted.
 *
 * An interrupted job may have left a transaction open that locks the store. Its outcome then cannot
 * be written while this process lives. A worker that stops by itself would retry that write
 * forever. stop_requested treats the stop like an operator's, which gives up after one lease
 * period. */
static void stop_interrupted(const struct jobq__inline *state, uint32_t reason)
{
    jobq__control_block *control_block = state->scheduler->control_block;

    jobq__control_block_stop(control_block, JOBQ__SHUTDOWN_DRAIN, reason, /* number */ 0);
    atomic_store(&control_block->stop_requested, 1);
    jobq__control_block_set_interrupted(control_block);
}

/* Stops the worker because a database connection of the application is no longer usable. */
void jobq__inline_abandon_connection(jobq_worker *worker)
{
    worker->interrupted = true;
    stop_interrupted(worker->inline_state, JOBQ__STOP_CONNECTION);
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
        stop_interrupted(state, JOBQ__STOP_INTERRUPTED);
    else if (outcome == JOBQ_OUTCOME_EXITED)
        stop_interrupted(state, JOBQ__STOP_EXITED);
    else if (outcome == JOBQ_OUTCOME_CLEANUP_FAILED)
        stop_interrupted(state, JOBQ__STOP_CLEANUP);
}

/* An application can supply handlers on demand, so the worker may not know a job's timeout or tries
 * yet. The first job with such a name is therefore started twice. The first time, the binding only
 * looks up ("resolves") the handler. This function then returns the job to the scheduler, which
 * starts it again with the handler's options (resolved_conf). */
static void requeue_resolved(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    jobq__policy policy;

    jobq__jobs_unassign(scheduler, inflight);
    jobq__policy_init(&policy, scheduler->worker->run_conf, scheduler->worker->resolved_conf, NULL,
                      0);
    jobq__accept_resolved(scheduler, inflight->delivery, &policy);
}

static void record_run_metrics(struct jobq__inline *state, jobq__inflight *inflight)
{
    inflight->ran_us = jobq__clock_mono_us() - state->started_us;
    inflight->usage = jobq__usage_end(&state->meter, state->started_us + inflight->ran_us);
    jobq__jobs_count_run(state->scheduler, inflight);
}

/* Delays the next fetch by the option `rest`, a pause after each job whose handler has run. */
static void schedule_rest(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const int64_t rest_ms = scheduler->settings->rest_ms;

    scheduler->input.fetch.rest_until_ms =
        rest_ms > 0 && inflight->ran ? scheduler->now_ms + rest_ms : 0;
}

/* Ends the running job and queues its outcome, which the scheduler's next store call writes.
 * `delay_ms` is the retry delay that the handler has asked for, or -1. */
void jobq__inline_end_current(struct jobq__inline *state, jobq_outcome outcome, int64_t delay_ms)
{
    jobq__scheduler *scheduler = state->scheduler;
    jobq__inflight *inflight = state->current;
    char log[JOBQ__JOB_LOG_MAX];

    set_timer(state, 0);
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
    jobq__inflight_set_log(inflight, jobq__log_ring_read(scheduler->worker->job.own_log, log));
    if (jobq__outcome_was_started(outcome)) {
        record_run_metrics(state, inflight);
        schedule_rest(scheduler, inflight);
    }
    jobq__jobs_end(scheduler, inflight, outcome);
}

/* ---- the operations of a jobq_job ------------------------------------------------------------ */

/* Returns NULL once the worker has finished. */
static struct jobq__inline *state_of(const jobq_job *job)
{
    return ((const jobq_worker *)job->owner)->inline_state;
}

static int check_current(const jobq_job *job)
{
    struct jobq__inline *state = state_of(job);

    if (!state || !state->current)
        return jobq__error_invalid(job->id, "job %s is already settled", job->id);
    return 0;
}

static void attach_result(struct jobq__inline *state, jobq_job *job)
{
    jobq__job_encode_result(job, /* with_result */ true, &state->result_data);
    jobq__inflight_set_result(state->current,
                              jobq__slice(state->result_data.p, state->result_data.n));
}

/* A handler can ask for a retry with a new payload (a "revision"), as Celery's retry() does. A
 * retried job has no result, so the revision uses that buffer. Returns false if out of memory. */
static bool attach_revision(jobq__inflight *inflight, const jobq_job *job)
{
    jobq__inflight_set_result(inflight, job->revision);
    return inflight->result_data.n > 0;
}

/* Copies the job's error, result or revision to the scheduler's record, and ends the job. */
static int settle_job(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    jobq_worker *worker = job->owner;
    struct jobq__inline *state = worker->inline_state;
    int rc = check_current(job);

    if (rc < 0)
        return rc;
    jobq__stdio_guard_restore(&worker->stdio);
    state->current->delivery->cause = job->cause;
    if (!jobq__job_error_is_empty(&job->job_error))
        jobq__inflight_set_error(state->current, &job->job_error);
    /* A result is only worth storing if the done job is kept. If memory runs out for a revision,
     * the attempt is repeated instead. */
    if (jobq__job_has_stored_result(job) && outcome == JOBQ_OUTCOME_DONE && jobq_job_is_kept(job))
        attach_result(state, job);
    else if (jobq__job_revision(job, outcome).p && !attach_revision(state->current, job))
        outcome = JOBQ_OUTCOME_STOPPED; /* requeues the job without using a try */
    jobq__inline_end_current(state, outcome, delay_ms);
    return 0;
}

static bool is_lease_lost(const jobq_job *job)
{
    struct jobq__inline *state = state_of(job);

    return state && state->current &&
           (state->current->lost || jobq__heartbeat_lost_lease(state->heartbeat));
}

/* Renews the lease and looks for a cancellation. The renewal may reveal that the lease is lost. */
static int extend_job(jobq_job *job)
{
    struct jobq__inline *state = state_of(job);
    int rc = check_current(job);

    if (rc < 0)
        return rc;
    if (!is_lease_lost(job))
        rc = jobq__heartbeat_send(
            state->scheduler, jobq__inline_lease(state->scheduler, &job->policy), state->current);
    if (is_lease_lost(job))
        return jobq__job_lease_lost_error(job);
    if (rc == 0) {
        state->deadline_at_renewal_ms = state->timeout_deadline_ms;
        jobq__control_poll_cancellations(state->scheduler);
    }
    return rc;
}

/* Updates the current job's `cancel` from the store. An ordinary cancellation only sets a flag for
 * the handler. Polling continues after it, because it may become a "hard" one, which interrupts the
 * handler. */
static void poll_cancellation(const struct jobq__inline *state)
{
    if (!state->current->lost && state->current->cancel != JOBQ_CANCEL_HARD)
        jobq__control_poll_cancellations(state->scheduler);
}

static bool is_job_cancelled(const jobq_job *job)
{
    struct jobq__inline *state = state_of(job);
    const jobq__inflight *inflight = state ? state->current : NULL;

    if (inflight)
        poll_cancellation(state);
    return inflight && inflight->cancel != JOBQ_CANCEL_NONE;
}

/* Stores the job's progress. Of the store's errors, only a lost lease is reported to the
 * handler. */
static int report_progress(jobq_job *job)
{
    struct jobq__inline *state = state_of(job);
    int rc = check_current(job);

    if (rc < 0)
        return rc;
    if (is_lease_lost(job))
        return jobq__job_lease_lost_error(job);
    jobq__job_encode_result(job, /* with_result */ false, &state->result_data);
    if (state->result_data.n > 0)
        jobq__progress_record(state->scheduler, state->current, state->result_data.p,
                              state->result_data.n);
    rc = jobq__progress_flush(state->scheduler, state->current);
    jobq__error_clear();
    return rc == JOBQ_ELEASE ? jobq__job_lease_lost_error(job) : 0;
}

/* Lends the worker's store connection to the job for one operation. */
static int acquire_store(jobq_job *job, jobq__job_store_access *access)
{
    struct jobq__inline *state = state_of(job);
    const int rc = check_current(job);

    if (rc < 0)
        return rc;
    access->store = state->scheduler->store;
    access->worker = state->scheduler->id;
    access->lease_ms = state->scheduler->settings->lease_ms;
    return 0;
}

/* Ends that operation. A done statement is SQL with which the handler completes the job in the
 * application's own transaction. If the operation has produced one, the scheduler must expect to
 * find the job already done. */
static void release_store(jobq_job *job, jobq__job_store_access *access, bool for_done_statement)
{
    struct jobq__inline *state = state_of(job);

    if (for_done_statement && access->result == 0)
        state->current->has_done_statement = true;
}

/* ---- the operations for shutdowns and timeouts ----------------------------------------------- */

static bool is_job_stopping(const jobq_job *job)
{
    struct jobq__inline *state = state_of(job);

    if (!state)
        return true;
    jobq__inline_handle_signals(state);
    return atomic_load(&state->scheduler->control_block->stop) != JOBQ__SHUTDOWN_NONE;
}

/* Whether a cancellation or shutdown must interrupt the handler now. A hard one does so at once. */
static bool is_stop_due(const struct jobq__inline *state, int64_t now_ms)
{
    return state->current->cancel == JOBQ_CANCEL_HARD ||
           atomic_load(&state->scheduler->control_block->stop) == JOBQ__SHUTDOWN_HARD ||
           (state->drain_deadline_ms > 0 && now_ms >= state->drain_deadline_ms);
}

static void record_interruption_by_shutdown(const struct jobq__inline *state)
{
    if (atomic_load(&state->scheduler->control_block->stop) != JOBQ__SHUTDOWN_HARD)
        jobq__scheduler_count(state->scheduler, JOBQ__COUNT_DRAIN_EXPIRED, 1);
    stop_interrupted(state, JOBQ__STOP_NONE); /* the shutdown already has a reason */
}

/* Returns the JOBQ_INTERRUPT_* that is due, or NONE. A job receives each kind only once. */
static int receive_interrupt(jobq_job *job)
{
    struct jobq__inline *state = state_of(job);
    int64_t now_ms = jobq__clock_mono_ms();
    int kind = JOBQ_INTERRUPT_NONE;

    if (!state || !state->current)
        return kind;
    jobq__inline_handle_signals(state);
    poll_cancellation(state);
    if (!state->stop_received && is_stop_due(state, now_ms)) {
        state->stop_received = true;
        if (state->current->cancel != JOBQ_CANCEL_HARD)
            record_interruption_by_shutdown(state);
        kind = JOBQ_INTERRUPT_STOP;
    } else if (!state->timeout_received && state->timeout_deadline_ms > 0 &&
               now_ms >= state->timeout_deadline_ms) {
        state->timeout_received = true;
        kind = JOBQ_INTERRUPT_TIMEOUT;
    }
    if (kind != JOBQ_INTERRUPT_NONE)
        set_timer(state, next_interrupt_ms(state));
    return kind;
}

/* Returns how the job has been interrupted so far, without consuming an interrupt. */
static int get_interruption(const jobq_job *job)
{
    struct jobq__inline *state = state_of(job);

    if (!state || !state->current)
        return JOBQ_INTERRUPT_NONE;
    if (state->timeout_received)
        return JOBQ_INTERRUPT_TIMEOUT;
    if (state->stop_received)
        return JOBQ_INTERRUPT_STOP;
    /* Past the deadline, the job counts as timed out even if it never received the interrupt
     * through receive_interrupt, because the timer's signal may still have aborted a system call
     * in the handler. */
    return state->has_timer && state->timeout_deadline_ms > 0 &&
                   jobq__clock_mono_ms() >= state->timeout_deadline_ms
               ? JOBQ_INTERRUPT_TIMEOUT
               : JOBQ_INTERRUPT_NONE;
}

/* ---- restarting the timeout after a step ----------------------------------------------------- */

/* A handler can divide its work into steps, whose results are stored. Each stored step gives the
 * job its full timeout and all of its tries again, so the timer and the lease must follow. */

/* A job without a timeout can outlast any lease, so a thread renews its lease while it runs. */
static void start_heartbeat_if_needed(struct jobq__inline *state, const jobq__delivery *delivery)
{
    const jobq__scheduler *scheduler = state->scheduler;

    if (state->timeout_deadline_ms > 0 || state->heartbeat)
        return;
    if (jobq__heartbeat_start(scheduler->worker->queue, scheduler->id, delivery->token,
                              scheduler->settings->lease_ms, &state->heartbeat) < 0)
        jobq__logger_error(scheduler->logger,
                           "cannot start a thread to renew the lease of job %s; it may run "
                           "twice unless its handler calls extend()",
                           delivery->id);
}

/* Tells the scheduler how far the handler has got with its steps. */
static void copy_step_state(jobq__delivery *delivery, const jobq_job *job)
{
    if (job->has_reset_counters)
        jobq__retry_reset_counters(&delivery->counters);
    delivery->in_step = job->running_step != NULL;
    delivery->policy.has_attachments |= job->steps != NULL; /* steps are stored as attachments */
}

/* Whether the timeout has moved so far that the lease must be renewed. The last renewal covered the
 * deadline of that time, plus a margin of lease_ms. Renewing after every short step would waste
 * store calls, so the deadline may use up a third of the margin: 10 s with a lease of 30 s. */
static bool needs_longer_lease(const struct jobq__inline *state)
{
    return state->timeout_deadline_ms - state->deadline_at_renewal_ms >
           state->scheduler->settings->lease_ms / 3;
}

/* Applies the job's new timeout and tries. */
static void reset_timeout(jobq_job *job)
{
    struct jobq__inline *state = state_of(job);
    jobq__delivery *delivery = state->current->delivery;
    const int64_t timeout_ms = job->policy.timeout_ms;

    copy_step_state(delivery, job);
    state->timeout_deadline_ms = timeout_ms ? job->timeout_reset_mono_ms + timeout_ms : 0;
    start_heartbeat_if_needed(state, delivery);
    set_timer(state, next_interrupt_ms(state));
    if (!state->heartbeat && needs_longer_lease(state))
        extend_job(job);
    jobq__error_clear();
}

static const jobq__job_ops job_ops = {
    .settle = settle_job,
    .extend = extend_job,
    .reset_timeout = reset_timeout,
    .is_lost = is_lease_lost,
    .is_cancelled = is_job_cancelled,
    .is_stopping = is_job_stopping,
    .interrupted = receive_interrupt,
    .peek_interrupt = get_interruption,
    .progress = report_progress,
    .acquire_store = acquire_store,
    .release_store = release_store,
};

/* ---- starting a job -------------------------------------------------------------------------- */

/* A worker that has fetched a job is registered in the store and ready. This tells health checks
 * and systemd so, because the worker's loop cannot while the handler runs. */
static void report_worker_ready(struct jobq__inline *state)
{
    jobq__scheduler *scheduler = state->scheduler;

    atomic_store(&scheduler->control_block->registered, 1);
    jobq__ready_set(scheduler->worker, true); /* the handler may query readiness */
    jobq__notify_tick(&state->notifier, scheduler->control_block, state->started_us / 1000);
}

/* Internal runs are not logged: those that only call a `failed` hook or look up a handler. */
static void log_job_start(const jobq__scheduler *scheduler, const jobq__delivery *delivery)
{
    if (scheduler->settings->verbose && !delivery->is_hook_job && !delivery->policy.unresolved)
        jobq__logger_processing(scheduler->logger, delivery);
}

void jobq__inline_start_job(jobq_worker *worker, jobq__inflight *inflight)
{
    struct jobq__inline *state = worker->inline_state;
    jobq__scheduler *scheduler = state->scheduler;

    jobq__jobs_assign(scheduler, inflight);
    state->current = inflight;
    state->started_us = jobq__clock_mono_us();
    jobq__usage_begin(&state->meter, state->started_us);

    state->timeout_received = state->stop_received = false;
    state->timeout_deadline_ms =
        inflight->delivery->policy.timeout_ms > 0
            ? state->started_us / 1000 + inflight->delivery->policy.timeout_ms
            : 0;
    state->deadline_at_renewal_ms = state->timeout_deadline_ms;
    start_heartbeat_if_needed(state, inflight->delivery);
    set_timer(state, next_interrupt_ms(state));

    report_worker_ready(state);
    log_job_start(scheduler, inflight->delivery);

    worker->job.ops = &job_ops;
    worker->job.owner = worker;
    worker->job.started_mono_ms = state->started_us / 1000;
    /* Another thread may have requested a stop just now. */
    if (atomic_load(&scheduler->control_block->stop) != JOBQ__SHUTDOWN_NONE)
        begin_drain(state);
}
