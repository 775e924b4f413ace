/* SPDX-License-Identifier: MIT
 *
 * A bounded queue of events for listeners in the children. Events are delivered in order and at
 * most once.
 */
#ifndef JOBQ_WORKER_SCHEDULER_EVENT_QUEUE_H
#define JOBQ_WORKER_SCHEDULER_EVENT_QUEUE_H

#include "worker/common/event.h"
#include "worker/scheduler/children.h"
#include "worker/scheduler/state.h"

/* An encoded event waiting for a free child. */
typedef struct jobq__pending_event {
    struct jobq__pending_event *next;
    jobq__buf bytes;
} jobq__pending_event;

typedef struct jobq__event_queue {
    jobq__pending_event *first, *last;
    size_t count;
    jobq__child_state *listener; /* the child that received the last event, or NULL */
    uint64_t last_event_end;     /* the position after that event in the child's ring buffer */
} jobq__event_queue;

/* Sends the waiting events to children, as far as those can take them. */
void jobq__event_queue_deliver(jobq__scheduler *scheduler);
/* Whether an event is waiting for a child, or may follow from a job whose child is exiting. */
bool jobq__event_queue_pending(const jobq__scheduler *scheduler);
void jobq__event_queue_drop(jobq__scheduler *scheduler); /* removes the oldest event */
/* Both functions drop the event if the queue is full. */
void jobq__event_queue_add_for_job(jobq__scheduler *scheduler, const char *event,
                                   const jobq__inflight *inflight, int64_t duration_ms,
                                   const jobq__job_error *job_error);

/* Queues an event that has no job. `queue` may be empty. */
void jobq__event_queue_add(jobq__scheduler *scheduler, const char *event, jobq_slice queue,
                           const jobq_event_field *data, size_t n);

#endif
