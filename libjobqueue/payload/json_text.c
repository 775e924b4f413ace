/* SPDX-License-Identifier: MIT
 *
 * Parses and formats JSON numbers and strings, and the RFC 3339 text of tagged values.
 */
#include "payload/json_text.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/calendar.h"
#include "util/scanner.h"
#include "util/str.h"

static const char *const tags[] = {[JOBQ__JSON_TAG_BYTES] = "$bytes",
                                   [JOBQ__JSON_TAG_TIME] = "$time",
                                   [JOBQ__JSON_TAG_DOUBLE] = "$double",
                                   [JOBQ__JSON_TAG_MAP] = "$map"};

int jobq__json_tag(const char *key, size_t n)
{
    if (n == 0 || key[0] != '$')
        return JOBQ__JSON_TAG_NONE;
    for (int i = JOBQ__JSON_TAG_BYTES; i <= JOBQ__JSON_TAG_MAP; i++)
        if (strlen(tags[i]) == n && !memcmp(tags[i], key, n))
            return i;
    return JOBQ__JSON_TAG_NONE;
}

/* ---- numbers --------------------------------------------------------------------------------- */

/* Returns the number of leading digits. If there are none, *truncated tells whether that is because
 * the input has ended. */
static size_t require_digits(const char *p, size_t n, bool *truncated)
{
    size_t len = 0;

    while (len < n && p[len] >= '0' && p[len] <= '9')
        len++;
    if (len == 0)
        *truncated = n == 0;
    return len;
}

static bool has_char_at(const char *p, size_t n, size_t i, char c)
{
    return i < n && p[i] == c;
}

size_t jobq__json_number_length(const char *p, size_t n, bool *is_integer, bool *truncated)
{
    size_t i = has_char_at(p, n, 0, '-') ? 1 : 0;
    size_t len;

    *is_integer = true;
    *truncated = false;
    len = require_digits(p + i, n - i, truncated);
    if (len == 0 || (len > 1 && p[i] == '0')) /* JSON forbids leading zeros */
        return 0;
    i += len;
    if (has_char_at(p, n, i, '.')) {
        *is_integer = false;
        len = require_digits(p + i + 1, n - i - 1, truncated);
        if (len == 0)
            return 0;
        i += len + 1;
    }
    if (has_char_at(p, n, i, 'e') || has_char_at(p, n, i, 'E')) {
        *is_integer = false;
        i++;
        if (has_char_at(p, n, i, '+') || has_char_at(p, n, i, '-'))
            i++;
        len = require_digits(p + i, n - i, truncated);
        if (len == 0)
            return 0;
        i += len;
    }
    return i;
}

bool jobq__json_integer(const char *p, size_t n, jobq_token *out)
{
    bool negative = p[0] == '-';
    uint64_t value = 0;

    for (size_t i = negative ? 1 : 0; i < n; i++)
        if (__builtin_mul_overflow(value, 10u, &value) ||
            __builtin_add_overflow(value, (uint64_t)(p[i] - '0'), &value))
            return false;
    if (negative && value > (uint64_t)INT64_MAX + 1)
        return false;
    if (!negative && value > INT64_MAX) {
        out->kind = JOBQ_UINT;
        out->as.unsigned_integer = value;
    } else {
        out->kind = JOBQ_INT;
        out->as.integer = (int64_t)(negative ? 0 - value : value);
    }
    return true;
}

/* The fraction keeps the number from being read as an integer: 1e+20 becomes 1.0e20. */
void jobq__json_add_double(jobq__buf *out, double value)
{
    int digits = fabs(value) < DBL_MIN ? 1 : DBL_DIG; /* subnormals have fewer significant digits */
    char text[40];
    size_t n;

    do
        jobq__str_put_double(text, digits, value);
    while (digits++ < DBL_DECIMAL_DIG && jobq__str_to_double(text) != value);
    n = strcspn(text, "e");
    jobq__buf_addf(out, "%.*s%s", (int)n, text, strchr(text, '.') ? "" : ".0");
    if (text[n])
        jobq__buf_addf(out, "e%ld", strtol(text + n + 1, NULL, 10));
}

/* ---- strings --------------------------------------------------------------------------------- */

size_t jobq__json_escape(const char *p, size_t n, char out[JOBQ__JSON_ESCAPE_SIZE])
{
    static const char special[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    const unsigned char *s = (const unsigned char *)p;
    const size_t length = jobq__utf8_step(p, n);
    const char *found = memchr(special, *p, sizeof(special) - 1);

    memset(out, 0, JOBQ__JSON_ESCAPE_SIZE);
    if (length == 0)
        snprintf(out, JOBQ__JSON_ESCAPE_SIZE, "\\ufffd");
    else if (found)
        snprintf(out, JOBQ__JSON_ESCAPE_SIZE, "\\%c", letters[found - special]);
    else if (s[0] < 0x20 || s[0] == 0x7f) /* ASCII's control characters */
        snprintf(out, JOBQ__JSON_ESCAPE_SIZE, "\\u%04x", s[0]);
    else if (s[0] == 0xc2 && s[1] < 0xa0) /* the control characters U+0080 to U+009F */
        snprintf(out, JOBQ__JSON_ESCAPE_SIZE, "\\u%04x", s[1]);
    else if (length == 3 && memcmp(p, "\xe2\x80\xa8", 3) == 0)
        snprintf(out, JOBQ__JSON_ESCAPE_SIZE, "\\u2028");
    else if (length == 3 && memcmp(p, "\xe2\x80\xa9", 3) == 0)
        snprintf(out, JOBQ__JSON_ESCAPE_SIZE, "\\u2029");
    else
        memcpy(out, p, length);
    return length ? length : 1;
}

void jobq__json_add_string(jobq__buf *out, const char *p, size_t n, size_t limit)
{
    const size_t start = out->n;
    char text[JOBQ__JSON_ESCAPE_SIZE];

    jobq__buf_addc(out, '"');
    for (size_t i = 0; i < n && out->n - start < limit;) {
        i += jobq__json_escape(p + i, n - i, text);
        jobq__buf_adds(out, text);
    }
    jobq__buf_addc(out, '"');
}

/* Parses "uXXXX". Returns -1 if it is invalid. */
static long parse_unicode_escape(const char *p, size_t n)
{
    long value = 0;

    if (n < 5 || p[0] != 'u')
        return -1;
    for (int i = 1; i < 5; i++) {
        const int digit = jobq__hex_digit(p[i]);

        if (digit < 0)
            return -1;
        value = value << 4 | digit;
    }
    return value;
}

static void add_utf8(jobq__buf *out, long c)
{
    static const unsigned char leads[] = {0, 0xc0, 0xe0, 0xf0};
    int following = (c >= 0x80) + (c >= 0x800) + (c >= 0x10000);

    jobq__buf_addc(out, (char)(leads[following] | (c >> (6 * following))));
    while (following-- > 0)
        jobq__buf_addc(out, (char)(0x80 | ((c >> (6 * following)) & 0x3f)));
}

static bool is_high_surrogate(long unit)
{
    return unit >= 0xd800 && unit <= 0xdbff;
}

static bool is_low_surrogate(long unit)
{
    return unit >= 0xdc00 && unit <= 0xdfff;
}

size_t jobq__json_unescape(jobq__buf *out, const char *p, size_t n)
{
    static const char letters[] = "\"\\/bfnrt", decoded[] = "\"\\/\b\f\n\r\t";
    const char *found = n > 1 && p[1] ? strchr(letters, p[1]) : NULL;
    long first, second;

    if (found) {
        jobq__buf_addc(out, decoded[found - letters]);
        return 2;
    }
    /* A \uXXXX escape has 6 bytes. A character above U+FFFF takes two: a high surrogate and then a
     * low one. */
    first = parse_unicode_escape(p + 1, n - 1);
    if (first < 0 || is_low_surrogate(first))
        return 0;
    if (!is_high_surrogate(first)) {
        add_utf8(out, first);
        return 6;
    }
    second = n >= 12 && p[6] == '\\' ? parse_unicode_escape(p + 7, n - 7) : -1;
    if (!is_low_surrogate(second))
        return 0;
    add_utf8(out, 0x10000 + ((first - 0xd800) << 10 | (second - 0xdc00)));
    return 12;
}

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

/* Also reads the offsets that `date`, Git and PostgreSQL print: "+0100", "+01" and "UTC", each with
 * or without a space before it. */
static int32_t scan_lenient_offset(jobq__scanner *in)
{
    jobq__scanner strict;
    int64_t hours, minutes;
    int32_t offset;
    char sign;

    jobq__scan_accept(in, " ");
    if (jobq__str_iequal(in->p, (size_t)(in->end - in->p), "UTC")) {
        in->p = in->end;
        return 0;
    }
    strict = *in;
    offset = scan_offset(&strict);
    if (!strict.failed) {
        *in = strict;
        return offset;
    }

    sign = jobq__scan_expect(in, "+-");
    hours = jobq__scan_number(in, 2, 2);
    minutes = in->p < in->end && jobq__is_digit(*in->p) ? jobq__scan_number(in, 2, 2) : 0;
    in->failed |= hours > 23 || minutes > 59;
    return (int32_t)(hours * 3600 + minutes * 60) * (sign == '-' ? -1 : 1);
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

static bool parse_time(const char *p, size_t n, bool is_lenient, jobq_timestamp *out)
{
    jobq__scanner in = {p, p + n, false};
    int64_t year, month, day, hour, minute, second = 0;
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
    if (jobq__scan_accept(&in, ":")) {
        second = jobq__scan_number(&in, 2, 2);
        time.nanoseconds = scan_fraction(&in);
    } else if (!is_lenient) {
        return false;
    }
    time.offset = is_lenient ? scan_lenient_offset(&in) : scan_offset(&in);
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

bool jobq__rfc3339_parse(const char *p, size_t n, jobq_timestamp *out)
{
    return parse_time(p, n, /* is_lenient */ false, out);
}

bool jobq__rfc3339_parse_lenient(const char *p, size_t n, jobq_timestamp *out)
{
    return parse_time(p, n, /* is_lenient */ true, out);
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
