/* SPDX-License-Identifier: MIT
 *
 * The end of a run is described by three values. The "outcome" is what the handler's process
 * reports. Where that is misleading, the "cause" corrects it. From both, jobq__retry_decide derives
 * the "disposition": what happens to the job next, with a reason if that is DEAD.
 *
 *     what happened                       outcome             cause             disposition
 *     the handler returned                DONE                AS_REPORTED       DONE
 *     it threw, with tries left           FAILED              AS_REPORTED       RETRY in 10 s
 *     the last try crashed, and Laravel   FAILED_BY_HANDLER   EARLIER_ATTEMPT   DEAD as "crashed"
 *     now reports "too many attempts"
 *
 * If a job with pending undos gives up or is cancelled, DEAD becomes a RETRY whose run calls them.
 */
#ifndef JOBQ_CORE_RETRY_DISPOSITION_H
#define JOBQ_CORE_RETRY_DISPOSITION_H

#include <jobqueue/job.h>

#include "core/record/reason.h"
#include "core/retry/policy.h"

/* What really ended a run. */
enum {
    JOBQ__CAUSE_AS_REPORTED,    /* what the outcome says */
    JOBQ__CAUSE_TIMEOUT,        /* a timeout that the framework has handled itself */
    JOBQ__CAUSE_EARLIER_ATTEMPT /* the framework has failed the job without running it */
};

/* How a step has ended a run, for the log. */
enum {
    JOBQ__STEP_EVENT_NONE,
    JOBQ__STEP_EVENT_SLEEP,
    JOBQ__STEP_EVENT_WAIT,    /* for a signal or child jobs */
    JOBQ__STEP_EVENT_RETRY,   /* a step or undo has failed, and has tries left */
    JOBQ__STEP_EVENT_FAILURE, /* it has none left */
    JOBQ__STEP_EVENT_UNDONE
};

/* What is known about the end of a run besides its outcome. */
typedef struct {
    uint8_t kind;   /* JOBQ__CAUSE_* */
    uint8_t reason; /* the JOBQ__REASON_* to show if the handler fails the job; 0 = the usual */

    uint8_t step_event;    /* JOBQ__STEP_EVENT_* */
    bool is_handed_over;   /* the handler has deleted the job with an error (rule N13) */
    bool cleared_failures; /* a stored step has reset earlier failures or crashes to 0 */

    /* For deciding whether to run the undos: */
    bool gives_up;   /* the handler has failed the job on purpose (rule S17) */
    bool began_step; /* this run has begun a step; never set in a run for undos */

    uint8_t keep_dead_days; /* from jobq_job_expire_if_dead; 0 = none */
} jobq__cause;

/* What happens to the job next. `op` is DONE, RETRY (after delay_ms), REQUEUE (as if never
 * reserved), DEAD, or BLOCK (wait for a concurrency or rate limit). */
typedef struct {
    uint8_t op;            /* JOBQ_OP_* */
    uint8_t reason;        /* JOBQ__REASON_*, such as why the job is dead */
    uint8_t cause;         /* the `kind` of the run's jobq__cause */
    bool cleared_failures; /* as in that jobq__cause */
    int64_t delay_ms;
    int64_t keep_ms;        /* how long a done or dead job is retained */
    jobq_counters counters; /* after this run */

    /* Only for DONE: */
    bool has_result;     /* the handler's result is to be stored */
    bool keep_tombstone; /* keep only the job's id, for deduplication */
    bool is_skipped;     /* the job did not run, because its flow has stopped */
    bool is_handed_over; /* the job has failed for good, but is not kept as dead */

    /* Only for RETRY: */
    bool awaits; /* the job is suspended in a step, and may be woken before the delay is over */
    bool begins_undos; /* the next run undoes the failed or cancelled job */
    bool is_revised;   /* the retry has a revision */

    /* Only for DEAD: */
    bool omits_failure_hook; /* a framework has done the hook's work */
    bool leaves_undos;       /* some steps have not been undone */

    /* Only for BLOCK: the lane to join. NULL means the job's current one. */
    jobq_slice lane;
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

/* Completes the job, and sets how long it is kept. */
static inline void jobq__disposition_set_done(const jobq__policy *policy, jobq__disposition *out)
{
    out->op = JOBQ_OP_DONE;
    out->keep_ms =
        policy->keep_done_ms > policy->dedup_ms ? policy->keep_done_ms : policy->dedup_ms;
    out->keep_tombstone = policy->keep_done_ms == 0 && out->keep_ms > 0;
    /* A flow needs the result even if the job is not kept. */
    out->has_result = policy->keep_done_ms > 0 || policy->in_flow;
}

/* Makes the job dead for a JOBQ__REASON_*, and sets how long it is kept. */
void jobq__disposition_set_dead(const jobq__policy *policy, int reason, jobq__disposition *out);

/* Returns keep_ms for a job that is cancelled while it waits. That is keep_dead_ms (0 = forever),
 * or longer if the producer has asked to read the job's result or to deduplicate its id. */
int64_t jobq__retry_keep_cancelled_ms(const jobq_record *record, int64_t keep_dead_ms);

/* Whether a run adds an entry to the job's history. */
bool jobq__history_is_recorded(jobq_outcome outcome, const jobq_settlement *settlement);

#endif
