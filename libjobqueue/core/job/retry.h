/* SPDX-License-Identifier: MIT
 *
 * The retry policy, which decides whether a job is completed, retried, requeued or dead. The
 * functions are pure: the time and random numbers are passed as arguments.
 *
 * A worker uses them in this order:
 *
 * 1. jobq__policy_init merges the options of the worker, the handler and the push.
 * 2. jobq__retry_may_start checks that the job has not expired or used up its tries.
 * 3. After the handler has run, jobq__retry_decide turns the outcome, such as "timed out", into a
 *    disposition, such as "retry in 10 s". The caller writes that to the store; the write is called
 *    a settlement.
 *
 * The decisions depend on the job's stored counters (jobq_counters). Failures and crashes use up
 * its tries, whereas releases do not. A job that has failed for good is "dead".
 *
 * Some fields matter only to handlers with steps (jobqueue/steps.h). A step, such as "charge", has
 * a stored result and its own tries. If a step must wait, the job is "suspended": this run of the
 * handler ends, and a later run continues. If the job fails for good, further runs call the steps'
 * "undos", such as a refund.
 */
#ifndef JOBQ_CORE_JOB_RETRY_H
#define JOBQ_CORE_JOB_RETRY_H

#include <jobqueue/job.h>

#include "config/settings.h"
#include "config/validate.h"
#include "driver/interface.h"
#include "payload/header.h"

/* ---- why a job is dead ----------------------------------------------------------------------- */

/* The reasons why a job is dead. The numbers are stored and the names are public, so neither may
 * change. */
#define JOBQ__REASON_LIST(X)                         \
    X(1, ATTEMPTS_EXHAUSTED, "attempts_exhausted")   \
    X(2, TIMED_OUT, "timed_out")                     \
    X(3, CRASHED, "crashed")                         \
    X(4, DEADLINE_PASSED, "deadline_passed")         \
    X(5, EXPIRED, "expired")                         \
    X(6, UNDECODABLE, "undecodable")                 \
    X(7, UNKNOWN_NAME, "unknown_name")               \
    X(8, UNSUPPORTED_VERSION, "unsupported_version") \
    X(9, FAILED_BY_HANDLER, "failed_by_handler")     \
    X(10, NOT_RETRYABLE, "not_retryable")            \
    X(11, CANCELLED, "cancelled")                    \
    X(12, RELEASED_TOO_OFTEN, "released_too_often")  \
    X(13, UNDO_FAILED, "undo_failed")
#define JOBQ__REASON_ENUM(value, constant, name) JOBQ__REASON_##constant = (value),
enum { JOBQ__REASON_NONE = 0, JOBQ__REASON_LIST(JOBQ__REASON_ENUM) };
_Static_assert((int)JOBQ__REASON_CANCELLED == JOBQ_REASON_CANCELLED, "the drivers use this number");
const char *jobq__reason_name(int reason); /* "" for none */
int jobq__reason_parse(const char *name);  /* 0 for an unknown name */

/* The history message of a job that was cancelled while waiting. */
#define JOBQ__CANCELLED_TEXT "cancelled before it started"
/* Stored as the result error of a tracked job that expired with on_expire=drop. */
#define JOBQ__DROPPED_TEXT "the job expired before it started and was dropped"
/* The error of a job that has run out of tries or crashes because its worker died. */
#define JOBQ__LOST_TEXT "the process or the worker that ran the job died"

/* ---- a job's options ------------------------------------------------------------------------- */

/* A job's effective options. Push options override handler options, which override worker options.
 * The struct is kept in shared memory, so it must not contain pointers. */
typedef struct {
    int64_t tries, timeout_ms, timeout_grace_ms, max_crashes, max_releases;
    int64_t unknown_handler_timeout_ms; /* how long the job waits for a worker with its handler */
    int64_t record_starts_from;         /* an attempt number; see jobq__retry_must_record_start */
    int64_t keep_done_ms; /* retention of a completed job; at least an hour if tracked */
    int64_t keep_dead_ms; /* 0 = forever */
    int64_t dedup_ms;     /* deduplication window after completion; 0 = none */
    int64_t retry_until_at_ms, expires_at_ms; /* store clock, 0 = none */
    bool fail_on_timeout, drop_expired;
    bool tries_given;      /* `tries` was set explicitly */
    bool tracked;          /* the producer wants to read the result (the option track) */
    bool until_started;    /* the job holds its unique key only until it first starts */
    bool in_flow;          /* a chain, batch or graph needs the job's result */
    bool error_class_only; /* store only the class of an exception */
    bool keeps_log;        /* store the lines that the job logs */
    bool has_attachments;  /* the store may have steps or signals for the job */
    /* The handler's options are still missing from this policy. That happens if the application
     * looks up its handlers on demand, and has not yet been asked for this one. */
    bool unresolved;
    jobq__backoff backoff;
    double jitter;
} jobq__policy;

/* Computes a job's policy. `header` is the part of a stored job that has the options of its push.
 * `worker`, `handler` and `header` may be NULL. Relative deadlines count from deadline_base_ms,
 * normally the time of the push. If retry_until is set and tries is not set explicitly, the number
 * of tries is unlimited. */
void jobq__policy_init(jobq__policy *policy, const jobq_conf *worker, const jobq_conf *handler,
                       const jobq__header *header, int64_t deadline_base_ms);
/* Adds the options of the push to a policy that was made without them, such as a copy of a
 * handler's cached policy. `header` may be NULL. */
void jobq__policy_apply_header(jobq__policy *policy, const jobq__header *header,
                               int64_t deadline_base_ms);
/* Applies the options of a step, which may be NULL, to a copy of its job's policy. */
void jobq__policy_apply_step(jobq__policy *policy, const jobq_conf *options);
/* Copies `tracked`, `dedup_ms` and `has_attachments` from the stored job, because they are not in
 * its header. Extends keep_done_ms if the job is tracked. */
void jobq__policy_apply_retention(jobq__policy *policy, const jobq_record *record);

/* Returns how long to keep a job that is cancelled while it waits, and so has no policy from a
 * worker. That is keep_dead_ms (0 = forever), or longer if tracking or deduplication needs it. */
int64_t jobq__retry_keep_cancelled_ms(const jobq_record *record, int64_t keep_dead_ms);

/* ---- causes and dispositions ----------------------------------------------------------------- */

/* What really ended an attempt. For example, Laravel reports "too many attempts" for a job whose
 * last try has crashed, but the dead job should show the crash (cause.c). */
enum {
    JOBQ__CAUSE_AS_REPORTED,    /* what the outcome says */
    JOBQ__CAUSE_TIMEOUT,        /* a timeout that the framework has handled itself */
    JOBQ__CAUSE_EARLIER_ATTEMPT /* the framework has failed the job without running it */
};

/* What is known about the end of a run besides its outcome. `gives_up` and `began_step` are for
 * deciding whether the job's steps are undone. */
typedef struct {
    uint8_t kind;    /* JOBQ__CAUSE_* */
    uint8_t reason;  /* overrides the JOBQ__REASON_* if the handler fails the job; 0 = none */
    bool gives_up;   /* the handler has called fail(), or not caught a step's failure */
    bool began_step; /* this run has begun a step; never set in a run for undos */
} jobq__cause;

/* A disposition: the policy's decision on what happens to the job next. `op` is DONE, RETRY (after
 * delay_ms), REQUEUE (as if never reserved), DEAD, or BLOCK (wait for a concurrency or rate limit).
 * A comment that starts with one of these applies only to that `op`. */
typedef struct {
    uint8_t op, reason;      /* JOBQ_OP_*, JOBQ__REASON_* */
    uint8_t cause;           /* JOBQ__CAUSE_* */
    bool omits_failure_hook; /* DEAD: skip the `failed` callback; a framework has done its work */
    int64_t delay_ms;
    int64_t keep_ms;        /* DONE, DEAD: how long the job is retained */
    bool keep_tombstone;    /* DONE: keep only the job's id, for deduplication */
    bool awaits;            /* RETRY: the job is suspended, and may be woken early */
    bool has_result;        /* DONE: the settlement includes the result */
    jobq_counters counters; /* the updated counters */
    bool is_skipped;        /* DONE: the job did not run; its chain, batch or graph has stopped */
    bool leaves_undos;      /* DEAD: some steps have not been undone */
    bool begins_undos;      /* RETRY: the next run undoes the failed or cancelled job */
    jobq_slice lane;        /* BLOCK: the waiting line to join; NULL = its current one */
} jobq__disposition;

/* Returns the outcome that the history, the metrics and the log show. */
static inline jobq_outcome jobq__outcome_to_report(jobq_outcome outcome,
                                                   const jobq__disposition *disposition)
{
    /* The later run that performs the undos reports the failure or cancellation. This run appears
     * as a suspension, so that it is not reported twice. */
    if (disposition->begins_undos &&
        (outcome == JOBQ_OUTCOME_NOT_RETRYABLE || outcome == JOBQ_OUTCOME_FAILED_BY_HANDLER ||
         outcome == JOBQ_OUTCOME_STOPPED))
        return JOBQ_OUTCOME_SUSPENDED;
    if (disposition->cause == JOBQ__CAUSE_AS_REPORTED)
        return outcome;
    return disposition->cause == JOBQ__CAUSE_TIMEOUT ? JOBQ_OUTCOME_TIMED_OUT
                                                     : JOBQ_OUTCOME_UNSTARTED;
}

/* ---- before the handler starts --------------------------------------------------------------- */

/* DROP discards an expired job instead of making it dead (on_expire=drop). */
enum { JOBQ__START_RUN, JOBQ__START_DEAD, JOBQ__START_DROP };
/* Checks the job's limits before its handler starts. Returns a JOBQ__START_* value and, unless that
 * is RUN, sets *reason_out. */
int jobq__retry_may_start(const jobq__policy *policy, const jobq_counters *counters, int64_t now_ms,
                          int *reason_out);
/* Builds the disposition of a job that jobq__retry_may_start has refused with `start` and `reason`.
 * A dropped job is retained only if it is tracked or has a deduplication window. */
void jobq__retry_reject(const jobq__policy *policy, const jobq_counters *counters, int start,
                        int reason, jobq__disposition *out);

/* Returns true if the unique key must be released before this start: the job has
 * unique_scope=until_started, and its counters show no earlier attempt. An attempt interrupted by a
 * shutdown leaves no count, so the key may be released twice, which is harmless. */
bool jobq__retry_frees_key(const jobq__policy *policy, const jobq_counters *counters);

/* Whether the start must be stored before the handler runs. If a whole worker dies, its jobs are
 * requeued without using a try, unless their start was stored. A job with one try could thus run
 * twice. The extra write is made for the final attempt, from the attempt record_starts_from on, and
 * if a worker has already died while holding the job. */
bool jobq__retry_must_record_start(const jobq__policy *policy, const jobq_counters *counters);

/* ---- outcomes and counters ------------------------------------------------------------------- */

/* A stall is a delivery that was lost to an expired lease. It uses no try, but this many in a row
 * count as one crash. */
enum { JOBQ__STALLS_PER_CRASH = 10 };

/* Whether the handler was called. It was not if, for example, the payload is undecodable. */
bool jobq__outcome_was_started(jobq_outcome outcome);
/* Whether the handler has put the job back into the queue, without using a try. */
static inline bool jobq__outcome_is_release(jobq_outcome outcome)
{
    return outcome == JOBQ_OUTCOME_RELEASED || outcome == JOBQ_OUTCOME_THROTTLED;
}
/* Whether a run of the job has ended since it was pushed or retried manually. */
bool jobq__job_was_attempted(const jobq_counters *counters);
/* Whether a delivery with this outcome and settlement adds an entry to the job's history. */
bool jobq__history_is_recorded(jobq_outcome outcome, const jobq_settlement *settlement);

/* ---- the tries of a job with steps ----------------------------------------------------------- */

/* Gives a job all its tries again, by resetting its failures, crashes, releases and stalls. This
 * happens whenever one of its steps is stored. */
void jobq__retry_reset_counters(jobq_counters *counters);
/* Whether the outcome cuts a running step short: a timeout, crash, exit or shutdown. */
bool jobq__outcome_interrupts_step(jobq_outcome outcome);
/* Counts a run that was cut short inside a step. That must use a try of the step and none of the
 * job, so the run counts as a suspension.
 *
 * If the first try of "charge" times out, the store may have no record of that step yet. This
 * function therefore also sets counters->stalls to 1, which tells the next run to count the try. */
void jobq__retry_count_interrupted_step(jobq_counters *counters);

/* ---- after the handler has run --------------------------------------------------------------- */

/* The input to the retry decision. */
typedef struct {
    jobq_outcome outcome;
    int64_t delay_ms;              /* delay requested by the handler, or -1 */
    bool cancelled;                /* a cancelled job becomes dead unless it has completed */
    bool in_step;                  /* the function of a step was running */
    bool is_revised;               /* the retry has a new payload (core/job/revision.h) */
    bool handler_exists_elsewhere; /* another live worker of the queue has the missing handler */
    jobq__cause cause;
} jobq__attempt_end;

/* Decides what happens to a job after an attempt. `now_ms` is on the store's clock. `random` is a
 * random number in [0, 1) for the jitter. */
void jobq__retry_decide(const jobq__policy *policy, const jobq_counters *counters,
                        const jobq__attempt_end *end, int64_t now_ms, double random,
                        jobq__disposition *out);

#endif
