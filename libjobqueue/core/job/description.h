/* SPDX-License-Identifier: MIT
 *
 * The description of a job: its id, queue, name, tags, flow and arguments, encoded as a push whose
 * payload is the arguments. A flow stores one with whatever it keeps of a job, so that an erasure
 * can still select that data when the job is gone.
 */
#ifndef JOBQ_CORE_JOB_DESCRIPTION_H
#define JOBQ_CORE_JOB_DESCRIPTION_H

#include "core/job/job.h"
#include "core/job/result.h"

/* Like jobq__stored_result_write, but adds the job's name and description to `result`. */
void jobq__job_describe(jobq__buf *out, const jobq_job *job, jobq__stored_result result);
void jobq__record_describe(jobq__buf *out, const jobq_record *job, jobq__stored_result result);

#endif
