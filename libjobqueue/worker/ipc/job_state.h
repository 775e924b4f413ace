/* SPDX-License-Identifier: MIT
 *
 * The state of each delivery in a slot.
 */
#ifndef JOBQ_WORKER_IPC_JOB_STATE_H
#define JOBQ_WORKER_IPC_JOB_STATE_H

#include "worker/ipc/slot.h"

/* Life cycle of a job that was sent to a slot:
 *
 *   ASSIGNED --the child starts it--> RUNNING --the child has sent the result--> ENDED
 *   ASSIGNED --the dispatcher takes it back--> REVOKED
 *
 * Both processes use compare-and-swap, so a job is never both started and taken back. */
enum { JOBQ__ASSIGNED, JOBQ__RUNNING, JOBQ__ENDED, JOBQ__REVOKED };

/* Later jobs reuse the elements of the slot's array, so each element also names its job:
 *
 *   states[number % JOBQ__SLOT_CAPACITY] = number << JOBQ__STATE_BITS | state */
enum { JOBQ__STATE_BITS = 2 };

/* Marks are flags that the dispatcher sets on a running job whose lease was lost, or that was
 * cancelled. The slot's array `marks` holds them in the same way, in three bits. */
enum { JOBQ__MARK_LOST = 1, JOBQ__MARK_CANCELLED = 2, JOBQ__MARK_HARD_CANCEL = 4 };

/* Builds an element of a slot's `states`. */
static inline uint64_t jobq__packed_state(uint64_t number, unsigned state)
{
    return number << JOBQ__STATE_BITS | state;
}

/* Child: ASSIGNED -> RUNNING. Returns false if the job was revoked. */
bool jobq__slot_begin(jobq__slot *slot, uint64_t number);
/* Dispatcher: ASSIGNED -> REVOKED. Returns false if the job has started. */
bool jobq__slot_revoke(jobq__slot *slot, uint64_t number);
void jobq__slot_end(jobq__slot *slot, uint64_t number); /* child: RUNNING -> ENDED */
/* Returns JOBQ__ASSIGNED, JOBQ__RUNNING, JOBQ__ENDED or JOBQ__REVOKED. */
unsigned jobq__slot_delivery_state(const jobq__slot *slot, uint64_t number);
/* Whether `states` has this job: it was sent to the slot, and no later job has replaced it. */
bool jobq__slot_has_delivery(const jobq__slot *slot, uint64_t number);
/* These set and test a JOBQ__MARK_* flag. Only the dispatcher may set one. */
void jobq__slot_mark(jobq__slot *slot, uint64_t number, unsigned mark);
bool jobq__slot_is_marked(const jobq__slot *slot, uint64_t number, unsigned mark);

#endif
