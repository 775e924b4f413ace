/* SPDX-License-Identifier: MIT
 *
 * Cancels a job whose steps must be compensated first.
 *
 * A step of a handler can have an "undo", a function that compensates it, as in a saga. Suppose
 * that a job has run the step "charge", whose undo is a refund. That undo is "pending" until it has
 * succeeded, the job completes, or the handler declares its steps final. If the job is cancelled
 * meanwhile, it must not end before the refund is made.
 *
 * Only a worker can run undos. jobq__cancel_by_undoing therefore stores an "undo request" among the
 * job's attachments (key-value pairs that are stored with the job), and makes the job run again.
 * The job is stopped if it is running, woken if it is delayed, and retried if it is dead.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_REQUEST_UNDO_H
#define JOBQ_ORCHESTRATION_STEPS_REQUEST_UNDO_H

#include "driver/driver.h"

enum {
    JOBQ__UNDO_NOT_NEEDED, /* the job has no pending undos, and was not cancelled */
    JOBQ__UNDO_REQUESTED,  /* a worker will run its undos */
    JOBQ__UNDO_IN_PROGRESS /* they had already been requested */
};

/* Cancels a waiting, running or dead job if it has pending undos, by making a worker run them.
 * `hard` interrupts a running handler. With `no_wait`, a locked job gives JOBQ_EBUSY. Returns
 * JOBQ__UNDO_* or an error code. */
int jobq__cancel_by_undoing(jobq__store *store, const jobq_record *job, bool hard, bool no_wait);

/* Undoes a dead job because its parent, the job that pushed it and waited for it, is being undone.
 * The child keeps its reason and error instead of becoming "cancelled", so that a later retry of
 * the parent retries it too. Returns JOBQ__UNDO_* or an error code. */
int jobq__undo_dead_child(jobq__store *store, const jobq_record *child);

/* Repairs a race: a job can be cancelled in the ordinary way just as it gets a pending undo. If the
 * job is dead as cancelled and has such undos, this makes a worker run them. Returns 0 or an error
 * code. */
int jobq__undo_if_cancelled(jobq__store *store, jobq_slice id);

#endif
