/* SPDX-License-Identifier: MIT
 *
 * The dashboard's charts and totals, its list of queues, and the health check. Their counts come
 * from the snapshot.
 */
#include <jobqueue/error.h>
#include <string.h>

#include "server/cache/sampler.h"
#include "server/cache/snapshot.h"
#include "server/request.h"
#include "server/routes/api.h"
#include "server/routes/background.h"
#include "util/clock.h"
#include "util/str.h"

/* The time axis: `points` intervals of `step` minutes. */
typedef struct {
    int64_t first_minute, current_minute, step, points;
} chart_axis;

/* The data behind a series: per-minute metrics in any order, and the backlog of each minute. */
typedef struct {
    const jobq_metrics *metrics;
    size_t count;
    int64_t read_at_ms; /* of the metrics */
    const jobq__backlogs *backlogs;
} chart_data;

enum { MAX_POINTS = 120 };

/* Returns the locked snapshot. If the store is down, fails the request and returns NULL. A store
 * that has not been checked yet does not count as down. */
static const jobq__snapshot *lock_snapshot(jobq__request *request)
{
    const jobq__snapshot *snapshot =
        jobq__sampler_lock(request->server->sampler, JOBQ__SAMPLE_QUEUES);

    if (snapshot->store_error[0] == '\0')
        return snapshot;
    jobq__request_fail(request, 503, "store_unavailable", "%s", snapshot->store_error);
    jobq__sampler_unlock(request->server->sampler);
    return NULL;
}

static void write_sample_time(jobq__json *json, const jobq__snapshot *snapshot)
{
    const int64_t at_ms = snapshot->sampled_at_ms;

    jobq__json_time(json, "sampled_at", at_ms);
    jobq__json_seconds(json, "sample_age", at_ms ? jobq__clock_wall_ms() - at_ms : -1);
}

/* ---- charts ---------------------------------------------------------------------------------- */

/* Turns per-minute job metrics into the JSON for the dashboard's charts. Each point sums up an
 * interval of one or more minutes:
 *
 *     {"at": ..., "backlog": 12, "done": 340, "failed": 2, "wait_mean": 0.004, ...} */

/* Divides the last `minutes` into at most MAX_POINTS intervals. They start at multiples of the
 * step, so that past points do not change between requests. */
static chart_axis choose_axis(int64_t minutes)
{
    chart_axis axis = {.current_minute = jobq__clock_wall_ms() / JOBQ__MINUTE_MS,
                       .step = (minutes + MAX_POINTS - 1) / MAX_POINTS};

    axis.points = minutes / axis.step;
    axis.first_minute = (axis.current_minute / axis.step - axis.points + 1) * axis.step;
    return axis;
}

static int64_t count_durations(const int64_t *buckets)
{
    int64_t count = 0;

    for (size_t i = 0; i < JOBQ_RUN_BUCKETS; i++)
        count += buckets[i];
    return count;
}

static void write_mean(jobq__json *json, const char *key, const int64_t *buckets, int64_t sum_us)
{
    const int64_t count = count_durations(buckets);

    if (count > 0)
        jobq__json_real(json, key, (double)sum_us / (double)count / 1e6);
    else
        jobq__json_null(json, key);
}

/* Writes the bounds of the bucket that contains a percentile, because the histogram does not say
 * where in that bucket it lies. Bucket i ends at 2^i ms, and the last one has no end. */
static void write_percentile(jobq__json *json, const char *key, const int64_t *buckets, int percent)
{
    /* The p95 of 200 durations has the rank 190. The loop counts down to its bucket. */
    double rank = (double)count_durations(buckets) * percent / 100;
    size_t i = 0;

    if (rank <= 0) {
        jobq__json_null(json, key);
        return;
    }
    while (i + 1 < JOBQ_RUN_BUCKETS && rank > (double)buckets[i])
        rank -= (double)buckets[i++];

    jobq__json_open(json, key, '{');
    jobq__json_seconds(json, "from", (INT64_C(1) << i) / 2);
    jobq__json_seconds(json, "to", i + 1 < JOBQ_RUN_BUCKETS ? INT64_C(1) << i : -1);
    jobq__json_close(json, '}');
}

static void write_activity(jobq__json *json, const jobq_metrics *metrics)
{
    jobq__json_int(json, "done", metrics->counts[JOBQ_METRIC_DONE]);
    jobq__json_int(json, "failed", jobq__metrics_failed_attempts(metrics));
    write_mean(json, "wait_mean", metrics->waits, metrics->wait_sum_us);
    write_percentile(json, "wait_p50", metrics->waits, 50);
    write_percentile(json, "wait_p95", metrics->waits, 95);
    write_percentile(json, "wait_p99", metrics->waits, 99);
    write_mean(json, "run_mean", metrics->runs, metrics->run_sum_us);
    write_percentile(json, "run_p50", metrics->runs, 50);
    write_percentile(json, "run_p95", metrics->runs, 95);
    write_percentile(json, "run_p99", metrics->runs, 99);
}

/* Returns the highest backlog that workers recorded in an interval, or -1 if there is none. The
 * newest interval can end in the future. */
static int64_t highest_recorded_backlog(const jobq__backlogs *backlogs, int64_t first_minute,
                                        int64_t last_minute)
{
    int64_t highest = -1;

    for (int64_t minute = first_minute; minute <= last_minute && minute <= backlogs->last_minute;
         minute++) {
        const int64_t backlog = backlogs->values[minute - backlogs->first_minute];

        if (backlog > highest)
            highest = backlog;
    }
    return highest;
}

/* Writes the chart's point for an interval, and adds its metrics to `total`. A negative `backlog`
 * is unknown. */
static void write_point(jobq__json *json, const chart_data *source, int64_t first_minute,
                        int64_t last_minute, int64_t backlog, jobq_metrics *total)
{
    const int64_t from_ms = first_minute * JOBQ__MINUTE_MS, to_ms = last_minute * JOBQ__MINUTE_MS;
    jobq_metrics sum = {0};

    for (size_t i = 0; i < source->count; i++)
        if (source->metrics[i].at_ms >= from_ms && source->metrics[i].at_ms <= to_ms)
            jobq__metrics_sum(&sum, &source->metrics[i]);
    jobq__metrics_sum(total, &sum);

    jobq__json_open(json, NULL, '{');
    jobq__json_time(json, "at", from_ms);
    if (backlog < 0)
        jobq__json_null(json, "backlog");
    else
        jobq__json_int(json, "backlog", backlog);
    write_activity(json, &sum);
    jobq__json_close(json, '}');
}

/* Writes `series`, the list of the chart's points, and adds their metrics to `total`. The last
 * point also considers `current_backlog`, which no worker may have recorded yet. */
static void write_series(jobq__json *json, const chart_data *source, chart_axis axis,
                         int64_t current_backlog, jobq_metrics *total)
{
    jobq__json_open(json, "series", '[');
    for (int64_t first = axis.first_minute; first <= axis.current_minute; first += axis.step) {
        const int64_t last = first + axis.step - 1;
        const bool includes_now = last >= axis.current_minute;
        const int64_t recorded = highest_recorded_backlog(source->backlogs, first, last);
        const int64_t backlog =
            includes_now && current_backlog > recorded ? current_backlog : recorded;

        write_point(json, source, first, last, backlog, total);
    }
    jobq__json_close(json, ']');
}

/* ---- the overview ---------------------------------------------------------------------------- */

/* Reads the past backlogs of the queue `name`, or of all queues if that is NULL. The latter is
 * slow, so its result is cached until the next minute. */
static int read_backlogs(jobq__request *request, const char *name, chart_axis axis,
                         jobq__backlogs *out)
{
    jobq__backlogs *cached = &request->server->backlogs;
    int rc;

    if (!name && cached->first_minute == axis.first_minute &&
        cached->last_minute == axis.current_minute) {
        *out = *cached;
        return 0;
    }

    out->first_minute = axis.first_minute;
    out->last_minute = axis.current_minute;
    rc = jobq_queue_backlogs(request->queue, name, axis.first_minute,
                             (size_t)(axis.current_minute - axis.first_minute + 1), out->values);
    if (rc == 0 && !name)
        *cached = *out;
    return rc;
}

/* The minute keeps a restart of the workers from raising a warning on every screen. */
static bool is_unserved(const jobq__queue_sample *queue)
{
    return queue->workers.total == 0 && queue->health.oldest_due.age_ms > JOBQ__MINUTE_MS;
}

static void write_oldest_due(jobq__json *json, const jobq__queue_sample *queue)
{
    jobq__json_seconds(json, "oldest_due_age", queue ? queue->health.oldest_due.age_ms : -1);
    jobq__json_string(json, "oldest_due_queue", queue ? queue->name : NULL);
    jobq__json_string(json, "waiting_for",
                      queue ? jobq_health_waiting_for(&queue->health, queue->workers) : NULL);
}

static void write_overview(jobq__json *json, const jobq__snapshot *snapshot, const char *name,
                           const chart_data *data, chart_axis axis)
{
    jobq_metrics total = {0}; /* of the whole period; write_series adds it up */
    const jobq__totals totals = jobq__snapshot_totals(snapshot, name);
    const int64_t *stats = totals.stats;

    write_sample_time(json, snapshot);
    jobq__json_int(json, "minutes", axis.points * axis.step);
    jobq__json_seconds(json, "step", axis.step * JOBQ__MINUTE_MS);
    jobq__json_int(json, "workers_in_maintenance", snapshot->workers.in_maintenance);
    jobq__json_open(json, "unserved", '[');
    for (size_t i = 0; i < snapshot->count; i++)
        if (is_unserved(snapshot->queues[i]))
            jobq__json_string(json, NULL, snapshot->queues[i]->name);
    jobq__json_close(json, ']');
    jobq__json_time(json, "series_end", data->read_at_ms);
    write_series(json, data, axis, stats[JOBQ_STAT_BACKLOG], &total);

    jobq__json_open(json, "totals", '{');
    jobq__json_int(json, "queues", totals.queues);
    jobq__json_int(json, "ready", stats[JOBQ_STAT_READY]);
    jobq__json_int(json, "delayed", stats[JOBQ_STAT_DELAYED]);
    jobq__json_int(json, "retrying", stats[JOBQ_STAT_RETRYING]);
    jobq__json_int(json, "blocked", stats[JOBQ_STAT_BLOCKED]);
    jobq__json_int(json, "reserved", stats[JOBQ_STAT_RESERVED]);
    jobq__json_int(json, "dead", stats[JOBQ_STAT_DEAD]);
    jobq__json_int(json, "cancelled", stats[JOBQ_STAT_CANCELLED]);
    jobq__json_int(json, "backlog", stats[JOBQ_STAT_BACKLOG]);
    jobq__json_int(json, "recently_dead", totals.recently_dead);
    jobq__json_int(json, "recently_handed_over", totals.recently_handed_over);
    write_oldest_due(json, totals.oldest);
    write_activity(json, &total);
    jobq__json_close(json, '}');
}

static int read_period(jobq__request *request, int64_t *minutes)
{
    const int rc = jobq__request_minutes(request, minutes);

    if (rc == 0 && *minutes != 60 && *minutes != 360 && *minutes != 1440)
        return jobq__request_fail(request, 400, "invalid_argument",
                                  "minutes must be 60, 360 or 1440, got %lld", (long long)*minutes);
    return rc;
}

/* The dashboard opens with the overview. This starts computing the slow replies of its other pages,
 * so that they are ready when the user gets there. */
static void prepare_other_pages(jobq__server *server)
{
    jobq__background_start_if_due(server, &jobq__dead_groups_reply);
    jobq__background_start_if_due(server, &jobq__doctor_reply);
}

static int get_overview(jobq__request *request)
{
    const char *name = jobq__request_string(request, "queue");
    const jobq__snapshot *snapshot;
    jobq_metrics *queue_metrics = NULL;
    jobq_limits *pauses = NULL;
    jobq__backlogs backlogs;
    chart_axis axis;
    size_t metric_count = 0;
    int64_t minutes = JOBQ__HOUR_MINUTES;
    int rc = read_period(request, &minutes);

    /* To save memory, the snapshot has a day of metrics only for the sum of all queues. Those of
     * one queue are read from the store, which takes the same time however many jobs it has. */
    if (rc == 0 && name)
        rc = jobq_queue_metrics(request->queue, name, strlen(name), minutes, &queue_metrics,
                                &metric_count);
    axis = choose_axis(minutes);
    if (rc >= 0)
        rc = read_backlogs(request, name, axis, &backlogs);
    if (rc >= 0)
        rc = jobq_queue_pauses(request->queue, name, name ? strlen(name) : 0, &pauses);
    if (rc < 0) {
        jobq_metrics_free(queue_metrics);
        return rc;
    }

    snapshot = lock_snapshot(request);
    if (snapshot) {
        const chart_data all_queues = {snapshot->minutes, JOBQ__DAY_MINUTES,
                                       snapshot->sampled_at_ms, &backlogs};
        const chart_data one_queue = {queue_metrics, metric_count, jobq__clock_wall_ms(),
                                      &backlogs};

        write_overview(request->json, snapshot, name, name ? &one_queue : &all_queues, axis);
        jobq_pauses_fields(pauses, "pauses", JOBQ__JSON_FIELDS(request->json));
        jobq__sampler_unlock(request->server->sampler);
    }
    jobq_metrics_free(queue_metrics);
    jobq_limits_free(pauses);
    prepare_other_pages(request->server);
    return snapshot ? 0 : JOBQ_ECONNECT;
}

/* ---- the list of queues ---------------------------------------------------------------------- */

static void write_queue(jobq__json *json, const jobq__snapshot *snapshot,
                        const jobq__queue_sample *queue)
{
    const jobq_limits *pauses =
        queue->health.stats[JOBQ_STAT_PAUSED] ? snapshot->paused_queues : NULL;
    const int64_t hour_ago = jobq__clock_wall_ms() / JOBQ__MINUTE_MS - JOBQ__HOUR_MINUTES;
    int64_t done = 0, failed = 0;

    for (size_t i = 0; i < JOBQ__HOUR_MINUTES; i++)
        if (queue->last_hour[i].minute > hour_ago) {
            done += queue->last_hour[i].done;
            failed += queue->last_hour[i].failed;
        }

    jobq__json_open(json, NULL, '{');
    jobq_health_fields(queue->name, &queue->health, queue->workers, JOBQ__JSON_FIELDS(json));
    jobq_queue_pause_fields(jobq_limits_find_pause(pauses, queue->name), JOBQ__JSON_FIELDS(json));
    jobq__json_int(json, "done", done);
    jobq__json_int(json, "failed", failed);
    jobq__api_write_pace(json, queue->pace);
    jobq__json_close(json, '}');
}

/* Lists a page of the queues whose names contain `search`. The cursor (`after` and `next`) is the
 * last name listed. The loop continues beyond the page to count all matches. */
static int list_queues(jobq__request *request)
{
    const char *search = jobq__request_string(request, "search");
    const char *after = jobq__request_string(request, "after");
    const char *last = NULL;
    const jobq__snapshot *snapshot;
    const int limit = jobq__api_limit(request);
    int64_t total = 0, matches_after_cursor = 0;

    if (limit < 0)
        return JOBQ_EINVAL;
    snapshot = lock_snapshot(request);
    if (!snapshot)
        return JOBQ_ECONNECT;
    jobq__json_open(request->json, "queues", '[');
    for (size_t i = 0; i < snapshot->count; i++) {
        const jobq__queue_sample *queue = snapshot->queues[i];

        if (!queue->has_stats ||
            (search && !jobq__str_icontains(queue->name, strlen(queue->name), search)))
            continue;
        total++;
        if (after && strcmp(queue->name, after) <= 0)
            continue;
        matches_after_cursor++;
        if (matches_after_cursor > limit)
            continue;
        write_queue(request->json, snapshot, queue);
        last = queue->name;
    }

    jobq__json_close(request->json, ']');
    jobq__json_int(request->json, "total", total);
    jobq__json_string(request->json, "next", matches_after_cursor > limit ? last : NULL);
    write_sample_time(request->json, snapshot);
    jobq__sampler_unlock(request->server->sampler);
    return 0;
}

/* ---- the health check ------------------------------------------------------------------------ */

/* Reports whether the store was up at the sampler's last check. This route needs no access token,
 * so it neither queries the store nor reveals the store's error message. */
static int get_health(jobq__request *request)
{
    jobq__sampler *sampler = request->server->sampler;
    const bool is_up = jobq__sampler_lock(sampler, JOBQ__SAMPLE_HEALTH)->is_store_up;

    jobq__sampler_unlock(sampler);
    if (!is_up)
        return jobq__request_fail(request, 503, "store_unavailable", "the store is not reachable");
    jobq__json_string(request->json, "status", "ok");
    return 0;
}

const jobq__route jobq__overview_routes[] = {
    {"GET", "/api/overview", .handle = get_overview},
    {"GET", "/api/queues", .handle = list_queues, .never_blocks = true},
    {"GET", "/health", .handle = get_health, .never_blocks = true, .no_token = true},
    {0},
};
