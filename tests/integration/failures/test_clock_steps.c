/* SPDX-License-Identifier: MIT
 *
 * A forward step of the store's clock makes every lease look expired. It must take no job from a
 * healthy worker, and the jobs of a dead one must still be rescued (rule C12).
 */
#include "harness/stores.h"
#include "integration/pool.h"

#include "util/clock.h"

enum { LEASE_MS = 30000, DAY_MS = 86400000 };
#define MINUTE_MS INT64_C(60000)

typedef struct {
    server *server;
    pool owner, other; /* `other` could rescue the job of `owner` */
    jobq_job *job;     /* the owner's job, if it has used reserve() */
} fixture;

static int set_up(void **state)
{
    static fixture f;

    f.server = server_start(store_name(*(store_kind *)*state), /* shiftable_clock */ true);
    f.job = NULL;
    pool_open_at(&f.owner, server_dsn(f.server), NULL);
    pool_open_at(&f.other, server_dsn(f.server), NULL);
    pool_push(&f.owner, "wait_for_gate", 0, "backoff=0");
    server_shift(f.server, DAY_MS); /* a server that has just started allows no rescue */
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    jobq_job_free(f->job);
    pool_close(&f->owner);
    pool_close(&f->other);
    server_remove(f->server);
    return 0;
}

static void reserve_for_owner(fixture *f, int64_t lease_ms)
{
    assert_int_equal(jobq_queue_reserve(f->owner.queue, NULL, 0, lease_ms, &f->job), 1);
}

static bool other_gets_job(fixture *f)
{
    jobq_job *job = NULL;
    const int rc = jobq_queue_reserve(f->other.queue, NULL, 0, LEASE_MS, &job);

    assert_true(rc >= 0);
    jobq_job_free(job);
    return rc == 1;
}

/* Simulates a caller that polls once a second. Returns whether it got the job. */
static bool other_gets_job_within(fixture *f, int seconds)
{
    for (int i = 0; i < seconds; i++) {
        server_shift(f->server, 1000);
        jobq__clock_shift(1000, 1000);
        if (other_gets_job(f))
            return true;
    }
    return false;
}

/* Leaves the job under a new lease that is never renewed, and `other` past its grace period. */
static void reserve_beside_polling_caller(fixture *f)
{
    reserve_for_owner(f, LEASE_MS);
    assert_false(other_gets_job_within(f, 12));
    assert_ok(jobq_job_extend(f->job));
}

static void test_lease_keeps_its_length_for_a_caller_of_reserve(void **state)
{
    fixture *f = *state;

    reserve_beside_polling_caller(f);
    server_shift(f->server, MINUTE_MS);
    assert_false(other_gets_job_within(f, 20));
    assert_true(other_gets_job_within(f, 12));
}

static void test_small_steps_add_up(void **state)
{
    fixture *f = *state;

    reserve_beside_polling_caller(f);
    for (int i = 0; i < 20; i++) {
        server_shift(f->server, 2000);
        assert_false(other_gets_job_within(f, 1));
    }
    assert_true(other_gets_job_within(f, 12));
}

static void test_step_does_not_delay_the_rescue_of_a_later_lease(void **state)
{
    fixture *f = *state;

    reserve_beside_polling_caller(f);
    server_shift(f->server, MINUTE_MS);
    assert_false(other_gets_job_within(f, 5));
    assert_ok(jobq_job_extend(f->job));
    assert_true(other_gets_job_within(f, LEASE_MS / 1000 + 1));
}

static void test_running_worker_rescues_nothing_after_a_step(void **state)
{
    enum { SHORT_LEASE_MS = 5000 }; /* also the grace period */
    fixture *f = *state;
    int64_t started_ms;

    reserve_for_owner(f, SHORT_LEASE_MS);
    pool_start(&f->other, "processes=2");
    pool_push(&f->other, "noop", 0, NULL);
    wait_until(jobq_job_extend(f->job) < 0 || pool_ledger_count(&f->other, "end noop") == 1);
    started_ms = jobq__clock_mono_ms();
    /* The worker runs maintenance whenever the lease that it last saw would end. The step must fall
     * between two runs, because rule C12 does not cover one during a run. */
    wait_until(jobq_job_extend(f->job) < 0 ||
               jobq__clock_mono_ms() - started_ms > SHORT_LEASE_MS * 3 / 2);
    assert_ok(jobq_job_extend(f->job));

    server_shift(f->server, MINUTE_MS);
    pool_push(&f->other, "noop", 0, "delay=0.2"); /* only maintenance makes it ready */
    wait_until(pool_ledger_count(&f->other, "end noop") == 2);
    assert_ok(jobq_job_extend(f->job));
}

/* A new process cannot see the step, so the owner must renew within the grace period, however long
 * its lease is. */
static void test_pool_renews_before_a_new_process_rescues(void **state)
{
    fixture *f = *state;

    pool_start(&f->owner, "processes=1 lease=600");
    wait_until(pool_ledger_count(&f->owner, "begin wait_for_gate") == 1);
    sleep(3); /* recording the job as running renews the lease too */
    server_shift(f->server, DAY_MS);
    assert_false(other_gets_job(f));
}

/* On Redis, this step also deletes the list of the owner's queues. */
static void test_keep_alive_renews_before_a_new_process_rescues(void **state)
{
    fixture *f = *state;

    reserve_for_owner(f, 10 * MINUTE_MS);
    assert_ok(jobq_job_keep_alive(f->job));
    server_shift(f->server, DAY_MS);
    pool_open_gate(&f->other);
    assert_int_equal(pool_run(&f->other, "processes=1 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(&f->other, "begin wait_for_gate"), 0);
    assert_ok(jobq_job_done(f->job));
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_lease_keeps_its_length_for_a_caller_of_reserve),
        STORE_TEST(test_small_steps_add_up),
        STORE_TEST(test_step_does_not_delay_the_rescue_of_a_later_lease),
        STORE_TEST(test_running_worker_rescues_nothing_after_a_step),
        STORE_TEST(test_pool_renews_before_a_new_process_rescues),
        STORE_TEST(test_keep_alive_renews_before_a_new_process_rescues),
    };

    return stores_run_on_servers("integration/clock_steps", tests, sizeof(tests) / sizeof(tests[0]),
                                 set_up, tear_down);
}
