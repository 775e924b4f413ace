/* SPDX-License-Identifier: MIT
 *
 * An erasure deletes all jobs with a tag or argument, such as user_id=42, and the jobs related to
 * them. It finds the latter by reserved entries in their context, the map of strings that is stored
 * with a job. "Reserved context entries" in doc/reference/payload.md describes each key.
 *
 * A job's origin is the job that it derives from, such as the previous job of a Laravel chain. The
 * origin may be gone long before an erasure, so "$origin" also has hashes of its own and inherited
 * arguments. Copying the values would leave one person's data in another person's job.
 */
#ifndef JOBQ_CORE_JOB_ORIGIN_H
#define JOBQ_CORE_JOB_ORIGIN_H

#include "payload/header.h"

#define JOBQ__CONTEXT_ORIGIN "$origin"
#define JOBQ__CONTEXT_CHORD "$chord"         /* the Celery chord that waits for the job */
#define JOBQ__CONTEXT_ERASER "$eraser"       /* the framework that must help to erase the job */
#define JOBQ__CONTEXT_CONTAINER "$container" /* the job only runs or pushes jobs in its payload */
#define JOBQ__CONTEXT_RERUN_OF "$rerun_of"   /* the job that this one repeats; not for erasure */

enum { JOBQ__KEPT_CONTEXT_MAX = 4 };

/* Returns the value of a context entry. It is absent (a NULL slice) if there is none. */
jobq_slice jobq__context_find(const jobq__header *header, const char *key);
/* Copies the entries with the keys above, except "$container", and returns their number. They are
 * kept after the job is deleted: in the history of completed jobs, and with a result in a flow. */
size_t jobq__context_copy_kept(const jobq__header *header, jobq__pair out[JOBQ__KEPT_CONTEXT_MAX]);

/* Appends the "$origin" of the jobs that derive from the job with this id, header and body. */
void jobq__origin_write(jobq__buf *out, jobq_slice id, const jobq__header *header, jobq_slice body);
/* Returns the id in a "$origin", which may be absent. */
jobq_slice jobq__origin_id(jobq_slice origin);
/* Whether a job inherits the argument `name` with this value, and has none of that name itself. An
 * absent name stands for any. `arguments` is the job's map from jobq__arguments_encode. */
bool jobq__origin_has_argument(jobq_slice origin, jobq_slice arguments, jobq_slice name,
                               jobq_slice value);

#endif
