/* SPDX-License-Identifier: MIT
 *
 * Deletes the done jobs that match a filter, for remove.c. A done job normally leaves only a short
 * "summary" in the history. With the option keep_done or track, the job itself is stored too.
 *
 * Call the two functions in order. Each returns 0, an error code, or JOBQ__REMOVAL_OUT_OF_TIME, in
 * which case a later call continues from the position left in `cursor` or *before_ms.
 */
#ifndef JOBQ_API_ADMIN_REMOVE_DONE_H
#define JOBQ_API_ADMIN_REMOVE_DONE_H

#include "api/admin/removal_batch.h"

/* Deletes the stored jobs. Adds the ids of those whose summaries may remain to `deleted`. */
int jobq__remove_done_jobs(jobq__action_run *run, jobq__id_set *deleted,
                           char cursor[JOBQ_SCAN_CURSOR_SIZE]);
/* Deletes the summaries that match the filter or belong to the `deleted` jobs, newest first.
 * *before_ms is 0 at the start. */
int jobq__remove_summaries(jobq__action_run *run, jobq__id_set *deleted, int64_t *before_ms);

#endif
