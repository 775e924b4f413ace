/* SPDX-License-Identifier: MIT
 *
 * The directory in which the supervisor executes the command line. A deployment often switches a
 * symbolic link ("current") to a new release, but a process knows only the directory that the link
 * pointed to at its start.
 */
#ifndef JOBQ_WORKER_POOLS_RELEASE_H
#define JOBQ_WORKER_POOLS_RELEASE_H

#include "worker/log/logger.h"

/* Returns PWD as it was at the start, which keeps such a link. If PWD did not name the working
 * directory, returns the resolved directory. */
const char *jobq__release_directory(void);
/* Warns if a restart may execute the old release again. */
void jobq__release_warn(jobq__logger *logger);

#endif
