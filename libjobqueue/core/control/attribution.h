/* SPDX-License-Identifier: MIT
 *
 * The stored form of jobq_attribution: who set a pause or limit, when and why.
 */
#ifndef JOBQ_CORE_CONTROL_ATTRIBUTION_H
#define JOBQ_CORE_CONTROL_ATTRIBUTION_H

#include <jobqueue/limits.h>

#include "driver/common/codec.h"

enum { JOBQ__AUTHOR_SIZE = 256 };

/* Writes "USER@HOST" for this process, and returns `out`. Under sudo, USER is the invoking user. */
const char *jobq__local_user(char out[JOBQ__AUTHOR_SIZE]);
/* Returns 0, or JOBQ_EINVAL for an invalid note. */
int jobq__attribution_check(jobq_attribution attribution);
/* Appends `now_ms`, the author and the note. Without `set_by`, the author names the local user. */
void jobq__attribution_encode(jobq__buf *out, jobq_attribution attribution, int64_t now_ms);
/* The strings point into `stored`. The result is empty if that is absent or unreadable. */
jobq_attribution jobq__attribution_decode(jobq_slice stored);

#endif
