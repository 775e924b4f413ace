/* SPDX-License-Identifier: MIT
 *
 * How a worker responds to stop, pause and status signals (rules H1, H2, H3).
 */
#include "harness/stores.h"
#include "integration/pool.h"

#include <sys/time.h>
#include <sys/wait.h>

#include "util/clock.h"
#include "util/os/fd.h"
#include "worker/process/signals.h"

static void start_idle(pool *p, const char *options)
{
    pid_t children[8];

    pool_start(p, options);
    wait_until(pool_children(p, children, 8) >= 1);
    pool_push(p, "noop", 0, NULL);
    wait_until(pool_ledger_count(p, "end noop") == 1);
}

static void test_signal_stops_idle_worker(void **state)
{
    static const int signals[] = {SIGTERM, SIGINT, SIGQUIT, SIGHUP};

    (void)state;
    for (int i = 0; i < 4; i++) {
        pool p;

        pool_open(&p);
        start_idle(&p, "processes=2 lease=3600");
        pool_signal(&p, signals[i]);
        assert_int_equal(pool_wait(&p), 0);
        assert_true(pool_output_contains(&p, "Stopping: shutdown requested"));
        assert_true(pool_all_exited(&p));
        pool_close(&p);
    }
}

/* The first SIGTERM lets running jobs finish and requeues the rest without penalty. */
static void test_running_jobs_finish(void **state)
{
    pool *p = *state;
    char last[JOBQ_ID_SIZE];

    pool_push_many(p, "sleep", PAST_STOP, NULL, 2);
    pool_start(p, "processes=2");
    wait_until(pool_ledger_count(p, "begin sleep") == 2);
    pool_push_many(p, "noop", 0, NULL, 30);
    strcpy(last, pool_push(p, "noop", 0, NULL));
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 2);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 31);
    pool_assert_job(p, last, "ready failures=0 crashes=0 ");
}

/* Prefetched jobs are requeued at shutdown without being started. */
static void test_prefetched_are_requeued(void **state)
{
    pool *p = *state;

    pool_push(p, "sleep", PAST_STOP, NULL);
    pool_push_many(p, "sleep", 10, NULL, 20);
    pool_start(p, "processes=1 prefetch=20");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 1);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 1);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 20);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 0);
}

/* A second stop signal interrupts running jobs and requeues them without using a try. */
static void test_second_signal_interrupts(void **state)
{
    pool *p = *state;
    char sleeping[JOBQ_ID_SIZE], unresponsive[JOBQ_ID_SIZE];

    strcpy(sleeping, pool_push(p, "sleep", UNTIL_GATE, NULL));
    strcpy(unresponsive, pool_push(p, "unresponsive", UNTIL_GATE, NULL));
    pool_start(p, "processes=2 timeout_grace=0.5");
    wait_until(pool_ledger_count(p, "begin") == 2);
    pool_signal(p, SIGTERM);
    wait_until(pool_stat(p, JOBQ_STAT_RESERVED) == 2);
    pool_signal(p, SIGINT);
    assert_int_equal(pool_wait(p), JOBQ_EXIT_SIGINT);
    pool_assert_job(p, sleeping, "ready failures=0 crashes=0 ");
    pool_assert_job(p, unresponsive, "ready failures=0 crashes=0 ");
}

/* Rule H1: running jobs are interrupted when the shutdown timeout (the option `drain`) expires.
 * The timeout starts when fetching stops. */
static void test_drain_timeout_interrupts_jobs(void **state)
{
    pool *p = *state;
    const int64_t start_ms = jobq__clock_mono_ms();
    char unresponsive[JOBQ_ID_SIZE];

    strcpy(unresponsive, pool_push(p, "unresponsive", UNTIL_GATE, NULL));
    pool_start(p, "processes=1 drain=0.5 timeout_grace=0.3");
    wait_until(pool_ledger_count(p, "begin") == 1);
    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p), JOBQ_EXIT_INTERRUPTED);
    assert_true(jobq__clock_mono_ms() - start_ms >= 800);
    pool_assert_job(p, unresponsive, "ready failures=0 crashes=0 ");
}

/* Sending SIGTERM to every process has the same effect as sending it to the master. The worker does
 * not signal a handler's subprocess. */
static void test_sigterm_to_all_processes(void **state)
{
    pool *p = *state;
    pid_t children[8];
    size_t n;

    pool_push_many(p, "sleep", PAST_STOP, NULL, 3);
    pool_push(p, "subprocess", 1000, NULL);
    pool_start(p, "processes=4");
    wait_until(pool_ledger_count(p, "begin sleep") == 3 && pool_ledger_count(p, "spawned") == 1);
    n = pool_children(p, children, 8);
    assert_int_equal(n, 4);
    for (size_t i = 0; i < n; i++)
        kill(children[i], SIGTERM);
    kill(pool_dispatcher(p), SIGTERM);
    pool_signal(p, SIGTERM);
    for (size_t i = 0; i < n; i++)
        kill(children[i], SIGCONT);
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 3);
    assert_int_equal(pool_ledger_count(p, "end subprocess"), 1);
    assert_int_equal(pool_ledger_count(p, "subprocess-failed"), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    assert_true(pool_all_exited(p));
}

/* Rule H3: as when supervisord's patience ends. The job is returned without waiting for a lease. */
static void test_killing_the_group_ends_subprocesses(void **state)
{
    pool *p = *state;

    pool_push(p, "subprocess", 2 * HANG_MS, "tries=2");
    pool_start(p, "processes=1 lease=3600");
    wait_until(pool_ledger_count(p, "spawned") == 1);
    kill(-p->pid, SIGKILL);
    pool_wait(p);
    wait_until(kill(-pool_ledger_pid(p, "spawned"), 0) != 0); /* the child's group is empty */
    wait_until(pool_stat(p, JOBQ_STAT_RESERVED) == 0);
}

/* Rule H3: as by Ctrl-Z. */
static void test_suspending_the_group_pauses_the_worker(void **state)
{
    pool *p = *state;

    pool_push(p, "wait_for_gate", 0, NULL);
    pool_start(p, "processes=1");
    wait_until(pool_ledger_count(p, "begin wait_for_gate") == 1);
    kill(-p->pid, SIGSTOP);
    usleep(1000000);
    pool_push(p, "noop", 0, NULL);
    pool_open_gate(p);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) <= 1);
    usleep(500000);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 0);
    kill(-p->pid, SIGCONT);
    wait_until(pool_ledger_count(p, "end noop") == 1);
    pool_stop(p);
}

/* Rule H2: SIGUSR2 pauses, SIGCONT resumes and SIGUSR1 prints the status of each child. */
static void test_pause_resume_and_status_signals(void **state)
{
    pool *p = *state;

    pool_push(p, "sleep", 700, NULL);
    start_idle(p, "processes=2");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    pool_signal(p, SIGUSR1);
    wait_until(pool_output_contains(p, "child "));
    pool_signal(p, SIGUSR2);
    wait_until(pool_ledger_count(p, "end sleep") == 1);
    wait_until(pool_output_contains(p, "Paused"));
    pool_push_many(p, "noop", 0, NULL, 5);
    for (int i = 0; i < 30; i++) {
        usleep(10000);
        assert_int_equal(pool_ledger_count(p, "begin noop"), 1);
    }
    pool_signal(p, SIGCONT);
    wait_until(pool_ledger_count(p, "end noop") == 6);
    pool_stop(p);
}

/* Rule H2: SIGUSR1 prints each child's job, run time and timeout, and why fetching is paused. A
 * pause requeues unstarted jobs. */
static void test_status_lists_children(void **state)
{
    pool *p = *state;
    char line[300];

    pool_push(p, "unresponsive", PAST_STOP, "timeout=0");
    pool_push(p, "unresponsive", PAST_STOP, "timeout=300");
    pool_start(p, "processes=3 prefetch=6");
    wait_until(pool_ledger_count(p, "begin unresponsive") == 2);
    snprintf(line, sizeof(line), "child %d: running unresponsive ",
             (int)pool_ledger_pid(p, "begin unresponsive"));
    /* the third child may still be starting */
    wait_until((pool_signal(p, SIGUSR1),
                pool_output_contains(p, ": idle; 0 jobs so far") && pool_output_contains(p, line)));
    wait_until(pool_output_contains(p, " s, no timeout; 0 jobs so far"));
    wait_until(pool_output_contains(p, " s, timeout 300.0 s; 0 jobs so far"));
    /* The dispatcher publishes this count after it has assigned the jobs. */
    wait_until((pool_signal(p, SIGUSR1),
                pool_output_contains(p, ": ready, 2 jobs in children, 0 jobs run")));
    pool_push(p, "unresponsive", PAST_STOP, NULL);
    wait_until(pool_ledger_count(p, "begin unresponsive") == 3);
    pool_push_many(p, "noop", 0, NULL, 4);
    pool_signal(p, SIGUSR2);
    wait_until(pool_stat(p, JOBQ_STAT_READY) == 4 && pool_stat(p, JOBQ_STAT_RESERVED) == 3);
    /* The pause reaches the dispatcher asynchronously. */
    wait_until(
        (pool_signal(p, SIGUSR1), pool_output_contains(p, ": paused by USR2, 3 jobs in children")));
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "end unresponsive"), 3);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 0);
}

/* A worker started under nohup keeps ignoring SIGHUP. */
static void test_ignored_sighup_stays_ignored(void **state)
{
    pool *p = *state;

    p->mode = POOL_IGNORE_SIGHUP;
    start_idle(p, "processes=1");
    pool_signal(p, SIGHUP);
    pool_push(p, "noop", 0, NULL);
    wait_until(pool_ledger_count(p, "end noop") == 2);
    pool_stop(p);
}

static int last_signal;

static void record_signal(int signal_number)
{
    last_signal = signal_number;
}

/* Rule H3: the previous signal handlers and mask are restored. */
static void test_signal_handlers_are_restored(void **state)
{
    sigset_t mask, after;

    (void)state;
    signal(SIGTERM, record_signal);
    signal(SIGCHLD, SIG_DFL);
    sigemptyset(&mask);
    sigaddset(&mask, SIGUSR1);
    sigprocmask(SIG_SETMASK, &mask, NULL);
    assert_ok(jobq__signals_install(/* pool */ true));
    assert_code(jobq__signals_install(/* pool */ true), JOBQ_EINVAL);
    raise(SIGTERM);
    raise(SIGUSR1);
    raise(SIGTERM);
    assert_int_equal(jobq__fd_wait(jobq__signals_fd(), 1000), 1);
    assert_int_equal(jobq__signals_next(), SIGTERM);
    assert_int_equal(jobq__signals_next(), SIGUSR1);
    assert_int_equal(jobq__signals_next(), SIGTERM);
    assert_int_equal(jobq__signals_next(), 0);
    jobq__signals_restore();
    assert_int_equal(last_signal, 0);
    raise(SIGTERM);
    assert_int_equal(last_signal, SIGTERM);
    sigprocmask(SIG_SETMASK, NULL, &after);
    assert_true(sigismember(&after, SIGUSR1));
    signal(SIGTERM, SIG_DFL);
    sigemptyset(&mask);
    sigprocmask(SIG_SETMASK, &mask, NULL);
}

/* Rule D7: a job's timers, handlers, mask and pending signals are undone, and earlier ones stay. */
static void test_signal_state_is_reset_to_the_baseline(void **state)
{
    const struct itimerval hour = {.it_value.tv_sec = 3600}, stopped = {0};
    struct itimerval timer;
    sigset_t mask;

    (void)state;
    assert_ok(jobq__signals_install(/* pool */ false));
    signal(SIGWINCH, record_signal);
    setitimer(ITIMER_PROF, &hour, NULL);
    jobq__signals_reset_timers_and_mask();

    signal(SIGWINCH, SIG_IGN);
    signal(SIGTERM, SIG_DFL);
    alarm(3600);
    setitimer(ITIMER_VIRTUAL, &hour, NULL);
    sigfillset(&mask);
    sigprocmask(SIG_BLOCK, &mask, NULL);
    raise(SIGALRM);
    raise(SIGTERM);
    jobq__signals_reset_timers_and_mask();

    assert_int_equal(jobq__signals_next(), SIGTERM);
    assert_true(signal(SIGWINCH, SIG_DFL) == record_signal);
    assert_int_equal(alarm(0), 0);
    getitimer(ITIMER_VIRTUAL, &timer);
    assert_int_equal(timer.it_value.tv_sec, 0);
    setitimer(ITIMER_PROF, &stopped, &timer);
    assert_true(timer.it_value.tv_sec > 0);
    jobq__signals_restore();
}

/* Rule D7: signals have their default effect in a process forked by a handler. */
static void test_forked_process_has_default_signals(void **state)
{
    pid_t pid;
    int status;

    (void)state;
    assert_ok(jobq__signals_install(/* pool */ false));
    if ((pid = fork()) == 0) {
        raise(SIGTERM);
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM);
    assert_int_equal(jobq__signals_next(), 0);
    jobq__signals_restore();
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_signal_stops_idle_worker),
        STORE_TEST(test_running_jobs_finish),
        STORE_TEST(test_prefetched_are_requeued),
        STORE_TEST(test_second_signal_interrupts),
        STORE_TEST(test_drain_timeout_interrupts_jobs),
        STORE_TEST(test_sigterm_to_all_processes),
        STORE_TEST_ONLY(test_killing_the_group_ends_subprocesses, STORE_SQLITE),
        STORE_TEST_ONLY(test_suspending_the_group_pauses_the_worker, STORE_SQLITE),
        STORE_TEST(test_pause_resume_and_status_signals),
        STORE_TEST(test_ignored_sighup_stays_ignored),
        STORE_TEST(test_status_lists_children),
    };
    /* These tests do not depend on the store. */
    const struct CMUnitTest store_independent[] = {
        cmocka_unit_test(test_signal_handlers_are_restored),
        cmocka_unit_test(test_signal_state_is_reset_to_the_baseline),
        cmocka_unit_test(test_forked_process_has_default_signals),
    };
    const int failed =
        stores_run_on_all("integration/signals", tests, sizeof(tests) / sizeof(tests[0]),
                          pool_set_up, pool_tear_down);

    return failed +
           cmocka_run_group_tests_name("integration/signals", store_independent, NULL, NULL);
}
