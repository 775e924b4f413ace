/* SPDX-License-Identifier: MIT
 *
 * An unfinished flow is stalled if nothing will advance it unless an operator acts:
 *
 * 1. One of its queues has unprocessed events and no worker.
 * 2. Its queues have no jobs, and one of them has a due timer and no worker.
 * 3. Its queues have no jobs, events or due timers, so nothing could advance it.
 *
 * Only the queues are examined, so the cost does not depend on the number of jobs.
 */
#include "api/flows/stalled.h"

enum { SOON_MS = 1000 }; /* a timer this close counts as due */

typedef struct jobq__stall_queue {
    struct jobq__stall_queue *next;
    jobq_slice name;
    bool is_served;  /* it has a live worker */
    bool has_jobs;   /* waiting or reserved ones */
    bool has_events; /* unprocessed ones */
    bool is_due;     /* a timer is due, or a message for another queue is unsent */
} queue_activity;

static bool has_job(jobq__txn *txn, jobq_slice queue, jobq_state state)
{
    jobq_list_params list = {
        .queue = queue, .state = (uint8_t)state, .limit = 1, .keys_only = true, .out = &txn->batch};

    if (!txn->error)
        jobq__txn_fail(txn, jobq__store_list(txn->store, &list));
    return list.last.p != NULL;
}

/* Asking for one job of each state is cheap, but misses a job that goes from ready to reserved in
 * between. A queue that seems empty is therefore counted. */
static bool has_backlog(jobq__txn *txn, jobq_slice queue)
{
    jobq_counts counts = {0};

    if (has_job(txn, queue, JOBQ_RESERVED) || has_job(txn, queue, JOBQ_READY) ||
        has_job(txn, queue, JOBQ_DELAYED) || has_job(txn, queue, JOBQ_BLOCKED))
        return true;

    if (!txn->error)
        jobq__txn_fail(txn, jobq__store_counts(txn->store, queue, &counts));
    return counts.ready + counts.delayed + counts.blocked + counts.reserved > 0;
}

/* Returns NULL after an error. The events are read after the jobs, so that a job which ends in
 * between is seen either as a job or as its "job done" event. */
static queue_activity *read_queue_activity(jobq__txn *txn, const jobq_workers *workers,
                                           jobq_slice name)
{
    const bool has_jobs = has_backlog(txn, name);
    jobq_kv_read events = {.queue = name, .max_entries = 1, .max_bytes = 1, .out = &txn->batch};
    queue_activity *state;

    if (!txn->error)
        jobq__txn_fail(txn, jobq__store_kv_read(txn->store, &events));
    state = txn->error ? NULL : jobq__txn_alloc(txn, sizeof(*state));
    if (!state)
        return NULL;

    *state = (queue_activity){
        .name = name,
        .is_served = jobq__is_served(workers, name),
        .has_jobs = has_jobs,
        .has_events = events.entry_count > 0,
        .is_due = events.wake_at_ms > 0 && events.wake_at_ms <= events.now_ms + SOON_MS,
    };
    return state;
}

static const queue_activity *cached_queue_activity(jobq__stall_check *check, jobq_slice name)
{
    queue_activity *state;

    for (const queue_activity *cached = check->queues; cached; cached = cached->next)
        if (jobq__slice_equal(cached->name, name))
            return cached;
    if (check->txn->error)
        return NULL;

    state = read_queue_activity(check->txn, check->workers, name);
    if (state) {
        state->next = check->queues;
        check->queues = state;
    }
    return state;
}

bool jobq__flow_is_stalled(jobq__stall_check *check, const jobq__flow_summary *summary,
                           jobq_slice *waits_for_out)
{
    jobq_slice name = check->txn->queue, remaining_names = summary->queues;
    jobq_slice unserved_due_queue = {0};
    bool has_jobs = false, has_pending_work = false;

    *waits_for_out = jobq__slice(NULL, 0);
    do {
        const queue_activity *state = cached_queue_activity(check, name);

        if (!state)
            return false;
        if (!state->is_served && state->has_events) { /* case 1 */
            *waits_for_out = name;
            return true;
        }
        if (!state->is_served && state->is_due)
            unserved_due_queue = name;
        has_jobs |= state->has_jobs;
        has_pending_work |= state->has_events || state->is_due;
    } while (jobq__flow_next_queue(&remaining_names, &name));

    if (has_jobs)
        return false;
    if (unserved_due_queue.p) { /* case 2 */
        *waits_for_out = unserved_due_queue;
        return true;
    }
    /* Case 3. Until a flow is sealed, its creator can still advance it by adding jobs. A
     * cancelled member waits for an operator. */
    return !has_pending_work && summary->is_sealed && jobq__flow_pending_cancelled(summary) <= 0;
}
