/* SPDX-License-Identifier: MIT
 *
 * The history lets operators list completed jobs after the jobs themselves have been deleted. It
 * has a summary of each job: its id, name, times and arguments, but not its payload. The option
 * `history_size` limits its size per queue.
 *
 * Summaries are stored in chunks. A chunk is an entry of the activity log (activity_log.h) with the
 * jobs that one process has completed within a second, oldest first. Its time is when the last one
 * finished. Functions that return an int return 0 or an error code.
 */
#ifndef JOBQ_CORE_HISTORY_H
#define JOBQ_CORE_HISTORY_H

#include <jobqueue/sys/history.h>

#include "core/activity_log.h"

/* Returns the time of the oldest chunks that have not expired. */
int64_t jobq__history_start_ms(int64_t now_ms);

/* ---- writing --------------------------------------------------------------------------------- */

/* The unwritten summaries of one queue. */
typedef struct {
    struct jobq__chunk *oldest, *newest;
    int64_t bytes;         /* of all chunks but the newest */
    int64_t max_mb;        /* the option `history_size` */
    char max_text[8];      /* the same in decimal */
    int64_t dropped_at_ms; /* the end time of the latest job that did not fit, or 0 */
    int64_t until_trim;    /* the bytes that may be written before the size is checked again */
} jobq__history_buffer;    /* zero-initialise */

/* Buffers the summary of a completed job. Nothing is recorded if memory runs out. */
void jobq__history_add(jobq__history_buffer *buffer, const jobq__ended_attempt *summary);
/* Appends the entries to write, which borrow the buffer's memory, to the array in `out`. */
void jobq__history_collect(jobq__history_buffer *buffer, jobq_slice queue, jobq__buf *out);
/* Evicts the queue's oldest stored chunks if they exceed `history_size`. Call it after writing the
 * collected entries. It does nothing until `until_trim` is used up. */
int jobq__history_trim(jobq__history_buffer *buffer, jobq__store *store, jobq_slice queue,
                       int64_t now_ms);
/* Frees the summaries. */
void jobq__history_clear(jobq__history_buffer *buffer);

/* ---- reading --------------------------------------------------------------------------------- */

/* Reads the size and time span of the history of `queue`, or of all queues if queue.p is NULL. */
int jobq__history_measure(jobq__store *store, jobq_slice queue, int64_t now_ms, jobq_history *out);

/* Reads chunks in pages, newest first. Set the first group of fields, zero the rest, and call
 * jobq__history_read until is_at_end. Free `memory` afterwards. */
typedef struct {
    jobq__store *store;
    jobq_slice queue;           /* absent: all queues */
    int64_t from_ms, before_ms; /* the time range, 0 = unbounded; each page lowers before_ms */
    bool is_short;              /* a page has about a hundred jobs instead of a thousand */

    jobq_activity *chunks; /* the current page, in descending order of time and jobq__chunk_key */
    size_t count;
    bool is_at_end;
    jobq_batch memory;
} jobq__history_reader;

int jobq__history_read(jobq__history_reader *reader);
/* Returns a number >= 0 that distinguishes the chunks of one millisecond. */
int64_t jobq__chunk_key(const jobq_activity *chunk);
/* Decodes the first summary in `data`, without the queue, and advances `data`. The slices point
 * into it. Returns false at the end, or if the data is damaged. */
bool jobq__summary_read(jobq_slice *data, jobq__ended_attempt *out);

/* ---- deleting -------------------------------------------------------------------------------- */

/* Returns 1 to delete the summary, 0 to keep it, or an error code. */
typedef int (*jobq__summary_selector)(void *context, const jobq__ended_attempt *summary);
/* Reads the next page and deletes the selected summaries. */
int jobq__summaries_delete_page(jobq__history_reader *reader, jobq__summary_selector selects,
                                void *context);
/* The same for all pages of `queue`, or of all queues if that is absent. */
int jobq__summaries_delete(jobq__store *store, jobq_slice queue, jobq__summary_selector selects,
                           void *context);

#endif
