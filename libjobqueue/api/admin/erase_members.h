/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This module
 * removes the copies of their payloads, results and errors from flows. A flow is a chain, batch or
 * graph of jobs, its "members".
 *
 * Functions that return an int return 0 or an error code. A dry run changes nothing in the store.
 */
#ifndef JOBQ_API_ADMIN_ERASE_MEMBERS_H
#define JOBQ_API_ADMIN_ERASE_MEMBERS_H

#include "api/admin/erasure.h"
#include "orchestration/flows/format.h"

/* A member to erase. New ones are added at the front, so the uncommitted ones come first. */
typedef struct jobq__erased_member {
    struct jobq__erased_member *next;
    jobq_slice job_id;
    jobq__flow_link flow;
    int64_t index;     /* its number in the flow; callbacks start at JOBQ__FIRST_CALLBACK_INDEX */
    bool is_committed; /* its erasure has been written to its flow */
    /* Read from the flow during the commit: */
    bool is_first_failure;   /* the flow passes this member's error to its `catch` callback */
    bool parent_has_outcome; /* the parent job has received its result or error */
    bool has_dependents;     /* other members still wait for it */
} jobq__erased_member;

/* Compares the payloads and results that flows store with the filter, and erases those that
 * match. */
int jobq__erasure_search_flows(jobq__erasure *erasure);
/* Call this for each matching job. If the job is needed for a pending compensation (erase_undos.h),
 * it is marked as kept. Otherwise, if it is in a flow, it is added to erasure->members. */
int jobq__erasure_add_member(jobq__erasure *erasure, const jobq_info *job);
/* Erases the data of the newly added members from their flows. */
int jobq__erasure_commit_members(jobq__erasure *erasure);
/* Adds one of a flow's callbacks, such as JOBQ_FLOW_CATCH, to the jobs to erase. */
int jobq__erasure_add_callback(jobq__erasure *erasure, jobq_slice flow, int callback);

/* A node is a flow's record of one member. It has the encoded job only until that is enqueued. */
static inline bool jobq__node_has_unqueued_job(jobq__node node)
{
    return node.push.n > 0;
}

/* Tests a member's stored result. A skipped member is treated like an erased one, because it has
 * left nothing that could belong to someone else. */
static inline bool jobq__result_is_erased_or_skipped(jobq_slice result)
{
    return jobq__slice_equal(result, jobq__slice_text(JOBQ__RESULT_OF_ERASED)) ||
           jobq__slice_equal(result, jobq__slice_text(JOBQ__RESULT_OF_SKIPPED));
}

#endif
