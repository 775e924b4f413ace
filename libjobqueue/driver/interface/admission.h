/* SPDX-License-Identifier: MIT
 *
 * How a driver holds jobs back for concurrency and rate limits.
 *
 * A driver knows no limits: the coordinator decides. For example, the group "tenant-1" has a
 * concurrency limit of 2:
 *
 * 1. A, B and C are pushed. The driver stores them as blocked, and writes an arrival of 3 jobs.
 * 2. The coordinator reads that, and passes a jobq_admission for 2 jobs to kv_commit (kv.h). The
 *    driver makes A and B ready, and gives them the flag ADMITTED.
 * 3. A ends. The driver clears its flags, and reports that change in the journal.
 * 4. The coordinator thus learns that there is room, and admits C.
 *
 * Counting is not enough if a rule covers only some of a group's jobs, such as those of one name.
 * The coordinator then looks at the blocked jobs (jobq_peek), and sets some aside (jobq_move).
 */
#ifndef JOBQ_DRIVER_INTERFACE_ADMISSION_H
#define JOBQ_DRIVER_INTERFACE_ADMISSION_H

#include "driver/interface/record.h"

/* The flags that are stored with each job. An admission sets them, a retry clears all except
 * ORDERED, and the job's end clears all. */
enum {
    JOBQ_ADMISSION_NONE = 0,     /* the job counts against no limit */
    JOBQ_ADMISSION_ADMITTED = 1, /* the job may be ready or reserved */
    JOBQ_ADMISSION_ORDERED = 2,  /* the job keeps its turn while it waits for a retry */
    /* A rate limit has allowed one start, so a second delivery needs a new admission. Drivers only
     * store this flag. */
    JOBQ_ADMISSION_RATE_LIMITED = 4,
    JOBQ_ADMISSION_STARTED = 8, /* the worker has reported that start (JOBQ_OP_STARTED) */
    /* For a blocked job that holds up the jobs behind it, so that the coordinator learns if it is
     * deleted. This needs no code in drivers: they report the removal or replacement of any job
     * that has a flag. */
    JOBQ_ADMISSION_WATCHED = 16
};

/* A stored job's `group` field holds the name of its lane: the group that it was pushed with,
 * optionally followed by this byte and a suffix of printable ASCII. To a driver, each lane is a
 * group of its own, except that a manual retry removes the suffix, and that listing a group
 * includes all of its lanes. */
enum { JOBQ_LANE_SEPARATOR = 2 };

enum {
    JOBQ_GROUP_MAX = 128, /* bytes in the name of a group */
    JOBQ_LANE_MAX = 248   /* bytes in the name of a lane */
};

/* Makes the first `count` blocked jobs of a lane ready, without reporting them in the journal.
 * Their available_at_ms is copied to due_since_ms if that is 0, and then becomes the current time.
 *
 * There may be fewer, because deleting a blocked job is usually not reported. If `count` is 5
 * and 3 jobs are left, the driver admits those and writes a JOBQ_JOURNAL_SHORTFALL entry for 2. It
 * copies `mark` to the entry, which tells the coordinator that none of the first `mark` jobs to
 * arrive is still blocked. */
typedef struct {
    jobq_slice group;
    int64_t count; /* at least 1 */
    int64_t mark;  /* how many jobs have arrived so far */
    uint8_t flags; /* the jobs' new JOBQ_ADMISSION_* flags, which include ADMITTED */
} jobq_admission;

/* What the coordinator needs to know about a waiting job in order to choose the next one. */
typedef struct {
    jobq_slice id, name, header, lane;
    jobq_slice body;    /* only if it was requested */
    uint8_t admission;  /* JOBQ_ADMISSION_* */
    bool was_attempted; /* it has failures, crashes, releases or suspensions */
    int64_t enqueued_at_ms;
    int64_t due_since_ms; /* as in jobq_counters */
    /* These fields order the blocked jobs of a lane, and are comparable between lanes: */
    bool goes_first; /* ahead of all others, such as an ORDERED job that is due for its retry */
    uint8_t priority;
    int64_t available_at_ms;
    int64_t sequence; /* the order of the pushes */
} jobq_peeked_job;

/* Selects the first `limit` blocked jobs of one lane, in the order in which they would be admitted.
 *
 * A range without a lane finds admissions to take back, for example when more urgent jobs arrive.
 * It selects up to `limit` admitted jobs that are still ready and have a priority below
 * `below_priority`, lowest first. It leaves out jobs that were recovered from a dead worker. */
typedef struct {
    jobq_slice lane;
    uint8_t below_priority;
    size_t limit; /* 1 to JOBQ_KV_MAX_ITEMS */

    /* Output, allocated in the batch. A count below `limit` means that there are no other jobs. */
    jobq_peeked_job *jobs;
    size_t count;
} jobq_peek_range;

/* Reads waiting jobs, with many lanes per round trip. It takes no locks, and sees every change
 * that was committed before it began. */
typedef struct {
    jobq_slice queue;
    jobq_peek_range *ranges; /* distinct lanes, or a single range without a lane */
    size_t range_count;      /* 1 to JOBQ_KV_MAX_ITEMS */
    bool with_bodies;        /* for blocked jobs only */
    jobq_batch *out;
} jobq_peek;

/* Moves a job that `peek` has returned to `lane`, where it is blocked at exactly the given
 * position, and writes an arrival. If the job was ready, it loses its admission: the driver also
 * writes a JOBQ_JOURNAL_CHANGE for the old lane, with new_admission 0. Nothing else about the job
 * changes.
 *
 * The move is skipped if the job is locked, or no longer has the queue, state, lane and
 * available_at_ms with which it was peeked. */
typedef struct {
    const jobq_peeked_job *job;
    jobq_slice lane; /* may be the job's current lane */
    int64_t available_at_ms;
    bool goes_first;
    uint8_t admission; /* its new flags: 0 or JOBQ_ADMISSION_WATCHED */
} jobq_move;

#endif
