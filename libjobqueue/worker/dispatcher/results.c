/* SPDX-License-Identifier: MIT
 *
 * Finds out how each job has ended. A worker has three kinds of process: children run the jobs, the
 * master forks, kills and reaps the children, and the dispatcher makes the store calls. This file
 * runs in the dispatcher, and has a section for each of three cases:
 *
 * 1. Normally, the child writes a result message to a ring buffer in its "slot" of shared memory
 *    (ipc/shm.h).
 * 2. If the child dies, the outcome is worked out from its exit status and what it left in its
 *    slot.
 * 3. If the dispatcher dies, the next one takes over its jobs. If the master dies, the dispatcher
 *    watches the children itself.
 *
 * A finished job is passed to jobq__jobs_end, which queues its outcome for the store.
 *
 * An `inflight` is the dispatcher's record of a reserved job. inflight->delivery is the part that
 * is in shared memory and survives a crash. The processes refer to a job by its serial number,
 * delivery->number.
 */
#include "worker/dispatcher/results.h"

#include <jobqueue/sys/array.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "util/process.h"
#include "util/str.h"
#include "worker/common/trace.h"
#include "worker/scheduler/accept.h"
#include "worker/scheduler/assign.h"
#include "worker/scheduler/event_queue.h"
#include "worker/scheduler/failure_hooks.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/progress.h"
#include "worker/scheduler/reconcile.h"
#include "worker/scheduler/resolve.h"

/* ---- result messages ------------------------------------------------------------------------- */

/* Returns the end time that the child reported, or the current time if that is impossible. The
 * value is untrusted, because a handler can corrupt shared memory. */
static int64_t clamp_end_time(const jobq__scheduler *scheduler, const jobq__inflight *inflight,
                              int64_t ended_mono_ms)
{
    if (ended_mono_ms < inflight->delivery->delivered_mono_ms || ended_mono_ms > scheduler->now_ms)
        return scheduler->now_ms;
    return ended_mono_ms;
}

/* Points inflight->result_data at the handler's return value. A small value follows the error in
 * the message's body. A large one is in the child's overflow buffer. If that buffer no longer
 * belongs to this delivery, the value has already been stored and is skipped. */
static void locate_result(const jobq__scheduler *scheduler, jobq__inflight *inflight,
                          const jobq__result_message *message, size_t body_n)
{
    const jobq__shared *shared = &scheduler->worker->shared;
    const uint32_t i = inflight->delivery->slot;

    if (message->result_n == 0)
        return;
    if (!message->result_in_overflow) {
        if ((uint64_t)message->job_error_n + message->result_n <= body_n)
            inflight->result_data =
                jobq__slice((const char *)(message + 1) + message->job_error_n, message->result_n);
    } else if (atomic_load(&scheduler->children[i].slot->large_result_owner) ==
                   message->delivery_number &&
               message->result_n <= shared->result_buffer_size) {
        inflight->result_data = jobq__slice(jobq__slot_result_buffer(shared, i), message->result_n);
        inflight->result_in_overflow = true;
    }
}

/* Copies what the child has reported into `inflight`. The message is followed by a body of `body_n`
 * bytes: the job's error, its return value and its log, in that order. */
static void read_report(const jobq__scheduler *scheduler, jobq__inflight *inflight,
                        const jobq__result_message *message, size_t body_n)
{
    const char *body = (const char *)(message + 1);

    inflight->delay_ms = message->delay_ms;
    inflight->ran_us = message->ran_us;
    inflight->usage = message->usage;
    inflight->ended_mono_ms = clamp_end_time(scheduler, inflight, message->ended_mono_ms);

    /* A handler can ask for a "done statement", SQL that completes the job in the application's own
     * transaction. The job may then be gone from the store already. */
    inflight->has_done_statement = message->has_done_statement;
    /* A step is a named part of a handler whose result is saved. */
    inflight->delivery->in_step = message->in_step;
    inflight->delivery->cause = message->cause;
    /* A job that has saved a step gets all of its tries back. */
    if (message->has_reset_counters)
        jobq__retry_reset_counters(&inflight->delivery->counters);

    if (message->job_error_n > 0 && message->job_error_n <= body_n)
        inflight->job_error = jobq__slice(body, message->job_error_n);
    if (message->log_n <= body_n) {
        const jobq_slice text = {body + body_n - message->log_n, message->log_n};

        jobq__inflight_set_log(inflight, (jobq__job_log){text, message->log_dropped});
    }
    locate_result(scheduler, inflight, message, body_n);
}

/* Counts the job as unsettled: it has finished, but its outcome is not stored yet. Its error and
 * result point into the child's slot, and the count keeps that memory from being reused. */
static void count_as_unsettled(jobq__child_state *child, jobq__inflight *inflight)
{
    inflight->counted_in_child = true;
    child->unsettled++;
}

/* Applies a result message of n bytes, and ends the job unless that must wait for the child's
 * exit. */
static void apply_result(jobq__scheduler *scheduler, jobq__child_state *child,
                         jobq__inflight *inflight, const jobq__result_message *message, size_t n)
{
    const bool handler_started = message->ran_us >= 0;

    child->last_stuck_for_ms = 0; /* the child is responsive again (see demand.c) */
    read_report(scheduler, inflight, message, n - sizeof(*message));
    if (handler_started) {
        /* This sets inflight->ran, unless the job is an internal one. */
        jobq__jobs_count_run(scheduler, inflight);
        jobq__prefetch_record_job(&scheduler->prefetch, scheduler->now_ms, message->ran_us / 1000);
    }
    if (scheduler->settings->verbose && inflight->ran && !inflight->start_logged)
        jobq__logger_processing(scheduler->logger, inflight->delivery);

    inflight->outcome =
        message->outcome < JOBQ_OUTCOMES ? (jobq_outcome)message->outcome : JOBQ_OUTCOME_FAILED;
    /* If the child is exiting because of this job, the outcome is stored only after that exit. A
     * retry could otherwise meet the locks, transactions or subprocesses of this attempt. */
    inflight->awaits_exit = message->after_exit;
    if (!inflight->awaits_exit)
        jobq__jobs_end(scheduler, inflight, inflight->outcome);
    count_as_unsettled(child, inflight);

    /* The option `rest` makes a child pause after each job. */
    if (scheduler->settings->rest_ms > 0 && inflight->ran)
        child->rest_until_ms = inflight->ended_mono_ms + scheduler->settings->rest_ms;
}

/* Returns the child's job with this delivery number, or NULL.
 *
 * The table by_number normally has it. After a dispatcher restart, however, a finished job whose
 * outcome was not yet stored can collide there with a newer job, so the list is searched too. */
static jobq__inflight *find_inflight(const jobq__child_state *child, uint64_t delivery_number)
{
    jobq__inflight *inflight = child->by_number[delivery_number % JOBQ__SLOT_CAPACITY];

    if (inflight && inflight->delivery->number == delivery_number)
        return inflight;
    for (inflight = child->assigned.first; inflight; inflight = inflight->next)
        if (inflight->delivery->number == delivery_number)
            return inflight;
    return NULL;
}

static void handle_message(jobq__scheduler *scheduler, jobq__child_state *child, const void *bytes,
                           size_t n)
{
    const jobq__result_message *message = bytes;
    jobq__inflight *inflight;

    if (n < sizeof(*message))
        return;
    inflight = find_inflight(child, message->delivery_number);
    jobq__progress_poll(scheduler, child); /* collects its last progress before the job ends */
    if (!inflight || inflight->awaits_exit)
        return;

    /* If the application supplies a job's handler on demand, the dispatcher does not know its
     * options at first. The child then only looks them up and sends the job back, to be scheduled
     * again with those options (scheduler/resolve.h). */
    if (jobq__resolve_can_requeue(inflight, (jobq_outcome)message->outcome)) {
        jobq__jobs_unassign(scheduler, inflight);
        jobq__accept_resolved(scheduler, inflight->delivery, &child->slot->resolved_policy);
    } else {
        apply_result(scheduler, child, inflight, message, n);
    }
}

static void read_child_results(jobq__scheduler *scheduler, jobq__child_state *child)
{
    const void *bytes;
    size_t n;

    while ((bytes = jobq__ring_peek(&child->slot->results, jobq__slot_base(child->slot),
                                    &child->result_read_position, &n)) != NULL)
        handle_message(scheduler, child, bytes, n);
    jobq__progress_poll(scheduler, child);
}

void jobq__results_read(jobq__scheduler *scheduler)
{
    for (size_t i = 0; i < scheduler->child_count; i++)
        read_child_results(scheduler, &scheduler->children[i]);
}

/* Frees the ring space of each child whose results are all stored. Until then, the jobs point into
 * that space, and a new dispatcher could read the results again. */
void jobq__results_release(jobq__scheduler *scheduler)
{
    for (size_t i = 0; i < scheduler->child_count; i++) {
        jobq__child_state *child = &scheduler->children[i];

        if (child->unsettled > 0 ||
            child->result_read_position ==
                atomic_load_explicit(&child->slot->results.tail, memory_order_relaxed))
            continue;
        jobq__ring_release(&child->slot->results, child->result_read_position);
        jobq__slot_wake(child->slot); /* the child may be waiting for space */
    }
}

/* ---- the death of a child -------------------------------------------------------------------- */

/* In case it dies, a child keeps notes on each running job in a `run` entry of its slot. Later jobs
 * reuse the entry, so a note is valid only if the accompanying field *_delivery has this job's
 * number. For example, run->step_timeout_ms applies to job 7 only if run->step_delivery is 7. */

enum { DEATH_TEXT_SIZE = JOBQ__FATAL_SIZE + 64 };

static const struct {
    int number;
    const char *name;
} signal_names[] = {{SIGHUP, "SIGHUP"},   {SIGINT, "SIGINT"},   {SIGQUIT, "SIGQUIT"},
                    {SIGILL, "SIGILL"},   {SIGABRT, "SIGABRT"}, {SIGBUS, "SIGBUS"},
                    {SIGFPE, "SIGFPE"},   {SIGKILL, "SIGKILL"}, {SIGSEGV, "SIGSEGV"},
                    {SIGPIPE, "SIGPIPE"}, {SIGALRM, "SIGALRM"}, {SIGTERM, "SIGTERM"},
                    {SIGXCPU, "SIGXCPU"}, {SIGXFSZ, "SIGXFSZ"}, {SIGSYS, "SIGSYS"}};

static const char *signal_name(int number)
{
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(signal_names); i++)
        if (signal_names[i].number == number)
            return signal_names[i].name;
    return "signal";
}

/* Writes the fatal error that the child left in its slot, or else describes its exit status. */
static void describe_exit(const jobq__slot *slot, char *out, size_t size)
{
    int status = atomic_load(&slot->wait_status);
    uint32_t n = atomic_load(&slot->fatal_n);

    if (n > 0)
        snprintf(out, size, "%.*s", (int)(n < JOBQ__FATAL_SIZE ? n : JOBQ__FATAL_SIZE),
                 slot->fatal);
    else if (WIFSIGNALED(status))
        snprintf(out, size, "killed by signal %d (%s)%s", WTERMSIG(status),
                 signal_name(WTERMSIG(status)), WCOREDUMP(status) ? ", core dumped" : "");
    else if (WIFEXITED(status))
        snprintf(out, size, "the handler called exit(%d)", WEXITSTATUS(status));
    else
        snprintf(out, size, "the child process died while running the job");
}

/* Returns the outcome of a job that was running when its child died. kill_kind says why the master
 * killed the child, if it did. A job that was not to blame, for example when another job timed out,
 * counts as STOPPED, which does not use a try. */
static jobq_outcome classify_death(const jobq__slot *slot, uint64_t delivery_number,
                                   bool had_concurrent_jobs)
{
    int status = atomic_load(&slot->wait_status); /* macOS's WIFEXITED needs a variable */
    uint32_t kind = atomic_load(&slot->kill_kind);

    if (kind == JOBQ__KILL_STOP)
        return JOBQ_OUTCOME_STOPPED;
    if (kind == JOBQ__KILL_MEMORY && !had_concurrent_jobs &&
        atomic_load(&slot->killed_delivery) != delivery_number)
        return JOBQ_OUTCOME_STOPPED; /* the kill was meant for the previous job */
    if (kind == JOBQ__KILL_TIMEOUT)
        return atomic_load(&slot->killed_delivery) == delivery_number ? JOBQ_OUTCOME_TIMED_OUT
                                                                      : JOBQ_OUTCOME_STOPPED;
    /* A normal exit without a fatal error means that the handler called exit(). With concurrent
     * jobs the caller is unknown, so they all count as crashed. */
    if (!had_concurrent_jobs && WIFEXITED(status) && atomic_load(&slot->fatal_n) == 0)
        return JOBQ_OUTCOME_EXITED;
    return JOBQ_OUTCOME_CRASHED;
}

/* Whether the handler had chosen an outcome before its child died. For example, it released the job
 * and then crashed in its cleanup code. */
static bool has_recorded_outcome(const jobq__run *run, uint64_t delivery_number)
{
    return run && atomic_load(&run->recorded_delivery) == delivery_number &&
           atomic_load(&run->recorded_outcome) < JOBQ_OUTCOMES;
}

/* Returns the outcome that the handler chose, and copies its delay and cause to the job. */
static jobq_outcome apply_recorded_outcome(jobq__scheduler *scheduler, const jobq__slot *slot,
                                           const jobq__run *run, jobq__inflight *inflight)
{
    /* The job's own log line will not mention the death, so log it here. After the worker has
     * interrupted the job, the death is expected and needs no message. */
    if (atomic_load(&run->interrupt_received_by) != inflight->delivery->number) {
        char exit_text[DEATH_TEXT_SIZE];

        describe_exit(slot, exit_text, sizeof(exit_text));
        jobq__logger_error(scheduler->logger, "a child died after settling job %s: %s",
                           inflight->delivery->id, exit_text);
    }
    inflight->delay_ms = atomic_load(&run->recorded_delay_ms);
    inflight->delivery->cause = run->recorded_cause;
    return (jobq_outcome)atomic_load(&run->recorded_outcome);
}

/* Sets the job's error to the one that its handler saved in the slot, or else to `error`. The saved
 * one is not copied, because the slot is cleared only after the outcome is stored. */
static void set_error(const jobq__slot *slot, jobq__inflight *inflight,
                      const jobq__job_error *error)
{
    const uint32_t n = atomic_load(&slot->recorded_error_n);

    if (atomic_load(&slot->recorded_error_delivery) == inflight->delivery->number &&
        n <= sizeof(slot->recorded_error))
        inflight->job_error = jobq__slice(slot->recorded_error, n);
    else
        jobq__inflight_set_error(inflight, error);
}

/* Writes why the master killed the child. Returns false, and writes nothing, for other deaths. */
static bool describe_kill(const jobq__scheduler *scheduler, const jobq__slot *slot,
                          jobq_outcome outcome, int64_t timeout_ms, char *text, size_t size)
{
    if (outcome == JOBQ_OUTCOME_TIMED_OUT)
        jobq__format(text, size, "the job exceeded its timeout of %.6g s and was killed",
                     (double)timeout_ms / 1000);
    else if (outcome == JOBQ_OUTCOME_STOPPED)
        jobq__format(text, size, "the job was cancelled and killed");
    else if (atomic_load(&slot->kill_kind) == JOBQ__KILL_MEMORY)
        jobq__format(text, size,
                     "the job exceeded the memory limit (max_memory) of %lld MB and was killed",
                     (long long)scheduler->settings->max_memory_mb);
    else
        return false;
    return true;
}

/* Appends the place in the source code where the handler was, if that is known. */
static void append_location(const jobq_trace *trace, char *text, size_t size)
{
    if (trace->location[0])
        jobq__format(text + strlen(text), size - strlen(text), " in %.*s() at %.*s",
                     (int)sizeof(trace->function), trace->function, (int)sizeof(trace->location),
                     trace->location);
}

/* Whether an error is stored with this outcome. A STOPPED job gets one only if it was killed in
 * order to cancel it (a hard cancellation). */
static bool needs_error(const jobq__inflight *inflight, jobq_outcome outcome)
{
    if (outcome == JOBQ_OUTCOME_STOPPED)
        return inflight->cancel == JOBQ_CANCEL_HARD;
    return outcome != JOBQ_OUTCOME_DONE && !jobq__outcome_is_release(outcome) &&
           outcome != JOBQ_OUTCOME_SUSPENDED;
}

/* Whether the job died inside a step, a named part of its handler that has its own timeout and
 * backoff. */
static bool died_in_step(const jobq__run *run, const jobq__inflight *inflight)
{
    return run && atomic_load(&run->step_delivery) == inflight->delivery->number;
}

/* A dead child sends no result message, so this reads the same facts from its slot. `run` may be
 * NULL. */
static void reconstruct_report(const jobq__scheduler *scheduler, const jobq__slot *slot,
                               const jobq__run *run, jobq__inflight *inflight)
{
    const int64_t started_ms = run ? atomic_load(&run->started_ms) : 0;
    const bool has_valid_start = started_ms > 0 && started_ms <= scheduler->now_ms;

    inflight->ran_us = has_valid_start ? (scheduler->now_ms - started_ms) * 1000 : 0;
    if (inflight->delivery->concurrency <= 1) /* CPU time and memory are measured per process */
        inflight->usage = slot->final_usage;
    if (died_in_step(run, inflight)) {
        inflight->delivery->in_step = true;
        inflight->delay_ms = run->step_backoff_ms;
    }
    /* A job that has saved a step, which is stored as an "attachment", gets its tries back. */
    if (run && atomic_load(&run->reset_counters_delivery) == inflight->delivery->number) {
        jobq__retry_reset_counters(&inflight->delivery->counters);
        inflight->delivery->policy.has_attachments = true;
    }
}

/* Gives the job an error that says how and where its child died. */
static void set_death_error(const jobq__scheduler *scheduler, const jobq__slot *slot,
                            const jobq__run *run, jobq__inflight *inflight, jobq_outcome outcome)
{
    int64_t timeout_ms = inflight->delivery->policy.timeout_ms;
    char text[DEATH_TEXT_SIZE];
    jobq__job_error error = {0};
    bool was_killed;

    if (died_in_step(run, inflight)) {
        timeout_ms = run->step_timeout_ms;
        error.where =
            jobq__slice(run->running_step, strnlen(run->running_step, sizeof(run->running_step)));
    }

    was_killed = describe_kill(scheduler, slot, outcome, timeout_ms, text, sizeof(text));
    if (!was_killed)
        describe_exit(slot, text, sizeof(text));
    if (was_killed || atomic_load(&slot->fatal_n) == 0) /* a fatal error includes its location */
        append_location(&slot->trace, text, sizeof(text));

    error.message = jobq__slice_text(text);
    jobq__trace_attach(&slot->trace, &error);
    set_error(slot, inflight, &error);
}

/* Ends a job that was running when its child died, using what the child left in shared memory. */
static void end_job_after_death(jobq__scheduler *scheduler, jobq__child_state *child,
                                jobq__inflight *inflight, bool had_concurrent_jobs)
{
    const jobq__slot *slot = child->slot;
    const uint64_t delivery_number = inflight->delivery->number;
    const jobq__run *run = jobq__slot_find(slot, delivery_number);
    jobq_outcome outcome;

    reconstruct_report(scheduler, slot, run, inflight);
    if (has_recorded_outcome(run, delivery_number))
        outcome = apply_recorded_outcome(scheduler, slot, run, inflight);
    else
        outcome = classify_death(slot, delivery_number, had_concurrent_jobs);
    if (needs_error(inflight, outcome))
        set_death_error(scheduler, slot, run, inflight, outcome);

    /* The application's transaction may have completed the job before the child died. */
    inflight->has_done_statement = jobq__jobs_has_done_statement(scheduler, inflight);
    inflight->had_concurrent_jobs = had_concurrent_jobs && outcome == JOBQ_OUTCOME_CRASHED;
    jobq__jobs_count_run(scheduler, inflight);
    jobq__jobs_end(scheduler, inflight, outcome);
    count_as_unsettled(child, inflight);
}

/* Takes the unstarted jobs back, and ends the others. A job that had finished and only awaited this
 * exit keeps its outcome. */
static void end_jobs_of_dead_child(jobq__scheduler *scheduler, jobq__child_state *child)
{
    size_t started = 0;

    jobq__assign_revoke_child(scheduler, child);
    for (const jobq__inflight *inflight = child->assigned.first; inflight;
         inflight = inflight->next)
        started += !inflight->awaits_exit;
    while (child->assigned.first) {
        if (child->assigned.first->awaits_exit)
            jobq__jobs_end(scheduler, child->assigned.first, child->assigned.first->outcome);
        else
            end_job_after_death(scheduler, child, child->assigned.first,
                                /* had_concurrent_jobs */ started > 1);
    }
}

static bool are_all_outcomes_stored(const jobq__child_state *child)
{
    return child->assigned.count == 0 && child->unsettled == 0;
}

/* Clears a dead child's state and slot, so that the master can fork another child into it. */
static void free_child(jobq__scheduler *scheduler, jobq__child_state *child)
{
    const jobq__shared *shared = &scheduler->worker->shared;
    const size_t i = (size_t)(child - scheduler->children);
    jobq__slot *slot = child->slot;

    if (scheduler->events->last_recipient == child)
        scheduler->events->last_recipient = NULL;
    jobq__slot_release_body(slot, jobq__slot_body_buffer(shared, i));
    jobq__slot_release_result(slot, jobq__slot_result_buffer(shared, i));
    memset(child, 0, sizeof(*child));
    child->slot = slot;
    jobq__slot_clear(slot);
}

/* Ends the jobs of the children that are marked as dead. A slot is freed only once their outcomes
 * are stored, which may be in a later call. */
void jobq__results_handle_deaths(jobq__scheduler *scheduler)
{
    bool freed = false;

    for (size_t i = 0; i < scheduler->child_count; i++) {
        jobq__child_state *child = &scheduler->children[i];

        if (atomic_load(&child->slot->state) != JOBQ__SLOT_DEAD)
            continue;
        read_child_results(scheduler, child);
        if (child->assigned.count > 0)
            end_jobs_of_dead_child(scheduler, child);
        if (are_all_outcomes_stored(child)) {
            free_child(scheduler, child);
            freed = true;
        }
    }
    if (freed)
        jobq__wake_master(&scheduler->worker->shared);
}

/* ---- recovery after the master or dispatcher died -------------------------------------------- */

/* False for a zombie and for a process that does not exist. */
static bool is_running(pid_t pid)
{
    const char state = jobq__process_state(pid);

    return state && state != 'Z' && state != 'X';
}

/* Does the dead master's work: marks the children that have exited as dead, and kills the
 * subprocesses of their unfinished jobs. Only a parent can read an exit status, so SIGKILL is
 * assumed. */
void jobq__results_mark_dead_children(jobq__scheduler *scheduler)
{
    for (size_t i = 0; i < scheduler->child_count; i++) {
        jobq__slot *slot = scheduler->children[i].slot;
        const uint32_t state = atomic_load(&slot->state);
        const pid_t pid = atomic_load(&slot->pid);

        if ((state == JOBQ__SLOT_LIVE || state == JOBQ__SLOT_STARTING) && !is_running(pid)) {
            if (pid > 1 && (atomic_load(&slot->interrupted) || jobq__slot_running(slot)))
                kill(-pid, SIGKILL);
            atomic_store(&slot->wait_status, SIGKILL);
            atomic_store(&slot->state, JOBQ__SLOT_DEAD);
        }
    }
}

/* Records that the job is in the child to which the previous dispatcher sent it. */
static void restore_assignment(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    jobq__delivery *delivery = inflight->delivery;
    jobq__child_state *child = &scheduler->children[delivery->slot % scheduler->child_count];

    inflight->phase = JOBQ__INFLIGHT_ASSIGNED;
    inflight->is_in_running_list = true; /* assume that the job is running */
    if (jobq__slot_has_delivery(child->slot, delivery->number))
        child->by_number[delivery->number % JOBQ__SLOT_CAPACITY] = inflight;
    jobq__inflight_list_append(&child->assigned, inflight);
    scheduler->jobs->assigned_count++;
}

/* Rebuilds an inflight from the delivery that the previous dispatcher left in shared memory. The
 * job's body was lost with that process, so the caller requeues the job unless it has started. */
static void recover_job(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    uint32_t state = atomic_load(&inflight->delivery->state);

    if (state == JOBQ__DELIVERY_NONE)
        return;
    jobq__inflight_list_remove(&scheduler->jobs->unused, inflight);
    /* Hook jobs are the internal jobs that run `failed` callbacks. */
    scheduler->jobs->hook_count += inflight->delivery->is_hook_job;
    scheduler->input.hooks.unfinished += inflight->delivery->is_hook_job;
    inflight->delay_ms = inflight->ran_us = -1; /* no delay requested, and not known to have run */
    inflight->maybe_settled = true; /* the previous dispatcher may have sent its outcome */
    if (state == JOBQ__DELIVERY_ASSIGNED) {
        restore_assignment(scheduler, inflight);
        return;
    }
    inflight->phase = JOBQ__INFLIGHT_PREFETCHED;
    jobq__inflight_list_append(&scheduler->jobs->prefetched, inflight);
    /* A postponed job had finished, but a lock in the store kept its outcome from being written.
     * The outcome has survived, while the error and the result are lost. */
    if (state == JOBQ__DELIVERY_POSTPONED) {
        inflight->is_in_running_list = true;
        inflight->delay_ms = inflight->delivery->postponed.delay_ms;
        inflight->ran_us = inflight->delivery->postponed.ran_us;
        inflight->has_done_statement = inflight->delivery->postponed.has_done_statement;
        jobq__jobs_end(scheduler, inflight, inflight->delivery->postponed.outcome);
    }
}

/* Takes over from a dispatcher that died. Finished jobs are ended, running jobs continue, and jobs
 * that have not started are taken back from the children and returned to the store. */
void jobq__results_recover(jobq__scheduler *scheduler)
{
    for (size_t i = 0; i < scheduler->jobs->capacity; i++)
        recover_job(scheduler, &scheduler->jobs->entries[i]);
    jobq__results_read(scheduler);
    jobq__assign_revoke_all(scheduler);
    for (size_t i = 0; i < scheduler->child_count; i++)
        jobq__assign_clear_stale(scheduler, &scheduler->children[i]);
    jobq__jobs_requeue_prefetched(scheduler);
    jobq__hooks_recover(scheduler);
    scheduler->reconcile->needed = true; /* compare these jobs with the store's reservations */
}
