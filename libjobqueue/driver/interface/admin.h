/* SPDX-License-Identifier: MIT
 *
 * The parameters of `cancel`, `update_jobs`, `change_queue`, `reschedule`, `clear`, `capacity`,
 * `control`, `restore` and `diagnose`.
 */
#ifndef JOBQ_DRIVER_INTERFACE_ADMIN_H
#define JOBQ_DRIVER_INTERFACE_ADMIN_H

#include <jobqueue/error.h>

#include "driver/interface/journal.h"
#include "driver/interface/push.h"
#include "driver/interface/record.h"

/* A soft request asks a running handler to stop. A hard one interrupts it. */
enum { JOBQ_CANCEL_NONE, JOBQ_CANCEL_SOFT, JOBQ_CANCEL_HARD };

/* The result of cancelling a job that only its worker can stop. It is not a failure. The stored
 * functions return this value, so it cannot change. */
enum { JOBQ_STILL_RESERVED = JOBQ_EEXISTS };

/* Cancels a job. A waiting job becomes dead with the given reason. For a reserved job, the request
 * is recorded until the job is done or dead. A soft request never replaces a hard one. */
typedef struct {
    jobq_slice id;

    /* Which jobs to treat as not found: */
    bool only_reserved;         /* a waiting job */
    bool skip_locked;           /* a job that another transaction has locked */
    bool skip_with_attachments; /* a job that has attachments */

    /* If the job is reserved: */
    bool hard;         /* the request is JOBQ_CANCEL_HARD */
    bool only_waiting; /* record no request */
    /* With only_reserved: remove the job's request, even if it was made in an earlier delivery. */
    bool withdraws;

    /* If the job is waiting: */
    bool deletes;       /* delete it, as `clear` does, instead of making it dead */
    uint8_t reason;     /* why it is dead */
    int64_t keep_ms;    /* how long the dead job is kept; 0 = forever */
    jobq_slice history; /* an entry to append to its history; absent = none */
    const struct jobq_push *failure_hook; /* may be NULL */

    /* Output: 0 if the job is now dead or deleted, JOBQ_STILL_RESERVED, or JOBQ_ENOTFOUND if it is
     * neither waiting nor reserved. */
    int result;
} jobq_cancel_params;

enum {
    /* Dead jobs become ready or blocked, with reset counters. A cancelled job without failures,
     * crashes, releases and suspensions becomes delayed instead, if its due time is still ahead. */
    JOBQ_UPDATE_RETRY,
    JOBQ_UPDATE_DELETE, /* waiting jobs are deleted as by `clear` */
    JOBQ_UPDATE_RUN_NOW /* delayed jobs become ready or blocked */
};

/* A new header (absent = none) and body for a job, and an entry to append to its history. */
typedef struct {
    jobq_slice header, body, history;
} jobq_payload_edit;

/* Applies an action to jobs that are not reserved, in one transaction if the store supports it. */
typedef struct {
    int action; /* JOBQ_UPDATE_* */
    /* The JOBQ_STATE_BIT of each state to act on, as `find` reports it. Except for a deletion, the
     * store layer sets this. */
    unsigned states;
    bool dry_run;          /* compute the results without changing anything */
    bool fresh;            /* a retry also deletes the job's attachments */
    bool only_plain;       /* leave out the jobs that are journaled or have attachments */
    const jobq_slice *ids; /* distinct */
    size_t count;          /* at most max_batch */
    /* NULL, or each job's fence as the caller has read it. A job whose fence is now higher has run
     * in the meantime, and gets JOBQ_ENOTFOUND. */
    const int64_t *fences;
    /* RETRY, RUN_NOW of one job: if the body is present, this is applied with the action. */
    jobq_payload_edit edit;

    /* Output, one per id: 0, or the first of these that applies:
     *   JOBQ_ENOTFOUND  there is no such job in `states`
     *   JOBQ_EPENDING   only_plain excludes the job
     *   JOBQ_ELIMIT     RETRY: the retention has expired
     *   JOBQ_EEXISTS    RETRY, RUN_NOW: another job owns the unique key
     *   JOBQ_EINVAL     RUN_NOW: the job awaits an attachment */
    int *results;
} jobq_update_params;

/* Moves waiting or dead jobs to another queue, each atomically and in the given order. The capacity
 * of the target is not checked. doc/internals/driver-contract.md has the details. */
typedef struct {
    jobq_slice source, target; /* they differ, and neither is internal */
    bool dead;                 /* act on dead jobs instead of waiting ones */
    bool dry_run;              /* compute the results without changing anything */
    size_t count;              /* 1 to max_batch; each array has one element per job */
    const jobq_slice *ids;     /* distinct, and of jobs that are not journaled */
    /* As in jobq_update_params, but checked only for jobs that have attachments. */
    const int64_t *fences;
    /* Admitted and blocked jobs take turns by due time. Such a job's due time is lowered to this
     * one, so that it stays ahead of later jobs in the target. */
    const int64_t *available_at_ms;

    /* Output: 0, or the first of these that applies:
     *   JOBQ_ENOTFOUND  the source has no such job in that state
     *   JOBQ_EPENDING   the job is a successor, or has one
     *   JOBQ_EEXISTS    the job owns a unique key that has an owner in the target */
    int *results;
} jobq_queue_change;

/* Gives waiting jobs another priority or due time, each atomically. A job loses its admission, and
 * becomes delayed, ready or blocked. doc/internals/driver-contract.md has the details. */
typedef struct {
    const jobq_slice *ids; /* distinct */
    size_t count;          /* 1 to max_batch */
    bool has_priority;     /* false: each job keeps its priority */
    uint8_t priority;
    /* 0: each job keeps its due time. A time that has passed means now, but a job that was already
     * due keeps its earlier time. */
    int64_t due_at_ms;

    /* Output, one per id: 0, or the first of these that applies:
     *   JOBQ_ENOTFOUND  there is no such waiting job
     *   JOBQ_EEXISTS    the job is a successor
     *   JOBQ_EPENDING   the job has the flag ORDERED, or is blocked ahead of the rest of its group
     *   JOBQ_EINVAL     due_at_ms is set, and the job awaits an attachment */
    int *results;
} jobq_reschedule_params;

/* Deletes the ready, delayed and blocked jobs of a queue, oldest first. */
typedef struct {
    jobq_slice queue;
    size_t limit; /* the most jobs to delete in this call */
    /* Do not delete jobs that have attachments, which the core must read first. If the queue has
     * such a job, the driver may leave other jobs to the core too. */
    bool keeps_attached;

    /* Output: */
    size_t cleared;
    bool more; /* jobs may remain, so call again */
} jobq_clear_params;

/* Reads or sets a queue's capacity, which limits the sum of its ready, delayed, blocked, reserved
 * and dead jobs, except those with JOBQ_REASON_CANCELLED. Internal queues are unlimited. */
typedef struct {
    jobq_slice queue;
    int64_t value; /* 0 = no limit */
    bool read;     /* change nothing */

    /* Output: the capacity now in effect. */
    int64_t capacity;
} jobq_capacity_params;

enum { JOBQ_CONTROL_READ, JOBQ_CONTROL_PAUSE, JOBQ_CONTROL_RESUME, JOBQ_CONTROL_RESTART };

/* A pause that is in force. */
typedef struct jobq_pause {
    struct jobq_pause *next;
    jobq_slice queue;       /* absent = all */
    int64_t until_ms;       /* store clock, 0 = until resumed */
    jobq_slice attribution; /* as in jobq_control; absent or empty if there is none */
} jobq_pause;

/* Reads or changes pauses and restart requests. The output describes the state after the change. */
typedef struct {
    int action;       /* JOBQ_CONTROL_* */
    jobq_slice queue; /* PAUSE, RESUME: absent = the global pause, separate from per-queue ones */
    int64_t ttl_ms;   /* PAUSE: 0 = until resumed */
    jobq_slice attribution; /* PAUSE: who paused and why (opaque), or absent */
    jobq_batch *out;

    /* Output: */
    jobq_pause *pauses; /* unexpired pauses, allocated in `out` */
    int64_t generation; /* grows with each restart request; 0 = there was none */
    int64_t control_version;
    int64_t now_ms;
} jobq_control;

/* Adds jobs and journal entries to a queue exactly as another store has returned them. The driver
 * checks neither ids, keys nor the capacity, and adds no entries of its own. The caller guarantees:
 * - No worker uses the store, and no job is reserved.
 * - A ready job that has a group is admitted.
 * - A successor comes in a later call than its key's owner.
 *
 * A delayed job may already be due. Jobs that otherwise sort equally keep the order in which they
 * are restored, and so do entries. A failed call may have stored a part. */
typedef struct {
    jobq_slice queue;
    const jobq_record *jobs;
    const jobq_journal_entry *entries; /* of any kind; their positions are ignored */
    size_t job_count, entry_count;     /* each at most JOBQ_KV_MAX_ITEMS */
} jobq_restore;

enum { JOBQ_DIAGNOSE_OK, JOBQ_DIAGNOSE_NOTE, JOBQ_DIAGNOSE_PROBLEM };

typedef struct jobq_finding_record {
    struct jobq_finding_record *next;
    int severity;
    /* A stable name such as "durability", a description, and the remedy or NULL. The strings are
     * static or allocated in jobq_diagnose_params.out. */
    const char *check, *text, *advice;
} jobq_finding_record;

/* Checks a store's durability, eviction, versions and other settings. */
typedef struct {
    jobq_batch *out;
    /* Check only whether the store may delete jobs when its memory is full, as Redis can. This
     * requires a driver with JOBQ_FEATURE_EVICTION. */
    bool eviction_only;
    /* Report only the servers that evict nothing and whose memory is nearly full. This requires the
     * same feature. */
    bool memory_only;
    /* Check only whether pushes work, without storing a job. Fail as a push would, and report a
     * disk or a memory that is nearly full. */
    bool pushes_only;

    /* Output; append with jobq__add_finding (driver/common/common.h): */
    jobq_finding_record *findings, *last;
} jobq_diagnose_params;

#endif
