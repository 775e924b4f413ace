/* SPDX-License-Identifier: MIT
 *
 * Keeps standard output and standard error usable when a job closes them.
 */
#ifndef JOBQ_UTIL_OS_STDIO_GUARD_H
#define JOBQ_UTIL_OS_STDIO_GUARD_H

#include "util/os/fd.h"

/* Index 0 is standard output, index 1 standard error. */
typedef struct {
    int copies[2]; /* negative if the stream was not open */
    jobq__fd_identity identities[2];
} jobq__stdio_guard;

void jobq__stdio_guard_init(jobq__stdio_guard *guard);
void jobq__stdio_guard_free(const jobq__stdio_guard *guard);
/* Reopens descriptors 1 and 2 if they are closed. A descriptor that refers to another file now is
 * left alone, because the application may be using it. Returns true if both were unchanged. */
bool jobq__stdio_guard_restore(const jobq__stdio_guard *guard);

#endif
