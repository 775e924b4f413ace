/* SPDX-License-Identifier: MIT
 *
 * A stored schedule. It is one record in the key-value map of its job's queue, and holds the job to
 * push and the next tick (the time at which to push it). Unless the schedule is paused, a stored
 * timer makes a worker look at it no later than that (fire.c).
 *
 * A schedule is "declared" if it comes from a worker's code instead of an API call. Such a worker
 * lists NAME@HASH, with a hash of the definition, when it registers in the store. The schedule runs
 * only while a live worker lists the stored definition.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_SCHEDULE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_SCHEDULE_H

#include "orchestration/coordinator/txn/timers.h"
#include "orchestration/schedules/timing.h"

enum { JOBQ__SCHEDULE_NAME_MAX = 200 }; /* bytes; must fit into a job's unique key */

/* The keys that are added to the context of each job. */
#define JOBQ__CONTEXT_SCHEDULE "schedule"
#define JOBQ__CONTEXT_SCHEDULED_AT "scheduled_at"

/* Why a tick that is due has not been pushed. */
typedef enum {
    JOBQ__HELD_NO,
    JOBQ__HELD_QUEUE_PAUSED,
    JOBQ__HELD_QUEUE_FULL,
    JOBQ__HELD_NOT_DECLARED, /* no live worker declares it */
    JOBQ__HELD_UNKNOWN_TIMEZONE,
    JOBQ__HELD_MOVING,     /* the schedule is leaving this queue, and has no more ticks in it */
    JOBQ__HELD_UNREADABLE, /* only in listings; never stored */
    JOBQ__HELD_REASONS     /* the number of values */
} jobq__held_reason;

typedef struct {
    /* The definition: */
    jobq_slice name;
    jobq_push job; /* has no id; job.queue is the schedule's queue */
    jobq__timing_spec timing;
    uint8_t missed, overlap; /* JOBQ__MISSED_*, JOBQ__OVERLAP_* */
    bool is_declared;
    /* The state: */
    bool is_paused;
    uint8_t held;    /* a jobq__held_reason */
    int64_t next_ms; /* the next tick; meaningless while the schedule is paused */
    int64_t last_ms; /* the last tick for which a job was pushed, or 0 */
    int64_t skipped; /* the number of ticks that were missed, or whose unique key was in use */
} jobq__schedule;

/* A record that detects when the store's clock is set back: `latest_ms` is then in the future, and
 * fire.c corrects the next ticks. Each queue with schedules has one. */
typedef struct {
    int64_t latest_ms; /* the latest time at which a schedule was written; 0 if there is none */
    jobq_slice cursor; /* the key of the schedule at which that correction continues, or absent */
} jobq__schedule_clock;

jobq_slice jobq__schedule_clock_key(jobq__txn *txn);
jobq__schedule_clock jobq__schedule_clock_get(jobq__txn *txn);
void jobq__schedule_clock_put(jobq__txn *txn, jobq__schedule_clock clock);

void jobq__schedule_encode(jobq__buf *out, const jobq__schedule *schedule);
/* Returns false if the value is absent, damaged or of another format version. The schedule points
 * into the value. */
bool jobq__schedule_decode(jobq_slice value, jobq__schedule *schedule_out);

/* Appends "NAME@HASH", which a worker that declares this definition lists. */
void jobq__schedule_add_declaration(jobq__buf *out, const jobq__schedule *schedule);
/* Whether one of the workers, a linked list, has this declaration. */
bool jobq__declaration_is_listed(jobq_slice declaration, const jobq_worker_record *workers);

/* Sets the error for a record that cannot be decoded, and returns JOBQ_EPROTO. */
int jobq__schedule_fail_unreadable(jobq_slice name);

/* Returns false if the transaction's queue has no such schedule. A record that cannot be decoded
 * also fails the transaction, so that it is not overwritten. */
bool jobq__schedule_get(jobq__txn *txn, jobq_slice name, jobq__schedule *schedule_out);
/* Returns the schedule's encoded record, or an absent slice. */
jobq_slice jobq__schedule_record(jobq__txn *txn, jobq_slice name);
/* Stores the schedule and advances the queue's jobq__schedule_clock. It does not set the timer. */
void jobq__schedule_put(jobq__txn *txn, const jobq__schedule *schedule);
/* Brings schedule->next_ms forward if it is too far ahead because the clock was set back. */
void jobq__schedule_limit_next(jobq__txn *txn, jobq__schedule *schedule);
/* Returns the range of the first `limit` schedules of the transaction's queue. */
jobq_kv_range jobq__schedule_range(jobq__txn *txn, size_t limit);
jobq__timer jobq__schedule_timer(jobq_slice name, int64_t at_ms);
/* Returns the job for one tick, with a new id and the schedule's context. The transaction owns its
 * memory, and records any error. */
jobq_push jobq__schedule_job(jobq__txn *txn, const jobq__schedule *schedule, int64_t tick_ms);

#endif
