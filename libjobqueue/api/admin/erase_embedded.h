/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This module keeps
 * it from deleting a job whose payload also contains other people's jobs.
 */
#ifndef JOBQ_API_ADMIN_ERASE_EMBEDDED_H
#define JOBQ_API_ADMIN_ERASE_EMBEDDED_H

#include "api/admin/erasure.h"

/* A payload can contain further jobs, such as the rest of a Laravel chain. The framework's adapter
 * marks such a job with the context entry "$eraser" when it is pushed. Other jobs are ignored.
 *
 * Asks the adapter to list the contained jobs. Adds `job` to erasure->kept if only some of them are
 * the person's, or if the adapter is unavailable. `is_selected` says whether `job` itself would be
 * erased. Returns 0 or an error code. */
int jobq__erasure_examine_embedded(jobq__erasure *erasure, const jobq_info *job, bool is_selected);

#endif
