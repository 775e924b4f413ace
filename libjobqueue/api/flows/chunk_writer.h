/* SPDX-License-Identifier: MIT
 *
 * Stores a new flow in chunks, because it may be too large for one commit. For each chunk, the
 * caller does this:
 *
 * 1. It calls jobq__chunk_begin.
 * 2. It adds jobs with jobq__chunk_enqueue, or other records to `txn`, until jobq__chunk_is_full.
 * 3. It calls jobq__chunk_write.
 */
#ifndef JOBQ_API_FLOWS_CHUNK_WRITER_H
#define JOBQ_API_FLOWS_CHUNK_WRITER_H

#include "core/queue.h"
#include "orchestration/coordinator/txn/outbox.h"
#include "orchestration/flows/format.h"

/* ---- the alias ------------------------------------------------------------------------------- */

typedef struct {
    char name[JOBQ_ID_SIZE]; /* the option `id`, or "" */
    bool is_idempotent;
    char *flow_id; /* the new flow's id; for a duplicate, it is overwritten with the earlier one */
    bool is_duplicate; /* with `idempotent`, the alias was taken, so nothing is stored */
} jobq__flow_alias;

/* Looks the alias up without taking it. If it belongs to a flow that has not expired, this either
 * sets is_duplicate or fails `txn`. */
void jobq__flow_alias_check(jobq__flow_alias *alias, jobq__txn *txn);

/* ---- chunks ---------------------------------------------------------------------------------- */

enum { JOBQ__CHUNK_MAX_QUEUES = 100 };

typedef struct {
    char name[JOBQ__QUEUE_SIZE];
    int64_t job_count; /* in the current chunk */
} jobq__chunk_queue;

typedef struct {
    /* The caller sets these three, which are borrowed, and zeroes the rest. */
    jobq_queue *queue;
    const char *flow_id;
    const char *home;

    jobq__txn txn;         /* collects the writes of the current chunk */
    size_t bytes;          /* the chunk's size; the caller adds that of its own records */
    bool has_stored_chunk; /* also set if the reply to a commit was lost */

    /* Private: */
    size_t job_count;
    int64_t began_ms;
    jobq__event_list events;
    jobq__chunk_queue queues[JOBQ__CHUNK_MAX_QUEUES]; /* all that the flow uses */
    size_t queue_count;
} jobq__chunk_writer;

/* Discards the current chunk, and begins an empty one. */
void jobq__chunk_begin(jobq__chunk_writer *writer);
/* Notes that one of the flow's jobs is for this queue. Returns 0, or JOBQ_ELIMIT for too many. */
int jobq__chunk_use_queue(jobq__chunk_writer *writer, jobq_slice name);
/* Adds a job that depends on no other. `encoded` is from jobq__encode_push, and must last until the
 * chunk is written. Errors are left in writer->txn. */
void jobq__chunk_enqueue(jobq__chunk_writer *writer, jobq_slice encoded);
/* Whether the chunk is so large or so old that it must be written before more is added. */
bool jobq__chunk_is_full(const jobq__chunk_writer *writer);

/* Commits the chunk. `summary` has the flow's settings and its number of jobs so far. The first
 * chunk also takes the flow's alias, if it has one. */
int jobq__chunk_write(jobq__chunk_writer *writer, const jobq__flow_summary *summary,
                      jobq__flow_alias *alias, bool is_last);

/* Stops a flow whose remaining chunks will never be written. Preserves the thread's last error. */
void jobq__chunk_abandon_flow(const jobq__chunk_writer *writer);
void jobq__chunk_writer_free(jobq__chunk_writer *writer);

#endif
