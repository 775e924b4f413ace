/* SPDX-License-Identifier: MIT
 *
 * Withdraws the flows of child jobs for which no one waits any more.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_WITHDRAW_H
#define JOBQ_ORCHESTRATION_FLOWS_WITHDRAW_H

#include "orchestration/cancel.h"
#include "orchestration/flows/updater.h"

/* The shortest interval between the periodic checks of whether a parent still waits. */
enum { JOBQ__MIN_WATCH_MS = 60000 };

/* `hard` also interrupts running children. */
int jobq__call_withdraw(jobq__store *store, jobq_slice home, jobq_slice flow, int64_t generation,
                        bool hard);
/* Withdraws the batches of a job that was just cancelled, and returns whether it had any. Errors
 * are ignored, because jobq__parent_watch withdraws the batches later anyway. */
bool jobq__withdraw_all_calls(jobq__store *store, const jobq__cancelled_job *job, jobq_slice id,
                              bool hard);
/* The periodic check, which also schedules the next one. Returns false if the round has used up its
 * time; it must then be called again in a later one. */
bool jobq__parent_watch(jobq__flow_updater *updater, jobq__loaded_flow *flow);
/* Schedules that check for the flow `id`. `txn` must have the claim. */
void jobq__parent_watch_after(jobq__txn *txn, jobq_slice id, int64_t ms);

#endif
