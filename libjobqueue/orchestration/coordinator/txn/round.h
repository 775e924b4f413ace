/* SPDX-License-Identifier: MIT
 *
 * The data that the coordinator passes to its modules. The coordinator is background work that the
 * workers share. Its modules apply a queue's limits, fire its schedules and advance its flows
 * (chains, batches and graphs of jobs).
 *
 * It works in "rounds" (coordinator/round.c), each of which is one transaction. The inputs of a
 * round are the timers that are due, such as a schedule's next run, and the entries of the journal,
 * the store's log of events such as "this job is done".
 *
 * Each module picks out the inputs that concern it. The commit deletes all inputs, so a module that
 * cannot finish its work sets a new timer for the rest.
 *
 * A module that cannot handle an input fails the transaction. So that one bad input does not hold
 * up the queue, the round then finds it and "sets it aside": it stores the input separately, to be
 * tried again later (aside.h).
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_ROUND_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_ROUND_H

#include "orchestration/coordinator/txn/timers.h"

/* When to try again what a round could not do because another transaction has locked a job. */
enum { JOBQ__LOCK_RETRY_MS = 100 };

/* One input in its stored form, which is needed to set it aside. It is a timer if timer.key.p is
 * not NULL, and otherwise a journal entry. */
typedef struct {
    jobq_kv timer;
    jobq_journal_entry entry;
    jobq_kv aside;      /* where it is stored, if an earlier round has set it aside */
    jobq_slice problem; /* why this round sets it aside; problem.p is NULL if it does not */
    bool is_unreadable; /* the problem is that the input cannot be decoded */
} jobq__input;

typedef struct {
    jobq__txn *txn; /* the round's transaction, which has locked the queue */
    jobq__input *inputs;
    size_t input_count;

    /* The same inputs, decoded for the modules. Unreadable ones are left out. */
    jobq_journal_entry *entries;  /* the journal entries other than `arrivals`, oldest first */
    jobq_journal_entry *arrivals; /* the entries which say that jobs began to wait for a limit */
    jobq__timer *timers;          /* earliest first */
    size_t entry_count, arrival_count, timer_count;
    bool has_backlog; /* the journal may have more entries than these */

    /* The remaining fields are for limits. A job under a limit waits until a round "admits" it,
     * which makes it ready and counts it against the limit. */

    size_t demand; /* how many jobs the worker would like to have admitted; may be 0 */
    /* No job of a lower priority is admitted. While the worker is busy with jobs of priority 5, a
     * job of priority 0 would occupy a place in its limit without starting. */
    uint8_t min_priority;
    /* Output: the highest priority among the admitted jobs that were pushed without a group, or 0.
     * The worker gives back the less urgent jobs that it has prefetched. */
    uint8_t admitted_priority;
    /* Output: some of the examined jobs could not start, or had been deleted. Even if this round
     * has admitted nothing, another one may find jobs behind them. */
    bool has_skipped_jobs;
} jobq__round;

#endif
