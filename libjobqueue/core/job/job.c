/* SPDX-License-Identifier: MIT
 *
 * Implements jobq_job, the reserved job that a handler receives: its fields, its error, and its
 * settlement, which ends the attempt with an outcome such as done or failed.
 *
 * Operations that involve the store are delegated through job->ops to the job's owner, a worker or
 * a caller of jobq_queue_reserve. The copy of a job that an event listener receives has no `ops`,
 * and is read-only.
 */
#include "core/job/job.h"

#include <jobqueue/steps.h>
#include <jobqueue/sys/binding.h>
#include <jobqueue/sys/worker.h>
#include <string.h>

#include "core/job/failure_hook.h"
#include "core/job/secrets.h"
#include "payload/arguments.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

enum { DEFAULT_DELAY = -1 }; /* as delay_ms: the retry policy chooses the delay */

/* ---- initialisation -------------------------------------------------------------------------- */

/* Clears the struct for the next job, but keeps its buffers and its owner. `secrets_epoch` marks
 * the present moment: the secrets that this process decrypts from now on are masked in the errors
 * and log of the next job. */
void jobq__job_reset(jobq_job *job)
{
    jobq__free(job->own_log);
    *job = (jobq_job){.arena = job->arena,
                      .job_error_arena = job->job_error_arena,
                      .note = job->note,
                      .result = job->result,
                      .scratch = job->scratch,
                      .ops = job->ops,
                      .owner = job->owner,
                      .secrets_epoch = jobq__secrets_begin_epoch(),
                      .max_result = job->max_result};
    jobq__arena_reset(&job->arena);
    jobq__arena_reset(&job->job_error_arena);
    jobq__buf_reset(&job->note);
    jobq__buf_reset(&job->result);
    jobq__batch_reset(&job->scratch);
}

void jobq__job_release_memory(jobq_job *job)
{
    jobq__arena_free(&job->arena);
    jobq__arena_free(&job->job_error_arena);
    jobq__free(job->own_log);
    job->own_log = NULL;
    jobq__buf_free(&job->note);
    jobq__buf_free(&job->result);
    jobq__batch_free(&job->scratch);
}

/* Decodes the header (the options given at push), and computes the job's effective options. */
static void init_header_and_policy(jobq_job *job, const jobq_conf *worker, const jobq_conf *handler)
{
    int rc = jobq__header_read(job->header_bytes, &job->arena, &job->header);

    job->header_error = rc;
    jobq__policy_init(&job->policy, worker, handler, rc ? NULL : &job->header,
                      job->deadline_base_ms);
    /* A job with a newer header format waits indefinitely for a worker that can read it. */
    if (rc == JOBQ_EUNSUPPORTED)
        job->policy.unknown_handler_timeout_ms = -1;
}

/* Initialises the job from its stored record. An unreadable header only sets job->header_error,
 * because such a job must still be settled. */
int jobq__job_fill(jobq_job *job, const jobq_record *record, const jobq_conf *worker,
                   const jobq_conf *handler, int64_t now_ms)
{
    size_t n = record->id.n < JOBQ_ID_SIZE ? record->id.n : JOBQ_ID_SIZE - 1;

    jobq__job_reset(job);
    if (n)
        memcpy(job->id, record->id.p, n);
    job->queue = jobq__arena_slice(&job->arena, record->queue.p, record->queue.n);
    job->name = jobq__arena_slice(&job->arena, record->name.p, record->name.n);
    job->body = jobq__arena_slice(&job->arena, record->body.p, record->body.n);
    job->header_bytes = jobq__arena_slice(&job->arena, record->header.p, record->header.n);
    if (!job->queue.p || !job->name.p || !job->body.p || !job->header_bytes.p)
        return jobq__error_nomem();
    job->counters = record->counters;
    job->token = record->token;
    job->fence = record->fence;
    job->enqueued_at_ms = record->enqueued_at_ms;
    job->deadline_base_ms = record->deadline_base_ms;
    job->version = record->version;
    job->priority = record->priority;
    job->delivered_at_ms = now_ms;
    job->delivered_mono_ms = jobq__clock_mono_ms();
    init_header_and_policy(job, worker, handler);
    if (job->header.sensitive.p)
        jobq__job_add_sensitive_values(job);
    jobq__policy_apply_retention(&job->policy, record);
    return job->header_error == JOBQ_ENOMEM ? JOBQ_ENOMEM : 0;
}

/* ---- fields ---------------------------------------------------------------------------------- */

static const char *to_string(jobq_slice s, size_t *n_out)
{
    if (n_out)
        *n_out = s.p ? s.n : 0;
    return s.p ? s.p : "";
}

const char *jobq_job_id(const jobq_job *job)
{
    return job->id;
}

const char *jobq_job_name(const jobq_job *job, size_t *n_out)
{
    return to_string(job->name, n_out);
}

const char *jobq_job_queue(const jobq_job *job, size_t *n_out)
{
    /* A job that runs a `failed` callback is in an internal queue, whose name stays hidden. */
    return to_string(jobq__failure_hook_source_queue(job->queue), n_out);
}

/* Estimates the current time on the store's clock. */
int64_t jobq__job_store_now(const jobq_job *job)
{
    return job->delivered_at_ms + jobq__clock_mono_ms() - job->delivered_mono_ms;
}

/* Returns the time until the job times out, or -1 if it has no timeout. The timeout counts from the
 * start of the handler, or from the last call of jobq_job_reset_timeout. */
static int64_t remaining_ms(const jobq_job *job)
{
    const int64_t since_ms =
        job->timeout_reset_mono_ms ? job->timeout_reset_mono_ms : job->started_mono_ms;
    int64_t elapsed_ms = job->started_mono_ms ? jobq__clock_mono_ms() - since_ms : 0;

    if (job->policy.timeout_ms == 0)
        return -1;
    return elapsed_ms < job->policy.timeout_ms ? job->policy.timeout_ms - elapsed_ms : 0;
}

int64_t jobq_job_get(const jobq_job *job, jobq_job_number which)
{
    switch (which) {
    case JOBQ_JOB_DELIVERIES:
        return job->counters.deliveries;
    case JOBQ_JOB_FAILURES:
        return job->counters.failures;
    case JOBQ_JOB_CRASHES:
        return job->counters.crashes;
    case JOBQ_JOB_RELEASES:
        return job->counters.releases;
    case JOBQ_JOB_STALLS:
        return job->counters.stalls; /* deliveries lost to an expired lease */
    case JOBQ_JOB_ATTEMPT:
        return job->counters.failures + job->counters.crashes + 1;
    case JOBQ_JOB_FENCE:
        return job->fence; /* increases with every delivery */
    case JOBQ_JOB_VERSION:
        return job->version;
    case JOBQ_JOB_PRIORITY:
        return job->priority;
    case JOBQ_JOB_RENEWED:
        /* Whether the job was retried manually or replaced by a later push. Both move the time from
         * which its deadlines count, which is at first the time of the push. */
        return job->deadline_base_ms > job->enqueued_at_ms;
    case JOBQ_JOB_ENQUEUED_AT_MS:
        return job->enqueued_at_ms;
    case JOBQ_JOB_TRIES:
        return job->policy.tries;
    case JOBQ_JOB_TIMEOUT_MS:
        return job->policy.timeout_ms;
    case JOBQ_JOB_AGE_MS:
        return jobq__job_store_now(job) - job->enqueued_at_ms;
    case JOBQ_JOB_REMAINING_MS:
        return remaining_ms(job);
    }
    return 0;
}

const void *jobq_job_body(const jobq_job *job, size_t *n_out, int *format_out)
{
    if (n_out)
        *n_out = job->body.n;
    if (format_out)
        *format_out = job->header.format;
    return job->body.p;
}

const char *jobq_job_tags(const jobq_job *job)
{
    return !job->header_error && job->header.tags.n ? job->header.tags.p : NULL;
}

bool jobq_job_context(const jobq_job *job, size_t i, const char **key, size_t *key_n,
                      const char **value, size_t *value_n)
{
    return jobq__header_context(&job->header, i, key, key_n, value, value_n);
}

/* ---- the error, and masking secrets in it ---------------------------------------------------- */

/* Returns a copy with unprintable bytes escaped, truncated to `max` bytes. */
static jobq_slice copy_sanitized(jobq__arena *arena, jobq_slice raw, size_t max)
{
    static const char fallback[] = "the error could not be stored.";
    size_t size = raw.n < max / 4 ? raw.n * 4 : max; /* an escaped byte, \xNN, takes four */
    char *out;

    if (!raw.p)
        return (jobq_slice){0};
    out = jobq__arena_alloc(arena, size + 1);
    if (!out)
        return jobq__slice(fallback, sizeof(fallback) - 1);
    return jobq__slice(out, jobq__job_error_sanitize(out, size, raw));
}

/* Returns the text with "***" in place of decrypted secrets and sensitive payload values. */
jobq_slice jobq_job_mask(jobq_job *job, jobq_slice text)
{
    return job ? jobq__secrets_mask(job->secrets_epoch, text, &job->arena) : text;
}

/* Registers a sensitive value of the payload, so that errors and logs show "***" instead. Returns
 * whether the caller may add further values. */
bool jobq_job_add_hidden_value(jobq_job *job, jobq_slice value)
{
    /* Masking a short value such as "en" would make every stack trace unreadable. The upper bounds
     * exist because the process remembers only the most recent values to mask (secrets.h). A large
     * payload must not make it forget a password that was decrypted earlier. */
    enum { MIN_BYTES = 4, MAX_BYTES = 8192, MAX_VALUES = 256 };

    if (!job || job->hidden_value_count == MAX_VALUES)
        return false;
    if (value.n < MIN_BYTES || value.n > MAX_BYTES)
        return true;
    job->hidden_value_count++;
    return jobq_secret_register(value.p, value.n) == 0;
}

static bool add_hidden_value(void *job, jobq_slice value)
{
    return jobq_job_add_hidden_value(job, value);
}

/* Registers the values of all payload entries that the push has marked as sensitive. */
void jobq__job_add_sensitive_values(jobq_job *job)
{
    jobq__payload_visit_sensitive(&job->header, job->body, add_hidden_value, job);
}

/* Makes jobq_job_mask_message hide whole exception messages, and not just known secrets. */
void jobq_job_hide_messages(jobq_job *job)
{
    if (job)
        job->hides_messages = true;
}

jobq_slice jobq_job_mask_message(jobq_job *job, jobq_slice message)
{
    return job && job->hides_messages ? jobq__slice_text("(hidden)") : jobq_job_mask(job, message);
}

jobq__job_error jobq__job_error_copy(const jobq_job *job, jobq__arena *arena, jobq__job_error error)
{
    /* Masking comes first, because a truncated or escaped secret would not be recognized. */
    error.message = jobq__secrets_mask(job->secrets_epoch, error.message, arena);
    error.trace = jobq__secrets_mask(job->secrets_epoch, error.trace, arena);
    return (jobq__job_error){copy_sanitized(arena, error.class_name, JOBQ__JOB_ERROR_CLASS_MAX),
                             copy_sanitized(arena, error.message, JOBQ__JOB_ERROR_MESSAGE_MAX),
                             copy_sanitized(arena, error.where, JOBQ__JOB_ERROR_WHERE_MAX),
                             copy_sanitized(arena, error.trace, JOBQ__JOB_ERROR_TRACE_MAX)};
}

void jobq_job_set_error(jobq_job *job, const char *class_name, size_t class_n, const char *message,
                        size_t message_n, const char *where, size_t where_n, const char *trace,
                        size_t trace_n)
{
    const jobq__job_error error = {
        {class_name, class_n}, {message, message_n}, {where, where_n}, {trace, trace_n}};

    jobq__arena_reset(&job->job_error_arena);
    job->job_error = jobq__job_error_copy(job, &job->job_error_arena, error);
}

/* ---- settlement ------------------------------------------------------------------------------ */

/* When a handler returns or throws, the worker or language binding makes two calls:
 *
 * 1. jobq_job_resolve_outcome (in the next section) corrects the outcome if the handler has caught
 *    the exception that was meant to end it, such as a timeout.
 * 2. jobq_job_settle applies what the library has noted during the run (override_outcome), and
 *    passes the outcome to the job's owner.
 *
 * Most of those notes come from steps, the parts of a handler whose results are stored
 * (jobqueue/steps.h). A step that must wait, for example to sleep for a day, suspends the job: this
 * run of the handler ends, and a later one continues. */

/* Returns 0 if the job can still be settled. `code` is the error for a job that is settled
 * already. */
int jobq__job_check_open(const jobq_job *job, int code)
{
    if (job->lease_lost)
        return jobq__error_set_subject(
            JOBQ_ELEASE, job->id, strlen(job->id),
            "the lease of job \"%s\" is lost; it could not be settled (%s)", job->id,
            jobq_outcome_name(job->outcome));
    if (job->settled)
        return jobq__error_set(code, "job \"%s\" is already settled (%s)", job->id,
                               jobq_outcome_name(job->outcome));
    return 0;
}

int jobq__job_lease_lost_error(const jobq_job *job)
{
    return jobq__error_set_subject(JOBQ_ELEASE, job->id, strlen(job->id),
                                   "the lease of job %s was lost", job->id);
}

static int check_settle_args(const jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    int rc;

    if (!job || !job->ops)
        return jobq__error_set(JOBQ_EINVAL, "cannot settle a job that is attached to an event");
    rc = jobq__job_check_open(job, JOBQ_EINVAL);
    if (rc < 0)
        return rc;
    if ((unsigned)outcome >= JOBQ_OUTCOMES)
        return jobq__error_set(JOBQ_EINVAL, "outcome must be one of JOBQ_OUTCOME_*, got %d",
                               (int)outcome);
    if (delay_ms < -1 || delay_ms > JOBQ__TEN_YEARS_MS)
        return jobq__error_set(JOBQ_EINVAL, "delay must be 0 to 315619200 seconds, got %lld ms",
                               (long long)delay_ms);
    return 0;
}

/* Adds the running step to the job's error, after a timeout, crash or shutdown inside that step. */
static void describe_interrupted_step(jobq_job *job, jobq_outcome outcome)
{
    const char *message = outcome == JOBQ_OUTCOME_TIMED_OUT ? "the step exceeded its timeout"
                                                            : "the step was interrupted";

    job->job_error.where = jobq__slice_text(job->running_step);
    if (!job->job_error.message.p)
        job->job_error.message = jobq__slice_text(message);
}

static int64_t remaining_suspension_ms(const jobq_job *job)
{
    const int64_t elapsed_ms = (jobq__clock_mono_us() - job->suspended_mono_us) / 1000;

    return job->suspended_for_ms > elapsed_ms ? job->suspended_for_ms - elapsed_ms : 0;
}

/* Corrects the outcome, delay and error that the handler reports, according to what happened during
 * the run. In particular, a job that a step has suspended stays suspended, even if the handler then
 * returns or throws. */
static void override_outcome(jobq_job *job, jobq_outcome *outcome, int64_t *delay_ms)
{
    static const char misuse[] = "the handler reported a suspension, but no step suspended the job";

    /* This applies the outcome given to jobq__job_force_failure, or a cause that a framework has
     * reported, for example that the handler's exception was really a timeout. */
    jobq__job_apply_cause(job, outcome);
    if (job->must_fail)
        return;

    if (job->suspended) {
        *outcome = JOBQ_OUTCOME_SUSPENDED;
        *delay_ms = remaining_suspension_ms(job);
        job->job_error = job->suspension_error; /* set if a failed step waits for its retry */
    } else if (*outcome == JOBQ_OUTCOME_RELEASED && job->is_throttled) {
        /* A release after jobq_job_throttle, as for an HTTP 429, does not count in max_releases. */
        *outcome = JOBQ_OUTCOME_THROTTLED;
    } else if (*outcome == JOBQ_OUTCOME_SUSPENDED) {
        *outcome = JOBQ_OUTCOME_FAILED;
        jobq_job_set_error(job, NULL, 0, misuse, sizeof(misuse) - 1, NULL, 0, NULL, 0);
    } else if (job->running_step && jobq__outcome_interrupts_step(*outcome)) {
        *delay_ms = job->step_backoff_ms;
        describe_interrupted_step(job, *outcome);
    }
}

/* Notes that this run is over, and that the job continues after `delay_ms`. */
void jobq__job_suspend(jobq_job *job, int64_t delay_ms)
{
    if (job->suspended)
        return;
    job->suspended = true;
    job->suspended_mono_us = jobq__clock_mono_us();
    job->suspended_for_ms = delay_ms;
    /* If this process dies before it settles the job, that must not count as a crash. */
    jobq_job_record_outcome(job, JOBQ_OUTCOME_SUSPENDED, DEFAULT_DELAY);
}

/* Makes the job fail with this outcome and error, whatever the handler does or reports
 * afterwards. */
void jobq__job_force_failure(jobq_job *job, jobq_outcome outcome, uint8_t reason,
                             jobq__job_error error)
{
    /* The language bindings stop a handler whose job is suspended, so that flag is set too. When
     * the job is settled, `must_fail` takes precedence (see override_outcome). */
    job->suspended = job->must_fail = true;
    job->forced_outcome = (uint8_t)outcome;
    job->forced_reason = reason;
    /* jobq__job_apply_cause later replaces the handler's error with this one. */
    job->suspension_error = jobq__job_error_copy(job, &job->arena, error);
    jobq_job_record_outcome(job, outcome, DEFAULT_DELAY);
}

void jobq_job_reset_timeout(jobq_job *job)
{
    if (!job || !job->ops)
        return;
    job->timeout_reset_mono_ms = jobq__clock_mono_ms();
    if (job->ops->reset_timeout)
        job->ops->reset_timeout(job);
}

/* Called when a step was stored. The job has made progress, so its counts of failures, crashes and
 * releases start again, and so does its timeout. */
void jobq__job_reset_tries_and_timeout(jobq_job *job)
{
    jobq__retry_reset_counters(&job->counters);
    job->has_reset_counters = true;
    jobq_job_reset_timeout(job);
}

bool jobq_job_is_suspended(const jobq_job *job)
{
    return job && job->suspended;
}

/* Tells the worker which outcome to use if this process dies before jobq_job_settle. For example, a
 * handler that releases its job and then crashes in its cleanup code has still released it. Nothing
 * is written to the store. */
int jobq_job_record_outcome(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    int rc;

    jobq__error_clear();
    rc = check_settle_args(job, outcome, delay_ms);
    if (rc < 0 || !job->ops->record_outcome)
        return rc;
    override_outcome(job, &outcome, &delay_ms);
    /* A framework may have given the retry a new payload (a revision), which exists only in this
     * process. No outcome is recorded then, because the worker would apply it with the old
     * payload. */
    if (!jobq__job_revision(job, outcome).p)
        job->ops->record_outcome(job, outcome, delay_ms);
    return 0;
}

int jobq_job_settle(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    int rc;

    jobq__error_clear();
    rc = check_settle_args(job, outcome, delay_ms);
    if (rc < 0)
        return rc;
    job->handler_outcome = outcome;
    override_outcome(job, &outcome, &delay_ms);
    rc = job->ops->settle(job, outcome, delay_ms);
    if (rc == 0 || rc == JOBQ_ELEASE) { /* after other errors the caller may try again */
        job->settled = true;
        job->lease_lost = rc == JOBQ_ELEASE;
        job->outcome = outcome;
    }
    return rc;
}

int jobq_job_done(jobq_job *job)
{
    return jobq_job_settle(job, JOBQ_OUTCOME_DONE, DEFAULT_DELAY);
}

int jobq_job_retry(jobq_job *job, int64_t delay_ms)
{
    return jobq_job_settle(job, JOBQ_OUTCOME_FAILED, delay_ms);
}

int jobq_job_release(jobq_job *job, int64_t delay_ms)
{
    return jobq_job_settle(job, JOBQ_OUTCOME_RELEASED, delay_ms);
}

int jobq_job_fail(jobq_job *job)
{
    return jobq_job_settle(job, JOBQ_OUTCOME_FAILED_BY_HANDLER, DEFAULT_DELAY);
}

/* ---- the lease and interruptions ------------------------------------------------------------- */

static int check_renewable(jobq_job *job)
{
    jobq__error_clear();
    if (!job || !job->ops)
        return jobq__error_set(JOBQ_EINVAL,
                               "cannot extend the lease of a job that is attached to an event");
    return jobq__job_check_open(job, JOBQ_ELEASE);
}

/* Renews the lease, the job's time-limited reservation. */
int jobq_job_extend(jobq_job *job)
{
    const int rc = check_renewable(job);

    return rc < 0 ? rc : job->ops->extend(job);
}

/* Keeps the lease from expiring. There is nothing to do under a worker that renews it anyway. */
int jobq_job_keep_alive(jobq_job *job)
{
    const int rc = check_renewable(job);

    return rc < 0 || !job->ops->keep_alive ? rc : job->ops->keep_alive(job);
}

bool jobq_job_is_lost(const jobq_job *job)
{
    return job && job->ops && job->ops->is_lost && job->ops->is_lost(job);
}

bool jobq_job_is_cancelled(const jobq_job *job)
{
    return jobq_job_is_lost(job) ||
           (job && job->ops && job->ops->is_cancelled && job->ops->is_cancelled(job));
}

bool jobq_job_is_stopping(const jobq_job *job)
{
    return job && job->ops && job->ops->is_stopping && job->ops->is_stopping(job);
}

/* Returns a pending timeout or stop request (JOBQ_INTERRUPT_*), and consumes it. */
int jobq_job_interrupted(jobq_job *job)
{
    return job && job->ops && job->ops->interrupted ? job->ops->interrupted(job)
                                                    : JOBQ_INTERRUPT_NONE;
}

/* Returns the timeout or stop request that this run was sent, even if it has been consumed. */
int jobq__job_peek_interrupt(const jobq_job *job)
{
    return job && job->ops && job->ops->peek_interrupt ? job->ops->peek_interrupt(job)
                                                       : JOBQ_INTERRUPT_NONE;
}

static void set_timeout_error(jobq_job *job)
{
    char message[128];

    jobq__format(message, sizeof(message),
                 "the job exceeded its timeout of %.6g s; the handler returned too late",
                 (double)job->policy.timeout_ms / 1000);
    jobq_job_set_error(job, NULL, 0, message, strlen(message), NULL, 0, NULL, 0);
}

/* Returns the real outcome of a handler that has ended with `outcome`. A handler that was
 * suspended, timed out or stopped has not finished its work, even if it caught the exception and
 * returned. */
jobq_outcome jobq_job_resolve_outcome(jobq_job *job, jobq_outcome outcome)
{
    const int interruption = jobq__job_peek_interrupt(job);
    const bool returned_or_threw = outcome == JOBQ_OUTCOME_DONE || outcome == JOBQ_OUTCOME_FAILED;
    const bool may_hide_interruption = returned_or_threw || outcome == JOBQ_OUTCOME_EXITED;

    if (jobq_job_is_suspended(job) && returned_or_threw)
        return JOBQ_OUTCOME_SUSPENDED;
    if (interruption == JOBQ_INTERRUPT_NONE || !may_hide_interruption)
        return outcome;
    if (interruption == JOBQ_INTERRUPT_STOP)
        return JOBQ_OUTCOME_STOPPED;
    if (jobq__job_error_is_empty(&job->job_error))
        set_timeout_error(job);
    return JOBQ_OUTCOME_TIMED_OUT;
}

/* Declares that the handler can only have been interrupted at a safe point, such as an `await`. The
 * worker then need not replace this process after a timeout. */
void jobq_job_set_cooperative(jobq_job *job)
{
    if (job)
        job->cooperative = true;
}

/* ---- for the job's owner --------------------------------------------------------------------- */

void jobq_job_free(jobq_job *job)
{
    if (job && job->ops && job->ops->free)
        job->ops->free(job);
}

/* Builds the store write that applies the retry policy's decision (`disposition`) to this job. */
void jobq__job_settlement(const jobq_job *job, const jobq__disposition *disposition,
                          jobq_settlement *out)
{
    *out = (jobq_settlement){
        .token = job->token,
        .id = jobq__slice_text(job->id),
        .queue = job->queue,
        .op = disposition->op,
        .reason = disposition->reason,
        .delay_ms = disposition->delay_ms,
        .keep_ms = disposition->keep_ms,
        .keep_tombstone = disposition->keep_tombstone,
        .awaits = disposition->awaits,
        .counters = disposition->counters,
    };
}
