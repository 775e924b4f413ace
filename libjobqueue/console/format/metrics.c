/* SPDX-License-Identifier: MIT
 *
 * Prints the totals of a queue's per-minute metrics as a table row.
 */
#include <string.h>

#include "console/console.h"

static jobq_metrics sum_metrics(const jobq__cli_metrics *metrics)
{
    jobq_metrics sum = {0};

    for (size_t i = 0; i < metrics->count; i++) {
        for (int k = 0; k < JOBQ_METRICS; k++)
            sum.counts[k] += metrics->list[i].counts[k];
        for (int k = 0; k < JOBQ_RUN_BUCKETS; k++)
            sum.runs[k] += metrics->list[i].runs[k];
    }
    return sum;
}

/* Formats the bucket that contains the quantile, such as "<= 64 ms", or "-" if no job ran. */
static const char *format_quantile(jobq__cli *cli, const jobq_metrics *m, double quantile)
{
    int64_t all = 0, below = 0;
    int i;

    for (i = 0; i < JOBQ_RUN_BUCKETS; i++)
        all += m->runs[i];
    if (all == 0)
        return "-";
    for (i = 0; i < JOBQ_RUN_BUCKETS; i++) {
        below += m->runs[i];
        if ((double)below >= quantile * (double)all)
            break;
    }
    if (i + 1 >= JOBQ_RUN_BUCKETS)
        return jobq__cli_format(cli, "> %s",
                                jobq__cli_duration(cli, INT64_C(1) << (JOBQ_RUN_BUCKETS - 2)));
    return jobq__cli_format(cli, "<= %s", jobq__cli_duration(cli, INT64_C(1) << i));
}

void jobq__cli_metrics_titles(jobq__cli *cli, jobq__table *t)
{
    jobq__table_begin(t, cli, "QUEUE", ">PUSHED", ">DONE", ">FAILED", ">RETRIED", ">CRASHED",
                      ">RELEASED", ">TIMED OUT", ">P50 TIME", ">P95 TIME", (char *)NULL);
}

void jobq__cli_metrics_row(jobq__cli *cli, jobq__table *t, const char *queue,
                           const jobq__cli_metrics *metrics)
{
    const jobq_metrics sum = sum_metrics(metrics);

    jobq__table_add(t, jobq__cli_sanitize(cli, queue, strlen(queue)));
    for (int k = 0; k < JOBQ_METRICS; k++)
        jobq__table_addf(t, "%lld", (long long)sum.counts[k]);
    jobq__table_add(t, format_quantile(cli, &sum, 0.5));
    jobq__table_add(t, format_quantile(cli, &sum, 0.95));
}
