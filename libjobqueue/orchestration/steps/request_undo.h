/* SPDX-License-Identifier: MIT
 *
 * Cancels a job that has pending undos. Only a worker can run them, so this stores an undo request
 * and makes the job run again.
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

#endif
