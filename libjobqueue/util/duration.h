/* SPDX-License-Identifier: MIT
 *
 * Parses the durations that people type.
 */
#ifndef JOBQ_UTIL_DURATION_H
#define JOBQ_UTIL_DURATION_H

#include <jobqueue/common.h>

#define JOBQ__DURATION_FORMAT "a duration such as 90s, 15m, 1h30m or 2d"
#define JOBQ__TIME_FORMAT \
    "a time with its UTC offset, such as 2026-11-30T10:00:00Z or 2026-11-30T11:00:00+01:00"
#define JOBQ__LOCAL_TIME_FORMAT "a local time such as \"2026-11-30 10:00\""

/* Parses numbers with the units w, d, h, m (or min), s and ms, in that order, or a bare number.
 * `unit_s` is the unit of *out and of a bare number, in seconds: with 3600, both "2" and "120m"
 * give 2. Only a bare number can be negative. Returns false if the text is invalid. */
bool jobq__duration_parse(const char *p, size_t n, double unit_s, double *out);
/* Whether the text is a bare number other than 0. A change of jobs refuses that as an age, because
 * a user who means seven days would select everything older than seven seconds. */
bool jobq__duration_lacks_unit(const char *string);

#endif
