/* SPDX-License-Identifier: MIT
 *
 * The interface through which a language binding drives a worker. The binding asks for one "step"
 * at a time: a job to run, a dead job's failure hook, or an event. These are unrelated to the
 * durable steps of steps.h. The loop is:
 *
 *     role = jobq_worker_start(worker, queues, n, NULL, &code);
 *     if (role == JOBQ_ROLE_MASTER) return code;             // the pool has exited
 *     while ((step = jobq_worker_next(worker, &job, &event)) > 0) {
 *         if (step == JOBQ_STEP_JOB) { run the handler, and end the attempt (attempt.h) }
 *         else if (step == JOBQ_STEP_HOOK) { run the failure hook, and end the attempt }
 *         else { call the event's listeners }
 *     }
 *     return jobq_worker_finish(worker);                     // does not return in a child
 *
 * In a pool, the children run this loop. They are forked with the application already loaded,
 * unless the option `preload` is false.
 *
 * DONE, FAILED and so on stand for the JOBQ_OUTCOME_* values. A job is interrupted when a timeout,
 * or a forced stop or cancellation, ends its handler early.
 */
#ifndef JOBQUEUE_SYS_WORKER_H
#define JOBQUEUE_SYS_WORKER_H

#include <jobqueue/limits.h>
#include <jobqueue/sys/attempt.h>
#include <jobqueue/sys/binding.h>
#include <jobqueue/sys/events.h>
#include <jobqueue/worker.h>

JOBQ_BEGIN_DECLS

/* ---- setup ----------------------------------------------------------------------------------- */

/* Makes the worker obey all restart requests since `mark`. Read the mark with
 * jobq_queue_restart_mark before loading the application, so that a restart requested during
 * loading is not missed. If the mark is unknown, the worker reads one when it starts. @since 0.1 */
JOBQ_API void jobq_worker_set_restart_mark(jobq_worker *worker, jobq_restart_mark mark);

/* These enclose one of the application's tests, and each replaces the worker's handle by `queue`.
 * The second one removes the handlers, schedules and resolver that the test has added, and lets the
 * worker run jobs again after a timeout. The worker must not be running. @since 0.1 */
JOBQ_API void jobq_worker_begin_test(jobq_worker *worker, jobq_queue *queue);
JOBQ_API void jobq_worker_end_test(jobq_worker *worker, jobq_queue *queue);

/* Validates a limit like jobq_queue_limit, and declares it without calling the store. The worker
 * keeps it stored while it runs (rule U11). Everything is copied.
 *
 * `source`, such as "from the Python worker", must be the same in every call. The worker removes
 * the limits that this source has declared before but no longer does. `source` is also the default
 * of `note`, which may be NULL.
 *
 * Errors: JOBQ_EINVAL, also if these jobs have a declared limit already or the worker is running;
 * JOBQ_ENOMEM. Not thread-safe. @since 0.1 */
JOBQ_API int jobq_worker_limit(jobq_worker *worker, const char *source, const char *queue, size_t n,
                               jobq_selector jobs, const jobq_conf *options, const char *note);

/* Returns true if a worker with preload=false started this process as its child. jobq_worker_start
 * then joins that worker and returns JOBQ_ROLE_CHILD without calling the fork callbacks.
 * @since 0.1 */
JOBQ_API bool jobq_worker_is_spawned(void);

/* Whether the library has executed the command line again to run a whole worker in this process:
 * for a named pool, --reload or a rolling restart. The command's first process is still running.
 * Call it from the main thread. @since 0.1 */
JOBQ_API bool jobq_worker_is_supervised(void);

/* Names the program that starts this interpreter again, for children and pools. `path` is copied.
 * Does nothing on Linux, which knows the original command. Not thread-safe. @since 0.1 */
JOBQ_API void jobq_worker_set_interpreter(const char *path);

/* Replaces argv[index] in the command line that children, pools and rolling restarts execute, for
 * an argument that cannot be applied twice. `value` is copied. Does nothing if there is no such
 * argument. Not thread-safe. @since 0.1 */
JOBQ_API void jobq_worker_set_argument(size_t index, const char *value);

/* ---- handlers -------------------------------------------------------------------------------- */

/* Reports the push options that are declared with the last registered handler: its queue, the
 * parameter that forms its group (both are copied, and may be NULL), `track`, and whether it has a
 * cost. They only serve notes in the log:
 * - A worker that is started without a list of queues notes if it does not serve that queue.
 * - It notes the handler's first job that lacks a group, `track` or a cost (rule G6).
 * Call it at most once after jobq_worker_handle has succeeded. @since 0.1 */
JOBQ_API void jobq_worker_describe_handler(jobq_worker *worker, const char *queue,
                                           const char *group, bool track, bool has_cost);

/* Call this before the worker starts if the handlers that the resolver finds have options of their
 * own. Then call jobq_worker_set_resolved_options each time the resolver finds a handler. @since
 * 0.1 */
JOBQ_API void jobq_worker_expect_resolved_options(jobq_worker *worker);

/* Reports the options of the handler that the resolver found for the current job or failure hook.
 * conf has handler scope, may be NULL and is copied. It must be the same for every job of a name.
 * Such a job always runs alone in its child.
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

/* Returns the outcome of a job that has no handler: JOBQ_OUTCOME_UNSUPPORTED_VERSION if any version
 * of its name is registered, and otherwise JOBQ_OUTCOME_UNKNOWN_NAME. @since 0.1 */
JOBQ_API jobq_outcome jobq_worker_missing_handler_outcome(const jobq_worker *worker,
                                                          jobq_slice name);

/* Returns whether the job's handler has the option maps=object, with which PHP decodes the maps in
 * a payload as objects instead of arrays. */
JOBQ_API bool jobq_worker_maps_as_objects(const jobq_worker *worker, const jobq_job *job);

/* Enables JOBQ_STEP_HOOK steps for the failure hooks of dead jobs. Otherwise the worker discards
 * the hooks. Call this before the worker starts. @since 0.1 */
JOBQ_API void jobq_worker_set_failure_hooks(jobq_worker *worker, bool runs_hooks);

/* ---- event listeners ------------------------------------------------------------------------- */

/* Subscribes to an event of events.h. Only subscribed events are delivered to the children. Returns
 * 0, or JOBQ_EINVAL for an unknown event. */
JOBQ_API int jobq_worker_listen(jobq_worker *worker, const char *event);

/* Keeps this process from starting jobs until its next `looping` event, for example in maintenance
 * mode. As in Laravel, `looping` fires before each job and periodically while idle. The call has an
 * effect only while that event is being handled.
 *
 * The process's unstarted jobs are requeued within a second. If all processes veto, the queues
 * count as empty, and a worker with the option `stop_when_empty` exits. @since 0.1 */
JOBQ_API void jobq_worker_veto(jobq_worker *worker);

/* Reports that this process cannot run any job for now, for example because a `looping` listener
 * has thrown an exception while the application's cache is down. The process starts no job until
 * the next `looping` event, which follows a backoff.
 *
 * If a `child.started` listener fails, call this before the first step. The next step is then
 * either JOBQ_STEP_EVENT, to call that listener again, or JOBQ_STEP_STOP.
 *
 * Returns true only for the first failure of an outage among all processes of the worker, so that
 * the caller can report it once. @since 0.1 */
JOBQ_API bool jobq_worker_back_off(jobq_worker *worker, const char *cause);

/* ---- the binding's callbacks ----------------------------------------------------------------- */

/* A stack trace of the application's code. The strings are NUL-terminated. */
typedef struct {
    char location[1024]; /* "file:line"; empty if there is no trace */
    char function[256];  /* the innermost one */
    char text[30000];    /* the stack, in the language's usual format and without values */
} jobq_trace;

/* A binding's callbacks for forks, interruptions and waits. Any of them may be NULL. They are
 * unrelated to the failure hooks of jobs. */
typedef struct {
    size_t size; /* sizeof(jobq_worker_hooks) */
    void *user_data;
    void (*before_fork)(void *user_data); /* in the master: flush buffers */
    void (*after_fork_parent)(void *user_data);
    void (*after_fork_child)(void *user_data); /* in a child, not in the dispatcher */
    /* Called from a Unix signal handler. It must be async-signal-safe and should only set a
     * flag. */
    void (*interrupt)(void *user_data);
    /* Called around waits that do not use the queue handle, so that the binding can let other
     * threads run and use the handle. On the memory store, another thread can push only through
     * that same handle, so an idle inline worker calls these around every wait. */
    void (*idle_enter)(void *user_data);
    void (*idle_leave)(void *user_data);
    /* Called once in the master before the first fork. If the application has a database connection
     * open whose client does not reconnect, write the client's name ("PDO pgsql") to `client`, a
     * buffer of `size` bytes. Forked children must not share such a connection. Depending on the
     * options preload and check_connections, the worker then refuses to start, or lets each child
     * load the application itself.
     *
     * Having this callback also marks the binding as an interpreter. Outside Linux, `preload` is
     * then off by default, because interpreters use system libraries that crash after a fork. */
    void (*prepare_pool)(void *user_data, char *client, size_t size);
    /* Fills a zeroed trace before a child is killed or crashes. It is called from a Unix signal
     * handler, and must not allocate, block or run application code. */
    void (*trace)(jobq_trace *out);
    /* Calls `add` with `list` and the path of each source file that this process has loaded. The
     * master calls it once, to notice changed code. */
    void (*list_sources)(void (*add)(void *list, const char *path), void *list);
    /* Runs the binding's periodic work in the master, whose loop waits for it. Returns the
     * milliseconds until the next call, or -1 for none. Unlike a thread, it can hold no lock while
     * a child is forked. The first call comes after prepare_pool, and before any job is fetched. It
     * is also called as soon as jobq_worker_is_replaced becomes true. */
    int64_t (*master_timer)(void *user_data);
} jobq_worker_hooks;

/* Installs a copy of the callbacks. Returns 0 or JOBQ_EINVAL. */
JOBQ_API int jobq_worker_set_hooks(jobq_worker *worker, const jobq_worker_hooks *hooks);

/* ---- the step loop --------------------------------------------------------------------------- */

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
 * The option `output` in `overrides` also replaces the log destination that was set with
 * jobq_worker_set_output_fd or jobq_worker_set_output_line.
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
 * once up to the worker option async_concurrency, which requires async_support=full. Settle them
 * from this thread, in any order. This applies to the jobs of handlers with the option
 * async_handler, and to the failure hooks of those with async_hook. Any other is delivered only
 * when all earlier jobs are settled. After JOBQ_STEP_STOP, settle the remaining jobs and call
 * jobq_worker_finish.
 *
 * An inline worker blocks as in jobq_worker_next and returns one job at a time. @since 0.1 */
JOBQ_API int jobq_worker_poll(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out);

/* Returns a borrowed descriptor to wait on after JOBQ_STEP_WAIT. Call jobq_worker_poll, which
 * drains it, when it becomes readable and at least once a second. Returns -1 outside a child, or if
 * the child runs only one job at a time. @since 0.1 */
JOBQ_API int jobq_worker_fd(const jobq_worker *worker);

/* After JOBQ_STEP_HOOK, returns the dead job that the hook is for, borrowed until the next step.
 * Otherwise returns NULL. A job that has since been retried or deleted is still shown as dead. A
 * deleted job has no payload, which jobq_info_check reports.
 *
 * The step's jobq_job represents the hook itself and is settled like any job. It has the dead job's
 * name, queue and timeout, gets three tries, and is excluded from statistics. @since 0.1 */
JOBQ_API const jobq_info *jobq_worker_dead_job(const jobq_worker *worker);

/* Whether a job was interrupted in this process, which must then run no more application code than
 * necessary. Starting such a worker again fails with JOBQ_ERESTART. */
JOBQ_API bool jobq_worker_is_interrupted(const jobq_worker *worker);

/* Ends the loop. An inline worker settles the remaining jobs, prints the last lines and returns the
 * exit code. After jobq_worker_start_one it returns JOBQ_ERESTART if the job was interrupted, and
 * the store's error if the worker gave up on the store. In a child it exits the process. */
JOBQ_API int jobq_worker_finish(jobq_worker *worker);

/* Call this in a child after its last job, before running exit handlers and jobq_worker_finish. The
 * master kills the child if it is still running timeout_grace later (at least one second).
 *
 * Returns true if a job was interrupted or a transaction was abandoned in this child. The child's
 * network connections have then been closed, so that an exit handler cannot commit that job's
 * transaction; the caller must roll back SQLite transactions. Outside a child it does nothing and
 * returns false. @since 0.1 */
JOBQ_API bool jobq_worker_begin_exit(jobq_worker *worker);

/* Starts an inline worker that runs at most one job and logs nothing. Continue with
 * jobq_worker_next and jobq_worker_finish. */
JOBQ_API int jobq_worker_start_one(jobq_worker *worker, const char *const *queues, size_t count);

/* Wakes an idle inline worker so that it polls the store again. Call this from a thread that has
 * used the memory store's handle between idle_enter and idle_leave. @since 0.1 */
JOBQ_API void jobq_worker_wake(jobq_worker *worker);

/* ---- recovering from what a job did to its process ------------------------------------------- */

/* Asks the master to replace this child after its current job is settled, for example after exit()
 * or a failed cleanup. `text` (may be NULL) gives the reason and is copied without allocating
 * memory. */
JOBQ_API void jobq_worker_retire(jobq_worker *worker, const char *text, size_t n);

/* Call this if a database connection of the application is lost or cannot be rolled back. No
 * later job runs in this process: a child is replaced, and an inline worker stops as it does after
 * an interrupted job. @since 0.1 */
JOBQ_API void jobq_worker_abandon_connection(jobq_worker *worker);

/* Restores the Unix signal state that this process had at its first step: cancels alarms and
 * interval timers that were started since, and restores the signal mask and the handlers.
 *
 * Each step does this by itself when no job is running, but a child restores the handlers at most
 * every 5 ms. If a job has changed a signal handler, the binding must therefore:
 *
 *     1. call this function
 *     2. restore the language's own table of handlers, which may overwrite the worker's handlers
 *     3. call this function again
 *
 * Do not call it before the first step, or while other jobs are running. @since 0.1 */
JOBQ_API void jobq_worker_reset_signals(jobq_worker *worker);

/* Calls the `trace` callback now. If this process then dies, or reports a fatal error, the running
 * job's error has that trace. The result is valid until the next call. @since 0.1 */
JOBQ_API const jobq_trace *jobq_worker_record_trace(jobq_worker *worker);

/* Reports a fatal error that is about to end this process. `text` becomes the crash message of the
 * running job. An inline worker settles the job as crashed immediately. */
JOBQ_API void jobq_worker_fatal(jobq_worker *worker, const char *text, size_t n);

/* ---- information about a run ----------------------------------------------------------------- */

/* These accessors provide the data of the worker.stopping event. Call them after jobq_worker_start
 * has returned JOBQ_ROLE_MASTER, or after jobq_worker_finish. */
JOBQ_API const char *jobq_worker_stop_reason(const jobq_worker *worker);
JOBQ_API int64_t jobq_worker_jobs_run(const jobq_worker *worker);

/* Returns how many jobs and failure hooks the children are running. Call it from the hook
 * master_timer, where jobq_worker_jobs_run counts the jobs that have ended. Returns -1 in a process
 * that is not a pool's master. @since 0.1 */
JOBQ_API int64_t jobq_worker_jobs_running(const jobq_worker *worker);

/* While this is set, the master starts no child, but continues all its other work. It is for a
 * binding whose own thread may hold locks that a child would inherit. Call it only from the hook
 * master_timer. @since 0.1 */
JOBQ_API void jobq_worker_postpone_forks(jobq_worker *worker, bool is_postponed);

/* Returns how often this Unix signal has asked the current or last run to stop. The master calls
 * the hook master_timer whenever a count has risen. @since 0.1 */
JOBQ_API int jobq_worker_count_stop_signals(const jobq_worker *worker, int signal_number);

/* Keeps a second stop signal from interrupting the jobs, for a binding that decides itself when to
 * call jobq_worker_force_stop. Call it before the start. @since 0.1 */
JOBQ_API void jobq_worker_take_over_forced_stop(jobq_worker *worker);

/* Declares that the function of jobq_worker_set_output_line writes to the log of a framework, which
 * reports the jobs itself. Of the jobs, it then receives only those that an exit interrupts or
 * whose outcome was not stored. It also receives the worker's messages for stderr. Each message is
 * one line without a time, and those that matter begin with "error: ", "warning: " or "note: ".
 * Call it before the start. @since 0.1 */
JOBQ_API void jobq_worker_use_framework_log(jobq_worker *worker);

/* Like jobq_worker_stop, but also interrupts the running jobs. @since 0.1 */
JOBQ_API void jobq_worker_force_stop(jobq_worker *worker);

/* Whether the process that started the worker is its only child, while the master runs in a thread
 * (rule G10). That thread then calls master_timer and the output callback, and jobq_worker_finish
 * returns the worker's exit code. @since 0.1 */
JOBQ_API bool jobq_worker_has_master_thread(const jobq_worker *worker);

/* Whether a rolling restart has started a new worker that has taken over from this one.
 * @since 0.1 */
JOBQ_API bool jobq_worker_is_replaced(const jobq_worker *worker);

/* Returns the option `name` of the current or last run, borrowed, or NULL. @since 0.1 */
JOBQ_API const char *jobq_worker_name(const jobq_worker *worker);

/* ---- the running job ------------------------------------------------------------------------- */

/* Lets the running job of an inline worker continue without a timeout. Does nothing in a child.
 * @since 0.1 */
JOBQ_API void jobq_worker_remove_timeout(jobq_worker *worker);

/* Lets a child's only job, which has just received JOBQ_INTERRUPT_STOP, run until its timeout
 * instead of for timeout_grace. A hard stop with the option `drain` still ends it. @since 0.1 */
JOBQ_API void jobq_worker_extend_grace(jobq_worker *worker);

/* Sends a Unix signal to the calling thread after a delay, and leaves alarm() to the job. Each call
 * cancels the previous one. Pass the signal 0 before the job ends. Returns 0 or JOBQ_EIO.
 * @since 0.1 */
JOBQ_API int jobq_worker_set_alarm(jobq_worker *worker, int signal_number, int64_t delay_ms);

/* Records the outcome to use if this process dies before it calls jobq_job_settle. Without such a
 * record, the attempt would count as a crash. The arguments are those of jobq_job_settle, and a
 * later call replaces an earlier one. The record is kept in the worker's memory, so it has no
 * effect outside a pool's child or when the whole worker is killed. Returns 0, or the error that
 * jobq_job_settle gives for invalid arguments or a settled job. */
JOBQ_API int jobq_job_record_outcome(jobq_job *job, jobq_outcome outcome, int64_t delay_ms);

/* Settles a job from jobq_queue_reserve as CRASHED, because its process is about to die of the
 * error `text`. The job returns after one lease period, as it would without this call. Does nothing
 * for a settled job or in a forked process, and ignores store errors. @since 0.1 */
JOBQ_API void jobq_job_fatal(jobq_job *job, const char *text, size_t n);

/* Records why the handler's result cannot be stored. `text` is copied, and readers of the result
 * receive it as a payload error. @since 0.1 */
JOBQ_API void jobq_job_set_result_error(jobq_job *job, const char *text, size_t n);

/* Declares that the handler can only have been interrupted at a point where it expects cancellation
 * (such as an `await`) and has left no thread running. The process is then reused, unless it has
 * a subprocess. Call it before jobq_job_settle. */
JOBQ_API void jobq_job_set_cooperative(jobq_job *job);

/* Returns the outcome's name as shown in the history, events and logs. FAILED_BY_HANDLER,
 * NOT_RETRYABLE and UNDECODABLE appear as "failed", because the dead job's reason already
 * distinguishes them. @since 0.1 */
JOBQ_API const char *jobq_outcome_display_name(jobq_outcome outcome);

/* ---- for frameworks with their own retry rules ----------------------------------------------- */

/* Sets the payload of the job's retry, for a framework that retries by publishing a changed
 * message. The message's options priority, group, cost, tags, timeout and sensitive replace the
 * job's if they are set. So do its context entries $deadline and $deadline_ms, if the job has them.
 * Its name and other options are ignored. The message is copied.
 *
 * This revised message is stored atomically when the job is settled as FAILED, TIMED_OUT or
 * RELEASED. Any other end of the attempt discards it, including a crash after
 * jobq_job_record_outcome.
 *
 * Storing the revision also gives the job one more try, because the framework enforces its own
 * limit, such as Celery's max_retries. No try is added after jobq_job_throttle.
 *
 * Returns 0, JOBQ_EPAYLOAD if the revision exceeds max_payload, JOBQ_EINVAL, JOBQ_ELEASE or
 * JOBQ_ENOMEM. @since 0.1 */
JOBQ_API int jobq_job_revise(jobq_job *job, jobq_message *message);

/* Records the attempt as a timeout, in the history, the metrics and a dead job's reason, but lets
 * the framework decide what happens to the job. Call it just before settling the job as DONE,
 * FAILED or FAILED_BY_HANDLER.
 *
 * For example, a Laravel job with $failOnTimeout times out. Laravel calls its failed() method, and
 * the job is settled as FAILED_BY_HANDLER. It is then dead because of a timeout, and the worker
 * runs no failure hook of its own. @since 0.1 */
JOBQ_API void jobq_job_mark_timed_out(jobq_job *job);

/* Declares that this delivery did not run the job. It uses no try, and appears in neither the
 * history nor the metrics. Settle the job next, as after jobq_job_mark_timed_out.
 *
 * For example, a job's last try has crashed, and the framework fails the job on the next delivery.
 * If the previous attempt timed out, crashed or exited, the dead job gets that attempt's reason and
 * error. If the store cannot provide them, the caller's error is kept. @since 0.1 */
JOBQ_API void jobq_job_mark_not_attempted(jobq_job *job);

/* If this attempt leaves the job dead, keeps it for `days` instead of keep_dead. This is for a job
 * that its framework would have discarded. It does not apply to one that is cancelled, is in a
 * flow, or has steps. `job` may be NULL. @since 0.3 */
JOBQ_API void jobq_job_expire_if_dead(jobq_job *job, uint8_t days);

JOBQ_END_DECLS
#endif
