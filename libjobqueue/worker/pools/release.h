/* SPDX-License-Identifier: MIT
 *
 * Detects that a new release of the application was deployed by switching a symbolic link, such as
 * /app/current from /app/releases/41 to /app/releases/42. A running process stays in the old
 * directory. It can start a worker in the new one only if the variable PWD names the link.
 * Otherwise it must exit and leave that to the service manager.
 */
#ifndef JOBQ_WORKER_POOLS_RELEASE_H
#define JOBQ_WORKER_POOLS_RELEASE_H

#include "util/buf.h"

typedef struct {
    /* The paths that led to the working directory through a link. Each ends with a NUL. */
    jobq__buf paths;
} jobq__release;

/* Records the links that lead to the working directory now. `release` must be zeroed. */
void jobq__release_init(jobq__release *release);
void jobq__release_free(jobq__release *release);
/* Whether one of those links now leads to another directory. */
bool jobq__release_is_switched(const jobq__release *release);
/* Whether there is a new release that this process cannot start, because its working directory or
 * its command line is tied to the old one. */
bool jobq__release_is_unreachable(const jobq__release *release);

/* Whether the working directory is known by its original path, with any links unresolved. */
bool jobq__release_has_path(void);
/* Returns that path, which is PWD as it was at the start, or else the resolved directory. */
const char *jobq__release_directory(void);

#endif
