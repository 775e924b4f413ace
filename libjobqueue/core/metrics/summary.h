/* SPDX-License-Identifier: MIT
 *
 * A summary is what the history (history.h) keeps of a completed job: its id, name, times, options
 * and what summary_arguments.h keeps of its arguments, but not its payload.
 */
#ifndef JOBQ_CORE_METRICS_SUMMARY_H
#define JOBQ_CORE_METRICS_SUMMARY_H

#include "core/metrics/activity_log.h"

/* Temporary memory that is reused from one summary to the next. Zero-initialise it. */
typedef struct {
    jobq__arena arena;
    jobq__buf header, arguments;
} jobq__summary_scratch;

void jobq__summary_scratch_free(jobq__summary_scratch *scratch);

/* Appends the encoded summary of a completed job to `out`. Returns false if out of memory. */
bool jobq__summary_write(jobq__buf *out, const jobq__ended_attempt *attempt,
                         jobq__summary_scratch *scratch);

/* Decodes the first summary in `data`, and advances `data` past it. The strings in *out point into
 * the data. out->queue stays empty. Returns false at the end, or if the data is damaged. */
bool jobq__summary_read(jobq_slice *data, jobq__ended_attempt *out);

#endif
