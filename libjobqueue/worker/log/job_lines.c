/* SPDX-License-Identifier: MIT
 *
 * Above 100 jobs a second (or always, with output=summary), jobs that end without a problem are
 * only counted, and a summary is logged for each window of one second.
 */
#include "util/str.h"
#include "worker/log/formatter.h"

enum { BUSY_LINES = 100 /* per second, before summarizing */, WINDOW_MS = 1000 };

typedef struct {
    const char *verb, *event; /* labels for text and JSON output */
    bool is_problem;          /* always gets its own line, and never goes into a summary */
} label;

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
    if (!jobq__logger_is_enabled(logger) || logger->mode == JOBQ__LOG_SUMMARY)
        return;
    logger->formatter->processing(logger, delivery);
    jobq__logger_write_line(logger, &logger->to.out);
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

    if (!jobq__logger_is_enabled(logger) || add_to_summary(logger, kind))
        return;
    /* In a burst of failures, stack traces must not crowd out the lines of later jobs. */
    attempt.with_trace = job_error && kind->is_problem && outcome != JOBQ_OUTCOME_STOPPED &&
                         !jobq__output_is_congested(&logger->to.out);
    logger->formatter->ended(logger, &attempt);
    jobq__logger_write_line(logger, &logger->to.out);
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
    jobq__logger_write_line(logger, &logger->to.out);
}

void jobq__logger_end_window(jobq__logger *logger, int64_t mono_ms)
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
        jobq__logger_end_window(logger, mono_ms);
    jobq__destinations_flush(&logger->to, mono_ms);
}
