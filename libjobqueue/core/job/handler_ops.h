/* SPDX-License-Identifier: MIT
 *
 * Helpers for what a handler does while its job runs: reporting progress and a result, and using
 * the store. A job has no connection of its own, and borrows that of its owner, such as a worker.
 */
#ifndef JOBQ_CORE_JOB_HANDLER_OPS_H
#define JOBQ_CORE_JOB_HANDLER_OPS_H

#include "core/job/owner.h"
#include "util/buf.h"

int64_t jobq__job_max_result(const jobq_job *job); /* in bytes */

/* Encodes the latest progress and, optionally, the result. Call this only if one of them was set.
 * `out` is empty if there is nothing to store or memory ran out. */
void jobq__job_encode_result(const jobq_job *job, bool with_result, jobq__buf *out);

/* Borrows the store from the job's owner, and empties job->scratch. Returns 0 or an error code. */
int jobq__job_acquire_store(jobq_job *job, jobq__job_store_access *access);

/* Gives the store back, and returns `rc`, the result of the operation. `for_done` tells the owner
 * that the handler has asked for SQL that completes the job in the application's transaction, so
 * the job may disappear from the store. */
int jobq__job_release_store(jobq_job *job, jobq__job_store_access *access, bool for_done, int rc);

/* Reads the stored job, with its error and history, into job->scratch. Returns NULL on errors. */
const jobq_record *jobq__job_find_record(jobq_job *job);

#endif
