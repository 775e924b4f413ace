/* SPDX-License-Identifier: MIT
 *
 * Keeps the jobs ("members") of a cancelled chain, batch or graph from starting. Whoever fetches
 * members reads the state of their flows before it starts them. Other jobs cause no read.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_START_CHECK_H
#define JOBQ_ORCHESTRATION_FLOWS_START_CHECK_H

#include "core/job/settlement.h"
#include "driver/driver.h"

/* The values of jobq_record.flow_check. 0 means that the job is not a member. */
enum {
    JOBQ__FLOW_CHECK_PASSED = 1,
    JOBQ__FLOW_CHECK_STOPPED,   /* the flow is cancelled or abandoned */
    JOBQ__FLOW_CHECK_UNWANTED,  /* a child for which its parent does not wait */
    JOBQ__FLOW_CHECK_FAILED,    /* the check met an error */
    JOBQ__FLOW_CHECK_UNREADABLE /* the flow's record is damaged */
};

/* Sets `flow_check` in the members among the fetched jobs, with one read per home queue. Returns 0,
 * or the error of a failed read or an unreadable flow. The other members are still checked. */
int jobq__members_check_flows(jobq__store *store, jobq_batch *fetched);
/* Returns true if `flow_check` lets the job start, and otherwise fills *out. */
bool jobq__member_may_start(uint8_t flow_check, const jobq__policy *policy,
                            const jobq_counters *counters, jobq__start_rejection *out);

#endif
