/* SPDX-License-Identifier: MIT
 *
 * A reserved job, obtained from a worker or from jobq_queue_reserve. Returned strings are borrowed
 * from the job.
 */
#ifndef JOBQUEUE_JOB_H
#define JOBQUEUE_JOB_H

#include <jobqueue/error.h>
#include <jobqueue/payload.h>
#include <jobqueue/statement.h>

JOBQ_BEGIN_DECLS

typedef struct jobq_job jobq_job;

/* The outcome of an attempt. A snoozed job is postponed without using a try. */
#define JOBQ_OUTCOME_LIST(X)                                                                       \
    X(JOBQ_OUTCOME_DONE, "done")                           /* the handler returned */              \
    X(JOBQ_OUTCOME_FAILED, "failed")                       /* failure: the handler threw */        \
    X(JOBQ_OUTCOME_EXITED, "exited")                       /* failure: the handler called exit */  \
    X(JOBQ_OUTCOME_TIMED_OUT, "timed_out")                 /* failure: the timeout expired */      \
    X(JOBQ_OUTCOME_CRASHED, "crashed")                     /* crash: the process died */           \
    X(JOBQ_OUTCOME_LEASE_LOST, "lease_lost")               /* the worker's lease expired */        \
    X(JOBQ_OUTCOME_RELEASED, "released")                   /* released without using a try */      \
    X(JOBQ_OUTCOME_CLEANUP_FAILED, "cleanup_failed")       /* failure: a deferred cleanup threw */ \
    X(JOBQ_OUTCOME_STOPPED, "stopped")                     /* requeued because of a shutdown */    \
    X(JOBQ_OUTCOME_FAILED_BY_HANDLER, "failed_by_handler") /* dead: fail() was called */           \
    X(JOBQ_OUTCOME_NOT_RETRYABLE, "not_retryable")         /* dead: non-retryable exception */     \
    X(JOBQ_OUTCOME_UNDECODABLE, "undecodable")   /* dead: the payload cannot be decoded */         \
    X(JOBQ_OUTCOME_UNKNOWN_NAME, "unknown_name") /* snoozed: no handler for the name */            \
    X(JOBQ_OUTCOME_UNSUPPORTED_VERSION, "unsupported_version") /* snoozed: unknown version */      \
    X(JOBQ_OUTCOME_UNSTARTED, "unstarted")                     /* requeued before it started */    \
    X(JOBQ_OUTCOME_SUSPENDED, "suspended")                     /* continues later (steps.h) */     \
    X(JOBQ_OUTCOME_THROTTLED, "throttled") /* postponed by jobq_job_throttle (limits.h) */
#define JOBQ__OUTCOME_ENUM(constant, name) constant,
typedef enum { JOBQ_OUTCOME_LIST(JOBQ__OUTCOME_ENUM) JOBQ_OUTCOMES } jobq_outcome;
/* Returns the outcome's name as a static string, such as "timed_out", or "unknown". */
JOBQ_API const char *jobq_outcome_name(jobq_outcome outcome);

/* The numeric fields that jobq_job_get returns. */
typedef enum {
    JOBQ_JOB_DELIVERIES, /* times the job was reserved, including this one */
    JOBQ_JOB_FAILURES,   /* attempts that failed or timed out */
    JOBQ_JOB_CRASHES,    /* attempts during which the process died */
    JOBQ_JOB_RELEASES,   /* times the handler released the job */
    JOBQ_JOB_STALLS,   /* consecutive deliveries lost to an expired lease, which are not attempts */
    JOBQ_JOB_ATTEMPT,  /* failures + crashes + 1 */
    JOBQ_JOB_FENCE,    /* fencing token; increases with every delivery and is never reset */
    JOBQ_JOB_VERSION,  /* version of the payload format */
    JOBQ_JOB_PRIORITY, /* 0 to 9; higher runs first */
    JOBQ_JOB_RENEWED,  /* 1 after a manual retry of the dead job or a replacing push, else 0 */
    JOBQ_JOB_ENQUEUED_AT_MS, /* time of the push */
    JOBQ_JOB_TRIES,          /* maximum number of attempts; 0 = no limit */
    JOBQ_JOB_TIMEOUT_MS,     /* 0 = none */
    JOBQ_JOB_AGE_MS,         /* time since the push */
    JOBQ_JOB_REMAINING_MS    /* time until the timeout; -1 = no timeout */
} jobq_job_number;

/* These accessors return NUL-terminated strings. `n_out` (may be NULL) receives the length. */
JOBQ_API const char *jobq_job_id(const jobq_job *job);
JOBQ_API const char *jobq_job_name(const jobq_job *job, size_t *n_out);
JOBQ_API const char *jobq_job_queue(const jobq_job *job, size_t *n_out);
/* Returns a numeric field, or 0 if `which` is unknown. */
JOBQ_API int64_t jobq_job_get(const jobq_job *job, jobq_job_number which);
/* Returns the encoded payload, for jobq_reader_open. `n_out` receives its size and `format_out` a
 * JOBQ_FORMAT_*; both may be NULL. */
JOBQ_API const void *jobq_job_body(const jobq_job *job, size_t *n_out, int *format_out);
/* Reads the i-th key and value of the job's context. Returns false if `i` is out of range. */
JOBQ_API bool jobq_job_context(const jobq_job *job, size_t i, const char **key, size_t *key_n,
                               const char **value, size_t *value_n);
/* Returns the job's tags, separated by commas (borrowed), or NULL if it has none. @since 0.1 */
JOBQ_API const char *jobq_job_tags(const jobq_job *job);
/* Sets the error to store when the job is settled. Pass NULL and 0 for unknown parts; `where` is
 * "file:line". The strings are copied, truncated at a character boundary if too long, and invalid
 * bytes are escaped. */
JOBQ_API void jobq_job_set_error(jobq_job *job, const char *class_name, size_t class_n,
                                 const char *message, size_t message_n, const char *where,
                                 size_t where_n, const char *trace, size_t trace_n);

/* The traits of an exception, with the classes that have them in PHP and Python. A binding sets all
 * that apply, and omits those for which it has no class. */
enum {
    JOBQ_EXCEPTION_NOT_RETRYABLE = 1 << 0, /* NotRetryable, which includes StepFailed */
    JOBQ_EXCEPTION_RETRY_AFTER = 1 << 1,   /* RetryAfter; see retry_after_ms */
    JOBQ_EXCEPTION_FROM_STEP = 1 << 2,     /* is or wraps the failure of a step, wait or call */
    JOBQ_EXCEPTION_LIBRARY = 1 << 3,       /* any of the binding's own errors */
    JOBQ_EXCEPTION_TIMEOUT = 1 << 4,       /* is or wraps JobTimeout */
    JOBQ_EXCEPTION_STOP = 1 << 5,          /* JobStop */
    JOBQ_EXCEPTION_EXIT = 1 << 6,          /* the handler has asked to exit the process */
    JOBQ_EXCEPTION_SUSPENSION = 1 << 7,    /* leaves the handler at a SUSPENDED or SKIPPED step */
    JOBQ_EXCEPTION_BAD_PAYLOAD = 1 << 8,   /* the job's own payload does not fit its handler */
    JOBQ_EXCEPTION_STEP_MISUSE = 1 << 9    /* InvalidStepValue or UncommittedTransaction */
};

/* What a handler or a step's function has thrown. Leave unknown parts zero. */
typedef struct {
    jobq_slice class_name, message, where, trace; /* as in jobq_job_set_error */
    unsigned traits;                              /* JOBQ_EXCEPTION_* */
    int64_t retry_after_ms;                       /* replaces the backoff, unless it is negative */
    /* For the options `dont_retry` and `retry_on`: whether `object` has the named class or a
     * subclass of it. If this is NULL, the name is compared with class_name. */
    bool (*is_instance)(void *object, const char *class_name);
    void *object;
} jobq_exception;

/* Calls jobq_job_set_error, unless `exception` is NULL or has no class and no message.
 * @since 0.1 */
JOBQ_API void jobq_job_set_exception(jobq_job *job, const jobq_exception *exception);

/* Ends the attempt with the given outcome. `delay_ms` delays the next attempt of a released or
 * failed job. With -1, a failed job uses its backoff and a released job is ready immediately.
 *
 * A job from jobq_queue_reserve is written to the store before the call returns. In a worker, the
 * outcome is passed to the dispatcher. After FAILED_BY_HANDLER, pending undos run (steps.h).
 *
 * Returns 0, JOBQ_EINVAL for invalid arguments or a job that is already settled, JOBQ_ELEASE if the
 * lease was lost, or a store error, after which the call may be repeated. */
JOBQ_API int jobq_job_settle(jobq_job *job, jobq_outcome outcome, int64_t delay_ms);

/* Shorthands for jobq_job_settle with DONE, FAILED, RELEASED and FAILED_BY_HANDLER. */
JOBQ_API int jobq_job_done(jobq_job *job);
JOBQ_API int jobq_job_retry(jobq_job *job, int64_t delay_ms);
JOBQ_API int jobq_job_release(jobq_job *job, int64_t delay_ms);
JOBQ_API int jobq_job_fail(jobq_job *job);

/* Renews the job's lease. In a pool's child it only checks the lease, which the dispatcher renews.
 * Returns 0, JOBQ_ELEASE or a store error. */
JOBQ_API int jobq_job_extend(jobq_job *job);
/* Renews the lease of a job from jobq_queue_reserve in the background, until the first attempt to
 * settle it or until it is freed. The job can then run for any time, and its lease expires only if
 * this process dies. All such jobs of a queue handle share one thread, which blocks all Unix
 * signals, and one extra connection. A forked process renews nothing. Has no effect on a worker's
 * job, or on the memory store. Returns 0, JOBQ_ELEASE or another error code. @since 0.1 */
JOBQ_API int jobq_job_keep_alive(jobq_job *job);
/* Returns true if the job's lease was lost, so that its outcome will be rejected. @since 0.1 */
JOBQ_API bool jobq_job_is_lost(const jobq_job *job);
/* Returns true if the job was cancelled or its lease was lost. A cancelled job still completes if
 * the handler returns normally; any other outcome makes it dead. Outside a pool, this queries the
 * store at most about once a second. @since 0.1 */
JOBQ_API bool jobq_job_is_cancelled(const jobq_job *job);
/* Returns true if the worker was asked to stop, so that a long job can end early. */
JOBQ_API bool jobq_job_is_stopping(const jobq_job *job);
/* Restarts the timeout of a running job, so that it counts from now. The number of tries that the
 * job has left stays the same. @since 0.1 */
JOBQ_API void jobq_job_reset_timeout(jobq_job *job);

/* ---- progress, results and fenced statements ------------------------------------------------- */

/* Reports progress, which jobq_queue_find and jobq_queue_wait expose. `note` may be NULL; it is
 * copied and truncated to 1024 bytes. A worker stores the latest value at most about once a second.
 * For a job from jobq_queue_reserve it is stored immediately.
 *
 * Returns 0, JOBQ_EINVAL if `percent` is not between 0 and 100, JOBQ_ELEASE or a store error.
 * @since 0.1 */
JOBQ_API int jobq_job_progress(jobq_job *job, double percent, const char *note, size_t n);
/* Appends a message of up to 1024 bytes to the job's log. The last 4096 bytes are stored with the
 * attempt (jobq_info_attempt). It never blocks, and does nothing once the job is settled. Calls
 * for one job must not overlap. @since 0.1 */
JOBQ_API void jobq_job_log(jobq_job *job, const char *message, size_t n);
/* Returns true if the job's result will be retained, because of the options track and keep_done or
 * because the job is in a flow. @since 0.1 */
JOBQ_API bool jobq_job_is_kept(const jobq_job *job);
/* Sets the result to store if the job completes. `body` is encoded in `format` (JOBQ_FORMAT_*) and
 * is copied. Does nothing if the result will not be retained.
 *
 * Returns 0, JOBQ_ELIMIT if `n` exceeds max_payload, JOBQ_EPAYLOAD if the body is malformed,
 * JOBQ_EINVAL or JOBQ_ENOMEM. @since 0.1 */
JOBQ_API int jobq_job_set_result(jobq_job *job, int format, const void *body, size_t n);

/* Executes a "fenced" statement: a Lua script that Redis runs atomically with a check that the job
 * is still reserved under this lease. An expired lease passes the check until the job has been
 * requeued for another worker. A script that fails is not rolled back. *value_out (may be NULL) is
 * the script's result; its bytes are borrowed until the job's next call. A child opens its own
 * connection.
 *
 * Returns 0, JOBQ_ELEASE if nothing was executed because the lease is lost or the handler was
 * interrupted, JOBQ_EUNSUPPORTED on other stores, JOBQ_EINVAL or a store error. @since 0.1 */
JOBQ_API int jobq_job_execute_fenced(jobq_job *job, const jobq_statement *statement,
                                     jobq_param *value_out);
/* Builds a statement that completes the job inside the caller's own transaction (SQL stores only).
 * The statement fails if the lease is lost. `placeholders` is a JOBQ_PLACEHOLDER_*. *statement_out
 * is borrowed until the next call on the job.
 *
 * The job must still be settled afterwards. If the transaction has committed, the job stays done
 * whatever outcome it is settled with. After a rollback, that outcome applies as usual.
 *
 * A result that was set earlier with jobq_job_set_result is stored only by the statement, so a
 * rollback discards it. On the memory store the statement does nothing, and the result stays set.
 *
 * Returns 0, JOBQ_ELEASE if the handler was interrupted, or another error code. @since 0.1 */
JOBQ_API int jobq_job_done_statement(jobq_job *job, int placeholders,
                                     const jobq_statement **statement_out);
/* Returns a hash of the job's content, independent of its id, as 64 hexadecimal digits. It is the
 * SHA-256 of the name, a NUL, the version in decimal, a NUL and the body. @since 0.1 */
JOBQ_API const char *jobq_job_fingerprint(jobq_job *job);

/* Interruptions. The worker interrupts a handler with a Unix signal after a timeout (TIMEOUT), or
 * when the job must end at once (STOP). STOP follows a cancellation with `hard`, a second
 * SIGTERM or SIGINT, or the end of the grace period of a shutdown (the option `drain`).
 * jobq_job_interrupted returns the reason once, and NONE otherwise; a binding turns it into an
 * exception. It is safe to call at any time.
 *
 * An interrupted handler may leave a transaction or a lock behind. Once its job is settled, the
 * worker therefore kills the job's subprocesses and runs no further job in this process. */
enum { JOBQ_INTERRUPT_NONE = 0, JOBQ_INTERRUPT_TIMEOUT = 1, JOBQ_INTERRUPT_STOP = 2 };
JOBQ_API int jobq_job_interrupted(jobq_job *job);

/* Frees a job from jobq_queue_reserve. An unsettled job stays reserved until its lease expires.
 * Does nothing for NULL or for a job that a worker owns. */
JOBQ_API void jobq_job_free(jobq_job *job);

JOBQ_END_DECLS
#endif
