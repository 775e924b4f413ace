/* SPDX-License-Identifier: MIT
 *
 * Retries dead jobs and ends the delay of delayed ones, once retry.c or retry_filter.c has found
 * them. It first checks each job, and refuses one that would not run anyway, such as a job of a
 * cancelled batch. It then sends the others to the store, many per call.
 *
 * The "action" (jobq_action) is the operator's request. It also receives the report: how many jobs
 * were retried (`affected`), how many were skipped, and why.
 *
 * The check marks two rare kinds of job, which cannot simply join a store call:
 *
 * - `required_ancestor`: another job's retry must succeed first (refuse_if_ancestor_is_dead).
 * - `keeps_undos`: --fresh must delete only part of the job's saved state (retry_keeping_undos).
 *
 * Each job is changed atomically, so an interrupted retry can safely be repeated.
 */
#include "api/admin/retrier.h"

#include "api/admin/retry_check.h"
#include "api/admin/retry_from_step.h"
#include "core/job/info.h"
#include "util/str.h"

int jobq__retrier_check(jobq__retrier *retrier, const jobq_info *job, jobq__retry_item *out)
{
    jobq__retry_checker *checker = &retrier->checker;
    const int rc = jobq__retry_check(checker, job);

    *out = jobq__retry_item_of(job->record);
    out->result = rc;
    if (rc == JOBQ_EINVAL) { /* a refusal, not a failure of the check */
        jobq__action_explain_skip(retrier->run, jobq_error_message(jobq_error_last()));
        return 0;
    }
    out->keeps_undos = checker->keeps_undos;
    /* A dry run leaves every ancestor dead, so it must not require one to have been retried. */
    if (*checker->ancestor_with_unique_key && !(checker->flags & JOBQ_RETRY_DRY_RUN))
        out->required_ancestor = checker->ancestor_with_unique_key;
    return rc;
}

int jobq__retrier_check_and_append(jobq__retrier *retrier, jobq__retry_list *list,
                                   const jobq_info *job, int *result_out)
{
    jobq__retry_item item;
    const int rc = jobq__retrier_check(retrier, job, &item);

    item.result_out = result_out;
    return rc < 0 ? rc : jobq__retry_list_append(list, item);
}

static const char *describe_store_refusal(int result)
{
    switch (result) {
    case JOBQ_ELIMIT:
        return "its retention (keep_dead) has expired; push a new job instead";
    case JOBQ_EEXISTS:
        return "another job has its unique key; repeat this when that job has ended";
    default: /* JOBQ_EINVAL, for a delayed job */
        return "a step has suspended it; `jobqueue show ID` tells what it waits for";
    }
}

/* Adds the reason for job->result to the action's report, and counts the conflicts of unique
 * keys. */
static void report_store_refusal(jobq__retrier *retrier, const jobq__retry_item *job)
{
    const bool is_dead = job->state == JOBQ_DEAD;
    char message[JOBQ_SKIP_REASON_SIZE];

    if (job->result == JOBQ_EEXISTS && is_dead) {
        if (retrier->conflicts == 0)
            jobq__format(retrier->run->action->conflict_id, JOBQ_ID_SIZE, "%s", job->id);
        retrier->conflicts++;
    }
    jobq__format(message, sizeof(message), "cannot %s job \"%s\"%s: %s", is_dead ? "retry" : "run",
                 job->id, is_dead ? "" : " now", describe_store_refusal(job->result));
    jobq__action_explain_skip(retrier->run, message);
}

bool jobq__retry_is_refusal(int result)
{
    return result < 0 && result != JOBQ_ENOTFOUND; /* which means: no longer dead or delayed */
}

/* A child job is started by another job, its parent, and runs only while the parent waits for it.
 * Suppose that both are dead, and this command retries both. The store may still refuse the parent,
 * or a further ancestor, because another job has taken its unique key. The child must then be
 * refused too. The ancestor was pushed earlier, so its retry has already been attempted. */
static int refuse_if_ancestor_is_dead(jobq__retrier *retrier, jobq__retry_item *job)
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
static size_t next_batch_size(const jobq__retry_item *jobs, size_t count)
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
    rc = jobq__steps_discard(store, update.ids[0].p, /* all steps */ NULL, /* dry_run */ false);
    if (rc < 0)
        return rc;
    update.fresh = false;
    return jobq__store_update_jobs(store, &update);
}

/* Sets the final result of each job, and counts it as retried or skipped. `store_results` has an
 * element only for the jobs that passed the check, because the others were not sent. */
static int record_results(jobq__retrier *retrier, jobq__retry_item *jobs, size_t count,
                          const int *store_results)
{
    int64_t affected = 0;

    for (jobq__retry_item *job = jobs; job < jobs + count; job++) {
        if (job->result == 0) {
            job->result = *store_results++;
            if (jobq__retry_is_refusal(job->result))
                report_store_refusal(retrier, job);
        }
        affected += job->result == 0;
        retrier->run->action->skipped += jobq__retry_is_refusal(job->result);
        if (job->result_out)
            *job->result_out = job->result;
    }
    return jobq__action_add_affected(retrier->run, affected);
}

/* Makes one store call for the first few jobs. Returns their number, or an error code. */
int jobq__retrier_send_batch(jobq__retrier *retrier, jobq__retry_item *jobs, size_t count)
{
    jobq_queue *queue = retrier->run->queue;
    jobq__retry_item *first = &jobs[0];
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

int jobq__retrier_send_all(jobq__retrier *retrier, jobq__retry_list *list)
{
    jobq__retry_item *jobs = jobq__retry_list_sort(list);
    int handled = 0;

    for (size_t done = 0; done < list->count; done += (size_t)handled) {
        handled = jobq__retrier_send_batch(retrier, jobs + done, list->count - done);
        if (handled < 0)
            break;
    }
    jobq__retry_list_clear(list);
    return handled < 0 ? handled : 0;
}
