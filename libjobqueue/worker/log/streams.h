/* SPDX-License-Identifier: MIT
 *
 * The pipes through which a worker's master process reads the stdout and stderr of its other
 * processes: the children, which run jobs, and the dispatcher, which logs the results. The master
 * forwards only whole lines, so that the text of different processes is not mixed.
 *
 * streams.c opens and closes the pipes, and capture.c reads them. The rest of the worker uses
 * capture.h.
 */
#ifndef JOBQ_WORKER_LOG_STREAMS_H
#define JOBQ_WORKER_LOG_STREAMS_H

#include <poll.h>

#include "worker/log/capture.h"
#include "worker/log/formatter.h"
#include "worker/log/lines.h"

enum {
    JOBQ__CHUNK = 64 * 1024, /* the most bytes per read */
    JOBQ__CALLER_FDS = 2,    /* the master's own descriptors, which end jobq__capture_wait */
    JOBQ__OUTPUTS = 3        /* where lines go: the log, stderr, and the children's stdout */
};

/* The read end of one pipe. */
typedef struct {
    int fd;            /* -1 = unused entry */
    pid_t pid;         /* of the process that writes to it */
    int64_t slot;      /* a child's index, or JOBQ__CAPTURE_DISPATCHER */
    bool is_stderr;    /* otherwise stdout */
    bool exited;       /* the process has exited, but its subprocesses may still write */
    uint64_t sequence; /* creation order; a full table evicts its oldest `exited` stream */

    /* If a job prints "50%" without a newline, the master adds one when that job has ended and the
     * pipe is empty. To notice the end, it notes the serial number of the child's oldest running
     * job (0 = none) after each read, and compares it with the number before each poll(). */
    uint64_t oldest_job_at_poll;       /* before the poll() of jobq__capture.polls */
    uint64_t oldest_job_at_child_poll; /* before the poll() of jobq__capture.child_polls */
    uint64_t partial_line_job;         /* after the last read */

    /* A job's output should precede the dispatcher's line about its result. When the dispatcher
     * writes, the bytes then in a child's pipe become its backlog, and are forwarded first. */
    size_t backlog;
    char job_id[JOBQ_ID_SIZE]; /* for the JSON log: the job that wrote the latest data, or "" */
    jobq__lines lines;         /* buffers the text after the last newline */
    jobq__buf deferred;        /* the dispatcher's text, held until no child has a backlog */
} jobq__stream;

/* All pipes of one worker. */
struct jobq__capture {
    const jobq__shared *shared; /* shared memory, which shows what each child is running */
    jobq__logger *logger;       /* owns the outputs */

    jobq__stream *streams;
    struct pollfd *polls;       /* the main wait: JOBQ__CALLER_FDS, streams, JOBQ__OUTPUTS */
    struct pollfd *child_polls; /* one per stream, to test which children's pipes are empty */
    size_t count;               /* of `streams`, including unused entries */
    uint64_t next_sequence;     /* for the next new stream */
    bool has_deferred;          /* some stream has text in `deferred` */
    bool warned;                /* a failure to create pipes has been logged */

    size_t chunk_size;       /* the bytes to read at once; fewer for a JSON log */
    char chunk[JOBQ__CHUNK]; /* the buffer for read() */
};

/* Closes the pipe, discards its buffered text, and marks the entry as unused. */
void jobq__stream_close(jobq__stream *stream);
/* Does that for every open stream. */
void jobq__streams_close_all(jobq__capture *capture);
/* Forwards the text after the last newline, if any, as a line of its own. Defined in capture.c. */
void jobq__stream_end_line(jobq__capture *capture, jobq__stream *stream);

#endif
