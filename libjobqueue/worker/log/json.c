/* SPDX-License-Identifier: MIT
 *
 * JSON log format, with one object per line. doc/operations/logging.md lists the fields.
 */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "util/clock.h"
#include "util/str.h"
#include "worker/log/logger.h"

enum { TEXT_MAX = 32 * 1024 /* per object, before escaping (up to 6 times more) */ };

/* The master splits lines longer than 64 KiB, so the texts of an error are truncated to this many
 * bytes each, after escaping. */
enum { ERROR_TEXT_MAX = 24 * 1024 };

/* ---- helpers --------------------------------------------------------------------------------- */

/* Appends a JSON string, truncated once it is `limit` bytes long. */
static void add_text(jobq__buf *b, const char *p, size_t n, size_t limit)
{
    const size_t start = b->n;

    jobq__buf_addc(b, '"');
    for (const char *end = p + n; p < end && b->n - start < limit;) {
        size_t step = jobq__utf8_step(p, (size_t)(end - p));
        unsigned c = (unsigned char)*p;

        if (step == 0)
            jobq__buf_adds(b, "\xef\xbf\xbd");
        else if (c == '"' || c == '\\')
            jobq__buf_addf(b, "\\%c", (int)c);
        else if (c < 0x20 || c == 0x7f)
            jobq__buf_addf(b, "\\u%04x", c);
        else if (c == 0xc2 && (unsigned char)p[1] < 0xa0) /* terminals interpret C1 controls */
            jobq__buf_addf(b, "\\u%04x", (unsigned)(unsigned char)p[1]);
        else
            jobq__buf_add(b, p, step);
        p += step ? step : 1;
    }
    jobq__buf_addc(b, '"');
}

static void add_field(jobq__buf *b, const char *key, const char *p, size_t n)
{
    if (!p)
        return;
    jobq__buf_addf(b, ",\"%s\":", key);
    add_text(b, p, n, SIZE_MAX);
}

static void add_error_field(jobq__buf *b, const char *key, jobq_slice text)
{
    if (!text.p)
        return;
    jobq__buf_addf(b, ",\"%s\":", key);
    add_text(b, text.p, text.n, ERROR_TEXT_MAX);
}

static void add_field_text(jobq__buf *b, const char *key, const char *text)
{
    add_field(b, key, text, text ? strlen(text) : 0);
}

static void begin(const jobq__logger *o, jobq__buf *b, const char *event)
{
    int64_t ms = jobq__clock_wall_ms();
    time_t t = (time_t)(ms / 1000);
    char stamp[32];
    struct tm tm;

    gmtime_r(&t, &tm);
    strftime(stamp, sizeof(stamp), "%Y-%m-%dT%H:%M:%S", &tm);
    jobq__buf_addf(b, "{\"time\":\"%s.%03dZ\",\"event\":\"%s\"", stamp, (int)(ms % 1000), event);
    add_field_text(b, "worker", o->worker->shared.control_block->worker_id);
}

static void end(jobq__logger *o)
{
    jobq__buf_addc(&o->line, '}');
}

static void add_job(jobq__buf *b, const jobq__delivery *h)
{
    add_field_text(b, "id", h->id);
    add_field(b, "name", h->name, h->name_n);
    add_field(b, "queue", h->queue, h->queue_n);
    jobq__buf_addf(b, ",\"attempt\":%lld,\"tries\":%lld",
                   (long long)(h->counters.failures + h->counters.crashes + 1),
                   (long long)h->policy.tries);
}

/* ---- the formatter --------------------------------------------------------------------------- */

static void format_start(jobq__logger *o)
{
    const jobq_worker *worker = o->worker;

    begin(o, &o->line, "starting");
    if (worker->run_conf->s.name)
        add_field_text(&o->line, "name", worker->run_conf->s.name);
    jobq__buf_adds(&o->line, ",\"queues\":[");
    for (size_t i = 0; i < worker->queue_count; i++) {
        jobq__buf_adds(&o->line, i ? "," : "");
        add_text(&o->line, worker->queues[i], strlen(worker->queues[i]), SIZE_MAX);
    }
    jobq__buf_addf(&o->line, "],\"processes\":%lld", (long long)worker->run_conf->s.processes);
    end(o);
}

static void format_processing(jobq__logger *o, const jobq__delivery *h)
{
    begin(o, &o->line, "processing");
    add_job(&o->line, h);
    end(o);
}

/* Formats integers, so that the decimal point does not depend on the locale. */
static void add_seconds(jobq__buf *b, const char *key, int64_t ms)
{
    ms = ms > 0 ? ms : 0;
    jobq__buf_addf(b, ",\"%s\":%lld.%03d", key, (long long)(ms / 1000), (int)(ms % 1000));
}

static void format_end(jobq__logger *o, const jobq__log_attempt *seen)
{
    const jobq__disposition *disposition = seen->disposition;
    jobq__buf *b = &o->line;

    begin(o, b, seen->event);
    add_job(b, seen->delivery);
    add_field_text(b, "outcome", jobq_outcome_display_name(seen->outcome));
    if (seen->duration_ms >= 0)
        add_seconds(b, "duration", seen->duration_ms);
    if (disposition->op == JOBQ_OP_RETRY)
        add_seconds(b, "delay", disposition->delay_ms);
    if (disposition->op == JOBQ_OP_DEAD)
        add_field_text(b, "reason", jobq__reason_name(disposition->reason));
    if (seen->job_error) {
        add_error_field(b, "class", seen->job_error->class_name);
        add_error_field(b, "message", seen->job_error->message);
        add_error_field(b, "location", seen->job_error->where);
        if (seen->with_trace)
            add_error_field(b, "trace", seen->job_error->trace);
    }
    end(o);
}

static void format_note(jobq__logger *o, const char *text)
{
    begin(o, &o->line, "note");
    add_field_text(&o->line, "message", text);
    end(o);
}

static void format_pause(jobq__logger *o, bool paused, jobq_slice queue)
{
    begin(o, &o->line, paused ? "paused" : "resumed");
    add_field(&o->line, "queue", queue.p, queue.n);
    end(o);
}

static void format_stop(jobq__logger *o, const char *reason, int64_t jobs_run, int code)
{
    begin(o, &o->line, "stopping");
    add_field_text(&o->line, "reason", reason);
    jobq__buf_addf(&o->line, ",\"jobs\":%lld,\"code\":%d", (long long)jobs_run, code);
    end(o);
}

const jobq__log_formatter jobq__log_formatter_json = {format_start, format_processing, format_end,
                                                      format_note,  format_pause,      format_stop};

/* ---- captured output and dropped lines ------------------------------------------------------- */

void jobq__json_output(jobq__logger *o, pid_t child, const char *p, size_t n)
{
    do {
        const size_t cut = jobq__utf8_truncate(p, n, TEXT_MAX);

        jobq__buf_reset(&o->line);
        begin(o, &o->line, "output");
        jobq__buf_addf(&o->line, ",\"child\":%lld", (long long)child);
        add_field(&o->line, "text", p, cut);
        end(o);
        jobq__buf_addc(&o->line, '\n');
        if (!o->line.failed)
            jobq__output_pass(&o->out, o->line.p, o->line.n);
        p += cut;
        n -= cut;
    } while (n > 0);
}

void jobq__json_dropped(void *logger, jobq__buf *line, int64_t dropped)
{
    begin(logger, line, "dropped");
    jobq__buf_addf(line, ",\"lines\":%lld}\n", (long long)dropped);
}
