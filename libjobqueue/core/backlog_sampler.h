/* SPDX-License-Identifier: MIT
 *
 * Records a queue's backlog about once a minute, for the dashboard.
 */
#ifndef JOBQ_CORE_BACKLOG_SAMPLER_H
#define JOBQ_CORE_BACKLOG_SAMPLER_H

#include "core/backlog.h"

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
