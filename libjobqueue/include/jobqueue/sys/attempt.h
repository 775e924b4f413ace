/* SPDX-License-Identifier: MIT
 *
 * How a language binding ends an attempt (doc/guides/bindings.md). It reports what the handler has
 * done, and the library decides the outcome, the event, and whether undos run:
 *
 *     call the handler, which may reach jobq_attempt_set_outcome or jobq_attempt_fail
 *     jobq_attempt_decide(job, exception or NULL, &decision);
 *     call the listeners of decision.event, and clean up
 *     jobq_job_settle(job, decision.outcome, decision.delay_ms);
 *
 * Calls on one job must not overlap. For a job with steps, they may use the store.
 */
#ifndef JOBQUEUE_SYS_ATTEMPT_H
#define JOBQUEUE_SYS_ATTEMPT_H

#include <jobqueue/steps.h>

JOBQ_BEGIN_DECLS

/* ---- while the handler runs ------------------------------------------------------------------ */

/* Sets the outcome that a handler has asked for, as with release() or delete() (rule D3). A later
 * return, exception, interruption or crash does not change it. `delay_ms` is as in jobq_job_settle,
 * and `error` (may be NULL) becomes the job's error. A job from jobq_queue_reserve is settled now.
 * DONE with an error that has a class counts as a final failure that is kept elsewhere (rule N13).
 *
 * Returns 0, JOBQ_ESTATE if the attempt has an outcome, or an error of jobq_job_settle.
 * @since 0.1 */
JOBQ_API int jobq_attempt_set_outcome(jobq_job *job, jobq_outcome outcome, int64_t delay_ms,
                                      const jobq_exception *error);
/* The same for fail(), which makes the job dead. With `undo`, its pending undos run first, and
 * otherwise they stay pending. @since 0.1 */
JOBQ_API int jobq_attempt_fail(jobq_job *job, const jobq_exception *error, bool undo);

/* ---- after the handler ----------------------------------------------------------------------- */

/* Which exception the binding reports to its log and to listeners. */
typedef enum {
    JOBQ_REPORT_NOTHING,
    JOBQ_REPORT_EXCEPTION, /* the given one, which is now the job's error */
    JOBQ_REPORT_IGNORED,   /* the given one, which came after the outcome was set; only log it */
    JOBQ_REPORT_UNDO_END,  /* one that is made from the result of jobq_attempt_check_undos */
    JOBQ_REPORT_LAST_ERROR /* one that is made from jobq_error_last: the store has failed */
} jobq_report;

typedef struct {
    jobq_outcome outcome;
    int64_t delay_ms;  /* for jobq_job_settle */
    const char *event; /* a static name such as "job.processed", or NULL if there is no event */
    jobq_report report;
} jobq_decision;

/* Decides how the attempt ends, after the handler has returned (`exception` is NULL) or thrown.
 * The first row that applies gives the outcome:
 *
 *     the job's undos have ended, or cannot continue    NOT_RETRYABLE
 *     a step has suspended the job, or its undos begin  SUSPENDED
 *     the handler has set an outcome                    that outcome
 *     the exception is or wraps the interrupt           TIMED_OUT or STOPPED
 *     the exception rules out a retry                   NOT_RETRYABLE or UNDECODABLE
 *     jobq_job_interrupted has reported an interrupt    TIMED_OUT or STOPPED
 *     otherwise                                         DONE, FAILED or EXITED
 *
 * Afterwards no step can begin, and no outcome can be set. @since 0.1 */
JOBQ_API void jobq_attempt_decide(jobq_job *job, const jobq_exception *exception,
                                  jobq_decision *decision_out);
/* Corrects a decision after the binding has rolled back a transaction that the job left open.
 * Returns true if that fails the job, whose error the caller must then set. @since 0.1 */
JOBQ_API bool jobq_decision_apply_rollback(jobq_decision *decision);
/* Corrects a decision after one of the job's deferred cleanups has failed. @since 0.1 */
JOBQ_API void jobq_decision_apply_cleanup_failure(jobq_decision *decision);

/* ---- for frameworks that report a failure before their handler returns ----------------------- */

/* Whether the exception allows a retry (rule E2), and whether it starts the undos (rule S17). If
 * `job` is NULL, the options `dont_retry` and `retry_on` count as unset. @since 0.1 */
JOBQ_API bool jobq_exception_is_retryable(const jobq_exception *exception, const jobq_job *job);
JOBQ_API bool jobq_exception_gives_up(const jobq_exception *exception, const jobq_job *job);

/* Suspends a job that is about to fail, so that its undos run first. It then fails with `error`.
 *
 * Returns 1 if it has suspended the job, or an error code. Returns 0 and does nothing if no undo is
 * pending, the run has ended, or the job is already being undone. @since 0.1 */
JOBQ_API int jobq_attempt_begin_undos(jobq_job *job, const jobq_exception *error);

/* Why a job with undos must fail. The strings are borrowed until it is settled, and never NULL. */
typedef struct {
    bool is_undone; /* all undos have run; the error below says why the job was undone */
    /* The job was cancelled when it was already dead, or was retried after an undo had failed. A
     * framework has then reported its failure before, and should not report it again. */
    bool was_dead;
    const char *reason; /* of the dead job, such as "cancelled" or "undo_failed" */
    const char *error_class, *message, *trace;
} jobq_undo_end;

/* The part of jobq_attempt_decide that checks the undos, after the handler has returned or a step
 * has ended the run. It returns 1 and fills *end_out in these cases:
 *
 *     the last undo has run
 *     an undo has failed and will not be retried
 *     the handler has not reached a step whose undo is pending, as after a change of its code
 *
 * The job then no longer counts as suspended, and becomes dead with the error in *end_out however
 * it is settled. Otherwise the function returns 0 or an error code. If the handler has caught the
 * failure of a step that has yet to be undone, it suspends the job for that undo.
 *
 * The call may be repeated. @since 0.1 */
JOBQ_API int jobq_attempt_check_undos(jobq_job *job, jobq_undo_end *end_out);

/* Stores a mark that says that the job is done, for a framework whose handlers may delete their job
 * and then go on working. A worker stores an outcome only when the handler ends, so the outcome is
 * lost if the worker dies first. Set the outcome DONE next. Errors are those of storing a step.
 * @since 0.3 */
JOBQ_API int jobq_attempt_store_done_mark(jobq_job *job);
/* Returns 1 if an earlier run has stored that mark since the job's last manual retry, or else 0 or
 * an error code. The caller then completes the job without running it. Most deliveries need no
 * store call for this. @since 0.3 */
JOBQ_API int jobq_attempt_has_done_mark(jobq_job *job);

JOBQ_END_DECLS
#endif
