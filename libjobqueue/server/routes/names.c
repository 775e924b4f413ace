/* SPDX-License-Identifier: MIT
 *
 * Statistics by job name, and the size of the history of done jobs.
 */
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/history.h>

#include <stdlib.h>
#include <string.h>

#include "server/cache/sampler.h"
#include "server/routes/scan.h"
#include "util/clock.h"

enum { MAX_FAILING_NAMES = 10, HISTORY_CACHE_MS = 30000 };

static int64_t mean_run_us(const jobq_name_metrics *metrics)
{
    return metrics->runs ? metrics->run_sum_us / metrics->runs : -1;
}

static int64_t mean_cpu_us(const jobq_name_metrics *metrics)
{
    return metrics->measured ? metrics->usage.cpu_us / metrics->measured : -1;
}

/* The values of the parameter `sort`. The first is the default. */
static const char *const sort_columns[] = {"run_mean", "run_max",  "run_total",  "done",
                                           "failed",   "cpu_time", "peak_memory"};

typedef struct {
    int64_t key;
    const jobq_name_metrics *metrics;
} row;

/* Returns the value of sort_columns[column]. Both arrays must have the same order. */
static int64_t sort_key(const jobq_name_metrics *metrics, int column)
{
    const int64_t keys[] = {mean_run_us(metrics),  metrics->run_max_us, metrics->run_sum_us,
                            metrics->done,         metrics->failed,     mean_cpu_us(metrics),
                            metrics->usage.peak_kb};

    return keys[column];
}

/* Sorts the greatest key first. Ties keep their position in the library's list, which is by
 * name. */
static int compare_rows(const void *left, const void *right)
{
    const row *a = left, *b = right;

    if (a->key != b->key)
        return a->key > b->key ? -1 : 1;
    return (a->metrics > b->metrics) - (a->metrics < b->metrics);
}

/* Returns an index of sort_columns, or records a 400 reply and returns a negative value. */
static int parse_sort_column(jobq__request *request)
{
    const char *name = jobq__request_string(request, "sort");

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(sort_columns); i++)
        if (!name || strcmp(name, sort_columns[i]) == 0)
            return (int)i;
    return jobq__request_fail(
        request, 400, "invalid_argument",
        "sort must be run_mean, run_max, run_total, done, failed, cpu_time or peak_memory, "
        "got \"%s\"",
        name);
}

/* Writes microseconds as seconds, or null if the value is based on no attempts. */
static void write_duration(jobq__json *json, const char *key, int64_t attempts, int64_t us)
{
    if (attempts > 0)
        jobq__json_real(json, key, (double)us / 1e6);
    else
        jobq__json_null(json, key);
}

static void write_counts(jobq__json *json, const jobq_name_metrics *metrics)
{
    jobq__json_string(json, "name", metrics->name);
    jobq__json_string(json, "display_name", jobq_display_name(metrics->name));
    jobq__json_string(json, "queue", metrics->queue);
    jobq__json_int(json, "done", metrics->done);
    jobq__json_int(json, "failed", metrics->failed);
}

static void write_name(jobq__json *json, const jobq_name_metrics *metrics)
{
    jobq__json_open(json, NULL, '{');
    write_counts(json, metrics);
    write_duration(json, "run_mean", metrics->runs, mean_run_us(metrics));
    write_duration(json, "run_max", metrics->runs, metrics->run_max_us);
    write_duration(json, "run_total", metrics->runs, metrics->run_sum_us);
    write_duration(json, "cpu_time", metrics->measured, mean_cpu_us(metrics));
    jobq__json_limit(json, "peak_memory", metrics->usage.peak_kb * 1024); /* null for 0 */
    jobq__json_close(json, '}');
}

static int write_names(jobq__json *json, const jobq_name_metrics *list, size_t count, int column)
{
    row *rows = calloc(count + 1, sizeof(*rows)); /* calloc(0) may return NULL */

    if (!rows)
        return JOBQ_ENOMEM;

    for (size_t i = 0; i < count; i++)
        rows[i] = (row){sort_key(&list[i], column), &list[i]};
    qsort(rows, count, sizeof(*rows), compare_rows);
    jobq__json_open(json, "names", '[');
    for (size_t i = 0; i < count && i < JOBQ__API_MAX_ITEMS; i++)
        write_name(json, rows[i].metrics);
    jobq__json_close(json, ']');
    jobq__json_int(json, "total", (int64_t)count);
    free(rows);
    return 0;
}

static int list_names(jobq__request *request)
{
    const int column = parse_sort_column(request);
    jobq_name_metrics *list;
    int64_t minutes = 60, span_ms;
    size_t count;
    int rc = column < 0 ? column : jobq__request_minutes(request, &minutes);

    if (rc == 0)
        rc = jobq_queue_name_metrics(request->queue, jobq__request_string(request, "queue"),
                                     minutes, &list, &count, &span_ms);
    if (rc != 0)
        return rc;
    jobq__json_seconds(request->json, "span", span_ms);
    rc = write_names(request->json, list, count, column);
    jobq_name_metrics_free(list);
    return rc;
}

static int get_series(jobq__request *request)
{
    jobq__json *json = request->json;
    const char *queue = jobq__request_string(request, "queue");
    const char *name = jobq__request_string(request, "name");
    jobq_name_series series;
    int64_t minutes = 60;
    int rc;

    if (jobq__request_required(request, "name") < 0 ||
        jobq__request_minutes(request, &minutes) < 0 ||
        jobq__api_resolve_name(request, queue, JOBQ_NAME_FOR_LIST, &name) < 0)
        return JOBQ_EINVAL;

    rc = jobq_queue_name_series(request->queue, queue, name, minutes, &series);
    if (rc < 0)
        return rc;
    jobq__json_seconds(json, "step", series.step_ms);
    jobq__json_open(json, "points", '[');
    for (size_t i = 0; i < series.count; i++) {
        const jobq_name_metrics *point = &series.points[i];

        jobq__json_open(json, NULL, '{');
        jobq__json_time(json, "at", series.first_at_ms + (int64_t)i * series.step_ms);
        jobq__json_int(json, "done", point->done);
        jobq__json_int(json, "failed", point->failed);
        write_duration(json, "run_mean", point->runs, mean_run_us(point));
        jobq__json_close(json, '}');
    }
    jobq__json_close(json, ']');
    return 0;
}

static void write_failing(void *json, const jobq_failing_name *failing)
{
    const char *message = failing->error_message;

    jobq__json_open(json, NULL, '{');
    write_counts(json, failing->metrics);
    jobq__json_time(json, "last_failed_at", failing->failed_at_ms);
    jobq__json_string(json, "job_id", failing->job_id);
    jobq__json_string(json, "error_class", failing->error_class);
    /* Unlike jobq__json_string, this honours the option hide_payloads. */
    jobq__json_field(json, &(jobq_field){.name = "error_message",
                                         .type = JOBQ_FIELD_STRING,
                                         .string = message,
                                         .length = jobq__api_message_length(message)});
    jobq__json_close(json, '}');
}

static int list_failing(jobq__request *request)
{
    int64_t span_ms;
    int rc;

    jobq__json_open(request->json, "names", '[');
    rc = jobq_queue_failing(request->queue, jobq__request_string(request, "queue"),
                            MAX_FAILING_NAMES, write_failing, request->json, &span_ms);
    jobq__json_close(request->json, ']');
    jobq__json_seconds(request->json, "span", span_ms);
    return rc;
}

/* Describes the retained completed jobs of one queue, or of all queues. The total is slow to read
 * if there are many queues, so it is then cached. `evicted_until` is the finish time of the newest
 * job that was dropped for lack of space. */
static int get_history(jobq__request *request)
{
    const char *queue = jobq__request_string(request, "queue");
    jobq__server *server = request->server;
    jobq__json *json = request->json;
    jobq_history history = server->history; /* the cached total */

    if (queue || jobq__api_is_past(server->history_expires_ms)) {
        const int rc = jobq_queue_history(request->queue, queue, &history);

        if (rc < 0)
            return rc;
        if (history.queues > JOBQ__MANY_QUEUES) { /* never true for a single queue */
            server->history = history;
            server->history_expires_ms = jobq__clock_mono_ms() + HISTORY_CACHE_MS;
        }
    }

    jobq__json_int(json, "jobs", history.jobs);
    jobq__json_int(json, "bytes", history.bytes);
    jobq__json_int(json, "max_bytes", history.max_bytes);
    jobq__json_string(json, "limited_by",
                      history.is_limited_by_memory ? "maxmemory" : "history_size");
    jobq__json_time(json, "oldest_at", history.oldest_at_ms);
    jobq__json_time(json, "evicted_until", history.evicted_until_ms);
    jobq__json_string(json, "evicted_queue",
                      history.evicted_until_ms ? history.evicted_queue : NULL);
    return 0;
}

const jobq__route jobq__api_name_routes[] = {
    {"GET", "/api/names", .handle = list_names},
    {"GET", "/api/names/series", .handle = get_series},
    {"GET", "/api/failing", .handle = list_failing},
    {"GET", "/api/history", .handle = get_history},
    {0},
};
