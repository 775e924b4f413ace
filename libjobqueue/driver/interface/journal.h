/* SPDX-License-Identifier: MIT
 *
 * A queue's journal is a log of events, such as "this job of a batch is done". A driver appends an
 * entry atomically with the change that it reports.
 *
 * The coordinator is the part of the library that applies limits, fires schedules and advances
 * chains and batches. It reads the entries with kv_read, and deletes them with kv_commit (kv.h).
 *
 * A job under a limit is "blocked" in its group until an "admission" makes it ready (admission.h).
 *
 * A slice is "absent" if its pointer is NULL.
 */
#ifndef JOBQ_DRIVER_INTERFACE_JOURNAL_H
#define JOBQ_DRIVER_INTERFACE_JOURNAL_H

#include <jobqueue/queue.h>

typedef enum {
    JOBQ_JOURNAL_ARRIVAL,   /* `count` jobs of `group` became blocked */
    JOBQ_JOURNAL_CHANGE,    /* one job's admission flags changed, or it had an `event` */
    JOBQ_JOURNAL_SHORTFALL, /* a jobq_admission found `count` fewer jobs than it asked for */
    JOBQ_JOURNAL_MESSAGE    /* `data` was appended by a commit */
} jobq_journal_kind;

/* What happened to a job that was pushed with `journaled`. */
typedef enum {
    JOBQ_JOB_EVENT_NONE,
    JOBQ_JOB_EVENT_DONE,        /* `data` is the settlement's stored_result */
    JOBQ_JOB_EVENT_DEAD,        /* `reason` says why */
    JOBQ_JOB_EVENT_CLEARED,     /* the job was deleted while it was waiting */
    JOBQ_JOB_EVENT_RETRIED,     /* the dead job was retried */
    JOBQ_JOB_EVENT_DEAD_DELETED /* the dead job was deleted */
} jobq_job_event;

/* One entry of a queue's journal. Fields that do not apply to its kind are zero. */
typedef struct {
    int64_t position[2]; /* identifies the entry; only the driver interprets it */
    uint8_t kind;        /* a jobq_journal_kind */
    /* CHANGE: the job's JOBQ_ADMISSION_* flags before and after. SHORTFALL: old_admission is the
     * admission's `flags`. */
    uint8_t old_admission, new_admission;
    uint8_t event, reason; /* CHANGE: a jobq_job_event, and the reason of JOBQ_JOB_EVENT_DEAD */
    jobq_slice group;      /* absent for a message, and for a job without a group */
    int64_t count;
    /* SHORTFALL: a copy of jobq_admission.mark. MESSAGE from jobq_tx_dialect.message_add: the time
     * at which it was written. Such a message may also have `id`. */
    int64_t mark;
    jobq_slice id, header; /* CHANGE with an event: the job's id and header */
    jobq_slice data;
} jobq_journal_entry;

#endif
