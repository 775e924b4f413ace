/* SPDX-License-Identifier: MIT
 *
 * Keeps a job from ending with forgotten undos. Only a worker can run them, so this stores an undo
 * request and makes the job run again.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_REQUEST_UNDO_H
#define JOBQ_ORCHESTRATION_STEPS_REQUEST_UNDO_H

#include "core/retry/retry.h"
#include "driver/driver.h"
#include "orchestration/steps/undos.h"

/* ---- at a cancellation ----------------------------------------------------------------------- */

enum {
    JOBQ__UNDO_NOT_NEEDED, /* the job has no pending undos, and was not cancelled */
    JOBQ__UNDO_REQUESTED,  /* a worker will run its undos */
    JOBQ__UNDO_IN_PROGRESS /* they had already been requested */
};

/* Cancels a waiting, running or dead job if it has pending undos, by making a worker run them.
 * The job is stopped if it is running, woken if it is delayed, and retried if it is dead. `hard`
 * interrupts a running handler. With `no_wait`, a locked job gives JOBQ_EBUSY. Returns JOBQ__UNDO_*
 * or an error code. */
int jobq__cancel_by_undoing(jobq__store *store, const jobq_record *job, bool hard, bool no_wait);

/* Undoes a dead job because its parent is being undone. The child keeps its reason and error
 * instead of becoming "cancelled", so that a later retry of the parent retries it too. Returns
 * JOBQ__UNDO_* or an error code. */
int jobq__undo_dead_child(jobq__store *store, const jobq_record *child);

/* Repairs a race: a job can be cancelled in the ordinary way just as it gets a pending undo. If the
 * job is dead as cancelled and has such undos, this makes a worker run them. */
int jobq__undo_if_cancelled(jobq__store *store, jobq_slice id);

/* ---- at the end of a run --------------------------------------------------------------------- */

/* Before a worker stores the disposition of a run, it has it reviewed:
 *
 *     if (jobq__undos_need_review(...))    needs no store call
 *         jobq__undos_review(...);         reads the job's steps, and may change the disposition */

/* The run to review. */
typedef struct {
    jobq_slice queue, id, worker;
    jobq_lease_token token;
    int64_t fence;
    jobq__cause cause; /* how the run has ended */
    jobq_slice error;  /* the run's encoded error; may be empty */
    bool class_only;   /* store only the class of that error */
    bool no_wait;      /* fail with JOBQ_EBUSY if the job is locked */
    /* Output, normally empty. If the handler has returned normally but left an undo pending, the
     * job fails without an exception, and this is its error message. */
    char message[JOBQ__UNDO_MESSAGE_SIZE];
} jobq__undo_review;

/* Whether the job may be ending with pending undos:
 *
 * - If this run has begun a step, only a dead job can. Success makes the steps final.
 * - If it has not, an earlier run may have: that run charged the customer and failed, and this one
 *   returned before reaching "charge". So a done job is reviewed too, provided that it has
 *   attachments.
 *
 * `has_attachments` may date from before the run. */
static inline bool jobq__undos_need_review(const jobq__disposition *disposition, jobq__cause cause,
                                           bool has_attachments)
{
    if (cause.began_step)
        return disposition->op == JOBQ_OP_DEAD;
    return has_attachments && (disposition->op == JOBQ_OP_DEAD || disposition->op == JOBQ_OP_DONE);
}

/* Changes the disposition of a job with pending undos. The job is retried to run them if it was
 * cancelled, or has given up. Otherwise it is kept as a dead job, for the user to retry or cancel.
 *
 * Returns 0, or a store error, after which the disposition must not be stored. The call can be
 * repeated. */
int jobq__undos_review(jobq__store *store, jobq__undo_review *review,
                       jobq__disposition *disposition);

#endif
