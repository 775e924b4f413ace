/* SPDX-License-Identifier: MIT */
#include "worker/application/decode.h"

#include <string.h>

#include "core/record/failure_hook.h"

static jobq_slice next_string(const char **p, size_t n)
{
    jobq_slice string = {*p, n};

    *p += n;
    return string;
}

/* The body of a hook job is followed by its dead job. Returns false if memory runs out. */
static bool copy_payload(jobq__buf *copy, jobq_job *job, size_t dead_job_n)
{
    const size_t header_n = job->header_bytes.n, body_n = job->body.n;

    jobq__buf_reset(copy);
    jobq__buf_add(copy, job->header_bytes.p, header_n);
    jobq__buf_add(copy, job->body.p, body_n + dead_job_n);
    if (copy->failed || !jobq__buf_reserve(copy, 1)) /* copy->p must not be NULL, even if empty */
        return false;
    job->header_bytes = jobq__slice(copy->p, header_n);
    job->body = jobq__slice(copy->p + header_n, body_n);
    return true;
}

bool jobq__decode_job(const jobq__job_message *message, const char *overflow, jobq__buf *copy,
                      jobq_job *job)
{
    const char *p = (const char *)(message + 1);
    const jobq_slice id = next_string(&p, message->id_n);
    const jobq_slice queue = next_string(&p, message->queue_n);
    const jobq_slice name = next_string(&p, message->name_n);

    jobq__job_reset(job);
    job->header_bytes = next_string(&p, message->header_n);
    p += (size_t)message->event_n + message->data_n; /* skips the event's name and data */
    job->body = jobq__slice(message->body_in_overflow ? overflow : p, message->body_n);
    if (copy && !copy_payload(copy, job, message->dead_job_n))
        return false;

    job->queue = jobq__arena_slice(&job->arena, queue.p, queue.n);
    job->name = jobq__arena_slice(&job->arena, name.p, name.n);
    if (id.n >= sizeof(job->id) || !job->queue.p || !job->name.p)
        return false;
    memcpy(job->id, id.p, id.n);
    job->id[id.n] = '\0';

    job->counters = message->counters;
    job->fence = message->fence;
    job->enqueued_at_ms = message->enqueued_at_ms;
    job->deadline_base_ms = message->deadline_base_ms;
    job->delivered_at_ms = message->delivered_at_ms;
    job->delivered_mono_ms = message->delivered_mono_ms;
    job->token = message->token;
    job->version = message->version;
    job->priority = message->priority;
    job->policy = message->policy;

    /* A malformed header does not fail the decoding. The job keeps the error code. */
    job->header_error = jobq__header_read(job->header_bytes, &job->arena, &job->header);
    return job->header_error != JOBQ_ENOMEM;
}

int jobq__decode_event(const jobq__job_message *message, jobq__buf *copy, jobq_job *job,
                       jobq_event *event)
{
    const char *event_name = (const char *)(message + 1) + message->id_n + message->queue_n +
                             message->name_n + message->header_n;
    const char *event_data = event_name + message->event_n;

    if (!jobq__decode_job(message, /* overflow */ NULL, copy, job))
        return JOBQ_ENOMEM;
    event->job = message->id_n ? job : NULL;
    /* Listeners see the original queue of a hook job. */
    event->queue = jobq__failure_hook_source_queue(job->queue);
    if (!jobq__event_read(event, event_name, message->event_n, event_data, message->data_n))
        return 0;
    return JOBQ_STEP_EVENT;
}
