/* SPDX-License-Identifier: MIT
 *
 * Encodes a job's last error and its history entries, which drivers store as opaque bytes. Encoding
 * cannot fail: long strings are truncated, invalid UTF-8 is escaped, and a fixed message replaces
 * the error if memory runs out.
 *
 *     error    msgpack list [class, message, where, trace], at most 64 KiB
 *     entry    msgpack list [started_ms, ended_ms, worker, outcome, class, message]
 *
 * An entry's message is limited to 1 KiB. A seventh value, true, means that other jobs were running
 * in the process that crashed.
 */
#ifndef JOBQ_CORE_FAULT_H
#define JOBQ_CORE_FAULT_H

#include <jobqueue/sys/driver.h>

#include "util/buf.h"

enum {
    JOBQ__FAULT_MAX = 65536,
    JOBQ__FAULT_CLASS = 255,
    JOBQ__FAULT_MESSAGE = 32768,
    JOBQ__FAULT_WHERE = 1024,
    JOBQ__FAULT_TRACE = 30720,
    JOBQ__ENTRY_MESSAGE = 1024
};

typedef struct {
    jobq_slice class_name, message, where, trace; /* absent = unknown */
} jobq__fault;

typedef struct {
    int64_t started_at_ms, ended_at_ms;
    jobq_slice worker, outcome, class_name, message;
    bool shared;
} jobq__entry;

bool jobq__fault_is_empty(const jobq__fault *error);
/* Both functions overwrite the buffer. */
void jobq__fault_write(jobq__buf *out, const jobq__fault *error);
void jobq__entry_write(jobq__buf *out, const jobq__entry *entry);
/* A template for the history entry of an expired lease. The driver inserts the length of the worker
 * id (one byte) and the id between `head` and `tail`. */
typedef struct {
    char head[20], tail[96];
    size_t tail_n;
} jobq__lost_entry;
void jobq__lost_entry_make(jobq__lost_entry *out, int64_t found_at_ms);
/* Returns the output of jobq__fault_write, or a fixed error if it ran out of memory. */
jobq_slice jobq__fault_bytes(const jobq__buf *out);
/* Escapes unprintable bytes, truncates the string to `max` bytes and marks any truncation. `out`
 * must have max + 1 bytes. The function is idempotent. Returns the length. */
size_t jobq__fault_tidy(char *out, size_t max, jobq_slice text);
/* These functions decode into NUL-terminated strings in the arena. For malformed input they clear
 * *out and return false. */
bool jobq__fault_read(jobq_slice bytes, jobq__arena *arena, jobq__fault *out);
bool jobq__entry_read(jobq_slice bytes, jobq__arena *arena, jobq__entry *out);

#endif
