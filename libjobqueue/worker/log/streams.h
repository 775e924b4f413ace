/* SPDX-License-Identifier: MIT
 *
 * The table of pipes through which the master process captures the output of its children and of
 * the dispatcher (which logs the job results). streams.c opens and closes them, and capture.c reads
 * them.
 *
 * A job's output should precede the log line about its result. The dispatcher's output is therefore
 * "deferred" until the bytes that were then in the children's pipes (their "backlog") are
 * forwarded.
 */
#ifndef JOBQ_WORKER_LOG_STREAMS_H
#define JOBQ_WORKER_LOG_STREAMS_H

#include <poll.h>

#include "worker/log/capture.h"
#include "worker/log/formatter.h"
#include "worker/log/lines.h"

enum {
    JOBQ__CHUNK = 64 * 1024, /* the most bytes per read */
    JOBQ__CALLER_FDS = 2,    /* the descriptors passed to jobq__capture_wait */
    JOBQ__OUTPUTS = 3        /* the log, stderr, and the stdout of the children */
};

/* The read end of one pipe. */
typedef struct {
    int fd; /* -1 = unused entry */
    pid_t pid;
    int64_t slot;      /* a child's index, or JOBQ__CAPTURE_DISPATCHER */
    bool is_stderr;    /* otherwise stdout */
    bool exited;       /* the process has exited */
    uint64_t sequence; /* creation order */
    /* The serial number of the child's oldest running job (0 = none) at three moments. Comparing
     * them shows whether the job that printed a line without a newline has ended. */
    uint64_t oldest_job_at_poll;       /* just before `polls` was polled */
    uint64_t oldest_job_at_child_poll; /* just before `child_polls` was polled */
    uint64_t partial_line_job;         /* when data was last read */
    size_t backlog;            /* bytes to forward before the dispatcher's deferred output */
    char job_id[JOBQ_ID_SIZE]; /* of the job that wrote the latest data, or "" */
    jobq__lines lines;
    jobq__buf deferred; /* dispatcher output waiting for the children's backlog */
} jobq__stream;

struct jobq__capture {
    const jobq__shared *shared;
    jobq__logger *logger;
    jobq__stream *streams;
    struct pollfd *polls;       /* the caller's two descriptors, the streams, the outputs */
    struct pollfd *child_polls; /* one per stream, to check only the children's pipes */
    size_t count;               /* of `streams`, including unused entries */
    uint64_t next_sequence;
    bool has_deferred; /* some dispatcher output is deferred */
    bool warned;       /* a failure to create pipes has been logged */
    size_t chunk_size;
    char chunk[JOBQ__CHUNK];
};

void jobq__stream_close(jobq__stream *stream);
void jobq__streams_close_all(jobq__capture *capture);
/* capture.c: terminates and forwards the partial line. */
void jobq__stream_end_line(jobq__capture *capture, jobq__stream *stream);

#endif
