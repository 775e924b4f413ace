/* SPDX-License-Identifier: MIT
 *
 * A round applies all events to the summaries, and then runs the resulting tasks. The chain Resize
 * -> Upload takes two rounds:
 *
 *                        round 1: "Resize is done"   round 2: "Upload is done"
 *     load_flow          started = 1, done = 0       started = 2, done = 1
 *     dispatch_event     done = 1                    done = 2
 *     jobq__tasks_run    pushes Upload; started = 2  finds no successor
 *     update_state       RUNNING                     DONE
 *     jobq__tasks_run                                pushes the callbacks `then` and `finally`
 *     store_flow         saves the summary           saves the summary
 */
#include "orchestration/flows/advance.h"

#include "orchestration/flows/apply.h"
#include "orchestration/flows/cancel_members.h"
#include "orchestration/flows/parent.h"
#include "orchestration/flows/tasks.h"
#include "payload/header.h"
#include "util/str.h"

/* The most that one round takes from the journal. */
enum { MAX_EVENTS = 500, MAX_ENTRY_BYTES = 2 << 20 };

typedef struct pending_event {
    struct pending_event *next;
    jobq__flow_event event;
    /* NULL unless this queue is the flow's home and must apply the event. */
    jobq__loaded_flow *flow;
} pending_event;

/* ---- reading ahead --------------------------------------------------------------------------- */

void jobq__flows_note_done_member(const jobq_record *job, jobq__arena *arena,
                                  jobq__done_member *out)
{
    jobq__header header = {0};
    int64_t index;

    if (!job->journaled || jobq__header_read(job->header, arena, &header) < 0)
        return;
    index = jobq__member_index(header.flow.id, job->id);
    if (index < 0 || !jobq__slice_equal(header.flow.home, job->queue))
        return;
    jobq__format(out->flow, sizeof(out->flow), "%.*s", (int)header.flow.id.n,
                 (const char *)header.flow.id.p);
    out->index = index;
}

/* In a chain, the next node has the job to push. */
void jobq__flows_prefetch(jobq__txn *txn, const jobq__done_member *member)
{
    const jobq_slice flow = jobq__slice_text(member->flow);

    if (flow.n == 0)
        return;
    jobq__txn_prefetch(txn, jobq__flow_summary_key(txn, flow));
    jobq__txn_prefetch(txn, jobq__flow_unfinished_key(txn, flow));
    jobq__txn_prefetch(txn, jobq__member_node_key(txn, flow, member->index));
    if (member->index < JOBQ__FIRST_ADDED_INDEX)
        jobq__txn_prefetch(txn, jobq__member_node_key(txn, flow, member->index + 1));
}

/* ---- collecting the events ------------------------------------------------------------------- */

/* Queues forward events to each other in messages. Take the chain Prepare, Export, Send, whose
 * first job runs in "default" and the others in "mail":
 *
 *     journal of   entry                    event       event->to   the round then
 *     mail         the job Export is done   DONE        default     forwards the event
 *     default      a message from mail      DONE        default     updates the chain, sends PUSH
 *     mail         a message from default   PUSH Send   mail        pushes Send
 *
 * An entry about a job is one event, whereas a message can have many. Clients send messages too,
 * for example to cancel a flow. */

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
static pending_event **append_event(jobq__flow_updater *updater, pending_event **end,
                                    const jobq__flow_event *event)
{
    pending_event *pending = jobq__txn_alloc(updater->txn, sizeof(*pending));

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
static pending_event **append_message(jobq__flow_updater *updater, pending_event **end,
                                      jobq_slice message)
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

/* Returns the events of the round's entries, in order, as a list that the transaction owns. Adds
 * their flows to updater->flows, for the caller to load. */
static pending_event *collect_events(jobq__flow_updater *updater, const jobq__round *round)
{
    pending_event *first = NULL, **end = &first;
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

/* ---- the round ------------------------------------------------------------------------------- */

static void load_flow(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__txn *txn = updater->txn;

    flow->exists = jobq__flow_summary_get(txn, flow->id, &flow->summary);
    flow->is_unreadable = !flow->exists && jobq__flow_exists(txn, flow->id);
    if (flow->is_unreadable)
        jobq__format(updater->warning, updater->warning_size,
                     "flow \"%.*s\" in queue \"%.*s\" is damaged or was written by a later "
                     "version; upgrade, or cancel the flow",
                     (int)flow->id.n, (const char *)flow->id.p, (int)txn->queue.n,
                     (const char *)txn->queue.p);
}

static void apply_event(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                        const jobq__flow_event *event)
{
    const bool is_request = event->type >= JOBQ__FLOW_EVENT_CHUNK;

    if (flow->summary.is_discarded) /* the flow was damaged */
        return;
    if (is_request)
        jobq__flow_apply_request(updater, flow, event);
    else
        jobq__flow_apply_job_event(updater, flow, event);
}

/* Applies or forwards an event. The journal is consumed in order, so keeping the event of an
 * unreadable flow for later would hold up all of the queue's background work. Such an event is
 * dropped, and the flow's counts are reported as damaged. */
static void dispatch_event(jobq__flow_updater *updater, const pending_event *pending)
{
    jobq__loaded_flow *flow = pending->flow;

    if (!flow) /* the event does not change a flow that this queue stores */
        jobq__updater_route_event(updater, &pending->event);
    else if (flow->is_unreadable)
        jobq__flow_report_damage(updater, flow, "its count of members");
    else if (flow->exists)
        apply_event(updater, flow, &pending->event);
}

/* Derives the state from the counters, once all events of the round have been applied. A stopped
 * flow keeps its state. */
static void update_state(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__flow_summary *summary = &flow->summary;
    /* Even if no member is queued or running, more can follow. The producer may still be storing
     * them (!is_sealed), a task may have yet to push the successors of a done one (notifying), or
     * dead ones may be about to run again (dead_to_retry). */
    const bool is_finished = summary->is_sealed && !jobq__flow_has_active_members(summary) &&
                             summary->notifying <= 0 && summary->dead_to_retry <= 0 &&
                             jobq__flow_pending_cancelled(summary) <= 0;
    const int64_t member_count = summary->created + summary->added;
    const bool is_complete = summary->done >= member_count;

    if (!jobq__flow_is_stopped(summary)) {
        if (is_finished)
            summary->state = is_complete ? JOBQ_FLOW_DONE : JOBQ_FLOW_FAILED;
        else
            summary->state = JOBQ_FLOW_RUNNING;
    }

    if (!is_finished) {
        summary->finished_at_ms = 0;
        return;
    }

    if (summary->finished_at_ms == 0) { /* it has finished in this round */
        summary->finished_at_ms = updater->txn->now_ms;
        if (summary->parent.p)
            jobq__parent_schedule_report(updater, flow);
    }
    /* A callback that was triggered before does not run again. */
    if (summary->state == JOBQ_FLOW_DONE)
        jobq__flow_trigger_callback(updater, flow, JOBQ_FLOW_THEN);
    jobq__flow_trigger_callback(updater, flow, JOBQ_FLOW_FINALLY);
}

/* Schedules the deletion of a finished flow that no job needs any more. */
static void schedule_expiry(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__flow_summary *summary = &flow->summary;

    if (summary->expires_at_ms == 0 && jobq__flow_may_expire(summary)) {
        summary->expires_at_ms = updater->txn->now_ms + summary->keep_for_ms;
        jobq__task_defer(updater, &(jobq__task){.type = JOBQ__TASK_EXPIRE, .flow = flow},
                         summary->expires_at_ms);
    }
}

static void store_flow(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__txn *txn = updater->txn;
    const bool is_unfinished =
        flow->is_unreadable || (flow->exists && flow->summary.finished_at_ms == 0);

    /* NULL deletes the key. */
    jobq__txn_put(txn, jobq__flow_unfinished_key(txn, flow->id),
                  jobq__slice_text(is_unfinished ? "" : NULL));
    if (!flow->exists)
        return;
    schedule_expiry(updater, flow);
    flow->summary.changed_at_ms = txn->now_ms;
    jobq__flow_summary_put(txn, &flow->summary);
}

static bool is_flow_timer(const jobq__timer *timer)
{
    return timer->owner == JOBQ__OWNER_FLOWS && timer->subject.n > 0;
}

/* The first byte of a flow timer's subject is the type of its task. */
static bool is_cancellation_timer(const jobq__timer *timer)
{
    return is_flow_timer(timer) && *(const char *)timer->subject.p == JOBQ__TASK_CANCEL_MEMBERS;
}

static void resume_tasks(jobq__flow_updater *updater, const jobq__round *round)
{
    for (size_t i = 0; i < round->timer_count; i++)
        if (is_flow_timer(&round->timers[i]) && !is_cancellation_timer(&round->timers[i]))
            jobq__task_resume(updater, round->timers[i].subject);
}

size_t jobq__flows_run(const jobq__round *round, jobq__outbox *outbox, char *warning, size_t size)
{
    jobq__txn *txn = round->txn;
    jobq__flow_updater updater = {.txn = txn, .outbox = outbox, .has_backlog = round->has_backlog};
    const pending_event *events;

    updater.warning = warning;
    updater.warning_size = size;
    updater.tasks_end = &updater.tasks;

    resume_tasks(&updater, round);
    events = collect_events(&updater, round);
    for (jobq__loaded_flow *flow = updater.flows; flow; flow = flow->next)
        load_flow(&updater, flow);
    for (; events; events = events->next)
        dispatch_event(&updater, events);
    jobq__tasks_run(&updater);

    for (jobq__loaded_flow *flow = updater.flows; flow; flow = flow->next)
        if (flow->exists)
            update_state(&updater, flow);
    jobq__tasks_run(&updater); /* the callbacks and reports of the flows that have just finished */

    for (jobq__loaded_flow *flow = updater.flows; flow; flow = flow->next)
        store_flow(&updater, flow);
    for (size_t i = 0; i < round->timer_count; i++)
        if (is_cancellation_timer(&round->timers[i]))
            jobq__cancel_members_continue(&updater, round->timers[i].subject);
    return updater.woken_parents;
}
