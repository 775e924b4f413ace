/* SPDX-License-Identifier: MIT */
#include "api/client/maintenance.h"

#include "api/client/spare_worker.h"
#include "core/job/settlement.h"
#include "util/clock.h"
#include "util/os/fd.h"

enum {
    MAINTAIN_LIMIT = 1000, /* the batch size of one maintenance call */
    MAINTAIN_EVERY_MS = 1000,
    MAX_CONTACT_GAP_MS = 2000 /* a longer gap between calls may have hidden an outage */
};

/* Sets *allowed to whether the jobs of workers with an expired lease may be rescued.
 *
 * It sleeps through the grace period (core/rescue.h). Otherwise a short-lived caller, such as
 * `queue:work --once`, would exit each time before the period ends, and the jobs would never be
 * rescued. */
static int await_rescue(jobq_queue *queue, const jobq_slice *names, size_t count, int64_t lease_ms,
                        int64_t *store_now_ms, bool *allowed)
{
    jobq__rescue_decision decision;
    int64_t max_gap_ms = MAX_CONTACT_GAP_MS;

    for (;;) {
        int rc = jobq__store_now(queue->store, store_now_ms);

        if (rc == 0) {
            jobq__rescue_record_contact(&queue->rescue, max_gap_ms);
            rc = jobq__rescue_check(&queue->rescue, queue->store, *store_now_ms, names, count,
                                    &decision);
        }
        if (rc != 0)
            return jobq__count_if_failed(queue, rc);
        *allowed = decision.allowed;
        if (decision.wait_ms == 0)
            return 0;
        if (decision.wait_ms > decision.own_lease_left_ms / 2)
            return 0; /* waiting would risk the lease of a job that this process holds */

        /* Tests that the store accepts writes. On a read-only store the expired worker cannot renew
         * its lease, so its jobs must not be rescued. */
        rc = jobq__spare_worker_ensure(queue, lease_ms);
        if (rc < 0)
            return rc;
        if (jobq__fd_wait(/* only sleep */ -1, JOBQ__RESCUE_POLL_MS) < 0)
            return 0;           /* interrupted by a signal */
        max_gap_ms = INT64_MAX; /* from now on, this loop would notice an outage */
    }
}

int jobq__reserve_maintain(jobq_queue *queue, const jobq_slice *names, size_t count,
                           int64_t lease_ms)
{
    int64_t now, store_now, wait = MAINTAIN_EVERY_MS;
    jobq__crash_entry crash_entry = {0};
    jobq_maintenance params = {.limit = MAINTAIN_LIMIT,
                               .stalls_per_crash = JOBQ__STALLS_PER_CRASH,
                               .crash_entry_head =
                                   jobq__slice(crash_entry.head, sizeof(crash_entry.head))};
    int rc = await_rescue(queue, names, count, lease_ms, &store_now, &params.allow_rescue);

    if (rc < 0)
        return rc;
    now = jobq__clock_mono_ms();
    jobq__crash_entry_init(&crash_entry, store_now);
    params.crash_entry_tail = jobq__slice(crash_entry.tail, crash_entry.tail_n);
    rc = jobq__count_if_failed(queue, jobq__store_maintain(queue->store, &params));
    if (rc < 0)
        return rc;
    if (params.next_due_ms && params.next_due_ms - params.now_ms < wait)
        wait = params.next_due_ms > params.now_ms ? params.next_due_ms - params.now_ms : 0;
    queue->maintain_at_mono_ms = params.more ? now : now + wait;
    return 0;
}
