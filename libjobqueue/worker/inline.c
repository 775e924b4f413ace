/* SPDX-License-Identifier: MIT
 *
 * Inline mode (processes = 0, run_next) runs the scheduler and one job at a time in the calling
 * process. The lease is extended to cover each job's timeout. With no master to kill the process,
 * timeouts and hard stops can only interrupt the handler with a signal.
 */
#include "worker/inline.h"

#include <signal.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "core/job/failure_hook.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/common/memory.h"

enum { EXIT_MEMORY = 12 };

/* ---- the next job ---------------------------------------------------------------------------- */

/* Returns JOBQ_STEP_JOB, JOBQ_STEP_HOOK, an error code, or 0 if the job cannot start now. */
static int start_held(jobq_worker *worker, jobq_job **job_out)
{
    struct jobq__inline *inl = worker->inl;
    jobq__scheduler *scheduler = inl->scheduler;
    jobq__inflight *inflight = scheduler->held.first;
    const jobq_conf *conf = jobq__worker_handler_conf(worker, inflight->delivery->handler);
    int rc;

    if (jobq__write_ahead_is_unsafe(scheduler, inflight)) {
        jobq__assign_requeue_held(scheduler);
        return 0;
    }
    if (!jobq__inflight_free_key(scheduler, inflight))
        return 0;
    rc = jobq__scheduler_renew(
        scheduler, jobq__inline_lease(scheduler, &inflight->delivery->policy), &inflight, 1);
    if (rc != 0)
        return 0; /* the store is unavailable or the lease was lost */
    rc = jobq__job_fill(&worker->job, inflight->record, worker->run_conf, conf,
                        inflight->delivery->taken_at_ms);
    if (rc < 0)
        return rc;
    worker->job.policy = inflight->delivery->policy; /* hooks have their own policy */
    worker->job.max_result = worker->queue->conf->s.max_payload;
    if (!worker->job.policy.unresolved)
        jobq__loop_begun(worker);
    jobq__inline_start_job(worker, inflight);
    *job_out = &worker->job;
    return inflight->delivery->hook ? jobq__hook_open(worker) : JOBQ_STEP_JOB;
}

/* ---- events ---------------------------------------------------------------------------------- */

/* Returns false if the event cannot be decoded. */
static bool read_event(jobq_worker *worker, const jobq__buf *bytes)
{
    struct jobq__inline *inl = worker->inl;
    const jobq__job_message *m = (const jobq__job_message *)(const void *)bytes->p;
    const char *p = bytes->p + sizeof(*m);
    jobq_record record = {.counters = m->counters,
                          .fence = m->fence,
                          .enqueued_at_ms = m->enqueued_at_ms,
                          .version = m->version};
    jobq_slice name, data;

    record.deadline_base_ms = m->deadline_base_ms;
    record.priority = m->priority;
    record.id = jobq__message_text(&p, m->id_n);
    record.queue = jobq__message_text(&p, m->queue_n);
    record.name = jobq__message_text(&p, m->name_n);
    record.header = jobq__message_text(&p, m->header_n);
    name = jobq__message_text(&p, m->event_n);
    data = jobq__message_text(&p, m->data_n);
    record.body = jobq__slice(p, m->body_n);
    return jobq__job_fill(&inl->event_job, &record, worker->run_conf, NULL, m->taken_at_ms) == 0 &&
           jobq__event_read(&inl->event, name.p, name.n, data.p, data.n);
}

/* The event is dropped if memory ran out while encoding or decoding it. */
static int deliver(jobq_worker *worker, jobq_event **event_out)
{
    struct jobq__inline *inl = worker->inl;
    const jobq__buf *bytes = &inl->scheduler->events->bytes;
    const bool good = !bytes->failed && read_event(worker, bytes);
    const bool has_job = good && inl->event_job.id[0];

    inl->event.job = has_job ? &inl->event_job : NULL;
    inl->event.queue = jobq__failure_hook_source_queue(inl->event_job.queue);
    jobq__event_queue_drop(inl->scheduler);
    *event_out = &inl->event;
    return good ? JOBQ_STEP_EVENT : 0;
}

/* ---- the loop -------------------------------------------------------------------------------- */

static void check_memory(struct jobq__inline *inl)
{
    jobq__scheduler *scheduler = inl->scheduler;
    int64_t limit_mb = scheduler->settings->memory_mb, kb;
    int32_t none = 0;

    if (limit_mb == 0 || scheduler->ended.count == 0)
        return;
    kb = jobq__memory_check(&inl->memory, limit_mb * 1024);
    if (kb <= limit_mb * 1024 || !jobq__control_block_stop(scheduler->control_block, JOBQ__DRAIN,
                                                           JOBQ__STOP_MEMORY, (kb + 1023) / 1024))
        return;
    atomic_compare_exchange_strong(&scheduler->control_block->exit_code, &none, EXIT_MEMORY);
}

static void refresh_state(struct jobq__inline *inl)
{
    jobq__scheduler *scheduler = inl->scheduler;
    jobq__policy_input *s = &scheduler->s;

    jobq__inline_take_signals(inl);
    scheduler->now_ms = jobq__clock_mono_ms();
    check_memory(inl);
    jobq__control_tick(scheduler);
    jobq__scheduler_update_input(scheduler);
    s->vetoed = scheduler->worker->loop.vetoed;
    s->demand = s->idle_children = !s->vetoed;
    if (scheduler->renewed && s->reserve_failures == 0)
        atomic_store(&scheduler->control_block->up, 1);
    jobq__ready_set(scheduler->worker, s->stop == JOBQ__GO && !s->paused && !s->all_paused &&
                                           scheduler->renewed && s->reserve_failures == 0);
    inl->notify_at_ms =
        jobq__notify_tick(&inl->notifier, scheduler->control_block, scheduler->now_ms);
}

static void execute_actions(struct jobq__inline *inl, const jobq__actions *actions)
{
    jobq__scheduler *scheduler = inl->scheduler;

    if (actions->stop_reason)
        jobq__scheduler_apply_stop(scheduler, actions);
    if (actions->requeue)
        jobq__assign_requeue_held(scheduler);
    jobq__scheduler_call(scheduler, actions, 1);
    if (actions->give_up) {
        jobq__scheduler_apply_stop(scheduler, actions);
        jobq__scheduler_give_up(scheduler);
    }
}

/* Waits without touching the queue handle, so that other threads may use it. */
static void wait_unlocked(const struct jobq__inline *inl, int64_t wait_ms)
{
    const jobq_worker_hooks *hooks = &inl->scheduler->worker->hooks;

    if (hooks->idle_enter)
        hooks->idle_enter(hooks->payload);
    jobq__fd_wait(jobq__signals_fd(), wait_ms);
    if (hooks->idle_leave)
        hooks->idle_leave(hooks->payload);
}

/* An in-process store receives new jobs only from other threads. They need the handle while the
 * worker waits, and wake the worker afterwards. */
static void wait_for_threads(const struct jobq__inline *inl, int64_t wait_ms)
{
    jobq__scheduler *scheduler = inl->scheduler;

    jobq__scheduler_wait_store(scheduler, 0, -1);
    if (scheduler->s.woken || scheduler->control.woken)
        return;
    wait_unlocked(inl, wait_ms);
    jobq__scheduler_wait_store(scheduler, 0, -1);
}

static void wait_for_events(struct jobq__inline *inl, const jobq__actions *actions)
{
    jobq__scheduler *scheduler = inl->scheduler;
    const int64_t left_ms = inl->notify_at_ms - scheduler->now_ms;
    const int64_t wait_ms =
        jobq__loop_wait_ms(scheduler->worker, scheduler->now_ms,
                           left_ms < actions->wait_ms && left_ms >= 0 ? left_ms : actions->wait_ms);

    jobq__logger_tick(scheduler->logger, scheduler->now_ms);
    if (wait_ms == 0)
        return;
    scheduler->worker->loop.fresh = false; /* emit `looping` again after the sleep */
    if (!actions->wait_store)
        wait_unlocked(inl, wait_ms);
    else if (jobq__store_driver(scheduler->store)->features & JOBQ_FEATURE_SHARED)
        jobq__scheduler_wait_store(scheduler, wait_ms, jobq__signals_fd());
    else
        wait_for_threads(inl, wait_ms);
}

/* Returns true when the worker should stop. */
static bool run_round(struct jobq__inline *inl)
{
    jobq__actions actions;

    refresh_state(inl);
    jobq__policy_decide_actions(&inl->scheduler->s, &actions);
    execute_actions(inl, &actions);
    if (actions.finished)
        return true;
    if (inl->scheduler->held.count == 0 && !inl->scheduler->events)
        wait_for_events(inl, &actions);
    return false;
}

static bool may_start(const struct jobq__inline *inl)
{
    const jobq__scheduler *scheduler = inl->scheduler;

    return scheduler->held.count > 0 && atomic_load(&scheduler->control_block->stop) == JOBQ__GO &&
           !scheduler->s.restart && !atomic_load(&scheduler->control_block->paused) &&
           !jobq__scheduler_is_backing_off(scheduler);
}

/* Returns JOBQ_STEP_EVENT if a `looping` or `idle` event is due, otherwise 0. */
static int next_loop_event(jobq_worker *worker, jobq_event **event_out)
{
    struct jobq__inline *inl = worker->inl;
    const jobq__policy_input *s = &inl->scheduler->s;
    const int64_t now_ms = jobq__clock_mono_ms();
    int rc = may_start(inl) ? jobq__loop_before_job(worker, &inl->event, now_ms, event_out) : 0;

    if (rc == 0)
        rc = jobq__loop_by_time(worker, &inl->event, now_ms, event_out);
    if (rc == 0 && inl->scheduler->held.count == 0 && s->store_empty && !s->woken &&
        s->stop == JOBQ__GO)
        rc = jobq__loop_idle(worker, &inl->event, event_out);
    return rc;
}

int jobq__inline_next(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out)
{
    struct jobq__inline *inl = worker->inl;
    int rc;

    if (inl->current)
        return jobq__error_set(JOBQ_EINVAL, "job %s is not settled yet", worker->job.id);
    jobq__hook_close(worker);
    for (;;) {
        if (inl->scheduler->events && (rc = deliver(worker, event_out)) != 0)
            return rc;
        if ((rc = next_loop_event(worker, event_out)) != 0)
            return rc;
        if (worker->loop.vetoed)
            jobq__assign_requeue_held(inl->scheduler);
        if (may_start(inl) && (rc = start_held(worker, job_out)) != 0)
            return rc;
        if (run_round(inl))
            return JOBQ_STEP_STOP;
    }
}

void jobq__inline_fatal(jobq_worker *worker, const char *text, size_t n)
{
    struct jobq__inline *inl = worker->inl;
    const jobq__job_error job_error = {.message = jobq__slice(text, text ? n : 0)};

    if (!inl->current)
        return;
    jobq__delivery_set_error(inl->current, &job_error);
    jobq__inline_end_current(inl, JOBQ_OUTCOME_CRASHED, -1);
    jobq__scheduler_exchange(inl->scheduler, 0, 0);
    jobq__logger_tick(inl->scheduler->logger, inl->scheduler->now_ms);
}

/* ---- startup and shutdown -------------------------------------------------------------------- */

#ifndef sigev_notify_thread_id
#define sigev_notify_thread_id _sigev_un._tid /* older headers lack the name */
#endif

/* The signal targets this thread. In another thread it would not interrupt a blocked handler. */
static void make_timer(struct jobq__inline *inl, const jobq_worker *worker)
{
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGURG};

    if (!worker->hooks.interrupt)
        return;
    event.sigev_notify_thread_id = (pid_t)syscall(SYS_gettid);
    jobq__signals_inline(worker->hooks.interrupt, worker->hooks.payload);
    inl->has_timer = timer_create(CLOCK_MONOTONIC, &event, &inl->timer) == 0;
}

static int make_scheduler(jobq_worker *worker, bool silent)
{
    struct jobq__inline *inl = worker->inl;
    int rc =
        jobq__scheduler_new(worker, inl->deliveries, JOBQ__INLINE_MAX_INFLIGHT, &inl->scheduler);

    if (rc == 0)
        inl->scheduler->control.single_job = silent;
    if (rc == 0 && !silent) {
        inl->scheduler->s.maintain_at_ms =
            inl->scheduler->now_ms; /* promote before the first fetch */
        rc = jobq__logger_new(worker, &inl->scheduler->logger);
    }
    return rc;
}

static void free_inline(jobq_worker *worker)
{
    struct jobq__inline *inl = worker->inl;

    if (inl->has_timer)
        timer_delete(inl->timer);
    if (inl->scheduler)
        jobq__logger_free(inl->scheduler->logger);
    jobq__scheduler_free(inl->scheduler);
    jobq__job_release_memory(&inl->event_job);
    jobq__arena_free(&inl->event.arena);
    jobq__buf_free(&inl->result_data);
    jobq__free(inl);
    worker->inl = NULL;
}

int jobq__inline_begin(jobq_worker *worker, bool silent)
{
    int rc = jobq__shared_new(&worker->shared, 0, 1, 0, 0);

    if (rc < 0)
        return rc;
    memcpy(worker->shared.control_block->worker_id, worker->id, sizeof(worker->id));
    atomic_store(&worker->shared.control_block->generation, worker->generation);
    worker->inl = jobq__zalloc(sizeof(*worker->inl));
    if (!worker->inl)
        return jobq__error_nomem();
    worker->inl->thread = pthread_self();
    rc = make_scheduler(worker, silent);
    if (rc < 0) {
        free_inline(worker);
        return rc;
    }
    if (!silent)
        jobq__notify_begin(&worker->inl->notifier, worker->inl->scheduler->now_ms);
    jobq__stdio_guard_init(&worker->stdio);
    make_timer(worker->inl, worker);
    jobq__logger_starting(worker->inl->scheduler->logger);
    jobq__logger_check_queues(worker->inl->scheduler->logger);
    return 0;
}

/* If the application left the loop without settling its job, the job fails as if by exit(). */
static void settle_the_rest(struct jobq__inline *inl)
{
    if (inl->current)
        jobq__inline_end_current(inl, JOBQ_OUTCOME_EXITED, -1);
    jobq__control_block_stop(inl->scheduler->control_block, JOBQ__DRAIN, JOBQ__STOP_SIGNAL, 0);
    while (!run_round(inl))
        while (inl->scheduler->events)
            jobq__event_queue_drop(inl->scheduler);
}

int jobq__inline_restart_error(const jobq_worker *worker)
{
    return jobq__error_set(
        JOBQ_ERESTART,
        "job %s timed out or was stopped in this process and may have left a transaction or lock "
        "open; restart the process before running another job",
        worker->job.id);
}

/* run_next prints nothing and has no exit code, so it reports an abnormal stop as an error. */
static int run_next_result(const jobq__scheduler *scheduler, int code)
{
    if (scheduler->worker->interrupted)
        return jobq__inline_restart_error(scheduler->worker);
    if (code == 0 || scheduler->s.reserve_failures == 0)
        return code;
    jobq__error_restore(&scheduler->last_error);
    return scheduler->last_error.code;
}

int jobq__inline_finish(jobq_worker *worker)
{
    struct jobq__inline *inl = worker->inl;
    jobq__scheduler *scheduler = inl->scheduler;
    jobq__control_block *control_block = scheduler->control_block;
    char reason[sizeof(worker->stop_text)];
    int code;

    settle_the_rest(inl);
    if (scheduler->renewed && scheduler->s.reserve_failures == 0) {
        /* run_next leaves metrics buffered in the handle, to avoid one write per job. */
        if (!scheduler->control.single_job ||
            jobq__metrics_flush_is_due(scheduler->tally, jobq__clock_mono_ms()))
            jobq__scheduler_flush_metrics(scheduler);
        jobq__store_deregister(scheduler->store, scheduler->id);
    }
    jobq__ready_set(scheduler->worker, false);
    atomic_store(&control_block->settled, 1);
    code = atomic_load(&control_block->exit_code);
    jobq__worker_stop_text(control_block, reason, sizeof(reason));
    jobq__logger_tick(scheduler->logger, jobq__clock_mono_ms());
    jobq__logger_stopping(scheduler->logger, reason, atomic_load(&control_block->jobs_run), code);
    if (scheduler->control.single_job)
        code = run_next_result(scheduler, code);
    jobq__stdio_guard_free(&worker->stdio);
    free_inline(worker);
    return code;
}
