/* SPDX-License-Identifier: MIT
 *
 * Each child and the dispatcher send their stdout and stderr to the master through two pipes. The
 * master writes only complete lines, so that the output of different processes is not mixed.
 */
#ifndef JOBQ_WORKER_LOG_CAPTURE_H
#define JOBQ_WORKER_LOG_CAPTURE_H

#include "worker/log/logger.h"

typedef struct jobq__capture jobq__capture;

/* The read and write ends of the stdout pipe, then of the stderr pipe. All -1 if there are none. */
typedef struct {
    int ends[JOBQ__PIPE_ENDS];
} jobq__pipes;

int jobq__capture_new(const jobq__shared *shared, jobq__logger *logger,
                      jobq__capture **capture_out);
void jobq__capture_free(jobq__capture *capture);

/* Creates pipes before a fork. On failure, which is logged once, the process writes directly. */
void jobq__capture_open(jobq__capture *capture, jobq__pipes *pipes);
/* In the master after the fork: registers the read ends. Pass pid < 0 if the fork failed. `slot` is
 * the child's index, or JOBQ__CAPTURE_DISPATCHER. */
void jobq__capture_register(jobq__capture *capture, const jobq__pipes *pipes, pid_t pid,
                            int64_t slot);
enum { JOBQ__CAPTURE_DISPATCHER = -1 /* used as a slot number */ };
/* In a child: redirects stdout and stderr to the pipes and closes all other capture descriptors. */
void jobq__capture_redirect(jobq__capture *capture, const jobq__pipes *pipes);
/* Notes that a process has exited. Its pipes stay open, because they may hold unread data or be in
 * use by its subprocesses. */
void jobq__capture_process_exited(jobq__capture *capture, pid_t pid);

/* Forwards output until one of `fds` is readable or until_ms is reached. Polls at least once. */
void jobq__capture_wait(jobq__capture *capture, const int fds[2], int64_t until_ms);
/* Moves the remaining output to the logger at shutdown, and closes the pipes. */
void jobq__capture_finish(jobq__capture *capture);

#endif
