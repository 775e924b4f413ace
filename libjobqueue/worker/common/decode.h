/* SPDX-License-Identifier: MIT
 *
 * Decodes the messages that scheduler/encode.c and scheduler/event_queue.c produce.
 */
#ifndef JOBQ_WORKER_COMMON_DECODE_H
#define JOBQ_WORKER_COMMON_DECODE_H

#include "worker/common/event.h"

/* `overflow` is the child's shared-memory buffer for large bodies. The header and body are copied
 * into `copy`; if that is NULL, they point into the message. Returns false if memory runs out. */
bool jobq__decode_job(const jobq__job_message *message, const char *overflow, jobq__buf *copy,
                      jobq_job *job);
/* Also decodes the event's job, if it has one, into `job`. Returns JOBQ_STEP_EVENT, JOBQ_ENOMEM,
 * or 0 if the event is malformed. */
int jobq__decode_event(const jobq__job_message *message, jobq__buf *copy, jobq_job *job,
                       jobq_event *event);

#endif
