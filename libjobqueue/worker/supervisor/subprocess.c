/* SPDX-License-Identifier: MIT */
#include "worker/supervisor/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/launch.h"
#include "util/os/platform.h"
#include "util/str.h"
#include "worker/process/signals.h"
#include "worker/process/spawn.h"

enum { EXIT_CANNOT_EXECUTE = 127 }; /* as in a shell */

/* What these signals mean to a worker. For a restart, it finishes its running jobs and exits. */
enum { PAUSE_SIGNAL = SIGUSR2, RESTART_SIGNAL = SIGHUP };

/* ---- executing the command line -------------------------------------------------------------- */

/* Closes all descriptors except the standard streams, the two given ones, and those that this
 * process was started with. The latter are tracked only below JOBQ__LAUNCH_FD_LIMIT. */
static void close_other_fds(int keep, int keep_too)
{
    const int highest_given = keep > keep_too ? keep : keep_too;
    const int last_to_check =
        highest_given > JOBQ__LAUNCH_FD_LIMIT ? highest_given : JOBQ__LAUNCH_FD_LIMIT;

    for (int fd = STDERR_FILENO + 1; fd <= last_to_check; fd++)
        if (fd != keep && fd != keep_too && !jobq__launch_inherited(fd))
            close(fd);
    jobq__os_close_range((unsigned)last_to_check + 1, ~0U);
}

/* In its own process group, the new worker gets a terminal's signals only once, from its parent.
 * As a background group it must not read from the terminal. */
static void leave_terminal(void)
{
    const int null = isatty(STDIN_FILENO) == 1 ? open("/dev/null", O_RDONLY) : -1;

    setpgid(0, 0);
    if (null >= 0)
        dup2(null, STDIN_FILENO);
}

typedef struct {
    const char *directory, *program;
    char **arguments, **environment;
    pid_t parent;
    int fd;        /* stays open in the new worker */
    int errors[2]; /* carries errno to the parent; a successful exec closes it */
} launch_params;

/* Runs after a fork of a process that may have threads, so it allocates nothing. */
static _Noreturn void execute(const launch_params *launch)
{
    leave_terminal();
    close_other_fds(launch->fd, launch->errors[1]);
    fcntl(launch->fd, F_SETFD, 0); /* clears FD_CLOEXEC */
    if (JOBQ__LINUX)               /* elsewhere this uses a thread, which would not survive exec */
        jobq__os_kill_on_parent_exit();
    jobq__signals_reset_for_exec();
    environ = launch->environment;
    /* If the parent has died already, nothing would ever stop the new worker. */
    if (getppid() == launch->parent && jobq__spawn_enter_directory(launch->directory))
        execvp(launch->program, launch->arguments);

    if (write(launch->errors[1], &errno, sizeof(errno)) < 0)
        _exit(1);
    _exit(EXIT_CANNOT_EXECUTE);
}

/* Returns the pid once the exec has succeeded, or -1 with errno set. */
static pid_t fork_and_execute(launch_params *launch)
{
    sigset_t all, before;
    int error = 0;
    pid_t pid;

    if (jobq__os_socket_pair(launch->errors) != 0)
        return -1;

    /* The new process must not run this process's signal handlers before it has reset them. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid = fork();
    if (pid == 0)
        execute(launch);
    error = pid < 0 ? errno : 0;

    /* The read returns nothing after a successful exec, and otherwise the new process's errno. */
    close(launch->errors[1]);
    if (pid > 0 && read(launch->errors[0], &error, sizeof(error)) > 0)
        waitpid(pid, NULL, 0);
    close(launch->errors[0]);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    errno = error;
    return error ? -1 : pid;
}

/* Starts a new worker as a subprocess in its own process group. It gets the command, environment
 * and descriptors that this process was started with (util/os/launch.h), and default signal
 * handling. `variable` ("NAME=value") is added to its environment, and `fd` stays open. On Linux it
 * is killed if this process dies. Returns its pid, or -1 after setting the error. */
static pid_t spawn_worker(const char *directory, char *variable, int fd)
{
    launch_params launch = {.directory = directory,
                            .environment = jobq__launch_environment(variable),
                            .fd = fd,
                            .parent = getpid()};
    pid_t pid = -1;

    launch.arguments = jobq__launch_command(&launch.program);
    if (!launch.arguments || !launch.environment) {
        jobq__error_set(JOBQ_EIO, "the command line of this process is not known");
    } else {
        pid = fork_and_execute(&launch);
        if (pid < 0)
            jobq__error_set(JOBQ_EIO, "cannot execute %s in %s: %s", launch.program, directory,
                            strerror(errno));
    }
    jobq__free(launch.arguments);
    jobq__free(launch.environment);
    return pid;
}

/* ---- the channel ----------------------------------------------------------------------------- */

static void write_signal_byte(const jobq__subprocess *process, int signal_number)
{
    const char byte = (char)signal_number;

    send(process->fd, &byte, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
}

int jobq__subprocess_start(jobq__subprocess *process, const char *pool, const char *directory,
                           bool paused)
{
    char variable[256];
    int ends[2];

    if (jobq__os_socket_pair(ends) != 0)
        return jobq__error_set(JOBQ_EIO, "cannot create a socket pair: %s", strerror(errno));
    process->fd = ends[0];
    jobq__format(variable, sizeof(variable), JOBQ__CHANNEL_VARIABLE "=%d %d %u %s", ends[1],
                 (int)getpid(), (unsigned)process->instance, pool);
    if (paused)
        write_signal_byte(process, PAUSE_SIGNAL); /* the worker reads this before its first job */
    process->pid = spawn_worker(directory, variable, ends[1]);
    close(ends[1]);
    if (process->pid < 0)
        close(ends[0]);
    return process->pid < 0 ? JOBQ_EIO : 0;
}

/* Takes one complete line from the socket, and removes its newline. */
static bool read_line(int fd, char line[JOBQ__CHANNEL_LINE_SIZE])
{
    const ssize_t n = recv(fd, line, JOBQ__CHANNEL_LINE_SIZE, MSG_PEEK | MSG_DONTWAIT);
    char *end = n > 0 ? memchr(line, '\n', (size_t)n) : NULL;

    if (!end || recv(fd, line, (size_t)(end + 1 - line), MSG_DONTWAIT) < 0)
        return false;
    *end = '\0';
    return true;
}

static void read_report(jobq__subprocess *process, const char *text)
{
    process->flags = strtoll(text, NULL, 10);
    process->last_report_at_ms = jobq__clock_mono_ms();
}

static void handle_message(jobq__subprocess *process, const char *keyword, char *text)
{
    if (strcmp(keyword, "file") == 0 && process->files)
        jobq__watch_list_add(process->files, text);
    else if (strcmp(keyword, "pools") == 0)
        jobq__format(process->configured_pools, sizeof(process->configured_pools), "%s", text);
    else if (strcmp(keyword, "report") == 0)
        read_report(process, text);
}

void jobq__subprocess_read(jobq__subprocess *process)
{
    char line[JOBQ__CHANNEL_LINE_SIZE];

    while (read_line(process->fd, line)) {
        char *space = strchr(line, ' ');

        if (!space)
            continue;
        *space = '\0';
        handle_message(process, line, space + 1);
    }
}

bool jobq__is_stop_signal(int signal_number)
{
    return signal_number == SIGTERM || signal_number == SIGINT || signal_number == SIGQUIT;
}

/* A worker sends its first report once the application has loaded. Every report has some flag. */
static bool has_loaded(const jobq__subprocess *process)
{
    return process->flags != 0;
}

static void kill_with_descendants(jobq__subprocess *process)
{
    process->killed_while_loading = true;
    kill(-process->pid, SIGKILL);
    kill(process->pid, SIGKILL); /* it may not have created its process group yet */
}

/* The kill cannot hit a running job. A worker sends its first report, then reads the socket, and
 * only then takes jobs. This function writes the signal before it looks for a report, so a worker
 * that finishes loading just before the kill finds the signal and takes no job. */
void jobq__subprocess_signal(jobq__subprocess *process, int signal_number)
{
    write_signal_byte(process, signal_number);
    jobq__subprocess_read(process);
    if (process->flags & JOBQ__REPORT_INLINE) {
        /* An inline worker runs the jobs itself and does not read the socket, so it needs a real
         * signal. For a restart it gets SIGQUIT, because it would ignore SIGHUP under nohup. */
        kill(process->pid, signal_number == RESTART_SIGNAL ? SIGQUIT : signal_number);
    } else if (has_loaded(process)) {
        kill(process->pid, SIGCHLD); /* wakes it, so that it reads the socket */
    } else if (signal_number == RESTART_SIGNAL || jobq__is_stop_signal(signal_number)) {
        kill_with_descendants(process);
    }
}
