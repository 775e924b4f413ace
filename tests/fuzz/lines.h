/* SPDX-License-Identifier: MIT
 *
 * Splits the input of a fuzz target that needs several values.
 */
#ifndef JOBQ_TESTS_FUZZ_LINES_H
#define JOBQ_TESTS_FUZZ_LINES_H

#include <string.h>

#include "util/buf.h"

/* Removes the first line from `input`, and returns a NUL-terminated copy. An empty or missing line
 * is absent. */
static inline jobq_slice take_line(jobq_slice *input, jobq__arena *arena)
{
    const char *start = input->p, *newline = memchr(start, '\n', input->n);
    const size_t n = newline ? (size_t)(newline - start) : input->n, used = newline ? n + 1 : n;

    *input = (jobq_slice){start + used, input->n - used};
    return n > 0 ? jobq__arena_slice(arena, start, n) : (jobq_slice){0};
}

static inline const char *take_text(jobq_slice *input, jobq__arena *arena, const char *fallback)
{
    const char *text = take_line(input, arena).p;

    return text ? text : fallback;
}

#endif
