/* SPDX-License-Identifier: MIT
 *
 * Finds and starts the external program that handles a job. Where the system allows it, the program
 * is started through a wrapper that makes it die with the worker.
 */
#include <errno.h>
#include <jobqueue/sys/array.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "exec.h"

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

int program_spawn(const char *path, char *const *args, char *const *env, int in, int err,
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
