/* SPDX-License-Identifier: MIT
 *
 * O_NONBLOCK cannot be set, because the open file description is shared with other processes.
 * Instead the writer polls and then writes at most PIPE_BUF bytes.
 *
 * The "reader" is the program at the other end of the descriptor.
 */
#include "worker/log/output.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "util/clock.h"
#include "util/error.h"
#include "util/os/platform.h"
#include "util/str.h"

enum {
    FULL_BYTES = 128 * 1024,
    /* Without a reader, the worker's own lines are kept up to this size, and so outlast others. */
    OWN_LINES_MAX = 2 * FULL_BYTES,
    MAX_STALL_MS = 30000, /* how long a reader that makes no progress may hold up the worker */
    BURST_MS = 100,       /* a fast reader empties a full buffer within this time */
    ROTATION_CHECK_MS = 1000,
    CLOSE_WAIT_MS = 200
};

static void identify_file(jobq__output *out)
{
    struct stat st;

    memset(&out->identity, 0, sizeof(out->identity));
    out->is_file = false;
    if (fstat(out->fd, &st) != 0)
        return;
    out->identity = (jobq__fd_identity){(uint64_t)st.st_dev, (uint64_t)st.st_ino};
    out->is_file = S_ISREG(st.st_mode);
}

void jobq__output_init(jobq__output *out, int fd)
{
    memset(out, 0, sizeof(*out));
    out->fd = fd;
    identify_file(out);
}

void jobq__output_init_callback(jobq__output *out, jobq_line_function callback, void *user_data)
{
    jobq__output_init(out, -1);
    out->callback = callback;
    out->user_data = user_data;
}

static int open_file(const char *path)
{
    return open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, 0644);
}

int jobq__output_open(jobq__output *out, const char *path)
{
    int fd = open_file(path);

    if (fd < 0)
        return jobq__error_set(JOBQ_EINVAL, "cannot open output \"%s\": %s", path, strerror(errno));
    jobq__output_init(out, fd);
    out->path = path;
    return 0;
}

static void reopen_if_rotated(jobq__output *out, int64_t mono_ms)
{
    struct stat st;
    int fd;

    if (!out->path || mono_ms - out->checked_ms < ROTATION_CHECK_MS)
        return;
    out->checked_ms = mono_ms;
    if (stat(out->path, &st) == 0 && (uint64_t)st.st_ino == out->identity.inode &&
        (uint64_t)st.st_dev == out->identity.device)
        return;
    fd = open_file(out->path);
    if (fd < 0)
        return;
    close(out->fd);
    out->fd = fd;
    identify_file(out);
}

/* write() that consumes the SIGPIPE it raises. A SIGPIPE that was already pending is preserved. */
static ssize_t write_without_sigpipe(int fd, const char *p, size_t n)
{
    sigset_t pipe_set, before, pending;
    ssize_t written;
    int saved_errno;

    sigemptyset(&pipe_set);
    sigaddset(&pipe_set, SIGPIPE);
    sigpending(&pending);
    pthread_sigmask(SIG_BLOCK, &pipe_set, &before);
    written = write(fd, p, n);
    saved_errno = errno;
    if (written < 0 && saved_errno == EPIPE && !sigismember(&pending, SIGPIPE))
        while (jobq__os_signal_wait(&pipe_set, 0) < 0 && errno == EINTR)
            ;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    errno = saved_errno;
    return written;
}

static size_t pending_bytes(const jobq__output *out)
{
    return out->pending.n - out->written;
}

/* A regular file takes everything at once. Anything else gets at most PIPE_BUF bytes, ending at a
 * line boundary if possible. */
static size_t next_write_size(const jobq__output *out)
{
    const char *start = out->pending.p + out->written;
    size_t n = pending_bytes(out);
    const char *last_newline;

    if (out->is_file)
        return n;
    if (n > PIPE_BUF)
        n = PIPE_BUF;
    last_newline = jobq__memrchr(start, '\n', n);
    return last_newline ? (size_t)(last_newline - start) + 1 : n;
}

static int64_t count_lines(const char *p, size_t n)
{
    int64_t lines = 0;

    for (const char *end = p + n; p < end; p++) {
        p = memchr(p, '\n', (size_t)(end - p));
        if (!p)
            break;
        lines++;
    }
    return lines;
}

static void consume_written(jobq__output *out, size_t n)
{
    out->written += n;
    out->last_progress_ms = jobq__clock_mono_ms();
    out->is_midline = out->pending.p[out->written - 1] != '\n';
    if (pending_bytes(out) == 0) {
        out->written = 0;
        out->full_since_ms = 0;
        jobq__buf_reset(&out->pending);
    }
}

static void compact_buffer(jobq__output *out)
{
    if (out->written == 0)
        return;
    out->pending.n -= out->written;
    memmove(out->pending.p, out->pending.p + out->written, out->pending.n);
    out->written = 0;
}

/* Lines that are logged during the callback wait for the next flush. */
static void flush_to_callback(jobq__output *out)
{
    jobq__buf lines = out->pending;
    const char *p = lines.p;
    size_t left = lines.n;

    memset(&out->pending, 0, sizeof(out->pending));
    out->full_since_ms = 0;
    while (left > 0) {
        const char *end = memchr(p, '\n', left);

        if (!end)
            break;
        out->callback(out->user_data, p, (size_t)(end - p));
        left -= (size_t)(end + 1 - p);
        p = end + 1;
    }
    jobq__buf_free(&lines);
}

/* Writes until the buffer is empty, a write fails, or the descriptor is full after max_wait_ms. */
static void write_while_ready(jobq__output *out, int max_wait_ms)
{
    const int64_t end_ms = max_wait_ms ? jobq__clock_mono_ms() + max_wait_ms : 0;
    struct pollfd p = {.fd = out->fd, .events = POLLOUT};

    while (pending_bytes(out) > 0) {
        const int wait_ms = end_ms ? (int)(end_ms - jobq__clock_mono_ms()) : 0;
        ssize_t n;

        if (poll(&p, 1, wait_ms > 0 ? wait_ms : 0) <= 0 ||
            !(p.revents & (POLLOUT | POLLERR | POLLHUP | POLLNVAL)))
            return;
        n = write_without_sigpipe(out->fd, out->pending.p + out->written, next_write_size(out));
        if (n < 0 && (errno == EINTR || errno == EAGAIN))
            return;
        out->is_broken = n <= 0; /* the next flush tries again */
        if (out->is_broken)
            return;
        consume_written(out, (size_t)n);
    }
}

/* Takes (F_WRLCK) or releases (F_UNLCK) the file lock. Returns false if another process holds the
 * lock. A file that cannot be locked counts as free. */
static bool set_lock(const jobq__output *out, short type)
{
    struct flock lock = {.l_type = type, .l_whence = SEEK_SET};

    return fcntl(out->fd, F_SETLK, &lock) == 0 || (errno != EAGAIN && errno != EACCES);
}

/* Writes as much of the buffer as the reader accepts. A long line takes several writes to a pipe.
 * Workers that share the pipe hold a lock on it until the end of the line, so that no other line
 * lands in the middle. */
static void write_pending(jobq__output *out, int wait_ms)
{
    const bool needs_lock = out->shared && !out->is_file;

    for (int waited_ms = 0; needs_lock && !set_lock(out, F_WRLCK); waited_ms++) {
        if (waited_ms > wait_ms)
            return;
        /* Sleeps for 1 ms, even if wait_ms is 0. The descriptor may well be writable, so a caller
         * that polls it would otherwise spin. */
        poll(NULL, 0, 1);
    }
    write_while_ready(out, wait_ms);
    /* In the middle of a line, the lock is kept until a later call has written the rest. */
    if (needs_lock && (!out->is_midline || !jobq__output_is_pending(out)))
        set_lock(out, F_UNLCK);
}

static void report_drops(jobq__output *out)
{
    if (out->dropped == 0 || pending_bytes(out) > FULL_BYTES)
        return;
    if (out->format_dropped)
        out->format_dropped(out->format_user_data, &out->pending, out->dropped);
    else
        jobq__buf_addf(&out->pending, "%lld line%s dropped\n", (long long)out->dropped,
                       jobq__plural(out->dropped));
    if (!out->pending.failed)
        out->dropped = 0;
}

/* Makes room for n more bytes, after adding the notice about dropped lines if one is due. Returns
 * false if memory runs out. */
static bool prepare_append(jobq__output *out, size_t n)
{
    if (pending_bytes(out) == 0) /* a reader that had nothing to read has not stalled */
        out->last_progress_ms = jobq__clock_mono_ms();
    report_drops(out);
    compact_buffer(out);
    if (!out->full_since_ms && pending_bytes(out) + n > FULL_BYTES)
        out->full_since_ms = jobq__clock_mono_ms();
    if (jobq__buf_reserve(&out->pending, n))
        return true;
    out->pending.failed = false; /* the flag would make all later appends fail too */
    return false;
}

/* Tries to write first, so that a burst of lines is not mistaken for a slow reader. */
static bool exceeds(jobq__output *out, size_t max_bytes)
{
    if (pending_bytes(out) > max_bytes && !out->callback)
        write_pending(out, /* wait_ms */ 0);
    return pending_bytes(out) > max_bytes;
}

static bool must_drop(jobq__output *out, size_t max_bytes)
{
    return exceeds(out, max_bytes) && !jobq__output_awaits_reader(out, jobq__clock_mono_ms());
}

void jobq__output_line(jobq__output *out, const char *text, size_t n)
{
    if (must_drop(out, OWN_LINES_MAX) || !prepare_append(out, n + 1)) {
        out->dropped++;
        return;
    }
    jobq__buf_add(&out->pending, text, n);
    jobq__buf_addc(&out->pending, '\n');
}

void jobq__output_forward(jobq__output *out, const char *lines, size_t n)
{
    if (must_drop(out, FULL_BYTES) || !prepare_append(out, n)) {
        out->dropped += count_lines(lines, n);
        return;
    }
    jobq__buf_add(&out->pending, lines, n);
}

int64_t jobq__output_wait_ms(const jobq__output *out, int64_t mono_ms)
{
    const int64_t wait_ms = out->last_progress_ms + MAX_STALL_MS - mono_ms;

    return pending_bytes(out) <= FULL_BYTES || out->is_broken || wait_ms < 0 ? 0 : wait_ms;
}

bool jobq__output_is_pending(const jobq__output *out)
{
    return pending_bytes(out) > 0 && !out->is_broken;
}

bool jobq__output_is_full(jobq__output *out)
{
    return exceeds(out, FULL_BYTES);
}

bool jobq__output_awaits_reader(const jobq__output *out, int64_t mono_ms)
{
    return jobq__output_is_pending(out) &&
           (out->is_relay || mono_ms < out->last_progress_ms + MAX_STALL_MS);
}

bool jobq__output_is_backed_up(const jobq__output *out, int64_t mono_ms)
{
    return out->full_since_ms && mono_ms >= out->full_since_ms + BURST_MS &&
           jobq__output_awaits_reader(out, mono_ms);
}

void jobq__output_flush(jobq__output *out, int64_t mono_ms)
{
    report_drops(out);
    if (pending_bytes(out) == 0)
        return;
    if (out->callback) {
        flush_to_callback(out);
        return;
    }
    reopen_if_rotated(out, mono_ms);
    write_pending(out, /* wait_ms */ 0);
}

int64_t jobq__output_close(jobq__output *out)
{
    int64_t lost = out->dropped;

    if (out->callback)
        flush_to_callback(out);
    else
        write_pending(out, CLOSE_WAIT_MS);
    if (pending_bytes(out) > 0)
        lost += count_lines(out->pending.p + out->written, pending_bytes(out));
    jobq__buf_free(&out->pending);
    out->written = 0;
    if (out->path)
        close(out->fd);
    return lost;
}

/* ---- a worker's three outputs ---------------------------------------------------------------- */

/* A long line may take several writes, so each file should be written from only one buffer, and by
 * only one process. */

/* Whether both outputs are descriptors of the same file. A log file that was opened by its path
 * does not count, because rotation can replace it. */
static bool can_share_writer(const jobq__output *a, const jobq__output *b)
{
    return a->identity.inode && a->identity.inode == b->identity.inode &&
           a->identity.device == b->identity.device && !a->path && !b->path && !a->callback &&
           !b->callback;
}

void jobq__destinations_assign_writers(jobq__destinations *to)
{
    to->children_writer = can_share_writer(&to->children, &to->out) ? &to->out : &to->children;
    if (can_share_writer(&to->err, &to->out))
        to->err_writer = &to->out;
    else if (can_share_writer(&to->err, &to->children))
        to->err_writer = to->children_writer;
    else
        to->err_writer = &to->err;
}

static void redirect_to_pipe(jobq__output *out, jobq__output *direct, int fd)
{
    *direct = *out;
    jobq__output_init(out, fd);
    out->is_relay = true;
}

void jobq__destinations_relay(jobq__destinations *to, const int log_pipes[JOBQ__PIPE_ENDS])
{
    /* A log callback is application code, which only the master may run. The dispatcher uses stdout
     * instead if it has no pipes or the master dies. */
    if (to->out.callback)
        jobq__output_init(&to->out, STDOUT_FILENO);
    if (log_pipes[JOBQ__STDOUT_WRITE] < 0)
        return;
    redirect_to_pipe(&to->out, &to->direct_out, log_pipes[JOBQ__STDOUT_WRITE]);
    redirect_to_pipe(&to->err, &to->direct_err, log_pipes[JOBQ__STDERR_WRITE]);
    to->err_writer = &to->err;
    to->relayed = true;
}

/* Reverses redirect_to_pipe after the master has died. So that no lines are lost, it takes over
 * what the master left unread in the pipe `fd`, and then what had not been sent yet. */
static void restore_direct_output(jobq__output *out, const jobq__output *direct, int fd)
{
    jobq__output relayed = *out;
    char bytes[4096];
    ssize_t n;

    *out = *direct;
    while ((n = read(fd, bytes, sizeof(bytes))) > 0)
        jobq__output_forward(out, bytes, (size_t)n);
    jobq__output_forward(out, relayed.pending.p + relayed.written,
                         relayed.pending.n - relayed.written);
    jobq__buf_free(&relayed.pending);
}

void jobq__destinations_unrelay(jobq__destinations *to, const int log_pipes[JOBQ__PIPE_ENDS])
{
    if (!to->relayed)
        return;
    to->relayed = false;
    restore_direct_output(&to->out, &to->direct_out, log_pipes[JOBQ__STDOUT_READ]);
    restore_direct_output(&to->err, &to->direct_err, log_pipes[JOBQ__STDERR_READ]);
    jobq__destinations_assign_writers(to);
}
