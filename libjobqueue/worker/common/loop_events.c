/* SPDX-License-Identifier: MIT
 *
 * Emits the events of a process that runs handlers (child/child.c and inline/inline.c), and keeps
 * it from starting jobs while the application's listeners fail.
 *
 *     child.started  when the process starts; this file only repeats it after a failure
 *     looping        before each job, and periodically while idle. As in Laravel, a listener can
 *                    veto new jobs until the next `looping`, for example in maintenance mode.
 *     idle           when the process runs out of jobs
 *
 * The library does not call listeners itself. The PHP or Python binding asks it in a loop for the
 * next "step", a job or an event, so to emit an event is to return it. If a listener throws, the
 * binding calls jobq_worker_back_off. That begins two things:
 *
 * - a backoff of this process (worker->loop), which starts no job and repeats the event later;
 * - an outage of the whole worker (`app_outage` in shared memory), which reports "not ready" until
 *   the listeners succeed in any process.
 *
 * For example, the processes A and B have a `looping` listener whose database is down for 1 s:
 *
 *     0.0 s  A fails, and backs off for 0.5 s. The outage begins, with min_end_ms at 0.5 s.
 *     0.2 s  B succeeds with cached data. That is before min_end_ms, so the outage continues.
 *     0.5 s  A fails again, and backs off for 1 s. Further backoffs would last 2 s.
 *     1.5 s  A succeeds. jobq__loop_end_step ends the outage.
 */
#include "worker/common/loop_events.h"

#include <string.h>

#include "util/clock.h"
#include "util/str.h"
#include "worker/common/event.h"

enum { SLEEP_MIN_MS = 10, BACKOFF_FIRST_MS = 500, BACKOFF_MAX_MS = 2000 };
enum { FINITE_MAX_FAILURES = 4 }; /* after which a worker with --once or the like gives up */

/* ---- emitting events ------------------------------------------------------------------------- */

/* Called when the application adds a listener. */
void jobq__loop_listen(jobq_worker *worker, const char *event)
{
    worker->loop.wants_looping |= strcmp(event, "looping") == 0;
    worker->loop.wants_idle |= strcmp(event, "idle") == 0;
}

/* Fills `event` and returns JOBQ_STEP_EVENT, which makes the binding call the listeners. The
 * functions below pass this result on, or return 0 if their event is not due. */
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

/* Emits `looping`. This lifts any veto or backoff, because the listeners now decide anew. During an
 * outage, the event includes its cause. */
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

/* Emits `looping`, unless it has already been emitted for the job that is about to start. */
int jobq__loop_before_job(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                          jobq_event **event_out)
{
    if (!worker->loop.wants_looping || worker->loop.looping_emitted || worker->loop.backing_off)
        return 0;
    return emit_looping(worker, event, now_ms, event_out);
}

/* Emits `looping` if the polling interval or the backoff has passed. */
int jobq__loop_on_timer(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                        jobq_event **event_out)
{
    if (!worker->loop.wants_looping || now_ms < worker->loop.next_event_ms)
        return 0;
    return emit_looping(worker, event, now_ms, event_out);
}

/* Emits `idle`, at most once between two jobs. */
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

/* Shortens wait_ms so that the wait ends when the next event is due. */
int64_t jobq__loop_wait_ms(const jobq_worker *worker, int64_t now_ms, int64_t wait_ms)
{
    const int64_t left_ms = worker->loop.next_event_ms - now_ms;

    if (!worker->loop.wants_looping && !worker->loop.backing_off)
        return wait_ms;
    return jobq__min(wait_ms, jobq__max(left_ms, 0));
}

/* Called by a `looping` listener to keep jobs from starting. A call from elsewhere, such as a job,
 * is ignored. During a backoff, jobs are vetoed already and must remain so. */
void jobq_worker_veto(jobq_worker *worker)
{
    /* The start of a job clears looping_emitted. */
    const bool is_from_looping_listener = worker->loop.looping_emitted;

    worker->loop.vetoed = is_from_looping_listener || worker->loop.backing_off;
}

/* ---- failures -------------------------------------------------------------------------------- */

/* Whether the worker is meant to end by itself. */
bool jobq__loop_is_finite(const jobq_worker *worker)
{
    const jobq__settings *settings = &worker->run_conf->s;

    return settings->once || settings->stop_when_empty || settings->stop_when_empty_for_ms;
}

/* Records the start and the cause of an outage. Returns false if some process has begun one
 * already. */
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

/* Called when a listener has failed, or a job has found the application unable to work. Keeps this
 * process from starting jobs until a backoff has passed. Returns true if this failure has begun an
 * outage. */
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

/* Emits `child.started` again, once the backoff after its failure has passed. */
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
        jobq__wake_dispatcher(&worker->shared); /* the process that fetches the children's jobs */
}

/* Called each time the binding asks for the next job or event. The binding reports only failures,
 * so any listeners that ran in between have succeeded unless `backing_off` is set. A success resets
 * the backoff and may end the outage. */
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
