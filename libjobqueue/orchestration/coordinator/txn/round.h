/* SPDX-License-Identifier: MIT
 *
 * What the modules for limits, schedules and flows receive from one "round", an iteration of the
 * coordinator (coordinator/round.c). Its inputs are the due timers and entries of the journal, the
 * log in which the store records what happens to a queue's jobs.
 *
 * Each module picks out the inputs that concern it. The commit deletes all of them, so a module
 * that cannot finish its work sets a new timer for the rest. A module that cannot handle an input
 * fails the transaction. The round then finds that input and sets it aside for a retry (aside.h).
 *
 * A job that waits for a limit is "blocked", and to "admit" it is to make it ready. A slice is
 * "absent" if its pointer is NULL.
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
    jobq_kv aside;            /* where it is stored, if an earlier round has set it aside */
    jobq_slice problem;       /* if present, the commit sets the input aside for this reason */
    bool is_unreadable;       /* the problem is that the input cannot be decoded */
} jobq__input;

typedef struct {
    jobq__txn *txn; /* has locked the queue */
    jobq__input *inputs;
    size_t input_count;
    /* The readable inputs, decoded: */
    jobq_journal_entry *entries;  /* all but the arrivals, oldest first */
    jobq_journal_entry *arrivals; /* the entries which say that jobs became blocked */
    jobq__timer *timers;          /* those that are due, earliest first */
    size_t entry_count, arrival_count, timer_count;
    bool has_backlog; /* the journal may have more entries than these */
    size_t demand;    /* how many blocked jobs the worker would like to have admitted; may be 0 */
    uint8_t min_priority; /* no job of a lower priority is admitted */
    /* Output: */
    uint8_t admitted_priority; /* the highest among the admitted jobs without a group, or 0 */
    bool has_skipped_jobs;     /* jobs were passed over because they were held back or deleted */
} jobq__round;

#endif
