/* SPDX-License-Identifier: MIT
 *
 * Writes the worker's log lines to a descriptor, a file or a callback without blocking, so that a
 * slow reader, a broken pipe or a full disk cannot stop the worker.
 *
 * Lines are appended to a buffer, which the caller flushes regularly. While it is full, the caller
 * must hold back whatever produces lines. Lines are dropped only if the reader is also gone or has
 * stalled, and a later line says how many. The descriptor's flags are left unchanged. `mono_ms` is
 * the current time on the monotonic clock.
 */
#ifndef JOBQ_WORKER_LOG_OUTPUT_H
#define JOBQ_WORKER_LOG_OUTPUT_H

#include <jobqueue/sys/worker.h>

#include "util/buf.h"
#include "util/os/fd.h"

typedef struct jobq__output {
    /* The buffer. */
    jobq__buf pending;        /* complete lines */
    size_t written;           /* bytes of `pending` already written */
    int64_t last_progress_ms; /* time of the last write, or when the buffer became non-empty */
    int64_t full_since_ms;    /* when it first was full after being empty, or 0 */

    /* The destination. `path` names a log file, which is reopened after rotation. It is NULL if the
     * caller has supplied the descriptor. */
    const char *path;
    jobq__fd_identity identity;
    int fd;
    bool is_file;  /* a regular file, so writes may exceed PIPE_BUF */
    bool shared;   /* other workers write to it too, so a pipe is locked during each line */
    bool is_relay; /* the reader is the master, which decides when to stop waiting */
    /* If set, this callback receives the lines instead of `fd`. */
    jobq_line_function callback;
    void *user_data;

    int64_t dropped;    /* dropped lines not yet reported */
    bool is_midline;    /* the last write did not end with a newline */
    bool is_broken;     /* the last write failed, for example on a broken pipe or a full disk */
    int64_t checked_ms; /* last check for log rotation */

    /* Formats the notice about dropped lines, with its newline. NULL selects "N lines dropped". */
    void (*format_dropped)(void *user_data, jobq__buf *line, int64_t dropped);
    void *format_user_data;
} jobq__output;

/* ---- opening and closing --------------------------------------------------------------------- */

/* Initialize a writer with one of these three. The caller keeps ownership of `fd` and `path`. */
void jobq__output_init(jobq__output *out, int fd);
void jobq__output_init_callback(jobq__output *out, jobq_line_function callback, void *user_data);
int jobq__output_open(jobq__output *out, const char *path); /* returns 0 or an error code */
/* Flushes, waiting only briefly for a slow reader, and frees the writer's resources. Returns the
 * number of lines that are lost without a notice. */
int64_t jobq__output_close(jobq__output *out);

/* ---- writing --------------------------------------------------------------------------------- */

/* Appends one line and adds the newline. */
void jobq__output_line(jobq__output *out, const char *text, size_t n);
/* Writes as much as possible without blocking. */
void jobq__output_flush(jobq__output *out, int64_t mono_ms);
/* Whether there are bytes to write and the last write did not fail, so that it is worth waiting for
 * the descriptor to become writable. */
bool jobq__output_is_pending(const jobq__output *out);

/* ---- forwarding and backpressure ------------------------------------------------------------- */

/* Appends complete lines that another process, such as a child, has printed. Check
 * jobq__output_wait_ms before reading them. */
void jobq__output_forward(jobq__output *out, const char *lines, size_t n);
/* Returns how long to hold back forwarded lines, so that the reader can catch up. Returns 0 if
 * there is space, and also if waiting is pointless because the reader is gone or has stalled. */
int64_t jobq__output_wait_ms(const jobq__output *out, int64_t mono_ms);
/* Returns whether the buffer is full, after trying to make room by writing without blocking. */
bool jobq__output_is_full(jobq__output *out);
/* Whether there are bytes to write, and the reader is neither gone nor has stalled. */
bool jobq__output_awaits_reader(const jobq__output *out, int64_t mono_ms);
/* Whether that is so, and the buffer has not emptied since it was full a moment ago. */
bool jobq__output_is_backed_up(const jobq__output *out, int64_t mono_ms);

/* ---- a worker's three outputs ---------------------------------------------------------------- */

typedef struct {
    /* The worker's log, stderr, and what the children print to stdout. */
    jobq__output out, err, children;
    /* Write through these pointers, which normally point to `err` and `children`. If two
     * destinations are the same file, they must share a buffer, or their lines would be mixed.
     * After 2>&1, for example, err_writer points to `out`. */
    jobq__output *err_writer, *children_writer;

    /* While the dispatcher relays its lines to the master, `out` and `err` are pipes. The original
     * outputs are saved here, and are used again if the master dies. */
    jobq__output direct_out, direct_err;
    bool relayed;
} jobq__destinations;

/* Sets err_writer and children_writer. Call this after opening `out`, `err` and `children`. */
void jobq__destinations_assign_writers(jobq__destinations *to);
/* Writes what can be written without blocking. */
static inline void jobq__destinations_flush(jobq__destinations *to, int64_t mono_ms)
{
    jobq__output_flush(&to->out, mono_ms);
    jobq__output_flush(&to->err, mono_ms);
    jobq__output_flush(&to->children, mono_ms);
}

/* Indexes into the descriptors of the two pipes that carry a process's output to the master. */
enum {
    JOBQ__STDOUT_READ,
    JOBQ__STDOUT_WRITE,
    JOBQ__STDERR_READ,
    JOBQ__STDERR_WRITE,
    JOBQ__PIPE_ENDS
};

/* Makes `out` and `err` write to the pipes, unless these could not be created. */
void jobq__destinations_relay(jobq__destinations *to, const int log_pipes[JOBQ__PIPE_ENDS]);
/* Makes them write directly again. */
void jobq__destinations_unrelay(jobq__destinations *to, const int log_pipes[JOBQ__PIPE_ENDS]);

#endif
