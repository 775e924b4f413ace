/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This module tells
 * the operator what had to stay, and what to do about it.
 */
#ifndef JOBQ_API_ADMIN_ERASE_REPORT_H
#define JOBQ_API_ADMIN_ERASE_REPORT_H

#include "api/admin/erasure.h"

/* Reports the jobs in erasure->kept and erasure->undecided as skipped, with the reasons. */
void jobq__erasure_report_kept(jobq__erasure *erasure);
/* Reports the schedules of all queues that push matching jobs. Returns 0 or an error code. */
int jobq__erasure_report_schedules(jobq__action_run *run);

#endif
