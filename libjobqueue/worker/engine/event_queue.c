/* SPDX-License-Identifier: MIT */
#include "worker/engine/event_queue.h"

#include <string.h>

#include "util/alloc.h"
#include "worker/engine/children/encode.h"
#include "worker/engine/jobs/job_table.h"

enum { EVENTS_MAX = 256 };
/* A child that has been fully busy for this long (saturated_for_ms) will not read an event soon. */
enum { LONG_JOB_MS = 100 };

static bool has_listener(const jobq_worker *worker, const char *event)
{
    const char *name;

    for (size_t i = 0; worker->listened_events && (name = jobq_event_list(i)) != NULL; i++)
        if (strcmp(name, event) == 0)
            return (worker->listened_events >> i) & 1;
    return false;
}

/* Appends an event and returns its buffer, or NULL if it has no listener or the queue is full. */
static jobq__buf *append_event(jobq__engine *engine, const char *event)
{
    jobq__event_queue *events = engine->events;
    jobq__pending_event *pending;

    if (!has_listener(engine->worker, event) || events->count >= EVENTS_MAX)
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

static void add_job_strings(jobq__buf *bytes, const jobq__job_message *message,
                            const jobq__inflight *inflight)
{
    const char *end;

    if (!jobq__buf_reserve(bytes,
                           message->id_n + message->queue_n + message->name_n + message->header_n))
        return;
    end = jobq__message_put_strings(bytes->p + bytes->n, message, inflight);
    bytes->n = (size_t)(end - bytes->p);
}

/* A body that is too large for the ring is left out. */
void jobq__event_queue_add_for_job(jobq__engine *engine, const char *event,
                                   const jobq__inflight *inflight, int64_t duration_ms,
                                   const jobq__job_error *job_error)
{
    jobq__buf *bytes = append_event(engine, event);
    jobq__buf data = {0};
    jobq__job_message message = {0};

    if (!bytes)
        return;

    jobq__event_write_attempt(&data, inflight->delivery, inflight->outcome, &inflight->disposition,
                              duration_ms, job_error);
    jobq__message_fill(&message, inflight);
    message.kind = JOBQ__MSG_EVENT;
    message.delivery_number = 0; /* only a job that the child must run has a delivery number */
    message.event_n = (uint32_t)strlen(event);
    message.data_n = (uint32_t)data.n;
    if (message.body_n > JOBQ__RING_BODY_MAX)
        message.body_n = 0;

    jobq__buf_add(bytes, &message, sizeof(message));
    add_job_strings(bytes, &message, inflight);
    jobq__buf_add(bytes, event, message.event_n);
    jobq__buf_add(bytes, data.p, data.n);
    jobq__buf_add(bytes, inflight->record ? inflight->record->body.p : NULL,
                  (size_t)message.body_n);
    jobq__buf_free(&data);
}

void jobq__event_queue_add(jobq__engine *engine, const char *event, jobq_slice queue,
                           const jobq_event_field *data, size_t n)
{
    jobq__job_message message = {.kind = JOBQ__MSG_EVENT};
    jobq__buf *bytes = append_event(engine, event);
    jobq__buf fields = {0};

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

static bool is_alive(const jobq__child_state *child)
{
    return child->accepts_jobs || child->stuck || child->vetoed || child->standby;
}

static jobq__child_state *child_with_unread_event(const jobq__event_queue *events)
{
    jobq__child_state *last_recipient = events->last_recipient;
    uint64_t read_position;

    if (!last_recipient || !is_alive(last_recipient))
        return NULL;
    read_position = atomic_load(&last_recipient->slot->jobs.tail);
    return (int64_t)(events->last_event_end - read_position) > 0 ? last_recipient : NULL;
}

/* Returns the child with the fewest jobs among those that would read an event soon, or NULL. A veto
 * applies only to jobs, not to events. */
static jobq__child_state *least_loaded_child(jobq__engine *engine)
{
    jobq__child_state *best = NULL;

    for (size_t i = 0; i < engine->child_count; i++) {
        jobq__child_state *child = &engine->children[i];
        const bool is_responsive =
            (child->accepts_jobs || child->vetoed) && child->saturated_for_ms < LONG_JOB_MS;

        if (is_responsive && (!best || child->assigned.count < best->assigned.count))
            best = child;
    }
    return best;
}

static jobq__child_state *idle_standby_child(jobq__engine *engine)
{
    for (size_t i = 0; i < engine->child_count; i++)
        if (engine->children[i].standby && engine->children[i].assigned.count == 0)
            return &engine->children[i];
    return NULL;
}

/* Returns NULL if the event must wait. */
static jobq__child_state *choose_child(jobq__engine *engine)
{
    jobq__child_state *child = child_with_unread_event(engine->events);

    if (!child)
        child = least_loaded_child(engine);
    if (!child)
        child = idle_standby_child(engine);
    return child;
}

static bool any_awaits_exit(const jobq__inflight_list *list)
{
    for (const jobq__inflight *inflight = list->first; inflight; inflight = inflight->next)
        if (inflight->awaits_exit)
            return true;
    return false;
}

bool jobq__event_queue_pending(const jobq__engine *engine)
{
    if (!engine->children || !engine->worker->listened_events)
        return false;
    for (size_t i = 0; i < engine->child_count; i++) {
        const jobq__child_state *child = &engine->children[i];

        if (atomic_load(&child->slot->retiring) && any_awaits_exit(&child->assigned))
            return true;
    }
    return engine->events->first || any_awaits_exit(&engine->jobs->ended);
}

void jobq__event_queue_drop(jobq__engine *engine)
{
    jobq__pending_event *pending = engine->events->first;

    engine->events->first = pending->next;
    if (!engine->events->first)
        engine->events->last = NULL;
    engine->events->count--;
    jobq__buf_free(&pending->bytes);
    jobq__free(pending);
}

/* Returns false if the ring is full. */
static bool send_event(jobq__engine *engine, jobq__child_state *child, const jobq__buf *bytes)
{
    void *p = jobq__ring_reserve(&child->slot->jobs, jobq__slot_base(child->slot), bytes->n);

    if (!p)
        return false;
    memcpy(p, bytes->p, bytes->n);
    jobq__ring_publish(&child->slot->jobs, bytes->n);
    engine->events->last_recipient = child;
    engine->events->last_event_end = atomic_load(&child->slot->jobs.head);
    jobq__slot_wake(child->slot);
    return true;
}

/* Events wait while the ring is full. An event that could not be encoded is dropped. */
void jobq__event_queue_deliver(jobq__engine *engine)
{
    while (engine->events->first) {
        const jobq__buf *bytes = &engine->events->first->bytes;
        jobq__child_state *child = choose_child(engine);

        if (!child)
            return;
        if (!bytes->failed && !send_event(engine, child, bytes))
            return;
        jobq__event_queue_drop(engine);
    }
}

void jobq__event_queue_take_back(jobq__engine *engine, const jobq__child_state *child)
{
    jobq__event_queue *events = engine->events;
    jobq__pending_event **link = &events->first;
    jobq__slot *slot = child->slot;
    uint64_t cursor = atomic_load(&slot->jobs.tail);
    const jobq__job_message *message;
    size_t n;

    if (events->last_recipient == child)
        events->last_recipient = NULL;
    while ((message = jobq__ring_peek(&slot->jobs, jobq__slot_base(slot), &cursor, &n)) != NULL) {
        jobq__pending_event *pending;

        /* The listener of an opened event may be what has killed the child. */
        if (message->kind != JOBQ__MSG_EVENT || cursor == atomic_load(&slot->opened_event_end))
            continue;
        pending = jobq__zalloc(sizeof(*pending));
        if (!pending)
            return;
        jobq__buf_add(&pending->bytes, message, n);
        pending->next = *link;
        if (!pending->next)
            events->last = pending;
        *link = pending;
        link = &pending->next;
        events->count++;
    }
}
