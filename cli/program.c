/* SPDX-License-Identifier: MIT
 *
 * Runs the external program of `jobqueue work --exec` for one job. Its stdin is an anonymous file,
 * so the worker never blocks on writing the payload. Its stderr is relayed through a pipe to
 * capture the last line. One poll loop waits for output, exit and interrupts.
 */
#include <errno.h>
#include <fcntl.h>
#include <jobqueue/sys/array.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "exec.h"

enum { BUFFER_SIZE = 4096, FALLBACK_POLL_MS = 20 };

/* ---- starting -------------------------------------------------------------------------------- */

/* Finds and starts the external program that handles a job. Where the system allows it, the program
 * is started through a wrapper that makes it die with the worker. */

/* Returns 0 if the file can be executed, or else an errno value. */
static int check_program(const char *path)
{
    struct stat st;

    if (stat(path, &st) != 0)
        return errno;
    if (S_ISDIR(st.st_mode))
        return EISDIR;
    return access(path, X_OK) == 0 ? 0 : errno;
}

static const char *next_directory(const char *list)
{
    const char *colon = strchr(list, ':');

    return colon ? colon + 1 : NULL;
}

int program_find(const char *name, char *path, size_t size)
{
    const char *dirs = getenv("PATH");
    int error = ENOENT, rc;

    if (strchr(name, '/')) {
        if ((size_t)snprintf(path, size, "%s", name) >= size)
            return ENAMETOOLONG;
        return check_program(path);
    }

    if (!dirs || !*dirs)
        dirs = "/usr/local/bin:/usr/bin:/bin";
    for (const char *p = dirs; p; p = next_directory(p)) {
        int n = (int)strcspn(p, ":");
        const char *separator = n ? "/" : "./"; /* an empty entry means the current directory */

        if ((size_t)snprintf(path, size, "%.*s%s%s", n, p, separator, name) >= size)
            continue;
        rc = check_program(path);
        if (rc == 0)
            return 0;
        if (rc == EACCES)
            error = EACCES; /* as in execvp, this is reported if no later directory has it */
    }
    return error;
}

/* Keeps the program from inheriting the signals that the worker blocks or ignores. */
static int reset_signals(posix_spawnattr_t *attr)
{
    sigset_t none, all;

    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_setsigmask(attr, &none);
    posix_spawnattr_setsigdefault(attr, &all);
    return posix_spawnattr_setflags(attr, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
}

static const char self_exe[] = "/proc/self/exe";
static const char wrapper_option[] = "--exec-child";

/* Runs as "jobqueue --exec-child PARENT_PID PATH ARG...". This wrapper sets the parent-death
 * signal, which persists across execv. Without it, the program would outlive a killed worker and
 * run concurrently with the job's retry. */
int program_run_wrapper(int argc, char **argv)
{
    enum { OPTION = 1, PARENT_PID, PATH, FIRST_ARG };

    if (argc <= FIRST_ARG || strcmp(argv[OPTION], wrapper_option) != 0)
        return -1;
    os_kill_on_parent_exit();
    /* The worker died before the signal was requested, so the kernel will not send it. */
    if (getppid() != (pid_t)strtol(argv[PARENT_PID], NULL, 10))
        raise(SIGKILL);
    execv(argv[PATH], argv + FIRST_ARG);
    fprintf(stderr, "could not start %s: %s\n", argv[PATH], strerror(errno));
    return 127; /* as in a shell */
}

/* Like posix_spawn, but starts the program through the wrapper above. Without /proc the wrapper
 * cannot be found, so the program is started directly. */
static int spawn_wrapped(pid_t *pid_out, const char *path,
                         const posix_spawn_file_actions_t *actions, const posix_spawnattr_t *attr,
                         char *const *args, char *const *env)
{
    char parent[24];
    const char *const wrapper[] = {self_exe, wrapper_option, parent, path};
    size_t n = 0;
    char **all;
    int rc;

    if (!os_can_kill_on_parent_exit || access(self_exe, X_OK) != 0)
        return posix_spawn(pid_out, path, actions, attr, args, env);
    while (args[n])
        n++;
    all = malloc(sizeof(wrapper) + (n + 1) * sizeof(*all));
    if (!all)
        return ENOMEM;
    snprintf(parent, sizeof(parent), "%ld", (long)getpid());
    memcpy(all, wrapper, sizeof(wrapper));
    memcpy(all + JOBQ_ARRAY_LENGTH(wrapper), args, (n + 1) * sizeof(*all));
    rc = posix_spawn(pid_out, self_exe, actions, attr, all, env);
    free(all);
    return rc;
}

/* Starts the program with `in` as its stdin and `err` as its stderr. Returns 0 or an errno value.
 * The program stays in this process group, because the master kills the group on a timeout. */
static int spawn_program(const char *path, char *const *args, char *const *env, int in, int err,
                         pid_t *pid_out)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    int rc = posix_spawn_file_actions_init(&actions);

    if (rc)
        return rc;
    rc = posix_spawnattr_init(&attr);
    if (rc == 0) {
        rc = reset_signals(&attr);
        rc = rc ? rc : posix_spawn_file_actions_adddup2(&actions, in, STDIN_FILENO);
        rc = rc ? rc : posix_spawn_file_actions_adddup2(&actions, err, STDERR_FILENO);
        rc = rc ? rc : spawn_wrapped(pid_out, path, &actions, &attr, args, env);
        posix_spawnattr_destroy(&attr);
    }
    posix_spawn_file_actions_destroy(&actions);
    return rc;
}

/* ---- interrupt wakeup ------------------------------------------------------------------------ */

static volatile sig_atomic_t wakeup_write_fd = -1;
static int wakeup_read_fd = -1;
static pid_t wakeup_owner; /* the process that created the pipe */

/* Called from a signal handler when the job may have timed out or been asked to stop. */
void program_interrupt(void *user_data)
{
    int saved_errno = errno;

    (void)user_data;
    if (wakeup_write_fd >= 0) {
        ssize_t ignored = write(wakeup_write_fd, "!", 1);

        (void)ignored; /* if the pipe is full, a wakeup is already pending */
    }
    errno = saved_errno;
}

/* Creates the pipe through which program_interrupt() wakes the poll loop. A forked worker process
 * creates its own instead of using an inherited one, so that it receives only its own
 * interrupts. */
static void open_wakeup_pipe(void)
{
    int fds[2];

    if (wakeup_owner == getpid() || os_pipe(fds, O_NONBLOCK) != 0)
        return;
    wakeup_owner = getpid();
    wakeup_read_fd = fds[0];
    wakeup_write_fd = fds[1];
}

/* ---- stdin ----------------------------------------------------------------------------------- */

static bool write_all(int fd, const char *p, size_t n)
{
    while (n) {
        ssize_t wrote = write(fd, p, n);

        if (wrote < 0 && errno == EINTR)
            continue;
        if (wrote <= 0)
            return false;
        p += wrote;
        n -= (size_t)wrote;
    }
    return true;
}

/* Copies the payload into a file without a name. Returns its descriptor, or -1. */
static int create_input_file(const char *p, size_t n)
{
    int fd = os_anonymous_file();

    if (fd < 0)
        return -1;
    if (!write_all(fd, p, n)) {
        close(fd);
        return -1;
    }
    lseek(fd, 0, SEEK_SET);
    return fd;
}

/* ---- stderr relay ---------------------------------------------------------------------------- */

typedef struct {
    int fd;                    /* read end, or -1 after EOF */
    char pending[BUFFER_SIZE]; /* incomplete line */
    size_t n;
} error_stream;

static bool is_whitespace(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* Keeps a line for the job's error message, without trailing whitespace. Ignores a blank line. */
static void save_last_line(program_result *result, const char *p, size_t n)
{
    while (n && is_whitespace(p[n - 1]))
        n--;
    if (n == 0)
        return;
    result->last_line_n = n < sizeof(result->last_line) ? n : sizeof(result->last_line);
    memcpy(result->last_line, p, result->last_line_n);
}

/* Writes the complete lines to our stderr, or the whole buffer if one line fills it. `added` bytes
 * have just been read. */
static void forward_lines(error_stream *stream, size_t added, program_result *result)
{
    size_t complete_n = 0; /* the bytes up to and including the last newline */

    stream->n += added;
    for (size_t i = stream->n - added; i < stream->n; i++)
        if (stream->pending[i] == '\n') {
            save_last_line(result, stream->pending + complete_n, i - complete_n);
            complete_n = i + 1;
        }
    if (complete_n == 0 && stream->n == sizeof(stream->pending)) {
        save_last_line(result, stream->pending, stream->n);
        complete_n = stream->n;
    }
    write_all(STDERR_FILENO, stream->pending, complete_n);
    stream->n -= complete_n;
    memmove(stream->pending, stream->pending + complete_n, stream->n);
}

static void read_stderr(error_stream *stream, program_result *result)
{
    while (stream->fd >= 0) {
        ssize_t n =
            read(stream->fd, stream->pending + stream->n, sizeof(stream->pending) - stream->n);

        if (n > 0) {
            forward_lines(stream, (size_t)n, result);
        } else if (n == 0) {
            close(stream->fd);
            stream->fd = -1;
        } else if (errno != EINTR) {
            return;
        }
    }
}

static void finish_stderr(error_stream *stream, program_result *result)
{
    read_stderr(stream, result);
    save_last_line(result, stream->pending, stream->n);
    write_all(STDERR_FILENO, stream->pending, stream->n);
    if (stream->n)
        write_all(STDERR_FILENO, "\n", 1);
    if (stream->fd >= 0)
        close(stream->fd); /* a descendant of the program still has the write end open */
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Returns whether the program has exited, and if so stores its status. If SIGCHLD was inherited as
 * ignored, the kernel discards the status and waitpid gives ECHILD. Success cannot be confirmed
 * then, so that is reported like a failure to start. */
static bool try_reap(pid_t pid, program_result *result)
{
    pid_t rc = waitpid(pid, &result->status, WNOHANG);

    if (rc < 0 && errno == ECHILD)
        result->start_errno = ECHILD;
    return rc == pid || (rc < 0 && errno == ECHILD);
}

/* Forwards an interrupt (a timeout or a stop request) as SIGTERM. The master sends SIGKILL if that
 * is not enough. */
static void forward_interrupt(jobq_job *job, pid_t pid, program_result *result)
{
    char drained[64];
    int interrupt;

    while (wakeup_read_fd >= 0 && read(wakeup_read_fd, drained, sizeof(drained)) > 0)
        continue; /* drain before checking, so that no wakeup is lost */
    interrupt = jobq_job_interrupted(job);
    if (interrupt == JOBQ_INTERRUPT_NONE)
        return;
    result->interrupt = interrupt;
    kill(pid, SIGTERM);
}

/* Relays stderr and interrupts until the program exits. If there is no descriptor to announce the
 * exit or an interrupt, the loop checks for them every FALLBACK_POLL_MS. */
static void wait_for_exit(jobq_job *job, pid_t pid, error_stream *errors, program_result *result)
{
    int pidfd = os_process_fd(pid);

    while (!try_reap(pid, result)) {
        struct pollfd fds[] = {
            {pidfd, POLLIN, 0}, {errors->fd, POLLIN, 0}, {wakeup_read_fd, POLLIN, 0}};

        forward_interrupt(job, pid, result);
        poll(fds, JOBQ_ARRAY_LENGTH(fds),
             pidfd >= 0 && wakeup_read_fd >= 0 ? -1 : FALLBACK_POLL_MS);
        read_stderr(errors, result);
    }
    if (pidfd >= 0)
        close(pidfd);
}

void program_run(jobq_job *job, const char *path, char *const *args, char *const *env,
                 const char *input, size_t n, program_result *result)
{
    error_stream errors = {.fd = -1};
    int stdin_fd = create_input_file(input, n);
    int stderr_pipe[2] = {-1, -1};
    pid_t pid = -1;

    memset(result, 0, sizeof(*result));
    open_wakeup_pipe();
    if (stdin_fd < 0 || os_pipe(stderr_pipe, 0) != 0)
        result->start_errno = errno;
    else
        result->start_errno = spawn_program(path, args, env, stdin_fd, stderr_pipe[1], &pid);
    if (stdin_fd >= 0)
        close(stdin_fd);
    if (stderr_pipe[1] >= 0)
        close(stderr_pipe[1]);

    errors.fd = stderr_pipe[0];
    if (result->start_errno == 0) {
        fcntl(errors.fd, F_SETFL, O_NONBLOCK);
        wait_for_exit(job, pid, &errors, result);
    }
    finish_stderr(&errors, result);
}
