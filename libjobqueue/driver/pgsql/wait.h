/* SPDX-License-Identifier: MIT
 *
 * The parts of a wait (wait.c).
 */
#ifndef JOBQ_DRIVER_PGSQL_WAIT_H
#define JOBQ_DRIVER_PGSQL_WAIT_H

#include "driver/pgsql/pgsql.h"
#include "util/clock.h"

enum {
    PG_MAX_CHECK_INTERVAL_US = 30000000, /* a wait queries the store at least this often */
    PG_MAX_WAIT_MS = 1000000000          /* keeps the conversion to microseconds from overflowing */
};

/* Every NOTIFY wakes the server process of each listening connection. Only this many idle workers
 * of a queue therefore listen: those that a push would choose first. The others poll. */
enum { PG_MAX_LISTENING = 8 };

/* Where one listener is enough, each reacts this much later than the one before it. */
enum { PG_DELAY_PER_POSITION_US = 25000 };

/* Every listener knows when the next delayed job or round is due, but one is enough for it. The
 * others check this much later, and normally find that it has been done. Nothing cancels these
 * checks, so their delays grow quadratically: a late one covers many jobs. */
static inline int64_t jobq__pgsql_check_delay_us(const pgsql_store *store)
{
    return store->listener_position * store->listener_position * PG_DELAY_PER_POSITION_US;
}

/* A client that waits for a job registers for notifications as if for a queue whose name is this
 * byte plus the job's id. No real queue name starts with it. */
enum { PG_JOB_PREFIX = '\x02' };

/* What is being waited for. This does not change during a wait. */
typedef struct {
    const jobq_wait *params;
    char job_key[131];     /* PG_JOB_PREFIX and the awaited job's id, "" = none */
    int64_t listener_hash; /* of the queues and the job, to tell if they are registered */
} pgsql_wait;

static inline bool jobq__pgsql_awaits_job(const pgsql_wait *wait)
{
    return wait->job_key[0] != '\0';
}

static inline bool jobq__pgsql_has_control_changed(const pgsql_store *store,
                                                   const jobq_wait *params)
{
    return params->control_version && *params->control_version != store->control_version;
}

/* Converts a due time on the server's clock (0 = never) to the monotonic clock (INT64_MAX =
 * never). */
static inline int64_t jobq__pgsql_to_monotonic_us(int64_t due_ms, int64_t now_ms)
{
    if (due_ms <= 0 || due_ms - now_ms >= PG_MAX_WAIT_MS)
        return INT64_MAX;
    return jobq__clock_mono_us() + (due_ms - now_ms) * 1000;
}

/* ---- wait_check.c ---------------------------------------------------------------------------- */

bool jobq__pgsql_must_register(const pgsql_store *store, const pgsql_wait *wait);
/* Registers if necessary, and queries the store. Returns a JOBQ_WAIT_* value that ends the wait, an
 * error, or 0 if nothing was found. *due_us_out then says when the next work is due. */
int jobq__pgsql_check_store(pgsql_store *store, const pgsql_wait *wait, int64_t *due_us_out);

/* ---- wait_sleep.c ---------------------------------------------------------------------------- */

/* When a sleep ends even without a notification. INT64_MAX means never. */
typedef struct {
    int64_t timeout_at_us; /* the wait times out */
    int64_t due_us;        /* the next work, such as a delayed job, is due */
    int64_t next_check_us; /* the store should be queried again */
} pgsql_timers;

/* Why a sleep has ended. */
enum {
    PG_SLEEP_AGAIN,   /* nothing relevant has happened; never returned to wait.c */
    PG_SLEEP_CHECK,   /* it is time to query the store */
    PG_SLEEP_WOKEN,   /* the caller's wake_fd is readable */
    PG_SLEEP_TIMEOUT, /* the wait has timed out */
    PG_SLEEP_JOBS,    /* work was announced or has become due */
    PG_SLEEP_CONTROL  /* a change of the control version was announced */
};

/* Executes LISTEN or UNLISTEN if the connection's position among the listeners requires that. */
int jobq__pgsql_update_listening(pgsql_store *store, const pgsql_wait *wait);
bool jobq__pgsql_drain_earlier_notifications(pgsql_store *store, const pgsql_wait *wait);
/* Replaces timers->due_us with a later check, unless this is the first of the idle listeners. */
void jobq__pgsql_defer_due_time(const pgsql_store *store, pgsql_timers *timers);
/* Sleeps until a relevant notification or a timer. Returns a PG_SLEEP_ value or an error. */
int jobq__pgsql_sleep(pgsql_store *store, const pgsql_wait *wait, const pgsql_timers *timers);

/* ---- watch.c --------------------------------------------------------------------------------- */

/* `watch` may be NULL. */

bool jobq__pgsql_must_register_watch(const pgsql_store *store, const jobq_watch *watch);
/* Registers the watch if necessary, and finds its queues that have work. `watch` may be NULL. */
int jobq__pgsql_refresh_watch(pgsql_store *store, jobq_watch *watch);

/* ---- empty_queues.c: what the worker's last fetch (exchange) has found ----------------------- */

/* Records that the exchange left its queues empty, so that the next wait can skip a query. */
void jobq__pgsql_remember_empty_queues(pgsql_store *store, const jobq_exchange *exchange,
                                       int64_t next_delayed_ms);
/* Whether these queues are still empty, provided that no notification has arrived. */
bool jobq__pgsql_are_known_empty(const pgsql_store *store, const jobq_wait *params, int64_t now_us);

#endif
