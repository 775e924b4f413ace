/* SPDX-License-Identifier: MIT
 *
 * Weighted queues and autoscaling in a real pool of processes (rules W1, W3, W4).
 *
 * The handlers of pool.h record what they do in the ledger, a text file. The handler wait_for_gate
 * runs until the test opens the gate. The last argument of wait_until() and pool_stop() is a
 * timeout in seconds.
 */
#include "harness/stores.h"
#include "integration/pool.h"

enum { TWO_CHECKS_MS = 2500 /* more than a pool needs to decide to grow */ };

/* Returns the size that `jobqueue workers` shows, or 0 before the worker has registered. */
static int64_t listed_size(pool *p)
{
    jobq_workers *workers;
    int64_t size;

    assert_ok(jobq_queue_workers(p->queue, &workers));
    size = jobq_workers_count(workers) ? jobq_workers_get(workers, 0)->processes : 0;
    jobq_workers_free(workers);
    return size;
}

static bool has_size(pool *p, int size)
{
    pid_t children[32];

    return pool_children(p, children, 32) == (size_t)size && listed_size(p) == size;
}

static void test_pool_doubles_up_to_the_maximum_and_shrinks(void **state)
{
    pool *p = *state;

    pool_push_many(p, "wait_for_gate", 0, NULL, 8);
    pool_start(p, "processes=2 max_processes=5 scale_down_after=3");
    wait_until(pool_ledger_count(p, "begin") == 5 && has_size(p, 5));
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end") == 8 && has_size(p, 2));
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin"), 8);
    assert_true(pool_output_contains(p, "(2 to 5 processes)"));
    assert_true(pool_output_contains(p, "Scaling up to 4 processes: jobs are waiting"));
    assert_true(pool_output_contains(p, "Scaling up to 5 processes"));
    assert_true(pool_output_contains(p, "Scaling down to 2 processes: child "));
    assert_false(pool_output_contains(p, "Scaling down to 1"));
}

/* The children whose jobs end are removed, and those with the two long jobs stay. */
static void test_shrinking_leaves_running_jobs_alone(void **state)
{
    pool *p = *state;

    pool_push(p, "wait_for_gate", 0, NULL);
    pool_push_many(p, "sleep", 2500, NULL, 2);
    pool_push(p, "wait_for_gate", 0, NULL);
    pool_start(p, "max_processes=4 scale_down_after=1");
    wait_until(pool_ledger_count(p, "begin") == 4 && pool_ledger_count(p, "end") == 2);
    wait_until(has_size(p, 2));
    usleep(1500 * 1000);
    assert_true(has_size(p, 2));
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end") == 4 && has_size(p, 1));
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin"), 4);
}

static void test_jobs_that_cannot_start_cause_no_growth(void **state)
{
    pool *p = *state;

    p->queues[0] = "default";
    p->queues[1] = "paused";
    assert_ok(jobq_queue_pause(p->queue, "paused", 6, /* ttl_ms */ 0));
    pool_push_many(p, "noop", 0, "queue=paused", 5);
    pool_push_many(p, "noop", 0, "delay=1000", 5);
    pool_push(p, "wait_for_gate", 0, NULL);
    pool_start(p, "max_processes=4");
    wait_until(pool_ledger_count(p, "begin wait_for_gate") == 1);
    usleep(TWO_CHECKS_MS * 1000);
    assert_false(pool_output_contains(p, "Scaling"));
    assert_ok(jobq_queue_resume(p->queue, "paused", 6));
    wait_until(pool_ledger_count(p, "end noop") == 5);
    pool_open_gate(p);
    pool_stop(p);
}

/* `group` is NULL for the limit of the whole queue. */
static void set_concurrency(pool *p, const char *group, int concurrency)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_LIMIT, JOBQ_STYLE_SNAKE);

    assert_ok(jobq_conf_set_int(conf, "concurrency", concurrency));
    assert_ok(jobq_queue_limit(p->queue, "default", 7, (jobq_selector){.group = group}, conf));
    jobq_conf_free(conf);
}

/* The jobs arrive while the only child is busy, so that no fetch sees them. */
static void assert_growth_follows_limit(pool *p, const char *group, const char *options)
{
    set_concurrency(p, group, 1);
    pool_push(p, "wait_for_gate", 0, options);
    pool_start(p, "max_processes=8");
    wait_until(pool_ledger_count(p, "begin") == 1);
    pool_push_many(p, "wait_for_gate", 0, options, 9);
    wait_until(pool_stat(p, JOBQ_STAT_BLOCKED) == 9);
    usleep(TWO_CHECKS_MS * 1000);
    assert_false(pool_output_contains(p, "Scaling"));
    set_concurrency(p, group, 3);
    wait_until(pool_ledger_count(p, "begin") == 3);
    usleep(TWO_CHECKS_MS * 1000);
    assert_int_equal(listed_size(p), 4);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end") == 10);
    pool_stop(p);
}

static void test_growth_follows_the_limit_of_a_group(void **state)
{
    assert_growth_follows_limit(*state, "shop", "group=shop");
}

static void test_growth_follows_the_limit_of_a_queue(void **state)
{
    assert_growth_follows_limit(*state, /* group */ NULL, /* options */ NULL);
}

static void test_job_limit_prevents_growth(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", TWO_CHECKS_MS, NULL, 3);
    assert_int_equal(pool_run(p, "max_processes=4 max_jobs=1"), 0);
    assert_false(pool_output_contains(p, "Scaling"));
}

/* Each child is idle for a moment between two jobs, and replaced after every third job. */
static void test_short_jobs_and_recycling_children(void **state)
{
    pool *p = *state;
    pid_t children[32];

    pool_push_many(p, "sleep", 50, NULL, 150);
    pool_start(p, "max_processes=4 scale_down_after=0.5 recycle_jobs=3");
    wait_until(pool_ledger_count(p, "end") == 150);
    assert_true(pool_output_contains(p, "Scaling up to 2"));
    /* A child that is due for recycling remains together with its replacement. */
    wait_until(listed_size(p) == 1 && pool_children(p, children, 32) <= 2);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin"), 150);
}

static void test_size_survives_a_dispatcher_crash(void **state)
{
    pool *p = *state;
    pid_t dispatcher;

    pool_push_many(p, "wait_for_gate", 0, NULL, 2);
    pool_start(p, "max_processes=4 scale_down_after=3");
    wait_until(pool_ledger_count(p, "begin") == 2);
    assert_true(pool_kill(dispatcher = pool_dispatcher(p)));
    wait_until(pool_dispatcher(p) != 0 && pool_dispatcher(p) != dispatcher);
    pool_push_many(p, "wait_for_gate", 0, NULL, 2);
    wait_until(pool_ledger_count(p, "begin") == 4 && has_size(p, 4));
    assert_true(pool_kill(pool_dispatcher(p)));
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end") == 4 && has_size(p, 1));
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin"), 4);
}

static void test_invalid_maximum_is_rejected(void **state)
{
    pool *p = *state;

    assert_int_equal(pool_run(p, "processes=3 max_processes=2"), 100 - JOBQ_EINVAL);
    assert_int_equal(pool_run(p, "processes=0 max_processes=2"), 100 - JOBQ_EINVAL);
}

/* The handler's name tells the queues apart in the ledger. The margin allows for batches. */
static void test_weights_share_the_worker(void **state)
{
    pool *p = *state;

    p->queues[0] = "default";
    p->queues[1] = "low";
    pool_push_many(p, "noop", 0, NULL, 400);
    pool_push_many(p, "sleep", 0, "queue=low", 400);
    assert_int_equal(pool_run(p, "processes=2 weights=3,1 prefetch=20 max_jobs=400"), 0);
    assert_in_range(pool_ledger_count(p, "end sleep"), 75, 125);
    assert_int_equal(pool_ledger_count(p, "end"), 400);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, pool_set_up, pool_tear_down)

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_pool_doubles_up_to_the_maximum_and_shrinks),
        STORE_TEST(test_jobs_that_cannot_start_cause_no_growth),
        STORE_TEST(test_growth_follows_the_limit_of_a_queue),
        STORE_TEST(test_weights_share_the_worker),
    };
    const struct CMUnitTest store_independent[] = {
        TEST(test_shrinking_leaves_running_jobs_alone),
        TEST(test_growth_follows_the_limit_of_a_group),
        TEST(test_job_limit_prevents_growth),
        TEST(test_short_jobs_and_recycling_children),
        TEST(test_size_survives_a_dispatcher_crash),
        TEST(test_invalid_maximum_is_rejected),
    };
    const int failed =
        stores_run_on_all("integration/scaling", tests, sizeof(tests) / sizeof(tests[0]),
                          pool_set_up, pool_tear_down);

    return failed +
           cmocka_run_group_tests_name("integration/scaling", store_independent, NULL, NULL);
}
