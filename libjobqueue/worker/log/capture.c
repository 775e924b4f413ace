/* SPDX-License-Identifier: MIT
 *
 * Runs in the master (the supervising process). It reads the stdout and stderr pipes ("streams") of
 * the other processes, and forwards whole lines to the worker's real outputs. Those processes are
 * the children, which run jobs, and the dispatcher, which logs the results.
 *
 * - A job's output should precede the log line about its result. The dispatcher's output is
 *   therefore deferred until the bytes that were then in the children's pipes (their "backlog") are
 *   forwarded.
 * - Text without a final newline (a "partial line") gets one when the job that printed it has
 *   ended. The master learns which job is running from the child's slot, its area of shared memory.
 *   For example, job 7 prints "50%", and the stream's partial_line_job becomes 7. The line is ended
 *   once the child's oldest running job is 8 or none, and the pipe is empty.
 * - When an output is congested, the master stops reading the pipes that feed it. If the program
 *   that reads the output makes no progress for a second, the master reads those pipes again, and
 *   drops and counts their lines.
 */
#include "worker/log/capture.h"

#include <errno.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "util/clock.h"
#include "worker/log/streams.h"

enum { FINISH_TIMEOUT_MS = 5000, FINISH_POLL_MS = 100 };

static bool is_from_dispatcher(const jobq__stream *stream)
{
    return stream->slot == JOBQ__CAPTURE_DISPATCHER;
}

static jobq__slot *child_slot(const jobq__capture *capture, const jobq__stream *stream)
{
    return jobq__slot_at(capture->shared, (uint32_t)stream->slot);
}

/* ---- forwarding ------------------------------------------------------------------------------ */

static jobq__output *output_for(const jobq__capture *capture, const jobq__stream *stream)
{
    if (stream->is_stderr)
        return capture->logger->err_writer;
    return is_from_dispatcher(stream) ? &capture->logger->out : capture->logger->children_writer;
}

typedef struct {
    jobq__capture *capture;
    const jobq__stream *stream;
} forward_context;

/* Passes complete lines to their output. In a JSON log, each line of a child's stdout is wrapped in
 * an object. */
static void forward_lines(void *user_data, const char *lines, size_t n)
{
    const forward_context *context = user_data;

    if (context->stream->is_stderr || is_from_dispatcher(context->stream) ||
        !jobq__logger_is_json(context->capture->logger)) {
        jobq__output_forward(output_for(context->capture, context->stream), lines, n);
        return;
    }
    while (n > 0) {
        const char *end = memchr(lines, '\n', n);

        if (!end)
            break;
        jobq__json_output(context->capture->logger, context->stream->pid, context->stream->job_id,
                          lines, (size_t)(end - lines));
        n -= (size_t)(end + 1 - lines);
        lines = end + 1;
    }
}

static void add_lines(jobq__capture *capture, jobq__stream *stream, const char *p, size_t n)
{
    forward_context context = {capture, stream};

    jobq__lines_add(&stream->lines, p, n, forward_lines, &context);
}

void jobq__stream_end_line(jobq__capture *capture, jobq__stream *stream)
{
    forward_context context = {capture, stream};

    jobq__lines_end(&stream->lines, forward_lines, &context);
}

/* Returns the serial number of the child's oldest running job, or 0 if there is none. Later jobs
 * have higher numbers. */
static uint64_t oldest_running(const jobq__capture *capture, const jobq__stream *stream)
{
    if (stream->exited || is_from_dispatcher(stream))
        return 0;
    return jobq__slot_oldest(child_slot(capture, stream));
}

/* Whether the job that printed the stream's partial line has ended. */
static bool has_writer_finished(const jobq__capture *capture, const jobq__stream *stream,
                                uint64_t oldest_job)
{
    if (is_from_dispatcher(stream))
        return false;
    if (oldest_job != 0 && oldest_job <= stream->partial_line_job)
        return false;
    /* A child that is still starting runs no job, but its startup code may complete the line. */
    return atomic_load(&child_slot(capture, stream)->started);
}

/* Call this when the pipe is empty. Terminates a partial line once the child has exited or finished
 * the job that printed it. `oldest_job` is the result of oldest_running(), and must have been read
 * before the pipe was found empty. In the opposite order, the job could print the rest of the line
 * and finish between the two checks, and the line would be split. */
static void end_line_if_abandoned(jobq__capture *capture, jobq__stream *stream, uint64_t oldest_job)
{
    if (stream->lines.partial.n == 0)
        return;
    if (stream->exited || has_writer_finished(capture, stream, oldest_job))
        jobq__stream_end_line(capture, stream);
}

static void end_stream(jobq__capture *capture, jobq__stream *stream)
{
    jobq__stream_end_line(capture, stream);
    jobq__stream_close(stream);
}

/* Handles the n bytes that have just been read into capture->chunk. */
static void forward_or_defer_chunk(jobq__capture *capture, jobq__stream *stream, size_t n)
{
    if (is_from_dispatcher(stream)) {
        jobq__buf_add(&stream->deferred, capture->chunk, n);
        capture->has_deferred = true;
        return;
    }
    stream->backlog -= n < stream->backlog ? n : stream->backlog;
    add_lines(capture, stream, capture->chunk, n);
    stream->partial_line_job = oldest_running(capture, stream);
}

/* Notes which job wrote the data in a child's stdout pipe, for the "id" field of the JSON log, and
 * ends a partial line of the previous job.
 *
 * After a job, the child leaves the job's id in its slot until the pipe is empty. Call this before
 * reading the pipe, because afterwards the slot may already have the id of the next job. */
static void update_job_id(jobq__capture *capture, jobq__stream *stream)
{
    const jobq__slot *slot = child_slot(capture, stream);
    /* If the child has exited, its slot may belong to a new child. */
    const char *id = atomic_load(&slot->pid) == stream->pid ? slot->output_job_id : "";

    if (strncmp(id, stream->job_id, JOBQ_ID_SIZE) != 0)
        jobq__stream_end_line(capture, stream);
    *stpncpy(stream->job_id, id, JOBQ_ID_SIZE - 1) = '\0';
}

/* Reads and handles one chunk, or closes the stream at its end. Returns true if data was read.
 * `oldest_job` is as in end_line_if_abandoned(). */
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
        end_line_if_abandoned(capture, stream, oldest_job);
    else
        end_stream(capture, stream);
    return false;
}

/* ---- ordering the dispatcher's output -------------------------------------------------------- */

/* Finds out, without waiting, which of the children's pipes have data. The answers go into
 * capture->child_polls, and each child's oldest job just before the poll goes into
 * oldest_job_at_child_poll. Returns false on error. */
static bool poll_children(jobq__capture *capture)
{
    for (size_t i = 0; i < capture->count; i++) {
        jobq__stream *stream = &capture->streams[i];

        capture->child_polls[i] =
            (struct pollfd){.fd = is_from_dispatcher(stream) ? -1 : stream->fd, .events = POLLIN};
        stream->oldest_job_at_child_poll = oldest_running(capture, stream);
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
        int n = 0;

        if (capture->child_polls[i].fd < 0)
            continue;
        if (!(capture->child_polls[i].revents & POLLIN))
            end_line_if_abandoned(capture, &capture->streams[i],
                                  capture->streams[i].oldest_job_at_child_poll);
        else if (ioctl(capture->child_polls[i].fd, FIONREAD, &n) == 0)
            capture->streams[i].backlog = (size_t)n;
    }
}

/* Forwards the partial lines of finished jobs. A backlog may have ended in such a line, which must
 * also precede the dispatcher's output. */
static void end_abandoned_lines(jobq__capture *capture)
{
    bool has_partial_line = false;

    for (size_t i = 0; i < capture->count; i++)
        has_partial_line = has_partial_line ||
                           (capture->streams[i].fd >= 0 && capture->streams[i].lines.partial.n > 0);
    if (!has_partial_line || !poll_children(capture))
        return;
    for (size_t i = 0; i < capture->count; i++)
        if (capture->child_polls[i].fd >= 0 && !(capture->child_polls[i].revents & POLLIN))
            end_line_if_abandoned(capture, &capture->streams[i],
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
static int64_t read_delay_ms(const jobq__capture *capture, const jobq__stream *stream,
                             int64_t now_ms)
{
    return stream->fd < 0 ? 0 : jobq__output_wait_ms(output_for(capture, stream), now_ms);
}

/* Forwards the dispatcher's deferred output, unless a child still has a backlog. */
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
        if (read_delay_ms(capture, stream, now_ms) > 0) {
            has_deferred = true;
            continue;
        }
        add_lines(capture, stream, stream->deferred.p, stream->deferred.n);
        jobq__buf_reset(&stream->deferred);
    }
    capture->has_deferred = has_deferred;
}

/* ---- polling --------------------------------------------------------------------------------- */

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
        const int64_t delay_ms = read_delay_ms(capture, stream, now_ms);

        capture->polls[JOBQ__CALLER_FDS + i] = (struct pollfd){
            .fd = delay_ms || stream->deferred.n ? -1 : stream->fd, .events = POLLIN};
        stream->oldest_job_at_poll = oldest_running(capture, stream);
        if (delay_ms && delay_ms < wait_ms)
            wait_ms = delay_ms;
    }
    output_polls[0] = output_poll(&capture->logger->out);
    output_polls[1] = output_poll(&capture->logger->err);
    output_polls[2] = output_poll(&capture->logger->children);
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
        end_line_if_abandoned(capture, stream, stream->oldest_job_at_poll);
        return false;
    }
    if (!is_from_dispatcher(stream) && !stream->is_stderr)
        update_job_id(capture, stream);
    return read_stream(capture, stream, stream->oldest_job_at_poll);
}

/* Reads the dispatcher's streams and then the children's. Returns true if any data was read. */
static bool read_streams(jobq__capture *capture)
{
    bool dispatcher_wrote = false, child_wrote = false;

    for (size_t i = 0; i < capture->count; i++)
        if (is_from_dispatcher(&capture->streams[i]))
            dispatcher_wrote |= read_if_ready(capture, i);
    if (dispatcher_wrote)
        measure_backlog_and_end_lines(capture);

    for (size_t i = 0; i < capture->count; i++)
        if (!is_from_dispatcher(&capture->streams[i]))
            child_wrote |= read_if_ready(capture, i);
    return dispatcher_wrote || child_wrote;
}

/* Polls once and forwards the available output. Returns true if any data was read. */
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
    jobq__logger_flush(capture->logger, now_ms);
    return received;
}

/* Forwards output until until_ms, or until one of `fds` (polls[0] and polls[1]) is readable. */
void jobq__capture_wait(jobq__capture *capture, const int fds[2], int64_t until_ms)
{
    int64_t now_ms = jobq__clock_mono_ms();

    do {
        capture->polls[0].revents = capture->polls[1].revents = 0;
        poll_streams(capture, fds, now_ms < until_ms ? until_ms - now_ms : 0);
        now_ms = jobq__clock_mono_ms();
    } while (now_ms < until_ms && !capture->polls[0].revents && !capture->polls[1].revents);
}

/* Forwards the remaining output at shutdown. It does not wait for end of file, because a subprocess
 * could keep a pipe open indefinitely. */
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
            jobq__stream_end_line(capture, &capture->streams[i]);
    jobq__streams_close_all(capture);
}
