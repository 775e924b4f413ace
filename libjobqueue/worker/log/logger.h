/* SPDX-License-Identifier: MIT
 *
 * Logger internals. logger.c selects and routes messages; text.c and json.c format them. The
 * interface for other modules is in worker/worker.h.
 */
#ifndef JOBQ_WORKER_LOG_LOGGER_H
#define JOBQ_WORKER_LOG_LOGGER_H

#include "worker/log/output.h"
#include "worker/worker.h"

enum { JOBQ__LOG_AUTO, JOBQ__LOG_JOBS, JOBQ__LOG_SUMMARY, JOBQ__LOG_JSON, JOBQ__LOG_QUIET };

/* A finished attempt and the status of its settlement. */
typedef struct {
    const char *verb, *event; /* labels for text and JSON output */
    const jobq__delivery *delivery;
    jobq_outcome outcome;
    const jobq__disposition *disposition;
    int64_t duration_ms; /* -1 = never ran */
    const jobq__job_error *job_error;
    int status;
    bool with_trace; /* include the location and stack trace of `job_error` */
} jobq__log_attempt;

/* Each function appends a message to o->line, without a final newline. */
typedef struct {
    void (*starting)(jobq__logger *o);
    void (*processing)(jobq__logger *o, const jobq__delivery *h);
    void (*ended)(jobq__logger *o, const jobq__log_attempt *end);
    void (*note)(jobq__logger *o, const char *text);
    void (*paused)(jobq__logger *o, bool paused, jobq_slice queue);
    void (*stopping)(jobq__logger *o, const char *reason, int64_t jobs_run, int code);
} jobq__log_formatter;

extern const jobq__log_formatter jobq__log_formatter_text, jobq__log_formatter_json;

struct jobq__logger {
    const jobq_worker *worker;
    int mode;
    const jobq__log_formatter *formatter;
    /* The worker's log, stderr, and the children's stdout. If two are the same file, err_to and
     * pass_to point to a single writer. */
    jobq__output out, err, pass;
    jobq__output *err_to, *pass_to;
    /* In the dispatcher, `out` and `err` are pipes to the master. These are used if it dies. */
    jobq__output direct_out, direct_err;
    bool relayed;
    jobq__buf line;
    /* local time, formatted once a second */
    int64_t stamp_second;
    char stamp[32];
    /* The current one-second window: its start, the jobs that did not fail, and how many of those
     * were summarized instead of logged. */
    int64_t window_ms, window_jobs, summed, summed_released;
    bool busy;
};

/* text.c */
void jobq__text_stamp(jobq__logger *o); /* appends a timestamp */
/* Appends at most `max` bytes and replaces control characters with spaces. */
void jobq__text_append_sanitized(jobq__buf *line, const char *p, size_t n, size_t max);
/* Append ": CLASS: MESSAGE", and the location and stack trace as further lines. Missing parts are
 * omitted; `job_error` may be NULL. */
void jobq__text_error(jobq__buf *line, const jobq__job_error *job_error);
void jobq__text_trace(jobq__buf *line, const jobq__job_error *job_error);
enum { JOBQ__NAME_SHOWN = 128, JOBQ__MESSAGE_SHOWN = 1000 };

/* json.c: wraps a line of a child's output, and formats the report of dropped lines. */
void jobq__json_output(jobq__logger *o, pid_t child, const char *p, size_t n);
void jobq__json_dropped(void *logger, jobq__buf *line, int64_t dropped);

/* logger.c, for output capture */
jobq__output *jobq__logger_own(jobq__logger *o, bool err);
jobq__output *jobq__logger_children(jobq__logger *o, bool err);
/* Whether the children's stdout is wrapped in JSON objects. */
bool jobq__logger_wraps(const jobq__logger *o);
void jobq__logger_flush(jobq__logger *o, int64_t mono_ms);

#endif
