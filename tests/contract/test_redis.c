/* SPDX-License-Identifier: MIT
 *
 * Runs the tests that every driver must pass (contract.c) on Redis, plus Redis-specific tests.
 *
 * An exchange is one store call that settles jobs (records their outcomes) and reserves new ones.
 * To rescue a job is to make it ready again after its lease has expired. A successor is a job that
 * waits for a running job to release its unique key. "Master" means the primary Redis server.
 * `store` is the store under test, and `got` holds the jobs that were reserved last.
 *
 * Ids such as K3 in test names and comments are rules in doc/reference/behaviour.md. Cases such as
 * B030 are listed in doc/internals/cases.md.
 */
#include "contract/guarantees.h"
#include "contract/random_workload.h"
#include "contract/redis_common.h"

#include <netinet/in.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "driver/redis/redis.h"
#include "harness/proxy.h"
#include "harness/server.h"
#include "harness/stores.h"
#include "util/clock.h"

static server *redis;
static char dsn[400], prefix[32];
static int prefixes;
static int64_t shifted_ms;

static const char *fresh_dsn(void)
{
    if (!redis)
        redis = server_start("redis", true);
    if (shifted_ms) /* undo the previous test's clock shift */
        server_shift(redis, -shifted_ms);
    shifted_ms = 0;
    snprintf(prefix, sizeof(prefix), "test%d", ++prefixes);
    snprintf(dsn, sizeof(dsn), "%s?read_timeout=20&prefix=%s", server_dsn(redis), prefix);
    return dsn;
}

static void shift(int64_t ms)
{
    server_shift(redis, ms);
    shifted_ms += ms;
}

/* Runs redis-cli with shell-quoted arguments and returns its output. */
static const char *redis_cli(const char *fmt, ...) JOBQ_PRINTF(1, 2);
static const char *redis_cli(const char *fmt, ...)
{
    char text[1024];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    return store_admin(redis, STORE_REDIS, text);
}

/* ---- at maxmemory ---------------------------------------------------------------------------- */

static jobq_settlement next_settlement(const char *queue, int op)
{
    static char entry[] = "entry";
    jobq_settlement s = settlement(reserve_one("w", queue, NULL), op);

    s.error = s.history = TEXT(entry);
    return s;
}

/* Operations other than push must keep working at maxmemory. */
static void run_operations_at_maxmemory(void)
{
    jobq_settlement s;

    begin_worker("w", 10000);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    s = next_settlement("q", JOBQ_OP_DEAD);
    assert_int_equal(settle_with("w", &s), 0);
    s = next_settlement("q", JOBQ_OP_RETRY);
    s.delay_ms = 5000;
    assert_int_equal(settle_with("w", &s), 0);
    s = next_settlement("q", JOBQ_OP_RETRY);
    assert_int_equal(settle_with("w", &s), 0);
    s = next_settlement("q", JOBQ_OP_DONE);
    s.keep_ms = 60000;
    assert_int_equal(settle_with("w", &s), 0);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "f"), JOBQ_OP_REQUEUE), 0);
    reserve_one("w", "q", "f");
    pass_time(11000, 11000);
    assert_int_equal(maintain_all().handled, 2); /* 1 promoted, 1 rescued */
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DEAD_RETRY, "b", false), 0);
}

/* rule K3, case B030: at maxmemory a push stores nothing, and workers continue. */
static void test_k3_maxmemory(void **state)
{
    static const char *const ids[] = {"a", "b", "c", "d", "e", "f"};
    jobq_push items[2] = {job_item("x", "q"), job_item("y", "other")};

    (void)state;
    for (size_t i = 0; i < 6; i++)
        push_job(ids[i], "q");
    redis_cli("config set maxmemory 1");
    items[1].unique = TEXT("key");
    for (int pass = 0; pass < 2; pass++) { /* caller-supplied ids, then generated ids */
        items[0].fresh_id = items[1].fresh_id = pass;
        assert_code(jobq__store_push(store, items, 2), JOBQ_EIO);
        assert_error_contains("maxmemory");
        assert_true(jobq_error_is_retryable(jobq_error_last()));
        assert_code(jobq__store_push(store, items, 1), JOBQ_EIO);
    }
    run_operations_at_maxmemory();
    redis_cli("config set maxmemory 0");
    assert_int_equal(count_all_jobs("q"), 4); /* b c d f; e is done and kept */
    assert_int_equal(count_all_jobs("other"), 0);
    assert_int_equal(push_item(&items[1]), 0); /* its key was not left behind */
    assert_int_equal(reserve_jobs("w2", "q", 9), 4);
    expect_ids("f d c b");
}

/* ---- control --------------------------------------------------------------------------------- */

static int cancel_now(const char *id)
{
    jobq_cancel_params c = {.id = TEXT(id), .reason = REASON_CANCELLED};

    assert_ok(jobq__store_cancel(store, &c));
    return c.result;
}

/* rule C6: a cancelled job after the last delivered entry does not wake workers. */
static void test_l3_cancelled_is_not_ready(void **state)
{
    jobq_slice q = TEXT("q");
    jobq_wait w = {.queues = &q, .queue_count = 1, .timeout_ms = 50, .poll_ms = 10, .wake_fd = -1};

    (void)state;
    push_job("reserved", "q");
    push_job("cancelled", "q");
    reserve_one("w", "q", "reserved");
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    assert_int_equal(cancel_now("cancelled"), 0);
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
    assert_int_equal(count_jobs("q").ready, 0);
}

/* Clearing a queue also removes its index entries, unique keys, details and due times. */
static void test_clear_leaves_no_keys(void **state)
{
    static const char *const deleted_keys[] = {":q}:ids'",  ":q}:unique'",  ":q}:detail'",
                                               ":q}:jobs'", ":q}:rescued'", ":q}:delayed'"};
    jobq_push item = job_item("later", "q");
    jobq_clear_params c = {.queue = TEXT("q"), .limit = 100};
    jobq_settlement s;

    (void)state;
    push_job("released", "q");
    s = next_settlement("q", JOBQ_OP_RETRY);
    assert_int_equal(settle_with("w", &s), 0);
    push_job("requeued", "q");
    item.delay_ms = 60000;
    item.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    item.id = TEXT("unique");
    item.delay_ms = 0;
    item.unique = TEXT("key 2");
    assert_int_equal(push_item(&item), 0);
    assert_int_equal(settle_op("w", reserve_one("w", "q", NULL), JOBQ_OP_REQUEUE), 0);
    assert_ok(jobq__store_clear(store, &c));
    assert_int_equal(c.cleared, 4);
    assert_false(c.more);
    for (size_t i = 0; i < sizeof(deleted_keys) / sizeof(deleted_keys[0]); i++)
        assert_int_equal(atoi(redis_cli("exists '{%s%s", prefix, deleted_keys[i])), 0);
    assert_int_equal(atoi(redis_cli("xlen '{%s:q}:p0'", prefix)), 0);
    assert_int_equal(count_all_jobs("q"), 0);
}

/* ---- connections ----------------------------------------------------------------------------- */

/* case B091: the driver recovers when the server's script cache is flushed. */
static void test_b091_scripts_are_loaded_again(void **state)
{
    (void)state;
    push_job("a", "q");
    redis_cli("script flush");
    push_job("b", "q");
    redis_cli("script flush");
    assert_int_equal(reserve_jobs("w", "q", 2), 2); /* several scripts in one round trip */
    redis_cli("script flush");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_RETRY), 0);
    assert_int_equal(count_all_jobs("q"), 2);
}

/* rule K2, case B096: the driver reconnects transparently if an idle connection was closed. */
static void test_k2_reconnects_after_idle_disconnect(void **state)
{
    jobq_slice q = TEXT("q");
    jobq_wait w = {.queues = &q, .queue_count = 1, .timeout_ms = 10, .poll_ms = 10, .wake_fd = -1};

    (void)state;
    push_job("a", "q");
    reserve_one("w", "q", "a");
    redis_cli("client kill type normal");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
    redis_cli("client kill type normal");
    w.timeout_ms = 60000;
    push_job("b", "q");
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
}

/* Errors that a retry cannot fix are fatal. */
static void test_configuration_errors_are_fatal(void **state)
{
    static const struct {
        const char *scheme, *path, *message;
    } rows[] = {
        {"redis://user:secret@", "/0", "WRONGPASS"},
        {"redis://:secret@", "/0", "AUTH"},
        {"redis://", "?ca=/etc/hosts", "use rediss://"},
        {"redis-cluster://", "?cert=/etc/hosts", "use rediss://"},
        {"redis://", "?wait_replicas=all", "allowed: 0 to 100"},
        {"redis://", "?verify=true", "use rediss://"},
        {"redis://", "/99", "DB index"},
        {"redis://", "/none", "not a number"},
        {"redis-sentinel://", "", "sentinels and the master name"},
        {"redis-cluster://", "", "not part of a Redis Cluster"}, /* case B143 */
    };
    char address[64], text[160];

    (void)state;
    snprintf(address, sizeof(address), "127.0.0.1:%d", server_port(redis));
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        jobq__store *other = NULL;
        int64_t now_ms;

        snprintf(text, sizeof(text), "%s%s%s", rows[i].scheme, address, rows[i].path);
        assert_ok(jobq__store_new(text, NULL, &other));
        assert_code(jobq__store_now(other, &now_ms), JOBQ_ECONF);
        assert_true(jobq_error_is_fatal(jobq_error_last()));
        assert_error_contains(rows[i].message);
        assert_null(strstr(jobq_error_message(jobq_error_last()), "secret"));
        jobq__store_free(other);
    }
}

/* A missing ACL permission gives an error that lists the required ones. It must not make the queue
 * appear empty. */
static void test_missing_acl_permissions_are_reported(void **state)
{
    static const struct {
        const char *acl_rule;
        bool push; /* whether the push, rather than the exchange, fails */
    } rows[] = {{"-xgroup", true}, {"-script|load", true}, {"-xpending", false}, {"-time", false}};
    char text[300];

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        jobq_slice q = TEXT("q");
        jobq_exchange x = {
            .worker = TEXT("w"), .lease_ms = 10000, .want = 1, .queues = &q, .queue_count = 1};
        jobq_push item = job_item("a", "q");

        redis_cli("flushall");
        redis_cli("script flush");
        if (!rows[i].push)
            push_job("b", "q");
        redis_cli("acl setuser app reset on nopass '~{%s*' +@read +@write +@scripting +@connection "
                  "+@pubsub +select +info +time '%s'",
                  prefix, rows[i].acl_rule);
        snprintf(text, sizeof(text), "redis://app:x@127.0.0.1:%d?prefix=%s", server_port(redis),
                 prefix);
        jobq__store_free(store);
        store = NULL;
        assert_ok(jobq__store_new(text, NULL, &store));
        jobq__batch_reset(&got);
        x.out = &got;
        assert_code(rows[i].push ? jobq__store_push(store, &item, 1)
                                 : jobq__store_exchange(store, &x),
                    JOBQ_ECONF);
        assert_error_contains("an account needs");
        assert_true(jobq_error_is_fatal(jobq_error_last()));
        jobq__store_free(store);
        store = contract_open(dsn);
    }
    redis_cli("acl deluser app");
}

/* ACL errors from all server versions are recognized, and reported without the script hash. */
static void test_acl_errors_of_all_versions(void **state)
{
#define SCRIPT_LOCATION " script: 4a357d66708b647b92ad1d7c5ecb6788f4387917, on @user_script:1."
    static const struct {
        const char *text, *message;
    } rows[] = {
        {"NOPERM this user has no permissions to run the 'time' command", "run the 'time' command"},
        {"NOPERM User app has no permissions to run the 'time' command", "run the 'time' command"},
        {"ERR The user executing the script can't run this command or subcommand" SCRIPT_LOCATION,
         "can't run this command or subcommand ("},
        {"ERR ACL failure in script: User app has no permissions to run the 'xpending' "
         "command" SCRIPT_LOCATION,
         "run the 'xpending' command ("},
        {"ERR Error running script (call to f_4a35): @user_script:1: The user executing the "
         "script can't run this command or subcommand",
         "can't run this command"},
        {"ERR ACL failure in script: No permissions to access a key" SCRIPT_LOCATION,
         "access a key ("},
    };
    rds_store fake = {.conn = {.fd = -1}};

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const rds_reply value = {.type = RDS_ERROR, .p = rows[i].text, .n = strlen(rows[i].text)};

        assert_code(jobq__redis_reply_error(&fake, &value), JOBQ_ECONF);
        assert_true(jobq_error_is_fatal(jobq_error_last()));
        assert_error_contains(rows[i].message);
        assert_error_contains("an account needs");
    }
#undef SCRIPT_LOCATION
}

/* The driver detects the product, version and mode from INFO output. */
static void test_server_detection(void **state)
{
    static const struct {
        const char *info, *name, *error; /* error in standalone mode; NULL if accepted */
    } rows[] = {
        {"# Server\r\nredis_version:7.0.15\r\nredis_mode:standalone\r\n", "Redis 7.0.15", NULL},
        {"# Server\r\nredis_version:6.0.16\r\nredis_mode:standalone\r\n", "Redis 6.0.16",
         "version 6.0, but 6.2 or later is required"},
        {"# Server\r\nredis_version:8.0.2\r\nredis_mode:cluster\r\n", "Redis 8.0.2",
         "is part of a Redis Cluster"},
        {"# Server\r\nredis_version:7.2.4\r\nserver_name:valkey\r\nvalkey_version:8.1.1\r\n"
         "server_mode:standalone\r\n",
         "Valkey 8.1.1", NULL},
        {"# Server\r\nredis_version:7.2.4\r\nvalkey_version:8.1.1\r\nserver_mode:cluster\r\n",
         "Valkey 8.1.1", "is part of a Redis Cluster"},
        {"# Server\r\nredis_version:7.2.4\r\nvalkey_version:8.1.1\r\nserver_mode:sentinel\r\n",
         "Valkey 8.1.1", "is a Sentinel"},
    };
    rds_store fake = {.conn = {.fd = -1}};

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const rds_reply info = {.type = RDS_STRING, .p = rows[i].info, .n = strlen(rows[i].info)};
        const rds_reply nothing = {.type = RDS_ARRAY};
        char name[64];
        int rc = jobq__redis_check_server(&fake, &info, &nothing);

        jobq__redis_format_server_name(rows[i].info, name, sizeof(name));
        assert_string_equal(name, rows[i].name);
        assert_int_equal(rc, rows[i].error ? JOBQ_ECONF : 0);
        if (rows[i].error)
            assert_error_contains(rows[i].error);
    }
}

static void test_unix_socket(void **state)
{
    char text[300];

    (void)state;
    snprintf(text, sizeof(text), "redis+unix://%s?db=3&prefix=x", server_socket(redis));
    jobq__store_free(store);
    store = contract_open(text);
    push_job("a", "q");
    assert_string_equal(redis_cli("-n 3 exists '{x:q}:p0'"), "1\n");
    redis_cli("-n 3 flushdb");
}

/* ---- diagnostics helpers --------------------------------------------------------------------- */

static long long memory_of(const server *s)
{
    const char *line = strstr(store_admin(s, STORE_REDIS, "info memory"), "used_memory:");

    return line ? strtoll(line + strlen("used_memory:"), NULL, 10) : 0;
}

/* Returns the severity of a check, or -1 if it is absent. Its text must contain `fragment`. */
static int severity_of(const char *check, const char *fragment)
{
    static jobq_batch findings;
    jobq_diagnose_params e = {.out = &findings};

    jobq__batch_reset(&findings);
    assert_ok(jobq__store_diagnose(store, &e));
    for (const jobq_finding_record *r = e.findings; r; r = r->next)
        if (strcmp(r->check, check) == 0) {
            if (!strstr(r->text, fragment))
                fail_msg("%s: \"%s\" does not contain \"%s\"", check, r->text, fragment);
            return r->severity;
        }
    return -1;
}

/* ---- Sentinel -------------------------------------------------------------------------------- */

/* Starts a Sentinel in the background and writes its pid file to the given directory. */
static void start_sentinel(const char *directory, int port, int master)
{
    char text[600];

    snprintf(text, sizeof(text),
             "cd '%s' && printf 'port %d\\nbind 127.0.0.1\\ndir .\\npidfile %s/pid\\n"
             "sentinel monitor jobs 127.0.0.1 %d 1\\nsentinel down-after-milliseconds jobs 500\\n"
             "sentinel failover-timeout jobs 3000\\n' >conf && "
             "(timeout -s KILL 120 ${REDIS_SERVER:-redis-server} conf --sentinel >log 2>&1 &)",
             directory, port, directory, master);
    assert_int_equal(system(text), 0);
}

static void kill_sentinel(const char *directory)
{
    char text[200];

    snprintf(text, sizeof(text), "kill -9 \"$(cat '%s/pid')\"", directory);
    assert_int_equal(system(text), 0);
}

/* rule N7: a wait that began on the old master must notice that the job ended on the new one. */
static void wait_until_finished(const char *id, int expected)
{
    const jobq_slice q = TEXT("q");
    const jobq_wait w = {.queues = &q,
                         .timeout_ms = expected == JOBQ_WAIT_JOBS ? 20000 : 50,
                         .poll_ms = 1000,
                         .wake_fd = -1,
                         .job = TEXT(id)};
    const int64_t start = jobq__clock_mono_ms();
    jobq_cancel_params c = {.id = TEXT(id), .reason = REASON_CANCELLED};
    pid_t pid = expected == JOBQ_WAIT_JOBS ? fork() : -1;
    int status = 0;

    if (pid == 0) {
        poll(NULL, 0, 300);
        _exit(jobq__store_cancel(store, &c) != 0);
    }
    assert_int_equal(jobq__store_wait(store, &w), expected);
    assert_true(jobq__clock_mono_ms() - start < 6000);
    assert_true(pid < 0 || waitpid(pid, &status, 0) == pid);
    assert_int_equal(status, 0);
}

static bool push_works(const char *id)
{
    jobq_push item = job_item(id, "q");
    int rc = jobq__store_push(store, &item, 1);

    if (rc < 0 && rc != JOBQ_EUNKNOWN)
        assert_true(jobq_error_is_retryable(jobq_error_last()));
    return rc == 0;
}

/* A failover is only safe once the job has reached the replica and Sentinel has discovered that
 * replica. Both happen asynchronously. */
static bool is_replicated(server *replica, int sentinel)
{
    char text[200];

    snprintf(text, sizeof(text), "redis-cli -p %d sentinel replicas jobs | grep -qx '127.0.0.1:%d'",
             sentinel, server_port(replica));
    return system(text) == 0 &&
           strcmp(store_admin(replica, STORE_REDIS, "-n 2 xlen '{jobqueue:q}:p0'"), "1\n") == 0;
}

/* rule K2: the driver discovers the master through Sentinel and follows a failover. */
static void test_k2_sentinel(void **state)
{
    const char *directory = jobq_test_tmpdir();
    server *first = server_start("redis", false), *second = server_start("redis", false);
    int port = server_free_port();
    char text[300];

    (void)state;
    jobq__store_free(store);
    snprintf(text, sizeof(text), "replicaof 127.0.0.1 %d", server_port(first));
    store_admin(second, STORE_REDIS, text);
    wait_until(strstr(store_admin(second, STORE_REDIS, "info replication"),
                      "master_link_status:up") != NULL,
               30);
    start_sentinel(directory, port, server_port(first));
    snprintf(text, sizeof(text),
             "redis-sentinel://127.0.0.1:1,127.0.0.1:%d/jobs/2?connect_timeout=2&read_timeout=2",
             port);
    store = contract_open(text);
    wait_until(push_works("a"), 20);
    assert_string_equal(store_admin(first, STORE_REDIS, "-n 2 xlen '{jobqueue:q}:p0'"), "1\n");
    wait_until(is_replicated(second, port), 30);
    assert_int_equal(severity_of("sentinel", "1 of 2"), JOBQ_DIAGNOSE_NOTE); /* rule N5 */
    assert_int_equal(severity_of("replicas", "min-replicas-to-write"), JOBQ_DIAGNOSE_NOTE);
    wait_until_finished("a", JOBQ_WAIT_TIMEOUT);
    server_kill(first);
    assert_false(push_works("b"));
    wait_until(push_works("c"), 30);
    assert_true(find_job("a") != NULL);
    wait_until_finished("a", JOBQ_WAIT_JOBS);
    kill_sentinel(directory);
    server_remove(first);
    server_remove(second);
}

/* ---- TLS ------------------------------------------------------------------------------------- */

/* Makes one call over TLS. Returns 0 or the error code. */
static int try_tls(const char *options, const char *ca, const char *host, int port)
{
    jobq__store *other = NULL;
    char text[400];
    int64_t now_ms;
    int rc;

    snprintf(text, sizeof(text), "rediss://%s:%d?prefix=tls%s%s%s", host, port, options,
             ca ? "&ca=" : "", ca ? ca : "");
    assert_ok(jobq__store_new(text, NULL, &other));
    rc = jobq__store_now(other, &now_ms);
    jobq__store_free(other);
    return rc;
}

static void test_p2_sni_without_verification(void **state)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(address);
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), peer;
    char hello[4096];
    ssize_t n;

    (void)state;
    assert_int_equal(bind(listener, (void *)&address, size), 0);
    assert_int_equal(listen(listener, 4), 0);
    assert_int_equal(getsockname(listener, (void *)&address, &size), 0);
    assert_int_equal(
        try_tls("&verify=false&connect_timeout=0.2", NULL, "localhost", ntohs(address.sin_port)),
        JOBQ_ECONNECT);
    peer = accept(listener, NULL, NULL);
    n = read(peer, hello, sizeof(hello));
    assert_true(n > 0 && memmem(hello, (size_t)n, "localhost", 9));
    close(peer);
    close(listener);
}

/* rule P2: chain and name are verified by default. */
static void test_p2_tls(void **state)
{
    const char *directory = jobq_test_tmpdir();
    int port = server_free_port();
    char text[512], ca[128];
    server *dedicated;

    (void)state;
    server_make_certificate(directory);
    snprintf(text, sizeof(text),
             "--tls-port %d --tls-cert-file %s/cert.pem --tls-key-file %s/key.pem "
             "--tls-ca-cert-file %s/cert.pem --tls-auth-clients no",
             port, directory, directory, directory);
    dedicated = server_start_with("redis", false, text);
    snprintf(ca, sizeof(ca), "%s/cert.pem", directory);
    assert_int_equal(try_tls("", ca, "localhost", port), 0);
    assert_int_equal(try_tls("&verify=false", NULL, "127.0.0.1", port), 0);
    assert_int_equal(try_tls("", NULL, "localhost", port), JOBQ_ECONF);
    assert_error_contains("not trusted");
    assert_int_equal(try_tls("", ca, "127.0.0.1", port), JOBQ_ECONF);
    assert_error_contains("IP address mismatch");
    assert_int_equal(try_tls("", "/no/such/none.pem", "localhost", port), JOBQ_ECONF);
    assert_error_contains("none.pem");
    assert_int_equal(
        try_tls("&connect_timeout=1&verify=false", NULL, "127.0.0.1", server_port(dedicated)),
        JOBQ_ECONNECT); /* this port does not use TLS */
    snprintf(dsn, sizeof(dsn), "rediss://localhost:%d?ca=%s/cert.pem&prefix=tls", port, directory);
    jobq__store_free(store);
    store = contract_open(dsn);
    for (int i = 0; i < 20; i++) {
        static char body[1 << 20];
        char id[16];
        jobq_push item;

        snprintf(id, sizeof(id), "big%d", i);
        item = job_item(id, "q");
        item.body = jobq__slice(body, sizeof(body));
        assert_int_equal(push_item(&item), 0);
    }
    assert_int_equal(reserve_jobs("w", "q", 20), 20);
    assert_int_equal(got.last->body.n, 1 << 20);
    server_remove(dedicated);
}

/* rule C5: no job is rescued until the server has been up for one lease period. */
static void test_c5_grace_period_after_restart(void **state)
{
    server *dedicated = server_start_with("redis", true, "--appendonly yes --appendfsync always");
    jobq_maintenance m = {.limit = 100, .stalls_per_crash = 10, .allow_rescue = true};

    (void)state;
    jobq__store_free(store);
    store = contract_open(server_dsn(dedicated));
    begin_worker("w", 10000);
    push_job("a", "q");
    reserve_one("w", "q", "a");
    server_shift(dedicated, 60000);
    server_restart(dedicated);
    assert_ok(jobq__store_maintain(store, &m));
    assert_int_equal(m.handled, 0);
    assert_true(m.next_due_ms > m.now_ms && m.next_due_ms <= m.now_ms + 11000);
    server_shift(dedicated, 12000);
    assert_ok(jobq__store_maintain(store, &m));
    assert_int_equal(m.handled, 1);
    server_remove(dedicated);
}

/* ---- keys ------------------------------------------------------------------------------------ */

/* case B141: stores with overlapping prefixes are independent. */
static void test_b141_prefixes(void **state)
{
    static const char *const names[] = {"p", "p:a", "{p}", "p%3Aa", "p}:a"};
    jobq__store *stores[5];
    char text[300];

    (void)state;
    jobq__store_free(store);
    for (size_t i = 0; i < 5; i++) {
        snprintf(text, sizeof(text), "%s?prefix=%s", server_dsn(redis),
                 i == 3 ? "p%253Aa" : names[i]);
        stores[i] = store = contract_open(text);
        push_job("a", "a:b");
        push_job("b", "b");
        push_job("c", "a:queues");
    }
    for (size_t i = 0; i < 5; i++) {
        store = stores[i];
        assert_int_equal(count_jobs("b").ready, 1);
        assert_int_equal(settle_op("w", reserve_one("w", "b", "b"), JOBQ_OP_DONE), 0);
        assert_int_equal(count_all_jobs("a:b"), 1);
        assert_int_equal(count_all_jobs("a:queues"), 1);
        if (i > 0)
            jobq__store_free(stores[i]);
    }
    store = stores[0];
}

static void run_mixed_workload(void)
{
    jobq_push item = job_item("delayed", "q:}{");

    push_job("a", "q:}{");
    push_job("b", "q:}{");
    item.unique = TEXT("key");
    item.delay_ms = 1000;
    push_item(&item);
    begin_worker("w", 1000);
    assert_int_equal(settle_op("w", reserve_one("w", "q:}{", "a"), JOBQ_OP_DEAD), 0);
    reserve_one("w", "q:}{", "b");
    pass_time(5000, 5000);
    maintain_all();
}

/* The driver touches no key outside its prefix and cleans up after deleted jobs. */
static void test_keys_stay_within_the_prefix(void **state)
{
    char *line, *text;

    (void)state;
    redis_cli("flushall");
    redis_cli("set canary alive");
    run_mixed_workload();
    text = strdup(redis_cli("keys '*'"));
    for (line = strtok(text, "\n"); line; line = strtok(NULL, "\n"))
        if (strncmp(line, "{test", 5) != 0)
            assert_string_equal(line, "canary");
    free(text);
    assert_string_equal(redis_cli("get canary"), "alive\n");
    assert_int_equal(reserve_jobs("w2", "q:}{", 9), 2);
    for (const jobq_record *r = got.first; r; r = r->next)
        assert_int_equal(settle_op("w2", r, JOBQ_OP_DONE), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DEAD_DELETE, "a", false), 0);
    for (int i = 0; i < 7; i++) {
        static const char *const suffixes[] = {"jobs",    "dead",   "delayed", "unique",
                                               "rescued", "detail", "ids"};

        assert_string_equal(redis_cli("exists '{%s:q%%3A%%7D%%7B}:%s'", prefix, suffixes[i]),
                            "0\n");
    }
}

/* rule C6, case B031: stream entries written by other programs are preserved and do not block the
 * queue. */
static void test_b031_entries_of_other_programs(void **state)
{
    (void)state;
    push_job("before", "q");
    redis_cli("xadd '{%s:q}:p0' '*' hello world", prefix);
    redis_cli("xadd '{%s:q}:p0' '*' j ''", prefix);
    push_job("after", "q");
    assert_int_equal(reserve_jobs("w", "q", 9), 4);
    assert_string_equal(got.last->id.p, "after");
    assert_memory_equal(got.first->next->name.p, "malformed", 9);
    assert_true(memmem(got.first->next->body.p, got.first->next->body.n, "world", 5) != NULL);
    for (const jobq_record *r = got.first; r; r = r->next)
        assert_int_equal(settle_op("w", r, r == got.first->next ? JOBQ_OP_DEAD : JOBQ_OP_RETRY), 0);
    assert_int_equal(count_jobs("q").dead, 1);
    assert_int_equal(reserve_jobs("w", "q", 9), 3);
}

/* case B054: the driver recovers from deleted worker records and streams. */
static void test_b054_lost_records(void **state)
{
    (void)state;
    push_job("a", "q");
    begin_worker("w", 10000);
    reserve_one("w", "q", "a");
    redis_cli("del '{%s:q}:workers' '{%s:q}:worker:w'", prefix, prefix);
    maintain_all();
    pass_time(31000, 31000);
    assert_int_equal(maintain_all().handled, 1);
    assert_int_equal(settle_op("v", reserve_one("v", "q", "a"), JOBQ_OP_RETRY), 0);
    redis_cli("del '{%s:q}:p0' ", prefix); /* the stream with its group */
    assert_int_equal(reserve_jobs("v", "q", 9), 0);
    push_job("b", "q");
    reserve_one("v", "q", "b");
}

/* case B054: maintenance rebuilds deleted indexes from the remaining jobs. */
static void test_b054_deleted_indexes_are_rebuilt(void **state)
{
    jobq_push item = job_item("later", "q");

    (void)state;
    item.delay_ms = 60000;
    assert_int_equal(push_item(&item), 0);
    push_job("a", "q");
    push_job("d", "q2");
    assert_int_equal(settle_op("w", reserve_one("w", "q2", "d"), JOBQ_OP_DEAD), 0);
    redis_cli("del '{%s:q}:priorities' '{%s:q}:delayed' '{%s:q2}:dead' '{%s:q2}:workers'", prefix,
              prefix, prefix, prefix);
    redis_cli("hset '{%s:q}:jobs' foreign bytes", prefix);
    assert_int_equal(count_jobs("q").ready + count_jobs("q").delayed + count_jobs("q2").dead, 0);
    assert_int_equal(reserve_jobs("v", "q", 1), 0); /* a handle repairs the queues that it serves */
    maintain_all();
    assert_int_equal(count_jobs("q").ready, 1);
    assert_int_equal(count_jobs("q").delayed, 1);
    assert_int_equal(count_jobs("q2").dead, 1);
    assert_int_equal(settle_op("v", reserve_one("v", "q", "a"), JOBQ_OP_DONE), 0);
    pass_time(61000, 61000);
    assert_int_equal(maintain_all().handled, 1);
    reserve_one("v", "q", "later");
}

/* case B054: the repair scan of a large queue resumes where it stopped. */
static void test_b054_index_rebuild_resumes(void **state)
{
    static char ids[2500][8];

    (void)state;
    for (int i = 0; i < 2500; i++) {
        jobq_push item;

        snprintf(ids[i], sizeof(ids[i]), "j%d", i);
        item = job_item(ids[i], "q");
        item.delay_ms = 60000;
        assert_int_equal(push_item(&item), 0);
    }
    redis_cli("del '{%s:q}:delayed'", prefix);
    for (int i = 0; i < 5 && count_jobs("q").delayed < 2500; i++) {
        reserve_jobs("w", "q", 1);
        maintain_all();
        jobq__store_free(store);
        store = contract_open(dsn); /* a new handle scans immediately */
    }
    assert_int_equal(count_jobs("q").delayed, 2500);
}

/* rule C5: deleted stream entries do not prevent later entries from being rescued. */
static void test_c5_rescue_skips_deleted_entries(void **state)
{
    jobq_maintenance m = {.limit = 1, .stalls_per_crash = 10, .allow_rescue = true};
    int rounds = 0;

    (void)state;
    for (const char *id = "abcd"; *id; id++)
        push_job((char[]){*id, '\0'}, "q");
    begin_worker("w", 10000);
    assert_int_equal(reserve_jobs("w", "q", 4), 4);
    redis_cli("eval \"local e = redis.call('XRANGE', KEYS[1], '-', '+', 'COUNT', 2) "
              "return redis.call('XDEL', KEYS[1], e[1][1], e[2][1])\" 1 '{%s:q}:p0'",
              prefix);
    pass_time(11000, 11000);
    do
        assert_ok(jobq__store_maintain(store, &m));
    while (m.more && ++rounds < 10);
    assert_int_equal(reserve_jobs("v", "q", 9), 2);
    expect_ids("c d");
}

/* ---- many jobs ------------------------------------------------------------------------------- */

/* How often the server has run a command since `config resetstat`. */
static long calls_of(const char *command)
{
    char field[40];
    const char *line;

    snprintf(field, sizeof(field), "cmdstat_%s:calls=", command);
    line = strstr(redis_cli("info commandstats"), field);
    return line ? strtol(line + strlen(field), NULL, 10) : 0;
}

static void push_many(int jobs, bool fresh, int64_t at_ms)
{
    enum { CHUNK = 500 };
    static jobq_push items[CHUNK];
    static char ids[CHUNK][40];
    int64_t now = store_now();

    for (int done = 0; done < jobs; done += CHUNK) {
        for (int i = 0; i < CHUNK; i++) {
            snprintf(ids[i], sizeof(ids[i]), "%08llx-%04llx-7000-8000-%012x",
                     (unsigned long long)(now >> 16), (unsigned long long)(now & 0xffff), done + i);
            items[i] = job_item(ids[i], "q");
            items[i].fresh_id = fresh;
            items[i].at_ms = at_ms;
        }
        assert_ok(jobq__store_push(store, items, CHUNK));
    }
}

/* Pages through jobs with the same timestamp. Each must appear once, and the cost of a page must
 * not depend on its offset. */
static void check_pages(jobq_list_params l, int jobs)
{
    jobq_batch page = {0};
    char cursor[200], last[40] = "";
    int seen = 0;

    redis_cli("config resetstat");
    do {
        jobq__batch_reset(&page);
        l.out = &page;
        assert_ok(jobq__store_list(store, &l));
        for (const jobq_record *r = page.first; r; r = r->next) {
            int order = strcmp(r->id.p, last);

            assert_true(!*last || (l.state == JOB_DEAD ? order < 0 : order > 0));
            snprintf(last, sizeof(last), "%s", (const char *)r->id.p);
            seen++;
        }
        if (l.next.p) {
            memcpy(cursor, l.next.p, l.next.n);
            l.after = jobq__slice(cursor, l.next.n);
        }
    } while (l.next.p);
    jobq__batch_free(&page);
    assert_int_equal(seen, jobs);
    assert_true(calls_of("hget") <= 2 * jobs);
}

static void test_pagination_with_equal_timestamps(void **state)
{
    enum { JOBS = 3000 };
    jobq_list_params l = {.queue = TEXT("q"), .limit = 50, .state = JOB_DELAYED};

    (void)state;
    push_many(JOBS, false, store_now() + 1000000);
    check_pages(l, JOBS);
    pass_time(1000000, 1000000);
    redis_cli("rename '{%s:q}:delayed' '{%s:q}:dead'", prefix, prefix);
    l.state = JOB_DEAD;
    check_pages(l, JOBS);
}

/* ---- generated ids --------------------------------------------------------------------------- */

/* Rule B5: a generated id is found, and cannot be used again in another queue. */
static void test_b5_generated_ids_are_found(void **state)
{
    char id[40] = "", old[] = "00000000-0000-7000-8000-000000000001";
    int64_t now = store_now();
    jobq_push item = job_item(id, "q"), again;

    (void)state;
    snprintf(id, sizeof(id), "%08llx-%04llx-7000-8000-000000000001",
             (unsigned long long)(now >> 16), (unsigned long long)(now & 0xffff));
    jobq__queue_tag(TEXT("q"), id + JOBQ__TAG_OFFSET);
    item.id = TEXT(id);
    item.fresh_id = true;
    push_job("other", "another");
    assert_int_equal(push_item(&item), 0);
    assert_string_equal(redis_cli("hlen '{%s:another}:ids'", prefix), "1\n");
    assert_int_equal(find_job(id)->state, JOB_READY);
    again = item;
    again.fresh_id = false;
    again.queue = TEXT("another");
    assert_int_equal(push_item(&again), JOBQ_EEXISTS);
    again.id = TEXT(old);
    assert_int_equal(push_item(&again), 0);
    reserve_one("w", "q", id);
    assert_int_equal(find_job(id)->state, JOB_RESERVED);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_RETRY), 0);
    assert_int_equal(find_job(id)->state, JOB_READY);
    reserve_one("w", "q", id);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_null(find_job(id));
    assert_string_equal(redis_cli("hlen '{%s:another}:ids'", prefix), "2\n");
}

/* ---- costs ----------------------------------------------------------------------------------- */

static long long used_memory(void)
{
    return memory_of(redis);
}

/* A waiting job uses at most 250 bytes in addition to its body, including its index entry. */
static void test_memory_of_a_waiting_job(void **state)
{
    enum { JOBS = 100000, CHUNK = 500 };
    static jobq_push items[CHUNK];
    static char ids[CHUNK][40], body[120];
    long long before = used_memory(), each;

    (void)state;
    for (int done = 0; done < JOBS; done += CHUNK) {
        for (int i = 0; i < CHUNK; i++) {
            snprintf(ids[i], sizeof(ids[i]), "0190e0a1-0000-7000-8000-%012x", done + i);
            jobq__queue_tag(TEXT("q"), ids[i] + JOBQ__TAG_OFFSET);
            items[i] = job_item(ids[i], "q");
            items[i].fresh_id = true;
            items[i].body = jobq__slice(body, sizeof(body));
        }
        assert_ok(jobq__store_push(store, items, CHUNK));
    }
    each = (used_memory() - before) / JOBS - (long long)sizeof(body);
    print_message("%lld bytes per waiting job in addition to its 120-byte body\n", each);
    assert_true(each > 0 && each <= 250);
    redis_cli("del '{%s:q}:p0'", prefix);
}

/* ---- capacity, unique keys and retention ----------------------------------------------------- */

static void set_capacity(int64_t value)
{
    jobq_capacity_params l = {.queue = TEXT("q"), .value = value};

    assert_ok(jobq__store_capacity(store, &l));
}

static int push_replacing(const char *id)
{
    jobq_push item = job_item(id, "q");

    item.unique = TEXT("key");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    return push_item(&item);
}

/* rules K3, B4, B6, N7, F4: at maxmemory, pushes are rejected but jobs can still be settled. */
static void test_k3_maxmemory_with_keys_and_results(void **state)
{
    jobq_push item = job_item("more", "q");
    jobq_settlement s;
    jobq_metrics_record minute = {.queue = TEXT("q"), .minute = store_now() / 60000, .counts = {1}};

    (void)state;
    set_capacity(10);
    push_job("a", "q");
    push_job("b", "q");
    push_job("c", "q");
    assert_int_equal(push_replacing("owner"), 0);
    reserve_one("w", "q", "a");
    redis_cli("config set maxmemory 1");
    assert_code(jobq__store_push(store, &item, 1), JOBQ_EIO);
    item.unique = TEXT("key");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    assert_code(jobq__store_push(store, &item, 1), JOBQ_EIO);
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    s = settlement(got.first, JOBQ_OP_PROGRESS);
    s.stored_result = TEXT("half");
    assert_int_equal(settle_with("w", &s), 0);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_RETRY), 0);
    s = settlement(reserve_one("w", "q", "b"), JOBQ_OP_DEAD);
    s.keep_ms = 1000;
    assert_int_equal(settle_with("w", &s), 0);
    assert_ok(jobq__store_add_metrics(store, &minute, 1));
    redis_cli("config set maxmemory 0");
    assert_int_equal(reserve_jobs("w", "q", 9), 3);
    expect_ids("c owner a");
    assert_int_equal(push_replacing("successor"), ITEM_REPLACED);
    redis_cli("config set maxmemory 1");
    assert_int_equal(settle_op("w", got.first->next, JOBQ_OP_DONE), 0);
    reserve_one("w", "q", "successor");
    assert_memory_equal(find_job("a")->stored_result.p, "half", 4);
    redis_cli("config set maxmemory 0");
}

/* case B054: maintenance makes a successor ready if its unique key was deleted. */
static void test_b6_lost_key(void **state)
{
    (void)state;
    push_replacing("owner");
    reserve_one("w", "q", "owner");
    assert_int_equal(push_replacing("successor"), ITEM_REPLACED);
    redis_cli("del '{%s:q}:unique'", prefix);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    maintain_all();
    assert_int_equal(settle_op("w", reserve_one("w", "q", "successor"), JOBQ_OP_DONE), 0);
    assert_int_equal(atoi(redis_cli("exists '{%s:q}:unique' '{%s:q}:successor'", prefix, prefix)),
                     0);
}

static void test_n5_orphaned_successor(void **state)
{
    (void)state;
    push_replacing("owner");
    reserve_one("w", "q", "owner");
    assert_int_equal(push_replacing("successor"), ITEM_REPLACED);
    assert_string_equal(audit_orphans("q"), "");
    redis_cli("del '{%s:q}:successor'", prefix);
    /* The audit finds the job in no valid state (mask 0). */
    assert_string_equal(audit_orphans("q"), "successor/0 ");
}

/* Jobs with unique keys, successors, progress or results leave no keys behind after they expire. */
static void test_expired_jobs_leave_no_keys(void **state)
{
    static const char *const suffixes[] = {"jobs",   "dead",     "delayed", "unique",    "rescued",
                                           "detail", "delivery", "ids",     "successor", "expiry"};
    jobq_settlement s;

    (void)state;
    begin_worker("w", 3600000);
    for (int i = 0; i < 4; i++) {
        static const int ops[] = {JOBQ_OP_DONE, JOBQ_OP_DONE, JOBQ_OP_DEAD, JOBQ_OP_RETRY};
        char owner[8], successor[8];

        snprintf(owner, sizeof(owner), "h%d", i);
        snprintf(successor, sizeof(successor), "f%d", i);
        push_replacing(owner);
        s = settlement(reserve_one("w", "q", owner), JOBQ_OP_PROGRESS);
        s.stored_result = TEXT("half");
        assert_int_equal(settle_with("w", &s), 0);
        assert_int_equal(push_replacing(successor), ITEM_REPLACED);
        assert_int_equal(push_replacing("another"), ITEM_REPLACED);
        s.op = (uint8_t)ops[i];
        s.keep_ms = i ? 1000 : 0;
        assert_int_equal(settle_with("w", &s), 0);
        if (i == 3)
            assert_int_equal(settle_op("w", reserve_one("w", "q", owner), JOBQ_OP_DONE), 0);
        assert_int_equal(settle_op("w", reserve_one("w", "q", successor), JOBQ_OP_DONE), 0);
    }
    pass_time(2000, 2000);
    maintain_all();
    assert_int_equal(count_all_jobs("q"), 0);
    for (size_t i = 0; i < sizeof(suffixes) / sizeof(suffixes[0]); i++)
        assert_string_equal(redis_cli("exists '{%s:q}:%s'", prefix, suffixes[i]), "0\n");
}

/* A random workload leaves no job data behind. */
static void test_random_workload_leaves_no_keys(void **state)
{
    static const char *const suffixes[] = {"jobs",   "dead",     "delayed", "unique",    "rescued",
                                           "detail", "delivery", "ids",     "successor", "expiry"};
    const char *seed = getenv("JOBQUEUE_TEST_SEED");

    (void)state;
    run_random_workload(seed ? (unsigned)atoi(seed) : 7, 600);
    for (size_t q = 0; q < 2; q++)
        for (size_t i = 0; i < sizeof(suffixes) / sizeof(suffixes[0]); i++)
            if (atoi(redis_cli("exists '{%s:%s}:%s'", prefix, q ? "qb" : "qa", suffixes[i])))
                fail_msg("the key %s still exists", suffixes[i]);
    assert_string_equal(redis_cli("exists '{%s}:routes'", prefix), "0\n");
}

/* rule N1: metrics expire after one day. */
static void test_n1_metrics_expire_after_a_day(void **state)
{
    jobq_metrics_record recorded = {
        .queue = TEXT("q"), .minute = store_now() / 60000, .counts = {3}};
    jobq_read_metrics_params m = {.queue = TEXT("q"), .out = &got};

    (void)state;
    jobq__batch_reset(&got);
    assert_ok(jobq__store_add_metrics(store, &recorded, 1));
    pass_time(23 * 3600000, 23 * 3600000);
    assert_ok(jobq__store_read_metrics(store, &m));
    assert_int_equal(m.records->counts[0], 3);
    pass_time(3600000 + 120000, 3600000 + 120000);
    assert_ok(jobq__store_read_metrics(store, &m));
    assert_null(m.records);
    wait_until(strcmp(redis_cli("keys '{%s:q}:metrics:*'", prefix), "\n") == 0, 20);
}

/* Given its queue, a job is found by one script, however many queues there are. */
static void test_find_queries_one_queue(void **state)
{
    jobq_batch found = {0};

    (void)state;
    for (int i = 0; i < 50; i++) {
        char queue[8];

        snprintf(queue, sizeof(queue), "q%d", i);
        push_job(queue, queue);
    }
    redis_cli("config resetstat");
    assert_ok(jobq__store_find(store, TEXT("q7"), TEXT("q7"), &found));
    assert_int_equal(found.count, 1);
    jobq__batch_free(&found);
    assert_int_equal(calls_of("evalsha"), 1);
    assert_int_equal(calls_of("smembers"), 0);
}

/* rule N7: waiting for a delayed job costs one lookup and one blocking read. Later waits reuse that
 * read. */
static void test_n7_waiting_does_not_poll(void **state)
{
    const jobq_slice q = TEXT("q");
    const jobq_wait w = {
        .queues = &q, .timeout_ms = 1200, .poll_ms = 1000, .wake_fd = -1, .job = TEXT("later")};
    jobq_push item = job_item("later", "q");

    (void)state;
    item.delay_ms = 100000;
    assert_int_equal(push_item(&item), 0);
    redis_cli("config resetstat");
    for (int i = 1; i <= 3; i++) {
        assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
        assert_int_equal(calls_of("evalsha"), i);
        /* Since Redis 7.2 a blocked command is counted only when it returns. */
        assert_in_range(calls_of("xread"), 0, 1);
        assert_non_null(strstr(redis_cli("client list"), "cmd=xread "));
        assert_int_equal(calls_of("select"), 1); /* one new connection */
    }
}

/* A plain job costs a stream entry and an index entry, and no other lookups. */
static void test_commands_per_plain_job(void **state)
{
    enum { JOBS = 50 };
    char id[40];
    jobq_push item;

    (void)state;
    push_job("first", "q");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "first"), JOBQ_OP_DONE), 0);
    redis_cli("config resetstat");
    for (int i = 0; i < JOBS; i++) {
        snprintf(id, sizeof(id), "0190e0a1-0000-7000-8000-%012x", i);
        jobq__queue_tag(TEXT("q"), id + JOBQ__TAG_OFFSET);
        item = job_item(id, "q");
        item.fresh_id = true;
        assert_int_equal(push_item(&item), 0);
    }
    assert_int_equal(calls_of("xadd"), JOBS);
    assert_int_equal(calls_of("evalsha"), JOBS);
    assert_int_equal(calls_of("hset"), JOBS);
    redis_cli("config resetstat");
    assert_int_equal(reserve_jobs("w", "q", JOBS), JOBS);
    for (const jobq_record *r = got.first; r; r = r->next)
        assert_int_equal(settle_op("w", r, JOBQ_OP_DONE), 0);
    assert_true(calls_of("evalsha") <= JOBS + 2);
    assert_true(calls_of("exists") <= JOBS + 2);
    assert_int_equal(calls_of("xack"), JOBS);
    assert_int_equal(calls_of("hdel"), JOBS);
    assert_int_equal(calls_of("hget"), 0);
}

/* The driver refuses to use keys that have another schema version. */
static void test_other_schemas_are_rejected(void **state)
{
    static const char *const rows[][2] = {{"layout-1", "pre-release"},
                                          {"schema-2", "update the library"}};
    jobq_push item = job_item("a", "q");

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        redis_cli("set '{%s}:schema' %s", prefix, rows[i][0]);
        jobq__store_free(store);
        store = contract_open(dsn);
        assert_code(jobq__store_push(store, &item, 1), JOBQ_ECONF);
        assert_error_contains(rows[i][1]);
    }
}

/* rule N5: diagnostics accept a correctly configured server and report each bad setting. */
static void test_n5_diagnose_server_settings(void **state)
{
    server *dedicated =
        server_start_with("redis", false, "--appendonly yes --appendfsync everysec");
    char text[300];

    (void)state;
    jobq__store_free(store);
    store = contract_open(server_dsn(dedicated));
    push_job("a", "q");
    assert_int_equal(severity_of("eviction", "noeviction"), JOBQ_DIAGNOSE_OK);
    assert_int_equal(severity_of("durability", "everysec"), JOBQ_DIAGNOSE_OK);
    assert_int_equal(severity_of("memory", "not set"), JOBQ_DIAGNOSE_OK);
    assert_int_equal(
        severity_of("version", strstr(redis_cli("info server"), "valkey_") ? "Valkey " : "Redis "),
        JOBQ_DIAGNOSE_OK);
    assert_int_equal(severity_of("privileges", ""), JOBQ_DIAGNOSE_OK);
    assert_int_equal(severity_of("schema", "1"), JOBQ_DIAGNOSE_OK);
    assert_int_equal(severity_of("replicas", "no replica"), JOBQ_DIAGNOSE_OK);
    assert_int_equal(severity_of("sentinel", ""), -1);
    store_admin(dedicated, STORE_REDIS, "config set maxmemory-policy allkeys-lru");
    assert_int_equal(severity_of("eviction", "allkeys-lru"), JOBQ_DIAGNOSE_PROBLEM);
    store_admin(dedicated, STORE_REDIS, "config set maxmemory-policy noeviction");
    store_admin(dedicated, STORE_REDIS, "config set appendfsync no");
    assert_int_equal(severity_of("durability", "power failure"), JOBQ_DIAGNOSE_NOTE);
    store_admin(dedicated, STORE_REDIS, "config set appendonly no");
    assert_int_equal(severity_of("durability", "append-only"), JOBQ_DIAGNOSE_PROBLEM);
    store_admin(dedicated, STORE_REDIS, "config set maxmemory 1");
    assert_int_equal(severity_of("memory", "is reached"), JOBQ_DIAGNOSE_PROBLEM);
    snprintf(text, sizeof(text), "config set maxmemory %lld", memory_of(dedicated) * 106 / 100);
    store_admin(dedicated, STORE_REDIS, text);
    assert_int_equal(severity_of("memory", "soon"), JOBQ_DIAGNOSE_NOTE);
    store_admin(dedicated, STORE_REDIS, "config set maxmemory 0");
    store_admin(dedicated, STORE_REDIS,
                "acl setuser app reset on nopass '~{*' +@read +@write +@scripting +@connection "
                "+@pubsub +select +info +time -zpopmax -hscan");
    snprintf(text, sizeof(text), "redis://app:x@127.0.0.1:%d", server_port(dedicated));
    jobq__store_free(store);
    store = contract_open(text);
    assert_int_equal(severity_of("privileges", "ZPOPMAX"), JOBQ_DIAGNOSE_PROBLEM);
    assert_int_equal(severity_of("privileges", "HSCAN"), JOBQ_DIAGNOSE_PROBLEM);
    store_admin(dedicated, STORE_REDIS, "replicaof 127.0.0.1 1");
    assert_int_equal(severity_of("replicas", "replica"), JOBQ_DIAGNOSE_PROBLEM);
    server_remove(dedicated);
}

/* ---- the audit ------------------------------------------------------------------------------- */

/* Runs a full audit, which checks that each job is in exactly one state. Returns "id states" for
 * each job that is not, where `states` is a hexadecimal bit mask: 1 ready, 2 delayed, 4 reserved, 8
 * done, 10 dead. "ownerless" means that its worker has no record. */
static const char *audit_queue(const char *queue)
{
    static char message[400], cursor[100];
    static jobq_batch page;
    jobq_audit a = {.queue = TEXT(queue), .limit = 3, .out = &page};

    message[0] = '\0';
    do {
        jobq__batch_reset(&page);
        assert_ok(jobq__store_audit(store, &a));
        for (const jobq_orphan_record *s = a.orphans; s; s = s->next)
            snprintf(message + strlen(message), sizeof(message) - strlen(message), "%s%.*s %x%s",
                     *message ? ", " : "", (int)s->id.n, (const char *)s->id.p, s->states,
                     s->ownerless ? " ownerless" : "");
        if (a.next.p) {
            memcpy(cursor, a.next.p, a.next.n);
            a.after = jobq__slice(cursor, a.next.n);
        }
    } while (a.next.p);
    return message;
}

static void create_audit_fixture(void)
{
    jobq_push later = job_item("later", "q");

    redis_cli("flushall");
    later.delay_ms = 1000000;
    begin_worker("w", 3600000);
    push_job("dead", "q");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "dead"), JOBQ_OP_DEAD), 0);
    push_replacing("owner");
    reserve_one("w", "q", "owner");
    push_replacing("successor");
    assert_int_equal(push_item(&later), 0);
    for (int i = 0; i < 5; i++)
        push_job((char[]){(char)('a' + i), '\0'}, "q");
}

/* rules N5, F1: the audit reports exactly the corrupted jobs. */
static void test_n5_audit_finds_inconsistencies(void **state)
{
    static const struct {
        /* The script corrupts the queue; in it, `c` is redis.call and `q` the start of the queue's
         * key names. `orphans` is the expected result of audit_queue(). */
        const char *script, *orphans;
    } rows[] = {
        {"return 1", ""},
        /* jobs with duplicate entries or in two states */
        {"local e = c('XRANGE', q .. 'p0', '-', '+') c('XADD', q .. 'p0', '*', 'j', e[2][2][2])",
         "a 1"},
        {"c('ZADD', q .. 'dead', 1, 'later')", "later 12"},
        {"c('ZADD', q .. 'delayed', 1, 'b')", "b 3"},
        {"c('XADD', q .. 'p0', '*', 'j', c('HGET', q .. 'jobs', 'dead'):sub(109))", "dead 11"},
        /* index entries without jobs, and jobs without index entries */
        {"c('ZREM', q .. 'delayed', 'later')", "later 0"},
        {"c('HDEL', q .. 'jobs', 'dead')", "dead 10"},
        {"c('XDEL', q .. 'p0', c('HGET', q .. 'ids', 'b'):sub(3))", "b 0"},
        /* a successor without a key owner; a reservation without a worker */
        {"c('HDEL', q .. 'unique', 'key')", "successor 0"},
        {"c('DEL', q .. 'workers', q .. 'worker:w')", "owner 4 ownerless"},
        /* delivered, but no longer pending for any worker */
        {"local e = c('XPENDING', q .. 'p0', 'workers', '-', '+', 10)[1] "
         "c('XACK', q .. 'p0', 'workers', e[1])",
         "owner 0"},
        {"c('XGROUP', 'SETID', q .. 'p0', 'workers', c('HGET', q .. 'ids', 'b'):sub(3))",
         "a 0, b 0"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        create_audit_fixture();
        redis_cli("eval \"local c, q = redis.call, KEYS[1] %s\" 1 '{%s:q}:'", rows[i].script,
                  prefix);
        assert_string_equal(audit_queue("q"), rows[i].orphans);
    }
}

/* An audit page reads only the requested number of jobs. */
static void test_n5_audit_is_bounded(void **state)
{
    jobq_audit a = {.queue = TEXT("q"), .limit = 100, .out = &got};

    (void)state;
    push_many(10000, true, 0);
    jobq__batch_reset(&got);
    redis_cli("config resetstat");
    assert_ok(jobq__store_audit(store, &a));
    assert_int_equal(a.seen[JOB_READY], 100);
    assert_non_null(a.next.p);
    assert_true(calls_of("xrange") <= 12);
    a.after = jobq__slice("0.1-1 x", 7);
    assert_code(jobq__store_audit(store, &a), JOBQ_EINVAL);
}

/* ---- cost with many queues and workers ------------------------------------------------------- */

static long commands_for_every_operation(const char *name)
{
    static const char field[] = "total_commands_processed:";
    jobq_cancel_params c = {.id = TEXT(name), .reason = REASON_CANCELLED};

    jobq__store_free(store);
    store = contract_open(dsn);
    redis_cli("config resetstat");
    push_job(name, name);
    assert_non_null(find_job(name));
    assert_null(find_job("missing"));
    assert_ok(jobq__store_cancel(store, &c));
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DEAD_RETRY, name, false), 0);
    begin_worker(name, 3600000);
    assert_int_equal(settle_op(name, reserve_one(name, name, name), JOBQ_OP_DONE), 0);
    assert_ok(jobq__store_list_reserved(store, TEXT(name), &got));
    assert_ok(jobq__store_workers(store, &got));
    maintain_all();
    assert_ok(jobq__store_deregister(store, TEXT(name)));
    return atol(strstr(redis_cli("info stats"), field) + strlen(field));
}

static void test_cost_is_independent_of_other_queues(void **state)
{
    const long alone = commands_for_every_operation("a");

    (void)state;
    use_queues_once(200);
    assert_in_range(commands_for_every_operation("b"), 1, alone + 20);
}

static void test_corrupt_delayed_record_loses_no_other_job(void **state)
{
    jobq_push items[] = {job_item("a", "q"), job_item("b", "q")};

    (void)state;
    items[0].delay_ms = items[1].delay_ms = 60000;
    assert_ok(jobq__store_push(store, items, 2));
    redis_cli("hset '{%s:q}:jobs' a garbage", prefix);
    pass_time(61000, 61000);
    maintain_all();
    assert_int_equal(reserve_jobs("w", "q", 9), 2);
    assert_string_equal(got.first->name.p, "malformed");
    assert_string_equal(got.last->id.p, "b");
}

static int wait_for_jobs(jobq__store *handle, int64_t timeout_ms)
{
    const jobq_slice q = TEXT("q");
    const jobq_wait w = {
        .queues = &q, .queue_count = 1, .timeout_ms = timeout_ms, .poll_ms = 1000, .wake_fd = -1};

    return jobq__store_wait(handle, &w);
}

static void test_a_job_wakes_one_worker(void **state)
{
    enum { WORKERS = 5 };
    jobq__store *workers[WORKERS];
    jobq_exchange empty_exchange = {.worker = TEXT("w"), .lease_ms = 30000};

    (void)state;
    for (int i = 0; i < WORKERS; i++) {
        workers[i] = contract_open(dsn);
        assert_int_equal(wait_for_jobs(workers[i], 2), JOBQ_WAIT_TIMEOUT);
    }
    jobq__store_free(workers[4]);
    redis_cli("config resetstat");
    push_job("a", "q");
    assert_int_equal(calls_of("publish"), 2); /* worker 4 has disconnected, so worker 3 is woken */
    assert_ok(jobq__store_exchange(workers[3], &empty_exchange));
    assert_int_equal(calls_of("publish"), 3); /* passed on to worker 2, which never reacts */
    assert_int_equal(wait_for_jobs(workers[0], 20000), JOBQ_WAIT_JOBS);
    for (int i = 0; i < WORKERS - 1; i++)
        jobq__store_free(workers[i]);
}

static void test_a_lost_wakeup_only_delays_the_job(void **state)
{
    proxy *network = proxy_start(server_port(redis), NULL);
    jobq__store *worker = contract_open(proxy_dsn(network, dsn, server_port(redis)));

    (void)state;
    assert_int_equal(wait_for_jobs(worker, 1), JOBQ_WAIT_TIMEOUT);
    proxy_discard(network, TO_CLIENT);
    push_job("a", "q");
    poll(NULL, 0, 200);
    proxy_clear_faults(network);
    assert_int_equal(wait_for_jobs(worker, 20000), JOBQ_WAIT_JOBS);
    jobq__store_free(worker);
    proxy_stop(network);
}

/* ---- replication ----------------------------------------------------------------------------- */

static server *start_replica(const server *master)
{
    char arguments[64];
    server *replica;

    store_admin(master, STORE_REDIS, "config set repl-diskless-sync-delay 0");
    snprintf(arguments, sizeof(arguments), "--replicaof 127.0.0.1 %d", server_port(master));
    replica = server_start_with("redis", false, arguments);
    wait_until(strstr(store_admin(replica, STORE_REDIS, "info replication"), "link_status:up") !=
                   NULL,
               30);
    return replica;
}

/* The old master stays writable during a planned failover, but must receive no further push. */
static void test_k2_planned_sentinel_failover(void **state)
{
    const char *directory = jobq_test_tmpdir();
    server *master = server_start("redis", false), *replica = start_replica(master);
    const int port = server_free_port();
    char text[200];

    (void)state;
    start_sentinel(directory, port, server_port(master));
    snprintf(text, sizeof(text), "redis-sentinel://127.0.0.1:%d/jobs/2", port);
    jobq__store_free(store);
    store = contract_open(text);
    wait_until(push_works("a"), 20);
    wait_until(is_replicated(replica, port), 30);
    snprintf(text, sizeof(text), "redis-cli -p %d sentinel failover jobs | grep -qx OK", port);
    wait_until(system(text) == 0, 30);
    /* The promotion disconnects the replica's clients, so a poll may fail. */
    snprintf(text, sizeof(text), "redis-cli -p %d role | grep -qx master", server_port(replica));
    wait_until(system(text) == 0, 30);
    push_job("b", "q");
    assert_string_equal(store_admin(replica, STORE_REDIS, "-n 2 xlen '{jobqueue:q}:p0'"), "2\n");
    kill_sentinel(directory);
    push_job("c", "q"); /* a working connection does not need the sentinels */
    server_remove(master);
    server_remove(replica);
}

static void test_wait_replicas(void **state)
{
    server *master = server_start("redis", false), *replica;
    jobq_push item = job_item("a", "q");
    char text[200];

    (void)state;
    snprintf(text, sizeof(text), "%s?wait_replicas=1&read_timeout=2", server_dsn(master));
    jobq__store_free(store);
    store = contract_open(text);
    for (int attempt = 0; attempt < 2; attempt++) { /* a retry that finds the id must wait too */
        assert_code(jobq__store_push(store, &item, 1), JOBQ_EUNKNOWN);
        assert_error_contains("0 of 1 replicas");
    }
    replica = start_replica(master);
    wait_until(push_works("b"), 30);
    assert_string_equal(store_admin(replica, STORE_REDIS, "xlen '{jobqueue:q}:p0'"), "2\n");
    server_remove(master);
    server_remove(replica);
}

int main(void)
{
    static const contract_driver driver = {
        .name = "contract: redis",
        .fresh_dsn = fresh_dsn,
        .features = JOBQ_FEATURE_SHARED | JOBQ_FEATURE_WAKE | JOBQ_FEATURE_PRIORITY |
                    JOBQ_FEATURE_UNIQUE | JOBQ_FEATURE_ATOMIC_BATCH | JOBQ_FEATURE_USER_STATEMENT,
        .shift = shift,
    };
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_k3_maxmemory),
        cmocka_unit_test(test_l3_cancelled_is_not_ready),
        cmocka_unit_test(test_clear_leaves_no_keys),
        cmocka_unit_test(test_b091_scripts_are_loaded_again),
        cmocka_unit_test(test_k2_reconnects_after_idle_disconnect),
        cmocka_unit_test(test_configuration_errors_are_fatal),
        cmocka_unit_test(test_missing_acl_permissions_are_reported),
        cmocka_unit_test(test_acl_errors_of_all_versions),
        cmocka_unit_test(test_server_detection),
        cmocka_unit_test(test_unix_socket),
        cmocka_unit_test(test_k2_sentinel),
        cmocka_unit_test(test_p2_tls),
        cmocka_unit_test(test_p2_sni_without_verification),
        cmocka_unit_test(test_c5_grace_period_after_restart),
        cmocka_unit_test(test_b141_prefixes),
        cmocka_unit_test(test_keys_stay_within_the_prefix),
        cmocka_unit_test(test_b031_entries_of_other_programs),
        cmocka_unit_test(test_b054_lost_records),
        cmocka_unit_test(test_b054_deleted_indexes_are_rebuilt),
        cmocka_unit_test(test_b054_index_rebuild_resumes),
        cmocka_unit_test(test_c5_rescue_skips_deleted_entries),
        cmocka_unit_test(test_pagination_with_equal_timestamps),
        cmocka_unit_test(test_b5_generated_ids_are_found),
        cmocka_unit_test(test_memory_of_a_waiting_job),
        cmocka_unit_test(test_k3_maxmemory_with_keys_and_results),
        cmocka_unit_test(test_b6_lost_key),
        cmocka_unit_test(test_n5_orphaned_successor),
        cmocka_unit_test(test_expired_jobs_leave_no_keys),
        cmocka_unit_test(test_random_workload_leaves_no_keys),
        cmocka_unit_test(test_n1_metrics_expire_after_a_day),
        cmocka_unit_test(test_find_queries_one_queue),
        cmocka_unit_test(test_n7_waiting_does_not_poll),
        cmocka_unit_test(test_commands_per_plain_job),
        cmocka_unit_test(test_other_schemas_are_rejected),
        cmocka_unit_test(test_n5_diagnose_server_settings),
        cmocka_unit_test(test_n5_audit_finds_inconsistencies),
        cmocka_unit_test(test_n5_audit_is_bounded),
        cmocka_unit_test(test_cost_is_independent_of_other_queues),
        cmocka_unit_test(test_corrupt_delayed_record_loses_no_other_job),
        cmocka_unit_test(test_a_job_wakes_one_worker),
        cmocka_unit_test(test_a_lost_wakeup_only_delays_the_job),
        cmocka_unit_test(test_k2_planned_sentinel_failover),
        cmocka_unit_test(test_wait_replicas),
        REDIS_COMMON_TESTS,
    };

    return contract_main(&driver, tests, sizeof(tests) / sizeof(tests[0]));
}
