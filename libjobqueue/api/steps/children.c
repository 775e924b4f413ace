/* SPDX-License-Identifier: MIT
 *
 * Pushes the child jobs that a handler calls and waits for (call.c). They are stored as the members
 * of a batch, one kind of "flow". In the flow's "summary" record, `created` is the number of
 * children, and `started` is how many of them have been pushed.
 *
 * The children are pushed in chunks, and the last chunk marks the flow as complete ("sealed"). A
 * worker that has lost the parent's lease may still be pushing while its successor does the same.
 * Each chunk is therefore stored under the queue's lock, and continues from the count in the
 * summary, so that no child is pushed twice. A chunk changes only the parent's queue. Children for
 * other queues are stored as events, which jobq__coordinator_catch_up forwards.
 *
 * A parent that stops waiting "withdraws" (cancels) the flow. If the parent is retried, it reopens
 * the same flow with a higher "generation", and the dead children are retried.
 */
#include "api/steps/children.h"

#include "api/flows/create.h"
#include "api/flows/flows.h"
#include "core/job/description.h"
#include "driver/lane.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/index.h"
#include "orchestration/coordinator/txn/outbox.h"
#include "orchestration/flows/parent.h"
#include "orchestration/limits/rules.h"

enum { KEEP_FOR_MS = 24 * 3600 * 1000 };

typedef struct {
    const jobq__children *children;
    /* Set by each store_chunk: */
    bool is_sealed;  /* no children remain to be pushed */
    bool has_events; /* the chunk has children for other queues */
    bool must_retry; /* the reopened flow has dead children */
} push_state;

typedef struct {
    jobq__event_list events;
    jobq_slice ordered_group; /* caches read_ordered_group; NULL until it is needed */
} chunk;

/* Copies the parent's context to the child, except for the keys that begin with "$", which describe
 * the parent itself. Errors are ignored: the child keeps a key that it has already, and goes
 * without one that does not fit. */
static void inherit_context(const jobq_job *parent, jobq_message *child_message)
{
    jobq__member_inherit_trace(parent, child_message);
    for (size_t i = 0; i < parent->header.context_count; i++) {
        const jobq__pair *pair = &parent->header.context[i];

        if (!jobq__slice_equal(pair->key, jobq__slice_text("tracestate")) &&
            *(const char *)pair->key.p != '$')
            jobq_message_add_context(child_message, pair->key.p, pair->key.n, pair->value.p,
                                     pair->value.n);
    }
    jobq__error_clear();
}

int jobq__child_prepare(const jobq__store *store, const jobq__children *children, size_t index,
                        jobq_push *push)
{
    const jobq_job *parent = children->parent;
    const jobq__flow_link link = {.id = children->flow, .home = parent->queue};
    jobq_message *child_message = children->messages[index];
    int rc;

    inherit_context(parent, child_message);
    child_message->inherited = (jobq__inherited_tags){.tags = parent->header.tags};
    rc = jobq__member_prepare(store, child_message, parent->queue.p, jobq__job_max_result(parent),
                              link, (int64_t)index, push);
    if (!jobq__conf_is_set(child_message->options, priority))
        push->priority = parent->priority;
    return rc;
}

/* Returns the summary of a new flow, which the caller stores. Also writes a description of the
 * parent, lists the flow as unfinished, and sets a timer that checks that the parent still
 * waits. */
static jobq__flow_summary begin_flow(jobq__txn *txn, const jobq__children *children)
{
    const jobq__flow_summary summary = {
        .id = children->flow,
        .name = jobq__slice_text(jobq__buf_text(&children->messages[0]->name)),
        .parent = jobq__slice_text(children->parent->id),
        .kind = JOBQ_FLOW_BATCH,
        .keep_for_ms = KEEP_FOR_MS,
        .keep_dead_ms = children->parent->policy.keep_dead_ms,
        .created = (int64_t)children->count,
        .created_at_ms = txn->now_ms};
    const jobq_slice parent_key = jobq__flow_parent_key(txn, summary.id);

    jobq__job_describe(jobq__txn_encoder(txn), children->parent, (jobq__stored_result){0});
    jobq__txn_put(txn, parent_key, jobq__txn_sealed(txn));
    jobq__txn_put(txn, jobq__flow_unfinished_key(txn, summary.id), jobq__slice_text(""));
    jobq__parent_watch_after(txn, summary.id, JOBQ__MIN_WATCH_MS);
    return summary;
}

/* Makes the flow run again for a parent that has been retried. */
static void reopen_flow(jobq__txn *txn, jobq__flow_summary *summary, int64_t generation)
{
    /* A child that has been asked to stop must be dead before it can be retried. */
    if (summary->is_withdrawn && jobq__flow_has_active_members(summary))
        jobq__txn_fail(txn, jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, NULL, 0,
                                                   "the child jobs are still being cancelled"));
    summary->generation = generation;
    summary->state = JOBQ_FLOW_RUNNING;
    summary->retrying = summary->dead - summary->cancelled;
    summary->finished_at_ms = 0;
    summary->is_sealed = summary->is_withdrawn = summary->is_reported = summary->cancels_hard =
        false;
    /* Have a worker look at the flow at once, because there may be no child left to trigger it. */
    jobq__parent_watch_after(txn, summary->id, 0);
}

/* Returns the parent's group if that is ordered (its jobs run strictly one at a time), or else
 * "". */
static jobq_slice read_ordered_group(jobq__txn *txn, const jobq_job *parent)
{
    jobq_slice held = jobq__slice_text("");
    jobq_batch found = {0};
    const int rc =
        jobq__store_find(txn->store, parent->queue, jobq__slice_text(parent->id), &found);
    jobq__shared_rules shared;
    jobq__rule rule;

    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        jobq__txn_fail(txn, rc);
    if (rc >= 0 && found.first && found.first->group.n > 0) {
        const jobq_slice group = jobq__txn_copy(txn, jobq__lane_group(found.first->group));

        if (jobq__shared_rules_load(txn, &shared) &&
            jobq__rule_for_group(txn, &shared, group, &rule) && rule.ordered == JOBQ__ORDERED_YES)
            held = group;
    }
    jobq__batch_free(&found);
    return held;
}

/* Fails the transaction if a child is in its parent's ordered group. The waiting parent keeps that
 * group's turn, so the child would never run. */
static void check_group(jobq__txn *txn, const jobq_job *parent, jobq_slice group, chunk *current)
{
    if (!current->ordered_group.p)
        current->ordered_group = read_ordered_group(txn, parent);
    if (!txn->error && jobq__slice_equal(group, current->ordered_group))
        jobq__txn_fail(txn, jobq__error_set(JOBQ_EINVAL,
                                            "job \"%s\" cannot call a child job in its own ordered "
                                            "group \"%.*s\", because each would wait for the "
                                            "other; give the child job another group or none",
                                            parent->id, (int)group.n, (const char *)group.p));
}

/* Pushes the next child, or adds the event that takes it to its queue. Returns its size. */
static size_t add_child(jobq__txn *txn, const jobq__children *children, jobq__flow_summary *summary,
                        chunk *current)
{
    jobq__flow_event event = {.type = JOBQ__FLOW_EVENT_PUSH};
    jobq_push push = {0};
    jobq__decoder in;

    jobq__txn_fail(txn,
                   jobq__child_prepare(txn->store, children, (size_t)summary->started++, &push));
    jobq__encode_push(jobq__txn_encoder(txn), &push);
    event.data = jobq__txn_encoded(txn);
    if (txn->error)
        return 0;

    in = jobq__decoder_of(event.data); /* a copy, because the message may be used again */
    jobq__decode_push(&in, &push);
    jobq__flow_note_queue(txn, summary, push.queue);
    if (jobq__slice_equal(push.queue, txn->queue)) {
        if (push.group.n > 0)
            check_group(txn, children->parent, push.group, current);
        /* A queue that is full of waiting parents would otherwise deadlock. */
        push.ignore_capacity = true;
        jobq__txn_push(txn, &push);
    } else {
        event.to = push.queue;
        jobq__flow_event_encode(&current->events.events, &event);
        current->events.count++;
    }
    return event.data.n;
}

static void add_chunk(jobq__txn *txn, push_state *progress, jobq__flow_summary *summary)
{
    chunk current = {0};
    size_t bytes = 0;

    for (size_t n = 0; n < JOBQ_PUSH_CHUNK && bytes < JOBQ_PUSH_CHUNK_BYTES && !txn->error &&
                       summary->started < summary->created;
         n++)
        bytes += add_child(txn, progress->children, summary, &current);
    progress->has_events = current.events.count > 0;
    jobq__event_list_append(&current.events, txn);
    jobq__buf_free(&current.events.events);
}

/* One transaction: creates or reopens the flow if necessary, and pushes the next chunk of
 * children. */
static void store_chunk(jobq__txn *txn, void *user_data)
{
    push_state *progress = user_data;
    const jobq_slice flow = progress->children->flow;
    jobq__flow_summary summary;

    progress->has_events = false;
    if (!jobq__flow_exists(txn, flow)) {
        if (progress->children->generation > 0) /* the flow to reopen has expired */
            jobq__txn_fail(txn, txn->error ? txn->error : JOBQ_ENOTFOUND);
        summary = begin_flow(txn, progress->children);
    } else if (!jobq__flow_summary_get(txn, flow, &summary) || summary.is_discarded ||
               summary.created != (int64_t)progress->children->count || summary.started < 0) {
        jobq__txn_fail(
            txn, jobq__error_set(
                     JOBQ_EPAYLOAD,
                     "flow \"%.*s\", which has the child jobs of job \"%s\", " JOBQ__IS_UNREADABLE
                     "; use \"retry --fresh\" to start the job again",
                     (int)flow.n, (const char *)flow.p, progress->children->parent->id));
        return;
    }
    if (summary.generation < progress->children->generation)
        reopen_flow(txn, &summary, progress->children->generation);
    progress->must_retry = summary.retrying > 0;

    /* A cancelled flow takes no more children, even if its summary is not sealed yet. */
    progress->is_sealed = summary.is_sealed || jobq__flow_is_stopped(&summary);
    if (progress->is_sealed)
        return;

    add_chunk(txn, progress, &summary);
    progress->is_sealed = summary.started == summary.created;
    summary.is_sealed = progress->is_sealed;
    jobq__flow_summary_put(txn, &summary);
}

int jobq__children_push(jobq__store *store, const jobq__children *children)
{
    const jobq_slice home = children->parent->queue;
    push_state progress = {.children = children};
    int rc = jobq__index_add_queue(store, JOBQ__KEY_FLOW, home);

    while (rc == 0 && !progress.is_sealed) {
        rc = jobq__txn_run(store, home, store_chunk, &progress);
        if (rc == 0 && progress.has_events)
            jobq__coordinator_catch_up(store, home, /* timeout_ms */ 0);
    }
    /* The dead children are taken from the flow's own list. The ids that the parent has stored may
     * be wrong: an id depends on the child's queue, which a later run may have changed before the
     * push. */
    return rc == 0 && progress.must_retry ? jobq__flow_retry_dead(store, home, children->flow) : rc;
}
