/* SPDX-License-Identifier: MIT
 *
 * An exchange returns this status, so that a worker needs no extra query to learn when a round is
 * due.
 */
#ifndef JOBQ_DRIVER_INTERFACE_QUEUE_STATUS_H
#define JOBQ_DRIVER_INTERFACE_QUEUE_STATUS_H

#include <jobqueue/queue.h>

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
