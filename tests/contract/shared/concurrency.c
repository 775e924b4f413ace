/* SPDX-License-Identifier: MIT
 *
 * Tests that every driver must pass with several processes: wake-ups, forks and races. Child
 * processes never return to the test runner.
 *
 * `store` is the store under test, and `got` holds the jobs that were reserved last.
 */
#include "contract/shared/contract.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "util/clock.h"

static void expect_clean_exit(const pid_t *pids, size_t n)
{
    int bad = 0;

    for (size_t i = 0; i < n; i++) {
        int status = -1;

        waitpid(pids[i], &status, 0);
        bad += status != 0;
    }
    assert_int_equal(bad, 0);
}

/* Assertion for child processes. */
static void child_assert(bool condition)
{
    if (condition)
        return;
    fprintf(stderr, "child: %s\n", jobq_error_message(jobq_error_last()));
    _exit(1);
}

static int64_t clock_us(clockid_t clock_id)
{
    struct timespec ts;

    clock_gettime(clock_id, &ts);
    return (int64_t)ts.tv_sec * 1000000 + ts.tv_nsec / 1000;
}

static void sleep_ms(int ms)
{
    struct timespec ts = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000L};

    nanosleep(&ts, NULL);
}

/* ---- waiting --------------------------------------------------------------------------------- */

void expect_wake_up(jobq_wait wait, void (*cause)(int arg), int arg)
{
    const struct itimerspec deadline = {.it_value.tv_sec = HANG_SECONDS};
    pid_t pid;
    int result;

    /* Subscribes to the notifications and discards old ones. */
    wait.timeout_ms = 20;
    wait_until(jobq__store_wait(store, &wait) == JOBQ_WAIT_TIMEOUT);
    pid = fork();
    if (pid == 0) {
        sleep_ms(100); /* lets the parent begin its wait */
        cause(arg);
        _exit(0);
    }
    wait.timeout_ms = NEVER_MS;
    wait.wake_fd = timerfd_create(CLOCK_MONOTONIC, 0);
    assert_int_equal(timerfd_settime(wait.wake_fd, 0, &deadline, NULL), 0);
    jobq__clock_freeze(!contract_polls());
    result = jobq__store_wait(store, &wait);
    jobq__clock_freeze(false);
    close(wait.wake_fd);
    expect_clean_exit(&pid, 1);
    assert_int_equal(result, JOBQ_WAIT_JOBS);
}

enum { WAKE_COUNT = 30 };

static void push_numbered(int number)
{
    char id[32];
    jobq_push item;

    snprintf(id, sizeof(id), "job-%d", number);
    item = job_item(id, "q");
    child_assert(jobq__store_push(store, &item, 1) == 0 && item.result == 0);
}

/* Rule C7: no wake-up is missed, even if a push races with the start of the wait. */
void test_push_wakes_a_waiting_worker(void **state)
{
    jobq_slice q = TEXT("q");
    jobq_wait w = {
        .queues = &q, .queue_count = 1, .timeout_ms = HANG_MS, .poll_ms = 200, .wake_fd = -1};
    pid_t pid;

    (void)state;
    push_job("warm", "q");
    settle_op("w", reserve_one("w", "q", "warm"), JOBQ_OP_DONE);
    pid = fork();
    if (pid == 0) {
        for (int i = 0; i < WAKE_COUNT; i++) {
            sleep_ms(i);
            push_numbered(i);
        }
        _exit(0);
    }
    for (int i = 0; i < WAKE_COUNT; i++) {
        while (reserve_jobs("w", "q", 1) == 0) /* wake-ups may be spurious */
            assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    }
    expect_clean_exit(&pid, 1);
    expect_wake_up(w, push_numbered, WAKE_COUNT);
}

/* ---- waiting for one job --------------------------------------------------------------------- */

/* Builds a request to wait until the job `id` has finished. `queue_hint` may name the job's queue,
 * to help the driver find it. queue_count stays 0, so that other jobs in that queue do not end the
 * wait. */
static jobq_wait wait_for(const char *id, const jobq_slice *queue_hint, int64_t timeout_ms)
{
    return (jobq_wait){.queues = queue_hint,
                       .timeout_ms = timeout_ms,
                       .poll_ms = 200,
                       .wake_fd = -1,
                       .job = TEXT(id)};
}

/* Rule N7: the wait returns immediately for a finished or unknown job. For an unfinished job it
 * times out, even if other jobs are due. */
void test_wait_for_a_job(void **state)
{
    static const int ops[] = {JOBQ_OP_DONE, JOBQ_OP_DEAD};
    const jobq_slice q = TEXT("q");
    jobq_push due = job_item("due", "q");
    jobq_settlement s;
    jobq_wait w = wait_for("none", &q, 20000);

    (void)state;
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    begin_worker("w", 3600000);
    for (size_t i = 0; i < 2; i++) {
        push_job(i ? "dead" : "done", "q");
        w = wait_for(i ? "dead" : "done", i ? &q : NULL, 30);
        assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
        s = settlement(reserve_one("w", "q", i ? "dead" : "done"), ops[i]);
        s.keep_ms = 1000000;
        assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
        assert_int_equal(settle_with("w", &s), 0);
        w.timeout_ms = 20000;
        assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    }
    push_job("a", "q");
    due.delay_ms = 1000;
    push_item(&due);
    pass_time(2000, 2000);
    w = wait_for("a", &q, 30);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
}

static void finish_next_job(int op)
{
    jobq_settlement s;

    child_assert(reserve_jobs("w", "q", 1) == 1);
    s = settlement(got.first, op);
    s.keep_ms = 1000000; /* only a job that is kept after it ends can be awaited */
    child_assert(settle_with("w", &s) == 0);
}

/* Rule N7: finishing a job wakes the waiting client if the store supports wake-ups (as in C7). */
void test_finished_job_wakes_its_waiter(void **state)
{
    const jobq_slice q = TEXT("q");

    (void)state;
    push_job("done", "q");
    push_job("dead", "q");
    begin_worker("w", 3600000);
    expect_wake_up(wait_for("done", &q, NEVER_MS), finish_next_job, JOBQ_OP_DONE);
    expect_wake_up(wait_for("dead", &q, NEVER_MS), finish_next_job, JOBQ_OP_DEAD);
}

/* ---- an idle wait ---------------------------------------------------------------------------- */

/* Pushes, reserves and completes jobs in queue "q" for `ms` milliseconds. */
static void churn(int ms)
{
    const int64_t end_us = clock_us(CLOCK_MONOTONIC) + ms * 1000LL;
    static jobq_batch out;
    jobq_slice q = TEXT("q");

    for (int i = 0; clock_us(CLOCK_MONOTONIC) < end_us; i++) {
        char id[32];
        jobq_push item;
        jobq_exchange x = {.worker = TEXT("busy"),
                           .lease_ms = 60000,
                           .queues = &q,
                           .queue_count = 1,
                           .want = 1,
                           .out = &out};
        jobq_settlement s;

        snprintf(id, sizeof(id), "churn-%d", i);
        item = job_item(id, "q");
        jobq__batch_reset(&out);
        child_assert(jobq__store_push(store, &item, 1) == 0 &&
                     jobq__store_exchange(store, &x) == 0);
        child_assert(out.first != NULL);
        s = settlement(out.first, JOBQ_OP_DONE);
        x.settle = &s;
        x.settle_count = 1;
        x.want = 0;
        child_assert(jobq__store_exchange(store, &x) == 0 && s.result == 0);
    }
    _exit(0);
}

static int64_t cpu_time_of_wait(const jobq_wait *w)
{
    const int64_t before_us = clock_us(CLOCK_PROCESS_CPUTIME_ID);

    assert_int_equal(jobq__store_wait(store, w), JOBQ_WAIT_TIMEOUT);
    return clock_us(CLOCK_PROCESS_CPUTIME_ID) - before_us;
}

/* Rule C7: waiting uses little CPU, even while other queues are busy. */
void test_idle_wait_uses_little_cpu(void **state)
{
    jobq_slice q = TEXT("idle");
    jobq_wait w = {
        .queues = &q, .queue_count = 1, .timeout_ms = 1500, .poll_ms = 1000, .wake_fd = -1};
    int64_t quiet_us, busy_us;
    pid_t pid;

    (void)state;
    push_job("b", "idle");
    settle_op("w", reserve_one("w", "idle", "b"), JOBQ_OP_DONE);
    quiet_us = cpu_time_of_wait(&w);
    pid = fork();
    if (pid == 0)
        churn(2500);
    sleep_ms(300);
    busy_us = cpu_time_of_wait(&w);
    expect_clean_exit(&pid, 1);
    print_message("1.5 s of waiting: %lld us of CPU when quiet, %lld us beside a busy worker\n",
                  (long long)quiet_us, (long long)busy_us);
    assert_true(quiet_us < 15000);
    assert_true(busy_us < 150000);
}

static void ignore_signal(int signal_number)
{
    (void)signal_number;
}

/* Rule C9: a signal interrupts a wait, but no other store operation. */
void test_signal_interrupts_wait(void **state)
{
    jobq_slice q = TEXT("q");
    jobq_wait w = {
        .queues = &q, .queue_count = 1, .timeout_ms = 60000, .poll_ms = 1000, .wake_fd = -1};
    struct sigaction act = {.sa_handler = ignore_signal}, old;
    const struct itimerval often = {{0, 50000}, {0, 50000}}, never = {{0, 0}, {0, 0}};
    int rc;

    (void)state;
    push_job("a", "else");
    sigaction(SIGALRM, &act, &old);
    setitimer(ITIMER_REAL, &often, NULL);
    rc = jobq__store_wait(store, &w);
    for (int i = 0; i < 200; i++) /* these must succeed despite the signals */
        assert_ok(jobq__store_now(store, &(int64_t){0}));
    setitimer(ITIMER_REAL, &never, NULL);
    sigaction(SIGALRM, &old, NULL);
    assert_int_equal(rc, JOBQ_EINTR);
    push_job("b", "q");
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
}

/* ---- forks and races ------------------------------------------------------------------------- */

/* Rule K4: a forked child opens its own connection. Using or freeing the inherited handle does not
 * affect the parent. */
void test_forked_child_opens_its_own_connection(void **state)
{
    pid_t pids[2];

    (void)state;
    push_job("parent", "q");
    reserve_one("w", "q", "parent");
    for (int i = 0; i < 2; i++) {
        pids[i] = fork();
        if (pids[i] == 0) {
            jobq_push item = job_item("child", "q");

            if (i == 0)
                child_assert(jobq__store_push(store, &item, 1) == 0 && item.result == 0);
            jobq__store_free(store);
            _exit(0);
        }
    }
    expect_clean_exit(pids, 2);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    push_job("parent again", "q");
    assert_int_equal(count_jobs("q").ready, 2);
}

enum { CHUNK_SIZE = 50, CHUNK_COUNT = 30 };

static void push_chunks(void)
{
    for (int i = 0; i < CHUNK_COUNT; i++) {
        jobq_push items[CHUNK_SIZE];
        char ids[CHUNK_SIZE][32];

        for (int k = 0; k < CHUNK_SIZE; k++) {
            snprintf(ids[k], sizeof(ids[k]), "chunk-%d-%d", i, k);
            items[k] = job_item(ids[k], "q");
        }
        child_assert(jobq__store_push(store, items, CHUNK_SIZE) == 0);
    }
    _exit(0);
}

/* Rule B3: a concurrent reader never sees a partial batch. */
void test_batch_is_atomic(void **state)
{
    pid_t pid;
    int status = -1;

    (void)state;
    pid = fork();
    if (pid == 0)
        push_chunks();
    while (waitpid(pid, &status, WNOHANG) == 0)
        assert_int_equal(count_jobs("q").ready % CHUNK_SIZE, 0);
    assert_int_equal(status, 0);
    assert_int_equal(count_jobs("q").ready, CHUNK_SIZE * CHUNK_COUNT);
}

/* Several processes that use an empty store at the same moment can all create its schema and
 * push. */
void test_schema_race(void **state)
{
    enum { RACERS = 4 };

    (void)state;
    for (int round = 0; round < 3; round++) {
        const char *fresh = contract_fresh_dsn();
        jobq__store *after;
        pid_t pids[RACERS];
        jobq_counts c = {0};
        int barrier[2];

        assert_int_equal(pipe(barrier), 0);
        for (int i = 0; i < RACERS; i++) {
            pids[i] = fork();
            if (pids[i] == 0) {
                jobq__store *own_store = NULL;
                char id[16], byte;
                jobq_push item;

                snprintf(id, sizeof(id), "job-%d", i);
                item = job_item(id, "q");
                close(barrier[1]);
                child_assert(jobq__store_new(fresh, NULL, &own_store) == 0 &&
                             read(barrier[0], &byte, 1) == 0);
                child_assert(jobq__store_push(own_store, &item, 1) == 0 && item.result == 0);
                _exit(0);
            }
        }
        close(barrier[0]);
        close(barrier[1]); /* starts all children at once */
        expect_clean_exit(pids, RACERS);
        after = contract_open(fresh);
        assert_ok(jobq__store_counts(after, TEXT("q"), &c));
        assert_int_equal(c.ready, RACERS);
        jobq__store_free(after);
    }
}

enum { PRODUCERS = 2, WORKERS = 4, JOBS_PER_PRODUCER = 300 };

static void run_producer(int child_index)
{
    for (int i = 0; i < JOBS_PER_PRODUCER; i += 10) {
        jobq_push items[10];
        char ids[10][32];

        for (int k = 0; k < 10; k++) {
            snprintf(ids[k], sizeof(ids[k]), "%d-%d", child_index, i + k);
            items[k] = job_item(ids[k], i % 20 ? "q" : "r");
            items[k].priority = (uint8_t)(k % 3);
        }
        child_assert(jobq__store_push(store, items, 10) == 0);
    }
    _exit(0);
}

/* Requeues odd-numbered jobs on their first delivery. Otherwise writes the id to `done_fd` and
 * completes the job. */
static size_t build_settlements(const jobq_batch *out, jobq_settlement *s, int done_fd)
{
    size_t n = 0;

    for (const jobq_record *r = out->first; r; r = r->next, n++) {
        char line[64];
        int length = snprintf(line, sizeof(line), "%.*s\n", (int)r->id.n, (const char *)r->id.p);
        const bool requeue = r->counters.deliveries == 1 && (line[length - 2] - '0') % 2;

        s[n] = settlement(r, requeue ? JOBQ_OP_REQUEUE : JOBQ_OP_DONE);
        if (!requeue)
            child_assert(write(done_fd, line, (size_t)length) == length);
    }
    return n;
}

/* Processes jobs until the parent closes the other end of `stop_fd`. */
static void run_worker(int child_index, int done_fd, int stop_fd)
{
    static jobq_batch out[2];
    jobq_settlement settle[8];
    jobq_slice queues[] = {TEXT("q"), TEXT("r")};
    char worker[16], byte;
    size_t reserved = 0;

    snprintf(worker, sizeof(worker), "worker-%d", child_index);
    for (int current = 0; read(stop_fd, &byte, 1) < 0 || reserved; current = !current) {
        jobq_exchange x = {.worker = TEXT(worker),
                           .lease_ms = 60000,
                           .settle = settle,
                           .settle_count = reserved,
                           .queues = queues,
                           .queue_count = 2,
                           .want = 1 + (size_t)child_index % 4,
                           .want_rescued = 1,
                           .out = &out[current]};

        jobq__batch_reset(&out[current]);
        child_assert(jobq__store_exchange(store, &x) == 0);
        for (size_t i = 0; i < reserved; i++)
            child_assert(settle[i].result == 0);
        reserved = build_settlements(&out[current], settle, done_fd);
        if (reserved == 0)
            sleep_ms(2);
    }
    _exit(0);
}

/* Reads the ids of all completed jobs and fails on a duplicate. */
static void expect_each_job_done_once(int done_fd)
{
    static char seen[PRODUCERS][JOBS_PER_PRODUCER];
    FILE *f = fdopen(done_fd, "r");
    char line[64];

    memset(seen, 0, sizeof(seen));
    for (int n = 0; n < PRODUCERS * JOBS_PER_PRODUCER; n++) {
        int producer = -1, i = -1;

        assert_non_null(fgets(line, sizeof(line), f));
        assert_int_equal(sscanf(line, "%d-%d", &producer, &i), 2);
        if (seen[producer][i]++)
            fail_msg("job %d-%d was completed twice", producer, i);
    }
    fclose(f);
}

/* Rules C3, O2: with concurrent workers on the same queues, each job completes exactly once. */
void test_concurrent_workers_complete_each_job_once(void **state)
{
    pid_t pids[PRODUCERS + WORKERS];
    int done_pipe[2], stop_pipe[2];

    (void)state;
    push_job("warm", "q");
    settle_op("w", reserve_one("w", "q", "warm"), JOBQ_OP_DONE);
    assert_int_equal(pipe(done_pipe), 0);
    assert_int_equal(pipe2(stop_pipe, O_NONBLOCK), 0);
    for (int i = 0; i < PRODUCERS + WORKERS; i++) {
        pids[i] = fork();
        if (pids[i] == 0) {
            close(stop_pipe[1]);
            close(done_pipe[0]);
            if (i < PRODUCERS)
                run_producer(i);
            run_worker(i, done_pipe[1], stop_pipe[0]);
        }
    }
    close(done_pipe[1]);
    close(stop_pipe[0]);
    expect_each_job_done_once(done_pipe[0]);
    close(stop_pipe[1]);
    expect_clean_exit(pids, PRODUCERS + WORKERS);
    assert_int_equal(count_jobs("q").ready + count_jobs("r").ready, 0);
    assert_int_equal(count_jobs("q").reserved + count_jobs("r").reserved, 0);
    contract_check();
}
