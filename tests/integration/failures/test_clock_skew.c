/* SPDX-License-Identifier: MIT
 *
 * Clock skew between hosts: only the store's clock matters (rules B9, C10, C12, E3, N3).
 *
 * jobq__clock_shift(wall_ms, monotonic_ms) moves the two clocks of this process.
 */
#include "harness/stores.h"
#include "integration/pool.h"

#include "util/clock.h"

enum { HOUR_MS = 3600000 };

typedef struct {
    store_kind kind;
    server *server;
    pool ahead, behind; /* workers whose clocks are one hour fast and one hour slow */
} fixture;

static int set_up(void **state)
{
    static fixture f;

    f.kind = *(store_kind *)*state;
    f.server = server_start(store_name(f.kind), /* shiftable_clock */ false);
    pool_open_at(&f.ahead, server_dsn(f.server), NULL);
    pool_open_at(&f.behind, server_dsn(f.server), NULL);
    f.ahead.clock_skew_ms = HOUR_MS;
    f.behind.clock_skew_ms = -HOUR_MS;
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    pool_close(&f->ahead);
    pool_close(&f->behind);
    server_remove(f->server);
    return 0;
}

static int count_in_both_ledgers(const fixture *f, const char *prefix)
{
    return pool_ledger_count(&f->ahead, prefix) + pool_ledger_count(&f->behind, prefix);
}

/* Delay, run time and backoff are one second each, and together exceed the lease. Skew must not
 * make either worker rescue the other's jobs. */
static void test_retries_across_skewed_hosts(void **state)
{
    enum { JOBS = 5, TRIES = 3 };
    fixture *f = *state;
    char ids[JOBS][JOBQ_ID_SIZE], line[800];
    const int64_t start_ms = jobq__clock_mono_ms();

    pool_start(&f->ahead, "processes=2 lease=2 jitter=0");
    pool_start(&f->behind, "processes=2 lease=2 jitter=0");
    for (int i = 0; i < JOBS; i++)
        strcpy(ids[i], pool_push(&f->ahead, "slow_fail", 1000, "delay=1 tries=3 backoff=1"));
    wait_until(count_in_both_ledgers(f, "begin slow_fail") > 0);
    assert_true(jobq__clock_mono_ms() - start_ms >= 1000);
    wait_until(pool_stat(&f->ahead, JOBQ_STAT_DEAD) == JOBS);
    print_message("took %lld ms (6000 to 12000 on an idle machine)\n",
                  (long long)(jobq__clock_mono_ms() - start_ms));
    pool_stop(&f->ahead);
    pool_stop(&f->behind);
    for (int i = 0; i < JOBS; i++) {
        snprintf(line, sizeof(line), "begin slow_fail %s", ids[i]);
        assert_int_equal(count_in_both_ledgers(f, line), TRIES);
        pool_assert_job(&f->ahead, ids[i], "dead failures=3 crashes=0 ");
    }
    assert_int_equal(pool_stat(&f->ahead, JOBQ_STAT_BACKLOG), 0);
    assert_false(pool_output_contains(&f->ahead, "Lease lost") ||
                 pool_output_contains(&f->behind, "Lease lost"));
}

/* A worker with a skewed clock neither expires jobs early nor runs them late. */
static void check_skewed_worker(pool *p)
{
    int64_t pushed_ms;
    char retried[JOBQ_ID_SIZE];

    pool_start(p, "processes=2");
    pool_push(p, "noop", 0, "expires=60");
    strcpy(retried, pool_push(p, "fail", 0, "retry_until=60 tries=2 backoff=0"));
    wait_until(pool_ledger_count(p, "end noop") == 1); /* not expired */
    /* The job is retried, because its retry_until deadline has not passed. */
    wait_until(strncmp(pool_job_summary(p, retried), "dead failures=2", 15) == 0);
    pushed_ms = jobq__clock_mono_ms();
    pool_push(p, "unresponsive", 1, "delay=1");
    wait_until(pool_ledger_count(p, "begin unresponsive") == 1);
    assert_true(jobq__clock_mono_ms() - pushed_ms >= 1000);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    assert_false(pool_output_contains(p, "expired"));
}

static void test_fast_clock_does_not_affect_scheduling(void **state)
{
    fixture *f = *state;

    check_skewed_worker(&f->ahead);
}

static void test_slow_clock_does_not_affect_scheduling(void **state)
{
    fixture *f = *state;

    check_skewed_worker(&f->behind);
}

/* Rule C10: jobs that run longer than a lease are not rescued by the other worker. */
static void test_skew_does_not_expire_leases(void **state)
{
    fixture *f = *state;

    pool_push_many(&f->ahead, "sleep", 4000, NULL, 2);
    pool_start(&f->ahead, "processes=1 lease=2 prefetch=0");
    wait_until(pool_ledger_count(&f->ahead, "begin sleep") == 1);
    pool_start(&f->behind, "processes=2 lease=2 prefetch=0");
    wait_until(count_in_both_ledgers(f, "end sleep") == 2);
    wait_until(pool_stat(&f->ahead, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(&f->ahead);
    pool_stop(&f->behind);
    assert_int_equal(count_in_both_ledgers(f, "begin sleep"), 2);
}

/* Rules A1, B9, N3: a producer's skew shows in its ids but does not affect scheduling. */
static void test_producer_skew_does_not_affect_scheduling(void **state)
{
    fixture *f = *state;
    char id[JOBQ_ID_SIZE], delayed[JOBQ_ID_SIZE];

    for (int sign = -1; sign <= 1; sign += 2) {
        jobq__clock_shift((int64_t)sign * HOUR_MS, 0);
        strcpy(id, pool_push(&f->ahead, "noop", 0, NULL));
        strcpy(delayed, pool_push(&f->ahead, "noop", 0, "delay=600"));
        jobq__clock_shift((int64_t)-sign * HOUR_MS, 0);
        pool_assert_job(&f->ahead, id, "ready failures=0 crashes=0 ");
        pool_assert_job(&f->ahead, delayed, "delayed failures=0 crashes=0 ");
    }
    assert_int_equal(pool_stat(&f->ahead, JOBQ_STAT_READY), 2);
    assert_int_equal(pool_stat(&f->ahead, JOBQ_STAT_DELAYED), 2);
    assert_int_equal(pool_run(&f->ahead, "processes=1 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(&f->ahead, "end noop"), 2);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_retries_across_skewed_hosts),
        STORE_TEST(test_fast_clock_does_not_affect_scheduling),
        STORE_TEST(test_slow_clock_does_not_affect_scheduling),
        STORE_TEST(test_skew_does_not_expire_leases),
        STORE_TEST(test_producer_skew_does_not_affect_scheduling),
    };

    return stores_run_on_servers("integration/clock_skew", tests, sizeof(tests) / sizeof(tests[0]),
                                 set_up, tear_down);
}
