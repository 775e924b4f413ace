/* SPDX-License-Identifier: MIT
 *
 * The entries of a queue's journal. A driver appends one atomically with the change that it
 * reports. kv_read returns them, and kv_commit deletes them.
 */
#ifndef JOBQ_DRIVER_INTERFACE_JOURNAL_H
#define JOBQ_DRIVER_INTERFACE_JOURNAL_H

#include <jobqueue/queue.h>

typedef enum {
    JOBQ_JOURNAL_ARRIVAL,   /* `count` jobs of `group` became blocked */
    JOBQ_JOURNAL_CHANGE,    /* one job's admission flags changed, or it had an `event` */
    JOBQ_JOURNAL_SHORTFALL, /* a jobq_admission found `count` fewer jobs than it asked for */
    JOBQ_JOURNAL_MESSAGE    /* `data` is a request to the coordinator, opaque to drivers */
} jobq_journal_kind;

/* What happened to a job that was pushed with `journaled`. */
typedef enum {
    JOBQ_JOB_EVENT_NONE,
    JOBQ_JOB_EVENT_DONE,        /* `data` is the job's result */
    JOBQ_JOB_EVENT_DEAD,        /* `reason` says why */
    JOBQ_JOB_EVENT_CLEARED,     /* the job was deleted while it was waiting */
    JOBQ_JOB_EVENT_RETRIED,     /* the dead job was retried */
    JOBQ_JOB_EVENT_DEAD_DELETED /* the dead job was deleted */
} jobq_job_event;

/* One entry of a queue's journal. Each kind uses these fields, and leaves the others zero:
 *
 *     ARRIVAL    group, count
 *     CHANGE     group, old_admission, new_admission; with an event also id, header, reason, data
 *     SHORTFALL  group, count; old_admission and mark are the jobq_admission's `flags` and `mark`
 *     MESSAGE    data; if an application's transaction wrote it (jobq_tx_dialect.message_add), also
 *                the time of the write in mark, and possibly id
 */
typedef struct {
    int64_t position[2];                  /* identifies the entry; only the driver interprets it */
    uint8_t kind;                         /* a jobq_journal_kind */
    uint8_t old_admission, new_admission; /* JOBQ_ADMISSION_* */
    uint8_t event;                        /* a jobq_job_event */
    uint8_t reason;                       /* why the job is dead */
    jobq_slice group;                     /* absent if the job has none */
    int64_t count;
    int64_t mark;
    jobq_slice id, header; /* of the job */
    jobq_slice data;
} jobq_journal_entry;

/* ---- the status of a queue ------------------------------------------------------------------- */

/* An exchange returns this status, so that a worker needs no extra query to learn when a round is
 * due. */

/* The flags that the coordinator stores for a queue. Drivers interpret only the first. */
enum {
    JOBQ_QUEUE_HAS_RUNNABLE = 1, /* blocked jobs would be admitted if a worker asked for them */
    JOBQ_QUEUE_LIMITED = 2,      /* a limit covers the whole queue, so every job needs admission */
    JOBQ_QUEUE_SELECTIVE = 4,    /* some pauses or limits apply only to certain jobs */
    JOBQ_QUEUE_HAS_ADMITTED = 8, /* admitted jobs are ready or reserved */
    /* Not a flag: the bits from this position up hold a priority, or 0. A value of 5 means that all
     * admitted jobs have a priority of at least 5, and all that could still be admitted have less.
     * A worker that wants only priority 5 and above then need not run the coordinator. */
    JOBQ_QUEUE_PRIORITY_SHIFT = 4
};

typedef struct {
    bool reported;            /* false: the driver did not examine this queue */
    uint8_t flags;            /* JOBQ_QUEUE_* */
    int64_t due_at_ms;        /* when the coordinator must next run, possibly past; 0 = never */
    int64_t claimed_until_ms; /* 0 = not claimed */
} jobq_queue_status;

#endif
