/* SPDX-License-Identifier: MIT
 *
 * Parses and formats JSON numbers and strings, independently of the application's locale.
 */
#include "payload/json_text.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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
