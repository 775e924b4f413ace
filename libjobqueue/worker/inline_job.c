/* SPDX-License-Identifier: MIT
 *
 * Starts and settles an inline worker's current job, implements the operations on it, and
 * interrupts its handler on a timeout or shutdown.
 */
#include "worker/inline.h"

#include <signal.h>
#include <string.h>

#include "util/clock.h"
#include "util/error.h"
#include "util/fork_generation.h"
#include "util/str.h"
#include "worker/common/subprocess.h"

enum { REMIND_MS = 500 };

/* ---- signals and the timer ------------------------------------------------------------------- */

static void set_timer(struct jobq__inline *inl, int64_t at_ms)
{
    int64_t left = at_ms - jobq__clock_mono_ms();
    struct itimerspec spec = {.it_interval = {.tv_nsec = REMIND_MS * 1000000L}};

    if (!inl->has_timer)
        return;
    if (at_ms == 0)
        memset(&spec, 0, sizeof(spec));
    else if (left > 0)
        spec.it_value = (struct timespec){left / 1000, left % 1000 * 1000000L};
    else
        spec.it_value.tv_nsec = 1;
    timer_settime(inl->timer, 0, &spec, NULL);
}

/* Returns the time of the next interrupt, or 0. */
static int64_t next_interrupt(const struct jobq__inline *inl)
{
    int64_t timeout = inl->timeout_delivered ? 0 : inl->deadline_ms,
            drain = inl->stop_delivered ? 0 : inl->drain_at_ms;

    if (!inl->current)
        return 0;
    return timeout && drain ? (timeout < drain ? timeout : drain) : timeout ? timeout : drain;
}

/* Starts the `drain` timeout at the first stop request. */
static void begin_drain(struct jobq__inline *inl)
{
    int64_t drain_ms = inl->scheduler->settings->drain_ms;

    if (drain_ms > 0 && inl->drain_at_ms == 0) {
        inl->drain_at_ms = jobq__clock_mono_ms() + drain_ms;
        set_timer(inl, next_interrupt(inl));
    }
}

static void request_stop(struct jobq__inline *inl, int number)
{
    bool again = inl->stop_signals++ > 0 && (number == SIGTERM || number == SIGINT);

    jobq__control_block_stop(inl->scheduler->control_block, again ? JOBQ__HARD : JOBQ__DRAIN,
                             JOBQ__STOP_SIGNAL, 0);
    if (inl->stop_signals == 1)
        jobq__logger_draining(inl->scheduler->logger, inl->current != NULL);
}

static void dump(const struct jobq__inline *inl)
{
    jobq__scheduler *scheduler = inl->scheduler;
    const jobq__delivery *delivery = inl->current ? inl->current->delivery : NULL;
    const long long ran = (long long)atomic_load(&scheduler->control_block->jobs_run);

    if (delivery)
        jobq__logger_note(scheduler->logger, "runs %s %s for %.1f s; %lld job%s before",
                          delivery->name, delivery->id,
                          (double)(jobq__clock_mono_us() - inl->started_us) / 1e6, ran,
                          jobq__plural(ran));
    else
        jobq__logger_note(scheduler->logger, "idle; %lld job%s so far", ran, jobq__plural(ran));
}

void jobq__inline_take_signals(struct jobq__inline *inl)
{
    int number;

    while ((number = jobq__signals_next()) != 0) {
        if (number == SIGUSR1)
            dump(inl);
        else if (number == SIGUSR2 || number == SIGCONT)
            atomic_store(&inl->scheduler->control_block->paused, number == SIGUSR2);
        else if (number == SIGTERM || number == SIGINT || number == SIGQUIT || number == SIGHUP)
            request_stop(inl, number);
    }
    if (atomic_load(&inl->scheduler->control_block->stop) != JOBQ__GO)
        begin_drain(inl);
}

/* Another thread must not change the loop's state. It wakes the loop and fires the timer instead,
 * so that the worker's thread notices the request even while a handler runs. */
void jobq__inline_stop(jobq_worker *worker)
{
    struct jobq__inline *inl = worker->inl;

    if (pthread_equal(inl->thread, pthread_self())) {
        begin_drain(inl);
        return;
    }
    jobq__signals_wake();
    if (inl->scheduler->settings->drain_ms > 0)
        set_timer(inl, 1);
}

/* ---- the current job ------------------------------------------------------------------------- */

int64_t jobq__inline_lease(const jobq__scheduler *scheduler, const jobq__policy *policy)
{
    return policy->timeout_ms > 0
               ? policy->timeout_ms + policy->timeout_grace_ms + scheduler->settings->lease_ms
               : scheduler->settings->lease_ms;
}

static void keep_job_error(jobq__inflight *inflight, const jobq_job *job)
{
    if (!jobq__job_error_is_empty(&job->job_error))
        jobq__delivery_set_error(inflight, &job->job_error);
}

/* Counts as a stop request, so that the worker does not wait forever for a store that the job's own
 * open transaction has locked. */
static void stop_interrupted(const struct jobq__inline *inl, uint32_t reason)
{
    jobq__control_block *control_block = inl->scheduler->control_block;
    int32_t none = 0;

    jobq__control_block_stop(control_block, JOBQ__DRAIN, reason, 0);
    atomic_store(&control_block->stop_requested, 1);
    atomic_compare_exchange_strong(&control_block->exit_code, &none, JOBQ_EXIT_INTERRUPTED);
}

/* An inline worker cannot replace its process, so it stops and leaves that to its supervisor. */
static void stop_if_unsafe(const struct jobq__inline *inl, jobq_outcome outcome)
{
    jobq_worker *worker = inl->scheduler->worker;

    if (worker->stamp != jobq__fork_generation())
        return; /* forked by the handler: the tagged processes include the worker itself */
    worker->interrupted = jobq__worker_needs_restart(&worker->job, inl->tag, inl->tag);
    jobq__subprocess_untag();
    if (worker->interrupted || outcome == JOBQ_OUTCOME_CRASHED)
        jobq__subprocess_kill(inl->tag, inl->tag);
    if (worker->interrupted)
        stop_interrupted(inl, JOBQ__STOP_INTERRUPTED);
    else if (outcome == JOBQ_OUTCOME_EXITED)
        stop_interrupted(inl, JOBQ__STOP_EXITED);
}

/* Schedules the job again, now with the options that its resolver reported. */
static void requeue_resolved(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    jobq__policy policy;

    scheduler->assigned--;
    inflight->phase = JOBQ__INFLIGHT_HELD;
    jobq__inflight_list_prepend(&scheduler->held, inflight);
    jobq__policy_init(&policy, scheduler->worker->run_conf, scheduler->worker->resolved_conf, NULL,
                      0);
    jobq__resolve_apply(scheduler, inflight->delivery, &policy);
}

void jobq__inline_end_current(struct jobq__inline *inl, jobq_outcome outcome, int64_t delay_ms)
{
    jobq__scheduler *scheduler = inl->scheduler;
    jobq__inflight *inflight = inl->current;

    set_timer(inl, 0);
    stop_if_unsafe(inl, outcome);
    jobq__heartbeat_stop(inl->heartbeat);
    inl->heartbeat = NULL;
    inl->current = NULL;
    scheduler->now_ms = jobq__clock_mono_ms();
    if (jobq__resolve_can_requeue(inflight, outcome)) {
        requeue_resolved(scheduler, inflight);
        return;
    }
    inflight->delay_ms = delay_ms;
    if (jobq__outcome_was_started(outcome)) {
        inflight->ran_us = jobq__clock_mono_us() - inl->started_us;
        jobq__delivery_ran(scheduler, inflight);
        scheduler->s.rest_until_ms = scheduler->settings->rest_ms > 0 && inflight->ran
                                         ? scheduler->now_ms + scheduler->settings->rest_ms
                                         : 0;
    }
    jobq__delivery_end(scheduler, inflight, outcome);
}

static int check_current(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;

    if (!worker->inl || !worker->inl->current)
        return jobq__error_set_subject(JOBQ_EINVAL, job->id, strlen(job->id),
                                       "job %s is settled already", job->id);
    return 0;
}

static int settle_job(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    jobq_worker *worker = job->owner;
    int rc = check_current(job);

    if (rc < 0)
        return rc;
    jobq__stdio_guard_restore(&worker->stdio);
    outcome = jobq__worker_adjust_outcome(worker, job, outcome);
    keep_job_error(worker->inl->current, job);
    if (job->has_progress_or_result && outcome == JOBQ_OUTCOME_DONE && jobq_job_is_kept(job)) {
        jobq__job_encode_result(job, true, &worker->inl->result_data);
        jobq__inflight_copy_result(worker->inl->scheduler, worker->inl->current,
                                   &worker->inl->result_data);
    }
    jobq__inline_end_current(worker->inl, outcome, delay_ms);
    return 0;
}

static int lease_lost_error(const jobq_job *job)
{
    return jobq__error_set_subject(JOBQ_ELEASE, job->id, strlen(job->id),
                                   "the lease of job %s is lost", job->id);
}

static bool is_job_lost(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;
    const struct jobq__inline *inl = worker->inl;

    return inl && inl->current &&
           (inl->current->lost || jobq__heartbeat_lost_lease(inl->heartbeat));
}

static int extend_job(jobq_job *job)
{
    const jobq_worker *worker = job->owner;
    jobq__inflight *inflight;
    int rc = check_current(job);

    if (rc < 0)
        return rc;
    inflight = worker->inl->current;
    if (!is_job_lost(job))
        rc = jobq__scheduler_renew(worker->inl->scheduler,
                                   jobq__inline_lease(worker->inl->scheduler, &job->policy),
                                   &inflight, 1);
    if (is_job_lost(job))
        return lease_lost_error(job);
    if (rc == 0)
        jobq__control_peek(worker->inl->scheduler);
    return rc;
}

/* Polls the store, because the loop does not run while the handler does. */
static bool is_job_cancelled(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;
    const jobq__inflight *inflight = worker->inl ? worker->inl->current : NULL;

    if (inflight && !inflight->lost && inflight->cancel != JOBQ_CANCEL_HARD)
        jobq__control_peek(worker->inl->scheduler);
    return inflight && inflight->cancel != JOBQ_CANCEL_NONE;
}

static int report_progress(jobq_job *job)
{
    const jobq_worker *worker = job->owner;
    struct jobq__inline *inl = worker->inl;
    int rc = check_current(job);

    if (rc < 0)
        return rc;
    if (is_job_lost(job))
        return lease_lost_error(job);
    jobq__job_encode_result(job, false, &inl->result_data);
    if (inl->result_data.n > 0)
        jobq__inflight_progress_record(inl->scheduler, inl->current, inl->result_data.p,
                                       inl->result_data.n);
    rc = jobq__inflight_progress_flush(inl->scheduler, inl->current);
    jobq__error_clear();
    return rc == JOBQ_ELEASE ? lease_lost_error(job) : 0;
}

static int acquire_store(jobq_job *job, jobq__job_store_access *r, bool for_done)
{
    const jobq_worker *worker = job->owner;
    const int rc = check_current(job);

    (void)for_done;
    if (rc < 0)
        return rc;
    r->store = worker->inl->scheduler->store;
    r->worker = worker->inl->scheduler->id;
    return 0;
}

static void release_store(jobq_job *job, jobq__job_store_access *r, bool for_done)
{
    const jobq_worker *worker = job->owner;

    if (for_done && r->result == 0)
        worker->inl->current->has_done_statement = true;
}

static bool is_job_stopping(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;

    if (!worker->inl)
        return true;
    jobq__inline_take_signals(worker->inl);
    return atomic_load(&worker->inl->scheduler->control_block->stop) != JOBQ__GO;
}

static bool is_stop_due(const struct jobq__inline *inl, int64_t now_ms)
{
    return inl->current->cancel == JOBQ_CANCEL_HARD ||
           atomic_load(&inl->scheduler->control_block->stop) == JOBQ__HARD ||
           (inl->drain_at_ms > 0 && now_ms >= inl->drain_at_ms);
}

static int take_interrupt(jobq_job *job)
{
    const jobq_worker *worker = job->owner;
    struct jobq__inline *inl = worker->inl;
    int64_t now_ms = jobq__clock_mono_ms();
    int kind = JOBQ_INTERRUPT_NONE;

    if (!inl || !inl->current)
        return kind;
    jobq__inline_take_signals(inl);
    is_job_cancelled(job);
    if (!inl->stop_delivered && is_stop_due(inl, now_ms)) {
        inl->stop_delivered = true;
        if (inl->current->cancel != JOBQ_CANCEL_HARD &&
            atomic_load(&inl->scheduler->control_block->stop) != JOBQ__HARD)
            jobq__scheduler_count(inl->scheduler, JOBQ__COUNT_DRAIN_EXPIRED, 1);
        if (inl->current->cancel != JOBQ_CANCEL_HARD)
            stop_interrupted(inl, JOBQ__STOP_NONE);
        kind = JOBQ_INTERRUPT_STOP;
    } else if (!inl->timeout_delivered && inl->deadline_ms > 0 && now_ms >= inl->deadline_ms) {
        inl->timeout_delivered = true;
        kind = JOBQ_INTERRUPT_TIMEOUT;
    }
    if (kind != JOBQ_INTERRUPT_NONE)
        set_timer(inl, next_interrupt(inl));
    return kind;
}

static int get_interruption(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;
    const struct jobq__inline *inl = worker->inl;

    if (!inl || !inl->current)
        return JOBQ_INTERRUPT_NONE;
    if (inl->timeout_delivered)
        return JOBQ_INTERRUPT_TIMEOUT;
    if (inl->stop_delivered)
        return JOBQ_INTERRUPT_STOP;
    /* The timer's signal may have aborted a system call without the handler asking why. */
    return inl->has_timer && inl->deadline_ms > 0 && jobq__clock_mono_ms() >= inl->deadline_ms
               ? JOBQ_INTERRUPT_TIMEOUT
               : JOBQ_INTERRUPT_NONE;
}

static const jobq__job_ops job_ops = {
    .settle = settle_job,
    .extend = extend_job,
    .is_lost = is_job_lost,
    .is_cancelled = is_job_cancelled,
    .is_stopping = is_job_stopping,
    .interrupted = take_interrupt,
    .interruption = get_interruption,
    .progress = report_progress,
    .acquire_store = acquire_store,
    .release_store = release_store,
};

static void start_heartbeat(struct jobq__inline *inl, const jobq__delivery *delivery)
{
    const jobq__scheduler *scheduler = inl->scheduler;

    if (delivery->policy.timeout_ms > 0 ||
        !(jobq__store_driver(scheduler->store)->features & JOBQ_FEATURE_SHARED))
        return;
    inl->heartbeat = jobq__heartbeat_start(scheduler->worker->queue, scheduler->id, delivery->token,
                                           scheduler->settings->lease_ms);
    if (!inl->heartbeat)
        jobq__logger_error(scheduler->logger,
                           "could not start a thread to renew the lease of job %s; it may run "
                           "twice unless its handler calls extend()",
                           delivery->id);
}

void jobq__inline_start_job(jobq_worker *worker, jobq__inflight *inflight)
{
    struct jobq__inline *inl = worker->inl;
    jobq__scheduler *scheduler = inl->scheduler;

    jobq__inflight_list_remove(&scheduler->held, inflight);
    inflight->phase = JOBQ__INFLIGHT_ASSIGNED;
    scheduler->assigned++;
    inl->current = inflight;
    inl->tag = jobq__subprocess_tag(inl->tag);
    inl->started_us = jobq__clock_mono_us();
    inl->timeout_delivered = inl->stop_delivered = false;
    inl->deadline_ms = inflight->delivery->policy.timeout_ms > 0
                           ? inl->started_us / 1000 + inflight->delivery->policy.timeout_ms
                           : 0;
    start_heartbeat(inl, inflight->delivery);
    jobq__signals_rearm();
    set_timer(inl, next_interrupt(inl));
    atomic_store(&scheduler->control_block->up, 1);
    jobq__ready_set(scheduler->worker, true); /* the handler may query readiness */
    jobq__notify_tick(&inl->notifier, scheduler->control_block, inl->started_us / 1000);
    if (scheduler->settings->verbose && !inflight->delivery->hook &&
        !inflight->delivery->policy.unresolved)
        jobq__logger_processing(scheduler->logger, inflight->delivery);
    worker->job.ops = &job_ops;
    worker->job.owner = worker;
    worker->job.started_mono_ms = inl->started_us / 1000;
    /* just requested by another thread */
    if (atomic_load(&scheduler->control_block->stop) != JOBQ__GO)
        begin_drain(inl);
}
