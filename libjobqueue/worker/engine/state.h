/* SPDX-License-Identifier: MIT
 *
 * The state that the engine's modules share, and its clocks, watchdog and counters.
 */
#ifndef JOBQ_WORKER_ENGINE_STATE_H
#define JOBQ_WORKER_ENGINE_STATE_H

#include "core/metrics/metrics.h"
#include "worker/engine/fetch/prefetch.h"
#include "worker/engine/policy.h"
#include "worker/log/logger.h"

typedef struct {
    jobq_worker *worker;
    jobq__store *store;
    jobq__control_block *control_block;
    jobq__logger *logger;
    const jobq__settings *settings;
    jobq__metrics_buffer *metrics;      /* not written to the store yet */
    jobq_slice id;                      /* of the worker */
    jobq_slice *queues;                 /* including paused queues */
    bool registered;                    /* the worker has a record in the store */
    struct jobq__child_state *children; /* NULL in an inline worker */
    size_t child_count;

    int64_t now_ms;                  /* monotonic, cached; refreshed in each loop iteration */
    int64_t store_ms, store_mono_ms; /* store time, and the monotonic time when it was read */
    jobq__policy_input input;        /* for policy.c; each module updates its own fields */
    jobq__prefetch prefetch;

    /* Each module's own state, which its header defines. */
    struct jobq__active *active;
    struct jobq__backlogs *backlogs;
    struct jobq__control *control;
    struct jobq__coordination *coordination;
    struct jobq__declarations *declarations;
    struct jobq__demand *demand;
    struct jobq__event_queue *events;
    struct jobq__heartbeat_state *heartbeat;
    struct jobq__hooks *hooks;
    struct jobq__job_table *jobs;
    struct jobq__long_wait *long_wait;
    struct jobq__maintenance *maintenance;
    struct jobq__outage *outage;
    struct jobq__pause_state *pauses;
    struct jobq__peers *peers;
    struct jobq__postponed *postponed;
    struct jobq__progress *progress;
    struct jobq__reconcile *reconcile;
    struct jobq__resolve_cache *resolved;
    struct jobq__running_log *running_log;
    struct jobq__settlements *settlements;
    struct jobq__unserved *unserved;
    struct jobq__weights *weights;
    struct jobq__write_ahead *write_ahead;

    /* Temporary memory. The arena is reset before each batch of outcomes is encoded. */
    jobq__arena arena;
    jobq__buf buf;
    jobq_batch scratch;

    struct {
        char name[64];
        int64_t at_ms;
    } recent_logs[32]; /* see jobq__engine_should_log */
} jobq__engine;

/* ---- time ------------------------------------------------------------------------------------ */

/* Estimates the time on the store's clock. */
int64_t jobq__engine_store_now(const jobq__engine *engine);
/* Saves the time that the store has just reported, and refreshes now_ms. */
void jobq__engine_set_clock(jobq__engine *engine, int64_t store_ms);
/* Extends the watchdog deadline by enough time for one store call plus wait_ms. Call this before
 * blocking, or the master kills this process as hung. */
void jobq__engine_extend_watchdog(jobq__engine *engine, int64_t wait_ms);

/* ---- telling policy.c when to fetch ---------------------------------------------------------- */

/* Call when jobs may have become ready. The policy then fetches, even if the last fetch found the
 * queues empty. */
void jobq__engine_request_fetch(jobq__engine *engine);
/* Call after fetching jobs (but not hook jobs). It clears the request above. `exhausted` means that
 * the queues had no more jobs to give, and `ready_jobs_locked` that the fetch got none because
 * another transaction had locked them. */
void jobq__engine_record_fetch(jobq__engine *engine, bool exhausted, bool ready_jobs_locked);

/* ---- statistics and logging ------------------------------------------------------------------ */

/* Adds n to one of the worker's counters (JOBQ__COUNT_*). */
void jobq__engine_count(jobq__engine *engine, int counter, int64_t n);
/* Keeps a recurring warning from flooding the log: returns true at most once a minute for each pair
 * of a topic, such as "long_wait", and the name of what it concerns. */
bool jobq__engine_should_log(jobq__engine *engine, const char *topic, jobq_slice name);

#endif
