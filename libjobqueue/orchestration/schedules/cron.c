/* SPDX-License-Identifier: MIT
 *
 * Parses cron expressions into one bit set per field, and searches for the next matching time.
 */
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
/* Items such as "fri#2" and "friL" set bit WEEK_DAYS * week + weekday of jobq__cron.nth_weekdays,
 * where `week` is 1 to MAX_WEEK, or LAST_WEEK. The parser returns one set per field, so it keeps
 * these bits above the plain weekdays, shifted by FIRST_NTH_BIT. */
enum { FIRST_NTH_BIT = 8, WEEK_DAYS = 7, LAST_WEEK = 0, MAX_WEEK = 5 };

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

/* ---- parsing --------------------------------------------------------------------------------- */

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
    return (int)jobq__scan_number(in, 1, 2);
}

/* Reads "*", "A" or "A-B", with an optional "/STEP". Returns the empty set if it is invalid. */
static uint64_t read_range(jobq__scanner *in, int field)
{
    const int min = fields[field].min, max = fields[field].max;
    int from = min, to = max, step = 1;

    if (!jobq__scan_accept(in, "*")) {
        from = read_value(in, field);
        if (jobq__scan_accept(in, "-"))
            to = read_value(in, field);
        else if (in->p == in->end || *in->p != '/') /* "A/STEP" continues to the maximum */
            to = from;
    }

    if (jobq__scan_accept(in, "/"))
        step = (int)jobq__scan_number(in, 1, 2);
    if (field == WEEKDAY && to == SUNDAY && from > to) /* as in "fri-sun" */
        to = SUNDAY_AS_7;
    if (from < min || to > (field == WEEKDAY ? SUNDAY_AS_7 : max) || step < 1 ||
        step > max - min + 1)
        return 0;
    return range_set(from, to, step);
}

/* Reads an item such as "friL" (the month's last Friday) or "fri#2" (its second). If there is none,
 * it reads nothing and returns the empty set. */
static uint64_t read_nth_weekday(jobq__scanner *in)
{
    jobq__scanner rest = *in;
    const int weekday = read_value(&rest, WEEKDAY);
    int week = LAST_WEEK;

    if (weekday < 0 || weekday > SUNDAY_AS_7)
        return 0;
    if (!jobq__scan_accept(&rest, "Ll")) {
        week = jobq__scan_accept(&rest, "#") ? (int)jobq__scan_number(&rest, 1, 2) : -1;
        if (week < 1 || week > MAX_WEEK)
            return 0;
    }
    *in = rest;
    return UINT64_C(1) << (FIRST_NTH_BIT + WEEK_DAYS * week + weekday % WEEK_DAYS);
}

static uint64_t read_item(jobq__scanner *in, int field)
{
    const uint64_t nth_weekday = field == WEEKDAY ? read_nth_weekday(in) : 0;

    if (field == DAY && jobq__scan_accept(in, "Ll"))
        return 1u << LAST_DAY;
    return nth_weekday ? nth_weekday : read_range(in, field);
}

/* Reads a comma-separated list. Returns the empty set if it is invalid. */
static uint64_t read_field(jobq__scanner in, int field)
{
    uint64_t set = 0;

    if ((field == DAY || field == WEEKDAY) && in.end - in.p == 1 && *in.p == '?')
        return range_set(fields[field].min, fields[field].max, 1);
    do {
        const uint64_t item = read_item(&in, field);

        if (item == 0)
            return 0;
        set |= item;
    } while (jobq__scan_accept(&in, ","));
    if (field == WEEKDAY && contains(set, SUNDAY_AS_7))
        set |= 1u << SUNDAY;
    return in.p == in.end ? set : 0;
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
static bool is_restricted(jobq__scanner word, int field, uint64_t set)
{
    return (*word.p != '*' && *word.p != '?') ||
           set != range_set(fields[field].min, fields[field].max, 1);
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
    uint64_t sets[FIELD_COUNT];
    jobq__cron cron;

    if (count != FIELD_COUNT)
        return jobq__error_invalid(
            "cron",
            "cron expression \"%.*s\" has %zu field%s; expected 5 (minute, hour, day of the month, "
            "month, weekday), or @hourly, @daily, @weekly, @monthly or @yearly",
            length, text, count, jobq__plural((int64_t)count));
    for (int i = 0; i < FIELD_COUNT; i++) {
        sets[i] = read_field(words[i], i);
        if (sets[i] == 0)
            return jobq__error_invalid(
                "cron",
                "cron expression \"%.*s\" has the invalid %s \"%.*s\"; expected *, %s, an "
                "ascending range (A-B), a step of at most %d (*/N, A-B/N), or a list of these",
                length, text, fields[i].label, (int)(words[i].end - words[i].p), words[i].p,
                fields[i].allowed, fields[i].max - fields[i].min + 1);
    }

    cron = (jobq__cron){.minutes = sets[MINUTE],
                        .hours = sets[HOUR],
                        .days = sets[DAY],
                        .months = sets[MONTH],
                        .weekdays = sets[WEEKDAY] & range_set(SUNDAY, SUNDAY_AS_7, 1),
                        .nth_weekdays = sets[WEEKDAY] >> FIRST_NTH_BIT,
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

/* `days` counts from 1970-01-01. */
static bool matches_date(const jobq__cron *cron, int64_t days)
{
    const int weekday = jobq__weekday(days);
    int64_t year;
    int month, day;
    bool day_matches, weekday_matches;

    jobq__days_to_date(days, &year, &month, &day);
    if (!contains(cron->months, month))
        return false;
    day_matches = contains(cron->days, day) ||
                  (contains(cron->days, LAST_DAY) && day == jobq__month_length(year, month));
    weekday_matches =
        contains(cron->weekdays, weekday) ||
        contains(cron->nth_weekdays, WEEK_DAYS * ((day - 1) / WEEK_DAYS + 1) + weekday) ||
        (contains(cron->nth_weekdays, WEEK_DAYS * LAST_WEEK + weekday) &&
         day + WEEK_DAYS > jobq__month_length(year, month));
    return cron->either_day ? day_matches || weekday_matches : day_matches && weekday_matches;
}

/* The search ends within 40 years, the longest distance between two leap days that fall on the
 * same weekday. */
int64_t jobq__cron_next(const jobq__cron *cron, int64_t local)
{
    int64_t minutes = (local + 59) / 60;

    for (;;) {
        const uint64_t rest_of_hour = cron->minutes >> (minutes % 60);

        if (!matches_date(cron, minutes / DAY_MINUTES))
            minutes += DAY_MINUTES - minutes % DAY_MINUTES;
        else if (!contains(cron->hours, minutes % DAY_MINUTES / 60) || rest_of_hour == 0)
            minutes += 60 - minutes % 60;
        else
            return (minutes + __builtin_ctzll(rest_of_hour)) * 60;
    }
}

bool jobq__cron_matches_every_hour(const jobq__cron *cron)
{
    return cron->hours == range_set(fields[HOUR].min, fields[HOUR].max, 1);
}
