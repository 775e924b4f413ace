/* SPDX-License-Identifier: MIT
 *
 * Keeps an erasure away from jobs with pending undos. Such a job can only be undone while its flow,
 * its parent and the results of its child jobs are intact, so all jobs with the same root stay. A
 * job's root is its topmost parent, or the job itself.
 *
 * An erasure deletes one person's jobs in all states, with the data derived from them (erase.c). An
 * undo is a function that reverses a step when its job gives up, like a compensation in a saga. It
 * is "pending" from the start of its step until it has succeeded, or the job commits or completes.
 */
#ifndef JOBQ_API_ADMIN_ERASE_UNDOS_H
#define JOBQ_API_ADMIN_ERASE_UNDOS_H

#include "api/admin/erasure.h"

/* Call this before a round changes anything. Returns 0 or an error code. */
int jobq__erasure_find_undos(jobq__erasure *erasure);
/* Marks a matching job as kept if it must stay. Returns 1 if so, 0 or an error code. */
int jobq__erasure_keep_for_undos(jobq__erasure *erasure, const jobq_info *job);

#endif
