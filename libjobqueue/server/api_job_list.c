/* SPDX-License-Identifier: MIT
 *
 * Lists and searches jobs, and counts them by their fields.
 */
#include <jobqueue/sys/breakdown.h>
#include <jobqueue/sys/step_summary.h>

#include <string.h>

#include "server/scan.h"

/* Whether the job waits for a signal whose name contains `text` ("*" for any). A store error fails
 * the request and sets *error_out. */
static bool waits_for_signal(jobq__request *request, const jobq_info *job, const char *text,
                             int *error_out)
{
    jobq_step_summary *summary = NULL;
    bool matches = false;
    int rc;

    if (jobq_info_number(job, JOBQ_INFO_STATE) != JOBQ_DELAYED ||
        jobq_info_number(job, JOBQ_INFO_SUSPENSIONS) == 0)
        return false;
    rc = jobq_queue_step_summary(request->queue, jobq_info_text(job, JOBQ_INFO_ID, NULL), &summary);
    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        *error_out = jobq__request_fail_library(request, rc);
    if (summary && summary->waiting && summary->waiting->info.signals)
        matches = strcmp(text, "*") == 0 || strstr(summary->waiting->info.signals, text);
    jobq_step_summary_free(summary);
    return matches;
}

/* Writes up to `limit` jobs and the cursor, and frees the scan. It reads one more match to learn
 * whether there is another page. The cursor then points to that job. */
static int write_matching_jobs(jobq__request *request, jobq_scan *scan, int limit)
{
    const char *signal = jobq__request_string(request, "signal");
    const jobq_info *job;
    jobq_scan_result result;
    int written = 0, rc = 0, scan_rc;

    jobq__json_open(request->json, "jobs", '[');
    while (rc == 0 && (job = jobq_scan_next(scan)) != NULL) {
        if (signal && !waits_for_signal(request, job, signal, &rc))
            continue;
        if (written == limit)
            break;
        jobq__api_write_summary(request->json, request->queue, job);
        written++;
    }

    jobq__json_close(request->json, ']');
    scan_rc = jobq_scan_finish(scan, &result);
    jobq__api_write_scan_progress(request->json, &result);
    return rc < 0 ? rc : scan_rc;
}

/* Whether the filter looks for particular jobs. A plain list may skip the queues that are empty
 * according to the snapshot. A search must not, because it would miss a job that was pushed since
 * they were counted. */
static bool is_search(const jobq_filter *filter)
{
    return filter->search || filter->name || filter->tag || filter->arg || filter->group ||
           filter->key || filter->worker || filter->larger_than;
}

static int list_jobs(jobq__request *request)
{
    const char *signal = jobq__request_string(request, "signal");
    const int limit = jobq__api_limit(request);
    jobq_scan_options options = jobq__api_scan_options(request, /* job count */ (size_t)limit + 1);
    jobq_filter filter;
    jobq_scan *scan;
    int rc;

    if (limit < 0 || jobq__api_parse_and_resolve_filter(request, &filter) < 0)
        return JOBQ_EINVAL;

    if (signal && !filter.state)
        filter.state = "delayed";
    if (!signal && !is_search(&filter)) {
        const int64_t sampled_at_ms = jobq__api_skip_empty_queues(request, &filter, &options);

        if (sampled_at_ms != 0)
            jobq__json_time(request->json, "sampled_at", sampled_at_ms);
    }
    rc = jobq_scan_start(request->queue, &filter, &options, &scan);
    return rc < 0 ? rc : write_matching_jobs(request, scan, limit);
}

/* Counts the first matching jobs by the values of their fields, to show what fills a queue. */
static int get_breakdown(jobq__request *request)
{
    enum { MAX_JOBS = 1000 };
    const int limit = jobq__api_limit(request);
    const jobq_breakdown_options limits = {.max_jobs = MAX_JOBS,
                                           .max_values = (size_t)limit,
                                           .hide_payloads = request->server->options.hide_payloads};
    jobq_scan_options options = jobq__api_scan_options(request, /* job count unknown */ 0);
    jobq_breakdown *breakdown;
    jobq_scan_result result;
    jobq_filter filter;
    jobq_scan *scan;
    int rc;

    if (limit < 0 || jobq__api_parse_and_resolve_filter(request, &filter) < 0)
        return JOBQ_EINVAL;

    if (!is_search(&filter)) {
        options.expected = MAX_JOBS + 1; /* ask for enough jobs to be representative */
        jobq__api_skip_empty_queues(request, &filter, &options);
    }

    rc = jobq_scan_start(request->queue, &filter, &options, &scan);
    if (rc < 0)
        return rc;

    breakdown = jobq_scan_breakdown(scan, &limits);
    rc = jobq_scan_finish(scan, &result);
    if (!breakdown)
        return JOBQ_ENOMEM;
    /* With hide_payloads, the JSON writer blanks every field named "value". The breakdown needs
     * that name for its own entries, and has already left out the hidden data. */
    request->json->hidden_fields = NULL;
    jobq_breakdown_fields(breakdown, JOBQ__JSON_FIELDS(request->json));
    jobq__api_write_scan_progress(request->json, &result);
    jobq_breakdown_free(breakdown);
    return rc;
}

const jobq__route jobq__api_job_list_routes[] = {
    {"GET", "/api/jobs", .handle = list_jobs},
    {"GET", "/api/breakdown", .handle = get_breakdown},
    {"GET", "/api/newest", .handle = jobq__api_list_newest},
    {0},
};
