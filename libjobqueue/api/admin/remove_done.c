/* SPDX-License-Identifier: MIT
 *
 * Deletes the done jobs that match a filter, for remove.c. A done job normally leaves only a short
 * "summary" in the history. With the option keep_done or track, the job itself is stored too.
 *
 * Suppose that the jobs A and B match, and that only A is stored:
 *
 * 1. jobq__remove_done_jobs deletes and counts A, and adds its id to the set `deleted`.
 * 2. jobq__remove_summaries scans the history. It recognizes A's summary by that id, because a
 *    summary may lack the data that the filter has matched, and deletes it without counting A
 *    again. B's summary is compared with the filter, deleted and counted.
 *
 * Each call has a time budget. When that is used up, it returns JOBQ__REMOVAL_OUT_OF_TIME, and a
 * later call continues from `cursor` or `before_ms`. The set `deleted` does not survive until then,
 * so the summaries of its jobs are always deleted first, even if that exceeds the budget.
 */
#include "api/admin/remove_done.h"

#include "api/admin/history.h"
#include "core/job/info.h"
#include "core/queue.h"
#include "util/error.h"

enum { MAX_DELETED_IDS = 100000 }; /* bounds the memory */

typedef struct {
    jobq__action_run *run;      /* the request, its filter and its results */
    jobq__id_set *deleted;      /* the ids of deleted jobs whose summaries remain */
    jobq__removal_batch *batch; /* deletes the stored jobs */
} done_removal;

static int select_if_job_deleted(void *context, const jobq__ended_attempt *summary)
{
    const done_removal *removal = context;

    return jobq__id_set_has(removal->deleted, summary->id);
}

/* Also selects the summaries that match the filter, and counts each as a deleted job. */
static int select_and_count_matches(void *context, const jobq__ended_attempt *summary)
{
    done_removal *removal = context;
    int rc;

    if (select_if_job_deleted(removal, summary))
        return 1; /* the job itself has been counted */
    rc = jobq__summary_matches(&removal->run->selection, summary);
    removal->run->action->affected += rc > 0;
    return rc;
}

/* Deletes the summaries for which `selects` returns 1, and empties the set of ids.
 *
 * The history is read newest first, from the time *before_ms, or from the newest if that is 0.
 * Afterwards *before_ms is the time at which to continue, or 0 if nothing is left. */
static int delete_summaries(done_removal *removal, jobq__summary_selector selects,
                            int64_t *before_ms)
{
    jobq_queue *queue = removal->run->queue;
    jobq__history_reader reader = {.store = queue->store,
                                   .queue = jobq__slice_text(removal->run->selection.filter.queue),
                                   .before_ms = *before_ms};
    int rc;

    do {
        rc = jobq__summaries_delete_page(&reader, selects, removal);
    } while (rc == 0 && !reader.is_at_end &&
             (removal->deleted->count > 0 || !jobq__action_is_out_of_time(removal->run)));
    *before_ms = reader.is_at_end ? 0 : reader.before_ms;
    jobq__batch_free(&reader.memory);
    jobq__id_set_free(removal->deleted);
    return jobq__count_if_failed(queue, rc);
}

static int delete_summaries_by_id(done_removal *removal)
{
    int64_t from_newest = 0;

    if (removal->deleted->count == 0)
        return 0;
    return delete_summaries(removal, select_if_job_deleted, &from_newest);
}

static int visit_done_job(void *context, const jobq_info *job)
{
    done_removal *removal = context;
    int rc = jobq__id_set_add(removal->deleted, job->record->id);

    if (rc == 0)
        rc = jobq__removal_batch_add(removal->batch, job->record);
    if (rc == 0 && removal->deleted->count == MAX_DELETED_IDS)
        rc = delete_summaries_by_id(removal);
    return rc;
}

/* The first stage: deletes the stored jobs, and collects their ids in `deleted`. */
int jobq__remove_done_jobs(jobq__action_run *run, jobq__id_set *deleted,
                           char cursor[JOBQ_SCAN_CURSOR_SIZE])
{
    jobq__removal_counts ignored = {0};
    done_removal removal = {.run = run,
                            .deleted = deleted,
                            .batch = jobq__removal_batch_new(run, JOBQ__ONLY_DONE, &ignored)};
    int rc;

    if (!removal.batch)
        return jobq__error_nomem();
    rc = jobq__removal_batch_scan(removal.batch, JOBQ__ONLY_DONE, cursor, visit_done_job, &removal);
    jobq__removal_batch_free(removal.batch);
    if (rc != JOBQ__REMOVAL_OUT_OF_TIME)
        return rc;

    rc = delete_summaries_by_id(&removal); /* the next call will not have these ids */
    return rc < 0 ? rc : JOBQ__REMOVAL_OUT_OF_TIME;
}

/* The second stage: deletes the summaries of those jobs, and all others that match. */
int jobq__remove_summaries(jobq__action_run *run, jobq__id_set *deleted, int64_t *before_ms)
{
    done_removal removal = {.run = run, .deleted = deleted};
    const int rc = delete_summaries(&removal, select_and_count_matches, before_ms);

    if (rc < 0)
        return rc;
    return *before_ms != 0 ? JOBQ__REMOVAL_OUT_OF_TIME : 0;
}
