/* SPDX-License-Identifier: MIT
 *
 * The command-line interface, shared by the `jobqueue` program and the language bindings. The
 * caller only has to implement the `work` command.
 */
#ifndef JOBQUEUE_SYS_CONSOLE_H
#define JOBQUEUE_SYS_CONSOLE_H

#include <jobqueue/worker.h>

JOBQ_BEGIN_DECLS

/* Describes the calling program. Zero-initialise it and set `size` to sizeof(jobq_console). */
typedef struct {
    size_t size;
    const char *program; /* program name in usage messages, such as "jobqueue" */
    void *user_data;
    /* `source_option` is the name of the option that tells the `work` command where the application
     * is, such as "bootstrap" for --bootstrap=FILE. `source_placeholder` ("FILE") and `source_help`
     * describe it in the help.
     *
     * Set `ready_worker` instead if the application has already created a worker. That worker has
     * its own queue handle, so --dsn is a usage error. `work CONNECTION` points the handle at the
     * named connection with jobq_queue_select. */
    const char *source_option, *source_placeholder, *source_help;
    jobq_worker *ready_worker;
    /* Loads the application that `source` names, before the callback `work` is called. NULL if that
     * callback does the loading. The command `forget`, which deletes jobs, also calls it to get the
     * application's queue handle.
     *
     * If `dsn` is not NULL, make it the default of the application's queues, because a worker of
     * another store is a usage error. A restart that is requested during the loading is not missed.
     *
     * Returns 0 after setting *worker_out, and otherwise an exit code or a negative error code. */
    int (*load)(void *user_data, const char *source, const char *dsn, jobq_worker **worker_out);
    /* Implements the `work` command; NULL if the program has none. `source` is the value of
     * `source_option`, and `overrides` contains the worker options from the command line. `source`
     * and `dsn` may be NULL, and `count` may be 0. Returns the exit code, or a negative error code
     * described by jobq_error_last. */
    int (*work)(void *user_data, const char *source, const char *dsn, const char *const *queues,
                size_t count, const jobq_conf *overrides);
    /* An extra line for --version, such as "php 8.2.33". May be NULL. */
    const char *runtime;
    /* Makes `work --max-jobs` and `--max-time` count for each child process separately, as a
     * framework's own command does. The worker still stops when a child reaches the limit. Requires
     * `ready_worker`. */
    bool limits_per_child;
} jobq_console;

/* Runs the command in `argv`, where argv[0] is the program name. Writes to stdout and stderr and
 * returns the exit code (see "jobqueue help COMMAND"). Does not return in a worker's child
 * process. @since 0.1 */
JOBQ_API int jobq_console_main(const jobq_console *console, int argc, char *const *argv);

/* jobq_console_loaded registers a source file that `work --reload` watches for changes. Any process
 * of the worker may call it, even repeatedly. It does nothing unless --reload is active, which
 * jobq_console_reloads reports. @since 0.1 */
JOBQ_API void jobq_console_loaded(const char *path, size_t n);
JOBQ_API bool jobq_console_reloads(void);

/* Parses a duration as the commands do, for a framework's own commands. Returns 0, or JOBQ_EINVAL
 * with a message that names `option`. @since 0.1 */
JOBQ_API int jobq_console_parse_duration(const char *option, const char *text, double *seconds_out);

JOBQ_END_DECLS
#endif
