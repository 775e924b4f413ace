/* SPDX-License-Identifier: MIT
 *
 * The job log: the last lines that a handler has passed to jobq_job_log during one run.
 */
#ifndef JOBQ_CORE_JOB_LOG_H
#define JOBQ_CORE_JOB_LOG_H

#include <stdatomic.h>

#include "core/record/job_error.h"

enum { JOBQ__JOB_LOG_MESSAGE_MAX = 1024 }; /* in bytes */

/* A ring buffer with one writer, which may be in shared memory. It is larger than the log, so that
 * a message that is only partly written has not overwritten any of the log's lines. */
typedef struct {
    _Atomic uint64_t byte_count, line_count; /* since the start of the run */
    char bytes[2 * JOBQ__JOB_LOG_MAX];
} jobq__log_ring;

/* Copies the last lines to `out`, into which the result points. The result is empty if `ring` is
 * NULL or if the writer has overwritten the lines while they were being copied. */
jobq__job_log jobq__log_ring_read(const jobq__log_ring *ring, char out[JOBQ__JOB_LOG_MAX]);

#endif
