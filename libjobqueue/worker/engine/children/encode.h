/* SPDX-License-Identifier: MIT
 *
 * Writes a job to a child's ring buffer, as a message of ipc/messages.h.
 */
#ifndef JOBQ_WORKER_ENGINE_CHILDREN_ENCODE_H
#define JOBQ_WORKER_ENGINE_CHILDREN_ENCODE_H

#include "worker/engine/children/children.h"
#include "worker/engine/state.h"

/* ---- sending a job --------------------------------------------------------------------------- */

/* Writes the whole message. Returns false, without sending anything, if the ring is full or if the
 * job needs the overflow buffer and that is occupied. */
bool jobq__message_write(jobq__engine *engine, jobq__child_state *child,
                         const jobq__inflight *inflight);
/* Whether the job needs the overflow buffer. */
bool jobq__message_is_large(const jobq__inflight *inflight);

/* ---- parts of a message ---------------------------------------------------------------------- */

/* event_queue.c uses these to describe the job in an event such as job.crashed. */

void jobq__message_fill(jobq__job_message *message, const jobq__inflight *inflight);
/* Writes the job's id, queue, name and header at `p`, with the lengths that are in `message`.
 * Returns the position after them. */
char *jobq__message_put_strings(char *p, const jobq__job_message *message,
                                const jobq__inflight *inflight);

#endif
