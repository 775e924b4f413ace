/* SPDX-License-Identifier: MIT
 *
 * Decides when the master (the supervising process) interrupts or kills a running job. The decision
 * is a pure function of a snapshot of the child's shared memory (its slot). A job is identified by
 * its delivery number, a serial number that it gets when it is sent to a child.
 */
#ifndef JOBQ_WORKER_MASTER_TIMEOUT_H
#define JOBQ_WORKER_MASTER_TIMEOUT_H

#include "worker/ipc/shm.h"

/* A handler that has not received its interrupt after this long is assumed to be blocked. */
enum { JOBQ__INTERRUPT_LIMIT_MS = 1000 };

typedef struct {
    uint64_t running_delivery;  /* 0 = none */
    int64_t deadline_ms;        /* when the job times out; 0 = never */
    int64_t grace_ms;           /* how long it may run on after an interrupt (timeout_grace) */
    uint64_t interrupt_sent_to; /* the delivery that was last sent an interrupt */
    uint32_t interrupt_kind;    /* JOBQ_INTERRUPT_* */
    int64_t interrupt_sent_ms;
    uint64_t interrupt_received_by; /* the delivery that last received one */
    int64_t interrupt_received_ms;
    bool hard_cancelled; /* it was cancelled with the option `hard`, which interrupts it */
} jobq__timeout_input;

enum {
    JOBQ__TIMEOUT_WAIT,      /* nothing to do */
    JOBQ__TIMEOUT_INTERRUPT, /* send an interrupt; kind is JOBQ_INTERRUPT_* */
    JOBQ__TIMEOUT_REPEAT,    /* send the signal again, as the handler has not received it */
    JOBQ__TIMEOUT_KILL       /* kill the child; kind is JOBQ__KILL_* */
};

typedef struct {
    int action; /* JOBQ__TIMEOUT_* */
    uint32_t kind;
    int64_t next_ms; /* next check; INT64_MAX = none */
} jobq__timeout_decision;

/* Takes a snapshot of `run`, the slot's entry for one job. running_delivery is 0 if unused. */
void jobq__timeout_read(const jobq__slot *slot, const jobq__run *run, jobq__timeout_input *out);
/* `hard_stop` means that the worker is shutting down without waiting for running jobs. */
void jobq__timeout_decide(const jobq__timeout_input *input, int64_t now_ms, bool hard_stop,
                          jobq__timeout_decision *out);

#endif
