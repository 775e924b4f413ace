/* SPDX-License-Identifier: MIT
 *
 * Cancels, retries and deletes flows. Cancelling and deleting also run rounds, so that their effect
 * is visible on return even if no worker is running.
 */
#include "api/flows/flows.h"
#include "orchestration/cancel.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/outbox.h"
#include "orchestration/flows/updater.h"
#include "util/error.h"
#include "util/str.h"

enum { DEAD_PAGE = 500 };

typedef struct {
    jobq_slice flow_id;
    bool includes_cancelled;
    jobq__id_page_visitor *visit;
    void *context;
    char last_id[JOBQ__MEMBER_ID_SIZE]; /* the last job of the previous page, or "" */
} dead_job_iterator;

/* ---- cancelling ------------------------------------------------------------------------------ */

static int fail_finished(jobq_slice id, jobq_flow_state state)
{
    return jobq__error_set_subject(JOBQ_ENOTFOUND, id.p, id.n,
                                   "flow \"%.*s\" has already finished (%s)", (int)id.n,
                                   (const char *)id.p, jobq_flow_state_name(state));
}

/* Returns the summary that replaces an unreadable one when its flow is cancelled. The members are
 * unknown and cannot be deleted, so this placeholder stays in the store to make workers skip
 * them. */
static jobq__flow_summary discarded_summary(jobq_slice id)
{
    return (jobq__flow_summary){.id = id,
                                .kind = JOBQ_FLOW_UNKNOWN,
                                .state = JOBQ_FLOW_CANCELLED,
                                .keep_for_ms = JOBQ__KEEP_DISCARDED_MS,
                                .is_discarded = true,
                                .is_sealed = true,
                                .created_at_ms = jobq__flow_id_time_ms(id)};
}

static void append_event(jobq__txn *txn, const jobq__flow_event *event)
{
    jobq__event_list list = {.count = 1};

    jobq__flow_event_encode(&list.events, event);
    jobq__event_list_flush(&list, txn);
    jobq__buf_free(&list.events);
}

/* Marks the flow as cancelled, and appends the event (`user_data`) that will cancel its members.
 * That event may wait behind a long backlog. The state is written at once, so that workers, which
 * check it before each member, start no more of them meanwhile. */
static void store_cancellation(jobq__txn *txn, void *user_data)
{
    const jobq__flow_event *event = user_data;
    jobq__flow_summary summary;

    if (!jobq__flow_exists(txn, event->flow)) {
        jobq__txn_fail(txn, txn->error ? txn->error : jobq__flow_not_found(event->flow));
        return;
    }
    if (!jobq__flow_summary_get(txn, event->flow, &summary)) {
        /* The summary is damaged. Replace it, and delete the note that reports the damage. */
        summary = discarded_summary(event->flow);
        jobq__txn_delete(txn, jobq__flow_damage_key(txn, event->flow));
    }
    if (summary.finished_at_ms > 0) {
        jobq__txn_fail(txn, fail_finished(event->flow, (jobq_flow_state)summary.state));
        return;
    }
    /* A flow that was stopped before, and only waits for its last members, keeps its state. */
    if (!jobq__flow_is_stopped(&summary))
        summary.state = JOBQ_FLOW_CANCELLED;
    jobq__flow_summary_put(txn, &summary);
    append_event(txn, event);
}

int jobq__flow_catch_up(jobq__store *store, const jobq_flow_status *flow)
{
    jobq__flow_summary summary;
    jobq_slice queue;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, jobq__slice_text(flow->queue));
    if (jobq__flow_summary_get(&txn, jobq__slice_text(flow->id), &summary)) {
        while (jobq__flow_next_queue(&summary.queues, &queue)) {
            queue = jobq__txn_copy(&txn, queue); /* adds a terminating NUL */
            if (!queue.p)
                break;
            jobq__coordinator_catch_up(store, queue, JOBQ__CATCH_UP_MS);
        }
    }
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}

int jobq__flow_cancel(jobq_queue *queue, const jobq_flow_status *flow, bool hard)
{
    const jobq_slice id = jobq__slice_text(flow->id), home = jobq__slice_text(flow->queue);
    jobq_flow_status status = {0};
    jobq__flow_event event = {
        .type = JOBQ__FLOW_EVENT_CANCEL, .flow = id, .to = home, .count = hard};
    /* A failed flow whose member was just retried is running again, and so can be cancelled. */
    int rc = flow->state == JOBQ_FLOW_FAILED ? jobq__flow_catch_up(queue->store, flow) : 0;

    if (rc >= 0)
        rc = jobq__txn_run(queue->store, home, store_cancellation, &event);
    if (rc < 0)
        return jobq__count_if_failed(queue, rc);

    jobq__coordinator_catch_up(queue->store, home, JOBQ__CATCH_UP_MS);
    rc = jobq__flow_find(queue, id, &status);
    jobq__error_clear(); /* the request is stored, even if its effect cannot be read */
    return rc == 0 && status.finished_at_ms > 0 ? JOBQ__CANCELLED : JOBQ__CANCEL_PENDING;
}

/* ---- retrying and deleting ------------------------------------------------------------------- */

/* Returns 1 if another page follows, 0 or an error code. */
static int visit_page(dead_job_iterator *iterator, jobq__txn *txn)
{
    const jobq_slice prefix = jobq__member_dead_key(txn, iterator->flow_id, jobq__slice(NULL, 0));
    jobq_kv_range range = jobq__txn_prefix_range(txn, prefix, DEAD_PAGE);
    jobq_slice ids[DEAD_PAGE];
    size_t count = 0;
    int rc;

    if (iterator->last_id[0]) {
        /* `from` is inclusive. All ids have the same length, so the array is exactly the id and a
         * NUL, which sorts just after the id itself. */
        const jobq_slice after_last = jobq__slice(iterator->last_id, sizeof(iterator->last_id));

        range.from = jobq__member_dead_key(txn, iterator->flow_id, after_last);
    }
    jobq__txn_prefetch_range(txn, &range);
    rc = jobq__txn_fetch(txn);
    if (rc < 0 || range.count == 0)
        return rc;

    for (size_t i = 0; i < range.count; i++) {
        const jobq_slice key = range.items[i].key;
        const jobq_slice job_id = jobq__slice((const char *)key.p + prefix.n, key.n - prefix.n);
        const bool was_cancelled = range.items[i].value.n > 0; /* other jobs have an empty value */

        jobq__format(iterator->last_id, sizeof(iterator->last_id), "%.*s", (int)job_id.n,
                     (const char *)job_id.p);
        if (jobq__member_index(iterator->flow_id, job_id) >= 0 &&
            (iterator->includes_cancelled || !was_cancelled))
            ids[count++] = jobq__txn_copy(txn, job_id); /* adds a terminating NUL */
    }
    rc = txn->error ? txn->error : iterator->visit(iterator->context, ids, count);
    return rc < 0 ? rc : range.more;
}

int jobq__flow_each_dead(jobq__store *store, jobq_slice home, jobq_slice id,
                         bool includes_cancelled, jobq__id_page_visitor *visit, void *context)
{
    dead_job_iterator iterator = {id, includes_cancelled, visit, context, ""};
    int rc;

    do {
        jobq__txn txn;

        jobq__txn_init(&txn, store, home);
        rc = visit_page(&iterator, &txn);
        jobq__txn_free(&txn);
    } while (rc > 0);
    return rc;
}

static int retry_page(void *store, const jobq_slice *ids, size_t count)
{
    int ignored_results[DEAD_PAGE];
    jobq_update_params retry = {
        .action = JOBQ_UPDATE_RETRY, .ids = ids, .count = count, .results = ignored_results};

    return jobq__store_update_jobs(store, &retry);
}

int jobq__flow_retry_dead(jobq__store *store, jobq_slice home, jobq_slice id)
{
    return jobq__flow_each_dead(store, home, id, /* includes_cancelled */ false, retry_page, store);
}

/* Ends the retention of a finished flow, and schedules the task that deletes it once no job needs
 * it. `user_data` is the flow's id. */
static void expire_flow(jobq__txn *txn, void *user_data)
{
    jobq__loaded_flow flow = {.id = *(const jobq_slice *)user_data};
    const jobq__task deletion = {.type = JOBQ__TASK_EXPIRE, .flow = &flow};

    if (!jobq__flow_summary_get(txn, flow.id, &flow.summary) || flow.summary.finished_at_ms == 0)
        return;
    flow.summary.keep_for_ms = 0;
    flow.summary.expires_at_ms = txn->now_ms;
    jobq__flow_summary_put(txn, &flow.summary);
    jobq__task_defer(&(jobq__flow_updater){.txn = txn}, &deletion, /* at_ms */ txn->now_ms);
}

int jobq__flow_delete(jobq__store *store, const jobq_flow_status *flow)
{
    const jobq_slice home = jobq__slice_text(flow->queue);
    jobq_slice id = jobq__slice_text(flow->id);
    const int rc = jobq__txn_run(store, home, expire_flow, &id);

    if (rc == 0)
        jobq__coordinator_catch_up(store, home, JOBQ__CATCH_UP_MS);
    return rc;
}
