/* SPDX-License-Identifier: MIT
 *
 * See capture.h. When an output is congested, the master stops reading the pipes that feed it. If
 * it stays stalled, their lines are dropped and counted.
 *
 * A job's output should precede the log line about its result. The dispatcher's output is therefore
 * held until everything that was in the children's pipes at that time is forwarded.
 */
#include <errno.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "util/clock.h"
#include "worker/log/streams.h"

enum { FINISH_MS = 5000, FINISH_POLL_MS = 100 };

/* ---- forwarding ------------------------------------------------------------------------------ */

static jobq__output *target_of(const jobq__capture *c, const jobq__stream *s)
{
    return s->slot == JOBQ__CAPTURE_DISPATCHER ? jobq__logger_own(c->logger, s->err)
                                               : jobq__logger_children(c->logger, s->err);
}

typedef struct {
    jobq__capture *c;
    const jobq__stream *s;
} forward_context;

static void forward_lines(void *payload, const char *lines, size_t n)
{
    const forward_context *t = payload;
    const char *end;

    if (t->s->err || t->s->slot == JOBQ__CAPTURE_DISPATCHER || !jobq__logger_wraps(t->c->logger)) {
        jobq__output_pass(target_of(t->c, t->s), lines, n);
        return;
    }
    for (; n > 0 && (end = memchr(lines, '\n', n)); n -= (size_t)(end + 1 - lines), lines = end + 1)
        jobq__json_output(t->c->logger, t->s->pid, lines, (size_t)(end - lines));
}

static void add_lines(jobq__capture *c, jobq__stream *s, const char *p, size_t n)
{
    forward_context t = {c, s};

    jobq__lines_add(&s->lines, p, n, forward_lines, &t);
}

void jobq__stream_end_line(jobq__capture *c, jobq__stream *s)
{
    forward_context t = {c, s};

    jobq__lines_end(&s->lines, forward_lines, &t);
}

static uint64_t running_of(const jobq__capture *c, const jobq__stream *s)
{
    return s->gone || s->slot < 0 ? 0
                                  : jobq__slot_oldest(jobq__slot_at(c->shared, (uint32_t)s->slot));
}

/* Terminates a partial line once the child has exited or finished the job that printed it.
 * `running` must have been read before the pipe was found empty. */
static void flush_partial_line(jobq__capture *c, jobq__stream *s, uint64_t running)
{
    if (s->lines.partial.n == 0)
        return;
    if (s->gone || (s->slot >= 0 && (running == 0 || running > s->newest) &&
                    atomic_load(&jobq__slot_at(c->shared, (uint32_t)s->slot)->started)))
        jobq__stream_end_line(c, s);
}

static void end_stream(jobq__capture *c, jobq__stream *s)
{
    jobq__stream_end_line(c, s);
    jobq__stream_close(s);
}

static void receive(jobq__capture *c, jobq__stream *s, size_t n)
{
    if (s->slot == JOBQ__CAPTURE_DISPATCHER) {
        jobq__buf_add(&s->held, c->chunk, n);
        c->holds = true;
        return;
    }
    s->backlog -= n < s->backlog ? n : s->backlog;
    add_lines(c, s, c->chunk, n);
    s->newest = running_of(c, s);
}

/* Returns true if data was read. */
static bool read_stream(jobq__capture *c, jobq__stream *s)
{
    const ssize_t n = read(s->fd, c->chunk, c->chunk_size);

    if (n > 0) {
        receive(c, s, (size_t)n);
        return true;
    }
    if (n < 0 && errno == EINTR)
        return false;
    s->backlog = 0;
    if (n < 0 && errno == EAGAIN)
        flush_partial_line(c, s, s->running);
    else
        end_stream(c, s);
    return false;
}

/* ---- ordering the dispatcher's output -------------------------------------------------------- */

/* Polls the children's pipes without waiting. Returns false on error. */
static bool poll_children(jobq__capture *c)
{
    for (size_t i = 0; i < c->count; i++) {
        jobq__stream *s = &c->streams[i];

        c->child_polls[i] = (struct pollfd){.fd = s->slot < 0 ? -1 : s->fd, .events = POLLIN};
        s->running_at_child_poll = running_of(c, s);
    }
    return poll(c->child_polls, c->count, 0) >= 0;
}

/* Records how many bytes of each child must be forwarded before the dispatcher's output. */
static void measure_backlog(jobq__capture *c)
{
    if (!poll_children(c))
        return;
    for (size_t i = 0; i < c->count; i++) {
        int n = 0;

        if (c->child_polls[i].fd < 0)
            continue;
        if (!(c->child_polls[i].revents & POLLIN))
            flush_partial_line(c, &c->streams[i], c->streams[i].running_at_child_poll);
        else if (ioctl(c->child_polls[i].fd, FIONREAD, &n) == 0)
            c->streams[i].backlog = (size_t)n;
    }
}

/* Partial lines of finished jobs also precede the dispatcher's output. */
static void flush_partial_lines(jobq__capture *c)
{
    bool any = false;

    for (size_t i = 0; i < c->count; i++)
        any = any || (c->streams[i].fd >= 0 && c->streams[i].lines.partial.n > 0);
    if (!any || !poll_children(c))
        return;
    for (size_t i = 0; i < c->count; i++)
        if (c->child_polls[i].fd >= 0 && !(c->child_polls[i].revents & POLLIN))
            flush_partial_line(c, &c->streams[i], c->streams[i].running_at_child_poll);
}

static bool has_backlog(const jobq__capture *c)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->streams[i].fd >= 0 && c->streams[i].backlog > 0)
            return true;
    return false;
}

/* Returns how long to delay reading the stream, or 0. */
static int64_t wait_of(const jobq__capture *c, const jobq__stream *s, int64_t now_ms)
{
    return s->fd < 0 ? 0 : jobq__output_wait_ms(target_of(c, s), now_ms);
}

static void pass_held(jobq__capture *c, int64_t now_ms)
{
    bool holds = false;

    if (!c->holds || has_backlog(c))
        return;
    flush_partial_lines(c);
    for (size_t i = 0; i < c->count; i++) {
        jobq__stream *s = &c->streams[i];

        if (s->fd < 0 || s->held.n == 0)
            continue;
        if (wait_of(c, s, now_ms) > 0) {
            holds = true;
            continue;
        }
        add_lines(c, s, s->held.p, s->held.n);
        jobq__buf_reset(&s->held);
    }
    c->holds = holds;
}

/* ---- polling --------------------------------------------------------------------------------- */

static bool is_readable(const jobq__capture *c, size_t i)
{
    return c->polls[2 + i].fd >= 0 && c->polls[2 + i].revents;
}

static void watch_output(jobq__capture *c, const jobq__output *out, size_t i)
{
    c->polls[2 + c->count + i] =
        (struct pollfd){.fd = jobq__output_is_pending(out) ? out->fd : -1, .events = POLLOUT};
}

/* Fills c->polls and returns the poll timeout. */
static int64_t prepare(jobq__capture *c, const int fds[2], int64_t now_ms, int64_t wait_ms)
{
    for (size_t i = 0; i < 2; i++)
        c->polls[i] = (struct pollfd){.fd = fds[i], .events = POLLIN};
    for (size_t i = 0; i < c->count; i++) {
        jobq__stream *s = &c->streams[i];
        const int64_t left_ms = wait_of(c, s, now_ms);

        c->polls[2 + i] =
            (struct pollfd){.fd = left_ms || s->held.n ? -1 : s->fd, .events = POLLIN};
        s->running = running_of(c, s);
        if (left_ms && left_ms < wait_ms)
            wait_ms = left_ms;
    }
    watch_output(c, &c->logger->out, 0);
    watch_output(c, &c->logger->err, 1);
    watch_output(c, &c->logger->pass, 2);
    return wait_ms;
}

static bool read_streams(jobq__capture *c, bool dispatchers)
{
    bool received = false;

    for (size_t i = 0; i < c->count; i++) {
        jobq__stream *s = &c->streams[i];

        if ((s->slot == JOBQ__CAPTURE_DISPATCHER) != dispatchers || c->polls[2 + i].fd < 0)
            continue;
        if (is_readable(c, i))
            received = read_stream(c, s) || received;
        else
            flush_partial_line(c, s, s->running);
    }
    return received;
}

/* Polls once and forwards the available output. Returns true if any data was read. */
static bool poll_streams(jobq__capture *c, const int fds[2], int64_t wait_ms)
{
    int64_t now_ms = jobq__clock_mono_ms();
    bool received;

    wait_ms = prepare(c, fds, now_ms, wait_ms);
    if (poll(c->polls, 2 + c->count + JOBQ__OUTPUTS, (int)wait_ms) < 0)
        return false;
    received = read_streams(c, true);
    if (received)
        measure_backlog(c);
    received = read_streams(c, false) || received;
    now_ms = jobq__clock_mono_ms();
    pass_held(c, now_ms);
    jobq__logger_flush(c->logger, now_ms);
    return received;
}

void jobq__capture_wait(jobq__capture *c, const int fds[2], int64_t until_ms)
{
    int64_t now_ms = jobq__clock_mono_ms();

    do {
        c->polls[0].revents = c->polls[1].revents = 0;
        poll_streams(c, fds, now_ms < until_ms ? until_ms - now_ms : 0);
        now_ms = jobq__clock_mono_ms();
    } while (now_ms < until_ms && !c->polls[0].revents && !c->polls[1].revents);
}

/* Does not wait for end of file, because a subprocess could keep a pipe open indefinitely. */
void jobq__capture_finish(jobq__capture *c)
{
    static const int none[2] = {-1, -1};
    const int64_t end_ms = jobq__clock_mono_ms() + FINISH_MS;
    bool received = true;

    measure_backlog(c);
    while (jobq__clock_mono_ms() < end_ms && (received || c->holds || has_backlog(c)))
        received = poll_streams(c, none, received ? 0 : FINISH_POLL_MS);
    for (size_t i = 0; i < c->count; i++)
        if (c->streams[i].fd >= 0)
            jobq__stream_end_line(c, &c->streams[i]);
    jobq__streams_close_all(c);
}
