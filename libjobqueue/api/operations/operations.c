/* SPDX-License-Identifier: MIT
 *
 * The administrative operations of jobqueue/sys/admin.h. Each calls the public API and emits one
 * value. Their table is at the end. The PHP stubs and jobqueue/_admin.py document the methods.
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

/* One call of an operation. The arguments that it does not have are not set. */
typedef struct {
    jobq_queue *handle;
    jobq_document document;
    const jobq_field_visitor *out; /* appends to the document */
    bool has_error_properties;     /* the document belongs to an error */
    jobq_argument queue, name, id, ids, group, reason, state, key, after, options, step;
    jobq_argument limit, count, minutes, capacity, older_than, duration, label;
    jobq_argument tag, arg, search, newer_than, all, dry_run, fresh, hard, arguments, origin;
    jobq_argument without_undo, worker, larger_than, note;
} call;

/* Expands to the two arguments, pointer and length, in which the public API takes a name. */
#define TEXT(argument) (argument).string, (argument).length

/* ---- results --------------------------------------------------------------------------------- */

/* Each reply_* function emits the result of a library call, and returns 0 or its error code. */

static int reply_count(call *c, int64_t rc)
{
    if (rc < 0)
        return (int)rc;
    jobq__emit_int(c->out, NULL, rc);
    return 0;
}

static int reply_found(call *c, int rc)
{
    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        return rc;
    jobq__emit_bool(c->out, NULL, rc >= 0);
    return 0;
}

static void begin_map(call *c)
{
    jobq__emit_map(c->out, NULL, JOBQ_RECORD_PLAIN);
}

static void end_map(call *c)
{
    jobq__emit_marker(c->out, NULL, JOBQ_FIELD_MAP_END);
}

static void emit_flow(call *c, const jobq_flow_status *status)
{
    jobq__emit_map(c->out, NULL, JOBQ_RECORD_FLOW);
    jobq_flow_fields(status, c->out);
    end_map(c);
}

/* ---- errors with properties ------------------------------------------------------------------ */

/* Replaces the result with a map of properties for the last error's exception. */
static void begin_error_properties(call *c)
{
    jobq__document_clear(&c->document);
    c->has_error_properties = true;
    begin_map(c);
}

/* Lists the ids whose result is an error. */
static int fail_with_ids(call *c, const char *const *ids, size_t n, const int *results)
{
    begin_error_properties(c);
    jobq__emit_marker(c->out, "ids", JOBQ_FIELD_LIST);
    for (size_t i = 0; i < n; i++)
        if (results[i] < 0)
            jobq__emit_string(c->out, NULL, ids[i]);
    jobq__emit_marker(c->out, NULL, JOBQ_FIELD_LIST_END);
    end_map(c);
    return JOBQ_ENOTFOUND;
}

/* Like the other reply_* functions, for the result `rc` of an action. */
static int reply_action(call *c, const jobq_action *action, int rc)
{
    if (rc == JOBQ_EINCOMPLETE) {
        begin_error_properties(c);
        jobq__emit_int(c->out, "affected", action->affected);
        jobq__emit_int(c->out, "skipped", action->skipped);
        end_map(c);
    }
    return reply_count(c, rc < 0 ? rc : action->affected);
}

/* `job` is NULL for a flow. */
static int fail_dead(call *c, const char *reason, const jobq_info *job)
{
    struct jobq_error error;

    jobq__error_save(&error); /* reading the payload clears it */
    begin_error_properties(c);
    jobq__emit_string(c->out, "reason", reason ? reason : "");
    if (job)
        jobq__emit_job(c->out, "info", job, /* payload_error */ NULL);
    end_map(c);
    return jobq__error_restore(&error);
}

/* ---- the store and its workers --------------------------------------------------------------- */

static int migrate(call *c)
{
    return jobq_queue_migrate(c->handle);
}

static int advance_time(call *c)
{
    return jobq_queue_advance_time(c->handle, c->duration.integer);
}

static int label_writes(call *c)
{
    return jobq__store_label_writes(c->handle->store, c->label.integer);
}

static int undo_writes(call *c)
{
    return jobq__store_undo_writes(c->handle->store, c->label.integer);
}

static void emit_finding(void *user_data, const jobq_finding *finding)
{
    call *c = user_data;

    begin_map(c);
    jobq_finding_fields(finding, c->out);
    end_map(c);
}

/* An unusable store is not an error if a finding explains it. */
static int list_findings(call *c)
{
    const size_t empty = c->document.fields.n;
    const int rc = jobq_queue_doctor(c->handle, emit_finding, c);

    return c->document.fields.n > empty ? 0 : rc;
}

static int list_workers(call *c)
{
    jobq_workers *workers = NULL;
    const int rc = jobq_queue_workers(c->handle, &workers);

    for (size_t i = 0; i < jobq_workers_count(workers); i++) {
        begin_map(c);
        jobq_worker_fields(jobq_workers_get(workers, i), c->out);
        jobq__emit_worker_status(c->out, jobq_workers_get(workers, i));
        end_map(c);
    }
    jobq_workers_free(workers);
    return rc;
}

static int restart_workers(call *c)
{
    return jobq_queue_restart_selected(c->handle, TEXT(c->queue), TEXT(c->name));
}

static int refuse_batch_retries(call *c)
{
    return jobq__count_if_failed(
        c->handle, jobq__cancelled_batch_set(c->handle->store, c->id.string, c->reason.string));
}

static int note_external_records(call *c)
{
    return jobq__count_if_failed(
        c->handle, jobq__external_records_note(c->handle->store, c->name.string, c->reason.string));
}

/* Returns a queue whose history has evicted a job that finished within the duration, or "". */
static int find_short_history(call *c)
{
    jobq_history history;
    int64_t now_ms = 0;
    int rc = jobq_queue_history(c->handle, /* name */ NULL, &history);

    if (rc < 0 || (rc = jobq__store_now(c->handle->store, &now_ms)) < 0)
        return rc;
    jobq__emit_string(
        c->out, NULL,
        now_ms - history.evicted_until_ms < c->duration.integer ? history.evicted_queue : "");
    return 0;
}

/* Returns the "$origin" for the jobs that derive from the job with this id, these arguments as a
 * JSON object, and this origin of its own. It does not use the store. */
static int format_origin(call *c)
{
    const jobq__pair own = {jobq__slice_text(JOBQ__CONTEXT_ORIGIN), jobq__slice(TEXT(c->origin))};
    const jobq__header header = {.format = JOBQ_FORMAT_JSON, .context = &own, .context_count = 1};
    jobq__buf origin = {0};
    int rc;

    jobq__origin_write(&origin, jobq__slice(TEXT(c->id)), &header, jobq__slice(TEXT(c->arguments)));
    jobq__emit_string(c->out, NULL, jobq__buf_text(&origin));
    rc = origin.failed ? jobq__error_nomem() : 0;
    jobq__buf_free(&origin);
    return rc;
}

static int read_restart_version(call *c)
{
    const int64_t generation = jobq_queue_restart_mark(c->handle).generation;
    const int64_t selected = generation < 0 ? -1
                                            : jobq__restart_latest(c->handle->store, NULL, 0,
                                                                   jobq__slice(TEXT(c->name)));

    jobq__emit_int(c->out, NULL, selected < 0 ? -1 : generation + selected);
    return 0;
}

/* ---- queues ---------------------------------------------------------------------------------- */

static int list_queues(call *c)
{
    char **names = NULL;
    size_t count = 0;
    const int rc = jobq_queue_names(c->handle, &names, &count);

    for (size_t i = 0; i < count; i++)
        jobq__emit_string(c->out, NULL, names[i]);
    jobq_names_free(names, count);
    return rc;
}

static int read_stats(call *c)
{
    const char *queue = c->queue.string;
    const int64_t minutes = c->minutes.integer;
    int64_t values[JOBQ_STATS];
    jobq_metrics *metrics = NULL;
    size_t count = 0;
    int rc;

    if (minutes < 0 || minutes > MINUTES_PER_DAY)
        return jobq__error_invalid("minutes", "minutes must be between 0 and %d, got %lld",
                                   MINUTES_PER_DAY, (long long)minutes);
    rc = jobq_queue_stats(c->handle, queue, strlen(queue), values);
    if (rc == 0 && minutes > 0)
        rc = jobq_queue_metrics(c->handle, queue, strlen(queue), minutes, &metrics, &count);
    if (rc < 0)
        return rc;
    jobq__emit_map(c->out, NULL, JOBQ_RECORD_STATS);
    jobq_stats_fields(queue, strlen(queue), values, c->out);
    jobq_metrics_fields(metrics, count, c->out);
    end_map(c);
    jobq_metrics_free(metrics);
    return 0;
}

static jobq_selector make_selector(const call *c)
{
    return (jobq_selector){c->group.string, c->name.string, c->tag.string, c->arg.string};
}

static int pause_queue(call *c)
{
    return jobq_queue_pause_as(c->handle, TEXT(c->queue), make_selector(c), c->duration.integer,
                               (jobq_attribution){.note = c->note.string});
}

static int resume_queue(call *c)
{
    return jobq_queue_resume_jobs(c->handle, TEXT(c->queue), make_selector(c));
}

static int list_pauses(call *c)
{
    jobq_limits *pauses = NULL;
    const int rc = jobq_queue_pauses(c->handle, TEXT(c->queue), &pauses);

    jobq_pauses_fields(pauses, NULL, c->out);
    jobq_limits_free(pauses);
    return rc;
}

static int is_paused(call *c)
{
    const int rc = jobq_queue_is_paused(c->handle, TEXT(c->queue), /* until */ NULL);

    jobq__emit_bool(c->out, NULL, rc > 0);
    return rc;
}

static int clear_queue(call *c)
{
    jobq_action action = {.without_undo = c->without_undo.integer};

    return reply_action(c, &action, jobq_queue_clear_with(c->handle, TEXT(c->queue), &action));
}

static int set_capacity(call *c)
{
    return jobq_queue_set_capacity(c->handle, TEXT(c->queue), c->capacity.integer);
}

/* ---- jobs ------------------------------------------------------------------------------------ */

static int find_job(call *c)
{
    jobq_info *job = NULL;
    const int rc = jobq_queue_find(c->handle, TEXT(c->id), &job);

    if (rc == 0)
        jobq__emit_job(c->out, NULL, job, /* payload_error */ NULL);
    jobq_info_free(job);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

static void emit_step(const jobq_step_info *step, void *user_data)
{
    call *c = user_data;

    jobq__emit_map(c->out, NULL, JOBQ_RECORD_STEP);
    jobq_step_fields(step, /* value_error_name */ NULL, c->out);
    end_map(c);
}

static int list_steps(call *c)
{
    const int rc = jobq_queue_steps(c->handle, c->id.string, emit_step, c);

    return rc == JOBQ_ENOTFOUND ? fail_with_ids(c, &c->id.string, 1, &rc) : rc;
}

/* ---- waiting --------------------------------------------------------------------------------- */

static int reply_result(call *c, const jobq_info *job)
{
    const char *error = NULL;
    size_t n = 0;
    int format = 0;
    const void *body = jobq_info_result(job, &n, &format, &error);

    JOBQ__EMIT(c->out, .type = JOBQ_FIELD_VALUE, .string = body, .length = n, .integer = format);
    if (!error)
        return 0;
    return jobq__error_set_subject(JOBQ_EPAYLOAD, "result", strlen("result"),
                                   "the result could not be stored: %s", error);
}

static int wait_for_job(call *c, int64_t timeout_ms)
{
    jobq_info *job = NULL;
    int rc = jobq_queue_wait(c->handle, TEXT(c->id), timeout_ms, &job);

    if (rc == 0)
        rc = reply_result(c, job);
    else if (rc == JOBQ_EDEAD)
        rc = fail_dead(c, jobq_info_text(job, JOBQ_INFO_REASON, NULL), job);
    jobq_info_free(job);
    return rc;
}

static int wait_for_flow(call *c, int64_t timeout_ms)
{
    jobq_flow_status status = {0};
    const int rc = jobq_queue_wait_flow(c->handle, TEXT(c->id), timeout_ms, &status);

    if (rc == 0)
        emit_flow(c, &status);
    return rc == JOBQ_EDEAD ? fail_dead(c, jobq_flow_state_name(status.state), NULL) : rc;
}

/* A signal shortens the timeout to 0. The binding then runs its handlers, and waits again. */
static int wait_for_end(call *c)
{
    int rc = JOBQ_EINTR;

    for (int64_t timeout_ms = c->duration.integer; rc == JOBQ_EINTR; timeout_ms = 0)
        rc = jobq_id_is_flow(TEXT(c->id)) ? wait_for_flow(c, timeout_ms)
                                          : wait_for_job(c, timeout_ms);
    return rc == JOBQ_ENOTFOUND ? fail_with_ids(c, &c->id.string, 1, &rc) : rc;
}

/* ---- sets of jobs ---------------------------------------------------------------------------- */

/* In a filter, newer_than_ms = 0 would match every job instead of none. */
static jobq_filter make_filter(const call *c)
{
    return (jobq_filter){.size = sizeof(jobq_filter),
                         .queue = c->queue.string,
                         .state = c->state.string,
                         .name = c->name.string,
                         .tag = c->tag.string,
                         .arg = c->arg.string,
                         .group = c->group.string,
                         .reason = c->reason.string,
                         .search = c->search.string,
                         .worker = c->worker.string,
                         .larger_than = c->larger_than.integer,
                         .older_than_ms = c->older_than.integer,
                         .newer_than_ms = c->newer_than.is_set && !c->newer_than.integer
                                              ? 1
                                              : c->newer_than.integer};
}

static jobq_action make_action(const call *c, jobq_action_kind kind)
{
    static const char *const no_ids[1];

    return (jobq_action){.kind = kind,
                         .ids = c->ids.is_set && !c->ids.ids ? no_ids : c->ids.ids,
                         .id_count = c->ids.id_count,
                         .step = c->step.string,
                         .all = c->all.integer || c->older_than.is_set,
                         .dry_run = c->dry_run.integer,
                         .fresh = c->fresh.integer,
                         .without_undo = c->without_undo.integer,
                         .hard = c->hard.integer};
}

static int list_jobs(call *c)
{
    const int64_t limit = c->limit.integer;
    const jobq_filter filter = make_filter(c);
    const jobq_scan_options options = {.after = c->after.string, .expected = (size_t)limit};
    const jobq_info *job;
    jobq_scan *scan;
    int rc;

    if (limit < 1 || limit > MAX_JOBS)
        return jobq__error_invalid("limit", "limit must be 1 to %d, got %lld", MAX_JOBS,
                                   (long long)limit);
    if ((rc = jobq_scan_start(c->handle, &filter, &options, &scan)) < 0)
        return rc;
    for (int64_t i = 0; i < limit && (job = jobq_scan_next(scan)) != NULL; i++)
        jobq__emit_job(c->out, NULL, job, /* payload_error */ NULL);
    return jobq_scan_finish(scan, NULL);
}

/* Fails if some jobs could not be processed, after the others have been. */
static int check_completion(call *c, const jobq_action *a, int rc)
{
    if (*a->conflict_id && (rc == 0 || rc == JOBQ_EINCOMPLETE))
        return jobq_queue_partial_error(c->handle, &(const char *){a->conflict_id}, 1,
                                        &(int){JOBQ_EEXISTS});
    if (rc < 0)
        return rc;
    rc = jobq_queue_partial_error(c->handle, a->ids, a->id_count, a->results);
    return rc == JOBQ_ENOTFOUND ? fail_with_ids(c, a->ids, a->id_count, a->results) : rc;
}

static int apply(call *c, jobq_action_kind kind)
{
    const jobq_filter filter = make_filter(c);
    jobq_action action = make_action(c, kind);
    int rc;

    action.results = jobq__zalloc((action.id_count + 1) * sizeof(int));
    if (!action.results)
        return jobq__error_nomem();

    if (kind == JOBQ_ACTION_DELETE && c->older_than.is_set)
        rc = jobq_queue_prune(c->handle, &filter, &action);
    else
        rc = jobq_queue_apply(c->handle, &filter, &action);
    rc = check_completion(c, &action, rc);
    for (size_t i = 0; rc == JOBQ_EINCOMPLETE && i < action.id_count; i++)
        action.skipped += action.results[i] < 0;
    jobq__free(action.results);
    return reply_action(c, &action, rc);
}

static int cancel_jobs(call *c)
{
    return apply(c, JOBQ_ACTION_CANCEL);
}

static int retry_jobs(call *c)
{
    return apply(c, JOBQ_ACTION_RETRY);
}

static int delete_jobs(call *c)
{
    return apply(c, JOBQ_ACTION_DELETE);
}

/* ---- limits ---------------------------------------------------------------------------------- */

static int set_limit(call *c)
{
    return jobq_queue_limit_as(c->handle, TEXT(c->queue), make_selector(c), c->options.options,
                               (jobq_attribution){.note = c->note.string});
}

static int remove_limit(call *c)
{
    const int rc = jobq_queue_remove_limit(c->handle, TEXT(c->queue), make_selector(c));

    jobq__emit_bool(c->out, NULL, rc > 0);
    return rc;
}

static int list_limits(call *c)
{
    jobq_limits *limits = NULL;
    const int rc = jobq_queue_limits(c->handle, TEXT(c->queue), &limits);

    for (size_t i = 0; i < jobq_limits_count(limits); i++) {
        begin_map(c);
        jobq_limit_fields(jobq_limits_get(limits, i), c->out);
        end_map(c);
    }
    jobq_limits_free(limits);
    return rc;
}

/* ---- schedules ------------------------------------------------------------------------------- */

static int pause_schedule(call *c)
{
    return jobq_queue_pause_schedule(c->handle, TEXT(c->name));
}

static int resume_schedule(call *c)
{
    return jobq_queue_resume_schedule(c->handle, TEXT(c->name));
}

static int remove_schedule(call *c)
{
    return reply_found(c, jobq_queue_remove_schedule(c->handle, TEXT(c->name)));
}

static int run_schedule(call *c)
{
    char id[JOBQ_ID_SIZE] = "";
    const int rc = jobq_queue_run_schedule(c->handle, TEXT(c->name), id);

    jobq__emit_string(c->out, NULL, id);
    return rc;
}

static int list_schedules(call *c)
{
    const jobq_schedule_info *schedule;
    jobq_schedules *schedules = NULL;
    const int rc = jobq_queue_schedules(c->handle, TEXT(c->queue), &schedules);

    for (size_t i = 0; rc == 0 && (schedule = jobq_schedules_at(schedules, i)) != NULL; i++) {
        begin_map(c);
        jobq_schedule_fields(schedule, c->out);
        end_map(c);
    }
    jobq_schedules_free(schedules);
    return rc;
}

static int list_next_runs(call *c)
{
    int64_t runs[JOBQ_SCHEDULE_MAX_RUNS];
    const int count = jobq_queue_next_runs(c->handle, TEXT(c->name), c->count.integer, runs);

    for (int i = 0; i < count; i++)
        jobq__emit_time(c->out, NULL, runs[i]);
    return count;
}

/* ---- flows ----------------------------------------------------------------------------------- */

static int find_flow(call *c)
{
    jobq_flow_status status;
    const int rc = jobq_queue_find_flow(c->handle, TEXT(c->id), &status);

    if (rc == 0)
        emit_flow(c, &status);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

static int list_flows(call *c)
{
    /* jobq_queue_flows rejects a limit that is out of range. */
    const size_t limit = (size_t)c->limit.integer;
    jobq_flow_status *list = jobq__zalloc((limit > MAX_FLOWS ? 1 : limit + 1) * sizeof(*list));
    const int count =
        list ? jobq_queue_flows(c->handle, c->queue.string, c->after.string, limit, list)
             : jobq__error_nomem();

    for (int i = 0; i < count; i++)
        emit_flow(c, &list[i]);
    jobq__free(list);
    return count;
}

static int list_members(call *c)
{
    const jobq_flow_member *member;
    jobq_flow_members *members = NULL;
    const int rc = jobq_queue_flow_members(c->handle, TEXT(c->id), c->state.string,
                                           c->after.integer, (size_t)c->limit.integer, &members);

    for (size_t i = 0; (member = jobq_flow_members_get(members, i)) != NULL; i++) {
        begin_map(c);
        jobq_flow_member_fields(member, c->out);
        end_map(c);
    }
    jobq_flow_members_free(members);
    return rc;
}

static int read_flow_result(call *c)
{
    jobq_flow_result result = {0};
    const int rc = jobq_queue_flow_result(c->handle, TEXT(c->id), c->key.string, &result);

    if (rc == 0)
        JOBQ__EMIT(c->out, .type = JOBQ_FIELD_VALUE, .string = result.body, .length = result.n,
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
    (&(const parameter){offsetof(call, member),                     \
                        {name, JOBQ_ARGUMENT_##type, is_nullable, default_integer}})
#define REQUIRED(member, type) PARAMETER(member, #member, type, false, 0)
#define NULLABLE(member, type) PARAMETER(member, #member, type, true, 0)
#define DEFAULT(member, type, value) PARAMETER(member, #member, type, false, value)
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
    int (*run)(call *c); /* returns a negative error code on failure */
    cardinality result;
    const parameter *parameters[JOBQ_MAX_ARGUMENTS];
};

/* clang-format off */
static const jobq_operation operations[] = {
    {"migrate", migrate, ONE, {NULL}},
    {"advance_time", advance_time, ONE, {PARAMETER(duration, "seconds", DURATION, false, 0)}},
    {"label_writes", label_writes, ONE, {REQUIRED(label, EXACT_INT)}},
    {"undo_writes", undo_writes, ONE, {REQUIRED(label, EXACT_INT)}},
    {"doctor", list_findings, MANY, {NULL}},
    {"workers", list_workers, MANY, {NULL}},
    {"restart_workers", restart_workers, ONE, {ANY_QUEUE, NULLABLE(name, STRING)}},
    {"restart_version", read_restart_version, ONE, {NULLABLE(name, STRING)}},

    {"queues", list_queues, MANY, {NULL}},
    {"stats", read_stats, ONE, {QUEUE, DEFAULT(minutes, INT, 60)}},
    {"pause", pause_queue, ONE,
     {ANY_QUEUE, PARAMETER(duration, "ttl", DURATION, false, 0), SELECTOR, NULLABLE(note, STRING)}},
    {"resume", resume_queue, ONE, {ANY_QUEUE, SELECTOR}},
    {"pauses", list_pauses, ONE, {ANY_QUEUE}},
    {"is_paused", is_paused, ONE, {QUEUE}},
    {"clear", clear_queue, ONE, {QUEUE, FLAG(without_undo)}},
    {"set_capacity", set_capacity, ONE, {QUEUE, PARAMETER(capacity, "n", EXACT_INT, false, 0)}},

    {"find", find_job, ONE, {ID}},
    {"steps", list_steps, MANY, {REQUIRED(id, STRING)}},
    {"wait", wait_for_end, ONE, {ID, PARAMETER(duration, "timeout", DURATION, false, 0)}},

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
     {ID, NULLABLE(state, STRING), LIMIT, PARAMETER(after, "after", INT, true, -1)}},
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
    call c = {.handle = queue};
    const jobq_field_visitor out = {jobq__document_add, &c.document};
    int rc;

    c.out = &out;
    for (size_t i = 0; i < JOBQ_MAX_ARGUMENTS && operation->parameters[i]; i++) {
        const parameter *p = operation->parameters[i];
        const jobq_argument omitted = {.integer = p->description.default_integer};

        memcpy((char *)&c + p->offset, arguments[i].is_set ? &arguments[i] : &omitted,
               sizeof(omitted));
    }
    if (operation->result == MANY)
        jobq__emit_marker(&out, NULL, JOBQ_FIELD_LIST);
    rc = operation->run(&c);
    /* This ends the list, or is the value if there is no other. Otherwise nothing reads it. */
    jobq__emit_marker(&out, NULL,
                      operation->result == MANY ? JOBQ_FIELD_LIST_END : JOBQ_FIELD_NULL);
    if (rc < 0 && !c.has_error_properties) {
        jobq__document_clear(&c.document);
        *document_out = NULL;
        return rc;
    }
    if (rc >= 0)
        jobq__error_clear();
    *document_out = jobq__document_finish(&c.document);
    return !*document_out ? JOBQ_ENOMEM : rc < 0 ? rc : 0;
}
