/* SPDX-License-Identifier: MIT */
#include "worker/pools/spawn_worker.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/error.h"
#include "util/os/launch.h"
#include "util/os/platform.h"
#include "worker/common/signals.h"
#include "worker/common/spawn.h"

enum { EXIT_CANNOT_EXECUTE = 127 }; /* as in a shell */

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

pid_t jobq__spawn_worker(const char *directory, char *variable, int fd)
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
