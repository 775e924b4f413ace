/* SPDX-License-Identifier: MIT
 *
 * Removes one person's data from flows, as part of an erasure, which deletes that person's jobs
 * with the data derived from them (erase.c).
 *
 * A flow is a chain, batch or graph of jobs, its "members". The child jobs that a parent job starts
 * and awaits also form a flow. A flow stores its members' results, and the payloads of those that
 * are not enqueued yet.
 *
 * If all members of a flow are erased, or its parent is, the flow is marked as "discarded". It then
 * starts no more jobs, and is deleted at the end of this erasure or by the next one.
 *
 * The functions are called in this order, and return 0 or an error code. A dry run calls only the
 * first three, which then change nothing in the store.
 */
#ifndef JOBQ_API_ADMIN_ERASE_FLOWS_H
#define JOBQ_API_ADMIN_ERASE_FLOWS_H

#include "api/admin/erasure.h"

/* Compares the payloads and results that flows store with the filter, and erases those that
 * match. */
int jobq__erasure_search_flows(jobq__erasure *erasure);
/* Call this for each matching job. If the job is needed for a pending compensation (erase_undos.h),
 * it is marked as kept. Otherwise, if it is in a flow, it is added to erasure->members. */
int jobq__erasure_add_member(jobq__erasure *erasure, const jobq_info *job);
/* Erases the data of erasure->members from their flows, and discards flows as described above. Adds
 * the callbacks and child jobs that must be deleted too to erasure->derived. */
int jobq__erasure_prepare_flows(jobq__erasure *erasure);
/* Call this after deleting the jobs. Deletes the discarded flows, unless some jobs could not be
 * deleted (`has_remaining_jobs`). In other flows, it reports the jobs that depended on erased
 * ones. */
int jobq__erasure_finish_flows(jobq__erasure *erasure, bool has_remaining_jobs);

#endif
