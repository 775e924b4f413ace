/* SPDX-License-Identifier: MIT
 *
 * Advances flows (chains, batches and graphs of jobs) when their jobs, the "members", end.
 *
 * A flow's state and counters are one record, its "summary", which is stored in its "home" queue
 * (format.h). Workers do a queue's background work in "rounds", each of which is one transaction
 * (coordinator/round.h). A round calls jobq__flows_run, which:
 *
 * 1. turns the entries of the queue's journal (its event log) into events, such as "member 3 is
 *    done" or "cancel the flow";
 * 2. applies each event to its flow's counters, or forwards it if the home is another queue;
 * 3. runs the follow-up tasks, such as pushing the next job of a chain (tasks.c);
 * 4. derives each flow's state from its counters, and pushes the callbacks of finished flows;
 * 5. stores the summaries, and cancels the jobs of stopped flows (cancel_members.c).
 *
 * A flow is "stopped" if it was cancelled, or abandoned by its producer. It has a "parent" if a job
 * has started the members as its child jobs (parent.h). A parent that no longer waits "withdraws"
 * the flow, which cancels it; a retried parent "reopens" it.
 */
#include "orchestration/flows/advance.h"

#include "core/job/result.h"
#include "orchestration/flows/cancel_members.h"
#include "orchestration/flows/failure.h"
#include "orchestration/flows/parent.h"
#include "orchestration/flows/tasks.h"
#include "payload/header.h"
#include "util/error.h"
#include "util/str.h"

/* The most that one round takes from the journal. */
enum { MAX_EVENTS = 500, MAX_ENTRY_BYTES = 2 << 20 };

typedef struct pending_event {
    struct pending_event *next;
    jobq__flow_event event;
    /* NULL unless this queue is the flow's home and must apply the event. */
    jobq__loaded_flow *flow;
} pending_event;

size_t jobq__flows_limit_entries(const jobq_journal_entry *entries, size_t count, bool *is_full_out)
{
    size_t events = 0, bytes = 0;

    for (size_t i = 0; i < count; i++) {
        /* An entry about a single job counts once. A message can contain many events. */
        events += entries[i].event || entries[i].id.p ? 1 : jobq__message_event_count(&entries[i]);
        bytes += entries[i].header.n + entries[i].data.n;
        *is_full_out |= events > MAX_EVENTS || bytes > MAX_ENTRY_BYTES;
        if (i > 0 && (events > MAX_EVENTS || bytes > MAX_ENTRY_BYTES))
            return i;
    }
    return count;
}

/* ---- events of jobs -------------------------------------------------------------------------- */

static bool is_nil_result(jobq__txn *txn, jobq_slice stored)
{
    jobq__stored_result result;

    return jobq__stored_result_read(stored, &txn->batch.arena, &result) && !result.error.p &&
           (!result.body.p || jobq__slice_equal(result.body, jobq__slice_text(JOBQ__MSGPACK_NIL)));
}

static jobq_slice result_key(jobq__txn *txn, const jobq__flow_event *event)
{
    return jobq__member_result_key(txn, event->flow, event->key, event->index);
}

/* Whether the member is among the first of its batch, which appear in listings. Their results are
 * stored even if they are null, because the stored form also has the job's name and run time. */
static bool is_listed(int64_t index)
{
    return index < JOBQ_FLOW_LISTED_MEMBERS;
}

/* Counts a member as done, stores its result, and adds a task to start the members that waited for
 * it. Nothing waits for the members of a batch, or for those that were added to a running flow. */
static void complete_member(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                            const jobq__flow_event *event)
{
    jobq__txn *txn = updater->txn;
    const bool is_batch = flow->summary.kind == JOBQ_FLOW_BATCH;

    flow->summary.done++;
    if (event->data.n == 0) {
        jobq__member_result_put(txn, result_key(txn, event),
                                jobq__slice_text(JOBQ__RESULT_UNKNOWN));
    } else if (flow->summary.parent.p) {
        const jobq_slice result = jobq__child_result_reserve(txn, &flow->summary, event->data);

        jobq__member_result_put(txn, result_key(txn, event), result);
    } else if (!is_batch || is_listed(event->index) || !is_nil_result(txn, event->data)) {
        jobq__member_result_put(txn, result_key(txn, event), event->data);
    }
    if (is_batch || event->index >= JOBQ__FIRST_ADDED_INDEX)
        return;
    flow->summary.notifying++;
    jobq__task_add(updater,
                   (jobq__task){.type = JOBQ__TASK_NOTIFY, .flow = flow, .index = event->index});
}

/* Counts a dead or deleted member as failed, and triggers the `catch` callback. The member's
 * dependents need no change. They keep waiting for it, so a retry of the member resumes the
 * flow. */
static void fail_member(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                        const jobq__flow_event *event)
{
    flow->summary.failed++;
    jobq__member_result_put(updater->txn, result_key(updater->txn, event),
                            jobq__slice_text(JOBQ__RESULT_OF_FAILED));
    if (flow->summary.parent.p)
        jobq__child_failure_store(updater->txn, &flow->summary, event);
    if (jobq__flow_is_stopped(&flow->summary))
        return;
    if (!flow->summary.has_failure)
        flow->summary.failure = jobq__failure_capture(updater->txn, event);
    flow->summary.has_failure = true;
    jobq__flow_trigger_callback(updater, flow, JOBQ_FLOW_CATCH);
    if (flow->summary.cancels_on_failure)
        jobq__flow_stop(updater, flow, JOBQ_FLOW_CANCELLED);
}

/* Reverses fail_member for a dead member that was retried. */
static void revert_member_failure(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                  const jobq__flow_event *event)
{
    flow->summary.failed--;
    /* A retried child job may run only if its parent wants it, so a timer checks that. A parent
     * that already has the outcomes gets time to reopen the flow first. */
    if (flow->summary.is_reported)
        jobq__parent_watch_after(updater->txn, flow->id, JOBQ__MIN_WATCH_MS);
    else if (flow->summary.parent.p && jobq__flow_is_stopped(&flow->summary))
        jobq__parent_watch_after(updater->txn, flow->id, 0);
    if (jobq__slice_equal(flow->summary.failure.job_id, event->job_id))
        flow->summary.has_failure = false;
    flow->summary.finished_at_ms = 0;
    jobq__txn_delete(updater->txn, result_key(updater->txn, event));
}

/* Whether the member was deleted instead of being run, because its flow is stopped. */
static bool is_skip(const jobq__loaded_flow *flow, const jobq__flow_event *event)
{
    if (event->type == JOBQ_JOB_EVENT_CLEARED)
        return jobq__flow_is_stopped(&flow->summary) && !flow->summary.parent.p;
    return event->type == JOBQ_JOB_EVENT_DONE &&
           jobq__slice_equal(event->data, jobq__slice_text(JOBQ__RESULT_OF_SKIPPED));
}

/* Whether the member was deleted by a request to erase data (api/admin/erase.c). */
static bool is_erasure(jobq__txn *txn, const jobq__flow_event *event)
{
    return event->type == JOBQ_JOB_EVENT_CLEARED &&
           jobq__slice_equal(jobq__member_result_get(txn, result_key(txn, event)),
                             jobq__slice_text(JOBQ__RESULT_OF_ERASED));
}

/* Keeps the summary's counts of dead and cancelled jobs, and a key for each dead job. The key's
 * value is not empty if the job was counted as cancelled, so that this count can be reversed
 * too. */
static void track_dead_job(jobq__txn *txn, jobq__loaded_flow *flow, const jobq__flow_event *event)
{
    if (event->type == JOBQ_JOB_EVENT_DEAD) {
        const int64_t reason = event->count;
        const bool is_cancelled = reason == JOBQ_REASON_CANCELLED && !flow->summary.is_withdrawn;

        flow->summary.dead++;
        flow->summary.cancelled += is_cancelled;
        jobq__txn_put(txn, jobq__member_dead_key(txn, flow->id, event->job_id),
                      jobq__slice_text(is_cancelled ? "c" : ""));
    } else if (event->type == JOBQ_JOB_EVENT_RETRIED ||
               event->type == JOBQ_JOB_EVENT_DEAD_DELETED) {
        const jobq_slice key = jobq__member_dead_key(txn, flow->id, event->job_id);

        flow->summary.dead--;
        if (jobq__txn_get(txn, key).n > 0)
            flow->summary.cancelled--;
        else if (flow->summary.retrying > 0) /* a reopened flow awaits this many retries */
            flow->summary.retrying--;
        jobq__txn_delete(txn, key);
    }
}

static void apply_job_event(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                            const jobq__flow_event *event)
{
    track_dead_job(updater->txn, flow, event);
    if (event->index >= JOBQ__FIRST_CALLBACK_INDEX) {
        /* A dead callback may be retried, so it stays open until it is done or deleted. */
        if (event->type != JOBQ_JOB_EVENT_DEAD && event->type != JOBQ_JOB_EVENT_RETRIED)
            flow->summary.open_callbacks--;
    } else if (is_erasure(updater->txn, event)) {
        flow->summary.skipped++;
        /* Erasing data must not run callbacks, even if it finishes the flow. */
        flow->withholds_callbacks = !jobq__flow_has_active_members(&flow->summary);
    } else if (is_skip(flow, event)) {
        flow->summary.skipped++;
        jobq__member_result_put(updater->txn, result_key(updater->txn, event),
                                jobq__slice_text(JOBQ__RESULT_OF_SKIPPED));
    } else if (event->type == JOBQ_JOB_EVENT_DONE) {
        complete_member(updater, flow, event);
    } else if (event->type == JOBQ_JOB_EVENT_DEAD || event->type == JOBQ_JOB_EVENT_CLEARED) {
        fail_member(updater, flow, event);
    } else if (event->type == JOBQ_JOB_EVENT_RETRIED) {
        revert_member_failure(updater, flow, event);
    }
}

/* ---- events of clients ----------------------------------------------------------------------- */

/* Counts the members that the producer has just stored. It stores a large flow in several chunks.
 * The last one "seals" the flow, which can finish only after that. The first one sets a timer that
 * abandons the flow if the chunks stop coming. */
static void apply_chunk(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                        const jobq__flow_event *event)
{
    jobq__flow_summary *summary = &flow->summary;
    const int64_t now_ms = updater->txn->now_ms;
    jobq_slice queues = event->data, queue;

    summary->created = event->index;  /* the number of members so far */
    summary->started += event->count; /* how many this chunk has enqueued */
    summary->is_sealed |= event->type == JOBQ__FLOW_EVENT_SEAL;
    while (jobq__flow_next_queue(&queues, &queue))
        jobq__flow_note_queue(updater->txn, summary, queue);
    if (!summary->is_sealed && summary->last_chunk_at_ms == 0)
        jobq__task_defer(updater, &(jobq__task){.type = JOBQ__TASK_ABANDON, .flow = flow},
                         now_ms + JOBQ__ABANDON_AFTER_MS);
    summary->last_chunk_at_ms = now_ms;

    /* The flow was stopped before this chunk arrived, so its members must be cancelled too. */
    if (jobq__flow_is_stopped(summary) && event->count > 0)
        jobq__flow_stop(updater, flow, JOBQ_FLOW_CANCELLED);
}

/* Pushes a job that a running member has added to its flow. */
static void add_member(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                       const jobq__flow_event *event)
{
    jobq__flow_summary *summary = &flow->summary;
    jobq__decoder in = jobq__decoder_of(event->data);
    char id[JOBQ__MEMBER_ID_SIZE];
    jobq_push push;

    /* A running member normally keeps its flow from finishing. If the flow has finished, that
     * member had lost its lease, and its job is ignored. */
    jobq__decode_push(&in, &push);
    if (in.failed || summary->finished_at_ms > 0)
        return;

    jobq__member_id(flow->id, JOBQ__FIRST_ADDED_INDEX + summary->added++, push.queue, id);
    if (jobq__flow_is_stopped(summary))
        return;
    summary->started++;
    jobq__flow_note_queue(updater->txn, summary, push.queue);
    push.id = jobq__slice_text(id);
    jobq__encode_push(jobq__txn_encoder(updater->txn), &push);
    jobq__updater_route_event(updater,
                              &(jobq__flow_event){.type = JOBQ__FLOW_EVENT_PUSH,
                                                  .to = push.queue,
                                                  .data = jobq__txn_encoded(updater->txn)});
}

/* Applies an event in the flow's home queue. In CANCEL and WITHDRAW, `count` is 1 for a "hard"
 * cancellation, which also interrupts running jobs. */
static void apply_event(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                        const jobq__flow_event *event)
{
    if (flow->summary.is_discarded) /* it only waits to be deleted */
        return;
    switch (event->type) {
    case JOBQ__FLOW_EVENT_CHUNK:
    case JOBQ__FLOW_EVENT_SEAL:
        apply_chunk(updater, flow, event);
        break;
    case JOBQ__FLOW_EVENT_ABANDON:
        jobq__flow_abandon(updater, flow);
        break;
    case JOBQ__FLOW_EVENT_CANCEL:
        flow->summary.cancels_hard |= event->count;
        if (flow->summary.finished_at_ms == 0)
            jobq__flow_stop(updater, flow, JOBQ_FLOW_CANCELLED);
        break;
    case JOBQ__FLOW_EVENT_WITHDRAW:
        if (event->index < flow->summary.generation) /* sent before the flow was reopened */
            break;
        flow->summary.cancels_hard |= event->count;
        jobq__flow_withdraw(updater, flow);
        break;
    case JOBQ__FLOW_EVENT_ADD:
        add_member(updater, flow, event);
        break;
    default:
        apply_job_event(updater, flow, event);
    }
}

/* Derives the state from the counters, once all events of the round have been applied. If the flow
 * has finished, this also triggers its callbacks and the report to its parent. */
static void update_state(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__flow_summary *summary = &flow->summary;
    const bool is_finished = summary->is_sealed && !jobq__flow_has_active_members(summary) &&
                             summary->notifying <= 0 && summary->retrying <= 0;
    /* A flow that is not stopped skips only erased members, and those do not make it fail. */
    const bool is_complete = summary->done + summary->skipped >= summary->created + summary->added;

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

    /* Reporting to the parent cannot be undone, so it waits for the commit of this round. */
    if (summary->finished_at_ms == 0 && summary->parent.p)
        jobq__task_defer(updater, &(jobq__task){.type = JOBQ__TASK_REPORT, .flow = flow},
                         updater->txn->now_ms);
    if (summary->finished_at_ms == 0)
        summary->finished_at_ms = updater->txn->now_ms;
    if (summary->state == JOBQ_FLOW_DONE)
        jobq__flow_trigger_callback(updater, flow, JOBQ_FLOW_THEN);
    jobq__flow_trigger_callback(updater, flow, JOBQ_FLOW_FINALLY);
}

static void schedule_expiry(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__flow_summary *summary = &flow->summary;

    if (summary->expires_at_ms == 0 && jobq__flow_may_expire(summary)) {
        summary->expires_at_ms = updater->txn->now_ms + summary->keep_for_ms;
        jobq__task_defer(updater, &(jobq__task){.type = JOBQ__TASK_EXPIRE, .flow = flow},
                         summary->expires_at_ms);
    }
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

static void store_flow(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__txn *txn = updater->txn;
    const bool is_unfinished =
        flow->is_unreadable || (flow->exists && flow->summary.finished_at_ms == 0);

    /* The key's existence marks the flow as unfinished. NULL deletes it. */
    jobq__txn_put(txn, jobq__flow_unfinished_key(txn, flow->id),
                  jobq__slice_text(is_unfinished ? "" : NULL));
    if (!flow->exists)
        return;
    schedule_expiry(updater, flow);
    flow->summary.changed_at_ms = txn->now_ms;
    jobq__flow_summary_put(txn, &flow->summary);
}

/* Applies or forwards an event. The event of an unreadable flow is dropped and reported, because
 * keeping its journal entry for later would hold up limits and other flows. */
static void dispatch_event(jobq__flow_updater *updater, const pending_event *pending)
{
    jobq__loaded_flow *flow = pending->flow;

    if (!flow)
        jobq__updater_route_event(updater, &pending->event);
    else if (flow->is_unreadable)
        jobq__flow_report_damage(updater, flow, "its count of members");
    else if (flow->exists)
        apply_event(updater, flow, &pending->event);
}

/* Appends the event to the list that ends at `end`, and returns the new end. Also adds its flow to
 * those that the round loads. */
static pending_event **append_event(jobq__flow_updater *updater, pending_event **end,
                                    const jobq__flow_event *event)
{
    pending_event *pending = jobq__txn_alloc(updater->txn, sizeof(*pending));
    const jobq__loaded_flow *previous_first = updater->flows;
    const bool is_for_home = event->type < JOBQ__FLOW_EVENT_PUSH; /* format.h lists those first */
    bool is_first_of_flow;

    if (!pending)
        return end;
    pending->event = *event;
    if (is_for_home && jobq__slice_equal(event->to, updater->txn->queue))
        pending->flow = jobq__updater_get_flow(updater, event->flow);
    is_first_of_flow = updater->flows != previous_first; /* a new flow is prepended */

    /* Prefetch what applying the event will read. A done member's dependents are prefetched only
     * for the first event of a flow: that suffices for a chain, and a batch has none. */
    if (is_first_of_flow && event->type == JOBQ_JOB_EVENT_DONE)
        jobq__txn_prefetch(updater->txn,
                           jobq__member_node_key(updater->txn, event->flow, event->index));
    if (pending->flow &&
        (event->type == JOBQ_JOB_EVENT_RETRIED || event->type == JOBQ_JOB_EVENT_DEAD_DELETED))
        jobq__txn_prefetch(updater->txn,
                           jobq__member_dead_key(updater->txn, event->flow, event->job_id));
    if (pending->flow && event->type == JOBQ_JOB_EVENT_CLEARED)
        jobq__txn_prefetch(updater->txn, result_key(updater->txn, event));
    *end = pending;
    return &pending->next;
}

/* Turns a journal entry into an event. Returns false if it is not about a member or callback. */
static bool read_job_event(jobq__txn *txn, const jobq_journal_entry *entry, jobq__flow_event *out)
{
    jobq__header header = {0};

    if (!entry->event)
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

/* Returns the events in the order of the journal. */
static pending_event *collect_events(jobq__flow_updater *updater, const jobq__round *round)
{
    pending_event *first = NULL, **end = &first;
    jobq__flow_event event;

    for (size_t i = 0; i < round->entry_count; i++)
        jobq__message_prefetch(updater->txn, &round->entries[i]);
    for (size_t i = 0; i < round->entry_count; i++) {
        jobq__decoder in =
            jobq__decoder_of(jobq__message_receive(updater->txn, &round->entries[i]));

        if (read_job_event(updater->txn, &round->entries[i], &event))
            end = append_event(updater, end, &event);
        while (in.n > 0 && !in.failed) {
            jobq__flow_event_decode(&in, &event);
            if (!in.failed)
                end = append_event(updater, end, &event);
        }
        if (in.failed)
            jobq__txn_fail_input(updater->txn);
    }
    return first;
}

static bool is_flow_timer(const jobq__timer *timer)
{
    return timer->owner == JOBQ__OWNER_FLOWS && timer->subject.n > 0;
}

/* A timer's `subject` is its payload. For flows, it begins with the type of the task. */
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
    jobq__tasks_run(&updater); /* the callbacks of the flows that have just finished */

    for (jobq__loaded_flow *flow = updater.flows; flow; flow = flow->next)
        store_flow(&updater, flow);
    for (size_t i = 0; i < round->timer_count; i++)
        if (is_cancellation_timer(&round->timers[i]))
            jobq__cancel_members_continue(&updater, round->timers[i].subject);
    return updater.woken;
}
