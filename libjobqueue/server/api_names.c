/* SPDX-License-Identifier: MIT
 *
 * The handler for the metrics per job name.
 */
#include <jobqueue/sys/array.h>

#include <stdlib.h>
#include <string.h>

#include "server/api.h"

static int64_t mean_run_us(const jobq_name_metrics *metrics)
{
    return metrics->runs ? metrics->run_sum_us / metrics->runs : -1;
}

static int64_t mean_cpu_us(const jobq_name_metrics *metrics)
{
    return metrics->measured ? metrics->usage.cpu_us / metrics->measured : -1;
}

static const char *const sort_names[] = {"run_mean", "run_max",  "run_total",  "done",
                                         "failed",   "cpu_time", "peak_memory"};

typedef struct {
    int64_t key;
    const jobq_name_metrics *metrics;
} row;

/* `order` is an index of sort_names. */
static int64_t sort_key(const jobq_name_metrics *m, int order)
{
    const int64_t keys[] = {mean_run_us(m), m->run_max_us,  m->run_sum_us,   m->done,
                            m->failed,      mean_cpu_us(m), m->usage.peak_kb};

    return keys[order];
}

/* Greatest first. Equal rows stay in the order of their names. */
static int compare_rows(const void *left, const void *right)
{
    const row *a = left, *b = right;

    if (a->key != b->key)
        return a->key > b->key ? -1 : 1;
    return (a->metrics > b->metrics) - (a->metrics < b->metrics);
}

/* Returns an index of sort_names, or a negative value. */
static int parse_order(jobq__request *request)
{
    const char *name = jobq__request_string(request, "sort");

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(sort_names); i++)
        if (!name || strcmp(name, sort_names[i]) == 0)
            return (int)i;
    return jobq__request_fail(
        request, 400, "invalid_argument",
        "sort must be run_mean, run_max, run_total, done, failed, cpu_time or peak_memory, "
        "got \"%s\"",
        name);
}

static void write_time(jobq__json *json, const char *key, int64_t attempts, int64_t us)
{
    if (attempts > 0)
        jobq__json_real(json, key, (double)us / 1e6);
    else
        jobq__json_null(json, key);
}

static void write_name(jobq__json *json, const jobq_name_metrics *metrics)
{
    jobq__json_open(json, NULL, '{');
    jobq__json_string(json, "name", metrics->name);
    jobq__json_string(json, "display_name", jobq_display_name(metrics->name));
    jobq__json_string(json, "queue", metrics->queue);
    jobq__json_int(json, "done", metrics->done);
    jobq__json_int(json, "failed", metrics->failed);
    write_time(json, "run_mean", metrics->runs, mean_run_us(metrics));
    write_time(json, "run_max", metrics->runs, metrics->run_max_us);
    write_time(json, "run_total", metrics->runs, metrics->run_sum_us);
    write_time(json, "cpu_time", metrics->measured, mean_cpu_us(metrics));
    jobq__json_limit(json, "peak_memory", metrics->usage.peak_kb * 1024);
    jobq__json_close(json, '}');
}

static int write_names(jobq__json *json, const jobq_name_metrics *list, size_t count, int order)
{
    row *rows = calloc(count + 1, sizeof(*rows));

    if (!rows)
        return JOBQ_ENOMEM;
    for (size_t i = 0; i < count; i++)
        rows[i] = (row){sort_key(&list[i], order), &list[i]};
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
    const int order = parse_order(request);
    jobq_name_metrics *list;
    int64_t minutes = 60, span_ms;
    size_t count;
    int rc = order < 0 ? order : jobq__request_minutes(request, &minutes);

    if (rc == 0)
        rc = jobq_queue_name_metrics(request->queue, jobq__request_string(request, "queue"),
                                     minutes, &list, &count, &span_ms);
    if (rc != 0)
        return rc;
    jobq__json_seconds(request->json, "span", span_ms);
    rc = write_names(request->json, list, count, order);
    jobq_name_metrics_free(list);
    return rc;
}

const jobq__route jobq__api_name_routes[] = {
    {"GET", "/api/names", .handle = list_names},
    {0},
};
