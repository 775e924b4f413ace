/* SPDX-License-Identifier: MIT */
#include "worker/log/streams.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/error.h"

enum {
    CHUNK_JSON = 4 * 1024, /* bytes per read; small, because JSON adds about 150 to each line */
    ORPHANED_PIPES = 64    /* extra entries for pipes that outlive a child in its subprocesses */
};

/* ---- setup and teardown ---------------------------------------------------------------------- */

int jobq__capture_new(const jobq__shared *shared, jobq__logger *logger, jobq__capture **capture_out)
{
    jobq__capture *capture = jobq__zalloc(sizeof(*capture));

    if (!capture)
        return jobq__error_nomem();
    capture->shared = shared;
    capture->logger = logger;
    capture->chunk_size = jobq__logger_is_json(logger) ? CHUNK_JSON : JOBQ__CHUNK;
    /* Two pipes for each child and for the dispatcher. */
    capture->count = 2 * (shared->control_block->slot_count + 1) + ORPHANED_PIPES;
    capture->streams = jobq__zalloc(capture->count * sizeof(*capture->streams));
    for (size_t i = 0; capture->streams && i < capture->count; i++)
        capture->streams[i].fd = -1;
    capture->polls =
        jobq__zalloc((JOBQ__CALLER_FDS + capture->count + JOBQ__OUTPUTS) * sizeof(*capture->polls));
    capture->child_polls = jobq__zalloc(capture->count * sizeof(*capture->child_polls));
    if (!capture->streams || !capture->polls || !capture->child_polls) {
        jobq__capture_free(capture);
        return jobq__error_nomem();
    }
    *capture_out = capture;
    return 0;
}

void jobq__streams_close_all(jobq__capture *capture)
{
    for (size_t i = 0; i < capture->count; i++)
        if (capture->streams[i].fd >= 0)
            jobq__stream_close(&capture->streams[i]);
}

void jobq__capture_free(jobq__capture *capture)
{
    if (!capture)
        return;
    if (capture->streams)
        jobq__streams_close_all(capture);
    jobq__free(capture->streams);
    jobq__free(capture->polls);
    jobq__free(capture->child_polls);
    jobq__free(capture);
}

/* ---- before and after a fork ----------------------------------------------------------------- */

static void close_pipes(const jobq__pipes *pipes)
{
    for (int i = 0; i < JOBQ__PIPE_ENDS; i++)
        if (pipes->ends[i] >= 0)
            close(pipes->ends[i]);
}

/* Only the read end is non-blocking, because handlers expect a blocking stdout. */
static int open_pipe(int ends[2])
{
    int flags;

    if (jobq__fd_pipe(ends) != 0)
        return -1;
    flags = fcntl(ends[1], F_GETFL);
    return flags < 0 ? -1 : fcntl(ends[1], F_SETFL, flags & ~O_NONBLOCK);
}

void jobq__capture_open(jobq__capture *capture, jobq__pipes *pipes)
{
    int saved_errno;

    *pipes = (jobq__pipes){{-1, -1, -1, -1}};
    if (open_pipe(&pipes->ends[JOBQ__STDOUT_READ]) == 0 &&
        open_pipe(&pipes->ends[JOBQ__STDERR_READ]) == 0)
        return;
    saved_errno = errno;
    close_pipes(pipes);
    *pipes = (jobq__pipes){{-1, -1, -1, -1}};
    if (!capture->warned)
        jobq__logger_error(capture->logger,
                           "cannot create pipes for the children's output (%s); their lines "
                           "may be interleaved",
                           strerror(saved_errno));
    capture->warned = true;
}

/* Returns a free entry, closing the oldest pipe of a dead process if necessary. Returns NULL if all
 * entries belong to live processes. */
static jobq__stream *allocate_stream(jobq__capture *capture)
{
    jobq__stream *oldest = NULL;

    for (size_t i = 0; i < capture->count; i++) {
        jobq__stream *stream = &capture->streams[i];

        if (stream->fd < 0)
            return stream;
        if (stream->exited && (!oldest || stream->sequence < oldest->sequence))
            oldest = stream;
    }
    if (oldest) {
        jobq__stream_end_line(oldest);
        jobq__stream_close(oldest);
    }
    return oldest;
}

static void register_pipe(jobq__capture *capture, int fd, pid_t pid, int64_t slot, bool is_stderr)
{
    jobq__stream *stream = allocate_stream(capture);

    if (!stream) {
        close(fd);
        return;
    }
    *stream = (jobq__stream){.fd = fd,
                             .pid = pid,
                             .slot = slot == JOBQ__CAPTURE_DISPATCHER
                                         ? NULL
                                         : jobq__slot_at(capture->shared, (uint32_t)slot),
                             .logger = capture->logger,
                             .is_stderr = is_stderr,
                             .sequence = capture->next_sequence++};
}

void jobq__capture_register(jobq__capture *capture, const jobq__pipes *pipes, pid_t pid,
                            int64_t slot)
{
    if (pid < 0 || pipes->ends[JOBQ__STDOUT_READ] < 0) {
        close_pipes(pipes);
        return;
    }
    close(pipes->ends[JOBQ__STDOUT_WRITE]);
    close(pipes->ends[JOBQ__STDERR_WRITE]);
    register_pipe(capture, pipes->ends[JOBQ__STDOUT_READ], pid, slot, /* is_stderr */ false);
    register_pipe(capture, pipes->ends[JOBQ__STDERR_READ], pid, slot, /* is_stderr */ true);
}

void jobq__capture_redirect(jobq__capture *capture, const jobq__pipes *pipes)
{
    jobq__streams_close_all(capture);
    if (pipes->ends[JOBQ__STDOUT_READ] < 0)
        return;
    dup2(pipes->ends[JOBQ__STDOUT_WRITE], STDOUT_FILENO);
    dup2(pipes->ends[JOBQ__STDERR_WRITE], STDERR_FILENO);
    close_pipes(pipes);
}

void jobq__capture_process_exited(jobq__capture *capture, pid_t pid)
{
    for (size_t i = 0; i < capture->count; i++)
        if (capture->streams[i].fd >= 0 && capture->streams[i].pid == pid)
            capture->streams[i].exited = true;
}
