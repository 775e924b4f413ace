/* SPDX-License-Identifier: MIT
 *
 * Decides what the engine does next. For example, if the children have room for three more jobs and
 * the queues may have some, the actions are `exchange` with a `want` of 3. The decision is a pure
 * function, so it can be tested without a store or a clock.
 */
#ifndef JOBQ_WORKER_ENGINE_POLICY_H
#define JOBQ_WORKER_ENGINE_POLICY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A deadline that has always passed. 0 cannot be used for that, because it means "none". */
enum { JOBQ__DUE_NOW = 1 };

/* Times are monotonic milliseconds, and 0 means none. */
typedef struct {
    int64_t now_ms, lease_ms; /* the current time, and the length of the lease */

    /* When the worker stops by itself. */
    struct {
        /* The worker's options of these names. 0 turns a limit off. */
        bool once, stop_when_empty;
        int64_t max_jobs, max_time_ms, stop_when_empty_for_ms, max_reserve_failures;

        int64_t started_ms; /* when the worker started */
        /* If a child has reached a limit at which the whole worker is to be replaced: the
         * JOBQ__STOP_* with which to stop once the children have no jobs. Otherwise 0. */
        uint32_t recycle_reason;
        int64_t cannot_start_since_ms; /* since when the application has failed to start jobs */
        int64_t empty_since_ms;        /* since when the worker has found nothing to do */
        /* The queues may look empty only because another worker has prefetched jobs that it will
         * give back. stop_when_empty then waits for one more fetch, at this time. */
        int64_t confirm_empty_at_ms;
        bool rescue_delays_exit; /* stay to requeue a dead worker's jobs (core/rescue.h) */
    } limits;

    /* This worker's jobs, counted before each decision. */
    struct {
        int64_t prefetched;      /* reserved, but not sent to a child */
        int64_t pending_starts;  /* may not run until their start is stored (write_ahead.h) */
        int64_t assigned;        /* sent to a child, whether started or not */
        int64_t total_run;       /* all whose handler has run so far, for max_jobs */
        int64_t unsettled;       /* ended, but the outcome is not stored yet */
        int64_t postponed;       /* those of `unsettled` whose write met a database lock */
        int64_t unsaved_results; /* those of `unsettled` whose outcome an exit would lose */
    } jobs;

    /* Whether to fetch: what the children can accept, and what is known about the queues. */
    struct {
        int64_t demand;             /* jobs that the children could accept now */
        int64_t room;               /* those of them that they could start now */
        int64_t children_with_room; /* how many could start another job */
        int64_t rest_until_ms;      /* end of the pause between jobs (the option `rest`) */
        bool vetoed;                /* `looping` event listeners refuse new jobs in every child */
        bool no_room;               /* postponed jobs have filled the worker's table of jobs */

        bool round_pending;     /* a due round (see round_at_ms) may yet make jobs ready */
        bool store_empty;       /* the last fetch exhausted the queues */
        bool ready_jobs_locked; /* the last fetch skipped locked jobs */
        bool may_have_jobs;     /* jobs may have become ready since the last fetch */
    } fetch;

    /* Failed store calls (outage.h) and their consequences. */
    struct {
        int64_t failures, retry_at_ms; /* consecutive failed calls; end of the backoff */
        bool in_doubt;                 /* a call whose reply was lost may have reserved jobs */
        bool renewals_succeed; /* only other calls fail, so lease renewals skip the backoff */
        /* Another worker's lease has expired, perhaps because of an outage. It gets time to renew
         * the lease before this worker requeues its jobs (core/rescue.h). */
        bool rescue_deferred;
    } outage;

    /* Hook jobs do not count towards `once` and max_jobs. A worker that reaches such a limit first
     * runs the hooks of its jobs, and sends their events to the listeners. */
    struct {
        bool should_fetch;   /* the hook queues may contain jobs */
        bool pending;        /* this worker has pushed a hook that may not have run yet */
        bool expected;       /* settling one of the ended jobs will push a hook */
        bool is_fetching;    /* the current or last fetch is from the hook queues */
        bool events_pending; /* listeners have yet to be sent an event */
        bool awaits_child;   /* a stopping pool is starting a child for such an event */
        int64_t unfinished;  /* hooks included in jobs.assigned and jobs.prefetched */
        int64_t poll_at_ms;  /* when to set should_fetch again, as for the retry of a hook */
    } hooks;

    /* Requests to stop, pause or restart the worker, or to cancel a job (control.h). */
    struct {
        uint32_t stop;         /* the stage of the shutdown: JOBQ__SHUTDOWN_* */
        bool stop_requested;   /* by a signal or by stop(), as opposed to a time or job limit */
        int64_t idle_since_ms; /* since when a stopping worker's children have had no jobs */
        bool restart;

        bool paused; /* by a signal, or because the worker is about to be replaced */
        /* The pauses that an operator has requested through the store: */
        bool all_paused;      /* they cover all of the worker's queues */
        bool paused_by_id;    /* one names this worker, so a new worker would not be paused */
        int64_t pause_end_ms; /* when the next one expires */

        int64_t poll_at_ms; /* when to ask the store whether it has new requests */
        int64_t read_at_ms; /* if it is known to have some: when to read them */
    } control;

    /* When periodic work is due. */
    struct {
        int64_t renew_at_ms;    /* when to renew the lease; here 0 means now */
        int64_t maintain_at_ms; /* when to make due jobs ready and look for dead workers */
        int64_t progress_at_ms; /* when to store the progress of running jobs */
        int64_t metrics_at_ms;  /* when to write the buffered metrics */
        int64_t backlogs_at_ms; /* when to measure the lengths of the queues */
        int64_t resend_at_ms;   /* when to try again to settle jobs.postponed */
        int64_t round_at_ms;
        int64_t status_at_ms;   /* when to ask the store whether a round is due */
        int64_t children_at_ms; /* when to wake up to assign jobs or to autoscale */
    } deadlines;
} jobq__policy_input;

/* The actions to execute now. Several may be set. */
typedef struct {
    /* Store calls: */
    bool renew;    /* renew the worker's lease */
    bool control;  /* read the pause, restart and cancel requests */
    bool maintain; /* make due jobs ready, and requeue those of dead workers */
    bool exchange; /* settle ended jobs and reserve new ones, in one call */
    bool flush_metrics;
    bool coordinate; /* run the rounds that are due */
    int64_t want;    /* the most jobs that the exchange may reserve */
    bool hooks;      /* the exchange reserves hooks instead of ordinary jobs */
    bool requeue;    /* return all unstarted jobs to the store */

    /* Stopping: */
    uint32_t stop_reason; /* begin to shut down with this JOBQ__STOP_*; 0 = continue */
    int64_t stop_number;  /* the count or the seconds that the stop message shows */
    bool give_up;         /* an outage or lock outlasted the lease: discard the results */
    bool finished;        /* the shutdown is complete: exit the loop */
    int exit_code;        /* 1 if the worker stops or gives up because of a failure */

    /* Sleeping until the next iteration: */
    bool wait_store; /* also wake up when the store reports a job */
    int64_t wait_ms; /* maximum wait; 0 = do not wait */
} jobq__actions;

void jobq__policy_decide_actions(const jobq__policy_input *input, jobq__actions *out);
/* Whether the last fetch exhausted the queues and no fetch has been requested since. */
bool jobq__policy_queues_are_empty(const jobq__policy_input *input);
bool jobq__policy_exits_when_empty(const jobq__policy_input *input);
/* Whether the worker would fetch a job if a child had room for it. */
bool jobq__policy_may_fetch(const jobq__policy_input *input);
/* Delay after the given number of consecutive store failures: 1 s after the first, then 2 s. `unit`
 * (random, 0 to 1) takes off up to half, so that workers do not reconnect at the same moment. */
int64_t jobq__outage_backoff_ms(int64_t failures, double unit);

#endif
