/* SPDX-License-Identifier: MIT
 *
 * Records a queue's backlog about once a minute, for the dashboard.
 */
#ifndef JOBQ_CORE_METRICS_BACKLOG_H
#define JOBQ_CORE_METRICS_BACKLOG_H

#include "driver/driver.h"

/* ---- counting -------------------------------------------------------------------------------- */

/* A backlog is counted in steps, so that jobs can be dispatched in between. A job that changes its
 * state meanwhile may be counted twice or not at all. */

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

/* ---- sampling -------------------------------------------------------------------------------- */

/* The current or latest sample of a queue's backlog. */
typedef struct {
    jobq__backlog_count count;
    bool is_counting;             /* more pages of jobs remain to be counted */
    bool was_empty;               /* the last stored sample is 0, so another 0 is not written */
    int64_t started_ms, store_ms; /* the start, on the monotonic clock and on the store's */
    int64_t spent_us;             /* the time spent counting so far */
} jobq__backlog_sample;

/* Zero-initialise it. */
typedef struct {
    jobq__backlog_sample sample;
    int64_t due_ms; /* when to take the next step, on the monotonic clock */
} jobq__backlog_sampler;

/* Begins or continues a sample, and sets `due_ms`. `mono_ms` is the current time. Errors are
 * ignored and do not change the last error. */
void jobq__backlog_sampler_step(jobq__backlog_sampler *sampler, jobq__store *store,
                                jobq_slice queue, int64_t mono_ms);

#endif
