/* SPDX-License-Identifier: MIT
 *
 * Carries the engine's events, such as job.crashed and queue.paused, to the application's
 * listeners. The dispatcher runs no application code, so each event waits here until it can be sent
 * to a child, through the ring that also carries that child's jobs. An inline worker reads the
 * queue itself. Events are delivered in order and at most once.
 */
#ifndef JOBQ_WORKER_ENGINE_EVENT_QUEUE_H
#define JOBQ_WORKER_ENGINE_EVENT_QUEUE_H

#include "worker/application/event.h"
#include "worker/engine/children/children.h"
#include "worker/engine/state.h"

/* An encoded event waiting for a free child. */
typedef struct jobq__pending_event {
    struct jobq__pending_event *next;
    jobq__buf bytes;
} jobq__pending_event;

typedef struct jobq__event_queue {
    jobq__pending_event *first, *last;
    size_t count;

    /* Until a child has read its event, it also gets the following ones, to keep them in order. */
    jobq__child_state *last_recipient; /* of the last event, or NULL */
    uint64_t last_event_end; /* the position after that event in the child's ring buffer */
} jobq__event_queue;

/* ---- adding events --------------------------------------------------------------------------- */

/* An event is discarded if jobq_event_list does not name it, it has no listener, or the queue is
 * full. */

/* Queues an event about an ended job, with the fields of jobq__event_write_attempt. */
void jobq__event_queue_add_for_job(jobq__engine *engine, const char *event,
                                   const jobq__inflight *inflight, int64_t duration_ms,
                                   const jobq__job_error *job_error);
/* Queues an event that has no job, with `n` fields of data. `queue` is the name of the job queue
 * that it concerns, or empty. */
void jobq__event_queue_add(jobq__engine *engine, const char *event, jobq_slice queue,
                           const jobq_event_field *data, size_t n);

/* ---- delivering events ----------------------------------------------------------------------- */

/* Sends the waiting events to children, as far as those can take them. */
void jobq__event_queue_deliver(jobq__engine *engine);
/* Returns the events that a dead child has not read to the front of the queue. */
void jobq__event_queue_take_back(jobq__engine *engine, const jobq__child_state *child);
/* Removes the oldest event. The queue must not be empty. */
void jobq__event_queue_drop(jobq__engine *engine);
/* Whether an event is queued or may soon be. The latter applies while a child is exiting because of
 * a job, since that job's events are queued only after the exit. */
bool jobq__event_queue_pending(const jobq__engine *engine);

#endif
