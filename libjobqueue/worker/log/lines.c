/* SPDX-License-Identifier: MIT */
#include "worker/log/lines.h"

#include <string.h>

#include "util/os/platform.h"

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

/* Adds bytes to the buffered partial line, and emits it at a newline or when it would exceed
 * JOBQ__LINE_MAX. Returns the number of bytes consumed. */
static size_t continue_line(jobq__lines *lines, const char *p, size_t n, jobq__lines_callback emit,
                            void *user_data)
{
    const size_t room = JOBQ__LINE_MAX - lines->partial.n;
    /* The search covers one more byte, because the newline does not count towards the limit. */
    const char *newline = memchr(p, '\n', n > room ? room + 1 : n);
    const size_t fitting = n > room ? room : n;
    const size_t length = newline ? (size_t)(newline - p) : fitting;

    buffer_partial(lines, p, length, emit, user_data);
    if (newline || n > room)
        jobq__lines_end(lines, emit, user_data);
    return newline ? length + 1 : length;
}

void jobq__lines_add(jobq__lines *lines, const char *p, size_t n, jobq__lines_callback emit,
                     void *user_data)
{
    while (n > 0) {
        /* If nothing is buffered, all complete lines can be emitted at once, without copying. */
        const char *last_newline = lines->partial.n ? NULL : jobq__memrchr(p, '\n', n);
        size_t length;

        if (last_newline) {
            length = (size_t)(last_newline - p) + 1;
            emit(user_data, p, length);
        } else {
            length = continue_line(lines, p, n, emit, user_data);
        }
        p += length;
        n -= length;
    }
}

void jobq__lines_free(jobq__lines *lines)
{
    jobq__buf_free(&lines->partial);
}
