/* SPDX-License-Identifier: MIT
 *
 * Readiness probes (rule G5): the file named by the `ready_file` option exists exactly while the
 * worker accepts jobs.
 *
 * An inline worker (processes=0) runs handlers in its own process.
 */
#include <jobqueue/sys/worker.h>

#include "harness/stores.h"
#include "integration/pool.h"

#include <sys/inotify.h>

static char ready_path[300], options[400];

static int set_up(void **state)
{
    static pool p;

    pool_open(&p);
    snprintf(ready_path, sizeof(ready_path), "%s.ready", p.ledger);
    *state = &p;
    return 0;
}

static int tear_down(void **state)
{
    pool_close(*state);
    unlink(ready_path);
    return 0;
}

static const char *with_ready_file(const char *extra_options)
{
    snprintf(options, sizeof(options), "ready_file=%s %s", ready_path, extra_options);
    return options;
}

static bool ready_file_exists(void)
{
    return access(ready_path, F_OK) == 0;
}

/* Returns the file's inotify events in order: "+" for created and "-" for deleted. */
static const char *read_file_events(int watch)
{
    static char history[64];
    _Alignas(struct inotify_event) char bytes[16384];
    const char *name = strrchr(ready_path, '/') + 1;
    size_t length = 0;
    ssize_t n = read(watch, bytes, sizeof(bytes));

    for (ssize_t at = 0; at < n;) {
        const struct inotify_event *event = (const void *)(bytes + at);

        if (event->len && strcmp(event->name, name) == 0 && length + 1 < sizeof(history))
            history[length++] = event->mask & IN_CREATE ? '+' : '-';
        at += (ssize_t)(sizeof(*event) + event->len);
    }
    history[length] = '\0';
    return history;
}

/* Rule G5: the file must not appear, even briefly, before the worker is ready. */
static void test_file_is_not_created_early(void **state)
{
    pool *p = *state;
    int watch = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);

    assert_true(inotify_add_watch(watch, jobq_test_tmpdir(), IN_CREATE | IN_DELETE) >= 0);
    pool_start(p, with_ready_file("processes=0"));
    wait_until(ready_file_exists());
    pool_push(p, "noop", 0, "");
    wait_until(pool_ledger_count(p, "end noop") == 1);
    pool_stop(p);
    assert_string_equal(read_file_events(watch), "+-");
    close(watch);
}

/* Rules G5, H2: the file is removed on pause and on shutdown. */
static void check_file_tracks_readiness(void **state, const char *extra_options)
{
    pool *p = *state;

    pool_start(p, with_ready_file(extra_options));
    wait_until(ready_file_exists());
    pool_signal(p, SIGUSR2);
    wait_until(!ready_file_exists());
    pool_signal(p, SIGCONT);
    wait_until(ready_file_exists());
    pool_push(p, "sleep", PAST_STOP, "");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    assert_true(ready_file_exists());
    pool_stop(p);
    assert_false(ready_file_exists());
}

static void test_file_tracks_pool_readiness(void **state)
{
    check_file_tracks_readiness(state, "processes=1");
}

static void test_file_tracks_inline_readiness(void **state)
{
    check_file_tracks_readiness(state, "processes=0");
}

/* The master removes the file when the dispatcher dies, and the replacement recreates it. */
static void test_file_is_recreated_by_new_dispatcher(void **state)
{
    pool *p = *state;
    pid_t first;

    pool_start(p, with_ready_file("processes=1"));
    wait_until(ready_file_exists());
    first = pool_dispatcher(p);
    kill(first, SIGKILL);
    wait_until(pool_dispatcher(p) > 0 && pool_dispatcher(p) != first && ready_file_exists());
    pool_stop(p);
    assert_false(ready_file_exists());
}

/* Rule H3: the dispatcher outlives a killed master for a moment and cleans up. */
static void test_file_is_removed_after_master_crash(void **state)
{
    pool *p = *state;

    pool_start(p, with_ready_file("processes=1"));
    wait_until(ready_file_exists());
    kill(p->pid, SIGKILL);
    wait_until(!ready_file_exists());
    assert_int_equal(pool_wait(p), 1000 + SIGKILL); /* 1000 + N: killed by signal N */
}

static void test_invalid_path_is_rejected(void **state)
{
    pool *p = *state;
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    jobq_worker *worker = NULL;
    int code = -1;

    assert_int_equal(jobq_conf_set(conf, "ready_file", "/no/such/dir/file", 17), 0);
    assert_int_equal(jobq_worker_new(p->queue, conf, &worker), 0);
    assert_int_equal(jobq_worker_start(worker, NULL, 0, NULL, &code), JOBQ_EINVAL);
    assert_non_null(strstr(jobq_error_message(jobq_error_last()), "/no/such/dir/file"));
    jobq_worker_free(worker);
    jobq_conf_free(conf);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_file_is_not_created_early),
        STORE_TEST(test_file_tracks_pool_readiness),
        STORE_TEST(test_file_tracks_inline_readiness),
        STORE_TEST(test_file_is_recreated_by_new_dispatcher),
        STORE_TEST(test_file_is_removed_after_master_crash),
        STORE_TEST(test_invalid_path_is_rejected),
    };

    return stores_run_on_all("integration/readiness", tests, sizeof(tests) / sizeof(tests[0]),
                             set_up, tear_down);
}
