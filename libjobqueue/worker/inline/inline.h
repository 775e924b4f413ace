/* SPDX-License-Identifier: MIT
 *
 * An inline worker runs the engine and one job at a time in the calling process.
 *
 * The engine stands still while a handler runs, so the lease is first extended beyond the job's
 * timeout. For a job without a timeout, a thread renews it instead. No master can kill the handler.
 * At a timeout or a forced stop, a timer sends a signal, and the binding interrupts the handler.
 */
#ifndef JOBQ_WORKER_INLINE_INLINE_H
#define JOBQ_WORKER_INLINE_INLINE_H

#include <pthread.h>

#include "core/heartbeat_thread.h"
#include "driver/driver.h"
#include "util/clock.h"
#include "util/os/platform.h"
#include "worker/application/event.h"
#include "worker/engine/engine.h"
#include "worker/engine/jobs/inflight.h"
#include "worker/process/memory.h"
#include "worker/process/readiness.h"

/* ---- the timer ------------------------------------------------------------------------------- */

/* The timer that interrupts a handler. It is due at the job's timeout, or when a shutdown has
 * waited long enough for the job. It then sends a signal repeatedly, until the language binding has
 * received the interrupt.
 *
 * Times are on the monotonic clock, and 0 means never. */

enum { JOBQ__INTERRUPT_REPEAT_MS = 500 };

typedef struct {
    bool exists; /* false if os_timer could not be created */
    jobq__os_timer os_timer;
    int64_t timeout_at_ms, stop_at_ms;
    bool timeout_received, stop_received; /* the handler was already interrupted for this reason */
} jobq__inline_timer;

/* Schedules the interrupt signal for the monotonic time at_ms; 0 cancels it. */
static inline void jobq__inline_timer_set(jobq__inline_timer *timer, int64_t at_ms)
{
    const int64_t delay_ms = jobq__max(at_ms - jobq__clock_mono_ms(), 0);

    if (timer->exists)
        jobq__os_timer_set(&timer->os_timer, at_ms == 0 ? -1 : delay_ms, JOBQ__INTERRUPT_REPEAT_MS);
}

/* Returns the earlier of the deadlines whose interrupt the handler has not received yet, or 0. */
static inline int64_t jobq__inline_timer_due_ms(const jobq__inline_timer *timer)
{
    const int64_t timeout_at_ms = timer->timeout_received ? 0 : timer->timeout_at_ms;
    const int64_t stop_at_ms = timer->stop_received ? 0 : timer->stop_at_ms;

    if (timeout_at_ms && stop_at_ms)
        return jobq__min(timeout_at_ms, stop_at_ms);
    return timeout_at_ms ? timeout_at_ms : stop_at_ms;
}

/* ---- the state ------------------------------------------------------------------------------- */

/* How many jobs the worker can hold. Only one runs. The rest of the room is mostly for finished
 * jobs whose outcomes cannot be written yet, because another transaction has locked them. */
enum { JOBQ__INLINE_MAX_INFLIGHT = 32 };

/* All times are on the monotonic clock. */
struct jobq__inline {
    pthread_t thread; /* the thread that runs the loop */
    jobq__engine *engine;
    /* The delivery table, which a pool keeps in shared memory. */
    jobq__delivery deliveries[JOBQ__INLINE_MAX_INFLIGHT];

    /* The running job */
    jobq__inflight *current; /* the engine's record of it; NULL between jobs */
    int64_t started_us;
    jobq__inline_timer timer; /* interrupts it */
    /* timer.timeout_at_ms when the lease was last extended. Each step restarts the timeout. */
    int64_t deadline_at_renewal_ms;
    jobq__heartbeat *heartbeat; /* the thread that renews the lease, or NULL */

    /* Notifications to systemd */
    int64_t notify_at_ms; /* when the next keep-alive is due */
    jobq__notifier notifier;

    /* What a job produces and uses */
    jobq__buf result_data; /* its encoded result or progress */
    jobq__memory_gauge memory;
    jobq__usage_meter meter;

    /* The event that was last returned for the application's listeners */
    jobq_event event;
    jobq_job event_job;      /* the job that `event` is about */
    jobq__buf event_payload; /* the header and body of event_job */
};

/* ---- inline.c -------------------------------------------------------------------------------- */

/* Starts the worker. Returns JOBQ_ROLE_INLINE or an error code. `single_job` is for the bindings'
 * run_next(), which runs at most one job, logs nothing and ignores restart requests. */
int jobq__inline_begin(jobq_worker *worker, bool single_job);
/* Waits for a job, an event or the end of the run. Returns a JOBQ_STEP_* value or an error code. */
int jobq__inline_next(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out);
/* Stores the remaining outcomes. Returns the exit code, or for run_next possibly an error code. */
int jobq__inline_finish(jobq_worker *worker);
/* Sets and returns JOBQ_ERESTART, which says that this process must not run more jobs. */
int jobq__inline_restart_error(const jobq_worker *worker);

/* ---- stop.c ---------------------------------------------------------------------------------- */

/* None of these functions waits for the worker to stop. The loop ends when it sees the request. */

/* Acts on the signals that have arrived: stops, pauses, resumes or logs the status. */
void jobq__inline_handle_signals(struct jobq__inline *state);
/* Alerts the worker to the application's request, even while a handler runs. Record the request
 * first, with jobq__control_block_stop. May be called from any thread. */
void jobq__inline_stop(jobq_worker *worker);
/* Starts the grace period (the option `drain`), after which the running job is interrupted. */
void jobq__inline_begin_drain(struct jobq__inline *state);

/* Stops the worker because a job has left the process unfit to run another: by a timeout, a forced
 * stop, exit(), a failed cleanup or a broken connection. `reason` is a JOBQ__STOP_* value. */
void jobq__inline_stop_interrupted(const struct jobq__inline *state, uint32_t reason);
void jobq__inline_abandon_connection(jobq_worker *worker);

/* ---- job.c: the running job ------------------------------------------------------------------ */

/* Returns how many milliseconds the lease must last for a job with the options `policy`: beyond its
 * timeout, or the normal lease period if it has none. */
int64_t jobq__inline_lease(const jobq__engine *engine, const jobq__policy *policy);
/* Makes a prefetched job the current one. worker->job must already be filled in. */
void jobq__inline_start_job(jobq_worker *worker, jobq__inflight *inflight);
/* Ends the running job. The engine's next store call writes the outcome. `delay_ms` is the retry
 * delay that the handler has requested, or -1 if it has requested none. */
void jobq__inline_end_current(struct jobq__inline *state, jobq_outcome outcome, int64_t delay_ms);
/* Stores the running job as crashed with the error `text`, because the process is about to die. */
void jobq__inline_fatal(jobq_worker *worker, const char *text, size_t n);

#endif
