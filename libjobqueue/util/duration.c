/* SPDX-License-Identifier: MIT
 *
 * Parses durations such as "90s" or "1h30m" in options and commands. Each unit may occur once, from
 * the largest to the smallest, so the parser tries them in that order.
 */
#include "util/duration.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "util/str.h"

static const struct {
    const char *names;
    double seconds;
} units[] = {{"w", 7 * 86400}, {"d", 86400}, {"h", 3600}, {"m min", 60}, {"s", 1}, {"ms", 0.001}};

static const char *skip(const char *p, const char *end, const char *characters)
{
    while (p < end && *p && strchr(characters, *p))
        p++;
    return p;
}

bool jobq__duration_parse(const char *p, size_t n, double unit_s, double *out)
{
    const jobq_slice text = jobq__str_trim(p, n);
    const char *at = text.p, *end = at + text.n;
    double seconds = 0, number;

    if (jobq__str_double(at, text.n, out))
        return true;
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(units); i++) {
        const char *number_end = skip(at, end, "0123456789.");
        const char *unit = skip(number_end, end, " ");
        const char *next = skip(unit, end, "wdhmins"); /* the letters of all units */

        if (next > unit && jobq__str_list_contains(units[i].names, unit, (size_t)(next - unit)) &&
            jobq__str_double(at, (size_t)(number_end - at), &number)) {
            seconds += number * units[i].seconds;
            at = skip(next, end, " ");
        }
    }
    *out = seconds / unit_s;
    return text.n > 0 && at == end;
}

bool jobq__duration_lacks_unit(const char *string)
{
    const jobq_slice text = jobq__str_trim(string, strlen(string));
    double number;

    return jobq__str_double(text.p, text.n, &number) && number != 0;
}
