/* SPDX-License-Identifier: MIT
 *
 * The parent process of `work --reload`, which runs the worker as its child. It forwards signals to
 * the child and watches the files that the child reports. When one changes, it stops the child with
 * SIGTERM and starts a new one. If the child fails to load its code, the parent waits for the next
 * change.
 */
#include "console/reload/reload.h"

#include <errno.h>
#include <fcntl.h>
#include <jobqueue/sys/array.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "console/format/print.h"
#include "util/clock.h"
#include "util/platform.h"

enum { POLL_MS = 300, PATH_SIZE = 8192, SIGNAL_EXIT_BASE = 128 };
enum { KEEP_RUNNING = -1 }; /* returned instead of an exit code for the parent */

static const int stop_signals[] = {SIGTERM, SIGINT, SIGQUIT, SIGHUP};
static const int forwarded_signals[] = {SIGUSR1, SIGUSR2, SIGCONT};
enum {
    STOP_SIGNAL_COUNT = JOBQ_ARRAY_LENGTH(stop_signals),
    FORWARDED_SIGNAL_COUNT = JOBQ_ARRAY_LENGTH(forwarded_signals)
};

typedef struct {
    jobq__cli *cli;
    jobq__watch_list files;
    sigset_t signals;
    int signal_fd, pipe_fd;   /* the pipe comes from the child, and may be -1 */
    char received[PATH_SIZE]; /* partially received path */
    size_t received_n;
    pid_t child_pid;          /* 0 if no child is running */
    bool loaded;              /* the child has reported at least one loaded file */
    bool first_start;         /* the child has not been restarted yet */
    bool restarting, exiting; /* a file change or a signal is stopping the child */
    bool changed;             /* a file changed and may still be being written */
} reloader;

/* ---- the child ------------------------------------------------------------------------------- */

/* Creates the pipe. The child's end raises no SIGPIPE if the parent has exited. */
static int open_pipe(int fds_out[2])
{
    int fds[2];

    if (jobq__os_pipe(fds) != 0)
        return -1;
    fds_out[0] = fds[0];
    fds_out[1] = jobq__os_pipe_writer(fds[1]);
    close(fds[1]);
    if (fds_out[1] < 0)
        close(fds[0]);
    return fds_out[1] < 0 ? -1 : 0;
}

static int report_spawn_error(const reloader *r, const char *cause)
{
    jobq__cli_error(r->cli, "--reload: cannot start the worker: %s", cause);
    return JOBQ__EXIT_FAILED;
}

static int start_child(reloader *r)
{
    const char *path;
    int fds[2];

    if (open_pipe(fds) != 0)
        return report_spawn_error(r, strerror(errno));
    jobq__watch_list_poll(&r->files, &path); /* earlier changes need no further restart */
    r->changed = r->loaded = r->restarting = false;
    r->received_n = 0;
    fflush(NULL);
    r->child_pid = jobq__reload_spawn(fds[1]);
    close(fds[1]);
    if (r->child_pid < 0) {
        r->child_pid = 0;
        close(fds[0]);
        return report_spawn_error(r, jobq_error_message(jobq_error_last()));
    }
    r->pipe_fd = fds[0];
    return 0;
}

static void watch_received_paths(reloader *r)
{
    char *begin = r->received, *end;

    while ((end = memchr(begin, '\n', r->received_n)) != NULL) {
        jobq__watch_list_add(&r->files, begin, (size_t)(end - begin));
        r->loaded = true;
        r->received_n -= (size_t)(end + 1 - begin);
        begin = end + 1;
    }
    memmove(r->received, begin, r->received_n);
    if (r->received_n == sizeof(r->received))
        r->received_n = 0; /* discard an overlong path */
}

static void read_paths(reloader *r)
{
    ssize_t n = 1;

    while (r->pipe_fd >= 0 && n > 0) {
        n = read(r->pipe_fd, r->received + r->received_n, sizeof(r->received) - r->received_n);
        if (n > 0) {
            r->received_n += (size_t)n;
            watch_received_paths(r);
        } else if (n == 0) {
            close(r->pipe_fd); /* all writers have exited */
            r->pipe_fd = -1;
        }
    }
}

static int decode_status(int status)
{
    return WIFSIGNALED(status) ? SIGNAL_EXIT_BASE + WTERMSIG(status) : WEXITSTATUS(status);
}

/* Decides whether the parent exits too, after the child has exited by itself. Otherwise the parent
 * waits for a file change, which may fix the problem.
 * - Success: exit.
 * - A usage or configuration error: exit on the first start, and wait after a restart.
 * - Any other failure before the child reported a loaded file: wait.
 * - A code of 128 or more, which means a signal or a PHP fatal error (255): wait.
 * - Any other failure: exit. */
static bool should_exit_too(const reloader *r, int code)
{
    if (code == JOBQ__EXIT_USAGE)
        return r->first_start;
    return code == JOBQ__EXIT_OK || (r->loaded && code < SIGNAL_EXIT_BASE);
}

static int handle_child_exit(reloader *r, int status)
{
    const int code = decode_status(status);

    read_paths(r);
    if (r->pipe_fd >= 0)
        close(r->pipe_fd);
    r->pipe_fd = -1;
    r->child_pid = 0;
    if (r->exiting)
        return code;
    if (!r->restarting && should_exit_too(r, code))
        return code;
    r->first_start = false;
    if (r->restarting)
        return start_child(r) ? JOBQ__EXIT_FAILED : KEEP_RUNNING;
    jobq__cli_notice(
        r->cli, "the worker exited with code %d; waiting for a file change to restart it", code);
    return KEEP_RUNNING;
}

/* If SIGCHLD was inherited as ignored, the kernel discards the status and waitpid gives ECHILD. */
static int reap_child(reloader *r)
{
    int status = 0;
    pid_t reaped = r->child_pid ? waitpid(r->child_pid, &status, WNOHANG) : 0;

    return reaped > 0 || (reaped < 0 && errno == ECHILD) ? handle_child_exit(r, status)
                                                         : KEEP_RUNNING;
}

/* ---- signals --------------------------------------------------------------------------------- */

static bool is_stop_signal(int signal)
{
    for (size_t i = 0; i < STOP_SIGNAL_COUNT; i++)
        if (stop_signals[i] == signal)
            return true;
    return false;
}

/* During a restart the child has already received SIGTERM. The first stop signal is then not
 * forwarded, because a second one would interrupt running jobs. */
static void forward_signal(reloader *r, int signal)
{
    const bool first_stop = is_stop_signal(signal) && !r->exiting;

    r->exiting = r->exiting || is_stop_signal(signal);
    if (r->child_pid && !(first_stop && r->restarting))
        kill(r->child_pid, signal);
}

static int handle_signals(reloader *r)
{
    int received;

    while ((received = jobq__os_signal_wait(&r->signals, 0)) > 0)
        if (received != SIGCHLD)
            forward_signal(r, received);
    return r->exiting && !r->child_pid ? JOBQ__EXIT_OK : reap_child(r);
}

static int open_signals(sigset_t *set, sigset_t *saved_mask)
{
    sigemptyset(set);
    sigaddset(set, SIGCHLD);
    for (size_t i = 0; i < STOP_SIGNAL_COUNT; i++)
        sigaddset(set, stop_signals[i]);
    for (size_t i = 0; i < FORWARDED_SIGNAL_COUNT; i++)
        sigaddset(set, forwarded_signals[i]);
    pthread_sigmask(SIG_BLOCK, set, saved_mask);
    return jobq__os_signal_fd(set);
}

/* ---- changes --------------------------------------------------------------------------------- */

/* Restarts only after a poll finds no further changes, because editors and checkouts write in
 * several steps. */
static int poll_changes(reloader *r)
{
    const char *path = NULL;

    if (jobq__watch_list_poll(&r->files, &path)) {
        if (!r->changed && !r->restarting && !r->exiting)
            jobq__cli_notice(r->cli, "%s has changed: %s", path,
                             r->child_pid ? "restarting the worker after its running jobs finish"
                                          : "restarting the worker");
        r->changed = true;
        return KEEP_RUNNING;
    }
    if (!r->changed || r->restarting || r->exiting)
        return KEEP_RUNNING;
    if (!r->child_pid)
        return start_child(r) ? JOBQ__EXIT_FAILED : KEEP_RUNNING;
    r->restarting = true;
    kill(r->child_pid, SIGTERM);
    return KEEP_RUNNING;
}

static int run_loop(reloader *r)
{
    int64_t next_poll_ms = jobq__clock_mono_ms() + POLL_MS, remaining_ms;
    int code = start_child(r) ? JOBQ__EXIT_FAILED : KEEP_RUNNING;

    while (code < 0) {
        struct pollfd fds[] = {{r->signal_fd, POLLIN, 0}, {r->pipe_fd, POLLIN, 0}};

        remaining_ms = next_poll_ms - jobq__clock_mono_ms();
        if (poll(fds, 2, remaining_ms > 0 ? (int)remaining_ms : 0) < 0 && errno != EINTR)
            return JOBQ__EXIT_FAILED;
        read_paths(r);
        code = handle_signals(r);
        if (code < 0 && jobq__clock_mono_ms() >= next_poll_ms) {
            code = poll_changes(r);
            next_poll_ms = jobq__clock_mono_ms() + POLL_MS;
        }
    }
    return code;
}

int jobq__reload_run(jobq__cli *cli)
{
    reloader r = {.cli = cli, .pipe_fd = -1, .first_start = true};
    const char *const entry_files[] = {cli->program_file, cli->parsed.source};
    sigset_t saved_mask;
    int code;

    for (size_t i = 0; i < 2; i++)
        if (entry_files[i])
            jobq__watch_list_add(&r.files, entry_files[i], strlen(entry_files[i]));
    r.signal_fd = open_signals(&r.signals, &saved_mask);
    code = run_loop(&r);
    if (r.signal_fd >= 0)
        close(r.signal_fd);
    pthread_sigmask(SIG_SETMASK, &saved_mask, NULL);
    jobq__watch_list_free(&r.files);
    return code;
}
