/* SPDX-License-Identifier: MIT
 *
 * Internals of jobq_job, a reserved job. Its owner (jobq_queue_reserve, or the worker process that
 * runs it) implements jobq__job_ops. The copy that an event listener receives has no operations.
 *
 *     settle      to end the attempt with an outcome; a settlement is the resulting store write
 *     header      the options and context that the job was pushed with
 *     run         one call of the handler
 *     step        a part of a handler whose result is stored, so that later runs skip it
 *     suspension  a run ends because a step must wait, and a later run continues the attempt
 *     undo        a function that reverses a step after the job has failed (a compensation)
 *     revision    a new payload and options that a framework gives to the job's retry
 */
#ifndef JOBQ_CORE_JOB_JOB_H
#define JOBQ_CORE_JOB_JOB_H

#include <jobqueue/inspect.h>
#include <jobqueue/job.h>

#include "core/job/job_error.h"
#include "core/job/result.h"
#include "core/job/retry.h"
#include "core/job/revision.h"
#include "driver/driver.h"

/* Store access that a job borrows from its owner for one statement. */
typedef struct {
    jobq__store *store;
    jobq_slice worker; /* id of the worker that reserved the job */
    int64_t lease_ms;  /* the worker's option `lease` */
    int result;        /* return code of the operation, set before the access is released */
} jobq__job_store_access;

/* Unless noted otherwise, each member implements the public jobq_job_* function of the same
 * name. */
typedef struct {
    int (*settle)(jobq_job *job, jobq_outcome outcome, int64_t delay_ms);
    /* Notes the outcome to use if this process dies before `settle`. May be NULL. */
    void (*record_outcome)(jobq_job *job, jobq_outcome outcome, int64_t delay_ms);
    int (*extend)(jobq_job *job);
    int (*keep_alive)(jobq_job *job);    /* NULL if a worker renews the lease */
    void (*reset_limits)(jobq_job *job); /* restarts the job's timeout; may be NULL */
    bool (*is_lost)(const jobq_job *job);
    bool (*is_cancelled)(const jobq_job *job);
    bool (*is_stopping)(const jobq_job *job);
    int (*interrupted)(jobq_job *job); /* consumes a pending JOBQ_INTERRUPT_* */
    /* JOBQ_INTERRUPT_* that the handler was sent, whether or not it has noticed; may be NULL. */
    int (*interruption)(const jobq_job *job);
    void (*free)(jobq_job *job);    /* NULL if the owner frees the job */
    int (*progress)(jobq_job *job); /* publishes the progress stored in the job */
    /* Returns the ring buffer for the job's log, or NULL. Without this, the job allocates one. */
    jobq__log_ring *(*open_log)(jobq_job *job);
    /* Lend the store to the job for one operation, and take it back. The first returns 0 or an
     * error code. The second may be NULL. `for_done` means that the operation was
     * jobq_job_done_statement, so the application may now complete the job in its own
     * transaction. */
    int (*acquire_store)(jobq_job *job, jobq__job_store_access *access);
    void (*release_store)(jobq_job *job, jobq__job_store_access *access, bool for_done);
} jobq__job_ops;

struct jobq_job {
    const jobq__job_ops *ops; /* NULL: cannot be settled (events) */
    void *owner;
    int64_t max_result; /* the connection's max_payload; 0 selects the default */
    jobq__arena arena;  /* owns the strings below that are not in shared memory */
    char id[JOBQ_ID_SIZE];
    jobq_slice queue, name, body, header_bytes; /* queue and name are NUL-terminated */
    jobq__header header;
    int header_error; /* 0, JOBQ_EPAYLOAD, JOBQ_EUNSUPPORTED from reading the header */
    jobq_counters counters;
    jobq_lease_token token;                   /* identifies this delivery to the store */
    int64_t fence;                            /* increases with every delivery */
    int64_t enqueued_at_ms, deadline_base_ms; /* relative deadlines count from the latter */
    int32_t version;
    uint8_t priority;
    jobq__policy policy;       /* the effective options */
    bool has_resolved_options; /* its handler's options are in worker->resolved_conf */
    int64_t delivered_at_ms;   /* delivery time on the store's clock */
    int64_t delivered_mono_ms; /* delivery time on the monotonic clock */
    int64_t started_mono_ms;   /* when the handler started, or 0 */
    uint32_t concurrency_slot; /* index among the running jobs of this process */

    /* The error and the log. */
    jobq__job_error job_error; /* set by jobq_job_set_error; uses the arena below */
    jobq__arena job_error_arena;
    jobq__cause cause;              /* what really ended the attempt (cause.c) */
    jobq__job_error previous_error; /* of an earlier attempt that is the cause; in `arena` */
    jobq__log_ring *own_log;        /* allocated on first use, unless there is ops->open_log */
    uint64_t secrets_epoch;         /* selects the secrets to mask in errors (secrets.h) */
    uint16_t hidden_value_count;    /* payload values that are registered for masking */
    bool hides_messages;            /* exception messages are replaced with "(hidden)" */

    /* Progress and result (handler_ops.c). */
    bool has_progress_or_result, has_percent, has_note, has_result, has_result_error;
    double percent;
    int result_format;
    jobq__buf note, result; /* `result` is the body, or the reason why it cannot be stored */
    jobq_slice revision;    /* encoded, in the arena; absent = none */
    jobq_batch scratch;     /* memory that the caller borrows until the next call */
    char fingerprint[65];   /* computed on first use */

    /* How the run has ended. */
    bool cooperative;             /* an interruption has left the process safe to reuse */
    jobq_outcome handler_outcome; /* set before ops->settle; a suspension does not replace it */
    bool is_throttled;            /* a release is not counted (jobq_job_throttle) */
    bool settled;                 /* the attempt has ended with the outcome below */
    bool lease_lost;              /* the store rejected the settlement because the lease was lost */
    jobq_outcome outcome;

    /* Steps. */
    const char *running_step;  /* names the step whose function is running, or is NULL */
    int64_t step_backoff_ms;   /* the job's delay if that function is interrupted */
    struct jobq__steps *steps; /* in the arena; NULL until the first step (steps/store.h) */
    bool suspended;            /* the run has ended at a step, whatever the handler does next */
    int64_t suspended_mono_us, suspended_for_ms;
    jobq__job_error suspension_error;      /* of the step that will be retried; in the arena */
    bool has_concurrent_steps;             /* the handler runs steps in concurrent branches */
    bool must_fail;                        /* jobq__job_force_failure was called */
    uint8_t forced_outcome, forced_reason; /* its arguments; the error is in suspension_error */
    struct jobq__undo_run *undo_run;       /* in the arena; NULL unless this run undoes the job */
    int64_t limits_reset_mono_ms;          /* when the timeout was last restarted; 0 = never */
    bool has_reset_counters;               /* jobq__job_reset_limits was called in this run */
    jobq_running_step unstored_step;       /* running but not stored yet; for the worker's status */
};

/* Initialises a job from a copy of the record, decodes its header and computes its policy. `worker`
 * and `handler` may be NULL. A bad header only sets header_error. Returns 0 or JOBQ_ENOMEM. */
int jobq__job_fill(jobq_job *job, const jobq_record *record, const jobq_conf *worker,
                   const jobq_conf *handler, int64_t now_ms);
/* Registers the payload's sensitive strings, so that they are masked in errors and logs. The header
 * must have been read. */
void jobq__job_add_sensitive_values(jobq_job *job);
/* Returns 0 if the job is not settled yet. Otherwise sets and returns an error: JOBQ_ELEASE if the
 * store has rejected the settlement, or else `code`. */
int jobq__job_check_open(const jobq_job *job, int code);
int jobq__job_lease_lost_error(const jobq_job *job); /* sets and returns JOBQ_ELEASE */
/* JOBQ_INTERRUPT_*. Unlike jobq_job_interrupted, this does not consume the interruption. */
int jobq__job_interruption(const jobq_job *job);
/* Returns JOBQ_ELEASE if the handler was interrupted, and otherwise 0. */
int jobq__job_check_uninterrupted(const jobq_job *job);
/* Ends the run: the job will continue after `delay_ms`. Only the first call has an effect. */
void jobq__job_suspend(jobq_job *job, int64_t delay_ms);
/* Ends the run like a suspension, but the job is settled with this final outcome and a copy of the
 * error. `reason` replaces that of the outcome, unless it is JOBQ__REASON_NONE. */
void jobq__job_force_failure(jobq_job *job, jobq_outcome outcome, uint8_t reason,
                             jobq__job_error error);
/* Returns the value that `fence` had when the job was last retried manually, or 0 if it never was.
 * Each delivery increments both numbers, but a manual retry resets only `deliveries`. */
static inline int64_t jobq__job_retry_fence(const jobq_job *job)
{
    return job->fence - job->counters.deliveries;
}
/* Resets the job's counts of failures, crashes and releases, and restarts its timeout. It is called
 * when a step was stored, because the job has then made progress. */
void jobq__job_reset_limits(jobq_job *job);
/* Returns a masked and sanitized copy with NUL-terminated strings, or placeholders if memory runs
 * out. */
jobq__job_error jobq__job_error_copy(const jobq_job *job, jobq__arena *arena,
                                     jobq__job_error error);
int64_t jobq__job_max_result(const jobq_job *job); /* in bytes */
/* Encodes the latest progress and, optionally, the result. Call this only if one of them was set.
 * `out` is empty if there is nothing to store or memory ran out. */
void jobq__job_encode_result(const jobq_job *job, bool with_result, jobq__buf *out);
/* Whether the job has anything for jobq__job_encode_result to encode when it is settled. */
static inline bool jobq__job_has_stored_result(const jobq_job *job)
{
    return job->has_progress_or_result || job->policy.in_flow;
}
/* Returns the revision that a settlement with this outcome stores, or an absent slice. */
static inline jobq_slice jobq__job_revision(const jobq_job *job, jobq_outcome outcome)
{
    return jobq__outcome_takes_revision(outcome) ? job->revision : (jobq_slice){0};
}
/* Borrow the store from the job's owner, and give it back. The first empties job->scratch, and
 * returns 0 or an error code. The second returns `rc`, the result of the operation. */
int jobq__job_acquire_store(jobq_job *job, jobq__job_store_access *access);
int jobq__job_release_store(jobq_job *job, jobq__job_store_access *access, bool for_done, int rc);
/* Reads the stored job, with its error and history, into job->scratch. Returns NULL on errors. */
const jobq_record *jobq__job_find_record(jobq_job *job);
/* Corrects *outcome and the job's error before the job is settled, if a failure was forced or a
 * framework has reported the real cause, such as a timeout (cause.c). */
void jobq__job_apply_cause(jobq_job *job, jobq_outcome *outcome);
/* Clears the job for reuse, keeping its buffers and its owner. */
void jobq__job_reset(jobq_job *job);
void jobq__job_release_memory(jobq_job *job);
/* Estimates the store's current time from the time elapsed since the delivery. */
int64_t jobq__job_store_now(const jobq_job *job);

/* Builds a settlement from the retry policy's decision, without error or history. It borrows the
 * job's id and queue. */
void jobq__job_settlement(const jobq_job *job, const jobq__disposition *disposition,
                          jobq_settlement *out);

#endif
