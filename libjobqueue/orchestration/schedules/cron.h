/* SPDX-License-Identifier: MIT
 *
 * Parses cron expressions and finds the times that they match. doc/guides/schedules.md describes
 * the syntax. This file knows nothing about time zones: a "local time" is what a wall clock shows,
 * counted in seconds from 1970-01-01 00:00.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_CRON_H
#define JOBQ_ORCHESTRATION_SCHEDULES_CRON_H

#include <jobqueue/statement.h>

/* In each set, bit i stands for the value i. Bit 0 of `days` stands for the month's last day. */
typedef struct {
    uint64_t minutes, hours, days, months, weekdays;
    /* Bit 7 * N + W stands for the Nth weekday W of the month, where N = 0 is the last one. */
    uint64_t nth_weekdays;
    /* The minute field starts with an asterisk. Such a schedule also runs in the hour that is
     * repeated when the clocks go back. */
    bool has_minute_wildcard;
    bool either_day; /* both day fields are restricted, so one of them suffices */
} jobq__cron;

/* Returns 0, or JOBQ_EINVAL if the expression is malformed or matches no date. */
int jobq__cron_parse(jobq_slice expression, jobq__cron *cron_out);
/* Returns the first matching local time at or after `local`, which must not be negative. */
int64_t jobq__cron_next(const jobq__cron *cron, int64_t local);
bool jobq__cron_matches_every_hour(const jobq__cron *cron);

#endif
