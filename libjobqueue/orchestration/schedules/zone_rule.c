/* SPDX-License-Identifier: MIT
 *
 * Parses and evaluates the POSIX TZ string at the end of a time zone file. Its form is
 * NAME OFFSET [NAME [OFFSET] ,DATE[/TIME] ,DATE[/TIME]], and its offsets count westwards.
 *
 * For example, "CET-1CEST,M3.5.0,M10.5.0/3" is one hour ahead of UTC. Its daylight saving time
 * lasts from the last (5) Sunday (0) of March (3), at the default time of 2:00, to the last Sunday
 * of October at 3:00.
 */
#include "orchestration/schedules/zone_rule.h"

#include "util/calendar.h"
#include "util/scanner.h"

/* RFC 8536 allows the TIME of a change to be just under a week before or after its DATE. */
enum { HOUR_SECONDS = 3600, MAX_OFFSET_HOURS = 24, MAX_TIME_HOURS = 167 };

static char peek(const jobq__scanner *in)
{
    return (char)(in->p < in->end ? *in->p : '\0');
}

static int read_number(jobq__scanner *in, int min, int max)
{
    const int value = (int)jobq__scan_number(in, 1, 3); /* one to three digits */

    in->failed |= value < min || value > max;
    return value;
}

/* Reads [+-]HOURS[:MINUTES[:SECONDS]] as seconds. */
static int64_t read_time(jobq__scanner *in, int max_hours)
{
    const bool is_negative = !jobq__scan_accept(in, "+") && jobq__scan_accept(in, "-");
    int64_t seconds = (int64_t)read_number(in, 0, max_hours) * HOUR_SECONDS;

    if (jobq__scan_accept(in, ":"))
        seconds += (int64_t)read_number(in, 0, 59) * 60;
    if (jobq__scan_accept(in, ":"))
        seconds += read_number(in, 0, 59);
    return is_negative ? -seconds : seconds;
}

/* Skips an abbreviation such as "CET" or "<+03>". */
static void skip_name(jobq__scanner *in)
{
    const char *start = in->p;

    if (jobq__scan_accept(in, "<")) {
        while (in->p < in->end && *in->p != '>')
            in->p++;
        jobq__scan_expect(in, ">");
        return;
    }
    while ((peek(in) >= 'A' && peek(in) <= 'Z') || (peek(in) >= 'a' && peek(in) <= 'z'))
        in->p++;
    in->failed |= in->p == start;
}

/* Reads ",DATE[/TIME]". */
static jobq__zone_change read_change(jobq__scanner *in)
{
    jobq__zone_change change = {.kind = 'n'};

    jobq__scan_expect(in, ",");
    if (jobq__scan_accept(in, "M")) {
        change.kind = 'M';
        change.month = read_number(in, 1, 12);
        jobq__scan_expect(in, ".");
        change.week = read_number(in, 1, 5);
        jobq__scan_expect(in, ".");
        change.day = read_number(in, 0, 6);
    } else if (jobq__scan_accept(in, "J")) {
        change.kind = 'J';
        change.day = read_number(in, 1, 365);
    } else {
        change.day = read_number(in, 0, 365);
    }
    change.seconds =
        jobq__scan_accept(in, "/") ? read_time(in, MAX_TIME_HOURS) : (int64_t)2 * HOUR_SECONDS;
    return change;
}

bool jobq__zone_rule_parse(jobq_slice text, jobq__zone_rule *rule_out)
{
    jobq__scanner in = {text.p, (const char *)text.p + text.n, false};
    jobq__zone_rule rule = {0};

    skip_name(&in);
    rule.standard_offset = -read_time(&in, MAX_OFFSET_HOURS);
    rule.has_dst = in.p < in.end;
    if (rule.has_dst) {
        skip_name(&in);
        rule.dst_offset = peek(&in) == ',' ? rule.standard_offset + HOUR_SECONDS
                                           : -read_time(&in, MAX_OFFSET_HOURS);
        rule.dst_start = read_change(&in);
        rule.dst_end = read_change(&in);
    }

    if (in.failed || in.p != in.end)
        return false;
    *rule_out = rule;
    return true;
}

/* Returns the day of the change in `year`, in days since 1970. */
static int64_t day_of_change(const jobq__zone_change *change, int64_t year)
{
    enum { JULIAN_MARCH_1 = 60 };
    int64_t month_start;
    int days_into_month;

    if (change->kind == 'n')
        return jobq__date_to_days(year, 1, 1) + change->day;
    if (change->kind == 'J') /* counts from 1, and never counts February 29 */
        return change->day < JULIAN_MARCH_1
                   ? jobq__date_to_days(year, 1, 1) + change->day - 1
                   : jobq__date_to_days(year, 3, 1) + change->day - JULIAN_MARCH_1;

    /* For the kind 'M', change->day is a weekday. */
    month_start = jobq__date_to_days(year, change->month, 1);
    days_into_month = (change->day - jobq__weekday(month_start) + 7) % 7 + 7 * (change->week - 1);
    /* Week 5 means the last such weekday, which is the fourth if the month has no fifth. */
    if (days_into_month >= jobq__month_length(year, change->month))
        days_into_month -= 7;
    return month_start + days_into_month;
}

/* Shortens the period around `at` to account for one change from `old_offset` to `new_offset`. */
static void narrow_period(jobq__zone_period *period, int64_t at, int64_t local_change,
                          int64_t old_offset, int64_t new_offset)
{
    const int64_t change = local_change - old_offset;

    if (change > at && change < period->end)
        period->end = change;
    /* A zone with daylight saving time all year is written as one whose daylight saving time ends
     * at the instant when next year's begins. `>=` lets next year's change take effect. */
    if (change <= at && change >= period->start) {
        period->start = change;
        period->offset = new_offset;
    }
}

static int64_t local_time_of(const jobq__zone_change *change, int64_t year)
{
    return day_of_change(change, year) * JOBQ__DAY_SECONDS + change->seconds;
}

/* Starts with all of time, and narrows it by each change of the clocks in the nearby years. */
jobq__zone_period jobq__zone_rule_period(const jobq__zone_rule *rule, int64_t at)
{
    jobq__zone_period period = {INT64_MIN, INT64_MAX, rule->standard_offset};
    int64_t this_year;
    int month, day;

    jobq__days_to_date(at / JOBQ__DAY_SECONDS, &this_year, &month, &day);
    /* A change can lie up to a week outside its own year, so one year on each side is too few. */
    for (int64_t year = this_year - 2; rule->has_dst && year <= this_year + 2; year++) {
        narrow_period(&period, at, local_time_of(&rule->dst_start, year), rule->standard_offset,
                      rule->dst_offset);
        narrow_period(&period, at, local_time_of(&rule->dst_end, year), rule->dst_offset,
                      rule->standard_offset);
    }
    return period;
}
