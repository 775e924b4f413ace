/* SPDX-License-Identifier: MIT
 *
 * Runs coordinator rounds.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_ROUND_H
#define JOBQ_ORCHESTRATION_COORDINATOR_ROUND_H

#include "driver/driver.h"
#include "orchestration/coordinator/txn/round_data.h"
#include "orchestration/flows/advance.h"
#include "orchestration/schedules/fire.h"

/* The arguments and results of a round. Only `queue` is required; the rest may start as zero. */
typedef struct jobq__round_params {
    /* ---- input ---- */

    jobq_slice queue;
    size_t demand;           /* how many jobs the caller wants, and so the most that are admitted */
    size_t immediate_demand; /* how many of those it could start now (demand.h) */
    /* Jobs below this priority are not admitted, and their admissions are revoked (demand.h). */
    uint8_t min_priority;
    jobq__skip_listener on_skip; /* called when a schedule skips a run; may be NULL */
    void *user_data;             /* for on_skip */
    /* A member that the caller has just settled, if any. Knowing it saves up to two reads. */
    jobq__done_member done_member;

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
    bool has_capped_demand; /* a quota has lowered `demand` to immediate_demand */
    /* The highest priority among the admitted jobs, or 0. A worker gives back less urgent jobs that
     * it has prefetched. Jobs of a group do not count, because groups take turns. */
    uint8_t admitted_priority;
    /* A message about an admitted job that costs more than the whole quota, or "". */
    char cost_warning[JOBQ__COST_WARNING_SIZE];

    /* ---- output about obstacles and errors ---- */

    bool unreplicated; /* replicas have not confirmed the commit; implies `unfinished` */
    /* Deferred operations remain because a job's row is locked. The caller should wait for
     * JOBQ__LOCK_RETRY_MS, although `status` says that a round is due. */
    bool found_locked_job;
    bool is_backoff_shared; /* the queue stays claimed for backoff_ms, so all processes wait */
    int64_t backoff_ms;     /* after an error: how long to wait before the queue's next round */

    /* ---- private ---- */

    struct jobq__round_params *sender; /* the round whose messages this one processes, or NULL */
    int nested_rounds;                 /* how many this one has started, directly or not */
} jobq__round_params;

/* Runs one round, which does a bounded amount of work. An input that makes it fail is set aside.
 * Returns 0, or an error code if that does not help. It is always safe to run another round after
 * an error. */
int jobq__coordinator_run_round(jobq__store *store, jobq__round_params *params);
/* Like jobq__coordinator_run_round, but runs up to four rounds while they only skip jobs (see
 * has_skipped_jobs). A job behind the skipped ones thus need not wait for further fetches. */
int jobq__coordinator_meet_demand(jobq__store *store, jobq__round_params *params);

/* Whether the round or attempt that has just returned `rc` has changed nothing, and would probably
 * fail again. Reads the thread's last error. */
bool jobq__round_error_is_permanent(int rc);

#endif
