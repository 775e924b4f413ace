/* SPDX-License-Identifier: MIT
 *
 * One "pass" of a cancellation or deletion by filter: it scans the matching jobs once, removes
 * those that it can, and counts the others. remove.c repeats passes until no job is left.
 */
#ifndef JOBQ_API_ADMIN_REMOVAL_PASS_H
#define JOBQ_API_ADMIN_REMOVAL_PASS_H

#include "api/admin/removal_batch.h"
#include "core/workers.h"

typedef struct {
    jobq__removal_counts found; /* the result so far */

    /* Private: */
    jobq__action_run *run;
    jobq__removal_batch *batch;
    jobq_workers *workers; /* read when first needed */
} jobq__removal_pass;

/* Returns 0, after which the pass must be freed and must not be copied, or JOBQ_ENOMEM. */
int jobq__removal_pass_init(jobq__removal_pass *pass, jobq__action_run *run);
/* Handles the matching jobs in `states` (a bit mask), starting at `cursor`, which it advances.
 * Returns 0 when the pass is complete, JOBQ__REMOVAL_OUT_OF_TIME or an error code. */
int jobq__removal_pass_run(jobq__removal_pass *pass, unsigned states,
                           char cursor[JOBQ_SCAN_CURSOR_SIZE]);
/* Returns 1 if any worker is registered, 0 if not, or an error code. */
int jobq__removal_pass_has_workers(jobq__removal_pass *pass);
/* Prepares for the next pass. */
void jobq__removal_pass_reset(jobq__removal_pass *pass);
void jobq__removal_pass_free(jobq__removal_pass *pass);

#endif
