/* SPDX-License-Identifier: MIT
 *
 * The events for an application's listeners, which jobq_event_list names. An event has a few
 * fields, each a string or a number, such as attempt=3. They are encoded for the way from the
 * engine to the process that runs the listeners.
 */
#ifndef JOBQ_WORKER_APPLICATION_EVENT_H
#define JOBQ_WORKER_APPLICATION_EVENT_H

#include "worker/application/worker_state.h"

struct jobq_event {
    const char *name;
    jobq_job *job;     /* NULL if the event is not about a job */
    jobq_slice queue;  /* NUL-terminated; empty if the event has no queue */
    jobq__arena arena; /* owns the strings of a decoded event */
    jobq_event_field data[8];
    size_t data_count;
};

/* Encodes how an attempt has ended, replacing the contents of `out`. A NULL `disposition` or
 * `job_error`, or a negative duration, omits the corresponding fields. */
void jobq__event_write_attempt(jobq__buf *out, const jobq__delivery *delivery, jobq_outcome outcome,
                               const jobq__disposition *disposition, int64_t duration_ms,
                               const jobq__job_error *job_error);

/* Encodes the n fields of any other event, replacing the contents of `out`. */
void jobq__event_write_data(jobq__buf *out, const jobq_event_field *data, size_t n);

/* Sets the event's name, and its fields from `data`, the output of either function above. Returns
 * false if that is malformed or memory runs out. */
bool jobq__event_read(jobq_event *event, const char *name, size_t name_n, const void *data,
                      size_t data_n);

#endif
