/* SPDX-License-Identifier: MIT
 *
 * Keeps an erasure away from jobs with pending undos. Such a job can only be undone while its flow,
 * its parent and the results of its child jobs are intact, so all jobs with the same root stay. A
 * job's root is its topmost parent, or the job itself.
 */
#ifndef JOBQ_API_ADMIN_ERASE_UNDOS_H
#define JOBQ_API_ADMIN_ERASE_UNDOS_H

#include "api/admin/erasure.h"

/* Call this before a round changes anything. Returns 0 or an error code. */
int jobq__erasure_find_undos(jobq__erasure *e);
/* Marks a matching job as kept if it must stay. Returns 1 if so, 0 or an error code. */
int jobq__erasure_keep_for_undos(jobq__erasure *e, const jobq_info *job);

#endif
