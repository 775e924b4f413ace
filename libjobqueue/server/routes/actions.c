/* SPDX-License-Identifier: MIT
 *
 * Cancels, retries, deletes or moves one job, or the jobs that match a filter. Reschedules one job.
 *
 * With a filter, a request works for a limited time and returns a cursor in `next`. The client
 * repeats it with that cursor as `after`, until the reply says `complete`. It copies `until` from
 * the reply of its dry run, to omit the jobs that arrived after the user saw the count.
 */
#include <inttypes.h>
#include <jobqueue/payload.h>
#include <jobqueue/sys/fields.h>
#include <jobqueue/sys/rerun.h>
#include <string.h>

#include "server/routes/api.h"
#include "server/routes/scan.h"
#include "util/buf.h"
#include "util/duration.h"
#include "util/error.h"
#include "util/str.h"

#define PARAMETERS JOBQ__FILTER_PARAMETERS ", all, dry_run, until, after"

typedef struct {
    jobq__json *json;
    size_t count;
    bool has_unknown_id;
    jobq__buf ancestors;                           /* each job's ancestor_to_retry, with its NUL */
    char other_skip_reason[JOBQ_SKIP_REASON_SIZE]; /* of the first skipped job without one */
} job_report;

static const char hidden_message[] = "this dashboard hides payloads; use `jobqueue retry ID --set`";

/* ---- applying an action ---------------------------------------------------------------------- */

static void write_job(void *user_data, const jobq_action_job *job)
{
    job_report *report = user_data;

    report->has_unknown_id |= job->outcome == JOBQ_SKIP_NOT_FOUND;
    if (job->ancestor_to_retry)
        jobq__buf_add(&report->ancestors, job->ancestor_to_retry,
                      strlen(job->ancestor_to_retry) + 1);
    else if (job->is_skipped && !*report->other_skip_reason)
        jobq__format(report->other_skip_reason, JOBQ_SKIP_REASON_SIZE, "%s", job->reason);
    if (report->count++ >= JOBQ_REPORTED_JOBS)
        return;
    jobq__json_open(report->json, NULL, '{');
    jobq_action_job_fields(job, JOBQ__JSON_FIELDS(report->json));
    jobq__json_close(report->json, '}');
}

static void write_ancestors(jobq__json *json, const job_report *report)
{
    const jobq__buf *ids = &report->ancestors;

    jobq__json_string(json, "other_skip_reason",
                      *report->other_skip_reason ? report->other_skip_reason : NULL);
    jobq__json_open(json, "ancestors_to_retry", '[');
    for (size_t i = 0; i < ids->n; i += strlen(ids->p + i) + 1)
        jobq__json_string(json, NULL, ids->p + i);
    jobq__json_close(json, ']');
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
    if (!action->ids)
        write_ancestors(request->json, &report);
    if (report.ancestors.failed)
        rc = jobq__error_nomem();
    jobq__buf_free(&report.ancestors);
    return report.has_unknown_id
               ? jobq__request_fail(request, 404, "not_found", "%s", action->skip_reason)
               : rc;
}

/* Applies the action to the job or flow whose id is in the path. */
static int apply_to_path(jobq__request *request, jobq_action *action)
{
    int rc;

    action->ids = &request->path_parameter;
    action->id_count = 1;
    rc = apply_and_report(request, /* filter */ NULL, action);
    if (rc != JOBQ_EINCOMPLETE)
        return rc;
    /* Some jobs of a flow may have been changed, which the library's message says. */
    return jobq__request_fail(request, 409, "conflict", "%s",
                              action->affected ? jobq_error_message(jobq_error_last())
                                               : action->skip_reason);
}

int jobq__api_apply_to_id(jobq__request *request, jobq_action_kind kind,
                          const struct jobq_edit *edit)
{
    return apply_to_path(request, &(jobq_action){.kind = kind, .edit = edit});
}

static int require_unit(jobq__request *request, const char *name)
{
    const char *age = jobq__request_string(request, name);

    if (!age || !jobq__duration_lacks_unit(age))
        return 0;
    return jobq__request_fail(request, 400, "invalid_argument",
                              "to change jobs, parameter \"%s\" needs a unit, as in 90s, 15m, 2h "
                              "or 7d, got \"%.100s\"",
                              name, age);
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

    if (require_unit(request, "older_than") < 0 || require_unit(request, "newer_than") < 0 ||
        jobq__api_parse_filter(request, filter) < 0)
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

/* ---- reruns and edited arguments ------------------------------------------------------------- */

static const char *error_message_or_null(int rc)
{
    return rc < 0 ? jobq_error_message(jobq_error_last()) : NULL;
}

/* A refusal is the reason why the action is not possible, or null. */
void jobq__api_write_rerun_fields(jobq__request *request, const jobq_info *job)
{
    char *arguments = NULL;
    size_t n;
    const char *origin = jobq_info_rerun_of(job, &n);

    jobq__json_string_n(request->json, "rerun_of", origin, n);
    jobq__json_string(request->json, "rerun_refusal",
                      error_message_or_null(jobq_info_check_rerun(job)));
    jobq__json_string(request->json, "edit_refusal",
                      request->server->options.hide_payloads
                          ? hidden_message
                          : error_message_or_null(jobq_info_editable_arguments(job, &arguments)));
    jobq__json_string(request->json, "editable_arguments", arguments);
    jobq_text_free(arguments);
}

/* The job that the path names, and the new arguments from the body, if any. */
typedef struct {
    jobq_info *job;
    jobq_reader *body; /* owns the JSON of `edit` */
    jobq_edit edit;
} edit_input;

/* Parses the body, which is {"arguments": "..."} or {} for no change. Returns false for anything
 * else. The arguments are JSON in a string, so that a client cannot round their numbers. */
static bool parse_edit(jobq_reader *body, jobq_edit *edit)
{
    static const char key[] = "arguments";
    jobq_token token;

    if (jobq_reader_next(body, &token) <= 0 || token.kind != JOBQ_MAP || token.as.count > 1)
        return false;
    if (token.as.count == 0)
        return true;
    if (jobq_reader_next(body, &token) <= 0 || token.kind != JOBQ_STR ||
        token.as.text.n != strlen(key) || memcmp(token.as.text.p, key, strlen(key)) != 0)
        return false;
    if (jobq_reader_next(body, &token) <= 0 || token.kind != JOBQ_STR)
        return false;
    *edit = (jobq_edit){.json = token.as.text.p, .json_length = token.as.text.n};
    return true;
}

/* Returns 0 or an error code. Call finish_edit_request in either case. */
static int read_edit(jobq__request *request, edit_input *input)
{
    if (request->body_length > 0) {
        input->body = jobq_reader_new();
        if (!input->body)
            return jobq__error_nomem();
        jobq_reader_open(input->body, JOBQ_FORMAT_JSON, request->body, request->body_length);
        if (!parse_edit(input->body, &input->edit))
            return jobq__request_fail(request, 400, "invalid_argument",
                                      "the body must be {\"arguments\": \"JSON in a string\"}");
    }
    if (input->edit.json && request->server->options.hide_payloads)
        return jobq__request_fail(request, 409, "conflict", "%s", hidden_message);
    return 0;
}

/* Frees the input, and returns `rc`. */
static int finish_edit_request(jobq__request *request, edit_input *input, int rc)
{
    if (rc == JOBQ_EUNSUPPORTED || rc == JOBQ_EFULL)
        rc = jobq__request_fail(request, 409, "conflict", "%s", error_message_or_null(rc));
    jobq_info_free(input->job);
    jobq_reader_free(input->body);
    return rc;
}

/* Pushes a copy of the finished job whose id is in the path, and replies with the new id. */
static int rerun_job(jobq__request *request)
{
    char id[JOBQ_ID_SIZE];
    edit_input input = {0};
    int rc = read_edit(request, &input);

    if (rc == 0)
        rc = jobq_queue_find_recent(request->queue, request->path_parameter,
                                    strlen(request->path_parameter), &input.job);
    if (rc == 0)
        rc = jobq_queue_rerun(request->queue, input.job, &input.edit, id);
    if (rc == 0)
        jobq__json_string(request->json, "id", id);
    return finish_edit_request(request, &input, rc);
}

/* Retries the job in the path with the arguments in the body. */
static int retry_edited(jobq__request *request)
{
    edit_input input = {0};
    int rc = read_edit(request, &input);

    if (rc == 0)
        rc = jobq__api_apply_to_id(request, JOBQ_ACTION_RETRY, &input.edit);
    return finish_edit_request(request, &input, rc);
}

/* ---- the routes ------------------------------------------------------------------------------ */

static int apply(jobq__request *request, jobq_action_kind kind)
{
    const char *id = request->path_parameter;

    if (!id)
        return apply_to_filter(request, kind);
    if (jobq_id_is_flow(id, strlen(id))) /* the routes of flows bound their work */
        return jobq__request_fail(request, 404, "not_found", "no job has the id \"%s\"", id);
    if (kind == JOBQ_ACTION_RETRY && request->body_length > 0)
        return retry_edited(request);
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

static int reschedule_job(jobq__request *request)
{
    const char *at = jobq__request_string(request, "at");
    jobq_action action = {.kind = JOBQ_ACTION_RESCHEDULE,
                          .has_priority = jobq__request_string(request, "priority") != NULL,
                          .has_delay = jobq__request_string(request, "delay") != NULL};
    int rc;

    if (jobq__request_int(request, "priority", 0, 9, &action.priority) < 0 ||
        jobq__request_duration(request, "delay", /* min_ms */ 0, &action.delay_ms) < 0)
        return JOBQ_EINVAL;
    if (at && !jobq_time_parse(at, strlen(at), &action.at_ms))
        return jobq__request_fail(request, 400, "invalid_argument",
                                  "parameter \"at\" must be " JOBQ__TIME_FORMAT ", got \"%.64s\"",
                                  at);
    rc = apply_to_path(request, &action);
    jobq__json_int(request->json, "children", action.children);
    jobq__json_int(request->json, "skipped_children", action.skipped_children);
    return rc;
}

const jobq__route jobq__api_action_routes[] = {
    {"POST", "/api/jobs/{id}/cancel", .handle = cancel_jobs, .parameters = "dry_run, hard"},
    {"POST", "/api/jobs/{id}/retry", .handle = retry_jobs, .parameters = "dry_run, fresh, step"},
    {"POST", "/api/jobs/{id}/delete", .handle = delete_jobs, .parameters = "dry_run, without_undo"},
    {"POST", "/api/jobs/{id}/move", .handle = move_jobs, .parameters = "dry_run, to"},
    {"POST", "/api/jobs/{id}/reschedule", .handle = reschedule_job,
     .parameters = "priority, delay, at"},
    {"POST", "/api/jobs/{id}/rerun", .handle = rerun_job},
    {"POST", "/api/bulk/cancel", .handle = cancel_jobs, .parameters = PARAMETERS ", hard"},
    {"POST", "/api/bulk/retry", .handle = retry_jobs, .parameters = PARAMETERS},
    {"POST", "/api/bulk/delete", .handle = delete_jobs, .parameters = PARAMETERS ", without_undo"},
    {"POST", "/api/bulk/move", .handle = move_jobs, .parameters = PARAMETERS ", to"},
    {0},
};
