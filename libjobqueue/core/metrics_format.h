/* SPDX-License-Identifier: MIT
 *
 * The stored form of a queue's metrics.
 */
#ifndef JOBQ_CORE_METRICS_FORMAT_H
#define JOBQ_CORE_METRICS_FORMAT_H

#include <jobqueue/inspect.h>

#include "driver/driver.h"

/* The metrics of one queue in one minute. */
typedef struct {
    jobq_slice queue;
    jobq_metrics metrics;
} jobq__metrics_cell;

/* In the store, a jobq_metrics is a flat list of this many counters. */
enum { JOBQ__METRIC_COUNTERS = 2 + JOBQ_METRICS + 2 * JOBQ_RUN_BUCKETS };
/* Returns the field at position `number` of that list, or NULL beyond its end. */
int64_t *jobq__metrics_counter(jobq_metrics *metrics, size_t number);

/* Adds the cells to the stored metrics in one write. Returns 0 or an error code. */
int jobq__metrics_write_cells(jobq__store *store, jobq__metrics_cell *cells, size_t cell_count);

#endif
