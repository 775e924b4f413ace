/* SPDX-License-Identifier: MIT
 *
 * Writes a job as JSON for the HTTP API: in full for GET /api/jobs/{id}, or as the summary that
 * lists show, which has fewer fields. openapi.json describes both.
 *
 * Most fields come from jobq_info_fields, which calls a visitor for each. A flow is a chain, batch
 * or graph of jobs.
 */
#include <jobqueue/flow.h>
#include <jobqueue/sys/short_id.h>

#include <string.h>

#include "server/api.h"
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

const jobq__route jobq__api_job_routes[] = {
    {"GET", "/api/jobs/{id}", .handle = get_job},
    {0},
};
