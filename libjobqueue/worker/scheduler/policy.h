/* SPDX-License-Identifier: MIT
 *
 * The scheduling policy: a pure function that selects the next actions of the process that fetches
 * jobs, from a snapshot of its state.
 *
 * An exchange is one store call that settles (acknowledges) ended jobs and reserves new ones. A
 * control change is a pause, restart or cancel request.
 */
#ifndef JOBQ_WORKER_SCHEDULER_POLICY_H
#define JOBQ_WORKER_SCHEDULER_POLICY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Times are monotonic milliseconds. */
typedef struct {
    int64_t now_ms, started_ms;
    uint32_t stop;       /* JOBQ__SHUTDOWN_NONE, JOBQ__SHUTDOWN_DRAIN or JOBQ__SHUTDOWN_HARD */
    bool stop_requested; /* by a signal or by stop(), as opposed to a time or job limit */
    bool paused, once, stop_when_empty;
    bool all_paused; /* every queue is paused */
    bool restart;    /* a restart was requested */
    /* When to read a known control change, when to poll for changes, and when the next pause
     * expires. 0 = not scheduled. */
    int64_t control_changed_at_ms, control_at_ms, pause_end_ms;
    int64_t max_jobs, max_time_ms, stop_when_empty_for_ms, max_reserve_failures, lease_ms,
        rest_until_ms;
    int64_t jobs_run, jobs_assigned; /* jobs_assigned includes unstarted jobs in children */
    int64_t unsettled;               /* ended jobs that the store has not confirmed */
    int64_t results;                 /* `unsettled` without the unstarted jobs */
    int64_t prefetched;              /* reserved, but not sent to a child */
    int64_t demand;                  /* jobs that the children could accept now */
    int64_t idle_children;
    bool store_empty;            /* the last fetch exhausted the queues */
    bool skipped_locked;         /* the last fetch skipped locked jobs */
    int64_t confirm_empty_at_ms; /* when to recheck empty queues before exiting; 0 = never */
    int64_t empty_since_ms;      /* start of the idle period, or 0 */
    int64_t store_failures, retry_at_ms; /* consecutive failed calls; end of the backoff */
    bool in_doubt;  /* the store may have reservations that this worker does not know */
    bool renewable; /* renewals succeed despite the outage */
    int64_t renew_at_ms, maintain_at_ms; /* maintain_at_ms is 0 if unknown */
    bool may_have_jobs;                  /* jobs may have become ready since the last fetch */
    int64_t idle_since_ms;               /* when the children became empty during shutdown, or 0 */
    bool vetoed;                         /* listeners have vetoed new jobs in every child */
    bool events_pending;                 /* listeners have yet to be sent an event */
    bool rescue_deferred;    /* another worker's expired lease may yet be renewed (core/rescue.h) */
    bool rescue_delays_exit; /* that worker may hold jobs of our queues, so stop limits wait */
    /* failure hooks (jobs that run a dead job's `failed` callback), which do not count towards job
     * limits */
    bool poll_hooks;          /* the hook queues may contain jobs */
    bool hooks_pending;       /* this worker inserted a hook that may not have run yet */
    bool hooks_expected;      /* an unsettled job will insert a hook */
    bool fetched_hooks;       /* the last exchange fetched from the hook queues */
    int64_t hooks_unfinished; /* hooks included in jobs_assigned and prefetched */
    int64_t hooks_at_ms;      /* when to poll for a retried hook, or 0 */
    int64_t pending_starts;   /* jobs that wait for a store write (write_ahead.h) */
    /* When to write progress and metrics; 0 = nothing to write. */
    int64_t progress_at_ms, metrics_at_ms;
    /* The coordinator (coordination.h): when to run its next round, and when to ask the store
     * whether one is due. 0 = not scheduled. */
    int64_t round_at_ms, status_at_ms;
    bool round_pending; /* a round that is due may yet make jobs ready */
    int64_t poll_at_ms; /* an additional time to check the children, or 0 */
} jobq__policy_input;

/* The actions to execute now. Several may be set. */
typedef struct {
    bool renew, control, maintain, exchange; /* exchange: settle ended jobs and reserve `want` */
    bool flush_metrics, coordinate;
    int64_t want;
    bool hooks;           /* reserve from the hook queues instead */
    bool requeue;         /* return all unstarted jobs to the store */
    uint32_t stop_reason; /* JOBQ__STOP_*; 0 = continue */
    int64_t stop_number;  /* the count or duration that the stop message shows */
    bool give_up;         /* the outage outlasted the lease: discard unsettled results */
    bool finished;        /* exit the loop */
    int exit_code;        /* with finished or stop_reason */
    bool wait_store;      /* wait on the store as well as the wakeup pipe */
    int64_t wait_ms;      /* maximum wait; 0 = do not wait */
} jobq__actions;

void jobq__policy_decide_actions(const jobq__policy_input *input, jobq__actions *out);
/* Whether the worker would fetch a job if a child had room for it. */
bool jobq__policy_may_fetch(const jobq__policy_input *input);
/* Delay after the given number of consecutive store failures: 1 s after the first, then 2 s. `unit`
 * (random, 0 to 1) takes off up to half, so that workers do not reconnect at the same moment. */
int64_t jobq__outage_backoff_ms(int64_t failures, double unit);

#endif
