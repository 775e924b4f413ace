/* SPDX-License-Identifier: MIT
 *
 * Servers that are read-only, full, loading, locked, unreachable or speak the wrong protocol. The
 * tests use real servers where possible, and a scripted peer otherwise (rules J1, K2, K3, P2).
 *
 * A scripted peer is a fake server that sends a fixed reply.
 */
#include "harness/harness.h"
#include "harness/stores.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "driver/driver.h"
#include "util/clock.h"

#define SLICE(s) jobq__slice((s), strlen(s))

typedef struct {
    store_kind kind;
    server *server;
    jobq__store *store;
} fixture;

static jobq__store *open_store(const char *dsn)
{
    jobq__store *store = NULL;

    assert_ok(jobq__store_new(dsn, NULL, &store));
    return store;
}

static int set_up(void **state)
{
    static fixture f;

    f.kind = *(store_kind *)*state;
    f.server = server_start(store_name(f.kind), /* shiftable_clock */ false);
    f.store = open_store(dsn_with_options(server_dsn(f.server), "read_timeout=20"));
    assert_ok(jobq__store_schema(f.store));
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    jobq__store_free(f->store);
    server_remove(f->server);
    return 0;
}

static int push(jobq__store *store, const char *id, const char *queue)
{
    jobq_push item = {.id = SLICE(id),
                      .queue = SLICE(queue),
                      .name = SLICE("test"),
                      .body = SLICE("body"),
                      .version = 1};
    const int rc = jobq__store_push(store, &item, 1);

    return rc ? rc : item.result;
}

static int64_t count_ready(jobq__store *store, const char *queue)
{
    jobq_counts c = {0};

    assert_ok(jobq__store_counts(store, SLICE(queue), &c));
    return c.ready;
}

static int exchange(jobq__store *store, const char *queue, jobq_settlement *s, size_t n,
                    jobq_batch *out)
{
    jobq_slice q = SLICE(queue);
    jobq_exchange x = {.worker = SLICE("w"),
                       .lease_ms = 60000,
                       .settle = s,
                       .settle_count = n,
                       .queues = &q,
                       .queue_count = out ? 1 : 0,
                       .want = out ? 2 : 0,
                       .out = out};

    return jobq__store_exchange(store, &x);
}

static jobq_settlement settlement(const jobq_record *r, int op)
{
    return (jobq_settlement){.token = r->token, .id = r->id, .queue = r->queue, .op = (uint8_t)op};
}

static void check_retryable(int rc)
{
    assert_true(rc < 0);
    if (!jobq_error_is_retryable(jobq_error_last()) || jobq_error_is_fatal(jobq_error_last()))
        fail_msg("expected a retryable error, got %s: %s", jobq_error_name(rc),
                 jobq_error_message(jobq_error_last()));
    assert_null(strchr(jobq_error_message(jobq_error_last()), '\n'));
}

/* ---- read-only, full, busy ------------------------------------------------------------------- */

/* These tables are indexed by store_kind: Redis, PostgreSQL, MariaDB. */
static const char *const make_read_only[SERVER_STORE_KINDS] = {
    "REPLICAOF 127.0.0.1 1", "ALTER DATABASE jobqueue SET default_transaction_read_only = on",
    "SET GLOBAL read_only = 1"};
static const char *const make_writable[SERVER_STORE_KINDS] = {
    "REPLICAOF NO ONE",
    "BEGIN READ WRITE; ALTER DATABASE jobqueue RESET default_transaction_read_only; COMMIT",
    "SET GLOBAL read_only = 0"};

/* Rules K2, K3: a read-only server counts as a temporary outage, and no jobs are lost. */
static void test_read_only_server_is_an_outage(void **state)
{
    fixture *f = *state;
    jobq_batch out = {0};

    assert_int_equal(push(f->store, "a", "q"), 0);
    assert_int_equal(push(f->store, "b", "q"), 0);
    store_admin(f->server, f->kind, make_read_only[f->kind]);
    jobq__store_disconnect(f->store);
    check_retryable(push(f->store, "c", "q"));
    assert_error_contains("read");
    check_retryable(exchange(f->store, "q", NULL, 0, &out));
    assert_int_equal(out.count, 0);
    store_admin(f->server, f->kind, make_writable[f->kind]);
    jobq__store_disconnect(f->store);
    assert_int_equal(push(f->store, "c", "q"), 0);
    assert_int_equal(count_ready(f->store, "q"), 3);
    assert_ok(exchange(f->store, "q", NULL, 0, &out));
    assert_int_equal(out.count, 2);
    jobq__batch_free(&out);
}

/* Rule K3: reserved jobs can still be completed or marked as dead when Redis is out of memory. */
static void test_jobs_settle_when_redis_is_full(void **state)
{
    fixture *f = *state;
    jobq_batch out = {0};
    jobq_settlement s[2];

    for (const char *id = "abcd"; *id; id++)
        assert_int_equal(push(f->store, (char[]){*id, 0}, "q"), 0);
    assert_ok(exchange(f->store, "q", NULL, 0, &out));
    assert_int_equal(out.count, 2);
    store_admin(f->server, f->kind, "CONFIG SET maxmemory 1");
    check_retryable(push(f->store, "e", "q"));
    assert_error_contains("OOM");
    s[0] = settlement(out.first, JOBQ_OP_DONE);
    s[1] = settlement(out.first->next, JOBQ_OP_DEAD);
    assert_ok(exchange(f->store, "q", s, 2, NULL));
    assert_int_equal(s[0].result, 0);
    assert_int_equal(s[1].result, 0);
    store_admin(f->server, f->kind, "CONFIG SET maxmemory 0");
    assert_int_equal(count_ready(f->store, "q"), 2);
    assert_int_equal(push(f->store, "e", "q"), 0);
    jobq__batch_free(&out);
}

/* Forks a session that holds the locks taken by `sql` for the given time. */
static pid_t hold_lock(const fixture *f, const char *sql, int seconds)
{
    const pid_t pid = fork();
    char text[512];

    if (pid != 0)
        return pid;
    snprintf(text, sizeof(text),
             f->kind == STORE_MARIADB ? "START TRANSACTION; %s; SELECT SLEEP(%d); ROLLBACK"
                                      : "BEGIN; %s; SELECT pg_sleep(%d); ROLLBACK",
             sql, seconds);
    _exit(store_admin_try(f->server, f->kind, text) ? 0 : 1);
}

static const char *const lock_all[SERVER_STORE_KINDS] = {
    NULL, "LOCK TABLE jobqueue.jobqueue_job IN ACCESS EXCLUSIVE MODE",
    "SELECT * FROM jobqueue_job FOR UPDATE"};

/* Rule K2, lock timeouts such as MySQL error 1205: while another session holds locks, each call
 * returns with success, no change or an unknown outcome. No job is lost. */
static void test_lock_contention_loses_no_job(void **state)
{
    fixture *f = *state;
    jobq_batch out = {0}, reserved_jobs = {0};
    int64_t ready;
    int push_rc, reserve_rc, status;
    pid_t pid;

    assert_int_equal(push(f->store, "a", "q"), 0);
    jobq__store_free(f->store); /* the next calls must time out while the lock is held */
    f->store = open_store(dsn_with_options(server_dsn(f->server), "read_timeout=1"));
    assert_ok(jobq__store_schema(f->store));
    pid = hold_lock(f, lock_all[f->kind], 3);
    usleep(500000);
    push_rc = push(f->store, "b", "q");
    if (push_rc != 0 && push_rc != JOBQ_EUNKNOWN)
        check_retryable(push_rc);
    reserve_rc = exchange(f->store, "q", NULL, 0, &out);
    if (reserve_rc != 0)
        check_retryable(reserve_rc);
    waitpid(pid, &status, 0);
    assert_int_equal(status, 0);
    usleep(100000); /* let the server finish requests it has already received */
    assert_ok(jobq__store_list_reserved(f->store, SLICE("w"), &reserved_jobs));
    ready = count_ready(f->store, "q");
    if (reserve_rc == 0)
        assert_int_equal(reserved_jobs.count, out.count);
    assert_true(ready + (int64_t)reserved_jobs.count >= 1 + (push_rc == 0));
    assert_true(ready + (int64_t)reserved_jobs.count <=
                1 + (push_rc == 0 || push_rc == JOBQ_EUNKNOWN));
    jobq__batch_free(&out);
    jobq__batch_free(&reserved_jobs);
}

/* ---- a scripted peer ------------------------------------------------------------------------- */

typedef enum {
    REPLIES_TO_EACH_READ,   /* sends the reply on connect and after every read */
    REPLIES_AND_CLOSES,     /* sends the reply and closes the connection */
    REPLIES_TO_EACH_COMMAND /* sends the reply once per Redis command */
} peer_mode;

/* Returns the number of replies to send for this input. */
static int count_replies(peer_mode mode, const char *bytes, ssize_t n)
{
    int commands = 0;

    for (ssize_t i = 0; i < n; i++)
        commands += bytes[i] == '*' && (i == 0 || bytes[i - 1] == '\n');
    return mode == REPLIES_TO_EACH_COMMAND ? commands : 1;
}

static void serve_client(int client, const char *reply, size_t reply_length, peer_mode mode)
{
    char buffer[4096];
    ssize_t n = 0;

    do {
        for (int i = n || mode != REPLIES_TO_EACH_COMMAND ? count_replies(mode, buffer, n) : 0;
             i > 0; i--)
            if (write(client, reply, reply_length) < 0)
                return;
    } while (mode != REPLIES_AND_CLOSES && (n = read(client, buffer, sizeof(buffer))) > 0);
}

/* Starts a server that only ever sends one fixed reply. */
static pid_t start_peer(const char *reply, size_t n, peer_mode mode, int *port_out)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof(address);
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const pid_t parent = getpid();
    pid_t pid;

    assert_int_equal(bind(listener, (struct sockaddr *)&address, length), 0);
    assert_int_equal(listen(listener, 16), 0);
    getsockname(listener, (struct sockaddr *)&address, &length);
    *port_out = ntohs(address.sin_port);
    pid = fork();
    if (pid != 0) {
        close(listener);
        return pid;
    }
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGCHLD, SIG_IGN);
    for (int client; getppid() == parent && (client = accept(listener, NULL, NULL)) >= 0;) {
        if (fork() != 0) { /* so that a silent client does not block the others */
            close(client);
            continue;
        }
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        serve_client(client, reply, n, mode);
        _exit(0);
    }
    _exit(0);
}

static void stop_peer(pid_t pid)
{
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
}

static const char *peer_dsn(store_kind kind, int port)
{
    static const char *const dsn_parts[SERVER_STORE_KINDS][2] = {
        {"redis://127.0.0.1", ""},
        {"postgresql://u@127.0.0.1", "/db"},
        {"mysql://u@127.0.0.1", "/db"}};
    static char text[128];

    snprintf(text, sizeof(text), "%s:%d%s", dsn_parts[kind][0], port, dsn_parts[kind][1]);
    return dsn_with_options(text, "read_timeout=0.5&connect_timeout=0.5");
}

/* Pushes a job to a scripted peer and returns the error code. */
static int push_to_peer(store_kind kind, const char *reply, size_t n, peer_mode mode)
{
    int port, rc;
    const pid_t pid = start_peer(reply, n, mode, &port);
    jobq__store *store = open_store(peer_dsn(kind, port));

    rc = push(store, "a", "q");
    assert_true(rc < 0);
    assert_null(strchr(jobq_error_message(jobq_error_last()), '\n'));
    for (const char *p = jobq_error_message(jobq_error_last()); *p; p++)
        assert_true((unsigned char)*p >= 0x20);
    stop_peer(pid);
    jobq__store_free(store);
    return rc;
}

/* Rule K2: transient errors are retryable, and permanent errors are fatal. */
static void test_redis_error_classes(void **state)
{
    static const struct {
        const char *reply;
        bool fatal;
    } rows[] = {
        {"-LOADING Redis is loading the dataset in memory\r\n", false},
        {"-MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.\r\n",
         false},
        {"-READONLY You can't write against a read only replica.\r\n", false},
        {"-CLUSTERDOWN The cluster is down\r\n", false},
        {"-TRYAGAIN Multiple keys request during rehashing of slot\r\n", false},
        {"-MISCONF Redis is configured to save RDB snapshots, but it's currently unable to\r\n",
         false},
        {"-BUSY Redis is busy running a script.\r\n", false},
        {"-ERR max number of clients reached\r\n", false},
        {"-OOM command not allowed when used memory > 'maxmemory'.\r\n", false},
        {"-NOAUTH Authentication required.\r\n", true},
        {"-WRONGPASS invalid username-password pair or user is disabled.\r\n", true},
    };
    fixture *f = *state;

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const int rc =
            push_to_peer(f->kind, rows[i].reply, strlen(rows[i].reply), REPLIES_TO_EACH_COMMAND);

        if (jobq_error_is_fatal(jobq_error_last()) != rows[i].fatal ||
            jobq_error_is_retryable(jobq_error_last()) == rows[i].fatal)
            fail_msg("%s -> %s: %s", rows[i].reply, jobq_error_name(rc),
                     jobq_error_message(jobq_error_last()));
    }
}

/* Checks that the last error is retryable and that its message contains `expected`. */
static void check_outage(int rc, const char *expected)
{
    check_retryable(rc);
    if (!strstr(jobq_error_message(jobq_error_last()), expected))
        fail_msg("expected \"%s\" in the error message: %s", expected,
                 jobq_error_message(jobq_error_last()));
}

/* Rule K2: a real Redis replica that has lost its master node. */
static void test_redis_masterdown_is_an_outage(void **state)
{
    fixture *f = *state;
    jobq_counts c;

    assert_int_equal(push(f->store, "a", "q"), 0);
    store_admin(f->server, f->kind, "CONFIG SET replica-serve-stale-data no");
    store_admin(f->server, f->kind, "REPLICAOF 127.0.0.1 1");
    check_outage(jobq__store_counts(f->store, SLICE("q"), &c), "MASTERDOWN");
    check_retryable(push(f->store, "b", "q"));
    store_admin(f->server, f->kind, "REPLICAOF NO ONE");
    assert_int_equal(push(f->store, "b", "q"), 0);
    assert_int_equal(count_ready(f->store, "q"), 2);
}

static pid_t restart_in_background(server *s)
{
    const pid_t pid = fork();

    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        server_restart(s);
        _exit(0);
    }
    assert_true(pid > 0);
    return pid;
}

/* Rule K2: a real server replies LOADING at startup. key-load-delay simulates a slow disk. */
static void test_redis_loading_is_an_outage(void **state)
{
    server *slow =
        server_start_with("redis", /* shiftable_clock */ false,
                          "--key-load-delay 5000 --loading-process-events-interval-bytes 1024");
    jobq__store *store =
        open_store(dsn_with_options(server_dsn(slow), "read_timeout=5&connect_timeout=1"));
    const int64_t deadline_ms = jobq__clock_mono_ms() + HANG_MS;
    bool saw_loading = false;
    pid_t pid;
    int rc;

    (void)state;
    assert_ok(jobq__store_schema(store));
    assert_int_equal(push(store, "a", "q"), 0);
    store_admin(
        slow, STORE_REDIS,
        "EVAL \"for i = 1, 600 do redis.call('SET', 'foreign:' .. i, ('x'):rep(64)) end\" 0");
    store_admin(slow, STORE_REDIS, "SAVE");
    server_kill(slow);
    jobq__store_disconnect(store); /* the old connection would report an unknown outcome */
    pid = restart_in_background(slow);
    while ((rc = push(store, "b", "q")) < 0 && jobq__clock_mono_ms() < deadline_ms) {
        check_retryable(rc);
        saw_loading =
            saw_loading || strstr(jobq_error_message(jobq_error_last()), "LOADING") != NULL;
    }
    assert_int_equal(rc, 0);
    if (!saw_loading)
        fail_msg("the server never replied LOADING");
    assert_int_equal(waitpid(pid, NULL, 0), pid);
    assert_int_equal(count_ready(store, "q"), 2);
    jobq__store_free(store);
    server_remove(slow);
}

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
enum { MAX_RESIDENT_KB = 2000000 }; /* sanitizers need an unlimited address space */
static void limit_memory(const struct rlimit *before, rlim_t bytes)
{
    (void)before;
    (void)bytes;
}
#else
enum { MAX_RESIDENT_KB = 200000 };
static void limit_memory(const struct rlimit *before, rlim_t bytes)
{
    const struct rlimit limit = {.rlim_cur = bytes, .rlim_max = before->rlim_max};

    assert_int_equal(setrlimit(RLIMIT_AS, &limit), 0);
}
#endif

/* A wrong or hostile server causes an error by the deadline. It must not cause a crash or an
 * allocation sized by an untrusted length. */
static void test_malformed_replies_fail_safely(void **state)
{
    static const struct {
        const char *reply;
        size_t n;
    } rows[] = {
#define ROW(s) {s, sizeof(s) - 1}
        ROW(""),
        ROW("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"),
        ROW("SSH-2.0-OpenSSH_9.2p1 Debian-2\r\n"),
        ROW("\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"),
        ROW("\xff\xff\xff\x7f\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"),
        ROW("$999999999999\r\nabc"),
        ROW("*2147483647\r\n*2147483647\r\n*2147483647\r\n"),
        ROW("*-5\r\n$-7\r\n:99999999999999999999999999\r\n"),
        ROW("+OK\x1b[2J\r\n+\x07\r\n"),
        ROW("R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I"),
        ROW("R\x7f\xff\xff\xff\0\0\0\0"),
        ROW("E\0\0\0\x10SFATAL\0Mno\n\0\0"),
        ROW("\x4a\0\0\0\x0a"
            "5.5.5-10.11\0"),
        ROW("\xff\xff\xff\0\x0a"
            "8.0\0aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"),
        ROW("\x17\0\0\0\xff\x10\x04Too many connections"),
#undef ROW
    };
    fixture *f = *state;
    struct rlimit before;
    struct rusage used;

    getrlimit(RLIMIT_AS, &before);
    limit_memory(&before, (rlim_t)1 << 31);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        for (int mode = REPLIES_TO_EACH_READ; mode <= REPLIES_TO_EACH_COMMAND; mode++)
            if (mode != REPLIES_TO_EACH_COMMAND || f->kind == STORE_REDIS)
                push_to_peer(f->kind, rows[i].reply, rows[i].n, (peer_mode)mode);
    getrusage(RUSAGE_SELF, &used);
    limit_memory(&before, before.rlim_cur);
    print_message("peak resident memory: %ld KB\n", used.ru_maxrss);
    assert_true(used.ru_maxrss < MAX_RESIDENT_KB);
}

/* ---- the command line ------------------------------------------------------------------------ */

#define SECRET "S3cretPw"

/* Runs `jobqueue COMMAND --dsn=DSN`, captures stdout and stderr, and returns the exit code. */
static int run_cli(const char *command, const char *dsn, char *text, size_t size)
{
    const char *program = getenv("JOBQUEUE_BIN");
    char line[1024];
    FILE *f;
    size_t n;
    int status;

    snprintf(line, sizeof(line), "'%s' %s --dsn='%s' 2>&1 </dev/null", program, command, dsn);
    f = popen(line, "r");
    assert_non_null(f);
    n = fread(text, 1, size - 1, f);
    text[n] = '\0';
    status = pclose(f);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static const struct {
    store_kind kind;
    const char *dsn;      /* PORT is replaced with the server's port */
    int code;             /* exit code: 1 for an outage, 2 for a configuration error */
    const char *expected; /* text that the output must contain */
} bad_dsns[] = {
    {STORE_REDIS, "redis://joe:" SECRET "@127.0.0.1:1", 1, "127.0.0.1"},
    {STORE_REDIS, "redis://joe:" SECRET "@no-such-host.invalid", 1, "no-such-host.invalid"},
    {STORE_REDIS, "redis://joe:" SECRET "@127.0.0.1:PORT", 2, "WRONGPASS"},
    {STORE_REDIS, "redis://127.0.0.1:PORT/9999", 2, "9999"},
    {STORE_REDIS, "redis://joe:" SECRET "@127.0.0.1:99999", 2, "port"},
    {STORE_REDIS, "redis://joe:" SECRET "@127.0.0.1:PORT?colour=red", 2, "colour"},
    {STORE_REDIS, "rediss://joe:" SECRET "@127.0.0.1:1?ca=/no/ca.pem", 2, "/no/ca.pem"},
    {STORE_REDIS, "redis://joe:@127.0.0.1:PORT", 2, "joe"}, /* must not fall back to another user */
    {STORE_POSTGRES, "postgresql://joe:" SECRET "@127.0.0.1:1/jobqueue", 1, "127.0.0.1"},
    {STORE_POSTGRES, "postgresql://joe:" SECRET "@127.0.0.1:1/d?ca=/no/ca.pem", 2, "/no/ca.pem"},
    {STORE_POSTGRES, "postgresql://joe:" SECRET "@127.0.0.1:1/d?sslmode=odd", 2, "odd"},
    {STORE_POSTGRES, "postgresql://joe:" SECRET "@127.0.0.1:1,127.0.0.1:x/d", 2, "port"},
    {STORE_POSTGRES, "postgresql://joe:" SECRET "@no-such-host.invalid/d", 1,
     "no-such-host.invalid"},
    {STORE_POSTGRES, "postgresql://joe:" SECRET "@127.0.0.1:PORT/jobqueue", 2, "joe"},
    {STORE_POSTGRES, "postgresql://jobqueue:" SECRET "@127.0.0.1:PORT/nodb", 2, "nodb"},
    {STORE_POSTGRES, "postgresql://jobqueue:" SECRET "@127.0.0.1:PORT/jobqueue?colour=red", 2,
     "colour"},
    {STORE_MARIADB, "mysql://joe:" SECRET "@127.0.0.1:1/jobqueue", 1, "127.0.0.1"},
    {STORE_MARIADB, "mysql://joe:" SECRET "@no-such-host.invalid/d", 1, "no-such-host.invalid"},
    {STORE_MARIADB, "mysql://joe:" SECRET "@127.0.0.1:PORT/jobqueue", 2, "joe"},
    {STORE_MARIADB, "mysql://jobqueue@127.0.0.1:PORT/nodb", 2, "nodb"},
    {STORE_MARIADB, "mysql://joe:" SECRET "@127.0.0.1:1/d?ca=/no/ca.pem", 2, "/no/ca.pem"},
    {STORE_MARIADB, "mysql:///d?socket=/no/such.sock", 1, "/no/such.sock"},
    {STORE_MARIADB, "mysql://jobqueue@127.0.0.1:PORT", 2, "database"},
    {STORE_MARIADB, "mysql://jobqueue:" SECRET "@127.0.0.1:PORT/jobqueue?colour=red", 2, "colour"},
};

static int count_lines(const char *text, const char *prefix)
{
    int n = 0;

    for (const char *p = text; p && *p; p = strchr(p, '\n') ? strchr(p, '\n') + 1 : NULL)
        n += strncmp(p, prefix, strlen(prefix)) == 0;
    return n;
}

/* Rules J1, P2: expects one error line, the given exit code and no password in the output. */
static void check_dsn(const char *command, const char *dsn, int code, const char *expected)
{
    char text[8192];
    const int got = run_cli(command, dsn, text, sizeof(text));

    if (got != code || !strstr(text, expected) || strstr(text, SECRET) ||
        count_lines(text, "error: ") != 1)
        fail_msg("jobqueue %s --dsn=%s: exit %d, expected %d and \"%s\" once:\n%s", command, dsn,
                 got, code, expected, text);
}

static void substitute_port(char *out, size_t size, const char *dsn, int port)
{
    const char *at = strstr(dsn, "PORT");

    if (at)
        snprintf(out, size, "%.*s%d%s", (int)(at - dsn), dsn, port, at + 4);
    else
        snprintf(out, size, "%s", dsn);
}

/* Rule J1. */
static void test_bad_dsn_prints_one_error(void **state)
{
    fixture *f = *state;
    char dsn[256];

    if (!getenv("JOBQUEUE_BIN")) {
        print_message("skipped: JOBQUEUE_BIN is not set\n");
        skip();
    }
    for (size_t i = 0; i < sizeof(bad_dsns) / sizeof(bad_dsns[0]); i++) {
        if (bad_dsns[i].kind != f->kind)
            continue;
        substitute_port(dsn, sizeof(dsn), bad_dsns[i].dsn, server_port(f->server));
        check_dsn("workers", dsn, bad_dsns[i].code, bad_dsns[i].expected);
        check_dsn("work --once --max-reserve-failures=1 --exec=/bin/true", dsn, bad_dsns[i].code,
                  bad_dsns[i].expected);
    }
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_read_only_server_is_an_outage),
        STORE_TEST_ONLY(test_jobs_settle_when_redis_is_full, STORE_REDIS),
        STORE_TEST_EXCEPT(test_lock_contention_loses_no_job, 1u << STORE_REDIS),
        STORE_TEST_ONLY(test_redis_error_classes, STORE_REDIS),
        STORE_TEST_ONLY(test_redis_masterdown_is_an_outage, STORE_REDIS),
        STORE_TEST_ONLY(test_redis_loading_is_an_outage, STORE_REDIS),
        STORE_TEST(test_malformed_replies_fail_safely),
        STORE_TEST(test_bad_dsn_prints_one_error),
    };

    return stores_run_on_servers("integration/server_errors", tests,
                                 sizeof(tests) / sizeof(tests[0]), set_up, tear_down);
}
