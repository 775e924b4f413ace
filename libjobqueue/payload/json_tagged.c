/* SPDX-License-Identifier: MIT
 *
 * RFC 3339 and base64 encoding for {"$time": ...} and {"$bytes": ...}, which represent timestamps
 * and binary data in JSON.
 */
#include <stdlib.h>
#include <string.h>

#include "payload/json_text.h"
#include "util/calendar.h"
#include "util/scanner.h"

/* ---- RFC 3339 (proleptic Gregorian calendar) ------------------------------------------------- */

enum { YEAR_DIGITS = 12, MAX_ZONE_BYTES = 64 };

/* Reads four digits, or a sign and up to YEAR_DIGITS digits. */
static int64_t scan_year(jobq__scanner *in)
{
    const char sign = jobq__scan_accept(in, "+-");

    return jobq__scan_number(in, 4, sign ? YEAR_DIGITS : 4) * (sign == '-' ? -1 : 1);
}

/* Reads an optional fraction of a second, and returns it in nanoseconds. */
static uint32_t scan_fraction(jobq__scanner *in)
{
    const char *from;
    int64_t value;

    if (!jobq__scan_accept(in, "."))
        return 0;
    from = in->p;
    value = jobq__scan_number(in, 1, 9);
    for (int64_t i = in->p - from; i < 9; i++)
        value *= 10;
    return in->failed ? 0 : (uint32_t)value;
}

/* Reads "Z" or an offset such as "+01:00", and returns the seconds ahead of UTC. */
static int32_t scan_offset(jobq__scanner *in)
{
    char sign = jobq__scan_expect(in, "Zz+-");
    int64_t hours, minutes, seconds;

    if (in->failed || sign == 'Z' || sign == 'z')
        return 0;
    hours = jobq__scan_number(in, 2, 2);
    jobq__scan_expect(in, ":");
    minutes = jobq__scan_number(in, 2, 2);
    seconds = jobq__scan_accept(in, ":") ? jobq__scan_number(in, 2, 2) : 0;
    in->failed |= hours > 23 || minutes > 59 || seconds > 59;
    return (int32_t)(hours * 3600 + minutes * 60 + seconds) * (sign == '-' ? -1 : 1);
}

/* Reads an optional zone name in brackets, such as "[Europe/Berlin]" (RFC 9557). */
static void scan_zone(jobq__scanner *in, jobq_timestamp *time)
{
    if (!jobq__scan_accept(in, "["))
        return;
    for (time->zone = in->p; !in->failed && !jobq__scan_accept(in, "]"); time->zone_n++)
        jobq__scan_expect(in,
                          "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/_+-=");
    in->failed |= time->zone_n == 0 || time->zone_n > MAX_ZONE_BYTES;
}

/* Computes days * JOBQ__DAY_SECONDS + rest without intermediate overflow. False if out of range. */
static bool join_seconds(int64_t days, int64_t rest, int64_t *out)
{
    /* Near INT64_MIN, the product alone can overflow although the sum fits. */
    if (days < 0) {
        days++;
        rest -= JOBQ__DAY_SECONDS;
    }
    return !__builtin_mul_overflow(days, (int64_t)JOBQ__DAY_SECONDS, out) &&
           !__builtin_add_overflow(*out, rest, out);
}

bool jobq__rfc3339_parse(const char *p, size_t n, jobq_timestamp *out)
{
    jobq__scanner in = {p, p + n, false};
    int64_t year, month, day, hour, minute, second;
    jobq_timestamp time = {0};

    year = scan_year(&in);
    jobq__scan_expect(&in, "-");
    month = jobq__scan_number(&in, 2, 2);
    jobq__scan_expect(&in, "-");
    day = jobq__scan_number(&in, 2, 2);
    jobq__scan_expect(&in, "Tt ");
    hour = jobq__scan_number(&in, 2, 2);
    jobq__scan_expect(&in, ":");
    minute = jobq__scan_number(&in, 2, 2);
    jobq__scan_expect(&in, ":");
    second = jobq__scan_number(&in, 2, 2);
    time.nanoseconds = scan_fraction(&in);
    time.offset = scan_offset(&in);
    scan_zone(&in, &time);

    if (in.failed || in.p != in.end)
        return false;
    if (month < 1 || month > 12 || day < 1 || day > jobq__month_length(year, (int)month))
        return false;
    if (hour > 23 || minute > 59 || second > 59)
        return false;
    if (!join_seconds(jobq__date_to_days(year, (int)month, (int)day),
                      hour * 3600 + minute * 60 + second - time.offset, &time.seconds))
        return false;
    *out = time;
    return true;
}

static void add_zone(jobq__buf *out, const jobq_timestamp *time)
{
    const long long offset = llabs(time->offset);

    if (!offset && !time->zone_n)
        jobq__buf_addc(out, 'Z');
    else
        jobq__buf_addf(out, "%c%02lld:%02lld", time->offset < 0 ? '-' : '+', offset / 3600,
                       offset / 60 % 60);
    if (offset % 60)
        jobq__buf_addf(out, ":%02lld", offset % 60);
    if (time->zone_n)
        jobq__buf_addf(out, "[%.*s]", (int)time->zone_n, time->zone);
}

void jobq__rfc3339_add(jobq__buf *out, const jobq_timestamp *time)
{
    /* Split the local time into days and the seconds since midnight (`rest`). The offset is added
     * only to the remainder, because adding it to time->seconds could overflow. */
    const int64_t local = time->seconds % JOBQ__DAY_SECONDS + time->offset;
    const int64_t rest = (local % JOBQ__DAY_SECONDS + JOBQ__DAY_SECONDS) % JOBQ__DAY_SECONDS;
    const int64_t days = time->seconds / JOBQ__DAY_SECONDS + (local - rest) / JOBQ__DAY_SECONDS;
    const uint32_t nanoseconds = time->nanoseconds;
    int64_t year;
    int month, day;

    jobq__days_to_date(days, &year, &month, &day);
    if (year < 0 || year > 9999)
        jobq__buf_addc(out, year < 0 ? '-' : '+');
    jobq__buf_addf(out, "%04lld-%02d-%02dT%02d:%02d:%02d", (long long)(year < 0 ? -year : year),
                   month, day, (int)(rest / 3600), (int)(rest / 60 % 60), (int)(rest % 60));
    if (nanoseconds % 1000)
        jobq__buf_addf(out, ".%09u", nanoseconds);
    else if (nanoseconds)
        jobq__buf_addf(out, ".%06u", nanoseconds / 1000);
    add_zone(out, time);
}

/* ---- base64 ---------------------------------------------------------------------------------- */

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static size_t padding_length(const char *p, size_t n)
{
    size_t length = 0;

    while (length < 2 && length < n && p[n - 1 - length] == '=')
        length++;
    return length;
}

bool jobq__base64_decode(char *out, const char *p, size_t n, size_t *n_out)
{
    const size_t padding = padding_length(p, n);
    size_t used = 0;
    uint32_t bits = 0;

    if (n % 4)
        return false;
    for (size_t i = 0; i < n - padding; i++) {
        const char *digit = memchr(alphabet, p[i], sizeof(alphabet) - 1);

        if (!digit)
            return false;
        bits = bits << 6 | (uint32_t)(digit - alphabet);
        /* In a group of four digits, each one after the first completes a byte, and leaves 4, 2 or
         * 0 bits for the next. */
        if (i % 4)
            out[used++] = (char)(bits >> (6 - 2 * (i % 4)));
    }
    if (padding && (bits & (padding == 1 ? 3u : 15u)))
        return false; /* the unused bits of the last digit must be 0 */
    *n_out = used;
    return true;
}

void jobq__base64_add(jobq__buf *out, const void *p, size_t n)
{
    const unsigned char *in = p;

    if (!jobq__buf_reserve(out, (n / 3 + 1) * 4))
        return;
    for (size_t i = 0; i < n; i += 3) {
        size_t have = n - i < 3 ? n - i : 3;
        uint32_t bits = (uint32_t)in[i] << 16 | (have > 1 ? (uint32_t)in[i + 1] << 8 : 0) |
                        (have > 2 ? in[i + 2] : 0);

        /* 1, 2 or 3 bytes need 2, 3 or 4 digits of 6 bits. The rest of the group is padding. */
        for (size_t k = 0; k < 4; k++)
            out->p[out->n++] = k <= have ? alphabet[(bits >> (18 - 6 * k)) & 63] : '=';
    }
}
