/* SPDX-License-Identifier: MIT
 *
 * The life cycle of a child:
 *
 * 1. jobq__child_begin runs right after the fork, and gives up the master's resources.
 * 2. The binding runs the listeners of `child.started`.
 * 3. It calls jobq__child_next until the worker shuts down or the child is recycled.
 * 4. It calls jobq_worker_begin_exit, the application's exit handlers, and jobq__child_finish.
 */
#include "worker/child/child.h"

#include "util/clock.h"
#include "util/error.h"
#include "worker/common/hook_run.h"
#include "worker/common/signals.h"

enum { CONNECTION_IDLE_MS = 500 }; /* after which an idle child closes a store connection */

/* ---- events between jobs --------------------------------------------------------------------- */

static void publish_veto(const jobq_worker *worker)
{
    jobq__slot *slot = worker->child->slot;
    const jobq__loop *loop = &worker->loop;
    uint32_t veto = 0; /* accepts jobs */
    bool has_changed;

    if (loop->backing_off)
        veto = JOBQ__VETO_FAILED;
    else if (loop->vetoed)
        veto = JOBQ__VETO_REQUESTED;
    has_changed = atomic_exchange(&slot->vetoed, veto) != veto;
    if (has_changed || loop->backing_off) /* a failure may have to be logged */
        jobq__child_wake_dispatcher(worker);
}

/* If a listener that used to work now fails repeatedly, a new process may cure it, for example if a
 * connection does not reconnect. */
static void recycle_if_listener_keeps_failing(const jobq_worker *worker)
{
    if (worker->loop.failures > 1 && worker->loop.has_succeeded)
        jobq__child_recycle(worker, "a listener keeps failing");
}

static bool has_loop_listeners(const jobq_worker *worker)
{
    return worker->loop.wants_looping || worker->loop.wants_idle;
}

static int next_periodic_event(jobq_worker *worker, jobq_event **event_out)
{
    if (!has_loop_listeners(worker))
        return 0;
    return jobq__loop_on_timer(worker, &worker->child->event, jobq__clock_mono_ms(), event_out);
}

static int next_idle_event(jobq_worker *worker, jobq_event **event_out)
{
    if (worker->child->running > 0 || !has_loop_listeners(worker))
        return 0;
    return jobq__loop_idle(worker, &worker->child->event, event_out);
}

/* ---- taking a message from the ring ---------------------------------------------------------- */

/* During a shutdown or pause, unstarted jobs stay in the ring until the dispatcher revokes them. */
static bool may_start_jobs(const jobq_worker *worker)
{
    const jobq__control_block *control_block = worker->shared.control_block;

    return atomic_load(&control_block->stop) == JOBQ__SHUTDOWN_NONE &&
           !atomic_load(&control_block->paused) &&
           !atomic_load(&worker->child->slot->exit_requested);
}

/* Frees the current message if it is an event or a revoked job. After a job that has run, sending
 * its result wakes the dispatcher, which refills the ring. These messages have no result, so the
 * dispatcher is woken here if the ring is now empty. */
static void release_message_without_result(const jobq_worker *worker)
{
    jobq__child_release_message(worker->child);
    if (jobq__ring_is_empty(&worker->child->slot->jobs))
        jobq__child_wake_dispatcher(worker);
}

static bool is_assigned_job(const jobq__slot *slot, const jobq__job_message *message)
{
    return message->kind == JOBQ__MSG_JOB &&
           jobq__slot_delivery_state(slot, message->delivery_number) == JOBQ__ASSIGNED;
}

/* Makes the message, which ends at `cursor`, the current one. Returns a JOBQ_STEP_* value, an error
 * code, or 0 if the message must be skipped. */
static int open_message(jobq_worker *worker, const jobq__job_message *message, uint64_t cursor,
                        jobq_job **job_out, jobq_event **event_out)
{
    struct jobq__child *child = worker->child;

    child->has_message = true;
    child->message_has_overflow = message->body_in_overflow;
    child->message_is_event = message->kind == JOBQ__MSG_EVENT;
    child->cursor = cursor;

    if (child->message_is_event) {
        atomic_store(&child->slot->opened_event_end, cursor);
        return jobq__child_open_event(worker, message, event_out);
    }
    if (!jobq__slot_begin(child->slot, message->delivery_number))
        return 0; /* the dispatcher has revoked the job */
    return jobq__child_open_job(worker, message, job_out);
}

/* An unresolved job does not run yet. */
static bool needs_looping_event(const jobq_worker *worker, const jobq__job_message *message)
{
    return worker->loop.wants_looping && !message->policy.unresolved;
}

/* Takes the next job or event from the ring. Returns a JOBQ_STEP_* value, an error code, or 0 if
 * the ring is empty or its first job cannot start now. */
static int next_message(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out)
{
    struct jobq__child *child = worker->child;
    jobq__slot *slot = child->slot;

    for (;;) {
        uint64_t cursor = atomic_load(&slot->jobs.tail);
        size_t n;
        const jobq__job_message *message =
            jobq__ring_peek(&slot->jobs, jobq__slot_base(slot), &cursor, &n);
        bool is_job;
        int step;

        if (!message)
            return 0;
        is_job = is_assigned_job(slot, message);
        if (is_job && (!may_start_jobs(worker) || !jobq__child_can_start(child, message)))
            return 0;
        if (is_job && needs_looping_event(worker, message)) {
            step = jobq__loop_before_job(worker, &child->event, jobq__clock_mono_ms(), event_out);
            if (step != 0 || worker->loop.vetoed)
                return step; /* the job stays in the ring */
        }

        step = open_message(worker, message, cursor, job_out, event_out);
        if (step != 0)
            return step;
        release_message_without_result(worker);
    }
}

/* ---- one step -------------------------------------------------------------------------------- */

static int end_previous_step(jobq_worker *worker)
{
    struct jobq__child *child = worker->child;

    if (jobq__worker_is_forked(worker))
        return jobq__error_set(JOBQ_EFORKED, "a process forked by a handler cannot use the worker");
    if (child->running && child->exclusive)
        return jobq__error_set(JOBQ_EINVAL, "job %s must be settled before the next step",
                               worker->job.id);
    jobq__hook_close(worker);
    if (child->running == 0)
        jobq__signals_reset_timers_and_mask();
    if (child->has_message && child->message_is_event)
        release_message_without_result(worker);
    else
        jobq__child_release_message(child);
    return 0;
}

static bool should_exit(const jobq_worker *worker)
{
    return atomic_load(&worker->child->slot->exit_requested) ||
           atomic_load(&worker->shared.control_block->dispatcher_done);
}

/* After a `child.started` listener has failed: waits for the backoff and returns that event again,
 * or JOBQ_STEP_STOP if the child must exit first. */
static int retry_startup(jobq_worker *worker, jobq_event **event_out)
{
    jobq__slot *slot = worker->child->slot;

    jobq__wake_dispatcher(&worker->shared); /* it logs the failure */
    for (;;) {
        const uint32_t seen_wakeups = atomic_load(&slot->wakeup);

        if (should_exit(worker) || atomic_load(&slot->retiring))
            return JOBQ_STEP_STOP;
        if (jobq__loop_retry_startup(worker, &worker->child->event, event_out))
            return JOBQ_STEP_EVENT;
        jobq__child_sleep_idle(worker, seen_wakeups);
    }
}

/* Returns false if the child was recycled during its startup and must stop. */
static bool begin_step(jobq_worker *worker)
{
    const jobq__slot *slot = worker->child->slot;

    if (!atomic_load(&slot->started)) {
        if (atomic_load(&slot->retiring))
            return false;
        jobq__child_complete_startup(worker);
    }
    jobq__loop_end_step(worker);
    if (worker->loop.wants_looping) {
        publish_veto(worker);
        recycle_if_listener_keeps_failing(worker);
    }
    return true;
}

/* A binding with an event loop, such as asyncio's, passes wait=false. It calls again when
 * jobq__child_fd is readable. */
static int take_job_or_event(jobq_worker *worker, bool wait, jobq_job **job_out,
                             jobq_event **event_out)
{
    const struct jobq__child *child = worker->child;

    for (;;) {
        /* A wakeup that arrives after this line changes the counter, and prevents the sleep. */
        const uint32_t seen_wakeups = atomic_load(&child->slot->wakeup);
        int step;

        if (atomic_load(&child->slot->retiring))
            return JOBQ_STEP_STOP;
        step = next_periodic_event(worker, event_out);
        if (step == 0)
            step = next_message(worker, job_out, event_out);
        if (step != 0)
            return step;

        if (should_exit(worker))
            return JOBQ_STEP_STOP;
        step = next_idle_event(worker, event_out);
        if (step != 0)
            return step;
        if (jobq__child_recycle_if_at_time_limit(worker, jobq__clock_mono_ms()))
            return JOBQ_STEP_STOP;
        jobq__child_close_connections(worker, CONNECTION_IDLE_MS);
        if (wait)
            jobq__child_sleep_idle(worker, seen_wakeups);
        else if (jobq__child_begin_fd_wait(worker, seen_wakeups))
            return JOBQ_STEP_WAIT;
    }
}

int jobq__child_next(jobq_worker *worker, bool wait, jobq_job **job_out, jobq_event **event_out)
{
    int rc;

    if (jobq__loop_startup_failed(&worker->loop))
        return retry_startup(worker, event_out);
    rc = end_previous_step(worker);
    if (rc < 0)
        return rc;
    if (worker->child->waits_on_fd)
        jobq__child_end_fd_wait(worker);
    if (!begin_step(worker))
        return JOBQ_STEP_STOP;
    return take_job_or_event(worker, wait, job_out, event_out);
}
