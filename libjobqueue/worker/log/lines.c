/* SPDX-License-Identifier: MIT
 *
 * Splits a byte stream into lines. capture.c passes each process's output through it, so that the
 * output of different processes is never mixed within a line.
 */
#include "worker/log/lines.h"

#include <string.h>

#include "util/platform.h"

/* When memory runs out, the line is split rather than lost. */
static void emit_without_buffering(jobq__lines *lines, const char *p, size_t n,
                                   jobq__lines_callback emit, void *user_data)
{
    lines->partial.failed = false;
    if (lines->partial.n)
        emit(user_data, lines->partial.p, lines->partial.n);
    if (n)
        emit(user_data, p, n);
    emit(user_data, "\n", 1);
    jobq__buf_reset(&lines->partial);
}

static void buffer_partial(jobq__lines *lines, const char *p, size_t n, jobq__lines_callback emit,
                           void *user_data)
{
    if (jobq__buf_reserve(&lines->partial, n + 1)) /* + 1 for the newline */
        jobq__buf_add(&lines->partial, p, n);
    else
        emit_without_buffering(lines, p, n, emit, user_data);
}

void jobq__lines_end(jobq__lines *lines, jobq__lines_callback emit, void *user_data)
{
    if (lines->partial.n == 0)
        return;
    jobq__buf_addc(&lines->partial, '\n');
    emit(user_data, lines->partial.p, lines->partial.n);
    jobq__buf_reset(&lines->partial);
}

/* Extends the partial line. Returns the number of bytes consumed. */
static size_t continue_line(jobq__lines *lines, const char *p, size_t n, jobq__lines_callback emit,
                            void *user_data)
{
    const size_t remaining = JOBQ__LINE_MAX - lines->partial.n;
    const char *end = memchr(p, '\n', n > remaining ? remaining + 1 : n);
    const size_t fitting = n > remaining ? remaining : n;
    const size_t step = end ? (size_t)(end - p) : fitting;

    buffer_partial(lines, p, step, emit, user_data);
    if (end || n > remaining)
        jobq__lines_end(lines, emit, user_data);
    return end ? step + 1 : step;
}

void jobq__lines_add(jobq__lines *lines, const char *p, size_t n, jobq__lines_callback emit,
                     void *user_data)
{
    while (n > 0) {
        const char *last = lines->partial.n ? NULL : jobq__memrchr(p, '\n', n);
        size_t step;

        if (last) {
            step = (size_t)(last - p) + 1;
            emit(user_data, p, step);
        } else {
            step = continue_line(lines, p, n, emit, user_data);
        }
        p += step;
        n -= step;
    }
}

void jobq__lines_free(jobq__lines *lines)
{
    jobq__buf_free(&lines->partial);
}
