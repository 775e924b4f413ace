/* SPDX-License-Identifier: MIT
 *
 * RFC 3339 and base64 encoding for {"$time": ...} and {"$bytes": ...}, which represent timestamps
 * and binary data in JSON.
 */
#include <string.h>

#include "payload/json_text.h"
#include "util/calendar.h"

/* ---- RFC 3339 (proleptic Gregorian calendar, UTC) -------------------------------------------- */

enum { YEAR_DIGITS = 12 };

typedef struct {
    const char *p, *end;
    bool bad;
} scanner;

static int64_t scan_number(scanner *s, int min_digits, int max_digits)
{
    int64_t value = 0;
    int n = 0;

    while (n < max_digits && s->p < s->end && *s->p >= '0' && *s->p <= '9') {
        value = value * 10 + (*s->p++ - '0');
        n++;
    }
    s->bad |= n < min_digits;
    return value;
}

/* Consumes and returns the next character, which must be in `set`. */
static char scan_char(scanner *s, const char *set)
{
    if (s->p < s->end && *s->p && strchr(set, *s->p))
        return *s->p++;
    s->bad = true;
    return 0;
}

static int64_t scan_year(scanner *s)
{
    bool sign = s->p < s->end && (*s->p == '+' || *s->p == '-');
    bool negative = sign && *s->p == '-';
    int64_t year;

    s->p += sign;
    year = scan_number(s, 4, sign ? YEAR_DIGITS : 4);
    return negative ? -year : year;
}

static uint32_t scan_fraction(scanner *s)
{
    const char *from;
    int64_t value;

    if (s->p == s->end || *s->p != '.')
        return 0;
    from = ++s->p;
    value = scan_number(s, 1, 9);
    for (int64_t i = s->p - from; i < 9; i++)
        value *= 10;
    return s->bad ? 0 : (uint32_t)value;
}

static int64_t scan_offset(scanner *s)
{
    char sign = scan_char(s, "Zz+-");
    int64_t hours, minutes;

    if (s->bad || sign == 'Z' || sign == 'z')
        return 0;
    hours = scan_number(s, 2, 2);
    scan_char(s, ":");
    minutes = scan_number(s, 2, 2);
    s->bad |= hours > 23 || minutes > 59;
    return (hours * 60 + minutes) * (sign == '-' ? -60 : 60);
}

/* Computes days * JOBQ__DAY_SECONDS + rest without intermediate overflow. False if out of range. */
static bool join_seconds(int64_t days, int64_t rest, int64_t *out)
{
    if (days < 0) {
        days++;
        rest -= JOBQ__DAY_SECONDS;
    }
    return !__builtin_mul_overflow(days, (int64_t)JOBQ__DAY_SECONDS, out) &&
           !__builtin_add_overflow(*out, rest, out);
}

bool jobq__rfc3339_parse(const char *p, size_t n, int64_t *seconds_out, uint32_t *nanoseconds_out)
{
    scanner s = {p, p + n, false};
    int64_t year = scan_year(&s), month, day, clock[3], offset, seconds;
    uint32_t nanoseconds;

    scan_char(&s, "-");
    month = scan_number(&s, 2, 2);
    scan_char(&s, "-");
    day = scan_number(&s, 2, 2);
    scan_char(&s, "Tt ");
    for (int i = 0; i < 3; i++) {
        if (i)
            scan_char(&s, ":");
        clock[i] = scan_number(&s, 2, 2);
    }
    nanoseconds = scan_fraction(&s);
    offset = scan_offset(&s);
    if (s.bad || s.p != s.end || month < 1 || month > 12 || day < 1 ||
        day > jobq__month_length(year, (int)month) || clock[0] > 23 || clock[1] > 59 ||
        clock[2] > 59)
        return false;
    if (!join_seconds(jobq__date_to_days(year, (int)month, (int)day),
                      clock[0] * 3600 + clock[1] * 60 + clock[2] - offset, &seconds))
        return false;
    *seconds_out = seconds;
    *nanoseconds_out = nanoseconds;
    return true;
}

void jobq__rfc3339_add(jobq__buf *out, int64_t seconds, uint32_t nanoseconds)
{
    int64_t days = seconds / JOBQ__DAY_SECONDS - (seconds % JOBQ__DAY_SECONDS < 0),
            rest = seconds % JOBQ__DAY_SECONDS +
                   (seconds % JOBQ__DAY_SECONDS < 0 ? JOBQ__DAY_SECONDS : 0),
            year;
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
    jobq__buf_addc(out, 'Z');
}

/* ---- base64 ---------------------------------------------------------------------------------- */

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static int sextet(unsigned char c)
{
    if (c >= 'A' && c <= 'Z')
        return c - 'A';
    if (c >= 'a' && c <= 'z')
        return c - 'a' + 26;
    if (c >= '0' && c <= '9')
        return c - '0' + 52;
    return c == '+' ? 62 : c == '/' ? 63 : -1;
}

bool jobq__base64_decode(char *out, const char *p, size_t n, size_t *n_out)
{
    size_t padding = n && p[n - 1] == '=' ? 1 + (n > 1 && p[n - 2] == '=') : 0, used = 0;
    uint32_t bits = 0;

    if (n % 4)
        return false;
    for (size_t i = 0; i < n - padding; i++) {
        int six = sextet((unsigned char)p[i]);

        if (six < 0)
            return false;
        bits = bits << 6 | (uint32_t)six;
        if (i % 4)
            out[used++] = (char)(bits >> (6 - 2 * (i % 4)));
    }
    if (padding && (bits & (padding == 1 ? 3u : 15u)))
        return false; /* non-canonical encoding */
    *n_out = used;
    return true;
}

void jobq__base64_add(jobq__buf *out, const void *p, size_t n)
{
    const unsigned char *s = p;

    if (!jobq__buf_reserve(out, (n / 3 + 1) * 4))
        return;
    for (size_t i = 0; i < n; i += 3) {
        size_t have = n - i < 3 ? n - i : 3;
        uint32_t bits = (uint32_t)s[i] << 16 | (have > 1 ? (uint32_t)s[i + 1] << 8 : 0) |
                        (have > 2 ? s[i + 2] : 0);

        for (size_t k = 0; k < 4; k++)
            out->p[out->n++] = k <= have ? alphabet[bits >> (18 - 6 * k) & 63] : '=';
    }
}
