/* SPDX-License-Identifier: MIT
 *
 * Basic behaviour of a worker with a pool of child processes: each job runs once, stop limits are
 * exact, and children are recycled (replaced when they reach a limit).
 */
#include "harness/stores.h"
#include "integration/pool.h"

#include <fcntl.h>

#include "util/clock.h"

static void test_every_job_runs_once(void **state)
{
    pool *p = *state;

    pool_push_many(p, "noop", 0, NULL, 500);
    assert_int_equal(pool_run(p, "processes=3 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 500);
    assert_int_equal(pool_ledger_count(p, "end noop"), 500);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    assert_true(pool_output_contains(p, "watching default (3 processes)"));
    assert_true(pool_output_contains(p, "Stopping: the queues are empty"));
    assert_true(pool_output_contains(p, "Ran 500 jobs"));
    assert_true(pool_all_exited(p));
}

/* Rule G3: with the option `once`, the worker runs one job and leaves the others ready. */
static void test_once_runs_one_job(void **state)
{
    pool *p = *state;

    pool_push_many(p, "noop", 0, NULL, 20);
    assert_int_equal(pool_run(p, "processes=3 once=1"), 0);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 1);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 19);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 0);
}

static void test_once_exits_on_empty_queue(void **state)
{
    pool *p = *state;

    assert_int_equal(pool_run(p, "once=1"), 0);
    assert_int_equal(pool_ledger_count(p, "begin"), 0);
}

/* Rule G3: the worker runs no more jobs than the option `max_jobs` allows, even with several
 * children running concurrently. */
static void test_max_jobs_is_exact(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", 3, NULL, 60);
    assert_int_equal(pool_run(p, "processes=4 max_jobs=17"), 0);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 17);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 17);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 43);
    assert_true(pool_output_contains(p, "Stopping: ran 17 jobs"));
    assert_true(pool_output_contains(p, "Ran 17 jobs"));
}

static void test_max_time_stops_worker(void **state)
{
    pool *p = *state;
    const int64_t start_ms = jobq__clock_mono_ms();

    assert_int_equal(pool_run(p, "processes=2 max_time=1"), 0);
    assert_true(jobq__clock_mono_ms() - start_ms >= 1000);
    assert_true(pool_output_contains(p, "Stopping: max_time reached after 1 s"));
}

/* Rule G7: each child is replaced after three jobs. */
static void test_recycle_jobs_replaces_children(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", 5, NULL, 60);
    assert_int_equal(pool_run(p, "processes=2 recycle_jobs=3 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 60);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 60);
    assert_true(pool_ledger_pid_count(p, "begin sleep") >= 20);
    assert_true(pool_output_contains(p, "it reached the recycle_jobs limit of 3"));
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
}

static void test_recycle_time_replaces_children(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", 60, NULL, 10);
    assert_int_equal(pool_run(p, "recycle_time=0.1 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 10);
    assert_true(pool_ledger_pid_count(p, "begin sleep") >= 4);
    assert_true(pool_output_contains(p, "it reached the recycle_time limit of 0.1 s"));
}

/* Reads the first two words and the pid of each ledger line. */
static int read_ledger(const pool *p, char lines[][32], pid_t *pids, int max_lines)
{
    FILE *f = fopen(p->ledger, "r");
    char event[16], name[16], id[160];
    int n = 0, pid;

    while (f && n < max_lines && fscanf(f, "%15s %15s %159s %d", event, name, id, &pid) == 4) {
        snprintf(lines[n], 32, "%.12s %.12s", event, name);
        pids[n++] = pid;
    }
    if (f)
        fclose(f);
    return n;
}

/* Rule G7: children take 700 ms to start. The replacement starts during the old child's last job,
 * but runs nothing until that job ends, so processes=1 is respected. */
static void test_replacement_starts_early(void **state)
{
    static const char *const order[] = {"started child", "begin noop",         "end noop",
                                        "begin noop",    "end noop",           "begin noop",
                                        "end noop",      "begin unresponsive", "started child",
                                        "gate open",     "end unresponsive",   "begin noop",
                                        "end noop"};
    pool *p = *state;
    char lines[32][32];
    pid_t pids[32];
    int n;

    p->mode = POOL_SLOW_START;
    pool_push_many(p, "noop", 0, NULL, 3);
    pool_push(p, "unresponsive", UNTIL_GATE, NULL);
    pool_push(p, "noop", 0, NULL);
    pool_start(p, "processes=1 recycle_jobs=4 stop_when_empty=1");
    wait_until(pool_ledger_count(p, "started child") == 2);
    pool_open_gate(p);
    assert_int_equal(pool_wait(p), 0);
    n = read_ledger(p, lines, pids, 32);
    assert_int_equal(n, 13);
    for (int i = 0; i < n; i++)
        assert_string_equal(lines[i], order[i]);
    assert_int_equal(pids[11], pids[8]);
    assert_int_not_equal(pids[11], pids[7]);
}

/* Rule G1: no child exceeds recycle_jobs, however short the jobs are. */
static void test_recycle_jobs_is_exact(void **state)
{
    pool *p = *state;
    char lines[400][32];
    pid_t pids[400];
    int n;

    pool_push_many(p, "noop", 0, NULL, 60);
    assert_int_equal(pool_run(p, "processes=2 recycle_jobs=5 stop_when_empty=1"), 0);
    n = read_ledger(p, lines, pids, 400);
    assert_int_equal(pool_ledger_count(p, "end noop"), 60);
    for (int i = 0; i < n; i++) {
        int jobs_in_child = 0;

        for (int k = 0; k < n; k++)
            jobs_in_child += pids[k] == pids[i] && strcmp(lines[k], "begin noop") == 0;
        assert_in_range(jobs_in_child, 1, 5);
    }
}

/* Rule G7: children that run long jobs are due too, but must not keep the others from working. */
static void test_recycling_continues_beside_long_jobs(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", UNTIL_GATE, NULL, 2);
    pool_start(p, "processes=3 recycle_jobs=2 recycle_time=0.3 drain=0.1");
    wait_until(pool_ledger_count(p, "begin sleep") == 2);
    wait_until(pool_output_contains(p, "it reached the recycle_time limit"));
    pool_push_many(p, "noop", 0, NULL, 20);
    wait_until(pool_ledger_count(p, "end noop") == 20);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 2);
    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p), JOBQ_EXIT_INTERRUPTED);
}

/* Rules G1, G7: recycle_time also applies to idle children. */
static void test_recycle_time_replaces_idle_child(void **state)
{
    pool *p = *state;
    pid_t old_child = 0, new_child = 0;

    pool_start(p, "processes=1 recycle_time=0.3");
    wait_until(pool_children(p, &old_child, 1) == 1);
    wait_until(pool_children(p, &new_child, 1) == 1 && kill(old_child, 0) != 0);
    pool_push(p, "noop", 0, NULL);
    wait_until(pool_ledger_count(p, "end noop") == 1);
    pool_stop(p);
    assert_false(pool_output_contains(p, "error: "));
}

/* Rule G1: a child that exceeds the memory limit is replaced after its job. */
static void test_memory_limit_replaces_child(void **state)
{
    pool *p = *state;

    for (int i = 0; i < 3; i++) {
        pool_push(p, "leak_memory", 40, NULL);
        pool_push(p, "sleep", 300, NULL);
    }
    assert_int_equal(pool_run(p, "memory=20 prefetch=0 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end leak_memory"), 3);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 3);
    assert_true(pool_ledger_pid_count(p, "begin") >= 3);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
}

/* Rule A5: job bodies reach the child unchanged. Small ones pass through a ring buffer in shared
 * memory, and large ones through a separate overflow buffer. */
static void test_bodies_arrive_unchanged(void **state)
{
    static const int sizes[] = {3, 100, 65535, 65536, 65537, 70000, 300000, 1000000};
    pool *p = *state;

    for (int round = 0; round < 5; round++)
        for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++)
            pool_push(p, "check_body", sizes[i], "tries=1");
    pool_push_many(p, "check_body", 3000, "tries=1", 400); /* more than a ring holds */
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end check_body"), 440);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

/* A job on its last try is only given to an idle child. If it is requeued while waiting behind a
 * long job, it must be fetched again later. */
static void test_final_attempt_runs_after_long_job(void **state)
{
    pool *p = *state;

    pool_push(p, "sleep", 2500, NULL);
    pool_push_many(p, "noop", 0, "tries=1", 3);
    pool_start(p, "processes=1 stop_when_empty=1");
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 3);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

/* Rules G7, J1: if every child dies at startup, the worker logs the reason and exits with 1. */
static void test_exit_at_startup_stops_worker(void **state)
{
    pool *p = *state;

    p->mode = POOL_EXIT_AT_START;
    pool_push(p, "noop", 0, NULL);
    assert_int_equal(pool_run(p, "processes=2"), 1);
    assert_true(pool_output_contains(p, "Stopping: children keep failing at startup"));
    assert_true(pool_output_contains(p, "error: children keep failing at startup: exit status 7"));
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 1);
    assert_true(pool_all_exited(p));
}

/* Rule G7: repeatedly asking to be replaced at startup also counts as a startup failure. */
static void test_retire_at_startup_stops_worker(void **state)
{
    pool *p = *state;

    p->mode = POOL_RETIRE_AT_START;
    pool_push(p, "noop", 0, NULL);
    assert_int_equal(pool_run(p, "processes=2"), 1);
    assert_true(
        pool_output_contains(p, "error: children keep failing at startup: a listener failed"));
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 1);
}

/* Rule G7: children that start but die before their first job are respawned with backoff. The pool
 * recovers when the cause is removed. */
static void test_crash_loop_backs_off(void **state)
{
    pool *p = *state;
    const int64_t start_ms = jobq__clock_mono_ms();
    char path[300];
    int64_t duration_ms;

    p->mode = POOL_DIE_WHEN_IDLE;
    snprintf(path, sizeof(path), "%s.die", p->ledger);
    close(open(path, O_CREAT | O_WRONLY, 0600));
    pool_start(p, "processes=1");
    wait_until(pool_ledger_count(p, "died child") >= 6);
    duration_ms = jobq__clock_mono_ms() - start_ms;
    assert_true(duration_ms >= 50 + 100 + 200 + 400 + 800);
    assert_true(
        pool_output_contains(p, "error: a child died before its first job: killed by signal 9"));
    unlink(path);
    pool_push(p, "noop", 0, NULL);
    wait_until(pool_ledger_count(p, "end noop") == 1);
    pool_stop(p);
    assert_true(pool_output_contains(p, "Ran 1 job"));
}

/* Rule G7: what a child allocates before its first job does not count against the limit. */
static void test_memory_limit_excludes_startup(void **state)
{
    pool *p = *state;

    p->mode = POOL_ALLOCATE_AT_START;
    pool_push_many(p, "noop", 0, NULL, 3);
    assert_int_equal(pool_run(p, "processes=1 memory=20 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 3);
    assert_int_equal(pool_ledger_pid_count(p, "begin"), 1);
}

/* Rule G5: when a handler stops the worker, running jobs finish and no more start. */
static void test_stop_from_handler(void **state)
{
    pool *p = *state;

    pool_push(p, "stop_worker", 200, NULL);
    pool_push_many(p, "sleep", PAST_STOP, NULL, 20);
    assert_int_equal(pool_run(p, "processes=2"), 0);
    assert_int_equal(pool_ledger_count(p, "end stop_worker"), 1);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), pool_ledger_count(p, "end sleep"));
    assert_true(pool_ledger_count(p, "begin sleep") <= 2);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 0);
    assert_true(pool_output_contains(p, "Stopping: shutdown requested"));
}

/* The worker refuses to fork while this process has an SQLite file open. */
static void test_open_sqlite_file_prevents_fork(void **state)
{
    pool *p = *state;
    int fd = open(p->db, O_RDWR);

    /* The fixture reports a negative error code as the exit code 100 minus that code. */
    assert_int_equal(pool_run(p, "once=1"), 100 - JOBQ_EUNSUPPORTED);
    assert_true(pool_output_contains(p, "a SQLite connection is open"));
    close(fd);
}

static void test_worker_can_run_twice(void **state)
{
    pool *p = *state;

    for (int i = 1; i <= 2; i++) {
        pool_push(p, "noop", 0, NULL);
        assert_int_equal(pool_run(p, "stop_when_empty=1"), 0);
        assert_int_equal(pool_ledger_count(p, "end noop"), i);
    }
}

/* Rule G4: the master, the dispatcher and its replacement all log to the configured descriptor. */
static void test_all_processes_log_to_output_descriptor(void **state)
{
    pool *p = *state;

    p->mode = POOL_LOG_TO_LEDGER;
    pool_start(p, "processes=1 max_jobs=2");
    pool_push(p, "noop", 0, NULL);
    wait_until(pool_ledger_count(p, "[") == 1); /* "[time] Processed: ..." */
    wait_until(pool_kill(pool_dispatcher(p)));
    wait_until(pool_output_contains(p, "; restarting it")); /* errors stay on stderr */
    pool_push(p, "noop", 0, NULL);
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "["), 2);
    assert_int_equal(pool_ledger_count(p, "Worker "), 1);
    assert_int_equal(pool_ledger_count(p, "Stopping: ran 2 jobs"), 1);
    assert_int_equal(pool_ledger_count(p, "Ran 2 jobs"), 1);
    assert_false(pool_output_contains(p, "Processed") || pool_output_contains(p, "Ran "));
}

static void discard_line(void *user_data, const char *text, size_t n)
{
    (void)user_data, (void)text, (void)n;
}

static void count_destroy(void *user_data)
{
    ++*(int *)user_data;
}

/* Rule G4: the user data of an output callback is destroyed exactly once. */
static void test_output_callback_user_data_is_destroyed_once(void **state)
{
    pool *p = *state;
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    jobq_worker *worker = NULL;
    int destroyed = 0, fds[2];

    assert_ok(jobq_conf_set(conf, "processes", "1", 1));
    assert_ok(jobq_worker_new(p->queue, conf, &worker));
    assert_ok(jobq_worker_set_output_line(worker, discard_line, &destroyed, count_destroy));
    assert_int_equal(destroyed, 0);
    assert_code(jobq_worker_set_output_line(worker, NULL, &destroyed, count_destroy), JOBQ_EINVAL);
    assert_int_equal(destroyed, 1); /* the rejected call destroyed its user data */
    assert_int_equal(pipe(fds), 0);
    assert_code(jobq_worker_set_output_fd(worker, fds[0]), JOBQ_EINVAL);
    assert_error_contains("not open for writing");
    assert_ok(jobq_worker_set_output_fd(worker, fds[1]));
    assert_int_equal(destroyed, 2);
    close(fds[0]);
    close(fds[1]);
    assert_code(jobq_worker_set_output_fd(worker, fds[1]), JOBQ_EINVAL);
    assert_error_contains("output: descriptor");
    assert_ok(jobq_worker_set_output_line(worker, discard_line, &destroyed, count_destroy));
    jobq_worker_free(worker);
    assert_int_equal(destroyed, 3);
    jobq_conf_free(conf);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_SMOKE_TEST(test_every_job_runs_once),
        STORE_TEST(test_once_runs_one_job),
        STORE_TEST(test_once_exits_on_empty_queue),
        STORE_TEST(test_max_jobs_is_exact),
        STORE_TEST(test_max_time_stops_worker),
        STORE_TEST(test_recycle_jobs_replaces_children),
        STORE_TEST(test_replacement_starts_early),
        STORE_TEST(test_recycle_jobs_is_exact),
        STORE_TEST(test_recycle_time_replaces_idle_child),
        STORE_TEST(test_recycling_continues_beside_long_jobs),
        STORE_TEST(test_recycle_time_replaces_children),
        STORE_TEST(test_memory_limit_replaces_child),
        STORE_TEST(test_bodies_arrive_unchanged),
        STORE_TEST(test_final_attempt_runs_after_long_job),
        STORE_TEST(test_stop_from_handler),
        STORE_TEST(test_worker_can_run_twice),
    };
    /* These tests do not depend on the store. */
    const struct CMUnitTest store_independent[] = {
        cmocka_unit_test_setup_teardown(test_open_sqlite_file_prevents_fork, pool_set_up,
                                        pool_tear_down),
        cmocka_unit_test_setup_teardown(test_all_processes_log_to_output_descriptor, pool_set_up,
                                        pool_tear_down),
        cmocka_unit_test_setup_teardown(test_output_callback_user_data_is_destroyed_once,
                                        pool_set_up, pool_tear_down),
        cmocka_unit_test_setup_teardown(test_exit_at_startup_stops_worker, pool_set_up,
                                        pool_tear_down),
        cmocka_unit_test_setup_teardown(test_retire_at_startup_stops_worker, pool_set_up,
                                        pool_tear_down),
        cmocka_unit_test_setup_teardown(test_memory_limit_excludes_startup, pool_set_up,
                                        pool_tear_down),
        cmocka_unit_test_setup_teardown(test_crash_loop_backs_off, pool_set_up, pool_tear_down),
    };
    const int failed = stores_run_on_all(
        "integration/pool", tests, sizeof(tests) / sizeof(tests[0]), pool_set_up, pool_tear_down);

    return failed + cmocka_run_group_tests_name("integration/pool", store_independent, NULL, NULL);
}
