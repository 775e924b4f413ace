/* SPDX-License-Identifier: MIT
 *
 * A TZif file lists transitions, each with a type that holds the new offset. Since version 2, a
 * block with 32-bit times is followed by one with 64-bit times, and by a rule for all later years.
 */
#include "orchestration/schedules/zone.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "driver/driver.h"
#include "util/alloc.h"
#include "util/error.h"

enum { HEADER_SIZE = 44, VERSION_OFFSET = 4, COUNTS_OFFSET = 20, TYPE_SIZE = 6 };
/* The header's 32-bit table lengths, in the order in which the file has them. */
enum { UT_COUNT, STD_COUNT, LEAP_COUNT, TIME_COUNT, TYPE_COUNT, CHAR_COUNT, COUNTS };
enum { MAX_FILE_SIZE = 65536, MAX_UTC_OFFSET_SECONDS = 26 * 3600 };

static int64_t transition_time(const jobq__zone *zone, size_t i)
{
    return jobq__read_int_be(zone->times + i * zone->time_size, zone->time_size);
}

/* Returns seconds ahead of UTC. The built-in zone UTC has no tables. */
static int64_t utc_offset_of_type(const jobq__zone *zone, size_t type)
{
    return zone->types ? jobq__read_int_be(zone->types + type * TYPE_SIZE, 4) : 0;
}

/* ---- parsing --------------------------------------------------------------------------------- */

static bool has_valid_tables(const jobq__zone *zone, size_t type_count)
{
    for (size_t i = 0; i < type_count; i++)
        if (llabs(utc_offset_of_type(zone, i)) > MAX_UTC_OFFSET_SECONDS)
            return false;
    for (size_t i = 0; i < zone->transition_count; i++)
        if (zone->type_indexes[i] >= type_count ||
            (i > 0 && transition_time(zone, i) < transition_time(zone, i - 1)))
            return false;
    return type_count > 0;
}

/* Reads one header and its data, and removes them from `rest`. */
static bool read_block(jobq_slice *rest, size_t time_size, jobq__zone *zone)
{
    const unsigned char *header = rest->p;
    uint64_t counts[COUNTS], size;

    if (rest->n < HEADER_SIZE || memcmp(header, "TZif", 4) != 0)
        return false;
    for (size_t i = 0; i < COUNTS; i++)
        counts[i] = (uint32_t)jobq__read_int_be(header + COUNTS_OFFSET + 4 * i, 4);
    size = HEADER_SIZE + counts[TIME_COUNT] * (time_size + 1) + counts[TYPE_COUNT] * TYPE_SIZE +
           counts[CHAR_COUNT] + counts[STD_COUNT] + counts[UT_COUNT];

    /* Zones that count leap seconds, such as right/Europe/Berlin, are rejected, because the store's
     * clock does not count them. */
    if (counts[LEAP_COUNT] > 0 || size > rest->n)
        return false;
    zone->time_size = time_size;
    zone->transition_count = (size_t)counts[TIME_COUNT];
    zone->times = header + HEADER_SIZE;
    zone->type_indexes = zone->times + zone->transition_count * time_size;
    zone->types = zone->type_indexes + zone->transition_count;
    *rest = jobq__slice(header + size, rest->n - (size_t)size);
    return has_valid_tables(zone, (size_t)counts[TYPE_COUNT]);
}

/* The footer is a rule, possibly empty, between two newlines. */
static bool read_footer(jobq_slice rest, jobq__zone *zone)
{
    const char *text = rest.p;

    if (rest.n < 2 || text[0] != '\n' || text[rest.n - 1] != '\n')
        return false;
    zone->has_rule = rest.n > 2;
    return !zone->has_rule || jobq__zone_rule_parse(jobq__slice(text + 1, rest.n - 2), &zone->rule);
}

bool jobq__zone_parse(jobq_slice file, jobq__zone *zone_out)
{
    jobq_slice rest = file;
    jobq__zone zone = {0};

    if (!read_block(&rest, /* time_size */ 4, &zone))
        return false;
    /* Version 1 has the version byte 0. In later versions, the second block replaces the first. */
    if (((const char *)file.p)[VERSION_OFFSET] != 0 &&
        !(read_block(&rest, /* time_size */ 8, &zone) && read_footer(rest, &zone)))
        return false;
    *zone_out = zone;
    return true;
}

/* ---- loading --------------------------------------------------------------------------------- */

/* Whether the name is safe to use as a path. Dots are rejected, so that it cannot leave the zone
 * directory. "localtime" is rejected because it differs between hosts. */
static bool is_zone_name(jobq_slice name)
{
    static const char allowed[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+-_/";
    const char *text = name.p;

    for (size_t i = 0; i < name.n; i++)
        if (!memchr(allowed, text[i], sizeof(allowed) - 1))
            return false;
    return name.n > 0 && text[0] != '/' && !jobq__slice_equal(name, jobq__slice_text("localtime"));
}

/* Returns the number of bytes read, or -1 with errno set. */
static ssize_t read_zone_file(const char *path, void *out)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t n;
    int cause;

    if (fd < 0)
        return -1;
    n = read(fd, out, MAX_FILE_SIZE);
    cause = errno;
    close(fd);
    errno = cause;
    return n;
}

int jobq__zone_load(jobq_slice name, jobq__zone *zone_out)
{
    const char *directory = getenv("TZDIR"), *text = name.p, *cause;
    const int length = (int)name.n;
    char path[PATH_MAX];
    void *file;
    ssize_t n;

    if (!name.p || jobq__slice_equal(name, jobq__slice_text("UTC"))) {
        *zone_out = (jobq__zone){0};
        return 0;
    }

    if (!is_zone_name(name))
        return jobq__error_invalid(
            "timezone", "invalid time zone \"%.*s\": expected an IANA name such as Europe/Berlin",
            length, text);
    snprintf(path, sizeof(path), "%s/%.*s",
             directory && *directory ? directory : "/usr/share/zoneinfo", length, text);
    file = jobq__alloc(MAX_FILE_SIZE);
    if (!file)
        return jobq__error_nomem();

    n = read_zone_file(path, file);
    if (n >= 0 && jobq__zone_parse(jobq__slice(file, (size_t)n), zone_out)) {
        zone_out->file = file;
        return 0;
    }
    cause = n < 0 ? strerror(errno) : "not a supported TZif file";
    jobq__free(file);
    return jobq__error_invalid("timezone",
                               "unknown time zone \"%.*s\" (%s: %s); use an IANA name such as "
                               "Europe/Berlin, and install the package tzdata",
                               length, text, path, cause);
}

void jobq__zone_free(jobq__zone *zone)
{
    jobq__free(zone->file);
    *zone = (jobq__zone){0};
}

/* ---- lookup ---------------------------------------------------------------------------------- */

jobq__zone_period jobq__zone_period_at(const jobq__zone *zone, int64_t at)
{
    size_t passed = 0, limit = zone->transition_count;
    jobq__zone_period period = {INT64_MIN, INT64_MAX, utc_offset_of_type(zone, 0)}, by_rule;

    /* A binary search counts the transitions at or before `at`. */
    while (passed < limit) {
        const size_t middle = passed + (limit - passed) / 2;

        if (transition_time(zone, middle) <= at)
            passed = middle + 1;
        else
            limit = middle;
    }

    if (passed > 0) {
        period.start = transition_time(zone, passed - 1);
        period.offset = utc_offset_of_type(zone, zone->type_indexes[passed - 1]);
    }

    if (passed < zone->transition_count)
        period.end = transition_time(zone, passed);
    if (passed < zone->transition_count || !zone->has_rule)
        return period;

    by_rule = jobq__zone_rule_period(&zone->rule, at);
    if (by_rule.start < period.start)
        by_rule.start = period.start;
    return by_rule;
}
