/* SPDX-License-Identifier: MIT
 *
 * Decides how the master stops a job that runs in a child process:
 *
 * 1. When the job times out, or at a hard stop or hard cancel, the master sends SIGURG.
 * 2. It repeats the signal until the child confirms that the handler has received the interrupt.
 * 3. It kills the child if no confirmation comes in time, or if the handler is still running a
 *    grace period after the confirmation.
 *
 * The decision is a pure function of a snapshot of the job's run entry.
 */
#ifndef JOBQ_WORKER_MASTER_TIMEOUT_H
#define JOBQ_WORKER_MASTER_TIMEOUT_H

#include "worker/ipc/shm.h"

/* How long the master waits for the confirmation, unless the grace period is shorter. */
enum { JOBQ__INTERRUPT_LIMIT_MS = 1000 };

typedef struct {
    uint64_t running_delivery; /* the job's delivery number; 0 if no job is running */
    int64_t deadline_ms;       /* when the job times out; 0 = never */
    int64_t grace_ms;          /* how long it may run on after an interrupt (timeout_grace) */

    /* The last interrupt and the last confirmation. Each may be left over from an earlier job, and
     * counts only if its delivery number equals running_delivery. */
    uint64_t interrupt_sent_to; /* a delivery number */
    uint32_t interrupt_kind;    /* JOBQ_INTERRUPT_* */
    int64_t interrupt_sent_ms;
    uint64_t interrupt_received_by; /* a delivery number */
    int64_t interrupt_received_ms;

    bool hard_cancelled;
} jobq__timeout_input;

enum {
    JOBQ__TIMEOUT_WAIT,
    JOBQ__TIMEOUT_INTERRUPT, /* send an interrupt; kind is JOBQ_INTERRUPT_* */
    JOBQ__TIMEOUT_REPEAT,    /* send the signal again, as the handler has not received it */
    JOBQ__TIMEOUT_KILL       /* kill the child; kind is JOBQ__KILL_* */
};

typedef struct {
    int action;      /* JOBQ__TIMEOUT_* */
    uint32_t kind;   /* the reason for an interrupt or kill: a timeout or a request to stop */
    int64_t next_ms; /* when to decide again; INT64_MAX if there is no deadline */
} jobq__timeout_decision;

void jobq__timeout_read(const jobq__slot *slot, const jobq__run *run, jobq__timeout_input *out);
/* `hard_stop` means that the worker is shutting down without waiting for running jobs. */
void jobq__timeout_decide(const jobq__timeout_input *input, int64_t now_ms, bool hard_stop,
                          jobq__timeout_decision *out);

#endif
