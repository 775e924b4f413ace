/* SPDX-License-Identifier: MIT
 *
 * Parses and formats numbers, and searches strings, independently of the application's locale. The
 * rest of str.h is implemented in str_utf8.c and str_suggest.c.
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
#if defined(__APPLE__) || defined(__FreeBSD__)
#include <xlocale.h>
#endif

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

/* Ignores case. Returns 1 for "", and 0 for an unknown unit. */
static double bytes_per_unit(const char *unit)
{
    static const struct {
        const char *name;
        double bytes;
    } units[] = {{"B", 1},         {"kB", 1e3},      {"MB", 1e6},     {"GB", 1e9},
                 {"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}};
    const size_t n = strlen(unit);

    if (n == 0)
        return 1;
    /* strcasecmp depends on the locale. With equal lengths, "contains" means "equals". */
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(units); i++)
        if (n == strlen(units[i].name) && jobq__str_icontains(unit, n, units[i].name))
            return units[i].bytes;
    return 0;
}

bool jobq__str_size(const char *text, int64_t *bytes_out)
{
    const size_t n = strspn(text, "0123456789.");
    const char *unit = text[n] == ' ' ? text + n + 1 : text + n;
    const double factor = bytes_per_unit(unit);
    double number;

    if (!jobq__str_double(text, n, &number) || number * factor < 1 || number * factor > 1e18)
        return false;
    *bytes_out = (int64_t)(number * factor + 0.5);
    return true;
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
