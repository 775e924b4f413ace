/* SPDX-License-Identifier: MIT
 *
 * The log format for people.
 */
#include <jobqueue/inspect.h>
#include <string.h>
#include <time.h>

#include "config/settings.h"
#include "util/clock.h"
#include "util/str.h"
#include "worker/log/formatter.h"

enum { WHOLE_SECONDS_FROM_MS = 10000 }; /* longer durations are shown without decimals */

/* ---- helpers --------------------------------------------------------------------------------- */

void jobq__text_timestamp(jobq__logger *logger)
{
    int64_t second = jobq__clock_wall_ms() / 1000;

    if (logger->mode == JOBQ__LOG_FRAMEWORK)
        return;
    if (second != logger->timestamp_second) {
        time_t t = (time_t)second;
        struct tm tm;

        localtime_r(&t, &tm);
        strftime(logger->timestamp, sizeof(logger->timestamp), "[%Y-%m-%d %H:%M:%S] ", &tm);
        logger->timestamp_second = second;
    }
    jobq__buf_adds(&logger->line, logger->timestamp);
}

void jobq__text_append_sanitized(jobq__buf *line, const char *p, size_t n, size_t max)
{
    char text[JOBQ__LOG_MESSAGE_MAX + 8];
    size_t length = jobq__utf8_truncate(p, n, max);

    jobq__str_one_line(text, sizeof(text), p, length);
    jobq__buf_adds(line, text);
    if (length < n)
        jobq__buf_adds(line, "...");
}

static void add_seconds(jobq__buf *line, int64_t ms)
{
    if (ms >= WHOLE_SECONDS_FROM_MS)
        jobq__buf_addf(line, "%lld s", (long long)((ms + 500) / 1000));
    else
        jobq__buf_addf(line, "%.3g s", (double)ms / 1000);
}

/* Appends " attempt 2/3". The limit is omitted if a framework retries the job by its own rules, as
 * Celery does up to max_retries, because `tries` does not limit those retries. */
static void add_attempt_number(jobq__buf *line, const jobq__delivery *delivery,
                               bool is_framework_retry)
{
    jobq__buf_addf(line, " attempt %lld",
                   (long long)(delivery->counters.failures + delivery->counters.crashes + 1));
    if (delivery->policy.tries > 0 && !is_framework_retry)
        jobq__buf_addf(line, "/%lld", (long long)delivery->policy.tries);
}

/* Appends "[TIME] VERB: NAME ID". The name is shown without a prefix such as "laravel:". */
static void begin_line(jobq__logger *logger, const char *verb, const jobq__delivery *delivery)
{
    const char *name = jobq_display_name(delivery->name);

    jobq__text_timestamp(logger);
    jobq__buf_adds(&logger->line, verb);
    jobq__buf_adds(&logger->line, ": ");
    jobq__text_append_sanitized(&logger->line, name,
                                delivery->name_n - (size_t)(name - delivery->name),
                                JOBQ__LOG_NAME_MAX);
    jobq__buf_addc(&logger->line, ' ');
    jobq__text_append_sanitized(&logger->line, delivery->id, strlen(delivery->id),
                                sizeof(delivery->id));
}

/* ---- outcomes -------------------------------------------------------------------------------- */

/* Describes an outcome that the store did not confirm. */
static void add_store_failure(jobq__buf *line, jobq_outcome outcome, int status)
{
    const char *detail = "could not be stored";

    if (status == JOBQ_ELEASE)
        detail = "was rejected: the worker no longer owns the job";
    else if (status == JOBQ_EUNKNOWN)
        detail = "may or may not have been stored";
    jobq__buf_addf(line, " result (%s) %s", jobq_outcome_name(outcome), detail);
}

static void add_part(jobq__buf *line, const char *prefix, jobq_slice text, size_t max)
{
    if (text.n == 0)
        return;
    jobq__buf_adds(line, prefix);
    jobq__text_append_sanitized(line, text.p, text.n, max);
}

void jobq__text_error(jobq__buf *line, const jobq__job_error *job_error)
{
    if (!job_error)
        return;
    add_part(line, ": ", job_error->class_name, JOBQ__JOB_ERROR_CLASS_MAX);
    add_part(line, ": ", job_error->message, JOBQ__LOG_MESSAGE_MAX);
}

/* Every line is indented, so that text from a payload cannot pass for a line of the worker. */
void jobq__text_trace(jobq__buf *line, const jobq__job_error *job_error)
{
    if (!job_error)
        return;
    add_part(line, "\n    at ", job_error->where, JOBQ__LOG_MESSAGE_MAX);
    for (size_t offset = 0; offset < job_error->trace.n;) {
        const char *start = (const char *)job_error->trace.p + offset;
        const char *newline = memchr(start, '\n', job_error->trace.n - offset);
        const size_t length = newline ? (size_t)(newline - start) : job_error->trace.n - offset;

        jobq__buf_adds(line, "\n    ");
        jobq__text_append_sanitized(line, start, length, JOBQ__LOG_MESSAGE_MAX);
        offset += length + 1;
    }
}

static void add_dead_reason(jobq__buf *line, const jobq__disposition *disposition)
{
    jobq__buf_addf(line, "; the job is dead (%s)", jobq__reason_name(disposition->reason));
    if (disposition->leaves_undos)
        jobq__buf_adds(line, " with undos pending");
}

/* Appends when a suspended job continues. A wait without a timeout has a delay of ten years. */
static void add_suspension(jobq__buf *line, uint8_t step_event, int64_t delay_ms)
{
    if (step_event == JOBQ__STEP_EVENT_NONE) {
        jobq__buf_adds(line, " until its next run");
    } else if (step_event == JOBQ__STEP_EVENT_RETRY) {
        jobq__buf_adds(line, ", retrying in ");
        add_seconds(line, delay_ms);
    } else if (delay_ms > 0 && delay_ms < JOBQ__TEN_YEARS_MS / 2) {
        jobq__buf_adds(line, step_event == JOBQ__STEP_EVENT_SLEEP ? " for " : " for up to ");
        add_seconds(line, delay_ms);
    }
}

/* A timeout or crash inside a step counts against the tries of that step, not those of the job. The
 * job's attempt number would then be misleading. */
static void add_retry(jobq__buf *line, const jobq__log_attempt *attempt)
{
    if (attempt->delivery->in_step && jobq__outcome_interrupts_step(attempt->outcome)) {
        jobq__buf_adds(line, " in a step, continuing in ");
    } else {
        add_attempt_number(line, attempt->delivery, attempt->disposition->is_revised);
        jobq__buf_adds(line, ", retrying in ");
    }
    add_seconds(line, attempt->disposition->delay_ms);
}

/* Appends how the attempt ended and what follows, such as " attempt 1/3, retrying in 5 s". */
static void add_outcome(jobq__buf *line, const jobq__log_attempt *attempt)
{
    const jobq__disposition *disposition = attempt->disposition;
    const bool has_run = attempt->duration_ms >= 0;

    add_part(line, " ", attempt->step_detail, JOBQ__LOG_MESSAGE_MAX);
    if (attempt->outcome == JOBQ_OUTCOME_DONE) {
        jobq__buf_addf(line, " %lld ms", (long long)(has_run ? attempt->duration_ms : 0));
    } else if (disposition->reason == JOBQ__REASON_CANCELLED && !has_run) {
        jobq__buf_adds(line, " before it started");
    } else if (disposition->reason == JOBQ__REASON_CANCELLED) {
        jobq__buf_adds(line, " after ");
        add_seconds(line, attempt->duration_ms);
        jobq__text_error(line, attempt->job_error);
    } else if (disposition->op == JOBQ_OP_DEAD) {
        add_dead_reason(line, disposition);
        jobq__text_error(line, attempt->job_error);
    } else if (disposition->op == JOBQ_OP_REQUEUE) {
        jobq__buf_adds(line, " was stopped and will run again; the attempt does not count");
    } else if (attempt->outcome == JOBQ_OUTCOME_SUSPENDED) {
        add_suspension(line, attempt->delivery->cause.step_event, disposition->delay_ms);
        jobq__text_error(line, attempt->job_error);
    } else if (jobq__outcome_is_release(attempt->outcome)) {
        jobq__buf_adds(line, " retrying in ");
        add_seconds(line, disposition->delay_ms);
    } else {
        add_retry(line, attempt);
        jobq__text_error(line, attempt->job_error);
    }
}

static void format_end(jobq__logger *logger, const jobq__log_attempt *attempt)
{
    const int store_error = attempt->status;

    begin_line(logger, attempt->verb, attempt->delivery);
    if (store_error) {
        add_store_failure(&logger->line, attempt->outcome, store_error);
        jobq__text_error(&logger->line, attempt->job_error);
    } else if (attempt->disposition->begins_undos) { /* the verb already says what follows */
        jobq__text_error(&logger->line, attempt->job_error);
    } else {
        add_outcome(&logger->line, attempt);
    }
    if (attempt->with_trace)
        jobq__text_trace(&logger->line, attempt->job_error);
}

/* ---- other messages -------------------------------------------------------------------------- */

static void format_start(jobq__logger *logger)
{
    const jobq_worker *worker = logger->worker;
    long long processes = worker->run_conf->s.processes;

    jobq__buf_addf(&logger->line, "Worker %s ", worker->shared.control_block->worker_id);
    if (worker->run_conf->s.name)
        jobq__buf_addf(&logger->line, "(%s) ", worker->run_conf->s.name);
    jobq__buf_adds(&logger->line, "watching ");
    for (size_t i = 0; i < worker->queue_count; i++) {
        jobq__buf_adds(&logger->line, i ? ", " : "");
        jobq__text_append_sanitized(&logger->line, worker->queues[i], strlen(worker->queues[i]),
                                    JOBQ__LOG_NAME_MAX);
    }
    if (processes == 0)
        jobq__buf_adds(&logger->line, " (inline)");
    else if (worker->run_conf->s.max_processes > processes)
        jobq__buf_addf(&logger->line, " (%lld to %lld processes)", processes,
                       (long long)worker->run_conf->s.max_processes);
    else
        jobq__buf_addf(&logger->line, " (%lld %s)", processes,
                       processes == 1 ? "process" : "processes");
}

static void format_processing(jobq__logger *logger, const jobq__delivery *delivery)
{
    begin_line(logger, "Processing", delivery);
    add_attempt_number(&logger->line, delivery, delivery->policy.has_extra_tries);
}

static void format_info(jobq__logger *logger, const char *text)
{
    jobq__text_timestamp(logger);
    jobq__buf_adds(&logger->line, text);
}

static void format_pause(jobq__logger *logger, bool paused, jobq_slice queue)
{
    jobq__text_timestamp(logger);
    jobq__buf_adds(&logger->line, paused ? "Paused: " : "Resumed: ");
    jobq__text_append_sanitized(&logger->line, queue.p, queue.n, JOBQ__LOG_NAME_MAX);
}

static void format_stop(jobq__logger *logger, const char *reason, int64_t jobs_run, int code)
{
    const int64_t continuations = atomic_load(&logger->worker->shared.control_block->continuations);
    const int64_t jobs = jobs_run - continuations;

    (void)code;
    jobq__buf_addf(&logger->line, "Stopping: %s\nRan %lld job%s", reason, (long long)jobs,
                   jobq__plural(jobs));
    if (continuations > 0)
        jobq__buf_addf(&logger->line, " and %lld continuation%s of suspended jobs",
                       (long long)continuations, jobq__plural(continuations));
}

const jobq__log_formatter jobq__log_formatter_text = {
    .starting = format_start,
    .processing = format_processing,
    .ended = format_end,
    .info = format_info,
    .paused = format_pause,
    .stopping = format_stop,
};
