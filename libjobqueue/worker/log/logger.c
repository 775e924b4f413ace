/* SPDX-License-Identifier: MIT
 *
 * doc/operations/logging.md describes the messages.
 */
#include "worker/log/logger.h"

#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include <jobqueue/sys/array.h>

#include "api/inspect/queue_names.h"
#include "config/settings.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/shell.h"
#include "util/str.h"
#include "worker/application/options.h"
#include "worker/log/formatter.h"
#include "worker/log/sink.h"

enum { BUSY_LINES = 100 /* per second, before summarizing */, WINDOW_MS = 1000 };

typedef struct {
    const char *verb, *event; /* labels for text and JSON output */
    bool is_problem;          /* always gets its own line, and never goes into a summary */
} label;

static bool is_enabled(const jobq__logger *logger)
{
    return logger && logger->mode != JOBQ__LOG_QUIET;
}

static bool is_framework_log(const jobq__logger *logger)
{
    return logger && logger->mode == JOBQ__LOG_FRAMEWORK;
}

/* Begins a line that a framework must show at its default level. */
static void mark_important(jobq__logger *logger)
{
    if (is_framework_log(logger))
        jobq__buf_adds(&logger->line, "note: ");
}

/* A quiet worker writes to stderr what must not go unnoticed. A framework's adapter leaves the log
 * to the framework, which knows neither why a pool waits nor which jobs it has interrupted. */
static jobq__output *output_or_stderr(jobq__logger *logger)
{
    return is_enabled(logger) ? &logger->to.out : logger->to.err_writer;
}

/* Moves logger->line into the buffer of `out`. */
static void write_line(jobq__logger *logger, jobq__output *out)
{
    jobq__output_line(out, jobq__buf_text(&logger->line), logger->line.n);
    jobq__buf_reset(&logger->line);
}

/* ---- lines about jobs ------------------------------------------------------------------------ */

/* Above 100 jobs a second (or always, with output=summary), jobs that end without a problem are
 * only counted, and a summary is logged for each window of one second. */

static const label outcomes[JOBQ_OUTCOMES] = {
    [JOBQ_OUTCOME_DONE] = {"Processed", "processed", false},
    [JOBQ_OUTCOME_TIMED_OUT] = {"Timed out", "timed_out", true},
    [JOBQ_OUTCOME_CRASHED] = {"Crashed", "crashed", true},
    [JOBQ_OUTCOME_LEASE_LOST] = {"Lease lost", "lease_lost", true},
    [JOBQ_OUTCOME_RELEASED] = {"Released", "released", false},
    [JOBQ_OUTCOME_STOPPED] = {"Requeued", "requeued", true},
    [JOBQ_OUTCOME_SUSPENDED] = {"Suspended", "suspended", false},
};

static const label failed = {"Failed", "failed", true}; /* all other outcomes */
static const label cancelled = {"Cancelled", "cancelled", true};
/* The job's undos begin, or one of them has finished. */
static const label undoing = {"Undoing", "undoing", true};
static const label outcome_unknown = {"Outcome unknown", "outcome_unknown", true};
static const label result_lost = {"Result lost", "result_lost", true};

static const label *label_of(jobq_outcome outcome, const jobq__disposition *disposition,
                             uint8_t step_event, int status)
{
    if (status == JOBQ_ELEASE)
        return &outcomes[JOBQ_OUTCOME_LEASE_LOST];
    if (status == JOBQ_EUNKNOWN)
        return &outcome_unknown;
    if (status != 0)
        return &result_lost;

    if (disposition->begins_undos)
        return &undoing;
    if (disposition->reason == JOBQ__REASON_CANCELLED)
        return &cancelled;
    if (outcome == JOBQ_OUTCOME_STOPPED && disposition->op == JOBQ_OP_DEAD)
        return &failed;
    if (step_event == JOBQ__STEP_EVENT_RETRY || step_event == JOBQ__STEP_EVENT_FAILURE)
        return &failed;
    if (step_event == JOBQ__STEP_EVENT_UNDONE && outcome == JOBQ_OUTCOME_SUSPENDED)
        return &undoing;
    if (outcome == JOBQ_OUTCOME_THROTTLED)
        return &outcomes[JOBQ_OUTCOME_RELEASED];
    return outcomes[outcome].verb ? &outcomes[outcome] : &failed;
}

void jobq__logger_processing(jobq__logger *logger, const jobq__delivery *delivery)
{
    if (!is_enabled(logger) || logger->mode == JOBQ__LOG_SUMMARY)
        return;
    logger->formatter->processing(logger, delivery);
    write_line(logger, &logger->to.out);
}

/* Counts the job, and returns true if it goes into the summary instead of its own line. */
static bool add_to_summary(jobq__logger *logger, const label *kind)
{
    if (kind->is_problem)
        return false;
    logger->window_jobs++;
    if (logger->mode == JOBQ__LOG_SUMMARY ||
        (logger->mode == JOBQ__LOG_AUTO &&
         (logger->last_window_was_busy || logger->window_jobs > BUSY_LINES))) {
        if (kind == &outcomes[JOBQ_OUTCOME_RELEASED])
            logger->summarized_released++;
        else if (kind == &outcomes[JOBQ_OUTCOME_SUSPENDED])
            logger->summarized_suspended++;
        else
            logger->summarized_done++;
        return true;
    }
    return false;
}

/* A crash counts too, because an exiting pool may have no child left to emit job.crashed. */
static bool was_interrupted_during_exit(const jobq__logger *logger,
                                        const jobq__log_attempt *attempt)
{
    const bool was_stopped = attempt->outcome == JOBQ_OUTCOME_STOPPED && attempt->duration_ms >= 0;
    const jobq__control_block *control_block;

    if (!logger || (!was_stopped && attempt->outcome != JOBQ_OUTCOME_CRASHED))
        return false;
    control_block = logger->worker->shared.control_block;
    return atomic_load(&control_block->stop) != JOBQ__SHUTDOWN_NONE ||
           atomic_load(&control_block->should_recycle);
}

static bool should_log_attempt(const jobq__logger *logger, const jobq__log_attempt *attempt)
{
    const bool is_wanted = is_framework_log(logger) ? attempt->status != 0 : is_enabled(logger);

    return is_wanted || was_interrupted_during_exit(logger, attempt);
}

void jobq__logger_ended(jobq__logger *logger, const jobq__delivery *delivery, jobq_outcome outcome,
                        const jobq__disposition *disposition, int64_t duration_ms,
                        const jobq__job_error *job_error, jobq_slice step_detail, int status)
{
    const label *kind = label_of(outcome, disposition, delivery->cause.step_event, status);
    jobq__log_attempt attempt = {.verb = kind->verb,
                                 .event = kind->event,
                                 .delivery = delivery,
                                 .outcome = outcome,
                                 .disposition = disposition,
                                 .duration_ms = duration_ms,
                                 .job_error = job_error,
                                 .step_detail = step_detail,
                                 .status = status};

    if (!should_log_attempt(logger, &attempt))
        return;
    if (add_to_summary(logger, kind))
        return;
    /* In a burst of failures, stack traces must not crowd out the lines of later jobs. */
    attempt.with_trace = job_error && kind->is_problem && outcome != JOBQ_OUTCOME_STOPPED &&
                         !is_framework_log(logger) && !jobq__output_is_full(&logger->to.out);
    mark_important(logger);
    logger->formatter->ended(logger, &attempt);
    write_line(logger, output_or_stderr(logger));
}

/* Logs a line such as "Processed: 950 more jobs in 1.0 s". It says "more" if some jobs of that
 * second had their own lines. Each outcome has its own summary, so that a job that keeps releasing
 * itself does not look like progress. */
static void log_summary(jobq__logger *logger, const label *kind, int64_t n, int64_t span_ms)
{
    const int64_t total =
        logger->summarized_done + logger->summarized_released + logger->summarized_suspended;

    if (n == 0)
        return;
    jobq__text_timestamp(logger);
    jobq__buf_addf(&logger->line, "%s: %lld %sjob%s in %.1f s", kind->verb, (long long)n,
                   total < logger->window_jobs ? "more " : "", jobq__plural(n),
                   (double)(span_ms < 1 ? 1 : span_ms) / 1000);
    write_line(logger, &logger->to.out);
}

/* Logs the summaries of the current window, and starts the next one. */
static void end_window(jobq__logger *logger, int64_t mono_ms)
{
    const int64_t span_ms = mono_ms - logger->window_start_ms;

    log_summary(logger, &outcomes[JOBQ_OUTCOME_DONE], logger->summarized_done, span_ms);
    log_summary(logger, &outcomes[JOBQ_OUTCOME_RELEASED], logger->summarized_released, span_ms);
    log_summary(logger, &outcomes[JOBQ_OUTCOME_SUSPENDED], logger->summarized_suspended, span_ms);
    logger->last_window_was_busy = logger->window_jobs > BUSY_LINES;
    logger->summarized_done = logger->summarized_released = logger->summarized_suspended = 0;
    logger->window_jobs = 0;
    logger->window_start_ms = mono_ms;
}

void jobq__logger_tick(jobq__logger *logger, int64_t mono_ms)
{
    if (!logger)
        return;
    if (logger->window_start_ms == 0)
        logger->window_start_ms = mono_ms;
    if (mono_ms - logger->window_start_ms >= WINDOW_MS)
        end_window(logger, mono_ms);
    jobq__destinations_flush(&logger->to, mono_ms);
}

/* ---- a slow reader --------------------------------------------------------------------------- */

static bool is_any_output(const jobq__logger *logger,
                          bool (*test)(const jobq__output *out, int64_t mono_ms), int64_t mono_ms)
{
    return logger && (test(&logger->to.out, mono_ms) || test(&logger->to.err, mono_ms) ||
                      test(&logger->to.children, mono_ms));
}

bool jobq__logger_awaits_reader(const jobq__logger *logger, int64_t mono_ms)
{
    return is_any_output(logger, jobq__output_awaits_reader, mono_ms);
}

bool jobq__logger_is_backed_up(const jobq__logger *logger, int64_t mono_ms)
{
    return is_any_output(logger, jobq__output_is_backed_up, mono_ms);
}

bool jobq__logger_finish(jobq__logger *logger)
{
    const int64_t mono_ms = jobq__clock_mono_ms();

    if (!logger)
        return true;
    end_window(logger, mono_ms);
    jobq__destinations_flush(&logger->to, mono_ms);
    return !jobq__logger_awaits_reader(logger, mono_ms) ||
           atomic_load(&logger->worker->shared.control_block->stop) == JOBQ__SHUTDOWN_HARD;
}

/* ---- opening and closing --------------------------------------------------------------------- */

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
    logger->mode = logger->worker->uses_framework_log ? JOBQ__LOG_FRAMEWORK : JOBQ__LOG_JOBS;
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
    int64_t lost;

    if (!logger)
        return;
    end_window(logger, jobq__clock_mono_ms());
    lost = jobq__output_close(&logger->to.out) + jobq__output_close(&logger->to.children);
    if (logger->to.err_writer == &logger->to.err) { /* it may still have a reader */
        logger->to.err.dropped += lost;
        jobq__output_flush(&logger->to.err, jobq__clock_mono_ms());
    }
    jobq__output_close(&logger->to.err);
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

/* ---- lines about the worker ------------------------------------------------------------------ */

static void write_line_now(jobq__logger *logger, jobq__output *out)
{
    write_line(logger, out);
    /* A framework's log may open a connection or start a thread for its first line, which children
     * should not inherit. The master's loop therefore delivers it, after it has forked them. */
    if (is_framework_log(logger) && out->callback && logger->worker->run_conf->s.processes > 0)
        return;
    jobq__output_flush(out, jobq__clock_mono_ms());
}

static void log_unknown_queue(void *user_data, const char *message)
{
    jobq__logger_note(user_data, "%s", message);
}

void jobq__logger_check_queues(jobq__logger *logger)
{
    if (!is_enabled(logger) || !logger->worker->run_conf->check_queue_names)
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
            char word[JOBQ__SHELL_WORD_SIZE], served_word[JOBQ__SHELL_WORD_SIZE];

            jobq__logger_note(
                logger,
                "the job \"%.*s\" goes to the queue \"%s\", which this worker does not "
                "serve; name the worker's queues, as in --queue=%s,%s",
                (int)handler->name_n, handler->name, handler->queue,
                jobq__shell_quote(handler->queue, word),
                jobq__shell_quote(worker->queues[0], served_word));
            return;
        }
    }
}

/* Points out the first synchronous handler or failure hook that can hold up all async jobs. */
static void note_synchronous_handler(jobq__logger *logger)
{
    const jobq_worker *worker = logger->worker;
    const jobq__settings *settings = &worker->run_conf->s;

    if (worker->shared.concurrency <= 1 || settings->processes > 1 || settings->max_processes > 1)
        return;
    for (size_t i = 0; i < worker->handler_count; i++) {
        const jobq__handler *handler = &worker->handlers[i];
        const jobq__settings *options = &handler->conf->s;

        if (!options->async_handler || !options->async_hook) {
            jobq__logger_note(logger,
                              "the %s of \"%s\" is synchronous, so no async job starts while it "
                              "waits for this worker's only process or runs in it; make it async, "
                              "add processes, or give the job its own queue and worker",
                              options->async_handler ? "failure hook" : "handler", handler->name);
            return;
        }
    }
}

void jobq__logger_starting(jobq__logger *logger)
{
    if (!is_enabled(logger))
        return;
    mark_important(logger);
    logger->formatter->starting(logger);
    write_line_now(logger, &logger->to.out);
    note_unserved_queue(logger);
    note_synchronous_handler(logger);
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
    if (is_framework_log(logger)) {
        write_line_now(logger, &logger->to.out);
        return;
    }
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

static void log_info(jobq__logger *logger, const char *fmt, va_list ap)
{
    jobq__buf text = {0};

    format_message(&text, fmt, ap);
    logger->formatter->info(logger, jobq__buf_text(&text));
    write_line_now(logger, output_or_stderr(logger));
    jobq__buf_free(&text);
}

void jobq__logger_info(jobq__logger *logger, const char *fmt, ...)
{
    va_list ap;

    if (!is_enabled(logger))
        return;
    va_start(ap, fmt);
    log_info(logger, fmt, ap);
    va_end(ap);
}

void jobq__logger_important(jobq__logger *logger, const char *fmt, ...)
{
    va_list ap;

    if (!logger)
        return;
    mark_important(logger);
    va_start(ap, fmt);
    log_info(logger, fmt, ap);
    va_end(ap);
}

void jobq__logger_draining(jobq__logger *logger, uint32_t running)
{
    const bool may_force = logger && jobq__worker_forces_stop(logger->worker);

    if (running == 0)
        return;
    mark_important(logger);
    jobq__logger_info(logger, "Waiting for %u running job%s%s", running, jobq__plural(running),
                      may_force ? "; a second Ctrl-C or SIGTERM stops immediately" : "");
}

void jobq__logger_paused(jobq__logger *logger, bool paused, jobq_slice queue)
{
    if (!is_enabled(logger))
        return;
    logger->formatter->paused(logger, paused, queue);
    write_line_now(logger, &logger->to.out);
}

void jobq__logger_stopping(jobq__logger *logger, const char *reason, int64_t jobs_run, int code)
{
    if (!is_enabled(logger))
        return;
    logger->formatter->stopping(logger, reason, jobs_run, code);
    write_line_now(logger, &logger->to.out);
}
