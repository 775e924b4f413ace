/* SPDX-License-Identifier: MIT
 *
 * The events that a PHP or Python application can listen to.
 *
 * The binding itself emits worker.starting, worker.stopping, child.*, job.processing,
 * job.processed, job.released, job.suspended, job.exception and job.failed. The library detects the
 * following events, and jobq_worker_next delivers them at most once, and in order unless a child
 * exits. The table shows whether an event has a job, and its data fields:
 *
 *     event             job   data
 *     looping           -     none; before each job, and while idle at the interval of the
 *                             `sleep` option; see jobq_worker_veto
 *     idle              -     none; once each time a child runs out of jobs
 *     job.retrying      yes   attempt, outcome, delay, duration, class, message
 *     job.timed_out     yes   attempt, outcome, duration, message; delay or reason
 *     job.crashed       yes   attempt, outcome, duration, message; delay or reason
 *     job.lease_lost    yes   attempt, outcome, duration, class, message
 *     store.error       -     message, failures (consecutive), retry
 *     store.recovered   -     failures, downtime (length of the outage)
 *     queue.paused      -     none; see jobq_event_queue
 *     queue.resumed     -     none; see jobq_event_queue
 *     queue.long_wait   -     wait; see jobq_event_queue
 *     worker.scaled     -     processes (the new number of children), message
 *
 * delay, duration, retry, downtime and wait are in seconds; attempt and failures are counts. An
 * event has `delay` if the job will be retried, and `reason` if it is dead. Fields with unknown
 * values are omitted. A job whose process died also has location and trace.
 */
#ifndef JOBQUEUE_SYS_EVENTS_H
#define JOBQUEUE_SYS_EVENTS_H

#include <jobqueue/job.h>

JOBQ_BEGIN_DECLS

typedef struct jobq_event jobq_event;

/* Returns the name of the i-th event, or NULL if `i` is out of range. @since 0.1 */
JOBQ_API const char *jobq_event_list(size_t i);
/* Validates the event name of a listener. `of_queue` is true for a listener on a Queue, and false
 * for one on a Worker. Returns 0, or JOBQ_EINVAL with a suggestion in the message. @since 0.1 */
JOBQ_API int jobq_event_check(const char *name, bool of_queue);
/* Returns the event's name (borrowed), such as "job.retrying". */
JOBQ_API const char *jobq_event_name(const jobq_event *event);
/* Returns the event's job, or NULL. The job includes its payload but is read-only. It is borrowed
 * until the next call of jobq_worker_next or jobq_worker_poll. */
JOBQ_API jobq_job *jobq_event_job(const jobq_event *event);
/* Returns the queue of a job.* or queue.* event (borrowed), or NULL for other events. `n_out` (may
 * be NULL) receives its length. @since 0.1 */
JOBQ_API const char *jobq_event_queue(const jobq_event *event, size_t *n_out);

/* A data field of an event. Its value is `number` if `text` is NULL. */
typedef struct {
    const char *key, *text;
    double number;
} jobq_event_field;
/* Returns the i-th data field (borrowed), or NULL if `i` is out of range. */
JOBQ_API const jobq_event_field *jobq_event_data(const jobq_event *event, size_t i);

JOBQ_END_DECLS
#endif
