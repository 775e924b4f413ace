/* SPDX-License-Identifier: MIT */
#include "worker/dispatcher/death_error.h"

#include <jobqueue/sys/array.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "util/str.h"
#include "worker/common/trace.h"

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

void jobq__death_describe_exit(const jobq__slot *slot, char *out, size_t size)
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

void jobq__death_set_error(jobq__inflight *inflight, jobq_outcome outcome, const jobq__slot *slot,
                           const jobq__run *run_in_step, int64_t max_memory_mb)
{
    int64_t timeout_ms = inflight->delivery->policy.timeout_ms;
    char text[JOBQ__DEATH_TEXT_SIZE];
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
        jobq__death_describe_exit(slot, text, sizeof(text));
    if (was_killed || atomic_load(&slot->fatal_n) == 0) /* a fatal error includes its location */
        append_location(&slot->trace, text, sizeof(text));

    error.message = jobq__slice_text(text);
    jobq__trace_attach(&slot->trace, &error);
    set_error(slot, inflight, &error);
}
