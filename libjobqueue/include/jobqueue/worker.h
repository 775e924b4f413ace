/* SPDX-License-Identifier: MIT
 *
 * The worker, which runs inline (in the calling process) or as a pool. In a pool, the master
 * process supervises, the dispatcher process makes the store calls, and children run the handlers.
 * See doc/internals/architecture.md. A language binding runs its handlers in this loop:
 *
 *     role = jobq_worker_start(worker, queues, n, NULL, &code);
 *     if (role == JOBQ_ROLE_MASTER) return code;             // the pool has exited
 *     while ((step = jobq_worker_next(worker, &job, &event)) > 0) {
 *         if (step == JOBQ_STEP_JOB) { run the handler; jobq_job_settle(job, ...); }
 *         else if (step == JOBQ_STEP_HOOK) { run the failure hook; jobq_job_settle(job, ...); }
 *         else { call the event's listeners }
 *     }
 *     return jobq_worker_finish(worker);                     // does not return in a child
 *
 * To settle a job is to report its outcome. A failure hook is a dead job's `failed` callback.
 */
#ifndef JOBQUEUE_WORKER_H
#define JOBQUEUE_WORKER_H

#include <jobqueue/control.h>
#include <jobqueue/events.h>
#include <jobqueue/inspect.h>
#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

typedef struct jobq_worker jobq_worker;

/* Creates a worker. Free *worker_out with jobq_worker_free. `queue` must outlive the worker. `conf`
 * has worker scope, may be NULL and is copied.
 *
 * Reads the restart mark (control.h) to detect later restart requests. If the store is unavailable,
 * the mark is read when the worker starts. Returns 0 or an error code. @since 0.1 */
JOBQ_API int jobq_worker_new(jobq_queue *queue, const jobq_conf *conf, jobq_worker **worker_out);
JOBQ_API void jobq_worker_free(jobq_worker *worker);

/* Sets a restart mark that was read before the application was loaded, so that a restart requested
 * during loading is not missed. An unknown mark is read when the worker starts. @since 0.1 */
JOBQ_API void jobq_worker_set_restart_mark(jobq_worker *worker, jobq_restart_mark mark);

/* Registers a handler for a job name and version. `conf` has handler scope, may be NULL and is
 * copied. Returns JOBQ_EINVAL if the handler is already registered or the worker has started. */
JOBQ_API int jobq_worker_handle(jobq_worker *worker, const char *name, size_t n, int version,
                                const jobq_conf *conf);
/* Declares that the binding has a resolver (a callback that finds handlers by job name), and so
 * also accepts jobs with no registered handler. */
JOBQ_API void jobq_worker_set_resolver(jobq_worker *worker, bool has_resolver);
/* Declares that handlers from the resolver have options of their own. The caller must then call
 * jobq_worker_set_resolved_options each time the resolver finds a handler. Call this before the
 * worker starts. @since 0.1 */
JOBQ_API void jobq_worker_expect_resolved_options(jobq_worker *worker);
/* Reports the options of the handler that the resolver found for the current job or failure hook.
 * conf has handler scope, may be NULL and is copied. It must be the same for every job of a name;
 * async_concurrency has no effect.
 *
 * Returns 0 if the handler may run. Returns 1 if the worker did not know these options yet and has
 * therefore delivered the job with its own defaults, for example for the timeout. Do not run the
 * handler then, but settle the job as JOBQ_OUTCOME_UNSTARTED. The job keeps its position and is
 * delivered again with the right options. Errors: JOBQ_EINVAL, JOBQ_ENOMEM. @since 0.1 */
JOBQ_API int jobq_worker_set_resolved_options(jobq_worker *worker, const jobq_job *job,
                                              const jobq_conf *conf);
/* Returns the index of the job's handler in registration order, or -1 if it has none. For a failure
 * hook, a handler with the same name and another version also matches. */
JOBQ_API int jobq_worker_handler_index(const jobq_worker *worker, const jobq_job *job);
/* jobq_worker_dont_retry returns the i-th class name of the job's effective `dont_retry` option, or
 * NULL if `i` is out of range. The library compares names exactly, so the binding must check for
 * subclasses. jobq_worker_maps_as_objects reports the handler's `maps` option. */
JOBQ_API const char *jobq_worker_dont_retry(const jobq_worker *worker, const jobq_job *job,
                                            size_t i);
JOBQ_API bool jobq_worker_maps_as_objects(const jobq_worker *worker, const jobq_job *job);
/* Enables JOBQ_STEP_HOOK steps for the failure hooks of dead jobs. Otherwise the worker discards
 * the hooks. Call this before the worker starts. @since 0.1 */
JOBQ_API void jobq_worker_set_failure_hooks(jobq_worker *worker, bool runs_hooks);
/* Subscribes to an event of events.h. Only subscribed events are delivered to the children. Returns
 * 0, or JOBQ_EINVAL for an unknown event. */
JOBQ_API int jobq_worker_listen(jobq_worker *worker, const char *event);
/* Call this while handling the `looping` event to keep this process from starting jobs until the
 * next such event. Its unstarted jobs are requeued within a second. If all processes veto, the
 * queues count as empty, and a worker with the option `stop_when_empty` exits. Has no effect at
 * other times. @since 0.1 */
JOBQ_API void jobq_worker_veto(jobq_worker *worker);

/* A binding's callbacks for forks, interruptions and waits. Any of them may be NULL. */
typedef struct {
    size_t size; /* sizeof(jobq_worker_hooks) */
    void *user_data;
    void (*before_fork)(void *user_data); /* in the master: flush buffers */
    void (*after_fork_parent)(void *user_data);
    void (*after_fork_child)(void *user_data); /* in a child, not in the dispatcher */
    /* Called from a signal handler. It must be async-signal-safe and should only set a flag. */
    void (*interrupt)(void *user_data);
    /* Called around waits that do not use the queue handle, so that the binding can let other
     * threads run and use the handle. On the memory store, another thread can push only through
     * that same handle, so an idle inline worker calls these around every wait. */
    void (*idle_enter)(void *user_data);
    void (*idle_leave)(void *user_data);
    /* Called once in the master before the first fork. If the application has a database connection
     * open whose client does not reconnect, write the client's name ("PDO pgsql") to `client`, a
     * buffer of `size` bytes. The start then fails if preload and check_connections are on. */
    void (*prepare_pool)(void *user_data, char *client, size_t size);
} jobq_worker_hooks;
/* Installs a copy of the callbacks. Returns 0 or JOBQ_EINVAL. */
JOBQ_API int jobq_worker_set_hooks(jobq_worker *worker, const jobq_worker_hooks *hooks);

/* Sends the worker's log to `fd` in the format of output=jobs, unless `output` is passed to
 * jobq_worker_start. The descriptor is duplicated and the caller still owns `fd`. Writes do not
 * block the worker. Pass -1 to restore the configured output.
 *
 * Returns JOBQ_EINVAL if the worker is running or `fd` is not open for writing. @since 0.1 */
JOBQ_API int jobq_worker_set_output_fd(jobq_worker *worker, int fd);
/* Receives one borrowed log line without a newline or terminating NUL. It is called from
 * jobq_worker_start, _next, _finish, _fatal and _free. It may stop the worker but must not
 * longjmp. */
typedef void (*jobq_line_function)(void *user_data, const char *text, size_t n);
/* Sends the worker's lines to a function. In a pool the master calls it, so it must return quickly
 * (timeouts are not enforced meanwhile) and must not leave connections open for children to
 * inherit. `destroy` (may be NULL) is called once with `user_data`: when another output is set,
 * when the worker is freed, or immediately if this call fails. @since 0.1 */
JOBQ_API int jobq_worker_set_output_line(jobq_worker *worker, jobq_line_function line,
                                         void *user_data, void (*destroy)(void *user_data));

enum { JOBQ_ROLE_MASTER = 0, JOBQ_ROLE_CHILD = 1, JOBQ_ROLE_INLINE = 2 };
enum {
    JOBQ_STEP_STOP = 0,
    JOBQ_STEP_JOB = 1,
    JOBQ_STEP_EVENT = 2,
    JOBQ_STEP_HOOK = 3,
    JOBQ_STEP_WAIT = 4 /* jobq_worker_poll only: nothing to do now */
};

/* Starts the worker on `queues`, or on the default queue if `count` is 0. `overrides` (worker
 * scope, may be NULL) takes precedence over the options given to jobq_worker_new. Returns:
 *
 *     JOBQ_ROLE_MASTER  in the calling process, after the pool has exited with *code_out
 *     JOBQ_ROLE_CHILD   in each new child process
 *     JOBQ_ROLE_INLINE  in the calling process, if the option `processes` is 0
 *
 * After an error, nothing was started. JOBQ_EUNSUPPORTED means that the process has a database
 * connection open that children cannot share (see doc/guides/forking.md). */
JOBQ_API int jobq_worker_start(jobq_worker *worker, const char *const *queues, size_t count,
                               const jobq_conf *overrides, int *code_out);
/* Waits for the next step and returns its JOBQ_STEP_*. Sets *job_out for JOB and HOOK, and
 * *event_out for EVENT; the worker owns both. After STOP, call jobq_worker_finish. */
JOBQ_API int jobq_worker_next(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out);
/* The non-blocking variant of jobq_worker_next.
 *
 * In a child, you can call it again before the previous job is settled, to run several jobs at
 * once up to the handler option async_concurrency. Settle them from this thread, in any order.
 * Failure hooks and jobs of handlers without that option are delivered only when all earlier jobs
 * are settled. After JOBQ_STEP_STOP, settle the remaining jobs and call jobq_worker_finish.
 *
 * An inline worker blocks as in jobq_worker_next and returns one job at a time. @since 0.1 */
JOBQ_API int jobq_worker_poll(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out);
/* Returns a borrowed descriptor to wait on after JOBQ_STEP_WAIT. Call jobq_worker_poll, which
 * drains it, when it becomes readable and at least once a second. Returns -1 outside a child, if no
 * handler uses async_concurrency, or if a handler has closed it. @since 0.1 */
JOBQ_API int jobq_worker_fd(const jobq_worker *worker);
/* After JOBQ_STEP_HOOK, returns the dead job that the hook is for, borrowed until the next step.
 * Otherwise returns NULL. A job that has since been retried or deleted is still shown as dead. A
 * deleted job has no payload, which jobq_info_check reports.
 *
 * The step's jobq_job represents the hook itself and is settled like any job. It has the dead job's
 * name, queue and timeout, gets three tries, and is excluded from statistics. @since 0.1 */
JOBQ_API const jobq_info *jobq_worker_dead_job(const jobq_worker *worker);
/* The exit code of a worker that stopped a running job, and of an inline worker after a timeout. If
 * a second SIGINT (Ctrl-C) stopped the job, the code is JOBQ_EXIT_SIGINT, as shells expect. */
enum { JOBQ_EXIT_INTERRUPTED = 13, JOBQ_EXIT_SIGINT = 130 };
/* Whether a job was interrupted in this process, which must then run no more application code than
 * necessary. Starting such a worker again fails with JOBQ_ERESTART. */
JOBQ_API bool jobq_worker_is_interrupted(const jobq_worker *worker);
/* Inline: settles the remaining jobs, prints the last lines and returns the exit code. After
 * jobq_worker_start_one it returns JOBQ_ERESTART if the job was interrupted, and the store's error
 * if the worker gave up on the store. In a child it exits the process. */
JOBQ_API int jobq_worker_finish(jobq_worker *worker);
/* Call this in a child after its last job, before running exit handlers and jobq_worker_finish. The
 * master kills the child if it is still running timeout_grace later (at least one second).
 *
 * Returns true if a job was interrupted or a transaction was abandoned in this child. The child's
 * network connections have then been closed, so that an exit handler cannot commit that job's
 * transaction; the caller must roll back SQLite transactions. Outside a child it does nothing and
 * returns false. @since 0.1 */
JOBQ_API bool jobq_worker_begin_exit(jobq_worker *worker);
/* Returns true if a worker with preload=false started this process as its child. jobq_worker_start
 * then joins that worker and returns JOBQ_ROLE_CHILD without calling the fork hooks. @since 0.1 */
JOBQ_API bool jobq_worker_is_spawned(void);
/* Starts an inline worker that runs at most one job and logs nothing. Continue with
 * jobq_worker_next and jobq_worker_finish. */
JOBQ_API int jobq_worker_start_one(jobq_worker *worker, const char *const *queues, size_t count);

/* Asks the master to replace this child after its current job is settled, for example after exit()
 * or a failed cleanup. `text` (may be NULL) gives the reason and is copied without allocating
 * memory. */
JOBQ_API void jobq_worker_retire(jobq_worker *worker, const char *text, size_t n);
/* Call this if application code has left a database transaction open that cannot be rolled back. No
 * later job runs in this process: a child is replaced, and an inline worker stops as it does after
 * an interrupted job. @since 0.1 */
JOBQ_API void jobq_worker_abandon_transaction(jobq_worker *worker);
/* Restores the signal state that this process had at its first step: cancels alarms and interval
 * timers that were started since, and restores the signal mask and the handlers.
 *
 * Each step does this by itself when no job is running, but a child restores the handlers at most
 * every 5 ms. So if a job has changed a handler, call this function, then restore the language's
 * own table of handlers, and call it again to undo that table's effect on the worker's handlers.
 * Do not call it before the first step, or while other jobs are running. @since 0.1 */
JOBQ_API void jobq_worker_reset_signals(jobq_worker *worker);
/* Reports a fatal error that is about to end this process. `text` becomes the crash message of the
 * running job. An inline worker settles the job as crashed immediately. */
JOBQ_API void jobq_worker_fatal(jobq_worker *worker, const char *text, size_t n);

/* Requests a graceful stop of the whole worker. Any of its processes may call this, including from
 * a handler. Another thread may call it once jobq_worker_start has returned or the pool is ready,
 * and until jobq_worker_finish is called. */
JOBQ_API void jobq_worker_stop(jobq_worker *worker);
/* Like jobq_worker_stop, and sets the worker's exit code. The first non-zero code is kept. */
JOBQ_API void jobq_worker_stop_with_code(jobq_worker *worker, uint8_t exit_code);
/* Acts like jobq_queue_restart_workers, but on this worker only. With the option `rolling_restart`,
 * the command line is executed again and takes over. Otherwise the worker finishes its running jobs
 * and exits with 0. It may be called wherever jobq_worker_stop may. @since 0.1 */
JOBQ_API void jobq_worker_restart(jobq_worker *worker);
/* Wakes an idle inline worker so that it polls the store again. Call this from a thread that has
 * used the memory store's handle between idle_enter and idle_leave. @since 0.1 */
JOBQ_API void jobq_worker_wake(jobq_worker *worker);
/* Returns true once the worker has started and is accepting jobs. */
JOBQ_API bool jobq_worker_ready(const jobq_worker *worker);
/* Returns the worker's id (borrowed): "host:pid:random", at most 64 characters. */
JOBQ_API const char *jobq_worker_id(const jobq_worker *worker);
/* Like jobq_queue_counter, but combines the counters of the whole worker with those of the queue
 * handle in this process. */
JOBQ_API int64_t jobq_worker_counter(const jobq_worker *worker, size_t i, const char **name_out);
/* These accessors provide the data of the worker.stopping event. Call them after jobq_worker_start
 * has returned JOBQ_ROLE_MASTER, or after jobq_worker_finish. */
JOBQ_API const char *jobq_worker_stop_reason(const jobq_worker *worker);
JOBQ_API int64_t jobq_worker_jobs_run(const jobq_worker *worker);

/* jobq_worker_run implements the worker loop for C programs. The handler returns a JOBQ_OUTCOME_*
 * outcome, or a negative code to fail the attempt with jobq_error_last. A released job is ready
 * again immediately. The return value is ignored if the handler has settled the job.
 *
 * Returns the exit code, or an error code if the worker could not start. Does not return in a
 * child. */
typedef int (*jobq_handler)(jobq_job *job, void *user_data);
JOBQ_API int jobq_worker_run(jobq_worker *worker, const char *const *queues, size_t count,
                             jobq_handler handler, void *user_data);

/* Masks the passwords of DSNs in the command line that `ps` shows. This overwrites the strings of
 * main's argv, so copy them first. preload=false and --reload still execute the original command
 * line. Does nothing without /proc. Not thread-safe. @since 0.1 */
JOBQ_API void jobq_mask_process_title(void);

JOBQ_END_DECLS
#endif
