/* SPDX-License-Identifier: MIT
 *
 * Decides when this worker runs the coordinator, the code that applies limits, fires schedules and
 * advances chains and batches (doc/internals/coordination.md). One run for one queue is a round. A
 * job that is subject to a limit waits in the state "blocked" until a round admits it, that is,
 * makes it ready.
 *
 * Each exchange (the store call that acknowledges and fetches jobs) reports the status of its
 * queues, which says whether a round is needed. A queue that uses none of these features never
 * needs one.
 */
#ifndef JOBQ_WORKER_SCHEDULER_COORDINATION_H
#define JOBQ_WORKER_SCHEDULER_COORDINATION_H

#include "orchestration/coordinator/demand.h"
#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

typedef struct {
    jobq_queue_status status;                       /* the latest that is known */
    int64_t reported_ms;                            /* monotonic time of that status */
    size_t demand;                                  /* blocked jobs to admit in the next round */
    uint8_t min_priority;                           /* admit no job with a lower priority */
    int64_t round_duration_ms, round_ended_mono_ms; /* of the last round */
    int64_t last_round_store_ms; /* store time of this worker's last successful round, or 0 */
    int64_t timer_distance_ms;   /* from then to the next timer, or 0 */
    int failures;                /* consecutive failed rounds */
    int64_t retry_at_ms;         /* monotonic; no round runs before it */
    bool must_block_ready_jobs;  /* the queue has a limit, and ready jobs that must be blocked */
} jobq__coordinated_queue;

typedef struct jobq__coordination {
    jobq__coordinated_queue *queues; /* parallel to scheduler->queues */
    size_t last_found;               /* where the next search by name starts */
    /* Until this monotonic time, the worker polls instead of waiting on the store. A wait would end
     * at once, because a queue needs a round that this worker is delaying. */
    int64_t poll_until_ms;
    int64_t last_fetch_ms; /* monotonic; 0 if all queues were polled since */
    /* The next round may admit a job with a higher priority than the fetched ones, so it must not
     * be put off for them. */
    bool expects_urgent_job;
    /* For the current exchange, in the order of its queues: */
    jobq_queue_status *reports;
    jobq__queue_demand *demands;
    bool has_jobs_to_block; /* it has fetched jobs that need an admission */
    bool omitted_queues;    /* in the latest fetch; see jobq__coordination_prepare */
} jobq__coordination;

int jobq__coordination_init(jobq__scheduler *scheduler);
void jobq__coordination_free(jobq__scheduler *scheduler);
/* Tells the scheduling policy (scheduler->input) when the coordinator needs attention. */
void jobq__coordination_update_input(jobq__scheduler *scheduler);

/* Keeps the queues that need a round active (active.h). */
void jobq__coordination_keep_active(jobq__scheduler *scheduler);
/* Makes the exchange report the status of its queues. If a queue has blocked jobs that only await
 * an admission, the queues after it are omitted, because they must not overtake those jobs. */
void jobq__coordination_prepare(jobq__scheduler *scheduler, jobq_exchange *exchange);
/* Schedules a round if the write for a job (its settlement) concerns the coordinator. Call it for
 * each settlement that the store has answered, before jobq__coordination_record_exchange. */
void jobq__coordination_record_settlement(jobq__scheduler *scheduler,
                                          const jobq__inflight *inflight,
                                          const jobq_settlement *settlement);
/* Records the reports of a successful exchange. Returns true if it omitted queues that should now
 * be fetched from. */
bool jobq__coordination_record_exchange(jobq__scheduler *scheduler, const jobq_exchange *exchange);
/* Whether a job that was just fetched must wait for an admission instead of starting. */
bool jobq__coordination_must_block(jobq__scheduler *scheduler, const jobq_record *record);
/* Whether the queue's latest status shows blocked jobs that only await an admission. */
bool jobq__coordination_has_runnable(jobq__scheduler *scheduler, jobq_slice name);
/* Makes the next jobq__coordination_run block the ready jobs of a queue that has a limit. */
void jobq__coordination_request_blocking(jobq__scheduler *scheduler, jobq_slice name);

/* Whether fetched jobs are waiting to be passed to child processes. Rounds then get at most a third
 * of this process's time, and each one handles the job outcomes of several exchanges. */
bool jobq__coordination_yields_to_jobs(const jobq__scheduler *scheduler);
/* Runs one round for each queue that needs it. If it fails, only that queue's rounds back off. */
void jobq__coordination_run(jobq__scheduler *scheduler);

#endif
