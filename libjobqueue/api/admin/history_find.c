/* SPDX-License-Identifier: MIT
 *
 * Finds a job by its id, even if it has completed. The stored jobs are searched first, and then the
 * history of done jobs, which has no index and must be read page by page.
 */
#include "api/admin/history.h"
#include "core/job/info.h"
#include "core/queue.h"
#include "util/clock.h"
#include "util/error.h"

/* Sets *out to the page's newest summary with this id, if there is one. The chunks are ordered
 * newest first but their summaries oldest first, so it is the first matching chunk's last match. */
static void search_page(const jobq__history_reader *reader, jobq_slice id, jobq__ended_attempt *out)
{
    jobq__ended_attempt job;

    for (size_t i = 0; i < reader->count && !out->id.p; i++)
        for (jobq_slice data = reader->chunks[i].data; jobq__summary_read(&data, &job);)
            if (jobq__slice_equal(job.id, id)) {
                *out = job;
                out->queue = reader->chunks[i].queue;
            }
}

/* Searches the history for a job, newest first. Returns 0, JOBQ_ENOTFOUND, JOBQ_EINCOMPLETE if that
 * takes longer than `budget_ms` (0 = no limit), or another error code. */
static int find_summary(jobq_queue *queue, const char *name, jobq_slice id, int64_t budget_ms,
                        jobq_info **info_out)
{
    const int64_t deadline_ms = budget_ms ? jobq__clock_mono_ms() + budget_ms : INT64_MAX;
    jobq__ended_attempt found = {0};
    jobq__history_reader reader;
    int rc = jobq__history_open(queue, name, &reader);

    while (rc == 0) {
        rc = jobq__count_if_failed(queue, jobq__history_read(&reader));
        if (rc != 0)
            break;
        search_page(&reader, id, &found);
        if (found.id.p)
            break;
        if (reader.is_at_end)
            rc = jobq__error_job_not_found(id);
        else if (jobq__clock_mono_ms() >= deadline_ms)
            rc = jobq__error_set(JOBQ_EINCOMPLETE,
                                 "job \"%.*s\" is neither stored nor among the newest done jobs; "
                                 "search the list of jobs for its id",
                                 (int)id.n, (const char *)id.p);
    }
    rc = rc < 0 ? rc : jobq__summary_to_info(&found, info_out);
    jobq__batch_free(&reader.memory);
    return rc;
}

/* A done job can still be stored, for example for its result, but without its payload. This copies
 * such a job's arguments from its summary. Summaries are best effort, so an error is ignored. */
static void fill_missing_arguments(jobq_queue *queue, jobq_slice id, int64_t budget_ms,
                                   jobq_info *info)
{
    const jobq_record *stored = info->record;
    const bool lacks_payload = stored && stored->state == JOBQ_DONE && stored->body.n == 0;
    jobq_info *summary = NULL;

    if (lacks_payload && find_summary(queue, stored->queue.p, id, budget_ms, &summary) == 0)
        jobq__info_copy_arguments(info, summary);
    jobq_info_free(summary);
}

static int find_job(jobq_queue *queue, const char *name, jobq_slice id, int64_t budget_ms,
                    jobq_info **info_out)
{
    const int rc = jobq_queue_find(queue, id.p, id.n, info_out);

    if (rc == 0)
        fill_missing_arguments(queue, id, budget_ms, *info_out);
    if (rc != JOBQ_ENOTFOUND || !id.p)
        return rc;
    if (jobq__check_id(id.p, id.n) < 0) /* no job can have this id, so skip the search */
        return jobq__error_job_not_found(id);
    return find_summary(queue, name, id, budget_ms, info_out);
}

int jobq_queue_find_recent(jobq_queue *queue, const char *id, size_t n, jobq_info **info_out)
{
    return find_job(queue, /* name */ NULL, jobq__slice(id, n), /* budget_ms */ 0, info_out);
}

int jobq_queue_find_within(jobq_queue *queue, const char *name, const char *id, int64_t budget_ms,
                           jobq_info **info_out)
{
    return find_job(queue, name, jobq__slice_text(id), budget_ms, info_out);
}
