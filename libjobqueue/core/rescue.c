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
 * One decision covers all workers, so a single worker in its grace period defers every rescue. So
 * does a single lease that has expired only because the store's clock has stepped forward.
 */
#include "core/rescue.h"

#include "core/record/id.h"
#include "util/clock.h"

/* The longest grace period. It gives a healthy worker time for one connection attempt that times
 * out (5 s by default), the backoff after it, and the next attempt. */
enum { MAX_GRACE_MS = 10000 };

/* The longest interval leaves a renewal two seconds to arrive within the grace period. */
enum { RENEWALS_PER_LEASE = 3, MAX_RENEWAL_INTERVAL_MS = MAX_GRACE_MS - 2000 };

/* Smaller changes of the clock count as a step once they add up to this. */
enum { MIN_STEP_MS = 100 };

int64_t jobq__renewal_interval_ms(int64_t lease_ms)
{
    return jobq__min(jobq__max(lease_ms / RENEWALS_PER_LEASE, 1), MAX_RENEWAL_INTERVAL_MS);
}

/* The store has read its clock at some time during the call, so the offset is known only within
 * bounds. Comparing the lower bound with an earlier upper one never takes a slow call for a step.
 *
 * The monotonic clock stops while this host is suspended, so that counts as a step too. */
int jobq__rescue_read_clock(jobq__rescue *rescue, jobq__store *store, int64_t *store_now_ms_out)
{
    const bool uses_boot_clock = jobq__store_driver(store)->features & JOBQ_FEATURE_HOST_CLOCK;
    const int64_t asked_at_ms = jobq__clock_mono_ms();
    const int rc = jobq__store_now(store, store_now_ms_out);
    int64_t lease_clock_ms, answered_at_ms, min_offset_ms, max_offset_ms;

    if (rc < 0)
        return rc;
    lease_clock_ms = uses_boot_clock ? jobq__clock_boot_ms() : *store_now_ms_out;
    answered_at_ms = jobq__clock_mono_ms();
    min_offset_ms = lease_clock_ms - answered_at_ms;
    max_offset_ms = lease_clock_ms - asked_at_ms;

    if (!rescue->has_read_clock || max_offset_ms < rescue->clock_offset_ms) {
        rescue->clock_offset_ms = max_offset_ms;
    } else if (min_offset_ms - rescue->clock_offset_ms >= MIN_STEP_MS) {
        rescue->step_ms += max_offset_ms - rescue->clock_offset_ms;
        rescue->stepped_at_ms = answered_at_ms;
        rescue->clock_offset_ms = max_offset_ms;
    }
    rescue->has_read_clock = true;
    return 0;
}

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

/* Whether the lease would end later than it does, and not yet, had the clock not stepped. A lease
 * that began before the step lasts at most its own length from then on. */
static bool is_shortened_by_step(const jobq__rescue *rescue, const jobq_worker_record *worker,
                                 int64_t store_now_ms)
{
    const int64_t left_ms = worker->lease_expires_at_ms - store_now_ms;
    const int64_t since_step_ms = jobq__clock_mono_ms() - rescue->stepped_at_ms;
    const int64_t true_left_ms =
        jobq__min(left_ms + rescue->step_ms, worker->lease_ms - since_step_ms);

    return true_left_ms > jobq__max(left_ms, 0);
}

/* Forgets the steps that can no longer shorten a lease. If the store's clock runs fast, there is
 * always a recent step, so the older ones must be forgotten by their age. */
static void forget_steps(jobq__rescue *rescue, const jobq_batch *workers, int64_t store_now_ms)
{
    const int64_t now_ms = jobq__clock_mono_ms();
    int64_t longest_ms = 0; /* of the shortened leases */

    for (const jobq_worker_record *w = workers->first_worker; w; w = w->next)
        if (is_shortened_by_step(rescue, w, store_now_ms))
            longest_ms = jobq__max(longest_ms, w->lease_ms);
    if (now_ms - rescue->old_steps_at_ms < longest_ms)
        return;
    rescue->step_ms = longest_ms > 0 ? rescue->step_ms - rescue->old_steps_ms : 0;
    rescue->old_steps_ms = rescue->step_ms;
    rescue->old_steps_at_ms = now_ms;
}

int jobq__rescue_check(jobq__rescue *rescue, jobq__store *store, int64_t store_now_ms,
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
    if (!can_have_outages || (contact_duration_ms >= MAX_GRACE_MS && rescue->step_ms == 0)) {
        decision->allowed = true; /* no worker can be in its grace period */
        return 0;
    }

    rc = jobq__store_leases(store, &workers);
    for (const jobq_worker_record *w = workers.first_worker; rc == 0 && w; w = w->next) {
        const int64_t grace_ms = w->lease_ms < MAX_GRACE_MS ? w->lease_ms : MAX_GRACE_MS;
        const int64_t grace_left_ms = grace_ms - contact_duration_ms;
        const int64_t lease_left_ms = w->lease_expires_at_ms - store_now_ms;
        const bool is_protected =
            grace_left_ms > 0 || is_shortened_by_step(rescue, w, store_now_ms);

        if (w->reserved == 0)
            continue;
        /* Treat a lease that ends within a tenth of the grace period as expired, because it may
         * expire between this check and the maintenance call that rescues the jobs. */
        if (is_protected && lease_left_ms <= grace_ms / 10)
            decision->deferred = true;
        if (lease_left_ms <= 0 && grace_left_ms > decision->wait_ms &&
            may_serve(w, queues, queue_count))
            decision->wait_ms = grace_left_ms;
    }
    if (rc == 0)
        forget_steps(rescue, &workers, store_now_ms);
    decision->own_lease_left_ms = own_lease_left_ms(&workers, store_now_ms);
    decision->allowed = rc == 0 && !decision->deferred;
    jobq__batch_free(&workers);
    return rc;
}
