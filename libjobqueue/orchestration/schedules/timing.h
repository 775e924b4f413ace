/* SPDX-License-Identifier: MIT
 *
 * Computes a schedule's ticks. They follow either a fixed interval or a cron expression in a time
 * zone. All times are Unix times in milliseconds.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_TIMING_H
#define JOBQ_ORCHESTRATION_SCHEDULES_TIMING_H

#include "orchestration/schedules/cron.h"
#include "orchestration/schedules/zone.h"

/* 9999-12-31T23:59:59Z. It is the next tick of a schedule that has no more ticks. */
#define JOBQ__NEVER_MS INT64_C(253402300799000)

/* The timing as the user wrote it. Either `cron` is present or `every_ms` is positive. */
typedef struct {
    jobq_slice cron, timezone;
    int64_t every_ms;
} jobq__timing_spec;

typedef struct {
    int64_t every_ms; /* 0 for a cron expression */
    jobq__cron cron;
    jobq__zone zone;
} jobq__timing;

/* Parses the expression and loads the zone. Returns 0, JOBQ_EINVAL or JOBQ_ENOMEM. Only a timing
 * that was loaded successfully must be freed. */
int jobq__timing_load(const jobq__timing_spec *spec, jobq__timing *timing_out);
void jobq__timing_free(jobq__timing *timing);
/* Returns the first tick after `after_ms`, which is not negative. An interval counts from there. */
int64_t jobq__timing_next(const jobq__timing *timing, int64_t after_ms);
/* Corrects a stored next tick after the clock was set back. If `next_ms` is more than two ticks
 * ahead, returns the first tick after `now_ms`, and otherwise `next_ms`. Allowing two ticks keeps a
 * small adjustment, such as from 12:00:01 to 11:59:59, from repeating the tick at 12:00. */
int64_t jobq__timing_limit_next(const jobq__timing *timing, int64_t next_ms, int64_t now_ms);
/* Skips all but the last `count` ticks from `first_ms` (a tick) to `now_ms`, and returns the first
 * that remains. For hourly ticks from 1:00 to 5:30 and a count of 2, that is 4:00. The cost grows
 * only logarithmically with the number of skipped ticks. */
int64_t jobq__timing_skip_to_last(const jobq__timing *timing, int64_t first_ms, int64_t now_ms,
                                  int count);
/* Counts the ticks from `first_ms` (a tick) that are before `end_ms`. For a cron expression it
 * stops at 1000. */
int64_t jobq__timing_count(const jobq__timing *timing, int64_t first_ms, int64_t end_ms);

#endif
