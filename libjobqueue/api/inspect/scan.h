/* SPDX-License-Identifier: MIT
 *
 * The internal interface of scans (jobqueue/filter.h), for the actions and for lookups.
 */
#ifndef JOBQ_API_INSPECT_SCAN_H
#define JOBQ_API_INSPECT_SCAN_H

#include "api/inspect/filter.h"

/* Like jobq_scan_start, but takes a parsed filter. With `is_for_action`, the scan visits the states
 * in the order of a job's life, so as not to miss one that advances, and leaves out the details
 * that are only for display. Returns 0 or an error code. */
int jobq__scan_open(jobq_queue *queue, const jobq__selection *selection,
                    const jobq_scan_options *options, bool is_for_action, jobq_scan **scan_out);
/* Stops the scan if its time limit has passed. The scan itself checks that only between pages of
 * jobs, so call this after slow work on one job. */
void jobq__scan_check_budget(jobq_scan *scan);

#endif
