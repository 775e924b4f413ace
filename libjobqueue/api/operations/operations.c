/* SPDX-License-Identifier: MIT
 *
 * Implements the administrative methods of PHP's and Python's Queue (stats, pause, retry and so on)
 * once for both languages (jobqueue/sys/admin.h).
 *
 * A binding looks up an operation in the table at the end of this file, converts its arguments as
 * the table describes, and calls jobq_operation_run. The operation calls the public C API and
 * writes ("emits") its result to a document (document.h), which the binding converts back. The PHP
 * stubs and jobqueue/_admin.py document the methods.
 *
 * For example, $queue->isPaused('mail') finds the row "is_paused", whose one parameter puts "mail"
 * into call->queue. The function is_paused() emits a boolean, which becomes PHP's return value.
 */
#include <jobqueue/filter.h>
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/binding.h>
#include <string.h>

#include "api/admin/cancelled_batches.h"
#include "api/admin/external_records.h"
#include "api/admin/fields.h"
#include "api/admin/restarts.h"
#include "api/operations/document.h"
#include "core/job/origin.h"
#include "core/queue.h"
#include "util/alloc.h"
#include "util/error.h"

enum { MAX_FLOWS = 1000, MAX_JOBS = 1000, MINUTES_PER_DAY = 1440 };

/* One call of an operation. It has a member for every argument that any operation takes. The table
 * says which ones jobq_operation_run fills, and the others stay zero. */
typedef struct {
    jobq_queue *handle;
    jobq_document document;
    const jobq_field_visitor *out; /* appends to the document */
    bool has_error_properties;     /* the document belongs to an error */

    /* The arguments. A string is in `.string`. A number, boolean or duration (in milliseconds) is
     * in `.integer`. `.is_set` is false if the argument was omitted or null. */
    jobq_argument queue, name, id, ids, group, reason, state, key, after, options, step;
    jobq_argument limit, count, minutes, capacity, older_than, duration, label;
    jobq_argument tag, arg, search, newer_than, all, dry_run, fresh, hard, arguments, origin;
    jobq_argument without_undo, worker, larger_than, note;
} operation_call;

/* Expands to the two arguments, pointer and length, in which the public API takes a name. */
#define TEXT(argument) (argument).string, (argument).length

/* ---- results --------------------------------------------------------------------------------- */

/* Each reply_* function emits the result of a library call, and returns 0 or its error code. The
 * second argument of jobq__emit_* is the key of a value in a map, and NULL anywhere else. */

static int reply_count(operation_call *call, int64_t rc)
{
    if (rc < 0)
        return (int)rc;
    jobq__emit_int(call->out, NULL, rc);
    return 0;
}

static int reply_found(operation_call *call, int rc)
{
    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        return rc;
    jobq__emit_bool(call->out, NULL, rc >= 0);
    return 0;
}

static void begin_map(operation_call *call)
{
    jobq__emit_map(call->out, NULL, JOBQ_RECORD_PLAIN);
}

static void end_map(operation_call *call)
{
    jobq__emit_marker(call->out, NULL, JOBQ_FIELD_MAP_END);
}

static void emit_flow(operation_call *call, const jobq_flow_status *status)
{
    jobq__emit_map(call->out, NULL, JOBQ_RECORD_FLOW);
    jobq_flow_fields(status, call->out);
    end_map(call);
}

/* ---- errors with properties ------------------------------------------------------------------ */

/* Replaces the result with a map of properties for the last error's exception. */
static void begin_error_properties(operation_call *call)
{
    jobq__document_clear(&call->document);
    call->has_error_properties = true;
    begin_map(call);
}

/* Returns JOBQ_ENOTFOUND, and gives the exception the property `ids`: those with results[i] < 0. */
static int fail_with_ids(operation_call *call, const char *const *ids, size_t n, const int *results)
{
    begin_error_properties(call);
    jobq__emit_marker(call->out, "ids", JOBQ_FIELD_LIST);
    for (size_t i = 0; i < n; i++)
        if (results[i] < 0)
            jobq__emit_string(call->out, NULL, ids[i]);
    jobq__emit_marker(call->out, NULL, JOBQ_FIELD_LIST_END);
    end_map(call);
    return JOBQ_ENOTFOUND;
}

/* Emits the number of jobs that a bulk action has affected. If the action was incomplete, the
 * counts become properties of the exception instead. */
static int reply_action(operation_call *call, const jobq_action *action, int rc)
{
    if (rc == JOBQ_EINCOMPLETE) {
        begin_error_properties(call);
        jobq__emit_int(call->out, "affected", action->affected);
        jobq__emit_int(call->out, "skipped", action->skipped);
        end_map(call);
    }
    return reply_count(call, rc < 0 ? rc : action->affected);
}

/* Adds `reason` and the job to the last error, which says that an awaited job or flow has failed.
 * `job` is NULL for a flow (a chain, batch or graph of jobs). Returns that error's code. */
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

/* ---- the store and its workers --------------------------------------------------------------- */

static int migrate(operation_call *call)
{
    return jobq_queue_migrate(call->handle);
}

static int ping(operation_call *call)
{
    const int64_t microseconds = jobq_queue_ping(call->handle);

    return microseconds < 0 ? (int)microseconds : 0;
}

/* For test helpers: moves the store's clock forward. */
static int advance_time(operation_call *call)
{
    return jobq_queue_advance_time(call->handle, call->duration.integer);
}

/* For test helpers, which imitate a database rollback in the memory store: marks the following
 * pushes with a label, so that undo_writes can revert them. */
static int label_writes(operation_call *call)
{
    return jobq__store_label_writes(call->handle->store, call->label.integer);
}

static int undo_writes(operation_call *call)
{
    return jobq__store_undo_writes(call->handle->store, call->label.integer);
}

static void emit_finding(void *user_data, const jobq_finding *finding)
{
    operation_call *call = user_data;

    begin_map(call);
    jobq_finding_fields(finding, call->out);
    end_map(call);
}

/* Emits the findings of `doctor`. An unusable store is not an error if a finding explains it. */
static int list_findings(operation_call *call)
{
    const size_t size_before = call->document.fields.n;
    const int rc = jobq_queue_doctor(call->handle, emit_finding, call);
    const bool has_findings = call->document.fields.n > size_before;

    return has_findings ? 0 : rc;
}

static int list_workers(operation_call *call)
{
    jobq_workers *workers = NULL;
    const int rc = jobq_queue_workers(call->handle, &workers);

    for (size_t i = 0; i < jobq_workers_count(workers); i++) {
        begin_map(call);
        jobq_worker_fields(jobq_workers_get(workers, i), call->out);
        jobq__emit_worker_status(call->out, jobq_workers_get(workers, i));
        end_map(call);
    }
    jobq_workers_free(workers);
    return rc;
}

static int restart_workers(operation_call *call)
{
    return jobq_queue_restart_selected(call->handle, TEXT(call->queue), TEXT(call->name));
}

/* ---- internal operations for the framework adapters ------------------------------------------ */

/* Marks a framework's own batch as cancelled, so that retrying its jobs fails with `reason`. A null
 * reason removes the mark. jobq__count_if_failed updates the Queue's error counter, and passes the
 * result on. */
static int refuse_batch_retries(operation_call *call)
{
    return jobq__count_if_failed(
        call->handle,
        jobq__cancelled_batch_set(call->handle->store, call->id.string, call->reason.string));
}

/* Stores a notice (`reason`) that the framework `name` keeps job data outside the store, such as
 * Laravel's failed_jobs. Commands that erase jobs show it. */
static int note_external_records(operation_call *call)
{
    return jobq__count_if_failed(
        call->handle, jobq__external_records_set_notice(call->handle->store, call->name.string,
                                                        call->reason.string));
}

/* Tells whether a search of the jobs that finished within the last `duration` can be complete. A
 * queue keeps only a limited history, and evicts the oldest jobs. Emits the name of a queue that
 * has evicted a job of that period, or "" if none has. */
static int find_short_history(operation_call *call)
{
    jobq_history history;
    int64_t now_ms = 0;
    int rc = jobq_queue_history(call->handle, /* name */ NULL, &history);

    if (rc >= 0)
        rc = jobq__store_now(call->handle->store, &now_ms);
    if (rc < 0)
        return rc;
    jobq__emit_string(
        call->out, NULL,
        now_ms - history.evicted_until_ms < call->duration.integer ? history.evicted_queue : "");
    return 0;
}

/* When job A pushes job B, B gets the metadata entry "$origin", which describes A. A request to
 * erase the jobs of the user in A's arguments thus finds B too (core/job/origin.h).
 *
 * Emits that value, given A's `id`, its `arguments` as a JSON object, and its own `origin`. */
static int format_origin(operation_call *call)
{
    const jobq__pair inherited = {jobq__slice_text(JOBQ__CONTEXT_ORIGIN),
                                  jobq__slice(TEXT(call->origin))};
    const jobq__header header = {
        .format = JOBQ_FORMAT_JSON, .context = &inherited, .context_count = 1};
    jobq__buf origin = {0};
    int rc;

    jobq__origin_write(&origin, jobq__slice(TEXT(call->id)), &header,
                       jobq__slice(TEXT(call->arguments)));
    jobq__emit_string(call->out, NULL, jobq__buf_text(&origin));
    rc = origin.failed ? jobq__error_nomem() : 0;
    jobq__buf_free(&origin);
    return rc;
}

/* Emits a number that grows with each restart request for all workers or for those with this name,
 * or -1 if the store cannot be read. */
static int read_restart_version(operation_call *call)
{
    const int64_t version_for_all = jobq_queue_restart_mark(call->handle).generation;
    int64_t version_for_name = -1;

    if (version_for_all >= 0)
        version_for_name = jobq__restart_latest(call->handle->store, /* queues */ NULL, 0,
                                                jobq__slice(TEXT(call->name)));
    /* The sum grows whenever either version does. */
    jobq__emit_int(call->out, NULL, version_for_name < 0 ? -1 : version_for_all + version_for_name);
    return 0;
}

/* ---- queues ---------------------------------------------------------------------------------- */

static int list_queues(operation_call *call)
{
    char **names = NULL;
    size_t count = 0;
    const int rc = jobq_queue_names(call->handle, &names, &count);

    for (size_t i = 0; i < count; i++)
        jobq__emit_string(call->out, NULL, names[i]);
    jobq_names_free(names, count);
    return rc;
}

static int read_stats(operation_call *call)
{
    const char *queue = call->queue.string;
    const int64_t minutes = call->minutes.integer;
    int64_t values[JOBQ_STATS];
    jobq_metrics *metrics = NULL;
    size_t count = 0;
    int rc;

    if (minutes < 0 || minutes > MINUTES_PER_DAY)
        return jobq__error_invalid("minutes", "minutes must be between 0 and %d, got %lld",
                                   MINUTES_PER_DAY, (long long)minutes);
    rc = jobq_queue_stats(call->handle, queue, strlen(queue), values);
    if (rc == 0 && minutes > 0)
        rc = jobq_queue_metrics(call->handle, queue, strlen(queue), minutes, &metrics, &count);
    if (rc < 0)
        return rc;

    jobq__emit_map(call->out, NULL, JOBQ_RECORD_STATS);
    jobq_stats_fields(queue, strlen(queue), values, call->out);
    jobq_metrics_fields(metrics, count, call->out);
    end_map(call);
    jobq_metrics_free(metrics);
    return 0;
}

/* A selector narrows a pause or limit to some jobs of the queue, such as those with one tag. */
static jobq_selector make_selector(const operation_call *call)
{
    return (jobq_selector){call->group.string, call->name.string, call->tag.string,
                           call->arg.string};
}

static int pause_queue(operation_call *call)
{
    return jobq_queue_pause_as(call->handle, TEXT(call->queue), make_selector(call),
                               call->duration.integer,
                               (jobq_attribution){.note = call->note.string});
}

static int resume_queue(operation_call *call)
{
    return jobq_queue_resume_jobs(call->handle, TEXT(call->queue), make_selector(call));
}

static int list_pauses(operation_call *call)
{
    jobq_limits *pauses = NULL;
    const int rc = jobq_queue_pauses(call->handle, TEXT(call->queue), &pauses);

    jobq_pauses_fields(pauses, NULL, call->out);
    jobq_limits_free(pauses);
    return rc;
}

static int is_paused(operation_call *call)
{
    const int rc = jobq_queue_is_paused(call->handle, TEXT(call->queue), /* until */ NULL);

    jobq__emit_bool(call->out, NULL, rc > 0);
    return rc;
}

static int clear_queue(operation_call *call)
{
    jobq_action action = {.without_undo = call->without_undo.integer};

    return reply_action(call, &action,
                        jobq_queue_clear_with(call->handle, TEXT(call->queue), &action));
}

static int set_capacity(operation_call *call)
{
    return jobq_queue_set_capacity(call->handle, TEXT(call->queue), call->capacity.integer);
}

/* ---- jobs ------------------------------------------------------------------------------------ */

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

    return rc == JOBQ_ENOTFOUND ? fail_with_ids(call, &call->id.string, 1, &rc) : rc;
}

/* ---- waiting --------------------------------------------------------------------------------- */

static int reply_result(operation_call *call, const jobq_info *job)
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
        rc = reply_result(call, job);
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

/* Waits for a job or flow. After a POSIX signal, it checks once more without waiting, so that the
 * interruption looks like a timeout. The binding then runs its signal handlers and waits again. */
static int wait_for_end(operation_call *call)
{
    int rc = wait_for_job_or_flow(call, call->duration.integer);

    while (rc == JOBQ_EINTR)
        rc = wait_for_job_or_flow(call, /* timeout_ms */ 0);
    return rc == JOBQ_ENOTFOUND ? fail_with_ids(call, &call->id.string, 1, &rc) : rc;
}

/* ---- sets of jobs ---------------------------------------------------------------------------- */

/* Builds the filter from the arguments. An explicit newer_than of 0 becomes 1 ms, because in a
 * filter 0 means "not set" and would match every job. */
static jobq_filter make_filter(const operation_call *call)
{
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
                         .older_than_ms = call->older_than.integer,
                         .newer_than_ms = call->newer_than.is_set && !call->newer_than.integer
                                              ? 1
                                              : call->newer_than.integer};
}

/* Builds a bulk cancellation, retry or deletion. Some options concern steps, the parts of a handler
 * whose results are stored:
 *
 *     step, fresh   a retry runs the job again from this step, or from the beginning
 *     without_undo  a deletion includes jobs that may still have to compensate for their steps
 *     hard          a cancellation interrupts and then kills a running handler */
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
                         .all = allows_empty_filter,
                         .dry_run = call->dry_run.integer,
                         .fresh = call->fresh.integer,
                         .without_undo = call->without_undo.integer,
                         .hard = call->hard.integer};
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

/* Sets and returns the error for a job whose unique key another job holds. */
static int fail_with_key_conflict(operation_call *call, const char *id)
{
    const int result = JOBQ_EEXISTS;

    return jobq_queue_partial_error(call->handle, &id, 1, &result);
}

/* Returns the final result of an action that has returned `rc`. It is an error if some jobs could
 * not be processed. An action by filter reports a unique key conflict in conflict_id, and an action
 * by ids has a code for each id in `results`. */
static int report_partial_failure(operation_call *call, const jobq_action *action, int rc)
{
    if (*action->conflict_id && (rc == 0 || rc == JOBQ_EINCOMPLETE))
        return fail_with_key_conflict(call, action->conflict_id);
    if (rc < 0)
        return rc;
    rc = jobq_queue_partial_error(call->handle, action->ids, action->id_count, action->results);
    return rc == JOBQ_ENOTFOUND
               ? fail_with_ids(call, action->ids, action->id_count, action->results)
               : rc;
}

/* Cancels, retries or deletes the jobs that the ids or the filter select, and emits their
 * number. */
static int run_action(operation_call *call, jobq_action_kind kind)
{
    const jobq_filter filter = make_filter(call);
    jobq_action action = make_action(call, kind);
    int rc;

    action.results = jobq__zalloc((action.id_count + 1) * sizeof(int));
    if (!action.results)
        return jobq__error_nomem();

    /* A deletion by age also removes the finished jobs whose retention has expired. */
    if (kind == JOBQ_ACTION_DELETE && call->older_than.is_set)
        rc = jobq_queue_prune(call->handle, &filter, &action);
    else
        rc = jobq_queue_apply(call->handle, &filter, &action);
    rc = report_partial_failure(call, &action, rc);
    /* The library counts skipped jobs only for an action by filter. */
    for (size_t i = 0; rc == JOBQ_EINCOMPLETE && i < action.id_count; i++)
        action.skipped += action.results[i] < 0;
    jobq__free(action.results);
    return reply_action(call, &action, rc);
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

/* ---- limits ---------------------------------------------------------------------------------- */

static int set_limit(operation_call *call)
{
    return jobq_queue_limit_as(call->handle, TEXT(call->queue), make_selector(call),
                               call->options.options,
                               (jobq_attribution){.note = call->note.string});
}

static int remove_limit(operation_call *call)
{
    const int rc = jobq_queue_remove_limit(call->handle, TEXT(call->queue), make_selector(call));

    jobq__emit_bool(call->out, NULL, rc > 0);
    return rc;
}

static int list_limits(operation_call *call)
{
    jobq_limits *limits = NULL;
    const int rc = jobq_queue_limits(call->handle, TEXT(call->queue), &limits);

    for (size_t i = 0; i < jobq_limits_count(limits); i++) {
        begin_map(call);
        jobq_limit_fields(jobq_limits_get(limits, i), call->out);
        end_map(call);
    }
    jobq_limits_free(limits);
    return rc;
}

/* ---- schedules ------------------------------------------------------------------------------- */

static int pause_schedule(operation_call *call)
{
    return jobq_queue_pause_schedule(call->handle, TEXT(call->name));
}

static int resume_schedule(operation_call *call)
{
    return jobq_queue_resume_schedule(call->handle, TEXT(call->name));
}

static int remove_schedule(operation_call *call)
{
    return reply_found(call, jobq_queue_remove_schedule(call->handle, TEXT(call->name)));
}

static int run_schedule(operation_call *call)
{
    char id[JOBQ_ID_SIZE] = "";
    const int rc = jobq_queue_run_schedule(call->handle, TEXT(call->name), id);

    jobq__emit_string(call->out, NULL, id);
    return rc;
}

static int list_schedules(operation_call *call)
{
    const jobq_schedule_info *schedule;
    jobq_schedules *schedules = NULL;
    const int rc = jobq_queue_schedules(call->handle, TEXT(call->queue), &schedules);

    for (size_t i = 0; rc == 0 && (schedule = jobq_schedules_at(schedules, i)) != NULL; i++) {
        begin_map(call);
        jobq_schedule_fields(schedule, call->out);
        end_map(call);
    }
    jobq_schedules_free(schedules);
    return rc;
}

static int list_next_runs(operation_call *call)
{
    int64_t runs[JOBQ_SCHEDULE_MAX_RUNS];
    const int count =
        jobq_queue_next_runs(call->handle, TEXT(call->name), call->count.integer, runs);

    for (int i = 0; i < count; i++)
        jobq__emit_time(call->out, NULL, runs[i]);
    return count;
}

/* ---- flows ----------------------------------------------------------------------------------- */

static int find_flow(operation_call *call)
{
    jobq_flow_status status;
    const int rc = jobq_queue_find_flow(call->handle, TEXT(call->id), &status);

    if (rc == 0)
        emit_flow(call, &status);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

static int list_flows(operation_call *call)
{
    const size_t limit = (size_t)call->limit.integer;
    /* An excessive limit must not cause a huge allocation. jobq_queue_flows will reject it. */
    const size_t capacity = limit > MAX_FLOWS ? 1 : limit + 1;
    jobq_flow_status *list = jobq__zalloc(capacity * sizeof(*list));
    int count;

    if (!list)
        return jobq__error_nomem();
    count = jobq_queue_flows(call->handle, call->queue.string, call->after.string, limit, list);
    for (int i = 0; i < count; i++)
        emit_flow(call, &list[i]);
    jobq__free(list);
    return count;
}

static int list_members(operation_call *call)
{
    const jobq_flow_member *member;
    jobq_flow_members *members = NULL;
    const int rc =
        jobq_queue_flow_members(call->handle, TEXT(call->id), call->state.string,
                                call->after.integer, (size_t)call->limit.integer, &members);

    for (size_t i = 0; (member = jobq_flow_members_get(members, i)) != NULL; i++) {
        begin_map(call);
        jobq_flow_member_fields(member, call->out);
        end_map(call);
    }
    jobq_flow_members_free(members);
    return rc;
}

static int read_flow_result(operation_call *call)
{
    jobq_flow_result result = {0};
    const int rc = jobq_queue_flow_result(call->handle, TEXT(call->id), call->key.string, &result);

    if (rc == 0)
        JOBQ__EMIT(call->out, .type = JOBQ_FIELD_VALUE, .string = result.body, .length = result.n,
                   .integer = result.format);
    return rc;
}

/* ---- the table ------------------------------------------------------------------------------- */

typedef struct {
    size_t offset; /* of the argument in a call */
    jobq_parameter description;
} parameter;

/* Defines a parameter: the member of `call` that receives it, and its jobq_parameter. */
#define PARAMETER(member, name, type, is_nullable, default_integer) \
    (&(const parameter){offsetof(operation_call, member),           \
                        {name, JOBQ_ARGUMENT_##type, is_nullable, default_integer}})
/* Short forms for a parameter that has the same name as its member. */
#define REQUIRED(member, type) PARAMETER(member, #member, type, false, 0)
#define NULLABLE(member, type) PARAMETER(member, #member, type, true, 0)
#define DEFAULT(member, type, value) PARAMETER(member, #member, type, false, value)

/* Parameters, and lists of them, that several operations share. */
#define QUEUE REQUIRED(queue, STRING)
#define ANY_QUEUE NULLABLE(queue, STRING)
#define ID REQUIRED(id, ANY_ID)
#define NAME REQUIRED(name, STRING)
#define SELECTOR \
    NULLABLE(group, STRING), NULLABLE(name, STRING), NULLABLE(tag, STRING), NULLABLE(arg, STRING)
#define FLAG(member) DEFAULT(member, BOOL, false)
#define LIMIT DEFAULT(limit, INT, 50)
#define PAGE LIMIT, NULLABLE(after, STRING)
#define STATE_FILTER ANY_QUEUE, NULLABLE(state, STATE)
#define JOB_FILTER                                                                                 \
    NULLABLE(name, STRING), NULLABLE(tag, STRING), NULLABLE(arg, STRING), NULLABLE(group, STRING), \
        NULLABLE(reason, STRING), NULLABLE(search, STRING), NULLABLE(older_than, DURATION),        \
        NULLABLE(newer_than, DURATION), NULLABLE(worker, STRING), NULLABLE(larger_than, INT)
#define ACTION STATE_FILTER, JOB_FILTER, FLAG(all), FLAG(dry_run)

/* ONE emits one value, or nothing for null. MANY emits the items of a list. */
typedef enum { ONE, MANY } cardinality;

struct jobq_operation {
    const char *name;
    int (*run)(operation_call *call); /* returns a negative error code on failure */
    cardinality result;
    const parameter *parameters[JOBQ_MAX_ARGUMENTS];
};

/* clang-format off */
static const jobq_operation operations[] = {
    {"migrate", migrate, ONE, {NULL}},
    {"ping", ping, ONE, {NULL}},
    {"advance_time", advance_time, ONE,
     {PARAMETER(duration, "seconds", DURATION, /* nullable */ false, /* default */ 0)}},
    {"label_writes", label_writes, ONE, {REQUIRED(label, EXACT_INT)}},
    {"undo_writes", undo_writes, ONE, {REQUIRED(label, EXACT_INT)}},
    {"doctor", list_findings, MANY, {NULL}},
    {"workers", list_workers, MANY, {NULL}},
    {"restart_workers", restart_workers, ONE, {ANY_QUEUE, NULLABLE(name, STRING)}},
    {"restart_version", read_restart_version, ONE, {NULLABLE(name, STRING)}},

    {"queues", list_queues, MANY, {NULL}},
    {"stats", read_stats, ONE, {QUEUE, DEFAULT(minutes, INT, 60)}},
    {"pause", pause_queue, ONE,
     {ANY_QUEUE, PARAMETER(duration, "ttl", DURATION, /* nullable */ false, /* default */ 0),
      SELECTOR, NULLABLE(note, STRING)}},
    {"resume", resume_queue, ONE, {ANY_QUEUE, SELECTOR}},
    {"pauses", list_pauses, ONE, {ANY_QUEUE}},
    {"is_paused", is_paused, ONE, {QUEUE}},
    {"clear", clear_queue, ONE, {QUEUE, FLAG(without_undo)}},
    {"set_capacity", set_capacity, ONE,
     {QUEUE, PARAMETER(capacity, "n", EXACT_INT, /* nullable */ false, /* default */ 0)}},

    {"find", find_job, ONE, {ID}},
    {"steps", list_steps, MANY, {REQUIRED(id, STRING)}},
    {"wait", wait_for_end, ONE,
     {ID, PARAMETER(duration, "timeout", DURATION, /* nullable */ false, /* default */ 0)}},

    {"jobs", list_jobs, MANY, {STATE_FILTER, PAGE, JOB_FILTER}},
    {"cancel", cancel_jobs, ONE, {NULLABLE(ids, IDS), ACTION, FLAG(hard)}},
    {"retry", retry_jobs, ONE, {NULLABLE(ids, IDS), ACTION, FLAG(fresh), NULLABLE(step, STRING)}},
    {"forget", delete_jobs, ONE, {NULLABLE(ids, IDS), ACTION, FLAG(without_undo)}},
    {"refuse_batch_retries", refuse_batch_retries, ONE,
     {REQUIRED(id, STRING), NULLABLE(reason, STRING)}},
    {"note_external_records", note_external_records, ONE,
     {REQUIRED(name, STRING), NULLABLE(reason, STRING)}},
    {"find_short_history", find_short_history, ONE, {REQUIRED(duration, DURATION)}},
    {"format_origin", format_origin, ONE,
     {REQUIRED(id, STRING), REQUIRED(arguments, STRING), NULLABLE(origin, STRING)}},

    {"limit", set_limit, ONE,
     {QUEUE, SELECTOR, NULLABLE(note, STRING), REQUIRED(options, OPTIONS)}},
    {"remove_limit", remove_limit, ONE, {QUEUE, SELECTOR}},
    {"limits", list_limits, MANY, {ANY_QUEUE}},

    {"pause_schedule", pause_schedule, ONE, {NAME}},
    {"resume_schedule", resume_schedule, ONE, {NAME}},
    {"remove_schedule", remove_schedule, ONE, {NAME}},
    {"run_schedule", run_schedule, ONE, {NAME}},
    {"schedules", list_schedules, MANY, {ANY_QUEUE}},
    {"next_runs", list_next_runs, MANY, {NAME, DEFAULT(count, INT, 5)}},

    {"find_flow", find_flow, ONE, {ID}},
    {"flows", list_flows, MANY, {ANY_QUEUE, PAGE}},
    {"flow_members", list_members, MANY,
     {ID, NULLABLE(state, STRING), LIMIT,
      PARAMETER(after, "after", INT, /* nullable */ true, /* default: before position 0 */ -1)}},
    {"flow_result", read_flow_result, ONE, {ID, NULLABLE(key, KEY)}},
};
/* clang-format on */

const jobq_operation *jobq_operation_find(const char *name)
{
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(operations); i++)
        if (strcmp(operations[i].name, name) == 0)
            return &operations[i];
    return NULL;
}

const jobq_parameter *jobq_operation_parameter(const jobq_operation *operation, size_t i)
{
    const parameter *p = i < JOBQ_MAX_ARGUMENTS ? operation->parameters[i] : NULL;

    return p ? &p->description : NULL;
}

int jobq_operation_run(const jobq_operation *operation, jobq_queue *queue,
                       const jobq_argument *arguments, jobq_document **document_out)
{
    operation_call call = {.handle = queue};
    const jobq_field_visitor out = {jobq__document_add, &call.document};
    int rc;

    call.out = &out;
    /* Copy each argument, or its default, to the member of `call` that the table names. */
    for (size_t i = 0; i < JOBQ_MAX_ARGUMENTS && operation->parameters[i]; i++) {
        const parameter *p = operation->parameters[i];
        const jobq_argument omitted = {.integer = p->description.default_integer};

        memcpy((char *)&call + p->offset, arguments[i].is_set ? &arguments[i] : &omitted,
               sizeof(omitted));
    }
    if (operation->result == MANY)
        jobq__emit_marker(&out, NULL, JOBQ_FIELD_LIST);
    rc = operation->run(&call);

    /* Close the list, or append a null. Bindings read only the first value of a document, so that
     * null is the result only if the operation has emitted nothing. */
    jobq__emit_marker(&out, NULL,
                      operation->result == MANY ? JOBQ_FIELD_LIST_END : JOBQ_FIELD_NULL);
    if (rc < 0 && !call.has_error_properties) {
        jobq__document_clear(&call.document);
        *document_out = NULL;
        return rc;
    }
    if (rc >= 0)
        jobq__error_clear();
    *document_out = jobq__document_finish(&call.document);
    if (!*document_out)
        return JOBQ_ENOMEM;
    return rc < 0 ? rc : 0;
}
