/* SPDX-License-Identifier: MIT
 *
 * Retries or reruns one job, either of which can change its arguments.
 */
#include <jobqueue/payload.h>
#include <jobqueue/sys/rerun.h>
#include <string.h>

#include "server/routes/api.h"
#include "util/error.h"

static const char hidden_message[] = "this dashboard hides payloads; use `jobqueue retry ID --set`";

static const char *error_message_or_null(int rc)
{
    return rc < 0 ? jobq_error_message(jobq_error_last()) : NULL;
}

static void write_omitted_argument(void *json, const char *name, bool is_hidden)
{
    jobq__json_open(json, NULL, '{');
    jobq__json_string(json, "name", name);
    jobq__json_bool(json, "hidden", is_hidden);
    jobq__json_close(json, '}');
}

/* A refusal is the reason why the action is not possible, or null. */
void jobq__api_write_rerun_fields(jobq__request *request, const jobq_info *job)
{
    const char *edit_refusal = hidden_message;
    char *arguments = NULL;
    size_t n;
    const char *origin = jobq_info_rerun_of(job, &n);

    jobq__json_string_n(request->json, "rerun_of", origin, n);
    jobq__json_string(request->json, "rerun_refusal",
                      error_message_or_null(jobq_info_check_rerun(job)));
    jobq__json_open(request->json, "omitted_arguments", '[');
    if (!request->server->options.hide_payloads)
        edit_refusal = error_message_or_null(
            jobq_info_editable_arguments(job, write_omitted_argument, request->json, &arguments));
    jobq__json_close(request->json, ']');
    jobq__json_string(request->json, "edit_refusal", edit_refusal);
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
        rc = jobq_queue_rerun(request->queue, input.job, &input.edit,
                              jobq__request_string(request, "key"), id);
    if (rc == 0)
        jobq__json_string(request->json, "id", id);
    return finish_edit_request(request, &input, rc);
}

static int retry_job(jobq__request *request)
{
    edit_input input = {0};
    int rc = read_edit(request, &input);

    if (rc == 0)
        rc = jobq__api_apply_to_job(request, JOBQ_ACTION_RETRY, input.body ? &input.edit : NULL);
    return finish_edit_request(request, &input, rc);
}

const jobq__route jobq__api_rerun_routes[] = {
    {"POST", "/api/jobs/{id}/retry", .handle = retry_job,
     .parameters = JOBQ__API_EXPECTATION ", intent, dry_run, fresh, step"},
    {"POST", "/api/jobs/{id}/rerun", .handle = rerun_job, .parameters = "key"},
    {0},
};
