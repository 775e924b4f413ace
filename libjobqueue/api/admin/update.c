/* SPDX-License-Identifier: MIT
 *
 * Retries, deletes or ends the delay of jobs by id. Each job is changed atomically, so an
 * interrupted call can safely be repeated.
 *
 * One store call changes all plain jobs. Members of flows and jobs with steps are then examined one
 * by one, and changed by a second call.
 */
#include <stdlib.h>
#include <string.h>

#include "api/admin/retry_steps.h"
#include "api/flows/flows.h"
#include "core/activity.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/flows/parent.h"
#include "util/error.h"

/* The results that a target has besides those of the store. */
enum { IS_DUPLICATE = 1, IS_FLOW = 2 };

typedef struct {
    jobq_slice id;
    int result;       /* JOBQ_EPENDING until the job has been handled */
    jobq_slice queue; /* set if its coordinator has to learn about the deletion */
} target;

typedef struct {
    jobq_queue *queue;
    jobq_update_params update;
    bool checks_steps;         /* see jobq__steps_check_retry */
    target *targets, **sorted; /* in the caller's order, and sorted by id without duplicates */
    size_t count, distinct;
    jobq_slice *ids; /* the array of update.ids */
    jobq_batch memory;
} bulk_update;

static int compare_id(const void *id, const void *element)
{
    return jobq__slice_compare(*(const jobq_slice *)id, (*(target *const *)element)->id);
}

static int compare_targets(const void *left, const void *right)
{
    const target *a = *(target *const *)left, *b = *(target *const *)right;
    const int order = jobq__slice_compare(a->id, b->id);

    return order ? order : (a > b) - (a < b);
}

static int add_targets(bulk_update *bulk, const char *const *ids, size_t n)
{
    bulk->targets = jobq_batch_alloc(&bulk->memory, (n + 1) * sizeof(target));
    bulk->sorted = jobq_batch_alloc(&bulk->memory, (n + 1) * sizeof(target *));
    bulk->update.ids = bulk->ids = jobq_batch_alloc(&bulk->memory, (n + 1) * sizeof(jobq_slice));
    bulk->update.results = jobq_batch_alloc(&bulk->memory, (n + 1) * sizeof(int));
    if (!bulk->targets || !bulk->sorted || !bulk->ids || !bulk->update.results)
        return jobq__error_nomem();
    for (; bulk->count < n; bulk->count++) {
        target *t = bulk->sorted[bulk->count] = &bulk->targets[bulk->count];

        t->id = jobq__slice_text(ids[bulk->count] ? ids[bulk->count] : "");
        t->result = jobq_id_is_flow(t->id.p, t->id.n) ? IS_FLOW : JOBQ_EPENDING;
    }
    qsort(bulk->sorted, n, sizeof(target *), compare_targets);
    for (size_t i = 0; i < n; i++)
        if (i > 0 && jobq__slice_equal(bulk->sorted[i]->id, bulk->sorted[bulk->distinct - 1]->id))
            bulk->sorted[i]->result = IS_DUPLICATE;
        else
            bulk->sorted[bulk->distinct++] = bulk->sorted[i];
    return 0;
}

static int update_pending(const bulk_update *bulk, bool only_plain)
{
    jobq_update_params update = bulk->update;
    int rc;

    update.only_plain = only_plain;
    for (size_t i = 0; i < bulk->count; i++)
        if (bulk->targets[i].result == JOBQ_EPENDING)
            bulk->ids[update.count++] = bulk->targets[i].id;
    rc = jobq__store_update_jobs(bulk->queue->store, &update);
    for (size_t i = 0; i < bulk->count && rc == 0; i++)
        if (bulk->targets[i].result == JOBQ_EPENDING)
            bulk->targets[i].result = *update.results++;
    return rc;
}

/* The links to child jobs are deleted with their parent, so the children are withdrawn first. A
 * parent that starts in between reopens them. */
static int prepare_deletion(bulk_update *bulk, target *t)
{
    jobq_batch found = {0};
    int rc = jobq__store_find(bulk->queue->store, jobq__slice(NULL, 0), t->id, &found);

    if (rc == 0 && found.first) {
        const jobq__cancelled_job job = jobq__cancelled_job_of(found.first);

        if (jobq__calls_withdraw(bulk->queue->store, &job, t->id, /* hard */ false) ||
            job.is_journaled)
            t->queue = jobq_batch_copy(&bulk->memory, job.queue, strlen(job.queue));
    }
    jobq__batch_free(&found);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

/* A queue may have no worker to tell the flows of its deleted jobs. */
static void catch_up_queues(const bulk_update *bulk)
{
    jobq_slice previous = {0};

    for (const target *t = bulk->targets; t < bulk->targets + bulk->count; t++)
        if (t->queue.p && !jobq__slice_equal(t->queue, previous)) {
            jobq__coordinator_catch_up(bulk->queue->store, t->queue, JOBQ__CATCH_UP_MS);
            previous = t->queue;
        }
}

static int update_jobs(bulk_update *bulk)
{
    const bool deletes = bulk->update.action == JOBQ_UPDATE_DELETE && !bulk->update.dry_run;
    int rc = update_pending(bulk, /* only_plain */ deletes || bulk->checks_steps);

    for (target *t = bulk->targets; t < bulk->targets + bulk->count && rc == 0; t++) {
        if (t->result != JOBQ_EPENDING)
            continue;
        rc = deletes ? prepare_deletion(bulk, t)
                     : jobq__steps_check_retry(bulk->queue->store, t->id);
        if (rc == JOBQ_EINVAL) {
            t->result = rc;
            rc = 0;
        }
    }
    if (rc == 0 && (rc = update_pending(bulk, /* only_plain */ false)) == 0)
        catch_up_queues(bulk);
    return rc;
}

static bool select_summary(void *context, jobq_slice id)
{
    const bulk_update *bulk = context;
    target **found = bsearch(&id, bulk->sorted, bulk->distinct, sizeof(target *), compare_id);

    if (found)
        (*found)->result = 0;
    return found && !bulk->update.dry_run;
}

/* Also updates the flows. Returns the number of affected jobs or an error code. */
static int64_t collect_results(const bulk_update *bulk, int *results)
{
    int64_t total = 0;

    for (size_t i = 0; i < bulk->count; i++) {
        const target *t = &bulk->targets[i];
        const int64_t affected = t->result == IS_FLOW
                                     ? jobq__flow_update(bulk->queue, t->id, bulk->update)
                                     : t->result == 0;

        if (affected < 0)
            return affected;
        total += affected;
        if (results)
            results[i] = t->result < 0                           ? t->result
                         : affected || t->result == IS_DUPLICATE ? 0
                                                                 : JOBQ_ENOTFOUND;
    }
    jobq__error_clear();
    return total;
}

static int64_t update_by_ids(bulk_update bulk, const char *const *ids, size_t n, int *results)
{
    jobq__store *store = bulk.queue->store;
    int rc = add_targets(&bulk, ids, n);
    int64_t total;

    if (rc == 0 && bulk.update.states != JOBQ_STATE_BIT(JOBQ_DEAD))
        rc = jobq__deferred_apply(store, jobq__slice(NULL, 0));
    rc = rc < 0 ? rc : update_jobs(&bulk);
    if (rc == 0 && bulk.update.states & JOBQ_STATE_BIT(JOBQ_DONE))
        rc = jobq__summaries_delete(store, select_summary, &bulk);
    total = rc < 0 ? jobq__count_if_failed(bulk.queue, rc) : collect_results(&bulk, results);
    jobq__batch_free(&bulk.memory);
    return total;
}

int64_t jobq_queue_retry_dead_ids(jobq_queue *queue, const char *const *ids, size_t n,
                                  unsigned flags, int *results)
{
    const bulk_update bulk = {.queue = queue,
                              .update = {.action = JOBQ_UPDATE_RETRY,
                                         .states = JOBQ_STATE_BIT(JOBQ_DEAD),
                                         .dry_run = flags & JOBQ_RETRY_DRY_RUN,
                                         .fresh = flags & JOBQ_RETRY_FRESH},
                              .checks_steps = !(flags & (JOBQ_RETRY_FRESH | JOBQ_RETRY_FORCE))};

    return update_by_ids(bulk, ids, n, results);
}

int64_t jobq_queue_delete_ids(jobq_queue *queue, const char *const *ids, size_t n, unsigned states,
                              bool dry_run, int *results)
{
    const jobq_update_params update = {JOBQ_UPDATE_DELETE, states, .dry_run = dry_run};

    return update_by_ids((bulk_update){.queue = queue, .update = update}, ids, n, results);
}

int64_t jobq_queue_run_now(jobq_queue *queue, const char *const *ids, size_t n, bool dry_run,
                           int *results)
{
    const jobq_update_params update = {.action = JOBQ_UPDATE_RUN_NOW, .dry_run = dry_run};

    return update_by_ids((bulk_update){.queue = queue, .update = update}, ids, n, results);
}
