/* SPDX-License-Identifier: MIT
 *
 * An example of an application outage. The processes A and B have a `looping` listener whose
 * database is down for 1 s:
 *
 *     0.0 s  A fails, and backs off for 0.5 s. The outage begins, with min_end_ms at 0.5 s.
 *     0.2 s  B succeeds with cached data. That is before min_end_ms, so the outage continues.
 *     0.5 s  A fails again, and backs off for 1 s. Further backoffs would last 2 s.
 *     1.5 s  A succeeds. jobq__loop_end_step ends the outage.
 */
#include "worker/application/loop_events.h"

#include <string.h>

#include "config/settings.h"
#include "util/clock.h"
#include "util/str.h"
#include "worker/application/event.h"

enum { SLEEP_MIN_MS = 10, BACKOFF_FIRST_MS = 500, BACKOFF_MAX_MS = 2000 };
enum { FINITE_MAX_FAILURES = 4 }; /* after which a worker with --once or the like gives up */

/* ---- emitting events ------------------------------------------------------------------------- */

void jobq__loop_listen(jobq_worker *worker, const char *event)
{
    worker->loop.wants_looping |= strcmp(event, "looping") == 0;
    worker->loop.wants_idle |= strcmp(event, "idle") == 0;
}

static int emit_event(jobq_event *event, const char *name, jobq_event **event_out)
{
    event->name = name;
    event->job = NULL;
    event->queue = (jobq_slice){0};
    event->data_count = 0;
    *event_out = event;
    return JOBQ_STEP_EVENT;
}

static int64_t poll_interval_ms(const jobq_worker *worker)
{
    const int64_t ms = worker->run_conf->s.sleep_ms;

    return ms < SLEEP_MIN_MS ? SLEEP_MIN_MS : ms;
}

/* This lifts any veto or backoff, because the listeners now decide again. */
static int emit_looping(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                        jobq_event **event_out)
{
    const jobq__control_block *block = worker->shared.control_block;

    worker->loop.looping_emitted = true;
    worker->loop.in_job = false;
    worker->loop.vetoed = worker->loop.backing_off = false;
    worker->loop.looping_began_ms = now_ms;
    worker->loop.next_event_ms = now_ms + poll_interval_ms(worker);
    emit_event(event, "looping", event_out);
    if (block && atomic_load(&block->app_outage.since_ms)) {
        event->data[0].key = "outage";
        event->data[0].text = block->app_outage.cause;
        event->data_count = 1;
    }
    return JOBQ_STEP_EVENT;
}

int jobq__loop_before_job(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                          jobq_event **event_out)
{
    if (!worker->loop.wants_looping || worker->loop.looping_emitted || worker->loop.backing_off)
        return 0;
    return emit_looping(worker, event, now_ms, event_out);
}

int jobq__loop_on_timer(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                        jobq_event **event_out)
{
    if (!worker->loop.wants_looping || now_ms < worker->loop.next_event_ms)
        return 0;
    return emit_looping(worker, event, now_ms, event_out);
}

int jobq__loop_idle(jobq_worker *worker, jobq_event *event, jobq_event **event_out)
{
    if (!worker->loop.wants_idle || worker->loop.idle_emitted || worker->loop.vetoed)
        return 0;
    worker->loop.idle_emitted = true;
    worker->loop.in_job = false;
    worker->loop.looping_emitted = false; /* emit `looping` again before the next job */
    return emit_event(event, "idle", event_out);
}

void jobq__loop_job_started(jobq_worker *worker)
{
    worker->loop.looping_emitted = worker->loop.idle_emitted = false;
    worker->loop.in_job = true;
}

int64_t jobq__loop_wait_ms(const jobq_worker *worker, int64_t now_ms, int64_t wait_ms)
{
    const int64_t left_ms = worker->loop.next_event_ms - now_ms;

    if (!worker->loop.wants_looping && !worker->loop.backing_off)
        return wait_ms;
    return jobq__min(wait_ms, jobq__max(left_ms, 0));
}

/* Only a `looping` listener can veto. During a backoff, jobs are vetoed already and must remain
 * so. */
void jobq_worker_veto(jobq_worker *worker)
{
    /* The start of a job clears looping_emitted. */
    const bool is_from_looping_listener = worker->loop.looping_emitted;

    worker->loop.vetoed = is_from_looping_listener || worker->loop.backing_off;
}

/* ---- failures -------------------------------------------------------------------------------- */

bool jobq__loop_is_finite(const jobq_worker *worker)
{
    const jobq__settings *settings = &worker->run_conf->s;

    return settings->once || settings->stop_when_empty || settings->stop_when_empty_for_ms;
}

bool jobq__loop_begin_outage(jobq_worker *worker, const char *cause)
{
    jobq__control_block *block = worker->shared.control_block;
    int64_t no_outage = 0;

    if (!atomic_compare_exchange_strong(&block->app_outage.since_ms, &no_outage,
                                        jobq__clock_mono_ms()))
        return false;
    jobq__str_one_line(block->app_outage.cause, sizeof(block->app_outage.cause), cause,
                       strlen(cause));
    atomic_store(&block->app_outage.unlogged, 1); /* the cause is now complete and can be logged */
    return true;
}

static int64_t backoff_ms(int64_t earlier_failures)
{
    return earlier_failures < 2 ? BACKOFF_FIRST_MS << earlier_failures : BACKOFF_MAX_MS;
}

/* A worker that is meant to end by itself, as with --once in a script, must not wait for the
 * application indefinitely. It exits with code 1, unless it is already stopping. */
static void stop_finite_worker(jobq__control_block *block)
{
    if (jobq__control_block_stop(block, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_LISTENER, /* number */ 0))
        jobq__control_block_set_exit_code(block, 1);
}

/* Returns min_end_ms. An outage lasts at least until the process that has failed tries again.
 *
 * If a job reported the failure, the listeners may not use the database at all. The outage then
 * lasts longer, so that the next job has time to report the failure again. */
static int64_t earliest_outage_end_ms(const jobq__loop *loop)
{
    return loop->next_event_ms + (loop->in_job ? BACKOFF_MAX_MS : 0);
}

bool jobq_worker_back_off(jobq_worker *worker, const char *cause)
{
    jobq__control_block *block = worker->shared.control_block;
    jobq__loop *loop = &worker->loop;
    const int64_t now_ms = jobq__clock_mono_ms();
    const bool runs_handlers = worker->child || worker->inline_state;

    if (loop->backing_off || !runs_handlers)
        return false;

    loop->backing_off = loop->vetoed = true;
    /* After a failed startup, jobq__loop_retry_startup ends the backoff. Any later backoff is ended
     * only by emit_looping, which must therefore run even if `looping` has no listener. */
    if (loop->startup_done)
        loop->wants_looping = true;
    loop->next_event_ms = now_ms + backoff_ms(loop->failures);
    loop->failures++;

    if (loop->failures >= FINITE_MAX_FAILURES && jobq__loop_is_finite(worker))
        stop_finite_worker(block);
    if (loop->failures > 1)
        return false; /* only the first failure in a row begins an outage */

    atomic_store(&block->app_outage.min_end_ms, earliest_outage_end_ms(loop));
    return jobq__loop_begin_outage(worker, cause);
}

int jobq__loop_retry_startup(jobq_worker *worker, jobq_event *event, jobq_event **event_out)
{
    if (jobq__clock_mono_ms() < worker->loop.next_event_ms)
        return 0;
    worker->loop.backing_off = worker->loop.vetoed = false;
    return emit_event(event, "child.started", event_out);
}

static void end_outage(jobq_worker *worker)
{
    atomic_store(&worker->shared.control_block->app_outage.since_ms, 0);
    if (worker->child)
        jobq__wake_dispatcher(&worker->shared);
}

/* The binding reports only failures, so any listeners that ran since the last call have succeeded
 * unless `backing_off` is set. */
void jobq__loop_end_step(jobq_worker *worker)
{
    jobq__control_block *block = worker->shared.control_block;
    jobq__loop *loop = &worker->loop;
    /* looping_began_ms is set from a `looping` event until its success is recorded below. */
    const bool looping_ran = loop->looping_began_ms != 0;
    /* The step that has just ended was `child.started`, and `looping` has no listener. No other
     * sign of recovery will ever come, so this success ends an outage even before min_end_ms. */
    const bool startup_suffices = !loop->startup_done && !loop->wants_looping;

    if (loop->backing_off)
        return;
    loop->startup_done = true;
    if (!looping_ran && !startup_suffices)
        return;

    if (atomic_load(&block->app_outage.since_ms) &&
        (startup_suffices || loop->looping_began_ms >= atomic_load(&block->app_outage.min_end_ms)))
        end_outage(worker);
    loop->has_succeeded = true;
    loop->failures = 0;
    loop->looping_began_ms = 0;
}
