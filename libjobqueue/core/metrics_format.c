/* SPDX-License-Identifier: MIT */
#include "core/metrics_format.h"

#include "core/activity_log.h"
#include "util/error.h"

/* The counters that almost every job changes come first, so that they share one entry. */
int64_t *jobq__metrics_counter(jobq_metrics *metrics, size_t number)
{
    enum { COUNTS = 2, RUNS = COUNTS + JOBQ_METRICS, WAITS = RUNS + JOBQ_RUN_BUCKETS };

    if (number < COUNTS)
        return number == 0 ? &metrics->run_sum_us : &metrics->wait_sum_us;
    if (number < RUNS)
        return &metrics->counts[number - COUNTS];
    if (number < WAITS)
        return &metrics->runs[number - RUNS];
    return number < JOBQ__METRIC_COUNTERS ? &metrics->waits[number - WAITS] : NULL;
}

/* Appends the cell's entries for the activity log to `out`. An entry holds only four counters
 * (JOBQ_ACTIVITY_SUMS), so the entry with label 0 gets counters 0 to 3, label 1 gets 4 to 7, and so
 * on. The labels are in a static array because an entry only points to its label. */
static void collect_entries(jobq__metrics_cell *cell, jobq__buf *out)
{
    static const uint8_t labels[] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14};
    _Static_assert(sizeof(labels) * JOBQ_ACTIVITY_SUMS >= JOBQ__METRIC_COUNTERS, "too few labels");

    for (size_t label = 0; label < sizeof(labels); label++) {
        jobq_activity entry = {.kind = JOBQ_ACTIVITY_METRICS,
                               .queue = cell->queue,
                               .label = {&labels[label], 1},
                               .at_ms = cell->metrics.at_ms,
                               .weight = 1,
                               .data = {"", 0}};
        bool is_empty = true;

        for (size_t i = 0; i < JOBQ_ACTIVITY_SUMS; i++) {
            const int64_t *counter =
                jobq__metrics_counter(&cell->metrics, label * JOBQ_ACTIVITY_SUMS + i);

            entry.sums[i] = counter ? *counter : 0;
            is_empty = is_empty && entry.sums[i] == 0;
        }
        if (!is_empty)
            jobq__buf_add(out, &entry, sizeof(entry));
    }
}

int jobq__metrics_write_cells(jobq__store *store, jobq__metrics_cell *cells, size_t cell_count)
{
    jobq__buf entries = {0};
    size_t count;
    int rc;

    for (size_t i = 0; i < cell_count; i++)
        collect_entries(&cells[i], &entries);
    count = entries.n / sizeof(jobq_activity);
    jobq__activity_sort((void *)entries.p, count);
    rc = entries.failed ? jobq__error_nomem()
                        : jobq__store_add_activity(store, (void *)entries.p, count);
    jobq__buf_free(&entries);
    return rc;
}
