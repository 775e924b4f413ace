/* SPDX-License-Identifier: MIT
 *
 * Fault injection for the memory driver. A call can fail before it executes, or afterwards to
 * simulate a lost reply. Rules K2, C5, D6.
 */
#ifndef JOBQ_TESTS_HARNESS_SCRIPTED_H
#define JOBQ_TESTS_HARNESS_SCRIPTED_H

#include "core/queue.h"

typedef enum {
    SCRIPTED_PUSH,
    SCRIPTED_EXCHANGE,
    SCRIPTED_RENEW,
    SCRIPTED_HELD,
    SCRIPTED_WAIT,
    SCRIPTED_MAINTAIN,
    SCRIPTED_BOOK,
    SCRIPTED_CAPACITY,
    SCRIPTED_CALLS
} scripted_call;

typedef enum {
    SCRIPTED_NEVER,
    SCRIPTED_BEFORE,  /* fails without executing */
    SCRIPTED_AFTER,   /* executes, but the reply is lost */
    SCRIPTED_HALFWAY, /* exchange only: fails after the first settlement */
    SCRIPTED_SETTLED, /* exchange only: confirms the settlements, then fails to reserve */
    SCRIPTED_REFUSED  /* exchange only: fails with JOBQ_EINVAL regardless of `code` */
} scripted_moment;

/* Enables fault injection on a queue that uses a "memory:" store. */
void scripted_make(jobq_queue *queue);
/* The `after`-th call of that kind from now (1 = the next) fails with that code. */
void scripted_fail(scripted_call call, int after, scripted_moment moment, int code);
/* Schedules a second failure, `after` calls after the first. */
void scripted_then(scripted_call call, int after, scripted_moment moment, int code);
/* Simulates an outage: every scripted call fails with `code`. Pass 0 to end it. */
void scripted_away(int code);
/* How many calls of that kind there were since scripted_make. */
int scripted_count(scripted_call call);
/* Returns whether the last maintenance call was allowed to rescue jobs. */
bool scripted_took_back(void);

#endif
