/* SPDX-License-Identifier: MIT
 *
 * Emits two events in the processes that run handlers, if they have listeners.
 *
 * `looping` is emitted before each job, and at the polling interval while idle. If a listener
 * vetoes, no job starts until the next `looping` event. `idle` is emitted once each time the
 * process runs out of jobs.
 *
 * A failed `looping` or `child.started` listener is a veto with a backoff. It also begins an outage
 * of the whole worker, which ends when the listeners succeed in any process.
 */
#include "worker/common/loop_events.h"

#include <string.h>

#include "util/clock.h"
#include "util/str.h"
#include "worker/common/event.h"

enum { SLEEP_MIN_MS = 10, BACKOFF_FIRST_MS = 500, BACKOFF_MAX_MS = 2000, FINITE_MAX_FAILURES = 4 };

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

static int64_t sleep_ms(const jobq_worker *worker)
{
    const int64_t ms = worker->run_conf->s.sleep_ms;

    return ms < SLEEP_MIN_MS ? SLEEP_MIN_MS : ms;
}

static int emit_looping(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                        jobq_event **event_out)
{
    const jobq__control_block *block = worker->shared.control_block;

    worker->loop.looping_emitted = true;
    worker->loop.vetoed = worker->loop.failed = worker->loop.in_job = false;
    worker->loop.checked_ms = now_ms;
    worker->loop.at_ms = now_ms + sleep_ms(worker);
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
    if (!worker->loop.wants_looping || worker->loop.looping_emitted || worker->loop.failed)
        return 0;
    return emit_looping(worker, event, now_ms, event_out);
}

int jobq__loop_on_timer(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                        jobq_event **event_out)
{
    if (!worker->loop.wants_looping || now_ms < worker->loop.at_ms)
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
    const int64_t left_ms = worker->loop.at_ms - now_ms;

    if (!(worker->loop.wants_looping || worker->loop.failed) || left_ms >= wait_ms)
        return wait_ms;
    return left_ms < 0 ? 0 : left_ms;
}

void jobq_worker_veto(jobq_worker *worker)
{
    worker->loop.vetoed = worker->loop.looping_emitted || worker->loop.failed;
}

/* ---- failures -------------------------------------------------------------------------------- */

bool jobq__loop_is_finite(const jobq_worker *worker)
{
    const jobq__settings *s = &worker->run_conf->s;

    return s->once || s->stop_when_empty || s->stop_when_empty_for_ms;
}

bool jobq__loop_begin_outage(jobq_worker *worker, const char *cause)
{
    jobq__control_block *block = worker->shared.control_block;
    int64_t none = 0;

    if (!atomic_compare_exchange_strong(&block->app_outage.since_ms, &none, jobq__clock_mono_ms()))
        return false;
    jobq__str_one_line(block->app_outage.cause, sizeof(block->app_outage.cause), cause,
                       strlen(cause));
    atomic_store(&block->app_outage.unlogged, 1);
    return true;
}

bool jobq_worker_back_off(jobq_worker *worker, const char *cause)
{
    jobq__control_block *block = worker->shared.control_block;
    jobq__loop *loop = &worker->loop;
    const int64_t now_ms = jobq__clock_mono_ms();

    if (loop->failed || (!worker->child && !worker->inline_state))
        return false;
    loop->failed = loop->vetoed = true;
    loop->wants_looping |= loop->started;
    loop->at_ms =
        now_ms + (loop->failures < 2 ? BACKOFF_FIRST_MS << loop->failures : BACKOFF_MAX_MS);
    if (++loop->failures >= FINITE_MAX_FAILURES && jobq__loop_is_finite(worker) &&
        jobq__control_block_stop(block, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_LISTENER, 0))
        jobq__control_block_set_exit_code(block, 1);
    if (loop->failures > 1)
        return false;
    /* Other processes may still succeed with what they have cached. Listeners prove nothing about
     * a failure inside a job, so that outage lasts until the next job has had time to fail. */
    atomic_store(&block->app_outage.min_end_ms, loop->at_ms + (loop->in_job ? BACKOFF_MAX_MS : 0));
    return jobq__loop_begin_outage(worker, cause);
}

int jobq__loop_retry_start(jobq_worker *worker, jobq_event *event, jobq_event **event_out)
{
    if (jobq__clock_mono_ms() < worker->loop.at_ms)
        return 0;
    worker->loop.failed = worker->loop.vetoed = false;
    return emit_event(event, "child.started", event_out);
}

void jobq__loop_end_step(jobq_worker *worker)
{
    jobq__control_block *block = worker->shared.control_block;
    jobq__loop *loop = &worker->loop;

    if (loop->failed)
        return;
    if (!loop->started && !loop->wants_looping)
        loop->checked_ms = INT64_MAX; /* no later check could end an outage */
    loop->started = true;
    if (!loop->checked_ms)
        return;
    if (atomic_load(&block->app_outage.since_ms) &&
        loop->checked_ms >= atomic_load(&block->app_outage.min_end_ms)) {
        atomic_store(&block->app_outage.since_ms, 0);
        if (worker->child)
            jobq__fd_wake(worker->shared.dispatcher_wakeup[1]);
    }
    loop->has_succeeded = true;
    loop->failures = loop->checked_ms = 0;
}
