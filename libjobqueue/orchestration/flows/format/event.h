/* SPDX-License-Identifier: MIT
 *
 * The events that change a flow, and that its queues send each other. When a member in "mail" is
 * done, an event tells the home queue, which may send a PUSH event with the next member to
 * "reports".
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_EVENT_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_EVENT_H

#include "orchestration/flows/format/ids.h"

typedef struct {
    uint8_t type;    /* a jobq_job_event, or JOBQ__FLOW_EVENT_* */
    jobq_slice to;   /* the queue that must handle the event; other queues forward it */
    jobq_slice flow; /* the flow's id */
    /* The arguments, whose meaning depends on the type (see below): */
    int64_t index, count;
    jobq_slice job_id, key;
    jobq_slice data;
} jobq__flow_event;

/* An event whose type is a jobq_job_event, such as "done" or "dead", tells the home queue what has
 * happened to a member:
 *
 *     index, job_id, key   the member's index, job id and label
 *     count                for a dead job, the code of the reason
 *     data                 for a done job, its result; otherwise the job's queue */

/* The other types are requests. They start at 16 to stay clear of jobq_job_event. */
enum {
    /* For the home queue. These must come before PUSH, because the code compares types. */

    /* The producer has stored a chunk. `index` is the number of members so far, `count` is how many
     * the chunk has enqueued, and `data` lists the members' queues. */
    JOBQ__FLOW_EVENT_CHUNK = 16,
    /* Like CHUNK, for the last chunk. */
    JOBQ__FLOW_EVENT_SEAL,
    /* The producer has given up before the last chunk. */
    JOBQ__FLOW_EVENT_ABANDON,
    /* Cancels the flow. `count` is 1 if running members must be interrupted. */
    JOBQ__FLOW_EVENT_CANCEL,
    /* Like CANCEL, but sent for a job that no longer waits for these child jobs. A retry of that
     * job reopens the flow, so `index` says which `generation` (summary.h) is meant. */
    JOBQ__FLOW_EVENT_WITHDRAW,
    /* Adds the encoded job in `data` as a member. */
    JOBQ__FLOW_EVENT_ADD,

    /* For a member's queue: */

    /* Enqueues the encoded job in `data`. */
    JOBQ__FLOW_EVENT_PUSH,
    /* Has the queue's pending events processed, in case it has no worker that would do so. */
    JOBQ__FLOW_EVENT_POLL,
    /* Cancels the flow's jobs in the queue. cancel_members.c defines `data`. */
    JOBQ__FLOW_EVENT_CANCEL_MEMBERS
};

void jobq__flow_event_encode(jobq__buf *out, const jobq__flow_event *event);
void jobq__flow_event_decode(jobq__decoder *in, jobq__flow_event *out);
/* Appends one event to the journal of the queue `event->to`, in a commit of its own. */
int jobq__flow_send(jobq__store *store, const jobq__flow_event *event);

#endif
