/* SPDX-License-Identifier: MIT
 *
 * The worker, which runs inline (in the calling process) or as a pool. In a pool, the master
 * process supervises, the dispatcher process makes the store calls, and children run the handlers.
 * See doc/internals/architecture.md. A C program runs it with jobq_worker_run. An interpreter can
 * hang in a forked child, so a language binding must follow doc/guides/bindings.md instead.
 */
#ifndef JOBQUEUE_WORKER_H
#define JOBQUEUE_WORKER_H

#include <jobqueue/control.h>
#include <jobqueue/inspect.h>
#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

typedef struct jobq_worker jobq_worker;

/* Creates a worker. Free *worker_out with jobq_worker_free. `queue` must outlive the worker. `conf`
 * has worker scope, may be NULL and is copied.
 *
 * The worker obeys the restart requests (control.h) made after this call, or after its start if the
 * store is unavailable now. Returns 0 or an error code. @since 0.1 */
JOBQ_API int jobq_worker_new(jobq_queue *queue, const jobq_conf *conf, jobq_worker **worker_out);
JOBQ_API void jobq_worker_free(jobq_worker *worker);

/* Declares that the worker handles the jobs with this name and payload version (1 to 2147483647).
 * The function that runs them is passed to jobq_worker_run. `conf` has handler scope, may be NULL
 * and is copied. Returns JOBQ_EINVAL if the handler is already registered or the worker is
 * running. */
JOBQ_API int jobq_worker_handle(jobq_worker *worker, const char *name, size_t n, int64_t version,
                                const jobq_conf *conf);
/* Declares that the caller finds handlers by job name itself, so that the worker also accepts jobs
 * with no registered handler. */
JOBQ_API void jobq_worker_set_resolver(jobq_worker *worker, bool has_resolver);

/* Sends the worker's log to `fd` with a line for each job (as with the option output=jobs), unless
 * the command line sets `output`. The descriptor is duplicated and the caller still owns `fd`.
 * Writes do not block the worker. Pass -1 to restore the configured output.
 *
 * Returns JOBQ_EINVAL if the worker is running or `fd` is not open for writing. @since 0.1 */
JOBQ_API int jobq_worker_set_output_fd(jobq_worker *worker, int fd);
/* Receives one borrowed log line without a newline or terminating NUL. It is called while the
 * worker runs and from jobq_worker_free. It may stop the worker but must not longjmp. */
typedef void (*jobq_line_function)(void *user_data, const char *text, size_t n);
/* Sends the worker's lines to a function. In a pool the master calls it, so it must return quickly
 * (timeouts are not enforced meanwhile) and must not leave connections open for children to
 * inherit. `destroy` (may be NULL) is called once with `user_data`: when another output is set,
 * when the worker is freed, or immediately if this call fails. @since 0.1 */
JOBQ_API int jobq_worker_set_output_line(jobq_worker *worker, jobq_line_function line,
                                         void *user_data, void (*destroy)(void *user_data));

/* Requests a graceful stop of the whole worker. Any of its processes may call this, including from
 * a handler. Another thread may call it from the time that the worker is ready until it has
 * finished. */
JOBQ_API void jobq_worker_stop(jobq_worker *worker);
/* Like jobq_worker_stop, and sets the worker's exit code. The first non-zero code is kept. */
JOBQ_API void jobq_worker_stop_with_code(jobq_worker *worker, uint8_t exit_code);
/* Acts like jobq_queue_restart_selected, but on this worker only. It may be called wherever
 * jobq_worker_stop may.
 * @since 0.1 */
JOBQ_API void jobq_worker_restart(jobq_worker *worker);
/* Returns true once the worker has started and is accepting jobs. */
JOBQ_API bool jobq_worker_ready(const jobq_worker *worker);
/* Returns the worker's id (borrowed): "host:pid:random", at most 64 characters. */
JOBQ_API const char *jobq_worker_id(const jobq_worker *worker);
/* Like jobq_queue_counter, but combines the counters of the whole worker with those of the queue
 * handle in this process. */
JOBQ_API int64_t jobq_worker_counter(const jobq_worker *worker, size_t i, const char **name_out);

/* The exit code of a worker that stopped a running job, and of an inline worker after a timeout. If
 * a second SIGINT (Ctrl-C) stopped the job, the code is JOBQ_EXIT_SIGINT, as shells expect. */
enum { JOBQ_EXIT_INTERRUPTED = 13, JOBQ_EXIT_SIGINT = 130 };

/* Runs the worker on `queues`, or on the default queue if `count` is 0. The handler returns a
 * JOBQ_OUTCOME_* outcome, or a negative code to fail the attempt with jobq_error_last. A released
 * job is ready again immediately. NOT_RETRYABLE and FAILED_BY_HANDLER start the job's undos. The
 * return value is ignored if the handler has already called jobq_job_settle.
 *
 * Returns the exit code, or an error code if the worker could not start. Does not return in a
 * child. */
typedef int (*jobq_handler)(jobq_job *job, void *user_data);
JOBQ_API int jobq_worker_run(jobq_worker *worker, const char *const *queues, size_t count,
                             jobq_handler handler, void *user_data);

/* Masks the passwords of DSNs in the command line that `ps` shows. This overwrites the strings of
 * main's argv, so copy them first. A worker that executes its own command line again (preload=false
 * or --reload) still uses the unmasked one. Does nothing without /proc. Not thread-safe.
 * @since 0.1 */
JOBQ_API void jobq_mask_process_title(void);

JOBQ_END_DECLS
#endif
