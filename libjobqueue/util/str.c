/* SPDX-License-Identifier: MIT
 *
 * String helpers that do not depend on the application's locale.
 */
#include "util/str.h"

#include <errno.h>
#include <jobqueue/sys/array.h>
#include <locale.h>
#include <math.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#if defined(__APPLE__) || defined(__FreeBSD__)
#include <xlocale.h>
#endif

/* ---- numbers and searching ------------------------------------------------------------------- */

int jobq__hex_digit(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c = (char)(c | 0x20); /* to lower case */
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

bool jobq__percent_decode(char *text)
{
    char *out = text;

    for (const char *p = text; *p; p++, out++) {
        *out = *p;
        if (*p == '%') {
            const int high = jobq__hex_digit(p[1]);
            const int low = high < 0 ? -1 : jobq__hex_digit(p[2]);

            if (low < 0 || high + low == 0) /* not two hexadecimal digits, or %00 */
                return false;
            *out = (char)(high * 16 + low);
            p += 2;
        }
    }
    *out = '\0';
    return true;
}

bool jobq__str_int(const char *p, size_t n, int64_t *out)
{
    char text[24];
    char *end;
    const size_t sign_length = n > 0 && p[0] == '-' ? 1 : 0;

    if (n == sign_length || n >= sizeof(text))
        return false;
    for (size_t i = sign_length; i < n; i++)
        if (p[i] < '0' || p[i] > '9')
            return false;
    memcpy(text, p, n);
    text[n] = '\0';
    errno = 0;
    *out = strtoll(text, &end, 10);
    return errno == 0 && *end == '\0';
}

/* The application may have set a locale with a decimal comma. */
static locale_t c_locale;
static pthread_once_t c_locale_once = PTHREAD_ONCE_INIT;

static void create_c_locale(void)
{
    c_locale = newlocale(LC_ALL_MASK, "C", (locale_t)0);
}

bool jobq__str_double(const char *p, size_t n, double *out)
{
    char text[64];
    char *end;
    double value;

    if (n == 0 || n >= sizeof(text) || p[0] == '+')
        return false;
    memcpy(text, p, n);
    text[n] = '\0';
    if (strspn(text, "0123456789.eE-+") != n)
        return false;
    pthread_once(&c_locale_once, create_c_locale);
    value = strtod_l(text, &end, c_locale);
    if (*end != '\0' || isnan(value) || isinf(value))
        return false;
    *out = value;
    return true;
}

int jobq__vformat(char *out, size_t size, const char *fmt, va_list args)
{
    locale_t previous;
    int n;

    pthread_once(&c_locale_once, create_c_locale);
    previous = uselocale(c_locale); /* affects only this thread */
    n = vsnprintf(out, size, fmt, args);
    uselocale(previous);
    return n;
}

int jobq__format(char *out, size_t size, const char *fmt, ...)
{
    va_list args;
    int n;

    va_start(args, fmt);
    n = jobq__vformat(out, size, fmt, args);
    va_end(args);
    return n;
}

void jobq__str_put_double(char out[40], int digits, double value)
{
    jobq__format(out, 40, "%.*g", digits, value);
}

/* Unlike jobq__str_double, this does not validate the text. */
double jobq__str_to_double(const char *text)
{
    pthread_once(&c_locale_once, create_c_locale);
    return strtod_l(text, NULL, c_locale);
}

/* Returns 1 for an empty unit, and 0 for an unknown one. `kilo` is the factor of "kB". */
static double bytes_per_unit(const char *p, size_t n, double kilo)
{
    static const char prefixes[] = "kmg";
    const char *prefix = n > 0 && *p ? strchr(prefixes, jobq__to_lower(*p)) : NULL;
    double power;

    if (!prefix)
        return n == 0 || jobq__str_iequal(p, n, "B") ? 1 : 0;
    power = (double)(prefix - prefixes + 1);
    if (n == 1 || jobq__str_iequal(p + 1, n - 1, "i") || jobq__str_iequal(p + 1, n - 1, "iB"))
        return pow(1024, power);
    return jobq__str_iequal(p + 1, n - 1, "B") ? pow(kilo, power) : 0;
}

static bool parse_size(jobq_slice text, double kilo, double *bytes_out)
{
    const char *p = text.p;
    size_t digits = 0;
    jobq_slice unit;
    double number, factor;

    while (digits < text.n && (jobq__is_digit(p[digits]) || p[digits] == '.'))
        digits++;
    unit = jobq__str_trim(p + digits, text.n - digits);
    factor = bytes_per_unit(unit.p, unit.n, kilo);
    if (factor == 0 || !jobq__str_double(p, digits, &number) || number * factor > 1e18)
        return false;
    *bytes_out = number * factor;
    return true;
}

bool jobq__str_size(const char *p, size_t n, int64_t *bytes_out)
{
    double bytes;

    if (!parse_size(jobq__str_trim(p, n), /* kilo */ 1000, &bytes) || bytes < 1)
        return false;
    *bytes_out = (int64_t)(bytes + 0.5);
    return true;
}

bool jobq__str_megabytes(const char *p, size_t n, int64_t *megabytes_out)
{
    const bool has_unit = n > 0 && !jobq__is_digit(p[n - 1]) && p[n - 1] != '.';
    double bytes;

    if (!has_unit)
        return jobq__str_int(p, n, megabytes_out);
    if (!parse_size((jobq_slice){p, n}, /* kilo */ 1024, &bytes))
        return false;
    *megabytes_out = (int64_t)ceil(bytes / (1 << 20));
    return true;
}

jobq_slice jobq__str_skip_bom(const char *p, size_t n)
{
    const size_t length = strlen(JOBQ__BOM);
    const bool has_bom = n >= length && memcmp(p, JOBQ__BOM, length) == 0;

    return has_bom ? (jobq_slice){p + length, n - length} : (jobq_slice){p, n};
}

static bool is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

jobq_slice jobq__str_trim(const char *p, size_t n)
{
    const char *start = jobq__str_skip_bom(p, n).p, *end = p + n;

    while (start < end && is_space(*start))
        start++;
    while (start < end && is_space(end[-1]))
        end--;
    return (jobq_slice){start, (size_t)(end - start)};
}

/* strcasecmp depends on the locale. With equal lengths, "contains" means "equals". */
bool jobq__str_iequal(const char *p, size_t n, const char *text)
{
    return strlen(text) == n && jobq__str_icontains(p, n, text);
}

const char *jobq__plural(int64_t n)
{
    return n == 1 ? "" : "s";
}

bool jobq__str_list_contains(const char *list, const char *name, size_t n)
{
    while (*list) {
        size_t len = strcspn(list, ", ");

        if (len == n && memcmp(list, name, n) == 0)
            return true;
        list += len;
        list += strspn(list, ", ");
    }
    return false;
}

bool jobq__str_icontains(const char *p, size_t n, const char *text)
{
    const size_t length = strlen(text);

    for (size_t start = 0; start + length <= n; start++) {
        size_t i = 0;

        while (i < length && jobq__to_lower(p[start + i]) == jobq__to_lower(text[i]))
            i++;
        if (i == length)
            return true;
    }
    return false;
}

bool jobq__path_is_within(const char *path, const char *directory)
{
    const size_t n = strlen(directory);

    return strncmp(path, directory, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

/* ---- UTF-8 ----------------------------------------------------------------------------------- */

static bool is_continuation(unsigned char c)
{
    return (c & 0xc0) == 0x80;
}

static inline void second_byte_range(unsigned char lead, unsigned char *low, unsigned char *high)
{
    *low = 0x80;
    *high = 0xbf;
    if (lead == 0xe0)
        *low = 0xa0; /* excludes overlong forms */
    else if (lead == 0xf0)
        *low = 0x90; /* excludes overlong forms */
    else if (lead == 0xed)
        *high = 0x9f; /* excludes surrogates */
    else if (lead == 0xf4)
        *high = 0x8f; /* excludes code points above U+10FFFF */
}

/* Follows Unicode 15, section 3.9. */
static inline size_t measure_character(const char *p, size_t n)
{
    const unsigned char *s = (const unsigned char *)p;
    unsigned char low, high;
    size_t len;

    if (n == 0)
        return 0;
    if (s[0] < 0x80)
        return 1;
    if (s[0] < 0xc2 || s[0] > 0xf4) /* not the first byte of a character */
        return 0;
    if (s[0] < 0xe0)
        len = 2;
    else
        len = s[0] < 0xf0 ? 3 : 4;
    if (n < len)
        return 0;
    second_byte_range(s[0], &low, &high);
    if (s[1] < low || s[1] > high)
        return 0;
    for (size_t i = 2; i < len; i++)
        if (!is_continuation(s[i]))
            return 0;
    return len;
}

size_t jobq__utf8_step(const char *p, size_t n)
{
    return measure_character(p, n);
}

static bool next_8_are_ascii(const char *p, size_t n)
{
    uint64_t eight;

    if (n < sizeof(eight))
        return false;
    memcpy(&eight, p, sizeof(eight));
    return !(eight & UINT64_C(0x8080808080808080));
}

/* Most text is ASCII and short. The last load overlaps the earlier ones, which saves a loop. */
static bool is_ascii(const char *p, size_t n)
{
    uint32_t first, last;

    if (n >= 8) {
        for (size_t i = 0; i < n - 8; i += 8)
            if (!next_8_are_ascii(p + i, 8))
                return false;
        return next_8_are_ascii(p + n - 8, 8);
    }
    if (n < 4)
        return n == 0 || !((p[0] | p[n / 2] | p[n - 1]) & 0x80);
    memcpy(&first, p, sizeof(first));
    memcpy(&last, p + n - 4, sizeof(last));
    return !((first | last) & 0x80808080);
}

bool jobq__utf8_valid(const char *p, size_t n)
{
    size_t step;

    if (is_ascii(p, n))
        return true;
    for (size_t i = 0; i < n; i += step) {
        if ((unsigned char)p[i] < 0x80)
            step = next_8_are_ascii(p + i, n - i) ? 8 : 1;
        else
            step = measure_character(p + i, n - i);
        if (step == 0)
            return false;
    }
    return true;
}

/* If no character starts within four bytes of `max`, the text is invalid and is cut at `max`. */
size_t jobq__utf8_truncate(const char *p, size_t n, size_t max)
{
    size_t cut = max;

    if (n <= max)
        return n;
    while (cut > 0 && is_continuation((unsigned char)p[cut]) && max - cut < 4)
        cut--;
    return is_continuation((unsigned char)p[cut]) ? max : cut;
}

size_t jobq__str_one_line(char *out, size_t size, const char *p, size_t n)
{
    size_t used = 0;

    for (size_t i = 0; i < n;) {
        size_t step = jobq__utf8_step(p + i, n - i);
        unsigned char c = (unsigned char)p[i];

        if (used + (step ? step : 1) >= size)
            break;
        if (step == 0)
            out[used++] = '?';
        else if (step == 1)
            out[used++] = c < 0x20 || c == 0x7f ? ' ' : (char)c;
        else if (step == 2 && c == 0xc2 && (unsigned char)p[i + 1] < 0xa0)
            out[used++] = ' '; /* U+0080 to U+009F are control characters too */
        else
            for (size_t k = 0; k < step; k++)
                out[used++] = p[i + k];
        i += step ? step : 1;
    }
    if (size)
        out[used] = '\0';
    return used;
}

size_t jobq__str_escape(char *out, size_t size, const char *p, size_t n, size_t *consumed_out)
{
    enum { ESCAPE_LENGTH = 4 };
    size_t used = 0, i = 0;

    while (i < n) {
        size_t step = jobq__utf8_step(p + i, n - i);
        unsigned char c = (unsigned char)p[i];
        bool is_safe =
            step > 1 || (step == 1 && ((c >= 0x20 && c != 0x7f) || c == '\n' || c == '\t'));

        if (used + (is_safe ? step : ESCAPE_LENGTH) >= size)
            break;
        if (is_safe) {
            memcpy(out + used, p + i, step);
            used += step;
            i += step;
        } else {
            snprintf(out + used, ESCAPE_LENGTH + 1, "\\x%02x", c);
            used += ESCAPE_LENGTH;
            i++;
        }
    }
    if (size)
        out[used] = '\0';
    *consumed_out = i;
    return used;
}

/* ---- spelling suggestions -------------------------------------------------------------------- */

static bool same_letter(char a, char b)
{
    return strncasecmp(&a, &b, 1) == 0;
}

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* Computes cell (i, j) of edit_distance's matrix: the cost of turning the first i letters of `a`
 * into the first j letters of `b`. `row`, `above` and `two_above` are rows i, i - 1 and i - 2. */
static size_t min_edit_cost(const char *a, size_t i, const char *b, size_t j, const size_t *row,
                            const size_t *above, const size_t *two_above)
{
    const size_t mismatch_cost = i == 1 && j == 1 ? 2 : 1;
    const size_t change = same_letter(a[i - 1], b[j - 1]) ? 0 : mismatch_cost;
    size_t best = above[j - 1] + change;

    best = smaller(best, above[j] + 1);   /* deletion */
    best = smaller(best, row[j - 1] + 1); /* insertion */
    if (i > 1 && j > 1 && same_letter(a[i - 1], b[j - 2]) && same_letter(a[i - 2], b[j - 1]))
        best = smaller(best, two_above[j - 2] + 1); /* transposition */
    return best;
}

/* Case-insensitive Damerau-Levenshtein distance. The first letter is rarely mistyped ("stop" should
 * not suggest "top"), so editing it costs 2, except in a transposition. */
static size_t edit_distance(const char *a, const char *b)
{
    enum { MAX = 40 };
    size_t rows[3][MAX + 1], na = strlen(a), nb = strlen(b);

    if (na > MAX || nb > MAX)
        return MAX;
    /* Row 0 and column 0 insert or delete every letter, with 1 extra for the first. */
    for (size_t j = 0; j <= nb; j++)
        rows[0][j] = j + (j > 0);
    for (size_t i = 1; i <= na; i++) {
        size_t *row = rows[i % 3], *above = rows[(i + 2) % 3], *two_above = rows[(i + 1) % 3];

        row[0] = i + 1;
        for (size_t j = 1; j <= nb; j++)
            row[j] = min_edit_cost(a, i, b, j, row, above, two_above);
    }
    return rows[na % 3][nb];
}

/* Matches an abbreviation ("vers" for "version"), or the candidate followed by another word
 * ("timeoutSeconds" for "timeout"). */
static bool matches_prefix(const char *name, const char *candidate)
{
    const size_t n = strlen(name), m = strlen(candidate);

    if (n <= m)
        return n >= 3 && strncasecmp(name, candidate, n) == 0;
    return m >= 4 && strncasecmp(name, candidate, m) == 0 &&
           (strchr("_-.:", name[m]) || (name[m] >= 'A' && name[m] <= 'Z'));
}

/* Returns the greatest edit distance at which the candidate is still suggested: one per three
 * letters. A name of four or five letters gets two if it starts like a longer candidate ("trys" for
 * "tries"). */
static size_t max_edits(const char *name, const char *candidate)
{
    const size_t n = strlen(name);

    if (n >= 6)
        return n / 3;
    return n >= 4 && n < strlen(candidate) && strncasecmp(name, candidate, 2) == 0 ? 2 : 1;
}

const char *jobq__str_nearest(const char *name, const char *(*next)(void *user_data, size_t i),
                              void *user_data)
{
    const char *best = NULL, *prefix_match = NULL, *candidate;
    size_t best_distance = SIZE_MAX, matches = 0;

    for (size_t i = 0; (candidate = next(user_data, i)) != NULL; i++) {
        size_t d = edit_distance(name, candidate);

        if (d < best_distance && d <= max_edits(name, candidate)) {
            best_distance = d;
            best = candidate;
        }
        if (matches_prefix(name, candidate)) {
            prefix_match = candidate;
            matches++;
        }
    }
    return matches == 1 ? prefix_match : best; /* ignore ambiguous prefixes such as "max" */
}

void jobq__str_list(char *out, size_t size, const char *(*next)(void *user_data, size_t i),
                    void *user_data)
{
    const char *name;
    size_t used = 0;

    out[0] = '\0';
    for (size_t i = 0; (name = next(user_data, i)) != NULL; i++) {
        const size_t n = strlen(name) + (used ? 2 : 0);

        if (used + n >= size)
            return;
        snprintf(out + used, size - used, "%s%s", used ? ", " : "", name);
        used += n;
    }
}
