/* SPDX-License-Identifier: MIT
 *
 * Fault injection for a memory store. A call can fail before it executes, or afterwards to
 * simulate a lost reply. Rules K2, C5, D6.
 */
#ifndef JOBQ_TESTS_HARNESS_SCRIPTED_H
#define JOBQ_TESTS_HARNESS_SCRIPTED_H

#include "core/queue.h"

typedef enum {
    SCRIPTED_PUSH,
    SCRIPTED_EXCHANGE,
    SCRIPTED_RENEW,
    SCRIPTED_LIST_RESERVED,
    SCRIPTED_WAIT,
    SCRIPTED_MAINTAIN,
    SCRIPTED_ADD_ACTIVITY,
    SCRIPTED_ATTACHMENTS,
    SCRIPTED_CALLS
} scripted_call;

typedef enum {
    SCRIPTED_NEVER,
    SCRIPTED_BEFORE,  /* fails without executing */
    SCRIPTED_AFTER,   /* executes, but the reply is lost */
    SCRIPTED_HALFWAY, /* exchange only: fails after the first settlement */
    SCRIPTED_SETTLED, /* exchange only: confirms the settlements, then fails to reserve */
    SCRIPTED_REJECTED /* exchange only: fails with JOBQ_EINVAL regardless of `code` */
} scripted_timing;

/* Enables fault injection on a queue that uses a "memory:" store. */
void scripted_install(jobq_queue *queue);
/* The `after`-th call of that kind from now (1 = the next) fails with that code. */
void scripted_fail(scripted_call call, int after, scripted_timing timing, int code);
/* Schedules a second failure in addition to that of scripted_fail(). `after` counts the calls of
 * that kind that follow the first failure (1 = the next). */
void scripted_fail_again(scripted_call call, int after, scripted_timing timing, int code);
/* Simulates an outage: every scripted call fails with `code`. Pass 0 to end it. */
void scripted_outage(int code);
/* Returns the number of calls of that kind since scripted_install(). */
int scripted_count(scripted_call call);
/* Returns whether the last maintenance call was allowed to recover the jobs of expired leases. */
bool scripted_rescue_allowed(void);

#endif
