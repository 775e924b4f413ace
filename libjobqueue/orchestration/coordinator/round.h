/* SPDX-License-Identifier: MIT
 *
 * The coordinator is the code that applies concurrency and rate limits, fires schedules and
 * advances flows (chains, batches and graphs). It has no process of its own: any process may run
 * one iteration, a "round", for any queue. A round takes the queue's claim (a lock that expires),
 * processes due timers and job events such as "job 7 is done", and commits the result atomically.
 * See doc/internals/coordination.md.
 *
 * A job to which a limit applies is "blocked" until a round "admits" it, which makes it ready. An
 * admitted job counts against its limit, so rounds admit only as many as a worker asks for.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_ROUND_H
#define JOBQ_ORCHESTRATION_COORDINATOR_ROUND_H

#include "driver/driver.h"
#include "orchestration/schedules/fire.h"

/* The arguments and results of a round. Only `queue` is required; the rest may start as zero. */
typedef struct jobq__round_params {
    /* ---- input ---- */

    jobq_slice queue;
    size_t demand; /* how many jobs the caller wants, and so the most that are admitted */
    /* While ready jobs of priority 5 keep the worker busy, an admitted job of priority 2 would use
     * up its concurrency limit without running. Jobs below min_priority are therefore not
     * admitted, and those that were are blocked again. */
    uint8_t min_priority;
    jobq__skip_listener on_skip; /* called when a schedule skips a run; may be NULL */
    void *user_data;             /* for on_skip */

    /* ---- input and output: pass these on to the queue's next round ---- */

    int64_t duration_ms; /* of the last round; a slower round needs a longer claim */
    int failures;        /* consecutive failed rounds, for the backoff */

    /* ---- output ---- */

    bool committed;  /* false after an error, or if another process had the claim or took it */
    bool unfinished; /* the round left work that could be done now, here or in another queue */
    /* Counts the jobs that were admitted, pushed or woken, and the messages to other queues. Unless
     * it is 0, a new fetch may find work. */
    size_t added;
    int64_t now_ms;           /* the store's clock */
    jobq_queue_status status; /* says when the next round is due; set only if `committed` */
    char warning[1024];       /* a problem that should be logged, or "" */

    /* ---- output about limits, if `committed` ---- */

    /* A round examines a limited number of blocked jobs. This one has skipped some that a limit
     * holds back or that were deleted, so the next round may find a job to admit behind them. */
    bool has_skipped_jobs;
    /* The highest priority among the admitted jobs, or 0. A worker gives back less urgent jobs that
     * it has prefetched. Jobs of a group, such as a customer, do not count, because groups take
     * turns. */
    uint8_t admitted_priority;

    /* ---- output about obstacles and errors ---- */

    bool unreplicated; /* replicas have not confirmed the commit; implies `unfinished` */
    /* A round also completes pushes and signals that applications have made in their own database
     * transactions (deferred.h). This is set if it could not, because a job's row is locked. The
     * caller should wait for JOBQ__LOCK_RETRY_MS, although `status` says that a round is due. */
    bool found_locked_job;
    bool is_backoff_shared; /* the queue stays claimed for backoff_ms, so all processes wait */
    int64_t backoff_ms;     /* after an error: how long to wait before the queue's next round */

    /* ---- private ---- */

    /* If a job in queue A belongs to a batch in queue B, A's round sends B a message when the job
     * ends. It then runs a nested round for B, which may have no worker. */
    struct jobq__round_params *sender; /* the round that has started this one, or NULL */
    int nested_rounds;                 /* how many this one has started, directly or not */
} jobq__round_params;

/* Runs one round, which does a bounded amount of work. A timer or event that makes the round fail
 * is stored for a later retry, so that the others can proceed (txn/aside.h). Returns 0, or an error
 * code if that does not help. It is always safe to run another round after an error. */
int jobq__coordinator_run_round(jobq__store *store, jobq__round_params *params);
/* Like jobq__coordinator_run_round, but runs up to four rounds while they only skip jobs (see
 * has_skipped_jobs). A job behind the skipped ones thus need not wait for further fetches. */
int jobq__coordinator_meet_demand(jobq__store *store, jobq__round_params *params);

#endif
