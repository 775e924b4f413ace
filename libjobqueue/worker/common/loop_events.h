/* SPDX-License-Identifier: MIT
 *
 * The events `looping` (before each job, and periodically while idle) and `idle` (when the process
 * runs out of jobs), and the backoff after a listener has failed. loop_events.c explains the rules.
 *
 * The functions with event_out fill `event` and return JOBQ_STEP_EVENT, which makes the language
 * binding call the listeners. They return 0 if no event is due.
 */
#ifndef JOBQ_WORKER_COMMON_LOOP_EVENTS_H
#define JOBQ_WORKER_COMMON_LOOP_EVENTS_H

#include <jobqueue/sys/worker.h>

typedef struct {
    bool wants_looping, wants_idle; /* the event has a listener */
    bool looping_emitted;           /* `looping` was emitted since the last job or sleep */
    bool vetoed;           /* a `looping` listener has called jobq_worker_veto: start no job */
    bool idle_emitted;     /* since the last job */
    int64_t next_event_ms; /* when the next periodic `looping` event is due */
    bool started;          /* the `child.started` listeners have succeeded */
    bool in_job;           /* a job has started since the last event */
    bool failed;           /* backing off until next_event_ms; implies `vetoed` */
    bool has_succeeded;    /* the `looping` listeners have succeeded at least once */
    int64_t failures;      /* consecutive failures of listeners */
    /* When `looping` was last emitted. jobq__loop_end_step resets it to 0 after a success. */
    int64_t listeners_ran_ms;
} jobq__loop;

static inline bool jobq__loop_start_failed(const jobq__loop *loop)
{
    return loop->failed && !loop->started;
}

/* Notes that the application listens to `event`. Other events than these two are ignored. */
void jobq__loop_listen(jobq_worker *worker, const char *event);
/* Emits `looping`, unless it has already been emitted for the next job. */
int jobq__loop_before_job(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                          jobq_event **event_out);
/* Emits `looping` if the polling interval or the backoff has passed. */
int jobq__loop_on_timer(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                        jobq_event **event_out);
/* Emits `idle`, at most once between two jobs. */
int jobq__loop_idle(jobq_worker *worker, jobq_event *event, jobq_event **event_out);
void jobq__loop_job_started(jobq_worker *worker); /* call when a job starts */
/* Limits wait_ms to the time until the next `looping` event. */
int64_t jobq__loop_wait_ms(const jobq_worker *worker, int64_t now_ms, int64_t wait_ms);
/* Call when the binding asks for the next job or event. If listeners have run without failing since
 * the last call, this resets the backoff and may end the outage. */
void jobq__loop_end_step(jobq_worker *worker);
/* Emits `child.started` again, once the backoff after its failure is over. */
int jobq__loop_retry_start(jobq_worker *worker, jobq_event *event, jobq_event **event_out);
/* Begins an outage: a period in which the application cannot run jobs, and the worker reports that
 * it is not ready. Returns false if one has begun already. */
bool jobq__loop_begin_outage(jobq_worker *worker, const char *cause);
/* Whether the worker is meant to end by itself, and so must not wait for an outage to end. */
bool jobq__loop_is_finite(const jobq_worker *worker);

#endif
