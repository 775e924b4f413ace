/* SPDX-License-Identifier: MIT
 *
 * Reports the flows that need attention, for `jobqueue doctor`: stalled ones, those with a damaged
 * record, and those that are overdue for deletion.
 */
#include "api/flows/flows.h"
#include "core/control/workers.h"
#include "orchestration/coordinator/txn/index.h"
#include "orchestration/flows/format.h"
#include "orchestration/flows/tasks.h"
#include "util/error.h"
#include "util/str.h"

#include <stdarg.h>

/* Can be reused for all flows of one home queue. */
typedef struct {
    jobq__txn *txn;
    const jobq_workers *workers;
    struct queue_activity *queues; /* a cache; NULL at first */
} stall_check;

enum { SOON_MS = 1000 }; /* a timer this close counts as due */

typedef struct queue_activity {
    struct queue_activity *next;
    jobq_slice name;
    bool is_served;  /* it has a live worker */
    bool has_jobs;   /* waiting or reserved ones */
    bool has_events; /* unprocessed ones */
    bool is_due;     /* a timer is due, or a message for another queue is unsent */
} queue_activity;

enum {
    MAX_FLOWS = 500, /* examined per queue */
    IDLE_MS = 60000
};

/* The check of one home queue. */
typedef struct {
    jobq__txn txn;
    void (*found)(void *user_data, const jobq_finding *finding);
    void *user_data;
    int problems;
} health_check;

/* ---- whether a flow is stalled --------------------------------------------------------------- */

/* An unfinished flow is stalled if nothing will advance it unless an operator acts:
 *
 * 1. One of its queues has unprocessed events and no worker.
 * 2. Its queues have no jobs, and one of them has a due timer and no worker.
 * 3. Its queues have no jobs, events or due timers, so nothing could advance it.
 *
 * Only the queues are examined, so the cost does not depend on the number of jobs. */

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

static const queue_activity *cached_queue_activity(stall_check *check, jobq_slice name)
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

/* If the flow is stalled, *waits_for_out is a queue that needs a worker, or a NULL slice if the
 * flow's jobs are missing. Returns false after an error. */
static bool is_stalled(stall_check *check, const jobq__flow_summary *summary,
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

/* ---- the checks ------------------------------------------------------------------------------ */

JOBQ_PRINTF(5, 6)
static void report(health_check *check, jobq_finding_severity severity, jobq_slice id,
                   const char *advice, const char *fmt, ...)
{
    char cause[400], text[700];
    va_list args;

    va_start(args, fmt);
    jobq__vformat(cause, sizeof(cause), fmt, args);
    va_end(args);
    jobq__format(text, sizeof(text), "flow \"%.*s\" in queue \"%.*s\" %s", (int)id.n,
                 (const char *)id.p, (int)check->txn.queue.n, (const char *)check->txn.queue.p,
                 cause);
    check->problems += severity == JOBQ_FINDING_PROBLEM;
    check->found(check->user_data, &(jobq_finding){severity, "flows", text, advice});
}

/* Reads up to MAX_FLOWS keys that consist of the byte `kind` and a flow's id. In the result, each
 * key is only the id. */
static jobq_kv_range read_ids(jobq__txn *txn, jobq__key_kind kind)
{
    jobq_kv_range page =
        jobq__txn_prefix_range(txn, jobq__txn_key(txn, kind, jobq__slice(NULL, 0)), MAX_FLOWS);
    size_t count = 0;

    jobq__txn_next_page(txn, &page);
    for (size_t i = 0; i < page.count; i++) {
        const jobq_kv item = page.items[i];
        const jobq_slice id = jobq__slice((const char *)item.key.p + 1, item.key.n - 1);

        if (jobq_id_is_flow(id.p, id.n)) {
            page.items[count++] = (jobq_kv){id, item.value};
        }
    }
    page.count = count;
    return page;
}

/* A flow that seems stalled. `waits_for` is the queue that needs a worker, if any. */
typedef struct {
    jobq_slice id, waits_for;
    int64_t changed_at_ms;
} suspect;

/* Reads the suspects' summaries again, and reports those that are unchanged. The others have
 * advanced while their queues were being examined. */
static void report_unchanged(health_check *check, const suspect *suspects, size_t count)
{
    jobq__flow_summary summary;
    jobq__txn again; /* check->txn would return its cached summaries */

    jobq__txn_init(&again, check->txn.store, check->txn.queue);
    for (size_t i = 0; i < count; i++)
        jobq__txn_prefetch(&again, jobq__flow_summary_key(&again, suspects[i].id));
    for (const suspect *flow = suspects; flow < suspects + count; flow++) {
        if (!jobq__flow_summary_get(&again, flow->id, &summary) ||
            summary.changed_at_ms != flow->changed_at_ms)
            continue;
        if (flow->waits_for.p)
            report(check, JOBQ_FINDING_PROBLEM, flow->id,
                   "start a worker for that queue, or cancel the flow",
                   "is stalled: queue \"%.*s\" has changes to process and no live worker",
                   (int)flow->waits_for.n, (const char *)flow->waits_for.p);
        else
            report(check, JOBQ_FINDING_PROBLEM, flow->id,
                   "the store may have lost writes; list the members with \"jobqueue jobs ID\", "
                   "and cancel the flow",
                   "is stalled: it is unfinished, but its queues have no jobs");
    }
    jobq__txn_fail(&check->txn, again.error);
    jobq__txn_free(&again);
}

static void check_unfinished(health_check *check, const jobq_workers *workers)
{
    jobq__txn *txn = &check->txn;
    stall_check stalls = {.txn = txn, .workers = workers};
    const jobq_kv_range page = read_ids(txn, JOBQ__KEY_UNFINISHED_FLOW);
    suspect *suspects = jobq__txn_alloc(txn, page.count * sizeof(*suspects));
    size_t count = 0;

    for (size_t i = 0; i < page.count; i++)
        jobq__txn_prefetch(txn, jobq__flow_summary_key(txn, page.items[i].key));
    for (size_t i = 0; suspects && i < page.count; i++) {
        const jobq_slice id = page.items[i].key;
        jobq__flow_summary summary;
        jobq_slice waits_for;

        if (jobq__flow_summary_get(txn, id, &summary)) {
            const int64_t active_at_ms =
                summary.changed_at_ms ? summary.changed_at_ms : summary.created_at_ms;
            const bool is_idle =
                summary.finished_at_ms == 0 && txn->now_ms - active_at_ms > IDLE_MS;

            if (is_idle && is_stalled(&stalls, &summary, &waits_for))
                suspects[count++] = (suspect){id, waits_for, summary.changed_at_ms};
        } else if (jobq__flow_exists(txn, id)) {
            report(check, JOBQ_FINDING_PROBLEM, id, "upgrade, or cancel the flow",
                   "is damaged or was written by a later version");
        }
    }
    if (count > 0)
        report_unchanged(check, suspects, count);
}

static void check_damaged(health_check *check)
{
    const jobq_kv_range page = read_ids(&check->txn, JOBQ__KEY_DAMAGED_FLOW);

    for (size_t i = 0; i < page.count; i++) {
        jobq__decoder in = jobq__record_open(page.items[i].value);
        jobq_slice record = jobq__decode_rest(&in);

        record = in.failed ? jobq__slice_text("a record") : record;
        report(check, JOBQ_FINDING_PROBLEM, page.items[i].key,
               "push the jobs that did not run again, and find out what changed the store's data",
               "cannot complete: %.*s is damaged", (int)record.n, (const char *)record.p);
    }
}

/* Returns the flow whose deletion is most overdue, or a NULL slice. Only workers fire the timers
 * that delete flows. */
static jobq_slice find_expired(jobq__txn *txn)
{
    enum { MAX_TIMERS = 100 };
    jobq_kv_range range = jobq__timers_range(txn, MAX_TIMERS);
    jobq__timer timer;

    jobq__txn_next_page(txn, &range);
    for (size_t i = 0; i < range.count; i++)
        if (jobq__timer_decode(range.items[i], &timer) && timer.at_ms <= txn->now_ms - IDLE_MS &&
            jobq__flow_deleted_by(&timer).p)
            return jobq__flow_deleted_by(&timer);
    return jobq__slice(NULL, 0);
}

static void check_expired(health_check *check)
{
    const jobq_slice id = find_expired(&check->txn);

    if (id.p)
        report(check, JOBQ_FINDING_NOTE, id, "start a worker for this queue",
               "has expired, but no worker has deleted it");
}

/* Reports the last error as a finding, so that one unreadable queue does not hide the others.
 * If even the store's clock cannot be read, the whole store is down, and this returns that
 * error. */
static int report_unchecked(health_check *check)
{
    char text[1024];
    int64_t now_ms;
    int rc;

    jobq__format(text, sizeof(text), "cannot check the flows of queue \"%.*s\": %s",
                 (int)check->txn.queue.n, (const char *)check->txn.queue.p,
                 jobq_error_message(jobq_error_last()));
    rc = jobq__store_now(check->txn.store, &now_ms);
    if (rc < 0)
        return rc;
    check->problems++;
    check->found(check->user_data, &(jobq_finding){JOBQ_FINDING_PROBLEM, "flows", text,
                                                   "remove the cause, then run doctor again"});
    return 0;
}

int jobq_queue_check_flows(jobq_queue *queue,
                           void (*found)(void *user_data, const jobq_finding *finding),
                           void *user_data)
{
    jobq_workers *workers = NULL;
    jobq_batch homes = {0};
    int rc, problems = 0;

    jobq__error_clear();
    if (!queue || !found)
        return jobq__error_set(JOBQ_EINVAL, "queue and found must not be NULL");
    rc = jobq__index_queues(queue->store, JOBQ__KEY_FLOW, &homes);
    if (rc == 0 && homes.first)
        rc = jobq_queue_workers(queue, &workers);
    for (const jobq_record *home = homes.first; home && rc == 0; home = home->next) {
        health_check check = {.found = found, .user_data = user_data};

        jobq__txn_init(&check.txn, queue->store, home->queue);
        check_unfinished(&check, workers);
        check_damaged(&check);
        check_expired(&check);
        if (check.txn.error)
            rc = report_unchecked(&check);
        problems += check.problems;
        jobq__txn_free(&check.txn);
    }
    jobq_workers_free(workers);
    jobq__batch_free(&homes);
    return rc < 0 ? jobq__count_if_failed(queue, rc) : problems;
}
