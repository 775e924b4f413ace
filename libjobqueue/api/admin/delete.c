/* SPDX-License-Identifier: MIT
 *
 * Deletes jobs by id ("jobqueue forget ID..."). Each job is deleted atomically, so an interrupted
 * call can safely be repeated. It works in four stages:
 *
 * 1. One store call deletes all "plain" jobs, which need no checks. A job is plain unless it is in
 *    a flow (a chain, batch or graph) or has stored data such as the results of its steps.
 * 2. The other jobs are read and checked one by one, and a second call deletes those that pass. A
 *    job is kept if it has a pending undo. For example, it has charged a card, and deleting the job
 *    would lose the refund that cancelling it would make. `without_undo` skips this check.
 * 3. Ids that were not found may belong to done jobs. A done job may still be stored, and may have
 *    a summary, a short record in its queue's history. Both are deleted.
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
#include "orchestration/flows/withdraw.h"
#include "orchestration/steps/undos.h"
#include "util/error.h"
#include "util/str.h"

/* Values of deletion_target.result. Each stage works on the UNDECIDED targets, and hands those that
 * it cannot decide to the next. Negative values are error codes, as the store returns them. */
enum {
    DELETED = 0,
    NOT_FOUND = JOBQ_ENOTFOUND,
    UNDECIDED = JOBQ_EPENDING,
    KEPT_FOR_UNDOS = JOBQ_EINCOMPLETE,
    IS_DUPLICATE = 1, /* the same id occurs earlier in the list */
    IS_FLOW = 2
};

/* One of the ids to delete. */
typedef struct {
    jobq_slice id;
    int result;                 /* see the enumeration above */
    jobq_slice queue_to_notify; /* the job's queue, if it is in a flow or has child jobs */
    bool may_be_done;           /* stage 3 applies */
    int64_t fence;              /* how often the job had been delivered when stage 2 checked it */
} deletion_target;

typedef struct {
    jobq_queue *queue;
    jobq_update_params update; /* the template for each store call */
    deletion_target *targets;  /* in the caller's order */
    deletion_target **sorted;  /* by id, without duplicates */
    size_t count, sorted_count;
    struct {
        jobq_slice *ids;
        int64_t *fences;
        int *results;
    } call; /* room for the arrays of one store call */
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

/* Returns false if out of memory. */
static bool allocate_arrays(deletion *bulk, size_t id_count)
{
    const size_t n = id_count + 1; /* never 0 */

    bulk->targets = jobq_batch_alloc(&bulk->memory, n * sizeof(deletion_target));
    bulk->sorted = jobq_batch_alloc(&bulk->memory, n * sizeof(deletion_target *));
    bulk->call.ids = jobq_batch_alloc(&bulk->memory, n * sizeof(jobq_slice));
    bulk->call.results = jobq_batch_alloc(&bulk->memory, n * sizeof(int));
    bulk->call.fences = jobq_batch_alloc(&bulk->memory, n * sizeof(int64_t));
    return bulk->targets && bulk->sorted && bulk->call.ids && bulk->call.results &&
           bulk->call.fences;
}

static void sort_and_mark_duplicates(deletion *bulk)
{
    deletion_target **sorted = bulk->sorted;
    size_t distinct = 0;

    for (size_t i = 0; i < bulk->count; i++)
        sorted[i] = &bulk->targets[i];
    qsort(sorted, bulk->count, sizeof(deletion_target *), compare_targets);
    for (size_t i = 0; i < bulk->count; i++)
        if (distinct > 0 && jobq__slice_equal(sorted[i]->id, sorted[distinct - 1]->id))
            sorted[i]->result = IS_DUPLICATE;
        else
            sorted[distinct++] = sorted[i];
    bulk->sorted_count = distinct;
}

static int add_targets(deletion *bulk, const char *const *ids, size_t n)
{
    if (!allocate_arrays(bulk, n))
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++) {
        deletion_target *target = &bulk->targets[i];

        target->id = jobq__slice_text(ids[i] ? ids[i] : "");
        target->result = jobq_id_is_flow(target->id.p, target->id.n) ? IS_FLOW : UNDECIDED;
    }
    bulk->count = n;
    sort_and_mark_duplicates(bulk);
    return 0;
}

typedef enum {
    ALWAYS,
    IF_PLAIN,     /* other jobs stay UNDECIDED */
    IF_SAME_FENCE /* a job that has run since it was checked becomes NOT_FOUND */
} delete_condition;

/* Asks the store to delete the UNDECIDED targets, and saves its answers as their results. */
static int delete_undecided(const deletion *bulk, unsigned states, delete_condition condition)
{
    jobq_update_params update = bulk->update;
    size_t next_result = 0;
    int rc;

    update.states = states;
    update.ids = bulk->call.ids;
    update.results = bulk->call.results;
    update.only_plain = condition == IF_PLAIN;
    if (condition == IF_SAME_FENCE)
        update.fences = bulk->call.fences;
    for (size_t i = 0; i < bulk->count; i++)
        if (bulk->targets[i].result == UNDECIDED) {
            bulk->call.fences[update.count] = bulk->targets[i].fence;
            bulk->call.ids[update.count++] = bulk->targets[i].id;
        }

    rc = jobq__store_update_jobs(bulk->queue->store, &update);
    for (size_t i = 0; i < bulk->count && rc == 0; i++)
        if (bulk->targets[i].result == UNDECIDED)
            bulk->targets[i].result = update.results[next_result++];
    return rc;
}

/* ---- stages 1 and 2: stored jobs ------------------------------------------------------------- */

/* Cancels the job's child jobs, and notes its queue for notify_flows. This must precede the
 * deletion, which removes the links to the children. If a worker starts the job before it is
 * deleted, the job restarts its children. */
static void prepare_related_jobs(deletion *bulk, deletion_target *target, const jobq_record *record)
{
    const jobq__cancelled_job job = jobq__cancelled_job_of(record);
    const bool had_children =
        jobq__withdraw_all_calls(bulk->queue->store, &job, target->id, /* hard */ false);
    const bool is_in_flow = job.is_journaled;

    if (had_children || is_in_flow)
        target->queue_to_notify = jobq_batch_copy(&bulk->memory, job.queue, strlen(job.queue));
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
        target->result = NOT_FOUND;
    } else if (undos.pending > 0) {
        target->result = KEPT_FOR_UNDOS;
    } else if (rc == 0) {
        target->fence = job->fence;
        if (!bulk->update.dry_run)
            prepare_related_jobs(bulk, target, job);
    }
    jobq__batch_free(&found);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

/* Makes the flows process the deletions now, so that a batch, for example, stops waiting for a
 * deleted member. A worker would do this, but the queues may have no worker. */
static void notify_flows(const deletion *bulk)
{
    jobq_slice previous = {0};

    for (const deletion_target *target = bulk->targets; target < bulk->targets + bulk->count;
         target++)
        if (target->queue_to_notify.p && !jobq__slice_equal(target->queue_to_notify, previous)) {
            jobq__coordinator_catch_up(bulk->queue->store, target->queue_to_notify,
                                       JOBQ__CATCH_UP_MS);
            previous = target->queue_to_notify;
        }
}

/* Runs stages 1 and 2. */
static int delete_jobs(deletion *bulk, unsigned states)
{
    const bool ignores_undos = bulk->without_undo || states == JOBQ__ONLY_DONE;
    int rc = delete_undecided(bulk, states, IF_PLAIN);

    for (deletion_target *target = bulk->targets; target < bulk->targets + bulk->count && rc == 0;
         target++)
        if (target->result == UNDECIDED)
            rc = prepare_deletion(bulk, target, states);
    /* A job that has run since it was checked may have new undos, and must then be kept. */
    if (rc == 0)
        rc = delete_undecided(bulk, states, ignores_undos ? ALWAYS : IF_SAME_FENCE);
    if (rc == 0)
        notify_flows(bulk);
    return rc;
}

/* ---- stage 3: done jobs ---------------------------------------------------------------------- */

/* Called for each summary in a history. If it belongs to a target, marks that target as DELETED.
 * Returns whether to delete the summary. */
static int select_summary(void *context, const jobq__ended_attempt *summary)
{
    const deletion *bulk = context;
    deletion_target **found = bsearch(&summary->id, bulk->sorted, bulk->sorted_count,
                                      sizeof(deletion_target *), compare_id);

    if (!found || !(*found)->may_be_done)
        return 0;
    (*found)->result = DELETED;
    return !bulk->update.dry_run;
}

/* Finding a summary means reading a queue's whole history, so the search is narrowed to the queues
 * that the jobs were probably in. */
typedef struct {
    const jobq_batch *queues; /* all queues of the store */
    bool *is_likely;          /* for each of `queues` */
    bool needs_all_queues;    /* some job has no likely queue */
} summary_search;

/* Adds a job's likely queues to the search. If the done job is still stored, its queue is known.
 * Otherwise a generated id contains a tag, a hash of the queue that the job was pushed to. */
static int add_likely_queues(jobq__store *store, jobq_slice id, summary_search *search)
{
    jobq_batch found = {0};
    bool has_match = false;
    size_t i = 0;
    int rc;

    if (jobq__check_id(id.p, id.n) < 0)
        return 0; /* no queue can have an invalid id */
    rc = jobq__store_find(store, jobq__slice(NULL, 0), id, &found);
    for (const jobq_record *listed = search->queues->first; listed; listed = listed->next, i++) {
        const bool matches = found.first ? jobq__slice_equal(found.first->queue, listed->queue)
                                         : jobq__id_has_queue_tag(id, listed->queue);

        search->is_likely[i] |= matches;
        has_match |= matches;
    }
    if (!has_match)
        search->needs_all_queues = true;
    jobq__batch_free(&found);
    return rc < 0 && rc != JOBQ_ENOTFOUND ? rc : 0;
}

static bool has_missing_job(const deletion *bulk)
{
    for (const deletion_target *target = bulk->targets; target < bulk->targets + bulk->count;
         target++)
        if (target->may_be_done && target->result == NOT_FOUND)
            return true;
    return false;
}

static int delete_summaries(deletion *bulk, const summary_search *search)
{
    jobq__store *store = bulk->queue->store;
    const jobq_slice all_queues = {0};
    size_t i = 0;
    int rc = 0;

    if (search->needs_all_queues)
        return jobq__summaries_delete(store, all_queues, select_summary, bulk);

    for (const jobq_record *listed = search->queues->first; listed && rc == 0;
         listed = listed->next, i++)
        if (search->is_likely[i])
            rc = jobq__summaries_delete(store, listed->queue, select_summary, bulk);
    /* A job that is still missing may have been moved to another queue after its push. */
    if (rc == 0 && has_missing_job(bulk))
        rc = jobq__summaries_delete(store, all_queues, select_summary, bulk);
    return rc;
}

/* Deletes the jobs that may be done, and their summaries. */
static int delete_done_in(deletion *bulk, const jobq_batch *queues)
{
    summary_search search = {.queues = queues};
    int rc = 0;

    search.is_likely = jobq_batch_alloc(&bulk->memory, (queues->count + 1) * sizeof(bool));
    if (!search.is_likely)
        return jobq__error_nomem();
    for (size_t i = 0; i < bulk->count && rc == 0 && !search.needs_all_queues; i++)
        if (bulk->targets[i].may_be_done)
            rc = add_likely_queues(bulk->queue->store, bulk->targets[i].id, &search);

    rc = rc ? rc : delete_undecided(bulk, JOBQ__ONLY_DONE, ALWAYS);
    return rc ? rc : delete_summaries(bulk, &search);
}

/* Looks among the done jobs for those that were not found in another state. */
static int delete_done(deletion *bulk)
{
    jobq_batch queues = {0};
    bool has_any = false;
    int rc;

    for (deletion_target *target = bulk->targets; target < bulk->targets + bulk->count; target++)
        if (target->result == NOT_FOUND) {
            target->result = UNDECIDED;
            target->may_be_done = true;
            has_any = true;
        }
    if (!has_any)
        return 0;
    rc = jobq__store_queues(bulk->queue->store, &queues);
    rc = rc < 0 ? rc : delete_done_in(bulk, &queues);
    jobq__batch_free(&queues);
    return rc;
}

/* ---- stage 4: flows -------------------------------------------------------------------------- */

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

/* Finds a member with pending undos, by a dry run of the flow's deletion. */
void jobq__find_undeletable_member(jobq_queue *queue, const char *flow, char id_out[JOBQ_ID_SIZE])
{
    const deletion bulk = {.queue = queue,
                           .update = {JOBQ_UPDATE_DELETE, JOBQ__ONLY_DEAD, .dry_run = true}};
    flow_deletion search = {.bulk = &bulk};

    jobq__flow_update(queue, jobq__slice_text(flow), bulk.update, delete_members, &search);
    jobq__format(id_out, JOBQ_ID_SIZE, "%s", *search.kept_id ? search.kept_id : flow);
}

/* ---- results --------------------------------------------------------------------------------- */

static int result_for_caller(const deletion_target *target, int64_t affected_jobs)
{
    if (target->result < 0)
        return target->result;
    return affected_jobs > 0 || target->result == IS_DUPLICATE ? 0 : JOBQ_ENOTFOUND;
}

/* Runs stage 4, and writes 0 or an error code for each id to `results`, which may be NULL. Returns
 * the number of affected jobs or an error code. */
static int64_t delete_flows_and_collect_results(const deletion *bulk, int *results)
{
    int64_t total = 0;

    for (size_t i = 0; i < bulk->count; i++) {
        deletion_target *target = &bulk->targets[i];
        const int64_t affected =
            target->result == IS_FLOW ? delete_flow(bulk, target) : target->result == DELETED;

        if (affected < 0)
            return affected;
        total += affected;
        if (results)
            results[i] = result_for_caller(target, affected);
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

/* Skips stage 3. This is for jobs that the caller has just read from the store. */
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

    /* A job that was pushed in an application's database transaction may not be enqueued yet.
     * Enqueue such jobs first, so that they can be found. */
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
