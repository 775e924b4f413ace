/* SPDX-License-Identifier: MIT
 *
 * The stored record of a schedule.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_SCHEDULE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_SCHEDULE_H

#include "orchestration/coordinator/txn/timers.h"
#include "orchestration/schedules/timing.h"

enum { JOBQ__SCHEDULE_NAME_MAX = 200 }; /* bytes; must fit into a job's unique key */

/* The keys under which a handler finds the schedule's name and the tick in its job's context. */
#define JOBQ__CONTEXT_SCHEDULE "schedule"
#define JOBQ__CONTEXT_SCHEDULED_AT "scheduled_at"

/* Why a tick that is due has not been pushed. */
typedef enum {
    JOBQ__HELD_NO,
    JOBQ__HELD_QUEUE_PAUSED,
    JOBQ__HELD_QUEUE_FULL,
    JOBQ__HELD_NOT_DECLARED, /* no live worker has the schedule in its code */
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
    /* What to do with ticks that passed while no worker ran (JOBQ__MISSED_*), and with a tick that
     * comes while the previous job is unfinished (JOBQ__OVERLAP_*). */
    uint8_t missed, overlap;
    bool is_declared; /* it comes from a worker's code instead of an API call */

    /* The state: */
    bool is_paused;
    uint8_t held;    /* a jobq__held_reason */
    int64_t next_ms; /* the next tick; meaningless while the schedule is paused */
    int64_t last_ms; /* the last tick for which a job was pushed, or 0 */
    int64_t skipped; /* the number of ticks that were missed, or whose unique key was in use */
} jobq__schedule;

/* ---- reading and writing --------------------------------------------------------------------- */

/* Reads a schedule. Returns false if the queue has none of this name. A record that cannot be
 * decoded also fails the transaction, so that it is not overwritten. */
bool jobq__schedule_get(jobq__txn *txn, jobq_slice name, jobq__schedule *schedule_out);
/* Stores the schedule. The caller must also set its timer (jobq__schedule_timer). */
void jobq__schedule_put(jobq__txn *txn, const jobq__schedule *schedule);
/* Returns the schedule's record without decoding it, or a NULL slice if there is none. */
jobq_slice jobq__schedule_record(jobq__txn *txn, jobq_slice name);
/* Returns the range of keys to read in order to list the queue's first `limit` schedules. */
jobq_kv_range jobq__schedule_range(jobq__txn *txn, size_t limit);

void jobq__schedule_encode(jobq__buf *out, const jobq__schedule *schedule);
/* Returns false if the value is absent, damaged or of another format version. The schedule points
 * into the value. */
bool jobq__schedule_decode(jobq_slice value, jobq__schedule *schedule_out);
/* Sets the error for a record that cannot be decoded, and returns JOBQ_EPROTO. */
int jobq__schedule_fail_unreadable(jobq_slice name);

/* ---- ticks ----------------------------------------------------------------------------------- */

/* Returns a timer which, once stored, makes a worker look at the schedule at `at_ms`. Unless a
 * schedule is paused, it needs a timer that is no later than its next tick. */
jobq__timer jobq__schedule_timer(jobq_slice name, int64_t at_ms);
/* Returns the job to push for one tick, with a new id and the two context keys above. */
jobq_push jobq__schedule_job(jobq__txn *txn, const jobq__schedule *schedule, int64_t tick_ms);

/* ---- schedules that are declared in code ----------------------------------------------------- */

/* A schedule must stop when a deployment removes it from the code. Each worker therefore publishes
 * a "declaration" for each schedule in its code: NAME@HASH, with a hash of the definition. A
 * schedule with is_declared runs only while a live worker publishes its declaration. */

/* Appends the schedule's declaration to `out`. */
void jobq__schedule_add_declaration(jobq__buf *out, const jobq__schedule *schedule);
/* Whether one of the workers, a linked list, has published this declaration. */
bool jobq__declaration_is_listed(jobq_slice declaration, const jobq_worker_record *workers);

/* ---- when the store's clock is set back ------------------------------------------------------ */

/* If the clock goes back by a day, an hourly schedule would not run for a day. Each queue with
 * schedules has this record to detect that: `latest_ms` is then in the future, and a round corrects
 * the next ticks of the queue's schedules. */
typedef struct {
    int64_t latest_ms; /* the latest time at which jobq__schedule_put ran; 0 = never */
    jobq_slice cursor; /* the key at which an unfinished correction continues, or a NULL slice */
} jobq__schedule_clock;

jobq_slice jobq__schedule_clock_key(jobq__txn *txn);
jobq__schedule_clock jobq__schedule_clock_get(jobq__txn *txn);
void jobq__schedule_clock_put(jobq__txn *txn, jobq__schedule_clock clock);
/* Corrects one schedule in memory: brings schedule->next_ms forward if it is too far ahead. */
void jobq__schedule_limit_next(jobq__txn *txn, jobq__schedule *schedule);

#endif
