/* SPDX-License-Identifier: MIT
 *
 * JSON log format, with one object per line. doc/operations/logging.md lists the fields.
 */
#include <string.h>
#include <time.h>

#include "config/settings.h"
#include "payload/json_text.h"
#include "util/clock.h"
#include "util/str.h"
#include "worker/log/formatter.h"

/* The most bytes of a child's output in one object, before escaping. */
enum { OUTPUT_TEXT_MAX = 32 * 1024 };

/* The lines about jobs pass through a pipe whose reader splits them at 64 KiB (lines.h), which
 * would break the JSON. An error's message and trace must fit together, so each of its texts is
 * truncated to this many bytes, after escaping. */
enum { ERROR_TEXT_MAX = 24 * 1024 };

/* ---- helpers --------------------------------------------------------------------------------- */

/* Appends a string field, or nothing if `p` is NULL. */
static void add_field(jobq__buf *buf, const char *key, const char *p, size_t n)
{
    if (!p)
        return;
    jobq__buf_addf(buf, ",\"%s\":", key);
    jobq__json_add_string(buf, p, n, SIZE_MAX);
}

static void add_error_field(jobq__buf *buf, const char *key, jobq_slice text)
{
    if (!text.p)
        return;
    jobq__buf_addf(buf, ",\"%s\":", key);
    jobq__json_add_string(buf, text.p, text.n, ERROR_TEXT_MAX);
}

static void add_field_text(jobq__buf *buf, const char *key, const char *text)
{
    add_field(buf, key, text, text ? strlen(text) : 0);
}

static void begin_object(const jobq__logger *logger, jobq__buf *buf, const char *event)
{
    int64_t ms = jobq__clock_wall_ms();
    time_t t = (time_t)(ms / 1000);
    char timestamp[32];
    struct tm tm;

    gmtime_r(&t, &tm);
    strftime(timestamp, sizeof(timestamp), "%Y-%m-%dT%H:%M:%S", &tm);
    jobq__buf_addf(buf, "{\"time\":\"%s.%03dZ\",\"event\":\"%s\"", timestamp, (int)(ms % 1000),
                   event);
    add_field_text(buf, "worker", logger->worker->shared.control_block->worker_id);
}

static void end_object(jobq__logger *logger)
{
    jobq__buf_addc(&logger->line, '}');
}

static void add_job(jobq__buf *buf, const jobq__delivery *delivery)
{
    add_field_text(buf, "id", delivery->id);
    add_field(buf, "name", delivery->name, delivery->name_n);
    add_field(buf, "queue", delivery->queue, delivery->queue_n);
    jobq__buf_addf(buf, ",\"attempt\":%lld,\"tries\":%lld",
                   (long long)(delivery->counters.failures + delivery->counters.crashes + 1),
                   (long long)delivery->policy.tries);
}

/* ---- the formatter --------------------------------------------------------------------------- */

static void format_start(jobq__logger *logger)
{
    const jobq_worker *worker = logger->worker;

    begin_object(logger, &logger->line, "starting");
    add_field_text(&logger->line, "name", worker->run_conf->s.name);
    jobq__buf_adds(&logger->line, ",\"queues\":[");
    for (size_t i = 0; i < worker->queue_count; i++) {
        jobq__buf_adds(&logger->line, i ? "," : "");
        jobq__json_add_string(&logger->line, worker->queues[i], strlen(worker->queues[i]),
                              SIZE_MAX);
    }
    jobq__buf_addf(&logger->line, "],\"processes\":%lld", (long long)worker->run_conf->s.processes);
    if (worker->run_conf->s.max_processes > 0)
        jobq__buf_addf(&logger->line, ",\"max_processes\":%lld",
                       (long long)worker->run_conf->s.max_processes);
    end_object(logger);
}

static void format_processing(jobq__logger *logger, const jobq__delivery *delivery)
{
    begin_object(logger, &logger->line, "processing");
    add_job(&logger->line, delivery);
    end_object(logger);
}

/* Formats integers, so that the decimal point does not depend on the locale. */
static void add_seconds(jobq__buf *buf, const char *key, int64_t ms)
{
    ms = ms > 0 ? ms : 0;
    jobq__buf_addf(buf, ",\"%s\":%lld.%03d", key, (long long)(ms / 1000), (int)(ms % 1000));
}

static void format_end(jobq__logger *logger, const jobq__log_attempt *attempt)
{
    const jobq__disposition *disposition = attempt->disposition;
    jobq__buf *buf = &logger->line;

    begin_object(logger, buf, attempt->event);
    add_job(buf, attempt->delivery);
    add_field_text(buf, "outcome", jobq_outcome_display_name(attempt->outcome));
    if (attempt->step_detail.n > 0)
        add_field(buf, "detail", attempt->step_detail.p, attempt->step_detail.n);
    if (attempt->duration_ms >= 0)
        add_seconds(buf, "duration", attempt->duration_ms);
    if (disposition->op == JOBQ_OP_RETRY)
        add_seconds(buf, "delay", disposition->delay_ms);
    if (disposition->op == JOBQ_OP_DEAD)
        add_field_text(buf, "reason", jobq__reason_name(disposition->reason));
    if (attempt->job_error) {
        add_error_field(buf, "class", attempt->job_error->class_name);
        add_error_field(buf, "message", attempt->job_error->message);
        add_error_field(buf, "location", attempt->job_error->where);
        if (attempt->with_trace)
            add_error_field(buf, "trace", attempt->job_error->trace);
    }
    end_object(logger);
}

static void format_info(jobq__logger *logger, const char *text)
{
    begin_object(logger, &logger->line, "info");
    add_field_text(&logger->line, "message", text);
    end_object(logger);
}

static void format_pause(jobq__logger *logger, bool paused, jobq_slice queue)
{
    begin_object(logger, &logger->line, paused ? "paused" : "resumed");
    add_field(&logger->line, "queue", queue.p, queue.n);
    end_object(logger);
}

static void format_stop(jobq__logger *logger, const char *reason, int64_t jobs_run, int code)
{
    begin_object(logger, &logger->line, "stopping");
    add_field_text(&logger->line, "reason", reason);
    jobq__buf_addf(&logger->line, ",\"jobs\":%lld,\"code\":%d", (long long)jobs_run, code);
    end_object(logger);
}

const jobq__log_formatter jobq__log_formatter_json = {
    .starting = format_start,
    .processing = format_processing,
    .ended = format_end,
    .info = format_info,
    .paused = format_pause,
    .stopping = format_stop,
};

/* ---- captured output and dropped lines ------------------------------------------------------- */

/* A long line becomes several objects. `job_id` is empty if the job is unknown. */
void jobq__json_output(jobq__logger *logger, pid_t child, const char *job_id, const char *p,
                       size_t n)
{
    do {
        const size_t length = jobq__utf8_truncate(p, n, OUTPUT_TEXT_MAX);

        begin_object(logger, &logger->line, "output");
        jobq__buf_addf(&logger->line, ",\"child\":%lld", (long long)child);
        add_field_text(&logger->line, "id", *job_id ? job_id : NULL);
        add_field(&logger->line, "text", p, length);
        end_object(logger);
        jobq__buf_addc(&logger->line, '\n');
        if (!logger->line.failed)
            jobq__output_forward(&logger->to.out, logger->line.p, logger->line.n);
        jobq__buf_reset(&logger->line);
        p += length;
        n -= length;
    } while (n > 0);
}

void jobq__json_dropped(void *logger, jobq__buf *line, int64_t dropped)
{
    begin_object(logger, line, "dropped");
    jobq__buf_addf(line, ",\"lines\":%lld}\n", (long long)dropped);
}
