/* SPDX-License-Identifier: MIT
 *
 * Finds the copies of jobs in the records of a flow (a chain, batch or graph). A request such as
 * "erase all jobs tagged customer:7" must match these too, even if the job itself is gone.
 *
 * - A "node" record has a whole job that has not been enqueued yet.
 * - A result record has a description of its job: the name, tags and arguments, encoded like a
 *   whole job.
 * - The flow's first failed job, and the parent job that waits for the flow, have such a
 *   description too. Their records therefore have the format of a result.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_JOB_COPY_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_JOB_COPY_H

#include "orchestration/flows/format/keys.h"

typedef struct {
    jobq_push push;           /* the job or its description */
    jobq_slice stored_result; /* a NULL slice for a node */
    int64_t created_at_ms;    /* of the flow */
} jobq__flow_job;

/* Extracts the job from an entry whose key starts with a jobq__flow_data_prefix. The job points
 * into `item` and the arena. Returns 1, 0 if the entry has no job, or JOBQ_ENOMEM. */
int jobq__flow_job_decode(jobq_kv item, jobq__arena *arena, jobq__flow_job *out);

#endif
