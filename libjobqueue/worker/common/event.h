/* SPDX-License-Identifier: MIT
 *
 * The events that the library reports to an application's listeners, such as job.retrying. An event
 * has a name and a few fields, each a string or a number, such as attempt=3.
 *
 * Some events arise in the process that fetches jobs and stores their outcomes, while the listeners
 * run in a child process. The functions here encode and decode the fields for that transfer.
 */
#ifndef JOBQ_WORKER_COMMON_EVENT_H
#define JOBQ_WORKER_COMMON_EVENT_H

#include "worker/common/worker_state.h"

struct jobq_event {
    const char *name;
    jobq_job *job;            /* NULL if the event is not about a job */
    jobq_slice queue;         /* NUL-terminated; empty if the event has no queue */
    jobq__arena arena;        /* owns the strings of a decoded event */
    jobq_event_field data[8]; /* the fields */
    size_t data_count;
};

/* Encodes the fields that describe how an attempt of the job `delivery` has ended, replacing the
 * contents of `out`. `disposition` says what happens next, such as a retry after 10 seconds. A NULL
 * `disposition` or `job_error`, or a negative duration, omits the corresponding fields. */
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
