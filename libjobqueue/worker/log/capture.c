/* SPDX-License-Identifier: MIT
 *
 * Forwards captured output in order. A "stream" is the master's end of one pipe.
 *
 * Suppose that job 7 prints "sent\n50%" and ends, and the dispatcher logs "job 7 done". The two
 * texts are in different pipes, but should appear in that order. poll_streams therefore:
 *
 * 1. Reads "job 7 done", and holds it back in `deferred`.
 * 2. Polls the children's pipes again, since they may have been written after the first poll. The 8
 *    bytes that it finds are that stream's `backlog`.
 * 3. Reads the backlog, and forwards "sent". "50%" is buffered as a partial line.
 * 4. Forwards "50%" with a newline. The line is "abandoned": its job has ended and the pipe is
 *    empty, so no more of it can come.
 * 5. Forwards the deferred text, now that no backlog is left.
 *
 * Delivery numbers rise, so a child's oldest running job shows whether job 7 has ended. That number
 * is read before each poll(). If it were read afterwards, the job could print the rest of its line
 * and end in between, and step 4 would split the line.
 *
 * While the reader of an output is behind, the pipes that feed it are not read, which slows their
 * writers down. If that reader stalls, lines are dropped instead (output.h).
 */
#include "worker/log/capture.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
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
     * read_oldest_job() had at three moments: */
    uint64_t partial_line_job;         /* after the last read; 7 in the example */
    uint64_t oldest_job_at_poll;       /* before the master's main poll() */
    uint64_t oldest_job_at_child_poll; /* before its extra poll() of only the children's pipes */

    /* A job's output should precede the dispatcher's line about its result. */
    size_t backlog;     /* child: unread bytes from before the dispatcher last wrote */
    jobq__buf deferred; /* dispatcher: its text, held until no child has a backlog */
} pipe_stream;

enum {
    CHUNK_SIZE = 64 * 1024, /* the most bytes per read */
    CALLER_FDS = 2,         /* the master's own descriptors, which end jobq__capture_wait */
    OUTPUTS = 3             /* where lines go: the log, stderr, and the children's stdout */
};

struct jobq__capture {
    const jobq__shared *shared;
    jobq__logger *logger; /* owns the outputs */

    pipe_stream *streams;       /* one per pipe */
    struct pollfd *polls;       /* the master's own descriptors, then the streams and outputs */
    struct pollfd *child_polls; /* one per stream, to test which children's pipes are empty */
    size_t count;               /* of `streams`, including unused entries */
    uint64_t next_sequence;     /* numbers the streams in the order of their creation */
    bool has_deferred;          /* a job's result line is held back until its output is read */
    bool is_finishing;          /* the worker's processes have exited */
    bool warned;                /* a failure to create pipes has been logged */

    size_t chunk_size; /* bytes per read; fewer for a JSON log, which enlarges each line */
    char chunk[CHUNK_SIZE];
};

enum {
    CHUNK_JSON = 4 * 1024, /* bytes per read; small, because JSON adds about 150 to each line */
    ORPHANED_PIPES = 64    /* extra entries for pipes that outlive a child in its subprocesses */
};

enum { FINISH_TIMEOUT_MS = 5000, FINISH_POLL_MS = 100 };

/* ---- one stream ------------------------------------------------------------------------------ */

static bool is_dispatcher(const pipe_stream *stream)
{
    return stream->slot == NULL;
}

static jobq__output *output_of(const pipe_stream *stream)
{
    if (stream->is_stderr)
        return stream->logger->to.err_writer;
    return is_dispatcher(stream) ? &stream->logger->to.out : stream->logger->to.children_writer;
}

/* Returns a delivery number, or 0. A child may run several jobs at once, so the oldest is taken to
 * be the writer. */
static uint64_t read_oldest_job(const pipe_stream *stream)
{
    if (stream->exited || is_dispatcher(stream))
        return 0;
    return jobq__slot_oldest(stream->slot);
}

static void forward_lines(void *user_data, const char *lines, size_t n)
{
    const pipe_stream *stream = user_data;

    if (stream->is_stderr || is_dispatcher(stream) || !jobq__logger_is_json(stream->logger)) {
        jobq__output_forward(output_of(stream), lines, n);
        return;
    }
    while (n > 0) {
        const char *end = memchr(lines, '\n', n);

        if (!end)
            break;
        jobq__json_output(stream->logger, stream->pid, stream->job_id, lines,
                          (size_t)(end - lines));
        n -= (size_t)(end + 1 - lines);
        lines = end + 1;
    }
}

/* Writes the complete lines among the n bytes to the stream's output, and buffers the rest. */
static void forward_text(pipe_stream *stream, const char *p, size_t n)
{
    jobq__lines_add(&stream->lines, p, n, forward_lines, stream);
    stream->partial_line_job = read_oldest_job(stream);
}

/* Forwards the buffered rest, if any, as a line of its own. */
static void end_line(pipe_stream *stream)
{
    jobq__lines_end(&stream->lines, forward_lines, stream);
}

static bool has_writer_finished(const pipe_stream *stream, uint64_t oldest_job)
{
    if (is_dispatcher(stream))
        return false;
    if (oldest_job != 0 && oldest_job <= stream->partial_line_job)
        return false;
    /* A child that is still starting runs no job, but its startup code may complete the line. */
    return atomic_load(&stream->slot->started);
}

/* Call this when the pipe is empty. `oldest_job` must have been read before it was found empty. */
static void end_abandoned_line(pipe_stream *stream, uint64_t oldest_job)
{
    if (stream->lines.partial.n == 0)
        return;
    if (stream->exited || has_writer_finished(stream, oldest_job))
        end_line(stream);
}

/* Notes which job wrote the data in a child's stdout pipe, for the "id" field of the JSON log, and
 * ends a partial line of the previous job.
 *
 * After a job, the child leaves the job's id in its slot until the pipe is empty. Call this before
 * reading the pipe, because afterwards the slot may already have the id of the next job. */
static void update_job_id(pipe_stream *stream)
{
    const jobq__slot *slot = stream->slot;
    /* If the child has exited, its slot may belong to a new child. */
    const char *id = atomic_load(&slot->pid) == stream->pid ? slot->output_job_id : "";

    if (strncmp(id, stream->job_id, JOBQ_ID_SIZE) != 0)
        end_line(stream);
    *stpncpy(stream->job_id, id, JOBQ_ID_SIZE - 1) = '\0';
}

static void close_stream(pipe_stream *stream)
{
    close(stream->fd);
    stream->fd = -1;
    stream->backlog = 0;
    jobq__lines_free(&stream->lines);
    jobq__buf_free(&stream->deferred);
}

/* ---- setup and teardown ---------------------------------------------------------------------- */

int jobq__capture_new(const jobq__shared *shared, jobq__logger *logger, jobq__capture **capture_out)
{
    jobq__capture *capture = jobq__zalloc(sizeof(*capture));

    if (!capture)
        return jobq__error_nomem();
    capture->shared = shared;
    capture->logger = logger;
    capture->chunk_size = jobq__logger_is_json(logger) ? CHUNK_JSON : CHUNK_SIZE;
    /* Two pipes for each child and for the dispatcher. */
    capture->count = 2 * (shared->control_block->slot_count + 1) + ORPHANED_PIPES;
    capture->streams = jobq__zalloc(capture->count * sizeof(*capture->streams));
    for (size_t i = 0; capture->streams && i < capture->count; i++)
        capture->streams[i].fd = -1;
    capture->polls =
        jobq__zalloc((CALLER_FDS + capture->count + OUTPUTS) * sizeof(*capture->polls));
    capture->child_polls = jobq__zalloc(capture->count * sizeof(*capture->child_polls));
    if (!capture->streams || !capture->polls || !capture->child_polls) {
        jobq__capture_free(capture);
        return jobq__error_nomem();
    }
    *capture_out = capture;
    return 0;
}

static void close_all_streams(jobq__capture *capture)
{
    for (size_t i = 0; i < capture->count; i++)
        if (capture->streams[i].fd >= 0)
            close_stream(&capture->streams[i]);
}

void jobq__capture_free(jobq__capture *capture)
{
    if (!capture)
        return;
    if (capture->streams)
        close_all_streams(capture);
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
static pipe_stream *allocate_stream(jobq__capture *capture)
{
    pipe_stream *oldest = NULL;

    for (size_t i = 0; i < capture->count; i++) {
        pipe_stream *stream = &capture->streams[i];

        if (stream->fd < 0)
            return stream;
        if (stream->exited && (!oldest || stream->sequence < oldest->sequence))
            oldest = stream;
    }
    if (oldest) {
        end_line(oldest);
        close_stream(oldest);
    }
    return oldest;
}

static void register_pipe(jobq__capture *capture, int fd, pid_t pid, int64_t slot, bool is_stderr)
{
    pipe_stream *stream = allocate_stream(capture);

    if (!stream) {
        close(fd);
        return;
    }
    *stream = (pipe_stream){.fd = fd,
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
    close_all_streams(capture);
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

/* ---- reading the pipes ----------------------------------------------------------------------- */

static void end_stream(pipe_stream *stream)
{
    end_line(stream);
    close_stream(stream);
}

static void forward_or_defer_chunk(jobq__capture *capture, pipe_stream *stream, size_t n)
{
    if (is_dispatcher(stream)) {
        jobq__buf_add(&stream->deferred, capture->chunk, n);
        capture->has_deferred = true;
        return;
    }
    stream->backlog -= n < stream->backlog ? n : stream->backlog;
    forward_text(stream, capture->chunk, n);
}

/* Reads and handles one chunk, or closes the stream at its end. Returns true if data was read.
 * `oldest_job` is the child's oldest running job from before the poll. */
static bool read_stream(jobq__capture *capture, pipe_stream *stream, uint64_t oldest_job)
{
    const ssize_t n = read(stream->fd, capture->chunk, capture->chunk_size);

    if (n > 0) {
        forward_or_defer_chunk(capture, stream, (size_t)n);
        return true;
    }
    if (n < 0 && errno == EINTR)
        return false;
    stream->backlog = 0;
    if (n < 0 && errno == EAGAIN)
        end_abandoned_line(stream, oldest_job);
    else
        end_stream(stream);
    return false;
}

/* Finds out, without waiting, which of the children's pipes have data now. The results of the main
 * poll (capture->polls) are still in use, so this one has its own: capture->child_polls and
 * oldest_job_at_child_poll. Returns false on error. */
static bool poll_children(jobq__capture *capture)
{
    for (size_t i = 0; i < capture->count; i++) {
        pipe_stream *stream = &capture->streams[i];

        capture->child_polls[i] =
            (struct pollfd){.fd = is_dispatcher(stream) ? -1 : stream->fd, .events = POLLIN};
        stream->oldest_job_at_child_poll = read_oldest_job(stream);
    }
    return poll(capture->child_polls, capture->count, 0) >= 0;
}

/* Records how many bytes of each child must be forwarded before the dispatcher's output. If a pipe
 * is empty, the partial line of a finished job is forwarded at once. */
static void measure_backlog_and_end_lines(jobq__capture *capture)
{
    if (!poll_children(capture))
        return;
    for (size_t i = 0; i < capture->count; i++) {
        const struct pollfd *polled = &capture->child_polls[i];
        pipe_stream *stream = &capture->streams[i];
        int unread_bytes = 0;

        if (polled->fd < 0)
            continue;
        if (!(polled->revents & POLLIN))
            end_abandoned_line(stream, stream->oldest_job_at_child_poll);
        else if (ioctl(polled->fd, FIONREAD, &unread_bytes) == 0)
            stream->backlog = (size_t)unread_bytes;
    }
}

static bool has_partial_line(const jobq__capture *capture)
{
    for (size_t i = 0; i < capture->count; i++)
        if (capture->streams[i].fd >= 0 && capture->streams[i].lines.partial.n > 0)
            return true;
    return false;
}

/* Forwards the partial lines of finished jobs. A backlog may have ended in such a line, which must
 * also precede the dispatcher's output. */
static void end_abandoned_lines(jobq__capture *capture)
{
    if (!has_partial_line(capture) || !poll_children(capture))
        return;
    for (size_t i = 0; i < capture->count; i++)
        if (capture->child_polls[i].fd >= 0 && !(capture->child_polls[i].revents & POLLIN))
            end_abandoned_line(&capture->streams[i], capture->streams[i].oldest_job_at_child_poll);
}

static bool has_backlog(const jobq__capture *capture)
{
    for (size_t i = 0; i < capture->count; i++)
        if (capture->streams[i].fd >= 0 && capture->streams[i].backlog > 0)
            return true;
    return false;
}

/* Returns how long to leave the stream unread because its output is full, or 0. What the worker's
 * processes have left in their pipes is limited, so the buffer takes it all. */
static int64_t read_delay_ms(const jobq__capture *capture, const pipe_stream *stream,
                             int64_t now_ms)
{
    const bool is_leftover = capture->is_finishing && (stream->backlog || is_dispatcher(stream));

    return stream->fd < 0 || is_leftover ? 0 : jobq__output_wait_ms(output_of(stream), now_ms);
}

static void forward_deferred(jobq__capture *capture, int64_t now_ms)
{
    bool has_deferred = false;

    if (!capture->has_deferred || has_backlog(capture))
        return;
    end_abandoned_lines(capture);
    for (size_t i = 0; i < capture->count; i++) {
        pipe_stream *stream = &capture->streams[i];

        if (stream->fd < 0 || stream->deferred.n == 0)
            continue;
        if (read_delay_ms(capture, stream, now_ms) > 0) {
            has_deferred = true;
            continue;
        }
        forward_text(stream, stream->deferred.p, stream->deferred.n);
        jobq__buf_reset(&stream->deferred);
    }
    capture->has_deferred = has_deferred;
}

static struct pollfd output_poll(const jobq__output *out)
{
    return (struct pollfd){.fd = jobq__output_is_pending(out) ? out->fd : -1, .events = POLLOUT};
}

/* Fills capture->polls with the caller's descriptors, the streams and the three outputs, in that
 * order, and notes each child's oldest job in oldest_job_at_poll. A stream that must not be read
 * now gets -1, which poll() ignores. Returns the timeout. */
static int64_t prepare_polls(jobq__capture *capture, const int fds[2], int64_t now_ms,
                             int64_t wait_ms)
{
    struct pollfd *output_polls = &capture->polls[CALLER_FDS + capture->count];

    for (size_t i = 0; i < CALLER_FDS; i++)
        capture->polls[i] = (struct pollfd){.fd = fds[i], .events = POLLIN};
    for (size_t i = 0; i < capture->count; i++) {
        pipe_stream *stream = &capture->streams[i];
        const int64_t delay_ms = read_delay_ms(capture, stream, now_ms);
        const bool may_read = delay_ms == 0 && stream->deferred.n == 0;

        capture->polls[CALLER_FDS + i] =
            (struct pollfd){.fd = may_read ? stream->fd : -1, .events = POLLIN};
        stream->oldest_job_at_poll = read_oldest_job(stream);
        if (delay_ms && delay_ms < wait_ms)
            wait_ms = delay_ms;
    }
    output_polls[0] = output_poll(&capture->logger->to.out);
    output_polls[1] = output_poll(&capture->logger->to.err);
    output_polls[2] = output_poll(&capture->logger->to.children);
    return wait_ms;
}

/* An exit handler may still complete the child's line. Only a line of the dispatcher then ends it,
 * because the text could also be the last job's. */
static bool is_exiting(const pipe_stream *stream)
{
    return !stream->exited && stream->slot && atomic_load(&stream->slot->exiting_since_ms);
}

/* Handles the result of poll() for stream i. Returns true if data was read. */
static bool read_if_ready(jobq__capture *capture, size_t i)
{
    const struct pollfd *polled = &capture->polls[CALLER_FDS + i];
    pipe_stream *stream = &capture->streams[i];

    if (polled->fd < 0)
        return false;
    if (!polled->revents) { /* the pipe is empty */
        if (!is_exiting(stream))
            end_abandoned_line(stream, stream->oldest_job_at_poll);
        return false;
    }
    if (!is_dispatcher(stream) && !stream->is_stderr)
        update_job_id(stream);
    return read_stream(capture, stream, stream->oldest_job_at_poll);
}

/* Returns true if any data was read. */
static bool read_streams(jobq__capture *capture)
{
    bool dispatcher_wrote = false, child_wrote = false;

    for (size_t i = 0; i < capture->count; i++)
        if (is_dispatcher(&capture->streams[i]))
            dispatcher_wrote |= read_if_ready(capture, i);
    if (dispatcher_wrote)
        measure_backlog_and_end_lines(capture);

    for (size_t i = 0; i < capture->count; i++)
        if (!is_dispatcher(&capture->streams[i]))
            child_wrote |= read_if_ready(capture, i);
    return dispatcher_wrote || child_wrote;
}

/* Returns true if any data was read. */
static bool poll_streams(jobq__capture *capture, const int fds[2], int64_t wait_ms)
{
    int64_t now_ms = jobq__clock_mono_ms();
    bool received;

    wait_ms = prepare_polls(capture, fds, now_ms, wait_ms);
    if (poll(capture->polls, CALLER_FDS + capture->count + OUTPUTS, (int)wait_ms) < 0)
        return false;
    received = read_streams(capture);
    now_ms = jobq__clock_mono_ms();
    forward_deferred(capture, now_ms);
    jobq__destinations_flush(&capture->logger->to, now_ms);
    return received;
}

void jobq__capture_wait(jobq__capture *capture, const int fds[2], int64_t until_ms)
{
    int64_t now_ms = jobq__clock_mono_ms();

    do {
        capture->polls[0].revents = capture->polls[1].revents = 0;
        poll_streams(capture, fds, now_ms < until_ms ? until_ms - now_ms : 0);
        now_ms = jobq__clock_mono_ms();
    } while (now_ms < until_ms && !capture->polls[0].revents && !capture->polls[1].revents);
}

/* Does not wait for end of file, because a subprocess could keep a pipe open indefinitely. */
void jobq__capture_finish(jobq__capture *capture)
{
    static const int no_fds[2] = {-1, -1};
    const int64_t end_ms = jobq__clock_mono_ms() + FINISH_TIMEOUT_MS;
    bool received = true;

    capture->is_finishing = true;
    measure_backlog_and_end_lines(capture);
    while (jobq__clock_mono_ms() < end_ms &&
           (received || capture->has_deferred || has_backlog(capture)))
        received = poll_streams(capture, no_fds, received ? 0 : FINISH_POLL_MS);
    for (size_t i = 0; i < capture->count; i++)
        if (capture->streams[i].fd >= 0)
            end_line(&capture->streams[i]);
    close_all_streams(capture);
}
