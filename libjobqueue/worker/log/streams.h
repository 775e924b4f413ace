/* SPDX-License-Identifier: MIT
 *
 * The table of captured pipes.
 */
#ifndef JOBQ_WORKER_LOG_STREAMS_H
#define JOBQ_WORKER_LOG_STREAMS_H

#include <poll.h>

#include "worker/log/capture.h"
#include "worker/log/line_stream.h"

enum {
    JOBQ__CHUNK = 64 * 1024, /* the most bytes per read */
    JOBQ__CALLER_FDS = 2,    /* the master's own descriptors, which end jobq__capture_wait */
    JOBQ__OUTPUTS = 3        /* where lines go: the log, stderr, and the children's stdout */
};

struct jobq__capture {
    const jobq__shared *shared;
    jobq__logger *logger; /* owns the outputs */

    jobq__stream *streams;      /* one per pipe */
    struct pollfd *polls;       /* the master's own descriptors, then the streams and outputs */
    struct pollfd *child_polls; /* one per stream, to test which children's pipes are empty */
    size_t count;               /* of `streams`, including unused entries */
    uint64_t next_sequence;     /* numbers the streams in the order of their creation */
    bool has_deferred;          /* a job's result line is held back until its output is read */
    bool warned;                /* a failure to create pipes has been logged */

    size_t chunk_size; /* bytes per read; fewer for a JSON log, which enlarges each line */
    char chunk[JOBQ__CHUNK];
};

void jobq__streams_close_all(jobq__capture *capture);

#endif
