/* SPDX-License-Identifier: MIT
 *
 * Finds the jobs that "jobqueue move" must leave where they are, because they depend on state that
 * belongs to their queue. An example is one job of a group whose jobs run in order.
 */
#ifndef JOBQ_API_ADMIN_MOVE_CHECK_H
#define JOBQ_API_ADMIN_MOVE_CHECK_H

#include "driver/driver.h"

/* These return 0 or an error code. If the job cannot move, they set *refusal_out to a static text
 * with the reason and the remedy. */
int jobq__move_check_job(jobq__store *store, const jobq_record *job, const char **refusal_out);
/* For the waiting jobs of a group. `is_whole` says that all of its jobs are selected, and that none
 * has begun its turn. */
int jobq__move_check_group(jobq__store *store, const char *source, const char *target,
                           jobq_slice group, bool is_whole, const char **refusal_out);

#endif
