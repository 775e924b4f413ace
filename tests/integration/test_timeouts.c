/* SPDX-License-Identifier: MIT
 *
 * Enforcement of job timeouts (rules I1, I2; cases B050, B074, B078).
 */
#include "harness/stores.h"
#include "integration/pool.h"

#include "util/clock.h"

/* The handler is interrupted at its timeout. SIGURG also wakes it from sleep(). */
static void test_timeout_interrupts_handler(void **state)
{
    pool *p = *state;
    const int64_t start_ms = jobq__clock_mono_ms();
    char nap[129], sleepy[129];

    strcpy(nap, pool_push(p, "nap", 30000, "timeout=0.3 backoff=100"));
    strcpy(sleepy, pool_push(p, "sleepy", 30, "timeout=0.3 backoff=100"));
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1 timeout_grace=20"), 0);
    assert_true(jobq__clock_mono_ms() - start_ms < 15000);
    assert_string_equal(pool_job(p, nap), "delayed 1 0 1");
    assert_string_equal(pool_job(p, sleepy), "delayed 1 0 1");
    assert_true(pool_output_contains(p, "Timed out: "));
    assert_false(pool_output_contains(p, "by signal"));
}

/* A handler that does not receive the interrupt within min(1 s, grace) is killed. Later jobs
 * run. */
static void test_unresponsive_handler_is_killed(void **state)
{
    pool *p = *state;
    const int64_t start_ms = jobq__clock_mono_ms();
    char deaf[129];

    strcpy(deaf, pool_push(p, "deaf", 60000, "timeout=0.3 backoff=100"));
    pool_push_many(p, "note", 0, NULL, 5);
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1 timeout_grace=30"), 0);
    assert_true(jobq__clock_mono_ms() - start_ms >= 1300);
    assert_true(jobq__clock_mono_ms() - start_ms < 20000);
    assert_string_equal(pool_job(p, deaf), "delayed 1 0 1");
    assert_int_equal(pool_ledger(p, "end note"), 5);
    assert_true(pool_output_contains(p, "Timed out: "));
}

/* A handler that receives but ignores the interrupt is killed after the full grace period. */
static void test_killed_after_grace_period(void **state)
{
    pool *p = *state;
    const int64_t start_ms = jobq__clock_mono_ms();
    char id[129];

    strcpy(id, pool_push(p, "stubborn", 60000, "timeout=0.2 backoff=100"));
    assert_int_equal(pool_run(p, "stop_when_empty=1 timeout_grace=1.5"), 0);
    assert_true(jobq__clock_mono_ms() - start_ms >= 1700);
    assert_int_equal(pool_ledger(p, "swallowed"), 1); /* interrupted only once */
    assert_string_equal(pool_job(p, id), "delayed 1 0 1");
}

/* Rules I2, I4: a handler that ignores the timeout has timed out, and its child is replaced. */
static void test_ignored_timeout(void **state)
{
    pool *p = *state;
    char id[129];

    strcpy(id, pool_push(p, "stubborn", 600, "timeout=0.2"));
    pool_push(p, "note", 0, NULL);
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1 timeout_grace=30"), 0);
    assert_string_equal(pool_job(p, id), "delayed 1 0 1");
    assert_int_equal(pool_runners(p, "begin "), 2);
    assert_int_equal(pool_ledger(p, "end stubborn"), 1);
}

/* Case B050: the handler's subprocesses are killed with it, before the job can run again. */
static void test_group_is_killed(void **state)
{
    pool *p = *state;

    pool_push(p, "program", 60000, "timeout=0.3 backoff=100");
    assert_int_equal(pool_run(p, "stop_when_empty=1 timeout_grace=0.2"), 0);
    assert_int_equal(pool_ledger(p, "end program"), 0);
    wait_until(kill(-pool_runner(p, "program program"), 0) != 0, 10); /* the group is empty */
}

static void test_fail_on_timeout(void **state)
{
    pool *p = *state;
    char id[129];

    strcpy(id, pool_push(p, "deaf", 60000, "timeout=0.1"));
    assert_int_equal(pool_run(p, "stop_when_empty=1 timeout_grace=0.1 fail_on_timeout=1"), 0);
    assert_string_equal(pool_job(p, id), "dead 1 0 1");
}

/* Case B074, shortened: a pool keeps replacing its children when every job times out. */
static void test_all_overrun(void **state)
{
    pool *p = *state;

    pool_push_many(p, "deaf", 60000, "timeout=0.02 tries=1", 100);
    pool_push_many(p, "stubborn", 60000, "timeout=0.02 tries=1", 100);
    pool_start(p, "processes=4 stop_when_empty=1 timeout_grace=0.05");
    assert_int_equal(pool_wait(p, 120), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 200);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    assert_int_equal(pool_ledger(p, "begin"), 200);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_timeout_interrupts_handler),
        STORE_TEST(test_unresponsive_handler_is_killed),
        STORE_TEST(test_killed_after_grace_period),
        STORE_TEST(test_ignored_timeout),
        STORE_TEST(test_group_is_killed),
        STORE_TEST(test_fail_on_timeout),
    };
    /* These tests do not depend on the store. */
    const struct CMUnitTest others[] = {
        cmocka_unit_test_setup_teardown(test_all_overrun, pool_set_up, pool_tear_down),
    };
    const int failed = stores_run_all("integration/timeouts", tests, sizeof(tests) / sizeof(tests[0]),
                                      pool_set_up, pool_tear_down);

    return failed + cmocka_run_group_tests_name("integration/timeouts", others, NULL, NULL);
}
