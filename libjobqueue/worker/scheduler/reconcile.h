/* SPDX-License-Identifier: MIT
 *
 * Compares the in-flight jobs with the store's reservations after a call whose effect is unknown.
 * Reservations that never arrived are requeued. Jobs that are no longer reserved are treated as
 * lost, or as having an unknown outcome if their acknowledgement may have been executed.
 */
#ifndef JOBQ_WORKER_SCHEDULER_RECONCILE_H
#define JOBQ_WORKER_SCHEDULER_RECONCILE_H

#include "worker/scheduler/state.h"

typedef struct jobq__reconcile {
    bool needed;          /* the store's reservations may differ from the in-flight jobs */
    bool when_idle;       /* see jobq__reconcile_request_if_idle */
    int count_mismatches; /* consecutive renewals with an unexpected job count */
} jobq__reconcile;

void jobq__reconcile_run(jobq__scheduler *scheduler);
/* Call with the number of reserved jobs that a renewal reported. */
void jobq__reconcile_compare_counts(jobq__scheduler *scheduler, int64_t reserved);
/* Call after each fetch. Repeats the last reconciliation once the worker is idle. */
void jobq__reconcile_request_if_idle(jobq__scheduler *scheduler);

#endif
