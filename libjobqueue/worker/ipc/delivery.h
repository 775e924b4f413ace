/* SPDX-License-Identifier: MIT
 *
 * The record of a delivery, which is one reservation of a job. A pool's dispatcher (the process
 * that fetches jobs and stores their outcomes) keeps these records in shared memory, so that they
 * survive its crash. It sends each job to a child process, through that child's slot (slot.h).
 */
#ifndef JOBQ_WORKER_IPC_DELIVERY_H
#define JOBQ_WORKER_IPC_DELIVERY_H

#include "core/job/job.h"
#include "worker/ipc/ring.h"

/* Where a reserved job is, from the dispatcher's point of view. */
enum {
    JOBQ__DELIVERY_NONE /* the entry is free */,
    JOBQ__DELIVERY_PREFETCHED /* reserved, but not sent to a child */,
    JOBQ__DELIVERY_ASSIGNED /* in a slot */,
    JOBQ__DELIVERY_POSTPONED /* ended; writing its outcome met a database lock and is retried */
};

/* What must be written to the store before a job starts (scheduler/write_ahead.h). */
enum {
    JOBQ__WRITE_AHEAD_START = 1, /* list the job as running */
    JOBQ__WRITE_AHEAD_KEY = 2,   /* release its unique key */
    JOBQ__WRITE_AHEAD_RATE = 4   /* report the start to its rate limit */
};

/* One reserved job. After a crash, the next dispatcher continues from these entries. The
 * fields without a comment are as in jobq__job_message (messages.h). */
typedef struct {
    jobq__atomic_u32 state; /* JOBQ__DELIVERY_*; written after the other fields */
    uint32_t slot;          /* valid when ASSIGNED */
    uint64_t number;        /* the delivery number */
    jobq_lease_token token;
    jobq_counters counters;
    jobq__policy policy;
    int64_t fence, enqueued_at_ms, deadline_base_ms, delivered_at_ms, delivered_mono_ms;
    int64_t waited_ms; /* how long the job had been ready when it was delivered */
    int32_t version;
    int32_t handler; /* index of the registered handler, or -1 */
    uint8_t priority;
    uint8_t is_hook_job;  /* it runs a dead job's `failed` callback */
    uint8_t write_ahead;  /* JOBQ__WRITE_AHEAD_* */
    uint8_t admission;    /* JOBQ_ADMISSION_*: how it counts against limits */
    bool was_rescued;     /* its previous worker died */
    bool is_coordinated;  /* its outcome may affect a limit, a chain or a batch */
    bool in_step;         /* the attempt ended inside a step */
    jobq__cause cause;    /* details of why the attempt ended */
    uint16_t concurrency; /* the handler's limit per child */

    struct {
        jobq_outcome outcome;
        int64_t delay_ms, ran_us;
        bool has_done_statement;
    } postponed; /* when POSTPONED: the parts of the result message that are still needed */

    uint16_t queue_n, name_n;
    char id[JOBQ_ID_SIZE], queue[131], name[256];
} jobq__delivery;

#endif
