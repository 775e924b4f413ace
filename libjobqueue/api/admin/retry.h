/* SPDX-License-Identifier: MIT
 *
 * Retries dead jobs and ends the delay of delayed ones, by id or by filter.
 */
#ifndef JOBQ_API_ADMIN_RETRY_H
#define JOBQ_API_ADMIN_RETRY_H

#include "api/admin/action_run.h"

unsigned jobq__retry_flags(const jobq_action *action); /* JOBQ_RETRY_* */
/* Combines jobq_queue_retry_dead_ids and jobq_queue_run_now, for the jobs in `states`. */
int64_t jobq__retry_ids(jobq_queue *queue, const char *const *ids, size_t n, unsigned states,
                        unsigned flags, int *results);
/* Retries a dead or delayed job with the edit, if that has a body. Returns 0, a store error, or
 * JOBQ_EUNSUPPORTED if the job would be skipped or has run since it was read. */
int jobq__retry_one(jobq_queue *queue, const jobq_info *job, jobq_payload_edit edit,
                    unsigned flags);
/* Writes why the result of retrying this job or flow is JOBQ_EINVAL. Queries the store. */
void jobq__retry_explain(jobq_queue *queue, const char *id, char out[JOBQ_SKIP_REASON_SIZE]);
/* Retries the selected jobs. Returns 0, also if it skips jobs, or an error code. */
int jobq__retry_matches(jobq__action_run *run);

#endif
