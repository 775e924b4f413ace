/* SPDX-License-Identifier: MIT
 *
 * Sets a running job's error, and keeps secrets out of it and out of the job's log.
 *
 * An exception's message or stack trace can quote a password, which would then be stored and shown
 * in the dashboard. Two kinds of values are therefore replaced with "***": the secrets that this
 * process has decrypted since the attempt began (job->secrets_epoch; see secrets.h), and the values
 * of the payload that were marked as sensitive.
 */
#include <jobqueue/sys/binding.h>
#include <jobqueue/sys/worker.h>

#include "core/job/job.h"
#include "core/job/secrets.h"
#include "payload/arguments.h"

jobq_slice jobq_job_mask(jobq_job *job, jobq_slice text)
{
    return job ? jobq__secrets_mask(job->secrets_epoch, text, &job->arena) : text;
}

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

void jobq__job_add_sensitive_values(jobq_job *job)
{
    jobq__payload_visit_sensitive(&job->header, job->body, add_hidden_value, job);
}

void jobq_job_hide_messages(jobq_job *job)
{
    if (job)
        job->hides_messages = true;
}

jobq_slice jobq_job_mask_message(jobq_job *job, jobq_slice message)
{
    return job && job->hides_messages ? jobq__slice_text("(hidden)") : jobq_job_mask(job, message);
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
