/* SPDX-License-Identifier: MIT
 *
 * The supervisor's handle on one worker process, and its side of the channel (channel.h).
 */
#ifndef JOBQ_WORKER_SUPERVISOR_SUBPROCESS_H
#define JOBQ_WORKER_SUPERVISOR_SUBPROCESS_H

#include "worker/supervisor/channel.h"
#include "worker/supervisor/watch.h"

/* The caller sets `files` and `instance` before it starts the process. */
typedef struct {
    pid_t pid;
    int fd;                    /* the supervisor's end of the socket pair */
    bool killed_while_loading; /* by jobq__subprocess_signal */
    /* With --reload, this collects the source files that the process loads. Otherwise NULL. */
    jobq__watch_list *files;
    uint32_t instance; /* the part of the worker id that stays the same across restarts */

    /* The remaining fields are updated from the messages of the process. */

    int64_t flags; /* its last reported state (JOBQ__REPORT_*); 0 while it is still loading */
    int64_t last_report_at_ms; /* monotonic; reports also serve as a sign of life */
    /* The names of all pools, separated by spaces, or empty if the process has sent none. The
     * supervisor never reloads the configuration, and learns of added or removed pools in this
     * way. */
    char configured_pools[JOBQ__CHANNEL_LINE_SIZE];
} jobq__subprocess;

/* Executes this program's command line again to run `pool`. With `paused`, the worker takes no jobs
 * until it is resumed. Returns 0 or JOBQ_EIO. The caller closes process->fd after reaping the
 * process. */
int jobq__subprocess_start(jobq__subprocess *process, const char *pool, const char *directory,
                           bool paused);
/* Reads the pending messages of the process into its fields, without blocking. */
void jobq__subprocess_read(jobq__subprocess *process);
/* Passes a signal on. A process that is still loading the application has no jobs to finish, so
 * SIGHUP (restart) or a stop signal kills it instead. */
void jobq__subprocess_signal(jobq__subprocess *process, int signal_number);

bool jobq__is_stop_signal(int signal_number); /* SIGTERM, SIGINT or SIGQUIT */

#endif
