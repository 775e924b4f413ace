/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This module tells
 * from a job's arguments whether the job is about a different person.
 */
#ifndef JOBQ_API_ADMIN_ERASE_IDENTITY_H
#define JOBQ_API_ADMIN_ERASE_IDENTITY_H

#include <jobqueue/filter.h>

#include "api/admin/id_set.h"

/* Call this for each matching job. If the filter searches for "ada@example.com" and that is the
 * job's argument `email`, "email" is added to `names`. Returns 0 or an error code. */
int jobq__identifying_arguments_learn(jobq__id_set *names, const jobq_filter *filter,
                                      const jobq_info *job);
/* With a filter such as user_id=42, returns whether the job has a different user_id. With a text
 * search, returns whether one of the arguments in `names` differs from that text. */
bool jobq__job_names_someone_else(jobq__id_set *names, const jobq_filter *filter,
                                  const jobq_info *job);

#endif
