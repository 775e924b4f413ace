/* SPDX-License-Identifier: MIT
 *
 * The supervisor's handle on the worker process of one pool (supervisor.h). The two talk over a
 * socket pair (channel.h).
 */
#ifndef JOBQ_WORKER_POOLS_SUBPROCESS_H
#define JOBQ_WORKER_POOLS_SUBPROCESS_H

#include "worker/pools/channel.h"
#include "worker/pools/watch.h"

typedef struct {
    pid_t pid;
    int fd;                  /* the supervisor's end of the socket pair */
    bool killed;             /* by the supervisor, while it was loading */
    jobq__watch_list *files; /* receives the files that it has loaded; set by the caller */
    uint32_t instance;       /* of its worker id (core/job/id.h); set by the caller */
    /* What it has sent. */
    int64_t flags;          /* JOBQ__REPORT_*; 0 while it is loading */
    jobq_restart_mark seen; /* set by the caller: the restart requests that it must ignore */
    int64_t reported_ms;
    char pools[JOBQ__CHANNEL_LINE_SIZE]; /* names separated by spaces, or empty */
} jobq__subprocess;

/* Executes the command line in the release directory. Returns 0 or JOBQ_EIO. The caller closes
 * process->fd after reaping the process. */
int jobq__subprocess_start(jobq__subprocess *process, const char *pool, bool paused);
/* Reads everything that it has sent. */
void jobq__subprocess_read(jobq__subprocess *process);
/* Passes a signal on. A signal that ends a worker kills one that is still loading. */
void jobq__subprocess_signal(jobq__subprocess *process, int signal_number);

bool jobq__is_stop_signal(int signal_number);

#endif
