/* SPDX-License-Identifier: MIT
 *
 * The parameters of `cancel`, `update_jobs`, `change_queue`, `clear` and `capacity`.
 */
#ifndef JOBQ_DRIVER_INTERFACE_ADMIN_H
#define JOBQ_DRIVER_INTERFACE_ADMIN_H

#include "driver/interface/push.h"
#include "driver/interface/record.h"

/* A soft request asks a running handler to stop. A hard one interrupts it. */
enum { JOBQ_CANCEL_NONE, JOBQ_CANCEL_SOFT, JOBQ_CANCEL_HARD };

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

    /* Output: 0 if the job is now dead or deleted, JOBQ_EEXISTS if it is reserved, JOBQ_ENOTFOUND
     * if it is neither waiting nor reserved. */
    int result;
} jobq_cancel_params;

enum {
    JOBQ_UPDATE_RETRY,  /* dead jobs become ready or blocked, with reset counters */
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

#endif
