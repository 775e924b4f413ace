/* SPDX-License-Identifier: MIT
 *
 * Decides when this process may rescue (requeue) the jobs of a worker whose lease has expired.
 *
 * An expired lease means either that the worker is dead or that the store was unavailable. A
 * process that has just connected cannot tell which. It therefore rescues jobs only after it has
 * itself been in contact with the store for a grace period: ten seconds, or the length of the
 * expired lease if that is shorter. A healthy worker reconnects and renews within that time.
 *
 * A process that has seen a store call fail knows that there was an outage, and waits for a whole
 * lease instead.
 */
#ifndef JOBQ_CORE_RESCUE_H
#define JOBQ_CORE_RESCUE_H

#include "driver/driver.h"

/* How often a caller repeats jobq__rescue_check while the rescue is deferred. */
enum { JOBQ__RESCUE_POLL_MS = 200 };

/* This process's contact with the store, on the monotonic clock. Zero-initialised: none yet. */
typedef struct {
    int64_t contact_since_ms; /* start of the current period of uninterrupted contact */
    int64_t last_contact_ms;
    int64_t suspended_until_ms; /* one lease after the last failed call */
} jobq__rescue;

typedef struct {
    bool allowed;  /* maintenance may rescue jobs now */
    bool deferred; /* a grace period is running: check again soon */
    /* Remaining grace period of the expired workers that may hold jobs of the caller's queues, or
     * 0. A short-lived process must wait this long before it exits. Otherwise each new process
     * would restart the grace period, and the jobs would never be rescued. */
    int64_t wait_ms;
    /* Time until the first lease expires under which this process holds a job, or INT64_MAX. */
    int64_t own_lease_left_ms;
} jobq__rescue_decision;

/* Records a successful store call. An outage could have gone unnoticed if the previous call was
 * more than max_gap_ms ago, so the period of contact then starts again. */
void jobq__rescue_record_contact(jobq__rescue *rescue, int64_t max_gap_ms);

/* Records a failed store call. lease_ms is the caller's own lease. */
void jobq__rescue_record_failure(jobq__rescue *rescue, int64_t lease_ms);

/* Fills *decision for a caller that serves `queues` and has just recorded a contact. Reads the list
 * of workers during the first ten seconds of contact. Returns 0 or the store's error. */
int jobq__rescue_check(const jobq__rescue *rescue, jobq__store *store, int64_t store_now_ms,
                       const jobq_slice *queues, size_t queue_count,
                       jobq__rescue_decision *decision);

#endif
