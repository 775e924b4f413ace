/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This module
 * decides about the jobs that also concern other people, as in a Laravel chain or Celery chord with
 * jobs for several customers.
 */
#ifndef JOBQ_API_ADMIN_ERASE_RELATED_H
#define JOBQ_API_ADMIN_ERASE_RELATED_H

#include "api/admin/erasure.h"

/* Examines all jobs, after the person's own have been found. Adds ids to erasure->kept (must stay),
 * ->derived (are erased too) and ->undecided (are left to the operator). Changes nothing in the
 * store. Returns 0 or an error code. */
int jobq__erasure_examine_related(jobq__erasure *erasure);

#endif
