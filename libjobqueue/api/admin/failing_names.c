/* SPDX-License-Identifier: MIT
 *
 * Lists the job names that are failing now, each with its last error.
 */
#include <stdlib.h>
#include <string.h>

#include "api/admin/name_metrics.h"
#include "core/job/job_error.h"
#include "util/error.h"

enum { MINUTE_MS = 60000 };

typedef struct {
    jobq_activity_range failures; /* the JOBQ__ACTIVITY_FAILURE entries of all names */
    int64_t now_ms;
    jobq_failing_visitor visit;
    void *user_data;
    size_t visited;
} name_report;

static int compare_most_failures(const void *left, const void *right)
{
    const jobq_name_metrics *a = left, *b = right;

    if (a->failed != b->failed)
        return a->failed > b->failed ? -1 : 1;
    /* Ties keep their order by queue and name, although qsort is not stable. Each element has its
     * own copy of `queue`, and jobq__sum_name_metrics has laid these out in that order, so their
     * addresses give the original positions. */
    return (a->queue > b->queue) - (a->queue < b->queue);
}

/* Whether a job name no longer counts as failing: it has not failed for a minute, some of its jobs
 * have completed, and `job`, the one that failed last, is done or deleted (NULL). */
static bool has_recovered(const jobq_failing_name *failing, const jobq_record *job, int64_t now_ms)
{
    return failing->failed_at_ms < now_ms - MINUTE_MS && failing->metrics->done > 0 &&
           (!job || job->state == JOBQ_DONE);
}

static const jobq_activity *find_last_failure(const jobq_activity_range *failures,
                                              const jobq_name_metrics *metrics)
{
    for (const jobq_activity *entry = failures->entries; entry; entry = entry->next)
        if (jobq__activity_is_in_series(entry, metrics->queue, metrics->name))
            return entry; /* the list is newest first */
    return NULL;
}

/* Passes a job name and its last error to the visitor, unless the name has recovered. */
static int visit_failing(jobq_queue *queue, const jobq_name_metrics *metrics, name_report *report)
{
    const jobq_activity *entry = find_last_failure(&report->failures, metrics);
    jobq_failing_name failing = {.metrics = metrics};
    jobq_batch found = {0};
    jobq__job_error error;
    const char *id;
    int rc;

    if (!entry || entry->data.n == 0) /* the name first failed after `failures` was read */
        return 0;

    /* The data is the id of the job, optionally followed by a NUL and the class of its error. */
    id = entry->data.p;
    failing.failed_at_ms = entry->peak;
    if (strlen(id) + 1 < entry->data.n)
        failing.error_class = id + strlen(id) + 1;

    /* Only the job has the error message. Search all queues, because it may have been moved. */
    rc = jobq__store_find_brief(queue->store, jobq__slice(NULL, 0), jobq__slice_text(id), &found);
    if (rc == 0 && found.first) {
        failing.job_id = id;
        if (jobq__job_error_read(found.first->error, &found.arena, &error)) {
            failing.error_class = error.class_name.p;
            failing.error_message = error.message.p;
        }
    }
    if (rc == JOBQ_ENOTFOUND)
        rc = 0;
    if (rc == 0 && !has_recovered(&failing, found.first, report->now_ms)) {
        report->visit(report->user_data, &failing);
        report->visited++;
    }
    jobq__batch_free(&found);
    return jobq__count_if_failed(queue, rc);
}

static int rank_names_by_failures(jobq_queue *queue, const char *queue_name, int64_t from_ms,
                                  jobq_batch *memory, jobq_name_metrics **list_out,
                                  size_t *count_out)
{
    jobq_activity_range range = jobq__activity_since(JOBQ__ACTIVITY_NAME, from_ms, memory);
    int rc = jobq__activity_read(queue, queue_name, &range);

    if (rc == 0)
        rc = jobq__sum_name_metrics(&range, list_out, count_out);
    if (rc == 0 && *count_out > 0)
        qsort(*list_out, *count_out, sizeof(**list_out), compare_most_failures);
    return rc;
}

int jobq_queue_failing(jobq_queue *queue, const char *queue_name, size_t limit,
                       jobq_failing_visitor visit, void *user_data, int64_t *span_ms_out)
{
    jobq_batch memory = {0};
    name_report report = {.visit = visit, .user_data = user_data};
    jobq_name_metrics *list = NULL;
    size_t count = 0;
    int64_t from_ms;
    int rc;

    jobq__error_clear();
    rc = jobq__count_if_failed(queue, jobq__store_now(queue->store, &report.now_ms));
    /* Cover the current ten-minute period and the previous one. */
    from_ms = (report.now_ms / JOBQ__NAME_PERIOD_MS - 1) * JOBQ__NAME_PERIOD_MS;
    *span_ms_out = report.now_ms - from_ms;

    report.failures = jobq__activity_since(JOBQ__ACTIVITY_FAILURE, from_ms, &memory);
    rc = rc < 0 ? rc : jobq__activity_read(queue, queue_name, &report.failures);
    if (rc == 0 && report.failures.entries)
        rc = rank_names_by_failures(queue, queue_name, from_ms, &memory, &list, &count);

    for (size_t i = 0; i < count && rc >= 0; i++) {
        if (report.visited >= limit || list[i].failed <= 0)
            break;
        rc = visit_failing(queue, &list[i], &report);
    }
    jobq_name_metrics_free(list);
    jobq__batch_free(&memory);
    return rc < 0 ? rc : 0;
}
