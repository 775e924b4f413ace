/* SPDX-License-Identifier: MIT
 *
 * Clock skew between hosts: only the store's clock matters (rules B9, C10, C12, E3, N3).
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
    static fixture s;

    setenv("JOBQUEUE_TEST_SHORT_LEASE", "1", 1);
    s.kind = *(store_kind *)*state;
    s.server = server_start(store_name(s.kind), false);
    pool_open_at(&s.ahead, server_dsn(s.server), NULL);
    pool_open_at(&s.behind, server_dsn(s.server), NULL);
    s.ahead.clock_wrong_ms = HOUR_MS;
    s.behind.clock_wrong_ms = -HOUR_MS;
    *state = &s;
    return 0;
}

static int tear_down(void **state)
{
    fixture *s = *state;

    pool_close(&s->ahead);
    pool_close(&s->behind);
    server_remove(s->server);
    return 0;
}

static int count_in_both_ledgers(const fixture *s, const char *prefix)
{
    return pool_ledger(&s->ahead, prefix) + pool_ledger(&s->behind, prefix);
}

static void stop(pool *p)
{
    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p, 20), 0);
}

/* Delay, run time and backoff are one second each, and together exceed the lease. Skew must not
 * make either worker rescue the other's jobs. */
static void test_retries_across_skewed_hosts(void **state)
{
    enum { JOBS = 5, TRIES = 3 };
    fixture *s = *state;
    char ids[JOBS][129], line[800];
    const int64_t began_ms = jobq__clock_mono_ms();

    pool_start(&s->ahead, "processes=2 lease=2 jitter=0");
    pool_start(&s->behind, "processes=2 lease=2 jitter=0");
    for (int i = 0; i < JOBS; i++)
        strcpy(ids[i], pool_push(&s->ahead, "spoil", 1000, "delay=1 tries=3 backoff=1"));
    assert_int_equal(pool_stat(&s->ahead, JOBQ_STAT_DELAYED), JOBS);
    wait_until(count_in_both_ledgers(s, "begin spoil") > 0, 10);
    assert_true(jobq__clock_mono_ms() - began_ms >= 1000);
    wait_until(pool_stat(&s->ahead, JOBQ_STAT_DEAD) == JOBS, 40);
    print_message("%lld ms (nothing in the way: 6000 to 12000)\n",
                  (long long)(jobq__clock_mono_ms() - began_ms));
    stop(&s->ahead);
    stop(&s->behind);
    for (int i = 0; i < JOBS; i++) {
        snprintf(line, sizeof(line), "begin spoil %s", ids[i]);
        assert_int_equal(count_in_both_ledgers(s, line), TRIES);
        assert_string_equal(pool_job(&s->ahead, ids[i]), "dead 3 0 3");
    }
    assert_int_equal(pool_stat(&s->ahead, JOBQ_STAT_BACKLOG), 0);
    assert_false(pool_output_contains(&s->ahead, "Lease lost") || pool_output_contains(&s->behind, "Lease lost"));
}

/* A worker with a skewed clock neither expires jobs early nor runs them late. */
static void check_skewed_worker(fixture *s, pool *p)
{
    int64_t pushed_ms;
    char retried[129];

    pool_start(p, "processes=2");
    pool_push(p, "note", 0, "expires=60");
    strcpy(retried, pool_push(p, "fail", 0, "retry_until=60 tries=2 backoff=0"));
    wait_until(pool_ledger(p, "end note") == 1, 5); /* at once, and not expired */
    /* retried before the deadline */
    wait_until(strncmp(pool_job(p, retried), "dead 2", 6) == 0, 10);
    pushed_ms = jobq__clock_mono_ms();
    pool_push(p, "deaf", 1, "delay=1");
    wait_until(pool_ledger(p, "begin deaf") == 1, 10);
    assert_in_range(jobq__clock_mono_ms() - pushed_ms, 1000, 4000);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0, 10);
    stop(p);
    assert_false(pool_output_contains(p, "expired"));
    (void)s;
}

static void test_clock_ahead(void **state)
{
    fixture *s = *state;

    check_skewed_worker(s, &s->ahead);
}

static void test_clock_behind(void **state)
{
    fixture *s = *state;

    check_skewed_worker(s, &s->behind);
}

/* Rule C10, case B127: jobs that run longer than a lease are not rescued by the other worker. */
static void test_leases_between_clocks(void **state)
{
    fixture *s = *state;

    pool_push_many(&s->ahead, "nap", 4000, NULL, 2);
    pool_start(&s->ahead, "processes=1 lease=2 prefetch=0");
    wait_until(pool_ledger(&s->ahead, "begin nap") == 1, 10);
    pool_start(&s->behind, "processes=2 lease=2 prefetch=0");
    wait_until(count_in_both_ledgers(s, "end nap") == 2, 20);
    wait_until(pool_stat(&s->ahead, JOBQ_STAT_BACKLOG) == 0, 10);
    stop(&s->ahead);
    stop(&s->behind);
    assert_int_equal(count_in_both_ledgers(s, "begin nap"), 2);
}

/* Rules A1, B9, N3, case B127: a producer's skew shows in its ids but does not affect
 * scheduling. */
static void test_skewed_producer(void **state)
{
    fixture *s = *state;
    char id[129], delayed[129];

    for (int way = -1; way <= 1; way += 2) {
        jobq__clock_shift((int64_t)way * HOUR_MS, 0);
        strcpy(id, pool_push(&s->ahead, "note", 0, NULL));
        strcpy(delayed, pool_push(&s->ahead, "note", 0, "delay=600"));
        jobq__clock_shift((int64_t)-way * HOUR_MS, 0);
        assert_string_equal(pool_job(&s->ahead, id), "ready 0 0 0");
        assert_string_equal(pool_job(&s->ahead, delayed), "delayed 0 0 0");
    }
    assert_int_equal(pool_stat(&s->ahead, JOBQ_STAT_READY), 2);
    assert_int_equal(pool_stat(&s->ahead, JOBQ_STAT_DELAYED), 2);
    assert_int_equal(pool_run(&s->ahead, "processes=1 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger(&s->ahead, "end note"), 2);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_retries_across_skewed_hosts),
        STORE_TEST(test_clock_ahead),
        STORE_TEST(test_clock_behind),
        STORE_TEST(test_leases_between_clocks),
        STORE_TEST(test_skewed_producer),
    };

    return stores_run("integration/clock_skew", tests, sizeof(tests) / sizeof(tests[0]), set_up, tear_down);
}
