/* SPDX-License-Identifier: MIT
 *
 * Applies the grace period before a rescue. Suppose that this process connects, and finds that the
 * 30 s leases of A and B have expired:
 *
 *     time   event                    decision of jobq__rescue_check
 *      0 s   the first contact        deferred, with wait_ms = 10000
 *      3 s   A renews its lease       deferred because of B, with wait_ms = 7000
 *     10 s   the grace period ends    allowed, so the caller rescues the jobs of B
 *
 * One decision covers all workers, so a single worker in its grace period defers every rescue.
 */
#include "core/rescue.h"

#include "core/record/id.h"
#include "util/clock.h"

/* The longest grace period. It gives a healthy worker time for one connection attempt that times
 * out (5 s by default), the backoff after it, and the next attempt. */
enum { MAX_GRACE_MS = 10000 };

void jobq__rescue_record_contact(jobq__rescue *rescue, int64_t max_gap_ms)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    if (rescue->last_contact_ms == 0 || now_ms - rescue->last_contact_ms > max_gap_ms)
        rescue->contact_since_ms = now_ms;
    rescue->last_contact_ms = now_ms;
}

/* Until the suspension ends, the decision is neither `allowed` nor `deferred`, as there is no point
 * in checking again soon. */
void jobq__rescue_record_failure(jobq__rescue *rescue, int64_t lease_ms)
{
    rescue->last_contact_ms = 0;
    rescue->suspended_until_ms = jobq__clock_mono_ms() + lease_ms;
}

/* Whether the worker may hold jobs of one of these queues. A record that a fetch has created
 * lists no queues, so its job may be in any queue. */
static bool may_serve(const jobq_worker_record *worker, const jobq_slice *queues, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (jobq__lines_contain(worker->queues, queues[i].p, queues[i].n))
            return true;
    return worker->queues.n == 0;
}

/* The caller must not lose its own job while it waits for a grace period. */
static int64_t own_lease_left_ms(const jobq_batch *workers, int64_t store_now_ms)
{
    int64_t shortest_ms = INT64_MAX;

    for (const jobq_worker_record *w = workers->first_worker; w; w = w->next) {
        const int64_t left_ms = w->lease_expires_at_ms - store_now_ms;

        if (w->reserved > 0 && left_ms > 0 && left_ms < shortest_ms &&
            jobq__id_is_this_process(w->id.p, w->id.n))
            shortest_ms = left_ms;
    }
    return shortest_ms;
}

int jobq__rescue_check(const jobq__rescue *rescue, jobq__store *store, int64_t store_now_ms,
                       const jobq_slice *queues, size_t queue_count,
                       jobq__rescue_decision *decision)
{
    const int64_t contact_duration_ms = rescue->last_contact_ms - rescue->contact_since_ms;
    /* A store that is private to this process (`memory:`) is never unavailable. */
    const bool can_have_outages = jobq__store_driver(store)->features & JOBQ_FEATURE_SHARED;
    jobq_batch workers = {0};
    int rc;

    *decision = (jobq__rescue_decision){.own_lease_left_ms = INT64_MAX};
    if (jobq__clock_mono_ms() < rescue->suspended_until_ms)
        return 0;
    if (!can_have_outages || contact_duration_ms >= MAX_GRACE_MS) {
        decision->allowed = true; /* no worker can be in its grace period */
        return 0;
    }

    rc = jobq__store_leases(store, &workers);
    for (const jobq_worker_record *w = workers.first_worker; rc == 0 && w; w = w->next) {
        const int64_t grace_ms = w->lease_ms < MAX_GRACE_MS ? w->lease_ms : MAX_GRACE_MS;
        const int64_t grace_left_ms = grace_ms - contact_duration_ms;
        const int64_t lease_left_ms = w->lease_expires_at_ms - store_now_ms;

        if (w->reserved == 0)
            continue;
        /* Treat a lease that ends within a tenth of the grace period as expired, because it may
         * expire between this check and the maintenance call that rescues the jobs. */
        if (grace_left_ms > 0 && lease_left_ms <= grace_ms / 10)
            decision->deferred = true;
        if (lease_left_ms <= 0 && grace_left_ms > decision->wait_ms &&
            may_serve(w, queues, queue_count))
            decision->wait_ms = grace_left_ms;
    }
    decision->own_lease_left_ms = own_lease_left_ms(&workers, store_now_ms);
    decision->allowed = rc == 0 && !decision->deferred;
    jobq__batch_free(&workers);
    return rc;
}
