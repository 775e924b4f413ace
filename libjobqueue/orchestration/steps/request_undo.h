/* SPDX-License-Identifier: MIT
 *
 * Decides when a job must be undone instead of simply ending: when it is cancelled, and when a
 * worker is about to store its final outcome (the "disposition").
 *
 * A step of a handler can have an "undo", a function that compensates it, as in a saga. The undo is
 * "pending" from the step's start until the undo has succeeded, the job completes, or the handler
 * declares its steps final. Steps are stored in the job's attachments (key-value pairs). See
 * doc/internals/steps.md.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_REQUEST_UNDO_H
#define JOBQ_ORCHESTRATION_STEPS_REQUEST_UNDO_H

#include "core/job/retry.h"
#include "driver/driver.h"

enum { JOBQ__UNDO_NOT_NEEDED, JOBQ__UNDO_REQUESTED, JOBQ__UNDO_IN_PROGRESS };
/* Cancels a waiting, running or dead job if it has pending undos, by making a worker run them.
 * `hard` interrupts a running handler. With `no_wait`, a locked job gives JOBQ_EBUSY. Returns
 * JOBQ__UNDO_* or an error code. After NOT_NEEDED, the job has not been cancelled. */
int jobq__cancel_by_undoing(jobq__store *store, const jobq_record *job, bool hard, bool no_wait);

/* The same for a dead child job whose parent is being undone. The child keeps its reason and error
 * instead of becoming "cancelled", because a retry of the parent leaves cancelled children dead. */
int jobq__undo_dead_child(jobq__store *store, const jobq_record *child);
/* Repairs a race: a job can be cancelled in the ordinary way just as it gets a pending undo. If the
 * job is dead as cancelled and has such undos, this makes a worker run them. Returns 0 or an error
 * code. */
int jobq__undo_if_cancelled(jobq__store *store, jobq_slice id);

enum { JOBQ__UNDO_MESSAGE_SIZE = 512 };

/* A delivery whose disposition has been decided, but not stored. */
typedef struct {
    jobq_slice queue, id, worker;
    jobq_lease_token token;
    int64_t fence;     /* the number of this delivery */
    jobq__cause cause; /* how the run has ended */
    jobq_slice error;  /* encoded; may be empty */
    bool class_only;   /* store only the class of that error */
    bool no_wait;      /* fail with JOBQ_EBUSY if the job is locked */
    /* Output: if the handler has returned but the job must fail, its error; otherwise empty. */
    char message[JOBQ__UNDO_MESSAGE_SIZE];
} jobq__undo_review;

/* Whether jobq__undos_review must be called, because the job may be ending with pending undos. A
 * run that has begun a step and succeeds needs no undo. One that succeeds without reaching any step
 * may have left those of an earlier run behind. `has_attachments` may date from before the run. */
static inline bool jobq__undos_need_review(const jobq__disposition *disposition, jobq__cause cause,
                                           bool has_attachments)
{
    if (cause.began_step)
        return disposition->op == JOBQ_OP_DEAD;
    return has_attachments && (disposition->op == JOBQ_OP_DEAD || disposition->op == JOBQ_OP_DONE);
}

/* Changes the disposition of a job with pending undos. If the handler has given up or was
 * cancelled, the job is retried to run them. Otherwise it is kept as a dead job. Returns 0, or a
 * store error, after which the disposition must not be stored. The call can be repeated. */
int jobq__undos_review(jobq__store *store, jobq__undo_review *review,
                       jobq__disposition *disposition);

#endif
