/* SPDX-License-Identifier: MIT
 *
 * Emits two events in the processes that run handlers, if they have listeners.
 *
 * `looping` is emitted before each job, and at the polling interval while idle. If a listener
 * vetoes, no job starts until the next `looping` event. `idle` is emitted once each time the
 * process runs out of jobs.
 */
#include "worker/common/loop_events.h"

#include <string.h>

#include "worker/common/event.h"

enum { SLEEP_MIN_MS = 10 };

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
    worker->loop.looping_emitted = true;
    worker->loop.vetoed = false;
    worker->loop.at_ms = now_ms + sleep_ms(worker);
    return emit_event(event, "looping", event_out);
}

int jobq__loop_before_job(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                          jobq_event **event_out)
{
    if (!worker->loop.wants_looping || worker->loop.looping_emitted)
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
    worker->loop.looping_emitted = false; /* emit `looping` again before the next job */
    return emit_event(event, "idle", event_out);
}

void jobq__loop_job_started(jobq_worker *worker)
{
    worker->loop.looping_emitted = worker->loop.idle_emitted = false;
}

int64_t jobq__loop_wait_ms(const jobq_worker *worker, int64_t now_ms, int64_t wait_ms)
{
    const int64_t left_ms = worker->loop.at_ms - now_ms;

    if (!worker->loop.wants_looping || left_ms >= wait_ms)
        return wait_ms;
    return left_ms < 0 ? 0 : left_ms;
}

void jobq_worker_veto(jobq_worker *worker)
{
    worker->loop.vetoed = worker->loop.looping_emitted;
}
