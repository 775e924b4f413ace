/* SPDX-License-Identifier: MIT
 *
 * Keeps the jobs ("members") of a cancelled chain, batch or graph from starting. Whoever fetches
 * members reads the state of their flows before it starts them. Other jobs cause no read.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_START_CHECK_H
#define JOBQ_ORCHESTRATION_FLOWS_START_CHECK_H

#include "core/job/settlement.h"
#include "driver/driver.h"

/* The verdicts in jobq_record.flow_check. 0 means that the job is not a member. Every value above
 * PASSED keeps the job from starting. */
enum {
    JOBQ__FLOW_CHECK_PASSED = 1,
    JOBQ__FLOW_CHECK_STOPPED,   /* the flow is cancelled or abandoned */
    JOBQ__FLOW_CHECK_UNWANTED,  /* a child job whose parent no longer waits for it */
    JOBQ__FLOW_CHECK_FAILED,    /* the check met an error */
    JOBQ__FLOW_CHECK_UNREADABLE /* the flow's record is damaged */
};

/* Sets `flow_check` in the members among the fetched jobs, and cancels any flow of child jobs whose
 * parent no longer waits. Returns 0, or the error of a failed read or an unreadable flow. The other
 * members are still checked after an error. */
int jobq__members_check_flows(jobq__store *store, jobq_batch *fetched);
/* Returns true if `flow_check` lets the job start. Otherwise *out says what to do with the job: it
 * ends if its flow is STOPPED, and is postponed for any other verdict. */
bool jobq__member_may_start(uint8_t flow_check, const jobq__policy *policy,
                            const jobq_counters *counters, jobq__start_rejection *out);

#endif
