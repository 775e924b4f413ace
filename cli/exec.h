/* SPDX-License-Identifier: MIT
 *
 * What the parts of `jobqueue work --exec` share.
 */
#ifndef JOBQUEUE_CLI_EXEC_H
#define JOBQUEUE_CLI_EXEC_H

#include <jobqueue/worker.h>
#include <stdbool.h>
#include <sys/types.h>

/* Implements the `work` command. Returns the exit code, or a negative library error code. */
int exec_work(void *user_data, const char *command_line, const char *dsn, const char *const *queues,
              size_t count, const jobq_conf *overrides);

/* ---- platform.c ------------------------------------------------------------------------------ */

#ifndef __linux__
extern char **environ;
#endif

/* These return close-on-exec descriptors, or -1 with errno. `flags` is 0 or O_NONBLOCK. */
int os_pipe(int fds_out[2], int flags);
int os_anonymous_file(void);
/* The descriptor is readable once the process has exited. Only Linux has one. */
int os_process_fd(pid_t pid);
/* os_kill_on_parent_exit makes this process get SIGKILL when its parent exits, even after exec.
 * Except on Linux, it does nothing, and the flag is false. */
extern const bool os_can_kill_on_parent_exit;
void os_kill_on_parent_exit(void);

/* ---- program.c ------------------------------------------------------------------------------- */

/* Resolves an executable, searching $PATH if the name has no slash. Returns 0 or an errno. */
int program_find(const char *name, char *path, size_t size);
/* Call at the start of main. The worker starts each job's program through "jobqueue --exec-child",
 * a wrapper that makes the program die when the worker dies. If this process is that wrapper, the
 * function executes the program, and returns an exit code only if that fails. In any other process
 * it returns -1. */
int program_run_wrapper(int argc, char **argv);

enum { LAST_LINE_SIZE = 1024 };

typedef struct {
    int start_errno;                /* nonzero if the program could not be started */
    int status;                     /* from waitpid */
    int interrupt;                  /* JOBQ_INTERRUPT_* received while it ran */
    char last_line[LAST_LINE_SIZE]; /* last non-blank line of stderr */
    size_t last_line_n;
} program_result;

/* Runs the program with `input` as its standard input and waits for it to exit. */
void program_run(jobq_job *job, const char *path, char *const *args, char *const *env,
                 const char *input, size_t n, program_result *result);
/* The worker's interrupt hook, which wakes program_run. Async-signal-safe. */
void program_interrupt(void *user_data);

#endif
