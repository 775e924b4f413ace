/* SPDX-License-Identifier: MIT
 *
 * Queues forward events to each other in messages. Take the chain Prepare, Export, Send, whose
 * first job runs in "default" and the others in "mail":
 *
 *     journal of   entry                    event       event->to   the round then
 *     mail         the job Export is done   DONE        default     forwards the event
 *     default      a message from mail      DONE        default     updates the chain, sends PUSH
 *     mail         a message from default   PUSH Send   mail        pushes Send
 *
 * An entry about a job is one event, whereas a message can have many. Clients send messages too,
 * for example to cancel a flow.
 */
#include "orchestration/flows/journal.h"

#include "orchestration/flows/job_events.h"
#include "payload/header.h"

/* The most that one round takes from the journal. */
enum { MAX_EVENTS = 500, MAX_ENTRY_BYTES = 2 << 20 };

size_t jobq__flows_limit_entries(const jobq_journal_entry *entries, size_t count, bool *is_full_out)
{
    size_t events = 0, bytes = 0;

    for (size_t i = 0; i < count; i++) {
        /* An id without an event marks a deferred operation. */
        const bool is_about_one_job = entries[i].event != JOBQ_JOB_EVENT_NONE || entries[i].id.p;

        events += is_about_one_job ? 1 : jobq__message_event_count(&entries[i]);
        bytes += entries[i].header.n + entries[i].data.n;
        if (events > MAX_EVENTS || bytes > MAX_ENTRY_BYTES) {
            *is_full_out = true;
            if (i > 0) /* the first entry is taken whatever its size */
                return i;
        }
    }
    return count;
}

/* The types from PUSH on change no flow: they act on the queue of a member. */
static bool changes_local_flow(const jobq__txn *txn, const jobq__flow_event *event)
{
    return event->type < JOBQ__FLOW_EVENT_PUSH && jobq__slice_equal(event->to, txn->queue);
}

/* Adds the event's flow to those that the round loads, and requests the keys that applying the
 * event will read, so that one store call fetches them all. Returns NULL for an invalid flow id or
 * after an error. */
static jobq__loaded_flow *prefetch_flow(jobq__flow_updater *updater, const jobq__flow_event *event)
{
    jobq__txn *txn = updater->txn;
    const jobq__loaded_flow *old_head = updater->flows;
    jobq__loaded_flow *flow = jobq__updater_get_flow(updater, event->flow);
    const bool is_first_event_of_flow = updater->flows != old_head; /* a new flow is prepended */

    if (!flow)
        return NULL;
    /* One node is enough for a chain, and a batch has none. The kind of flow is not known yet, so
     * prefetch just one. */
    if (is_first_event_of_flow && event->type == JOBQ_JOB_EVENT_DONE)
        jobq__txn_prefetch(txn, jobq__member_node_key(txn, event->flow, event->index));
    jobq__flow_prefetch_job_event(txn, event);
    return flow;
}

/* Appends the event to the list that ends at `end`, and returns the new end. */
static jobq__pending_flow_event **append_event(jobq__flow_updater *updater,
                                               jobq__pending_flow_event **end,
                                               const jobq__flow_event *event)
{
    jobq__pending_flow_event *pending = jobq__txn_alloc(updater->txn, sizeof(*pending));

    if (!pending)
        return end;
    pending->event = *event;
    if (changes_local_flow(updater->txn, event))
        pending->flow = prefetch_flow(updater, event);
    *end = pending;
    return &pending->next;
}

/* Returns false if the entry is not about a member or callback. */
static bool read_job_event(jobq__txn *txn, const jobq_journal_entry *entry, jobq__flow_event *out)
{
    jobq__header header = {0};

    if (entry->event == JOBQ_JOB_EVENT_NONE)
        return false;
    if (jobq__header_read(entry->header, &txn->batch.arena, &header) == JOBQ_ENOMEM)
        jobq__txn_fail(txn, JOBQ_ENOMEM);
    *out =
        (jobq__flow_event){.type = entry->event,
                           .to = header.flow.home,
                           .flow = header.flow.id,
                           .index = jobq__member_index(header.flow.id, entry->id),
                           .count = entry->reason,
                           .job_id = entry->id,
                           .key = header.flow.key,
                           .data = entry->event == JOBQ_JOB_EVENT_DONE ? entry->data : txn->queue};
    return out->index >= 0;
}

/* Like append_event, for each of the encoded events of a message. */
static jobq__pending_flow_event **append_message(jobq__flow_updater *updater,
                                                 jobq__pending_flow_event **end, jobq_slice message)
{
    jobq__decoder in = jobq__decoder_of(message);
    jobq__flow_event event;

    while (in.n > 0 && !in.failed) {
        jobq__flow_event_decode(&in, &event);
        if (!in.failed)
            end = append_event(updater, end, &event);
    }
    if (in.failed)
        jobq__txn_fail_input(updater->txn);
    return end;
}

jobq__pending_flow_event *jobq__flows_collect_events(jobq__flow_updater *updater,
                                                     const jobq__round *round)
{
    jobq__pending_flow_event *first = NULL, **end = &first;
    jobq__flow_event event;

    for (size_t i = 0; i < round->entry_count; i++)
        jobq__message_prefetch(updater->txn, &round->entries[i]);
    for (size_t i = 0; i < round->entry_count; i++) {
        const jobq_journal_entry *entry = &round->entries[i];
        /* This is empty if the entry is not a message, or was received before. */
        const jobq_slice message = jobq__message_receive(updater->txn, entry);

        if (read_job_event(updater->txn, entry, &event))
            end = append_event(updater, end, &event);
        end = append_message(updater, end, message);
    }
    return first;
}
