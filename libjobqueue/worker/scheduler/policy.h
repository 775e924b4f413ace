/* SPDX-License-Identifier: MIT
 *
 * The scheduling policy: a pure function that selects the next actions of the process that fetches
 * jobs, from a snapshot of its state.
 *
 * Terms:
 * - An exchange is one store call that settles (acknowledges) ended jobs and reserves new ones.
 * - A control change is a pause, restart or cancel request.
 * - A failure hook is an internal job that runs the `failed` callback of a dead job.
 * - A round is one run of the coordinator, which fires schedules, advances batches and applies rate
 *   and concurrency limits.
 */
#ifndef JOBQ_WORKER_SCHEDULER_POLICY_H
#define JOBQ_WORKER_SCHEDULER_POLICY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A deadline that has always passed. 0 cannot be used for that, because it means "none". */
enum { JOBQ__DUE_NOW = 1 };

/* Times are monotonic milliseconds, and 0 means none. */
typedef struct {
    int64_t now_ms, lease_ms;

    /* When the worker stops by itself. */
    struct {
        bool once, stop_when_empty;
        int64_t max_jobs, max_time_ms, stop_when_empty_for_ms, max_reserve_failures;
        int64_t started_ms;
        uint32_t recycle_reason;       /* if set, stop with this JOBQ__STOP_* once idle */
        int64_t cannot_start_since_ms; /* since when the application has been failing */
        int64_t empty_since_ms;        /* start of the idle period */
        int64_t confirm_empty_at_ms;   /* when to recheck empty queues before exiting */
        bool rescue_delays_exit;       /* stay to requeue a dead worker's jobs (core/rescue.h) */
    } limits;

    /* This worker's jobs, counted by scheduler.c before each decision. */
    struct {
        int64_t prefetched;     /* reserved, but not sent to a child */
        int64_t pending_starts; /* waiting for a store write (write_ahead.h) */
        int64_t assigned;       /* includes unstarted jobs in children */
        int64_t run;            /* jobs whose handler has run, for max_jobs */
        int64_t unsettled;      /* ended, but not confirmed by the store */
        int64_t postponed;      /* those of `unsettled` that met a lock (settlement.h) */
        int64_t results;        /* `unsettled` without the unstarted jobs */
    } jobs;

    /* Whether to fetch: what the children can accept, and what is known about the queues. */
    struct {
        int64_t demand;         /* jobs that the children could accept now */
        int64_t idle_children;  /* children with room for a job */
        int64_t rest_until_ms;  /* end of the pause between jobs (the option `rest`) */
        bool vetoed;            /* listeners have vetoed new jobs in every child */
        bool no_room;           /* postponed jobs have filled the job table */
        bool round_pending;     /* a coordinator round that is due may yet make jobs ready */
        bool store_empty;       /* the last fetch exhausted the queues */
        bool ready_jobs_locked; /* the last fetch skipped locked jobs */
        bool may_have_jobs;     /* jobs may have become ready since the last fetch */
    } fetch;

    /* Failed store calls (outage.h) and their consequences. */
    struct {
        int64_t failures, retry_at_ms; /* consecutive failed calls; end of the backoff */
        bool in_doubt;        /* the store may have reservations that this worker does not know */
        bool renewable;       /* renewals succeed despite the outage */
        bool rescue_deferred; /* another worker's expired lease may be renewed (core/rescue.h) */
    } outage;

    /* Failure hooks (failure_hooks.h) and events. They do not count towards job limits. */
    struct {
        bool poll;           /* the hook queues may contain jobs */
        bool pending;        /* this worker inserted a hook that may not have run yet */
        bool expected;       /* an unsettled job will insert a hook */
        bool is_fetching;    /* the current or last fetch is from the hook queues */
        bool events_pending; /* listeners have yet to be sent an event */
        int64_t unfinished;  /* hooks included in jobs.assigned and jobs.prefetched */
        int64_t poll_at_ms;  /* when to poll for a retried hook */
    } hooks;

    /* Stop, pause and restart requests (control.h). */
    struct {
        uint32_t stop;         /* JOBQ__SHUTDOWN_* */
        bool stop_requested;   /* by a signal or by stop(), as opposed to a time or job limit */
        int64_t idle_since_ms; /* when the children became empty during shutdown */
        bool paused;           /* the worker itself */
        bool paused_by_id;     /* the pause names this worker, so a new one would not be paused */
        bool all_paused;       /* every queue */
        bool restart;
        int64_t changed_at_ms; /* when to read a known control change */
        int64_t poll_at_ms;    /* when to poll for changes */
        int64_t pause_end_ms;  /* when the next pause expires */
    } control;

    /* When periodic work is due. */
    struct {
        int64_t renew_at_ms, maintain_at_ms, progress_at_ms, metrics_at_ms, backlogs_at_ms;
        int64_t resend_at_ms;   /* the postponed settlements */
        int64_t round_at_ms;    /* the coordinator's next round (coordination.h) */
        int64_t status_at_ms;   /* when to ask the store whether a round is due */
        int64_t children_at_ms; /* an additional time to check the children */
    } deadlines;
} jobq__policy_input;

/* The actions to execute now. Several may be set. */
typedef struct {
    bool renew;    /* renew the worker's lease */
    bool control;  /* read the control changes */
    bool maintain; /* make due jobs ready, and requeue those of dead workers */
    bool exchange; /* settle ended jobs, and reserve up to `want` */
    bool flush_metrics;
    bool coordinate; /* run the rounds that are due */
    int64_t want;
    bool hooks;           /* reserve from the hook queues instead */
    bool requeue;         /* return all unstarted jobs to the store */
    uint32_t stop_reason; /* JOBQ__STOP_*; 0 = continue */
    int64_t stop_number;  /* the count or duration that the stop message shows */
    bool give_up;         /* an outage or lock outlasted the lease: discard the results */
    bool finished;        /* exit the loop */
    int exit_code;        /* with finished or stop_reason */
    bool wait_store;      /* wait on the store as well as the wakeup pipe */
    int64_t wait_ms;      /* maximum wait; 0 = do not wait */
} jobq__actions;

void jobq__policy_decide_actions(const jobq__policy_input *input, jobq__actions *out);
/* Whether the last fetch exhausted the queues and no fetch has been requested since. */
bool jobq__policy_queues_are_empty(const jobq__policy_input *input);
/* Whether the worker would fetch a job if a child had room for it. */
bool jobq__policy_may_fetch(const jobq__policy_input *input);
/* Delay after the given number of consecutive store failures: 1 s after the first, then 2 s. `unit`
 * (random, 0 to 1) takes off up to half, so that workers do not reconnect at the same moment. */
int64_t jobq__outage_backoff_ms(int64_t failures, double unit);

#endif
