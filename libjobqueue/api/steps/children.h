/* SPDX-License-Identifier: MIT
 *
 * Pushes and cancels the child jobs of a call.
 */
#ifndef JOBQ_API_STEPS_CHILDREN_H
#define JOBQ_API_STEPS_CHILDREN_H

#include "core/job/job.h"
#include "core/push/message.h"

#include <jobqueue/steps.h>

/* The children for which a handler waits together. */
typedef struct {
    const jobq_job *parent;
    jobq_slice flow;    /* the id of their batch */
    int64_t generation; /* 0 at first, and one more each time that the batch is to be reopened */

    jobq_message *const *messages;
    jobq_step *outcomes; /* each child's id and result or error; `parent` owns the strings */
    size_t count;        /* of both arrays */
    jobq_slice labels;   /* as in jobq_call */
} jobq__children;

/* Validates messages[index] and encodes it into `push`, but stores nothing. The child inherits its
 * parent's context and tags, and by default its queue and priority. `push` borrows from the
 * message. */
int jobq__child_prepare(const jobq__store *store, const jobq__children *children, size_t index,
                        jobq_push *push);

/* Creates the batch if necessary, and pushes the children that it does not have yet. If
 * `generation` is higher than the stored one, this reopens the batch and retries its dead children.
 * No child is pushed twice, even if the call is repeated after a crash or by two workers at once.
 *
 * Returns 0 or an error code. The code is JOBQ_ENOTFOUND if the batch to reopen has expired, and
 * JOBQ_EBUSY (try again later) if its children are still being cancelled. */
int jobq__children_push(jobq__store *store, const jobq__children *children);

/* Tells the batch to cancel its unfinished children, and has that request processed at once. */
int jobq__children_cancel(jobq__store *store, const jobq__children *children);

#endif
