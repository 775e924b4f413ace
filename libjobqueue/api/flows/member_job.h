/* SPDX-License-Identifier: MIT
 *
 * Turns a message (a job to be pushed) into a member of a flow, that is, of a chain, batch or
 * graph. This serves the flow's creator, and running members that add further ones.
 */
#ifndef JOBQ_API_FLOWS_MEMBER_JOB_H
#define JOBQ_API_FLOWS_MEMBER_JOB_H

#include <jobqueue/job.h>

#include "core/client/message.h"

/* Validates a member or callback and encodes it into `push`, which borrows from the message. `link`
 * identifies the flow. The job's id is derived from the flow's id and `index`, its number in the
 * flow. Tags that the caller has put in message->inherited apply to this call only. Returns 0 or an
 * error code. */
int jobq__member_prepare(const jobq__store *store, jobq_message *message, const char *default_queue,
                         int64_t max_payload, jobq__flow_link link, int64_t index, jobq_push *push);
/* Copies the job's W3C trace context, so that all members of a flow belong to one trace. It is left
 * out if the message's context has no room for it. */
void jobq__member_inherit_trace(const jobq_job *job, jobq_message *message);

#endif
