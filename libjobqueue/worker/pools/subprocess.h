/* SPDX-License-Identifier: MIT
 *
 * The supervisor's handle on the worker process of one pool (supervisor.h). The two talk over a
 * socket pair (channel.h).
 */
#ifndef JOBQ_WORKER_POOLS_SUBPROCESS_H
#define JOBQ_WORKER_POOLS_SUBPROCESS_H

#include "worker/pools/channel.h"
#include "worker/pools/watch.h"

/* The caller sets `files`, `instance` and `seen` before it starts the process. */
typedef struct {
    pid_t pid;
    int fd;                  /* the supervisor's end of the socket pair */
    bool killed;             /* by the supervisor, while the application was still loading */
    jobq__watch_list *files; /* receives the paths that the process loads (--reload), or NULL */
    uint32_t instance;       /* the part of the worker id that stays the same across restarts */

    /* Updated from the messages of the process: */
    int64_t flags;          /* JOBQ__REPORT_*; 0 until the application has loaded */
    jobq_restart_mark seen; /* identifies the restart requests that the pool has already seen */
    int64_t reported_ms;
    char pools[JOBQ__CHANNEL_LINE_SIZE]; /* the configured names, separated by spaces, or empty */
} jobq__subprocess;

/* Executes this program's command line again to run `pool`. Returns 0 or JOBQ_EIO. The caller
 * closes process->fd after reaping the process. */
int jobq__subprocess_start(jobq__subprocess *process, const char *pool, bool paused);
/* Reads the pending messages of the process into its fields, without blocking. */
void jobq__subprocess_read(jobq__subprocess *process);
/* Passes a signal on. If the process is still loading the application, SIGHUP or a stop signal
 * kills it instead. */
void jobq__subprocess_signal(jobq__subprocess *process, int signal_number);

bool jobq__is_stop_signal(int signal_number); /* SIGTERM, SIGINT or SIGQUIT */

#endif
