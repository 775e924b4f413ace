/* SPDX-License-Identifier: MIT
 *
 * Private state of an inline worker (one that runs handlers in the calling process, without
 * children), used by inline.c and job.c.
 */
#ifndef JOBQ_WORKER_INLINE_INLINE_H
#define JOBQ_WORKER_INLINE_INLINE_H

#include <pthread.h>

#include "core/heartbeat_thread.h"
#include "util/platform.h"
#include "worker/common/event.h"
#include "worker/common/memory.h"
#include "worker/common/sd_notify.h"
#include "worker/scheduler/inflight.h"
#include "worker/scheduler/scheduler.h"

/* How many jobs the worker can hold. Only one runs. The rest of the room is mostly for finished
 * jobs whose outcomes cannot be written yet, because another transaction has locked them. */
enum { JOBQ__INLINE_MAX_INFLIGHT = 32 };

struct jobq__inline {
    pthread_t thread; /* the thread that runs the loop */
    jobq__scheduler *scheduler;
    jobq__delivery deliveries[JOBQ__INLINE_MAX_INFLIGHT];
    jobq__inflight *current;    /* the running job, or NULL */
    int64_t started_us;         /* of the running job; all times are monotonic */
    int64_t deadline_ms;        /* when it times out; 0 = never */
    int64_t drain_deadline_ms;  /* when a shutdown interrupts it; 0 = never */
    int64_t leased_deadline_ms; /* the deadline that the lease was last made to cover */
    jobq__heartbeat *heartbeat; /* the thread that renews the lease of a job without a timeout */
    int stop_signals;           /* how many have arrived */
    bool timeout_received, stop_received; /* the handler has received that interrupt */
    int64_t notify_at_ms;                 /* when systemd needs the next keep-alive */
    jobq__notifier notifier;              /* disabled for run_next */
    bool has_timer;
    jobq__os_timer timer; /* sends the signal that interrupts the handler */
    jobq__buf result_data;
    jobq__memory_gauge memory;
    jobq__usage_meter meter;
    jobq_event event;
    jobq_job event_job;      /* the job that `event` is about */
    jobq__buf event_payload; /* the header and body of event_job */
};

/* inline.c */

/* Returns JOBQ_ROLE_INLINE or an error code. `single_job` is for the bindings' run_next(), which
 * runs at most one job, logs nothing and ignores restart requests. */
int jobq__inline_begin(jobq_worker *worker, bool single_job);
/* Waits for a job, an event or the end of the run. Returns a JOBQ_STEP_* value or an error code. */
int jobq__inline_next(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out);
/* Stores the remaining outcomes. Returns the exit code, or for run_next possibly an error code. */
int jobq__inline_finish(jobq_worker *worker);
int jobq__inline_restart_error(const jobq_worker *worker); /* sets and returns JOBQ_ERESTART */
/* Stores the running job as crashed with the error `text`, because the process is about to die. */
void jobq__inline_fatal(jobq_worker *worker, const char *text, size_t n);

/* job.c */

/* Makes the worker notice a jobq__control_block_stop. May be called from any thread. */
void jobq__inline_stop(jobq_worker *worker);
/* Stops the worker because a database connection of the application is no longer usable. */
void jobq__inline_abandon_connection(jobq_worker *worker);
void jobq__inline_handle_signals(struct jobq__inline *state);
/* Returns a lease duration in ms that outlasts the job's timeout, or the normal one if it has
 * none. */
int64_t jobq__inline_lease(const jobq__scheduler *scheduler, const jobq__policy *policy);
/* Makes a prefetched job the current one. worker->job must already be filled in. */
void jobq__inline_start_job(jobq_worker *worker, jobq__inflight *inflight);
/* Queues the running job's outcome for the store. `delay_ms` is a requested retry delay, or -1. */
void jobq__inline_end_current(struct jobq__inline *state, jobq_outcome outcome, int64_t delay_ms);

#endif
