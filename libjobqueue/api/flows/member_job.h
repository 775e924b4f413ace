/* SPDX-License-Identifier: MIT
 *
 * Turns a message into a member of a flow.
 */
#ifndef JOBQ_API_FLOWS_MEMBER_JOB_H
#define JOBQ_API_FLOWS_MEMBER_JOB_H

#include <jobqueue/job.h>

#include "core/push/message.h"

/* Validates a member or callback and encodes it into `push`, which borrows from the message. Tags
 * that the caller has put in message->inherited apply to this call only. */
int jobq__member_prepare(const jobq__store *store, jobq_message *message, const char *default_queue,
                         int64_t max_payload, jobq__flow_link link, int64_t index, jobq_push *push);
/* Copies the job's W3C trace context, so that all members of a flow belong to one trace. It is left
 * out if the message has a trace already, or no room for it. */
void jobq__member_inherit_trace(const jobq_job *job, jobq_message *message);

#endif
