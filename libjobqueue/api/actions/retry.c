/* SPDX-License-Identifier: MIT
 *
 * Retries the selected dead jobs, and ends the delay of delayed ones, many per store call. A job
 * that would not run anyway is skipped (retry_check.h).
 *
 * The jobs of a group must be retried in the order of their pushes, but the stores do not list them
 * in that order. They are therefore collected, and are sorted and retried after the scan. Dead
 * jobs with a unique key are treated like them, so that the oldest one gets the key.
 *
 * A call with a time budget may stop early, and return a cursor for the next call. The cursor
 * cannot hold the collected jobs, so they must be read again. Suppose that A1, A2 and A3 were
 * pushed to one group in that order, and that X and Y have no group:
 *
 *     call  phase at its start         reads                      retries
 *     1     SCANNING                   A3, X; time is up          X
 *     2     SCANNING_GROUPS_PENDING    A1, Y, A2; the scan ends   Y
 *     3     GROUPS                     all, despite the budget    A1, A2; time is up
 *     4     GROUPS                     all, despite the budget    those after A2, which is A3
 */
#include <jobqueue/sys/array.h>
#include <stdlib.h>
#include <string.h>

#include "api/actions/action_run.h"
#include "api/actions/rerun.h"
#include "api/actions/retry_check.h"
#include "api/actions/retry_from_step.h"
#include "core/record/info.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

/* For jobs without a group, push order is desirable but not required. To bound memory, they are
 * sorted and retried in portions of at most this many. */
enum { MAX_UNGROUPED = 50000 };

enum {
    PHASE_SCANNING,                /* the first scan */
    PHASE_SCANNING_GROUPS_PENDING, /* the same, but PHASE_GROUPS must follow */
    PHASE_GROUPS                   /* retrying the jobs with a group */
};

/* The results of a phase, besides error codes. */
enum { FINISHED = 0, NEEDS_ANOTHER_CALL = 1 };

typedef struct {
    jobq_action_job job;              /* `reason` is set if a check has refused it */
    int64_t enqueued_at_ms, sequence; /* the latter orders the pushes of one millisecond */
    int64_t fence;
    const char *required_ancestor; /* the id of a (grand)parent job to retry first, or NULL */
    jobq_slice unique;             /* the key that a dead job must take again */
    bool is_dead, discards_steps;
    bool is_undone; /* that is why a check has refused it */
    bool loses_key; /* in a dry run: to an older job of this action */
} retry_item;

typedef struct {
    jobq__buf items; /* an array of retry_item */
    size_t count;
    jobq__arena strings;
} retry_list;

typedef struct {
    jobq__action_run *run;
    jobq__retry_checker checker;
    retry_list grouped, ungrouped;
    jobq_payload_edit edit; /* for the only job; in the memory of `grouped` */

    int64_t phase;                           /* PHASE_* */
    char scan_cursor[JOBQ_SCAN_CURSOR_SIZE]; /* of the first scan; "" at its start and end */
    /* In PHASE_GROUPS, the sort key of the last job that was handled: */
    int64_t last_enqueued_at_ms, last_sequence;
    char last_id[JOBQ_SCAN_CURSOR_SIZE];
} retry_call;

/* ---- lists ----------------------------------------------------------------------------------- */

static retry_item item_of(const jobq_record *job)
{
    return (retry_item){.job = jobq__action_job_of(job),
                        .enqueued_at_ms = job->enqueued_at_ms,
                        .sequence = job->sequence,
                        .fence = job->fence,
                        .unique = job->state == JOBQ_DEAD ? job->unique : jobq__slice(NULL, 0),
                        .is_dead = job->state == JOBQ_DEAD};
}

static int compare_push_order(const void *left, const void *right)
{
    const retry_item *a = left, *b = right;

    if (a->enqueued_at_ms != b->enqueued_at_ms)
        return a->enqueued_at_ms < b->enqueued_at_ms ? -1 : 1;
    if (a->sequence != b->sequence)
        return a->sequence < b->sequence ? -1 : 1;
    return strcmp(a->job.id, b->job.id);
}

/* Copies the item and its strings. */
static int append_item(retry_list *list, const jobq_record *job, retry_item item)
{
    const char *reason = item.job.reason, *ancestor = item.required_ancestor;
    const char *to_retry = item.job.ancestor_to_retry;
    const int64_t kept_due_at_ms = item.job.kept_due_at_ms;

    if (jobq__action_job_copy(job, &list->strings, &item.job) < 0)
        return JOBQ_ENOMEM;
    item.job.kept_due_at_ms = kept_due_at_ms;
    if (reason)
        item.job.reason = jobq__arena_copy(&list->strings, reason, strlen(reason));
    if (to_retry)
        item.job.ancestor_to_retry = jobq__arena_copy(&list->strings, to_retry, strlen(to_retry));
    if (ancestor)
        item.required_ancestor = jobq__arena_copy(&list->strings, ancestor, strlen(ancestor));
    if (item.unique.p) {
        item.unique = jobq__arena_slice(&list->strings, item.unique.p, item.unique.n);
        if (!item.unique.p)
            return jobq__error_nomem();
    }
    jobq__buf_add(&list->items, &item, sizeof(item));
    if ((reason && !item.job.reason) || (ancestor && !item.required_ancestor) ||
        (to_retry && !item.job.ancestor_to_retry) || list->items.failed)
        return jobq__error_nomem();
    list->count++;
    return 0;
}

static retry_item *sort_list(retry_list *list)
{
    if (list->count > 0)
        qsort(list->items.p, list->count, sizeof(retry_item), compare_push_order);
    return (void *)list->items.p;
}

static int compare_keys(const retry_item *a, const retry_item *b)
{
    const int order = strcmp(a->job.queue, b->job.queue);

    return order ? order : jobq__slice_compare(a->unique, b->unique);
}

static int compare_keys_and_push_order(const void *a, const void *b)
{
    const int order = compare_keys(a, b);

    return order ? order : compare_push_order(a, b);
}

/* In a dry run no job takes its unique key, so the store cannot see these conflicts. */
static void predict_key_conflicts(retry_list *list)
{
    retry_item *items = (void *)list->items.p;
    const retry_item *previous = NULL;

    if (list->count > 0)
        qsort(items, list->count, sizeof(*items), compare_keys_and_push_order);
    for (size_t i = 0; i < list->count; i++) {
        if (!items[i].unique.p || items[i].job.reason)
            continue;
        items[i].loses_key = previous && compare_keys(previous, &items[i]) == 0;
        previous = &items[i];
    }
}

static void clear_list(retry_list *list)
{
    jobq__buf_free(&list->items);
    jobq__arena_free(&list->strings);
    *list = (retry_list){0};
}

/* ---- sending jobs to the store --------------------------------------------------------------- */

/* JOBQ_ENOTFOUND is not reported, because someone else has dealt with the job. */
static void report_result(jobq__action_run *run, const retry_item *item, int result)
{
    const jobq_action_job job = item->job;

    if (result == 0 && item->loses_key)
        result = JOBQ_EEXISTS;
    if (result == 0)
        jobq__action_report(run, job, JOBQ_JOB_CHANGED, NULL);
    else if (result == JOBQ_EEXISTS)
        jobq__action_skip(run, job, JOBQ_SKIP_DUPLICATE,
                          "another job has its unique key; repeat this when that job has ended");
    else if (result == JOBQ_ELIMIT)
        jobq__action_skip(run, job, JOBQ_SKIP_REFUSED,
                          "its retention (keep_dead) has expired; push a new job instead");
    else if (result == JOBQ_EINVAL)
        jobq__action_skip(run, job, JOBQ_SKIP_REFUSED,
                          "a step has suspended it; `jobqueue show ID` tells what it waits for");
}

/* Suppose that a child job and its parent are dead, and this action retries both. The store may
 * refuse the parent, or a further ancestor, because another job has taken its unique key. The child
 * must then be refused too. The ancestor was pushed earlier, so its retry has been attempted. */
static int refuse_if_ancestor_is_dead(jobq__store *store, retry_item *item,
                                      char reason[JOBQ_SKIP_REASON_SIZE])
{
    jobq_batch found = {0};
    const int rc = jobq__store_find(store, jobq__slice(NULL, 0),
                                    jobq__slice_text(item->required_ancestor), &found);

    if (rc == 0 && found.first && found.first->state == JOBQ_DEAD) {
        jobq__format(reason, JOBQ_SKIP_REASON_SIZE,
                     "cannot retry job \"%s\" without its ancestor \"%s\"; retry that job",
                     item->job.id, item->required_ancestor);
        item->job.reason = reason;
    }
    jobq__batch_free(&found);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

/* Returns how many of the `count` jobs, at least one, can share the next store call. A job with a
 * required ancestor begins a new call, so that the ancestor's result is known by then. */
static size_t next_batch_size(const retry_item *items, size_t count)
{
    size_t n = 1;

    if (items[0].discards_steps)
        return 1;
    for (; n < count && n < JOBQ__ACTION_BATCH; n++)
        if (items[n].is_dead != items[0].is_dead || items[n].required_ancestor ||
            items[n].discards_steps)
            break;
    return n;
}

/* For the one job in `update`. A dry run comes first, so that no step is discarded for a job that
 * the store refuses. */
static int discard_steps_and_retry(jobq__store *store, jobq_update_params update, const char *step)
{
    jobq_update_params dry_run = update;
    int rc;

    dry_run.dry_run = true;
    rc = jobq__store_update_jobs(store, &dry_run);
    if (rc < 0 || update.results[0] < 0)
        return rc;
    rc = jobq__steps_discard(store, update.ids[0].p, update.fences[0], step, /* dry_run */ false);
    if (rc < 0)
        return rc;
    update.fresh = false;
    return jobq__store_update_jobs(store, &update);
}

/* Retries those of the `n` jobs that no check has refused, in one store call, and reports all. */
static int send_batch(const retry_call *call, retry_item *items, size_t n)
{
    jobq__action_run *run = call->run;
    char ancestor_refusal[JOBQ_SKIP_REASON_SIZE];
    jobq_slice ids[JOBQ__ACTION_BATCH];
    /* The checks hold only for a job as it was read. If it has run since, it may be undone. */
    int64_t fences[JOBQ__ACTION_BATCH];
    int results[JOBQ__ACTION_BATCH] = {0}, rc = 0;
    jobq_update_params update = {.action = items->is_dead ? JOBQ_UPDATE_RETRY : JOBQ_UPDATE_RUN_NOW,
                                 .dry_run = run->action->dry_run,
                                 .fresh = run->action->fresh,
                                 .ids = ids,
                                 .fences = fences,
                                 .edit = call->edit,
                                 .results = results};

    if (items->required_ancestor)
        rc = refuse_if_ancestor_is_dead(run->queue->store, items, ancestor_refusal);
    for (size_t i = 0; i < n; i++) {
        if (items[i].job.reason)
            continue;
        fences[update.count] = items[i].fence;
        ids[update.count++] = jobq__slice_text(items[i].job.id);
    }
    if (rc == 0 && update.count > 0)
        rc = items->discards_steps && !update.dry_run
                 ? discard_steps_and_retry(run->queue->store, update, run->action->step)
                 : jobq__store_update_jobs(run->queue->store, &update);
    if (rc < 0)
        return jobq__count_if_failed(run->queue, rc);

    for (size_t i = 0, sent = 0; i < n; i++) {
        if (items[i].job.reason)
            jobq__action_report(run, items[i].job,
                                items[i].is_undone ? JOBQ_SKIP_UNDONE : JOBQ_SKIP_REFUSED,
                                items[i].job.reason);
        else
            report_result(run, &items[i], results[sent++]);
    }
    return jobq__action_progress(run);
}

static int retry_ungrouped(retry_call *call)
{
    retry_item *items = sort_list(&call->ungrouped);
    int rc = 0;

    for (size_t done = 0, n; done < call->ungrouped.count && rc == 0; done += n) {
        n = next_batch_size(items + done, call->ungrouped.count - done);
        rc = send_batch(call, items + done, n);
    }
    clear_list(&call->ungrouped);
    return rc;
}

/* ---- choosing jobs --------------------------------------------------------------------------- */

/* Whether this action also retries `job`, the dead parent of a selected child job. The parent does
 * not come from the scan, which would have tested its state, queue and reason. */
static bool selects_parent(void *context, const jobq_info *job)
{
    const jobq__action_run *run = context;
    const jobq__selection *selection = &run->selection;
    const uint8_t reason = job->record->reason;

    if (run->targets)
        return jobq__action_find_target(run, job->record->id.p) != NULL;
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

/* Fills *out, whose strings are valid until the next call of the library. */
static int check_job(retry_call *call, const jobq_info *job, retry_item *out)
{
    const jobq_action *action = call->run->action;
    jobq__retry_checker *checker = &call->checker;
    int rc = 0;

    *out = item_of(job->record);
    if (action->edit) {
        rc = jobq__edit_prepare(call->run->queue, job, action, &call->grouped.strings, &call->edit);
        if (rc < 0 && rc != JOBQ_EUNSUPPORTED)
            return rc;
    }
    rc = rc < 0 ? rc : jobq__retry_check(checker, job);
    if (rc == JOBQ_EINVAL || rc == JOBQ_EUNSUPPORTED) {
        out->job.reason = jobq_error_message(jobq_error_last());
        if (rc == JOBQ_EINVAL && *checker->ancestor_to_retry)
            out->job.ancestor_to_retry = checker->ancestor_to_retry;
        out->is_undone = rc == JOBQ_EINVAL && checker->has_refused_undone;
        return 0;
    }
    out->discards_steps = checker->discards_steps;
    /* A dry run leaves every ancestor dead, so it must not require one to have been retried. */
    if (*checker->ancestor_with_unique_key && !action->dry_run)
        out->required_ancestor = checker->ancestor_with_unique_key;
    return rc < 0 ? rc : jobq__retry_kept_due_time(checker, job->record, &out->job.kept_due_at_ms);
}

/* Whether the job must wait for the end of the scan, to be retried in push order.
 *
 * If the scan takes several calls, PHASE_GROUPS leaves out a job that has a required ancestor but
 * no group. Its parent retries it when it runs. */
static bool needs_push_order(const jobq__action_run *run, const jobq_info *job,
                             const retry_item *item)
{
    return run->targets || item->required_ancestor || item->unique.p ||
           (job->group.p && !run->action->dry_run);
}

/* Handles a job of the first scan. Jobs with a group are only collected. The others are retried
 * whenever enough of them have accumulated. */
static int collect_or_retry(void *context, const jobq_info *job)
{
    retry_call *call = context;
    const jobq_action *action = call->run->action;
    /* A dry run gains nothing from large portions, and a call with a time budget could not send
     * them in time. */
    const size_t limit = action->budget_ms || action->dry_run ? JOBQ__ACTION_BATCH : MAX_UNGROUPED;
    retry_item item;
    int rc = check_job(call, job, &item);

    if (rc < 0)
        return rc;
    if (needs_push_order(call->run, job, &item))
        return append_item(&call->grouped, job->record, item);
    rc = append_item(&call->ungrouped, job->record, item);
    return rc == 0 && call->ungrouped.count == limit ? retry_ungrouped(call) : rc;
}

/* In PHASE_GROUPS, collects a job with a group unless an earlier call has handled it. */
static int add_remaining_grouped(void *context, const jobq_info *job)
{
    retry_call *call = context;
    const retry_item last = {.job.id = call->last_id,
                             .enqueued_at_ms = call->last_enqueued_at_ms,
                             .sequence = call->last_sequence};
    retry_item item = item_of(job->record);
    int rc;

    if (!needs_push_order(call->run, job, &item) || compare_push_order(&item, &last) <= 0)
        return 0;
    rc = check_job(call, job, &item);
    return rc < 0 ? rc : append_item(&call->grouped, job->record, item);
}

/* ---- phases ---------------------------------------------------------------------------------- */

/* Retries the grouped jobs in push order.
 *
 * Reading the jobs may have used up the time budget, and the next call must read them all again. To
 * make progress, a call that has read for 3 seconds also retries for at least 3 seconds. */
static int retry_grouped(retry_call *call)
{
    const jobq__action_run *run = call->run;
    const int64_t now_ms = jobq__clock_mono_ms();
    const int64_t earliest_end_ms = now_ms + (now_ms - run->started_ms);
    retry_item *jobs;

    if (run->action->dry_run)
        predict_key_conflicts(&call->grouped);
    jobs = sort_list(&call->grouped);
    call->phase = PHASE_GROUPS;
    for (size_t done = 0; done < call->grouped.count;) {
        const size_t n = next_batch_size(jobs + done, call->grouped.count - done);
        const int rc = send_batch(call, jobs + done, n);

        if (rc < 0)
            return rc;
        done += n;
        call->last_enqueued_at_ms = jobs[done - 1].enqueued_at_ms;
        call->last_sequence = jobs[done - 1].sequence;
        jobq__format(call->last_id, sizeof(call->last_id), "%s", jobs[done - 1].job.id);
        if (jobq__action_is_out_of_time(run) && jobq__clock_mono_ms() >= earliest_end_ms)
            return done < call->grouped.count ? NEEDS_ANOTHER_CALL : FINISHED;
    }
    return FINISHED;
}

static int continue_groups(retry_call *call)
{
    jobq__action_run *run = call->run;
    char from_start[JOBQ_SCAN_CURSOR_SIZE] = "";
    const int rc = jobq__action_scan(run, &run->selection, /* has_budget */ false, from_start,
                                     add_remaining_grouped, call);

    return rc < 0 ? rc : retry_grouped(call);
}

static int continue_first_scan(retry_call *call)
{
    jobq__action_run *run = call->run;
    const bool is_first_call = run->action->after == NULL;
    int rc = jobq__action_scan(run, &run->selection, /* has_budget */ true, call->scan_cursor,
                               collect_or_retry, call);
    const bool is_scan_complete = call->scan_cursor[0] == '\0';

    if (rc < 0)
        return rc;
    rc = retry_ungrouped(call);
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
        return NEEDS_ANOTHER_CALL;
    }
    return is_scan_complete ? FINISHED : NEEDS_ANOTHER_CALL;
}

/* Restores the position at which the previous call stopped, continues, and saves the new position
 * if work remains. A position has three numbers and one string: last_id in PHASE_GROUPS, and
 * scan_cursor before it. */
static int continue_retry(retry_call *call)
{
    jobq__action_run *run = call->run;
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
    if (rc != NEEDS_ANOTHER_CALL)
        return rc;
    jobq__action_save_cursor(run, numbers, JOBQ_ARRAY_LENGTH(numbers),
                             call->phase == PHASE_GROUPS ? call->last_id : call->scan_cursor);
    return 0;
}

int jobq__retry_selected(jobq__action_run *run)
{
    retry_call call = {.run = run,
                       .checker = {.queue = run->queue,
                                   .is_fresh = run->action->fresh,
                                   .step = run->action->step,
                                   .refuses_undone = !run->targets && !run->action->begin_again,
                                   .is_selected = selects_parent,
                                   .context = run}};
    const int rc = continue_retry(&call);

    clear_list(&call.grouped);
    clear_list(&call.ungrouped);
    return rc;
}
