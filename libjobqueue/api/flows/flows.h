/* SPDX-License-Identifier: MIT
 *
 * Finds and controls flows, for the functions that also accept job ids and for running members.
 * A flow's home queue is the one that holds its keys.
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
/* Implements jobq_queue_flow_result in a transaction on the home queue. `reader` is the index of
 * the member that asks, or -1. The result is copied to `out`. */
int jobq__flow_read_result(jobq__txn *txn, jobq_slice id, const char *key, int64_t reader,
                           jobq_batch *out, jobq_flow_result *result_out);

/* ---- cancel_and_retry.c ---------------------------------------------------------------------- */

/* Implements jobq_queue_cancel for a flow id. */
int jobq__flow_cancel(jobq_queue *queue, jobq_slice id, bool hard);
/* Takes the place of jobq__store_update_jobs. */
typedef int (*jobq__page_updater)(void *context, jobq_update_params *page);
/* Applies `update`, which has no ids, to a flow, as jobq_queue_delete_ids describes. Returns the
 * number of affected jobs, which is 0 if there is no such flow, or an error code. `updater` may
 * be NULL. */
int64_t jobq__flow_update(jobq_queue *queue, jobq_slice id, jobq_update_params update,
                          jobq__page_updater updater, void *context);
/* Retries the jobs that the flow has recorded as dead. Returns 0 or an error code. */
int jobq__flow_retry_dead(jobq__store *store, jobq_slice home, jobq_slice id);

/* ---- health.c -------------------------------------------------------------------------------- */

/* Deletes the expired flows that no worker has deleted. Returns 0 or an error code. */
int jobq__flows_prune(jobq__store *store);

#endif
