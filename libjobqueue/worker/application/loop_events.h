/* SPDX-License-Identifier: MIT
 *
 * The events of the loop in a process that runs handlers:
 *
 *     child.started  when the process starts; this module only repeats it after a failure
 *     looping        before each job, and periodically while idle. A listener can veto new jobs
 *                    until the next `looping`, for example in maintenance mode.
 *     idle           when the process runs out of jobs
 *
 * If a listener of `child.started` or `looping` fails, as when the application's database is down,
 * the binding calls jobq_worker_back_off. A job can report such a failure too. That begins:
 *
 * - a backoff of this process, which starts no job and repeats the event later;
 * - an application outage (`app_outage`), in which the whole worker reports that it is not ready,
 *   until the listeners succeed in any process.
 */
#ifndef JOBQ_WORKER_APPLICATION_LOOP_EVENTS_H
#define JOBQ_WORKER_APPLICATION_LOOP_EVENTS_H

#include <jobqueue/sys/worker.h>

/* The state of one process (worker->loop). */
typedef struct {
    /* Which event to emit next. */
    bool wants_looping, wants_idle; /* the event has a listener */
    bool looping_emitted;           /* since the last job or sleep */
    bool vetoed;                    /* start no job, because a listener has refused or failed */
    bool idle_emitted;              /* since the last job */
    int64_t next_event_ms; /* when the next periodic `looping` is due, or the backoff ends */

    /* Whether the listeners work. */
    bool startup_done; /* the `child.started` listeners have succeeded */
    bool in_job;      /* a failure that is reported now comes from a job, and not from a listener */
    bool backing_off; /* after a failure */
    bool has_succeeded;       /* the `looping` listeners have succeeded at least once */
    int64_t failures;         /* consecutive failures, which lengthen the backoff */
    int64_t looping_began_ms; /* when `looping` was emitted; 0 once its listeners have succeeded */
} jobq__loop;

/* Whether a `child.started` listener has failed, so that jobq__loop_retry_startup is needed. */
static inline bool jobq__loop_startup_failed(const jobq__loop *loop)
{
    return loop->backing_off && !loop->startup_done;
}

/* ---- emitting events ------------------------------------------------------------------------- */

/* If its event is due, each of these functions fills `event`, points *event_out at it and returns
 * JOBQ_STEP_EVENT for the binding. Otherwise it returns 0. */

/* Emits `looping`, unless it has already been emitted for the next job. */
int jobq__loop_before_job(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                          jobq_event **event_out);
/* Emits `looping` if the polling interval or the backoff has passed. */
int jobq__loop_on_timer(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                        jobq_event **event_out);
/* Emits `idle`, at most once between two jobs. */
int jobq__loop_idle(jobq_worker *worker, jobq_event *event, jobq_event **event_out);
/* Emits `child.started` again, once the backoff after its failure is over. */
int jobq__loop_retry_startup(jobq_worker *worker, jobq_event *event, jobq_event **event_out);

/* ---- tracking when events are due ------------------------------------------------------------ */

/* Call when the application adds a listener. Only "looping" and "idle" have an effect. */
void jobq__loop_listen(jobq_worker *worker, const char *event);
/* Call when a job starts, so that `looping` and `idle` can be emitted again after it. */
void jobq__loop_job_started(jobq_worker *worker);
/* Returns how long the process may sleep: wait_ms, or less if an event is due sooner. */
int64_t jobq__loop_wait_ms(const jobq_worker *worker, int64_t now_ms, int64_t wait_ms);

/* ---- outages --------------------------------------------------------------------------------- */

/* Begins an outage. Returns false if one of the worker's processes has begun one already. */
bool jobq__loop_begin_outage(jobq_worker *worker, const char *cause);
/* Call when the binding asks for the next step. If listeners have run without failing since the
 * last call, this resets the backoff and may end the outage. */
void jobq__loop_end_step(jobq_worker *worker);
/* Whether the worker is meant to end by itself, as with --once or --stop-when-empty. Such a worker
 * exits after repeated failures, instead of waiting for the outage to end. */
bool jobq__loop_is_finite(const jobq_worker *worker);

#endif
