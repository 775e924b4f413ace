/* SPDX-License-Identifier: MIT
 *
 * Lists and retries the dead jobs of a flow, and deletes a finished flow.
 */
#include "api/flows/flows.h"
#include "orchestration/coordinator/catch_up.h"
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
