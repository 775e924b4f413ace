/* SPDX-License-Identifier: MIT
 *
 * The history has a summary of each completed job (summary.h), so that it can be listed after the
 * job has been deleted. The option `history_size` limits its size (history_budget.h).
 *
 * Summaries are stored in chunks. A chunk is an entry of the activity log with the jobs that one
 * process has completed within a second, oldest first. Its time is when the last one finished.
 *
 * Functions that return an int return 0 or an error code.
 */
#ifndef JOBQ_CORE_METRICS_HISTORY_H
#define JOBQ_CORE_METRICS_HISTORY_H

#include "core/metrics/history_totals.h"
#include "core/metrics/summary.h"

enum { JOBQ__CHUNK_KEY_BYTES = 7 }; /* a chunk's label is a random big-endian number, its key */

/* ---- reading --------------------------------------------------------------------------------- */

/* Reads chunks in pages, newest first. Set the first group of fields, zero the rest, and call
 * jobq__history_read until is_at_end. Free `memory` afterwards. */
typedef struct {
    jobq__store *store;
    jobq_slice queue;           /* all queues if queue.p is NULL */
    int64_t from_ms, before_ms; /* the time range, 0 = unbounded; each page lowers before_ms */
    bool is_short;              /* read short pages: about 100 jobs instead of 1000 */

    jobq_activity *chunks; /* the current page, in descending order of time and jobq__chunk_key */
    size_t count;
    bool is_at_end;
    jobq_batch memory; /* owns the page */
} jobq__history_reader;

/* Replaces `chunks` by the next page. Decode each chunk's `data` with jobq__summary_read. */
int jobq__history_read(jobq__history_reader *reader);
/* Returns the chunk's key (>= 0), which identifies and orders the chunks of the same time. */
int64_t jobq__chunk_key(const jobq_activity *chunk);

/* ---- deleting -------------------------------------------------------------------------------- */

/* Returns 1 to delete the summary, 0 to keep it, or an error code. */
typedef int (*jobq__summary_selector)(void *context, const jobq__ended_attempt *summary);
/* Reads the next page and deletes the selected summaries. */
int jobq__summaries_delete_page(jobq__history_reader *reader, jobq__summary_selector selects,
                                void *context);

/* ---- writing --------------------------------------------------------------------------------- */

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
