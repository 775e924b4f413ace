/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This module
 * removes the flows that are left without a purpose. A flow is a chain, batch or graph of jobs, its
 * "members". The child jobs that one parent job starts also form a flow.
 *
 * Both functions return 0 or an error code.
 */
#ifndef JOBQ_API_ADMIN_ERASE_FLOWS_H
#define JOBQ_API_ADMIN_ERASE_FLOWS_H

#include "api/admin/erasure.h"

/* Marks a flow as "discarded" if all its members are erased, or its parent is. It then starts no
 * more jobs. Adds its callbacks or child jobs to erasure->derived, which is all that a dry run
 * does. Call this after jobq__erasure_commit_members. */
int jobq__erasure_discard_flows(jobq__erasure *erasure);
/* Call this after deleting the jobs. Deletes the discarded flows, unless some jobs could not be
 * deleted (`has_remaining_jobs`). In other flows, it reports the jobs that depended on erased
 * ones. */
int jobq__erasure_finish_flows(jobq__erasure *erasure, bool has_remaining_jobs);

#endif
