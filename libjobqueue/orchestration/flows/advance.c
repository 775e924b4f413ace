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
 * The callbacks are `then`, `catch` and `finally`, as in a Laravel batch, and run as jobs too. A
 * flow is "stopped" if it was cancelled, or if its producer gave up before storing all members.
 *
 * The child jobs that a job starts and waits for are also a batch, and that job is the batch's
 * "parent" (parent.h). When the batch finishes, its results are reported to the parent. If the
 * parent stops waiting first, for example because it was cancelled, it "withdraws" the batch, which
 * cancels the children. If the parent is retried later, it "reopens" the batch and retries them.
 *
 * Start reading at jobq__flows_run, at the end. The `updater` holds the flows and tasks of the
 * round. Functions return no errors, because the transaction (`txn`) keeps the first one.
 */
#include "orchestration/flows/advance.h"

#include "core/job/result.h"
#include "orchestration/flows/cancel_members.h"
#include "orchestration/flows/failure.h"
#include "orchestration/flows/parent.h"
#include "orchestration/flows/tasks.h"
#include "orchestration/flows/withdraw.h"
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

/* Returns how many of the journal's entries fit into one round, and sets *is_full_out if they
 * exceed its limits. An entry is either about one job of this queue, or is a message with any
 * number of events from a client or another queue. */
size_t jobq__flows_limit_entries(const jobq_journal_entry *entries, size_t count, bool *is_full_out)
{
    size_t events = 0, bytes = 0;

    for (size_t i = 0; i < count; i++) {
        const bool is_about_job = entries[i].event || entries[i].id.p;

        events += is_about_job ? 1 : jobq__message_event_count(&entries[i]);
        bytes += entries[i].header.n + entries[i].data.n;
        if (events > MAX_EVENTS || bytes > MAX_ENTRY_BYTES) {
            *is_full_out = true;
            if (i > 0) /* the first entry is taken whatever its size */
                return i;
        }
    }
    return count;
}

/* ---- results of members ---------------------------------------------------------------------- */

/* A flow stores the return value of each member, for later members and for callbacks to read. If a
 * member has none, a marker such as JOBQ__RESULT_OF_FAILED is stored in its place and says why. */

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

/* Whether a result need not be stored. A large batch omits null results, except for its first
 * members: listings show those, and take the job's name and run time from the stored result. */
static bool can_omit_result(jobq__txn *txn, const jobq__flow_summary *summary, int64_t member_index,
                            jobq_slice result)
{
    return summary->kind == JOBQ_FLOW_BATCH && member_index >= JOBQ_FLOW_LISTED_MEMBERS &&
           is_nil_result(txn, result);
}

static void store_result(jobq__txn *txn, jobq__flow_summary *summary, const jobq__flow_event *event)
{
    jobq_slice result = event->data;

    if (result.n == 0) {
        result = jobq__slice_text(JOBQ__RESULT_UNKNOWN);
    } else if (summary->parent.p) {
        /* The results for a parent have a total size limit. Beyond it, an error is stored. */
        result = jobq__child_result_limit(txn, summary, result);
    } else if (can_omit_result(txn, summary, event->index, result)) {
        return;
    }
    jobq__member_result_put(txn, result_key(txn, event), result);
}

/* ---- events of jobs -------------------------------------------------------------------------- */

/* In these events, `index` is the job's number within its flow, and its range tells the kind of
 * job. The producer's members count from 0, members that were added while the flow ran from
 * JOBQ__FIRST_ADDED_INDEX, and callbacks from JOBQ__FIRST_CALLBACK_INDEX. */

/* Counts a member as done, stores its result, and adds a task to start the members that waited for
 * it. Nothing waits for the members of a batch, or for those that were added to a running flow. */
static void complete_member(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                            const jobq__flow_event *event)
{
    const bool was_added = event->index >= JOBQ__FIRST_ADDED_INDEX;

    flow->summary.done++;
    store_result(updater->txn, &flow->summary, event);
    if (flow->summary.kind == JOBQ_FLOW_BATCH || was_added)
        return;
    flow->summary.notifying++; /* keeps the flow from finishing until the task has run */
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

/* Called when a dead member is retried. If it is a child job, its parent may no longer wait for it.
 * This sets a timer that checks the parent, and cancels the child again if it is unwanted.
 *
 * Suppose that the child's failure was reported and made the parent fail too. An operator may retry
 * first the child and then the parent, so the check is delayed to leave time for that. Otherwise, a
 * stopped flow is checked at once. */
static void schedule_parent_check(jobq__txn *txn, const jobq__loaded_flow *flow)
{
    if (flow->summary.is_reported)
        jobq__parent_watch_after(txn, flow->id, JOBQ__MIN_WATCH_MS);
    else if (flow->summary.parent.p && jobq__flow_is_stopped(&flow->summary))
        jobq__parent_watch_after(txn, flow->id, /* ms */ 0);
}

/* Reverses fail_member for a dead member that was retried. */
static void revert_member_failure(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                  const jobq__flow_event *event)
{
    flow->summary.failed--;
    schedule_parent_check(updater->txn, flow);
    if (jobq__slice_equal(flow->summary.failure.job_id, event->job_id))
        flow->summary.has_failure = false;
    flow->summary.finished_at_ms = 0; /* the flow is unfinished again */
    jobq__txn_delete(updater->txn, result_key(updater->txn, event));
}

/* Whether the member did not run because its flow is stopped. Either it was deleted from its queue
 * (CLEARED), or a worker fetched it and completed it with a marker as its result. A deleted child
 * job counts as failed instead. */
static bool is_skip(const jobq__loaded_flow *flow, const jobq__flow_event *event)
{
    if (event->type == JOBQ_JOB_EVENT_CLEARED)
        return jobq__flow_is_stopped(&flow->summary) && !flow->summary.parent.p;
    return event->type == JOBQ_JOB_EVENT_DONE &&
           jobq__slice_equal(event->data, jobq__slice_text(JOBQ__RESULT_OF_SKIPPED));
}

/* Whether the member was deleted by a request to erase data, such as one user's. Such a request
 * stores a marker as the member's result before it deletes the job (api/admin/erase.c). */
static bool is_erasure(jobq__txn *txn, const jobq__flow_event *event)
{
    return event->type == JOBQ_JOB_EVENT_CLEARED &&
           jobq__slice_equal(jobq__member_result_get(txn, result_key(txn, event)),
                             jobq__slice_text(JOBQ__RESULT_OF_ERASED));
}

/* Counts a dead (permanently failed) job, and stores a key for it. The value "c" tells
 * remove_dead_job that the job was also counted in `cancelled`.
 *
 * Reopening a flow retries its dead children except those in `cancelled`. A child that was
 * cancelled by its parent's withdrawal must be retried, and so is not counted there. */
static void add_dead_job(jobq__txn *txn, jobq__loaded_flow *flow, const jobq__flow_event *event)
{
    const int64_t reason = event->count;
    const bool is_cancelled = reason == JOBQ_REASON_CANCELLED && !flow->summary.is_withdrawn;

    flow->summary.dead++;
    flow->summary.cancelled += is_cancelled;
    jobq__txn_put(txn, jobq__member_dead_key(txn, flow->id, event->job_id),
                  jobq__slice_text(is_cancelled ? "c" : ""));
}

/* Reverses add_dead_job. A reopened flow counts in `dead_to_retry` the dead jobs that have yet to
 * be retried, so that it does not finish again before they have run. */
static void remove_dead_job(jobq__txn *txn, jobq__loaded_flow *flow, const jobq__flow_event *event)
{
    const jobq_slice key = jobq__member_dead_key(txn, flow->id, event->job_id);
    const bool was_cancelled = jobq__txn_get(txn, key).n > 0;

    flow->summary.dead--;
    if (was_cancelled)
        flow->summary.cancelled--;
    else if (flow->summary.dead_to_retry > 0)
        flow->summary.dead_to_retry--;
    jobq__txn_delete(txn, key);
}

static bool removes_dead_job(const jobq__flow_event *event)
{
    return event->type == JOBQ_JOB_EVENT_RETRIED || event->type == JOBQ_JOB_EVENT_DEAD_DELETED;
}

/* Updates the counters for what has happened to a member or callback: it is DONE or DEAD, it was
 * deleted from its queue (CLEARED), or it was dead and has been RETRIED or deleted
 * (DEAD_DELETED). */
static void apply_job_event(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                            const jobq__flow_event *event)
{
    const bool is_callback = event->index >= JOBQ__FIRST_CALLBACK_INDEX;

    if (event->type == JOBQ_JOB_EVENT_DEAD)
        add_dead_job(updater->txn, flow, event);
    else if (removes_dead_job(event))
        remove_dead_job(updater->txn, flow, event);

    if (is_callback) {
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
    const int64_t members_so_far = event->index, newly_enqueued = event->count;
    jobq_slice queues = event->data, queue;

    summary->created = members_so_far;
    summary->started += newly_enqueued; /* a member counts as started once it is in a queue */
    summary->is_sealed |= event->type == JOBQ__FLOW_EVENT_SEAL;
    while (jobq__flow_next_queue(&queues, &queue))
        jobq__flow_note_queue(updater->txn, summary, queue);
    if (!summary->is_sealed && summary->last_chunk_at_ms == 0) /* the first of several chunks */
        jobq__task_defer(updater, &(jobq__task){.type = JOBQ__TASK_ABANDON, .flow = flow},
                         now_ms + JOBQ__ABANDON_AFTER_MS);
    summary->last_chunk_at_ms = now_ms;

    /* The flow was stopped before this chunk arrived, so its members must be cancelled too. */
    if (jobq__flow_is_stopped(summary) && newly_enqueued > 0)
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

    /* A running member normally keeps its flow from finishing. If the flow has finished anyway, the
     * request came from a worker that had lost the member's lease, and is ignored. */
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

static void cancel_flow(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                        int64_t interrupts_jobs)
{
    flow->summary.cancels_hard |= interrupts_jobs;
    if (flow->summary.finished_at_ms == 0)
        jobq__flow_stop(updater, flow, JOBQ_FLOW_CANCELLED);
}

/* Reopening a flow increments its generation. A withdrawal that was sent before the reopening and
 * arrives after it must not cancel the retried children. */
static void withdraw_flow(jobq__flow_updater *updater, jobq__loaded_flow *flow, int64_t generation,
                          int64_t interrupts_jobs)
{
    if (generation < flow->summary.generation)
        return;
    flow->summary.cancels_hard |= interrupts_jobs;
    jobq__flow_withdraw(updater, flow);
}

/* Applies an event in the flow's home queue. An event's `index`, `count` and `data` are general
 * arguments, whose meaning depends on its type. */
static void apply_event(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                        const jobq__flow_event *event)
{
    if (flow->summary.is_discarded) /* the flow was damaged or is being erased */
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
        cancel_flow(updater, flow, /* interrupts_jobs */ event->count);
        break;
    case JOBQ__FLOW_EVENT_WITHDRAW:
        withdraw_flow(updater, flow, /* generation */ event->index,
                      /* interrupts_jobs */ event->count);
        break;
    case JOBQ__FLOW_EVENT_ADD:
        add_member(updater, flow, event);
        break;
    default:
        apply_job_event(updater, flow, event);
    }
}

/* ---- finishing a flow ------------------------------------------------------------------------ */

/* Derives the state from the counters, once all events of the round have been applied. If the flow
 * has finished, this also triggers its callbacks and the report to its parent. */
static void update_state(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__flow_summary *summary = &flow->summary;
    /* A flow has finished when no member is queued or running, and none is still to come: from the
     * producer, as the dependent of a done member, or as a retry after a reopening. */
    const bool is_finished = summary->is_sealed && !jobq__flow_has_active_members(summary) &&
                             summary->notifying <= 0 && summary->dead_to_retry <= 0;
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

/* ---- loading and storing flows --------------------------------------------------------------- */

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

    /* `jobqueue doctor` finds the unfinished flows by this empty key. NULL deletes the key. */
    jobq__txn_put(txn, jobq__flow_unfinished_key(txn, flow->id),
                  jobq__slice_text(is_unfinished ? "" : NULL));
    if (!flow->exists)
        return;
    schedule_expiry(updater, flow);
    flow->summary.changed_at_ms = txn->now_ms;
    jobq__flow_summary_put(txn, &flow->summary);
}

/* ---- collecting and dispatching events ------------------------------------------------------- */

/* Applies or forwards an event. The journal is consumed in order, so keeping the event of an
 * unreadable flow for later would hold up all of the queue's background work. Such an event is
 * dropped, and the flow's counts are reported as damaged. */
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

/* Announces the keys that applying the event will read, so that they are fetched together. */
static void prefetch_for_event(jobq__txn *txn, const pending_event *pending, bool is_first_of_flow)
{
    const jobq__flow_event *event = &pending->event;

    /* A member's "node" is the record that lists the members that wait for it. The kind of the flow
     * is not known yet, so only one node per flow is prefetched: a chain needs no more, and a batch
     * has no nodes. */
    if (is_first_of_flow && event->type == JOBQ_JOB_EVENT_DONE)
        jobq__txn_prefetch(txn, jobq__member_node_key(txn, event->flow, event->index));
    if (pending->flow && removes_dead_job(event))
        jobq__txn_prefetch(txn, jobq__member_dead_key(txn, event->flow, event->job_id));
    if (pending->flow && event->type == JOBQ_JOB_EVENT_CLEARED) /* for is_erasure */
        jobq__txn_prefetch(txn, result_key(txn, event));
}

/* Appends the event to the list that ends at `end`, and returns the new end. Also adds its flow to
 * those that the round loads. */
static pending_event **append_event(jobq__flow_updater *updater, pending_event **end,
                                    const jobq__flow_event *event)
{
    pending_event *pending = jobq__txn_alloc(updater->txn, sizeof(*pending));
    const jobq__loaded_flow *previous_first = updater->flows;
    /* The types before PUSH change the summary. The others act on the queue of a member. */
    const bool is_for_home = event->type < JOBQ__FLOW_EVENT_PUSH;
    bool is_first_of_flow;

    if (!pending)
        return end;
    pending->event = *event;
    if (is_for_home && jobq__slice_equal(event->to, updater->txn->queue))
        pending->flow = jobq__updater_get_flow(updater, event->flow);
    is_first_of_flow = updater->flows != previous_first; /* a new flow is prepended */
    prefetch_for_event(updater->txn, pending, is_first_of_flow);

    *end = pending;
    return &pending->next;
}

/* Turns a journal entry into an event. Returns false if it is not about a member or callback. The
 * event's `data` is the result of a done job. For other jobs it is their queue, where the home
 * queue can look up the error. */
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

/* Returns the events in the order of the journal. An entry yields either one job event, or the
 * events of a message. jobq__message_receive returns nothing for other entries and for
 * duplicates. */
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

/* ---- the round ------------------------------------------------------------------------------- */

static bool is_flow_timer(const jobq__timer *timer)
{
    return timer->owner == JOBQ__OWNER_FLOWS && timer->subject.n > 0;
}

/* Whether the timer continues to cancel the jobs of a stopped flow, which can take many rounds. A
 * timer's `subject` is its payload. For flows, its first byte is the type of the task. */
static bool is_cancellation_timer(const jobq__timer *timer)
{
    return is_flow_timer(timer) && *(const char *)timer->subject.p == JOBQ__TASK_CANCEL_MEMBERS;
}

/* Takes up the tasks that earlier rounds have deferred, and whose timers are now due. */
static void resume_tasks(jobq__flow_updater *updater, const jobq__round *round)
{
    for (size_t i = 0; i < round->timer_count; i++)
        if (is_flow_timer(&round->timers[i]) && !is_cancellation_timer(&round->timers[i]))
            jobq__task_resume(updater, round->timers[i].subject);
}

/* Returns how many parents were woken because their child jobs have ended. Events for other queues
 * go into `outbox`, and a log line about a problem goes into `warning`. */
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
    return updater.woken_parents;
}
