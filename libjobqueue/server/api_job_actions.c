/* SPDX-License-Identifier: MIT
 *
 * The HTTP handlers that retry, delete, move or cancel one job. The routes are at the end of the
 * file. request->path_parameter is the job's id, and request->queue is the handle of the store.
 *
 * A dead job has failed permanently or was cancelled. A step is a part of a job whose result is
 * stored, so that a retry skips it. A step can have an undo function that rolls it back.
 */
#include <jobqueue/filter.h>
#include <jobqueue/sys/step_summary.h>

#include <string.h>

#include "server/api.h"

/* Returns the state of the job in the path, or an error code. Actions also call it to make sure
 * that the id is a job's, because the library would apply them to a whole batch if given its id. */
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

/* Replies to a retry or deletion. `rc` is the library's result: a count, 0 or an error code.
 * `skip_code` is 0, or an error code that says why the library has skipped the job. */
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
    /* Without this filter, the library would delete only a dead or done job. */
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
    const int state = find_state(request);
    int rc;

    if (state < 0)
        return state;
    rc = jobq_queue_apply(request->queue, /* filter */ NULL, &move);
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

const jobq__route jobq__api_job_action_routes[] = {
    {"POST", "/api/jobs/{id}/retry", .handle = retry_job, .parameters = "fresh, step"},
    {"POST", "/api/jobs/{id}/rerun", .handle = jobq__api_rerun}, /* pushes a copy of the job */
    {"POST", "/api/jobs/{id}/delete", .handle = delete_job, .parameters = "without_undo"},
    {"POST", "/api/jobs/{id}/cancel", .handle = cancel_job, .parameters = "hard"},
    {"POST", "/api/jobs/{id}/move", .handle = move_job, .parameters = "to"},
    {0},
};
