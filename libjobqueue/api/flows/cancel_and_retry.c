/* SPDX-License-Identifier: MIT
 *
 * Cancels and deletes flows, and retries or deletes their dead jobs. A flow is a chain, batch or
 * graph of jobs, its "members", and may have callback jobs (then, catch, finally). Its state and
 * counters are in a "summary" record, which is stored with its "home" queue.
 *
 * Flows change asynchronously: events are appended to a queue's event log, and workers apply them
 * later. The functions here also apply them (jobq__coordinator_catch_up), so that their effect is
 * visible when they return, even if no worker is running.
 */
#include <jobqueue/control.h>

#include "api/flows/flows.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/outbox.h"
#include "orchestration/flows/updater.h"
#include "util/error.h"
#include "util/str.h"

enum { DEAD_PAGE = 500 };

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

/* Marks the flow as cancelled, and logs the event (`user_data`) that will cancel its members. That
 * event may wait behind a long backlog. The state is written at once, so that workers, which check
 * it before each member, start no more of them meanwhile. */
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
    if (!jobq__flow_is_stopped(&summary))
        summary.state = JOBQ_FLOW_CANCELLED;
    jobq__flow_summary_put(txn, &summary);
    append_event(txn, event);
}

/* Applies the pending events of all the flow's queues. A failed flow whose member was just retried
 * then counts as running again, and so can be cancelled. */
static int apply_pending_retries(jobq__store *store, jobq_slice home, jobq_slice id)
{
    jobq__flow_summary summary;
    jobq_slice queue;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, home);
    if (jobq__flow_summary_get(&txn, id, &summary)) {
        while (jobq__flow_next_queue(&summary.queues, &queue)) {
            queue = jobq__txn_copy(&txn, queue);
            if (!queue.p)
                break;
            jobq__coordinator_catch_up(store, queue, JOBQ__CATCH_UP_MS);
        }
    }
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}

int jobq__flow_cancel(jobq_queue *queue, jobq_slice id, bool hard)
{
    jobq_flow_status status = {0};
    /* In this type of event, `count` is 1 if running members must be interrupted. */
    jobq__flow_event event = {.type = JOBQ__FLOW_EVENT_CANCEL, .flow = id, .count = hard};
    jobq_slice home;
    int rc = jobq__flow_find(queue, id, &status);

    if (rc < 0)
        return rc;

    home = jobq__slice_text(status.queue);
    event.to = home;
    if (status.state == JOBQ_FLOW_FAILED)
        rc = apply_pending_retries(queue->store, home, id);
    if (rc >= 0)
        rc = jobq__txn_run(queue->store, home, store_cancellation, &event);
    if (rc < 0)
        return jobq__count_if_failed(queue, rc);

    jobq__coordinator_catch_up(queue->store, home, JOBQ__CATCH_UP_MS);
    rc = jobq__flow_find(queue, id, &status);
    jobq__error_clear(); /* the request is stored, even if its effect cannot be read */
    return rc == 0 && status.finished_at_ms > 0 ? JOBQ_CANCELLED : JOBQ_CANCEL_PENDING;
}

/* ---- dead jobs ------------------------------------------------------------------------------- */

/* Retries or deletes the dead (permanently failed) jobs of one flow, page by page. The flow has a
 * key for each of them, which consists of a common prefix and the job's id. */
typedef struct {
    /* The request. */
    jobq__store *store;
    jobq_slice flow_id, home;
    jobq_update_params update;  /* the action, without job ids */
    jobq__page_updater updater; /* the caller's substitute for jobq__store_update_jobs, or NULL */
    void *context;              /* for the updater */
    bool callbacks_only;        /* a cancelled or abandoned flow retries no members */

    /* The progress. */
    char last_id[JOBQ__MEMBER_ID_SIZE]; /* the last job of the previous page, or "" */
    int64_t affected;
    bool has_pending_undos; /* a job was not deleted, because it must first reverse its steps */
} dead_job_iterator;

static bool should_update(const dead_job_iterator *iterator, jobq_slice job_id, bool was_cancelled)
{
    const int64_t index = jobq__member_index(iterator->flow_id, job_id);
    const bool is_callback = index >= JOBQ__FIRST_CALLBACK_INDEX;

    if (index < 0) /* a malformed id */
        return false;
    if (iterator->update.action == JOBQ_UPDATE_RETRY && was_cancelled)
        return false;
    return is_callback || !iterator->callbacks_only;
}

/* Retries or deletes up to DEAD_PAGE jobs, and counts the results. Returns 0 or an error code. */
static int update_jobs(dead_job_iterator *iterator, const jobq_slice *ids, size_t count)
{
    jobq_update_params update = iterator->update;
    int results[DEAD_PAGE] = {0};
    int rc;

    update.ids = ids;
    update.count = count;
    update.results = results;
    rc = iterator->updater ? iterator->updater(iterator->context, &update)
                           : jobq__store_update_jobs(iterator->store, &update);
    if (rc < 0)
        return rc;

    for (size_t i = 0; i < update.count; i++) {
        iterator->affected += results[i] == 0;
        iterator->has_pending_undos |= results[i] == JOBQ_EINCOMPLETE;
    }
    return 0;
}

/* Reads the next page of keys and updates their jobs. Returns 1 if another page follows, 0 or an
 * error code. */
static int update_page(dead_job_iterator *iterator, jobq__txn *txn)
{
    const jobq_slice prefix = jobq__member_dead_key(txn, iterator->flow_id, jobq__slice(NULL, 0));
    jobq_kv_range range = jobq__txn_prefix_range(txn, prefix, DEAD_PAGE);
    jobq_slice ids[DEAD_PAGE];
    size_t count = 0;
    int rc;

    if (iterator->last_id[0]) {
        /* `from` is inclusive. The id with its terminating NUL sorts just after the id itself. */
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
        if (should_update(iterator, job_id, was_cancelled))
            ids[count++] = job_id;
    }
    rc = update_jobs(iterator, ids, count);
    return rc < 0 ? rc : range.more;
}

static int update_all_pages(dead_job_iterator *iterator)
{
    int rc;

    do {
        jobq__txn txn;

        jobq__txn_init(&txn, iterator->store, iterator->home);
        rc = update_page(iterator, &txn);
        jobq__txn_free(&txn);
    } while (rc > 0);
    return rc;
}

int jobq__flow_retry_dead(jobq__store *store, jobq_slice home, jobq_slice id)
{
    dead_job_iterator iterator = {.store = store, .flow_id = id, .home = home};

    iterator.update.action = JOBQ_UPDATE_RETRY;
    return update_all_pages(&iterator);
}

/* Applies the events of the retried or deleted jobs, so that the flow's summary reflects them.
 * Errors are ignored, because workers do the same. */
static void catch_up_queues(const dead_job_iterator *iterator)
{
    jobq__flow_summary summary;
    jobq_slice queue;
    jobq__txn txn;

    jobq__txn_init(&txn, iterator->store, iterator->home);
    if (jobq__flow_summary_get(&txn, iterator->flow_id, &summary))
        while (jobq__flow_next_queue(&summary.queues, &queue))
            jobq__coordinator_catch_up(iterator->store, queue, JOBQ__CATCH_UP_MS);
    jobq__txn_free(&txn);
    jobq__error_clear();
}

/* Ends the retention of a finished flow, and schedules the task that deletes it once no job needs
 * it. `user_data` is the flow's id. */
static void expire_flow(jobq__txn *txn, void *user_data)
{
    jobq__loaded_flow flow = {.id = *(const jobq_slice *)user_data};

    if (!jobq__flow_summary_get(txn, flow.id, &flow.summary) || flow.summary.finished_at_ms == 0)
        return;
    flow.summary.keep_for_ms = 0;
    flow.summary.expires_at_ms = txn->now_ms;
    jobq__flow_summary_put(txn, &flow.summary);
    jobq__task_defer(&(jobq__flow_updater){.txn = txn},
                     &(jobq__task){.type = JOBQ__TASK_EXPIRE, .flow = &flow}, txn->now_ms);
}

/* Deletes a finished flow. Returns 1, 0 if the flow has to stay, or an error code. A flow of
 * unknown kind stays because it is unreadable, or is the placeholder from discarded_summary. */
static int delete_flow(dead_job_iterator *iterator, const jobq_flow_status *status)
{
    int rc = 0;

    if (status->finished_at_ms == 0 || status->kind == JOBQ_FLOW_UNKNOWN ||
        iterator->has_pending_undos)
        return 0;
    if (!iterator->update.dry_run) {
        rc = jobq__txn_run(iterator->store, iterator->home, expire_flow, &iterator->flow_id);
        if (rc == 0)
            jobq__coordinator_catch_up(iterator->store, iterator->home, JOBQ__CATCH_UP_MS);
    }
    return rc < 0 ? rc : 1;
}

/* Implements an operator's retry or deletion that was given the id of a flow instead of a job.
 * Returns the number of affected jobs, or an error code. */
int64_t jobq__flow_update(jobq_queue *queue, jobq_slice id, jobq_update_params update,
                          jobq__page_updater updater, void *context)
{
    jobq_flow_status status = {0};
    dead_job_iterator iterator = {.store = queue->store,
                                  .flow_id = id,
                                  .update = update,
                                  .updater = updater,
                                  .context = context};
    const bool updates_dead_jobs = update.states & JOBQ_STATE_BIT(JOBQ_DEAD);
    const bool deletes_flow = update.states & JOBQ_STATE_BIT(JOBQ_DONE);
    int rc = jobq__flow_find(queue, id, &status);

    if (rc == JOBQ_ENOTFOUND) {
        jobq__error_clear();
        return 0;
    }
    if (rc < 0)
        return rc;

    iterator.home = jobq__slice_text(status.queue);
    iterator.callbacks_only =
        update.action == JOBQ_UPDATE_RETRY &&
        (status.state == JOBQ_FLOW_CANCELLED || status.state == JOBQ_FLOW_ABANDONED);
    iterator.update.states &= JOBQ_STATE_BIT(JOBQ_DEAD);
    if (updates_dead_jobs) {
        rc = update_all_pages(&iterator);
        if (rc < 0)
            return jobq__count_if_failed(queue, rc);
    }
    if (iterator.affected > 0 && !update.dry_run)
        catch_up_queues(&iterator);

    if (deletes_flow) {
        const int deleted = delete_flow(&iterator, &status);

        if (deleted < 0)
            return jobq__count_if_failed(queue, deleted);
        if (iterator.affected == 0)
            return deleted; /* a deleted flow without dead jobs counts as one job */
    }
    return iterator.affected;
}
