/* SPDX-License-Identifier: MIT
 *
 * The operations that find, await and change jobs.
 *
 * A negative return value becomes an exception. The function can then emit properties for that
 * exception instead of a result, such as the ids that were not found.
 */
#include <jobqueue/filter.h>
#include <string.h>

#include "api/operations/table.h"
#include "util/error.h"

enum { MAX_JOBS = 1000 };

/* Replaces the result with a map of properties for the last error's exception. */
static void begin_error_properties(operation_call *call)
{
    jobq__document_clear(&call->document);
    call->has_error_properties = true;
    begin_map(call);
}

/* Returns JOBQ_ENOTFOUND, and gives the exception the property `ids`. */
static int fail_with_unknown_id(operation_call *call)
{
    begin_error_properties(call);
    jobq__emit_marker(call->out, "ids", JOBQ_FIELD_LIST);
    jobq__emit_string(call->out, NULL, call->id.string);
    jobq__emit_marker(call->out, NULL, JOBQ_FIELD_LIST_END);
    end_map(call);
    return JOBQ_ENOTFOUND;
}

static int find_job(operation_call *call)
{
    jobq_info *job = NULL;
    const int rc = jobq_queue_find(call->handle, TEXT(call->id), &job);

    if (rc == 0)
        jobq__emit_job(call->out, NULL, job, /* payload_error */ NULL);
    jobq_info_free(job);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

static void emit_step(const jobq_step_info *step, void *user_data)
{
    operation_call *call = user_data;

    jobq__emit_map(call->out, NULL, JOBQ_RECORD_STEP);
    jobq_step_fields(step, /* value_error_name */ NULL, call->out);
    end_map(call);
}

static int list_steps(operation_call *call)
{
    const int rc = jobq_queue_steps(call->handle, call->id.string, emit_step, call);

    return rc == JOBQ_ENOTFOUND ? fail_with_unknown_id(call) : rc;
}

static void emit_preview(jobq_step_value value, void *user_data)
{
    const operation_call *call = user_data;

    JOBQ__EMIT(call->out, .type = JOBQ_FIELD_VALUE, .string = value.body, .length = value.n,
               .integer = value.format);
}

static int read_preview(operation_call *call)
{
    const int rc = jobq_queue_preview(call->handle, call->id.string, emit_preview, call);

    return rc < 0 && rc != JOBQ_ENOTFOUND ? rc : 0; /* a job that is polled may end at any time */
}

/* Adds `reason` and the job to the last error, which says that an awaited job or flow has failed.
 * `job` is NULL for a flow. Returns that error's code. */
static int fail_dead(operation_call *call, const char *reason, const jobq_info *job)
{
    struct jobq_error error;

    jobq__error_save(&error); /* jobq__emit_job clears the last error */
    begin_error_properties(call);
    jobq__emit_string(call->out, "reason", reason ? reason : "");
    if (job)
        jobq__emit_job(call->out, "info", job, /* payload_error */ NULL);
    end_map(call);
    return jobq__error_restore(&error);
}

static int emit_result(operation_call *call, const jobq_info *job)
{
    const char *error = NULL;
    size_t n = 0;
    int format = 0;
    const void *body = jobq_info_result(job, &n, &format, &error);

    JOBQ__EMIT(call->out, .type = JOBQ_FIELD_VALUE, .string = body, .length = n, .integer = format);
    if (!error)
        return 0;
    return jobq__error_set_subject(JOBQ_EPAYLOAD, "result", strlen("result"),
                                   "the result could not be stored: %s", error);
}

static int wait_for_job(operation_call *call, int64_t timeout_ms)
{
    jobq_info *job = NULL;
    int rc = jobq_queue_wait(call->handle, TEXT(call->id), timeout_ms, &job);

    if (rc == 0)
        rc = emit_result(call, job);
    else if (rc == JOBQ_EDEAD)
        rc = fail_dead(call, jobq_info_text(job, JOBQ_INFO_REASON, NULL), job);
    jobq_info_free(job);
    return rc;
}

static int wait_for_flow(operation_call *call, int64_t timeout_ms)
{
    jobq_flow_status status = {0};
    const int rc = jobq_queue_wait_flow(call->handle, TEXT(call->id), timeout_ms, &status);

    if (rc == 0)
        emit_flow(call, &status);
    return rc == JOBQ_EDEAD ? fail_dead(call, jobq_flow_state_name(status.state), NULL) : rc;
}

static int wait_for_job_or_flow(operation_call *call, int64_t timeout_ms)
{
    return jobq_id_is_flow(TEXT(call->id)) ? wait_for_flow(call, timeout_ms)
                                           : wait_for_job(call, timeout_ms);
}

/* After a Unix signal, this checks once more without waiting, so that the interruption looks like a
 * timeout. The binding then runs its signal handlers and waits again. */
static int wait_for_end(operation_call *call)
{
    int rc = wait_for_job_or_flow(call, call->duration.integer);

    while (rc == JOBQ_EINTR)
        rc = wait_for_job_or_flow(call, /* timeout_ms */ 0);
    return rc == JOBQ_ENOTFOUND ? fail_with_unknown_id(call) : rc;
}

/* In a filter or action, 0 means "not set", so a given bound is at least 1 ms. */
static int64_t to_bound_ms(jobq_argument age)
{
    return age.is_set && age.integer < 1 ? 1 : age.integer;
}

static jobq_filter make_filter(const operation_call *call)
{
    const jobq_argument older = call->older_than, newer = call->newer_than;

    return (jobq_filter){.size = sizeof(jobq_filter),
                         .queue = call->queue.string,
                         .state = call->state.string,
                         .name = call->name.string,
                         .tag = call->tag.string,
                         .arg = call->arg.string,
                         .group = call->group.string,
                         .reason = call->reason.string,
                         .search = call->search.string,
                         .worker = call->worker.string,
                         .larger_than = call->larger_than.integer,
                         .signal = call->signal.string,
                         .older_than_ms = older.is_time ? 0 : older.integer,
                         .newer_than_ms = newer.is_time ? 0 : to_bound_ms(newer),
                         .before_ms = older.is_time ? to_bound_ms(older) : 0,
                         .since_ms = newer.is_time ? to_bound_ms(newer) : 0};
}

static int list_jobs(operation_call *call)
{
    const int64_t limit = call->limit.integer;
    const jobq_filter filter = make_filter(call);
    const jobq_scan_options options = {.after = call->after.string, .expected = (size_t)limit};
    const jobq_info *job;
    jobq_scan *scan;
    int rc;

    if (limit < 1 || limit > MAX_JOBS)
        return jobq__error_invalid("limit", "limit must be 1 to %d, got %lld", MAX_JOBS,
                                   (long long)limit);
    rc = jobq_scan_start(call->handle, &filter, &options, &scan);
    if (rc < 0)
        return rc;
    for (int64_t i = 0; i < limit && (job = jobq_scan_next(scan)) != NULL; i++)
        jobq__emit_job(call->out, NULL, job, /* payload_error */ NULL);
    return jobq_scan_finish(scan, NULL);
}

static jobq_action make_action(const operation_call *call, jobq_action_kind kind)
{
    /* An empty list of ids must select nothing, whereas NULL would select by the filter. */
    static const char *const no_ids[1];
    /* An explicit older_than of 0 leaves the filter empty, but does ask for every job. */
    const bool allows_empty_filter = call->all.integer || call->older_than.is_set;

    return (jobq_action){.kind = kind,
                         .ids = call->ids.is_set && !call->ids.ids ? no_ids : call->ids.ids,
                         .id_count = call->ids.id_count,
                         .step = call->step.string,
                         .to = call->to.string,
                         .all = allows_empty_filter,
                         .dry_run = call->dry_run.integer,
                         .fresh = call->fresh.integer,
                         .without_undo = call->without_undo.integer,
                         .begin_again = call->begin_again.integer,
                         .hard = call->hard.integer};
}

typedef struct {
    operation_call *call;
    jobq_action action;
} action_call;

/* The first skipped job begins the exception's property `reasons`. */
static void emit_skip_reason(void *user_data, const jobq_action_job *job)
{
    const action_call *current = user_data;

    if (!job->is_skipped || current->action.skipped > MAX_JOBS)
        return;
    if (current->action.skipped == 1) {
        begin_error_properties(current->call);
        jobq__emit_map(current->call->out, "reasons", JOBQ_RECORD_DATA);
    }
    jobq__emit_string(current->call->out, job->id, jobq_action_outcome_name(job->outcome));
}

static void begin_action(action_call *out, operation_call *call, jobq_action_kind kind)
{
    *out = (action_call){call, make_action(call, kind)};
    out->action.on_job = emit_skip_reason;
    out->action.user_data = out;
}

/* Emits the number of changed jobs, or completes the properties of the exception. */
static int finish_action(const action_call *current, int rc)
{
    operation_call *call = current->call;

    call->has_error_properties = rc == JOBQ_EINCOMPLETE && current->action.skipped > 0;
    if (call->has_error_properties) {
        end_map(call); /* `reasons` */
        jobq__emit_int(call->out, "affected", current->action.affected);
        jobq__emit_int(call->out, "skipped", current->action.skipped);
        end_map(call);
    } else if (rc == 0) {
        jobq__emit_int(call->out, NULL, current->action.affected);
    }
    return rc;
}

static int run_action(operation_call *call, jobq_action_kind kind)
{
    const jobq_filter filter = make_filter(call);
    action_call current;

    begin_action(&current, call, kind);
    return finish_action(&current, jobq_queue_apply(call->handle, &filter, &current.action));
}

static int cancel_jobs(operation_call *call)
{
    return run_action(call, JOBQ_ACTION_CANCEL);
}

static int retry_jobs(operation_call *call)
{
    return run_action(call, JOBQ_ACTION_RETRY);
}

static int delete_jobs(operation_call *call)
{
    return run_action(call, JOBQ_ACTION_DELETE);
}

static int move_jobs(operation_call *call)
{
    return run_action(call, JOBQ_ACTION_MOVE);
}

static int reschedule_jobs(operation_call *call)
{
    action_call current;

    begin_action(&current, call, JOBQ_ACTION_RESCHEDULE);
    current.action.has_priority = call->priority.is_set;
    current.action.priority = call->priority.integer;
    current.action.has_delay = call->delay.is_set;
    current.action.delay_ms = call->delay.integer;
    current.action.at_ms = to_bound_ms(call->at);
    return finish_action(&current, jobq_queue_apply(call->handle, NULL, &current.action));
}

static int clear_queue(operation_call *call)
{
    action_call current;

    begin_action(&current, call, JOBQ_ACTION_DELETE);
    return finish_action(&current,
                         jobq_queue_clear_with(call->handle, TEXT(call->queue), &current.action));
}

#define STATE_FILTER ANY_QUEUE, NULLABLE(state, STATE)
#define JOB_FILTER                                                                                 \
    NULLABLE(name, STRING), NULLABLE(tag, STRING), NULLABLE(arg, STRING), NULLABLE(group, STRING), \
        NULLABLE(reason, STRING), NULLABLE(search, STRING), NULLABLE(older_than, AGE),             \
        NULLABLE(newer_than, AGE), NULLABLE(worker, STRING), NULLABLE(larger_than, INT)
#define BULK_PARAMETERS STATE_FILTER, JOB_FILTER, FLAG(all), FLAG(dry_run)

/* clang-format off */
const jobq_operation jobq__job_operations[] = {
    {"clear", clear_queue, ONE, {QUEUE, FLAG(without_undo)}},
    {"find", find_job, ONE, {ID}},
    {"steps", list_steps, MANY, {REQUIRED(id, STRING)}},
    {"preview", read_preview, ONE, {REQUIRED(id, STRING)}},
    {"wait", wait_for_end, ONE,
     {ID, PARAMETER(duration, "timeout", DURATION, /* nullable */ false, /* default */ 0)}},
    {"jobs", list_jobs, MANY, {STATE_FILTER, PAGE, JOB_FILTER, NULLABLE(signal, STRING)}},
    {"cancel", cancel_jobs, ONE, {NULLABLE(ids, IDS), BULK_PARAMETERS, FLAG(hard)}},
    {"retry", retry_jobs, ONE,
     {NULLABLE(ids, IDS), BULK_PARAMETERS, FLAG(fresh), NULLABLE(step, STRING), FLAG(begin_again)}},
    {"delete", delete_jobs, ONE, {NULLABLE(ids, IDS), BULK_PARAMETERS, FLAG(without_undo)}},
    {"move", move_jobs, ONE, {NULLABLE(ids, IDS), BULK_PARAMETERS, NULLABLE(to, STRING)}},
    {"reschedule", reschedule_jobs, ONE,
     {REQUIRED(ids, IDS), NULLABLE(priority, EXACT_INT), NULLABLE(delay, DURATION),
      NULLABLE(at, TIME)}},
    {0},
};
/* clang-format on */
