/* SPDX-License-Identifier: MIT
 *
 * Pushes the child jobs that a handler "calls", that is, starts and waits for (call.c). They are
 * stored as one batch, which is a kind of "flow". If the parent is retried, it reopens the same
 * flow as its next "generation".
 */
#ifndef JOBQ_API_STEPS_CHILDREN_H
#define JOBQ_API_STEPS_CHILDREN_H

#include <jobqueue/steps.h>

#include "core/client/message.h"
#include "core/job/job.h"

typedef struct {
    const jobq_job *parent;
    jobq_slice flow;    /* the id of the batch */
    int64_t generation; /* how often the call has reopened the flow */
    jobq_message *const *messages;
    jobq_step *outcomes; /* the parent job owns their strings */
    size_t count;        /* of both arrays */
} jobq__children;

/* Validates and encodes one child. `push` borrows from its message. Returns 0 or an error code. */
int jobq__child_prepare(const jobq__store *store, const jobq__children *children, size_t index,
                        jobq_push *push);
/* Stores the flow and the children that it does not have yet. A new generation also retries the
 * dead children. Any number of processes may repeat this at any time. Returns 0, JOBQ_ENOTFOUND if
 * the flow has expired, a retryable error while it is being cancelled, or another error code. */
int jobq__children_push(jobq__store *store, const jobq__children *children);

#endif
