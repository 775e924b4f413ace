/* SPDX-License-Identifier: MIT
 *
 * What the dispatcher knows about one child.
 */
#ifndef JOBQ_WORKER_ENGINE_CHILDREN_CHILDREN_H
#define JOBQ_WORKER_ENGINE_CHILDREN_CHILDREN_H

#include "worker/engine/jobs/inflight.h"

typedef struct jobq__child_state {
    jobq__slot *slot;

    /* The jobs that were sent to the child, as a list and as a lookup table. */
    jobq__inflight_list assigned;                   /* in the order in which they were sent */
    jobq__inflight *by_number[JOBQ__SLOT_CAPACITY]; /* at delivery number % JOBQ__SLOT_CAPACITY */

    /* What the dispatcher has read from the child. */
    uint64_t result_read_position; /* in the result ring */
    uint32_t progress_updates;     /* differs from the slot's counter if a job has new progress */
    size_t unsettled;              /* the number of results that are read but not yet stored */
    int64_t logs_read_ms;          /* when the logs of its running jobs were last read */

    int64_t rest_until_ms; /* end of the pause after a job (the `rest` option) */
    int64_t retire_at_ms;  /* when autoscaling may remove this idle child; 0 if it has jobs */
    /* How long the child has been running as many jobs as it can; 0 if it has room for another. */
    int64_t saturated_for_ms;

    /* See track_stuck in demand.c. */
    uint64_t job_read_position; /* how far it had read the job ring at the last check */
    int64_t unread_since_ms;    /* since when it could have read further */
    int64_t last_stuck_for_ms;  /* how long it was last stuck; it is allowed more time after that */
    bool stuck;

    /* Whether it gets jobs. demand.c sets these in each iteration of the dispatcher's loop. */
    bool vetoed;       /* a `looping` listener refuses jobs */
    bool accepts_jobs; /* it is live, and not stuck, vetoed or on standby */
    bool standby;      /* it was started to replace another child, which has not exited yet */

    /* The remaining fields are for assign.c, and are valid for one iteration of that loop.
     *
     * A job is "planned" while the child keeps room for it during its write-ahead.
     * planned_concurrency is how many jobs the first of them allows the child to run at once. */
    size_t planned, planned_concurrency;
    bool buffers_full; /* a job did not fit, so no more are tried */
    bool needs_wakeup; /* it was sent a job */
} jobq__child_state;

/* Returns the child's job with this delivery number, or NULL. */
static inline jobq__inflight *jobq__child_find_assigned(const jobq__child_state *child,
                                                        uint64_t number)
{
    jobq__inflight *inflight = child->by_number[number % JOBQ__SLOT_CAPACITY];

    if (!inflight || inflight->delivery->number != number)
        return NULL;
    return inflight->phase == JOBQ__INFLIGHT_ASSIGNED ? inflight : NULL;
}

#endif
