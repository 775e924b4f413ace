/* SPDX-License-Identifier: MIT
 *
 * Durable steps (doc/guides/steps.md). A step is a named part of a handler whose outcome is stored.
 * A run is one call of the handler, which always starts from the top. A step whose outcome is
 * stored returns that outcome instead of running again. Most steps run a function of the
 * application:
 *
 *     jobq_job_step_begin(job, "charge", NULL, &step);
 *     if (step.state == JOBQ_STEP_RUNNING)
 *         jobq_job_step_done(job, &step, charge_card());
 *
 * The other steps sleep, wait for a signal (a named value that is sent to the job, not a Unix
 * signal), or "call" child jobs, which means to push them and wait for their results.
 *
 * A step is identified by its name (1 to 128 bytes of UTF-8 without control characters) and its
 * occurrence: how many steps of that name the run has begun before it.
 *
 * To suspend a job is to end its run without using a try, so that it continues later. Once a
 * function has reported JOBQ_STEP_SUSPENDED, the handler should return. The job is then suspended
 * whatever outcome it is settled with, and no further step can begin.
 *
 * A step can have an undo, a function that reverses it, such as a refund for a charge. The undo is
 * "pending" from the step's start. If the job gives up (rule S17) or is cancelled, its
 * pending undos run, newest first and one per run. For example, after "reserve" and "charge":
 *
 *     next run   "reserve" is DONE, and "charge" is UNDO: the handler refunds the charge
 *     last run   "reserve" is UNDO: the handler cancels the reservation, and the job is dead
 *
 * If "charge" fails and the handler catches the failure, only "charge" is undone, in the next run.
 * The job then continues.
 *
 * The functions that take a job return 0, JOBQ_ELEASE if the lease is lost or the handler was
 * interrupted, JOBQ_ELIMIT if a value or the job's steps are too large, JOBQ_EPAYLOAD, JOBQ_EINVAL
 * or a store error. An error never discards stored steps. Calls on one job must not overlap.
 *
 * A step cannot begin while another runs or after the attempt's outcome is set (JOBQ_ESTATE), nor
 * after a step whose result could not be stored (JOBQ_ESTEPVALUE).
 */
#ifndef JOBQUEUE_STEPS_H
#define JOBQUEUE_STEPS_H

#include <jobqueue/job.h>
#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

/* An encoded value. A NULL body is no value, which differs from an encoded nil. */
typedef struct {
    const void *body;
    size_t n;
    int format; /* JOBQ_FORMAT_* */
} jobq_step_value;

typedef enum {
    JOBQ_STEP_RUNNING,   /* run the function; `value` is its last checkpoint, if it has one */
    JOBQ_STEP_DONE,      /* `value` is the result, unless there is an `error_class` */
    JOBQ_STEP_FAILED,    /* see `error_class` and `error_message`; `value` is the error's code */
    JOBQ_STEP_TIMED_OUT, /* no signal arrived in time */
    JOBQ_STEP_SUSPENDED, /* the job waits; the handler should return */
    /* Run the step's undo instead of its function. Then call jobq_job_step_done or _failed, as for
     * a RUNNING step; checkpoints work too. The step becomes SUSPENDED, and the undo's result is
     * ignored. */
    JOBQ_STEP_UNDO,
    /* The job is being undone, and the step has no outcome to replay. The handler should return,
     * unless a concurrent branch of it, such as an asyncio task, can still reach the step whose
     * undo is next. */
    JOBQ_STEP_SKIPPED
} jobq_step_state;

/* The state and the outcome of a step. Pointers are borrowed until the job is settled. */
typedef struct {
    jobq_step_state state;
    size_t handle; /* identifies a running step to the functions below */
    jobq_step_value value;
    /* For a failed child job, the class is its reason of death, such as "cancelled". */
    const char *error_class, *error_message;
    const char *child_id; /* NULL unless this is the outcome of a child job */
    /* Where the step's function threw, or NULL. `error_where` includes the step's name. */
    const char *error_where, *error_trace;
    int64_t failures;       /* failed tries of the function since its last checkpoint */
    jobq_step_value result; /* UNDO: the result of the step's function, if that was stored */
} jobq_step;

/* ---- in a handler ---------------------------------------------------------------------------- */

/* Begins a step. It is DONE or FAILED if its outcome is stored, SUSPENDED if the worker is
 * stopping, and otherwise RUNNING. Only the first step of a run reads the stored steps.
 *
 * `options` are handler options or NULL. If set, `tries`, `backoff`, `timeout` and
 * `fail_on_timeout` replace the job's. If the run ends while the step is still RUNNING, that counts
 * as a failed try of the step. The error class is then the run's outcome, such as "timed_out" or
 * "crashed". @since 0.1 */
JOBQ_API int jobq_job_step_begin(jobq_job *job, const char *name, const jobq_conf *options,
                                 jobq_step *step_out);
/* The same for a step that has an undo. Its start is stored before its function runs, so that the
 * undo is not forgotten after a crash. Its state can also be UNDO. The undo has the same `options`,
 * but counts its own tries. @since 0.1 */
JOBQ_API int jobq_job_step_begin_with_undo(jobq_job *job, const char *name,
                                           const jobq_conf *options, jobq_step *step_out);

#define JOBQ_STEP_KEY_SIZE 37
/* Writes the idempotency key of a RUNNING or UNDO step, which is a UUID. It changes only when the
 * step runs again after it has been undone. Makes no store call. @since 0.1 */
JOBQ_API int jobq_job_step_key(const jobq_job *job, const jobq_step *step,
                               char key_out[JOBQ_STEP_KEY_SIZE]);
/* Stores the position from which a RUNNING step continues in a later run, such as the last row that
 * it has exported. The step becomes SUSPENDED if the worker is stopping. @since 0.1 */
JOBQ_API int jobq_job_step_checkpoint(jobq_job *job, jobq_step *step, jobq_step_value cursor);
/* Publishes the whole partial result of a RUNNING or UNDO step, for jobq_queue_preview. It replaces
 * the job's previous preview, and changes nothing else: no try, timeout, cursor or state.
 *
 * It makes at most one store call. Returns 1 if the preview is stored, 0 if it is dropped because
 * it is not due, or an error code that says why it is dropped, such as JOBQ_ELIMIT for more than
 * `max_payload` bytes. The step can go on after any of these. @since 0.1 */
JOBQ_API int jobq_job_step_preview(jobq_job *job, const jobq_step *step, jobq_step_value value);
/* Returns false if a preview would be dropped now, so that it need not be encoded. One is due
 * 100 ms after the last attempt, or later if that was slow and failed (rule S22). Makes no store
 * call, and may overlap with other calls once a step has begun. @since 0.1 */
JOBQ_API bool jobq_job_is_preview_due(const jobq_job *job);
/* Stores the result of a RUNNING step, which becomes DONE with a copy of it. @since 0.1 */
JOBQ_API int jobq_job_step_done(jobq_job *job, jobq_step *step, jobq_step_value result);
/* Stores that the function has succeeded, although its result cannot be stored. The step becomes
 * DONE with the error class "result_lost", and `reason` as the message. @since 0.1 */
JOBQ_API int jobq_job_step_done_without_result(jobq_job *job, jobq_step *step, const char *reason);
/* Declares that the handler does not use that lost result, so later steps may begin. @since 0.1 */
JOBQ_API void jobq_job_ignore_lost_result(jobq_job *job);
/* Stores that the function of a RUNNING step threw. `code` is the exception's code, if it has one,
 * and `options` are the step's. The step becomes SUSPENDED. Returns 1 if it will be tried again
 * after its backoff. After the last try, the next run starts at once and finds the step FAILED.
 * @since 0.1 */
JOBQ_API int jobq_job_step_failed(jobq_job *job, jobq_step *step, const jobq_exception *exception,
                                  jobq_step_value code, const jobq_conf *options);
/* Returns false if an exception from a step's function concerns the whole run, as a timeout does.
 * Throw it on to the handler then, instead of storing it. `job` may be NULL. @since 0.1 */
JOBQ_API bool jobq_exception_fails_step(const jobq_exception *exception, const jobq_job *job);

/* Checks what only the caller can know before it begins the step `name`, or stores its progress:
 * the step whose function is making the call, and a database connection that has a transaction
 * open. Pass their names or NULL. Returns 0, JOBQ_ESTATE or JOBQ_ETRANSACTION. @since 0.1 */
JOBQ_API int jobq_step_check_caller(const char *name, const char *enclosing_step,
                                    const char *open_connection);
/* Lets steps begin while others run in other threads or coroutines. The library then cannot tell
 * that steps are nested, so pass `enclosing_step` to jobq_step_check_caller. @since 0.1 */
JOBQ_API void jobq_job_allow_overlapping_steps(jobq_job *job);

/* Waits until `duration_ms` after the first run reached this step: DONE or SUSPENDED. @since 0.1 */
JOBQ_API int jobq_job_sleep(jobq_job *job, const char *name, int64_t duration_ms,
                            jobq_step *step_out);
/* Waits for a signal with one of the names, and consumes the oldest. The step is named names[0]. It
 * is SUSPENDED, TIMED_OUT, or DONE with the signal's value. If it is DONE, *index_out (optional) is
 * the signal's position in `names`. The timeout (-1 = none) counts from when a run first reached
 * this step. @since 0.1 */
JOBQ_API int jobq_job_wait_for_any(jobq_job *job, const char *const *names, size_t count,
                                   int64_t timeout_ms, jobq_step *step_out, size_t *index_out);

/* The child jobs of a call. Their queue, priority and context default to those of their parent. */
typedef struct {
    jobq_message *const *messages;
    size_t count;
    /* Bytes that identify the child jobs, such as the keys of the application's array of them, or
     * NULL. Every run must pass the same bytes, because results are matched by position. */
    const void *keys;
    size_t keys_size;
    int64_t timeout_ms; /* from when the first run reached the step; -1 = none */
    /* The step has an undo, which runs only after all child jobs have ended, and only if at least
     * one has succeeded. */
    bool has_undo;
    const jobq_conf *undo_options; /* as in jobq_job_step_begin; may be NULL */
    /* The keys that the dashboard shows for the child jobs, each followed by a NUL. They are
     * ignored unless there are `count` of them. @since 0.2 */
    const char *labels;
    size_t labels_size;
} jobq_call;

/* Pushes child jobs once, and waits until all have ended. *step_out is SUSPENDED, DONE, or FAILED
 * with the error of the first child job that failed. Unless it is SUSPENDED or SKIPPED,
 * children_out[i] is the outcome of the i-th child job. After the timeout, the unfinished child
 * jobs are cancelled and fail with "call_timed_out". Returns JOBQ_EINVAL if an earlier run had
 * another count or keys. @since 0.1 */
JOBQ_API int jobq_job_call(jobq_job *job, const char *name, const jobq_call *call,
                           jobq_step *step_out, jobq_step *children_out);
/* A job can wait for only one thing at a time. Call this if a concurrent branch begins the sleep,
 * wait or call `name` after another has suspended the job. It always returns JOBQ_EINVAL. The job
 * becomes dead with that error, however it is settled. @since 0.1 */
JOBQ_API int jobq_job_reject_concurrent_wait(jobq_job *job, const char *name);
/* Returns true once a step of this run was SUSPENDED. @since 0.1 */
JOBQ_API bool jobq_job_is_suspended(const jobq_job *job);
/* Returns how a step has ended this run, as text for a log, such as `waiting for signal "paid"`, or
 * NULL. It is borrowed until the job is settled. @since 0.1 */
JOBQ_API const char *jobq_job_step_detail(const jobq_job *job);
/* Returns false if no earlier run has stored a step. Makes no store call. @since 0.1 */
JOBQ_API bool jobq_job_may_have_steps(const jobq_job *job);

/* When a dead job is retried, a failed step runs again only if the handler had not caught its
 * failure. Normally, the library assumes that a failure was caught if another step begins after it.
 *
 * That is wrong for a handler that books a flight and a hotel concurrently: a step for the hotel
 * says nothing about a failure of the flight. Such a handler calls jobq_job_steps_set_concurrent
 * before its steps, and jobq_job_step_caught for each FAILED or TIMED_OUT step that it has caught.
 * Both make no store call, and may be repeated. @since 0.1 */
JOBQ_API void jobq_job_steps_set_concurrent(jobq_job *job);
JOBQ_API void jobq_job_step_caught(jobq_job *job, const jobq_step *step);

/* ---- undoing a job --------------------------------------------------------------------------- */

/* Marks a point of no return: the steps that have begun so far are never undone. This is a step
 * named "commit", which is DONE, SUSPENDED or SKIPPED. @since 0.1 */
JOBQ_API int jobq_job_commit(jobq_job *job, jobq_step *step_out);
/* Returns 1 if this run only serves to undo the job, 0 if not, or an error code. @since 0.1 */
JOBQ_API int jobq_job_is_undoing(jobq_job *job);

/* ---- outside a handler ----------------------------------------------------------------------- */

enum { JOBQ_SIGNAL_JOB_ENDED = 1 };
/* Stores a signal for the job, before or during its wait. If the job has received a signal with
 * this name and idempotency `key` (NULL = none), nothing is stored. Returns 0, or:
 *
 *     JOBQ_SIGNAL_JOB_ENDED  the job is dead, and receives the signal only if it is retried; or
 *                            there is a key, and the job is unknown or done
 *     JOBQ_ENOTFOUND         there is no key, and the job is unknown or done
 *
 * Also returns JOBQ_ELIMIT, JOBQ_EPAYLOAD, JOBQ_EINVAL or a store error. @since 0.1 */
JOBQ_API int jobq_queue_signal(jobq_queue *queue, const char *id, const char *name,
                               jobq_step_value value, const char *key);

typedef enum {
    JOBQ_STEP_KIND_FUNCTION,
    JOBQ_STEP_KIND_SLEEP,
    JOBQ_STEP_KIND_WAIT,
    JOBQ_STEP_KIND_CALL,
    JOBQ_STEP_KIND_SIGNAL, /* not a step, but a signal that no wait has taken yet */
    JOBQ_STEP_KIND_COMMIT,
    JOBQ_STEP_KIND_UNDO /* has the name and occurrence of its step; listed once it has started */
} jobq_step_kind;

/* A stored step. Times are on the store's clock, and 0 if they do not apply. */
typedef struct {
    const char *name;
    int64_t occurrence;
    jobq_step_kind kind;
    /* The state is SUSPENDED while the job waits for this step. The value of a call is the list of
     * its child jobs' results. */
    jobq_step step;
    int64_t started_at_ms, ended_at_ms;
    int64_t due_at_ms;     /* when a sleep ends, a wait times out or a function is retried */
    const char *flow_id;   /* of a call: the id of the batch of its child jobs, or NULL */
    const char *signals;   /* of a wait: the names it awaits, joined by ", ", or the one it took */
    bool has_pending_undo; /* its undo has neither succeeded nor been ended by a commit */
    char key[JOBQ_STEP_KEY_SIZE]; /* the idempotency key of a function or undo, or "" */
} jobq_step_info;

/* Calls `visit` for each stored step of the job, in the order in which they began. The argument is
 * borrowed during the call. Returns 0, JOBQ_ENOTFOUND or a store error. @since 0.1 */
JOBQ_API int jobq_queue_steps(jobq_queue *queue, const char *id,
                              void (*visit)(const jobq_step_info *info, void *user_data),
                              void *user_data);
/* Calls `visit` with the newest preview of the job's running steps, and returns 1. The value is
 * borrowed during the call. While the job waits for a single child job, this reads the preview of
 * that one. Returns 0 if there is no preview, JOBQ_ENOTFOUND or a store error. @since 0.1 */
JOBQ_API int jobq_queue_preview(jobq_queue *queue, const char *id,
                                void (*visit)(jobq_step_value value, void *user_data),
                                void *user_data);
/* These return static names, such as "timed_out" and "sleep". @since 0.1 */
JOBQ_API const char *jobq_step_state_name(jobq_step_state state);
JOBQ_API const char *jobq_step_kind_name(jobq_step_kind kind);

JOBQ_END_DECLS
#endif
