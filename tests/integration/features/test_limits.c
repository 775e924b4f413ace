/* SPDX-License-Identifier: MIT
 *
 * Limits with real workers on every store (rules U2-U6).
 *
 * A pool is a worker with its child processes. The ledger is a text file in which the handlers of
 * pool.h record when they begin and end. Both workers of a test write to the same ledger.
 */
#include "harness/stores.h"
#include "integration/pool.h"
#include "unit/core/limit_options.h"

#include "util/clock.h"

typedef struct {
    pool first, second;
} fixture;

static int set_up(void **state)
{
    static fixture f;

    memset(&f, 0, sizeof(f));
    pool_open(&f.first);
    pool_open_at(&f.second, f.first.dsn, NULL);
    strcpy(f.second.ledger, f.first.ledger);
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    pool_close(&f->second);
    pool_close(&f->first);
    return 0;
}

static void limit(pool *p, const char *group, const char *options)
{
    assert_ok(try_limit(p->queue, "default", group, options));
}

/* Returns the largest number of handlers that were running at once. */
static int peak_concurrency(const pool *p)
{
    FILE *ledger = fopen(p->ledger, "r");
    char line[256];
    int running = 0, peak = 0;

    assert_non_null(ledger);
    while (fgets(line, sizeof(line), ledger)) {
        running += (strncmp(line, "begin ", 6) == 0) - (strncmp(line, "end ", 4) == 0);
        peak = running > peak ? running : peak;
    }
    fclose(ledger);
    return peak;
}

/* Returns the position in the ledger of the last line with this prefix, or 0. */
static int last_line(const pool *p, const char *prefix)
{
    FILE *ledger = fopen(p->ledger, "r");
    char line[256];
    int found = 0;

    assert_non_null(ledger);
    for (int i = 1; fgets(line, sizeof(line), ledger); i++)
        if (strncmp(line, prefix, strlen(prefix)) == 0)
            found = i;
    fclose(ledger);
    return found;
}

static void run_both(fixture *f, int jobs)
{
    pool_start(&f->first, "processes=3");
    pool_start(&f->second, "processes=3");
    wait_until(pool_ledger_count(&f->first, "end ") == jobs);
    pool_stop(&f->first);
    pool_stop(&f->second);
}

/* Rule U3. */
static void test_queue_concurrency_holds_across_workers(void **state)
{
    fixture *f = *state;

    pool_push_many(&f->first, "sleep", 20, "", 10);
    pool_push_many(&f->first, "sleep", 20, "group=a", 10);
    limit(&f->first, NULL, "concurrency=2");
    run_both(f, 20);
    assert_in_range(peak_concurrency(&f->first), 1, 2);
}

/* The tenth start needs a permit that has returned twice. Rule U4. */
static void test_rate_holds_across_workers(void **state)
{
    fixture *f = *state;
    const int64_t started_ms = jobq__clock_mono_ms();

    limit(&f->first, "a", "rate=4 per=0.4");
    pool_push_many(&f->first, "noop", 0, "group=a", 10);
    run_both(f, 10);
    assert_true(jobq__clock_mono_ms() - started_ms >= 800);
}

/* Rule U5. */
static void test_order_survives_retries_and_crashes(void **state)
{
    fixture *f = *state;

    limit(&f->first, "*", "ordered=true");
    pool_push(&f->first, "mixed_outcomes", 0, "group=a tries=5 backoff=0.1");
    pool_push(&f->first, "noop", 0, "group=a");
    run_both(f, 2);
    assert_true(last_line(&f->first, "end mixed_outcomes") < last_line(&f->first, "begin noop"));
}

/* Rule U3. */
static void test_killed_worker_leaks_no_slot(void **state)
{
    fixture *f = *state;

    limit(&f->first, "a", "concurrency=1 rate=100");
    pool_push_many(&f->first, "wait_for_gate", 0, "group=a backoff=0", 2);
    pool_start(&f->first, "lease=1");
    wait_until(pool_ledger_count(&f->first, "begin ") == 1);
    pool_kill_all(&f->first);
    pool_wait(&f->first);
    wait_until(pool_all_exited(&f->first));
    pool_open_gate(&f->first);
    pool_start(&f->second, "lease=1");
    wait_until(pool_stat(&f->second, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(&f->second);
}

/* Rule U6. */
static void test_raised_limit_wakes_an_idle_worker(void **state)
{
    pool *p = &((fixture *)*state)->first;

    limit(p, "a*", "concurrency=1");
    pool_push_many(p, "wait_for_gate", 0, "group=a", 4);
    pool_start(p, "processes=4 lease=3600");
    wait_until(pool_ledger_count(p, "begin ") == 1);
    limit(p, "a*", "concurrency=3");
    wait_until(pool_ledger_count(p, "begin ") == 3);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BLOCKED), 1);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end ") == 4);
    pool_stop(p);
}

/* Rule U2. */
static void test_small_group_does_not_wait_for_a_backlog(void **state)
{
    pool *p = &((fixture *)*state)->first;

    pool_push_many(p, "sleep", 1, "group=big", 200);
    pool_push_many(p, "noop", 0, "group=small", 2);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=true"), 0);
    assert_int_equal(pool_ledger_count(p, "end "), 202);
    assert_true(last_line(p, "end noop") < 200);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_small_group_does_not_wait_for_a_backlog),
        STORE_TEST(test_queue_concurrency_holds_across_workers),
        STORE_SMOKE_TEST(test_killed_worker_leaks_no_slot),
        STORE_TEST(test_rate_holds_across_workers),
        STORE_TEST(test_order_survives_retries_and_crashes),
        STORE_TEST(test_raised_limit_wakes_an_idle_worker),
    };

    return stores_run_on_all("integration/limits", tests, sizeof(tests) / sizeof(tests[0]), set_up,
                             tear_down);
}
