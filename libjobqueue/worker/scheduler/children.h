/* SPDX-License-Identifier: MIT
 *
 * What the dispatcher (the process that fetches a pool's jobs) knows about one child process.
 *
 * The two communicate through the child's `slot` in shared memory, which has one ring buffer for
 * jobs and one for results. They refer to a job by its delivery number. demand.c refreshes the
 * flags below in each iteration of the dispatcher's loop.
 */
#ifndef JOBQ_WORKER_SCHEDULER_CHILDREN_H
#define JOBQ_WORKER_SCHEDULER_CHILDREN_H

#include "worker/scheduler/inflight.h"

typedef struct jobq__child_state {
    jobq__slot *slot;                               /* the child's shared memory */
    jobq__inflight_list assigned;                   /* in assignment order */
    jobq__inflight *by_number[JOBQ__SLOT_CAPACITY]; /* delivery number % JOBQ__SLOT_CAPACITY */
    uint64_t cursor;                                /* read position in the result ring */
    uint32_t progress_updates;                      /* last value seen of the slot's counter */
    size_t unsettled;                               /* results read but not yet stored */
    int64_t logs_read_ms;  /* when the logs of its running jobs were last read */
    int64_t rest_until_ms; /* end of the pause after a job (the `rest` option) */
    int64_t retire_at_ms;  /* when autoscaling may remove this idle child; 0 if it has jobs */
    /* How long the child has been running as many jobs as it can; 0 if it has room for another. */
    int64_t running_ms;
    uint64_t unread_from;    /* the child's read position in the job ring */
    int64_t unread_since_ms; /* when the child last made progress there */
    int64_t last_stuck_ms;   /* how long the child was last stuck; 0 once it has finished a job */
    bool stuck;              /* is not starting its next job, so it receives no more */
    bool vetoed;             /* a `looping` listener has vetoed new jobs */
    bool accepts_jobs;       /* is live, and not stuck, vetoed or on standby */
    bool standby;            /* waits for the child that it replaces to exit */
    /* The number of jobs for which the child keeps room while their start is written to the store
     * (write_ahead.h), and how many such jobs may run at once. */
    size_t planned, planned_concurrency;
    bool full;         /* a job did not fit into its buffers in this iteration */
    bool needs_wakeup; /* was sent a job in this iteration */
} jobq__child_state;

#endif
