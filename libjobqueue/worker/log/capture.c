/* SPDX-License-Identifier: MIT
 *
 * A "stream" is the master's end of one pipe.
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
 * writers down. If that reader makes no progress for a second, lines are dropped instead.
 */
#include "worker/log/capture.h"

#include <errno.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "util/clock.h"
#include "worker/log/streams.h"

enum { FINISH_TIMEOUT_MS = 5000, FINISH_POLL_MS = 100 };

static void end_stream(jobq__stream *stream)
{
    jobq__stream_end_line(stream);
    jobq__stream_close(stream);
}

static void forward_or_defer_chunk(jobq__capture *capture, jobq__stream *stream, size_t n)
{
    if (jobq__stream_is_dispatcher(stream)) {
        jobq__buf_add(&stream->deferred, capture->chunk, n);
        capture->has_deferred = true;
        return;
    }
    stream->backlog -= n < stream->backlog ? n : stream->backlog;
    jobq__stream_forward(stream, capture->chunk, n);
}

/* Reads and handles one chunk, or closes the stream at its end. Returns true if data was read.
 * `oldest_job` is the child's oldest running job from before the poll. */
static bool read_stream(jobq__capture *capture, jobq__stream *stream, uint64_t oldest_job)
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
        jobq__stream_end_abandoned_line(stream, oldest_job);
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
        jobq__stream *stream = &capture->streams[i];

        capture->child_polls[i] = (struct pollfd){
            .fd = jobq__stream_is_dispatcher(stream) ? -1 : stream->fd, .events = POLLIN};
        stream->oldest_job_at_child_poll = jobq__stream_oldest_job(stream);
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
        jobq__stream *stream = &capture->streams[i];
        int unread_bytes = 0;

        if (polled->fd < 0)
            continue;
        if (!(polled->revents & POLLIN))
            jobq__stream_end_abandoned_line(stream, stream->oldest_job_at_child_poll);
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
            jobq__stream_end_abandoned_line(&capture->streams[i],
                                            capture->streams[i].oldest_job_at_child_poll);
}

static bool has_backlog(const jobq__capture *capture)
{
    for (size_t i = 0; i < capture->count; i++)
        if (capture->streams[i].fd >= 0 && capture->streams[i].backlog > 0)
            return true;
    return false;
}

/* Returns how long to leave the stream unread because its output is congested, or 0. */
static int64_t read_delay_ms(const jobq__stream *stream, int64_t now_ms)
{
    return stream->fd < 0 ? 0 : jobq__output_wait_ms(jobq__stream_output(stream), now_ms);
}

static void forward_deferred(jobq__capture *capture, int64_t now_ms)
{
    bool has_deferred = false;

    if (!capture->has_deferred || has_backlog(capture))
        return;
    end_abandoned_lines(capture);
    for (size_t i = 0; i < capture->count; i++) {
        jobq__stream *stream = &capture->streams[i];

        if (stream->fd < 0 || stream->deferred.n == 0)
            continue;
        if (read_delay_ms(stream, now_ms) > 0) {
            has_deferred = true;
            continue;
        }
        jobq__stream_forward(stream, stream->deferred.p, stream->deferred.n);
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
    struct pollfd *output_polls = &capture->polls[JOBQ__CALLER_FDS + capture->count];

    for (size_t i = 0; i < JOBQ__CALLER_FDS; i++)
        capture->polls[i] = (struct pollfd){.fd = fds[i], .events = POLLIN};
    for (size_t i = 0; i < capture->count; i++) {
        jobq__stream *stream = &capture->streams[i];
        const int64_t delay_ms = read_delay_ms(stream, now_ms);
        const bool may_read = delay_ms == 0 && stream->deferred.n == 0;

        capture->polls[JOBQ__CALLER_FDS + i] =
            (struct pollfd){.fd = may_read ? stream->fd : -1, .events = POLLIN};
        stream->oldest_job_at_poll = jobq__stream_oldest_job(stream);
        if (delay_ms && delay_ms < wait_ms)
            wait_ms = delay_ms;
    }
    output_polls[0] = output_poll(&capture->logger->to.out);
    output_polls[1] = output_poll(&capture->logger->to.err);
    output_polls[2] = output_poll(&capture->logger->to.children);
    return wait_ms;
}

/* Handles the result of poll() for stream i. Returns true if data was read. */
static bool read_if_ready(jobq__capture *capture, size_t i)
{
    const struct pollfd *polled = &capture->polls[JOBQ__CALLER_FDS + i];
    jobq__stream *stream = &capture->streams[i];

    if (polled->fd < 0)
        return false;
    if (!polled->revents) { /* the pipe is empty */
        jobq__stream_end_abandoned_line(stream, stream->oldest_job_at_poll);
        return false;
    }
    if (!jobq__stream_is_dispatcher(stream) && !stream->is_stderr)
        jobq__stream_update_job_id(stream);
    return read_stream(capture, stream, stream->oldest_job_at_poll);
}

/* Returns true if any data was read. */
static bool read_streams(jobq__capture *capture)
{
    bool dispatcher_wrote = false, child_wrote = false;

    for (size_t i = 0; i < capture->count; i++)
        if (jobq__stream_is_dispatcher(&capture->streams[i]))
            dispatcher_wrote |= read_if_ready(capture, i);
    if (dispatcher_wrote)
        measure_backlog_and_end_lines(capture);

    for (size_t i = 0; i < capture->count; i++)
        if (!jobq__stream_is_dispatcher(&capture->streams[i]))
            child_wrote |= read_if_ready(capture, i);
    return dispatcher_wrote || child_wrote;
}

/* Returns true if any data was read. */
static bool poll_streams(jobq__capture *capture, const int fds[2], int64_t wait_ms)
{
    int64_t now_ms = jobq__clock_mono_ms();
    bool received;

    wait_ms = prepare_polls(capture, fds, now_ms, wait_ms);
    if (poll(capture->polls, JOBQ__CALLER_FDS + capture->count + JOBQ__OUTPUTS, (int)wait_ms) < 0)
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

    measure_backlog_and_end_lines(capture);
    while (jobq__clock_mono_ms() < end_ms &&
           (received || capture->has_deferred || has_backlog(capture)))
        received = poll_streams(capture, no_fds, received ? 0 : FINISH_POLL_MS);
    for (size_t i = 0; i < capture->count; i++)
        if (capture->streams[i].fd >= 0)
            jobq__stream_end_line(&capture->streams[i]);
    jobq__streams_close_all(capture);
}
