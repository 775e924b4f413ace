/* SPDX-License-Identifier: MIT
 *
 * Inline mode's job in hand: how it begins, what its handler may ask, how it ends; and the signals
 * and the timer that ask the handler to stop (rules G8, H1, I1).
 */
#include "worker/inline.h"

#include <signal.h>
#include <string.h>

#include "util/clock.h"
#include "util/error.h"
#include "util/once.h"
#include "util/str.h"
#include "worker/subprocess.h"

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

/* The next moment the handler is to be interrupted, 0 = none. */
static int64_t next_interrupt(const struct jobq__inline *inl)
{
    int64_t timeout = inl->told_timeout ? 0 : inl->deadline_ms,
            drain = inl->told_stop ? 0 : inl->drain_at_ms;

    if (!inl->current)
        return 0;
    return timeout && drain ? (timeout < drain ? timeout : drain) : timeout ? timeout : drain;
}

/* `drain` seconds after the first stop request, whoever made it (rule H1). */
static void begin_drain(struct jobq__inline *inl)
{
    int64_t drain_ms = inl->desk->settings->drain_ms;

    if (drain_ms > 0 && inl->drain_at_ms == 0) {
        inl->drain_at_ms = jobq__clock_mono_ms() + drain_ms;
        set_timer(inl, next_interrupt(inl));
    }
}

static void ask_to_stop(struct jobq__inline *inl, int number)
{
    bool again = inl->stop_signals++ > 0 && (number == SIGTERM || number == SIGINT);

    jobq__words_stop(inl->desk->words, again ? JOBQ__HARD : JOBQ__DRAIN, JOBQ__STOP_SIGNAL, 0);
    if (inl->stop_signals == 1)
        jobq__observer_draining(inl->desk->observer, inl->current != NULL);
}

static void dump(const struct jobq__inline *inl)
{
    jobq__desk *desk = inl->desk;
    const jobq__handout *handout = inl->current ? inl->current->handout : NULL;
    const long long ran = (long long)atomic_load(&desk->words->jobs_run);

    if (handout)
        jobq__observer_note(
            desk->observer, "runs %s %s for %.1f s; %lld job%s before", handout->name, handout->id,
            (double)(jobq__clock_mono_us() - inl->started_us) / 1e6, ran, jobq__plural(ran));
    else
        jobq__observer_note(desk->observer, "idle; %lld job%s so far", ran, jobq__plural(ran));
}

void jobq__inline_take_signals(struct jobq__inline *inl)
{
    int number;

    while ((number = jobq__signals_next()) != 0) {
        if (number == SIGUSR1)
            dump(inl);
        else if (number == SIGUSR2 || number == SIGCONT)
            atomic_store(&inl->desk->words->paused, number == SIGUSR2);
        else if (number == SIGTERM || number == SIGINT || number == SIGQUIT || number == SIGHUP)
            ask_to_stop(inl, number);
    }
    if (atomic_load(&inl->desk->words->stop) != JOBQ__GO)
        begin_drain(inl);
}

/* From another thread: the loop sees the word that was set, and so does a handler when the timer
 * has interrupted it, which goes on until it has been heard. */
void jobq__inline_stop(jobq_worker *worker)
{
    struct jobq__inline *inl = worker->inl;

    if (pthread_equal(inl->thread, pthread_self())) {
        begin_drain(inl);
        return;
    }
    jobq__signals_wake();
    if (inl->desk->settings->drain_ms > 0)
        set_timer(inl, 1);
}

/* ---- the job in hand ------------------------------------------------------------------------- */

int64_t jobq__inline_lease(const jobq__desk *desk, const jobq__policy *policy)
{
    return policy->timeout_ms > 0
               ? policy->timeout_ms + policy->timeout_grace_ms + desk->settings->lease_ms
               : desk->settings->lease_ms;
}

static void keep_fault(jobq__ticket *ticket, const jobq_job *job)
{
    if (!jobq__fault_is_empty(&job->fault))
        jobq__handout_keep_fault(ticket, &job->fault);
}

/* Counts as a stop request, so that the worker does not wait forever for a store that the job's own
 * open transaction has locked. */
static void stop_interrupted(const struct jobq__inline *inl, uint32_t reason)
{
    jobq__words *words = inl->desk->words;
    int32_t none = 0;

    jobq__words_stop(words, JOBQ__DRAIN, reason, 0);
    atomic_store(&words->stop_requested, 1);
    atomic_compare_exchange_strong(&words->exit_code, &none, JOBQ_EXIT_INTERRUPTED);
}

/* An inline worker cannot replace its process, so it stops and leaves that to its supervisor. */
static void stop_if_unsafe(const struct jobq__inline *inl, jobq_ending ending)
{
    jobq_worker *worker = inl->desk->worker;

    if (worker->stamp != jobq__process_stamp())
        return; /* forked by the handler: the tagged processes include the worker itself */
    worker->interrupted = jobq__worker_needs_restart(&worker->job, inl->tag, inl->tag);
    jobq__subprocess_untag();
    if (worker->interrupted || ending == JOBQ_ENDED_CRASHED)
        jobq__subprocess_kill(inl->tag, inl->tag);
    if (worker->interrupted)
        stop_interrupted(inl, JOBQ__STOP_INTERRUPTED);
    else if (ending == JOBQ_ENDED_EXITED)
        stop_interrupted(inl, JOBQ__STOP_EXITED);
}

/* Schedules the job again, now with the options that its resolver reported. */
static void requeue_resolved(jobq__desk *desk, jobq__ticket *ticket)
{
    jobq__policy policy;

    desk->out--;
    ticket->phase = JOBQ__TICKET_HELD;
    jobq__tickets_prepend(&desk->held, ticket);
    jobq__policy_make(&policy, desk->worker->run_conf, desk->worker->resolved_conf, NULL, 0);
    jobq__resolve_apply(desk, ticket->handout, &policy);
}

void jobq__inline_end_current(struct jobq__inline *inl, jobq_ending ending, int64_t delay_ms)
{
    jobq__desk *desk = inl->desk;
    jobq__ticket *ticket = inl->current;

    set_timer(inl, 0);
    stop_if_unsafe(inl, ending);
    jobq__heartbeat_stop(inl->heartbeat);
    inl->heartbeat = NULL;
    inl->current = NULL;
    desk->now_ms = jobq__clock_mono_ms();
    if (jobq__resolve_can_requeue(ticket, ending)) {
        requeue_resolved(desk, ticket);
        return;
    }
    ticket->delay_ms = delay_ms;
    if (jobq__ending_began(ending)) {
        ticket->ran_us = jobq__clock_mono_us() - inl->started_us;
        jobq__handout_ran(desk, ticket);
        desk->s.rest_until_ms =
            desk->settings->rest_ms > 0 && ticket->ran ? desk->now_ms + desk->settings->rest_ms : 0;
    }
    jobq__handout_end(desk, ticket, ending);
}

static int check_current(const jobq_job *job)
{
    const jobq_worker *worker = job->giver;

    if (!worker->inl || !worker->inl->current)
        return jobq__error_set_subject(JOBQ_EINVAL, job->id, strlen(job->id),
                                       "job %s is settled already", job->id);
    return 0;
}

static int settle_job(jobq_job *job, jobq_ending ending, int64_t delay_ms)
{
    jobq_worker *worker = job->giver;
    int rc = check_current(job);

    if (rc < 0)
        return rc;
    jobq__stdio_guard_restore(&worker->stdio);
    ending = jobq__worker_ending(worker, job, ending);
    keep_fault(worker->inl->current, job);
    if (job->has_outcome && ending == JOBQ_ENDED_DONE && jobq_job_is_kept(job)) {
        jobq__job_outcome(job, true, &worker->inl->outcome);
        jobq__told_keep(worker->inl->desk, worker->inl->current, &worker->inl->outcome);
    }
    jobq__inline_end_current(worker->inl, ending, delay_ms);
    return 0;
}

static int refuse_lost(const jobq_job *job)
{
    return jobq__error_set_subject(JOBQ_ELEASE, job->id, strlen(job->id),
                                   "the lease of job %s is lost", job->id);
}

static bool is_job_lost(const jobq_job *job)
{
    const jobq_worker *worker = job->giver;
    const struct jobq__inline *inl = worker->inl;

    return inl && inl->current &&
           (inl->current->lost || jobq__heartbeat_lost_lease(inl->heartbeat));
}

static int extend_job(jobq_job *job)
{
    const jobq_worker *worker = job->giver;
    jobq__ticket *ticket;
    int rc = check_current(job);

    if (rc < 0)
        return rc;
    ticket = worker->inl->current;
    if (!is_job_lost(job))
        rc = jobq__desk_renew(worker->inl->desk,
                              jobq__inline_lease(worker->inl->desk, &job->policy), &ticket, 1);
    if (is_job_lost(job))
        return refuse_lost(job);
    if (rc == 0)
        jobq__control_peek(worker->inl->desk);
    return rc;
}

/* Rule L3: nobody else could tell us while the handler runs. */
static bool is_job_cancelled(const jobq_job *job)
{
    const jobq_worker *worker = job->giver;
    const jobq__ticket *ticket = worker->inl ? worker->inl->current : NULL;

    if (ticket && !ticket->lost && ticket->cancel != JOBQ_CANCEL_HARD)
        jobq__control_peek(worker->inl->desk);
    return ticket && ticket->cancel != JOBQ_CANCEL_NONE;
}

static int tell_progress(jobq_job *job)
{
    const jobq_worker *worker = job->giver;
    struct jobq__inline *inl = worker->inl;
    int rc = check_current(job);

    if (rc < 0)
        return rc;
    if (is_job_lost(job))
        return refuse_lost(job);
    jobq__job_outcome(job, false, &inl->outcome);
    if (inl->outcome.n > 0)
        jobq__told_note(inl->desk, inl->current, inl->outcome.p, inl->outcome.n);
    rc = jobq__told_say(inl->desk, inl->current);
    jobq__error_clear();
    return rc == JOBQ_ELEASE ? refuse_lost(job) : 0;
}

static int reach_store(jobq_job *job, jobq__reach *r, bool for_done)
{
    const jobq_worker *worker = job->giver;
    const int rc = check_current(job);

    (void)for_done;
    if (rc < 0)
        return rc;
    r->store = worker->inl->desk->store;
    r->worker = worker->inl->desk->id;
    return 0;
}

static void unreach_store(jobq_job *job, jobq__reach *r, bool for_done)
{
    const jobq_worker *worker = job->giver;

    if (for_done && r->result == 0)
        worker->inl->current->asked_done = true;
}

static bool is_job_stopping(const jobq_job *job)
{
    const jobq_worker *worker = job->giver;

    if (!worker->inl)
        return true;
    jobq__inline_take_signals(worker->inl);
    return atomic_load(&worker->inl->desk->words->stop) != JOBQ__GO;
}

static bool is_stop_due(const struct jobq__inline *inl, int64_t now_ms)
{
    return inl->current->cancel == JOBQ_CANCEL_HARD ||
           atomic_load(&inl->desk->words->stop) == JOBQ__HARD ||
           (inl->drain_at_ms > 0 && now_ms >= inl->drain_at_ms);
}

static int take_interrupt(jobq_job *job)
{
    const jobq_worker *worker = job->giver;
    struct jobq__inline *inl = worker->inl;
    int64_t now_ms = jobq__clock_mono_ms();
    int kind = JOBQ_INTERRUPT_NONE;

    if (!inl || !inl->current)
        return kind;
    jobq__inline_take_signals(inl);
    is_job_cancelled(job);
    if (!inl->told_stop && is_stop_due(inl, now_ms)) {
        inl->told_stop = true;
        if (inl->current->cancel != JOBQ_CANCEL_HARD &&
            atomic_load(&inl->desk->words->stop) != JOBQ__HARD)
            jobq__desk_count(inl->desk, JOBQ__COUNT_DRAIN_EXPIRED, 1);
        if (inl->current->cancel != JOBQ_CANCEL_HARD)
            stop_interrupted(inl, JOBQ__STOP_NONE);
        kind = JOBQ_INTERRUPT_STOP;
    } else if (!inl->told_timeout && inl->deadline_ms > 0 && now_ms >= inl->deadline_ms) {
        inl->told_timeout = true;
        kind = JOBQ_INTERRUPT_TIMEOUT;
    }
    if (kind != JOBQ_INTERRUPT_NONE)
        set_timer(inl, next_interrupt(inl));
    return kind;
}

static int get_interruption(const jobq_job *job)
{
    const jobq_worker *worker = job->giver;
    const struct jobq__inline *inl = worker->inl;

    if (!inl || !inl->current)
        return JOBQ_INTERRUPT_NONE;
    if (inl->told_timeout)
        return JOBQ_INTERRUPT_TIMEOUT;
    if (inl->told_stop)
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
    .progress = tell_progress,
    .reach = reach_store,
    .unreach = unreach_store,
};

static void start_heartbeat(struct jobq__inline *inl, const jobq__handout *handout)
{
    const jobq__desk *desk = inl->desk;

    if (handout->policy.timeout_ms > 0 ||
        !(jobq__store_driver(desk->store)->features & JOBQ_FEATURE_SHARED))
        return;
    inl->heartbeat = jobq__heartbeat_start(desk->worker->queue, desk->id, handout->token,
                                           desk->settings->lease_ms);
    if (!inl->heartbeat)
        jobq__observer_error(
            desk->observer,
            "could not start a thread to renew the lease of job %s; it may run twice unless its handler calls extend()",
            handout->id);
}

void jobq__inline_hand_out(jobq_worker *worker, jobq__ticket *ticket)
{
    struct jobq__inline *inl = worker->inl;
    jobq__desk *desk = inl->desk;

    jobq__tickets_remove(&desk->held, ticket);
    ticket->phase = JOBQ__TICKET_OUT;
    desk->out++;
    inl->current = ticket;
    inl->tag = jobq__subprocess_tag(inl->tag);
    inl->started_us = jobq__clock_mono_us();
    inl->told_timeout = inl->told_stop = false;
    inl->deadline_ms = ticket->handout->policy.timeout_ms > 0
                           ? inl->started_us / 1000 + ticket->handout->policy.timeout_ms
                           : 0;
    start_heartbeat(inl, ticket->handout);
    jobq__signals_rearm();
    set_timer(inl, next_interrupt(inl));
    atomic_store(&desk->words->up, 1);
    jobq__ready_set(desk->worker, true); /* rule G5: handlers ask, too */
    jobq__notify_tick(&inl->notifier, desk->words, inl->started_us / 1000);
    if (desk->settings->verbose && !ticket->handout->hook && !ticket->handout->policy.unresolved)
        jobq__observer_processing(desk->observer, ticket->handout);
    worker->job.ops = &job_ops;
    worker->job.giver = worker;
    worker->job.started_mono_ms = inl->started_us / 1000;
    if (atomic_load(&desk->words->stop) != JOBQ__GO) /* asked by a thread just now */
        begin_drain(inl);
}
