/* SPDX-License-Identifier: MIT
 *
 * A slow reader of the worker's output loses no line, and makes at most the running jobs time out
 * (rule G18). The worker writes to a pipe, which the tests read when they choose to.
 */
#include "integration/pool.h"

#include <fcntl.h>
#include <poll.h>

#include "util/buf.h"
#include "util/clock.h"

enum {
    FLOOD_KB = 2000,    /* more than all pipes and buffers hold */
    BUFFERED_KB = 100,  /* more than a pipe holds, but less than the worker's buffer */
    PAUSE_US = 2000000, /* longer than the brief waits with which a process ends */
    MANY_JOBS = 5000    /* their lines exceed all pipes and buffers */
};

/* Returns the read end of the worker's stdout. */
static int start_piped(pool *p, const char *options)
{
    int fds[2];

    assert_int_equal(pipe2(fds, O_CLOEXEC), 0);
    p->stdout_fd = fds[1];
    pool_start(p, options);
    close(fds[1]);
    return fds[0];
}

/* Reads until all of the worker's processes have exited, and closes the pipe. */
static jobq__buf read_to_end(int fd)
{
    static char bytes[1 << 16];
    struct pollfd ready = {.fd = fd, .events = POLLIN};
    jobq__buf text = {0};
    ssize_t n;

    do {
        assert_int_equal(poll(&ready, 1, HANG_MS), 1);
        n = read(fd, bytes, sizeof(bytes));
        assert_true(n >= 0);
        jobq__buf_add(&text, bytes, (size_t)n);
    } while (n > 0);
    close(fd);
    return text;
}

static int count_matches(const jobq__buf *text, const char *part)
{
    const char *end = text->p + text->n;
    int n = 0;

    for (const char *at = text->p; (at = memmem(at, (size_t)(end - at), part, strlen(part))); at++)
        n++;
    return n;
}

static void assert_lines_arrive(pool *p, int fd, const char *part, int count)
{
    jobq__buf text = read_to_end(fd);

    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(count_matches(&text, part), count);
    assert_int_equal(count_matches(&text, "dropped"), 0);
    jobq__buf_free(&text);
}

static void test_pause_loses_no_output_and_no_lease(void **state)
{
    pool *p = *state;
    int fd;

    pool_push_many(p, "flood", FLOOD_KB, NULL, 4);
    fd = start_piped(p, "processes=4 stop_when_empty=1 lease=1");
    wait_until(pool_ledger_count(p, "begin flood") > 0);
    usleep(PAUSE_US);
    assert_lines_arrive(p, fd, "f\n", 4 * FLOOD_KB);
    assert_int_equal(pool_ledger_count(p, "begin flood"), 4);
    assert_false(pool_output_contains(p, "lease"));
}

static void check_own_lines(pool *p, const char *options)
{
    int fd;

    pool_push_many(p, "noop", 0, NULL, MANY_JOBS);
    fd = start_piped(p, options);
    wait_until(pool_ledger_count(p, "end noop") > 0);
    usleep(PAUSE_US);
    assert_lines_arrive(p, fd, "\"event\":\"processed\"", MANY_JOBS);
}

static void test_pause_loses_no_line_of_a_pool(void **state)
{
    check_own_lines(*state, "processes=2 stop_when_empty=1 output=json");
}

static void test_pause_loses_no_line_of_an_inline_worker(void **state)
{
    /* The address sanitizer keeps freed memory, which would count as growth. */
    check_own_lines(*state, "processes=0 stop_when_empty=1 output=json recycle_memory=0");
}

static void test_no_job_starts_until_the_buffer_has_emptied(void **state)
{
    pool *p = *state;
    char bytes[4096];
    int fd;

    pool_push(p, "flood", FLOOD_KB, "tries=1 timeout=1");
    pool_push_many(p, "flood", BUFFERED_KB, NULL, 3);
    fd = start_piped(p, "processes=1 stop_when_empty=1 timeout_grace=0");
    wait_until(pool_stat(p, JOBQ_STAT_DEAD) == 1);
    for (int i = 0; i < 10; i++) {
        assert_true(read(fd, bytes, sizeof(bytes)) > 0);
        usleep(PAUSE_US / 10);
    }
    assert_int_equal(pool_ledger_count(p, "begin flood"), 1);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 0); /* other workers can take them */
    assert_lines_arrive(p, fd, "Processed: flood", 3);
}

static void test_exit_waits_for_the_reader(void **state)
{
    pool *p = *state;
    int fd;

    pool_push(p, "flood", BUFFERED_KB, NULL);
    fd = start_piped(p, "processes=1 stop_when_empty=1");
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    usleep(PAUSE_US);
    assert_lines_arrive(p, fd, "Stopping: ", 1);
}

static void check_exit_within_drain(pool *p, const char *options)
{
    int64_t stopped_ms;
    int fd;

    pool_push_many(p, "noop", 0, NULL, 500); /* their lines fit into the buffer, but not the pipe */
    fd = start_piped(p, options);
    wait_until(pool_ledger_count(p, "end noop") == 500);
    stopped_ms = jobq__clock_mono_ms();
    pool_stop(p);
    assert_in_range(jobq__clock_mono_ms() - stopped_ms, 1000, 20000);
    assert_true(pool_output_contains(p, " lines dropped\n")); /* on stderr */
    close(fd);
}

static void test_pool_waits_no_longer_than_drain(void **state)
{
    check_exit_within_drain(*state, "processes=1 output=json drain=1");
}

static void test_inline_worker_waits_no_longer_than_drain(void **state)
{
    check_exit_within_drain(*state, "processes=0 output=json drain=1");
}

static void test_lines_are_dropped_after_30_seconds(void **state)
{
    const int64_t started_ms = jobq__clock_mono_ms();
    pool *p = *state;
    jobq__buf text;
    int fd;

    if (!jobq_test_is_selected(/* slow */ true))
        skip();
    pool_push_many(p, "flood", FLOOD_KB, NULL, 4);
    fd = start_piped(p, "processes=2 output=quiet");
    wait_until(pool_ledger_count(p, "end flood") == 4);
    assert_true(jobq__clock_mono_ms() - started_ms >= 30000);
    pool_stop(p); /* does not wait again */
    text = read_to_end(fd);
    assert_in_range(count_matches(&text, "f\n"), 1, BUFFERED_KB);
    assert_int_equal(text.p[text.n - 1], '\n');
    jobq__buf_free(&text);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, pool_set_up, pool_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_pause_loses_no_output_and_no_lease),
        TEST(test_pause_loses_no_line_of_a_pool),
        TEST(test_pause_loses_no_line_of_an_inline_worker),
        TEST(test_no_job_starts_until_the_buffer_has_emptied),
        TEST(test_exit_waits_for_the_reader),
        TEST(test_pool_waits_no_longer_than_drain),
        TEST(test_inline_worker_waits_no_longer_than_drain),
        TEST(test_lines_are_dropped_after_30_seconds),
    };

    return cmocka_run_group_tests_name("integration/slow_reader", tests, NULL, NULL);
}
