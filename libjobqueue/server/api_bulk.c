/* SPDX-License-Identifier: MIT
 *
 * The HTTP handlers that cancel, retry, delete or move the jobs that match a filter.
 *
 * A request works for a limited time and returns a cursor in `next`. The client repeats it with
 * that cursor as `after`, until the reply says `complete`. The other parameters are:
 *
 * - all: allows an empty filter.
 * - dry_run: only counts the jobs.
 * - until: leaves jobs alone that are newer than this time. The client copies it from the reply of
 *   its dry run, so that the action omits jobs that arrived after the user saw the count.
 * - hard: interrupts and then kills running jobs.
 * - without_undo: also deletes jobs whose rollback functions (as in a saga) have yet to run.
 * - to: the queue to move the jobs to.
 */
#include <inttypes.h>
#include <string.h>

#include "server/scan.h"
#include "util/str.h"

#define PARAMETERS JOBQ__FILTER_PARAMETERS ", all, dry_run, until, after"

/* Reads the filter, and removes the job name from the cursor action->after if it has one.
 *
 * The filter's job name may be short, such as "send" for "mail.send". Only the first request looks
 * up the full name. It passes the result on in the cursor, as "NAME<tab>POSITION". A second lookup
 * could give another result: once the last job whose full name is "send" has been deleted, "send"
 * would stand for "mail.send", and those jobs would be deleted too. */
static int read_filter_and_cursor(jobq__request *request, jobq_action *action, jobq_filter *filter)
{
    const char *tab = action->after ? strchr(action->after, '\t') : NULL;

    if (jobq__api_parse_filter(request, filter) < 0)
        return JOBQ_EINVAL;
    if (!action->after)
        return jobq__api_resolve_name(request, filter->queue, JOBQ_NAME_FOR_ACTION, &filter->name);
    if (tab) {
        snprintf(request->job_name, sizeof(request->job_name), "%.*s", (int)(tab - action->after),
                 action->after);
        filter->name = request->job_name;
        action->after = tab + 1;
    }
    return 0;
}

/* Writes how far the action got. If a short job name was resolved, the cursor gets the full name as
 * a prefix. */
static void write_progress(jobq__request *request, const jobq_scan_result *scan)
{
    jobq_scan_result result = *scan;

    if (*request->job_name && *scan->next)
        jobq__format(result.next, sizeof(result.next), "%s\t%s", request->job_name, scan->next);
    jobq__api_write_scan_progress(request->json, &result);
}

static int apply(jobq__request *request, jobq_action_kind kind)
{
    jobq_action action = {.kind = kind,
                          .to = jobq__request_string(request, "to"),
                          .after = jobq__request_string(request, "after"),
                          .budget_ms = JOBQ__API_BUDGET_MS};
    jobq_filter filter;
    char until[24];
    int rc;

    if (read_filter_and_cursor(request, &action, &filter) < 0 ||
        jobq__request_bool(request, "all", &action.all) < 0 ||
        jobq__request_bool(request, "dry_run", &action.dry_run) < 0 ||
        jobq__request_bool(request, "hard", &action.hard) < 0 ||
        jobq__request_bool(request, "without_undo", &action.without_undo) < 0 ||
        jobq__request_int(request, "until", 1, INT64_MAX, &action.until_ms) < 0)
        return JOBQ_EINVAL;

    rc = jobq_queue_apply(request->queue, &filter, &action);
    snprintf(until, sizeof(until), "%" PRId64, action.until_ms);
    jobq__json_int(request->json, "affected", action.affected);
    jobq__json_int(request->json, "skipped", action.skipped);
    jobq__json_string(request->json, "skip_reason", action.skipped ? action.skip_reason : NULL);
    jobq__json_string(request->json, "until", until);
    write_progress(request, &action.scan);
    /* JOBQ_EINCOMPLETE means that some jobs were skipped, which the reply already says. */
    return rc == JOBQ_EINCOMPLETE ? 0 : rc;
}

static int cancel_jobs(jobq__request *request)
{
    return apply(request, JOBQ_ACTION_CANCEL);
}

static int retry_jobs(jobq__request *request)
{
    return apply(request, JOBQ_ACTION_RETRY);
}

static int delete_jobs(jobq__request *request)
{
    return apply(request, JOBQ_ACTION_DELETE);
}

static int move_jobs(jobq__request *request)
{
    return apply(request, JOBQ_ACTION_MOVE);
}

const jobq__route jobq__api_bulk_routes[] = {
    {"POST", "/api/bulk/cancel", .handle = cancel_jobs, .parameters = PARAMETERS ", hard"},
    {"POST", "/api/bulk/retry", .handle = retry_jobs, .parameters = PARAMETERS},
    {"POST", "/api/bulk/delete", .handle = delete_jobs, .parameters = PARAMETERS ", without_undo"},
    {"POST", "/api/bulk/move", .handle = move_jobs, .parameters = PARAMETERS ", to"},
    {0},
};
