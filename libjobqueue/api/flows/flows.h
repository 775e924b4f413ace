/* SPDX-License-Identifier: MIT
 *
 * The functions for flows that several files of api/ share.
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

/* ---- child_keys.c ---------------------------------------------------------------------------- */

/* Writes the keys of the child jobs from the index `first` up to summary->started into the outline.
 * `labels` has those of all child jobs, as in jobq_call. */
void jobq__flow_store_child_keys(jobq__txn *txn, const jobq__flow_summary *summary, int64_t first,
                                 jobq_slice labels);

/* ---- members.c ------------------------------------------------------------------------------- */

/* The outline has a page for the callbacks, whose entry `which` is at this index + which. Their own
 * indexes are in the middle of that page. Flows of version 0.1 lack it. */
#define JOBQ__CALLBACK_OUTLINE_INDEX \
    (JOBQ__FIRST_CALLBACK_INDEX - JOBQ__FIRST_CALLBACK_INDEX % JOBQ__OUTLINE_PAGE)

/* These read the lists of a jobq_flow_view, in a transaction on the home queue. The caller frees
 * *out, also after an error. */
int jobq__flow_view_members(jobq__txn *txn, const jobq__flow_summary *summary,
                            const int64_t *positions, size_t count, jobq_flow_members **out);
int jobq__flow_view_callbacks(jobq__txn *txn, const jobq__flow_summary *summary,
                              jobq_flow_members **out);

/* ---- result.c -------------------------------------------------------------------------------- */

/* Reads the return value of the member named `key`, in a transaction on the home queue. `out` owns
 * the memory of *result_out. Returns 0 or an error code.
 *
 * In a chain, `key` may be NULL to ask for the previous result. `reader` is then the index of the
 * member that asks: member 3 gets the result of member 2. A caller outside the chain passes -1, and
 * gets the result of the last member. */
int jobq__flow_read_result(jobq__txn *txn, jobq_slice id, const char *key, int64_t reader,
                           jobq_batch *out, jobq_flow_result *result_out);

/* ---- actions.c ------------------------------------------------------------------------------- */

/* `hard` also interrupts the running members. Returns JOBQ__CANCELLED, JOBQ__CANCEL_PENDING if the
 * flow has yet to finish, JOBQ_ENOTFOUND if it had finished before, or another error code. */
int jobq__flow_cancel(jobq_queue *queue, const jobq_flow_status *flow, bool hard);
/* Applies the pending events of the flow's queues. */
int jobq__flow_catch_up(jobq__store *store, const jobq_flow_status *flow);

/* Receives sorted, NUL-terminated ids. Returns 0, or an error code that ends the iteration. */
typedef int jobq__id_page_visitor(void *context, const jobq_slice *ids, size_t count);

/* Calls `visit` for each page of a flow's dead jobs. */
int jobq__flow_each_dead(jobq__store *store, jobq_slice home, jobq_slice id,
                         bool includes_cancelled, jobq__id_page_visitor *visit, void *context);
/* Deletes a finished flow as soon as none of its jobs needs it. */
int jobq__flow_delete(jobq__store *store, const jobq_flow_status *flow);
/* Retries a flow's dead jobs, except for the cancelled ones, for a parent that reopens it. */
int jobq__flow_retry_dead(jobq__store *store, jobq_slice home, jobq_slice id);

#endif
