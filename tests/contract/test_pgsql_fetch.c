/* SPDX-License-Identifier: MIT
 *
 * What a fetch does for a job that arrives alone on PostgreSQL.
 *
 * `store` is the handle under test, and `got` holds the jobs reserved last (contract.h).
 */
#include "contract/pgsql_fixture.h"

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
        TEST(test_lone_job_takes_one_scan),
    };

    cmocka_set_test_filter(getenv("JOBQUEUE_TEST_ONLY"));
    return cmocka_run_group_tests_name("postgresql: fetch", tests, NULL, NULL);
}
