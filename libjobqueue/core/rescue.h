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
 *
 * A forward step of the store's clock makes leases expire too. A process that sees the step adds it
 * to the leases that began before it. One that starts later has only the grace period, so a worker
 * that holds jobs renews more often than that, however long its lease is.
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

    bool has_read_clock;
    int64_t clock_offset_ms; /* the store's clock is at most this far ahead of the monotonic one */
    int64_t step_ms;         /* the sum of the forward steps that may still shorten a lease */
    int64_t stepped_at_ms;   /* when the latest step was noticed */
    int64_t old_steps_ms, old_steps_at_ms; /* the part of step_ms from before that time */
} jobq__rescue;

typedef struct {
    bool allowed;  /* maintenance may rescue jobs now */
    bool deferred; /* a worker still has time to renew its lease: check again soon */
    /* Remaining grace period of the expired workers that may hold jobs of the caller's queues, or
     * 0. A short-lived process must wait this long before it exits. Otherwise each new process
     * would restart the grace period, and the jobs would never be rescued. */
    int64_t wait_ms;
    /* Time until the first lease expires under which this process holds a job, or INT64_MAX. */
    int64_t own_lease_left_ms;
} jobq__rescue_decision;

/* How long a worker that holds jobs waits between two renewals of its lease. */
int64_t jobq__renewal_interval_ms(int64_t lease_ms);

/* Like jobq__store_now, but also records whether the store's clock has stepped forward. */
int jobq__rescue_read_clock(jobq__rescue *rescue, jobq__store *store, int64_t *store_now_ms_out);

/* Records a successful store call. An outage could have gone unnoticed if the previous call was
 * more than max_gap_ms ago, so the period of contact then starts again. */
void jobq__rescue_record_contact(jobq__rescue *rescue, int64_t max_gap_ms);

/* Records a failed store call. lease_ms is the caller's own lease. */
void jobq__rescue_record_failure(jobq__rescue *rescue, int64_t lease_ms);

/* Fills *decision for a caller that serves `queues`, and has just read the clock and recorded a
 * contact. Reads the list of workers during the first ten seconds of contact, and after a step of
 * the clock. Returns 0 or the store's error. */
int jobq__rescue_check(jobq__rescue *rescue, jobq__store *store, int64_t store_now_ms,
                       const jobq_slice *queues, size_t queue_count,
                       jobq__rescue_decision *decision);

#endif
