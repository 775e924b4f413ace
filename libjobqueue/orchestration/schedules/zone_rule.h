/* SPDX-License-Identifier: MIT
 *
 * The rule in the footer of a time zone file, such as "CET-1CEST,M3.5.0,M10.5.0/3" (RFC 8536,
 * section 3.3). It gives the zone's offsets after the last transition that the file lists.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_ZONE_RULE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_ZONE_RULE_H

#include <jobqueue/statement.h>

/* A stretch of Unix time, from `start` up to but excluding `end`, in which local time is `offset`
 * seconds ahead of UTC. INT64_MIN and INT64_MAX mean that it is unbounded. */
typedef struct {
    int64_t start, end, offset;
} jobq__zone_period;

/* A yearly change of the clocks. */
typedef struct {
    /* How the date is written:
     * - 'M': as month, week and weekday;
     * - 'J': as a day of the year from 1, never counting February 29;
     * - 'n': as a day of the year from 0, counting February 29. */
    char kind;
    int month, week; /* week 5 is the last */
    int day;         /* the weekday, or the day of the year */
    int64_t seconds; /* after local midnight; may be negative or exceed a day */
} jobq__zone_change;

typedef struct {
    int64_t standard_offset, dst_offset; /* seconds ahead of UTC */
    bool has_dst;
    jobq__zone_change dst_start, dst_end;
} jobq__zone_rule;

/* Returns false if the text is malformed. */
bool jobq__zone_rule_parse(jobq_slice text, jobq__zone_rule *rule_out);
/* Returns the period that contains the Unix time `at`. */
jobq__zone_period jobq__zone_rule_period(const jobq__zone_rule *rule, int64_t at);

#endif
