/* SPDX-License-Identifier: MIT
 *
 * The source files that `work --reload` watches.
 */
#ifndef JOBQ_WORKER_POOLS_WATCH_H
#define JOBQ_WORKER_POOLS_WATCH_H

#include "util/buf.h"

typedef struct {
    jobq__buf files; /* an array that watch.c manages */
} jobq__watch_list;

/* Starts watching a path. Ignores duplicates and anything other than a regular file. */
void jobq__watch_list_add(jobq__watch_list *list, const char *path);
/* Returns the first of the files that have changed since the last call, or NULL. */
const char *jobq__watch_list_poll(jobq__watch_list *list);
void jobq__watch_list_free(jobq__watch_list *list);

#endif
