/* SPDX-License-Identifier: MIT
 *
 * The directory in which a rolling restart executes the command line. A deployment often switches a
 * symbolic link ("current") to a new release, but a process knows only the directory that the link
 * pointed to at its start.
 */
#ifndef JOBQ_WORKER_MASTER_RELEASE_H
#define JOBQ_WORKER_MASTER_RELEASE_H

#include <limits.h>

#include "worker/log/logger.h"

typedef struct {
    char path[PATH_MAX]; /* of the working directory, through the link if there is one */
} jobq__release;

/* Call this at startup, before the link is switched. Fails if several links qualify. */
int jobq__release_find(jobq__release *release);
/* Warns if a restart may execute the old release again. */
void jobq__release_warn(const jobq__release *release, jobq__logger *logger);

#endif
