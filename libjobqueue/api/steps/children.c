/* SPDX-License-Identifier: MIT
 *
 * The children are pushed in chunks. Each takes the claim, and continues from summary.started, the
 * number of children pushed so far, until that reaches their total, summary.created. No child is
 * therefore pushed twice, even if the parent's lease has expired and a second worker is running it
 * too.
 */
#include "api/steps/children.h"

#include "api/flows/flows.h"
#include "api/flows/member_job.h"
#include "config/settings.h"
#include "driver/common/lane.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/index.h"
#include "orchestration/coordinator/txn/outbox.h"
#include "orchestration/coordinator/txn/txn.h"
#include "orchestration/flows/parent.h"
#include "orchestration/limits/rules.h"
#include "util/error.h"

enum { KEEP_FOR_MS = 24 * 3600 * 1000 }; /* how long the finished flow is retained */

/* What jobq__children_push shares with its transactions. */
typedef struct {
    const jobq__children *children;
    /* Set by each store_chunk: */
    bool is_finished;  /* no children remain to be pushed */
    bool must_forward; /* the chunk has children for other queues */
    bool must_retry;   /* the reopened flow has dead children */
} push_state;

/* The state of one transaction while it adds children. */
typedef struct {
    jobq__event_list to_forward; /* the children for other queues */
    jobq_slice deadlock_cache;   /* lets check_deadlock read the parent only once */
} chunk;

/* Returns the parent's group if it is ordered, or else "". */
static jobq_slice read_ordered_group(jobq__txn *txn, const jobq_job *parent)
{
    jobq_slice ordered_group = jobq__slice_text("");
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
            ordered_group = group;
    }
    jobq__batch_free(&found);
    return ordered_group;
}

/* Fails `txn` if `group` is the parent's own ordered group, in which each would wait for the other.
 * *cache saves reads for further children in the same transaction. Zero it at first. */
static void check_deadlock(jobq__txn *txn, const jobq_job *parent, jobq_slice group,
                           jobq_slice *cache)
{
    if (!cache->p)
        *cache = read_ordered_group(txn, parent);
    if (!txn->error && jobq__slice_equal(group, *cache))
        jobq__txn_fail(txn, jobq__error_set(JOBQ_EINVAL,
                                            "job \"%s\" cannot call a child job in its own ordered "
                                            "group \"%.*s\", because each would wait for the "
                                            "other; give the child job another group or none",
                                            parent->id, (int)group.n, (const char *)group.p));
}

/* Copies the parent's context to the child, except for the keys that begin with "$", which describe
 * the parent itself. Errors are ignored: the child keeps a key that it has already, and goes
 * without one that does not fit. */
static void inherit_context(const jobq_job *parent, jobq_message *child_message)
{
    /* This copies "tracestate" only if the child has no trace of its own, so the loop skips it. */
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

/* Returns the summary of a new flow, which the caller stores. Also lists the flow as unfinished,
 * and sets a timer that checks that the parent still waits. */
static jobq__flow_summary begin_flow(jobq__txn *txn, const jobq__children *children)
{
    const jobq__flow_summary summary = {.id = children->flow,
                                        .name = children->parent->name,
                                        .parent = jobq__slice_text(children->parent->id),
                                        .kind = JOBQ_FLOW_BATCH,
                                        .keep_for_ms = KEEP_FOR_MS,
                                        .keep_dead_ms = children->parent->policy.keep_dead_ms,
                                        .created = (int64_t)children->count,
                                        .created_at_ms = txn->now_ms};

    jobq__txn_put(txn, jobq__flow_unfinished_key(txn, summary.id), jobq__slice_text(""));
    jobq__parent_watch_after(txn, summary.id, JOBQ__MIN_WATCH_MS);
    return summary;
}

/* A retried parent uses the same flow again, so that done children keep their results and only the
 * dead ones are retried. */
static void reopen_flow(jobq__txn *txn, jobq__flow_summary *summary, int64_t generation)
{
    /* If the parent's earlier run stopped waiting, it has cancelled the children (is_withdrawn).
     * They must have ended before they can be retried. */
    if (summary->is_withdrawn && jobq__flow_has_active_members(summary))
        jobq__txn_fail(txn, jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, NULL, 0,
                                                   "the child jobs are still being cancelled"));
    summary->generation = generation;
    summary->state = JOBQ_FLOW_RUNNING;
    /* Children that someone other than the parent has cancelled stay dead. */
    summary->dead_to_retry = summary->dead - summary->cancelled;
    summary->finished_at_ms = 0;
    summary->is_sealed = false; /* children may remain to be pushed */
    summary->is_withdrawn = false;
    summary->is_reported = false; /* the parent must be given the outcomes again */
    summary->cancels_hard = false;
    /* Have a worker look at the flow at once, because there may be no child left to trigger it. */
    jobq__parent_watch_after(txn, summary->id, 0);
}

/* Returns the push of one child as bytes that the transaction owns. */
static jobq_slice encode_child(jobq__txn *txn, const jobq__children *children, size_t index,
                               jobq_push *push_out)
{
    const int rc = jobq__child_prepare(txn->store, children, index, push_out);

    if (rc < 0)
        jobq__txn_fail(txn, rc);
    jobq__encode_push(jobq__txn_encoder(txn), push_out);
    return jobq__txn_encoded(txn);
}

/* Pushes the next child, and returns its size. A child for another queue becomes an event, which a
 * round forwards. */
static size_t add_child(jobq__txn *txn, const jobq__children *children, jobq__flow_summary *summary,
                        chunk *current)
{
    const size_t index = (size_t)summary->started++;
    jobq_push push = {0};
    const jobq_slice encoded = encode_child(txn, children, index, &push);
    jobq__decoder decoder;

    if (txn->error)
        return 0;

    /* The strings of `push` point into the child's message, which may be used again before the
     * commit. Decoding makes them point into `encoded` instead. */
    decoder = jobq__decoder_of(encoded);
    jobq__decode_push(&decoder, &push);

    jobq__flow_note_queue(txn, summary, push.queue);
    if (jobq__slice_equal(push.queue, txn->queue)) {
        if (push.group.n > 0)
            check_deadlock(txn, children->parent, push.group, &current->deadlock_cache);
        /* A queue that is full of waiting parents would otherwise deadlock. */
        push.ignore_capacity = true;
        jobq__txn_push(txn, &push);
    } else {
        const jobq__flow_event event = {
            .type = JOBQ__FLOW_EVENT_PUSH, .to = push.queue, .data = encoded};

        jobq__flow_event_encode(&current->to_forward.events, &event);
        current->to_forward.count++;
    }
    return encoded.n;
}

/* Adds as many children as fit into one transaction. Returns whether any must be forwarded. */
static bool add_chunk(jobq__txn *txn, const jobq__children *children, jobq__flow_summary *summary)
{
    const int64_t first = summary->started;
    chunk current = {0};
    size_t bytes = 0;
    bool must_forward;

    for (size_t n = 0; n < JOBQ_PUSH_CHUNK && bytes < JOBQ_PUSH_CHUNK_BYTES && !txn->error &&
                       summary->started < summary->created;
         n++)
        bytes += add_child(txn, children, summary, &current);
    jobq__flow_store_child_keys(txn, summary, first, children->labels);
    must_forward = current.to_forward.count > 0;
    jobq__event_list_flush(&current.to_forward, txn);
    jobq__buf_free(&current.to_forward.events);
    return must_forward;
}

/* False if the flow has been discarded, or if its counts cannot belong to these children. */
static bool is_usable(const jobq__flow_summary *summary, const jobq__children *children)
{
    return !summary->is_discarded && summary->created == (int64_t)children->count &&
           summary->started >= 0;
}

/* Fills `summary`. Returns false, and fails the transaction, if the stored one is unusable. */
static bool load_or_begin_flow(jobq__txn *txn, const jobq__children *children,
                               jobq__flow_summary *summary)
{
    const jobq_slice flow = children->flow;

    if (!jobq__flow_exists(txn, flow)) {
        if (children->generation > 0) /* the flow to reopen has expired */
            jobq__txn_fail(txn, JOBQ_ENOTFOUND);
        *summary = begin_flow(txn, children);
        return true;
    }
    if (jobq__flow_summary_get(txn, flow, summary) && is_usable(summary, children))
        return true;

    jobq__txn_fail(txn,
                   jobq__error_set(
                       JOBQ_EPAYLOAD,
                       "flow \"%.*s\", which has the child jobs of job \"%s\", " JOBQ__IS_UNREADABLE
                       "; use \"retry --fresh\" to start the job again",
                       (int)flow.n, (const char *)flow.p, children->parent->id));
    return false;
}

static void prefetch_summary(jobq__txn *txn, void *user_data)
{
    const push_state *progress = user_data;

    jobq__txn_prefetch(txn, jobq__flow_summary_key(txn, progress->children->flow));
}

static void store_chunk(jobq__txn *txn, void *user_data)
{
    push_state *progress = user_data;
    jobq__flow_summary summary;

    progress->must_forward = false;
    if (!load_or_begin_flow(txn, progress->children, &summary))
        return;
    if (summary.generation < progress->children->generation)
        reopen_flow(txn, &summary, progress->children->generation);
    progress->must_retry = summary.dead_to_retry > 0;

    /* A cancelled flow takes no more children, even if some have not been pushed. */
    progress->is_finished = summary.is_sealed || jobq__flow_is_stopped(&summary);
    if (progress->is_finished)
        return;

    progress->must_forward = add_chunk(txn, progress->children, &summary);
    progress->is_finished = summary.started == summary.created;
    summary.is_sealed = progress->is_finished;
    jobq__flow_summary_put(txn, &summary);
}

int jobq__children_push(jobq__store *store, const jobq__children *children)
{
    const jobq_slice parent_queue = children->parent->queue;
    push_state progress = {.children = children};
    int rc = jobq__index_add_queue(store, JOBQ__KEY_FLOW, parent_queue);

    while (rc == 0 && !progress.is_finished) {
        rc = jobq__txn_prefetch_and_run(store, parent_queue, prefetch_summary, store_chunk,
                                        &progress);
        if (rc == 0 && progress.must_forward)
            jobq__coordinator_catch_up(store, parent_queue, /* timeout_ms */ 0);
    }
    /* Retry the children that the flow itself lists as dead. The ids that the parent has saved
     * would not do, because an id depends on the child's queue: the parent may have saved them,
     * crashed, and chosen another queue in its next run. */
    return rc == 0 && progress.must_retry
               ? jobq__flow_retry_dead(store, parent_queue, children->flow)
               : rc;
}

int jobq__children_cancel(jobq__store *store, const jobq__children *children)
{
    const int rc = jobq__call_withdraw(store, children->parent->queue, children->flow,
                                       children->generation, /* hard */ false);

    if (rc == 0)
        jobq__coordinator_catch_up(store, children->parent->queue, JOBQ__CATCH_UP_MS);
    return rc;
}
