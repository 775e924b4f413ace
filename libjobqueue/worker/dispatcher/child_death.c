/* SPDX-License-Identifier: MIT
 *
 * Ends the jobs of a child that has died without reporting on them, and frees its slot once their
 * outcomes are stored.
 *
 * The facts come from the slot. The child has left its run entries there, and perhaps a fatal error
 * and a stack trace. The master has added the exit status and the reason for a kill.
 */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include <jobqueue/sys/array.h>

#include "config/settings.h"
#include "util/str.h"
#include "worker/dispatcher/results.h"
#include "worker/engine/children/assign.h"
#include "worker/engine/event_queue.h"
#include "worker/engine/jobs/inflight.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/process/trace.h"

enum { DEATH_TEXT_SIZE = JOBQ__FATAL_SIZE + 64 };

/* ---- the job's error ------------------------------------------------------------------------- */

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

static void describe_exit(const jobq__slot *slot, char *out, size_t size)
{
    int status = atomic_load(&slot->wait_status);
    const uint32_t fatal_length = atomic_load(&slot->fatal_n);

    if (fatal_length > 0)
        snprintf(out, size, "%.*s", (int)jobq__min(fatal_length, JOBQ__FATAL_SIZE), slot->fatal);
    else if (WIFSIGNALED(status))
        snprintf(out, size, "killed by signal %d (%s)%s", WTERMSIG(status),
                 signal_name(WTERMSIG(status)), WCOREDUMP(status) ? ", core dumped" : "");
    else if (WIFEXITED(status))
        snprintf(out, size, "the handler called exit(%d)", WEXITSTATUS(status));
    else
        snprintf(out, size, "the child process died while running the job");
}

/* Writes why the master killed the child. Returns false, and writes nothing, for other deaths. */
static bool describe_kill(const jobq__slot *slot, jobq_outcome outcome, bool is_cancelled,
                          int64_t timeout_ms, int64_t max_memory_mb, char *text, size_t size)
{
    if (outcome == JOBQ_OUTCOME_TIMED_OUT)
        jobq__format(text, size, "the job exceeded its timeout of %.6g s and was killed",
                     (double)timeout_ms / 1000);
    else if (outcome == JOBQ_OUTCOME_STOPPED)
        jobq__format(text, size, "the job was %s and killed",
                     is_cancelled ? "cancelled" : "stopped");
    else if (atomic_load(&slot->kill_kind) == JOBQ__KILL_MEMORY)
        jobq__format(text, size,
                     "the job exceeded the memory limit (max_memory) of %lld MB and was killed",
                     (long long)max_memory_mb);
    else
        return false;
    return true;
}

static void append_location(const jobq_trace *trace, char *text, size_t size)
{
    if (trace->location[0])
        jobq__format(text + strlen(text), size - strlen(text), " in %.*s() at %.*s",
                     (int)sizeof(trace->function), trace->function, (int)sizeof(trace->location),
                     trace->location);
}

/* A handler that called fail() before it died has saved its own error in the slot. That one takes
 * precedence over `error`. It is not copied, because the slot is cleared only after the outcome is
 * stored. */
static void set_error(const jobq__slot *slot, jobq__inflight *inflight,
                      const jobq__job_error *error)
{
    const uint32_t n = atomic_load(&slot->recorded_error_n);
    const bool was_saved_by_this_job =
        atomic_load(&slot->recorded_error_delivery) == inflight->delivery->number;

    if (was_saved_by_this_job && n <= sizeof(slot->recorded_error))
        inflight->job_error = jobq__slice(slot->recorded_error, n);
    else
        jobq__inflight_set_error(inflight, error);
}

/* Gives the job an error such as "the job exceeded its timeout of 60 s and was killed in handle()
 * at Import.php:12". `run_in_step` is NULL unless the job died in a step. */
static void set_death_error(jobq__inflight *inflight, jobq_outcome outcome, const jobq__slot *slot,
                            const jobq__run *run_in_step, int64_t max_memory_mb)
{
    int64_t timeout_ms = inflight->delivery->policy.timeout_ms;
    char text[DEATH_TEXT_SIZE];
    jobq__job_error error = {0};
    bool was_killed;

    if (run_in_step) {
        timeout_ms = run_in_step->step_timeout_ms;
        error.where =
            jobq__slice(run_in_step->running_step,
                        strnlen(run_in_step->running_step, sizeof(run_in_step->running_step)));
    }

    was_killed = describe_kill(slot, outcome, inflight->cancel == JOBQ_CANCEL_HARD, timeout_ms,
                               max_memory_mb, text, sizeof(text));
    if (!was_killed)
        describe_exit(slot, text, sizeof(text));
    if (was_killed || atomic_load(&slot->fatal_n) == 0) /* a fatal error includes its location */
        append_location(&slot->trace, text, sizeof(text));

    error.message = jobq__slice_text(text);
    jobq__trace_attach(&slot->trace, &error);
    set_error(slot, inflight, &error);
}

/* ---- the job's outcome ----------------------------------------------------------------------- */

/* A job that was not to blame, for example when another job timed out, counts as STOPPED, which
 * does not use a try. */
static jobq_outcome classify_death(const jobq__slot *slot, uint64_t delivery_number,
                                   bool had_concurrent_jobs)
{
    int status = atomic_load(&slot->wait_status); /* macOS's WIFEXITED needs a variable */
    const uint32_t kind = atomic_load(&slot->kill_kind);
    const bool caused_kill = atomic_load(&slot->killed_delivery) == delivery_number;

    if (kind == JOBQ__KILL_STOP)
        return JOBQ_OUTCOME_STOPPED;
    if (kind == JOBQ__KILL_TIMEOUT)
        return caused_kill ? JOBQ_OUTCOME_TIMED_OUT : JOBQ_OUTCOME_STOPPED;
    /* The previous job exceeded the memory limit, and this one began just before the kill. With
     * concurrent jobs, any of them may have used the memory. */
    if (kind == JOBQ__KILL_MEMORY && !caused_kill && !had_concurrent_jobs)
        return JOBQ_OUTCOME_STOPPED;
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

static jobq_outcome apply_recorded_outcome(jobq__engine *engine, const jobq__slot *slot,
                                           const jobq__run *run, jobq__inflight *inflight)
{
    /* The job's own log line will not mention the death, so log it here. After the worker has
     * interrupted the job, the death is expected and needs no message. */
    if (atomic_load(&run->interrupt_received_by) != inflight->delivery->number) {
        char exit_text[DEATH_TEXT_SIZE];

        describe_exit(slot, exit_text, sizeof(exit_text));
        jobq__logger_error(engine->logger, "a child died after settling job %s: %s",
                           inflight->delivery->id, exit_text);
    }
    inflight->delay_ms = atomic_load(&run->recorded_delay_ms);
    inflight->delivery->cause = run->recorded_cause;
    return (jobq_outcome)atomic_load(&run->recorded_outcome);
}

/* A STOPPED job gets one only if it will be dead. */
static bool needs_error(const jobq__inflight *inflight, jobq_outcome outcome)
{
    if (outcome == JOBQ_OUTCOME_STOPPED)
        return inflight->cancel == JOBQ_CANCEL_HARD ||
               jobq__policy_fail_on_crash(&inflight->delivery->policy) == JOBQ__FAIL_ON_CRASH_ANY;
    return outcome != JOBQ_OUTCOME_DONE && !jobq__outcome_is_release(outcome) &&
           outcome != JOBQ_OUTCOME_SUSPENDED;
}

static bool died_in_step(const jobq__run *run, const jobq__inflight *inflight)
{
    return run && atomic_load(&run->step_delivery) == inflight->delivery->number;
}

/* A dead child sends no result message, so this reads the same facts from its slot. `run` may be
 * NULL. */
static void reconstruct_report(const jobq__engine *engine, const jobq__slot *slot,
                               const jobq__run *run, jobq__inflight *inflight)
{
    const int64_t started_ms = run ? atomic_load(&run->started_ms) : 0;
    const bool has_valid_start = started_ms > 0 && started_ms <= engine->now_ms;

    inflight->ran_us = has_valid_start ? (engine->now_ms - started_ms) * 1000 : 0;
    if (inflight->delivery->concurrency <= 1) /* CPU time and memory are measured per process */
        inflight->usage = slot->final_usage;
    if (died_in_step(run, inflight)) {
        inflight->delivery->in_step = true;
        inflight->delay_ms = run->step_backoff_ms;
    }
    if (run && atomic_load(&run->reset_counters_delivery) == inflight->delivery->number) {
        inflight->delivery->cause.cleared_failures =
            jobq__retry_reset_counters(&inflight->delivery->counters);
        inflight->delivery->policy.has_attachments = true; /* the step's stored result */
    }
}

/* Ends a job that was running when its child died, using what the child left in shared memory. */
static void end_job_after_death(jobq__engine *engine, jobq__child_state *child,
                                jobq__inflight *inflight, bool had_concurrent_jobs)
{
    const jobq__slot *slot = child->slot;
    const uint64_t delivery_number = inflight->delivery->number;
    const jobq__run *run = jobq__slot_find(slot, delivery_number);
    jobq_outcome outcome;

    reconstruct_report(engine, slot, run, inflight);
    if (has_recorded_outcome(run, delivery_number))
        outcome = apply_recorded_outcome(engine, slot, run, inflight);
    else
        outcome = classify_death(slot, delivery_number, had_concurrent_jobs);
    if (needs_error(inflight, outcome))
        set_death_error(inflight, outcome, slot, died_in_step(run, inflight) ? run : NULL,
                        engine->settings->max_memory_mb);

    inflight->has_done_statement = jobq__jobs_has_done_statement(engine, inflight);
    /* The job's history will say that another job may have caused the crash. */
    inflight->had_concurrent_jobs = had_concurrent_jobs && outcome == JOBQ_OUTCOME_CRASHED;

    jobq__jobs_count_run(engine, inflight);
    jobq__jobs_end(engine, inflight, outcome);
    jobq__results_count_unsettled(child, inflight); /* keeps the slot until the outcome is stored */
}

/* A job with awaits_exit has already reported its outcome, which was held back until the child was
 * gone. */
static void end_jobs_of_dead_child(jobq__engine *engine, jobq__child_state *child)
{
    size_t running = 0;

    jobq__assign_revoke_child(engine, child);
    for (const jobq__inflight *inflight = child->assigned.first; inflight;
         inflight = inflight->next)
        running += !inflight->awaits_exit;
    while (child->assigned.first) { /* ending a job removes it from this list */
        jobq__inflight *inflight = child->assigned.first;

        if (inflight->awaits_exit)
            jobq__jobs_end(engine, inflight, inflight->outcome);
        else
            end_job_after_death(engine, child, inflight,
                                /* had_concurrent_jobs */ running > 1);
    }
}

static bool are_all_outcomes_stored(const jobq__child_state *child)
{
    return child->assigned.count == 0 && child->unsettled == 0;
}

static void free_child(jobq__engine *engine, jobq__child_state *child)
{
    const jobq__shared *shared = &engine->worker->shared;
    const size_t i = (size_t)(child - engine->children);
    jobq__slot *slot = child->slot;

    jobq__event_queue_take_back(engine, child);
    jobq__slot_release_body(slot, jobq__slot_body_buffer(shared, i));
    jobq__slot_release_result(slot, jobq__slot_result_buffer(shared, i));
    memset(child, 0, sizeof(*child));
    child->slot = slot;
    jobq__slot_clear(slot);
}

void jobq__results_handle_deaths(jobq__engine *engine)
{
    bool freed = false;

    for (size_t i = 0; i < engine->child_count; i++) {
        jobq__child_state *child = &engine->children[i];

        if (atomic_load(&child->slot->state) != JOBQ__SLOT_DEAD)
            continue;
        jobq__results_read_child(engine, child);
        if (child->assigned.count > 0)
            end_jobs_of_dead_child(engine, child);
        if (are_all_outcomes_stored(child)) {
            free_child(engine, child);
            freed = true;
        }
    }
    if (freed)
        jobq__wake_master(&engine->worker->shared);
}
