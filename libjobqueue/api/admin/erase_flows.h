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

/* Finds the flows whose members are all erased, or whose parent is. Adds their callbacks and child
 * jobs to erasure->derived, to be erased too. Except in a dry run, it also marks these flows as
 * "discarded", so that they start no more jobs. Call this after jobq__erasure_commit_members. */
int jobq__erasure_discard_flows(jobq__erasure *erasure);
/* Call this after deleting the jobs. Deletes the discarded flows, unless some jobs could not be
 * deleted (`has_remaining_jobs`). In other flows, it reports the jobs that depended on erased
 * ones. */
int jobq__erasure_finish_flows(jobq__erasure *erasure, bool has_remaining_jobs);

#endif
