/* SPDX-License-Identifier: MIT
 *
 * Counts a queue's backlog in steps, so that jobs can be dispatched in between. A job that changes
 * its state meanwhile may be counted twice or not at all.
 */
#ifndef JOBQ_CORE_BACKLOG_H
#define JOBQ_CORE_BACKLOG_H

#include "driver/driver.h"

enum { JOBQ__BACKLOG_PAGE_JOBS = 2000 };

typedef struct {
    int64_t total;
    int part; /* which jobs are being counted: JOBQ_BACKLOG_READY, _DELAYED and so on */
    /* Whether the fields below are set. They are the sort key of the last counted job, after which
     * the next page begins. Only the driver interprets them. */
    bool has_position;
    int64_t rank, time, seq;
    char lane[256];
    size_t lane_size;
} jobq__backlog_count; /* zero-initialise */

/* Continues until a page is full. Returns 1 if jobs remain, 0 if `total` is final, or an error. */
int jobq__backlog_count_step(jobq__backlog_count *count, jobq__store *store, jobq_slice queue);

#endif
