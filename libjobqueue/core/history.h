/* SPDX-License-Identifier: MIT
 *
 * The history lets operators list completed jobs after the jobs themselves have been deleted. It
 * has a summary of each job: its id, name, times and arguments, but not its payload. The option
 * `history_size` limits its size per queue.
 *
 * Summaries are stored in chunks. A chunk has the jobs that one process has completed within a
 * second, oldest first, and its time is when the last one finished. It is one entry (jobq_activity)
 * of the activity log, the store's table of time series (activity_log.h).
 *
 * Functions that return an int return 0 or an error code.
 */
#ifndef JOBQ_CORE_HISTORY_H
#define JOBQ_CORE_HISTORY_H

#include <jobqueue/sys/history.h>

#include "core/activity_log.h"

/* Returns the start of the retention period. Chunks from before that time have expired. */
int64_t jobq__history_start_ms(int64_t now_ms);

/* ---- writing --------------------------------------------------------------------------------- */

/* The unwritten summaries of one queue. Zero-initialise it, and call jobq__history_add for each
 * completed job. To flush it, call jobq__history_collect and write the entries that it yields. Then
 * call jobq__history_trim and jobq__history_clear. */
typedef struct {
    struct jobq__chunk *oldest, *newest; /* a linked list */
    int64_t bytes;                       /* of all chunks but the newest */
    int64_t max_mb;                      /* the option `history_size` */
    char max_mb_text[8];                 /* max_mb as text, stored so that readers can show it */
    /* If summaries were dropped for lack of room, the time when the latest of those jobs ended;
     * otherwise 0. It is stored like an eviction, so that readers know where the history begins. */
    int64_t dropped_at_ms;
    /* How many more bytes may be written before jobq__history_trim measures the stored history. */
    int64_t bytes_until_trim;
} jobq__history_buffer;

/* Buffers the summary of a completed job. Nothing is recorded if memory runs out. */
void jobq__history_add(jobq__history_buffer *buffer, const jobq__ended_attempt *summary);
/* Converts the buffer to log entries, and appends them to the array of jobq_activity in `out`. They
 * borrow the buffer's memory. */
void jobq__history_collect(jobq__history_buffer *buffer, jobq_slice queue, jobq__buf *out);
/* Evicts the queue's oldest stored chunks if they exceed `history_size`. Measuring them takes a
 * store call, so this does nothing until `bytes_until_trim` is used up. */
int jobq__history_trim(jobq__history_buffer *buffer, jobq__store *store, jobq_slice queue,
                       int64_t now_ms);
/* Frees the buffered summaries. The buffer can be used again. */
void jobq__history_clear(jobq__history_buffer *buffer);

/* ---- reading --------------------------------------------------------------------------------- */

/* Reads the size and time span of the history of `queue`, or of all queues if queue.p is NULL. */
int jobq__history_measure(jobq__store *store, jobq_slice queue, int64_t now_ms, jobq_history *out);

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
/* Decodes the first summary in `data`, and advances `data` past it. The strings in *out point into
 * the data. out->queue stays empty, because only the chunk has it. Returns false at the end, or if
 * the data is damaged. */
bool jobq__summary_read(jobq_slice *data, jobq__ended_attempt *out);

/* ---- deleting -------------------------------------------------------------------------------- */

/* Returns 1 to delete the summary, 0 to keep it, or an error code. */
typedef int (*jobq__summary_selector)(void *context, const jobq__ended_attempt *summary);
/* Reads the next page and deletes the selected summaries. */
int jobq__summaries_delete_page(jobq__history_reader *reader, jobq__summary_selector selects,
                                void *context);
/* The same for all pages of `queue`, or of all queues if queue.p is NULL. */
int jobq__summaries_delete(jobq__store *store, jobq_slice queue, jobq__summary_selector selects,
                           void *context);

#endif
