/* SPDX-License-Identifier: MIT
 *
 * Shows, lists and searches jobs, and counts them by their fields.
 */
#include <jobqueue/flow.h>
#include <jobqueue/sys/breakdown.h>
#include <jobqueue/sys/rerun.h>
#include <jobqueue/sys/short_id.h>
#include <jobqueue/sys/step_summary.h>
#include <string.h>

#include "server/routes/api.h"
#include "server/routes/scan.h"
#include "util/str.h"

/* Once this many jobs of a state were read, at most `limit` jobs are read from each queue. */
enum { JOBS_PER_STATE = 1000 };

typedef struct {
    /* Newest first. The extra one is about to be dropped. */
    jobq_info *jobs[JOBQ__API_MAX_ITEMS + 1];
    size_t count, limit;
    bool is_complete; /* no job that could be newer was left unread */
} newest_jobs;

/* ---- one job --------------------------------------------------------------------------------- */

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
    jobq__json_int(json, "fence", jobq_info_number(job, JOBQ_INFO_FENCE));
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
                                "arguments waiting_for";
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

/* Writes the fields of a job that lists show, as an object. */
static void write_summary(jobq__json *json, jobq_queue *queue, const jobq_info *job)
{
    summary_filter filter = {.json = json};
    jobq_undo_state undo = JOBQ_UNDO_STATE_NONE;
    const char *class_name, *message;

    jobq__json_open(json, NULL, '{');
    jobq_info_fields(job, &(jobq_field_visitor){visit_summary_field, &filter});
    write_derived_fields(json, job);
    if (jobq_queue_dead_undo_state(queue, job, &undo) == 0 && undo != JOBQ_UNDO_STATE_NONE)
        jobq__json_string(json, "undo_state", jobq_undo_state_name(undo));
    if (undo == JOBQ_UNDO_STATE_PENDING || undo == JOBQ_UNDO_STATE_FAILED)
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

/* ---- the newest jobs ------------------------------------------------------------------------- */

/* GET /api/newest: the `limit` most recently enqueued jobs of all states.
 *
 * The stores list waiting jobs only in the order of execution. This handler therefore reads the
 * first jobs of each state and queue, and keeps the newest in a sorted array. The reply says
 * `complete: false` if a newer job may have been left unread. */

/* Returns a positive number if `a` is newer than `b`, and 0 if they are the same job. */
static int compare_ages(const jobq_info *a, const jobq_info *b)
{
    const int64_t a_ms = jobq_info_number(a, JOBQ_INFO_ENQUEUED_AT_MS);
    const int64_t b_ms = jobq_info_number(b, JOBQ_INFO_ENQUEUED_AT_MS);

    if (a_ms != b_ms)
        return a_ms > b_ms ? 1 : -1;
    return strcmp(jobq_info_text(a, JOBQ_INFO_ID, NULL), jobq_info_text(b, JOBQ_INFO_ID, NULL));
}

/* Takes `job`, which the scan has just returned, if it is among the newest. */
static void add_job(newest_jobs *list, jobq_scan *scan, const jobq_info *job)
{
    size_t position = 0;

    while (position < list->count && compare_ages(job, list->jobs[position]) < 0)
        position++;
    if (position == list->limit)
        return; /* older than every entry of a full list */
    if (position < list->count && compare_ages(job, list->jobs[position]) == 0)
        return; /* already added under the state that it had a moment ago */

    memmove(list->jobs + position + 1, list->jobs + position,
            (list->count - position) * sizeof(jobq_info *));
    list->jobs[position] = jobq_scan_take(scan);
    if (list->count == list->limit)
        jobq_info_free(list->jobs[list->count]);
    else
        list->count++;
}

/* Adds done or dead jobs. The store lists these newest first and for all queues together, so only
 * the first `limit` are read. */
static void add_finished(jobq_scan *scan, newest_jobs *list)
{
    for (size_t i = 0; i < list->limit; i++) {
        const jobq_info *job = jobq_scan_next(scan);

        if (!job)
            break;
        add_job(list, scan, job);
    }
}

/* Adds waiting or running jobs, which the scan returns queue by queue. Any of them could be the
 * newest, but the rest of a long queue is skipped so that time remains for the other queues. */
static void add_unfinished(jobq_scan *scan, newest_jobs *list)
{
    char previous_queue[JOBQ_SCAN_QUEUE_SIZE] = "";
    const jobq_info *job;
    size_t in_queue = 0, total = 0;

    while ((job = jobq_scan_next(scan)) != NULL) {
        const char *queue = jobq_info_text(job, JOBQ_INFO_QUEUE, NULL);

        in_queue = strcmp(previous_queue, queue) == 0 ? in_queue + 1 : 1;
        snprintf(previous_queue, sizeof(previous_queue), "%s", queue);
        total++;
        if (total > JOBS_PER_STATE && in_queue > list->limit) {
            list->is_complete = false;
            jobq_scan_skip_queue(scan);
            continue;
        }
        add_job(list, scan, job);
    }
}

/* For dead jobs, the reason "any" includes cancelled ones. */
static int add_state(jobq__request *request, newest_jobs *list, jobq_state state)
{
    const bool is_finished = state == JOBQ_DONE || state == JOBQ_DEAD;
    const jobq_filter filter = {.size = sizeof(filter),
                                .queue = jobq__request_string(request, "queue"),
                                .state = jobq_state_name(state),
                                .reason = state == JOBQ_DEAD ? "any" : NULL};
    const size_t jobs_to_read = is_finished ? list->limit : 0; /* 0 means unknown */
    jobq_scan_options options = jobq__api_scan_options(request, jobs_to_read);
    const bool skips_empty_queues = jobq__api_skip_empty_queues(request, &filter, &options) != 0;
    jobq_scan_result result;
    jobq_scan *scan;
    int rc;

    options.omits_waits = true; /* most of the jobs that are read will not be shown */
    rc = jobq_scan_start(request->queue, &filter, &options, &scan);
    if (rc < 0)
        return rc;
    if (is_finished)
        add_finished(scan, list);
    else
        add_unfinished(scan, list);
    rc = jobq_scan_finish(scan, &result);
    /* A newer job may be missing if the scan ran out of time (it then has a cursor), or if it
     * skipped queues that were empty when last counted. */
    if (!is_finished && (*result.next || skips_empty_queues))
        list->is_complete = false;
    return rc;
}

static int list_newest(jobq__request *request)
{
    const int limit = jobq__api_limit(request);
    newest_jobs list = {.limit = (size_t)limit, .is_complete = true};
    int rc = 0;

    if (limit < 0)
        return limit;

    for (int state = 0; state < JOBQ_STATES && rc >= 0; state++)
        rc = add_state(request, &list, (jobq_state)state);

    jobq__json_open(request->json, "jobs", '[');
    for (size_t i = 0; i < list.count; i++) {
        if (rc >= 0)
            rc = jobq_queue_explain_wait(request->queue, list.jobs[i]);
        if (rc >= 0)
            write_summary(request->json, request->queue, list.jobs[i]);
        jobq_info_free(list.jobs[i]);
    }
    jobq__json_close(request->json, ']');
    jobq__json_bool(request->json, "complete", list.is_complete);
    return rc;
}

/* ---- lists ----------------------------------------------------------------------------------- */

/* Writes up to `limit` jobs and the cursor, and frees the scan. It reads one more match to learn
 * whether there is another page. The cursor then points to that job. */
static int write_matching_jobs(jobq__request *request, jobq_scan *scan, int limit)
{
    const jobq_info *job;
    jobq_scan_result result;
    int written = 0, rc;

    jobq__json_open(request->json, "jobs", '[');
    while ((job = jobq_scan_next(scan)) != NULL && written < limit) {
        write_summary(request->json, request->queue, job);
        written++;
    }

    jobq__json_close(request->json, ']');
    rc = jobq_scan_finish(scan, &result);
    jobq__api_write_scan_progress(request->json, &result);
    return rc;
}

/* Whether the filter looks for particular jobs. A plain list may skip the queues that are empty
 * according to the snapshot. A search must not, because it would miss a job that was pushed since
 * they were counted. */
static bool is_search(const jobq_filter *filter)
{
    return filter->search || filter->name || filter->tag || filter->arg || filter->group ||
           filter->key || filter->worker || filter->larger_than || filter->signal;
}

static int list_jobs(jobq__request *request)
{
    const int limit = jobq__api_limit(request);
    jobq_scan_options options = jobq__api_scan_options(request, /* job count */ (size_t)limit + 1);
    jobq_filter filter;
    jobq_scan *scan;
    int rc;

    if (limit < 0 || jobq__api_parse_and_resolve_filter(request, &filter) < 0)
        return JOBQ_EINVAL;

    if (!is_search(&filter)) {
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

    options.omits_waits = true;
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

const jobq__route jobq__api_job_routes[] = {
    {"GET", "/api/jobs", .handle = list_jobs},
    {"GET", "/api/breakdown", .handle = get_breakdown},
    {"GET", "/api/newest", .handle = list_newest},
    {"GET", "/api/jobs/{id}", .handle = get_job},
    {0},
};
