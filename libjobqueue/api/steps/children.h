/* SPDX-License-Identifier: MIT
 *
 * Creates and reopens the flow whose members are the children of a call (flows/parent.h).
 *
 * A "call" is a step that pushes other jobs, its children, and waits for them. A flow is a chain,
 * batch or graph of jobs, which are its "members".
 */
#ifndef JOBQ_API_STEPS_CHILDREN_H
#define JOBQ_API_STEPS_CHILDREN_H

#include <jobqueue/steps.h>

#include "core/client/message.h"
#include "core/job/job.h"

typedef struct {
    const jobq_job *parent;
    jobq_slice flow;
    int64_t generation; /* how often the call has reopened the flow */
    jobq_message *const *messages;
    jobq_step *outcomes; /* point into the parent's arena */
    size_t count;
} jobq__children;

/* Validates and encodes one child. `push` borrows from its message. Returns 0 or
 * an error code. */
int jobq__child_prepare(const jobq__store *store, const jobq__children *children, size_t index,
                        jobq_push *push);
/* Stores the flow and the children that it does not have yet. A new generation also retries the
 * dead children. Any number of processes may repeat this at any time. Returns 0, JOBQ_ENOTFOUND if
 * the flow has expired, a retryable error while it is being cancelled, or another error code. */
int jobq__children_push(jobq__store *store, const jobq__children *children);

#endif
