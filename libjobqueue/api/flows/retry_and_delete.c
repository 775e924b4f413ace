/* SPDX-License-Identifier: MIT
 *
 * Retries or deletes the dead jobs of a flow, and deletes a finished flow (start reading at
 * jobq__flow_update). A flow is a chain, batch or graph of jobs, its "members", and may have
 * callback jobs (then, catch, finally).
 *
 * Its records are in the key-value map of one queue, its "home", and `txn` is a transaction on that
 * map. If member A of flow F has failed permanently and B was cancelled, both are dead:
 *
 *     key               value
 *     summary of F      the flow's state and counters
 *     dead job of F: A  ""
 *     dead job of F: B  "c", for cancelled
 *
 * The ids of the dead jobs are read from these keys. A deletion affects A and B, a retry only A.
 *
 * Changing a job does not update the records. It logs an event in the job's queue, which a worker
 * applies later. jobq__coordinator_catch_up applies the events now, so that the operator sees the
 * effect even if no worker is running.
 */

#include "api/flows/flows.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/flows/updater.h"
#include "util/error.h"
#include "util/str.h"

enum { DEAD_PAGE = 500 };

/* Retries or deletes the dead jobs of one flow, page by page. */
typedef struct {
    /* The request. */
    jobq__store *store;
    jobq_slice flow_id, home;
    jobq_update_params update;  /* the action, without job ids */
    jobq__page_updater updater; /* if set, it applies the action, and may refuse some jobs */
    void *context;              /* for the updater */
    bool callbacks_only;        /* for retrying a flow whose members must no longer run */

    /* The progress. */
    char last_id[JOBQ__MEMBER_ID_SIZE]; /* the last job of the previous page, or "" */
    int64_t affected;
    bool has_pending_undos; /* a job was kept, as it must still undo its work (as in a saga) */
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
    const jobq__task deletion = {.type = JOBQ__TASK_EXPIRE, .flow = &flow};

    if (!jobq__flow_summary_get(txn, flow.id, &flow.summary) || flow.summary.finished_at_ms == 0)
        return;
    flow.summary.keep_for_ms = 0;
    flow.summary.expires_at_ms = txn->now_ms;
    jobq__flow_summary_put(txn, &flow.summary);
    jobq__task_defer(&(jobq__flow_updater){.txn = txn}, &deletion, /* at_ms */ txn->now_ms);
}

/* Deletes a finished flow. Returns 1, 0 if the flow has to stay, or an error code.
 *
 * JOBQ_FLOW_UNKNOWN means that the summary is unreadable, or that cancel.c has replaced such a
 * summary with a placeholder. Workers need that to skip the members still in the queues. */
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
 * In update.states, DEAD selects the flow's dead jobs, and DONE selects the finished flow itself,
 * for deletion. Returns the number of affected jobs, or an error code. */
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
    /* A flow is abandoned if its producer never finished storing its members. */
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
