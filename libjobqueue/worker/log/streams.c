/* SPDX-License-Identifier: MIT
 *
 * Opens and closes the pipes for output capture. See capture.h.
 */
#include "worker/log/streams.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/error.h"

enum {
    CHUNK_WRAPPED = 4 * 1024, /* smaller, because JSON adds about 150 bytes per line */
    LEFT_BEHIND = 64          /* pipes that subprocesses of dead children keep open */
};

/* ---- setup and teardown ---------------------------------------------------------------------- */

int jobq__capture_new(const jobq__shared *shared, jobq__logger *logger,
                      jobq__capture **collector_out)
{
    jobq__capture *c = jobq__zalloc(sizeof(*c));

    if (!c)
        return jobq__error_nomem();
    c->shared = shared;
    c->logger = logger;
    c->chunk_size = jobq__logger_wraps(logger) ? CHUNK_WRAPPED : JOBQ__CHUNK;
    c->count = 2 * (shared->control_block->slot_count + 1) + LEFT_BEHIND;
    c->streams = jobq__zalloc(c->count * sizeof(*c->streams));
    c->polls = jobq__zalloc((2 + c->count + JOBQ__OUTPUTS) * sizeof(*c->polls));
    c->child_polls = jobq__zalloc(c->count * sizeof(*c->child_polls));
    if (!c->streams || !c->polls || !c->child_polls) {
        jobq__capture_free(c);
        return jobq__error_nomem();
    }
    for (size_t i = 0; i < c->count; i++)
        c->streams[i].fd = -1;
    *collector_out = c;
    return 0;
}

void jobq__stream_close(jobq__stream *s)
{
    close(s->fd);
    s->fd = -1;
    s->backlog = 0;
    jobq__lines_free(&s->lines);
    jobq__buf_free(&s->held);
}

void jobq__streams_close_all(jobq__capture *c)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->streams[i].fd >= 0)
            jobq__stream_close(&c->streams[i]);
}

void jobq__capture_free(jobq__capture *c)
{
    if (!c)
        return;
    if (c->streams)
        jobq__streams_close_all(c);
    jobq__free(c->streams);
    jobq__free(c->polls);
    jobq__free(c->child_polls);
    jobq__free(c);
}

/* ---- before and after a fork ----------------------------------------------------------------- */

static void close_pipes(const jobq__pipes *pipes)
{
    for (int i = 0; i < 4; i++)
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

void jobq__capture_open(jobq__capture *c, jobq__pipes *pipes)
{
    int problem;

    *pipes = (jobq__pipes){{-1, -1, -1, -1}};
    if (open_pipe(pipes->ends) == 0 && open_pipe(pipes->ends + 2) == 0)
        return;
    problem = errno;
    close_pipes(pipes);
    *pipes = (jobq__pipes){{-1, -1, -1, -1}};
    if (!c->warned)
        jobq__logger_error(c->logger,
                           "no pipes for what children print (%s): it goes out as it comes",
                           strerror(problem));
    c->warned = true;
}

/* Returns a free entry, evicting the oldest pipe of a dead process if necessary. */
static jobq__stream *allocate_stream(jobq__capture *c)
{
    jobq__stream *oldest = NULL;

    for (size_t i = 0; i < c->count; i++) {
        jobq__stream *s = &c->streams[i];

        if (s->fd < 0)
            return s;
        if (s->gone && (!oldest || s->age < oldest->age))
            oldest = s;
    }
    if (oldest) {
        jobq__stream_end_line(c, oldest);
        jobq__stream_close(oldest);
    }
    return oldest;
}

static void keep_one(jobq__capture *c, int fd, pid_t pid, int64_t slot, bool err)
{
    jobq__stream *s = allocate_stream(c);

    if (!s) {
        close(fd);
        return;
    }
    *s = (jobq__stream){.fd = fd, .pid = pid, .slot = slot, .err = err, .age = c->next_age++};
}

void jobq__capture_keep(jobq__capture *c, const jobq__pipes *pipes, pid_t pid, int64_t slot)
{
    if (pid < 0 || pipes->ends[0] < 0) {
        close_pipes(pipes);
        return;
    }
    close(pipes->ends[1]);
    close(pipes->ends[3]);
    keep_one(c, pipes->ends[0], pid, slot, false);
    keep_one(c, pipes->ends[2], pid, slot, true);
}

void jobq__capture_enter(jobq__capture *c, const jobq__pipes *pipes)
{
    jobq__streams_close_all(c);
    if (pipes->ends[0] < 0)
        return;
    dup2(pipes->ends[1], STDOUT_FILENO);
    dup2(pipes->ends[3], STDERR_FILENO);
    close_pipes(pipes);
}

void jobq__capture_process_exited(jobq__capture *c, pid_t pid)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->streams[i].fd >= 0 && c->streams[i].pid == pid)
            c->streams[i].gone = true;
}
