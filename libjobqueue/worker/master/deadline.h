/* SPDX-License-Identifier: MIT
 *
 * Decides when the master interrupts or kills a running job. The decision is a pure function of a
 * snapshot of the child's slot.
 */
#ifndef JOBQ_WORKER_MASTER_DEADLINE_H
#define JOBQ_WORKER_MASTER_DEADLINE_H

#include "worker/ipc/shm.h"

/* A handler that has not received its interrupt after this long is assumed to be blocked. */
enum { JOBQ__DELIVERY_LIMIT_MS = 1000 };

typedef struct {
    uint64_t running; /* number of the running delivery; 0 = none */
    int64_t deadline_ms, grace_ms;
    uint64_t soft_stop; /* the delivery that was last sent an interrupt */
    uint32_t soft_kind; /* JOBQ_INTERRUPT_* */
    int64_t soft_at_ms;
    uint64_t delivered; /* the delivery that last received one */
    int64_t delivered_at_ms;
    bool cancelled; /* forced cancellation was requested */
} jobq__watch;

enum {
    JOBQ__WATCH_NONE,  /* nothing to do */
    JOBQ__WATCH_SOFT,  /* send an interrupt; kind is JOBQ_INTERRUPT_* */
    JOBQ__WATCH_AGAIN, /* repeat the signal */
    JOBQ__WATCH_KILL   /* kind JOBQ__KILL_* */
};

typedef struct {
    int action; /* JOBQ__WATCH_* */
    uint32_t kind;
    int64_t next_ms; /* next check; INT64_MAX = none */
} jobq__watch_step;

/* Takes a snapshot of a run entry. `running` is 0 if the entry has no running job. */
void jobq__watch_read(const jobq__slot *slot, const jobq__run *run, jobq__watch *out);
/* `hard` means that a hard shutdown is in progress. */
void jobq__watch_decide(const jobq__watch *w, int64_t now_ms, bool hard, jobq__watch_step *out);

#endif
