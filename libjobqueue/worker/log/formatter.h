/* SPDX-License-Identifier: MIT
 *
 * Logger internals. logger.c selects and routes messages; text.c and json.c format them. The
 * interface for other modules is in logger.h.
 */
#ifndef JOBQ_WORKER_LOG_FORMATTER_H
#define JOBQ_WORKER_LOG_FORMATTER_H

#include "worker/log/logger.h"
#include "worker/log/output.h"

/* Values of the option `output`. JOBS logs a line per job, and SUMMARY counts per second. AUTO
 * switches from the first to the second at high rates. */
enum { JOBQ__LOG_AUTO, JOBQ__LOG_JOBS, JOBQ__LOG_SUMMARY, JOBQ__LOG_JSON, JOBQ__LOG_QUIET };

/* A finished attempt. `disposition` is what the retry policy decided. `status` is 0 if the store
 * recorded that, and otherwise the error code. */
typedef struct {
    const char *verb, *event;       /* labels for text and JSON output */
    const jobq__delivery *delivery; /* the job */
    jobq_outcome outcome;
    const jobq__disposition *disposition;
    int64_t duration_ms; /* -1 = never ran */
    const jobq__job_error *job_error;
    int status;
    bool with_trace; /* include the location and stack trace of `job_error` */
} jobq__log_attempt;

/* Each function appends a message to logger->line, without a final newline. */
typedef struct {
    void (*starting)(jobq__logger *logger);
    void (*processing)(jobq__logger *logger, const jobq__delivery *delivery);
    void (*ended)(jobq__logger *logger, const jobq__log_attempt *end);
    void (*info)(jobq__logger *logger, const char *text);
    void (*paused)(jobq__logger *logger, bool paused, jobq_slice queue);
    void (*stopping)(jobq__logger *logger, const char *reason, int64_t jobs_run, int code);
} jobq__log_formatter;

extern const jobq__log_formatter jobq__log_formatter_text, jobq__log_formatter_json;

struct jobq__logger {
    const jobq_worker *worker;
    int mode; /* JOBQ__LOG_* */
    const jobq__log_formatter *formatter;
    /* The destinations of the worker's log, of stderr, and of the children's stdout. */
    jobq__output out, err, children;
    /* Write through these instead of `err` and `children`. If two destinations are the same file,
     * as after 2>&1, they share one of the buffers above, so that their lines are not mixed. */
    jobq__output *err_writer, *children_writer;
    /* The process that logs the jobs (the dispatcher) sends its lines to its parent (the master).
     * While it does, `relayed` is set and `out` and `err` are pipes. The original outputs are saved
     * here, and are used again if the master dies. */
    jobq__output direct_out, direct_err;
    bool relayed;
    jobq__buf line; /* the message being formatted; empty between messages */
    /* local time, formatted once a second */
    int64_t timestamp_second;
    char timestamp[32];
    /* The current one-second window: its start, the jobs that did not fail, and how many of those
     * were summarized instead of logged. */
    int64_t window_start_ms, window_jobs, summarized_done, summarized_released,
        summarized_suspended;
    bool busy; /* the previous window had too many jobs to log each one */
};

/* text.c */
void jobq__text_timestamp(jobq__logger *logger); /* appends a timestamp */
/* Appends at most `max` bytes and replaces control characters with spaces. */
void jobq__text_append_sanitized(jobq__buf *line, const char *p, size_t n, size_t max);
/* Appends ": CLASS: MESSAGE". Missing parts are omitted, and `job_error` may be NULL. */
void jobq__text_error(jobq__buf *line, const jobq__job_error *job_error);
/* Appends the location and the stack trace, if any, as further lines. */
void jobq__text_trace(jobq__buf *line, const jobq__job_error *job_error);
enum { JOBQ__LOG_NAME_MAX = 128, JOBQ__LOG_MESSAGE_MAX = 1000 };

/* json.c: wraps a line of a child's output, and formats the report of dropped lines. */
void jobq__json_output(jobq__logger *logger, pid_t child, const char *job_id, const char *p,
                       size_t n);
void jobq__json_dropped(void *logger, jobq__buf *line, int64_t dropped);

/* logger.c, for output capture */
void jobq__logger_flush(jobq__logger *logger, int64_t mono_ms);

#endif
