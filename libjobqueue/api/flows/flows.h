/* SPDX-License-Identifier: MIT
 *
 * The functions for flows that several files of api/ share. A flow is a chain, batch or graph of
 * jobs, its "members". Its state and counters are in a "summary" record, which is stored with its
 * "home" queue, the queue of its first member.
 */
#ifndef JOBQ_API_FLOWS_FLOWS_H
#define JOBQ_API_FLOWS_FLOWS_H

#include "core/queue.h"
#include "orchestration/flows/format.h"

/* ---- status.c -------------------------------------------------------------------------------- */

/* Sets and returns JOBQ_ENOTFOUND. */
int jobq__flow_not_found(jobq_slice id);
/* Reads a summary. Returns 0, JOBQ_ENOTFOUND, JOBQ_EPAYLOAD if it is unreadable, or a store
 * error. */
int jobq__flow_load(jobq__txn *txn, jobq_slice id, jobq__flow_summary *out);
/* Finds a flow's home queue and reads its status. Returns 0, JOBQ_ENOTFOUND or a store error. */
int jobq__flow_find(jobq_queue *queue, jobq_slice id, jobq_flow_status *out);
/* Reads the result of the member named `key`, in a transaction on the home queue. `reader` is the
 * index of the member that asks, or -1 for another caller. In a chain, a NULL key selects the
 * member before the reader, or else the last one. `out` owns the memory of *result_out. Returns 0
 * or an error code. */
int jobq__flow_read_result(jobq__txn *txn, jobq_slice id, const char *key, int64_t reader,
                           jobq_batch *out, jobq_flow_result *result_out);

/* ---- cancel_and_retry.c ---------------------------------------------------------------------- */

/* Implements jobq_queue_cancel for a flow id. `hard` also interrupts the running members. Returns
 * JOBQ_CANCELLED, JOBQ_CANCEL_PENDING if the flow has yet to finish, or an error code. */
int jobq__flow_cancel(jobq_queue *queue, jobq_slice id, bool hard);
/* Retries or deletes one page of jobs, with the same contract as jobq__store_update_jobs. */
typedef int (*jobq__page_updater)(void *context, jobq_update_params *page);
/* Retries or deletes a flow's dead jobs as `update` says; the caller leaves its ids empty. If
 * update.states includes JOBQ_DONE, a finished flow is deleted too. `updater` may be NULL to update
 * the store directly. Returns the number of affected jobs (0 if there is no such flow), or an error
 * code. */
int64_t jobq__flow_update(jobq_queue *queue, jobq_slice id, jobq_update_params update,
                          jobq__page_updater updater, void *context);
/* Retries the jobs that the flow has recorded as dead. Returns 0 or an error code. */
int jobq__flow_retry_dead(jobq__store *store, jobq_slice home, jobq_slice id);

/* ---- health.c -------------------------------------------------------------------------------- */

/* Deletes the expired flows that no worker has deleted. Returns 0 or an error code. */
int jobq__flows_prune(jobq__store *store);

#endif
