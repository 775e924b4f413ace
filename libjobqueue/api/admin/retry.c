/* SPDX-License-Identifier: MIT
 *
 * Implements "jobqueue retry": retries dead jobs and ends the delay of delayed ones. Whether the
 * jobs are given by id or by filter, the steps are:
 *
 * 1. Collect them as "candidates". The checker (retry_check.h) refuses those that would not run
 *    anyway, such as the jobs of a cancelled batch.
 * 2. Sort them by the order of their pushes. The jobs of a "group", such as one customer's, may
 *    have to run in that order, and a worker can start each job as soon as it is retried.
 * 3. Pass them to the store in batches. Each job is changed atomically, so an interrupted call can
 *    safely be repeated.
 *
 * The first two sections implement these steps. The others are the entry points: by id, for a
 * single job, and by filter.
 *
 * The "action" (jobq_action) is the operator's request. It also receives the report: how many jobs
 * were retried (`affected`), how many were skipped, and why.
 */
#include "api/admin/retry.h"

#include <jobqueue/sys/array.h>
#include <stdlib.h>
#include <string.h>

#include "api/admin/list.h"
#include "api/admin/retry_check.h"
#include "api/admin/retry_steps.h"
#include "api/flows/flows.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

/* A retry by filter holds at most this many jobs without a group in memory. They need not run in
 * order, so they can be retried before the rest has been read. */
enum { MAX_UNGROUPED = 50000 };

typedef struct {
    int64_t enqueued_at_ms, sequence; /* the latter orders the pushes of one millisecond */
    const char *id;
    const char *required_ancestor; /* the id of a job whose retry must succeed first, or NULL */
    int *result_out;               /* receives the final `result`; may be NULL */
    int result;       /* 0, or the code with which the check or the store has refused the job */
    uint8_t state;    /* JOBQ_DEAD or JOBQ_DELAYED */
    bool keeps_undos; /* a special case of --fresh; see retry_keeping_undos */
} candidate;

typedef struct {
    jobq__buf items; /* an array of candidate */
    size_t count;
    jobq__arena ids; /* owns the candidates' strings */
} candidate_list;

/* The state that all kinds of retry share. */
typedef struct {
    jobq__action_run *run; /* the action and the queue handle */
    jobq__retry_checker checker;
    int64_t conflicts; /* jobs that were skipped because of their unique key */
    /* Only for a single job; otherwise zero: */
    jobq_payload_edit edit; /* its new payload, if any */
    const int64_t *fence;   /* its delivery count; the store skips the job if it has run since */
} retry_state;

unsigned jobq__retry_flags(const jobq_action *action)
{
    return (action->dry_run ? JOBQ_RETRY_DRY_RUN : 0U) | (action->fresh ? JOBQ_RETRY_FRESH : 0U);
}

/* ---- candidates ------------------------------------------------------------------------------ */

static candidate candidate_of(const jobq_record *job)
{
    return (candidate){job->enqueued_at_ms, job->sequence, job->id.p, .state = job->state};
}

static int compare_push_order(const void *left, const void *right)
{
    const candidate *a = left, *b = right;

    if (a->enqueued_at_ms != b->enqueued_at_ms)
        return a->enqueued_at_ms < b->enqueued_at_ms ? -1 : 1;
    if (a->sequence != b->sequence)
        return a->sequence < b->sequence ? -1 : 1;
    return strcmp(a->id, b->id);
}

/* Fills *out, and checks whether the job would run. If not, out->result is JOBQ_EINVAL and the
 * reason is added to the action's report. Returns 0 in both cases, or an error code. The strings in
 * *out are valid only until the next check. */
static int make_checked_candidate(retry_state *retrier, const jobq_info *job, candidate *out)
{
    *out = candidate_of(job->record);
    out->result = jobq__retry_check(&retrier->checker, job);
    if (out->result == JOBQ_EINVAL) {
        jobq__action_explain_skip(retrier->run, jobq_error_message(jobq_error_last()));
        return 0;
    }
    out->keeps_undos = retrier->checker.keeps_undos;
    /* See refuse_if_ancestor_is_dead. A dry run leaves every ancestor dead, so it omits that
     * test. */
    if (*retrier->checker.ancestor_with_unique_key &&
        !(retrier->checker.flags & JOBQ_RETRY_DRY_RUN))
        out->required_ancestor = retrier->checker.ancestor_with_unique_key;
    return out->result;
}

static int append_candidate(candidate_list *list, candidate item)
{
    const char *ancestor = item.required_ancestor;

    item.id = jobq__arena_copy(&list->ids, item.id, strlen(item.id));
    if (ancestor)
        item.required_ancestor = jobq__arena_copy(&list->ids, ancestor, strlen(ancestor));
    jobq__buf_add(&list->items, &item, sizeof(item));
    if (!item.id || (ancestor && !item.required_ancestor) || list->items.failed)
        return jobq__error_nomem();
    list->count++;
    return 0;
}

static int add_candidate(retry_state *retrier, candidate_list *list, const jobq_info *job,
                         int *result_out)
{
    candidate item;
    const int rc = make_checked_candidate(retrier, job, &item);

    item.result_out = result_out;
    return rc < 0 ? rc : append_candidate(list, item);
}

static candidate *sort_candidates(candidate_list *list)
{
    if (list->count > 0)
        qsort(list->items.p, list->count, sizeof(candidate), compare_push_order);
    return (void *)list->items.p;
}

static void clear_candidates(candidate_list *list)
{
    jobq__buf_free(&list->items);
    jobq__arena_free(&list->ids);
    *list = (candidate_list){0};
}

/* ---- passing candidates to the store --------------------------------------------------------- */

/* Adds the reason for job->result to the action's report, and counts the conflicts of unique
 * keys. */
static void report_store_refusal(retry_state *retrier, const candidate *job)
{
    const char *reason = "a step has suspended it; `jobqueue show ID` tells what it waits for";
    const bool is_dead = job->state == JOBQ_DEAD;
    char message[JOBQ_SKIP_REASON_SIZE];

    if (job->result == JOBQ_ELIMIT)
        reason = "its retention (keep_dead) has expired; push a new job instead";
    if (job->result == JOBQ_EEXISTS)
        reason = "another job has its unique key; repeat this when that job has ended";
    if (job->result == JOBQ_EEXISTS && is_dead) {
        if (retrier->conflicts == 0)
            jobq__format(retrier->run->action->conflict_id, JOBQ_ID_SIZE, "%s", job->id);
        retrier->conflicts++;
    }
    jobq__format(message, sizeof(message), "cannot %s job \"%s\"%s: %s", is_dead ? "retry" : "run",
                 job->id, is_dead ? "" : " now", reason);
    jobq__action_explain_skip(retrier->run, message);
}

/* Whether the job counts as skipped. JOBQ_ENOTFOUND only means that it is no longer dead or
 * delayed. */
static bool is_refusal(int result)
{
    return result < 0 && result != JOBQ_ENOTFOUND;
}

/* A child job is started by another job, its parent, and runs only while the parent waits for it.
 * Suppose that both are dead, and this command retries both. The store may still refuse the parent,
 * or a further ancestor, because another job has taken its unique key. The child must then be
 * refused too. The ancestor was pushed earlier, so its retry has already been attempted. */
static int refuse_if_ancestor_is_dead(retry_state *retrier, candidate *job)
{
    char message[JOBQ_SKIP_REASON_SIZE];
    jobq_batch found = {0};
    const int rc = jobq__store_find(retrier->run->queue->store, jobq__slice(NULL, 0),
                                    jobq__slice_text(job->required_ancestor), &found);

    if (rc == 0 && found.first && found.first->state == JOBQ_DEAD) {
        job->result = JOBQ_EINVAL;
        jobq__format(message, sizeof(message),
                     "cannot retry job \"%s\" without its ancestor \"%s\"; retry that job", job->id,
                     job->required_ancestor);
        jobq__action_explain_skip(retrier->run, message);
    }
    jobq__batch_free(&found);
    return rc == JOBQ_ENOTFOUND ? 0 : jobq__count_if_failed(retrier->run->queue, rc);
}

/* Returns how many of the `count` jobs, at least one, can share the next store call. A job with a
 * required ancestor begins a new call, so that the ancestor's result is known by then. */
static size_t next_batch_size(const candidate *jobs, size_t count)
{
    size_t n = 1;

    if (jobs[0].keeps_undos)
        return 1;
    for (; n < count && n < JOBQ__ACTION_BATCH; n++)
        if (jobs[n].state != jobs[0].state || jobs[n].required_ancestor || jobs[n].keeps_undos)
            break;
    return n;
}

/* A handler can save the results of its "steps", such as a charge, so that a retry skips them.
 * --fresh discards these results. The store would also delete the records of the steps' "undos",
 * such as the refund of that charge, which must survive.
 *
 * This function therefore discards the steps of the one job in `update` itself, and then makes an
 * ordinary retry. A dry run first ensures that the store will accept the job. */
static int retry_keeping_undos(jobq__store *store, jobq_update_params update)
{
    jobq_update_params dry_run = update;
    int rc;

    dry_run.dry_run = true;
    rc = jobq__store_update_jobs(store, &dry_run);
    if (rc < 0 || update.results[0] < 0)
        return rc;
    rc = jobq__steps_discard(store, update.ids[0].p, NULL, /* dry_run */ false);
    if (rc < 0)
        return rc;
    update.fresh = false;
    return jobq__store_update_jobs(store, &update);
}

/* Sets the final result of each job, and counts it as retried or skipped. `store_results` has an
 * element only for the jobs that passed the check, because the others were not sent. */
static int record_results(retry_state *retrier, candidate *jobs, size_t count,
                          const int *store_results)
{
    int64_t affected = 0;

    for (candidate *job = jobs; job < jobs + count; job++) {
        if (job->result == 0) {
            job->result = *store_results++;
            if (is_refusal(job->result))
                report_store_refusal(retrier, job);
        }
        affected += job->result == 0;
        retrier->run->action->skipped += is_refusal(job->result);
        if (job->result_out)
            *job->result_out = job->result;
    }
    return jobq__action_add_affected(retrier->run, affected);
}

/* Retries as many of the `count` jobs as fit into one store call, and sets and counts their
 * results. Returns how many it has handled, including refused ones, or an error code. */
static int retry_batch(retry_state *retrier, candidate *jobs, size_t count)
{
    jobq_queue *queue = retrier->run->queue;
    candidate *first = &jobs[0];
    const size_t n = next_batch_size(jobs, count);
    jobq_slice ids[JOBQ__ACTION_BATCH];
    int results[JOBQ__ACTION_BATCH];
    jobq_update_params update = {.action = first->state == JOBQ_DEAD ? JOBQ_UPDATE_RETRY
                                                                     : JOBQ_UPDATE_RUN_NOW,
                                 .dry_run = retrier->checker.flags & JOBQ_RETRY_DRY_RUN,
                                 .fresh = retrier->checker.flags & JOBQ_RETRY_FRESH,
                                 .ids = ids,
                                 .fences = retrier->fence,
                                 .edit = retrier->edit,
                                 .results = results};
    int rc;

    if (first->required_ancestor) {
        rc = refuse_if_ancestor_is_dead(retrier, first);
        if (rc < 0)
            return rc;
    }

    for (size_t i = 0; i < n; i++)
        if (jobs[i].result == 0)
            ids[update.count++] = jobq__slice_text(jobs[i].id);
    if (first->keeps_undos && update.count > 0 && !update.dry_run)
        rc = retry_keeping_undos(queue->store, update);
    else
        rc = jobq__store_update_jobs(queue->store, &update);
    if (rc < 0)
        return jobq__count_if_failed(queue, rc);

    rc = record_results(retrier, jobs, n, results);
    return rc < 0 ? rc : (int)n;
}

/* Retries all jobs of the list in push order, and empties it. */
static int retry_candidates(retry_state *retrier, candidate_list *list)
{
    candidate *jobs = sort_candidates(list);
    int handled = 0;

    for (size_t done = 0; done < list->count; done += (size_t)handled) {
        handled = retry_batch(retrier, jobs + done, list->count - done);
        if (handled < 0)
            break;
    }
    clear_candidates(list);
    return handled < 0 ? handled : 0;
}

/* ---- by id ----------------------------------------------------------------------------------- */

/* An id that the caller has given, and its element in the array of results. */
typedef struct {
    const char *id;
    int *result;
} retry_target;

typedef struct {
    retry_state retrier;
    unsigned states;       /* a bit mask: dead jobs, delayed jobs or both */
    retry_target *targets; /* sorted by id, and then by their position in the caller's list */
    size_t count;
} id_retry;

static int compare_ids(const void *a, const void *b)
{
    return strcmp(((const retry_target *)a)->id, ((const retry_target *)b)->id);
}

static int compare_ids_then_positions(const void *left, const void *right)
{
    const retry_target *a = left, *b = right;
    const int order = compare_ids(a, b);

    return order ? order : (a->result > b->result) - (a->result < b->result);
}

/* Whether the job's id is among the given ones. The checker asks this about a child job's
 * parent. */
static bool is_among_targets(const void *context, const jobq_info *job)
{
    const id_retry *call = context;
    const retry_target key = {.id = job->record->id.p};

    return bsearch(&key, call->targets, call->count, sizeof(key), compare_ids) != NULL;
}

/* Adds the job to `list` if it exists and is in one of the `states`. Otherwise *result_out stays
 * JOBQ_ENOTFOUND, which is not an error of this function. */
static int add_by_id(id_retry *call, candidate_list *list, jobq_slice id, unsigned states,
                     int *result_out)
{
    jobq_queue *queue = call->retrier.run->queue;
    jobq_batch batch = {0};
    jobq_list *found = NULL;
    int rc = jobq__check_id(id.p, id.n) < 0
                 ? JOBQ_ENOTFOUND
                 : jobq__store_find(queue->store, jobq__slice(NULL, 0), id, &batch);

    *result_out = JOBQ_ENOTFOUND;
    if (rc == 0 && batch.first && states & JOBQ_STATE_BIT(batch.first->state)) {
        rc = jobq__list_from_batch(&batch, /* next */ jobq__slice(NULL, 0), &found);
        if (rc == 0)
            rc = add_candidate(&call->retrier, list, jobq_list_get(found, 0), result_out);
    }
    jobq_list_free(found);
    jobq__batch_free(&batch);
    return rc == JOBQ_ENOTFOUND ? 0 : jobq__count_if_failed(queue, rc);
}

typedef struct {
    id_retry *call;
    bool has_skipped_job;
} flow_retry;

/* Retries a page of a flow's dead jobs. The pages follow the order of the jobs in the flow. */
static int retry_members(void *context, jobq_update_params *page)
{
    flow_retry *flow = context;
    id_retry *call = flow->call;
    candidate_list list = {0};
    int rc = 0;

    for (size_t i = 0; i < page->count && rc == 0; i++)
        rc = add_by_id(call, &list, page->ids[i], JOBQ__ONLY_DEAD, &page->results[i]);
    rc = rc < 0 ? rc : retry_candidates(&call->retrier, &list);
    clear_candidates(&list);
    for (size_t i = 0; i < page->count && rc == 0; i++)
        if (is_refusal(page->results[i]))
            flow->has_skipped_job = true;
    return rc;
}

/* Handles the id of a flow (a chain, batch or graph), which stands for all its dead jobs. */
static int retry_flow(id_retry *call, const retry_target *target)
{
    const jobq_update_params update = {JOBQ_UPDATE_RETRY, call->states,
                                       .dry_run = call->retrier.checker.flags & JOBQ_RETRY_DRY_RUN};
    flow_retry flow = {.call = call};
    const int64_t affected = jobq__flow_update(
        call->retrier.run->queue, jobq__slice_text(target->id), update, retry_members, &flow);

    if (flow.has_skipped_job)
        *target->result = JOBQ_EINVAL;
    else
        *target->result = affected == 0 ? JOBQ_ENOTFOUND : 0;
    return affected < 0 ? (int)affected : 0;
}

/* Retries each flow as it is found, and then all individual jobs together. */
static int retry_targets(id_retry *call)
{
    jobq_queue *queue = call->retrier.run->queue;
    candidate_list list = {0};
    int rc = 0;

    /* A delayed job that was pushed in an application's transaction may still be only a
     * message for the workers (a deferred push). Turn such messages into jobs first. */
    if (call->states & JOBQ__ONLY_DELAYED)
        rc = jobq__count_if_failed(queue, jobq__deferred_apply(queue->store, jobq__slice(NULL, 0)));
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
    rc = rc < 0 ? rc : retry_candidates(&call->retrier, &list);
    clear_candidates(&list);
    return rc;
}

/* Retries those of action->ids that are in `states`. Fills in the action's counters, its skip
 * reason and, unless that is NULL, its `results`. */
static int retry_ids(jobq_queue *queue, jobq_action *action, unsigned states, unsigned flags)
{
    const size_t n = action->id_count;
    jobq__action_run run = {.queue = queue, .action = action};
    jobq__arena arena = {0};
    id_retry call = {
        .retrier = {.run = &run, .checker = {queue, flags, is_among_targets, .context = &call}},
        .states = states,
        .targets = jobq__arena_alloc(&arena, (n + 1) * sizeof(retry_target)),
        .count = n};
    int *results =
        action->results ? action->results : jobq__arena_alloc(&arena, (n + 1) * sizeof(int));
    int rc = call.targets && results ? 0 : jobq__error_nomem();

    for (size_t i = 0; i < n && rc == 0; i++)
        call.targets[i] = (retry_target){action->ids[i] ? action->ids[i] : "", &results[i]};
    if (rc == 0)
        rc = retry_targets(&call);
    if (rc == 0)
        jobq__error_clear();
    jobq__arena_free(&arena);
    return rc;
}

int64_t jobq__retry_ids(jobq_queue *queue, const char *const *ids, size_t n, unsigned states,
                        unsigned flags, int *results)
{
    jobq_action action = {.ids = ids, .id_count = n, .results = results};
    const int rc = retry_ids(queue, &action, states, flags);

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

/* Retries a job that the caller has read, optionally with a new payload. A refusal is an error here
 * (JOBQ_EUNSUPPORTED), because there is no report. */
int jobq__retry_one(jobq_queue *queue, const jobq_info *job, jobq_payload_edit edit, unsigned flags)
{
    jobq_action action = {0};
    jobq__action_run run = {.queue = queue, .action = &action};
    retry_state retrier = {.run = &run,
                           .checker = {queue, flags, .is_selected = is_never_selected},
                           .edit = edit,
                           .fence = &job->record->fence};
    candidate item;
    int rc = make_checked_candidate(&retrier, job, &item);

    if (rc < 0)
        return rc;
    rc = retry_batch(&retrier, &item, 1);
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

    retry_ids(queue, &action, JOBQ__ONLY_DEAD | JOBQ__ONLY_DELAYED, JOBQ_RETRY_DRY_RUN);
    if (!*action.skip_reason) /* a job with undos may refuse only a fresh retry */
        retry_ids(queue, &action, JOBQ__ONLY_DEAD, JOBQ_RETRY_DRY_RUN | JOBQ_RETRY_FRESH);
    if (*action.skip_reason)
        memcpy(out, action.skip_reason, JOBQ_SKIP_REASON_SIZE);
    else
        jobq__format(out, JOBQ_SKIP_REASON_SIZE, "job \"%s\" was not retried; try again", id);
}

/* ---- by filter ------------------------------------------------------------------------------- */

/* A retry by filter may have a time budget. When that is used up, jobq__retry_matches returns a
 * cursor, and the caller calls it again to continue (action_run.h).
 *
 * Jobs with a group must be retried in push order, but the stores do not list them in that order.
 * Only a call that has read all matching jobs can therefore retry them. Usually the first call does
 * so.
 *
 * Suppose instead that the budget divides the first scan among three calls. Those calls retry only
 * the jobs without a group. From the fourth on, each call reads all matches regardless of the
 * budget, sorts the jobs with a group, and continues after the last one that was handled. */
enum {
    PHASE_SCANNING,                /* the first scan */
    PHASE_SCANNING_GROUPS_PENDING, /* the same, but PHASE_GROUPS must follow */
    PHASE_GROUPS                   /* retrying the jobs with a group */
};

typedef struct {
    retry_state retrier;
    candidate_list grouped, ungrouped;
    int64_t phase;                           /* PHASE_* */
    char scan_cursor[JOBQ_SCAN_CURSOR_SIZE]; /* of the first scan; "" at its start and end */
    /* In PHASE_GROUPS, the sort key of the last job that was handled: */
    int64_t last_enqueued_at_ms, last_sequence;
    char last_id[JOBQ_SCAN_CURSOR_SIZE];
} filter_retry;

/* Whether the filter also selects this dead job, the parent of a child job. The parent does not
 * come from the scan, so its queue and its reason for dying must be tested here too. */
static bool filter_selects_parent(const void *context, const jobq_info *job)
{
    const jobq__action_run *run = context;
    const jobq__selection *selection = &run->selection;
    const uint8_t reason = job->record->reason;

    if (selection->states != JOBQ__ONLY_DEAD)
        return false;
    if (selection->filter.queue && strcmp(selection->filter.queue, job->record->queue.p) != 0)
        return false;
    if (selection->reason == JOBQ_REASON_ANY_FAILURE) {
        if (reason == JOBQ_REASON_CANCELLED)
            return false;
    } else if (selection->reason && selection->reason != reason) {
        return false;
    }
    return jobq__selection_matches(selection, job, run->queue->store) > 0;
}

/* Handles a job of the first scan. Jobs with a group are only collected. The others are retried
 * whenever enough of them have accumulated. */
static int collect_or_retry(void *context, const jobq_info *job)
{
    filter_retry *call = context;
    const jobq_action *action = call->retrier.run->action;
    const size_t limit = action->budget_ms || action->dry_run ? JOBQ__ACTION_BATCH : MAX_UNGROUPED;
    candidate item;
    int rc = make_checked_candidate(&call->retrier, job, &item);

    if (rc < 0)
        return rc;
    /* A child job that must follow its ancestor joins the grouped jobs, which are retried last. If
     * the scan takes several calls, this command does not retry such a child. The retried parent
     * does so when it runs. */
    if (item.required_ancestor || (jobq_info_text(job, JOBQ_INFO_GROUP, NULL) && !action->dry_run))
        return append_candidate(&call->grouped, item);
    rc = append_candidate(&call->ungrouped, item);
    if (rc == 0 && call->ungrouped.count == limit)
        rc = retry_candidates(&call->retrier, &call->ungrouped);
    return rc;
}

/* In PHASE_GROUPS, collects a job with a group unless an earlier call has handled it. */
static int add_remaining_grouped(void *context, const jobq_info *job)
{
    filter_retry *call = context;
    const candidate last = {call->last_enqueued_at_ms, call->last_sequence, .id = call->last_id};
    const candidate item = candidate_of(job->record);

    if (!jobq_info_text(job, JOBQ_INFO_GROUP, NULL) || compare_push_order(&item, &last) <= 0)
        return 0;
    return add_candidate(&call->retrier, &call->grouped, job, NULL);
}

/* Retries the grouped jobs in push order. Returns 1 if jobs remain, 0 or an error code.
 *
 * Reading the jobs may have used up the time budget, and the next call must read them all again. To
 * make progress, a call that has read for 3 seconds also retries for at least 3 seconds. */
static int retry_grouped(filter_retry *call)
{
    const jobq__action_run *run = call->retrier.run;
    const int64_t now_ms = jobq__clock_mono_ms();
    const int64_t earliest_end_ms = now_ms + (now_ms - run->started_ms);
    candidate *jobs = sort_candidates(&call->grouped);

    call->phase = PHASE_GROUPS;
    for (size_t done = 0; done < call->grouped.count;) {
        const int handled = retry_batch(&call->retrier, jobs + done, call->grouped.count - done);

        if (handled < 0)
            return handled;
        done += (size_t)handled;
        call->last_enqueued_at_ms = jobs[done - 1].enqueued_at_ms;
        call->last_sequence = jobs[done - 1].sequence;
        jobq__format(call->last_id, sizeof(call->last_id), "%s", jobs[done - 1].id);
        if (jobq__action_is_out_of_time(run) && jobq__clock_mono_ms() >= earliest_end_ms)
            return done < call->grouped.count;
    }
    return 0;
}

/* The next two functions return 0 at the end, 1 if another call must follow, or an error code. */
static int continue_groups(filter_retry *call)
{
    jobq__action_run *run = call->retrier.run;
    char from_start[JOBQ_SCAN_CURSOR_SIZE] = "";
    const int rc = jobq__action_scan(run, &run->selection, /* has_budget */ false, from_start,
                                     add_remaining_grouped, call);

    return rc < 0 ? rc : retry_grouped(call);
}

static int continue_first_scan(filter_retry *call)
{
    jobq__action_run *run = call->retrier.run;
    const bool is_first_call = run->action->after == NULL;
    int rc = jobq__action_scan(run, &run->selection, /* has_budget */ true, call->scan_cursor,
                               collect_or_retry, call);
    const bool is_scan_complete = call->scan_cursor[0] == '\0';

    if (rc < 0)
        return rc;
    rc = retry_candidates(&call->retrier, &call->ungrouped);
    if (rc < 0)
        return rc;
    if (is_first_call && is_scan_complete)
        return retry_grouped(call);

    /* This call has seen only some of the matches, so it leaves the grouped jobs to
     * PHASE_GROUPS. */
    if (call->grouped.count > 0)
        call->phase = PHASE_SCANNING_GROUPS_PENDING;
    if (is_scan_complete && call->phase == PHASE_SCANNING_GROUPS_PENDING) {
        call->phase = PHASE_GROUPS;
        return 1;
    }
    return is_scan_complete ? 0 : 1;
}

/* Restores the position at which the previous call stopped, continues, and saves the new position
 * if work remains. A position has three numbers and the string that its phase needs. */
static int continue_retry(filter_retry *call)
{
    jobq__action_run *run = call->retrier.run;
    int64_t *const numbers[] = {&call->phase, &call->last_enqueued_at_ms, &call->last_sequence};
    char string[JOBQ_SCAN_CURSOR_SIZE] = "";
    int rc = jobq__action_restore_cursor(run, numbers, JOBQ_ARRAY_LENGTH(numbers), string);

    if (rc < 0)
        return rc;
    if (call->phase == PHASE_GROUPS) {
        memcpy(call->last_id, string, sizeof(string));
        rc = continue_groups(call);
    } else {
        memcpy(call->scan_cursor, string, sizeof(string));
        rc = continue_first_scan(call);
    }
    if (rc <= 0)
        return rc;
    jobq__action_save_cursor(run, numbers, JOBQ_ARRAY_LENGTH(numbers),
                             call->phase == PHASE_GROUPS ? call->last_id : call->scan_cursor);
    return 0;
}

int jobq__retry_matches(jobq__action_run *run)
{
    filter_retry call = {.retrier = {.run = run,
                                     .checker = {run->queue, jobq__retry_flags(run->action),
                                                 filter_selects_parent, .context = run}}};
    const int rc = continue_retry(&call);

    /* `conflict_id` is reported only if unique keys were the only cause of skipping. */
    if (call.retrier.conflicts < run->action->skipped)
        run->action->conflict_id[0] = '\0';
    clear_candidates(&call.grouped);
    clear_candidates(&call.ungrouped);
    return rc;
}
