/* SPDX-License-Identifier: MIT
 *
 * The `looping` and `idle` events. The functions with event_out return JOBQ_STEP_EVENT, or 0 if no
 * event is due.
 */
#ifndef JOBQ_WORKER_COMMON_LOOP_EVENTS_H
#define JOBQ_WORKER_COMMON_LOOP_EVENTS_H

#include <jobqueue/sys/worker.h>

typedef struct {
    bool wants_looping, wants_idle; /* the event has a listener */
    bool looping_emitted;           /* `looping` was emitted since the last job or sleep */
    bool vetoed;       /* a `looping` listener has called jobq_worker_veto: start no job */
    bool idle_emitted; /* since the last job */
    int64_t at_ms;     /* when the next periodic `looping` event is due */
} jobq__loop;

void jobq__loop_listen(jobq_worker *worker, const char *event);
int jobq__loop_before_job(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                          jobq_event **event_out);
int jobq__loop_on_timer(jobq_worker *worker, jobq_event *event, int64_t now_ms,
                        jobq_event **event_out);
int jobq__loop_idle(jobq_worker *worker, jobq_event *event, jobq_event **event_out);
void jobq__loop_job_started(jobq_worker *worker); /* call when a job starts */
/* Limits wait_ms to the time until the next `looping` event. */
int64_t jobq__loop_wait_ms(const jobq_worker *worker, int64_t now_ms, int64_t wait_ms);

#endif
