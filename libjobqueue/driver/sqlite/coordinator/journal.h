/* SPDX-License-Identifier: MIT
 *
 * Blocks and admits jobs, and keeps each queue's journal (doc/internals/coordination.md).
 */
#ifndef JOBQ_DRIVER_SQLITE_COORDINATOR_JOURNAL_H
#define JOBQ_DRIVER_SQLITE_COORDINATOR_JOURNAL_H

#include "driver/sqlite/store.h"

/* A change to a job that the coordinator must know about. */
typedef struct {
    /* An admitted job's flags become (flags & kept_flags) | added_flags. */
    uint8_t kept_flags, added_flags;
    jobq_job_event event; /* reported only for journaled jobs */
    jobq_slice data;      /* the job's result, with JOBQ_JOB_EVENT_DONE */
    bool is_deletion;     /* the job's row is about to be deleted and need not be updated */
} sqlite_change;
/* Updates the admission flags and writes the journal entry, if there is anything to report. Call it
 * before a job is marked as done, and after it is marked as dead. */
int jobq__sqlite_journal_change(sqlite_store *store, int64_t seq, sqlite_change change);
/* Clears the job's admission flags, and reports that if it had any. */
int jobq__sqlite_revoke_admission(sqlite_store *store, int64_t seq);

/* If the system clock was set back, raises available_at of jobs that are about to be blocked, so
 * that they do not overtake the blocked jobs of their group. */
int jobq__sqlite_keep_group_order(sqlite_store *store, int64_t first_seq, int64_t last_seq);
int jobq__sqlite_block(sqlite_store *store, int64_t seq); /* the job must have a group */
/* Admits up to admission->count jobs of a lane, and reports any shortfall. */
int jobq__sqlite_admit(sqlite_store *store, int64_t queue, const jobq_admission *admission,
                       int64_t now_ms);
/* Skips a job that has changed since the peek, which is not an error. */
int jobq__sqlite_move_to_lane(sqlite_store *store, int64_t queue, const jobq_move *move);

int jobq__sqlite_read_journal(sqlite_store *store, int64_t queue, jobq_kv_read *params);
/* Deletes the commit's entries and arrivals, and appends its messages. */
int jobq__sqlite_update_journal(sqlite_store *store, int64_t queue, const jobq_kv_commit *commit);

#endif
