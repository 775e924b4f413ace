/* SPDX-License-Identifier: MIT
 *
 * Encodes jobs for the shared-memory ring buffer of a child process (ipc/shm.h). A large body goes
 * into the child's separate overflow buffer.
 */
#ifndef JOBQ_WORKER_SCHEDULER_ENCODE_H
#define JOBQ_WORKER_SCHEDULER_ENCODE_H

#include "worker/scheduler/children.h"
#include "worker/scheduler/state.h"

/* Fills the fixed part of a message. */
void jobq__message_fill(jobq__job_message *message, const jobq__inflight *inflight);
/* Writes the job's id, queue, name and header at `p`, and returns the position after them. */
char *jobq__message_put_strings(char *p, const jobq__job_message *message,
                                const jobq__inflight *inflight);
bool jobq__message_is_large(const jobq__inflight *inflight); /* needs the overflow buffer */
/* Returns false if the ring or the overflow buffer is full. */
bool jobq__message_write(jobq__scheduler *scheduler, jobq__child_state *child,
                         const jobq__inflight *inflight);

#endif
