/* SPDX-License-Identifier: MIT
 *
 * A long line may take several writes, so each file should be written from only one buffer, and by
 * only one process.
 */
#include "worker/log/destinations.h"

#include <unistd.h>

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
    /* A full buffer drops lines. The notice about that keeps its format. */
    out->format_dropped = direct->format_dropped;
    out->format_user_data = direct->format_user_data;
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
    out->dropped = relayed.dropped;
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
