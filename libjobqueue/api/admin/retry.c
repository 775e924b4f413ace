/* SPDX-License-Identifier: MIT
 *
 * Implements "jobqueue retry ID...": retries dead jobs and ends the delay of delayed ones.
 *
 * This file looks up the ids, and passes their jobs to a jobq__retrier (retrier.h). That checks
 * each job, refuses those that would not run anyway, and sends the others to the store. Each id
 * gets a result:
 *
 *     the id of                          effect                      result
 *     a dead job                         retried                     0
 *     a dead job of a cancelled batch    refused                     JOBQ_EINVAL
 *     a running or unknown job           none                        JOBQ_ENOTFOUND
 *     a flow (a chain, batch or graph)   its dead jobs are retried   0, unless one is refused
 *
 * A jobq_action holds both the request and the report for the operator. The report counts retried
 * jobs as `affected`. It calls refused jobs "skipped", and explains them in `skip_reason`.
 */
#include "api/admin/retry.h"

#include <stdlib.h>
#include <string.h>

#include "api/admin/list.h"
#include "api/admin/retrier.h"
#include "api/flows/flows.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/error.h"
#include "util/str.h"

#define ALL_QUEUES jobq__slice(NULL, 0)
#define NO_NEXT_PAGE jobq__slice(NULL, 0)

unsigned jobq__retry_flags(const jobq_action *action)
{
    return (action->dry_run ? JOBQ_RETRY_DRY_RUN : 0U) | (action->fresh ? JOBQ_RETRY_FRESH : 0U);
}

/* An id that the caller has given, and its element in the array of results. */
typedef struct {
    const char *id;
    int *result;
} retry_target;

typedef struct {
    jobq__retrier retrier;
    unsigned states;       /* a bit mask: dead jobs, delayed jobs or both */
    retry_target *targets; /* sorted by id, and then by their position in the caller's list */
    size_t count;
} retry_call;

static int compare_ids(const void *a, const void *b)
{
    return strcmp(((const retry_target *)a)->id, ((const retry_target *)b)->id);
}

static int compare_ids_then_positions(const void *left, const void *right)
{
    const retry_target *a = left, *b = right;
    const int order = compare_ids(a, b);

    /* The results are in the caller's order, so their addresses give the positions. */
    return order ? order : (a->result > b->result) - (a->result < b->result);
}

/* A callback for the retrier's check. Suppose that Order has started the child job Pack, and both
 * are dead. Pack alone is refused, because nobody would wait for its result. The check therefore
 * asks whether Order is being retried too. */
static bool is_among_targets(const void *context, const jobq_info *job)
{
    const retry_call *call = context;
    const retry_target key = {.id = job->record->id.p};

    return bsearch(&key, call->targets, call->count, sizeof(key), compare_ids) != NULL;
}

/* Adds the job to `list` if it exists and is in one of the `states`. Otherwise *result_out stays
 * JOBQ_ENOTFOUND, which is not an error of this function. */
static int add_by_id(retry_call *call, jobq__retry_list *list, jobq_slice id, unsigned states,
                     int *result_out)
{
    jobq_queue *queue = call->retrier.run->queue;
    jobq_batch batch = {0};
    jobq_list *found = NULL;
    int rc = jobq__check_id(id.p, id.n) < 0
                 ? JOBQ_ENOTFOUND
                 : jobq__store_find(queue->store, ALL_QUEUES, id, &batch);

    *result_out = JOBQ_ENOTFOUND;
    if (rc == 0 && batch.first && states & JOBQ_STATE_BIT(batch.first->state)) {
        /* The checker needs a decoded job, which a list of this one record provides. */
        rc = jobq__list_from_batch(&batch, NO_NEXT_PAGE, &found);
        if (rc == 0)
            rc = jobq__retrier_check_and_append(&call->retrier, list, jobq_list_get(found, 0),
                                                result_out);
    }
    jobq_list_free(found);
    jobq__batch_free(&batch);
    return rc == JOBQ_ENOTFOUND ? 0 : jobq__count_if_failed(queue, rc);
}

typedef struct {
    retry_call *call;
    bool has_skipped_job;
} flow_retry;

/* Retries a page of a flow's dead jobs. The pages follow the order of the jobs in the flow. */
static int retry_flow_page(void *context, jobq_update_params *page)
{
    flow_retry *flow = context;
    retry_call *call = flow->call;
    jobq__retry_list list = {0};
    int rc = 0;

    for (size_t i = 0; i < page->count && rc == 0; i++)
        rc = add_by_id(call, &list, page->ids[i], JOBQ__ONLY_DEAD, &page->results[i]);
    rc = rc < 0 ? rc : jobq__retrier_send_all(&call->retrier, &list);
    jobq__retry_list_clear(&list);
    for (size_t i = 0; i < page->count && rc == 0; i++)
        if (jobq__retry_is_refusal(page->results[i]))
            flow->has_skipped_job = true;
    return rc;
}

static int retry_flow(retry_call *call, const retry_target *target)
{
    const jobq_update_params update = {.action = JOBQ_UPDATE_RETRY,
                                       .states = call->states,
                                       .dry_run = call->retrier.checker.flags & JOBQ_RETRY_DRY_RUN};
    flow_retry flow = {.call = call};
    const int64_t affected = jobq__flow_update(
        call->retrier.run->queue, jobq__slice_text(target->id), update, retry_flow_page, &flow);

    if (flow.has_skipped_job)
        *target->result = JOBQ_EINVAL;
    else
        *target->result = affected == 0 ? JOBQ_ENOTFOUND : 0;
    return affected < 0 ? (int)affected : 0;
}

/* Retries each flow as it is found, and then all individual jobs together. */
static int look_up_and_send(retry_call *call)
{
    jobq_queue *queue = call->retrier.run->queue;
    jobq__retry_list list = {0};
    int rc = 0;

    /* A delayed job that was pushed in an application's transaction may still be only a
     * message for the workers (a deferred push). Turn such messages into jobs first. */
    if (call->states & JOBQ__ONLY_DELAYED)
        rc = jobq__count_if_failed(queue, jobq__deferred_apply(queue->store, ALL_QUEUES));
    qsort(call->targets, call->count, sizeof(retry_target), compare_ids_then_positions);
    for (const retry_target *target = call->targets;
         target < call->targets + call->count && rc == 0; target++) {
        if (target > call->targets && compare_ids(target, target - 1) == 0)
            *target->result = 0; /* a repeated id is handled only once */
        else if (jobq_id_is_flow(target->id, strlen(target->id)))
            rc = retry_flow(call, target);
        else
            rc = add_by_id(call, &list, jobq__slice_text(target->id), call->states, target->result);
    }
    rc = rc < 0 ? rc : jobq__retrier_send_all(&call->retrier, &list);
    jobq__retry_list_clear(&list);
    return rc;
}

/* Retries those of action->ids that are in `states`. Fills in the action's counters, its skip
 * reason and, unless that is NULL, its `results`. */
static int run_action(jobq_queue *queue, jobq_action *action, unsigned states, unsigned flags)
{
    const size_t n = action->id_count;
    jobq__action_run run = {.queue = queue, .action = action};
    jobq__arena arena = {0};
    retry_call call = {.retrier = {.run = &run,
                                   .checker = {.queue = queue,
                                               .flags = flags,
                                               .is_selected = is_among_targets,
                                               .context = &call}},
                       .states = states,
                       .targets = jobq__arena_alloc(&arena, n * sizeof(retry_target)),
                       .count = n};
    int *results = action->results ? action->results : jobq__arena_alloc(&arena, n * sizeof(int));
    int rc = call.targets && results ? 0 : jobq__error_nomem();

    for (size_t i = 0; i < n && rc == 0; i++)
        call.targets[i] = (retry_target){action->ids[i] ? action->ids[i] : "", &results[i]};
    if (rc == 0)
        rc = look_up_and_send(&call);
    if (rc == 0)
        jobq__error_clear();
    jobq__arena_free(&arena);
    return rc;
}

/* The entry point for a list of ids. Returns the number of retried jobs, or an error code. */
int64_t jobq__retry_ids(jobq_queue *queue, const char *const *ids, size_t n, unsigned states,
                        unsigned flags, int *results)
{
    jobq_action action = {.ids = ids, .id_count = n, .results = results};
    const int rc = run_action(queue, &action, states, flags);

    return rc < 0 ? rc : action.affected;
}

int64_t jobq_queue_retry_dead_ids(jobq_queue *queue, const char *const *ids, size_t n,
                                  unsigned flags, int *results)
{
    return jobq__retry_ids(queue, ids, n, JOBQ__ONLY_DEAD, flags, results);
}

int64_t jobq_queue_run_now(jobq_queue *queue, const char *const *ids, size_t n, bool dry_run,
                           int *results)
{
    return jobq__retry_ids(queue, ids, n, JOBQ__ONLY_DELAYED, dry_run ? JOBQ_RETRY_DRY_RUN : 0,
                           results);
}

/* ---- a single job ---------------------------------------------------------------------------- */

/* Tells the checker that the job's parent is not retried along with it. */
static bool is_never_selected(const void *context, const jobq_info *job)
{
    (void)context;
    (void)job;
    return false;
}

/* Retries a job that the caller has read, optionally with a new payload. If the job has run since
 * that read, its `fence` (delivery count) differs, and the store leaves it alone. The caller gets
 * no report, so this and any refusal are returned as JOBQ_EUNSUPPORTED. */
int jobq__retry_one(jobq_queue *queue, const jobq_info *job, jobq_payload_edit edit, unsigned flags)
{
    jobq_action action = {0};
    jobq__action_run run = {.queue = queue, .action = &action};
    jobq__retrier retrier = {
        .run = &run,
        .checker = {.queue = queue, .flags = flags, .is_selected = is_never_selected},
        .edit = edit,
        .fence = &job->record->fence};
    jobq__retry_item item;
    int rc = jobq__retrier_check(&retrier, job, &item);

    if (rc < 0)
        return rc;
    rc = jobq__retrier_send_batch(&retrier, &item, 1);
    if (rc < 0)
        return rc;
    jobq__error_clear();
    if (item.result == JOBQ_ENOTFOUND)
        return jobq__error_set(JOBQ_EUNSUPPORTED,
                               "cannot retry job \"%s\": its state has just changed", item.id);
    return item.result < 0 ? jobq__error_set(JOBQ_EUNSUPPORTED, "%s", action.skip_reason) : 0;
}

/* Finds out why a job was not retried, by repeating the retry as a dry run. */
void jobq__retry_explain(jobq_queue *queue, const char *id, char out[JOBQ_SKIP_REASON_SIZE])
{
    jobq_action action = {.ids = &id, .id_count = 1};

    run_action(queue, &action, JOBQ__ONLY_DEAD | JOBQ__ONLY_DELAYED, JOBQ_RETRY_DRY_RUN);
    /* The retry may have used --fresh (discard the job's progress), which refuses more jobs. */
    if (!*action.skip_reason)
        run_action(queue, &action, JOBQ__ONLY_DEAD, JOBQ_RETRY_DRY_RUN | JOBQ_RETRY_FRESH);
    if (*action.skip_reason)
        memcpy(out, action.skip_reason, JOBQ_SKIP_REASON_SIZE);
    else
        jobq__format(out, JOBQ_SKIP_REASON_SIZE, "job \"%s\" was not retried; try again", id);
}
