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
/* Like jobq__flow_find, for a caller that knows the home queue. */
int jobq__flow_status_read(jobq__store *store, jobq_slice home, jobq_slice id,
                           jobq_flow_status *out);
/* Decodes the stored summary `value`. A damaged one gives the state JOBQ_FLOW_UNREADABLE. */
jobq_flow_status jobq__flow_status_decode(jobq_slice id, jobq_slice value, jobq_slice home);

/* ---- result.c -------------------------------------------------------------------------------- */

/* Reads the return value of the member named `key`, in a transaction on the home queue. `out` owns
 * the memory of *result_out. Returns 0 or an error code.
 *
 * In a chain, `key` may be NULL to ask for the previous result. `reader` is then the index of the
 * member that asks: member 3 gets the result of member 2. A caller outside the chain passes -1, and
 * gets the result of the last member. */
int jobq__flow_read_result(jobq__txn *txn, jobq_slice id, const char *key, int64_t reader,
                           jobq_batch *out, jobq_flow_result *result_out);

/* ---- cancel.c -------------------------------------------------------------------------------- */

/* Implements jobq_queue_cancel for a flow id. `hard` also interrupts the running members. Returns
 * JOBQ_CANCELLED, JOBQ_CANCEL_PENDING if the flow has yet to finish, or an error code. */
int jobq__flow_cancel(jobq_queue *queue, jobq_slice id, bool hard);

/* ---- retry_and_delete.c ---------------------------------------------------------------------- */

/* A callback that retries or deletes the jobs page->ids, and sets page->results for each. It can
 * refuse some, such as a job whose retry would be pointless. Returns 0 or an error code. */
typedef int (*jobq__page_updater)(void *context, jobq_update_params *page);

/* Implements an operator's retry or deletion (update.action) that names a flow instead of a job.
 * The bits of update.states select what is affected:
 *
 *     JOBQ_DEAD  the flow's dead jobs. Their ids are passed to `updater` a page at a time, or
 *                directly to the store if that is NULL.
 *     JOBQ_DONE  the flow itself, which is deleted if it has finished
 *
 * Returns the number of affected jobs (0 if there is no such flow), or an error code. */
int64_t jobq__flow_update(jobq_queue *queue, jobq_slice id, jobq_update_params update,
                          jobq__page_updater updater, void *context);

/* Retries a flow's dead jobs, except for the cancelled ones. A retried job uses this for the batch
 * of child jobs that it had started. Returns 0 or an error code. */
int jobq__flow_retry_dead(jobq__store *store, jobq_slice home, jobq_slice id);

/* ---- expired.c ------------------------------------------------------------------------------- */

/* Returns the id of the flow in txn->queue whose deletion is most overdue, or a NULL slice if none
 * is overdue by at least `margin_ms`. */
jobq_slice jobq__flow_find_expired(jobq__txn *txn, int64_t margin_ms);
/* Deletes the expired flows that no worker has deleted. Returns 0 or an error code. */
int jobq__flows_prune(jobq__store *store);

#endif
