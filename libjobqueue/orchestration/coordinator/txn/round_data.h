/* SPDX-License-Identifier: MIT
 *
 * The data that a round passes to its modules.
 *
 * Each module picks out the inputs that concern it. The commit deletes all inputs, so a module that
 * cannot finish its work sets a timer for the rest. One that cannot handle an input fails the
 * transaction, and the round then finds that input and sets it aside.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_ROUND_DATA_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_ROUND_DATA_H

#include "orchestration/coordinator/txn/timers.h"

/* When to try again what a round could not do because another transaction has locked a job. */
enum { JOBQ__LOCK_RETRY_MS = 100 };

enum { JOBQ__COST_WARNING_SIZE = 512 };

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
    jobq__txn *txn; /* has the claim */
    jobq__input *inputs;
    size_t input_count;

    /* The same inputs, decoded for the modules. Unreadable ones are left out. */
    jobq_journal_entry *entries; /* the journal entries other than `arrivals`, oldest first */
    jobq_journal_entry *arrivals;
    jobq__timer *timers; /* earliest first */
    size_t entry_count, arrival_count, timer_count;
    bool has_backlog; /* the journal may have more entries than these */

    /* For limits/. jobq__round_params describes the fields of the same names. */

    size_t demand, immediate_demand;
    uint8_t min_priority;
    /* Output: */
    uint8_t admitted_priority;
    bool has_skipped_jobs;
    char cost_warning[JOBQ__COST_WARNING_SIZE];
} jobq__round;

#endif
