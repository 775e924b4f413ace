/* SPDX-License-Identifier: MIT
 *
 * Events for listeners, and the encoding of their fields.
 */
#ifndef JOBQ_WORKER_COMMON_EVENT_H
#define JOBQ_WORKER_COMMON_EVENT_H

#include "worker/common/worker_state.h"

struct jobq_event {
    const char *name;
    jobq_job *job;     /* NULL if the event is not about a job */
    jobq_slice queue;  /* NUL-terminated; empty if the event has no queue */
    jobq__arena arena; /* owns the strings of a decoded event */
    jobq_event_field data[8];
    size_t data_count;
};

/* Encodes the fields of a job's event. `disposition` is what the retry policy decided. */
void jobq__event_write(jobq__buf *out, const jobq__delivery *delivery, jobq_outcome outcome,
                       const jobq__disposition *disposition, int64_t duration_ms,
                       const jobq__job_error *job_error);
/* Encodes the n given fields. Both functions replace the contents of `out`. */
void jobq__event_write_data(jobq__buf *out, const jobq_event_field *data, size_t n);
/* Copies the name and decodes the fields. Returns false if they are malformed or memory runs
 * out. */
bool jobq__event_read(jobq_event *event, const char *name, size_t name_n, const void *data,
                      size_t data_n);

#endif
