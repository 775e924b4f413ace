/* SPDX-License-Identifier: MIT
 *
 * A worker's buffer for the history.
 */
#ifndef JOBQ_CORE_HISTORY_WRITER_H
#define JOBQ_CORE_HISTORY_WRITER_H

#include "core/summary.h"

/* The unwritten summaries of one queue. Zero-initialise it, and call jobq__history_add for each
 * completed job. To flush it, call jobq__history_collect and write the entries that it yields. Then
 * call jobq__history_clear. */
typedef struct {
    struct jobq__chunk *oldest, *newest; /* a linked list */
    int64_t bytes;                       /* of all chunks but the newest */
    /* If summaries were dropped for lack of room, the time when the latest of those jobs ended;
     * otherwise 0. It is stored like an eviction, so that readers know where the history begins. */
    int64_t dropped_at_ms;
} jobq__history_buffer;

/* Buffers the summary of a completed job. The oldest are dropped if the buffer exceeds `max_bytes`.
 * Nothing is recorded if memory runs out. */
void jobq__history_add(jobq__history_buffer *buffer, const jobq__ended_attempt *attempt,
                       int64_t max_bytes, jobq__summary_scratch *scratch);
/* Converts the buffer to log entries, and appends them to the array of jobq_activity in `out`. They
 * borrow the buffer's memory. Returns their estimated size in the store. */
int64_t jobq__history_collect(jobq__history_buffer *buffer, jobq_slice queue, jobq__buf *out);
/* Frees the buffered summaries. The buffer can be used again. */
void jobq__history_clear(jobq__history_buffer *buffer);

#endif
