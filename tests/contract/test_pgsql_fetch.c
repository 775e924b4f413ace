/* SPDX-License-Identifier: MIT
 *
 * What a fetch does for a job that arrives alone on PostgreSQL: it records the job's start
 * (jobq_exchange.want_started), and scans the queue only once.
 *
 * `store` is the handle under test, and `got` holds the jobs reserved last (contract.h).
 */
#include "contract/pgsql_fixture.h"
#include "contract/shared/coordination.h"

#include "util/clock.h"

enum { LEASE_MS = 30000 };

static int set_up(void **state)
{
    (void)state;
    store = contract_open(fresh_dsn());
    begin_worker("w", LEASE_MS);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    check_job_states();
    jobq__store_free(store);
    return 0;
}

/* Returns a fetch of up to three jobs from the queues "other" and "q" into `got`. */
static jobq_exchange new_fetch(size_t want_started)
{
    static const jobq_slice queues[] = {{"other", 5}, {"q", 1}};

    jobq__batch_reset(&got);
    return (jobq_exchange){.worker = TEXT("w"),
                           .lease_ms = LEASE_MS,
                           .queues = queues,
                           .queue_count = 2,
                           .want = 3,
                           .want_rescued = 3,
                           .want_started = want_started,
                           .out = &got};
}

/* Returns how many of the fetched jobs the store has recorded as started. */
static size_t fetch_and_start(size_t want_started)
{
    jobq_exchange fetch = new_fetch(want_started);

    assert_ok(jobq__store_exchange(store, &fetch));
    return fetch.started_count;
}

static void let_worker_die(void)
{
    shift(3 * LEASE_MS);
    maintain_all();
}

static int64_t crashes_of(const char *id)
{
    return find_job(id)->counters.crashes;
}

/* ---- recording starts (rule C5) -------------------------------------------------------------- */

static void test_only_the_first_jobs_count_as_started(void **state)
{
    (void)state;
    push_job("a", "other");
    push_job("b", "q");
    push_job("prefetched", "q");
    assert_int_equal(fetch_and_start(2), 2);
    expect_ids("a b prefetched");
    let_worker_die();
    assert_int_equal(crashes_of("a"), 1);
    assert_int_equal(crashes_of("b"), 1);
    assert_int_equal(crashes_of("prefetched"), 0);
}

static void test_running_job_stays_listed(void **state)
{
    jobq_lease_token running;
    jobq_exchange fetch;

    (void)state;
    push_job("running", "q");
    assert_int_equal(fetch_and_start(2), 1);
    running = got.first->token;
    push_job("next", "q");
    fetch = new_fetch(1);
    fetch.still_running = &running;
    fetch.still_running_count = 1;
    assert_ok(jobq__store_exchange(store, &fetch));
    assert_int_equal(fetch_and_start(1), 0); /* an empty fetch leaves the list alone */
    let_worker_die();
    assert_int_equal(crashes_of("running"), 1);
    assert_int_equal(crashes_of("next"), 1);
}

static void expect_no_start_with_queue_flags(uint8_t flags)
{
    store_status(flags, /* wake_at_ms */ 0);
    push_job("a", "q");
    assert_int_equal(fetch_and_start(1), 0);
    expect_ids("a");
    let_worker_die();
    assert_int_equal(crashes_of("a"), 0);
}

static void test_no_start_in_a_limited_queue(void **state)
{
    (void)state;
    expect_no_start_with_queue_flags(JOBQ_QUEUE_LIMITED);
}

static void test_no_start_in_a_queue_with_selective_limits(void **state)
{
    (void)state;
    expect_no_start_with_queue_flags(JOBQ_QUEUE_SELECTIVE);
}

static void test_no_start_with_a_used_admission(void **state)
{
    (void)state;
    push_grouped("a", "g");
    admit("g", 1, ADMITTED | RATE_LIMITED);
    assert_int_equal(fetch_and_start(1), 1);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_STARTED), 0);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_REQUEUE), 0);
    assert_int_equal(fetch_and_start(1), 0);
    expect_ids("a");
}

static void test_no_start_of_a_rescued_job(void **state)
{
    (void)state;
    push_job("a", "q");
    reserve_one("dead", "q", "a");
    shift(7200000);
    begin_worker("w", LEASE_MS);
    maintain_all();
    assert_int_equal(fetch_and_start(1), 0);
    expect_ids("a");
}

static void test_no_start_by_a_worker_that_has_lost_its_jobs(void **state)
{
    (void)state;
    push_job("lost", "elsewhere");
    reserve_one("w", "elsewhere", "lost");
    let_worker_die();
    push_job("a", "q");
    assert_int_equal(fetch_and_start(1), 0);
    expect_ids("a");
}

/* ---- scans (rule C7) ------------------------------------------------------------------------- */

static int64_t count_calls(const char *function)
{
    char sql[200];

    snprintf(sql, sizeof(sql), "SELECT coalesce(pg_stat_get_function_calls('%s'::regproc), 0)",
             function);
    return query_int(sql);
}

static void test_lone_job_takes_one_scan(void **state)
{
    enum { JOBS = 5 };

    (void)state;
    execute("ALTER DATABASE jobqueue SET track_functions = 'pl'");
    jobq__store_free(store);
    store = contract_open(dsn);
    jobq__clock_freeze(true);
    for (int i = 0; i < JOBS; i++) {
        push_job("a", "q");
        jobq__clock_shift(10000, 10000); /* makes a full scan affordable, however slow the last */
        assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
        jobq__clock_shift(10000, 10000);
        assert_int_equal(reserve_jobs("w", "q", 1), 0);
    }
    jobq__clock_freeze(false);
    jobq__store_disconnect(store); /* a session reports its counts when it ends */
    wait_until(count_calls("jobqueue_exchange") == 3 * JOBS);
    wait_until(count_calls("jobqueue_reserve") >= JOBS);
    assert_int_equal(count_calls("jobqueue_reserve"), JOBS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TEST(test_only_the_first_jobs_count_as_started),
        TEST(test_running_job_stays_listed),
        TEST(test_no_start_in_a_limited_queue),
        TEST(test_no_start_in_a_queue_with_selective_limits),
        TEST(test_no_start_with_a_used_admission),
        TEST(test_no_start_of_a_rescued_job),
        TEST(test_no_start_by_a_worker_that_has_lost_its_jobs),
        TEST(test_lone_job_takes_one_scan),
    };

    cmocka_set_test_filter(getenv("JOBQUEUE_TEST_ONLY"));
    return cmocka_run_group_tests_name("postgresql: fetch", tests, NULL, NULL);
}
