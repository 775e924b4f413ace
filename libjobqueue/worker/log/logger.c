/* SPDX-License-Identifier: MIT
 *
 * The worker's log: a line per job, a summary per second at high rates, or JSON (see
 * doc/operations/logging.md). output.c does the buffering and writing.
 */
#include "worker/log/logger.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

enum { BUSY_LINES = 100 /* per second, before summarizing */, WINDOW_MS = 1000 };

/* ---- destinations ---------------------------------------------------------------------------- */

static const char *const modes[] = {"auto", "jobs", "summary", "json", "quiet"};

static int find_mode(const char *output)
{
    for (int i = 0; output && i < (int)(sizeof(modes) / sizeof(modes[0])); i++)
        if (strcmp(output, modes[i]) == 0)
            return i;
    return -1;
}

static void use_sink(jobq__logger *o, const jobq__sink *sink)
{
    o->mode = JOBQ__LOG_JOBS;
    if (sink->kind == JOBQ__SINK_LINE)
        jobq__output_init_line(&o->out, sink->line, sink->payload);
    else
        jobq__output_init(&o->out, sink->fd);
}

static int open_out(jobq__logger *o)
{
    const char *output = o->worker->run_conf->s.output;

    if (jobq__sink_in_force(o->worker)) {
        use_sink(o, &o->worker->sink);
        return 0;
    }
    o->mode = output ? find_mode(output) : JOBQ__LOG_AUTO;
    jobq__output_init(&o->out, STDOUT_FILENO);
    if (o->mode >= 0)
        return 0;
    o->mode = JOBQ__LOG_JOBS;
    return jobq__output_open(&o->out, output);
}

static bool is_same(const jobq__output *a, const jobq__output *b)
{
    return a->identity.inode && a->identity.inode == b->identity.inode &&
           a->identity.device == b->identity.device && !a->path && !b->path && !a->line && !b->line;
}

/* Outputs to the same file share a writer, so that long lines are not interleaved. */
static void join_outputs(jobq__logger *o)
{
    o->pass_to = is_same(&o->pass, &o->out) ? &o->out : &o->pass;
    o->err_to = is_same(&o->err, &o->out)    ? &o->out
                : is_same(&o->err, &o->pass) ? o->pass_to
                                             : &o->err;
}

int jobq__logger_new(const jobq_worker *worker, jobq__logger **out)
{
    jobq__logger *o = jobq__zalloc(sizeof(*o));
    int rc;

    if (!o)
        return jobq__error_nomem();
    o->worker = worker;
    jobq__output_init(&o->err, STDERR_FILENO);
    jobq__output_init(&o->pass, STDOUT_FILENO);
    if ((rc = open_out(o)) < 0) {
        jobq__free(o);
        return rc;
    }
    o->formatter =
        o->mode == JOBQ__LOG_JSON ? &jobq__log_formatter_json : &jobq__log_formatter_text;
    if (o->mode == JOBQ__LOG_JSON) {
        o->out.format_dropped = jobq__json_dropped;
        o->out.format_payload = o;
    }
    join_outputs(o);
    *out = o;
    return 0;
}

jobq__output *jobq__logger_own(jobq__logger *o, bool err)
{
    return err ? o->err_to : &o->out;
}

jobq__output *jobq__logger_children(jobq__logger *o, bool err)
{
    return err ? o->err_to : o->pass_to;
}

bool jobq__logger_wraps(const jobq__logger *o)
{
    return o->mode == JOBQ__LOG_JSON;
}

void jobq__logger_flush(jobq__logger *o, int64_t mono_ms)
{
    jobq__output_flush(&o->out, mono_ms);
    jobq__output_flush(&o->err, mono_ms);
    jobq__output_flush(&o->pass, mono_ms);
}

/* ---- relaying through the master ------------------------------------------------------------- */

static void relay_one(jobq__output *out, jobq__output *direct, int fd)
{
    *direct = *out;
    jobq__output_init(out, fd);
    out->format_dropped = direct->format_dropped;
    out->format_payload = direct->format_payload;
}

void jobq__logger_relay(jobq__logger *o, const int relay[4])
{
    /* The dispatcher cannot run application code: only the master calls an output function. */
    if (o && o->out.line)
        jobq__output_init(&o->out, STDOUT_FILENO);
    if (!o || relay[1] < 0)
        return;
    relay_one(&o->out, &o->direct_out, relay[1]);
    relay_one(&o->err, &o->direct_err, relay[3]);
    o->err_to = &o->err;
    o->relayed = true;
}

/* Recovers the output that the master left unread in the pipe, ahead of the buffered output. */
static void unrelay_one(jobq__output *out, const jobq__output *direct, int fd)
{
    jobq__output relayed = *out;
    char bytes[4096];
    ssize_t n;

    *out = *direct;
    out->dropped = relayed.dropped;
    while ((n = read(fd, bytes, sizeof(bytes))) > 0)
        jobq__output_pass(out, bytes, (size_t)n);
    jobq__output_pass(out, relayed.pending.p + relayed.done, relayed.pending.n - relayed.done);
    jobq__buf_free(&relayed.pending);
}

void jobq__logger_unrelay(jobq__logger *o, const int relay[4])
{
    if (!o || !o->relayed)
        return;
    o->relayed = false;
    unrelay_one(&o->out, &o->direct_out, relay[0]);
    unrelay_one(&o->err, &o->direct_err, relay[2]);
    join_outputs(o);
}

/* ---- lines about jobs ------------------------------------------------------------------------ */

typedef struct {
    const char *verb, *event; /* labels for text and JSON output */
    bool failure;             /* never summarized */
} row;

static const row outcomes[JOBQ_OUTCOMES] = {
    [JOBQ_OUTCOME_DONE] = {"Processed", "processed", false},
    [JOBQ_OUTCOME_FAILED] = {"Failed", "failed", true},
    [JOBQ_OUTCOME_EXITED] = {"Failed", "failed", true},
    [JOBQ_OUTCOME_TIMED_OUT] = {"Timed out", "timed_out", true},
    [JOBQ_OUTCOME_CRASHED] = {"Crashed", "crashed", true},
    [JOBQ_OUTCOME_LEASE_LOST] = {"Lease lost", "lease_lost", true},
    [JOBQ_OUTCOME_RELEASED] = {"Released", "released", false},
    [JOBQ_OUTCOME_CLEANUP_FAILED] = {"Failed", "failed", true},
    [JOBQ_OUTCOME_STOPPED] = {"Given back", "given_back", true},
    [JOBQ_OUTCOME_FAILED_BY_HANDLER] = {"Failed", "failed", true},
    [JOBQ_OUTCOME_NOT_RETRYABLE] = {"Failed", "failed", true},
    [JOBQ_OUTCOME_UNDECODABLE] = {"Failed", "failed", true},
    [JOBQ_OUTCOME_UNKNOWN_NAME] = {"Failed", "failed", true},
    [JOBQ_OUTCOME_UNSUPPORTED_VERSION] = {"Failed", "failed", true},
    [JOBQ_OUTCOME_UNSTARTED] = {"Failed", "failed", true},
};

static const row cancelled = {"Cancelled", "cancelled", true};
static const row lease_lost = {"Lease lost", "lease_lost", true};
static const row unknown = {"Outcome unknown", "outcome_unknown", true};
static const row lost = {"Result lost", "result_lost", true};

static const row *row_of(jobq_outcome outcome, const jobq__disposition *disposition, int status)
{
    if (status == 0)
        return disposition->reason == JOBQ__REASON_CANCELLED ? &cancelled : &outcomes[outcome];
    return status == JOBQ_ELEASE ? &lease_lost : status == JOBQ_EUNKNOWN ? &unknown : &lost;
}

static void end_line(jobq__logger *o)
{
    jobq__output_line(&o->out, jobq__buf_text(&o->line), o->line.n);
}

void jobq__logger_processing(jobq__logger *o, const jobq__delivery *h)
{
    if (!o || o->mode == JOBQ__LOG_QUIET || o->mode == JOBQ__LOG_SUMMARY)
        return;
    jobq__buf_reset(&o->line);
    o->formatter->processing(o, h);
    end_line(o);
}

/* Counts the job, and returns true if it goes into the summary instead of its own line. */
static bool is_summed(jobq__logger *o, const row *as)
{
    if (as->failure)
        return false;
    o->window_jobs++;
    if (o->mode == JOBQ__LOG_SUMMARY ||
        (o->mode == JOBQ__LOG_AUTO && (o->busy || o->window_jobs > BUSY_LINES))) {
        *(as == &outcomes[JOBQ_OUTCOME_RELEASED] ? &o->summed_released : &o->summed) += 1;
        return true;
    }
    return false;
}

void jobq__logger_ended(jobq__logger *o, const jobq__delivery *h, jobq_outcome outcome,
                        const jobq__disposition *disposition, int64_t duration_ms,
                        const jobq__job_error *job_error, int status)
{
    const row *as = row_of(outcome, disposition, status);
    jobq__log_attempt end = {as->verb, as->event, h,      outcome, disposition,
                             duration_ms,  job_error, status, false};

    if (!o || o->mode == JOBQ__LOG_QUIET || is_summed(o, as))
        return;
    /* In a burst of failures, stack traces must not crowd out the lines of later jobs. */
    end.with_trace = job_error && as->failure && outcome != JOBQ_OUTCOME_STOPPED &&
                     !jobq__output_is_congested(&o->out);
    jobq__buf_reset(&o->line);
    o->formatter->ended(o, &end);
    end_line(o);
}

/* Released jobs get a separate summary, so that a release loop does not look like progress. */
static void sum_up(jobq__logger *o, const row *as, int64_t n, int64_t span_ms)
{
    if (n == 0)
        return;
    jobq__buf_reset(&o->line);
    jobq__text_stamp(o);
    jobq__buf_addf(&o->line, "%s: %lld %sjob%s in %.1f s", as->verb, (long long)n,
                   o->summed + o->summed_released < o->window_jobs ? "more " : "", jobq__plural(n),
                   (double)(span_ms < 1 ? 1 : span_ms) / 1000);
    end_line(o);
}

static void end_window(jobq__logger *o, int64_t mono_ms)
{
    const int64_t span_ms = mono_ms - o->window_ms;

    sum_up(o, &outcomes[JOBQ_OUTCOME_DONE], o->summed, span_ms);
    sum_up(o, &outcomes[JOBQ_OUTCOME_RELEASED], o->summed_released, span_ms);
    o->busy = o->window_jobs > BUSY_LINES;
    o->summed = o->summed_released = o->window_jobs = 0;
    o->window_ms = mono_ms;
}

void jobq__logger_tick(jobq__logger *o, int64_t mono_ms)
{
    if (!o)
        return;
    if (o->window_ms == 0)
        o->window_ms = mono_ms;
    if (mono_ms - o->window_ms >= WINDOW_MS)
        end_window(o, mono_ms);
    jobq__logger_flush(o, mono_ms);
}

void jobq__logger_free(jobq__logger *o)
{
    if (!o)
        return;
    end_window(o, jobq__clock_mono_ms());
    jobq__output_close(&o->out);
    jobq__output_close(&o->err);
    jobq__output_close(&o->pass);
    jobq__buf_free(&o->line);
    jobq__free(o);
}

/* ---- lines about the worker ------------------------------------------------------------------ */

static void print_queue_note(void *logger, const char *message)
{
    jobq__logger *o = logger;

    jobq__buf_reset(&o->line);
    jobq__buf_adds(&o->line, "note: ");
    jobq__text_append_sanitized(&o->line, message, strlen(message), JOBQ__MESSAGE_SHOWN);
    jobq__output_line(o->err_to, jobq__buf_text(&o->line), o->line.n);
}

void jobq__logger_check_queues(jobq__logger *o)
{
    if (!o || o->mode == JOBQ__LOG_QUIET || !o->worker->run_conf->check_queue_names)
        return;
    if (o->worker->generation < 0) /* the store was unreachable: do not wait for it again */
        return;
    jobq__queue_warn_unknown(o->worker->queue, (const char *const *)o->worker->queues,
                             o->worker->queue_count, print_queue_note, o);
}

void jobq__logger_starting(jobq__logger *o)
{
    if (!o || o->mode == JOBQ__LOG_QUIET)
        return;
    jobq__buf_reset(&o->line);
    o->formatter->starting(o);
    end_line(o);
    jobq__output_flush(&o->out, jobq__clock_mono_ms());
}

static void format(jobq__buf *b, const char *fmt, va_list ap)
{
    char text[2048];

    jobq__vformat(text, sizeof(text), fmt, ap);
    jobq__text_append_sanitized(b, text, strlen(text), JOBQ__MESSAGE_SHOWN);
}

static void log_to_stderr(jobq__logger *o, const char *prefix, const jobq__job_error *job_error,
                          const char *fmt, va_list ap)
{
    if (!o)
        return;
    jobq__buf_reset(&o->line);
    jobq__buf_adds(&o->line, prefix);
    format(&o->line, fmt, ap);
    jobq__text_error(&o->line, job_error);
    jobq__text_trace(&o->line, job_error);
    jobq__output_line(o->err_to, jobq__buf_text(&o->line), o->line.n);
    jobq__output_flush(o->err_to, jobq__clock_mono_ms());
}

void jobq__logger_error(jobq__logger *o, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    log_to_stderr(o, "error: ", NULL, fmt, ap);
    va_end(ap);
}

void jobq__logger_exception(jobq__logger *o, const jobq__job_error *job_error, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    log_to_stderr(o, "error: ", job_error, fmt, ap);
    va_end(ap);
}

void jobq__logger_warning(jobq__logger *o, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    log_to_stderr(o, "warning: ", NULL, fmt, ap);
    va_end(ap);
}

void jobq__logger_note(jobq__logger *o, const char *fmt, ...)
{
    jobq__buf text = {0};
    va_list ap;

    if (!o || o->mode == JOBQ__LOG_QUIET)
        return;
    va_start(ap, fmt);
    format(&text, fmt, ap);
    va_end(ap);
    jobq__buf_reset(&o->line);
    o->formatter->note(o, jobq__buf_text(&text));
    end_line(o);
    jobq__buf_free(&text);
    jobq__output_flush(&o->out, jobq__clock_mono_ms());
}

void jobq__logger_draining(jobq__logger *o, uint32_t running)
{
    if (running > 0)
        jobq__logger_note(o,
                          "Waiting for %u running job%s; a second Ctrl-C or SIGTERM stops at once",
                          running, running == 1 ? "" : "s");
}

void jobq__logger_paused(jobq__logger *o, bool paused, jobq_slice queue)
{
    if (!o || o->mode == JOBQ__LOG_QUIET)
        return;
    jobq__buf_reset(&o->line);
    o->formatter->paused(o, paused, queue);
    end_line(o);
    jobq__output_flush(&o->out, jobq__clock_mono_ms());
}

void jobq__logger_stopping(jobq__logger *o, const char *reason, int64_t jobs_run, int code)
{
    if (!o || o->mode == JOBQ__LOG_QUIET)
        return;
    jobq__buf_reset(&o->line);
    o->formatter->stopping(o, reason, jobs_run, code);
    end_line(o);
    jobq__output_flush(&o->out, jobq__clock_mono_ms());
}
