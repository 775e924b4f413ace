/* SPDX-License-Identifier: MIT
 *
 * work --reload: a parent process runs the same command line as a child and restarts it when a
 * source file changes. The child reports which files it has loaded.
 */
#ifndef JOBQ_CONSOLE_RELOAD_RELOAD_H
#define JOBQ_CONSOLE_RELOAD_RELOAD_H

#include <sys/types.h>

#include "console/cli.h"

/* ---- watch.c --------------------------------------------------------------------------------- */

typedef struct jobq__watched_file jobq__watched_file;
typedef struct {
    jobq__watched_file *list;
    size_t count, capacity;
} jobq__watch_list;

/* Starts watching a path. Ignores duplicates and anything other than a regular file. */
void jobq__watch_list_add(jobq__watch_list *files, const char *path, size_t n);
/* Returns the number of files changed since the last call. *path_out is set to the first. */
size_t jobq__watch_list_poll(jobq__watch_list *files, const char **path_out);
void jobq__watch_list_free(jobq__watch_list *files);

/* ---- child.c --------------------------------------------------------------------------------- */

/* Whether this process was started by a reload parent. The first call saves the pipe descriptor
 * from JOBQUEUE_RELOAD and removes that variable from the environment. */
bool jobq__reload_is_child(void);
/* Runs this process's command line in a new process group. `pipe_fd` is the child's end of the
 * pipe. Returns the child's pid, or -1 after setting the error. */
pid_t jobq__reload_spawn(int pipe_fd);

/* ---- reload.c -------------------------------------------------------------------------------- */

/* Runs the parent's event loop and returns the exit code. */
int jobq__reload_run(jobq__cli *cli);

#endif
