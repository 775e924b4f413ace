/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/tasks.h"

#include "orchestration/flows/cancel_members.h"
#include "orchestration/flows/failure.h"
#include "orchestration/flows/parent.h"

enum {
    MAX_READ_NODES = 500,     /* per round */
    MAX_READ_BYTES = 2 << 20, /* per round */
    DELETE_PAGE = 500,        /* keys */
    MAX_DEPENDENTS = JOBQ__FIRST_ADDED_INDEX - 1,
    ABANDON_RECHECK_MS = 60000,
    UNREADABLE_RETRY_MS = 10000
};

static bool is_callback_index(int64_t index)
{
    return index >= JOBQ__FIRST_CALLBACK_INDEX &&
           index < JOBQ__FIRST_CALLBACK_INDEX + JOBQ_FLOW_CALLBACKS;
}

void jobq__task_resume(jobq__flow_updater *updater, jobq_slice subject)
{
    jobq__decoder in = jobq__decoder_of(subject);
    jobq__task task = {.type = (jobq__task_type)jobq__decode_byte(&in)};

    task.flow = jobq__updater_get_flow(updater, jobq__decode_bytes(&in));
    task.index = jobq__decode_int_in(&in, 0, UINT32_MAX);
    task.position = jobq__decode_int_in(&in, 0, MAX_DEPENDENTS);
    if (task.type == JOBQ__TASK_CALLBACK && !is_callback_index(task.index))
        return;
    if (task.flow && !in.failed)
        jobq__task_add(updater, task);
}

jobq_slice jobq__flow_deleted_by(const jobq__timer *timer)
{
    jobq__decoder in = jobq__decoder_of(timer->subject);
    const uint8_t type = jobq__decode_byte(&in);
    const jobq_slice id = jobq__decode_bytes(&in);

    if (timer->owner != JOBQ__OWNER_FLOWS || type != JOBQ__TASK_EXPIRE)
        return jobq__slice(NULL, 0);
    return jobq_id_is_flow(id.p, id.n) ? id : jobq__slice(NULL, 0);
}

/* ---- enqueueing ------------------------------------------------------------------------------ */

/* Adds a node to the next read. Returns false if the round has already read as much as it may. */
static bool prefetch_node(jobq__flow_updater *updater, const jobq__loaded_flow *flow,
                          jobq__dependent node)
{
    if (updater->read_nodes >= MAX_READ_NODES || updater->read_bytes >= MAX_READ_BYTES)
        return false;
    updater->read_nodes++;
    updater->read_bytes += (size_t)node.bytes;
    jobq__txn_prefetch(updater->txn, jobq__member_node_key(updater->txn, flow->id, node.index));
    if (flow->summary.kind == JOBQ_FLOW_GRAPH)
        jobq__txn_prefetch(updater->txn,
                           jobq__member_unmet_key(updater->txn, flow->id, node.index));
    return true;
}

/* Pushes the node's job, and removes it from the node. Returns false if the node has no job. */
static bool enqueue_node(jobq__flow_updater *updater, jobq__loaded_flow *flow, int64_t index)
{
    jobq__node node = jobq__node_get(updater->txn, flow->id, index);
    jobq__decoder in = jobq__decoder_of(node.push);
    jobq_push push;

    if (node.is_damaged)
        jobq__flow_report_damaged_node(updater, flow, index);
    jobq__decode_push(&in, &push);
    if (in.failed)
        return false;
    if (index == JOBQ__FIRST_CALLBACK_INDEX + JOBQ_FLOW_CATCH) /* `catch` is told what failed */
        node.push = jobq__failure_attach(updater->txn, &flow->summary.failure, push);
    jobq__updater_route_event(
        updater,
        &(jobq__flow_event){.type = JOBQ__FLOW_EVENT_PUSH, .to = push.queue, .data = node.push});
    jobq__node_put(updater->txn, flow->id, index, (jobq__node){.dependents = node.dependents});
    return true;
}

/* Counts one finished dependency of a member. Returns true if that was the last. */
static bool meet_dependency(jobq__flow_updater *updater, jobq__loaded_flow *flow, int64_t index)
{
    int64_t unmet;

    if (flow->summary.kind != JOBQ_FLOW_GRAPH) /* a member of a chain has only one */
        return true;
    unmet = jobq__member_unmet_get(updater->txn, flow->id, index);
    if (unmet == 0) { /* the count is unreadable */
        jobq__flow_report_damaged_node(updater, flow, index);
        return false;
    }
    unmet--;
    jobq__member_unmet_put(updater->txn, flow->id, index, unmet);
    return unmet == 0;
}

/* Returns the encoded dependents of the task's member, or none if the flow has been stopped. */
static jobq_slice dependents_to_notify(jobq__txn *txn, const jobq__task *task)
{
    if (jobq__flow_is_stopped(&task->flow->summary))
        return jobq__slice(NULL, 0);
    return jobq__node_get(txn, task->flow->id, task->index).dependents;
}

static size_t count_dependents(jobq_slice dependents)
{
    return dependents.n / JOBQ__DEPENDENT_SIZE;
}

/* Prefetches as many of the task's nodes as the round may still read. The task then handles those
 * from `position` up to `prefetched_end`. With 1200 dependents, for example, the first round takes
 * 0 to 499, and the next starts at position 500. A callback counts as a list of one. */
static void prefetch_task(jobq__flow_updater *updater, jobq__task *task)
{
    const jobq__loaded_flow *flow = task->flow;

    task->prefetched_end = task->position;
    if (task->type == JOBQ__TASK_CALLBACK) {
        const int64_t which = task->index - JOBQ__FIRST_CALLBACK_INDEX;

        if (prefetch_node(updater, flow,
                          (jobq__dependent){.index = task->index,
                                            .bytes = flow->summary.callback_bytes[which]}))
            task->prefetched_end++;
    } else if (task->type == JOBQ__TASK_NOTIFY) {
        const jobq_slice dependents = dependents_to_notify(updater->txn, task);

        while ((size_t)task->prefetched_end < count_dependents(dependents) &&
               prefetch_node(updater, flow, jobq__dependent_at(dependents, task->prefetched_end)))
            task->prefetched_end++;
    }
}

/* Pushes the members that waited only for the task's member, which is done, and then deletes its
 * node. Returns false if the task must continue in the next round. */
static bool notify_dependents(jobq__flow_updater *updater, jobq__task *task)
{
    jobq__loaded_flow *flow = task->flow;
    const jobq_slice dependents = dependents_to_notify(updater->txn, task);

    for (; (size_t)task->position < count_dependents(dependents); task->position++) {
        const int64_t index = jobq__dependent_at(dependents, task->position).index;

        if (task->position >= task->prefetched_end || !jobq__txn_has_room(updater->txn))
            return false;
        if (meet_dependency(updater, flow, index) && enqueue_node(updater, flow, index))
            flow->summary.started++;
    }

    /* A damaged node also appears to have no dependents. It is reported instead of deleted. */
    if (dependents.n == 0 && jobq__node_get(updater->txn, flow->id, task->index).is_damaged)
        jobq__flow_report_damaged_node(updater, flow, task->index);
    else
        jobq__node_put(updater->txn, flow->id, task->index, (jobq__node){0}); /* deletes it */
    flow->summary.notifying--;
    return true;
}

/* Returns false if the task must continue in the next round. */
static bool enqueue_callback(jobq__flow_updater *updater, const jobq__task *task)
{
    if (task->prefetched_end == task->position) /* the round had no room to read the node */
        return false;
    if (!enqueue_node(updater, task->flow, task->index))
        task->flow->summary.open_callbacks--; /* no job was pushed, so do not wait for one */
    return true;
}

/* ---- abandoning and deleting ----------------------------------------------------------------- */

/* Stops a partly stored flow if its producer has stored nothing for too long, and otherwise checks
 * again later. */
static void abandon_if_stalled(jobq__flow_updater *updater, const jobq__task *task)
{
    const int64_t deadline_ms = task->flow->summary.last_chunk_at_ms + JOBQ__ABANDON_AFTER_MS;

    if (task->flow->summary.is_sealed)
        return;
    if (deadline_ms > updater->txn->now_ms)
        jobq__task_defer(updater, task, deadline_ms);
    else if (updater->has_backlog) /* a new chunk may be among the unread events */
        jobq__task_defer(updater, task, updater->txn->now_ms + ABANDON_RECHECK_MS);
    else
        jobq__flow_abandon(updater, task->flow);
}

/* Deletes an expired flow, one page of keys per round. Returns false if keys may remain. The
 * summary is deleted first, so that no reader sees a flow whose results are missing. */
static bool delete_flow(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__txn *txn = updater->txn;
    jobq_kv_range range;

    /* The flow is in use again since the timer was set, for example because a job was retried.
     * Clearing the time makes advance.c set a new timer later. */
    if (flow->exists && !jobq__flow_may_expire(&flow->summary)) {
        flow->summary.expires_at_ms = 0;
        return true;
    }

    if (flow->exists)
        jobq__flow_alias_release(txn, &flow->summary);
    flow->exists = false;
    jobq__txn_delete(txn, jobq__flow_summary_key(txn, flow->id));
    jobq__txn_delete(txn, jobq__flow_damage_key(txn, flow->id));
    if (updater->read_bytes >= MAX_READ_BYTES || !jobq__updater_has_time(updater))
        return false;

    range = jobq__txn_prefix_range(txn, jobq__flow_data_prefix(txn, flow->id), DELETE_PAGE);
    jobq__txn_prefetch_range(txn, &range);
    jobq__txn_fetch(txn);
    for (size_t i = 0; i < range.count; i++) {
        updater->read_bytes += range.items[i].value.n;
        jobq__txn_delete(txn, range.items[i].key);
    }
    return !range.more;
}

/* ---- running --------------------------------------------------------------------------------- */

/* Returns true if the task is finished or has set its own timer, and false if the caller must save
 * it for the next round. */
static bool run_task(jobq__flow_updater *updater, jobq__task *task)
{
    const jobq__loaded_flow *flow = task->flow;

    if (flow->is_unreadable) {
        jobq__task_defer(updater, task, updater->txn->now_ms + UNREADABLE_RETRY_MS);
        return true;
    }

    /* A flow that is gone, or only waits to be deleted ("discarded"), needs no other work. */
    if ((!flow->exists || flow->summary.is_discarded) && task->type != JOBQ__TASK_EXPIRE)
        return true;
    if (!jobq__txn_has_room(updater->txn))
        return false;

    switch (task->type) {
    case JOBQ__TASK_NOTIFY:
        return notify_dependents(updater, task);
    case JOBQ__TASK_CALLBACK:
        return enqueue_callback(updater, task);
    case JOBQ__TASK_STOP:
        jobq__cancel_members_start(updater, &task->flow->summary);
        return true;
    case JOBQ__TASK_ABANDON:
        abandon_if_stalled(updater, task);
        return true;
    case JOBQ__TASK_REPORT:
        return jobq__parent_report(updater, task);
    case JOBQ__TASK_WATCH:
        return jobq__parent_watch(updater, task->flow);
    case JOBQ__TASK_EXPIRE:
        return delete_flow(updater, task->flow);
    default:
        return true;
    }
}

void jobq__tasks_run(jobq__flow_updater *updater)
{
    jobq__txn *txn = updater->txn;

    /* A task may add further tasks, so each pass takes the whole list and starts an empty one. */
    while (updater->tasks) {
        jobq__task *const first = updater->tasks;

        updater->tasks = NULL;
        updater->tasks_end = &updater->tasks;
        /* These loops read the nodes in two round trips: the finished members, then their
         * dependents. */
        for (const jobq__task *task = first; task; task = task->next)
            if (task->type == JOBQ__TASK_NOTIFY)
                jobq__txn_prefetch(txn, jobq__member_node_key(txn, task->flow->id, task->index));
        for (jobq__task *task = first; task; task = task->next)
            if (task->flow->exists)
                prefetch_task(updater, task);
        for (jobq__task *task = first; task; task = task->next)
            if (!run_task(updater, task))
                jobq__task_defer(updater, task, txn->now_ms);
    }
}
