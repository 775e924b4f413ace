/* SPDX-License-Identifier: MIT
 *
 * Defines the public field names, types and order of jobs, statistics, limits, workers and findings
 * (the results of health checks).
 */
#include <jobqueue/limits.h>
#include <jobqueue/schedule.h>
#include <jobqueue/sys/fields.h>
#include <string.h>

#include "util/str.h"

#define EMIT(v, ...) (v)->visit((v)->user_data, &(jobq_field){__VA_ARGS__})

/* ---- single fields --------------------------------------------------------------------------- */

static void emit_marker(const jobq_field_visitor *v, const char *name, jobq_field_type type)
{
    EMIT(v, .name = name, .type = type);
}

static void emit_int(const jobq_field_visitor *v, const char *name, int64_t value)
{
    EMIT(v, .name = name, .type = JOBQ_FIELD_INT, .integer = value);
}

static void emit_bool(const jobq_field_visitor *v, const char *name, bool value)
{
    EMIT(v, .name = name, .type = JOBQ_FIELD_BOOL, .integer = value);
}

static void emit_time(const jobq_field_visitor *v, const char *name, int64_t at_ms)
{
    EMIT(v, .name = name, .type = at_ms > 0 ? JOBQ_FIELD_TIME : JOBQ_FIELD_NULL, .integer = at_ms);
}

static void emit_seconds(const jobq_field_visitor *v, const char *name, int64_t ms)
{
    EMIT(v, .name = name, .type = ms >= 0 ? JOBQ_FIELD_REAL : JOBQ_FIELD_NULL,
         .real = (double)ms / 1000);
}

static void emit_bytes(const jobq_field_visitor *v, const char *name, const char *p, size_t n)
{
    EMIT(v, .name = name, .type = p ? JOBQ_FIELD_STRING : JOBQ_FIELD_NULL, .string = p,
         .length = n);
}

static void emit_string(const jobq_field_visitor *v, const char *name, const char *string)
{
    emit_bytes(v, name, string, string ? strlen(string) : 0);
}

/* ---- jobs ------------------------------------------------------------------------------------ */

static void emit_info_string(const jobq_field_visitor *v, const char *name, const jobq_info *info,
                             jobq_info_text_field field, const char *fallback)
{
    size_t n;
    const char *p = jobq_info_text(info, field, &n);

    emit_bytes(v, name, p ? p : fallback, n);
}

static void emit_tags(const jobq_field_visitor *v, const jobq_info *info)
{
    const char *tag;
    size_t n;

    if (!jobq_info_tag(info, 0, &n))
        return;
    emit_marker(v, "tags", JOBQ_FIELD_LIST);
    for (size_t i = 0; (tag = jobq_info_tag(info, i, &n)) != NULL; i++)
        emit_bytes(v, NULL, tag, n);
    emit_marker(v, NULL, JOBQ_FIELD_LIST_END);
}

/* Options are stored as strings, so numbers and "true" are converted back to their types. */
static void emit_options(const jobq_field_visitor *v, const jobq_info *info)
{
    const char *name, *value;
    int64_t integer;
    double real;

    emit_marker(v, "options", JOBQ_FIELD_MAP);
    for (size_t i = 0; jobq_info_option(info, i, &name, &value); i++) {
        if (jobq__str_int(value, strlen(value), &integer))
            emit_int(v, name, integer);
        else if (jobq__str_double(value, strlen(value), &real))
            EMIT(v, .name = name, .type = JOBQ_FIELD_REAL, .real = real);
        else if (strcmp(value, "true") == 0)
            emit_bool(v, name, true);
        else
            emit_string(v, name, value);
    }
    emit_tags(v, info);
    emit_marker(v, NULL, JOBQ_FIELD_MAP_END);
}

static void emit_progress(const jobq_field_visitor *v, const jobq_info *info)
{
    const char *note;
    double percent;

    if (!jobq_info_progress(info, &percent, &note)) {
        emit_marker(v, "progress", JOBQ_FIELD_NULL);
        return;
    }
    emit_marker(v, "progress", JOBQ_FIELD_MAP);
    EMIT(v, .name = "percent", .type = JOBQ_FIELD_REAL, .real = percent);
    emit_string(v, "note", note);
    emit_marker(v, NULL, JOBQ_FIELD_MAP_END);
}

static void emit_last_error(const jobq_field_visitor *v, const jobq_info *info)
{
    const char *class_name, *message, *location, *trace;

    if (!jobq_info_error(info, &class_name, &message, &location, &trace)) {
        emit_marker(v, "last_error", JOBQ_FIELD_NULL);
        return;
    }
    emit_marker(v, "last_error", JOBQ_FIELD_MAP);
    emit_string(v, "class", class_name);
    emit_string(v, "message", message);
    emit_string(v, "location", location);
    emit_string(v, "trace", trace);
    emit_marker(v, NULL, JOBQ_FIELD_MAP_END);
}

static void emit_history(const jobq_field_visitor *v, const jobq_info *info)
{
    const char *worker, *outcome, *class_name, *message;
    int64_t started, ended;

    emit_marker(v, "history", JOBQ_FIELD_LIST);
    for (size_t i = 0;
         jobq_info_attempt(info, i, &started, &ended, &worker, &outcome, &class_name, &message);
         i++) {
        const char *trace = jobq_info_attempt_trace(info, i);

        emit_marker(v, NULL, JOBQ_FIELD_MAP);
        emit_time(v, "started", started);
        emit_time(v, "ended", ended);
        emit_string(v, "worker", worker);
        emit_string(v, "outcome", outcome);
        emit_string(v, "class", class_name);
        emit_string(v, "message", message);
        if (trace)
            emit_string(v, "trace", trace);
        if (jobq_info_attempt_shared(info, i))
            emit_bool(v, "shared", true); /* other jobs were running in the process that crashed */
        emit_marker(v, NULL, JOBQ_FIELD_MAP_END);
    }
    emit_marker(v, NULL, JOBQ_FIELD_LIST_END);
}

void jobq_info_fields(const jobq_info *info, const jobq_field_visitor *v)
{
    emit_info_string(v, "id", info, JOBQ_INFO_ID, "");
    emit_info_string(v, "name", info, JOBQ_INFO_NAME, "");
    emit_info_string(v, "queue", info, JOBQ_INFO_QUEUE, "");
    emit_int(v, "version", jobq_info_number(info, JOBQ_INFO_VERSION));
    emit_string(v, "state", jobq_state_name((jobq_state)jobq_info_number(info, JOBQ_INFO_STATE)));
    emit_int(v, "priority", jobq_info_number(info, JOBQ_INFO_PRIORITY));
    emit_int(v, "attempt", jobq_info_number(info, JOBQ_INFO_ATTEMPT));
    emit_int(v, "deliveries", jobq_info_number(info, JOBQ_INFO_DELIVERIES));
    emit_int(v, "failures", jobq_info_number(info, JOBQ_INFO_FAILURES));
    emit_int(v, "crashes", jobq_info_number(info, JOBQ_INFO_CRASHES));
    emit_int(v, "releases", jobq_info_number(info, JOBQ_INFO_RELEASES));
    emit_int(v, "stalls", jobq_info_number(info, JOBQ_INFO_STALLS)); /* lost to expired leases */
    emit_info_string(v, "unique", info, JOBQ_INFO_UNIQUE, NULL);
    emit_info_string(v, "group", info, JOBQ_INFO_GROUP, NULL);
    emit_info_string(v, "blocked_by", info, JOBQ_INFO_BLOCKED_BY, NULL);
    emit_time(v, "blocked_until", jobq_info_number(info, JOBQ_INFO_BLOCKED_UNTIL_MS));
    emit_info_string(v, "flow_id", info, JOBQ_INFO_FLOW_ID, NULL);
    emit_options(v, info);
    /* Never null, because the bindings declare it as required. */
    EMIT(v, .name = "enqueued_at", .type = JOBQ_FIELD_TIME,
         .integer = jobq_info_number(info, JOBQ_INFO_ENQUEUED_AT_MS));
    emit_time(v, "available_at", jobq_info_number(info, JOBQ_INFO_AVAILABLE_AT_MS));
    emit_time(v, "reserved_until", jobq_info_number(info, JOBQ_INFO_RESERVED_UNTIL_MS));
    emit_time(v, "died_at", jobq_info_number(info, JOBQ_INFO_DIED_AT_MS));
    emit_time(v, "kept_until", jobq_info_number(info, JOBQ_INFO_KEPT_UNTIL_MS));
    emit_info_string(v, "reserved_by", info, JOBQ_INFO_RESERVED_BY, NULL);
    emit_info_string(v, "reason", info, JOBQ_INFO_REASON, NULL);
    emit_progress(v, info);
    emit_last_error(v, info);
    emit_history(v, info);
    emit_info_string(v, "cursor", info, JOBQ_INFO_CURSOR, NULL);
}

/* ---- statistics ------------------------------------------------------------------------------ */

void jobq_stats_fields(const char *name, size_t n, const int64_t *values,
                       const jobq_field_visitor *v)
{
    emit_bytes(v, "queue", name, n);
    emit_int(v, "ready", values[JOBQ_STAT_READY]);
    emit_int(v, "delayed", values[JOBQ_STAT_DELAYED]);
    emit_int(v, "blocked", values[JOBQ_STAT_BLOCKED]);
    emit_int(v, "reserved", values[JOBQ_STAT_RESERVED]);
    emit_int(v, "dead", values[JOBQ_STAT_DEAD]);
    emit_int(v, "backlog", values[JOBQ_STAT_BACKLOG]);
    emit_seconds(v, "oldest_ready_age", values[JOBQ_STAT_OLDEST_READY_AGE_MS]);
    emit_bool(v, "paused", values[JOBQ_STAT_PAUSED]);
    EMIT(v, .name = "capacity", .type = JOBQ_FIELD_LIMIT, .integer = values[JOBQ_STAT_CAPACITY]);
}

/* Emits the non-empty buckets of the run time histogram. The last bucket has no upper bound. */
static void emit_histogram(const jobq_field_visitor *v, const int64_t *buckets)
{
    emit_marker(v, "runs", JOBQ_FIELD_LIST);
    for (int i = 0; i < JOBQ_RUN_BUCKETS; i++) {
        if (buckets[i] == 0)
            continue;
        emit_marker(v, NULL, JOBQ_FIELD_MAP);
        emit_seconds(v, "up_to", i + 1 < JOBQ_RUN_BUCKETS ? INT64_C(1) << i : -1);
        emit_int(v, "count", buckets[i]);
        emit_marker(v, NULL, JOBQ_FIELD_MAP_END);
    }
    emit_marker(v, NULL, JOBQ_FIELD_LIST_END);
}

void jobq_metrics_fields(const jobq_metrics *list, size_t count, const jobq_field_visitor *v)
{
    emit_marker(v, "per_minute", JOBQ_FIELD_LIST);
    for (size_t i = 0; i < count; i++) {
        emit_marker(v, NULL, JOBQ_FIELD_MAP);
        emit_time(v, "at", list[i].at_ms);
        for (int k = 0; k < JOBQ_METRICS; k++)
            emit_int(v, jobq_metric_name((jobq_metric)k), list[i].counts[k]);
        emit_histogram(v, list[i].runs);
        emit_marker(v, NULL, JOBQ_FIELD_MAP_END);
    }
    emit_marker(v, NULL, JOBQ_FIELD_LIST_END);
}

/* ---- limits ---------------------------------------------------------------------------------- */

static void emit_int_from(const jobq_field_visitor *v, const char *name, int64_t value, int64_t min)
{
    EMIT(v, .name = name, .type = value >= min ? JOBQ_FIELD_INT : JOBQ_FIELD_NULL,
         .integer = value);
}

void jobq_limit_fields(const jobq_limit *limit, const jobq_field_visitor *v)
{
    emit_string(v, "queue", limit->queue);
    emit_string(v, "group", limit->group);
    emit_int_from(v, "concurrency", limit->concurrency, 1);
    emit_int_from(v, "rate", limit->rate, 1);
    emit_seconds(v, "per", limit->rate ? limit->per_ms : -1);
    emit_int_from(v, "weight", limit->weight, 1);
    EMIT(v, .name = "ordered", .type = limit->ordered < 0 ? JOBQ_FIELD_NULL : JOBQ_FIELD_BOOL,
         .integer = limit->ordered);
    emit_int_from(v, "concurrency_used", limit->concurrency_used, 0);
    emit_int_from(v, "rate_used", limit->rate_used, 0);
    emit_bool(v, "unreadable", limit->unreadable);
}

/* ---- schedules ------------------------------------------------------------------------------- */

void jobq_schedule_fields(const jobq_schedule_info *schedule, const jobq_field_visitor *v)
{
    emit_string(v, "name", schedule->name);
    emit_string(v, "queue", schedule->queue);
    emit_string(v, "job", schedule->job);
    emit_string(v, "cron", schedule->cron);
    emit_string(v, "timezone", schedule->timezone);
    emit_seconds(v, "every", schedule->cron ? -1 : schedule->every_ms);
    emit_string(v, "missed", schedule->missed);
    emit_string(v, "overlap", schedule->overlap);
    emit_bool(v, "declared", schedule->declared);
    emit_bool(v, "paused", schedule->paused);
    emit_string(v, "held", schedule->held);
    emit_time(v, "next_run_at", schedule->next_run_at_ms);
    emit_time(v, "last_run_at", schedule->last_run_at_ms);
    emit_int_from(v, "skipped_runs", schedule->skipped_runs, 0);
}

/* ---- workers and findings -------------------------------------------------------------------- */

static void emit_worker_list(const jobq_field_visitor *v, const char *name,
                             const jobq_workers *workers, size_t i,
                             const char *(*get)(const jobq_workers *, size_t, size_t))
{
    const char *item;

    emit_marker(v, name, JOBQ_FIELD_LIST);
    for (size_t k = 0; (item = get(workers, i, k)) != NULL; k++)
        emit_string(v, NULL, item);
    emit_marker(v, NULL, JOBQ_FIELD_LIST_END);
}

void jobq_workers_fields(const jobq_workers *w, size_t i, const jobq_field_visitor *v)
{
    emit_string(v, "id", jobq_workers_text(w, i, JOBQ_WORKERS_ID));
    emit_string(v, "host", jobq_workers_text(w, i, JOBQ_WORKERS_HOST));
    emit_string(v, "name", jobq_workers_text(w, i, JOBQ_WORKERS_LABEL));
    emit_worker_list(v, "queues", w, i, jobq_workers_queue);
    emit_worker_list(v, "handlers", w, i, jobq_workers_handler);
    emit_int(v, "pid", jobq_workers_number(w, i, JOBQ_WORKERS_PID));
    emit_int(v, "processes", jobq_workers_number(w, i, JOBQ_WORKERS_PROCESSES));
    emit_int(v, "running", jobq_workers_number(w, i, JOBQ_WORKERS_RUNNING));
    emit_int(v, "reserved", jobq_workers_number(w, i, JOBQ_WORKERS_RESERVED));
    emit_time(v, "started_at", jobq_workers_number(w, i, JOBQ_WORKERS_STARTED_AT_MS));
    emit_time(v, "lease_expires_at", jobq_workers_number(w, i, JOBQ_WORKERS_LEASE_EXPIRES_AT_MS));
    emit_seconds(v, "lease", jobq_workers_number(w, i, JOBQ_WORKERS_LEASE_MS));
}

const char *jobq_finding_severity_name(jobq_finding_severity severity)
{
    return severity == JOBQ_FINDING_OK ? "ok" : severity == JOBQ_FINDING_NOTE ? "note" : "problem";
}

void jobq_finding_fields(const jobq_finding *finding, const jobq_field_visitor *v)
{
    emit_string(v, "severity", jobq_finding_severity_name(finding->severity));
    emit_string(v, "check", finding->check);
    emit_string(v, "text", finding->text);
    emit_string(v, "advice", finding->advice);
}
