/* SPDX-License-Identifier: MIT
 *
 * Turns per-minute job metrics into the JSON for the dashboard's charts. Each point sums up an
 * interval of one or more minutes:
 *
 *     {"at": ..., "backlog": 12, "done": 340, "failed": 2, "wait_p50": 0.004, ...}
 */
#include "server/chart.h"

#include "util/clock.h"

enum { MAX_POINTS = 120 };

/* Divides the last `minutes` into at most MAX_POINTS intervals. They start at multiples of the
 * step, so that past points do not change between requests. */
jobq__chart_axis jobq__chart_choose_axis(int64_t minutes)
{
    jobq__chart_axis axis = {.current_minute = jobq__clock_wall_ms() / JOBQ__MINUTE_MS,
                             .step = (minutes + MAX_POINTS - 1) / MAX_POINTS};

    axis.points = minutes / axis.step;
    axis.first_minute = (axis.current_minute / axis.step - axis.points + 1) * axis.step;
    return axis;
}

/* Estimates a percentile (`fraction` is 0.95 for p95) of a histogram whose bucket i counts the
 * durations from 2^(i-1) to 2^i ms. It interpolates within a bucket, as Prometheus does. Returns -1
 * for an empty histogram. */
static double estimate_percentile_ms(const int64_t *buckets, double fraction)
{
    double rank = 0, lower_ms = 0, upper_ms = 1;

    /* The p95 of 200 durations has the rank 190. The second loop counts down to its bucket. */
    for (size_t i = 0; i < JOBQ_RUN_BUCKETS; i++)
        rank += (double)buckets[i] * fraction;
    if (rank <= 0)
        return -1;

    for (size_t i = 0; i + 1 < JOBQ_RUN_BUCKETS; i++) {
        if (rank <= (double)buckets[i])
            return lower_ms + (upper_ms - lower_ms) * rank / (double)buckets[i];
        rank -= (double)buckets[i];
        lower_ms = upper_ms;
        upper_ms *= 2;
    }
    return lower_ms; /* the last bucket has no upper bound */
}

static void write_percentile(jobq__json *json, const char *key, const int64_t *buckets,
                             double fraction)
{
    const double ms = estimate_percentile_ms(buckets, fraction);

    /* The histogram does not resolve less than a millisecond, so this rounds up. */
    jobq__json_seconds(json, key, ms < 0 ? -1 : (int64_t)(ms + 0.999));
}

void jobq__chart_write_activity(jobq__json *json, const jobq_metrics *metrics)
{
    jobq__json_int(json, "done", metrics->counts[JOBQ_METRIC_DONE]);
    jobq__json_int(json, "failed", metrics->counts[JOBQ_METRIC_FAILED]);
    write_percentile(json, "wait_p50", metrics->waits, 0.50);
    write_percentile(json, "wait_p95", metrics->waits, 0.95);
    write_percentile(json, "wait_p99", metrics->waits, 0.99);
    write_percentile(json, "run_p50", metrics->runs, 0.50);
    write_percentile(json, "run_p95", metrics->runs, 0.95);
    write_percentile(json, "run_p99", metrics->runs, 0.99);
}

/* Returns the last backlog that workers recorded in an interval, or -1 if they recorded nothing. */
static int64_t last_recorded_backlog(const jobq__backlogs *backlogs, int64_t first_minute,
                                     int64_t last_minute)
{
    for (int64_t minute = last_minute; minute >= first_minute; minute--) {
        const int64_t backlog = backlogs->values[minute - backlogs->first_minute];

        if (backlog >= 0)
            return backlog;
    }
    return -1;
}

/* Writes the chart's point for an interval, and adds its metrics to `total`. A negative `backlog`
 * is unknown. */
static void write_point(jobq__json *json, const jobq__chart_data *source, int64_t first_minute,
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
    jobq__chart_write_activity(json, &sum);
    jobq__json_close(json, '}');
}

void jobq__chart_write_series(jobq__json *json, const jobq__chart_data *source,
                              jobq__chart_axis axis, int64_t current_backlog, jobq_metrics *total)
{
    jobq__json_open(json, "series", '[');
    for (int64_t first = axis.first_minute; first <= axis.current_minute; first += axis.step) {
        const int64_t last = first + axis.step - 1;
        const bool includes_now = last >= axis.current_minute;
        const int64_t backlog = includes_now && current_backlog >= 0
                                    ? current_backlog
                                    : last_recorded_backlog(source->backlogs, first, last);

        write_point(json, source, first, last, backlog, total);
    }
    jobq__json_close(json, ']');
}
