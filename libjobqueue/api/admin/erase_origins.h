/* SPDX-License-Identifier: MIT
 *
 * The part of an erasure (erase.c) that follows the links between jobs and their origins
 * (core/job/origin.h). An erasure by tag does not need it, because tags are inherited.
 *
 * A job is *personal* if one of its arguments is exactly the value that the filter asks for. So is
 * a job whose origin is personal, unless it has another value for such an argument. A job that only
 * mentions the person, for example in a list, may have pushed the jobs of other people.
 */
#ifndef JOBQ_API_ADMIN_ERASE_ORIGINS_H
#define JOBQ_API_ADMIN_ERASE_ORIGINS_H

#include "api/admin/erase_flows.h"

/* Adds a matching job to `personal` if it is. Returns 0 or JOBQ_ENOMEM. */
int jobq__erasure_note_if_personal(jobq__erasure *e, const jobq_info *job);
/* Adds the other personal jobs to `derived`, and fills `origins` and `undecided_id`. Returns 0 or
 * an error code. */
int jobq__erasure_follow_origins(jobq__erasure *e);

#endif
