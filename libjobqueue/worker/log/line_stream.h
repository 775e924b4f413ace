/* SPDX-License-Identifier: MIT
 *
 * Passes the text of one captured pipe on in whole lines.
 */
#ifndef JOBQ_WORKER_LOG_LINE_STREAM_H
#define JOBQ_WORKER_LOG_LINE_STREAM_H

#include "worker/log/formatter.h"
#include "worker/log/lines.h"

typedef struct {
    int fd;           /* -1 = unused entry */
    pid_t pid;        /* of the process that writes to it */
    jobq__slot *slot; /* NULL for the dispatcher */
    jobq__logger *logger;
    bool is_stderr;
    bool exited;       /* the process has exited, but its subprocesses may still write */
    uint64_t sequence; /* creation order; a full table evicts its oldest `exited` stream */

    jobq__lines lines;         /* buffers the text after the last newline: a "partial line" */
    char job_id[JOBQ_ID_SIZE]; /* for the JSON log: the job that wrote the latest data, or "" */

    /* Children only. If job 7 prints "50%", the master adds the newline once the oldest running job
     * is no longer 7 and a poll() then finds the pipe empty. These are the values that
     * jobq__stream_oldest_job() had at three moments: */
    uint64_t partial_line_job;         /* after the last read; 7 in the example */
    uint64_t oldest_job_at_poll;       /* before the master's main poll() */
    uint64_t oldest_job_at_child_poll; /* before its extra poll() of only the children's pipes */

    /* A job's output should precede the dispatcher's line about its result. */
    size_t backlog;     /* child: unread bytes from before the dispatcher last wrote */
    jobq__buf deferred; /* dispatcher: its text, held until no child has a backlog */
} jobq__stream;

static inline bool jobq__stream_is_dispatcher(const jobq__stream *stream)
{
    return stream->slot == NULL;
}

static inline jobq__output *jobq__stream_output(const jobq__stream *stream)
{
    if (stream->is_stderr)
        return stream->logger->to.err_writer;
    return jobq__stream_is_dispatcher(stream) ? &stream->logger->to.out
                                              : stream->logger->to.children_writer;
}

/* Returns a delivery number, or 0. A child may run several jobs at once, so the oldest is taken to
 * be the writer. */
static inline uint64_t jobq__stream_oldest_job(const jobq__stream *stream)
{
    if (stream->exited || jobq__stream_is_dispatcher(stream))
        return 0;
    return jobq__slot_oldest(stream->slot);
}

/* Writes the complete lines among the n bytes to the stream's output, and buffers the rest. */
void jobq__stream_forward(jobq__stream *stream, const char *p, size_t n);
/* Forwards the buffered rest, if any, as a line of its own. */
void jobq__stream_end_line(jobq__stream *stream);
void jobq__stream_end_abandoned_line(jobq__stream *stream, uint64_t oldest_job);
void jobq__stream_update_job_id(jobq__stream *stream);
void jobq__stream_close(jobq__stream *stream);

#endif
