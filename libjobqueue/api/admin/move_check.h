/* SPDX-License-Identifier: MIT
 *
 * Finds the jobs that "jobqueue move" must leave where they are, because they depend on state that
 * belongs to their queue. An example is one job of a group whose jobs run in order.
 */
#ifndef JOBQ_API_ADMIN_MOVE_CHECK_H
#define JOBQ_API_ADMIN_MOVE_CHECK_H

#include "driver/driver.h"

/* Checks that the job is neither a member of a chain, batch or graph, nor a parent or child job. If
 * it is, this sets *refusal_out to a static text with the reason and the remedy, and otherwise
 * leaves it unchanged. Returns 0 in both cases, or an error code. */
int jobq__move_check_job(jobq__store *store, const jobq_record *job, const char **refusal_out);
/* Checks that moving the waiting jobs of a group cannot break their order, and reports in the same
 * way. `is_whole` says that all of the group's jobs are selected, and that none is reserved or
 * waits for a retry. */
int jobq__move_check_group(jobq__store *store, const char *source, const char *target,
                           jobq_slice group, bool is_whole, const char **refusal_out);

#endif
