/* SPDX-License-Identifier: MIT
 *
 * Detects that a new release of the application was deployed by switching a symbolic link, such as
 * /app/current from /app/releases/41 to /app/releases/42. A running process stays in the old
 * directory. It can start a worker in the new one only if PWD or its command line names the link.
 */
#ifndef JOBQ_WORKER_SUPERVISOR_RELEASE_H
#define JOBQ_WORKER_SUPERVISOR_RELEASE_H

#include <limits.h>

#include "util/buf.h"
#include "worker/log/logger.h"

typedef struct {
    /* Where new workers start: the working directory, through a link if the user has named one. */
    char directory[PATH_MAX];
    /* The watched links: each path is followed by its original target, and both end with a NUL. */
    jobq__buf links;
} jobq__release;

/* Records the links that lead to this process's code now. `release` must be zeroed. */
void jobq__release_init(jobq__release *release);
void jobq__release_free(jobq__release *release);
/* Whether one of those links now leads to another directory. */
bool jobq__release_is_switched(const jobq__release *release);
/* Whether executing the command again would miss the new release. If so, `logger` gets a warning
 * that says what to change. */
bool jobq__release_is_unreachable(const jobq__release *release, jobq__logger *logger);

#endif
