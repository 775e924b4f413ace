/* SPDX-License-Identifier: MIT
 *
 * A flow (a chain, batch or graph) keeps the results of its jobs after they are deleted. It stores
 * a description with each: the job's id, queue, name, tags, flow and arguments. A request such as
 * "erase everything tagged user:42" can then still find the result.
 */
#ifndef JOBQ_CORE_JOB_DESCRIPTION_H
#define JOBQ_CORE_JOB_DESCRIPTION_H

#include "core/job/job.h"
#include "core/job/result.h"

/* Encodes `result` into `out`, together with the name and description of a running job. */
void jobq__job_describe(jobq__buf *out, const jobq_job *job, jobq__stored_result result);
/* The same for a job that was read from the store. */
void jobq__record_describe(jobq__buf *out, const jobq_record *job, jobq__stored_result result);

#endif
