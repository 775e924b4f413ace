/* SPDX-License-Identifier: MIT
 *
 * What the modules for limits, schedules and flows receive from one round of the coordinator
 * (coordinator/round.c). Each module picks out the entries and timers that concern it. The commit
 * deletes all of them, so a module that cannot finish its work sets a new timer for the rest.
 *
 * A module that cannot handle an input fails the transaction. The round then finds that input and
 * sets it aside (aside.h).
 *
 * The journal is the log in which the store records what happens to a queue's jobs. A job that
 * waits for a limit is "blocked", and to "admit" it is to make it ready.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_ROUND_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_ROUND_H

#include "orchestration/coordinator/txn/timers.h"

/* When to try again what a round could not do because another transaction has locked a job. */
enum { JOBQ__LOCK_RETRY_MS = 100 };

/* A timer or a journal entry, as it is stored. */
typedef struct {
    jobq_kv timer;            /* the key is absent for a journal entry */
    jobq_journal_entry entry; /* zero for a timer */
    jobq_kv aside;            /* its record, if an earlier round has set it aside */
    jobq_slice problem;       /* if present, the commit sets the input aside for this reason */
    bool is_unreadable;       /* the problem is the input itself */
} jobq__input;

typedef struct {
    jobq__txn *txn; /* has locked the queue */
    jobq__input *inputs;
    size_t input_count;
    /* The readable inputs, decoded: */
    jobq_journal_entry *entries;  /* all but the arrivals, oldest first */
    jobq_journal_entry *arrivals; /* jobs that became blocked */
    jobq__timer *timers;          /* those that are due, earliest first */
    size_t entry_count, arrival_count, timer_count;
    bool has_backlog; /* the journal may have more entries than these */
    size_t demand;    /* how many blocked jobs the worker would like to have admitted; may be 0 */
    uint8_t min_priority; /* no job of a lower priority is admitted */
    /* Output; see jobq__round_params: */
    uint8_t admitted_priority;
    bool has_skipped_jobs;
} jobq__round;

#endif
