/* SPDX-License-Identifier: MIT
 *
 * Decodes the jobs and events (ipc/messages.h) that a process that runs handlers receives.
 */
#ifndef JOBQ_WORKER_APPLICATION_DECODE_H
#define JOBQ_WORKER_APPLICATION_DECODE_H

#include "worker/application/event.h"

/* Fills `job`. A body that is too large for the message is read from the shared-memory buffer
 * `overflow`. Unless `copy` is NULL, the job's header and body are copied into it, so that they
 * outlive the message. Returns false if memory runs out. */
bool jobq__decode_job(const jobq__job_message *message, const char *overflow, jobq__buf *copy,
                      jobq_job *job);
/* Fills `event`, and also `job` if the event is about one. Returns JOBQ_STEP_EVENT on success,
 * JOBQ_ENOMEM, or 0 if the event is malformed. */
int jobq__decode_event(const jobq__job_message *message, jobq__buf *copy, jobq_job *job,
                       jobq_event *event);

#endif
