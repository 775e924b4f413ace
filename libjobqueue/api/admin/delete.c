/* SPDX-License-Identifier: MIT
 *
 * Deletes jobs by id ("jobqueue forget ID..."). Each job is deleted atomically, so an interrupted
 * call can safely be repeated. It works in four stages:
 *
 * 1. One store call deletes all "plain" jobs: those that have no steps (stored results of parts of
 *    a handler) and are in no flow (a chain, batch or graph).
 * 2. The other jobs are read one by one. A job stays if it has pending undos, that is, steps that
 *    may still have to be compensated, unless `without_undo` is set. A second call deletes the
 *    rest, unless they have run since.
 * 3. Ids that were not found may belong to done jobs. These are deleted with their summaries, the
 *    short records of which the history of done jobs consists.
 * 4. For each id that names a flow, the flow's dead jobs go through stages 1 and 2.
 */
#include "api/admin/delete.h"

#include <stdlib.h>
#include <string.h>

#include "api/admin/filter.h"
#include "api/flows/flows.h"
#include "core/activity.h"
#include "driver/queue_tag.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/flows/parent.h"
#include "orchestration/steps/undos.h"
#include "util/error.h"
#include "util/str.h"

/* The result for an id is 0 (deleted), JOBQ_ENOTFOUND, or one of these. */
enum {
    UNDECIDED = JOBQ_EPENDING, /* also the store's answer for a job that is not plain */
    KEPT_FOR_UNDOS = JOBQ_EINCOMPLETE,
    IS_DUPLICATE = 1, /* the same id occurs earlier in the list */
    IS_FLOW = 2
};

/* One of the ids to delete. */
typedef struct {
    jobq_slice id;
    int result;       /* see the enumeration above */
    jobq_slice queue; /* set if a flow or child jobs have to learn about the deletion */
    bool may_be_done; /* it was not found in another state, so it may have a summary */
    int64_t fence;    /* its delivery number when it was read, which shows if it has run since */
} deletion_target;

typedef struct {
    jobq_queue *queue;
    jobq_update_params update; /* the template for each store call */
    deletion_target *targets;  /* in the caller's order */
    deletion_target **sorted;  /* by id, without duplicates */
    size_t count, sorted_count;
    jobq_slice *ids; /* the array of update.ids */
    int64_t *fences; /* the array of update.fences */
    bool without_undo;
    jobq_batch memory;
} deletion;

static int compare_id(const void *id, const void *element)
{
    return jobq__slice_compare(*(const jobq_slice *)id, (*(deletion_target *const *)element)->id);
}

/* Orders by id. Equal ids keep the caller's order. */
static int compare_targets(const void *left, const void *right)
{
    const deletion_target *a = *(deletion_target *const *)left,
                          *b = *(deletion_target *const *)right;
    const int order = jobq__slice_compare(a->id, b->id);

    return order ? order : (a > b) - (a < b);
}

/* Allocates the arrays, creates a target for each id, and marks the flows and duplicates. */
static int add_targets(deletion *bulk, const char *const *ids, size_t n)
{
    bulk->targets = jobq_batch_alloc(&bulk->memory, (n + 1) * sizeof(deletion_target));
    bulk->sorted = jobq_batch_alloc(&bulk->memory, (n + 1) * sizeof(deletion_target *));
    bulk->update.ids = bulk->ids = jobq_batch_alloc(&bulk->memory, (n + 1) * sizeof(jobq_slice));
    bulk->update.results = jobq_batch_alloc(&bulk->memory, (n + 1) * sizeof(int));
    bulk->fences = jobq_batch_alloc(&bulk->memory, (n + 1) * sizeof(int64_t));
    if (!bulk->targets || !bulk->fences || !bulk->sorted || !bulk->ids || !bulk->update.results)
        return jobq__error_nomem();
    for (; bulk->count < n; bulk->count++) {
        deletion_target *target = &bulk->targets[bulk->count];

        target->id = jobq__slice_text(ids[bulk->count] ? ids[bulk->count] : "");
        target->result = jobq_id_is_flow(target->id.p, target->id.n) ? IS_FLOW : UNDECIDED;
        bulk->sorted[bulk->count] = target;
    }
    qsort(bulk->sorted, n, sizeof(deletion_target *), compare_targets);
    for (size_t i = 0; i < n; i++)
        if (i > 0 &&
            jobq__slice_equal(bulk->sorted[i]->id, bulk->sorted[bulk->sorted_count - 1]->id))
            bulk->sorted[i]->result = IS_DUPLICATE;
        else
            bulk->sorted[bulk->sorted_count++] = bulk->sorted[i];
    return 0;
}

/* Asks the store to delete the UNDECIDED targets, and saves its answers as their results. With
 * `only_plain`, the jobs that are not plain stay UNDECIDED. */
static int delete_undecided(const deletion *bulk, unsigned states, bool only_plain)
{
    jobq_update_params update = bulk->update;
    int rc;

    update.states = states;
    update.only_plain = only_plain;
    /* A job that has run since its undos were checked may have new ones. Given the fences, the
     * store leaves such a job alone. */
    if (!only_plain && !bulk->without_undo && states != JOBQ__ONLY_DONE)
        update.fences = bulk->fences;
    for (size_t i = 0; i < bulk->count; i++)
        if (bulk->targets[i].result == UNDECIDED) {
            bulk->fences[update.count] = bulk->targets[i].fence;
            bulk->ids[update.count++] = bulk->targets[i].id;
        }
    rc = jobq__store_update_jobs(bulk->queue->store, &update);
    for (size_t i = 0; i < bulk->count && rc == 0; i++)
        if (bulk->targets[i].result == UNDECIDED)
            bulk->targets[i].result = *update.results++;
    return rc;
}

/* Cancels the job's child jobs, and sets target->queue if it has any or is in a flow
 * (`is_journaled`). This must precede the deletion, which removes the links to the children. If the
 * job starts in between, it restarts them. */
static void cancel_children(deletion *bulk, deletion_target *target, const jobq_record *record)
{
    const jobq__cancelled_job job = jobq__cancelled_job_of(record);

    if (jobq__calls_withdraw(bulk->queue->store, &job, target->id, /* hard */ false) ||
        job.is_journaled)
        target->queue = jobq_batch_copy(&bulk->memory, job.queue, strlen(job.queue));
}

/* Reads a job that is not plain. If it cannot be deleted, this sets its result. Otherwise the
 * target stays UNDECIDED, and its child jobs are cancelled. Returns 0 or an error code. */
static int prepare_deletion(deletion *bulk, deletion_target *target, unsigned states)
{
    jobq_batch found = {0};
    jobq__undos undos = {0};
    int rc = jobq__store_find(bulk->queue->store, jobq__slice(NULL, 0), target->id, &found);
    const jobq_record *job = rc == 0 ? found.first : NULL;

    if (job && job->state != JOBQ_DONE && !bulk->without_undo)
        rc = jobq__undos_read(bulk->queue->store, job, &found, &undos);
    if (!job || job->state == JOBQ_RESERVED || !(states & JOBQ_STATE_BIT(job->state))) {
        target->result = JOBQ_ENOTFOUND;
    } else if (undos.pending > 0) {
        target->result = KEPT_FOR_UNDOS;
    } else if (rc == 0) {
        target->fence = job->fence;
        if (!bulk->update.dry_run)
            cancel_children(bulk, target, job);
    }
    jobq__batch_free(&found);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

/* Lets the flows of the deleted jobs advance now, because their queues may have no worker. */
static void catch_up_queues(const deletion *bulk)
{
    jobq_slice previous = {0};

    for (const deletion_target *target = bulk->targets; target < bulk->targets + bulk->count;
         target++)
        if (target->queue.p && !jobq__slice_equal(target->queue, previous)) {
            jobq__coordinator_catch_up(bulk->queue->store, target->queue, JOBQ__CATCH_UP_MS);
            previous = target->queue;
        }
}

/* Runs stages 1 and 2. */
static int delete_jobs(deletion *bulk, unsigned states)
{
    int rc = delete_undecided(bulk, states, /* only_plain */ true);

    for (deletion_target *target = bulk->targets; target < bulk->targets + bulk->count && rc == 0;
         target++)
        if (target->result == UNDECIDED)
            rc = prepare_deletion(bulk, target, states);
    if (rc == 0)
        rc = delete_undecided(bulk, states, /* only_plain */ false);
    if (rc == 0)
        catch_up_queues(bulk);
    return rc;
}

/* ---- done jobs ------------------------------------------------------------------------------- */

/* Returns whether to delete the summary, and counts its job as found. */
static int select_summary(void *context, const jobq__ended_attempt *summary)
{
    const deletion *bulk = context;
    deletion_target **found = bsearch(&summary->id, bulk->sorted, bulk->sorted_count,
                                      sizeof(deletion_target *), compare_id);

    if (!found || !(*found)->may_be_done)
        return 0;
    (*found)->result = 0;
    return !bulk->update.dry_run;
}

/* Finds the queues whose history may have the job's summary, and sets their elements of
 * `must_search`. If the done job is still stored, its queue is known. Otherwise a generated id
 * contains a hash of the queue that it was pushed to. Returns 1 if that narrows the search, 0 if
 * all queues must be searched, or an error code. */
static int mark_queues(jobq__store *store, jobq_slice id, const jobq_batch *queues,
                       bool *must_search)
{
    jobq_batch found = {0};
    bool is_known = false;
    size_t i = 0;
    int rc;

    if (jobq__check_id(id.p, id.n) < 0)
        return 1; /* no queue can have an invalid id */
    rc = jobq__store_find(store, jobq__slice(NULL, 0), id, &found);
    for (const jobq_record *listed = queues->first; listed; listed = listed->next, i++)
        if (found.first ? jobq__slice_equal(found.first->queue, listed->queue)
                        : jobq__id_has_queue_tag(id, listed->queue))
            is_known = must_search[i] = true;
    jobq__batch_free(&found);
    return rc < 0 && rc != JOBQ_ENOTFOUND ? rc : is_known;
}

static bool has_missing_job(const deletion *bulk)
{
    for (const deletion_target *target = bulk->targets; target < bulk->targets + bulk->count;
         target++)
        if (target->may_be_done && target->result == JOBQ_ENOTFOUND)
            return true;
    return false;
}

/* Deletes the jobs that may be done, and their summaries. */
static int delete_done_in(deletion *bulk, const jobq_batch *queues)
{
    jobq__store *store = bulk->queue->store;
    bool *must_search = jobq_batch_alloc(&bulk->memory, (queues->count + 1) * sizeof(bool));
    int rc, knows_queues = 1;

    if (!must_search)
        return jobq__error_nomem();
    for (size_t i = 0; i < bulk->count && knows_queues > 0; i++)
        if (bulk->targets[i].may_be_done)
            knows_queues = mark_queues(store, bulk->targets[i].id, queues, must_search);
    if (knows_queues < 0)
        return knows_queues;

    rc = delete_undecided(bulk, JOBQ__ONLY_DONE, /* only_plain */ false);
    for (const jobq_record *listed = queues->first; listed && rc == 0 && knows_queues;
         listed = listed->next)
        if (*must_search++)
            rc = jobq__summaries_delete(store, listed->queue, select_summary, bulk);

    /* Fall back to searching all queues. A job that is still missing may have been moved. */
    if (rc == 0 && (!knows_queues || has_missing_job(bulk)))
        rc = jobq__summaries_delete(store, jobq__slice(NULL, 0), select_summary, bulk);
    return rc;
}

/* Looks among the done jobs for those that were not found in another state. */
static int delete_done(deletion *bulk)
{
    jobq_batch queues = {0};
    bool has_any = false;
    int rc;

    for (deletion_target *target = bulk->targets; target < bulk->targets + bulk->count; target++)
        if (target->result == JOBQ_ENOTFOUND) {
            target->result = UNDECIDED;
            has_any = target->may_be_done = true;
        }
    if (!has_any)
        return 0;
    rc = jobq__store_queues(bulk->queue->store, &queues);
    rc = rc < 0 ? rc : delete_done_in(bulk, &queues);
    jobq__batch_free(&queues);
    return rc;
}

/* ---- flows ----------------------------------------------------------------------------------- */

typedef struct {
    const deletion *bulk;
    char kept_id[JOBQ_ID_SIZE]; /* a member with pending undos, or "" */
} flow_deletion;

/* Deletes one page of a flow's jobs for jobq__flow_update, and fills page->results. */
static int delete_members(void *context, jobq_update_params *page)
{
    flow_deletion *flow = context;
    deletion members = {.queue = flow->bulk->queue,
                        .update = flow->bulk->update,
                        .without_undo = flow->bulk->without_undo};
    const char **ids = jobq_batch_alloc(&members.memory, (page->count + 1) * sizeof(*ids));
    int rc = ids ? 0 : JOBQ_ENOMEM;

    for (size_t i = 0; i < page->count && rc == 0; i++) {
        ids[i] = jobq__arena_copy(&members.memory.arena, page->ids[i].p, page->ids[i].n);
        if (!ids[i])
            rc = JOBQ_ENOMEM;
    }

    rc = rc < 0 ? jobq__error_nomem() : add_targets(&members, ids, page->count);
    rc = rc < 0 ? rc : delete_jobs(&members, page->states);
    for (size_t i = 0; i < members.count && rc == 0; i++) {
        page->results[i] = members.targets[i].result;
        if (page->results[i] == KEPT_FOR_UNDOS)
            jobq__format(flow->kept_id, sizeof(flow->kept_id), "%s", ids[i]);
    }
    jobq__batch_free(&members.memory);
    return rc;
}

/* Returns the number of affected jobs or an error code. */
static int64_t delete_flow(const deletion *bulk, deletion_target *target)
{
    flow_deletion flow = {.bulk = bulk};
    const int64_t affected =
        jobq__flow_update(bulk->queue, target->id, bulk->update, delete_members, &flow);

    if (*flow.kept_id)
        target->result = KEPT_FOR_UNDOS;
    return affected;
}

void jobq__find_undeletable_member(jobq_queue *queue, const char *flow, char id_out[JOBQ_ID_SIZE])
{
    const deletion bulk = {.queue = queue,
                           .update = {JOBQ_UPDATE_DELETE, JOBQ__ONLY_DEAD, .dry_run = true}};
    flow_deletion search = {.bulk = &bulk};

    jobq__flow_update(queue, jobq__slice_text(flow), bulk.update, delete_members, &search);
    jobq__format(id_out, JOBQ_ID_SIZE, "%s", *search.kept_id ? search.kept_id : flow);
}

/* ---- results --------------------------------------------------------------------------------- */

/* Runs stage 4, and writes 0 or an error code for each id to `results`, which may be NULL. Returns
 * the number of affected jobs or an error code. */
static int64_t delete_flows_and_collect_results(const deletion *bulk, int *results)
{
    int64_t total = 0;

    for (size_t i = 0; i < bulk->count; i++) {
        deletion_target *target = &bulk->targets[i];
        const int64_t affected =
            target->result == IS_FLOW ? delete_flow(bulk, target) : target->result == 0;

        if (affected < 0)
            return affected;
        total += affected;
        if (!results)
            continue;
        if (target->result < 0)
            results[i] = target->result;
        else if (affected > 0 || target->result == IS_DUPLICATE)
            results[i] = 0;
        else
            results[i] = JOBQ_ENOTFOUND;
    }
    jobq__error_clear();
    return total;
}

/* Runs stage 4 unless `rc`, the result of the earlier stages, is an error, and frees the memory.
 * Returns the number of affected jobs or an error code. */
static int64_t finish_deletion(deletion *bulk, int rc, int *results)
{
    const int64_t total = rc < 0 ? jobq__count_if_failed(bulk->queue, rc)
                                 : delete_flows_and_collect_results(bulk, results);

    jobq__batch_free(&bulk->memory);
    return total;
}

static int init_deletion(deletion *bulk, jobq_queue *queue, const jobq_action *action,
                         unsigned states)
{
    *bulk = (deletion){.queue = queue,
                       .update = {JOBQ_UPDATE_DELETE, states, .dry_run = action->dry_run},
                       .without_undo = action->without_undo};
    return add_targets(bulk, action->ids, action->id_count);
}

int64_t jobq__delete_stored(jobq_queue *queue, const jobq_action *action, unsigned states)
{
    deletion bulk;
    const int rc = init_deletion(&bulk, queue, action, states);

    return finish_deletion(&bulk, rc < 0 ? rc : delete_jobs(&bulk, states), action->results);
}

int64_t jobq__delete_ids(jobq_queue *queue, const jobq_action *action, unsigned states)
{
    deletion bulk;
    int rc = init_deletion(&bulk, queue, action, states);

    /* A job that was pushed in an application's database transaction may not be enqueued yet. */
    if (rc == 0 && states != JOBQ__ONLY_DEAD)
        rc = jobq__deferred_apply(queue->store, jobq__slice(NULL, 0));
    rc = rc < 0 ? rc : delete_jobs(&bulk, states & ~(unsigned)JOBQ__ONLY_DONE);
    if (rc == 0 && states & JOBQ__ONLY_DONE)
        rc = delete_done(&bulk);
    return finish_deletion(&bulk, rc, action->results);
}

int64_t jobq_queue_delete_ids(jobq_queue *queue, const char *const *ids, size_t n, unsigned states,
                              bool dry_run, int *results)
{
    const jobq_action action = {.ids = ids, .id_count = n, .results = results, .dry_run = dry_run};

    return jobq__delete_ids(queue, &action, states);
}
