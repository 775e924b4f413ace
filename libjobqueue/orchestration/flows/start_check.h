/* SPDX-License-Identifier: MIT
 *
 * Keeps the members of a stopped flow from starting. Removing them from their queues takes time, so
 * a worker may still fetch some. It therefore calls:
 *
 * 1. jobq__members_check_flows after each fetch, which notes a verdict in each member;
 * 2. jobq__member_may_start before it starts a job, which acts on that verdict.
 *
 * Child jobs must not start either once their parent has stopped waiting for them.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_START_CHECK_H
#define JOBQ_ORCHESTRATION_FLOWS_START_CHECK_H

#include "core/retry/settlement.h"
#include "driver/driver.h"

/* The verdicts in jobq_record.flow_check. 0 means that the job is not a member. Every value above
 * PASSED keeps the job from starting. */
enum {
    JOBQ__FLOW_CHECK_PASSED = 1, /* the job may start */
    JOBQ__FLOW_CHECK_STOPPED,    /* the flow is cancelled or abandoned */
    JOBQ__FLOW_CHECK_UNWANTED,   /* a child job whose parent no longer waits for it */
    JOBQ__FLOW_CHECK_FAILED,     /* the check met an error */
    JOBQ__FLOW_CHECK_UNREADABLE  /* the flow's record is damaged */
};

/* Reads the flows of the members among the fetched jobs, and sets their `flow_check`. Other jobs
 * cause no read. If a child job's parent no longer waits, this also cancels the child's flow.
 *
 * Returns 0 or an error code. An error for one member does not keep the others from being
 * checked. */
int jobq__members_check_flows(jobq__store *store, jobq_batch *fetched);

/* Returns true if the job may start. Otherwise fills *out with the outcome that the caller must
 * store instead. With STOPPED, the job ends. Any other verdict may still change, so the job is
 * postponed. */
bool jobq__member_may_start(uint8_t flow_check, const jobq__policy *policy,
                            const jobq_counters *counters, jobq__start_rejection *out);

#endif
