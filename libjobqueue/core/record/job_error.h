/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes a job's last error, and the entries of its history, one for each attempt.
 * Drivers store both as opaque bytes, and the dashboard shows them. Both are MessagePack lists:
 *
 *     error    [class, message, where, trace]
 *     entry    [started_ms, ended_ms, worker, outcome, class, message,
 *               trace, had_concurrent_jobs, cpu_us, peak_kb, log, dropped log lines]
 *
 * An entry's values after the message may be missing. Values that a later version appends to either
 * list are ignored.
 *
 * A failure must always be recorded, so encoding an error cannot fail: long strings are truncated,
 * invalid UTF-8 is escaped, and a fixed message replaces the error if memory runs out.
 */
#ifndef JOBQ_CORE_RECORD_JOB_ERROR_H
#define JOBQ_CORE_RECORD_JOB_ERROR_H

#include <jobqueue/inspect.h>

#include "driver/interface.h"
#include "util/buf.h"

/* Size limits in bytes. */
enum {
    JOBQ__JOB_ERROR_MAX = 65536, /* the whole encoded error */
    JOBQ__JOB_ERROR_CLASS_MAX = 255,
    JOBQ__JOB_ERROR_MESSAGE_MAX = 32768,
    JOBQ__JOB_ERROR_WHERE_MAX = 1024,
    JOBQ__JOB_ERROR_TRACE_MAX = 30720,
    JOBQ__HISTORY_MESSAGE_MAX = 1024,
    JOBQ__HISTORY_TRACE_MAX = 2048,
    JOBQ__JOB_LOG_MAX = 4096
};

/* Copies `text` to `out`, which must have max + 1 bytes, and returns the length. Escapes
 * unprintable bytes, truncates to `max` bytes and marks any truncation. Sanitizing the result again
 * does not change it. */
size_t jobq__job_error_sanitize(char *out, size_t max, jobq_slice text);

/* ---- the last error -------------------------------------------------------------------------- */

/* An exception. `where` is its location, such as a file and line. */
typedef struct {
    jobq_slice class_name, message, where, trace; /* a NULL pointer means unknown */
} jobq__job_error;

/* Whether all four parts are unknown. */
bool jobq__job_error_is_empty(const jobq__job_error *error);
/* Replaces the contents of `out` with the encoded error. */
void jobq__job_error_write(jobq__buf *out, const jobq__job_error *error);
/* Returns the bytes to store after jobq__job_error_write: the contents of `out`, or the fixed
 * message if there was no memory even for that. */
jobq_slice jobq__job_error_bytes(const jobq__buf *out);
/* Decodes into NUL-terminated strings in the arena. For malformed input, clears *out and returns
 * false. */
bool jobq__job_error_read(jobq_slice bytes, jobq__arena *arena, jobq__job_error *out);

/* ---- the history ----------------------------------------------------------------------------- */

/* The last lines that an attempt has logged. */
typedef struct {
    jobq_slice text; /* lines, without a final newline; absent if nothing was logged */
    int64_t dropped; /* the number of earlier lines */
} jobq__job_log;

/* One attempt in a job's history. */
typedef struct {
    int64_t started_at_ms, ended_at_ms;
    jobq_slice worker, outcome, class_name, message;
    bool had_concurrent_jobs; /* the process crashed while it was also running other jobs */
    jobq_slice trace;
    jobq_usage usage;
    jobq__job_log log;
} jobq__history_entry;

/* Replaces the contents of `out` with the encoded entry. */
void jobq__history_entry_write(jobq__buf *out, const jobq__history_entry *entry);
/* Decodes in the same way as jobq__job_error_read. */
bool jobq__history_entry_read(jobq_slice bytes, jobq__arena *arena, jobq__history_entry *out);
/* Reads the last of a job's `count` entries that is not a release. Returns false if there is none,
 * and otherwise decodes like jobq__history_entry_read. */
bool jobq__history_read_last_attempt(const jobq_slice *history, size_t count, jobq__arena *arena,
                                     jobq__history_entry *out);
/* Whether the entry's child or whole worker has died. */
bool jobq__history_entry_is_crash(const jobq__history_entry *entry);

/* A worker that has died cannot write its history entries. The store writes them when it recovers
 * the worker's jobs. So that it need not know MessagePack, it is given this template, and joins:
 *
 *     head, the length of the worker's id (one byte), that id, tail */
typedef struct {
    char head[20], tail[96];
    size_t tail_n; /* the bytes of `tail` that are used; all of `head` is */
} jobq__crash_entry;

/* Fills the template. The time at which the jobs are recovered becomes the start and the end. */
void jobq__crash_entry_init(jobq__crash_entry *out, int64_t rescued_at_ms);

#endif
