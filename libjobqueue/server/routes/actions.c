/* SPDX-License-Identifier: MIT
 *
 * Cancels, deletes or moves one job, or the jobs that match a filter. Reschedules one job, and
 * retries many.
 *
 * With a filter, a request works for a limited time and returns a cursor in `next`. The client
 * repeats it with that cursor as `after`, until the reply says `complete`. It copies `until` from
 * the reply of its dry run, to omit the jobs that were pushed after the user saw the count, and
 * `counted` (counted.h), to omit those that have only come to match since.
 */
#include <inttypes.h>
#include <jobqueue/sys/fields.h>
#include <string.h>

#include "server/routes/api.h"
#include "server/routes/counted.h"
#include "server/routes/scan.h"
#include "util/buf.h"
#include "util/duration.h"
#include "util/error.h"
#include "util/str.h"

#define PARAMETERS JOBQ__FILTER_PARAMETERS ", all, dry_run, until, after"

typedef struct {
    jobq__json *json;
    size_t count;
    int64_t requested, undone; /* the jobs with these outcomes */
    int64_t not_due;           /* the retried jobs that keep their due time */
    bool has_unknown_id;
    jobq__buf counted;
    jobq__buf ancestors;                           /* each job's ancestor_to_retry, with its NUL */
    char other_skip_reason[JOBQ_SKIP_REASON_SIZE]; /* of the first skipped job without one */
} job_report;

/* ---- applying an action ---------------------------------------------------------------------- */

static void write_job(void *user_data, const jobq_action_job *job)
{
    job_report *report = user_data;

    report->has_unknown_id |= job->outcome == JOBQ_SKIP_NOT_FOUND;
    report->requested += job->outcome == JOBQ_JOB_REQUESTED;
    report->undone += job->outcome == JOBQ_SKIP_UNDONE;
    report->not_due += !job->is_skipped && job->kept_due_at_ms;
    jobq__counted_add(&report->counted, job->id);
    if (job->ancestor_to_retry)
        jobq__buf_add(&report->ancestors, job->ancestor_to_retry,
                      strlen(job->ancestor_to_retry) + 1);
    else if (job->is_skipped && job->outcome != JOBQ_SKIP_UNDONE && !*report->other_skip_reason)
        jobq__format(report->other_skip_reason, JOBQ_SKIP_REASON_SIZE, "%s", job->reason);
    if (report->count++ >= JOBQ_REPORTED_JOBS)
        return;
    jobq__json_open(report->json, NULL, '{');
    jobq_action_job_fields(job, JOBQ__JSON_FIELDS(report->json));
    jobq__json_close(report->json, '}');
}

static void write_skip_causes(jobq__json *json, const job_report *report)
{
    const jobq__buf *ids = &report->ancestors;

    jobq__json_int(json, "undone", report->undone);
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
        jobq__request_bool(request, "begin_again", &action->begin_again) < 0 ||
        jobq__request_bool(request, "hard", &action->hard) < 0 ||
        jobq__request_bool(request, "without_undo", &action->without_undo) < 0 ||
        jobq__request_int(request, "until", 1, INT64_MAX, &action->until_ms) < 0)
        return JOBQ_EINVAL;

    action->on_job = write_job;
    action->user_data = &report;
    jobq__json_open(request->json, "jobs", '[');
    rc = jobq_queue_apply(request->queue, filter, action);
    action->user_data = NULL;
    jobq__json_close(request->json, ']');
    jobq__json_int(request->json, "affected", action->affected);
    jobq__json_int(request->json, "requested", report.requested);
    jobq__json_int(request->json, "not_due", report.not_due);
    jobq__json_int(request->json, "skipped", action->skipped);
    jobq__json_string(request->json, "skip_reason", action->skipped ? action->skip_reason : NULL);
    if (!action->ids)
        write_skip_causes(request->json, &report);
    if (!action->ids && action->dry_run)
        jobq__counted_write(request->json, &report.counted);
    if (report.ancestors.failed || report.counted.failed)
        rc = jobq__error_nomem();
    jobq__buf_free(&report.counted);
    jobq__buf_free(&report.ancestors);
    return report.has_unknown_id
               ? jobq__request_fail(request, 404, "not_found", "%s", action->skip_reason)
               : rc;
}

static int read_intent(jobq__request *request, jobq_intent *intent)
{
    static const char *const names[] = {[JOBQ_INTENT_CONTINUE] = "continue",
                                        [JOBQ_INTENT_CONTINUE_UNDOING] = "continue_undoing",
                                        [JOBQ_INTENT_BEGIN_AGAIN] = "begin_again",
                                        [JOBQ_INTENT_UNDO] = "undo"};
    const char *name = jobq__request_string(request, "intent");

    if (!name)
        return 0;
    for (int i = JOBQ_INTENT_CONTINUE; i <= JOBQ_INTENT_UNDO; i++) {
        if (strcmp(name, names[i]) == 0) {
            *intent = (jobq_intent)i;
            return 0;
        }
    }
    return jobq__request_fail(request, 400, "invalid_argument",
                              "parameter \"intent\" must be continue, continue_undoing, "
                              "begin_again or undo, got \"%.64s\"",
                              name);
}

static int read_expectation(jobq__request *request, jobq_expectation *expected)
{
    expected->state = jobq__request_string(request, "expected_state");
    expected->has_fence = jobq__request_string(request, "fence") != NULL;
    if (jobq__request_int(request, "fence", 0, INT64_MAX, &expected->fence) < 0 ||
        jobq__request_int(request, "final_steps", 0, INT64_MAX, &expected->final_steps) < 0)
        return JOBQ_EINVAL;
    return read_intent(request, &expected->intent);
}

/* Applies the action to the job or flow whose id is in the path. */
static int apply_to_path(jobq__request *request, jobq_action *action)
{
    int rc;

    if (read_expectation(request, &action->expected) < 0)
        return JOBQ_EINVAL;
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

int jobq__api_apply_to_id(jobq__request *request, jobq_action_kind kind)
{
    return apply_to_path(request, &(jobq_action){.kind = kind});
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
    jobq__counted counted = {0};
    jobq_filter filter;
    char until[24];
    int rc = 0;

    if (read_filter_and_cursor(request, &action, &filter) < 0 ||
        jobq__request_bool(request, "all", &action.all) < 0)
        return JOBQ_EINVAL;

    if (request->body_length > 0) {
        rc = jobq__counted_read(request, &counted);
        action.includes = jobq__counted_has;
        action.includes_data = &counted;
    }
    rc = rc < 0 ? rc : apply_and_report(request, &filter, &action);
    jobq__buf_free(&counted);
    snprintf(until, sizeof(until), "%" PRId64, action.until_ms);
    jobq__json_string(request->json, "until", until);
    write_progress(request, &action.scan);
    /* The client must continue after skipped jobs, which the reply counts. */
    return rc == JOBQ_EINCOMPLETE ? 0 : rc;
}

/* ---- the routes ------------------------------------------------------------------------------ */

int jobq__api_apply_to_job(jobq__request *request, jobq_action_kind kind,
                           const struct jobq_edit *edit)
{
    const char *id = request->path_parameter;

    if (jobq_id_is_flow(id, strlen(id))) /* the routes of flows bound their work */
        return jobq__request_fail(request, 404, "not_found", "no job has the id \"%s\"", id);
    return apply_to_path(request, &(jobq_action){.kind = kind, .edit = edit});
}

static int apply(jobq__request *request, jobq_action_kind kind)
{
    return request->path_parameter ? jobq__api_apply_to_job(request, kind, /* edit */ NULL)
                                   : apply_to_filter(request, kind);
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
    {"POST", "/api/jobs/{id}/cancel", .handle = cancel_jobs,
     .parameters = JOBQ__API_EXPECTATION ", intent, final_steps, dry_run, hard"},
    {"POST", "/api/jobs/{id}/delete", .handle = delete_jobs,
     .parameters = JOBQ__API_EXPECTATION ", dry_run, without_undo"},
    {"POST", "/api/jobs/{id}/move", .handle = move_jobs,
     .parameters = JOBQ__API_EXPECTATION ", dry_run, to"},
    {"POST", "/api/jobs/{id}/reschedule", .handle = reschedule_job,
     .parameters = JOBQ__API_EXPECTATION ", priority, delay, at"},
    {"POST", "/api/bulk/cancel", .handle = cancel_jobs, .parameters = PARAMETERS ", hard"},
    {"POST", "/api/bulk/retry", .handle = retry_jobs, .parameters = PARAMETERS ", begin_again"},
    {"POST", "/api/bulk/delete", .handle = delete_jobs, .parameters = PARAMETERS ", without_undo"},
    {"POST", "/api/bulk/move", .handle = move_jobs, .parameters = PARAMETERS ", to"},
    {0},
};
