/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This module keeps
 * it from deleting a job whose payload also contains other people's jobs.
 */
#ifndef JOBQ_API_ADMIN_ERASE_EMBEDDED_H
#define JOBQ_API_ADMIN_ERASE_EMBEDDED_H

#include "api/admin/erasure.h"

/* Has the framework's adapter list the jobs inside this job's payload, such as the rest of a
 * Laravel chain. Adds the job to `kept` if only some of them are the person's, or if the adapter is
 * unavailable. `is_selected` says whether the job itself would be erased. Does nothing unless the
 * adapter marked the job, with the context entry "$eraser", when it was pushed. Returns 0 or an
 * error code. */
int jobq__erasure_examine_embedded(jobq__erasure *erasure, const jobq_info *job, bool is_selected);

#endif
