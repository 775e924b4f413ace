/* SPDX-License-Identifier: MIT
 *
 * The retry policy, which decides whether a job is completed, retried, requeued or dead. The
 * functions are pure: the time and random numbers are passed as arguments.
 *
 *     outcome     how an attempt ended, such as "timed out"
 *     settlement  the store write that applies the policy's decision
 *     header      the options that the job was pushed with
 *     flow        a chain, batch or graph of jobs
 *     run         one call of the handler
 *     step        a part of a handler that has a stored result and its own tries
 *     suspension  a run ends because a step must wait, and a later run continues the attempt
 *     undo        a function that reverses a step (a compensation); undos get a run of their own
 *     stall       a delivery that was cut short without using a try of the job
 */
#ifndef JOBQ_CORE_JOB_RETRY_H
#define JOBQ_CORE_JOB_RETRY_H

#include <jobqueue/job.h>

#include "config/settings.h"
#include "config/validate.h"
#include "driver/interface.h"
#include "payload/header.h"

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

/* A job's effective options. Push options override handler options, which override worker options.
 * The struct is kept in shared memory, so it must not contain pointers. */
typedef struct {
    int64_t tries, timeout_ms, timeout_grace_ms, max_crashes, max_releases,
        unknown_handler_timeout_ms, record_starts_from;
    int64_t keep_done_ms; /* retention of a completed job; at least an hour if tracked */
    int64_t keep_dead_ms; /* 0 = forever */
    int64_t dedup_ms;     /* deduplication window after completion; 0 = none */
    int64_t retry_until_at_ms, expires_at_ms; /* store clock, 0 = none */
    bool fail_on_timeout, drop_expired;
    bool tries_given;            /* `tries` was set explicitly */
    bool tracked, until_started; /* the options track and unique_scope=until_started */
    bool in_flow;                /* the flow needs the result, even if the job is not retained */
    bool error_class_only;       /* the option errors=class */
    bool keeps_log;              /* the option job_log, unless errors=class */
    bool has_attachments;        /* the store may have steps or signals for the job */
    bool unresolved;             /* the handler's options are not known yet, and so not applied */
    jobq__backoff backoff;
    double jitter;
} jobq__policy;

/* Computes a job's policy. `worker`, `handler` and `header` may be NULL. If retry_until is set and
 * tries is not set explicitly, the number of tries is unlimited. */
void jobq__policy_init(jobq__policy *policy, const jobq_conf *worker, const jobq_conf *handler,
                       const jobq__header *header, int64_t deadline_base_ms);
/* Applies a job's own options (header may be NULL) to a policy that was made without a header. */
void jobq__policy_apply_header(jobq__policy *policy, const jobq__header *header,
                               int64_t deadline_base_ms);
/* Applies the options of a step, which may be NULL, to a copy of its job's policy. */
void jobq__policy_apply_step(jobq__policy *policy, const jobq_conf *options);
/* Applies what the store keeps outside the header: the options track and idempotent_for, which
 * extend the job's retention, and has_attachments. */
void jobq__policy_apply_retention(jobq__policy *policy, const jobq_record *record);

/* What really ended an attempt. A framework with its own retry rules may report a plain failure
 * although the cause was another (cause.c). */
enum {
    JOBQ__CAUSE_OUTCOME,        /* what the outcome says */
    JOBQ__CAUSE_TIMEOUT,        /* a timeout that the framework has handled itself */
    JOBQ__CAUSE_EARLIER_ATTEMPT /* the framework has failed the job without running it */
};
typedef struct {
    uint8_t kind;    /* JOBQ__CAUSE_* */
    uint8_t reason;  /* overrides the JOBQ__REASON_* if the handler fails the job; 0 = none */
    bool gives_up;   /* the handler has called fail(), or not caught a step's failure */
    bool began_step; /* this run has begun a step; never set in a run for undos */
} jobq__cause;

/* A disposition: the policy's decision on what happens to the job next. A prefix such as DEAD names
 * the `op` to which a field applies. */
typedef struct {
    uint8_t op, reason;      /* JOBQ_OP_*, JOBQ__REASON_* */
    uint8_t cause;           /* JOBQ__CAUSE_* */
    bool omits_failure_hook; /* DEAD: skip the `failed` callback; a framework has done its work */
    int64_t delay_ms, keep_ms;
    bool keep_tombstone;    /* keep only the job's id, for deduplication */
    bool awaits;            /* RETRY: a signal or the end of child jobs ends the delay */
    bool has_result;        /* DONE: the settlement includes the result */
    jobq_counters counters; /* the updated counters */
    bool is_skipped;        /* DONE: the job is a member of a stopped flow, and did not run */
    bool leaves_undos;      /* DEAD: some steps have not been undone */
    bool begins_undos;      /* RETRY: the next run undoes the failed or cancelled job */
    jobq_slice lane;        /* BLOCK: the list of blocked jobs to move to; NULL = unchanged */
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
    if (disposition->cause == JOBQ__CAUSE_OUTCOME)
        return outcome;
    return disposition->cause == JOBQ__CAUSE_TIMEOUT ? JOBQ_OUTCOME_TIMED_OUT
                                                     : JOBQ_OUTCOME_UNSTARTED;
}

/* The history message of a job that was cancelled while waiting. */
#define JOBQ__CANCELLED_TEXT "cancelled before it started"
/* Stored as the result error of a tracked job that expired with on_expire=drop. */
#define JOBQ__DROPPED_TEXT "the job expired before it started and was dropped"
/* The error of a job whose limits were exhausted by crashes detected through expired leases. */
#define JOBQ__LOST_TEXT "the process or the worker that ran the job died"
enum { JOBQ__START_RUN, JOBQ__START_DEAD, JOBQ__START_DROP };
/* Checks the job's limits before its handler starts. Returns a JOBQ__START_* value and, unless that
 * is RUN, sets *reason_out. */
int jobq__retry_may_start(const jobq__policy *policy, const jobq_counters *counters, int64_t now_ms,
                          int *reason_out);
/* Builds the disposition of a job that will not be started. Unless `start` is JOBQ__START_DROP, the
 * job becomes dead with `reason`. A dropped job is retained only if it is tracked or idempotent. */
void jobq__retry_reject(const jobq__policy *policy, const jobq_counters *counters, int start,
                        int reason, jobq__disposition *out);
/* Returns the retention of a job that is cancelled while waiting, when no worker options apply. */
int64_t jobq__retry_keep_cancelled_ms(const jobq_record *record, int64_t keep_dead_ms);
/* Returns true if the unique key must be released before this start: the job has
 * unique_scope=until_started, and its counters show no earlier attempt. An attempt interrupted by a
 * shutdown leaves no count, so the key may be released twice, which is harmless. */
bool jobq__retry_frees_key(const jobq__policy *policy, const jobq_counters *counters);
/* Whether the start must be stored before the handler runs: this is the final attempt, the option
 * record_starts_from applies, or a worker has already died while holding the job. Only a stored
 * start counts as a crash if the worker dies, so without it the job could exceed its limits. */
bool jobq__retry_must_record_start(const jobq__policy *policy, const jobq_counters *counters);

/* Returns false for outcomes that are determined before the handler starts. */
bool jobq__outcome_was_started(jobq_outcome outcome);
static inline bool jobq__outcome_is_release(jobq_outcome outcome)
{
    return outcome == JOBQ_OUTCOME_RELEASED || outcome == JOBQ_OUTCOME_THROTTLED;
}
/* Whether a run of the job has ended since it was pushed or retried manually. */
bool jobq__job_was_attempted(const jobq_counters *counters);
/* Resets the failures, crashes, releases and stalls. Each stored step gives a job all its tries
 * again. */
void jobq__retry_reset_counters(jobq_counters *counters);
/* Whether a run that ends like this inside a step uses a try of that step. */
bool jobq__outcome_interrupts_step(jobq_outcome outcome);
/* Counts a run that was interrupted inside a step. It increments `suspensions`, which has no limit,
 * instead of a counter that could end the job. It also sets `stalls` to 1, from which the next run
 * learns that the step has used a try. */
void jobq__retry_count_interrupted_step(jobq_counters *counters);
/* Whether a delivery with this outcome and settlement (store write) adds an entry to the job's
 * history. */
bool jobq__history_is_recorded(jobq_outcome outcome, const jobq_settlement *settlement);

/* If a job's lease expires this many times in a row, these stalls count as one crash. */
enum { JOBQ__STALLS_PER_CRASH = 10 };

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
