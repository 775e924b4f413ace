/* SPDX-License-Identifier: MIT
 *
 * Cancels child jobs for which no one waits any more. This is called "withdrawing" their batch.
 *
 * A job, the "parent", can start a batch of child jobs and wait for them. In identifiers, both
 * `call` and `flow` mean that batch. Its state and counters (`summary`) are stored in the parent's
 * queue (`home`), and `txn` is a transaction on that queue.
 *
 * Code that cancels or deletes a parent withdraws its batches at once. A parent can also end in
 * other ways, so a timer checks periodically whether it still waits.
 *
 * A retried parent resumes its batch and increments the batch's `generation`. A withdrawal names
 * its generation, so that one which arrives after the retry is ignored.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_WITHDRAW_H
#define JOBQ_ORCHESTRATION_FLOWS_WITHDRAW_H

#include "orchestration/cancel.h"
#include "orchestration/flows/updater.h"

/* The shortest interval between the periodic checks of whether a parent still waits. */
enum { JOBQ__MIN_WATCH_MS = 60000 };

/* Withdraws one batch. `hard` also interrupts running children. Returns 0 or an error code. */
int jobq__call_withdraw(jobq__store *store, jobq_slice home, jobq_slice flow, int64_t generation,
                        bool hard);
/* Withdraws the batches of a job that was just cancelled, and returns whether it had any. Errors
 * are ignored, because jobq__parent_watch withdraws the batches later anyway. */
bool jobq__withdraw_all_calls(jobq__store *store, const jobq__cancelled_job *job, jobq_slice id,
                              bool hard);
/* The periodic check, which also schedules the next one. Returns false if the updater's transaction
 * has used up its time; it must then be called again in a later one. */
bool jobq__parent_watch(jobq__flow_updater *updater, jobq__loaded_flow *flow);
/* Schedules that check for the batch `id` in `ms` milliseconds. `txn` must hold the queue's
 * lock. */
void jobq__parent_watch_after(jobq__txn *txn, jobq_slice id, int64_t ms);

#endif
