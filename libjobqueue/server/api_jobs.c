/* SPDX-License-Identifier: MIT
 *
 * The HTTP handlers that list and search jobs, show one job, and retry, delete, move or cancel it.
 * The routes are at the end of the file, and openapi.json describes their replies.
 *
 * Lists show a summary of each job, which is a subset of its fields. They come from a scan
 * (scan.h), which reads jobs for a limited time and returns a cursor for the next request.
 *
 * Terms:
 * - A dead job has failed permanently or was cancelled.
 * - A flow is a chain, batch or graph of jobs.
 * - A step is a part of a job whose result is stored, so that a retry skips it. It can have an undo
 *   function that rolls it back. It can also suspend the job, which then counts as delayed, until
 *   someone sends the job a named value (a signal).
 */
#include <jobqueue/flow.h>
#include <jobqueue/sys/breakdown.h>
#include <jobqueue/sys/short_id.h>
#include <jobqueue/sys/step_summary.h>

#include <string.h>

#include "server/scan.h"
#include "util/str.h"

/* Writes the times of the attempt that completed the job, or nulls. */
static void write_completion(jobq__json *json, const jobq_info *job)
{
    const int64_t ready_at_ms = jobq_info_number(job, JOBQ_INFO_AVAILABLE_AT_MS);
    const bool is_done = jobq_info_number(job, JOBQ_INFO_STATE) == JOBQ_DONE;
    jobq_attempt last = {0};
    int64_t ended_ms = 0;

    /* Only the last attempt counts. A time of 0 and a duration of -1 are written as null. */
    for (size_t i = 0; is_done && jobq_info_attempt(job, i, &last); i++)
        ended_ms = last.outcome && strcmp(last.outcome, "done") == 0 ? last.ended_at_ms : 0;
    jobq__json_time(json, "finished_at", ended_ms);
    jobq__json_seconds(json, "run_time", ended_ms ? ended_ms - last.started_at_ms : -1);
    jobq__json_seconds(json, "wait_time",
                       ended_ms && ready_at_ms ? last.started_at_ms - ready_at_ms : -1);
}

/* ---- summaries ------------------------------------------------------------------------------- */

/* Writes the fields that the API adds to those of jobq_info_fields, in lists and for one job. */
static void write_derived_fields(jobq__json *json, const jobq_info *job)
{
    const char *tag;
    size_t n;

    jobq__json_string(json, "display_name",
                      jobq_display_name(jobq_info_text(job, JOBQ_INFO_NAME, NULL)));
    write_completion(json, job);
    jobq__json_bool(json, "retrying", jobq_info_is_retrying(job));
    jobq__json_string(json, "worker", jobq_info_text(job, JOBQ_INFO_WORKER, NULL));
    jobq__json_int(json, "suspensions", jobq_info_number(job, JOBQ_INFO_SUSPENSIONS));
    jobq__json_int(json, "payload_size", jobq_info_number(job, JOBQ_INFO_PAYLOAD_SIZE));
    jobq__json_open(json, "tags", '[');
    for (size_t i = 0; (tag = jobq_info_tag(job, i, &n)) != NULL; i++)
        jobq__json_string_n(json, NULL, tag, n);
    jobq__json_close(json, ']');
}

/* A field visitor that passes on only the fields of a summary. */
typedef struct {
    jobq__json *json;
    int depth;
    bool is_wanted; /* applies to the current top-level field and everything in it */
} summary_filter;

static void visit_summary_field(void *user_data, const jobq_field *field)
{
    static const char names[] = "id name queue state attempt priority group blocked_by flow_id "
                                "enqueued_at available_at died_at reason reserved_by progress "
                                "arguments";
    summary_filter *filter = user_data;

    if (filter->depth == 0)
        filter->is_wanted = jobq__str_list_contains(names, field->name, strlen(field->name));
    if (filter->is_wanted)
        jobq__json_field(filter->json, field);
    if (field->type == JOBQ_FIELD_LIST || field->type == JOBQ_FIELD_MAP)
        filter->depth++;
    else if (field->type == JOBQ_FIELD_LIST_END || field->type == JOBQ_FIELD_MAP_END)
        filter->depth--;
}

void jobq__api_write_summary(jobq__json *json, const jobq_info *job)
{
    summary_filter filter = {.json = json};
    const char *class_name, *message;

    jobq__json_open(json, NULL, '{');
    jobq_info_fields(job, &(jobq_field_visitor){visit_summary_field, &filter});
    write_derived_fields(json, job);
    if (jobq_info_error(job, &class_name, &message, NULL, NULL)) {
        jobq__json_open(json, "last_error", '{');
        jobq__json_string(json, "class", class_name);
        jobq__json_field(json, &(jobq_field){.name = "message",
                                             .type = JOBQ_FIELD_STRING,
                                             .string = message,
                                             .length = jobq__api_message_length(message)});
        jobq__json_close(json, '}');
    } else {
        jobq__json_null(json, "last_error");
    }
    jobq__json_close(json, '}');
}

/* ---- listing and searching ------------------------------------------------------------------- */

/* Whether the job is suspended until it gets a signal whose name contains `text` ("*" for any). A
 * store error fails the request and sets *error_out. */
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

/* Replies with a list that has only the job `id`. Returns JOBQ_ENOTFOUND without writing if there
 * is none or the lookup runs out of time. The caller then scans, which also matches ids. */
static int list_job_with_id(jobq__request *request, const char *id)
{
    jobq__json *json = request->json;
    jobq_info *job;
    const int rc =
        jobq_queue_find_within(request->queue, /* name */ NULL, id, JOBQ__API_BUDGET_MS, &job);

    if (rc < 0)
        return rc == JOBQ_EINCOMPLETE ? JOBQ_ENOTFOUND : rc;
    jobq__json_open(json, "jobs", '[');
    jobq__api_write_summary(json, job);
    jobq__json_close(json, ']');
    jobq__api_write_scan_progress(json, &(jobq_scan_result){.scanned = 1});
    jobq_info_free(job);
    return 0;
}

/* Writes up to `limit` jobs and the cursor, and frees the scan. It reads one more match to learn
 * whether there is another page. The cursor then points to that job. */
static int write_matching_jobs(jobq__request *request, jobq_scan *scan, int limit)
{
    const char *signal = jobq__request_string(request, "signal");
    const jobq_info *job;
    jobq_scan_result result;
    int rc = 0, scan_rc;

    jobq__json_open(request->json, "jobs", '[');
    while (rc == 0 && (job = jobq_scan_next(scan)) != NULL) {
        if (signal && !waits_for_signal(request, job, signal, &rc))
            continue;
        if (limit-- == 0)
            break;
        jobq__api_write_summary(request->json, job);
    }

    jobq__json_close(request->json, ']');
    scan_rc = jobq_scan_finish(scan, &result);
    jobq__api_write_scan_progress(request->json, &result);
    return rc < 0 ? rc : scan_rc;
}

/* Whether the filter looks for particular jobs. A plain list may skip the queues that are empty
 * according to the server's cached counts. A search must not, because it would miss a job that was
 * pushed since they were counted. */
static bool is_search(const jobq_filter *filter)
{
    return filter->search || filter->name || filter->tag || filter->arg || filter->group ||
           filter->key || filter->worker || filter->larger_than;
}

static int list_jobs(jobq__request *request)
{
    const char *signal = jobq__request_string(request, "signal");
    const int limit = jobq__api_limit(request);
    jobq_scan_options options = jobq__api_scan_options(request, (size_t)limit + 1);
    jobq_filter filter;
    jobq_scan *scan;
    int rc;

    if (limit < 0 || jobq__api_parse_and_resolve_filter(request, &filter) < 0)
        return JOBQ_EINVAL;
    /* The search text may be a job's id, which can be looked up without a scan. */
    if (filter.search && !options.after) {
        rc = list_job_with_id(request, filter.search);
        if (rc != JOBQ_ENOTFOUND)
            return rc;
    }

    options.matches_short_ids = true;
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
    jobq_scan_options options = jobq__api_scan_options(request, /* expected */ 0);
    jobq_breakdown *breakdown;
    jobq_scan_result result;
    jobq_filter filter;
    jobq_scan *scan;
    int rc;

    if (limit < 0 || jobq__api_parse_and_resolve_filter(request, &filter) < 0)
        return JOBQ_EINVAL;

    options.matches_short_ids = true;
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
    /* The breakdown has already left out hidden data, and its own field "value" must be shown. */
    request->json->hidden_fields = NULL;
    jobq_breakdown_fields(breakdown, JOBQ__JSON_FIELDS(request->json));
    jobq__api_write_scan_progress(request->json, &result);
    jobq_breakdown_free(breakdown);
    return rc;
}

/* ---- one job --------------------------------------------------------------------------------- */

/* Writes null for the job's data, for the option hide_payloads. That includes payload_error and
 * result_error, because they can quote the data. */
static void write_hidden_data(jobq__json *json)
{
    jobq__json_null(json, "payload");
    jobq__json_null(json, "payload_error");
    jobq__json_null(json, "result");
    jobq__json_null(json, "result_error");
    jobq__json_null(json, "context");
}

/* Writes the flow that the job belongs to and the id of the job that started that flow, or
 * nulls. */
static int write_flow(jobq__request *request, const jobq_info *job)
{
    jobq_flow_status status;
    size_t n;
    const char *id = jobq_info_text(job, JOBQ_INFO_FLOW_ID, &n);
    const int rc = id ? jobq_queue_find_flow(request->queue, id, n, &status) : JOBQ_ENOTFOUND;

    jobq__json_string(request->json, "parent_id",
                      rc == 0 && *status.parent_id ? status.parent_id : NULL);
    if (rc < 0) { /* a dead job can outlive its flow */
        jobq__json_null(request->json, "flow");
        return rc == JOBQ_ENOTFOUND ? 0 : rc;
    }
    jobq__json_open(request->json, "flow", '{');
    jobq_flow_fields(&status, JOBQ__JSON_FIELDS(request->json));
    jobq__json_close(request->json, '}');
    return 0;
}

/* Finds a job by its full or abbreviated id. A client cannot resume this search, so it may take
 * longer than other requests. */
static int find_job(jobq__request *request, jobq_info **job_out)
{
    enum { BUDGET_MS = 2000 };
    const char *name = jobq__request_string(request, "queue");
    char id[JOBQ_ID_SIZE];
    const int was_abbreviated =
        jobq_queue_resolve_id(request->queue, request->path_parameter, BUDGET_MS, id);
    const char *full_id = was_abbreviated > 0 ? id : request->path_parameter;
    const int rc = was_abbreviated < 0
                       ? was_abbreviated
                       : jobq_queue_find_within(request->queue, name, full_id, BUDGET_MS, job_out);

    /* JOBQ_EINCOMPLETE means that the time ran out, which the error's message explains. */
    if (rc == JOBQ_EINCOMPLETE)
        jobq__request_fail(request, 404, "not_found", "%s", jobq_error_message(jobq_error_last()));
    return rc;
}

static int get_job(jobq__request *request)
{
    const bool is_hidden = request->server->options.hide_payloads;
    jobq__json *json = request->json;
    jobq_info *job;
    int rc = find_job(request, &job);

    if (rc < 0)
        return rc;

    jobq_info_fields(job, JOBQ__JSON_FIELDS(json));
    write_derived_fields(json, job);
    jobq__json_bool(json, "cancel_requested", jobq_info_number(job, JOBQ_INFO_CANCEL) != 0);
    jobq__json_bool(json, "payload_hidden", is_hidden);
    if (is_hidden)
        write_hidden_data(json);
    else
        jobq_info_visible_data_fields(job, JOBQ__JSON_FIELDS(json));
    jobq__api_write_rerun_fields(request, job);
    rc = write_flow(request, job);
    jobq_info_free(job);
    return rc;
}

/* ---- actions --------------------------------------------------------------------------------- */

/* Returns the state of the job in the path, or an error code. Actions also call it to make sure
 * that the id is a job's, because the library would apply them to a whole flow if given its id. */
static int find_state(jobq__request *request)
{
    jobq_info *job;
    const int rc = jobq_queue_find_recent(request->queue, request->path_parameter,
                                          strlen(request->path_parameter), &job);
    int state;

    if (rc < 0)
        return rc;
    state = (int)jobq_info_number(job, JOBQ_INFO_STATE);
    jobq_info_free(job);
    return state;
}

/* Replies to a retry or deletion. `rc` is negative if the library's call has failed. `skip_code` is
 * 0, or an error code that says why the call has skipped the job. */
static int reply_to_action(jobq__request *request, int64_t rc, int skip_code)
{
    const char *id = request->path_parameter;

    if (rc < 0 || skip_code == 0)
        return jobq__api_reply_ok(request, (int)rc);
    /* jobq_queue_partial_error turns the code into a message. It is avoided for a conflict of
     * unique keys, because it would scan the queue for the job that has the key. */
    if (skip_code == JOBQ_EEXISTS)
        return jobq__request_fail(request, 409, "conflict",
                                  "cannot retry job \"%s\": another job has its unique key", id);
    jobq_queue_partial_error(request->queue, &id, 1, &skip_code);
    return jobq__request_fail(request, 409, "conflict", "%s",
                              jobq_error_message(jobq_error_last()));
}

/* Retries a dead job, or makes a delayed one due now. The parameter `step` names a stored step to
 * run again, and `fresh` discards all stored steps. A body contains edited arguments. */
static int retry_job(jobq__request *request)
{
    const char *id = request->path_parameter, *step = jobq__request_string(request, "step");
    bool fresh = false;
    unsigned flags;
    int state, skip_code = 0;
    int64_t rc;

    if (jobq__request_bool(request, "fresh", &fresh) < 0)
        return JOBQ_EINVAL;
    flags = fresh ? JOBQ_RETRY_FRESH : 0;
    if (request->body_length > 0)
        return jobq__api_retry_edited(request, flags);

    state = find_state(request);
    if (state < 0)
        return state;
    if (state == JOBQ_DELAYED && !step && !fresh)
        rc = jobq_queue_run_now(request->queue, &id, 1, /* dry_run */ false, &skip_code);
    else
        rc = jobq_queue_retry_from_step(request->queue, &id, 1, step, flags, &skip_code);
    return reply_to_action(request, rc, skip_code);
}

static int delete_job(jobq__request *request)
{
    const char *id = request->path_parameter;
    const int state = find_state(request);
    const jobq_filter any_state = {.size = sizeof(any_state), .state = "any"};
    int rc, skip_code = 0;
    jobq_action deletion = {
        .kind = JOBQ_ACTION_DELETE, .ids = &id, .id_count = 1, .results = &skip_code};

    if (state < 0)
        return state;
    if (jobq__request_bool(request, "without_undo", &deletion.without_undo) < 0)
        return JOBQ_EINVAL;
    rc = jobq_queue_apply(request->queue, &any_state, &deletion);
    return reply_to_action(request, rc, skip_code);
}

static int move_job(jobq__request *request)
{
    const char *id = request->path_parameter;
    jobq_action move = {.kind = JOBQ_ACTION_MOVE,
                        .ids = &id,
                        .id_count = 1,
                        .to = jobq__request_string(request, "to")};
    int rc = find_state(request);

    rc = rc < 0 ? rc : jobq_queue_apply(request->queue, NULL, &move);
    if (rc == JOBQ_EINCOMPLETE) /* the job was skipped */
        return jobq__request_fail(request, 409, "conflict", "%s", move.skip_reason);
    return jobq__api_reply_ok(request, rc);
}

/* Cancels a job unless it has ended. A dead job can still be cancelled if it has undo functions
 * left to run, because cancelling makes a worker run them. */
static int cancel_job(jobq__request *request)
{
    const int state = find_state(request);
    bool has_pending_undos = false;

    if (state < 0)
        return state;
    if (state == JOBQ_DEAD) {
        jobq_undo_state undo = JOBQ_UNDO_STATE_NONE;
        const int rc = jobq_queue_undo_state(request->queue, request->path_parameter, &undo);

        if (rc < 0)
            return rc;
        has_pending_undos = undo == JOBQ_UNDO_STATE_PENDING || undo == JOBQ_UNDO_STATE_FAILED;
    }
    if (state == JOBQ_DONE || (state == JOBQ_DEAD && !has_pending_undos))
        return jobq__request_fail(request, 409, "conflict",
                                  "cannot cancel job \"%s\": it is already %s",
                                  request->path_parameter, jobq_state_name((jobq_state)state));
    return jobq__api_cancel(request);
}

const jobq__route jobq__api_job_routes[] = {
    {"GET", "/api/jobs", .handle = list_jobs},
    {"GET", "/api/breakdown", .handle = get_breakdown},
    {"GET", "/api/newest", .handle = jobq__api_list_newest},
    {"GET", "/api/jobs/{id}", .handle = get_job},
    {"POST", "/api/jobs/{id}/retry", .handle = retry_job, .parameters = "fresh, step"},
    {"POST", "/api/jobs/{id}/rerun", .handle = jobq__api_rerun},
    {"POST", "/api/jobs/{id}/delete", .handle = delete_job, .parameters = "without_undo"},
    {"POST", "/api/jobs/{id}/cancel", .handle = cancel_job, .parameters = "hard"},
    {"POST", "/api/jobs/{id}/move", .handle = move_job, .parameters = "to"},
    {0},
};
