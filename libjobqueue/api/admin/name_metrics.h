/* SPDX-License-Identifier: MIT
 *
 * Adds up the statistics that workers record for each job name.
 */
#ifndef JOBQ_API_ADMIN_NAME_METRICS_H
#define JOBQ_API_ADMIN_NAME_METRICS_H

#include "api/admin/activity.h"

/* Adds up entries of the kinds JOBQ__ACTIVITY_NAME and JOBQ__ACTIVITY_USAGE into one element per
 * queue and job name. The list is sorted by queue and name. Its strings lie in memory in that order
 * too, so a caller that sorts it again can break ties by their addresses. Free the list with
 * jobq_name_metrics_free. */
int jobq__sum_name_metrics(const jobq_activity_range *range, jobq_name_metrics **list_out,
                           size_t *count_out);

#endif
