/* SPDX-License-Identifier: MIT */
#include "orchestration/schedules/cron.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "driver/driver.h"
#include "util/calendar.h"
#include "util/error.h"
#include "util/scanner.h"
#include "util/str.h"

enum { MINUTE, HOUR, DAY, MONTH, WEEKDAY, FIELD_COUNT };
enum { NAME_LENGTH = 3, DAY_MINUTES = 1440 };
enum { LAST_DAY = 0 }; /* no month has a day 0, so that bit stands for "L", the last day */
enum { SUNDAY = 0, SUNDAY_AS_7 = 7 }; /* cron accepts both numbers */
/* An "nth weekday" is an item such as "fri#2" (the month's second Friday, week 2) or "friL" (its
 * last Friday, LAST_WEEK). These items have a set of their own; see nth_weekday_bit(). */
enum { WEEK_DAYS = 7, LAST_WEEK = 0, MAX_WEEK = 5 };

static const struct {
    const char *label, *allowed;
    int min, max;
    const char *names; /* NAME_LENGTH letters for each value, starting with `min` */
} fields[FIELD_COUNT] = {
    {"minute", "0 to 59", 0, 59, ""},
    {"hour", "0 to 23", 0, 23, ""},
    {"day of the month", "1 to 31 or L", 1, 31, ""},
    {"month", "1 to 12 or jan to dec", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec"},
    {"weekday", "0 to 7 or sun to sat, the last (friL) or Nth (fri#2) of the month", 0, 6,
     "sunmontuewedthufrisat"},
};

static const struct {
    const char *name, *expression;
} aliases[] = {{"@hourly", "0 * * * *"},  {"@daily", "0 0 * * *"},   {"@midnight", "0 0 * * *"},
               {"@weekly", "0 0 * * 0"},  {"@monthly", "0 0 1 * *"}, {"@yearly", "0 0 1 1 *"},
               {"@annually", "0 0 1 1 *"}};

static bool contains(uint64_t set, int64_t value)
{
    return set >> value & 1;
}

static uint64_t range_set(int from, int to, int step)
{
    uint64_t set = 0;

    for (int value = from; value <= to; value += step)
        set |= UINT64_C(1) << value;
    return set;
}

static uint64_t all_values(int field)
{
    return range_set(fields[field].min, fields[field].max, 1);
}

static int nth_weekday_bit(int week, int weekday)
{
    return WEEK_DAYS * week + weekday;
}

/* ---- parsing --------------------------------------------------------------------------------- */

/* Reads one or two digits. Returns -1 if there are none. */
static int read_number(jobq__scanner *in)
{
    return (int)jobq__scan_number(in, /* min_digits */ 1, /* max_digits */ 2);
}

/* Reads a number or a name. Returns -1 if there is neither. */
static int read_value(jobq__scanner *in, int field)
{
    const char *names = fields[field].names;
    char word[NAME_LENGTH] = {0};

    for (int i = 0; i < NAME_LENGTH && i < in->end - in->p; i++)
        word[i] = (char)(in->p[i] >= 'A' && in->p[i] <= 'Z' ? in->p[i] - 'A' + 'a' : in->p[i]);
    for (int value = fields[field].min; *names; names += NAME_LENGTH, value++) {
        if (memcmp(names, word, NAME_LENGTH) == 0) {
            in->p += NAME_LENGTH;
            return value;
        }
    }
    return read_number(in);
}

/* Reads "*", "A" or "A-B", with an optional "/STEP". Returns the empty set if it is invalid. */
static uint64_t read_range(jobq__scanner *in, int field)
{
    const int min = fields[field].min, max = fields[field].max;
    const int max_accepted = field == WEEKDAY ? SUNDAY_AS_7 : max;
    int from = min, to = max, step = 1;

    if (!jobq__scan_accept(in, "*")) {
        from = read_value(in, field);
        if (jobq__scan_accept(in, "-"))
            to = read_value(in, field);
        else if (in->p == in->end || *in->p != '/') /* "A/STEP" continues to the maximum */
            to = from;
    }

    if (jobq__scan_accept(in, "/"))
        step = read_number(in);
    if (field == WEEKDAY && to == SUNDAY && from > to) /* as in "fri-sun" */
        to = SUNDAY_AS_7;
    if (from < min || to > max_accepted || step < 1 || step > max - min + 1)
        return 0;
    return range_set(from, to, step);
}

/* Reads an nth weekday. If there is none, it consumes nothing and returns the empty set. */
static uint64_t read_nth_weekday(jobq__scanner *in)
{
    jobq__scanner rest = *in;
    const int weekday = read_value(&rest, WEEKDAY);
    int week = LAST_WEEK;

    if (weekday < 0 || weekday > SUNDAY_AS_7)
        return 0;
    if (!jobq__scan_accept(&rest, "Ll")) {
        week = jobq__scan_accept(&rest, "#") ? read_number(&rest) : -1;
        if (week < 1 || week > MAX_WEEK)
            return 0;
    }
    *in = rest;
    return UINT64_C(1) << nth_weekday_bit(week, weekday % WEEK_DAYS);
}

typedef struct {
    uint64_t values;
    uint64_t nth_weekdays; /* empty except in the weekday field */
} field_sets;

/* Adds one item of a list to `sets`. Returns false if the item is invalid. */
static bool read_item(jobq__scanner *in, int field, field_sets *sets)
{
    const uint64_t nth_weekday = field == WEEKDAY ? read_nth_weekday(in) : 0;
    uint64_t range;

    if (nth_weekday) {
        sets->nth_weekdays |= nth_weekday;
        return true;
    }
    if (field == DAY && jobq__scan_accept(in, "Ll")) {
        sets->values |= 1u << LAST_DAY;
        return true;
    }
    range = read_range(in, field);
    sets->values |= range;
    return range != 0;
}

/* Reads a comma-separated list, or "?" for any day. Returns false if the field is invalid. */
static bool read_field(jobq__scanner in, int field, field_sets *sets_out)
{
    *sets_out = (field_sets){0};
    if ((field == DAY || field == WEEKDAY) && in.end - in.p == 1 && *in.p == '?') {
        sets_out->values = all_values(field);
        return true;
    }
    do {
        if (!read_item(&in, field, sets_out))
            return false;
    } while (jobq__scan_accept(&in, ","));
    if (field == WEEKDAY && contains(sets_out->values, SUNDAY_AS_7))
        sets_out->values |= 1u << SUNDAY;
    return in.p == in.end;
}

/* Splits at spaces and tabs. Returns the number of words, and stores the first FIELD_COUNT. */
static size_t split_words(jobq_slice expression, jobq__scanner words[FIELD_COUNT])
{
    jobq__scanner in = {expression.p, (const char *)expression.p + expression.n, false};
    size_t count = 0;

    while (in.p < in.end) {
        const char *start = in.p;

        if (jobq__scan_accept(&in, " \t"))
            continue;
        while (in.p < in.end && *in.p != ' ' && *in.p != '\t')
            in.p++;
        if (count < FIELD_COUNT)
            words[count] = (jobq__scanner){start, in.p, false};
        count++;
    }
    return count;
}

static jobq_slice expand_alias(jobq_slice expression)
{
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(aliases); i++)
        if (jobq__slice_equal(expression, jobq__slice_text(aliases[i].name)))
            return jobq__slice_text(aliases[i].expression);
    return expression;
}

/* Whether a day field is anything but a wildcard for all days. If both day fields are restricted, a
 * date need only match one of them: "0 0 13 * fri" runs on each 13th and on each Friday. */
static bool is_restricted(jobq__scanner word, int field, field_sets sets)
{
    const bool starts_with_wildcard = *word.p == '*' || *word.p == '?';

    return !starts_with_wildcard || sets.values != all_values(field) || sets.nth_weekdays != 0;
}

/* Returns false for an impossible date, such as February 30. */
static bool matches_any_date(const jobq__cron *cron)
{
    enum { LEAP_YEAR = 2000 };

    for (int month = 1; month <= 12; month++)
        if (contains(cron->months, month) &&
            cron->days & range_set(LAST_DAY, jobq__month_length(LEAP_YEAR, month), 1))
            return true;
    return cron->either_day; /* the weekday alone can still match */
}

int jobq__cron_parse(jobq_slice expression, jobq__cron *cron_out)
{
    const char *text = expression.p;
    const int length = (int)expression.n;
    jobq__scanner words[FIELD_COUNT];
    const size_t count = split_words(expand_alias(expression), words);
    field_sets sets[FIELD_COUNT];
    jobq__cron cron;

    if (count != FIELD_COUNT)
        return jobq__error_invalid(
            "cron",
            "cron expression \"%.*s\" has %zu field%s; expected 5 (minute, hour, day of the month, "
            "month, weekday), or @hourly, @daily, @weekly, @monthly or @yearly",
            length, text, count, jobq__plural((int64_t)count));
    for (int i = 0; i < FIELD_COUNT; i++) {
        if (!read_field(words[i], i, &sets[i]))
            return jobq__error_invalid(
                "cron",
                "cron expression \"%.*s\" has the invalid %s \"%.*s\"; expected *, %s, an "
                "ascending range (A-B), a step of at most %d (*/N, A-B/N), or a list of these",
                length, text, fields[i].label, (int)(words[i].end - words[i].p), words[i].p,
                fields[i].allowed, fields[i].max - fields[i].min + 1);
    }

    cron = (jobq__cron){.minutes = sets[MINUTE].values,
                        .hours = sets[HOUR].values,
                        .days = sets[DAY].values,
                        .months = sets[MONTH].values,
                        .weekdays = sets[WEEKDAY].values,
                        .nth_weekdays = sets[WEEKDAY].nth_weekdays,
                        .has_minute_wildcard = *words[MINUTE].p == '*',
                        .either_day = is_restricted(words[DAY], DAY, sets[DAY]) &&
                                      is_restricted(words[WEEKDAY], WEEKDAY, sets[WEEKDAY])};
    if (!matches_any_date(&cron))
        return jobq__error_invalid(
            "cron", "cron expression \"%.*s\" never matches: none of its months has such a day",
            length, text);
    *cron_out = cron;
    return 0;
}

/* ---- matching -------------------------------------------------------------------------------- */

static bool matches_weekday(const jobq__cron *cron, int weekday, int day, int month_length)
{
    const int week = (day - 1) / WEEK_DAYS + 1;
    const bool is_last_week = day + WEEK_DAYS > month_length;

    return contains(cron->weekdays, weekday) ||
           contains(cron->nth_weekdays, nth_weekday_bit(week, weekday)) ||
           (is_last_week && contains(cron->nth_weekdays, nth_weekday_bit(LAST_WEEK, weekday)));
}

static bool matches_date(const jobq__cron *cron, int64_t days_since_1970)
{
    int64_t year;
    int month, day, month_length;
    bool day_matches, weekday_matches;

    jobq__days_to_date(days_since_1970, &year, &month, &day);
    if (!contains(cron->months, month))
        return false;
    month_length = jobq__month_length(year, month);
    day_matches =
        contains(cron->days, day) || (contains(cron->days, LAST_DAY) && day == month_length);
    weekday_matches = matches_weekday(cron, jobq__weekday(days_since_1970), day, month_length);
    return cron->either_day ? day_matches || weekday_matches : day_matches && weekday_matches;
}

/* The search ends within 40 years, the longest distance between two leap days that fall on the same
 * weekday. */
int64_t jobq__cron_next(const jobq__cron *cron, int64_t local)
{
    int64_t minutes = (local + 59) / 60;

    for (;;) {
        /* Bit i is set if the minute field matches i minutes later in this hour. */
        const uint64_t rest_of_hour = cron->minutes >> (minutes % 60);

        if (!matches_date(cron, minutes / DAY_MINUTES))
            minutes += DAY_MINUTES - minutes % DAY_MINUTES; /* to the next midnight */
        else if (!contains(cron->hours, minutes % DAY_MINUTES / 60) || rest_of_hour == 0)
            minutes += 60 - minutes % 60; /* to the next full hour */
        else
            return (minutes + __builtin_ctzll(rest_of_hour)) * 60; /* the lowest set bit */
    }
}

bool jobq__cron_matches_every_hour(const jobq__cron *cron)
{
    return cron->hours == all_values(HOUR);
}
