/* SPDX-License-Identifier: MIT
 *
 * Encodes a job's last error and its history entries, which drivers store as opaque bytes. Encoding
 * cannot fail: long strings are truncated, invalid UTF-8 is escaped, and a fixed message replaces
 * the error if memory runs out.
 *
 *     error    msgpack list [class, message, where, trace], at most 64 KiB
 *     entry    msgpack list [started_ms, ended_ms, worker, outcome, class, message,
 *                            trace, shared, cpu_us, peak_kb, log, dropped lines]
 *
 * An entry's message is limited to 1 KiB, and its stack trace to 2 KiB. The values after the
 * message may be missing. `shared` means that other jobs were running in the process that crashed.
 * Values that a later version appends to either list are ignored.
 */
#ifndef JOBQ_CORE_JOB_JOB_ERROR_H
#define JOBQ_CORE_JOB_JOB_ERROR_H

#include <jobqueue/inspect.h>

#include "core/job/log.h"
#include "driver/interface.h"
#include "util/buf.h"

enum {
    JOBQ__JOB_ERROR_MAX = 65536,
    JOBQ__JOB_ERROR_CLASS_MAX = 255,
    JOBQ__JOB_ERROR_MESSAGE_MAX = 32768,
    JOBQ__JOB_ERROR_WHERE_MAX = 1024,
    JOBQ__JOB_ERROR_TRACE_MAX = 30720,
    JOBQ__HISTORY_MESSAGE_MAX = 1024,
    JOBQ__HISTORY_TRACE_MAX = 2048
};

typedef struct {
    jobq_slice class_name, message, where, trace; /* a NULL pointer means unknown */
} jobq__job_error;

/* One attempt in a job's history. */
typedef struct {
    int64_t started_at_ms, ended_at_ms;
    jobq_slice worker, outcome, class_name, message;
    bool had_concurrent_jobs; /* `shared` in the format above */
    jobq_slice trace;
    jobq_usage usage;
    jobq__job_log log;
} jobq__history_entry;

bool jobq__job_error_is_empty(const jobq__job_error *error);
/* Both functions overwrite the buffer. */
void jobq__job_error_write(jobq__buf *out, const jobq__job_error *error);
void jobq__history_entry_write(jobq__buf *out, const jobq__history_entry *entry);
/* A template for the history entry of a crash that is detected by an expired lease. The driver
 * inserts the length of the worker id (one byte) and the id between `head` and `tail`. */
typedef struct {
    char head[20], tail[96];
    size_t tail_n;
} jobq__crash_entry;
void jobq__crash_entry_init(jobq__crash_entry *out, int64_t rescued_at_ms);
/* Returns the output of jobq__job_error_write, or a fixed error if it ran out of memory. */
jobq_slice jobq__job_error_bytes(const jobq__buf *out);
/* Escapes unprintable bytes, truncates the string to `max` bytes and marks any truncation. `out`
 * must have max + 1 bytes. The function is idempotent. Returns the length. */
size_t jobq__job_error_sanitize(char *out, size_t max, jobq_slice text);
/* These functions decode into NUL-terminated strings in the arena. For malformed input they clear
 * *out and return false. */
bool jobq__job_error_read(jobq_slice bytes, jobq__arena *arena, jobq__job_error *out);
bool jobq__history_entry_read(jobq_slice bytes, jobq__arena *arena, jobq__history_entry *out);

#endif
