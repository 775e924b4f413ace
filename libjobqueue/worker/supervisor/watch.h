/* SPDX-License-Identifier: MIT
 *
 * A list of source files whose changes can be polled for.
 */
#ifndef JOBQ_WORKER_SUPERVISOR_WATCH_H
#define JOBQ_WORKER_SUPERVISOR_WATCH_H

#include "util/buf.h"

typedef struct {
    jobq__buf files;            /* an array that watch.c manages */
    const char *const *ignored; /* directories whose files are never added; borrowed */
    size_t ignored_count;
} jobq__watch_list;

/* Starts watching a file. Ignores duplicates, missing files and special files. */
void jobq__watch_list_add(jobq__watch_list *list, const char *path);
/* Starts watching a file, or a directory with its present and future contents.
 * The path need not exist yet. */
void jobq__watch_list_add_tree(jobq__watch_list *list, const char *path);
/* Returns the first of the files that have changed since the last call, or NULL. */
const char *jobq__watch_list_poll(jobq__watch_list *list);
void jobq__watch_list_free(jobq__watch_list *list);

#endif
