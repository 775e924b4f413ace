/* SPDX-License-Identifier: MIT
 *
 * The internal interface of scans, which iterate over the jobs that match a filter
 * (jobqueue/filter.h). It serves "actions": retrying, cancelling, deleting or moving by filter.
 */
#ifndef JOBQ_API_ADMIN_SCAN_H
#define JOBQ_API_ADMIN_SCAN_H

#include "api/admin/filter.h"

/* Like jobq_scan_start. A scan for an action visits the states in another order, and reads its
 * pages with jobq__list_read. */
int jobq__scan_open(jobq_queue *queue, const jobq__selection *selection,
                    const jobq_scan_options *options, bool is_for_action, jobq_scan **scan_out);
/* If the budget is used up, ends the scan after the current job rather than after its page. */
void jobq__scan_check_budget(jobq_scan *scan);

#endif
