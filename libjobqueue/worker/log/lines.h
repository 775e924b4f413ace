/* SPDX-License-Identifier: MIT
 *
 * Splits a byte stream into lines. An incomplete line is buffered, and a line longer than
 * JOBQ__LINE_MAX is split into several.
 */
#ifndef JOBQ_WORKER_LOG_LINES_H
#define JOBQ_WORKER_LOG_LINES_H

#include "util/buf.h"

enum { JOBQ__LINE_MAX = 64 * 1024 };

typedef struct {
    jobq__buf partial;
} jobq__lines; /* zero-initialise */

/* Receives one or more complete lines, including their newlines. */
typedef void (*jobq__lines_callback)(void *user_data, const char *lines, size_t n);

void jobq__lines_add(jobq__lines *lines, const char *p, size_t n, jobq__lines_callback emit,
                     void *user_data);
/* Terminates and emits the buffered partial line, if any. */
void jobq__lines_end(jobq__lines *lines, jobq__lines_callback emit, void *user_data);
void jobq__lines_free(jobq__lines *lines);

#endif
