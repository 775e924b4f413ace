/* SPDX-License-Identifier: MIT
 *
 * Encodes errors and history entries. A failure must be recorded whatever its text contains, so the
 * encoder writes the MessagePack type bytes itself. Decoding uses the validating payload reader.
 */
#include "core/record/job_error.h"

#include <jobqueue/payload.h>
#include <stdio.h>
#include <string.h>

#include "payload/reader.h"
#include "util/str.h"

enum { WORKER_MAX = 64, OUTCOME_MAX = 32 }; /* in bytes */
enum { STR_32_HEADER = 5 };                 /* the type byte and a 32-bit length */

/* A pre-encoded error for use when memory runs out. */
static const char fallback_error[] = "\x94\xc0\xbe" /* list of 4, nil, string of 30 bytes */
                                     "the error could not be stored."
                                     "\xc0\xc0";

/* ---- truncation ------------------------------------------------------------------------------ */

/* A truncated text ends in "..." in a short field, and otherwise in a suffix that gives its
 * size. */
size_t jobq__job_error_sanitize(char *out, size_t max, jobq_slice text)
{
    enum { SHORT_FIELD_MAX = 256, SUFFIX_MAX = 64 };
    const size_t size = max + 1; /* with the NUL */
    size_t consumed, used = jobq__str_escape(out, size, text.p, text.n, &consumed);

    if (consumed == text.n)
        return used;

    /* The text does not fit. Escape it again, leaving room for the ending. */
    if (max <= SHORT_FIELD_MAX) {
        used = jobq__str_escape(out, size - strlen("..."), text.p, text.n, &consumed);
        memcpy(out + used, "...", sizeof("..."));
        return used + strlen("...");
    }
    used = jobq__str_escape(out, size - SUFFIX_MAX, text.p, text.n, &consumed);
    return used + (size_t)snprintf(out + used, SUFFIX_MAX, " [truncated to %zu of %zu bytes]",
                                   consumed, text.n);
}

/* ---- writing --------------------------------------------------------------------------------- */

/* Appends the text as a sanitized string of at most `max` bytes, or nil if text.p is NULL. */
static void put_string(jobq__buf *out, jobq_slice text, size_t max)
{
    const size_t escaped_max = text.n < max / 4 ? text.n * 4 : max; /* a byte can become \xNN */
    size_t at = out->n, n;

    if (!text.p) {
        jobq__buf_addc(out, '\xc0'); /* nil */
        return;
    }
    if (!jobq__buf_reserve(out, STR_32_HEADER + escaped_max + 1 /* NUL */))
        return;
    /* The text is written first, because its header needs the length (big-endian). */
    n = jobq__job_error_sanitize(out->p + at + STR_32_HEADER, max, text);
    out->p[at] = '\xdb'; /* str 32 */
    for (int i = 0; i < 4; i++)
        out->p[at + 1 + (size_t)i] = (char)(n >> (24 - 8 * i));
    out->n = at + STR_32_HEADER + n;
}

static char *write_int64(char *at, int64_t value)
{
    *at++ = '\xd3'; /* int 64 */
    for (int i = 0; i < 8; i++)
        *at++ = (char)((uint64_t)value >> (56 - 8 * i));
    return at;
}

static void put_int(jobq__buf *out, int64_t value)
{
    char bytes[9];

    write_int64(bytes, value);
    jobq__buf_add(out, bytes, sizeof(bytes));
}

bool jobq__job_error_is_empty(const jobq__job_error *error)
{
    return !error->class_name.p && !error->message.p && !error->where.p && !error->trace.p;
}

void jobq__job_error_write(jobq__buf *out, const jobq__job_error *error)
{
    jobq__buf_reset(out);
    jobq__buf_addc(out, '\x94'); /* list of 4 */
    put_string(out, error->class_name, JOBQ__JOB_ERROR_CLASS_MAX);
    put_string(out, error->message, JOBQ__JOB_ERROR_MESSAGE_MAX);
    put_string(out, error->where, JOBQ__JOB_ERROR_WHERE_MAX);
    put_string(out, error->trace, JOBQ__JOB_ERROR_TRACE_MAX);
    if (!out->failed)
        return;
    jobq__buf_reset(out);
    jobq__buf_add(out, fallback_error, sizeof(fallback_error) - 1);
}

jobq_slice jobq__job_error_bytes(const jobq__buf *out)
{
    jobq_slice bytes = {out->p, out->n};

    return out->n ? bytes : (jobq_slice){fallback_error, sizeof(fallback_error) - 1};
}

/* Shortens a PHP stack trace by replacing the frames in /vendor/ with "[...]". Plain truncation
 * would lose the application's frames, which are in the middle. The first lines, up to an eighth of
 * the size limit, are always kept. The result points into `out`, or is `trace` if memory runs
 * out. */
static jobq_slice omit_vendor_frames(jobq_slice trace, jobq__buf *out)
{
    const char *line = trace.p, *const end = line + trace.n;
    bool was_omitted = false;

    while (line < end) {
        const char *newline = memchr(line, '\n', (size_t)(end - line));
        const size_t n = (size_t)((newline ? newline + 1 : end) - line);
        const bool is_omitted = out->n > JOBQ__HISTORY_TRACE_MAX / 8 && *line == '#' &&
                                memmem(line, n, "/vendor/", strlen("/vendor/"));

        if (!is_omitted)
            jobq__buf_add(out, line, n);
        else if (!was_omitted)
            jobq__buf_adds(out, "[...]\n");
        was_omitted = is_omitted;
        line += n;
    }
    return out->failed ? trace : (jobq_slice){out->p, out->n};
}

/* Keeps the lines at both ends of a long trace, because the innermost frame comes first in PHP and
 * last in Python. */
static void put_short_trace(jobq__buf *out, jobq_slice trace)
{
    static const char gap[] = "\n[...]\n";
    char text[JOBQ__HISTORY_TRACE_MAX];
    const size_t gap_n = sizeof(gap) - 1, half = (sizeof(text) - gap_n) / 2;
    size_t head = half, tail = half;
    jobq__buf own_frames = {0};

    if (trace.n > sizeof(text))
        trace = omit_vendor_frames(trace, &own_frames);
    if (trace.n > sizeof(text)) {
        const char *p = trace.p;

        /* Shrink both halves to whole lines. */
        while (head > 0 && p[head] != '\n')
            head--;
        while (tail > 0 && p[trace.n - tail - 1] != '\n')
            tail--;
        memcpy(text, p, head);
        memcpy(text + head, gap, gap_n);
        memcpy(text + head + gap_n, p + trace.n - tail, tail);
        trace = (jobq_slice){text, head + gap_n + tail};
    }
    put_string(out, trace, sizeof(text));
    jobq__buf_free(&own_frames);
}

void jobq__history_entry_write(jobq__buf *out, const jobq__history_entry *entry)
{
    jobq__buf_reset(out);
    jobq__buf_addc(out, entry->log.text.p ? '\x9c' : '\x9a'); /* list of 12 or 10 */
    put_int(out, entry->started_at_ms);
    put_int(out, entry->ended_at_ms);
    put_string(out, entry->worker, WORKER_MAX);
    put_string(out, entry->outcome, OUTCOME_MAX);
    put_string(out, entry->class_name, JOBQ__JOB_ERROR_CLASS_MAX);
    put_string(out, entry->message, JOBQ__HISTORY_MESSAGE_MAX);
    put_short_trace(out, entry->trace);
    jobq__buf_addc(out, entry->had_concurrent_jobs ? '\xc3' : '\xc2'); /* true or false */
    put_int(out, entry->usage.cpu_us);
    put_int(out, entry->usage.peak_kb);
    if (entry->log.text.p) {
        put_string(out, entry->log.text, JOBQ__JOB_LOG_MAX);
        put_int(out, entry->log.dropped);
    }
    if (out->failed)
        jobq__buf_reset(out);
}

void jobq__crash_entry_init(jobq__crash_entry *out, int64_t rescued_at_ms)
{
    static const char message[] =
        "the worker's lease expired while the job was running or about to run";
    char *at = out->head;

    *at++ = '\x96';                      /* list of 6 */
    at = write_int64(at, rescued_at_ms); /* started_ms */
    at = write_int64(at, rescued_at_ms); /* ended_ms */
    *at = '\xd9';                        /* worker: a string whose length is the next byte */

    at = out->tail;
    *at++ = '\xaa'; /* outcome: a string of 10 bytes */
    at = stpcpy(at, "lease_lost");
    *at++ = '\xc0'; /* class: nil */
    *at++ = '\xd9'; /* message: a string whose length is the next byte */
    *at++ = (char)strlen(message);
    at = stpcpy(at, message);
    out->tail_n = (size_t)(at - out->tail);
}

/* ---- reading --------------------------------------------------------------------------------- */

static bool read_int(jobq_reader *reader, int64_t *out)
{
    jobq_token token;

    if (jobq_reader_next(reader, &token) != 1 || token.kind != JOBQ_INT)
        return false;
    *out = token.as.integer;
    return true;
}

/* Leaves *out unchanged for nil. */
static bool read_string(jobq_reader *reader, jobq__arena *arena, jobq_slice *out)
{
    jobq_token token;

    if (jobq_reader_next(reader, &token) != 1)
        return false;
    if (token.kind != JOBQ_STR)
        return token.kind == JOBQ_NIL;
    *out = jobq__arena_slice(arena, token.as.text.p, token.as.text.n);
    return out->p != NULL;
}

/* Reads a CPU time or a memory size in KB. Returns 0 (unknown) if it is missing, negative, or so
 * large that converting it to bytes would overflow. */
static int64_t read_usage_value(jobq_reader *reader)
{
    int64_t value;

    return read_int(reader, &value) && value > 0 && value < INT64_MAX / 1024 ? value : 0;
}

/* Reads the optional fields of a history entry, which begin with the trace. Returns false only if
 * the trace is malformed. Any other field stays 0 if it is missing or has the wrong type. */
static bool read_details(jobq_reader *reader, jobq__arena *arena, jobq__history_entry *entry)
{
    jobq_token token;

    if (!read_string(reader, arena, &entry->trace))
        return false;
    if (jobq_reader_next(reader, &token) == 1)
        entry->had_concurrent_jobs = token.kind == JOBQ_BOOL && token.as.boolean;
    entry->usage.cpu_us = read_usage_value(reader);
    entry->usage.peak_kb = read_usage_value(reader);
    if (read_string(reader, arena, &entry->log.text))
        read_int(reader, &entry->log.dropped);
    return true;
}

/* Initializes the reader. Returns the length of the list, or 0 if the bytes are not a list. */
static size_t open_list(jobq_reader *reader, jobq_slice bytes)
{
    jobq_token token;

    jobq__reader_init(reader);
    jobq_reader_open(reader, JOBQ_FORMAT_MSGPACK, bytes.p, bytes.n);
    return bytes.p && jobq_reader_next(reader, &token) == 1 && token.kind == JOBQ_LIST
               ? token.as.count
               : 0;
}

/* Skips any values that a later version has appended, and releases the reader. Returns true if both
 * the values so far (`is_valid`) and the rest are well-formed. */
static bool close_list(jobq_reader *reader, bool is_valid)
{
    int rc = 1; /* as from jobq_reader_next: 1 until the end, which is 0 */

    while (is_valid && rc == 1)
        rc = jobq_reader_next(reader, &(jobq_token){0});
    jobq__reader_fini(reader);
    return is_valid && rc == 0;
}

bool jobq__job_error_read(jobq_slice bytes, jobq__arena *arena, jobq__job_error *out)
{
    jobq__job_error error = {0};
    jobq_reader reader;
    bool ok = open_list(&reader, bytes) > 0 && read_string(&reader, arena, &error.class_name) &&
              read_string(&reader, arena, &error.message) &&
              read_string(&reader, arena, &error.where) &&
              read_string(&reader, arena, &error.trace);

    ok = close_list(&reader, ok);
    *out = ok ? error : (jobq__job_error){0};
    return ok;
}

bool jobq__history_entry_read(jobq_slice bytes, jobq__arena *arena, jobq__history_entry *out)
{
    enum { REQUIRED_VALUES = 6 };
    jobq__history_entry entry = {0};
    jobq_reader reader;
    const size_t count = open_list(&reader, bytes);
    bool ok = count > 0 && read_int(&reader, &entry.started_at_ms) &&
              read_int(&reader, &entry.ended_at_ms) && read_string(&reader, arena, &entry.worker) &&
              read_string(&reader, arena, &entry.outcome) &&
              read_string(&reader, arena, &entry.class_name) &&
              read_string(&reader, arena, &entry.message) &&
              (count == REQUIRED_VALUES || read_details(&reader, arena, &entry));

    ok = close_list(&reader, ok);
    *out = ok ? entry : (jobq__history_entry){0};
    return ok;
}

bool jobq__history_read_last_attempt(const jobq_slice *history, size_t count, jobq__arena *arena,
                                     jobq__history_entry *out)
{
    while (count-- > 0)
        if (jobq__history_entry_read(history[count], arena, out) && out->outcome.p &&
            strcmp(out->outcome.p, "released") != 0)
            return true;
    return false;
}

bool jobq__history_entry_is_crash(const jobq__history_entry *entry)
{
    return strcmp(entry->outcome.p, "crashed") == 0 || strcmp(entry->outcome.p, "lease_lost") == 0;
}
