/* SPDX-License-Identifier: MIT
 *
 * What the modules for limits, schedules and flows receive from one round of the coordinator
 * (coordinator/round.c). Each module picks out the entries and timers that concern it. The commit
 * deletes all of them, so a module that cannot finish its work sets a new timer for the rest.
 */
#ifndef JOBQ_CORE_TXN_ROUND_H
#define JOBQ_CORE_TXN_ROUND_H

#include "core/txn/timers.h"

/* In a queue that has a limit of its own, jobs without a group are put into this group. Users
 * cannot name it, because it is a control character. */
#define JOBQ__DEFAULT_GROUP "\x01"

typedef struct {
    jobq__txn *txn;                     /* has the queue's claim */
    const jobq_journal_entry *entries;  /* changes, shortfalls and messages, oldest first */
    const jobq_journal_entry *arrivals; /* jobs that became blocked */
    const jobq__timer *timers;          /* those that are due, earliest first */
    size_t entry_count, arrival_count, timer_count;
    bool has_backlog; /* the journal may have more entries than these */
    size_t demand;    /* how many blocked jobs the worker would like to have admitted; may be 0 */
} jobq__round;

#endif
