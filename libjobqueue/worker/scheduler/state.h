/* SPDX-License-Identifier: MIT
 *
 * The state that the scheduler's modules share. Each module keeps the rest of its state in a struct
 * that its own header defines. scheduler.h describes the modules.
 */
#ifndef JOBQ_WORKER_SCHEDULER_STATE_H
#define JOBQ_WORKER_SCHEDULER_STATE_H

#include "core/metrics.h"
#include "worker/log/logger.h"
#include "worker/scheduler/policy.h"
#include "worker/scheduler/prefetch.h"

typedef struct {
    jobq_worker *worker;
    jobq__store *store;
    jobq__control_block *control_block; /* shared by all processes of the worker */
    jobq__logger *logger;
    const jobq__settings *settings;
    jobq__metrics_buffer *metrics;      /* not written to the store yet */
    jobq_slice id;                      /* of the worker */
    jobq_slice *queues;                 /* including paused queues */
    bool registered;                    /* the worker has a record in the store */
    struct jobq__child_state *children; /* NULL if the worker runs handlers itself */
    size_t child_count;
    int64_t now_ms;                  /* monotonic, cached; refreshed in each loop iteration */
    int64_t store_ms, store_mono_ms; /* store time, and the monotonic time when it was read */
    jobq__policy_input input;        /* for policy.c; each module updates its own fields */
    jobq__prefetch prefetch;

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
    struct jobq__peers *peers;
    struct jobq__progress *progress;
    struct jobq__reconcile *reconcile;
    struct jobq__resolve_cache *resolved;
    struct jobq__settlements *settlements;
    struct jobq__weights *weights;
    struct jobq__write_ahead *write_ahead;

    /* Temporary memory. The arena is reset before each batch of acknowledgements is built. */
    jobq__arena arena;
    jobq__buf buf;
    jobq_batch scratch;
    struct {
        char name[64];
        int64_t at_ms;
    } recent_logs[32]; /* see jobq__scheduler_should_log */
} jobq__scheduler;

/* Estimates the time on the store's clock. */
int64_t jobq__scheduler_store_now(const jobq__scheduler *scheduler);
/* Saves the time that the store has just reported, and refreshes now_ms. */
void jobq__scheduler_set_clock(jobq__scheduler *scheduler, int64_t store_ms);
/* Extends the watchdog deadline by enough time for one store call plus wait_ms. Call this before
 * blocking, or the supervising master process kills this process as hung. */
void jobq__scheduler_extend_watchdog(jobq__scheduler *scheduler, int64_t wait_ms);
void jobq__scheduler_count(jobq__scheduler *scheduler, int counter, int64_t n); /* JOBQ__COUNT_* */
/* Call when jobs may have become ready. The policy then fetches, even if the last fetch found the
 * queues empty. */
void jobq__scheduler_request_fetch(jobq__scheduler *scheduler);
/* Records the result of a fetch from the ordinary queues, which satisfies earlier requests. */
void jobq__scheduler_record_fetch(jobq__scheduler *scheduler, bool exhausted, bool skipped_locked);
/* Returns true at most once a minute for each topic and name. */
bool jobq__scheduler_should_log(jobq__scheduler *scheduler, const char *topic, jobq_slice name);

#endif
