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

enum { JOBQ__INLINE_MAX_INFLIGHT = 32 }; /* most of the room is for postponed outcomes */

struct jobq__inline {
    pthread_t thread; /* the thread that runs the loop */
    jobq__scheduler *scheduler;
    jobq__delivery deliveries[JOBQ__INLINE_MAX_INFLIGHT];
    jobq__inflight *current; /* the running job, or NULL */
    int64_t started_us, deadline_ms, drain_at_ms;
    int64_t leased_deadline_ms; /* the deadline that the lease was last made to cover */
    jobq__heartbeat *heartbeat; /* while a job without a timeout runs, otherwise NULL */
    int stop_signals;
    bool timeout_received, stop_received; /* the handler has received that interrupt */
    int64_t notify_at_ms;
    jobq__notifier notifier; /* disabled for run_next */
    bool has_timer;
    jobq__os_timer timer;
    jobq__buf result_data;
    jobq__memory_gauge memory;
    jobq__usage_meter meter;
    jobq_event event;
    jobq_job event_job;
    jobq__buf event_payload; /* the header and body of event_job */
};

/* inline.c */
/* Returns JOBQ_ROLE_INLINE or an error code. `single_job` selects run_next, which logs nothing and
 * ignores restart requests. */
int jobq__inline_begin(jobq_worker *worker, bool single_job);
int jobq__inline_next(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out);
int jobq__inline_finish(jobq_worker *worker);
int jobq__inline_restart_error(const jobq_worker *worker); /* sets and returns JOBQ_ERESTART */
void jobq__inline_fatal(jobq_worker *worker, const char *text, size_t n);
void jobq__inline_stop(jobq_worker *worker); /* call after raising the shutdown level */
void jobq__inline_abandon_connection(jobq_worker *worker);

/* job.c */
void jobq__inline_handle_signals(struct jobq__inline *state);
/* A lease that outlasts the job's timeout. Without a timeout the heartbeat renews it. */
int64_t jobq__inline_lease(const jobq__scheduler *scheduler, const jobq__policy *policy);
/* Makes a prefetched job the current one. worker->job must already be filled in. */
void jobq__inline_start_job(jobq_worker *worker, jobq__inflight *inflight);
void jobq__inline_end_current(struct jobq__inline *state, jobq_outcome outcome, int64_t delay_ms);

#endif
