/* SPDX-License-Identifier: MIT
 *
 * Cancels, retries, deletes or moves one job, or the jobs that match a filter.
 *
 * With a filter, a request works for a limited time and returns a cursor in `next`. The client
 * repeats it with that cursor as `after`, until the reply says `complete`. It copies `until` from
 * the reply of its dry run, to omit the jobs that arrived after the user saw the count.
 */
#include <inttypes.h>
#include <jobqueue/sys/fields.h>
#include <string.h>

#include "server/scan.h"
#include "util/str.h"

#define PARAMETERS JOBQ__FILTER_PARAMETERS ", all, dry_run, until, after"

typedef struct {
    jobq__json *json;
    size_t count;
    bool has_unknown_id;
} job_report;

static void write_job(void *user_data, const jobq_action_job *job)
{
    job_report *report = user_data;

    report->has_unknown_id |= job->outcome == JOBQ_SKIP_NOT_FOUND;
    if (report->count++ >= JOBQ_REPORTED_JOBS)
        return;
    jobq__json_open(report->json, NULL, '{');
    jobq_action_job_fields(job, JOBQ__JSON_FIELDS(report->json));
    jobq__json_close(report->json, '}');
}

/* The router has rejected the parameters that do not belong to this action. */
static int apply_and_report(jobq__request *request, const jobq_filter *filter, jobq_action *action)
{
    job_report report = {.json = request->json};
    int rc;

    action->to = jobq__request_string(request, "to");
    action->step = jobq__request_string(request, "step");
    if (jobq__request_bool(request, "dry_run", &action->dry_run) < 0 ||
        jobq__request_bool(request, "fresh", &action->fresh) < 0 ||
        jobq__request_bool(request, "hard", &action->hard) < 0 ||
        jobq__request_bool(request, "without_undo", &action->without_undo) < 0)
        return JOBQ_EINVAL;

    action->on_job = write_job;
    action->user_data = &report;
    jobq__json_open(request->json, "jobs", '[');
    rc = jobq_queue_apply(request->queue, filter, action);
    action->user_data = NULL;
    jobq__json_close(request->json, ']');
    jobq__json_int(request->json, "affected", action->affected);
    jobq__json_int(request->json, "skipped", action->skipped);
    jobq__json_string(request->json, "skip_reason", action->skipped ? action->skip_reason : NULL);
    return report.has_unknown_id
               ? jobq__request_fail(request, 404, "not_found", "%s", action->skip_reason)
               : rc;
}

int jobq__api_apply_to_id(jobq__request *request, jobq_action_kind kind,
                          const struct jobq_edit *edit)
{
    jobq_action action = {
        .kind = kind, .ids = &request->path_parameter, .id_count = 1, .edit = edit};
    const int rc = apply_and_report(request, /* filter */ NULL, &action);

    if (rc != JOBQ_EINCOMPLETE)
        return rc;
    /* Some jobs of a flow may have been changed, which the library's message says. */
    return jobq__request_fail(request, 409, "conflict", "%s",
                              action.affected ? jobq_error_message(jobq_error_last())
                                              : action.skip_reason);
}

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

/* If a short job name was resolved, the cursor gets the full name as a prefix. */
static void write_progress(jobq__request *request, const jobq_scan_result *scan)
{
    jobq_scan_result result = *scan;

    if (*request->job_name && *scan->next)
        jobq__format(result.next, sizeof(result.next), "%s\t%s", request->job_name, scan->next);
    jobq__api_write_scan_progress(request->json, &result);
}

static int apply_to_filter(jobq__request *request, jobq_action_kind kind)
{
    jobq_action action = {.kind = kind,
                          .after = jobq__request_string(request, "after"),
                          .budget_ms = JOBQ__API_BUDGET_MS};
    jobq_filter filter;
    char until[24];
    int rc;

    if (read_filter_and_cursor(request, &action, &filter) < 0 ||
        jobq__request_bool(request, "all", &action.all) < 0 ||
        jobq__request_int(request, "until", 1, INT64_MAX, &action.until_ms) < 0)
        return JOBQ_EINVAL;

    rc = apply_and_report(request, &filter, &action);
    snprintf(until, sizeof(until), "%" PRId64, action.until_ms);
    jobq__json_string(request->json, "until", until);
    write_progress(request, &action.scan);
    /* The client must continue after skipped jobs, which the reply counts. */
    return rc == JOBQ_EINCOMPLETE ? 0 : rc;
}

static int apply(jobq__request *request, jobq_action_kind kind)
{
    const char *id = request->path_parameter;

    if (!id)
        return apply_to_filter(request, kind);
    if (jobq_id_is_flow(id, strlen(id))) /* the routes of flows bound their work */
        return jobq__request_fail(request, 404, "not_found", "no job has the id \"%s\"", id);
    if (kind == JOBQ_ACTION_RETRY && request->body_length > 0)
        return jobq__api_retry_edited(request);
    return jobq__api_apply_to_id(request, kind, /* edit */ NULL);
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

const jobq__route jobq__api_action_routes[] = {
    {"POST", "/api/jobs/{id}/cancel", .handle = cancel_jobs, .parameters = "dry_run, hard"},
    {"POST", "/api/jobs/{id}/retry", .handle = retry_jobs, .parameters = "dry_run, fresh, step"},
    {"POST", "/api/jobs/{id}/delete", .handle = delete_jobs, .parameters = "dry_run, without_undo"},
    {"POST", "/api/jobs/{id}/move", .handle = move_jobs, .parameters = "dry_run, to"},
    {"POST", "/api/jobs/{id}/rerun", .handle = jobq__api_rerun},
    {"POST", "/api/bulk/cancel", .handle = cancel_jobs, .parameters = PARAMETERS ", hard"},
    {"POST", "/api/bulk/retry", .handle = retry_jobs, .parameters = PARAMETERS},
    {"POST", "/api/bulk/delete", .handle = delete_jobs, .parameters = PARAMETERS ", without_undo"},
    {"POST", "/api/bulk/move", .handle = move_jobs, .parameters = PARAMETERS ", to"},
    {0},
};
