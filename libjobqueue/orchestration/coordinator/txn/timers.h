/* SPDX-License-Identifier: MIT
 *
 * Durable timers, such as "the schedule `report` is due at 09:00". They are used by the
 * coordinator, the code in each worker that applies a queue's limits, fires its schedules and
 * advances its flows (batches, chains and graphs of jobs). One run of the coordinator is a "round"
 * (../round.h), which changes the store through a transaction, `txn`.
 *
 * Each queue has a sorted key-value map in the store. A timer is an entry of that map whose key
 * sorts by due time. It fires once, in the first round at or after that time: the round passes it
 * to the module that owns it, and deletes it. The reason for the timer may be gone by then, so the
 * owner must check that there is still something to do.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_TIMERS_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_TIMERS_H

#include "orchestration/coordinator/txn/txn.h"

/* The module that handles a timer. The same values address messages, the requests for the
 * coordinator in a queue's event log. They are stored, in a timer's key or as a message's first
 * byte. */
typedef enum {
    JOBQ__OWNER_LIMITS = 'l',
    JOBQ__OWNER_SCHEDULES = 's',
    JOBQ__OWNER_FLOWS = 'f',
    /* These receive messages, but have no timers (coordinator/deferred.h): */
    JOBQ__OWNER_PUSHES = 'p',
    JOBQ__OWNER_SIGNALS = 'g'
} jobq__owner;

static inline bool jobq__owner_can_have_timers(jobq__owner owner)
{
    return owner == JOBQ__OWNER_LIMITS || owner == JOBQ__OWNER_SCHEDULES ||
           owner == JOBQ__OWNER_FLOWS;
}

/* The three fields together identify a timer, for example {09:00, JOBQ__OWNER_SCHEDULES,
 * "report"}. */
typedef struct {
    int64_t at_ms; /* on the store's clock; greater than 0 */
    jobq__owner owner;
    jobq_slice subject; /* up to 500 bytes that the owner interprets, such as a schedule's name */
} jobq__timer;

/* ---- setting timers -------------------------------------------------------------------------- */

/* The transaction must hold the queue's lock (its "claim", see txn.h). */

/* Setting a timer that exists, or cancelling one that does not, has no effect. */
void jobq__timer_set(jobq__txn *txn, jobq__timer timer);
void jobq__timer_cancel(jobq__txn *txn, jobq__timer timer);
/* Requests a round no later than `at_ms`. Unlike a timer, the request is forgotten at the next
 * round, even if that comes earlier. */
void jobq__txn_wake_by(jobq__txn *txn, int64_t at_ms);

/* ---- firing timers (../inputs.c) ------------------------------------------------------------- */

/* Step 1: returns a request to read the `limit` earliest timers. The caller has the store execute
 * it, which fills in its `items`. */
jobq_kv_range jobq__timers_range(jobq__txn *txn, size_t limit);
/* Step 2: returns how many items at the start of the range are due. A damaged timer counts as due,
 * so that the round reports it and moves it out of the way. */
size_t jobq__timers_count_due(const jobq__txn *txn, const jobq_kv_range *range);
/* Step 3: decodes one of those items. Returns false if it is damaged or has an unknown format.
 * *timer_out is set in any case. */
bool jobq__timer_decode(jobq_kv stored, jobq__timer *timer_out);
/* Step 4: once the caller has deleted the first `fired` items, schedules the next round for the
 * earliest remaining timer. This replaces the time that was requested before. */
void jobq__timers_reset_wake_time(jobq__txn *txn, const jobq_kv_range *range, size_t fired);

#endif
