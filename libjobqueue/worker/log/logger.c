/* SPDX-License-Identifier: MIT
 *
 * doc/operations/logging.md describes the messages.
 */
#include "worker/log/logger.h"

#include <jobqueue/sys/array.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include "api/inspect/queue_names.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"
#include "worker/log/formatter.h"
#include "worker/log/sink.h"

static const char *const modes[] = {
    [JOBQ__LOG_AUTO] = "auto", [JOBQ__LOG_JOBS] = "jobs",   [JOBQ__LOG_SUMMARY] = "summary",
    [JOBQ__LOG_JSON] = "json", [JOBQ__LOG_QUIET] = "quiet",
};

/* Returns the JOBQ__LOG_* mode with this name, or -1. */
static int find_mode(const char *output)
{
    for (int i = 0; output && i < (int)JOBQ_ARRAY_LENGTH(modes); i++)
        if (strcmp(output, modes[i]) == 0)
            return i;
    return -1;
}

static void use_sink(jobq__logger *logger, const jobq__sink *sink)
{
    logger->mode = JOBQ__LOG_JOBS;
    if (sink->kind == JOBQ__SINK_CALLBACK)
        jobq__output_init_callback(&logger->to.out, sink->line, sink->user_data);
    else
        jobq__output_init(&logger->to.out, sink->fd);
}

/* The option `output` is either the name of a mode, which logs to stdout, or the path of a log
 * file. */
static int open_destination(jobq__logger *logger)
{
    /* The supervisor of several pools has no worker, and writes only to stderr. */
    const char *output = logger->worker ? logger->worker->run_conf->s.output : "quiet";
    const int mode = output ? find_mode(output) : JOBQ__LOG_AUTO;
    const bool is_path = mode < 0;

    if (logger->worker && jobq__sink_is_active(logger->worker)) {
        use_sink(logger, &logger->worker->sink);
        return 0;
    }
    if (is_path) {
        logger->mode = JOBQ__LOG_JOBS;
        return jobq__output_open(&logger->to.out, output);
    }
    logger->mode = mode;
    jobq__output_init(&logger->to.out, STDOUT_FILENO);
    return 0;
}

int jobq__logger_new(const jobq_worker *worker, jobq__logger **out)
{
    jobq__logger *logger = jobq__zalloc(sizeof(*logger));
    int rc;

    if (!logger)
        return jobq__error_nomem();
    logger->worker = worker;
    jobq__output_init(&logger->to.err, STDERR_FILENO);
    jobq__output_init(&logger->to.children, STDOUT_FILENO);
    rc = open_destination(logger);
    if (rc < 0) {
        jobq__free(logger);
        return rc;
    }
    logger->formatter =
        logger->mode == JOBQ__LOG_JSON ? &jobq__log_formatter_json : &jobq__log_formatter_text;
    if (logger->mode == JOBQ__LOG_JSON) {
        logger->to.out.format_dropped = jobq__json_dropped;
        logger->to.out.format_user_data = logger;
    }
    jobq__destinations_assign_writers(&logger->to);
    *out = logger;
    return 0;
}

bool jobq__logger_is_json(const jobq__logger *logger)
{
    return logger->mode == JOBQ__LOG_JSON;
}

void jobq__logger_free(jobq__logger *logger)
{
    if (!logger)
        return;
    jobq__logger_end_window(logger, jobq__clock_mono_ms());
    jobq__output_close(&logger->to.out);
    jobq__output_close(&logger->to.err);
    jobq__output_close(&logger->to.children);
    jobq__buf_free(&logger->line);
    jobq__free(logger);
}

void jobq__logger_share(jobq__logger *logger)
{
    logger->to.out.shared = logger->to.err.shared = logger->to.children.shared = true;
}

void jobq__logger_relay(jobq__logger *logger, const int log_pipes[JOBQ__PIPE_ENDS])
{
    if (logger)
        jobq__destinations_relay(&logger->to, log_pipes);
}

void jobq__logger_unrelay(jobq__logger *logger, const int log_pipes[JOBQ__PIPE_ENDS])
{
    if (logger)
        jobq__destinations_unrelay(&logger->to, log_pipes);
}

static void write_line_now(jobq__logger *logger, jobq__output *out)
{
    jobq__logger_write_line(logger, out);
    jobq__output_flush(out, jobq__clock_mono_ms());
}

static void log_unknown_queue(void *user_data, const char *message)
{
    jobq__logger_note(user_data, "%s", message);
}

void jobq__logger_check_queues(jobq__logger *logger)
{
    if (!jobq__logger_is_enabled(logger) || !logger->worker->run_conf->check_queue_names)
        return;
    /* The restart mark is read from the store when the worker is created. If it is unknown, the
     * store was unreachable, so do not wait for it again. */
    if (logger->worker->restart_mark.generation == JOBQ__RESTART_MARK_UNKNOWN)
        return;
    jobq__queue_warn_unknown(logger->worker->queue, (const char *const *)logger->worker->queues,
                             logger->worker->queue_count, log_unknown_queue, logger);
}

/* If the worker serves the default queue because it was given none, points out the first handler
 * whose jobs go to another queue. */
static void note_unserved_queue(jobq__logger *logger)
{
    const jobq_worker *worker = logger->worker;

    for (size_t i = 0; i < worker->handler_count && !worker->queues_given; i++) {
        const jobq__handler *handler = &worker->handlers[i];

        if (handler->queue && strcmp(handler->queue, worker->queues[0]) != 0) {
            jobq__logger_note(
                logger,
                "the job \"%.*s\" goes to the queue \"%s\", which this worker does not "
                "serve; name the worker's queues, as in --queue=%s,%s",
                (int)handler->name_n, handler->name, handler->queue, handler->queue,
                worker->queues[0]);
            return;
        }
    }
}

void jobq__logger_starting(jobq__logger *logger)
{
    if (!jobq__logger_is_enabled(logger))
        return;
    logger->formatter->starting(logger);
    write_line_now(logger, &logger->to.out);
    note_unserved_queue(logger);
}

static void format_message(jobq__buf *b, const char *fmt, va_list ap)
{
    char text[2048];

    jobq__vformat(text, sizeof(text), fmt, ap);
    jobq__text_append_sanitized(b, text, strlen(text), JOBQ__LOG_MESSAGE_MAX);
}

static void log_to_stderr(jobq__logger *logger, const char *prefix,
                          const jobq__job_error *job_error, const char *fmt, va_list ap)
{
    if (!logger)
        return;
    jobq__buf_adds(&logger->line, prefix);
    format_message(&logger->line, fmt, ap);
    jobq__text_error(&logger->line, job_error);
    jobq__text_trace(&logger->line, job_error);
    write_line_now(logger, logger->to.err_writer);
}

void jobq__logger_error(jobq__logger *logger, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    log_to_stderr(logger, "error: ", NULL, fmt, ap);
    va_end(ap);
}

void jobq__logger_exception(jobq__logger *logger, const jobq__job_error *job_error, const char *fmt,
                            ...)
{
    va_list ap;

    va_start(ap, fmt);
    log_to_stderr(logger, "error: ", job_error, fmt, ap);
    va_end(ap);
}

void jobq__logger_warning(jobq__logger *logger, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    log_to_stderr(logger, "warning: ", NULL, fmt, ap);
    va_end(ap);
}

void jobq__logger_note(jobq__logger *logger, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    log_to_stderr(logger, "note: ", NULL, fmt, ap);
    va_end(ap);
}

void jobq__logger_info(jobq__logger *logger, const char *fmt, ...)
{
    jobq__buf text = {0};
    va_list ap;

    if (!jobq__logger_is_enabled(logger))
        return;
    va_start(ap, fmt);
    format_message(&text, fmt, ap);
    va_end(ap);
    logger->formatter->info(logger, jobq__buf_text(&text));
    write_line_now(logger, &logger->to.out);
    jobq__buf_free(&text);
}

void jobq__logger_draining(jobq__logger *logger, uint32_t running)
{
    const bool may_force = logger && jobq__worker_forces_stop(logger->worker);

    if (running > 0)
        jobq__logger_info(logger, "Waiting for %u running job%s%s", running, jobq__plural(running),
                          may_force ? "; a second Ctrl-C or SIGTERM stops immediately" : "");
}

void jobq__logger_paused(jobq__logger *logger, bool paused, jobq_slice queue)
{
    if (!jobq__logger_is_enabled(logger))
        return;
    logger->formatter->paused(logger, paused, queue);
    write_line_now(logger, &logger->to.out);
}

void jobq__logger_stopping(jobq__logger *logger, const char *reason, int64_t jobs_run, int code)
{
    if (!jobq__logger_is_enabled(logger))
        return;
    logger->formatter->stopping(logger, reason, jobs_run, code);
    write_line_now(logger, &logger->to.out);
}
