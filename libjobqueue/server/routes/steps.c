/* SPDX-License-Identifier: MIT
 *
 * Lists a job's steps, reads its preview, and sends it signals.
 */
#include <jobqueue/sys/step_summary.h>

#include <inttypes.h>
#include <string.h>

#include "server/routes/api.h"

static void write_waiting(jobq__json *json, const jobq_step_entry *step)
{
    if (!step) {
        jobq__json_null(json, "waiting_for");
        return;
    }

    jobq__json_open(json, "waiting_for", '{');
    jobq__json_string(json, "name", step->info.name);
    jobq__json_string(json, "kind", jobq_step_kind_name(step->info.kind));
    jobq__json_string(json, "signals", step->info.signals ? step->info.signals : "");
    jobq__json_time(json, "due_at", step->info.due_at_ms);
    jobq__json_close(json, '}');
}

/* The waits of all pages that a signal can answer now. Concurrent branches can have several. */
static void write_open_waits(jobq__json *json, const jobq_step_summary *summary)
{
    jobq__json_open(json, "open_waits", '[');
    for (const jobq_step_entry *step = summary->steps; step < summary->steps + summary->count;
         step++) {
        if (!step->can_answer)
            continue;
        jobq__json_open(json, NULL, '{');
        jobq__json_string(json, "title", step->title);
        jobq__json_string(json, "name", step->info.name);
        jobq__json_string(json, "signals", step->info.signals);
        jobq__json_close(json, '}');
    }
    jobq__json_close(json, ']');
}

/* The cursor (`after` and `next`) is the number of steps already listed. */
static int list_steps(jobq__request *request)
{
    const int limit = jobq__api_limit(request);
    jobq__json *json = request->json;
    jobq_step_summary *summary;
    int64_t first = 0, total;
    char next[24];
    int rc;

    if (limit < 0 || jobq__request_int(request, "after", 0, INT32_MAX, &first) < 0)
        return JOBQ_EINVAL;

    rc = jobq_queue_step_summary(request->queue, request->path_parameter, &summary);
    if (rc < 0)
        return rc;

    total = (int64_t)summary->count;
    jobq__json_open(json, "steps", '[');
    for (int64_t i = first; i < first + limit && i < total; i++) {
        jobq__json_open(json, NULL, '{');
        jobq_step_entry_fields(&summary->steps[i], JOBQ__JSON_FIELDS(json));
        jobq__json_bool(json, "can_retry_from", summary->steps[i].can_retry_from);
        jobq__json_bool(json, "undone", summary->steps[i].is_undone);
        jobq__json_close(json, '}');
    }

    jobq__json_close(json, ']');
    snprintf(next, sizeof(next), "%" PRId64, first + limit);
    jobq__json_string(json, "next", total > first + limit ? next : NULL);
    jobq__json_int(json, "total", total);
    jobq__json_int(json, "fence", summary->fence);
    jobq__json_int(json, "final_steps", summary->final_steps);
    write_waiting(json, summary->waiting);
    write_open_waits(json, summary);
    jobq_step_summary_fields(summary, JOBQ__JSON_FIELDS(json));
    jobq__json_bool(json, "can_retry_fresh", summary->can_retry_fresh);
    jobq_step_summary_free(summary);
    return 0;
}

static void write_preview(jobq_step_value value, void *json)
{
    /* This honours the option hide_payloads. */
    jobq__json_field(json, &(jobq_field){.name = "value",
                                         .type = JOBQ_FIELD_VALUE,
                                         .string = value.body,
                                         .length = value.n,
                                         .integer = value.format,
                                         .error_name = "value_error"});
}

static int get_preview(jobq__request *request)
{
    const int rc =
        jobq_queue_preview(request->queue, request->path_parameter, write_preview, request->json);

    if (rc == 0)
        write_preview((jobq_step_value){0}, request->json);
    return rc < 0 ? rc : 0;
}

static int send_signal(jobq__request *request)
{
    jobq_step_value value = {"null", strlen("null"), JOBQ_FORMAT_JSON};
    const char *name = jobq__request_string(request, "name");
    const char *key = jobq__request_string(request, "key"), *id = request->path_parameter;
    int64_t fence = -1;
    int rc;

    if (request->body_length > 0)
        value = (jobq_step_value){request->body, request->body_length, JOBQ_FORMAT_JSON};
    if (jobq__request_required(request, "name") < 0 ||
        jobq__request_int(request, "fence", 0, INT64_MAX, &fence) < 0)
        return JOBQ_EINVAL;
    if (key && fence >= 0)
        return jobq__request_fail(request, 400, "invalid_argument",
                                  "specify either key or fence, not both");

    rc = fence >= 0 ? jobq_queue_answer_wait(request->queue, id, fence, name, value)
                    : jobq_queue_signal(request->queue, id, name, value, key);
    if (rc == JOBQ_EINCOMPLETE)
        return jobq__request_fail(request, 409, "conflict", "%s",
                                  jobq_error_message(jobq_error_last()));
    if (rc == JOBQ_EPAYLOAD)
        return jobq__request_fail(request, 400, "invalid_argument",
                                  "the signal's value must be JSON, with text in double quotes: %s",
                                  jobq_error_message(jobq_error_last()));
    if (rc >= 0)
        jobq__json_bool(request->json, "ok", rc != JOBQ_SIGNAL_JOB_ENDED);
    return rc < 0 ? rc : 0;
}

const jobq__route jobq__api_step_routes[] = {
    {"GET", "/api/jobs/{id}/steps", .handle = list_steps},
    {"GET", "/api/jobs/{id}/preview", .handle = get_preview},
    {"POST", "/api/jobs/{id}/signal", .handle = send_signal, .parameters = "name, key, fence"},
    {0},
};
