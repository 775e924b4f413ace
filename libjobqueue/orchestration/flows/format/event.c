/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/format/event.h"

#include <jobqueue/sys/array.h>

#include "orchestration/coordinator/txn/outbox.h"

void jobq__flow_event_encode(jobq__buf *out, const jobq__flow_event *event)
{
    const jobq_slice strings[] = {event->to, event->flow, event->job_id, event->key, event->data};

    jobq__buf_addc(out, (char)event->type);
    jobq__encode_int(out, event->index);
    jobq__encode_int(out, event->count);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        jobq__encode_bytes(out, strings[i]);
}

static bool is_valid_event(const jobq__flow_event *event)
{
    const bool is_job_event =
        event->type >= JOBQ_JOB_EVENT_DONE && event->type <= JOBQ_JOB_EVENT_DEAD_DELETED;
    const bool is_request =
        event->type >= JOBQ__FLOW_EVENT_CHUNK && event->type <= JOBQ__FLOW_EVENT_CANCEL_MEMBERS;

    return (is_job_event || is_request) && event->to.n >= 1 &&
           event->to.n <= JOBQ__FLOW_MAX_QUEUE_BYTES;
}

void jobq__flow_event_decode(jobq__decoder *in, jobq__flow_event *out)
{
    jobq_slice *const strings[] = {&out->to, &out->flow, &out->job_id, &out->key, &out->data};

    out->type = jobq__decode_byte(in);
    out->index = jobq__decode_int_in(in, 0, UINT32_MAX);
    out->count = jobq__decode_int_in(in, 0, JOBQ__MAX_MEMBERS);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        *strings[i] = jobq__decode_bytes(in);
    in->failed |= !is_valid_event(out);
}

int jobq__flow_send(jobq__store *store, const jobq__flow_event *event)
{
    jobq__event_list list = {.count = 1};
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, event->to);
    /* Write even if the store is full. A producer that has run out of space halfway through a flow
     * must still be able to send the event that stops the flow. */
    txn.commit.helps_to_drain = true;
    jobq__flow_event_encode(&list.events, event);
    jobq__event_list_flush(&list, &txn);
    rc = jobq__txn_commit(&txn);
    jobq__buf_free(&list.events);
    jobq__txn_free(&txn);
    return rc;
}
