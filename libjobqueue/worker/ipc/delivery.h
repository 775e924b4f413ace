/* SPDX-License-Identifier: MIT
 *
 * The dispatcher's record of a reserved job. It is in shared memory, so that the next dispatcher
 * can continue from it after a crash.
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
    JOBQ__DELIVERY_POSTPONED /* ended; its outcome waits for a database lock or the child's exit */
};

/* What must be written to the store before a job starts (engine/jobs/write_ahead.h). */
enum {
    JOBQ__WRITE_AHEAD_START = 1, /* list the job as running */
    JOBQ__WRITE_AHEAD_KEY = 2,   /* release its unique key */
    JOBQ__WRITE_AHEAD_RATE = 4   /* report the start to its rate limit */
};

typedef struct {
    /* Where the job is. */
    jobq__atomic_u32 state; /* JOBQ__DELIVERY_*; written after the other fields */
    uint32_t slot;          /* the index of its child; valid when ASSIGNED */
    uint64_t number;        /* the delivery number */

    /* The job as it was fetched. */
    jobq_lease_token token;
    jobq_counters counters;
    jobq__policy policy;
    int64_t fence;
    int64_t enqueued_at_ms;
    int64_t deadline_base_ms; /* deadlines count from here: the push, manual retry or replacement */
    int64_t delivered_at_ms, delivered_mono_ms; /* by the store's clock and the monotonic clock */
    int64_t waited_ms; /* how long the job had been due when it was delivered */
    int32_t version;
    int32_t handler; /* index of the registered handler, or -1 */
    uint8_t priority;
    uint8_t is_hook_job;
    uint8_t write_ahead; /* JOBQ__WRITE_AHEAD_* */
    uint8_t admission;   /* JOBQ_ADMISSION_*: how it counts against rate and concurrency limits */
    bool is_charged;     /* its admission may have been charged to a quota */
    bool was_rescued;
    bool is_coordinated; /* its outcome may affect a limit, a chain or a batch */

    /* Valid once the attempt has ended. */
    bool in_step; /* it ended inside a step */
    jobq__cause cause;

    uint16_t concurrency; /* how many jobs its child may run at once; 1 = only this one */

    /* For an async job (engine/jobs/suspects.h). The crashes include those in a step. */
    bool is_suspect;
    int64_t past_crashes;

    /* Valid when POSTPONED: what the child has reported, kept for the next try to store it. */
    struct {
        jobq_outcome outcome;
        int64_t delay_ms;        /* the requested delay before the next attempt; -1 = none */
        int64_t ran_us;          /* handler time; -1 = it never started */
        bool has_done_statement; /* the application's own transaction may have completed the job */
    } postponed;

    uint16_t queue_n, name_n; /* the lengths of `queue` and `name` */
    char id[JOBQ_ID_SIZE], queue[131], name[256];
} jobq__delivery;

#endif
