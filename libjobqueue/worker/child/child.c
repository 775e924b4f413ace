/* SPDX-License-Identifier: MIT
 *
 * The life cycle of a child, the process that runs handlers. A master process forks and supervises
 * a pool of children, and a dispatcher process fetches their jobs. They communicate through shared
 * memory (ipc/shm.h): a "slot" for each child, and a "control block" for the whole pool.
 *
 * The language binding (PHP or Python) drives the child's main loop, so that no library frame is on
 * the stack while a handler runs:
 *
 *     jobq__child_begin    right after the fork
 *     jobq__child_next     repeatedly; returns one "step": a job to run, an event for the
 *                          application's listeners, or the order to stop
 *     jobq__child_finish   exits
 *
 * The sections are: waking other processes, recycling, the job ring, events between jobs, taking a
 * message, waiting, one step (jobq__child_next), exiting, and the setup right after the fork.
 */
#include "worker/child/child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fork.h"
#include "util/platform.h"
#include "util/process.h"
#include "util/str.h"
#include "worker/common/connections.h"
#include "worker/common/hook_run.h"
#include "worker/common/signals.h"
#include "worker/common/spawn.h"
#include "worker/common/trace.h"

enum {
    IDLE_SLEEP_MS = 1000,
    BUFFER_FULL_SLEEP_MS = 20,
    OOM_SCORE_INCREASE = 200,
    OOM_SCORE_MAX = 1000
};
enum { CONNECTION_IDLE_MS = 500 }; /* after which an idle child closes a store connection */

static void exit_if_master_died(const jobq_worker *worker)
{
    if (getppid() != worker->master_pid)
        _exit(1);
}

/* ---- waking other processes ------------------------------------------------------------------ */

void jobq__child_wake_dispatcher(const jobq_worker *worker)
{
    if (atomic_load(&worker->shared.control_block->dispatcher_sleeping))
        jobq__wake_dispatcher(&worker->shared);
}

void jobq__child_wake_master(const jobq_worker *worker)
{
    jobq__control_block *control_block = worker->shared.control_block;

    if (atomic_load(&control_block->master_sleeping) &&
        atomic_exchange(&control_block->master_sleeping, 0))
        jobq__wake_master(&worker->shared);
}

/* Sleeps briefly while the dispatcher makes room in a full buffer. Returns false if it has shut
 * down. `seen` is the value of slot->wakeup before the caller looked for room (see "waiting"). */
bool jobq__child_wait_for_dispatcher(const jobq_worker *worker, uint32_t seen)
{
    if (atomic_load(&worker->shared.control_block->dispatcher_done))
        return false;
    jobq__child_wake_dispatcher(worker);
    jobq__slot_sleep(worker->child->slot, seen, BUFFER_FULL_SLEEP_MS);
    exit_if_master_died(worker);
    return true;
}

/* ---- recycling ------------------------------------------------------------------------------- */

/* A child that reaches a limit on memory, jobs or time is recycled: it sets slot->retiring, exits
 * after its running jobs, and is replaced by the master. The limits are among the worker's options,
 * worker->run_conf->s, where 0 means no limit. */

void jobq__child_recycle(const jobq_worker *worker, const char *reason, ...)
{
    jobq__slot *slot = worker->child->slot;
    va_list args;

    if (atomic_load(&slot->retiring))
        return;
    va_start(args, reason);
    jobq__vformat(slot->retire_reason, sizeof(slot->retire_reason), reason, args);
    va_end(args);
    atomic_store(&slot->retiring, 1);
    jobq__child_wake_dispatcher(worker);
    jobq__child_wake_master(worker);
}

/* Leaves a message in the slot that is reported as the cause if this child dies. */
static void set_crash_message(jobq__slot *slot, const char *text, size_t n)
{
    if (!text)
        return;
    n = jobq__utf8_truncate(text, n, JOBQ__FATAL_SIZE);
    memcpy(slot->fatal, text, n);
    atomic_store(&slot->fatal_n, (uint32_t)n);
}

void jobq__child_recycle_with_error(jobq_worker *worker, const char *text, size_t n)
{
    set_crash_message(worker->child->slot, text, n);
    if (text && n > 0)
        jobq__child_recycle(worker, "%.*s", (int)n, text);
    else
        jobq__child_recycle(worker, "application code left the process in an unknown state");
}

/* Tells the master that this child will be recycled soon, so that it forks the replacement now.
 * This is skipped if the option recycle_scope covers the whole pool. Recycling then serves to load
 * newly deployed code, which a replacement that starts early could miss. */
static void request_early_replacement(const jobq_worker *worker)
{
    if (worker->run_conf->s.recycle_scope == JOBQ__RECYCLE_CHILD &&
        !atomic_exchange(&worker->child->slot->recycle_due, 1))
        jobq__child_wake_master(worker);
}

/* Recycles the child if it has grown by more than the memory limit, and returns whether it has. */
static bool recycle_if_over_memory_limit(const jobq_worker *worker)
{
    struct jobq__child *child = worker->child;
    const int64_t limit_mb = worker->run_conf->s.recycle_memory_mb;
    const int64_t limit_kb = limit_mb * 1024;
    int64_t growth_kb;

    if (!limit_mb)
        return false;
    growth_kb = jobq__memory_check(&child->memory, limit_kb);
    if (growth_kb > limit_kb / 20 * 19) /* 95% of the limit */
        request_early_replacement(worker);
    if (growth_kb <= limit_kb)
        return false;
    jobq__child_recycle(worker, "it has grown by %lld MB, above the memory limit of %lld MB",
                        (long long)((growth_kb + 1023) / 1024), (long long)limit_mb);
    return true;
}

/* If the option recycle_scope asks for it, recycles the whole pool because this child has reached a
 * limit (master/recycle.c). Call this before jobq__child_recycle, or the master could fork a
 * replacement that takes another job. */
static void recycle_pool_if_configured(const jobq_worker *worker)
{
    if (worker->run_conf->s.recycle_scope != JOBQ__RECYCLE_CHILD)
        jobq__control_block_begin_recycle(worker->shared.control_block);
}

static void recycle_if_at_job_limit(const jobq_worker *worker)
{
    const int64_t max = worker->run_conf->s.recycle_jobs;

    if (!max || atomic_load(&worker->child->slot->jobs_run) < max)
        return;
    recycle_pool_if_configured(worker);
    jobq__child_recycle(worker, "it reached the recycle_jobs limit of %lld", (long long)max);
}

/* Recycles the child if it has reached recycle_time, and returns whether it has. */
static bool recycle_if_at_time_limit(const jobq_worker *worker, int64_t now_ms)
{
    const int64_t limit_ms = worker->run_conf->s.recycle_time_ms;

    if (!limit_ms || now_ms - worker->child->started_ms < limit_ms)
        return false;
    recycle_pool_if_configured(worker);
    jobq__child_recycle(worker, "it reached the recycle_time limit of %g s",
                        (double)limit_ms / 1000);
    return true;
}

/* Requests a replacement when the child enters the last quarter of recycle_jobs. */
void jobq__child_announce_job_limit(const jobq_worker *worker)
{
    const int64_t max = worker->run_conf->s.recycle_jobs;

    if (max && max - atomic_load(&worker->child->slot->jobs_run) <= jobq__max(max / 4, 1))
        request_early_replacement(worker);
}

/* Reopens stdout and stderr if a job has closed them. Recycles the child if either was closed or
 * redirected, because the output of later jobs could be lost. */
void jobq__child_restore_stdio(jobq_worker *worker)
{
    static const char reason[] = "a job closed or redirected standard output or standard error";

    if (!jobq__stdio_guard_restore(&worker->stdio) && !atomic_load(&worker->child->slot->retiring))
        jobq__child_recycle_with_error(worker, reason, sizeof(reason) - 1);
}

/* Whether the process has grown halfway from its initial size to max_memory, the size at which the
 * master kills it. It is then recycled, so that a job is not killed for the memory that earlier
 * jobs have left behind. */
static bool is_halfway_to_max_memory(const struct jobq__child *child, int64_t max_mb)
{
    return max_mb &&
           child->slot->meter.resident_kb > (child->initial_resident_kb + max_mb * 1024) / 2;
}

void jobq__child_recycle_if_at_limit(jobq_worker *worker, int64_t now_ms)
{
    const jobq__settings *limits = &worker->run_conf->s;
    const bool recycled = recycle_if_over_memory_limit(worker);

    if (!recycled && is_halfway_to_max_memory(worker->child, limits->max_memory_mb))
        jobq__child_recycle(worker, "it has grown halfway to max_memory");
    recycle_if_at_job_limit(worker);
    recycle_if_at_time_limit(worker, now_ms);
}

/* Records the initial state with which the checks above compare, and tells the dispatcher that this
 * child accepts jobs. Runs on the first step, after the `child.started` listeners. */
static void complete_startup(jobq_worker *worker)
{
    struct jobq__child *child = worker->child;
    uint32_t starting = JOBQ__SLOT_STARTING;

    /* Growth is measured from here, so that loading the application does not count. */
    jobq__memory_start(&child->memory, worker->run_conf->s.recycle_memory_mb * 1024);
    if (worker->run_conf->s.max_memory_mb)
        child->initial_resident_kb = jobq__os_resident_kb();
    jobq__trace_install(worker); /* records a stack trace at a crash or kill */
    jobq__stdio_guard_init(&worker->stdio);
    atomic_store(&child->slot->started, 1);
    atomic_store(&worker->shared.control_block->child_started, 1);
    atomic_compare_exchange_strong(&child->slot->state, &starting, JOBQ__SLOT_LIVE);
    jobq__child_wake_dispatcher(worker);
}

/* ---- the job ring ---------------------------------------------------------------------------- */

/* The dispatcher sends jobs and events as messages through the ring buffer slot->jobs. It may
 * revoke (take back) a job until the child starts it. The message of a revoked job stays in the
 * ring, and the child skips it. */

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
static void discard_message(const jobq_worker *worker)
{
    jobq__child_release_message(worker->child);
    if (jobq__ring_is_empty(&worker->child->slot->jobs))
        jobq__child_wake_dispatcher(worker);
}

/* Whether the message is a job that the dispatcher has not revoked. */
static bool is_assigned_job(const jobq__slot *slot, const jobq__job_message *message)
{
    return message->kind == JOBQ__MSG_JOB &&
           jobq__slot_delivery_state(slot, message->delivery_number) == JOBQ__ASSIGNED;
}

/* ---- events between jobs --------------------------------------------------------------------- */

/* As in Laravel, the child emits the event `looping` before each job, and periodically while there
 * are none. Its listeners can veto (refuse) new jobs, for example in maintenance mode. If a
 * listener fails, the child backs off and takes no jobs either. worker->loop holds that state. */

/* Tells the dispatcher whether a `looping` listener has refused new jobs or has failed. */
static void publish_veto(const jobq_worker *worker)
{
    jobq__slot *slot = worker->child->slot;
    const jobq__loop *loop = &worker->loop;
    uint32_t veto = 0; /* accepts jobs */

    if (loop->backing_off)
        veto = JOBQ__VETO_FAILED;
    else if (loop->vetoed)
        veto = JOBQ__VETO_REQUESTED;
    if (atomic_exchange(&slot->vetoed, veto) != veto || loop->backing_off)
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

/* Returns JOBQ_STEP_EVENT if the periodic `looping` event is due, otherwise 0. */
static int next_periodic_event(jobq_worker *worker, jobq_event **event_out)
{
    if (!has_loop_listeners(worker))
        return 0;
    return jobq__loop_on_timer(worker, &worker->child->event, jobq__clock_mono_ms(), event_out);
}

/* Returns JOBQ_STEP_EVENT if the `idle` event is due, otherwise 0. */
static int next_idle_event(jobq_worker *worker, jobq_event **event_out)
{
    if (worker->child->running > 0 || !has_loop_listeners(worker))
        return 0;
    return jobq__loop_idle(worker, &worker->child->event, event_out);
}

/* ---- taking a message from the ring ---------------------------------------------------------- */

/* Makes the message, which ends at `cursor`, the current one. Returns a JOBQ_STEP_* value, an error
 * code, or 0 if the message must be skipped. */
static int open_message(jobq_worker *worker, const jobq__job_message *message, uint64_t cursor,
                        jobq_job **job_out, jobq_event **event_out)
{
    struct jobq__child *child = worker->child;

    child->has_message = true;
    child->message_has_overflow = message->body_in_overflow; /* a body outside the ring */
    child->message_is_event = message->kind == JOBQ__MSG_EVENT;
    child->cursor = cursor;

    if (child->message_is_event)
        return jobq__child_open_event(worker, message, event_out);
    if (!jobq__slot_begin(child->slot, message->delivery_number))
        return 0; /* the dispatcher has revoked the job */
    return jobq__child_open_job(worker, message, job_out);
}

/* Whether the `looping` event must precede this job. An `unresolved` job needs none, because it
 * does not run yet: it is sent only to learn its handler's options (scheduler/resolve.h). */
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
        discard_message(worker);
    }
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Other processes wake the child by incrementing slot->wakeup. The child reads that counter into
 * `seen` before it looks for work, and sleeps only while the counter still has that value. It
 * therefore misses no wakeup. */

/* A child that runs an event loop, such as asyncio's, cannot sleep here. It asks to be woken
 * through the slot's pipe, which that loop watches. Returns true if the child may now wait. Returns
 * false if it was woken since it read `seen`, and must look for work again. */
static bool begin_fd_wait(jobq_worker *worker, uint32_t seen)
{
    jobq__slot *slot = worker->child->slot;

    worker->loop.looping_emitted = false; /* emit `looping` again after the wait */
    if (worker->child->running == 0)
        exit_if_master_died(worker);
    atomic_store(&slot->sleeping, JOBQ__ASLEEP_ON_FD);
    worker->child->waits_on_fd = true;
    if (atomic_load(&slot->wakeup) == seen)
        return true;
    atomic_store(&slot->sleeping, JOBQ__AWAKE);
    return false;
}

/* Ends the wait after begin_fd_wait, if any. The pipe is drained even if `sleeping` is already
 * AWAKE, because the waking process resets that field before it writes to the pipe. */
static void end_fd_wait(const jobq_worker *worker)
{
    int fd;

    if (!worker->child->waits_on_fd)
        return;
    fd = jobq__child_fd(worker);
    atomic_store(&worker->child->slot->sleeping, JOBQ__AWAKE);
    worker->child->waits_on_fd = false;
    if (fd >= 0)
        jobq__fd_drain(fd);
}

/* The dispatcher sets `dispatcher_done` at shutdown, once it has stored all job outcomes or has
 * given up on storing them. */
static bool should_exit(const jobq_worker *worker)
{
    return atomic_load(&worker->child->slot->exit_requested) ||
           atomic_load(&worker->shared.control_block->dispatcher_done);
}

static void sleep_idle(jobq_worker *worker, uint32_t seen)
{
    const jobq_worker_hooks *hooks = &worker->callbacks;

    worker->loop.looping_emitted = false; /* emit `looping` again after the sleep */
    if (hooks->idle_enter)
        hooks->idle_enter(hooks->user_data);
    jobq__slot_sleep(worker->child->slot, seen,
                     jobq__loop_wait_ms(worker, jobq__clock_mono_ms(), IDLE_SLEEP_MS));
    /* The kernel normally kills this child when the master dies (PR_SET_PDEATHSIG), but it clears
     * that setting when a handler changes the user id. So after each sleep that timed out, check
     * that the master is still the parent. */
    if (atomic_load(&worker->child->slot->wakeup) == seen)
        exit_if_master_died(worker);
    if (hooks->idle_leave)
        hooks->idle_leave(hooks->user_data);
}

/* ---- one step -------------------------------------------------------------------------------- */

/* Checks that the previous step is complete and releases its resources. */
static int end_previous_step(jobq_worker *worker)
{
    struct jobq__child *child = worker->child;

    if (jobq__worker_is_forked(worker))
        return jobq__error_set(JOBQ_EFORKED, "a process forked by a handler cannot use the worker");
    /* Only async jobs may run alongside others. Any other job is `exclusive`. */
    if (child->running && child->exclusive)
        return jobq__error_set(JOBQ_EINVAL, "job %s must be settled before the next step",
                               worker->job.id);
    jobq__hook_close(worker); /* in case the step ran a `failed` callback */
    if (child->running == 0)
        jobq__signals_reset_timers_and_mask();
    if (child->has_message && child->message_is_event)
        discard_message(worker);
    else
        jobq__child_release_message(child);
    return 0;
}

/* After a `child.started` listener has failed: waits for the backoff and returns that event again,
 * or JOBQ_STEP_STOP if the child must exit first. */
static int retry_start(jobq_worker *worker, jobq_event **event_out)
{
    jobq__slot *slot = worker->child->slot;

    jobq__wake_dispatcher(&worker->shared); /* it logs the failure */
    for (;;) {
        const uint32_t seen = atomic_load(&slot->wakeup);

        if (should_exit(worker) || atomic_load(&slot->retiring))
            return JOBQ_STEP_STOP;
        if (jobq__loop_retry_startup(worker, &worker->child->event, event_out))
            return JOBQ_STEP_EVENT;
        sleep_idle(worker, seen);
    }
}

/* Completes the startup on the first call, and publishes whether the listeners allow jobs. Returns
 * false if the child was recycled during its startup and must stop. */
static bool begin_step(jobq_worker *worker)
{
    const jobq__slot *slot = worker->child->slot;

    if (!atomic_load(&slot->started)) {
        if (atomic_load(&slot->retiring))
            return false;
        complete_startup(worker);
    }
    jobq__loop_end_step(worker); /* records whether the previous step's listeners succeeded */
    if (worker->loop.wants_looping) {
        publish_veto(worker);
        recycle_if_listener_keeps_failing(worker);
    }
    return true;
}

/* Returns the next job or event, or the request to stop, as a JOBQ_STEP_* value. If there is none,
 * it sleeps, or without `wait` returns JOBQ_STEP_WAIT. */
static int take_job_or_event(jobq_worker *worker, bool wait, jobq_job **job_out,
                             jobq_event **event_out)
{
    const struct jobq__child *child = worker->child;

    for (;;) {
        const uint32_t seen = atomic_load(&child->slot->wakeup);
        int step;

        if (atomic_load(&child->slot->retiring))
            return JOBQ_STEP_STOP;
        step = next_periodic_event(worker, event_out);
        if (step == 0)
            step = next_message(worker, job_out, event_out);
        if (step != 0)
            return step;

        /* There is no job to start. */
        if (should_exit(worker))
            return JOBQ_STEP_STOP;
        step = next_idle_event(worker, event_out);
        if (step != 0)
            return step;
        if (recycle_if_at_time_limit(worker, jobq__clock_mono_ms()))
            return JOBQ_STEP_STOP;
        jobq__child_close_connections(worker, CONNECTION_IDLE_MS);
        if (wait)
            sleep_idle(worker, seen);
        else if (begin_fd_wait(worker, seen))
            return JOBQ_STEP_WAIT;
    }
}

int jobq__child_next(jobq_worker *worker, bool wait, jobq_job **job_out, jobq_event **event_out)
{
    int rc;

    if (jobq__loop_startup_failed(&worker->loop))
        return retry_start(worker, event_out);
    rc = end_previous_step(worker);
    if (rc < 0)
        return rc;
    end_fd_wait(worker);
    if (!begin_step(worker))
        return JOBQ_STEP_STOP;
    return take_job_or_event(worker, wait, job_out, event_out);
}

/* Returns the read end of the slot's wakeup pipe, for an event loop to watch, or -1. */
int jobq__child_fd(const jobq_worker *worker)
{
    const jobq__shared *shared = &worker->shared;

    if (jobq__worker_is_forked(worker) || !shared->slot_wakeups)
        return -1;
    return shared->slot_wakeups[worker->slot][0];
}

/* ---- exiting --------------------------------------------------------------------------------- */

/* Whether a handler was interrupted, for example by its timeout, or one of the application's
 * database connections could not be rolled back. */
static bool may_have_open_transaction(const jobq_worker *worker)
{
    return worker->interrupted || worker->abandoned_connection;
}

/* Tells the master that this child is about to run its exit handlers. Returns true if a job may
 * have left a transaction open. The application's network connections are then closed, so that an
 * exit handler cannot commit that transaction. */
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

/* Exits with 0, with 1 if the startup never completed, or with 255 in the middle of a job. A
 * process that a handler has forked exits at once, because it must not touch the slot. */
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

/* ---- right after the fork -------------------------------------------------------------------- */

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

static void detach_from_master(jobq_worker *worker, uint32_t slot)
{
    setpgid(0, 0);
    jobq__os_kill_on_parent_exit();
    exit_if_master_died(worker);
    close(worker->shared.master_wakeup[0]);
    close(worker->shared.dispatcher_wakeup[0]);
    jobq__shared_restrict_to_slot(&worker->shared, slot);
    replace_stdin();
    jobq__process_unshare_file_positions();
    raise_oom_score();
}

static void initialize(jobq_worker *worker, uint32_t slot)
{
    struct jobq__child *child;

    set_line_buffering();
    worker->role = JOBQ_ROLE_CHILD;
    worker->slot = slot;
    worker->fork_generation = jobq__fork_generation();
    worker->child = child = jobq__zalloc(sizeof(*child));
    if (child)
        child->attempts = jobq__zalloc(worker->shared.concurrency * sizeof(*child->attempts));
    if (!child || !child->attempts) {
        static const char text[] = "out of memory while starting a child";

        set_crash_message(jobq__slot_at(&worker->shared, slot), text, sizeof(text) - 1);
        _exit(1);
    }

    child->slot = jobq__slot_at(&worker->shared, slot);
    child->overflow = jobq__slot_body_buffer(&worker->shared, slot);
    child->started_ms = jobq__clock_mono_ms();
    for (size_t i = 0; i < JOBQ__CHILD_CONNECTIONS; i++)
        pthread_mutex_init(&child->connections[i].lock, NULL);
    atomic_store(&child->slot->runs_used, 1); /* entries in use in its table of running jobs */
    jobq__signals_child(worker->callbacks.interrupt, worker->callbacks.user_data);
}

/* With preload=false, a forked child executes the worker's command line and loads the application
 * itself. The new program calls this function to become a child of the pool again. */
int jobq__child_join(jobq_worker *worker)
{
    const int slot = jobq__spawn_attach(worker);

    if (slot < 0)
        return slot;
    jobq__os_kill_on_parent_exit(); /* again, because only Linux keeps this across exec */
    exit_if_master_died(worker);
    jobq_queue_disconnect(worker->queue);
    fflush(stdout);
    initialize(worker, (uint32_t)slot);
    return JOBQ_ROLE_CHILD;
}

/* Turns a new fork of the master into a child. `spawn_fd` is the file that holds the shared memory
 * if the child must execute the command line (preload=false), and otherwise -1. */
void jobq__child_begin(jobq_worker *worker, uint32_t slot, int spawn_fd)
{
    detach_from_master(worker, slot);
    initialize(worker, slot);
    if (spawn_fd >= 0) {
        char text[160];

        jobq__spawn_exec(worker, spawn_fd, slot);
        snprintf(text, sizeof(text), "cannot execute the worker's command line: %s",
                 strerror(errno));
        set_crash_message(worker->child->slot, text, strlen(text));
        _exit(1);
    }
    if (worker->callbacks.after_fork_child)
        worker->callbacks.after_fork_child(worker->callbacks.user_data);
}
