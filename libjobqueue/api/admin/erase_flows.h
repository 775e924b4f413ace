/* SPDX-License-Identifier: MIT
 *
 * The part of an erasure (erase.c) that concerns flows, including those of child jobs.
 *
 * An erasure deletes one person's jobs in all states, with the data derived from them (erase.c). A
 * flow is a chain, batch or graph of jobs, which are its "members".
 *
 * A flow's result for an erased member becomes JOBQ__RESULT_OF_ERASED. A flow whose members or
 * whose parent are all erased is discarded: it ignores its events until the erasure deletes it. If
 * the erasure cannot finish, the next one finds the flow by that state.
 *
 * The functions return 0 or an error code, and change nothing in a dry run.
 */
#ifndef JOBQ_API_ADMIN_ERASE_FLOWS_H
#define JOBQ_API_ADMIN_ERASE_FLOWS_H

#include "api/admin/erasure.h"

/* Erases the matching results, and the matching members and callbacks that are not enqueued. */
int jobq__erasure_search_flows(jobq__erasure *erasure);
/* Notes a matching job for the next function, if it is in a flow. */
int jobq__erasure_add_member(jobq__erasure *erasure, const jobq_info *job);
/* Erases these jobs from their flows, discards flows, and fills `derived`. */
int jobq__erasure_prepare_flows(jobq__erasure *erasure);
/* Deletes the discarded flows unless jobs remain, and reports what the other flows still have. */
int jobq__erasure_finish_flows(jobq__erasure *erasure, bool has_remaining_jobs);

#endif
