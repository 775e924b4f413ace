/* SPDX-License-Identifier: MIT
 *
 * Enforcement of job timeouts (rules I1, I2).
 *
 * At its timeout, a handler is interrupted with SIGURG. If it is still running after the grace
 * period (timeout_grace), its child process is killed.
 */
#include "harness/stores.h"
#include "integration/pool.h"

#include "util/clock.h"
#include "util/os/process.h"

/* Returns how often the handler of that name began the job. */
static int count_starts(const pool *p, const char *name, const char *id)
{
    char prefix[200];

    snprintf(prefix, sizeof(prefix), "begin %s %s ", name, id);
    return pool_ledger_count(p, prefix);
}

/* Asserts that the job ran once, and that this attempt counts as a failure. It may have had more
 * deliveries, because a job is requeued unstarted if its child is slow to take it (rule C13). */
static void assert_timed_out_once(pool *p, const char *name, const char *id, const char *job_state)
{
    char summary[64];

    snprintf(summary, sizeof(summary), "%s failures=1 crashes=0 ", job_state);
    pool_assert_job(p, id, summary);
    assert_int_equal(count_starts(p, name, id), 1);
}

/* The handler is interrupted at its timeout. SIGURG also wakes it from sleep(). */
static void test_timeout_interrupts_handler(void **state)
{
    pool *p = *state;
    char polling[JOBQ_ID_SIZE], sleeping[JOBQ_ID_SIZE];

    strcpy(polling, pool_push(p, "sleep", UNTIL_GATE, "timeout=0.3 backoff=100"));
    strcpy(sleeping, pool_push(p, "posix_sleep", 3600, "timeout=0.3 backoff=100"));
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1 timeout_grace=3600"), 0);
    assert_timed_out_once(p, "sleep", polling, "delayed");
    assert_timed_out_once(p, "posix_sleep", sleeping, "delayed");
    assert_true(pool_output_contains(p, "Timed out: "));
    assert_false(pool_output_contains(p, "by signal"));
}

/* A handler that never checks for the interrupt is killed one second after its timeout, even if
 * timeout_grace is longer (here an hour). The remaining jobs still run. */
static void test_unresponsive_handler_is_killed(void **state)
{
    pool *p = *state;
    const int64_t start_ms = jobq__clock_mono_ms();
    char unresponsive[JOBQ_ID_SIZE];

    strcpy(unresponsive, pool_push(p, "unresponsive", UNTIL_GATE, "timeout=0.3 backoff=100"));
    pool_push_many(p, "noop", 0, NULL, 5);
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1 timeout_grace=3600"), 0);
    assert_true(jobq__clock_mono_ms() - start_ms >= 1300);
    assert_timed_out_once(p, "unresponsive", unresponsive, "delayed");
    assert_int_equal(pool_ledger_count(p, "end noop"), 5);
    assert_true(pool_output_contains(p, "Timed out: "));
}

/* A handler that receives but ignores the interrupt is killed after the full grace period. */
static void test_killed_after_grace_period(void **state)
{
    pool *p = *state;
    const int64_t start_ms = jobq__clock_mono_ms();
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "ignore_interrupt", UNTIL_GATE, "timeout=0.2 backoff=100"));
    assert_int_equal(pool_run(p, "stop_when_empty=1 timeout_grace=1.5"), 0);
    assert_true(jobq__clock_mono_ms() - start_ms >= 1700);
    assert_int_equal(pool_ledger_count(p, "ignored-interrupt"), 1); /* interrupted only once */
    assert_timed_out_once(p, "ignore_interrupt", id, "delayed");
}

/* Rules I2, I4: if a handler ignores the interrupt and then returns normally, the attempt still
 * counts as timed out, and its child is replaced. */
static void test_late_return_counts_as_timeout(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "ignore_interrupt", UNTIL_GATE, "timeout=0.2 backoff=100"));
    pool_push(p, "noop", 0, NULL);
    pool_start(p, "processes=1 stop_when_empty=1 timeout_grace=3600");
    wait_until(pool_ledger_count(p, "ignored-interrupt") == 1);
    pool_open_gate(p);
    assert_int_equal(pool_wait(p), 0);
    assert_timed_out_once(p, "ignore_interrupt", id, "delayed");
    assert_int_equal(pool_ledger_pid_count(p, "begin "), 2);
    assert_int_equal(pool_ledger_count(p, "end ignore_interrupt"), 1);
}

/* The handler's subprocesses are killed with it, before the job can run again. */
static void test_subprocesses_are_killed_with_handler(void **state)
{
    pool *p = *state;

    pool_push(p, "subprocess", NEVER_MS, "timeout=0.3 backoff=100");
    assert_int_equal(pool_run(p, "stop_when_empty=1 timeout_grace=0.2"), 0);
    assert_int_equal(pool_ledger_count(p, "end subprocess"), 0);
    wait_until(kill(-pool_ledger_pid(p, "spawned"), 0) != 0); /* the group is empty */
}

static void test_fail_on_timeout_buries_job(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "unresponsive", UNTIL_GATE, "timeout=0.1"));
    assert_int_equal(pool_run(p, "stop_when_empty=1 timeout_grace=0.1 fail_on_timeout=1"), 0);
    assert_timed_out_once(p, "unresponsive", id, "dead");
}

/* Rule C13: the time that a job waits for a stalled child does not count towards its timeout. The
 * job is requeued meanwhile, which costs a delivery but no try. */
static void test_waiting_for_a_stalled_child_is_not_timed(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];
    pid_t child;

    pool_push(p, "noop", 0, NULL);
    pool_start(p, "processes=1");
    wait_until(pool_ledger_count(p, "end noop") == 1 && pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    assert_true((child = pool_ledger_pid(p, "end noop")) > 0);
    wait_until(jobq__process_state(child) == 'S'); /* it is waiting for its next job */
    assert_int_equal(kill(child, SIGSTOP), 0);
    strcpy(id, pool_push(p, "sleep", UNTIL_GATE, "timeout=0.3 backoff=100"));
    wait_until(strcmp(pool_job_summary(p, id), "ready failures=0 crashes=0 deliveries=1") == 0);
    usleep(400 * 1000);
    assert_int_equal(kill(child, SIGCONT), 0);
    wait_until(pool_stat(p, JOBQ_STAT_DELAYED) == 1);
    pool_stop(p);
    assert_timed_out_once(p, "sleep", id, "delayed");
    assert_null(strstr(pool_job_summary(p, id), "deliveries=1"));
}

/* A pool keeps replacing its children when every job times out. */
static void test_pool_survives_when_every_job_times_out(void **state)
{
    static const char *const names[] = {"unresponsive", "ignore_interrupt"};
    static char ids[200][JOBQ_ID_SIZE];
    pool *p = *state;

    for (int i = 0; i < 200; i++)
        strcpy(ids[i], pool_push(p, names[i / 100], UNTIL_GATE, "timeout=0.02 tries=1"));
    pool_start(p, "processes=4 stop_when_empty=1 timeout_grace=0.05");
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 200);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    /* On a busy machine, a child can be killed for so short a timeout before its handler has
     * written to the ledger. The store's counters show that every job had exactly one attempt. */
    for (int i = 0; i < 200; i++) {
        pool_assert_job(p, ids[i], "dead failures=1 crashes=0 ");
        assert_in_range(count_starts(p, names[i / 100], ids[i]), 0, 1);
    }
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_timeout_interrupts_handler),
        STORE_TEST(test_unresponsive_handler_is_killed),
        STORE_TEST(test_killed_after_grace_period),
        STORE_TEST(test_late_return_counts_as_timeout),
        STORE_TEST(test_subprocesses_are_killed_with_handler),
        STORE_TEST(test_fail_on_timeout_buries_job),
    };
    /* These tests do not depend on the store. */
    const struct CMUnitTest store_independent[] = {
        cmocka_unit_test_setup_teardown(test_waiting_for_a_stalled_child_is_not_timed, pool_set_up,
                                        pool_tear_down),
        cmocka_unit_test_setup_teardown(test_pool_survives_when_every_job_times_out, pool_set_up,
                                        pool_tear_down),
    };
    const int failed =
        stores_run_on_all("integration/timeouts", tests, sizeof(tests) / sizeof(tests[0]),
                          pool_set_up, pool_tear_down);

    return failed +
           cmocka_run_group_tests_name("integration/timeouts", store_independent, NULL, NULL);
}
