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

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "config/settings.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fork.h"
#include "util/os/platform.h"
#include "util/os/process.h"
#include "util/str.h"
#include "worker/application/handlers.h"
#include "worker/process/connections.h"
#include "worker/process/signals.h"
#include "worker/process/spawn.h"
#include "worker/process/trace.h"

enum { OOM_SCORE_INCREASE = 200, OOM_SCORE_MAX = 1000 };

enum { CONNECTION_IDLE_MS = 500 }; /* after which an idle child closes a store connection */

/* ---- starting -------------------------------------------------------------------------------- */

/* Makes the kernel's OOM killer prefer this child to the master and the dispatcher. */
static void raise_oom_score(void)
{
    const int fd = open("/proc/self/oom_score_adj", O_RDWR | O_CLOEXEC);
    char old_text[16] = "";
    int64_t old_score = 0;

    if (fd < 0)
        return;
    if (read(fd, old_text, sizeof(old_text) - 1) > 0 &&
        jobq__str_int(old_text, strcspn(old_text, "\n"), &old_score)) {
        const int new_score = (int)jobq__min(old_score + OOM_SCORE_INCREASE, OOM_SCORE_MAX);
        char new_text[16];
        const int length = snprintf(new_text, sizeof(new_text), "%d", new_score);

        (void)(pwrite(fd, new_text, (size_t)length, 0) < 0); /* best effort */
    }
    close(fd);
}

static void replace_stdin(void)
{
    int fd = open("/dev/null", O_RDONLY);

    if (fd > 0) {
        dup2(fd, 0);
        close(fd);
    }
}

/* Makes stdout line-buffered, unless it is unbuffered, so that a kill loses no complete lines. A
 * stream that has already been used needs a new buffer for the change to take effect. That buffer
 * is never freed. */
static void set_line_buffering(void)
{
    char *buffer;

    if (jobq__os_stdout_is_unbuffered())
        return;
    buffer = jobq__alloc(BUFSIZ);
    setvbuf(stdout, buffer, _IOLBF, buffer ? BUFSIZ : 0);
}

static void detach_from_master(jobq_worker *worker, uint32_t slot_index)
{
    setpgid(0, 0); /* lets the master kill this child together with its subprocesses */
    jobq__os_kill_on_parent_exit();
    jobq__child_exit_if_master_died(worker); /* it may have died before that took effect */

    /* A child wakes the other two processes, so it needs only the write ends of their pipes. */
    close(worker->shared.master_wakeup[0]);
    close(worker->shared.dispatcher_wakeup[0]);
    jobq__shared_restrict_to_slot(&worker->shared, slot_index);
    replace_stdin();
    jobq__process_unshare_file_positions(); /* or a read here would move them for all children */
    raise_oom_score();
}

static void initialize(jobq_worker *worker, uint32_t slot_index)
{
    struct jobq__child *child;

    set_line_buffering();
    worker->role = JOBQ_ROLE_CHILD;
    worker->slot = slot_index;
    worker->fork_generation = jobq__fork_generation(); /* to detect a fork by a handler */
    worker->child = child = jobq__zalloc(sizeof(*child));
    if (child)
        child->attempts = jobq__zalloc(worker->shared.concurrency * sizeof(*child->attempts));
    if (!child || !child->attempts) {
        static const char text[] = "out of memory while starting a child";

        jobq__child_set_crash_message(jobq__slot_at(&worker->shared, slot_index), text,
                                      sizeof(text) - 1);
        _exit(1);
    }

    child->slot = jobq__slot_at(&worker->shared, slot_index);
    child->overflow = jobq__slot_body_buffer(&worker->shared, slot_index);
    child->started_ms = jobq__clock_mono_ms();
    for (size_t i = 0; i < JOBQ__CHILD_CONNECTIONS; i++)
        pthread_mutex_init(&child->connections[i].lock, NULL);
    atomic_store(&child->slot->runs_used, 1);
    if (worker->master_thread)
        jobq__signals_inline(worker->callbacks.interrupt, worker->callbacks.user_data);
    else
        jobq__signals_child(worker->callbacks.interrupt, worker->callbacks.user_data);
}

void jobq__child_begin_in_master(jobq_worker *worker)
{
    initialize(worker, /* slot_index */ 0);
}

int jobq__child_join(jobq_worker *worker)
{
    const int slot_index = jobq__spawn_attach(worker);

    if (slot_index < 0)
        return slot_index;
    jobq__os_kill_on_parent_exit(); /* again, because only Linux keeps this across exec */
    jobq__child_exit_if_master_died(worker);
    jobq_queue_disconnect(worker->queue); /* loading the application may have connected it */
    fflush(stdout);
    initialize(worker, (uint32_t)slot_index);
    return JOBQ_ROLE_CHILD;
}

void jobq__child_begin(jobq_worker *worker, uint32_t slot_index, int spawn_fd)
{
    detach_from_master(worker, slot_index);
    initialize(worker, slot_index);
    if (spawn_fd >= 0) {
        char text[160];

        jobq__spawn_exec(worker, spawn_fd, slot_index); /* returns only if it fails */
        snprintf(text, sizeof(text), "cannot execute the worker's command line: %s",
                 strerror(errno));
        jobq__child_set_crash_message(worker->child->slot, text, strlen(text));
        _exit(1);
    }
    if (worker->callbacks.after_fork_child)
        worker->callbacks.after_fork_child(worker->callbacks.user_data);
}

/* Lets the child accept jobs, once the `child.started` listeners have run. */
static void complete_startup(jobq_worker *worker)
{
    struct jobq__child *child = worker->child;
    uint32_t starting = JOBQ__SLOT_STARTING;

    jobq__child_measure_initial_memory(worker);
    if (!worker->master_thread) /* the handlers would outlive the worker */
        jobq__trace_install(worker);
    jobq__stdio_guard_init(&worker->stdio);
    child->slot->ports = jobq__connections_find_ports(); /* for the warning in a restart */
    atomic_store(&child->slot->started, 1);              /* an exit is no longer a failed startup */
    atomic_store(&worker->shared.control_block->child_started, 1); /* the pool may be ready */
    /* The dispatcher sends jobs only to LIVE slots. */
    atomic_compare_exchange_strong(&child->slot->state, &starting, JOBQ__SLOT_LIVE);
    jobq__child_wake_dispatcher(worker);
}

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
        complete_startup(worker);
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
        /* Read before the ring, so that an event which was sent before the request is handled. */
        const bool must_exit = should_exit(worker);
        int step;

        if (worker->interrupted)
            jobq__child_recycle_interrupted(worker, /* has_other_jobs */ child->running > 0);
        if (atomic_load(&child->slot->retiring))
            return JOBQ_STEP_STOP;
        step = next_periodic_event(worker, event_out);
        if (step == 0)
            step = next_message(worker, job_out, event_out);
        if (step != 0)
            return step;

        if (must_exit)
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

/* ---- exiting --------------------------------------------------------------------------------- */

static bool may_have_open_transaction(const jobq_worker *worker)
{
    return worker->interrupted || worker->abandoned_connection;
}

/* If a job may have left a transaction open, the application's connections are closed, so that an
 * exit handler cannot commit it. */
bool jobq_worker_begin_exit(jobq_worker *worker)
{
    const bool roll_back = may_have_open_transaction(worker);
    const struct jobq__child *child = worker->child;
    int64_t not_exiting = 0;

    if (worker->role != JOBQ_ROLE_CHILD || jobq__worker_is_forked(worker))
        return false;
    if (!atomic_compare_exchange_strong(&child->slot->exiting_since_ms, &not_exiting,
                                        jobq__clock_mono_ms()))
        return roll_back; /* a repeated call */
    jobq__child_wake_master(worker);
    if (roll_back)
        jobq__connections_detach(worker);
    return roll_back;
}

void jobq__child_end_in_master(jobq_worker *worker)
{
    struct jobq__child *child = worker->child;

    worker->role = JOBQ_ROLE_MASTER;
    if (child->running)
        return; /* a thread may still use a job that was never settled */
    for (size_t i = 0; i < JOBQ__CHILD_CONNECTIONS; i++) {
        jobq_queue_free(child->connections[i].queue);
        pthread_mutex_destroy(&child->connections[i].lock);
    }
    for (uint32_t i = 0; i < worker->shared.concurrency; i++) {
        jobq__child_attempt *attempt = &child->attempts[i];

        if (attempt->job && attempt->job != &worker->job) {
            jobq__job_release_memory(attempt->job);
            jobq__free(attempt->job);
        }
        jobq__buf_free(&attempt->payload);
    }
    jobq__job_release_memory(&child->event_job);
    jobq__buf_free(&child->job_error);
    jobq__buf_free(&child->result_data);
    jobq__free(child->attempts);
    jobq__free(child);
    worker->child = NULL;
}

/* A process that a handler has forked exits at once, because it must not touch the slot. */
_Noreturn void jobq__child_finish(jobq_worker *worker)
{
    const jobq__slot *slot = worker->child->slot;

    if (jobq__worker_is_forked(worker))
        _exit(0);
    jobq_worker_begin_exit(worker);
    fflush(stdout);
    fflush(stderr);
    if (!may_have_open_transaction(worker))
        jobq__child_close_connections(worker, /* min_idle_ms */ 0);
    /* Buffered output that was inherited from the master would be written twice. There is none if
     * the master flushed before the fork, or if this child has called exec (preload=false). */
    if (worker->stdio_flushed || !worker->run_conf->s.preload)
        fflush(NULL);
    if (worker->child->running)
        _exit(255); /* ends in the middle of a job: the master records a crash */
    _exit(atomic_load(&slot->started) ? 0 : 1);
}
