/* SPDX-License-Identifier: MIT
 *
 * The internals of the logger, which decides what to log. A formatter, text.c or json.c, builds
 * each message in logger->line.
 */
#ifndef JOBQ_WORKER_LOG_FORMATTER_H
#define JOBQ_WORKER_LOG_FORMATTER_H

#include "worker/log/logger.h"
#include "worker/log/output.h"

/* Values of the option `output`. JOBS logs a line per job, and SUMMARY counts per second. AUTO
 * switches from the first to the second at high rates. FRAMEWORK is not a value of the option, but
 * set by jobq_worker_use_framework_log. */
enum {
    JOBQ__LOG_AUTO,
    JOBQ__LOG_JOBS,
    JOBQ__LOG_SUMMARY,
    JOBQ__LOG_JSON,
    JOBQ__LOG_QUIET,
    JOBQ__LOG_FRAMEWORK
};

/* ---- formatters ------------------------------------------------------------------------------ */

/* What a formatter is told about a finished attempt of a job. */
typedef struct {
    const char *verb, *event; /* such as "Timed out" for text, "timed_out" for JSON */
    const jobq__delivery *delivery;
    jobq_outcome outcome;
    const jobq__disposition *disposition;
    int64_t duration_ms;              /* -1 = never ran */
    const jobq__job_error *job_error; /* may be NULL */
    jobq_slice step_detail;           /* describes delivery->cause.step_event; may be empty */
    int status;      /* 0 if the store has recorded the outcome, otherwise an error code */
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

/* ---- the logger's state ---------------------------------------------------------------------- */

struct jobq__logger {
    const jobq_worker *worker;
    int mode; /* JOBQ__LOG_* */
    const jobq__log_formatter *formatter;

    jobq__destinations to;

    jobq__buf line; /* the message being formatted; empty between messages */
    /* The local time as text, cached for the second in which it was formatted. */
    int64_t timestamp_second;
    char timestamp[32];

    /* A summary, such as "Processed: 950 jobs in 1.0 s", covers a window of one second. */
    int64_t window_start_ms;
    int64_t window_jobs; /* the jobs that have ended without a problem in this window */
    /* Those of them that got no line of their own, by outcome. */
    int64_t summarized_done, summarized_released, summarized_suspended;
    bool last_window_was_busy; /* it had too many jobs to log each one */
};

/* ---- text.c ---------------------------------------------------------------------------------- */

void jobq__text_timestamp(jobq__logger *logger); /* appends the time to logger->line */
/* Appends at most `max` bytes and replaces control characters with spaces. */
void jobq__text_append_sanitized(jobq__buf *line, const char *p, size_t n, size_t max);
/* Appends ": CLASS: MESSAGE". Missing parts are omitted, and `job_error` may be NULL. */
void jobq__text_error(jobq__buf *line, const jobq__job_error *job_error);
/* Appends the location and the stack trace, if any, as further lines. */
void jobq__text_trace(jobq__buf *line, const jobq__job_error *job_error);
/* The lengths in bytes at which names and messages are cut off. */
enum { JOBQ__LOG_NAME_MAX = 128, JOBQ__LOG_MESSAGE_MAX = 1000 };

/* ---- json.c ---------------------------------------------------------------------------------- */

/* Wraps a line that a child process has printed, the `n` bytes at `p`, in a JSON object. */
void jobq__json_output(jobq__logger *logger, pid_t child, const char *job_id, const char *p,
                       size_t n);
/* Appends the notice that `dropped` lines could not be written. This is a callback for output.c. */
void jobq__json_dropped(void *logger, jobq__buf *line, int64_t dropped);

#endif
