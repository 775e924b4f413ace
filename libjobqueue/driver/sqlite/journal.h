/* SPDX-License-Identifier: MIT
 *
 * The SQLite driver's side of concurrency and rate limits, batches and chains.
 *
 * The driver only records job events, in a log per queue: the "journal". The decisions are made by
 * the "coordinator", library code that workers take turns to run and that reads the journal.
 *
 * A job that has a group, such as a customer, is blocked until the coordinator "admits" it, that
 * is, lets it run. Its admission flags (JOBQ_ADMISSION_*) then say how it counts against the
 * limits.
 *
 * An integer parameter `seq` or `queue` is the primary key of a job or queue. Each function returns
 * 0, or sets the last error and returns its code.
 */
#ifndef JOBQ_DRIVER_SQLITE_JOURNAL_H
#define JOBQ_DRIVER_SQLITE_JOURNAL_H

#include "driver/sqlite/store.h"

/* A change to a job that the coordinator must know about. */
typedef struct {
    /* An admitted job's flags become (flags & kept_flags) | added_flags. */
    uint8_t kept_flags, added_flags;
    jobq_job_event event; /* such as done or dead; reported only for jobs of batches and chains */
    jobq_slice data;      /* the job's result, with JOBQ_JOB_EVENT_DONE */
    bool is_deletion;     /* the job's row is about to be deleted and need not be updated */
} sqlite_change;
/* Updates the admission flags and writes the journal entry, if there is anything to report. Call it
 * before a job is marked as done, and after it is marked as dead. */
int jobq__sqlite_journal_change(sqlite_store *store, int64_t seq, sqlite_change change);
/* Clears the job's admission flags. If it had any, tells the coordinator that the job no longer
 * counts against the limits of its group. */
int jobq__sqlite_revoke_admission(sqlite_store *store, int64_t seq);

/* If the system clock was set back, raises available_at of jobs that are about to be blocked, so
 * that they do not overtake the blocked jobs of their group. */
int jobq__sqlite_keep_group_order(sqlite_store *store, int64_t first_seq, int64_t last_seq);
/* Makes a job wait until the coordinator admits it. */
int jobq__sqlite_block(sqlite_store *store, int64_t seq); /* the job must have a group */
/* Lets up to admission->count blocked jobs of a group run. */
int jobq__sqlite_admit(sqlite_store *store, int64_t queue, const jobq_admission *admission,
                       int64_t now_ms);
/* lanes.c. Moves a job to another list of blocked jobs (a lane), unless it has changed since the
 * coordinator read it. */
int jobq__sqlite_move_to_lane(sqlite_store *store, int64_t queue, const jobq_move *move);

/* Reads the oldest journal entries, and the number of newly blocked jobs in each group. */
int jobq__sqlite_read_journal(sqlite_store *store, int64_t queue, jobq_kv_read *params);
/* Deletes the journal entries that the coordinator has processed, and appends its new ones. */
int jobq__sqlite_update_journal(sqlite_store *store, int64_t queue, const jobq_kv_commit *commit);

#endif
