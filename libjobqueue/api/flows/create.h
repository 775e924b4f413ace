/* SPDX-License-Identifier: MIT
 *
 * Turns a message into a job of a flow, for the flow's creator and for members that add members.
 */
#ifndef JOBQ_API_FLOWS_CREATE_H
#define JOBQ_API_FLOWS_CREATE_H

#include <jobqueue/job.h>

#include "core/client/message.h"

/* Validates and encodes a member or callback like jobq__message_prepare. `push` borrows from the
 * message. Its id is that of `index`.
 * This clears m->inherited, which the caller may have set. */
int jobq__member_prepare(const jobq__store *store, jobq_message *m, const char *default_queue,
                         int64_t max_payload, jobq__flow_link link, int64_t index, jobq_push *push);
/* Copies the job's W3C trace context, so that all members of a flow belong to one trace. It is left
 * out if the message's context has no room for it. */
void jobq__member_inherit_trace(const jobq_job *job, jobq_message *m);

#endif
