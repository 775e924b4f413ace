/* SPDX-License-Identifier: MIT
 *
 * systemd notifications (rule G5): READY when the worker accepts jobs, WATCHDOG while it runs and
 * STOPPING at the first stop request. All must come from the process that systemd started (its
 * "main process").
 *
 * A pool runs handlers in child processes. An inline worker (processes=0) runs handlers in its own
 * process.
 */
#include "integration/pool.h"

#include <stddef.h>
#include <sys/socket.h>
#include <sys/un.h>

typedef struct {
    pool pool;
    int fd;
    char received[8192]; /* all messages so far, each followed by "|" */
    pid_t main_pid;
} fixture;

static void listen_at(fixture *f, const char *name)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    const int enable = 1;
    socklen_t n = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(name));

    memcpy(at.sun_path, name, strlen(name));
    if (name[0] == '@')
        at.sun_path[0] = '\0';
    f->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    assert_true(f->fd >= 0);
    assert_int_equal(bind(f->fd, (struct sockaddr *)(void *)&at, n), 0);
    assert_int_equal(setsockopt(f->fd, SOL_SOCKET, SO_PASSCRED, &enable, sizeof(enable)), 0);
    setenv("NOTIFY_SOCKET", name, 1);
}

static int set_up(void **state)
{
    static fixture f;

    memset(&f, 0, sizeof(f));
    pool_open(&f.pool);
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    unsetenv("NOTIFY_SOCKET");
    unsetenv("WATCHDOG_USEC");
    unsetenv("WATCHDOG_PID");
    if (f->fd > 0)
        close(f->fd);
    pool_close(&f->pool);
    return 0;
}

/* Reads one pending message, if any, and checks that the worker's main process sent it. */
static bool receive_message(fixture *f)
{
    char text[128], control[256];
    struct iovec part = {text, sizeof(text) - 1};
    struct msghdr m = {.msg_iov = &part,
                       .msg_iovlen = 1,
                       .msg_control = control,
                       .msg_controllen = sizeof(control)};
    const ssize_t n = recvmsg(f->fd, &m, 0);
    const struct cmsghdr *c = n > 0 ? CMSG_FIRSTHDR(&m) : NULL;
    struct ucred sender;

    if (n <= 0)
        return false;
    assert_non_null(c);
    memcpy(&sender, CMSG_DATA(c), sizeof(sender));
    if (f->pool.pid)
        f->main_pid = f->pool.pid;
    assert_int_equal(sender.pid, f->main_pid);
    text[n] = '\0';
    assert_true(strlen(f->received) + (size_t)n + 2 < sizeof(f->received));
    strcat(strcat(f->received, text), "|");
    return true;
}

/* Reads the pending messages and returns how often `message` has been received in total. */
static int count_received(fixture *f, const char *message)
{
    int n = 0;

    while (receive_message(f))
        ;
    for (const char *p = f->received; (p = strstr(p, message)); p++)
        n++;
    return n;
}

/* ---- tests ----------------------------------------------------------------------------------- */

static void check_ready_then_stopping(fixture *f, const char *options)
{
    pool_push(&f->pool, "noop", 0, NULL);
    pool_start(&f->pool, options);
    wait_until(count_received(f, "READY=1|") == 1);
    wait_until(pool_ledger_count(&f->pool, "end noop") == 1);
    assert_int_equal(count_received(f, "STOPPING=1|"), 0);
    pool_stop(&f->pool);
    assert_int_equal(count_received(f, "STOPPING=1|"), 1);
    assert_int_equal(count_received(f, "READY=1|"), 1);
    assert_int_equal(count_received(f, "WATCHDOG=1|"), 0);
    assert_non_null(strstr(f->received, "READY=1|STOPPING=1|"));
}

/* Rule G5. */
static void test_pool_notifies_ready_and_stopping(void **state)
{
    char path[256];
    fixture *f = *state;

    snprintf(path, sizeof(path), "%s/notify", jobq_test_tmpdir());
    unlink(path);
    if (strlen(path) >= sizeof(((struct sockaddr_un *)0)->sun_path))
        skip();
    listen_at(f, path);
    check_ready_then_stopping(f, "processes=2");
}

/* Rule G5. */
static void test_inline_worker_notifies_ready_and_stopping(void **state)
{
    fixture *f = *state;
    char name[64];

    snprintf(name, sizeof(name), "@jobqueue-test-inline-%d", (int)getpid());
    listen_at(f, name);
    check_ready_then_stopping(f, "processes=0");
}

/* The worker pings twice per watchdog interval, even while a handler blocks or during shutdown.
 * Rule G5. */
static void test_busy_worker_pings_watchdog(void **state)
{
    fixture *f = *state;
    char name[64];
    int before;

    snprintf(name, sizeof(name), "@jobqueue-test-%d", (int)getpid());
    listen_at(f, name);
    setenv("WATCHDOG_USEC", "200000", 1);
    pool_push(&f->pool, "unresponsive", UNTIL_GATE, NULL);
    pool_start(&f->pool, "processes=1");
    wait_until(pool_ledger_count(&f->pool, "begin unresponsive") == 1);
    before = count_received(f, "WATCHDOG=1|");
    wait_until(count_received(f, "WATCHDOG=1|") >= before + 3);
    pool_signal(&f->pool, SIGTERM);
    wait_until(count_received(f, "STOPPING=1|") == 1);
    before = count_received(f, "WATCHDOG=1|");
    wait_until(count_received(f, "WATCHDOG=1|") >= before + 2);
    pool_signal(&f->pool, SIGTERM);
    assert_int_equal(pool_wait(&f->pool), JOBQ_EXIT_INTERRUPTED);
}

/* An idle worker must wake up to send watchdog pings. Rule G5. */
static void test_idle_worker_pings_watchdog(void **state)
{
    fixture *f = *state;
    char name[64];

    snprintf(name, sizeof(name), "@jobqueue-test-idle-%d", (int)getpid());
    listen_at(f, name);
    setenv("WATCHDOG_USEC", "400000", 1);
    for (int processes = 0; processes < 2; processes++) {
        f->received[0] = '\0';
        pool_start(&f->pool, processes ? "processes=1" : "processes=0");
        wait_until(count_received(f, "WATCHDOG=1|") >= 5);
        pool_stop(&f->pool);
        while (receive_message(f)) /* empty the socket for the next worker */
            ;
    }
}

/* The worker ignores a watchdog meant for another process, and a missing or invalid socket. Rule
 * G5. */
static void test_ignores_unusable_settings(void **state)
{
    fixture *f = *state;
    char name[64];

    snprintf(name, sizeof(name), "@jobqueue-test-other-%d", (int)getpid());
    listen_at(f, name);
    setenv("WATCHDOG_USEC", "20000", 1);
    setenv("WATCHDOG_PID", "1", 1);
    pool_push(&f->pool, "sleep", 300, NULL);
    pool_start(&f->pool, "processes=1 stop_when_empty=1");
    f->main_pid = f->pool.pid;
    assert_int_equal(pool_wait(&f->pool), 0);
    assert_int_equal(count_received(f, "READY=1|"), 1);
    assert_int_equal(count_received(f, "WATCHDOG"), 0);
    close(f->fd);
    f->fd = -1;
    pool_push(&f->pool, "noop", 0, NULL);
    assert_int_equal(pool_run(&f->pool, "processes=1 stop_when_empty=1"), 0);
    setenv("NOTIFY_SOCKET", "relative", 1);
    assert_int_equal(pool_run(&f->pool, "processes=1 stop_when_empty=1"), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_pool_notifies_ready_and_stopping),
        TEST(test_inline_worker_notifies_ready_and_stopping),
        TEST(test_busy_worker_pings_watchdog),
        TEST(test_idle_worker_pings_watchdog),
        TEST(test_ignores_unusable_settings),
    };

    return cmocka_run_group_tests_name("integration/sd_notify", tests, NULL, NULL);
}
