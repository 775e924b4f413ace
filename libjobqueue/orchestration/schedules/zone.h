/* SPDX-License-Identifier: MIT
 *
 * Reads time zones from the system's database, in the TZif format of RFC 8536. libc can use another
 * zone only by changing the variable TZ, which would affect every thread of the application.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_ZONE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_ZONE_H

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

/* The rule in the footer of a time zone file, such as "CET-1CEST,M3.5.0,M10.5.0/3" (RFC 8536,
 * section 3.3). It gives the zone's offsets after the last transition that the file lists. */
typedef struct {
    int64_t standard_offset, dst_offset; /* seconds ahead of UTC */
    bool has_dst;
    jobq__zone_change dst_start, dst_end;
} jobq__zone_rule;

/* A zone is a list of transitions, the times at which its offset from UTC changes. The tables point
 * into the file's contents. A zero-initialized zone is UTC. */
typedef struct {
    void *file;                        /* owned; NULL unless jobq__zone_load read a file */
    const unsigned char *times;        /* of the transitions, ascending */
    const unsigned char *type_indexes; /* for each transition, an index into `types` */
    const unsigned char *types;        /* each entry begins with an offset from UTC */
    size_t transition_count;
    size_t time_size; /* the bytes per entry of `times`: 4 or 8 */
    bool has_rule;
    jobq__zone_rule rule; /* applies after the last transition */
} jobq__zone;

/* Loads a zone from $TZDIR or /usr/share/zoneinfo. "UTC" and an absent name need no file. Returns
 * 0, JOBQ_EINVAL or JOBQ_ENOMEM. */
int jobq__zone_load(jobq_slice name, jobq__zone *zone_out);
/* Parses a file's contents, which the zone borrows. Returns false if they are invalid. */
bool jobq__zone_parse(jobq_slice file, jobq__zone *zone_out);
void jobq__zone_free(jobq__zone *zone);
/* Returns the period of constant offset that contains the Unix time `at`. */
jobq__zone_period jobq__zone_period_at(const jobq__zone *zone, int64_t at);

#endif
