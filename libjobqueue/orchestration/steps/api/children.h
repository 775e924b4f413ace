/* SPDX-License-Identifier: MIT
 *
 * Creates the flow whose members are the children of a call (flows/parent.h).
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_API_CHILDREN_H
#define JOBQ_ORCHESTRATION_STEPS_API_CHILDREN_H

#include "core/client/message.h"
#include "core/job/job.h"

typedef struct {
    const jobq_job *parent;
    jobq_slice flow;
    jobq_message **messages;
    size_t count;
    size_t result_bytes; /* what the call's earlier flows have returned */
} jobq__children;

/* Validates and encodes one child. `push` borrows from its message. Returns 0 or
 * an error code. */
int jobq__child_prepare(const jobq__store *store, const jobq__children *children, size_t index,
                        jobq_push *push);
/* Stores the flow and the children that it does not have yet. Any number of processes may repeat
 * this at any time. Returns 0 or an error code. */
int jobq__children_push(jobq__store *store, const jobq__children *children);

#endif
