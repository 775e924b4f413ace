/* SPDX-License-Identifier: MIT
 *
 * Chooses the members that the dashboard shows of a flow. The flow's markers of dead jobs lead to
 * the failed ones, so no other member of a large flow has to be examined.
 */
#include <jobqueue/sys/flow_view.h>
#include <stdlib.h>

#include "api/flows/flows.h"
#include "util/alloc.h"
#include "util/error.h"

enum { MAX_MEMBERS = 1000 };

typedef struct {
    const jobq__flow_summary *summary;
    int64_t *positions;
    size_t count, limit;
} choice;

/* Ignores a position that the flow does not have, or that is chosen already. */
static void choose_position(choice *chosen, int64_t position)
{
    if (chosen->count == chosen->limit || position < 0 ||
        position >= chosen->summary->created + chosen->summary->added)
        return;
    for (size_t i = 0; i < chosen->count; i++)
        if (chosen->positions[i] == position)
            return;
    chosen->positions[chosen->count++] = position;
}

static void choose_job(choice *chosen, jobq_slice job_id)
{
    const int64_t index = jobq__member_index(chosen->summary->id, job_id);

    if (index < JOBQ__FIRST_ADDED_INDEX)
        choose_position(chosen, index);
    else if (index < JOBQ__FIRST_CALLBACK_INDEX)
        choose_position(chosen, chosen->summary->created + index - JOBQ__FIRST_ADDED_INDEX);
}

/* Returns JOBQ_EFULL to end the iteration. */
static int choose_jobs(void *context, const jobq_slice *ids, size_t count)
{
    choice *chosen = context;

    for (size_t i = 0; i < count; i++)
        choose_job(chosen, ids[i]);
    return chosen->count == chosen->limit ? JOBQ_EFULL : 0;
}

static int compare_positions(const void *left, const void *right)
{
    const int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;

    return (a > b) - (a < b);
}

static int choose_dead_jobs(jobq__txn *txn, choice *chosen, bool includes_cancelled)
{
    const size_t first = chosen->count;
    const int rc = jobq__flow_each_dead(txn->store, txn->queue, chosen->summary->id,
                                        includes_cancelled, choose_jobs, chosen);

    qsort(chosen->positions + first, chosen->count - first, sizeof(int64_t), compare_positions);
    return rc == JOBQ_EFULL ? 0 : rc;
}

static int choose_members(jobq__txn *txn, choice *chosen)
{
    const jobq__flow_summary *summary = chosen->summary;
    int rc = 0;

    if (summary->dead > summary->cancelled)
        rc = choose_dead_jobs(txn, chosen, /* includes_cancelled */ false);
    if (summary->has_failure)
        choose_job(chosen, summary->failure.job_id);
    if (rc == 0 && summary->cancelled > 0)
        rc = choose_dead_jobs(txn, chosen, /* includes_cancelled */ true);
    for (int64_t position = 0; position < (int64_t)chosen->limit; position++)
        choose_position(chosen, position);
    return rc;
}

static int view_members(jobq__txn *txn, const jobq__flow_summary *summary, size_t limit,
                        jobq_flow_members **members_out)
{
    choice chosen = {summary, jobq__zalloc(limit * sizeof(int64_t)), .limit = limit};
    int rc = chosen.positions ? choose_members(txn, &chosen) : jobq__error_nomem();

    if (rc == 0)
        rc = jobq__flow_view_members(txn, summary, chosen.positions, chosen.count, members_out);
    jobq__free(chosen.positions);
    return rc;
}

int jobq_queue_view_flow(jobq_queue *queue, const jobq_flow_status *flow, size_t limit,
                         jobq_flow_view *view_out)
{
    jobq__flow_summary summary;
    jobq__txn txn;
    int rc;

    jobq__error_clear();
    *view_out = (jobq_flow_view){0};
    if (limit > MAX_MEMBERS)
        return jobq__error_invalid("limit", "limit must be 0 to %d, got %zu", MAX_MEMBERS, limit);

    jobq__txn_init(&txn, queue->store, jobq__slice_text(flow->queue));
    if (jobq__flow_summary_get(&txn, jobq__slice_text(flow->id), &summary)) {
        rc = jobq__flow_view_callbacks(&txn, &summary, &view_out->callbacks);
        if (rc == 0 && limit > 0)
            rc = view_members(&txn, &summary, limit, &view_out->members);
    } else {
        rc = txn.error;
    }
    jobq__txn_free(&txn);
    if (rc == 0)
        rc = jobq__store_now(queue->store, &view_out->read_at_ms);
    if (rc == 0)
        jobq__error_clear(); /* a job that was not found is not an error */
    return jobq__count_if_failed(queue, rc);
}

void jobq_flow_view_free(jobq_flow_view *view)
{
    jobq_flow_members_free(view->members);
    jobq_flow_members_free(view->callbacks);
}
