/* SPDX-License-Identifier: MIT
 *
 * Tests the grace period before the jobs of an expired worker are rescued (rule C5), using a
 * simulated clock.
 *
 * An expired lease may also mean that the store was down, so a process first waits until it has
 * been in contact with the store for the grace period: 10 s, or the expired lease's length if that
 * is shorter.
 */
#include <jobqueue/jobqueue.h>

#include "api/client/reservation.h"
#include "store.h"
#include "util/clock.h"

/* A longer gap between two store calls could hide an outage, so it restarts the grace period. */
enum { MAX_GAP_MS = 15000 };

/* Leaves a job of queue "q" with a worker that never renews its lease. */
static void abandon_job(jobq_queue *queue, int64_t lease_ms)
{
    jobq_renewal renewal = {.lease_ms = lease_ms,
                            .host = jobq__slice_text("host"),
                            .queues = jobq__slice_text("q\n"),
                            .handlers = jobq__slice_text("")};
    jobq_job *job;

    push(queue, "n", NULL, NULL, NULL);
    job = reserve(queue);
    renewal.worker = jobq__slice_text(((jobq__reservation *)(void *)job)->worker_id);
    assert_ok(jobq__store_renew(queue->store, &renewal));
    jobq_job_free(job);
}

/* Advances the clock by `ms`, then decides whether a worker of the queue `served` may rescue
 * jobs. */
static jobq__rescue_decision check_after(jobq_queue *queue, int64_t ms, const char *served)
{
    const jobq_slice name = jobq__slice_text(served);
    jobq__rescue_decision decision;
    int64_t now_ms;

    jobq__clock_shift(ms, ms);
    assert_ok(jobq__rescue_read_clock(&queue->rescue, queue->store, &now_ms));
    jobq__rescue_record_contact(&queue->rescue, MAX_GAP_MS);
    assert_ok(jobq__rescue_check(&queue->rescue, queue->store, now_ms, &name, 1, &decision));
    return decision;
}

static void grace_restarts_after_a_gap(void **state)
{
    abandon_job(*state, 30000);
    assert_int_equal(check_after(*state, 86400000, "q").wait_ms, 10000);
    assert_false(check_after(*state, 9999, "q").allowed);
    assert_true(check_after(*state, 1, "q").allowed);
    assert_int_equal(check_after(*state, MAX_GAP_MS + 1, "q").wait_ms, 10000);
}

static void short_lease_has_short_grace(void **state)
{
    abandon_job(*state, 2000);
    assert_int_equal(check_after(*state, 60000, "q").wait_ms, 2000);
}

static void continuous_contact_needs_no_grace(void **state)
{
    abandon_job(*state, 30000);
    for (int i = 0; i < 4; i++)
        assert_true(check_after(*state, 10000, "q").allowed);
}

/* The lease has 100 ms left, so it could expire between this check and the rescue. Rescuing is
 * therefore not allowed yet. The caller need not wait, because no lease has expired so far. */
static void lease_about_to_expire_is_protected(void **state)
{
    abandon_job(*state, 30000);
    assert_false(check_after(*state, 29900, "q").allowed);
    assert_int_equal(check_after(*state, 0, "q").wait_ms, 0);
}

/* The grace period also protects jobs of queues that the caller does not serve. The caller has no
 * reason to wait for those jobs, so wait_ms is 0. */
static void other_queues_are_protected_without_waiting(void **state)
{
    abandon_job(*state, 30000);
    assert_false(check_after(*state, 60000, "other").allowed);
    assert_int_equal(check_after(*state, 0, "other").wait_ms, 0);
}

/* reserve() normally blocks until the grace period is over. After 35 s, the first lease has
 * expired, and the second lease, which belongs to this process, has 15 s left. The wait of 10 s
 * would use more than half of that time, so reserve() returns at once without rescuing the job. */
static void reserve_does_not_endanger_its_own_lease(void **state)
{
    abandon_job(*state, 30000);
    abandon_job(*state, 50000);
    jobq__clock_shift(35000, 35000);
    jobq__clock_freeze(false);
    assert_null(reserve(*state));
}

/* SQLite's leases use the boot clock, which goes on while the monotonic clock stands still. The
 * simulated clocks move together, so this instead moves the times that the process remembers. */
static void suspend_host(jobq_queue *queue, int64_t ms)
{
    jobq__clock_shift(ms, ms);
    queue->rescue.contact_since_ms += ms;
    queue->rescue.last_contact_ms += ms;
    queue->rescue.stepped_at_ms += ms;
    queue->rescue.old_steps_at_ms += ms;
    queue->rescue.clock_offset_ms -= ms;
}

/* Leaves the process past its grace period, and 10 s of a lease of 30 s used. */
static void watch_abandoned_job(jobq_queue *queue)
{
    abandon_job(queue, 30000);
    check_after(queue, 0, "q");
    assert_true(check_after(queue, 10000, "q").allowed);
}

/* Rule C12. */
static void suspension_does_not_count_against_a_lease(void **state)
{
    watch_abandoned_job(*state);
    suspend_host(*state, 3600000);
    assert_false(check_after(*state, 0, "q").allowed);
    assert_false(check_after(*state, 10000, "q").allowed);
    assert_false(check_after(*state, 9999, "q").allowed);
    assert_true(check_after(*state, 1, "q").allowed);
}

/* Rule C12. */
static void tiny_steps_add_up(void **state)
{
    watch_abandoned_job(*state);
    for (int i = 0; i < 500; i++) {
        suspend_host(*state, 50);
        check_after(*state, 0, "q");
    }
    assert_false(check_after(*state, 10000, "q").allowed);
    assert_true(check_after(*state, 10000, "q").allowed);
}

/* Lets a second pass, in which the store's clock runs twice as fast, beside a healthy worker. */
static bool is_allowed_after_fast_second(jobq_queue *queue)
{
    jobq_renewal renewal = {.worker = jobq__slice_text("healthy"), .lease_ms = 30000};

    assert_ok(jobq__store_renew(queue->store, &renewal));
    suspend_host(queue, 1000);
    return check_after(queue, 1000, "q").allowed;
}

/* Rule C12. */
static void fast_clock_delays_a_rescue_only_by_its_recent_steps(void **state)
{
    for (int i = 0; i < 600; i++)
        is_allowed_after_fast_second(*state);
    abandon_job(*state, 30000);
    for (int i = 0; i < 20; i++)
        is_allowed_after_fast_second(*state);
    assert_false(is_allowed_after_fast_second(*state));
    for (int i = 0; i < 40; i++)
        is_allowed_after_fast_second(*state);
    assert_true(is_allowed_after_fast_second(*state));
}

/* Rule C12. */
static void wall_clock_does_not_delay_a_rescue_on_sqlite(void **state)
{
    watch_abandoned_job(*state);
    check_after(*state, 10000, "q");
    jobq__clock_shift(3600000, 0);
    assert_true(check_after(*state, 10000, "q").allowed);
}

static int set_up(void **state)
{
    const int rc = open_sqlite(state);

    jobq__clock_freeze(true);
    return rc;
}

static int tear_down(void **state)
{
    jobq__clock_freeze(false);
    return close_store(state);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(grace_restarts_after_a_gap),
        TEST(short_lease_has_short_grace),
        TEST(continuous_contact_needs_no_grace),
        TEST(lease_about_to_expire_is_protected),
        TEST(other_queues_are_protected_without_waiting),
        TEST(reserve_does_not_endanger_its_own_lease),
        TEST(suspension_does_not_count_against_a_lease),
        TEST(tiny_steps_add_up),
        TEST(fast_clock_delays_a_rescue_only_by_its_recent_steps),
        TEST(wall_clock_does_not_delay_a_rescue_on_sqlite),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
