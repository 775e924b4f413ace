/* SPDX-License-Identifier: MIT
 *
 * A successor (rolling.h) as its parent sees it. The parent is the first master of a rolling
 * restart, or the supervisor of several pools.
 */
#ifndef JOBQ_WORKER_MASTER_SUCCESSOR_PROCESS_H
#define JOBQ_WORKER_MASTER_SUCCESSOR_PROCESS_H

#include "worker/master/rolling.h"

typedef struct {
    pid_t pid;
    int fd;        /* the parent's end of the socket pair */
    int64_t flags; /* of its latest report */
    int64_t spawned_ms, heard_ms;
    bool killed; /* by its parent, while it was loading */
} jobq__successor;

typedef struct {
    const char *directory;
    const char *pool;       /* NULL in a rolling restart of a single worker */
    jobq_restart_mark seen; /* the restart requests that it must ignore */
    bool paused;
    int64_t now_ms;
} jobq__successor_params;

/* Executes the command line. The caller closes s->fd after reaping the process. */
int jobq__successor_spawn(jobq__successor *s, const jobq__successor_params *params);
/* Writes a signal's number to the socket. Read the reports next, then call the next function. */
void jobq__successor_send(const jobq__successor *s, int signal_number);
/* Makes the successor read the signal. If it is still loading and the signal `ends_it`, kills it
 * instead and returns true. */
bool jobq__successor_wake_or_kill(jobq__successor *s, bool ends_it);
/* Whether it has stopped sending its signs of life. */
bool jobq__successor_is_hung(const jobq__successor *s, int64_t now_ms, int64_t watchdog_ms);
/* Converts the status from waitpid to an exit code, as a shell does. */
int jobq__successor_exit_code(int status);

#endif
