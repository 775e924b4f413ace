/* SPDX-License-Identifier: MIT
 *
 * What a child publishes about a running job.
 */
#ifndef JOBQ_WORKER_IPC_RUN_ENTRY_H
#define JOBQ_WORKER_IPC_RUN_ENTRY_H

#include "core/job/job.h"
#include "worker/ipc/ring.h"

enum { JOBQ__RUNNING_STEP_SIZE = 144 };

/* The step that a job is running, for the worker's status report. `name` is empty if the step's
 * start is already in the store. `occurrence` tells steps with the same name apart. */
typedef struct {
    int64_t occurrence, started_at_ms;
    char name[JOBQ__RUNNING_STEP_SIZE];
} jobq__step_report;

/* A "run entry": what a child publishes about one running job. The master uses it to enforce the
 * timeout, and the dispatcher to decide the job's outcome if the child dies.
 *
 * Entries are reused without being cleared, so a boolean would carry over to the next job. Each
 * flag is therefore a delivery number, and is set if it equals delivery_number. For example,
 * step_delivery = 7 means "inside a step" while delivery 7 runs, and nothing for delivery 8. */
typedef struct {
    jobq__atomic_u64 delivery_number; /* 0 = none; written last */
    jobq__atomic_i64 started_ms;
    jobq__atomic_i64 deadline_ms; /* when the job times out (monotonic), or 0 for never */
    jobq__atomic_i64 grace_ms;    /* how long it may then continue before the child is killed */

    /* An interrupt asks the handler to end, after a timeout or a forced stop. The master writes
     * interrupt_kind, then interrupt_sent_to, and then sends SIGURG. The child confirms it. */
    jobq__atomic_u64 interrupt_received_by; /* flag: the child has confirmed it */
    jobq__atomic_i64 interrupt_received_ms;
    jobq__atomic_u32 interrupt_kind;    /* JOBQ_INTERRUPT_* */
    jobq__atomic_u64 interrupt_sent_to; /* flag: this job is to be interrupted */
    jobq__atomic_i64 interrupt_sent_ms;

    /* Flags for what the result message would have said, in case the child dies without one. */
    jobq__atomic_u64 done_statement_delivery; /* the job may be done already */
    jobq__atomic_u64 reset_counters_delivery; /* the job gets all its tries again */
    jobq__atomic_u64 log_delivery;            /* the lines in jobq__slot_log are this job's */

    /* The step that is running. */
    jobq__atomic_u64 step_delivery; /* flag: the job is inside a step */
    int64_t step_timeout_ms;
    int64_t step_backoff_ms;                    /* the retry delay if the child dies in the step */
    char running_step[JOBQ__RUNNING_STEP_SIZE]; /* its name */
    jobq__atomic_u64 step_report_sequence;      /* odd while the child writes step_report */
    jobq__step_report step_report;

    /* An outcome that is known before the handler returns, as after release() or fail(). The
     * dispatcher uses it if the child dies first. */
    jobq__atomic_u32 recorded_outcome;
    jobq__cause recorded_cause;
    jobq__atomic_i64 recorded_delay_ms;
    jobq__atomic_u64 recorded_delivery; /* flag, written last: the three fields are valid */
} jobq__run;

#endif
