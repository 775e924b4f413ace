/* SPDX-License-Identifier: MIT
 *
 * Initialises a jobq_job, implements its accessors and sets its error. Calls about the lease and
 * the timeout go to the job's owner.
 */
#include "core/job/job.h"

#include <stdio.h>
#include <string.h>

#include <jobqueue/steps.h>
#include <jobqueue/sys/binding.h>
#include <jobqueue/sys/worker.h>

#include "core/job/secrets.h"
#include "core/record/failure_hook.h"
#include "payload/mask.h"
#include "payload/redact.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/sha256.h"
#include "util/str.h"

/* ---- initialisation -------------------------------------------------------------------------- */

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

void jobq_job_free(jobq_job *job)
{
    if (job && job->ops && job->ops->free)
        job->ops->free(job);
}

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
    /* A failure hook is in an internal queue, whose name stays hidden. */
    return to_string(jobq__failure_hook_source_queue(job->queue), n_out);
}

int64_t jobq__job_store_now(const jobq_job *job)
{
    return job->delivered_at_ms + jobq__clock_mono_ms() - job->delivered_mono_ms;
}

/* Returns -1 if the job has no timeout. */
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
        return job->counters.stalls;
    case JOBQ_JOB_ATTEMPT:
        return job->counters.failures + job->counters.crashes + 1;
    case JOBQ_JOB_FENCE:
        return job->fence;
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

const char *jobq_job_fingerprint(jobq_job *job)
{
    const jobq_slice nul = {"", 1};
    unsigned char sum[JOBQ__SHA256_SIZE];
    char version[16];

    if (!job)
        return "";
    if (job->fingerprint[0])
        return job->fingerprint;

    snprintf(version, sizeof(version), "%d", (int)job->version);
    jobq__sha256((jobq_slice[]){job->name, nul, jobq__slice_text(version), nul, job->body}, 5, sum);
    jobq__put_hex(job->fingerprint, sum, sizeof(sum));
    return job->fingerprint;
}

/* ---- the lease and the timeout --------------------------------------------------------------- */

int jobq__job_lease_lost_error(const jobq_job *job)
{
    return jobq__error_set_subject(JOBQ_ELEASE, job->id, strlen(job->id),
                                   "the lease of job %s was lost", job->id);
}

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

int jobq__job_check_reserved(const jobq_job *job)
{
    if (job && job->ops)
        return jobq__job_check_open(job, JOBQ_ELEASE);
    jobq__error_set(JOBQ_EINVAL, "a job that is attached to an event is read-only");
    return JOBQ_EINVAL;
}

static int check_renewable(jobq_job *job)
{
    jobq__error_clear();
    if (!job || !job->ops)
        return jobq__error_set(JOBQ_EINVAL,
                               "cannot extend the lease of a job that is attached to an event");
    return jobq__job_check_open(job, JOBQ_ELEASE);
}

int jobq_job_extend(jobq_job *job)
{
    const int rc = check_renewable(job);

    return rc < 0 ? rc : job->ops->extend(job);
}

int jobq_job_keep_alive(jobq_job *job)
{
    const int rc = check_renewable(job);

    return rc < 0 || !job->ops->keep_alive ? rc : job->ops->keep_alive(job);
}

bool jobq_job_is_lost(const jobq_job *job)
{
    return job && job->ops && job->ops->is_lost && job->ops->is_lost(job);
}

/* A lost lease counts too: the store will reject the outcome, so the handler should stop. */
bool jobq_job_is_cancelled(const jobq_job *job)
{
    return jobq_job_is_lost(job) ||
           (job && job->ops && job->ops->is_cancelled && job->ops->is_cancelled(job));
}

bool jobq_job_is_stopping(const jobq_job *job)
{
    return job && job->ops && job->ops->is_stopping && job->ops->is_stopping(job);
}

int jobq_job_interrupted(jobq_job *job)
{
    const int kind =
        job && job->ops && job->ops->interrupted ? job->ops->interrupted(job) : JOBQ_INTERRUPT_NONE;

    if (kind != JOBQ_INTERRUPT_NONE)
        job->was_interrupted = true;
    return kind;
}

int jobq__job_peek_interrupt(const jobq_job *job)
{
    return job && job->ops && job->ops->peek_interrupt ? job->ops->peek_interrupt(job)
                                                       : JOBQ_INTERRUPT_NONE;
}

/* A handler that has caught its timeout or stop request must not go on writing to the store. It
 * gets the same error code as one that has lost its lease. */
int jobq__job_check_uninterrupted(const jobq_job *job)
{
    if (jobq__job_peek_interrupt(job) == JOBQ_INTERRUPT_NONE)
        return 0;
    return jobq__error_set_subject(
        JOBQ_ELEASE, job->id, strlen(job->id),
        "job \"%s\" has timed out or was stopped and cannot start a statement or step", job->id);
}

void jobq_job_set_cooperative(jobq_job *job)
{
    if (job)
        job->cooperative = true;
}

void jobq_job_reset_timeout(jobq_job *job)
{
    if (!job || !job->ops)
        return;
    job->timeout_reset_mono_ms = jobq__clock_mono_ms();
    if (job->ops->reset_timeout)
        job->ops->reset_timeout(job);
}

void jobq__job_reset_tries_and_timeout(jobq_job *job)
{
    job->cause.cleared_failures |= jobq__retry_reset_counters(&job->counters);
    job->has_reset_counters = true;
    jobq_job_reset_timeout(job);
}

/* ---- the error, and what it hides ------------------------------------------------------------ */

/* An exception's message or stack trace can quote a password, which would then be stored and shown
 * in the dashboard. Two kinds of values are therefore replaced with "***": the secrets that this
 * process has decrypted since the attempt began (job->secrets_epoch; see secrets.h), and the
 * payload's hidden values (payload/redact.h). */

bool jobq_job_add_hidden_value(jobq_job *job, jobq_slice value)
{
    /* The process remembers only the most recent values to mask (secrets.h). A large payload must
     * not make it forget a password that was decrypted earlier. */
    if (!job || job->hidden_value_count == JOBQ__MASKED_MAX_COUNT)
        return false;
    if (value.n < JOBQ__MASKED_MIN_BYTES || value.n > JOBQ__MASKED_MAX_BYTES)
        return true;
    job->hidden_value_count++;
    return jobq_secret_register(value.p, value.n) == 0;
}

static bool add_hidden_value(void *job, jobq_slice value)
{
    return jobq_job_add_hidden_value(job, value);
}

jobq_slice jobq__job_mask(jobq_job *job, jobq_slice text, jobq__arena *arena)
{
    /* Most jobs neither fail nor log, so the payload is searched only now. */
    if (!job->has_found_hidden_values) {
        struct jobq_error saved;

        job->has_found_hidden_values = true;
        jobq__error_save(&saved); /* `text` may be the thread's last error */
        jobq__payload_visit_hidden(&job->header, job->body, add_hidden_value, job);
        jobq__error_restore(&saved);
    }
    return jobq__secrets_mask(job->secrets_epoch, text, arena);
}

jobq_slice jobq_job_mask(jobq_job *job, jobq_slice text)
{
    return job ? jobq__job_mask(job, text, &job->arena) : text;
}

void jobq_job_hide_messages(jobq_job *job)
{
    if (job)
        job->hides_messages = true;
}

jobq_slice jobq_job_mask_message(jobq_job *job, jobq_slice message)
{
    return job && job->hides_messages ? jobq__slice_text(JOBQ__HIDDEN)
                                      : jobq_job_mask(job, message);
}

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

jobq__job_error jobq__job_error_copy(jobq_job *job, jobq__arena *arena, jobq__job_error error)
{
    /* Masking comes first, because a truncated or escaped secret would not be recognized. */
    error.message = jobq__job_mask(job, error.message, arena);
    error.trace = jobq__job_mask(job, error.trace, arena);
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
