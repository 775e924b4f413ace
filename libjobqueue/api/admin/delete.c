/* SPDX-License-Identifier: MIT
 *
 * Deletes jobs by id ("jobqueue forget ID..."). Each job is deleted atomically, so an interrupted
 * call can safely be repeated. jobq__delete_ids takes these steps:
 *
 * 1. Set aside repeated ids, and those that name a flow (a chain, batch or graph).
 * 2. Delete the waiting and dead jobs (delete_checked.h).
 * 3. Look for the remaining ids among the done jobs and in their history (delete_done.h).
 * 4. Delete the dead jobs of each flow, and collect the results in the caller's order.
 *
 * `states` is a bit mask of the job states that may be deleted. A job is kept if it has a pending
 * undo, a compensation such as a refund. Its result is then JOBQ_EINCOMPLETE.
 */
#include "api/admin/delete.h"

#include <stdlib.h>

#include "api/admin/delete_checked.h"
#include "api/admin/delete_done.h"
#include "api/admin/filter.h"
#include "api/flows/flows.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/error.h"
#include "util/str.h"

/* One of the caller's ids. */
typedef struct {
    jobq_slice id;
    enum { IS_JOB, IS_FLOW, IS_DUPLICATE } kind;
} deletion_target;

typedef struct {
    deletion_target *targets; /* in the caller's order */
    jobq_update_params jobs;  /* the ids and results of the IS_JOB targets, in the same order */
    jobq_batch memory;
} classified_ids;

/* Orders by id. Equal ids keep the caller's order. */
static int compare_targets(const void *left, const void *right)
{
    const deletion_target *a = *(deletion_target *const *)left,
                          *b = *(deletion_target *const *)right;
    const int order = jobq__slice_compare(a->id, b->id);

    return order ? order : (a > b) - (a < b);
}

static int mark_duplicates(deletion_target *targets, size_t count, jobq_batch *memory)
{
    deletion_target **sorted = jobq_batch_alloc(memory, count * sizeof(deletion_target *));

    if (!sorted)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++)
        sorted[i] = &targets[i];
    qsort(sorted, count, sizeof(deletion_target *), compare_targets);
    for (size_t i = 1; i < count; i++)
        if (jobq__slice_equal(sorted[i]->id, sorted[i - 1]->id))
            sorted[i]->kind = IS_DUPLICATE;
    return 0;
}

/* Step 1. `out` must be zeroed. */
static int classify_ids(const jobq_action *action, unsigned states, classified_ids *out)
{
    const size_t count = action->id_count;
    deletion_target *targets = jobq_batch_alloc(&out->memory, count * sizeof(*targets));
    jobq_slice *job_ids = jobq_batch_alloc(&out->memory, count * sizeof(*job_ids));
    int *results = jobq_batch_alloc(&out->memory, count * sizeof(*results));

    if (!targets || !job_ids || !results)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++) {
        const jobq_slice id = jobq__slice_text(action->ids[i] ? action->ids[i] : "");

        targets[i] = (deletion_target){id, jobq_id_is_flow(id.p, id.n) ? IS_FLOW : IS_JOB};
    }
    if (mark_duplicates(targets, count, &out->memory) < 0)
        return JOBQ_ENOMEM;

    out->targets = targets;
    out->jobs = (jobq_update_params){.action = JOBQ_UPDATE_DELETE,
                                     .states = states,
                                     .ids = job_ids,
                                     .results = results,
                                     .dry_run = action->dry_run};
    for (size_t i = 0; i < count; i++)
        if (targets[i].kind == IS_JOB)
            job_ids[out->jobs.count++] = targets[i].id;
    return 0;
}

typedef struct {
    jobq__store *store;
    bool without_undo;
    char kept_id[JOBQ_ID_SIZE]; /* a member with pending undos, or "" */
} flow_deletion;

/* Deletes one page of a flow's jobs for jobq__flow_update, and fills page->results. */
static int delete_members(void *context, jobq_update_params *page)
{
    flow_deletion *flow = context;
    const int rc = jobq__delete_checked(flow->store, page, flow->without_undo);

    for (size_t i = 0; i < page->count && rc == 0; i++)
        if (page->results[i] == JOBQ_EINCOMPLETE)
            jobq__format(flow->kept_id, sizeof(flow->kept_id), "%.*s", (int)page->ids[i].n,
                         (const char *)page->ids[i].p);
    return rc;
}

/* Returns the number of affected jobs or an error code. *result_out is the result for this id. */
static int64_t delete_flow(jobq_queue *queue, const jobq_action *action, unsigned states,
                           jobq_slice id, int *result_out)
{
    const jobq_update_params update = {
        .action = JOBQ_UPDATE_DELETE, .states = states, .dry_run = action->dry_run};
    flow_deletion flow = {.store = queue->store, .without_undo = action->without_undo};
    const int64_t affected = jobq__flow_update(queue, id, update, delete_members, &flow);

    if (*flow.kept_id)
        *result_out = JOBQ_EINCOMPLETE;
    else
        *result_out = affected > 0 ? 0 : JOBQ_ENOTFOUND;
    return affected;
}

/* Finds a job with pending undos, by a dry run of the flow's deletion. Writes the flow's own id if
 * there is none. */
void jobq__find_undeletable_member(jobq_queue *queue, const char *flow, char id_out[JOBQ_ID_SIZE])
{
    const jobq_update_params update = {
        .action = JOBQ_UPDATE_DELETE, .states = JOBQ__ONLY_DEAD, .dry_run = true};
    flow_deletion search = {.store = queue->store};

    jobq__flow_update(queue, jobq__slice_text(flow), update, delete_members, &search);
    jobq__format(id_out, JOBQ_ID_SIZE, "%s", *search.kept_id ? search.kept_id : flow);
}

/* Step 4. Returns the number of affected jobs or an error code. */
static int64_t delete_flows_and_collect_results(jobq_queue *queue, const jobq_action *action,
                                                unsigned states, const classified_ids *classified)
{
    size_t next_job = 0;
    int64_t total = 0;

    for (size_t i = 0; i < action->id_count; i++) {
        int64_t affected = 0;
        int result = 0; /* a repeated id succeeds, but is not counted */

        if (classified->targets[i].kind == IS_JOB) {
            result = classified->jobs.results[next_job++];
            affected = result == 0 ? 1 : 0;
        } else if (classified->targets[i].kind == IS_FLOW) {
            affected = delete_flow(queue, action, states, classified->targets[i].id, &result);
        }
        if (affected < 0)
            return affected;
        total += affected;
        if (action->results)
            action->results[i] = result;
    }
    jobq__error_clear();
    return total;
}

int64_t jobq__delete_ids(jobq_queue *queue, const jobq_action *action, unsigned states)
{
    classified_ids classified = {0};
    int rc = classify_ids(action, states & ~(unsigned)JOBQ__ONLY_DONE, &classified);
    int64_t total;

    /* A job that was pushed in an application's database transaction may not be enqueued yet.
     * Enqueue such jobs first, so that they can be found. None of them can be dead. */
    if (rc == 0 && states != JOBQ__ONLY_DEAD)
        rc = jobq__deferred_apply(queue->store, jobq__slice(NULL, 0));
    rc = rc < 0 ? rc : jobq__delete_checked(queue->store, &classified.jobs, action->without_undo);
    if (rc == 0 && states & JOBQ__ONLY_DONE)
        rc = jobq__delete_done(queue->store, &classified.jobs);
    total = rc < 0 ? jobq__count_if_failed(queue, rc)
                   : delete_flows_and_collect_results(queue, action, states, &classified);
    jobq__batch_free(&classified.memory);
    return total;
}

/* A cheaper jobq__delete_ids, for jobs that the caller has just read from the store. It deletes
 * done jobs together with the others, and does not search their history. */
int64_t jobq__delete_stored(jobq_queue *queue, const jobq_action *action, unsigned states)
{
    classified_ids classified = {0};
    int rc = classify_ids(action, states, &classified);
    int64_t total;

    rc = rc < 0 ? rc : jobq__delete_checked(queue->store, &classified.jobs, action->without_undo);
    total = rc < 0 ? jobq__count_if_failed(queue, rc)
                   : delete_flows_and_collect_results(queue, action, states, &classified);
    jobq__batch_free(&classified.memory);
    return total;
}

int64_t jobq_queue_delete_ids(jobq_queue *queue, const char *const *ids, size_t n, unsigned states,
                              bool dry_run, int *results)
{
    const jobq_action action = {.ids = ids, .id_count = n, .results = results, .dry_run = dry_run};

    return jobq__delete_ids(queue, &action, states);
}
