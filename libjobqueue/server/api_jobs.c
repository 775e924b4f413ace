/* SPDX-License-Identifier: MIT
 *
 * Writes a job as JSON, in full or as the summary that lists show.
 */
#include <jobqueue/flow.h>
#include <jobqueue/sys/rerun.h>
#include <jobqueue/sys/short_id.h>

#include <jobqueue/sys/step_summary.h>
#include <string.h>

#include "server/api.h"
#include "util/str.h"

/* Returns the attempt that completed the job, or zeros if there is none. */
static jobq_attempt find_completing_attempt(const jobq_info *job)
{
    const jobq_attempt none = {0};
    jobq_attempt attempt, last = none;

    if (jobq_info_number(job, JOBQ_INFO_STATE) != JOBQ_DONE)
        return none;
    for (size_t i = 0; jobq_info_attempt(job, i, &attempt); i++)
        last = attempt;
    return last.outcome && strcmp(last.outcome, "done") == 0 ? last : none;
}

static void write_completion(jobq__json *json, const jobq_info *job)
{
    const int64_t ready_ms = jobq_info_number(job, JOBQ_INFO_AVAILABLE_AT_MS);
    const jobq_attempt attempt = find_completing_attempt(job);
    const int64_t started_ms = attempt.started_at_ms, ended_ms = attempt.ended_at_ms;

    /* A time of 0 and a duration of -1 are written as null. */
    jobq__json_time(json, "finished_at", ended_ms);
    jobq__json_seconds(json, "run_time", ended_ms ? ended_ms - started_ms : -1);
    jobq__json_seconds(json, "wait_time", ended_ms && ready_ms ? started_ms - ready_ms : -1);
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

void jobq__api_write_summary(jobq__json *json, jobq_queue *queue, const jobq_info *job)
{
    summary_filter filter = {.json = json};
    const char *class_name, *message;

    jobq__json_open(json, NULL, '{');
    jobq_info_fields(job, &(jobq_field_visitor){visit_summary_field, &filter});
    write_derived_fields(json, job);
    if (jobq_queue_has_left_undos(queue, job) > 0)
        jobq__json_bool(json, "undos_pending", true);
    if (jobq_info_error(job, &class_name, &message, NULL, NULL)) {
        jobq__json_open(json, "last_error", '{');
        jobq__json_string(json, "class", class_name);
        /* Unlike jobq__json_string, this honours the option hide_payloads. */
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

/* payload_error and result_error are hidden too, because they can quote the data. */
static void write_hidden_data(jobq__json *json)
{
    jobq__json_null(json, "payload");
    jobq__json_null(json, "payload_error");
    jobq__json_null(json, "result");
    jobq__json_null(json, "result_error");
    jobq__json_null(json, "context");
}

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

/* If the check itself fails, the job is still shown. */
static void write_retry_refusal(jobq__request *request, const jobq_info *job)
{
    const bool is_refused = jobq_info_number(job, JOBQ_INFO_STATE) == JOBQ_DEAD &&
                            jobq_queue_check_retry(request->queue, job) == JOBQ_EINVAL;

    jobq__json_string(request->json, "retry_refusal",
                      is_refused ? jobq_error_message(jobq_error_last()) : NULL);
}

/* Finds a job by its full or abbreviated id. A client cannot resume this search, so it may take
 * longer than other requests. */
static int find_job(jobq__request *request, jobq_info **job_out)
{
    enum { BUDGET_MS = 2000 };
    const char *queue_name = jobq__request_string(request, "queue");
    const char *id = request->path_parameter;
    char expanded_id[JOBQ_ID_SIZE];
    int rc = jobq_queue_resolve_id(request->queue, id, BUDGET_MS, expanded_id);

    if (rc > 0) /* the id was abbreviated */
        id = expanded_id;
    if (rc >= 0)
        rc = jobq_queue_find_within(request->queue, queue_name, id, BUDGET_MS, job_out);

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
    write_retry_refusal(request, job);
    rc = write_flow(request, job);
    jobq_info_free(job);
    return rc;
}

const jobq__route jobq__api_job_routes[] = {
    {"GET", "/api/jobs/{id}", .handle = get_job},
    {0},
};
