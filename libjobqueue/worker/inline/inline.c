/* SPDX-License-Identifier: MIT
 *
 * The loop of an inline worker, in which the engine takes turns with the application. The
 * binding calls jobq__inline_next repeatedly:
 *
 *     call  the engine                        the step         the binding then
 *     1     fetches job A                        JOBQ_STEP_JOB    runs A, which throws
 *     2     stores A's retry, fetches job B      JOBQ_STEP_EVENT  calls listeners of job.retrying
 *     3     has B already                        JOBQ_STEP_JOB    runs B
 *     4     stores B as done, waits for a job    JOBQ_STEP_STOP   leaves the loop
 *           until SIGTERM arrives
 */
#include "worker/inline/inline.h"

#include <signal.h>
#include <string.h>

#include "config/settings.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/application/decode.h"
#include "worker/application/handlers.h"
#include "worker/engine/control/control.h"
#include "worker/engine/event_queue.h"
#include "worker/engine/exchange.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/jobs/write_ahead.h"
#include "worker/engine/outage.h"
#include "worker/engine/periodic/heartbeat.h"
#include "worker/engine/settle/settlement.h"
#include "worker/process/readiness.h"
#include "worker/process/signals.h"

enum { EXIT_MEMORY = 12 }; /* the exit code at the memory limit, as in Laravel */

/* ---- waiting --------------------------------------------------------------------------------- */

/* The binding's callbacks let other threads use the queue handle meanwhile. */
static void wait_without_handle(const jobq__engine *engine, int64_t wait_ms)
{
    const jobq_worker_hooks *callbacks = &engine->worker->callbacks;

    if (callbacks->idle_enter)
        callbacks->idle_enter(callbacks->user_data);
    jobq__fd_wait(jobq__signals_fd(), wait_ms);
    if (callbacks->idle_leave)
        callbacks->idle_leave(callbacks->user_data);
}

/* Waits for a job on an in-process store (`memory:`). Only another thread can push the job, and it
 * needs this worker's queue handle to do so. The worker therefore must not block inside the store.
 * It polls, sleeps without the handle until the pushing thread wakes it, and polls again. */
static void wait_on_memory_store(jobq__engine *engine, int64_t wait_ms)
{
    jobq__engine_wait_store(engine, /* timeout_ms */ 0, /* wake_fd */ -1);
    if (engine->input.fetch.may_have_jobs || engine->control->change_reported)
        return;
    wait_without_handle(engine, wait_ms);
    jobq__engine_wait_store(engine, /* timeout_ms */ 0, /* wake_fd */ -1);
}

/* Sleeps for at most wait_ms: until a signal, or with `watch_store` until there is a job. */
static void wait_for_job_or_signal(jobq__engine *engine, bool watch_store, int64_t wait_ms)
{
    if (!watch_store)
        wait_without_handle(engine, wait_ms);
    else if (jobq__store_driver(engine->store)->features & JOBQ_FEATURE_SHARED) /* not memory: */
        jobq__engine_wait_store(engine, wait_ms, jobq__signals_fd());
    else
        wait_on_memory_store(engine, wait_ms);
}

/* ---- the next job ---------------------------------------------------------------------------- */

/* Makes the store calls that must precede a job's start. Returns false if the job cannot start now,
 * in which case `inflight` may no longer be valid. */
static bool prepare_job_start(jobq__engine *engine, jobq__inflight *inflight)
{
    int64_t lease_ms;

    /* If the store has failed since the fetch, another worker may have the job by now. A job on its
     * last try must not run twice, so it is given back and fetched again. */
    if (jobq__write_ahead_must_refetch(engine, inflight)) {
        jobq__jobs_requeue_prefetched(engine);
        return false;
    }
    if (!jobq__exchange_write_ahead(engine, inflight))
        return false;

    /* Extend the lease to cover the job. This fails if the store is down or the lease was lost. */
    lease_ms = jobq__inline_lease(engine, &inflight->delivery->policy);
    return jobq__heartbeat_send(engine, lease_ms, inflight) == 0;
}

static int load_job(jobq_worker *worker, const jobq__inflight *inflight,
                    const jobq_conf *handler_conf)
{
    const int rc = jobq__job_fill(&worker->job, inflight->record, worker->run_conf, handler_conf,
                                  inflight->delivery->delivered_at_ms);

    if (rc < 0)
        return rc;
    /* The engine has already decided on these. */
    worker->job.policy = inflight->delivery->policy;
    worker->job.counters = inflight->delivery->counters;
    worker->job.max_result = worker->queue->conf->s.max_payload;
    return 0;
}

/* Starts the first prefetched job. Returns JOBQ_STEP_JOB, an error code, or 0 if the job cannot
 * start now. Returns JOBQ_STEP_HOOK for a hook job. */
static int start_prefetched(jobq_worker *worker, jobq_job **job_out)
{
    jobq__engine *engine = worker->inline_state->engine;
    jobq__inflight *inflight = engine->jobs->prefetched.first;
    const jobq_conf *handler_conf = jobq__worker_handler_conf(worker, inflight->delivery->handler);
    int rc;

    if (!prepare_job_start(engine, inflight))
        return 0;
    rc = load_job(worker, inflight, handler_conf);
    if (rc < 0)
        return rc;

    if (!worker->job.policy.unresolved)
        jobq__loop_job_started(worker);
    jobq__inline_start_job(worker, inflight);
    *job_out = &worker->job;
    if (inflight->delivery->is_hook_job)
        return jobq__hook_open(worker, &worker->job, /* packed_n */ 0);
    return JOBQ_STEP_JOB;
}

/* ---- events ---------------------------------------------------------------------------------- */

/* Returns JOBQ_STEP_EVENT, or 0 if the event is lost because memory ran out. */
static int take_queued_event(jobq_worker *worker, jobq_event **event_out)
{
    struct jobq__inline *state = worker->inline_state;
    const jobq__buf *bytes = &state->engine->events->first->bytes;
    int step = 0;

    if (!bytes->failed)
        step = jobq__decode_event((const void *)bytes->p, &state->event_payload, &state->event_job,
                                  &state->event);
    jobq__event_queue_drop(state->engine);
    *event_out = &state->event;
    return step < 0 ? 0 : step;
}

static void drop_queued_events(jobq__engine *engine)
{
    while (engine->events->first)
        jobq__event_queue_drop(engine);
}

/* ---- one iteration of the engine ------------------------------------------------------------- */

static void stop_if_over_memory_limit(struct jobq__inline *state)
{
    jobq__engine *engine = state->engine;
    const int64_t limit_kb = engine->settings->recycle_memory_mb * 1024;
    int64_t growth_kb;

    if (limit_kb == 0 || engine->control->single_job)
        return;
    jobq__memory_start(&state->memory, limit_kb); /* the first call measures the initial size */
    if (engine->jobs->ended.count == 0)
        return; /* memory is checked only after a job */
    growth_kb = jobq__memory_check(&state->memory, limit_kb);
    if (growth_kb <= limit_kb)
        return;
    /* A worker that was already stopping keeps its exit code. */
    if (jobq__control_block_stop(engine->control_block, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_MEMORY,
                                 (growth_kb + 1023) / 1024))
        jobq__control_block_set_exit_code(engine->control_block, EXIT_MEMORY);
}

/* This process counts as a pool with one child, which takes one job at a time. */
static void update_demand(jobq__policy_input *input, const jobq__loop *loop)
{
    /* During a veto the queues count as empty, so a worker with stop_when_empty stops. A listener
     * that throws also sets `vetoed`, along with `backing_off`, but that must not look like empty
     * queues. */
    input->fetch.vetoed = loop->vetoed && !loop->backing_off;
    input->fetch.children_with_room = loop->vetoed ? 0 : 1;
    input->fetch.demand = input->fetch.room = input->fetch.children_with_room;
}

static void publish_readiness(struct jobq__inline *state)
{
    jobq__engine *engine = state->engine;
    const jobq__policy_input *input = &engine->input;
    const bool is_connected = jobq__engine_is_connected(engine);
    const bool is_paused = input->control.paused || input->control.all_paused;
    const bool wants_jobs = input->control.stop == JOBQ__SHUTDOWN_NONE && !is_paused;
    bool listeners_are_failing;

    if (is_connected)
        atomic_store(&engine->control_block->registered, 1);
    listeners_are_failing = jobq__outage_check_application(engine);
    jobq__ready_set(engine->worker, is_connected && wants_jobs && !listeners_are_failing);
    state->notify_at_ms =
        jobq__notify_tick(&state->notifier, engine->control_block, engine->now_ms);
}

static void refresh_input(struct jobq__inline *state)
{
    jobq__engine *engine = state->engine;

    jobq__inline_handle_signals(state);
    engine->now_ms = jobq__clock_mono_ms();
    stop_if_over_memory_limit(state);
    jobq__control_block_set_paused(engine->control_block, JOBQ__PAUSED_FOR_LOG,
                                   jobq__logger_is_backed_up(engine->logger, engine->now_ms));
    jobq__control_end_expired_pauses(engine);
    jobq__engine_update_input(engine);
    update_demand(&engine->input, &engine->worker->loop);
}

static void wait_for_work(struct jobq__inline *state, const jobq__actions *actions)
{
    jobq__engine *engine = state->engine;
    const int64_t notify_in_ms = state->notify_at_ms - engine->now_ms;
    int64_t wait_ms = actions->wait_ms;

    if (notify_in_ms >= 0 && notify_in_ms < wait_ms)
        wait_ms = notify_in_ms;
    wait_ms = jobq__loop_wait_ms(engine->worker, engine->now_ms, wait_ms);

    jobq__logger_tick(engine->logger, engine->now_ms);
    if (jobq__logger_awaits_reader(engine->logger, engine->now_ms) ||
        (atomic_load(&engine->control_block->paused) & JOBQ__PAUSED_FOR_LOG))
        wait_ms = jobq__min(wait_ms, JOBQ__LOG_RETRY_MS);
    if (wait_ms == 0)
        return;
    engine->worker->loop.looping_emitted = false; /* emit `looping` again after the sleep */
    wait_for_job_or_signal(engine, actions->wait_store, wait_ms);
}

/* A prefetched job does not count during the backoff after a failed store call, because it cannot
 * start then. */
static bool has_job_or_event(const jobq__engine *engine)
{
    if (engine->jobs->prefetched.count > 0 && !jobq__outage_is_backing_off(engine))
        return true;
    return engine->events->first != NULL;
}

/* Returns true when the worker should stop. */
static bool run_iteration(struct jobq__inline *state)
{
    jobq__actions actions;

    refresh_input(state);
    publish_readiness(state);
    jobq__policy_decide_actions(&state->engine->input, &actions);
    jobq__engine_execute(state->engine, &actions, /* want_rescued */ 1);
    if (actions.finished)
        return true;
    if (!has_job_or_event(state->engine))
        wait_for_work(state, &actions);
    return false;
}

/* ---- choosing what to return to the binding -------------------------------------------------- */

static bool may_start_job(const struct jobq__inline *state)
{
    const jobq__engine *engine = state->engine;

    return engine->jobs->prefetched.count > 0 &&
           atomic_load(&engine->control_block->stop) == JOBQ__SHUTDOWN_NONE &&
           !engine->input.control.restart && !atomic_load(&engine->control_block->paused) &&
           !jobq__outage_is_backing_off(engine);
}

static bool is_idle(const jobq__engine *engine)
{
    return engine->jobs->prefetched.count == 0 && jobq__policy_queues_are_empty(&engine->input) &&
           engine->input.control.stop == JOBQ__SHUTDOWN_NONE;
}

static int next_loop_event(jobq_worker *worker, jobq_event **event_out)
{
    struct jobq__inline *state = worker->inline_state;
    const int64_t now_ms = jobq__clock_mono_ms();
    int step = 0;

    if (may_start_job(state))
        step = jobq__loop_before_job(worker, &state->event, now_ms, event_out);
    if (step == 0)
        step = jobq__loop_on_timer(worker, &state->event, now_ms, event_out);
    if (step == 0 && is_idle(state->engine))
        step = jobq__loop_idle(worker, &state->event, event_out);
    return step;
}

/* After a listener of `child.started` has thrown, this waits for a backoff and returns the event
 * again, or JOBQ_STEP_STOP. Other events are dropped, because their listeners must not run in an
 * uninitialized process. */
static int retry_startup(jobq_worker *worker, jobq_event **event_out)
{
    struct jobq__inline *state = worker->inline_state;

    while (!run_iteration(state)) {
        drop_queued_events(state->engine);
        if (jobq__loop_retry_startup(worker, &state->event, event_out))
            return JOBQ_STEP_EVENT;
    }
    return JOBQ_STEP_STOP;
}

/* Returns the JOBQ_STEP_* of an event or job that is available now, 0 if there is none, or an error
 * code. Events come first. */
static int take_event_or_job(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out)
{
    struct jobq__inline *state = worker->inline_state;
    int step = state->engine->events->first ? take_queued_event(worker, event_out) : 0;

    if (step == 0)
        step = next_loop_event(worker, event_out);
    if (step != 0)
        return step;

    if (worker->loop.vetoed)
        jobq__jobs_requeue_prefetched(state->engine);
    return may_start_job(state) ? start_prefetched(worker, job_out) : 0;
}

int jobq__inline_next(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out)
{
    struct jobq__inline *state = worker->inline_state;

    if (state->current)
        return jobq__error_set(JOBQ_EINVAL, "job %s must be settled before the next step",
                               worker->job.id);

    /* Clean up after the job or event that the previous call returned. */
    jobq__hook_close(worker);
    jobq__loop_end_step(worker);

    /* A listener has thrown. A worker waits and tries again, but run_next() reports the error. */
    if (worker->loop.backing_off && state->engine->control->single_job)
        return jobq__error_set(JOBQ_ECALLBACK, "cannot start a job: %s",
                               worker->shared.control_block->app_outage.cause);
    if (jobq__loop_startup_failed(&worker->loop))
        return retry_startup(worker, event_out);

    jobq__signals_reset_timers_and_mask();
    jobq__signals_reset_handlers(/* all */ false);
    for (;;) {
        const int step = take_event_or_job(worker, job_out, event_out);

        if (step != 0)
            return step;
        if (run_iteration(state))
            return JOBQ_STEP_STOP;
    }
}

/* Stops fetching, and runs the loop until the remaining outcomes are stored. If the application
 * left the loop without reporting its job's outcome, the job fails as if by exit(). */
static void settle_remaining(struct jobq__inline *state)
{
    if (state->current)
        jobq__inline_end_current(state, JOBQ_OUTCOME_EXITED, /* no delay given */ -1);
    jobq__control_block_stop(state->engine->control_block, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_SIGNAL,
                             /* number */ 0);
    while (!run_iteration(state))
        drop_queued_events(state->engine);
}

/* ---- starting and finishing ------------------------------------------------------------------ */

/* Creates the timer that interrupts a handler. Its signal targets this thread, because in another
 * thread it would not end the handler's blocking call. */
static void create_timer(struct jobq__inline *state, const jobq_worker *worker)
{
    if (!worker->callbacks.interrupt)
        return; /* the language binding cannot interrupt its handlers */
    jobq__signals_inline(worker->callbacks.interrupt, worker->callbacks.user_data);
    state->timer.exists = jobq__os_timer_create(&state->timer.os_timer, SIGURG);
}

static int create_engine(jobq_worker *worker, bool single_job)
{
    struct jobq__inline *state = worker->inline_state;
    int rc = jobq__engine_new(worker, state->deliveries, JOBQ__INLINE_MAX_INFLIGHT, &state->engine);

    if (rc != 0)
        return rc;
    state->engine->control->single_job = single_job;
    if (single_job)
        return 0; /* the logger stays NULL, with which the logging functions do nothing */

    /* Make due delayed jobs ready before the first fetch. */
    state->engine->input.deadlines.maintain_at_ms = state->engine->now_ms;
    return jobq__logger_new(worker, &state->engine->logger);
}

static void free_inline(jobq_worker *worker)
{
    struct jobq__inline *state = worker->inline_state;

    if (state->timer.exists)
        jobq__os_timer_delete(&state->timer.os_timer);
    if (state->engine)
        jobq__logger_free(state->engine->logger);
    jobq__engine_free(state->engine);
    jobq__job_release_memory(&state->event_job);
    jobq__arena_free(&state->event.arena);
    jobq__buf_free(&state->result_data);
    jobq__buf_free(&state->event_payload);
    jobq__free(state);
    worker->inline_state = NULL;
}

int jobq__inline_begin(jobq_worker *worker, bool single_job)
{
    /* The engine needs a control block, although there is only one process. */
    int rc = jobq__shared_new(&worker->shared, /* processes */ 0, /* concurrency */ 1,
                              /* max_body */ 0, /* max_result */ 0);

    if (rc < 0)
        return rc;
    memcpy(worker->shared.control_block->worker_id, worker->id, sizeof(worker->id));
    jobq__shared_mark_set(&worker->shared.control_block->restart_mark, worker->restart_mark);
    worker->inline_state = jobq__zalloc(sizeof(*worker->inline_state));
    if (!worker->inline_state)
        return jobq__error_nomem();
    worker->inline_state->thread = pthread_self();
    rc = create_engine(worker, single_job);
    if (rc < 0) {
        free_inline(worker);
        return rc;
    }

    if (!single_job) /* only a long-running worker reports to systemd */
        jobq__notify_begin(&worker->inline_state->notifier, worker->inline_state->engine->now_ms);
    jobq__stdio_guard_init(&worker->stdio);
    create_timer(worker->inline_state, worker);
    jobq__logger_starting(worker->inline_state->engine->logger);
    if (worker->run_conf->s.debugged)
        jobq__logger_note(worker->inline_state->engine->logger,
                          "a debugger is attached, so jobs run in this process, one at a time and "
                          "without timeouts");
    jobq__logger_check_queues(worker->inline_state->engine->logger);
    worker->role = JOBQ_ROLE_INLINE;
    return JOBQ_ROLE_INLINE;
}

int jobq__inline_restart_error(const jobq_worker *worker)
{
    if (worker->abandoned_connection)
        return jobq__error_set(JOBQ_ERESTART,
                               "a database connection is no longer usable in this process; "
                               "restart the process before running another job");
    return jobq__error_set(
        JOBQ_ERESTART,
        "job %s timed out or was stopped in this process and may have left a transaction or lock "
        "open; restart the process before running another job",
        worker->job.id);
}

/* Converts the worker's exit code into the result of run_next. That call prints nothing and does
 * not exit, so it reports an abnormal stop as an error. */
static int run_next_result(const jobq__engine *engine, int code)
{
    if (engine->worker->interrupted)
        return jobq__inline_restart_error(engine->worker);
    if (code == 0)
        return 0;
    if (engine->input.outage.failures > 0) {
        jobq__error_restore(&engine->outage->last_error);
        return engine->outage->last_error.code;
    }
    if (engine->settlements->abandoned)
        return jobq__error_set(JOBQ_EBUSY,
                               "cannot store the outcome of job %s: another transaction has "
                               "locked the job",
                               engine->worker->job.id);
    return code;
}

/* Waits for the log's reader, but not beyond `drain`. */
static void finish_log(struct jobq__inline *state)
{
    while (!jobq__logger_finish(state->engine->logger)) {
        wait_for_job_or_signal(state->engine, /* on_store */ false, JOBQ__LOG_RETRY_MS);
        jobq__inline_handle_signals(state);
        if (state->timer.stop_at_ms && jobq__clock_mono_ms() >= state->timer.stop_at_ms)
            return;
    }
}

int jobq__inline_finish(jobq_worker *worker)
{
    struct jobq__inline *state = worker->inline_state;
    jobq__engine *engine = state->engine;
    jobq__control_block *control_block = engine->control_block;
    bool flush_metrics;
    int code;

    settle_remaining(state);
    /* run_next leaves metrics buffered in the handle, to avoid one write per job. */
    flush_metrics = !engine->control->single_job ||
                    jobq__metrics_flush_is_due(engine->metrics, jobq__clock_mono_ms());
    jobq__engine_deregister(engine, flush_metrics);
    jobq__ready_set(engine->worker, false);
    atomic_store(&control_block->dispatcher_done, 1);

    code = atomic_load(&control_block->exit_code);
    jobq__control_block_stop_message(control_block, worker->stop_message,
                                     sizeof(worker->stop_message));
    jobq__logger_tick(engine->logger, jobq__clock_mono_ms());
    jobq__logger_stopping(engine->logger, worker->stop_message,
                          atomic_load(&control_block->jobs_run), code);
    finish_log(state);
    if (engine->control->single_job)
        code = run_next_result(engine, code);
    jobq__stdio_guard_free(&worker->stdio);
    free_inline(worker);
    return code;
}
