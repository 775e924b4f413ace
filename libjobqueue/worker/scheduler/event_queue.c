/* SPDX-License-Identifier: MIT
 *
 * Queues events and delivers them to listeners in the child processes, through the ring buffers
 * that also carry jobs.
 *
 * Events such as job.crashed arise in the dispatcher process, which runs no application code. Each
 * one therefore waits here until one child can run its listeners.
 */
#include "worker/scheduler/event_queue.h"

#include <string.h>

#include "util/alloc.h"
#include "worker/scheduler/encode.h"
#include "worker/scheduler/job_table.h"

enum { EVENTS_MAX = 256 };
/* A child whose job has been running for this long receives no events. */
enum { LONG_JOB_MS = 100 };

static bool has_listener(const jobq_worker *worker, const char *event)
{
    const char *name;

    for (size_t i = 0; worker->listened_events && (name = jobq_event_list(i)) != NULL; i++)
        if (strcmp(name, event) == 0)
            return worker->listened_events >> i & 1;
    return false;
}

/* Appends an event and returns its buffer, or NULL if it has no listener or the queue is full. */
static jobq__buf *append_event(jobq__scheduler *scheduler, const char *event)
{
    jobq__event_queue *events = scheduler->events;
    jobq__pending_event *pending;

    if (!has_listener(scheduler->worker, event) || events->count >= EVENTS_MAX)
        return NULL;
    pending = jobq__zalloc(sizeof(*pending));
    if (!pending)
        return NULL;

    if (events->last)
        events->last->next = pending;
    else
        events->first = pending;
    events->last = pending;
    events->count++;
    return &pending->bytes;
}

/* The message is a jobq__job_message, followed by the job's strings (encode.h), the event's name
 * and data, and the job's body. A body that is too large for the ring is left out. */
void jobq__event_queue_add_for_job(jobq__scheduler *scheduler, const char *event,
                                   const jobq__inflight *inflight, int64_t duration_ms,
                                   const jobq__job_error *job_error)
{
    jobq__buf *bytes = append_event(scheduler, event), data = {0};
    jobq__job_message message = {0};

    if (!bytes)
        return;

    jobq__event_write(&data, inflight->delivery, inflight->outcome, &inflight->disposition,
                      duration_ms, job_error);
    jobq__message_fill(&message, inflight);
    message.kind = JOBQ__MSG_EVENT;
    message.delivery = 0;
    message.event_n = (uint32_t)strlen(event);
    message.data_n = (uint32_t)data.n;
    if (message.body_n > JOBQ__RING_BODY_MAX)
        message.body_n = 0;

    jobq__buf_add(bytes, &message, sizeof(message));
    if (jobq__buf_reserve(bytes,
                          message.id_n + message.queue_n + message.name_n + message.header_n))
        bytes->n =
            (size_t)(jobq__message_put_strings(bytes->p + bytes->n, &message, inflight) - bytes->p);
    jobq__buf_add(bytes, event, message.event_n);
    jobq__buf_add(bytes, data.p, data.n);
    jobq__buf_add(bytes, inflight->record ? inflight->record->body.p : NULL,
                  (size_t)message.body_n);
    jobq__buf_free(&data);
}

void jobq__event_queue_add(jobq__scheduler *scheduler, const char *event, jobq_slice queue,
                           const jobq_event_field *data, size_t n)
{
    jobq__job_message message = {.kind = JOBQ__MSG_EVENT};
    jobq__buf *bytes = append_event(scheduler, event), fields = {0};

    if (!bytes)
        return;
    jobq__event_write_data(&fields, data, n);
    message.queue_n = (uint32_t)queue.n;
    message.event_n = (uint32_t)strlen(event);
    message.data_n = (uint32_t)fields.n;
    jobq__buf_add(bytes, &message, sizeof(message));
    jobq__buf_add(bytes, queue.p, queue.n);
    jobq__buf_add(bytes, event, message.event_n);
    jobq__buf_add(bytes, fields.p, fields.n);
    jobq__buf_free(&fields);
}

/* Whether the child that received the last event is alive, which each of the four flags implies,
 * and has not yet read its ring up to the end of that event. */
static bool last_child_has_unread_events(const jobq__scheduler *scheduler)
{
    const jobq__child_state *child = scheduler->events->listener;

    return child && (child->accepts_jobs || child->stuck || child->vetoed || child->standby) &&
           (int64_t)(scheduler->events->last_event_end - atomic_load(&child->slot->jobs.tail)) > 0;
}

/* Returns the child for the next event, or NULL if the event must wait. In order of preference:
 * - the child that still has unread events, so that events stay in order;
 * - the least loaded child without a long-running job, even if it refuses new jobs (`vetoed`);
 * - an empty child on standby, which is a surplus child that receives no jobs. */
static jobq__child_state *choose_child(jobq__scheduler *scheduler)
{
    jobq__child_state *best = NULL;

    if (last_child_has_unread_events(scheduler))
        return scheduler->events->listener;
    for (size_t i = 0; i < scheduler->child_count; i++) {
        jobq__child_state *child = &scheduler->children[i];

        if ((child->accepts_jobs || child->vetoed) && child->running_ms < LONG_JOB_MS &&
            (!best || child->assigned.count < best->assigned.count))
            best = child;
    }
    for (size_t i = 0; !best && i < scheduler->child_count; i++)
        if (scheduler->children[i].standby && scheduler->children[i].assigned.count == 0)
            best = &scheduler->children[i];
    return best;
}

/* A job that awaits_exit has finished, but its outcome is stored, and its events are queued, only
 * after its child has exited. */
static bool any_awaits_exit(const jobq__inflight_list *list)
{
    for (const jobq__inflight *inflight = list->first; inflight; inflight = inflight->next)
        if (inflight->awaits_exit)
            return true;
    return false;
}

bool jobq__event_queue_pending(const jobq__scheduler *scheduler)
{
    if (!scheduler->children || !scheduler->worker->listened_events)
        return false;
    for (size_t i = 0; i < scheduler->child_count; i++)
        if (scheduler->children[i].unsettled > 0 &&
            any_awaits_exit(&scheduler->children[i].assigned))
            return true;
    return scheduler->events->first || any_awaits_exit(&scheduler->jobs->ended);
}

void jobq__event_queue_drop(jobq__scheduler *scheduler)
{
    jobq__pending_event *pending = scheduler->events->first;

    scheduler->events->first = pending->next;
    if (!scheduler->events->first)
        scheduler->events->last = NULL;
    scheduler->events->count--;
    jobq__buf_free(&pending->bytes);
    jobq__free(pending);
}

static bool send_event(jobq__scheduler *scheduler, jobq__child_state *child, const jobq__buf *bytes)
{
    void *p = jobq__ring_reserve(&child->slot->jobs, jobq__slot_base(child->slot), bytes->n);

    if (!p)
        return false;
    memcpy(p, bytes->p, bytes->n);
    jobq__ring_publish(&child->slot->jobs, bytes->n);
    scheduler->events->listener = child;
    scheduler->events->last_event_end = atomic_load(&child->slot->jobs.head);
    jobq__slot_wake(child->slot);
    return true;
}

/* Events wait while the ring is full. An event that could not be encoded is dropped. */
void jobq__event_queue_deliver(jobq__scheduler *scheduler)
{
    while (scheduler->events->first) {
        jobq__child_state *child = choose_child(scheduler);

        if (!child)
            return;
        if (!scheduler->events->first->bytes.failed &&
            !send_event(scheduler, child, &scheduler->events->first->bytes))
            return;
        jobq__event_queue_drop(scheduler);
    }
}
