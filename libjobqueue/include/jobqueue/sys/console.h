/* SPDX-License-Identifier: MIT
 *
 * The command-line interface, shared by the `jobqueue` program and the language bindings. A program
 * fills in a jobq_console and calls jobq_console_main, which parses the arguments and runs the
 * command.
 *
 * The command `work` runs the application's handlers, so the program implements it in a callback.
 * The worker comes from one of two places:
 *
 * - The user names the application, as in `work --bootstrap=app.php`. Set `source_option` and
 *   `load`.
 * - The application has created a worker, and offers the commands itself. Set `ready_worker`.
 */
#ifndef JOBQUEUE_SYS_CONSOLE_H
#define JOBQUEUE_SYS_CONSOLE_H

#include <jobqueue/worker.h>

JOBQ_BEGIN_DECLS

/* Describes the calling program. Zero-initialise it and set `size` to sizeof(jobq_console). */
typedef struct {
    size_t size;
    const char *program; /* program name in usage messages, such as "jobqueue" */
    void *user_data;     /* passed to the callbacks */

    /* The option that names the application. For --bootstrap=FILE, these are "bootstrap", "FILE"
     * and its help text. The callbacks receive its value as `source`. */
    const char *source_option, *source_placeholder, *source_help;

    /* The worker that the application has already created, or NULL. The commands use its store, so
     * --dsn is a usage error. `work CONNECTION` can still switch it to another connection
     * (jobq_queue_select). */
    jobq_worker *ready_worker;

    /* Loads the application that `source` names. Returns 0 after setting *worker_out to its worker,
     * and otherwise an exit code or a negative error code. May be NULL if `work` does the loading.
     *
     * `dsn` is the store that the user has named, or NULL. Make it the application's default: the
     * command fails with a usage error if the loaded worker uses another store.
     *
     * These commands call this:
     * - `work`, before the callback below. If a deployment requests a restart while the old code is
     *   still loading, the library passes the request on to the loaded worker.
     * - `cancel`, `retry`, `move` and `delete`, which then uses the deletion listener. */
    int (*load)(void *user_data, const char *source, const char *dsn, jobq_worker **worker_out);

    /* Runs the worker; NULL if the program has no `work` command. `queues` (`count` names) and
     * `overrides` (worker options) come from the command line. `source` and `dsn` may be NULL, and
     * `count` may be 0. Returns the exit code, or a negative error code described by
     * jobq_error_last. */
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

/* Reports that the application has loaded a source file, so that `work --reload` watches it for
 * changes. Any process of the worker may call this, even repeatedly. Without --reload, it does
 * nothing. @since 0.1 */
JOBQ_API void jobq_console_loaded(const char *path, size_t n);
/* Returns whether `work --reload` is active. @since 0.1 */
JOBQ_API bool jobq_console_reloads(void);

/* Parses a duration as the commands do, for a framework's own commands. Returns 0, or JOBQ_EINVAL
 * with a message that names `option`. @since 0.1 */
JOBQ_API int jobq_console_parse_duration(const char *option, const char *text, double *seconds_out);

JOBQ_END_DECLS
#endif
