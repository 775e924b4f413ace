/* SPDX-License-Identifier: MIT
 *
 * Turns per-minute job metrics into the JSON for the dashboard's charts.
 */
#ifndef JOBQ_SERVER_CHART_H
#define JOBQ_SERVER_CHART_H

#include "server/request.h"
#include "server/snapshot.h"

/* The time axis: `points` intervals of `step` minutes. */
typedef struct {
    int64_t first_minute, current_minute, step, points;
} jobq__chart_axis;

/* The data behind a series: per-minute metrics in any order, and the backlog of each minute. */
typedef struct {
    const jobq_metrics *metrics;
    size_t count;
    const jobq__backlogs *backlogs;
} jobq__chart_data;

jobq__chart_axis jobq__chart_choose_axis(int64_t minutes);

/* Writes `series`, the list of the chart's points, and adds their metrics to `total`. The last
 * point shows `current_backlog`, or the recorded backlog if that is negative. */
void jobq__chart_write_series(jobq__json *json, const jobq__chart_data *source,
                              jobq__chart_axis axis, int64_t current_backlog, jobq_metrics *total);

void jobq__chart_write_activity(jobq__json *json, const jobq_metrics *metrics);

#endif
