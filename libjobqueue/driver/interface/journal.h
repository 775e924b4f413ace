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

#endif
