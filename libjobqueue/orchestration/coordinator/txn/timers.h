/* SPDX-License-Identifier: MIT
 *
 * Durable timers for the coordinator, the code that applies a queue's limits, schedules and flows
 * in iterations called "rounds" (../round.h).
 *
 * A timer is a key that sorts by its due time. It fires once, in the first round at or after that
 * time. The module that owns it must tolerate a timer that has become obsolete. Timers may be
 * changed only by a transaction that has the queue's lock (its "claim", see txn.h).
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_TIMERS_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_TIMERS_H

#include "orchestration/coordinator/txn/txn.h"

/* The module that handles a timer, or a message in the queue's event log. It is stored as the first
 * byte of a message. */
typedef enum {
    JOBQ__OWNER_LIMITS = 'l',
    JOBQ__OWNER_SCHEDULES = 's',
    JOBQ__OWNER_FLOWS = 'f',
    /* Only messages (coordinator/deferred.h): */
    JOBQ__OWNER_PUSHES = 'p',
    JOBQ__OWNER_SIGNALS = 'g'
} jobq__owner;

static inline bool jobq__owner_can_have_timers(jobq__owner owner)
{
    return owner == JOBQ__OWNER_LIMITS || owner == JOBQ__OWNER_SCHEDULES ||
           owner == JOBQ__OWNER_FLOWS;
}

typedef struct {
    int64_t at_ms; /* on the store's clock; greater than 0 */
    jobq__owner owner;
    jobq_slice subject; /* up to 500 bytes that the owner interprets, such as a schedule's name */
} jobq__timer;

/* Setting a timer that exists, or cancelling one that does not, has no effect. */
void jobq__timer_set(jobq__txn *txn, jobq__timer timer);
void jobq__timer_cancel(jobq__txn *txn, jobq__timer timer);
/* Makes the coordinator run no later than `at_ms`. Unlike a timer, this lasts only until the next
 * round. */
void jobq__txn_wake_by(jobq__txn *txn, int64_t at_ms);

/* Returns the range of the `limit` earliest timers. */
jobq_kv_range jobq__timers_range(jobq__txn *txn, size_t limit);
/* Returns how many timers at the start of that range are due or unreadable. */
size_t jobq__timers_count_due(const jobq__txn *txn, const jobq_kv_range *range);
/* For a round that deletes the first `fired` timers of that range: replaces the time of the next
 * round by that of the earliest remaining timer. */
void jobq__timers_reset_wake_time(jobq__txn *txn, const jobq_kv_range *range, size_t fired);
/* Returns false if the timer is unreadable. *timer_out is set in any case. */
bool jobq__timer_decode(jobq_kv stored, jobq__timer *timer_out);

#endif
