/* SPDX-License-Identifier: MIT
 *
 * Reads characters and numbers from short texts, such as timestamps and cron expressions.
 */
#ifndef JOBQ_UTIL_SCANNER_H
#define JOBQ_UTIL_SCANNER_H

#include <string.h>

#include "util/str.h"

typedef struct {
    const char *p, *end;
    bool failed; /* something that was required is missing */
} jobq__scanner;

/* Consumes and returns the next character if it is in `set`. Otherwise returns NUL. */
static inline char jobq__scan_accept(jobq__scanner *in, const char *set)
{
    return (char)(in->p < in->end && *in->p && strchr(set, *in->p) ? *in->p++ : '\0');
}

/* Like jobq__scan_accept, for a character that is required. */
static inline char jobq__scan_expect(jobq__scanner *in, const char *set)
{
    const char found = jobq__scan_accept(in, set);

    in->failed |= !found;
    return found;
}

/* Reads a number of up to 18 digits. Returns -1 if it has too few. */
static inline int64_t jobq__scan_number(jobq__scanner *in, int min_digits, int max_digits)
{
    int64_t value = 0;
    int n = 0;

    for (; n < max_digits && in->p < in->end && jobq__is_digit(*in->p); n++)
        value = value * 10 + (*in->p++ - '0');
    in->failed |= n < min_digits;
    return n < min_digits ? -1 : value;
}

#endif
