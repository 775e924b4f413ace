/* SPDX-License-Identifier: MIT
 *
 * The handlers that list a job's steps and send it a signal.
 */
#include <jobqueue/steps.h>

#include <inttypes.h>
#include <string.h>

#include "server/api.h"

enum { NAME_SIZE = 256 };

typedef struct {
    jobq__json *json;
    int64_t first, end; /* the positions of the page */
    int64_t total;
    /* The last suspended step, which may be on another page. Its name is "" if there is none. */
    char waiting_name[NAME_SIZE], waiting_signals[4 * NAME_SIZE];
    jobq_step_kind waiting_kind;
    int64_t waiting_due_at_ms;
} step_list;

static void write_step(const step_list *list, const jobq_step_info *info)
{
    const bool has_ended = info->started_at_ms && info->ended_at_ms;
    jobq__json *json = list->json;

    jobq__json_open(json, NULL, '{');
    jobq_step_fields(info, "value_error", JOBQ__JSON_FIELDS(json));
    jobq__json_seconds(json, "duration", has_ended ? info->ended_at_ms - info->started_at_ms : -1);
    jobq__json_close(json, '}');
}

static void visit_step(const jobq_step_info *info, void *user_data)
{
    step_list *list = user_data;

    if (list->total >= list->first && list->total < list->end)
        write_step(list, info);
    list->total++;
    if (info->step.state != JOBQ_STEP_SUSPENDED || info->kind == JOBQ_STEP_KIND_SIGNAL)
        return;
    snprintf(list->waiting_name, sizeof(list->waiting_name), "%s", info->name);
    snprintf(list->waiting_signals, sizeof(list->waiting_signals), "%s",
             info->signals ? info->signals : "");
    list->waiting_kind = info->kind;
    list->waiting_due_at_ms = info->due_at_ms;
}

static void write_waiting(const step_list *list)
{
    jobq__json *json = list->json;

    if (!*list->waiting_name) {
        jobq__json_null(json, "waiting_for");
        return;
    }
    jobq__json_open(json, "waiting_for", '{');
    jobq__json_string(json, "name", list->waiting_name);
    jobq__json_string(json, "kind", jobq_step_kind_name(list->waiting_kind));
    jobq__json_string(json, "signals", list->waiting_signals);
    jobq__json_time(json, "due_at", list->waiting_due_at_ms);
    jobq__json_close(json, '}');
}

static int list_steps(jobq__request *request)
{
    jobq__json *json = request->json;
    step_list list = {.json = json};
    char next[24];
    int rc = jobq__api_limit(request);

    if (rc < 0 || jobq__request_int(request, "after", 0, INT32_MAX, &list.first) < 0)
        return JOBQ_EINVAL;
    list.end = list.first + rc;
    jobq__json_open(json, "steps", '[');
    rc = jobq_queue_steps(request->queue, request->segment, visit_step, &list);
    if (rc < 0)
        return rc;
    jobq__json_close(json, ']');
    snprintf(next, sizeof(next), "%" PRId64, list.end);
    jobq__json_string(json, "next", list.total > list.end ? next : NULL);
    jobq__json_int(json, "total", list.total);
    write_waiting(&list);
    return 0;
}

static int send_signal(jobq__request *request)
{
    jobq_step_value value = {"null", strlen("null"), JOBQ_FORMAT_JSON};
    const char *name = jobq__request_string(request, "name");
    int rc;

    if (request->body_length > 0)
        value = (jobq_step_value){request->body, request->body_length, JOBQ_FORMAT_JSON};
    if (jobq__request_required(request, "name") < 0)
        return JOBQ_EINVAL;
    rc = jobq_queue_signal(request->queue, request->segment, name, value,
                           jobq__request_string(request, "key"));
    if (rc == JOBQ_EPAYLOAD)
        return jobq__request_fail(request, 400, "invalid_argument",
                                  "the signal's value must be JSON: %s",
                                  jobq_error_message(jobq_error_last()));
    if (rc >= 0)
        jobq__json_bool(request->json, "ok", rc != JOBQ_SIGNAL_JOB_ENDED);
    return rc < 0 ? rc : 0;
}

const jobq__route jobq__api_step_routes[] = {
    {"GET", "/api/jobs/{id}/steps", .handle = list_steps},
    {"POST", "/api/jobs/{id}/signal", .handle = send_signal, .parameters = "name, key"},
    {0},
};
