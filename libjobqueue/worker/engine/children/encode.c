/* SPDX-License-Identifier: MIT */
#include "worker/engine/children/encode.h"

#include <string.h>

static char *put(char *p, const void *bytes, size_t n)
{
    if (n > 0)
        memcpy(p, bytes, n);
    return p + n;
}

void jobq__message_fill(jobq__job_message *message, const jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;

    message->kind = JOBQ__MSG_JOB;
    message->version = delivery->version;
    message->delivery_number = delivery->number;
    message->counters = delivery->counters;
    message->fence = delivery->fence;
    message->enqueued_at_ms = delivery->enqueued_at_ms;
    message->deadline_base_ms = delivery->deadline_base_ms;
    message->delivered_at_ms = delivery->delivered_at_ms;
    message->delivered_mono_ms = delivery->delivered_mono_ms;
    message->token = delivery->token;
    message->policy = delivery->policy;
    message->priority = delivery->priority;
    message->concurrency = delivery->concurrency;
    message->body_in_overflow = 0;
    message->id_n = (uint32_t)strlen(delivery->id);
    message->queue_n = delivery->queue_n;
    message->name_n = delivery->name_n;
    message->header_n = inflight->record ? (uint32_t)inflight->record->header.n : 0;
    message->event_n = message->data_n = 0; /* used only in messages that carry an event */
    message->dead_job_n = 0;
    message->body_n = inflight->record ? inflight->record->body.n : 0;
}

char *jobq__message_put_strings(char *p, const jobq__job_message *message,
                                const jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;

    p = put(p, delivery->id, message->id_n);
    p = put(p, delivery->queue, message->queue_n);
    p = put(p, delivery->name, message->name_n);
    return put(p, inflight->record ? inflight->record->header.p : NULL, message->header_n);
}

static size_t payload_size(const jobq__inflight *inflight)
{
    return inflight->record->body.n + inflight->dead_job.n;
}

bool jobq__message_is_large(const jobq__inflight *inflight)
{
    return payload_size(inflight) > JOBQ__RING_BODY_MAX;
}

static size_t size_in_ring(const jobq__inflight *inflight)
{
    const jobq__delivery *delivery = inflight->delivery;
    const jobq_record *record = inflight->record;

    return sizeof(jobq__job_message) + strlen(delivery->id) + delivery->queue_n + delivery->name_n +
           record->header.n + (jobq__message_is_large(inflight) ? 0 : payload_size(inflight));
}

bool jobq__message_write(jobq__engine *engine, jobq__child_state *child,
                         const jobq__inflight *inflight)
{
    const jobq_record *record = inflight->record;
    bool large = jobq__message_is_large(inflight);
    const size_t n = size_in_ring(inflight);
    jobq__job_message *message;
    char *after_strings, *payload, *after_body;

    if (large && atomic_load(&child->slot->overflow_used) != 0)
        return false;
    message = jobq__ring_reserve(&child->slot->jobs, jobq__slot_base(child->slot), n);
    if (!message)
        return false;

    jobq__message_fill(message, inflight);
    message->body_in_overflow = large;
    message->dead_job_n = inflight->dead_job.n;
    after_strings = jobq__message_put_strings((char *)(message + 1), message, inflight);
    if (large)
        payload =
            jobq__slot_body_buffer(&engine->worker->shared, (size_t)(child - engine->children));
    else
        payload = after_strings;
    after_body = put(payload, record->body.p, record->body.n);
    put(after_body, inflight->dead_job.p, inflight->dead_job.n);
    if (large)
        atomic_store(&child->slot->overflow_used, (int64_t)payload_size(inflight));

    /* Set the job's state before the child can see the message. The child starts a job only if it
     * is still ASSIGNED, which lets the sender take it back until then. */
    atomic_store_explicit(&child->slot->states[inflight->delivery->number % JOBQ__SLOT_CAPACITY],
                          jobq__packed_state(inflight->delivery->number, JOBQ__ASSIGNED),
                          memory_order_release);
    jobq__ring_publish(&child->slot->jobs, n);
    return true;
}
