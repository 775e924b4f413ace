/* SPDX-License-Identifier: MIT
 *
 * Decides when a job must be undone instead of simply ending: when it is cancelled, and when a
 * worker is about to store its final outcome (the "disposition").
 *
 * A step of a handler can have an "undo", a function that compensates it, as in a saga. The undo is
 * "pending" from the step's start until it has succeeded, or the handler commits its steps or
 * completes. See doc/internals/steps.md.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_REQUEST_UNDO_H
#define JOBQ_ORCHESTRATION_STEPS_REQUEST_UNDO_H

#include "core/job/retry.h"
#include "driver/driver.h"

enum { JOBQ__UNDO_NOT_NEEDED, JOBQ__UNDO_REQUESTED, JOBQ__UNDO_IN_PROGRESS };
/* Cancels a waiting, reserved or dead job if it has pending undos, by making a worker run them.
 * `no_wait` is as in jobq_attachments. Returns JOBQ__UNDO_* or an error code. */
int jobq__cancel_by_undoing(jobq__store *store, const jobq_record *job, bool hard, bool no_wait);

/* The same for a dead child job whose parent is being undone. It keeps its reason and error,
 * because a retry of the parent would not continue a cancelled one. */
int jobq__undo_dead_child(jobq__store *store, const jobq_record *child);
/* Undoes a job that the store has made dead as cancelled although it has pending undos. Call it
 * after a write that may have raced with a step or a cancel request. Returns 0 or an error code. */
int jobq__undo_if_cancelled(jobq__store *store, jobq_slice id);

enum { JOBQ__UNDO_MESSAGE_SIZE = 512 };

/* A delivery whose disposition has been decided, but not stored. */
typedef struct {
    jobq_slice queue, id, worker;
    jobq_lease_token token;
    int64_t fence;
    jobq__cause cause;
    jobq_slice error; /* encoded; may be empty */
    bool class_only;  /* store only the class of that error */
    bool no_wait;     /* as in jobq_attachments */
    /* Output: if the handler has returned but the job must fail, its error; otherwise empty. */
    char message[JOBQ__UNDO_MESSAGE_SIZE];
} jobq__undo_review;

/* Whether the disposition may end a job that has pending undos. `has_attachments` need not cover a
 * run that reports its steps in `cause`. */
static inline bool jobq__undos_need_review(const jobq__disposition *disposition, jobq__cause cause,
                                           bool has_attachments)
{
    if (cause.began_step)
        return disposition->op == JOBQ_OP_DEAD;
    return has_attachments && (disposition->op == JOBQ_OP_DEAD || disposition->op == JOBQ_OP_DONE);
}

/* Changes the disposition of a job with pending undos: it continues with them if it has given up or
 * was cancelled, and otherwise stays as a dead job. Returns 0, or a store error, after which the
 * job must not be settled. It can be repeated. */
int jobq__undos_review(jobq__store *store, jobq__undo_review *review,
                       jobq__disposition *disposition);

#endif
