/* SPDX-License-Identifier: MIT
 *
 * Retries dead jobs and ends the delay of delayed ones, by id (for filters, see retry_filter.h).
 */
#ifndef JOBQ_API_ADMIN_RETRY_H
#define JOBQ_API_ADMIN_RETRY_H

#include "api/admin/action_run.h"

/* Returns the JOBQ_RETRY_* flags for the action's options. */
unsigned jobq__retry_flags(const jobq_action *action);
/* Retries those of the `n` jobs that are in `states` (dead, delayed or both). Returns their number
 * or an error code. Unless `results` is NULL, it receives 0 or an error code for each id. */
int64_t jobq__retry_ids(jobq_queue *queue, const char *const *ids, size_t n, unsigned states,
                        unsigned flags, int *results);
/* Retries a dead or delayed job, and replaces its payload if `edit.body` is set. Returns 0, a store
 * error, or JOBQ_EUNSUPPORTED if the job cannot be retried or has run since it was read. */
int jobq__retry_one(jobq_queue *queue, const jobq_info *job, jobq_payload_edit edit,
                    unsigned flags);
/* For an id whose result was JOBQ_EINVAL, finds the reason with a dry run and writes it to
 * `out`. */
void jobq__retry_explain(jobq_queue *queue, const char *id, char out[JOBQ_SKIP_REASON_SIZE]);

#endif
