/* SPDX-License-Identifier: MIT
 *
 * The coordinator is the code that applies limits, fires schedules and advances flows. It has no
 * process of its own: any process may run one iteration, a "round", for any queue. A round takes
 * the queue's claim (a lock that expires), processes due timers and the journal (the store's log of
 * job events), and commits the result atomically. See doc/internals/coordination.md.
 *
 * A job to which a limit applies is "blocked" until a round "admits" it, which makes it ready.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_ROUND_H
#define JOBQ_ORCHESTRATION_COORDINATOR_ROUND_H

#include "driver/driver.h"
#include "orchestration/schedules/fire.h"

typedef struct jobq__round_params {
    jobq_slice queue;
    size_t demand; /* the maximum number of blocked jobs to admit */
    /* Jobs of a lower priority could not start now, because others are ready before them. They are
     * not admitted, and those that were are blocked again, so that they use up no concurrency
     * limit. */
    uint8_t min_priority;
    /* How long this process's last round for the queue took, or 0. The claim is sized from it, and
     * the round updates it. */
    int64_t duration_ms;
    /* This process's consecutive failed rounds, for the backoff. A failure updates it. */
    int failures;
    jobq__skip_listener on_skip; /* called when a schedule skips a run; may be NULL */
    void *user_data;
    /* Private. A round that sends messages to other queues also runs their rounds. `sender` is the
     * round that has started this one, or NULL. `nested_rounds` counts those that this one has
     * started, directly or not. */
    struct jobq__round_params *sender;
    int nested_rounds;
    /* Output: */
    bool unfinished;   /* the round left work that could be done now, here or in another queue */
    bool committed;    /* false if another process had the claim or took it */
    bool unreplicated; /* replicas have not confirmed the commit; implies `unfinished` */
    /* Pushes and signals from applications' transactions (deferred.h) were not applied, because a
     * job's row is locked. `status` then says that a round is due, but the next one should wait for
     * JOBQ__LOCK_RETRY_MS. */
    bool found_lock;
    /* The round has skipped jobs that a limit holds back or that were deleted. The next round may
     * find a job to admit behind them. */
    bool has_skipped_jobs;
    uint8_t admitted_priority; /* the highest among the admitted jobs without a group, or 0 */
    size_t added;              /* jobs that were admitted, pushed or woken, and sent messages */
    int64_t now_ms;            /* the store's clock */
    jobq_queue_status status;  /* set if the round was committed */
    /* After an error: how long the queue's rounds should pause, and whether a claim makes all
     * processes do so. */
    int64_t backoff_ms;
    bool is_backoff_shared;
    char warning[1024]; /* a problem that should be logged, or "" */
} jobq__round_params;

/* Runs one round, which does a bounded amount of work. `status` says when the next one is due.
 * An input that makes the round fail is set aside (txn/aside.h). Returns 0, or an error code if
 * that does not help. It is always safe to run another round after an error. */
int jobq__coordinator_run_round(jobq__store *store, jobq__round_params *params);
/* Like jobq__coordinator_run_round, but runs up to four rounds while they only skip jobs (see
 * has_skipped_jobs). A job behind the skipped ones thus need not wait for further fetches. */
int jobq__coordinator_meet_demand(jobq__store *store, jobq__round_params *params);

#endif
