/* SPDX-License-Identifier: MIT
 *
 * A worker in a container: running as PID 1, and under the kernel's out-of-memory (OOM) killer.
 */
#include "integration/pool.h"

#include <dirent.h>
#include <sched.h>
#include <sys/wait.h>

/* ---- PID 1 ----------------------------------------------------------------------------------- */

static bool can_create_pid_namespace(void)
{
    int status = 0;
    pid_t pid = fork();

    if (pid == 0)
        _exit(unshare(CLONE_NEWPID) != 0);
    return waitpid(pid, &status, 0) == pid && status == 0;
}

/* Here p->pid is the wrapper process outside the namespace, and the master is its only child. */
static pid_t master_pid(pool *p)
{
    pid_t master = 0;

    wait_until(pool_children(p, &master, 1) == 1);
    return master;
}

static int count_zombies(pid_t parent)
{
    DIR *directory = opendir("/proc");
    const struct dirent *entry;
    int n = 0;

    while (directory && (entry = readdir(directory))) {
        char path[300], state;
        int pid, ppid;
        FILE *f;

        snprintf(path, sizeof(path), "/proc/%s/stat", entry->d_name);
        if (atoi(entry->d_name) <= 0 || !(f = fopen(path, "r")))
            continue;
        n += fscanf(f, "%d (%*[^)]) %c %d", &pid, &state, &ppid) == 3 && ppid == (int)parent &&
             state == 'Z';
        fclose(f);
    }
    if (directory)
        closedir(directory);
    return n;
}

static void skip_without_pid_namespace(void)
{
    if (can_create_pid_namespace())
        return;
    print_message("# SKIP not permitted to create a PID namespace\n");
    skip();
}

/* SIGTERM works although PID 1 has no default signal actions, and orphans are reaped. */
static void test_pid1_reaps_and_stops(void **state)
{
    pool *p = *state;
    pid_t master;

    skip_without_pid_namespace();
    p->mode = POOL_PID1;
    pool_push_many(p, "make_orphans", 5, NULL, 4);
    pool_push_many(p, "noop", 0, NULL, 20);
    pool_start(p, "processes=2");
    wait_until(pool_ledger_count(p, "end") == 24 && pool_ledger_count(p, "orphan") == 20);
    master = master_pid(p);
    assert_true(master > 0);
    wait_until(count_zombies(master) == 0);
    pool_push(p, "sleep", 500, NULL);
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    assert_int_equal(kill(master, SIGTERM), 0);
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 1);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    assert_true(pool_output_contains(p, "Stopping: shutdown requested"));
}

/* Rule H1: a second stop signal interrupts running jobs. */
static void test_pid1_second_signal_interrupts(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];
    pid_t master;

    skip_without_pid_namespace();
    p->mode = POOL_PID1;
    strcpy(id, pool_push(p, "sleep", UNTIL_GATE, NULL));
    pool_start(p, "processes=2");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    master = master_pid(p);
    kill(master, SIGTERM);
    kill(master, SIGINT);
    assert_int_equal(pool_wait(p), JOBQ_EXIT_SIGINT);
    pool_assert_job(p, id, "ready failures=0 crashes=0 ");
}

/* Rule C5: a child that dies is replaced. */
static void test_pid1_replaces_child(void **state)
{
    pool *p = *state;

    skip_without_pid_namespace();
    p->mode = POOL_PID1;
    pool_push(p, "crash", SIGKILL, "tries=1");
    pool_push_many(p, "noop", 0, NULL, 10);
    pool_start(p, "processes=1 stop_when_empty=1");
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 10);
    assert_true(pool_output_contains(p, "Crashed: crash"));
}

/* ---- memory ---------------------------------------------------------------------------------- */

static int oom_score(pid_t pid)
{
    char path[64];
    int score = -9999;
    FILE *f;

    snprintf(path, sizeof(path), "/proc/%d/oom_score_adj", (int)pid);
    f = fopen(path, "r");
    assert_non_null(f);
    assert_int_equal(fscanf(f, "%d", &score), 1);
    fclose(f);
    return score;
}

/* The OOM killer prefers children to the master and the dispatcher. */
static void test_oom_prefers_children(void **state)
{
    pool *p = *state;
    pid_t children[2];

    pool_push_many(p, "sleep", UNTIL_GATE, NULL, 2);
    pool_start(p, "processes=2");
    wait_until(pool_ledger_count(p, "begin sleep") == 2 && pool_dispatcher(p));
    assert_int_equal(pool_children(p, children, 2), 2);
    for (int i = 0; i < 2; i++) {
        assert_true(oom_score(children[i]) > oom_score(p->pid));
        assert_true(oom_score(children[i]) > oom_score(pool_dispatcher(p)));
    }
    pool_signal(p, SIGTERM);
    pool_signal(p, SIGINT); /* two identical signals could be merged */
    assert_int_equal(pool_wait(p), JOBQ_EXIT_SIGINT);
}

/* A job that is killed on every attempt is buried despite unlimited tries. Other jobs still run. */
static void test_repeatedly_killed_job_is_buried(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "crash", SIGKILL, "tries=0 backoff=0"));
    pool_push_many(p, "noop", 0, NULL, 20);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1 max_crashes=3"), 0);
    pool_assert_job(p, id, "dead failures=0 crashes=3 ");
    assert_int_equal(pool_ledger_count(p, "begin crash"), 3);
    assert_int_equal(pool_ledger_count(p, "end noop"), 20);
    assert_true(pool_output_contains(p, "the job is dead (crashed): killed by signal 9"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, pool_set_up, pool_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_pid1_reaps_and_stops),
        TEST(test_pid1_second_signal_interrupts),
        TEST(test_pid1_replaces_child),
        TEST(test_oom_prefers_children),
        TEST(test_repeatedly_killed_job_is_buried),
    };

    return cmocka_run_group_tests_name("integration/container", tests, NULL, NULL);
}
