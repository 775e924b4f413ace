/* SPDX-License-Identifier: MIT
 *
 * Records how jobs are related, so that erasing a person's data finds all of their jobs.
 *
 * Suppose that a Laravel chain runs ExportUser(user_id=42) and then SendFile(path). A request to
 * erase the jobs with user_id=42 must also find SendFile, even if ExportUser is long gone.
 * ExportUser is called the "origin" of SendFile, and SendFile "inherits" the argument user_id=42.
 *
 * Such relations are kept in a job's context, the map of strings in its header. See also "Reserved
 * context entries" in doc/reference/payload.md.
 */
#ifndef JOBQ_CORE_JOB_ORIGIN_H
#define JOBQ_CORE_JOB_ORIGIN_H

#include "payload/header.h"

/* ---- context entries ------------------------------------------------------------------------- */

/* The origin's id, followed by a hash of each inherited argument. Copying the values instead would
 * leave one person's data in another person's job. */
#define JOBQ__CONTEXT_ORIGIN "$origin"
/* The id of the Celery chord that waits for the job. */
#define JOBQ__CONTEXT_CHORD "$chord"
/* Makes `rerun` refuse the job. */
#define JOBQ__CONTEXT_NO_RERUN "$no_rerun"
/* "1" if the job only runs or pushes jobs that are in its payload. It is erased if they match. */
#define JOBQ__CONTEXT_CONTAINER "$container"
/* The id of the job that this one repeats. Erasure does not use it. */
#define JOBQ__CONTEXT_RERUN_OF "$rerun_of"

/* All of these entries except "$container" are kept after the job is deleted: in the history of
 * completed jobs, and with the job's result in a chain, batch or graph. */
enum { JOBQ__KEPT_CONTEXT_MAX = 4 };

/* Copies the job's entries that are to be kept, and returns their number. */
size_t jobq__context_copy_kept(const jobq__header *header, jobq__pair out[JOBQ__KEPT_CONTEXT_MAX]);
/* Returns the value of a context entry, or a NULL slice if there is none. */
jobq_slice jobq__context_find(const jobq__header *header, const char *key);

/* ---- the value of "$origin" ------------------------------------------------------------------ */

/* Given the origin (ExportUser above), appends the value for the derived job (SendFile) to `out`.
 * The origin passes on both its own arguments and those that it has inherited. */
void jobq__origin_write(jobq__buf *out, jobq_slice id, const jobq__header *header, jobq_slice body);

/* Returns the id at the start of the value, or a NULL slice if `origin` is one. */
jobq_slice jobq__origin_id(jobq_slice origin);

/* Whether a job with this "$origin" inherits the argument name=value. A NULL slice for `name`
 * matches any name. The job's own `arguments` (from jobq__arguments_encode) take precedence: a job
 * with user_id=7 does not inherit user_id=42. */
bool jobq__origin_has_argument(jobq_slice origin, jobq_slice arguments, jobq_slice name,
                               jobq_slice value);

#endif
