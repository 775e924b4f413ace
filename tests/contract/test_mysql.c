/* SPDX-License-Identifier: MIT
 *
 * Runs the driver contract suite on MariaDB or MySQL, plus server-specific tests: collations,
 * session settings, locks, deadlocks, killed connections, packet limits and privileges.
 *
 * Terms: an exchange is one store call that settles (acknowledges) a worker's finished jobs and
 * reserves new ones. A rescued job is one that became ready again because its worker's lease
 * expired. A successor is a job that waits for a reserved job to release its unique key. A guard is
 * a query that must be true for a push to proceed, and a fenced statement runs only while the
 * worker owns its job.
 *
 * From contract.h: `store` is the test's store, and `got` holds the jobs of the last reservation.
 * push_item() returns 0 (stored), 1 (unique key in use), 2 (replaced) or an error. audit_orphans()
 * returns "ID/STATES " for each inconsistent job, where STATES is a bit mask, followed by "!" if
 * the job's worker has no record.
 *
 * In raw SQL, state_or_worker is 0 (ready), 1 (rescued), 2 (delayed), 3 (done), 4 (dead), 5
 * (successor), 6 (blocked) or, from 16 up, the worker that reserved the job. `ranking` is 9 minus
 * the priority. `fence` increases with each delivery, and `nonce` identifies the reservation.
 *
 * `seq` is the job's primary key, and relative deadlines count from `deadline_base`. The table
 * jobqueue_size_delta records the pushes to a queue with a capacity since it was last counted.
 *
 * Ids such as B3 in test names and comments are rules in doc/reference/behaviour.md. Cases such as
 * B102 are listed in doc/internals/cases.md.
 */
#include "contract/contract.h"
#include "contract/coordination.h"
#include "contract/guarantees.h"
#include "contract/random_workload.h"

#include <arpa/inet.h>
#include <jobqueue/inspect.h>
#include <jobqueue/queue.h>
#include <locale.h>
#include <mysql.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "driver/mysql/mysql.h"
#include "harness/proxy.h"
#include "harness/server.h"
#include "util/alloc.h"
#include "util/clock.h"

static server *mariadb;
static char dsn[400], database[64];
static int64_t shifted_ms;

/* ---- direct database access ------------------------------------------------------------------ */

static MYSQL *connect_client(const char *db)
{
    MYSQL *client = mysql_init(NULL);

    mysql_options(client, MYSQL_SET_CHARSET_NAME, "utf8mb4");
    if (!mysql_real_connect(client, NULL, "jobqueue", NULL, db, 0, server_socket(mariadb), 0))
        fail_msg("%s", mysql_error(client));
    return client;
}

static void run_sql(MYSQL *client, const char *sql)
{
    MYSQL_RES *rows;

    if (mysql_query(client, sql))
        fail_msg("%s: %s", sql, mysql_error(client));
    rows = mysql_store_result(client);
    mysql_free_result(rows);
}

static int64_t query_int_on(MYSQL *client, const char *sql)
{
    MYSQL_RES *rows;
    MYSQL_ROW row;
    int64_t value = -1;

    if (mysql_query(client, sql))
        fail_msg("%s: %s", sql, mysql_error(client));
    rows = mysql_store_result(client);
    row = rows ? mysql_fetch_row(rows) : NULL;
    if (row && row[0])
        value = strtoll(row[0], NULL, 10);
    mysql_free_result(rows);
    return value;
}

static int64_t query_int(const char *sql)
{
    MYSQL *client = connect_client(database[0] ? database : NULL);
    int64_t value = query_int_on(client, sql);

    mysql_close(client);
    return value;
}

static void execute(const char *sql)
{
    MYSQL *client = connect_client(NULL);

    run_sql(client, sql);
    mysql_close(client);
}

static void kill_other_sessions(void)
{
    MYSQL *client = connect_client(NULL);
    char sql[64];
    int64_t id;

    while ((id = query_int_on(client,
                              "SELECT id FROM information_schema.processlist "
                              "WHERE id<>CONNECTION_ID() AND user IN ('jobqueue', 'limited_user') "
                              "ORDER BY RAND()")) > 0) {
        snprintf(sql, sizeof(sql), "KILL %lld", (long long)id);
        mysql_query(client, sql); /* fails if the session has just ended */
    }
    mysql_close(client);
}

static bool is_mariadb(void)
{
    return query_int("SELECT VERSION() LIKE '%MariaDB%'") == 1;
}

/* The sum of the global status variables that match a LIKE pattern. */
static int64_t status_of(MYSQL *client, const char *pattern)
{
    char sql[128];
    MYSQL_RES *rows;
    MYSQL_ROW row;
    int64_t sum = 0;

    snprintf(sql, sizeof(sql), "SHOW GLOBAL STATUS LIKE '%s'", pattern);
    assert_int_equal(mysql_query(client, sql), 0);
    rows = mysql_store_result(client);
    while ((row = mysql_fetch_row(rows)) != NULL)
        sum += strtoll(row[1], NULL, 10);
    mysql_free_result(rows);
    return sum;
}

static int64_t global_status(const char *pattern)
{
    MYSQL *client = connect_client(NULL);
    const int64_t value = status_of(client, pattern);

    mysql_close(client);
    return value;
}

static const char *fresh_dsn(void)
{
    static int database_count;
    char sql[128];

    if (!mariadb)
        mariadb = server_start("mariadb", /* shiftable_clock */ true);
    if (shifted_ms) /* undo the previous test's clock shift */
        server_shift(mariadb, -shifted_ms);
    shifted_ms = 0;
    if (database_count) {
        kill_other_sessions(); /* a failed test may have left locks */
        snprintf(sql, sizeof(sql), "DROP DATABASE IF EXISTS %s", database);
        execute(sql);
        execute("DROP USER IF EXISTS limited_user@'%'");
    }
    snprintf(database, sizeof(database), "jobs_%d", ++database_count);
    snprintf(sql, sizeof(sql), "CREATE DATABASE %s", database);
    execute(sql);
    snprintf(dsn, sizeof(dsn), "mysql://jobqueue@127.0.0.1:%d/%s?read_timeout=10",
             server_port(mariadb), database);
    return dsn;
}

/* Moves the server's clock forward. */
static void shift(int64_t ms)
{
    server_shift(mariadb, ms);
    shifted_ms += ms;
}

/* Opens another store on the test server with the given user, database and options. */
static jobq__store *open_other(const char *user, const char *db, const char *options)
{
    char url[400];

    snprintf(url, sizeof(url), "mysql://%s@127.0.0.1:%d/%s?%s", user, server_port(mariadb), db,
             options);
    return contract_open(url);
}

/* Replaces the test's store by one whose user has only these privileges on the database. */
static void connect_with_privileges(const char *privileges)
{
    char sql[300];

    execute("CREATE USER limited_user@'%'");
    snprintf(sql, sizeof(sql), "GRANT %s ON %s.* TO limited_user@'%%'", privileges, database);
    execute(sql);
    jobq__store_free(store);
    store = open_other("limited_user", database, "");
}

/* Checks that the columns of every job row are consistent with its state. */
static void check_job_states(void)
{
    /* key_state is 1 for the owner of a unique key and 2 for its successor. One index on `due`
     * serves three states, each in its own range of values:
     *   delayed  the time at which the job becomes ready
     *   done     the time at which the job is deleted, plus 2^61
     *   dead     died_at minus 2^62, which is negative */
    static const char sql[] =
        "SELECT COUNT(*) FROM jobqueue_job j "
        "LEFT JOIN jobqueue_worker w ON w.worker=j.state_or_worker "
        "WHERE (state_or_worker BETWEEN 7 AND 15) OR ranking NOT BETWEEN 0 AND 9 "
        /* Exactly the blocked jobs have a block_key. A job with a group runs only if admitted. */
        "OR (state_or_worker=6)<>(block_key<>'') OR (state_or_worker IN (3, 4, 6) AND admission) "
        "OR (state_or_worker NOT BETWEEN 2 AND 6 AND (group_name IS NOT NULL)<>(admission&1)) "
        /* A job is reserved if and only if it has a nonce, and its worker must exist. */
        "OR (state_or_worker>=16 AND w.worker IS NULL) OR (state_or_worker>=16)<>(nonce<>0) "
        /* Delayed, done and dead jobs each have their own range of due. */
        "OR (state_or_worker=2)<>(IFNULL(due, -1) BETWEEN 0 AND 1<<60) "
        "OR (state_or_worker=3)<>(IFNULL(due, -1)>=1<<61) "
        "OR (state_or_worker=4)<>(IFNULL(due, 0)<0) OR (state_or_worker=4)<>(died_at<>0) "
        "OR (state_or_worker=1 AND j.rescued=0) "
        /* Finished jobs own no unique key, and every successor waits for an owner. */
        "OR (key_state IS NOT NULL AND (unique_key IS NULL OR state_or_worker IN (3, 4))) "
        "OR (IFNULL(key_state, 0)=2)<>(state_or_worker=5) "
        "OR (state_or_worker=5 AND NOT EXISTS(SELECT 1 FROM jobqueue_job o WHERE o.queue=j.queue "
        "AND o.unique_key=j.unique_key AND o.key_state=1 AND o.has_successor=1)) "
        /* Exactly the dead jobs with a retention period are listed in jobqueue_expiry. */
        "OR (state_or_worker=4 AND keep_until IS NOT NULL)<>EXISTS(SELECT 1 FROM jobqueue_expiry e "
        "WHERE e.seq=j.seq AND e.keep_until=j.keep_until)";

    if (query_int("SELECT COUNT(*) FROM information_schema.tables WHERE table_schema=DATABASE() "
                  "AND table_name='jobqueue_job'"))
        assert_int_equal(query_int(sql), 0);
}

/* ---- the server's version -------------------------------------------------------------------- */

/* case B102: servers without SKIP LOCKED are rejected with a fatal error. */
static void test_minimum_server_version(void **state)
{
    static const struct {
        const char *version;
        bool supported;
    } rows[] = {
        {"5.5.5-10.11.6-MariaDB-0+deb12u1", true},
        {"10.11.19-MariaDB-0+deb12u1", true},
        {"10.6.0-MariaDB", true},
        {"11.4.2-MariaDB-ubu2404", true},
        {"5.5.5-10.5.21-MariaDB", false},
        {"10.3.39-MariaDB", false},
        {"5.5.68-MariaDB", false},
        {"8.0.36", true},
        {"8.0.mysql_aurora.3.05", true},
        {"9.1.0", true},
        {"5.7.44-log", false},
        {"8.0.36-28.1 Percona", true},
        {"", false},
        {"unknown", false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if ((jobq__mysql_check_server_version(rows[i].version) == 0) != rows[i].supported)
            fail_msg("version \"%s\"", rows[i].version);
    assert_code(jobq__mysql_check_server_version("5.7.44"), JOBQ_ECONF);
    assert_error_contains("SKIP LOCKED");
    assert_true(jobq_error_is_fatal(jobq_error_last()));
}

/* ---- opening --------------------------------------------------------------------------------- */

static void expect_connect_error(const char *user, const char *db, const char *options, int code,
                                 const char *message)
{
    jobq__store *other = open_other(user, db, options);
    int64_t now_ms;

    assert_code(jobq__store_now(other, &now_ms), code);
    assert_error_contains(message);
    assert_int_equal(jobq_error_is_fatal(jobq_error_last()), code == JOBQ_ECONF);
    assert_int_equal(jobq_error_is_retryable(jobq_error_last()), code != JOBQ_ECONF);
    assert_null(strstr(jobq_error_message(jobq_error_last()), "sesame"));
    jobq__store_free(other);
}

/* rule P2, J1: errors name the problem with the DSN and never include the password. */
static void test_bad_dsns(void **state)
{
    static const char unreachable_dsn[] = "mysql://jobqueue@127.0.0.1:1/x?connect_timeout=1";
    jobq__store *other;
    int64_t now_ms;

    (void)state;
    execute("CREATE USER limited_user@'%' IDENTIFIED BY 'sesame'");
    expect_connect_error("limited_user:open-sesame", database, "", JOBQ_ECONF, "Access denied");
    expect_connect_error("limited_user:sesame", database, "", JOBQ_ECONF, "Access denied");
    expect_connect_error("jobqueue", "no_such_database", "", JOBQ_ECONF, "no_such_database");
    expect_connect_error("jobqueue", "", "", JOBQ_ECONF, "has no database name");
    assert_code(jobq__store_new("mysql://h/d?tls=perhaps", NULL, &other), JOBQ_ECONF);
    assert_error_contains("tls");
    expect_connect_error("jobqueue", database, "tls=off&verify=true", JOBQ_ECONF, "tls=off");
    other = contract_open(unreachable_dsn);
    assert_code(jobq__store_now(other, &now_ms), JOBQ_ECONNECT);
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    jobq__store_free(other);
    assert_int_equal(jobq__store_new("mysql://h/d?colour=red", NULL, &other), JOBQ_ECONF);
}

static void test_unix_socket(void **state)
{
    char url[400];
    jobq__store *other;

    (void)state;
    push_job("a", "q");
    snprintf(url, sizeof(url), "mariadb://jobqueue@/%s?socket=%s", database,
             server_socket(mariadb));
    other = contract_open(url);
    assert_int_equal(update_dead_job(other, JOBQ_UPDATE_DEAD_DELETE, "a", /* dry_run */ true),
                     JOBQ_ENOTFOUND);
    jobq__store_free(other);
}

/* Proxies one client, and edits the server's handshake so that the client does not use bulk
 * execution (MariaDB's way to execute a statement for many rows at once). */
static void relay_without_bulk_execution(int listener)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    struct pollfd fds[2] = {{.events = POLLIN}, {.events = POLLIN}};
    static unsigned char packet[65536];
    const int client = accept(listener, NULL, NULL), upstream = socket(AF_UNIX, SOCK_STREAM, 0);
    ssize_t n;
    size_t offset;

    snprintf(to.sun_path, sizeof(to.sun_path), "%s", server_socket(mariadb));
    if (client < 0 || connect(upstream, (struct sockaddr *)&to, sizeof(to)))
        _exit(1);
    n = read(upstream, packet, sizeof(packet));
    /* Skip the packet header and protocol version (5 bytes), the server version string, the
     * connection id (4), the salt (8) and a filler (1) to reach the capability flags. Then mark the
     * server as MySQL, and clear MariaDB's four bytes of extended capabilities. */
    offset = 5 + strlen((const char *)packet + 5) + 1 + 4 + 8 + 1;
    packet[offset] |= CLIENT_MYSQL;
    memset(packet + offset + 15, 0, 4);
    fds[0].fd = client;
    fds[1].fd = upstream;
    for (int from = 1;;) {
        if (n <= 0 || write(fds[!from].fd, packet, (size_t)n) != n)
            _exit(0);
        poll(fds, 2, -1);
        from = fds[1].revents != 0;
        n = read(fds[from].fd, packet, sizeof(packet));
    }
}

/* rule B3: a large batch works without bulk execution. A duplicate fails only its own item. */
static void test_batch_without_bulk_execution(void **state)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    socklen_t size = sizeof(address);
    jobq_push items[700];
    char ids[700][16], url[400];
    pid_t relay;

    (void)state;
    push_job("job-333", "q");
    assert_int_equal(bind(listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &size), 0);
    relay = fork();
    if (relay == 0)
        relay_without_bulk_execution(listener);
    close(listener);
    jobq__store_free(store);
    snprintf(url, sizeof(url), "mysql://jobqueue@127.0.0.1:%d/%s", ntohs(address.sin_port),
             database);
    store = contract_open(url);
    for (int i = 0; i < 700; i++) {
        snprintf(ids[i], sizeof(ids[i]), "job-%d", i);
        items[i] = job_item(ids[i], "q");
    }
    assert_ok(jobq__store_push(store, items, 700));
    for (int i = 0; i < 700; i++)
        assert_int_equal(items[i].result, i == 333 ? JOBQ_EEXISTS : 0);
    assert_int_equal(count_jobs("q").ready, 700);
    jobq__store_disconnect(store);
    assert_int_equal(waitpid(relay, NULL, 0), relay);
}

/* A user without the CREATE privilege can use existing tables, but gets an error if one is
 * missing. */
static void test_required_privileges(void **state)
{
    char sql[200];

    (void)state;
    push_job("a", "q");
    execute("CREATE USER limited_user@'%' IDENTIFIED BY 'sesame'");
    snprintf(sql, sizeof(sql), "GRANT SELECT, INSERT, UPDATE, DELETE ON %s.* TO limited_user@'%%'",
             database);
    execute(sql);
    {
        jobq__store *other = open_other("limited_user:sesame", database, "migrate=true");
        jobq_push item = job_item("b", "q");

        assert_ok(jobq__store_push(other, &item, 1));
        jobq__store_free(other);
    }
    jobq__store_disconnect(store);
    snprintf(sql, sizeof(sql), "DROP TABLE %s.jobqueue_control", database);
    execute(sql);
    expect_connect_error("limited_user:sesame", database, "", JOBQ_ECONF, "denied");
}

static void test_too_many_connections(void **state)
{
    jobq__store *other;
    int64_t now_ms;
    char sql[200];

    (void)state;
    push_job("a", "q");
    snprintf(sql, sizeof(sql), "CREATE USER limited_user@'%%' WITH MAX_USER_CONNECTIONS 1");
    execute(sql);
    snprintf(sql, sizeof(sql), "GRANT ALL ON %s.* TO limited_user@'%%'", database);
    execute(sql);
    other = open_other("limited_user", database, "");
    assert_ok(jobq__store_now(other, &now_ms));
    expect_connect_error("limited_user", database, "", JOBQ_ECONNECT, "max_user_connections");
    jobq__store_free(other);
}

/* rule K3: a read-only server rejects a push with a descriptive, temporary error. */
static void test_read_only_store_rejects_a_push(void **state)
{
    jobq_push item = job_item("b", "q");
    jobq__store *other;
    char sql[200];

    (void)state;
    push_job("a", "q");
    execute("CREATE USER limited_user@'%'");
    snprintf(sql, sizeof(sql), "GRANT ALL ON %s.* TO limited_user@'%%'", database);
    execute(sql);
    other = open_other("limited_user", database, "");
    execute("SET GLOBAL read_only=1");
    assert_code(jobq__store_push(other, &item, 1), JOBQ_EIO);
    execute("SET GLOBAL read_only=0");
    assert_error_contains("read-only");
    assert_ok(jobq__store_push(other, &item, 1));
    jobq__store_free(other);
    assert_int_equal(count_jobs("q").ready, 2);
}

/* A server that has become read-only may have been demoted by a failover, in which case a new
 * connection to the same address can reach the new primary. Each call that the server rejects must
 * therefore reconnect, but only once. */
static void expect_reconnects_when_read_only(const char *user)
{
    const jobq_slice queue = TEXT("empty");
    const jobq_wait w = {.queues = &queue, .queue_count = 1, .timeout_ms = 1, .wake_fd = -1};
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .queues = &queue,
                       .queue_count = 1,
                       .want = 1,
                       .out = &got};
    jobq_push item = job_item("a", "q");
    proxy *network = proxy_start(server_port(mariadb), NULL);
    char url[200];

    snprintf(url, sizeof(url), "mysql://%s@127.0.0.1:%d/%s", user, proxy_port(network), database);
    jobq__store_free(store);
    store = contract_open(url);
    for (int call = 0; call < 3; call++) {
        int connections, rc;

        begin_worker("w", 30000);
        connections = proxy_connections(network);
        execute("SET GLOBAL read_only=1");
        rc = call == 0   ? jobq__store_push(store, &item, 1)
             : call == 1 ? jobq__store_wait(store, &w)
                         : jobq__store_exchange(store, &x);
        execute("SET GLOBAL read_only=0");
        assert_code(rc, JOBQ_EIO);
        assert_error_contains("read-only");
        assert_int_equal(proxy_connections(network), connections + 1);
    }
    assert_null(find_job("a"));
    jobq__store_free(store);
    store = contract_open(dsn);
    proxy_stop(network);
}

static void test_demoted_primary(void **state)
{
    (void)state;
    connect_with_privileges("ALL");
    expect_reconnects_when_read_only("limited_user");
    /* This user is an administrator, whose writes the server accepts despite read_only. The driver
     * must check the setting itself. */
    expect_reconnects_when_read_only("jobqueue");
}

/* If the server offers no TLS, the client must not send a single byte. */
static void test_tls_fails_closed(void **state)
{
    static const char *const options[] = {"tls=on", "tls=on&verify=false", "verify=true"};
    server *plain = server_start_with("mariadb", /* shiftable_clock */ false,
                                      is_mariadb() ? "--skip-ssl" : "--tls-version=");
    proxy *recorder = proxy_start(server_port(plain), NULL);
    char url[200];
    int64_t now_ms;

    (void)state;
    for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
        jobq__store *other;

        snprintf(url, sizeof(url), "mysql://jobqueue@127.0.0.1:%d/jobqueue?%s",
                 proxy_port(recorder), options[i]);
        other = contract_open(url);
        assert_code(jobq__store_now(other, &now_ms), JOBQ_ECONF);
        assert_error_contains("requires TLS");
        jobq__store_free(other);
    }
    assert_int_equal(proxy_bytes(recorder, TO_SERVER), 0);
    proxy_stop(recorder);
    server_remove(plain);
}

/* ---- the schema ------------------------------------------------------------------------------ */

static void test_migrate_false(void **state)
{
    jobq__store *other;
    int64_t now_ms;

    (void)state;
    other = open_other("jobqueue", database, "migrate=false");
    assert_code(jobq__store_now(other, &now_ms), JOBQ_ECONF);
    assert_error_contains("jobqueue migrate");
    assert_true(jobq_error_is_fatal(jobq_error_last()));
    assert_ok(jobq__store_schema(other)); /* explicit migration still works */
    assert_ok(jobq__store_now(other, &now_ms));
    jobq__store_free(other);
}

static void test_newer_schema(void **state)
{
    jobq_push item = job_item("b", "q");
    char sql[200];

    (void)state;
    push_job("a", "q");
    jobq__store_disconnect(store);
    snprintf(sql, sizeof(sql),
             "ALTER TABLE %s.jobqueue_control COMMENT='jobqueue schema_version=999'", database);
    execute(sql);
    assert_code(jobq__store_push(store, &item, 1), JOBQ_ECONF);
    assert_error_contains("schema version 999 is newer than this library's");
    assert_true(jobq_error_is_fatal(jobq_error_last()));
}

/* An interrupted migration is rerun from the start. */
static void test_interrupted_migration_is_rerun(void **state)
{
    char sql[200];

    (void)state;
    push_job("a", "q");
    jobq__store_disconnect(store);
    snprintf(sql, sizeof(sql), "ALTER TABLE %s.jobqueue_control COMMENT=''", database);
    execute(sql);
    snprintf(sql, sizeof(sql), "DROP TABLE %s.jobqueue_worker", database);
    execute(sql);
    reserve_one("w", "q", "a");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
}

static int cancel_one(const char *id)
{
    jobq_cancel_params c = {.id = TEXT(id), .reason = REASON_CANCELLED};

    assert_ok(jobq__store_cancel(store, &c));
    return c.result;
}

static void test_prerelease_schema_is_rejected(void **state)
{
    (void)state;
    query_int("CREATE TABLE jobqueue_schema(version INT PRIMARY KEY)");
    expect_connect_error("jobqueue", database, "", JOBQ_ECONF, "pre-release");
    expect_connect_error("jobqueue", database, "migrate=false", JOBQ_ECONF, "pre-release");
    query_int("DROP TABLE jobqueue_schema");
    query_int("CREATE TABLE jobqueue_control(id INT) COMMENT='jobqueue schema version 1'");
    expect_connect_error("jobqueue", database, "", JOBQ_ECONF, "pre-release");
    query_int("ALTER TABLE jobqueue_control COMMENT='jobqueue schema_version=1'");
    expect_connect_error("jobqueue", database, "", JOBQ_ECONF, "pre-release");
    expect_connect_error("jobqueue", database, "migrate=false", JOBQ_ECONF, "pre-release");
}

/* TRUNCATE removes all rows and resets AUTO_INCREMENT, as a schema-only restore does. */
static void test_truncated_tables(void **state)
{
    jobq_control restart = {.action = JOBQ_CONTROL_RESTART, .out = &got};
    char sql[100];

    (void)state;
    push_job("before", "q");
    for (size_t i = 0; i < MYSQL_TABLE_COUNT; i++) {
        snprintf(sql, sizeof(sql), "TRUNCATE TABLE %s", jobq__mysql_table_name(i));
        query_int(sql);
    }
    jobq__store_free(store);
    store = open_other("jobqueue", database, "migrate=false");
    push_job("a", "q");
    reserve_one("w", "q", "a");
    assert_int_equal(count_jobs("q").reserved, 1);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_ok(jobq__store_control(store, &restart));
    /* The generation counts restart requests. */
    assert_int_equal(restart.generation, 1);
}

/* The driver keeps the view jobqueue_jobs only if the user has the SHOW VIEW privilege. Without
 * that privilege, the view would make the user's mysqldump backups fail. */
static void test_view_needs_show_view(void **state)
{
    static const char views[] =
        "SELECT COUNT(*) FROM information_schema.views WHERE table_schema=DATABASE()";

    (void)state;
    connect_with_privileges("SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, DROP, CREATE VIEW");
    push_job("a", "q");
    assert_int_equal(query_int(views), 0);
    query_int("GRANT SHOW VIEW ON * TO limited_user@'%'");
    jobq__store_disconnect(store);
    assert_ok(jobq__store_schema(store));
    assert_int_equal(query_int(views), 1);
}

/* Stores in two databases on the same server are independent. */
static void test_databases_are_independent(void **state)
{
    jobq_push item = job_item("a", "q");
    jobq__store *other;

    (void)state;
    push_job("a", "q");
    execute("CREATE DATABASE neighbor");
    other = open_other("jobqueue", "neighbor", "");
    assert_ok(jobq__store_push(other, &item, 1));
    assert_int_equal(item.result, 0);
    jobq__store_free(other);
    reserve_one("w", "q", "a");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_int_equal(query_int("SELECT COUNT(*) FROM neighbor.jobqueue_job"), 1);
    execute("DROP DATABASE neighbor");
}

/* ---- the jobqueue_jobs view ------------------------------------------------------------------ */

static int64_t count_view_rows(const char *where)
{
    char sql[500];

    snprintf(sql, sizeof(sql), "SELECT COUNT(*) FROM jobqueue_jobs WHERE %s", where);
    return query_int(sql);
}

/* rule N6: the view shows jobs in every state, with readable columns. */
static void test_view_shows_jobs_in_every_state(void **state)
{
    jobq_push json = job_item("json", "mail");

    (void)state;
    json.body = TEXT("{\"a\":\"\xf0\x9f\x98\x80\"}");
    json.unique = TEXT("key");
    store_one_of_each(&json);
    assert_int_equal(count_view_rows("id='json' AND state='ready' AND queue='mail' AND "
                                     "JSON_VALUE(payload, '$.a')='\xf0\x9f\x98\x80' AND "
                                     "enqueued_at > UTC_TIMESTAMP() - INTERVAL 1 MINUTE AND "
                                     "enqueued_at < UTC_TIMESTAMP() + INTERVAL 1 MINUTE"),
                     1);
    assert_int_equal(count_view_rows("id='later' AND state='delayed' AND payload='626F6479' AND "
                                     "available_at > UTC_TIMESTAMP() + INTERVAL 1 MINUTE"),
                     1);
    assert_int_equal(
        count_view_rows("state='reserved' AND reserved_by='worker-1' AND deliveries=1"), 1);
    assert_int_equal(
        count_view_rows("state='dead' AND reason='attempts_exhausted' AND died_at IS NOT NULL"), 1);
    assert_int_equal(count_view_rows("queue='Mail'"), 0);
}

/* rule N6: the view shows the reasons of dead jobs by name. */
static void test_reasons_in_the_view(void **state)
{
    (void)state;
    expect_reason_names(count_view_rows);
}

/* rules N6, F6: the view omits internal queues, even those with the longest possible name. An
 * internal queue holds the failure callbacks of a queue, and its name starts with byte 1. */
static void test_view_omits_internal_queues(void **state)
{
    char name[129 + 1] = {0};
    jobq_push item;

    (void)state;
    memset(name, 'q', 129);
    name[0] = '\x01';
    item = job_item("hook", name);
    assert_int_equal(push_item(&item), 0);
    push_job("a", name + 1);
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_jobs"), 1);
    assert_int_equal(count_view_rows("id='a'"), 1);
    assert_int_equal(count_jobs(name + 1).ready, 1);
    reserve_one("w", name, "hook");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    reserve_one("w", name + 1, "a");
}

/* ---- strings and payloads -------------------------------------------------------------------- */

/* case B006: names, ids and unique keys are compared byte by byte. */
static void test_strings_compare_bytewise(void **state)
{
    static const char *const strings[] = {"Mail",
                                          "mail",
                                          "m\xc3\xa4il",
                                          "ma\xcc\x88il",
                                          "mail ",
                                          "\xf0\x9f\x98\x80",
                                          "\xf0\x9f\x98\x81",
                                          "stra\xc3\x9f"
                                          "e",
                                          "strasse"};
    enum { STRING_COUNT = sizeof(strings) / sizeof(strings[0]) };

    (void)state;
    for (size_t i = 0; i < STRING_COUNT; i++) {
        jobq_push item = job_item(strings[i], strings[i]), second = job_item("other", "one");

        item.name = TEXT(strings[i]);
        assert_int_equal(push_item(&item), 0);
        second.id = jobq__slice(&strings[i], sizeof(strings[i])); /* any bytes */
        second.unique = TEXT(strings[i]);
        assert_int_equal(push_item(&second), 0);
    }
    for (size_t i = 0; i < STRING_COUNT; i++) {
        const jobq_record *r;

        assert_int_equal(count_jobs(strings[i]).ready, 1);
        r = find_job(strings[i]);
        assert_true(jobq__slice_equal(r->name, TEXT(strings[i])));
        assert_true(jobq__slice_equal(r->queue, TEXT(strings[i])));
    }
    assert_int_equal(count_jobs("one").ready, STRING_COUNT);
}

/* case B115: bodies stay intact around the sizes at which the driver changes how it fetches
 * them. */
static void test_bodies_of_boundary_sizes_stay_intact(void **state)
{
    static const size_t sizes[] = {0, 1, 8191, 8192, 8193, 65535, 65536, 4 << 20};
    enum { SIZES = sizeof(sizes) / sizeof(sizes[0]) };
    char *body = jobq__alloc(4 << 20), id[16];
    const jobq_record *r;

    (void)state;
    for (size_t i = 0; i < 4 << 20; i++)
        body[i] = (char)(i * 31 >> 3);
    for (size_t i = 0; i < SIZES; i++) {
        jobq_push item;

        snprintf(id, sizeof(id), "j%zu", i);
        item = job_item(id, "q");
        item.body = jobq__slice(body, sizes[i]);
        assert_int_equal(push_item(&item), 0);
    }
    assert_int_equal(reserve_jobs("w", "q", 20), SIZES);
    r = got.first;
    for (size_t i = 0; i < SIZES; i++, r = r->next)
        assert_true(jobq__slice_equal(r->body, jobq__slice(body, sizes[i])));
    jobq__free(body);
}

/* case B115, rule B3: a job larger than max_allowed_packet is rejected, never truncated. The rest
 * of the batch is stored. */
static void test_oversized_job_is_rejected(void **state)
{
    size_t n = 1 << 20;
    char *body = jobq__alloc(n);
    jobq_push items[3] = {job_item("a", "q"), job_item("b", "q"), job_item("c", "q")};

    (void)state;
    memset(body, 'x', n);
    execute("SET GLOBAL max_allowed_packet=1048576");
    items[1].body = jobq__slice(body, n - 1000);
    assert_code(jobq__store_push(store, items + 1, 1), JOBQ_ELIMIT);
    assert_error_contains("max_allowed_packet");
    assert_error_contains("1047576 bytes");
    assert_false(jobq_error_is_retryable(jobq_error_last()));
    assert_ok(jobq__store_push(store, items, 3));
    execute("SET GLOBAL max_allowed_packet=16777216");
    assert_int_equal(items[0].result, 0);
    assert_int_equal(items[1].result, JOBQ_ELIMIT);
    assert_int_equal(items[2].result, 0);
    assert_int_equal(reserve_jobs("w", "q", 3), 2);
    for (int i = 0; i < 3; i++) {
        items[i] = job_item(i == 0 ? "d" : i == 1 ? "e" : "f", "q");
        items[i].body = jobq__slice(body, 700000); /* each fits, all together do not */
    }
    assert_ok(jobq__store_push(store, items, 3));
    assert_int_equal(reserve_jobs("w", "q", 3), 3);
    jobq__free(body);
}

/* rule C6: a large job stored before max_allowed_packet was lowered can still be listed and
 * reserved, and does not block the queue. */
static void test_job_survives_lower_packet_limit(void **state)
{
    enum { SIZE = (3 << 20) + 17 };
    char *body = jobq__alloc(SIZE);
    jobq_push items[3] = {job_item("a", "q"), job_item("large", "q"), job_item("b", "q")};
    jobq_list_params l = {.queue = TEXT("q"), .limit = 10, .out = &got};
    const jobq_record *r;

    (void)state;
    for (size_t i = 0; i < SIZE; i++)
        body[i] = (char)(i * 31 >> 3);
    items[1].body = jobq__slice(body, SIZE);
    assert_ok(jobq__store_push(store, items, 3));
    execute("SET GLOBAL max_allowed_packet=1048576");
    jobq__store_disconnect(store); /* only new sessions use the new limit */
    assert_true(jobq__slice_equal(find_job("large")->body, items[1].body));
    jobq__batch_reset(&got);
    assert_ok(jobq__store_list(store, &l));
    assert_int_equal(got.count, 3);
    assert_true(jobq__slice_equal(got.first->next->body, items[1].body));
    assert_int_equal(reserve_jobs("w", "q", 10), 3);
    r = got.first->next;
    assert_true(jobq__slice_equal(r->body, items[1].body));
    assert_int_equal(settle_op("w", r, JOBQ_OP_RETRY), 0);
    execute("SET GLOBAL max_allowed_packet=16777216");
    jobq__free(body);
}

/* ---- sessions -------------------------------------------------------------------------------- */

/* rule B9: the store's clock is correct regardless of the server's session defaults. */
static void test_unusual_session_defaults(void **state)
{
    static const char *const unusual_defaults[] = {
        "time_zone='+05:45'",
        "time_zone='-11:00'",
        "sql_mode=''",
        "sql_mode='ANSI,PIPES_AS_CONCAT,NO_BACKSLASH_ESCAPES,IGNORE_SPACE'",
        "sql_mode='ANSI' /*M! ',ORACLE' */",
        "autocommit=0",
        "completion_type=2",
        "TRANSACTION ISOLATION LEVEL SERIALIZABLE",
        "TRANSACTION ISOLATION LEVEL REPEATABLE READ",
        "sql_select_limit=1",
        "character_set_client=latin1",
        "init_connect='SET NAMES latin1'",
    };
    static const char *const names[] = {"time_zone",        "sql_mode",
                                        "autocommit",       "completion_type",
                                        "sql_select_limit", "character_set_client",
                                        "init_connect"};
    char sql[200], id[16];

    (void)state;
    for (size_t i = 0; i < sizeof(unusual_defaults) / sizeof(unusual_defaults[0]); i++) {
        jobq_push later;

        snprintf(sql, sizeof(sql), "SET GLOBAL %s", unusual_defaults[i]);
        execute(sql);
        jobq__store_disconnect(store);
        snprintf(id, sizeof(id), "later-%zu", i);
        later = job_item(id, "q");
        later.delay_ms = 60000;
        assert_int_equal(push_item(&later), 0);
        assert_true(llabs(store_now() - jobq__clock_wall_ms()) < 30000);
        assert_true(llabs(find_job(id)->available_at_ms - 60000 - store_now()) < 30000);
        push_job("a", "r");
        push_job("b", "r");
        assert_int_equal(reserve_jobs("w", "r", 5), 2);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
        assert_int_equal(settle_op("w", got.last, JOBQ_OP_DONE), 0);
        for (size_t k = 0; k < sizeof(names) / sizeof(names[0]); k++) {
            snprintf(sql, sizeof(sql), "SET GLOBAL %s=%s", names[k],
                     strcmp(names[k], "init_connect") == 0           ? "''"
                     : strcmp(names[k], "time_zone") == 0            ? "'SYSTEM'"
                     : strcmp(names[k], "character_set_client") == 0 ? "utf8mb4"
                                                                     : "DEFAULT");
            execute(sql);
        }
    }
    assert_int_equal(count_jobs("q").delayed,
                     sizeof(unusual_defaults) / sizeof(unusual_defaults[0]));
}

/* case B096: the driver reconnects after the server closes an idle connection. */
static void test_reconnects_after_idle_disconnect(void **state)
{
    (void)state;
    push_job("a", "q");
    reserve_one("w", "q", "a");
    kill_other_sessions();
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_null(find_job("a"));
}

/* rule K2: calls fail with a retryable error while the server is down, and then recover. */
static void test_calls_recover_after_a_server_restart(void **state)
{
    jobq_push item = job_item("b", "q");

    (void)state;
    execute("SET GLOBAL innodb_flush_log_at_trx_commit=2"); /* survives the kill */
    push_job("a", "q");
    reserve_one("w", "q", "a");
    server_kill(mariadb);
    wait_until(jobq__store_push(store, &item, 1) == JOBQ_ECONNECT, 10);
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    server_restart(mariadb);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    push_job("b", "q");
}

/* rule C5: no job is rescued until the server has been up for one lease period. */
static void test_grace_period_after_restart(void **state)
{
    jobq_maintenance m;

    (void)state;
    begin_worker("w", 20000);
    push_job("a", "q");
    reserve_one("w", "q", "a");
    server_stop(mariadb);
    shift(60000);
    server_restart(mariadb);
    m = maintain_all();
    assert_int_equal(m.handled, 0);
    assert_true(m.next_due_ms > m.now_ms + 10000); /* prevents busy polling */
    shift(21000);
    assert_int_equal(maintain_all().handled, 1);
}

/* rule B5: calls time out when the server stops responding. */
static void test_calls_to_a_frozen_server_time_out(void **state)
{
    jobq__store *short_timeout = open_other("jobqueue", database, "read_timeout=0.3");
    jobq_push item = job_item("b", "q"), more[2] = {job_item("c", "q"), job_item("d", "q")};
    int64_t now_ms, start_ms;

    (void)state;
    assert_ok(jobq__store_now(store, &now_ms)); /* creates the schema */
    wait_until(jobq__store_now(short_timeout, &now_ms) == 0, 20);
    server_freeze(mariadb);
    start_ms = jobq__clock_mono_ms();
    assert_code(jobq__store_push(short_timeout, &item, 1), JOBQ_EUNKNOWN);
    server_thaw(mariadb);
    assert_true(jobq__clock_mono_ms() - start_ms < 5000);
    wait_until(jobq__store_now(short_timeout, &now_ms) == 0,
               20); /* wait for the server to recover */
    server_freeze(mariadb);
    assert_code(jobq__store_push(short_timeout, more, 2),
                JOBQ_ETIMEOUT); /* nothing was committed */
    assert_code(jobq__store_now(short_timeout, &now_ms), JOBQ_ECONNECT);
    server_thaw(mariadb);
    wait_until(jobq__store_now(short_timeout, &now_ms) == 0, 20);
    assert_null(find_job("c"));
    jobq__store_free(short_timeout);
}

/* ---- locks ----------------------------------------------------------------------------------- */

#define EXTERNAL_PUSH                                                                            \
    "INSERT INTO jobqueue_job(id, queue, name, body, available_at, enqueued_at, deadline_base) " \
    "VALUES('external', 'q', 'test', 'body', 1, 1, 1)"

/* Runs the common write operations. Callers keep another transaction open meanwhile. */
static void run_write_operations(void)
{
    jobq_push item = job_item("later", "q"),
              many[5] = {job_item("m1", "m"), job_item("m2", "m"), job_item("m3", "m"),
                         job_item("m4", "m"), job_item("m5", "m")};
    jobq_settlement s;

    push_job("a", "q");
    item.delay_ms = 5000;
    push_item(&item);
    assert_ok(jobq__store_push(store, many, 5));
    begin_worker("w", 60000);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_REQUEUE), 0);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_RETRY), 0);
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DEAD);
    s.error = s.history = TEXT("text");
    assert_int_equal(settle_with("w", &s), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DEAD_RETRY, "a", /* dry_run */ false), 0);
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    s.keep_ms = 1000;
    assert_int_equal(settle_with("w", &s), 0);
    begin_worker("gone", 10000);
    assert_int_equal(reserve_jobs("gone", "m", 2), 2);
    shift(15000);
    assert_int_equal(maintain_all().handled, 4); /* 1 promoted, 1 expired, 2 rescued */
    assert_int_equal(settle_op("w", reserve_one("w", "q", "later"), JOBQ_OP_DONE), 0);
    assert_int_equal(reserve_jobs("w", "m", 9), 5);
}

/* An uncommitted push blocks no other operation and becomes visible on commit. */
static void test_uncommitted_push_does_not_block(void **state)
{
    MYSQL *client;
    int64_t start_ms = jobq__clock_mono_ms();

    (void)state;
    push_job("first", "other");
    client = connect_client(database);
    run_sql(client, "START TRANSACTION");
    run_sql(client, EXTERNAL_PUSH);
    run_write_operations();
    assert_true(jobq__clock_mono_ms() - start_ms < 5000); /* no lock was waited for */
    assert_int_equal(count_jobs("q").ready, 0);
    run_sql(client, "COMMIT");
    mysql_close(client);
    reserve_one("w", "q", "external");
}

/* Closes the client and waits until its transaction is rolled back. */
static void close_client(MYSQL *client)
{
    char sql[128];

    snprintf(sql, sizeof(sql), "SELECT COUNT(*) FROM information_schema.processlist WHERE id=%lu",
             mysql_thread_id(client));
    mysql_close(client);
    wait_until(query_int(sql) == 0, 10);
}

/* Rows that another client is reserving are skipped and do not block pushes. */
static void test_locked_rows_are_skipped(void **state)
{
    MYSQL *client;
    int64_t start_ms = jobq__clock_mono_ms();

    (void)state;
    push_job("x", "q");
    push_job("y", "q");
    client = connect_client(database);
    run_sql(client, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED");
    run_sql(client, "START TRANSACTION");
    assert_int_equal(query_int_on(client,
                                  "SELECT id='x' FROM jobqueue_job WHERE state_or_worker=0 AND "
                                  "queue='q' AND block_key=X'' ORDER BY ranking, available_at, seq "
                                  "LIMIT 1 FOR UPDATE SKIP LOCKED"),
                     1);
    settle_op("w", reserve_one("w", "q", "y"), JOBQ_OP_DONE);
    run_write_operations();
    assert_true(jobq__clock_mono_ms() - start_ms < 5000);
    close_client(client);
    reserve_one("w", "q", "x");
}

/* rules C6, C7: a queue whose jobs are all locked is not reported as empty, and polling backs
 * off. */
static void test_locked_is_not_empty(void **state)
{
    const jobq_slice queue = TEXT("q");
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .queues = &queue,
                       .queue_count = 1,
                       .want = 5,
                       .out = &got};
    const jobq_wait w = {
        .queues = &queue, .queue_count = 1, .timeout_ms = 5000, .poll_ms = 200, .wake_fd = -1};
    int64_t end_ms;
    MYSQL *client;
    int rounds = 0;

    (void)state;
    push_job("a", "q");
    client = connect_client(database);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_job FOR UPDATE");
    for (end_ms = jobq__clock_mono_ms() + 1500; jobq__clock_mono_ms() < end_ms; rounds++) {
        assert_ok(jobq__store_exchange(store, &x));
        assert_true(x.skipped_locked);
        assert_false(x.exhausted);
        assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    }
    assert_true(rounds < 50);
    close_client(client);
    reserve_one("w", "q", "a");
    assert_ok(jobq__store_exchange(store, &x));
    assert_false(x.skipped_locked);
}

static bool has_lock_waiter(void)
{
    return global_status("Innodb_row_lock_current_waits") > 0;
}

/* A lock wait times out with a retryable error. */
static void test_lock_wait_times_out(void **state)
{
    jobq__store *short_timeout = open_other("jobqueue", database, "read_timeout=2"),
                *original = store;
    MYSQL *client;
    int64_t start_ms;

    (void)state;
    push_job("a", "q");
    reserve_one("w", "q", "a");
    client = connect_client(database);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_job FOR UPDATE");
    {
        jobq_settlement s = settlement(got.first, JOBQ_OP_DONE);
        jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = &s, .settle_count = 1};

        start_ms = jobq__clock_mono_ms();
        assert_code(jobq__store_exchange(short_timeout, &x), JOBQ_EBUSY);
        assert_true(jobq_error_is_retryable(jobq_error_last()));
        assert_false(x.settled);
        assert_true(jobq__clock_mono_ms() - start_ms < 10000);
    }
    close_client(client);
    assert_ptr_equal(original, store);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    jobq__store_free(short_timeout);
}

/* Child process that causes a deadlock: it locks b, waits until the store blocks on b, then locks
 * a. It writes more rows than the store so that InnoDB rolls back the store's transaction. */
static void cause_deadlock(int ready_fd)
{
    MYSQL *client = connect_client(database);
    char sql[100];

    run_sql(client, "CREATE TABLE heavy(n INT)");
    run_sql(client, "START TRANSACTION");
    for (int i = 0; i < 50; i++) {
        snprintf(sql, sizeof(sql), "INSERT INTO heavy VALUES(%d)", i);
        run_sql(client, sql);
    }
    run_sql(client, "SELECT * FROM jobqueue_job WHERE id='b' FOR UPDATE");
    if (write(ready_fd, "x", 1) != 1)
        _exit(1);
    for (int i = 0; !has_lock_waiter(); i++)
        if (i > 2000)
            _exit(2);
    run_sql(client, "SELECT * FROM jobqueue_job WHERE id='a' FOR UPDATE");
    run_sql(client, "COMMIT");
    _exit(0);
}

/* rule K2: the driver retries after a deadlock without reporting an error. */
static void test_deadlock_is_retried(void **state)
{
    static const char count[] =
        "SELECT count FROM information_schema.innodb_metrics WHERE name='lock_deadlocks'";
    int64_t before = query_int(count);
    jobq_settlement s[2];
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = s, .settle_count = 2};
    int fds[2], status = -1;
    char byte;
    pid_t pid;

    (void)state;
    push_job("a", "q");
    push_job("b", "q");
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    s[0] = settlement(got.first, JOBQ_OP_RETRY);
    s[1] = settlement(got.last, JOBQ_OP_RETRY);
    assert_int_equal(pipe(fds), 0);
    pid = fork();
    if (pid == 0)
        cause_deadlock(fds[1]);
    close(fds[1]);
    assert_int_equal(read(fds[0], &byte, 1), 1);
    assert_ok(jobq__store_exchange(store, &x));
    assert_int_equal(s[0].result, 0);
    assert_int_equal(s[1].result, 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    close(fds[0]);
    assert_true(query_int(count) > before);
    assert_int_equal(count_jobs("q").ready, 2);
}

/* If the connection is killed during a call, the driver may not know whether it committed. The next
 * call reconnects and sees the actual state. */
static void test_connection_killed_during_call(void **state)
{
    MYSQL *client;
    pid_t pid;
    int status;
    jobq_settlement s;
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = &s, .settle_count = 1};

    (void)state;
    push_job("a", "q");
    reserve_one("w", "q", "a");
    s = settlement(got.first, JOBQ_OP_DONE);
    client = connect_client(database);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_job FOR UPDATE");
    pid = fork();
    if (pid == 0) {
        char sql[64];

        for (int i = 0; !has_lock_waiter(); i++)
            if (i > 2000)
                _exit(2);
        snprintf(sql, sizeof(sql), "KILL %lld",
                 (long long)query_int("SELECT id FROM information_schema.processlist "
                                      "WHERE command='Execute' AND id<>CONNECTION_ID()"));
        execute(sql);
        _exit(0);
    }
    /* On MySQL the driver sends COMMIT separately, so it knows that nothing was committed. */
    assert_int_equal(jobq__store_exchange(store, &x), is_mariadb() ? JOBQ_EUNKNOWN : JOBQ_EIO);
    assert_false(x.settled);
    waitpid(pid, &status, 0);
    assert_int_equal(status, 0);
    close_client(client);
    assert_int_equal(find_job("a")->state, JOBQ__SQL_RESERVED);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
}

/* rule K2: the driver terminates a timed-out exchange on the server before its next call. Otherwise
 * the exchange could settle a job after the worker has listed its reservations. */
static void test_timed_out_exchange_is_terminated(void **state)
{
    jobq__store *short_timeout = open_other("jobqueue", database, "read_timeout=0.5"),
                *original = store;
    jobq_batch reserved = {0};
    jobq_settlement s;
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = &s, .settle_count = 1};
    const int expected = is_mariadb() ? JOBQ_EUNKNOWN : JOBQ_ETIMEOUT;
    MYSQL *client;

    (void)state;
    push_job("a", "q");
    reserve_one("w", "q", "a");
    s = settlement(got.first, JOBQ_OP_DONE);
    client = connect_client(database);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_job FOR UPDATE");
    assert_code(jobq__store_exchange(short_timeout, &x), expected);
    assert_true(has_lock_waiter()); /* the statement is still running */
    assert_ok(jobq__store_list_reserved(short_timeout, TEXT("w"), &reserved));
    assert_int_equal(reserved.count, 1);
    jobq__batch_free(&reserved);
    assert_false(has_lock_waiter());
    close_client(client);
    assert_ptr_equal(original, store);
    assert_int_equal(find_job("a")->state, JOBQ__SQL_RESERVED);
    assert_ok(jobq__store_exchange(short_timeout, &x));
    assert_int_equal(s.result, 0);
    jobq__store_free(short_timeout);
}

/* The second SELECT fails on its second row, after the server has begun to send its result. */
static int read_failing_results(mysql_store *connection, void *unused)
{
    static const mysql_call call = {
        .sql = "BEGIN NOT ATOMIC SELECT 1; "
               "SELECT (SELECT 1 UNION SELECT n) FROM numbers ORDER BY n; END"};
    jobq__sql_rows *rows;

    (void)unused;
    assert_int_equal(jobq__mysql_first_result(connection, &call, &rows), 1);
    return jobq__mysql_next_result(connection, rows);
}

/* An error within a later result set must not be mistaken for the end of the results. */
static void test_error_in_a_later_result_set(void **state)
{
    const jobq_driver_config config = {.user = TEXT("jobqueue"),
                                       .path = TEXT(database),
                                       .port = server_port(mariadb),
                                       .connect_timeout_ms = 10000,
                                       .read_timeout_ms = 10000};
    void *handle;

    (void)state;
    if (!is_mariadb())
        skip_because("MySQL has no compound statements");
    query_int("CREATE TABLE numbers(n INT PRIMARY KEY) SELECT 1 AS n UNION SELECT 2");
    assert_ok(jobq__mysql_driver.open(&config, &handle));
    for (int i = 0; i < 2; i++) { /* the statement stays usable */
        assert_code(jobq__mysql_run_operation(handle, MYSQL_ANY_SCHEMA, read_failing_results, NULL),
                    JOBQ_EIO);
        assert_error_contains("more than 1 row");
    }
    jobq__mysql_driver.close(handle);
}

/* Returns the number of statements that the server has received. */
static int64_t count_statements(MYSQL *client)
{
    return status_of(client, "Questions");
}

/* On MariaDB, reserving and settling a job take one statement each, even with a unique key. */
static void test_statements_per_job(void **state)
{
    /* The counts for reserving and for settling. MySQL needs more, because it has no compound
     * statements outside stored programs. */
    const int expected[2] = {is_mariadb() ? 1 : 5, is_mariadb() ? 1 : 4};
    MYSQL *client = connect_client(database);

    (void)state;
    for (int i = 0; i < 3; i++) { /* the first iteration warms up the connection */
        jobq_push item = job_item("a", "q");
        int64_t counts[3];

        item.unique = i == 2 ? TEXT("key") : item.unique;
        assert_int_equal(push_item(&item), 0);
        counts[0] = count_statements(client);
        reserve_one("w", "q", "a");
        counts[1] = count_statements(client);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
        counts[2] = count_statements(client);
        for (int k = 0; k < 2 && i; k++)
            assert_int_equal(counts[k + 1] - counts[k] - 1, expected[k]); /* minus SHOW STATUS */
    }
    mysql_close(client);
}

/* A worker record is deleted an hour after its lease expires, unless an exchange has it locked. */
static void test_expired_worker_records_are_deleted(void **state)
{
    static const char records[] = "SELECT COUNT(*) FROM jobqueue_worker WHERE id='w'";
    jobq_push item = job_item("later", "q");
    MYSQL *client;

    (void)state;
    begin_worker("w", 30000);
    client = connect_client(database);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_worker LOCK IN SHARE MODE");
    item.delay_ms = 60000; /* triggers a full maintenance pass */
    push_item(&item);
    shift(7200000);
    assert_int_equal(maintain_all().handled, 1);
    assert_int_equal(query_int(records), 1);
    close_client(client);
    item.id = TEXT("again");
    push_item(&item);
    shift(61000);
    assert_int_equal(maintain_all().handled, 1);
    assert_int_equal(query_int(records), 0);
}

/* Child process that blocks an exchange on job a and deletes the worker record meanwhile. */
static void delete_worker_during_exchange(int ready_fd)
{
    MYSQL *client = connect_client(database), *sweeper = connect_client(database);

    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_job WHERE id='a' FOR UPDATE");
    if (write(ready_fd, "x", 1) != 1)
        _exit(1);
    for (int i = 0; !has_lock_waiter(); i++)
        if (i > 2000)
            _exit(2);
    run_sql(sweeper, "DELETE FROM jobqueue_worker WHERE id='w'");
    run_sql(client, "COMMIT");
    mysql_close(sweeper);
    mysql_close(client);
    _exit(0);
}

/* If the worker record is deleted while an exchange is blocked, new reservations must belong to a
 * new record so that they can be rescued later. */
static void test_worker_record_deleted_during_exchange(void **state)
{
    const jobq_slice queue = TEXT("q");
    jobq_batch out = {0}, reserved = {0};
    jobq_settlement s;
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .settle = &s,
                       .settle_count = 1,
                       .queues = &queue,
                       .queue_count = 1,
                       .want = 1,
                       .out = &out};
    int fds[2], status = -1;
    char byte;
    pid_t pid;

    (void)state;
    push_job("a", "q");
    reserve_one("w", "q", "a");
    push_job("b", "q");
    s = settlement(got.first, JOBQ_OP_RETRY);
    assert_int_equal(pipe(fds), 0);
    pid = fork();
    if (pid == 0)
        delete_worker_during_exchange(fds[1]);
    close(fds[1]);
    assert_int_equal(read(fds[0], &byte, 1), 1);
    assert_ok(jobq__store_exchange(store, &x));
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    close(fds[0]);
    assert_int_equal(s.result, JOBQ_ELEASE);
    assert_int_equal(out.count, 1);
    assert_ok(jobq__store_list_reserved(store, TEXT("w"), &reserved));
    assert_int_equal(reserved.count, 1);
    assert_memory_equal(reserved.first->id.p, "b", 1);
    jobq__batch_free(&out);
    jobq__batch_free(&reserved);
    query_int("DELETE FROM jobqueue_job WHERE id='a'"); /* orphaned by this test */
}

/* Returns a sort key for the delivery order that the next test expects. */
static int delivery_order(const jobq_record *r)
{
    const int n = atoi((const char *)r->id.p + 2);

    assert_int_equal(r->queue.n, n % 2 ? 5 : 6);
    return (n % 2) * 1000 + (r->priority ? 0 : 500) + n;
}

/* rules C1, C3: exchanges over several queues respect order and limits, whether they need one
 * statement or several. */
static void test_order_and_limits_across_queues(void **state)
{
    enum { JOBS = 40, LARGE_ROUNDS = 2 }; /* these rounds reserve all jobs at once */
    static char ids[JOBS][16];
    const jobq_slice queues[] = {TEXT("second"), TEXT("first")};
    jobq_exchange x = {
        .worker = TEXT("w"), .lease_ms = 30000, .queues = queues, .queue_count = 2, .out = &got};

    (void)state;
    for (int round = 0; round < 4; round++) {
        size_t remaining = JOBS;

        for (int i = 0; i < JOBS; i++) {
            jobq_push item;

            snprintf(ids[i], sizeof(ids[i]), "%d-%02d", round, i);
            item = job_item(ids[i], i % 2 ? "first" : "second");
            item.priority = (uint8_t)(i % 4 == 0);
            assert_int_equal(push_item(&item), 0);
        }
        x.want = round < LARGE_ROUNDS ? 100 : 3;
        x.want_bytes = round == 3 ? 1 : 0;
        for (int last = -1; remaining > 0;) {
            jobq__batch_reset(&got);
            assert_ok(jobq__store_exchange(store, &x));
            assert_int_equal(got.count, round < LARGE_ROUNDS           ? JOBS
                                        : round == 3 || remaining == 1 ? 1
                                                                       : 3);
            assert_true(x.exhausted ? remaining == got.count : round >= LARGE_ROUNDS);
            for (const jobq_record *r = got.first; r; last = delivery_order(r), r = r->next)
                assert_true(delivery_order(r) > last);
            for (const jobq_record *r = got.first; r; r = r->next)
                assert_int_equal(settle_op("w", r, JOBQ_OP_DONE), 0);
            remaining -= got.count;
        }
    }
}

static void push_numbered_jobs(int first, int count)
{
    static jobq_push items[1000];
    static char ids[1000][16];

    for (int i = 0; i < count; i++) {
        snprintf(ids[i], sizeof(ids[i]), "job-%d", first + i);
        items[i] = job_item(ids[i], "q");
    }
    assert_ok(jobq__store_push(store, items, (size_t)count));
}

/* A job whose push commits late, or that is admitted, sorts before the jobs already reserved. */
static void test_job_with_an_old_position_is_reserved_next(void **state)
{
    MYSQL *client = connect_client(database);

    (void)state;
    push_numbered_jobs(0, 300);
    assert_int_equal(reserve_jobs("w", "q", 100), 100);
    run_sql(client, "UPDATE jobqueue_job SET available_at = 1 WHERE id = 'job-299'");
    mysql_close(client);
    assert_int_equal(reserve_jobs("w", "q", 100), 100);
    assert_memory_equal(got.first->id.p, "job-299", 7);
}

/* While a snapshot is open, InnoDB keeps the index entries of finished jobs. Reserving must not
 * read a page for each of them. */
static void test_open_snapshot_adds_few_page_reads(void **state)
{
    enum { FINISHED = 8000 };
    static const size_t batches[] = {1, 20, 20}; /* the fast path, and then the slow path */
    static const char pages[] = "Innodb_buffer_pool_read_requests";
    MYSQL *client = connect_client(database), *other = connect_client(database);

    (void)state;
    run_sql(client, "START TRANSACTION WITH CONSISTENT SNAPSHOT");
    for (int i = 0; i < FINISHED; i += 1000)
        push_numbered_jobs(i, 1000);
    run_sql(other, "DELETE FROM jobqueue_job");
    mysql_close(other);
    push_numbered_jobs(FINISHED, 1000);
    for (size_t i = 0; i < sizeof(batches) / sizeof(batches[0]); i++) {
        const int64_t before = global_status(pages);

        assert_int_equal(reserve_jobs("w", "q", batches[i]), batches[i]);
        assert_in_range(global_status(pages) - before, 0, FINISHED / 4);
    }
    close_client(client);
}

/* ---- executing generated statements on another connection ------------------------------------ */

static jobq_batch statements;
static char last_row[300]; /* last result row, with columns separated by spaces */

static void bind_param(MYSQL_BIND *bind, const jobq_param *p)
{
    if (p->type == JOBQ_PARAM_INT) {
        bind->buffer_type = MYSQL_TYPE_LONGLONG;
        bind->buffer = (void *)&p->integer;
    } else if (p->type == JOBQ_PARAM_NULL) {
        bind->buffer_type = MYSQL_TYPE_NULL;
    } else {
        bind->buffer_type = p->type == JOBQ_PARAM_TEXT ? MYSQL_TYPE_STRING : MYSQL_TYPE_BLOB;
        bind->buffer = (void *)p->bytes.p;
        bind->buffer_length = p->bytes.n;
    }
}

/* Returns NULL on success, or the server's error message. */
static const char *execute_statement(MYSQL *client, const jobq_statement *s)
{
    static char failed[300], columns[2][150];
    MYSQL_STMT *stmt = mysql_stmt_init(client);
    MYSQL_BIND in[20] = {0}, out[2] = {0};
    unsigned long lengths[2] = {0, 0};
    bool bad;

    for (size_t i = 0; i < s->param_count; i++)
        bind_param(&in[i], &s->params[i]);
    bad = mysql_stmt_prepare(stmt, s->text.p, s->text.n) || mysql_stmt_bind_param(stmt, in) ||
          mysql_stmt_execute(stmt);
    for (int i = 0; i < 2; i++) {
        out[i].buffer_type = MYSQL_TYPE_STRING;
        out[i].buffer = columns[i];
        out[i].buffer_length = sizeof(columns[i]);
        out[i].length = &lengths[i];
    }
    if (!bad && mysql_stmt_field_count(stmt) > 0)
        bad = mysql_stmt_bind_result(stmt, out) || mysql_stmt_store_result(stmt) ||
              mysql_stmt_fetch(stmt) != 0;
    if (!bad && mysql_stmt_more_results(stmt))
        bad = mysql_stmt_free_result(stmt) || mysql_stmt_next_result(stmt) > 0;
    snprintf(last_row, sizeof(last_row), "%.*s %.*s", (int)lengths[0], columns[0], (int)lengths[1],
             columns[1]);
    snprintf(failed, sizeof(failed), "%s", mysql_stmt_error(stmt));
    mysql_stmt_close(stmt);
    return bad ? failed : NULL;
}

static void run_in_transaction(const jobq_statement *statement, void (*meanwhile)(void),
                               bool commit)
{
    MYSQL *client = connect_client(NULL);
    const char *error;

    run_sql(client, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ");
    run_sql(client, "START TRANSACTION");
    error = execute_statement(client, statement);
    if (error)
        fail_msg("%s", error);
    if (meanwhile)
        meanwhile();
    run_sql(client, commit ? "COMMIT" : "ROLLBACK");
    mysql_close(client);
}

static void expect_finding(int severity, const char *expected)
{
    const char *reported = diagnose_findings(severity);

    if (!strstr(reported, expected))
        fail_msg("no finding \"%s\" in: %s", expected, reported);
}

/* ---- capacity -------------------------------------------------------------------------------- */

static void set_capacity(const char *queue, int64_t value)
{
    jobq_capacity_params l = {.queue = TEXT(queue), .value = value};

    assert_ok(jobq__store_capacity(store, &l));
}

/* Sleeps for longer than the driver caches queue capacities. */
static void expire_capacity_cache(void)
{
    usleep(20000);
}

/* rule B4: pushes notice when another process sets, changes or removes a capacity. */
static void test_capacity_set_by_another_client(void **state)
{
    jobq__store *other = open_other("jobqueue", database, "");
    jobq_capacity_params l = {.queue = TEXT("q"), .value = 2};
    jobq_push item = job_item("c", "q");

    (void)state;
    push_job("a", "q");
    push_job("b", "q");
    assert_ok(jobq__store_capacity(other, &l));
    expire_capacity_cache();
    assert_int_equal(push_item(&item), JOBQ_EFULL);
    push_job("free", "p");
    l.value = 3;
    assert_ok(jobq__store_capacity(other, &l));
    assert_int_equal(push_item(&item), 0);
    item.id = TEXT("d");
    assert_int_equal(push_item(&item), JOBQ_EFULL);
    l.value = 0;
    assert_ok(jobq__store_capacity(other, &l));
    expire_capacity_cache();
    assert_int_equal(push_item(&item), 0);
    jobq__store_free(other);
}

/* rules B4, B6: a successor counts towards the capacity, even if another process set that
 * capacity. */
static void test_successor_respects_capacity(void **state)
{
    jobq__store *other = open_other("jobqueue", database, "");
    jobq_capacity_params l = {.queue = TEXT("q"), .value = 1};
    jobq_push item = job_item("first", "q");

    (void)state;
    item.unique = TEXT("key");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    assert_int_equal(push_item(&item), 0);
    reserve_one("w", "q", "first");
    assert_ok(jobq__store_capacity(other, &l));
    item.id = TEXT("second");
    assert_int_equal(push_item(&item), JOBQ_EFULL);
    assert_null(find_job("second"));
    l.value = 2;
    assert_ok(jobq__store_capacity(other, &l));
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    jobq__store_free(other);
}

/* rule B4: a push to a queue without a capacity takes a single statement. */
static void test_unlimited_push_is_one_statement(void **state)
{
    MYSQL *client = connect_client(database);
    int64_t before;

    (void)state;
    set_capacity("limited", 5);
    for (int i = 0; i < 3; i++) { /* the first iterations warm up the connection */
        char id[16];

        expire_capacity_cache();
        before = count_statements(client);
        snprintf(id, sizeof(id), "job-%d", i);
        push_job(id, "q");
    }
    assert_int_equal(count_statements(client) - before - 1, 1);
    mysql_close(client);
}

enum { PUSHERS = 6, CAPACITY = 150 };

/* Child process that pushes single jobs or batches of seven until the queue is full. */
static void push_until_full(int process, bool in_batches)
{
    static char ids[7][32];
    jobq_push items[7];
    const size_t n = in_batches ? 7 : 1;
    int full = 0;

    store = contract_open(dsn);
    for (int k = 0; full < 3; k++) {
        for (size_t i = 0; i < n; i++) {
            snprintf(ids[i], sizeof(ids[i]), "%d-%d-%d-%zu", (int)getpid(), process, k, i);
            items[i] = job_item(ids[i], "q");
        }
        if (jobq__store_push(store, items, n) < 0)
            _exit(1);
        full += items[n - 1].result == JOBQ_EFULL;
    }
    jobq__store_free(store);
    _exit(0);
}

/* Fills the queue from several processes, kills one of them, and returns the final job count. */
static int64_t fill_queue_concurrently(bool in_batches)
{
    pid_t pids[PUSHERS];
    int status;

    for (int i = 0; i < PUSHERS; i++) {
        pids[i] = fork();
        if (pids[i] == 0)
            push_until_full(i, in_batches);
    }
    usleep(1000 *
           (unsigned)(query_int("SELECT COUNT(*) FROM jobqueue_job") % 97)); /* vary the timing */
    kill(pids[0], SIGKILL);
    for (int i = 0; i < PUSHERS; i++) {
        assert_int_equal(waitpid(pids[i], &status, 0), pids[i]);
        assert_true(status == 0 || i == 0);
    }
    wait_until(query_int("SELECT COUNT(*) FROM information_schema.processlist "
                         "WHERE user='jobqueue' AND id<>CONNECTION_ID()") <= 1,
               20); /* let in-flight pushes finish */
    return query_int("SELECT COUNT(*) FROM jobqueue_job WHERE queue='q'");
}

/* rule B4: the capacity is exceeded by at most one in-flight push or batch per other producer. The
 * queue is never reported as full too early. */
static void test_capacity_with_concurrent_producers(void **state)
{
    int64_t count;

    (void)state;
    set_capacity("q", CAPACITY);
    for (int round = 0; round < 4; round++) {
        const int in_flight = (PUSHERS - 1) * (round % 2 ? 7 : 1);

        count = fill_queue_concurrently(round % 2);
        if (count < CAPACITY || count > CAPACITY + in_flight)
            fail_msg("%lld jobs in round %d", (long long)count, round);
        assert_int_equal(count_jobs("q").ready, count);
        while (count_jobs("q").ready > CAPACITY - 40) {
            const jobq_record *r = reserve_jobs("w", "q", 1) ? got.first : NULL;

            assert_non_null(r);
            assert_int_equal(settle_op("w", r, JOBQ_OP_DONE), 0);
        }
    }
    assert_true(query_int("SELECT COUNT(*) FROM jobqueue_size_delta") <
                400); /* deltas are compacted */
}

/* ---- unique keys that replace ---------------------------------------------------------------- */

static int push_replacing(const char *id, const char *body)
{
    jobq_push item = job_item(id, "q");

    item.unique = TEXT("key");
    item.body = TEXT(body);
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    return push_item(&item);
}

/* Each end_* function ends a reserved job's ownership of its unique key in a different way. */
static void end_done(jobq_record *r)
{
    assert_int_equal(settle_op("w", r, JOBQ_OP_DONE), 0);
}

static void end_in_batch(jobq_record *r)
{
    jobq_settlement s[20];
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = s, .settle_count = 20};
    static char ids[19][16];

    for (int i = 0; i < 20; i++)
        s[i] = settlement(r, JOBQ_OP_DONE);
    for (int i = 0; i < 19; i++) {
        snprintf(ids[i], sizeof(ids[i]), "with-%d", i);
        push_job(ids[i], "r");
    }
    assert_int_equal(reserve_jobs("w", "r", 19), 19);
    r = got.first;
    for (int i = 0; i < 19; i++, r = r->next)
        s[i] = settlement(r, JOBQ_OP_DONE);
    assert_ok(jobq__store_exchange(store, &x));
    assert_int_equal(s[19].result, 0);
}

static void end_retained(jobq_record *r)
{
    jobq_settlement s = settlement(r, JOBQ_OP_DONE);

    s.keep_ms = 60000;
    assert_int_equal(settle_with("w", &s), 0);
}

static void end_dead(jobq_record *r)
{
    assert_int_equal(settle_op("w", r, JOBQ_OP_DEAD), 0);
}

static void end_key_released(jobq_record *r)
{
    assert_int_equal(settle_op("w", r, JOBQ_OP_FREE_KEY), 0);
    assert_int_equal(settle_op("w", r, JOBQ_OP_FREE_KEY), 0); /* the operation is idempotent */
}

static void end_cancelled(jobq_record *r)
{
    char id[16];

    snprintf(id, sizeof(id), "%s", (const char *)r->id.p);
    assert_int_equal(settle_op("w", r, JOBQ_OP_RETRY), 0);
    assert_int_equal(cancel_one(id), 0);
}

/* Clears the oldest job, which is the one that owns the key. */
static void end_cleared(jobq_record *r)
{
    jobq_clear_params c = {.queue = TEXT("q"), .limit = 1};

    assert_int_equal(settle_op("w", r, JOBQ_OP_REQUEUE), 0);
    assert_ok(jobq__store_clear(store, &c));
    assert_int_equal(c.cleared, 1);
}

static void end_in_transaction(jobq_record *r)
{
    jobq_settlement s = settlement(r, JOBQ_OP_DONE);
    jobq_tx_params request = {.worker = TEXT("w"), .done = &s, .out = &statements};
    MYSQL *client = connect_client(database);

    jobq__batch_reset(&statements);
    assert_ok(jobq__store_tx_statement(store, &request));
    assert_null(execute_statement(client, &request.statement));
    mysql_close(client);
}

/* rule B6: however the key's owner ends, the successor atomically takes over the key and keeps its
 * own due time. The next push treats it as the owner. */
static void test_successor_always_inherits_key(void **state)
{
    static void (*const ends[])(jobq_record *) = {end_done,    end_in_batch,      end_retained,
                                                  end_dead,    end_key_released,  end_cancelled,
                                                  end_cleared, end_in_transaction};
    enum { ENDS = sizeof(ends) / sizeof(ends[0]) };

    (void)state;
    begin_worker("w", 60000);
    for (int i = 0; i < ENDS; i++) {
        char first[16], second[16];

        snprintf(first, sizeof(first), "first-%d", i);
        snprintf(second, sizeof(second), "second-%d", i);
        assert_int_equal(push_replacing(first, "1"), 0);
        reserve_one("w", "q", first);
        assert_int_equal(push_replacing(second, "2"), ITEM_REPLACED);
        assert_int_equal(push_replacing("third", "3"), ITEM_REPLACED);
        ends[i](got.first);
        check_job_states();
        assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_job WHERE state_or_worker=5"), 0);
        assert_int_equal(push_replacing("fourth", "4"), ITEM_REPLACED);
        maintain_all();
        assert_memory_equal(reserve_one("w", "q", second)->body.p, "4", 1);
        end_done(got.first);
    }
    assert_string_equal(audit_orphans("q"), "");
}

/* Child process that replaces the same job 120 times. */
static void debounce(int process)
{
    char id[32], body[32];
    jobq_push item;

    store = contract_open(dsn);
    for (int k = 0; k < 120; k++) {
        snprintf(id, sizeof(id), "%d-%03d", process, k);
        snprintf(body, sizeof(body), "%d-%03d", process, k);
        item = job_item(id, "q");
        item.unique = TEXT("key");
        item.body = TEXT(body);
        item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
        if (jobq__store_push(store, &item, 1) < 0 || item.result < 0) {
            fprintf(stderr, "%d %s\n", item.result, jobq_error_message(jobq_error_last()));
            _exit(1);
        }
    }
    jobq__store_free(store);
    _exit(0);
}

/* rule B6: each producer's last push is either executed or replaced by a later push. No successor
 * is left waiting for a key that has no owner. */
static void test_last_debounced_push_is_never_lost(void **state)
{
    enum { PROCESSES = 3 };
    pid_t pids[PROCESSES];
    char last[32] = "";
    int running_count = PROCESSES, ran = 0, status;

    (void)state;
    begin_worker("w", 60000);
    for (int i = 0; i < PROCESSES; i++) {
        pids[i] = fork();
        if (pids[i] == 0)
            debounce(i);
    }
    for (bool more = true; running_count > 0 || more;) {
        more = reserve_jobs("w", "q", 1) > 0;
        if (more) {
            snprintf(last, sizeof(last), "%.*s", (int)got.first->body.n,
                     (const char *)got.first->body.p);
            assert_int_equal(settle_op("w", got.first, ran++ % 3 ? JOBQ_OP_DONE : JOBQ_OP_DEAD), 0);
        }
        maintain_all();
        for (int i = 0; i < PROCESSES; i++)
            if (pids[i] && waitpid(pids[i], &status, WNOHANG) == pids[i]) {
                assert_int_equal(status, 0);
                pids[i] = 0;
                running_count--;
                more = true;
            }
    }
    assert_true(ran > 1);
    /* The body is "PROCESS-NNN", and 119 is the last push of each process. */
    assert_string_equal(last + 2, "119");
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_job WHERE state_or_worker<>4"), 0);
}

/* Child process that replaces the same job until it is killed. */
static void replace_continuously(int process)
{
    char id[32];

    store = contract_open(dsn);
    for (int k = 0;; k++) {
        jobq_push item;

        snprintf(id, sizeof(id), "%d-%d", process, k);
        item = job_item(id, "q");
        item.unique = TEXT("key");
        item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
        item.delay_ms = 10;
        item.max_wait_ms = 200;
        if (jobq__store_push(store, &item, 1) < 0 || item.result < 0)
            _exit(1);
    }
}

/* rules B6, C6: continuous replacement must not starve a job. It is reserved soon after max_wait,
 * even though workers skip locked rows. */
static void test_replacement_does_not_starve_job(void **state)
{
    enum { PROCESSES = 3, SOON_MS = 5000 };
    pid_t pids[PROCESSES];

    (void)state;
    begin_worker("w", 60000);
    for (int i = 0; i < PROCESSES; i++) {
        pids[i] = fork();
        if (pids[i] == 0)
            replace_continuously(i);
    }
    for (int runs = 0; runs < 8; runs++) {
        int64_t late_ms;

        /* The first condition is always true. It runs maintenance before each poll. */
        wait_until(maintain_all().handled + 1 > 0 && reserve_jobs("w", "q", 1) == 1, 30);
        late_ms = store_now() - got.first->deadline_base_ms - 200;
        if (late_ms > SOON_MS)
            fail_msg("started %lld ms after it was due", (long long)late_ms);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    }
    for (int i = 0; i < PROCESSES; i++) {
        assert_int_equal(waitpid(pids[i], NULL, WNOHANG), 0);
        kill(pids[i], SIGKILL);
        waitpid(pids[i], NULL, 0);
    }
}

/* rule B6: maintenance promotes a successor whose key owner was deleted outside the library. */
static void test_orphaned_successor_is_promoted(void **state)
{
    MYSQL *client;

    (void)state;
    begin_worker("w", 60000);
    assert_int_equal(push_replacing("first", "1"), 0);
    reserve_one("w", "q", "first");
    assert_int_equal(push_replacing("second", "2"), ITEM_REPLACED);
    client = connect_client(database);
    run_sql(client, "DELETE FROM jobqueue_job WHERE id='first'");
    assert_string_equal(audit_orphans("q"), "second/0 ");
    maintain_all();
    assert_string_equal(audit_orphans("q"), "");
    reserve_one("w", "q", "second");
    mysql_close(client);
}

/* ---- retention ------------------------------------------------------------------------------- */

/* rule N7: an oversized result fails only its own settlement, and the job stays reserved. */
static void test_oversized_result_is_rejected(void **state)
{
    enum { SIZE = 17 << 20 };
    char *body = calloc(1, SIZE);
    jobq_settlement s[2];
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = s, .settle_count = 2};

    (void)state;
    execute("SET GLOBAL max_allowed_packet=16777216");
    push_job("a", "q");
    push_job("b", "q");
    begin_worker("w", 60000);
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    s[0] = settlement(got.first, JOBQ_OP_DONE);
    s[1] = settlement(got.last, JOBQ_OP_DONE);
    s[0].keep_ms = s[1].keep_ms = 60000;
    s[0].stored_result = jobq__slice(body, SIZE);
    s[1].stored_result = TEXT("small");
    assert_ok(jobq__store_exchange(store, &x));
    assert_int_equal(s[0].result, JOBQ_EINVAL);
    assert_int_equal(s[1].result, 0);
    assert_int_equal(find_job("a")->state, JOBQ__SQL_RESERVED);
    s[0].stored_result.n = 12 << 20;
    assert_int_equal(settle_with("w", s), 0);
    assert_int_equal(find_job("a")->stored_result.n, 12 << 20);
    free(body);
}

/* A random workload leaves no rows behind. */
static void test_traffic_leaves_no_rows(void **state)
{
    const char *seed = getenv("JOBQUEUE_TEST_SEED");

    (void)state;
    run_random_workload(seed ? (unsigned)atoi(seed) : 7, 600);
    pass_time(100000, 100000);
    maintain_all();
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_job"), 0);
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_expiry"), 0);
    assert_true(query_int("SELECT COUNT(*) FROM jobqueue_size_delta") <= 200);
}

/* rule N1: metrics are retained for one day. */
static void test_metrics_expire_after_a_day(void **state)
{
    const int64_t current_minute = store_now() / 60000;
    jobq_metrics_record recorded[] = {
        {.queue = TEXT("q"), .minute = current_minute - 1441, .counts = {1}},
        {.queue = TEXT("q"), .minute = current_minute - 1439, .counts = {2}},
        {.queue = TEXT("q"), .minute = current_minute, .counts = {3}}};
    jobq_read_metrics_params m = {.queue = TEXT("q"), .out = &statements};

    (void)state;
    assert_ok(jobq__store_add_metrics(store, recorded, 3));
    jobq__batch_reset(&statements);
    assert_ok(jobq__store_read_metrics(store, &m));
    assert_int_equal(m.records->counts[0], 2);
    assert_int_equal(m.records->next->counts[0], 3);
    assert_null(m.records->next->next);
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_metric"), 2);
}

/* rule F4: maintenance deletes expired jobs in bounded batches and leaves other jobs alone. */
static void test_expired_jobs_deleted_in_batches(void **state)
{
    enum { DEAD = 30 };
    jobq_maintenance m = {.limit = 8, .allow_rescue = true, .stalls_per_crash = 10};
    jobq_cancel_params c = {.id = TEXT("waiting"), .reason = REASON_CANCELLED, .keep_ms = 20000};
    char id[16];

    (void)state;
    begin_worker("w", 3600000);
    for (int i = 0; i < DEAD; i++) {
        jobq_settlement s;

        snprintf(id, sizeof(id), "dead-%02d", i);
        push_job(id, "q");
        s = settlement(reserve_one("w", "q", id), JOBQ_OP_DEAD);
        s.keep_ms = i < DEAD / 2 ? 10000 : 0;
        assert_int_equal(settle_with("w", &s), 0);
    }
    push_job("waiting", "q");
    assert_ok(jobq__store_cancel(store, &c));
    assert_int_equal(find_job("waiting")->keep_until_ms, find_job("waiting")->died_at_ms + 20000);
    assert_int_equal(
        update_dead_job(store, JOBQ_UPDATE_DEAD_DELETE, "dead-00", /* dry_run */ false), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DEAD_RETRY, "dead-01", /* dry_run */ false),
                     0);
    {
        char sql[200];

        snprintf(sql, sizeof(sql), "DELETE FROM %s.jobqueue_job WHERE id='dead-02'", database);
        execute(sql); /* the dangling expiry row must not cause an endless loop */
    }
    shift(11000);
    assert_ok(jobq__store_maintain(store, &m));
    assert_int_equal(m.handled, 8);
    assert_true(m.more);
    while (m.more)
        assert_ok(jobq__store_maintain(store, &m));
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_job WHERE state_or_worker=4"),
                     DEAD / 2 + 1);
    assert_non_null(find_job("dead-01"));
    assert_true(m.next_due_ms > m.now_ms && m.next_due_ms <= m.now_ms + 10000);
    shift(10000);
    assert_int_equal(maintain_all().handled, 1);
    assert_null(find_job("waiting"));
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_expiry"), 0);
}

/* ---- guards ---------------------------------------------------------------------------------- */

static int push_guarded(const char *id, const char *sql, const jobq_param *params, size_t n)
{
    const jobq_statement guard = {.text = TEXT(sql), .params = params, .param_count = n};
    jobq_push item = job_item(id, "q");
    int rc;

    item.guard = &guard;
    rc = jobq__store_push(store, &item, 1);
    return rc < 0 ? rc : item.result;
}

/* rule B7: guard parameters keep their types, and results are converted to booleans as
 * specified. */
static void test_guard_parameters_and_results(void **state)
{
    static const struct {
        const char *sql;
        bool is_true;
    } rows[] = {{"SELECT 1", true},
                {"SELECT 0", false},
                {"SELECT NULL", false},
                {"SELECT ''", false},
                {"SELECT '0'", true},
                {"SELECT 0.00", false},
                {"SELECT 0.5", true},
                {"SELECT 0e0", false},
                {"SELECT 1e-3", true},
                {"SELECT SUM(0)", false},
                {"SELECT 1 FROM jobqueue_job WHERE 1=0", false},
                {"(SELECT 2)", true},
                {"WITH x AS (SELECT 3 AS n) SELECT n FROM x", true},
                {"/* why */ SELECT 1", true}};
    const jobq_param params[] = {{.type = JOBQ_PARAM_INT, .integer = INT64_MIN},
                                 {.type = JOBQ_PARAM_DOUBLE, .real = 0.1},
                                 {.type = JOBQ_PARAM_TEXT, .bytes = TEXT("m\xc3\xa4il")},
                                 {.type = JOBQ_PARAM_BYTES, .bytes = {"\xff\0x", 3}},
                                 {.type = JOBQ_PARAM_NULL},
                                 {.type = JOBQ_PARAM_TEXT, .bytes = {"", 0}}};
    char id[16];

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        snprintf(id, sizeof(id), "job-%zu", i);
        if (push_guarded(id, rows[i].sql, NULL, 0) != (rows[i].is_true ? 0 : JOBQ_EGUARD))
            fail_msg("%s", rows[i].sql);
        assert_int_equal(find_job(id) != NULL, rows[i].is_true);
    }
    assert_int_equal(push_guarded("values",
                                  "SELECT ?=-9223372036854775808 AND ?=0.1e0 AND "
                                  "CHAR_LENGTH(?)=4 AND HEX(?)='FF0078' AND ? IS NULL AND ?=''",
                                  params, 6),
                     0);
    assert_int_equal(push_guarded("few", "SELECT ? AND ?", params, 1), JOBQ_EINVAL);
    assert_error_contains("takes 2 values, got 1");
    assert_int_equal(push_guarded("ddl", "DROP TABLE jobqueue_job", NULL, 0), JOBQ_EINVAL);
    assert_error_contains("SELECT, WITH, VALUES");
    assert_int_equal(push_guarded("two", "SELECT 1; DELETE FROM jobqueue_job", NULL, 0),
                     JOBQ_EINVAL);
    assert_int_equal(push_guarded("none", "SELECT x FROM no_such_table", NULL, 0), JOBQ_EINVAL);
    assert_error_contains("the guard failed");
    assert_error_contains("no_such_table");
    assert_null(strstr(jobq_error_message(jobq_error_last()), "migrate"));
    assert_null(find_job("none"));
    assert_int_equal(push_guarded("more", "SELECT (SELECT 1 UNION SELECT 2)", NULL, 0),
                     JOBQ_EINVAL);
}

/* rule B7: a locale with a decimal comma does not affect guards. */
static void test_values_in_a_comma_locale(void **state)
{
    if (!jobq_test_comma_locale())
        skip();
    test_guard_parameters_and_results(state);
    setlocale(LC_ALL, "C");
}

/* Child process that pushes until the guard has rejected two jobs. */
static void push_until_guard_rejects(int process)
{
    char id[32];
    int rejected = 0;

    store = contract_open(dsn);
    for (int k = 0; rejected < 2; k++) {
        int rc;

        snprintf(id, sizeof(id), "%d-%d", process, k);
        rc = push_guarded(id, "SELECT COUNT(*)<10 FROM jobqueue_job WHERE queue='q'", NULL, 0);
        if (rc < 0 && rc != JOBQ_EGUARD && rc != JOBQ_EBUSY)
            _exit(1);
        rejected += rc == JOBQ_EGUARD;
    }
    jobq__store_free(store);
    _exit(0);
}

/* Rule B7. */
static void test_guard_within_a_batch(void **state)
{
    (void)state;
    expect_guard_sees_its_batch("jobqueue_jobs");
}

/* rule B7: evaluating the guard and storing the job are atomic. */
static void test_guard_and_push_are_atomic(void **state)
{
    pid_t pids[4];
    int status;

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    for (int i = 0; i < 4; i++) {
        pids[i] = fork();
        if (pids[i] == 0)
            push_until_guard_rejects(i);
    }
    for (int i = 0; i < 4; i++) {
        assert_int_equal(waitpid(pids[i], &status, 0), pids[i]);
        assert_int_equal(status, 0);
    }
    assert_int_equal(count_jobs("q").ready, 10);
}

/* ---- fenced statements ----------------------------------------------------------------------- */

static int run_fenced(const jobq_record *r, const char *worker, const char *sql,
                      const jobq_param *params, size_t n, jobq_param *value)
{
    jobq_fenced_params e = {.worker = TEXT(worker),
                            .id = r->id,
                            .queue = TEXT("q"),
                            .token = r->token,
                            .statement = {.text = TEXT(sql), .params = params, .param_count = n},
                            .out = &statements};
    int rc;

    jobq__batch_reset(&statements);
    rc = jobq__store_execute_fenced(store, &e);
    if (value)
        *value = e.value;
    return rc < 0 ? rc : e.result;
}

/* rule O1: a fenced statement runs only with the current lease token, and is rolled back on
 * failure. */
static void test_fenced_statement_needs_the_lease(void **state)
{
    const jobq_param n = {.type = JOBQ_PARAM_INT, .integer = 7};
    jobq_batch first = {0};
    jobq_record old;
    jobq_param value;
    char sql[200];

    (void)state;
    push_job("a", "q");
    snprintf(sql, sizeof(sql), "CREATE TABLE %s.work(n INT PRIMARY KEY, t VARCHAR(9))", database);
    execute(sql);
    begin_worker("w", 30000);
    begin_worker("v", 30000);
    old = *reserve_one("w", "q", "a");
    old.id = jobq_batch_copy(&first, old.id.p, old.id.n);
    assert_int_equal(run_fenced(&old, "w", "INSERT INTO work(n) VALUES(?)", &n, 1, &value), 0);
    assert_int_equal(value.type, JOBQ_PARAM_INT);
    assert_int_equal(value.integer, 1);
    assert_int_equal(run_fenced(&old, "v", "INSERT INTO work(n) VALUES(8)", NULL, 0, NULL),
                     JOBQ_ELEASE);
    /* A statement that fails after inserting some rows is rolled back completely. */
    assert_int_equal(
        run_fenced(&old, "w", "INSERT INTO work(n) VALUES(9), (10), (7)", NULL, 0, NULL),
        JOBQ_EINVAL);
    assert_error_contains("the fenced statement failed");
    assert_int_equal(run_fenced(&old, "w", "ALTER TABLE work ADD COLUMN x INT", NULL, 0, NULL),
                     JOBQ_EINVAL);
    assert_int_equal(settle_op("w", &old, JOBQ_OP_RETRY), 0);
    assert_int_equal(run_fenced(&old, "w", "INSERT INTO work(n) VALUES(11)", NULL, 0, NULL),
                     JOBQ_ELEASE);
    reserve_one("w", "q", "a");
    assert_int_equal(run_fenced(&old, "w", "INSERT INTO work(n) VALUES(12)", NULL, 0, NULL),
                     JOBQ_ELEASE);
    assert_int_equal(run_fenced(got.first, "w", "UPDATE work SET t='x' WHERE n=?", &n, 1, &value),
                     0);
    assert_int_equal(value.integer, 1);
    assert_int_equal(run_fenced(got.first, "w", "SELECT t, n FROM work", NULL, 0, &value), 0);
    assert_int_equal(value.type, JOBQ_PARAM_TEXT);
    assert_memory_equal(value.bytes.p, "x", 2);
    assert_int_equal(query_int("SELECT GROUP_CONCAT(n) FROM work"), 7);
    jobq__batch_free(&first);
}

/* rule O1: a fenced statement may call a procedure. If that ends the transaction, the driver
 * reports an error and does not reuse the session state. */
static void test_fenced_statement_calls_procedure(void **state)
{
    MYSQL *client;
    jobq_param value;

    (void)state;
    push_job("a", "q");
    client = connect_client(database);
    run_sql(client, "CREATE TABLE work(n INT)");
    run_sql(client, "CREATE PROCEDURE good(x INT) BEGIN INSERT INTO work VALUES(x); SELECT x+1; "
                    "SELECT 'more'; END");
    run_sql(client, "CREATE PROCEDURE bad() BEGIN COMMIT; INSERT INTO work VALUES(99); "
                    "SET autocommit=0; END");
    begin_worker("w", 30000);
    reserve_one("w", "q", "a");
    assert_int_equal(run_fenced(got.first, "w", "CALL good(5)", NULL, 0, &value), 0);
    assert_int_equal(value.integer, 6);
    assert_int_equal(run_fenced(got.first, "w", "CALL bad()", NULL, 0, NULL), JOBQ_EINVAL);
    assert_error_contains("ended its transaction");
    push_job("b", "q");
    assert_int_equal(query_int_on(client, "SELECT COUNT(*) FROM jobqueue_job"), 2);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    mysql_close(client);
}

/* rule O1: another connection cannot settle a job while its fenced statement is running. */
static void test_fenced_statement_blocks_settlement(void **state)
{
    MYSQL *client;
    jobq__store *other = open_other("jobqueue", database, "read_timeout=2");
    jobq_settlement s;
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = &s, .settle_count = 1};
    pid_t pid;
    int status;

    (void)state;
    push_job("a", "q");
    client = connect_client(database);
    run_sql(client, "CREATE TABLE work(n INT)");
    begin_worker("w", 30000);
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    pid = fork();
    if (pid == 0) {
        store = contract_open(dsn);
        _exit(run_fenced(got.first, "w", "INSERT INTO work SELECT SLEEP(3)", NULL, 0, NULL) != 0);
    }
    wait_until(query_int_on(client, "SELECT COUNT(*) FROM information_schema.processlist "
                                    "WHERE state='User sleep'") == 1,
               10);
    assert_code(jobq__store_exchange(other, &x), JOBQ_EBUSY);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    assert_ok(jobq__store_exchange(other, &x));
    assert_int_equal(s.result, 0);
    assert_int_equal(query_int_on(client, "SELECT COUNT(*) FROM work"), 1);
    mysql_close(client);
    jobq__store_free(other);
}

/* ---- the application's own transactions ------------------------------------------------------ */

static const char *push_by_statement(MYSQL *client, jobq_push *item)
{
    jobq_tx_params r = {.push = item, .out = &statements};
    const char *failed;

    jobq__batch_reset(&statements);
    assert_ok(jobq__store_tx_statement(store, &r));
    failed = execute_statement(client, &r.statement);
    return failed ? failed : last_row;
}

/* rule B8: checks every result of a transactional push at the given isolation level. */
static void push_in_a_transaction(const char *isolation)
{
    jobq_push item = job_item("a", "q");
    MYSQL *client = connect_client(NULL); /* no default database */
    char sql[100];

    snprintf(sql, sizeof(sql), "SET SESSION TRANSACTION ISOLATION LEVEL %s", isolation);
    run_sql(client, sql);
    item.unique = TEXT("key");
    item.delay_ms = 60000;
    item.body = (jobq_slice){"\xff\0\x80'\\", 5};
    run_sql(client, "START TRANSACTION");
    assert_string_equal(push_by_statement(client, &item), "a stored");
    assert_null(find_job("a"));
    run_sql(client, "ROLLBACK");
    assert_null(find_job("a"));
    run_sql(client, "START TRANSACTION");
    assert_string_equal(push_by_statement(client, &item), "a stored");
    item.id = TEXT("b");
    assert_string_equal(push_by_statement(client, &item), "a conflict");
    item.on_duplicate = JOBQ_DUPLICATE_ERROR;
    assert_string_equal(push_by_statement(client, &item), "a duplicate");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    item.delay_ms = 30000;
    assert_string_equal(push_by_statement(client, &item), "a replaced");
    item = job_item("c", "full");
    assert_string_equal(push_by_statement(client, &item), "c full");
    item = job_item("d", "q");
    assert_string_equal(push_by_statement(client, &item), "d stored");
    assert_string_equal(push_by_statement(client, &item), "d duplicate");
    item.idempotent = true;
    assert_string_equal(push_by_statement(client, &item), "d conflict");
    run_sql(client, "COMMIT");
    mysql_close(client);
    assert_int_equal(find_job("a")->state, JOBQ__SQL_DELAYED);
    assert_true(find_job("a")->available_at_ms < store_now() + 40000);
    assert_memory_equal(find_job("a")->body.p, "\xff\0\x80'\\", 5);
    assert_null(find_job("b"));
    assert_null(find_job("c"));
    assert_int_equal(settle_op("w", reserve_one("w", "q", "d"), JOBQ_OP_DONE), 0);
    assert_int_equal(cancel_one("a"), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DEAD_DELETE, "a", /* dry_run */ false), 0);
}

/* Checks whether the push statement starts with SELECT (the function) or CALL (the procedure). */
static void assert_push_verb(const char *verb)
{
    jobq_push item = job_item("unused", "q");
    jobq_tx_params r = {.push = &item, .out = &statements};

    jobq__store_disconnect(store); /* the driver chooses the form once per connection */
    assert_ok(jobq__store_tx_statement(store, &r));
    assert_memory_equal(r.statement.text.p, verb, strlen(verb));
}

/* Rule B8. */
static void test_push_in_a_transaction(void **state)
{
    static const char *const isolations[] = {"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE",
                                             "READ UNCOMMITTED"};

    (void)state;
    push_job("first", "full");
    set_capacity("full", 1);
    for (size_t i = 0; i < sizeof(isolations) / sizeof(isolations[0]); i++)
        push_in_a_transaction(isolations[i]);
}

/* rule B8: a push creates a successor while the key's owner is running. The caller tests this with
 * no capacity, a removed capacity and spare capacity. */
static void replace_in_a_transaction(MYSQL *client)
{
    jobq_push item = job_item("a", "q");

    item.unique = TEXT("key");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    item.delay_ms = 60000;
    item.max_wait_ms = 100000;
    run_sql(client, "START TRANSACTION");
    assert_string_equal(push_by_statement(client, &item), "a stored");
    item.id = TEXT("b");
    item.body = TEXT("later");
    item.delay_ms = 90000000;
    assert_string_equal(push_by_statement(client, &item), "a replaced");
    run_sql(client, "COMMIT");
    assert_memory_equal(find_job("a")->body.p, "later", 5);
    assert_true(find_job("a")->available_at_ms <= find_job("a")->enqueued_at_ms + 100000);
    item.delay_ms = 0;
    assert_string_equal(push_by_statement(client, &item), "a replaced");
    reserve_one("w", "q", "a");
    run_sql(client, "START TRANSACTION");
    assert_string_equal(push_by_statement(client, &item), "b replaced");
    run_sql(client, "ROLLBACK");
    assert_null(find_job("b"));
    run_sql(client, "START TRANSACTION");
    assert_string_equal(push_by_statement(client, &item), "b replaced");
    item.id = TEXT("c");
    item.body = TEXT("last");
    assert_string_equal(push_by_statement(client, &item), "b replaced");
    run_sql(client, "COMMIT");
    assert_null(find_job("c"));
    assert_int_equal(count_jobs("q").delayed, 1);
    assert_string_equal(audit_orphans("q"), "");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    maintain_all();
    assert_memory_equal(reserve_one("w", "q", "b")->body.p, "last", 4);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
}

/* Rule B8. */
static void test_replace_in_a_transaction(void **state)
{
    MYSQL *client;

    (void)state;
    begin_worker("w", 3600000);
    client = connect_client(NULL);
    replace_in_a_transaction(client);
    set_capacity("q", 0);
    replace_in_a_transaction(client);
    set_capacity("q", 2);
    replace_in_a_transaction(client);
    mysql_close(client);
}

/* With snapshot isolation (the default since MariaDB 11.6.2), locking a row that changed after the
 * snapshot fails, and the application must retry its transaction. */
static bool isolate_snapshots(MYSQL *client, bool on)
{
    if (query_int_on(client, "SHOW VARIABLES LIKE 'innodb_snapshot_isolation'") < 0)
        return !on;
    run_sql(client, on ? "SET SESSION innodb_snapshot_isolation=1"
                       : "SET SESSION innodb_snapshot_isolation=0");
    return true;
}

static void push_under_old_snapshot(bool isolated)
{
    jobq_push item = job_item("new", "q");
    MYSQL *client = connect_client(database);

    if (!isolate_snapshots(client, isolated)) {
        mysql_close(client);
        return;
    }
    item.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    run_sql(client, "START TRANSACTION WITH CONSISTENT SNAPSHOT");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "new"), JOBQ_OP_DONE), 0);
    item.id = TEXT("next");
    assert_string_equal(push_by_statement(client, &item), "next stored");
    run_sql(client, "COMMIT");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "next"), JOBQ_OP_DONE), 0);
    run_sql(client, "START TRANSACTION WITH CONSISTENT SNAPSHOT");
    assert_int_equal(push_item(&item), 0);
    item.id = TEXT("later");
    if (isolated) {
        const char *result = push_by_statement(client, &item);

        if (!strstr(result, "Record has changed"))
            fail_msg("expected a snapshot conflict, got: %s", result);
        run_sql(client, "ROLLBACK");
        run_sql(client, "START TRANSACTION WITH CONSISTENT SNAPSHOT");
    }
    assert_string_equal(push_by_statement(client, &item), "next conflict");
    run_sql(client, "COMMIT");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "next"), JOBQ_OP_DONE), 0);
    mysql_close(client);
}

/* rule B8: uniqueness is correct even if the key was acquired or released after the snapshot. */
static void test_unique_key_holds_with_an_old_snapshot(void **state)
{
    (void)state;
    push_under_old_snapshot(/* isolated */ false);
    push_under_old_snapshot(/* isolated */ true);
}

/* rule K2: after a snapshot conflict, the driver turns the setting off and retries. A real conflict
 * needs a race within one statement, so a trigger raises its error while the setting is on. */
static void test_snapshot_conflict_turns_isolation_off(void **state)
{
    jobq_push item = job_item("b", "q");
    int rc;

    (void)state;
    if (query_int("SHOW VARIABLES LIKE 'innodb_snapshot_isolation'") < 0)
        skip();
    push_job("a", "q");
    query_int("CREATE TRIGGER conflict BEFORE INSERT ON jobqueue_job FOR EACH ROW "
              "IF @@session.innodb_snapshot_isolation THEN "
              "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1020; END IF");
    execute("SET GLOBAL innodb_snapshot_isolation=ON");
    jobq__store_disconnect(store);
    rc = jobq__store_push(store, &item, 1);
    execute("SET GLOBAL innodb_snapshot_isolation=DEFAULT");
    assert_ok(rc);
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_job"), 2);
}

/* rule B8: an uncommitted push is invisible and blocks no other client, even if it found its
 * unique key in use. */
static void test_does_not_block_others(void **state)
{
    jobq_push item = job_item("owner", "q");
    int64_t start_ms = jobq__clock_mono_ms();
    MYSQL *client;

    (void)state;
    item.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    client = connect_client(NULL);
    run_sql(client, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED");
    run_sql(client, "START TRANSACTION");
    item.id = TEXT("other");
    assert_string_equal(push_by_statement(client, &item), "owner conflict");
    item = job_item("free", "q");
    assert_string_equal(push_by_statement(client, &item), "free stored");
    settle_op("w", reserve_one("w", "q", "owner"), JOBQ_OP_DONE);
    set_capacity("q", 5);
    assert_int_equal(count_jobs("q").ready, 0);
    run_write_operations();
    assert_true(jobq__clock_mono_ms() - start_ms < 8000);
    run_sql(client, "COMMIT");
    mysql_close(client);
    reserve_one("w", "q", "free");
}

/* rule O1: the application's writes and the job's completion commit atomically. */
static void test_done_in_a_transaction(void **state)
{
    jobq_settlement s;
    jobq_tx_params r = {.worker = TEXT("w"), .done = &s, .out = &statements};
    jobq_batch out = {0};
    MYSQL *client;

    (void)state;
    push_job("a", "q");
    begin_worker("w", 30000);
    for (int i = 0; i < 10; i++) {
        s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_RETRY);
        s.history = TEXT(i ? "later" : "first");
        assert_int_equal(settle_with("w", &s), 0);
    }
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    s.keep_ms = 60000;
    s.stored_result = TEXT("result");
    /* A tombstone is a done job that is kept without its body. */
    s.keep_tombstone = true;
    s.history = TEXT("eleventh");
    r.out = &out;
    assert_ok(jobq__store_tx_statement(store, &r));
    client = connect_client(database);
    run_sql(client, "CREATE TABLE work(n INT)");
    run_sql(client, "START TRANSACTION");
    run_sql(client, "INSERT INTO work VALUES(1)");
    assert_null(execute_statement(client, &r.statement));
    run_sql(client, "ROLLBACK");
    assert_int_equal(find_job("a")->state, JOBQ__SQL_RESERVED);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "INSERT INTO work VALUES(2)");
    assert_null(execute_statement(client, &r.statement));
    run_sql(client, "COMMIT");
    assert_int_equal(find_job("a")->state, JOBQ__SQL_DONE);
    assert_memory_equal(find_job("a")->stored_result.p, "result", 6);
    assert_int_equal(find_job("a")->body.n, 0);
    assert_true(find_job("a")->keep_until_ms > store_now());
    assert_int_equal(find_job("a")->history_count, 10);
    assert_memory_equal(find_job("a")->history[0].p, "later", 5);
    assert_memory_equal(find_job("a")->history[9].p, "eleventh", 8);
    assert_int_equal(settle_with("w", &s), JOBQ_ELEASE);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "INSERT INTO work VALUES(3)");
    assert_non_null(
        strstr(execute_statement(client, &r.statement), "the lease of the job is lost"));
    run_sql(client, "ROLLBACK");
    assert_int_equal(query_int_on(client, "SELECT SUM(n) FROM work"), 2);
    mysql_close(client);
    jobq__batch_free(&out);
}

/* Without CREATE ROUTINE, ordinary pushes work. Transactional pushes fail with an error that names
 * the privilege. Rule B8. */
static void test_missing_routine_privilege(void **state)
{
    jobq_push item = job_item("a", "q");
    jobq_tx_params r = {.push = &item, .out = &statements};
    jobq__store *restricted;

    (void)state;
    execute("CREATE USER limited_user@'%'");
    execute("CREATE DATABASE plain");
    execute("GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, INDEX, DROP, CREATE VIEW "
            "ON plain.* TO limited_user@'%'");
    restricted = open_other("limited_user", "plain", "");
    assert_ok(jobq__store_push(restricted, &item, 1));
    jobq__batch_reset(&statements);
    assert_code(jobq__store_tx_statement(restricted, &r), JOBQ_ECONF);
    assert_error_contains("jobqueue_push");
    assert_error_contains("CREATE ROUTINE");
    {
        jobq__store *original = store;

        store = restricted;
        assert_non_null(strstr(diagnose_findings(JOBQ_DIAGNOSE_NOTE), "routines: "));
        store = original;
    }
    execute("GRANT CREATE ROUTINE, ALTER ROUTINE, EXECUTE ON plain.* TO limited_user@'%'");
    jobq__store_disconnect(restricted);
    assert_ok(jobq__store_tx_statement(restricted, &r)); /* creates the routine */
    jobq__store_free(restricted);
    execute("DROP PROCEDURE plain.jobqueue_push");
    restricted = open_other("limited_user", "plain", "migrate=false");
    assert_code(jobq__store_tx_statement(restricted, &r), JOBQ_ECONF);
    assert_ok(jobq__store_schema(restricted)); /* `jobqueue migrate` */
    assert_ok(jobq__store_tx_statement(restricted, &r));
    jobq__store_free(restricted);
    execute("DROP DATABASE plain");
}

/* ---- diagnostics ----------------------------------------------------------------------------- */

/* Child process that pushes and settles jobs until killed. */
static void make_traffic(int process)
{
    char worker[16], id[32];

    store = contract_open(dsn);
    snprintf(worker, sizeof(worker), "worker-%d", process);
    for (int k = 0;; k++) {
        jobq_push item;
        jobq_settlement s;

        snprintf(id, sizeof(id), "%d-%d", process, k);
        item = job_item(id, "q");
        item.delay_ms = k % 5 == 0 ? 20 : 0;
        if (k % 3 == 0) {
            item.unique = TEXT("key");
            item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
        }
        push_item(&item);
        for (size_t n = reserve_jobs(worker, "q", 2); n > 0; n--) {
            s = settlement(got.first, k % 4 == 0   ? JOBQ_OP_RETRY
                                      : k % 7 == 0 ? JOBQ_OP_DEAD
                                                   : JOBQ_OP_DONE);
            s.keep_ms = k % 2 ? 5000 : 0;
            settle_with(worker, &s);
            got.first = got.first->next;
        }
        if (k % 10 == 0)
            maintain_without_rescue();
    }
}

static void delete_worker_records(void)
{
    MYSQL *client = connect_client(database);

    run_sql(client, "DELETE FROM jobqueue_worker");
    mysql_close(client);
}

static void force_orphan_check(void)
{
    jobq__store_disconnect(store); /* a new connection checks for orphans immediately */
}

/* Rule C5. */
static void test_orphaned_jobs_are_rescued(void **state)
{
    (void)state;
    expect_ownerless_jobs_rescued(delete_worker_records, force_orphan_check);
}

/* rule N5: under load, the audit reports exactly the corrupted jobs. */
static void test_audit_under_load(void **state)
{
    static const char *const corruptions[] = {
        "UPDATE jobqueue_job SET state_or_worker=7 WHERE id='no-state'",
        "UPDATE jobqueue_job SET state_or_worker=999999999, nonce=1 WHERE id='ownerless'",
        "UPDATE jobqueue_job SET due=NULL WHERE id='no-due'",
        "UPDATE jobqueue_job SET due=-5 WHERE id='two-states'",
        "UPDATE jobqueue_job SET state_or_worker=5 WHERE id='successor'",
    };
    static const char *const expected_orphans[] = {"no-state/0 ", "ownerless/4! ", "no-due/0 ",
                                                   "two-states/17 ", "successor/0 "};
    pid_t pids[3];
    jobq_push later = job_item("no-due", "q");
    MYSQL *client;

    (void)state;
    push_job("no-state", "p");
    push_job("ownerless", "p");
    push_job("two-states", "p");
    push_job("successor", "p");
    push_job("valid", "p");
    later.queue = TEXT("p");
    later.delay_ms = 600000;
    push_item(&later);
    for (int i = 0; i < 3; i++) {
        pids[i] = fork();
        if (pids[i] == 0)
            make_traffic(i);
    }
    wait_until(query_int("SELECT COUNT(*) FROM jobqueue_worker") == 3, 20);
    for (int i = 0; i < 40; i++)
        assert_string_equal(audit_orphans("q"), "");
    assert_string_equal(audit_orphans("p"), "");
    client = connect_client(database);
    for (size_t i = 0; i < sizeof(corruptions) / sizeof(corruptions[0]); i++)
        run_sql(client, corruptions[i]);
    for (size_t i = 0; i < sizeof(expected_orphans) / sizeof(expected_orphans[0]); i++)
        assert_non_null(strstr(audit_orphans("p"), expected_orphans[i]));
    assert_null(strstr(audit_orphans("p"), "valid"));
    assert_string_equal(audit_orphans("q"), "");
    for (int i = 0; i < 3; i++) {
        kill(pids[i], SIGKILL);
        waitpid(pids[i], NULL, 0);
    }
    wait_until(query_int("SELECT COUNT(*) FROM information_schema.processlist "
                         "WHERE user='jobqueue' AND id<>CONNECTION_ID()") <= 2,
               20);
    assert_string_equal(audit_orphans("q"), "");
    run_sql(client, "DELETE FROM jobqueue_job WHERE queue='p'");
    mysql_close(client);
}

/* rule N5: diagnostics name each bad server setting and table definition. */
static void test_diagnose_names_bad_settings(void **state)
{
    static const char *const bad_settings[] = {
        "SET GLOBAL innodb_flush_log_at_trx_commit=0",
        "SET GLOBAL lock_wait_timeout=1",
        "SET GLOBAL max_allowed_packet=1048576",
        "ALTER TABLE jobqueue_job DROP KEY jobqueue_job_state, ADD KEY "
        "jobqueue_job_state(state_or_worker)",
        "ALTER TABLE jobqueue_worker DROP KEY jobqueue_worker_id",
        "ALTER TABLE jobqueue_metric ENGINE=MyISAM",
        "ALTER TABLE jobqueue_pause DEFAULT CHARSET=latin1"};
    MYSQL *client;

    (void)state;
    push_job("a", "q");
    execute("SET GLOBAL innodb_flush_log_at_trx_commit=1");
    assert_string_equal(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "");
    client = connect_client(database);
    for (size_t i = 0; i < sizeof(bad_settings) / sizeof(bad_settings[0]); i++)
        run_sql(client, bad_settings[i]);
    expect_finding(JOBQ_DIAGNOSE_PROBLEM, "durability: innodb_flush_log_at_trx_commit is 0");
    expect_finding(JOBQ_DIAGNOSE_PROBLEM, "max_allowed_packet: ");
    expect_finding(JOBQ_DIAGNOSE_PROBLEM, "index: the index jobqueue_job_state of jobqueue_job");
    expect_finding(JOBQ_DIAGNOSE_PROBLEM, "index: the index jobqueue_worker_id of jobqueue_worker");
    expect_finding(JOBQ_DIAGNOSE_PROBLEM, "engine: the table jobqueue_metric");
    expect_finding(JOBQ_DIAGNOSE_NOTE, "charset: the table jobqueue_pause");
    expect_finding(JOBQ_DIAGNOSE_NOTE, "lock_wait_timeout: ");
    expect_finding(JOBQ_DIAGNOSE_NOTE, "doublewrite: ");
    run_sql(client, "SET GLOBAL lock_wait_timeout=DEFAULT");
    run_sql(client, "SET GLOBAL max_allowed_packet=16777216");
    /* Following the advice fixes the problems. */
    run_sql(client, "ALTER TABLE jobqueue_job DROP KEY jobqueue_job_state");
    run_sql(client, "ALTER TABLE jobqueue_job ADD KEY jobqueue_job_state(state_or_worker, queue, "
                    "block_key, ranking, available_at, seq)");
    run_sql(client, "ALTER TABLE jobqueue_worker ADD UNIQUE KEY jobqueue_worker_id(id)");
    run_sql(client, "ALTER TABLE jobqueue_metric ENGINE=InnoDB");
    run_sql(client, "SET GLOBAL innodb_flush_log_at_trx_commit=1");
    assert_string_equal(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "");
    run_sql(client, "SET GLOBAL innodb_flush_log_at_trx_commit=0");
    mysql_close(client);
}

/* rules N5, N6: diagnostics report missing tables and the view, but not the indexes of those
 * tables. Migration recreates them and restores the rows that can be derived from the jobs. */
static void test_diagnose_reports_missing_tables(void **state)
{
    static const char *const dropped[] = {"expiry", "metric", "pause", "worker", "size_delta"};
    char buffer[120];
    jobq_settlement s;
    MYSQL *client;

    (void)state;
    begin_worker("w", 30000);
    push_job("dead", "q");
    s = settlement(reserve_one("w", "q", "dead"), JOBQ_OP_DEAD);
    s.keep_ms = 1000;
    assert_int_equal(settle_with("w", &s), 0);
    push_job("reserved", "q");
    reserve_one("w", "q", "reserved");
    client = connect_client(database);
    for (size_t i = 0; i < sizeof(dropped) / sizeof(dropped[0]); i++) {
        snprintf(buffer, sizeof(buffer), "DROP TABLE jobqueue_%s", dropped[i]);
        run_sql(client, buffer);
    }
    run_sql(client, "DROP VIEW jobqueue_jobs");
    jobq__store_free(store);
    store = contract_open(dsn);
    for (size_t i = 0; i < sizeof(dropped) / sizeof(dropped[0]); i++) {
        snprintf(buffer, sizeof(buffer), "schema: the table jobqueue_%s is missing; ", dropped[i]);
        expect_finding(JOBQ_DIAGNOSE_PROBLEM, buffer);
    }
    expect_finding(JOBQ_DIAGNOSE_NOTE, "schema: the view jobqueue_jobs is missing; ");
    assert_null(strstr(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "index: "));
    assert_ok(jobq__store_schema(store)); /* `jobqueue migrate` */
    assert_null(strstr(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "schema: "));
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_jobs"), 2);
    shift(60000);
    assert_int_equal(maintain_all().handled, 2); /* 1 expired, 1 rescued */
    assert_null(find_job("dead"));
    reserve_one("v", "q", "reserved");
    mysql_close(client);
}

static void append_finding(void *user_data, const jobq_finding *f)
{
    char *all = user_data;
    const size_t n = strlen(all);

    snprintf(all + n, 4000 - n, "%s: %s\n", f->check, f->text);
}

/* rule N5: without the index used for listing, the doctor still finishes and reports which checks
 * it could not run. */
static void test_diagnose_finishes_without_an_index(void **state)
{
    char found[4000] = "";
    jobq_push later = job_item("later", "q");
    jobq_queue *queue;
    MYSQL *client = connect_client(database);

    (void)state;
    later.delay_ms = 600000;
    push_item(&later);
    run_sql(client, "ALTER TABLE jobqueue_job DROP KEY jobqueue_job_state");
    assert_ok(jobq_queue_new(dsn, NULL, &queue));
    assert_true(jobq_queue_doctor(queue, append_finding, found) > 0);
    assert_non_null(strstr(found, "index: the index jobqueue_job_state of jobqueue_job"));
    assert_non_null(strstr(found, ": check skipped: "));
    assert_null(strstr(found, "no job has waited"));
    jobq_queue_free(queue);
    run_sql(client, "ALTER TABLE jobqueue_job ADD KEY jobqueue_job_state(state_or_worker, queue, "
                    "block_key, ranking, available_at, seq)");
    mysql_close(client);
}

/* rule N5: if the schema is newer than the library, every finding about the schema advises updating
 * the library. */
static void test_diagnose_reports_a_newer_schema(void **state)
{
    jobq_diagnose_params e = {.out = &statements};
    MYSQL *client = connect_client(database);
    bool reported = false;

    (void)state;
    push_job("a", "q");
    run_sql(client, "ALTER TABLE jobqueue_control COMMENT='jobqueue schema_version=999'");
    jobq__store_free(store);
    store = contract_open(dsn);
    jobq__batch_reset(&statements);
    assert_ok(jobq__store_diagnose(store, &e));
    for (const jobq_finding_record *r = e.findings; r; r = r->next)
        if (strcmp(r->check, "schema") == 0) {
            assert_string_equal(r->advice, "update the library");
            reported = true;
        }
    assert_true(reported);
    run_sql(client, "ALTER TABLE jobqueue_control COMMENT='jobqueue schema_version=2'");
    mysql_close(client);
}

/* rule N5: diagnostics name the privileges that a read-only user lacks. */
static void test_diagnose_names_missing_privileges(void **state)
{
    jobq__store *restricted, *original = store;
    char sql[200];

    (void)state;
    push_job("a", "q");
    execute("CREATE USER limited_user@'%'");
    snprintf(sql, sizeof(sql), "GRANT SELECT ON %s.* TO limited_user@'%%'", database);
    execute(sql);
    restricted = open_other("limited_user", database, "");
    store = restricted;
    expect_finding(JOBQ_DIAGNOSE_PROBLEM, "privileges: this user lacks INSERT");
    expect_finding(JOBQ_DIAGNOSE_PROBLEM, "privileges: this user lacks DELETE");
    store = original;
    jobq__store_free(restricted);
}

/* rules B8, N5: with binary logging enabled, an ordinary user can still push and complete jobs in a
 * transaction. Diagnostics report unsafe binlog settings. */
static void test_ordinary_user_works_with_the_binary_log(void **state)
{
    server *logging = server_start_with("mariadb", /* shiftable_clock */ false,
                                        "--log-bin=log --server-id=1 --sync-binlog=0");
    jobq_push item = job_item("b", "q");
    jobq_settlement done;
    jobq_tx_params r = {.worker = TEXT("w"), .done = &done, .out = &statements};
    jobq__store *original = store, *administrator;
    MYSQL *client = mysql_init(NULL), *application;
    char url[200];

    (void)state;
    assert_non_null(
        mysql_real_connect(client, NULL, "jobqueue", NULL, NULL, 0, server_socket(logging), 0));
    run_sql(client, "CREATE DATABASE q");
    run_sql(client, "CREATE USER limited_user@'%'");
    run_sql(client, "GRANT ALL ON q.* TO limited_user@'%'");
    snprintf(url, sizeof(url), "mysql://limited_user@127.0.0.1:%d/q", server_port(logging));
    store = contract_open(url);
    push_job("a", "q");
    jobq__batch_reset(&statements);
    application = mysql_init(NULL);
    assert_non_null(mysql_real_connect(application, NULL, "limited_user", NULL, NULL, 0,
                                       server_socket(logging), 0));
    done = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    assert_ok(jobq__store_tx_statement(store, &r));
    run_sql(application, "START TRANSACTION");
    assert_null(execute_statement(application, &r.statement));
    assert_string_equal(push_by_statement(application, &item), "b stored");
    run_sql(application, "COMMIT");
    mysql_close(application);
    assert_null(find_job("a"));
    assert_non_null(find_job("b"));
    /* With binary logging, pushes use the stored function (SELECT) only if the format is ROW and a
     * user with the SUPER privilege has created it. Otherwise they CALL the procedure. */
    run_sql(client, "SET GLOBAL binlog_format='ROW'");
    assert_push_verb("CALL");
    snprintf(url, sizeof(url), "mysql://jobqueue@127.0.0.1:%d/q?migrate=false",
             server_port(logging));
    administrator = contract_open(url);
    assert_ok(jobq__store_schema(administrator));
    jobq__store_free(administrator);
    assert_push_verb("SELECT");
    run_sql(client, "SET GLOBAL binlog_format=MIXED");
    assert_push_verb("CALL");
    run_sql(client, "SET GLOBAL innodb_flush_log_at_trx_commit=1");
    expect_finding(JOBQ_DIAGNOSE_NOTE, "durability: sync_binlog is 0");
    run_sql(client, "SET GLOBAL binlog_format=STATEMENT");
    expect_finding(JOBQ_DIAGNOSE_PROBLEM, "binlog: ");
    jobq__store_free(store);
    store = original;
    mysql_close(client);
    server_remove(logging);
}

/* A failed call leaves nothing behind, and does not end the caller's transaction. Rule B8. */
static void test_call_is_atomic(void **state)
{
    MYSQL *client = connect_client(database);
    jobq_push good = job_item("good", "q"), bad = job_item("bad", "limited");

    (void)state;
    set_capacity("limited", 5);
    query_int("ALTER TABLE jobqueue_size_delta ADD CONSTRAINT last_write_fails CHECK (added=0)");
    assert_non_null(strstr(push_by_statement(client, &bad), "last_write_fails"));
    run_sql(client, "SET autocommit=0");
    assert_string_equal(push_by_statement(client, &good), "good stored");
    assert_non_null(strstr(push_by_statement(client, &bad), "last_write_fails"));
    assert_null(find_job("good"));
    run_sql(client, "COMMIT");
    mysql_close(client);
    assert_non_null(find_job("good"));
    assert_null(find_job("bad"));
}

/* The transactional pushes above use the stored function jobqueue_push. The following tests drop
 * it, so that the driver falls back to the stored procedure of the same name. */
static void drop_push_function(void)
{
    assert_push_verb("SELECT");
    query_int("DROP FUNCTION jobqueue_push");
    assert_push_verb("CALL");
}

/* Rule B8. */
static void test_procedure_push_in_a_transaction(void **state)
{
    drop_push_function();
    test_push_in_a_transaction(state);
}

/* Rule B8. */
static void test_procedure_replace_in_a_transaction(void **state)
{
    drop_push_function();
    test_replace_in_a_transaction(state);
}

/* Rule B8. */
static void test_procedure_old_snapshot(void **state)
{
    drop_push_function();
    test_unique_key_holds_with_an_old_snapshot(state);
}

/* Rule B8. */
static void test_procedure_does_not_block_others(void **state)
{
    drop_push_function();
    test_does_not_block_others(state);
}

/* Rule B8. */
static void test_procedure_call_is_atomic(void **state)
{
    drop_push_function();
    test_call_is_atomic(state);
}

static void test_corrupt_counters_do_not_block_the_queue(void **state)
{
    (void)state;
    push_job("corrupt", "q");
    push_job("healthy", "q");
    query_int("UPDATE jobqueue_job SET fence=9223372036854775807, deliveries=fence, crashes=fence, "
              "stalls=fence WHERE id='corrupt'");
    begin_worker("w", 10000);
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    shift(60000);
    assert_int_equal(maintain_all().handled, 2);
    assert_int_equal(reserve_jobs("v", "q", 2), 2);
}

/* ---- a store with many old jobs -------------------------------------------------------------- */

enum { OLD_QUEUES = 20, MAX_ROWS_READ = 400 };

/* Adds 10,000 ready, delayed, done and dead jobs to other queues. */
static void add_unrelated_jobs(void)
{
    char sql[1000];

    snprintf(
        sql, sizeof(sql),
        "INSERT INTO jobqueue_job(id, queue, name, enqueued_at, deadline_base, state_or_worker, "
        "available_at, died_at, due) "
        "WITH RECURSIVE d(n) AS (SELECT 0 UNION ALL SELECT n+1 FROM d WHERE n<49), "
        "s(state) AS (SELECT 0 UNION SELECT 2 UNION SELECT 3 UNION SELECT 4) "
        "SELECT CONCAT_WS('-', state, a.n, b.n), CONCAT('old-', a.n MOD %d), 'old', 1, 1, state, "
        "IF(state=2, 1<<50, 1), state=4, "
        "CASE state WHEN 2 THEN 1<<50 WHEN 3 THEN (1<<50)+%lld WHEN 4 THEN 1-%lld END "
        "FROM s, d a, d b",
        OLD_QUEUES, 1LL << 61, 1LL << 62); /* the offsets of `due` for done and dead jobs */
    query_int(sql);
}

/* Returns how many rows and index entries the server has read so far. Handler_icp_attempts adds the
 * index entries that the storage engine filtered out itself (index condition pushdown). */
static int64_t rows_read(void)
{
    return global_status("Handler_read%") + global_status("Handler_icp_attempts");
}

/* Asserts that `operation` reads at most MAX_ROWS_READ rows. rows_read() itself reads rows, so it
 * is called twice beforehand to measure that overhead, which is then subtracted. */
#define assert_reads_few_rows(operation)                                                   \
    do {                                                                                   \
        const int64_t first = rows_read(), second = rows_read();                           \
        operation;                                                                         \
        assert_in_range(llabs(rows_read() - second - (second - first)), 0, MAX_ROWS_READ); \
    } while (0)

static void expect_cheap_worker_operations(void)
{
    const jobq_slice queue = TEXT("q");
    const jobq_wait w = {.queues = &queue, .queue_count = 1, .timeout_ms = 1, .wake_fd = -1};

    assert_reads_few_rows(assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT));
    assert_reads_few_rows(begin_worker("w", 10000));
    assert_reads_few_rows(push_replacing("a", "1"));
    assert_reads_few_rows(reserve_one("w", "q", "a"));
    assert_reads_few_rows(push_replacing("b", "2"));
    assert_reads_few_rows(assert_ok(jobq__store_list_reserved(store, TEXT("w"), &got)));
    assert_reads_few_rows(assert_ok(jobq__store_workers(store, &got)));
    shift(60000);
    assert_reads_few_rows(assert_int_equal(maintain_all().handled, 1));
    assert_reads_few_rows(assert_ok(jobq__store_deregister(store, TEXT("w"))));
    assert_reads_few_rows(settle_op("v", reserve_one("v", "q", "a"), JOBQ_OP_DONE));
    assert_reads_few_rows(settle_op("v", reserve_one("v", "q", "b"), JOBQ_OP_DONE));
}

static void expect_cheap_admin_operations(void)
{
    jobq_clear_params clear = {.queue = TEXT("q"), .limit = 100};

    push_job("a", "q");
    assert_reads_few_rows(assert_non_null(find_job("a")));
    assert_reads_few_rows(count_jobs("q"));
    assert_reads_few_rows(cancel_one("a"));
    for (int state = JOBQ__SQL_READY; state <= JOBQ__SQL_DEAD; state++) {
        jobq_list_params l = {
            .queue = TEXT("q"), .state = (uint8_t)state, .limit = 10, .out = &got};

        assert_reads_few_rows(assert_ok(jobq__store_list(store, &l)));
    }
    assert_reads_few_rows(audit_orphans("q"));
    assert_reads_few_rows(update_dead_job(store, JOBQ_UPDATE_DEAD_RETRY, "a", /* dry_run */ false));
    assert_reads_few_rows(assert_ok(jobq__store_clear(store, &clear)));
    jobq__batch_reset(&got);
    assert_reads_few_rows(assert_ok(jobq__store_queues(store, &got)));
    assert_int_equal(got.count, OLD_QUEUES); /* "q" is unused now */
}

/* The query planner must choose cheap plans whatever its statistics say. The first round runs with
 * outdated statistics that describe an empty table, and the second after ANALYZE TABLE. */
static void test_cost_is_independent_of_other_queues(void **state)
{
    (void)state;
    count_jobs("q");
    query_int("ALTER TABLE jobqueue_job STATS_AUTO_RECALC=0");
    add_unrelated_jobs();
    for (int round = 0; round < 2; round++) {
        expect_cheap_worker_operations();
        expect_cheap_admin_operations();
        query_int("ANALYZE TABLE jobqueue_job, jobqueue_worker");
    }
}

static void test_many_queues_take_few_statements(void **state)
{
    MYSQL *client = connect_client(database);
    int64_t before;

    (void)state;
    set_capacity("q-5-only-capacity", 1);
    query_int("INSERT INTO jobqueue_job(id, queue, name, enqueued_at, deadline_base, available_at) "
              "WITH RECURSIVE d(n) AS (SELECT 1 UNION ALL SELECT n+1 FROM d WHERE n<600) "
              "SELECT n, CONCAT('q-', n), 'test', 1, 1, 1 FROM d");
    query_int("INSERT INTO jobqueue_metric SELECT queue, 1, 0, 1 FROM jobqueue_job "
              "UNION ALL SELECT CONCAT(queue, '-only-metrics'), 1, 0, 1 FROM jobqueue_job");
    jobq__batch_reset(&got);
    before = count_statements(client);
    assert_ok(jobq__store_queues(store, &got));
    assert_in_range(count_statements(client) - before, 1, 50);
    assert_int_equal(got.count, 1201);
    mysql_close(client);
}

/* ---- coordination (doc/internals/coordination.md explains the terms) ------------------------- */

/* A push in the application's transaction locks the job that has its unique key. */
static void test_coordination_locked_job_holds_up_only_its_group(void **state)
{
    const jobq_admission admissions[] = {{.group = TEXT("g"), .count = 3, .flags = ADMITTED},
                                         {.group = TEXT("h"), .count = 1, .flags = ADMITTED}};
    jobq_kv_commit commit = {.admissions = admissions, .admission_count = 2};
    jobq_push item = grouped_item("locked", "g", /* journaled */ false);
    MYSQL *client = connect_client(NULL);

    (void)state;
    item.unique = TEXT("key");
    push_grouped("first", "g");
    assert_int_equal(push_item(&item), 0);
    push_grouped("third", "g");
    push_grouped("fourth", "g");
    push_grouped("other", "h");
    discard_journal();
    run_sql(client, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ");
    run_sql(client, "START TRANSACTION");
    item.id = TEXT("duplicate");
    assert_string_equal(push_by_statement(client, &item), "locked conflict");
    commit.claim = take_claim().claim;
    assert_int_equal(run_commit(&commit), 0);
    expect_journal("g:3", "g:-2", "");
    reserve_one("w", "q", "first");
    reserve_one("w", "q", "other");
    assert_int_equal(count_jobs("q").blocked, 3);
    run_sql(client, "COMMIT");
    mysql_close(client);
    admit("g", 1, ADMITTED);
    reserve_one("w", "q", "locked");
}

/* Returns a process that is stopped in the middle of a commit that deletes journal entries or
 * keys. */
static pid_t freeze_in_commit(jobq_kv_commit commit)
{
    MYSQL *client = connect_client(database);
    pid_t child;

    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_journal FOR UPDATE");
    run_sql(client, "SELECT * FROM jobqueue_kv FOR UPDATE");
    child = fork();
    if (child == 0) {
        commit.queue = TEXT("q");
        _exit(jobq__store_kv_commit(contract_open(dsn), &commit) == 0 && commit.result == 0);
    }
    while (query_int("SELECT COUNT(*) FROM information_schema.processlist "
                     "WHERE info LIKE 'DELETE %' AND command = 'Execute'") == 0)
        usleep(10000);
    kill(child, SIGSTOP);
    run_sql(client, "COMMIT");
    mysql_close(client);
    return child;
}

static void test_coordination_frozen_commit_is_rolled_back(void **state)
{
    jobq__store *impatient = open_other("jobqueue", database, "read_timeout=3");
    const int64_t deadline_ms = jobq__clock_mono_ms() + 30000;
    jobq_kv_read read;
    pid_t child;
    int status, rc;

    (void)state;
    append_message("m");
    read = take_claim();
    child = freeze_in_commit(commit_for(&read));
    do {
        read = journal_read();
        read.claim = read.claim_ms = 1000;
        read.force = true;
        rc = jobq__store_kv_read(impatient, &read);
    } while (rc == 0 && read.busy && jobq__clock_mono_ms() < deadline_ms);
    kill(child, SIGCONT);
    assert_int_equal(waitpid(child, &status, 0), child);
    jobq__store_free(impatient);
    assert_ok(rc);
    assert_false(read.busy);
    assert_int_equal(status, 0); /* its commit failed */
    expect_journal("", "", "m:message");
}

/* Every round repeats an outbox message that still has its key, and then deletes that key too. */
static void test_coordination_frozen_key_deletion_is_rolled_back(void **state)
{
    const jobq_kv write = {TEXT("outbox"), TEXT("m")}, deletion = {.key = TEXT("outbox")};
    jobq_kv_commit commit = {.queue = TEXT("q"), .writes = &write, .write_count = 1};
    const int64_t deadline_ms = jobq__clock_mono_ms() + 20000;
    pid_t child;
    int rc;

    (void)state;
    assert_int_equal(run_commit(&commit), 0);
    commit.writes = &deletion;
    child = freeze_in_commit(commit);
    do
        rc = jobq__store_kv_commit(store, &commit);
    while (rc < 0 && jobq__clock_mono_ms() < deadline_ms);
    kill(child, SIGKILL);
    assert_int_equal(waitpid(child, NULL, 0), child);
    assert_ok(rc);
}

/* Jobs that are admitted in the same millisecond need not have ascending primary keys. */
static void test_coordination_resumed_scan_finds_admitted_jobs(void **state)
{
    enum { JOBS = 101 };
    static jobq_push items[JOBS];
    static char ids[JOBS][16];

    (void)state;
    push_grouped("old", "h");
    for (int i = 0; i < JOBS; i++) {
        snprintf(ids[i], sizeof(ids[i]), "job-%03d", i);
        items[i] = grouped_item(ids[i], "g", /* journaled */ false);
    }
    assert_ok(jobq__store_push(store, items, JOBS));
    admit("g", JOBS, ADMITTED);
    assert_int_equal(reserve_jobs("w", "q", JOBS - 1), JOBS - 1);
    admit("h", 1, ADMITTED);
    query_int("UPDATE jobqueue_job a, jobqueue_job b SET a.available_at = b.available_at "
              "WHERE a.id = 'old' AND b.id = 'job-000'");
    assert_int_equal(reserve_jobs("w", "q", 10), 2);
}

static void test_coordination_packet_limit(void **state)
{
    static char bytes[1 << 20];
    const jobq_slice large = {bytes, 700000}; /* each fits, but two together do not */
    const jobq_slice messages[] = {large, large, large};
    jobq_kv writes[] = {
        {TEXT("a"), large}, {TEXT("b"), large}, {TEXT("c"), {bytes, sizeof(bytes)}}};
    jobq_kv_commit commit = {.queue = TEXT("q"),
                             .writes = writes,
                             .write_count = 3,
                             .messages = messages,
                             .message_count = 3};
    jobq_kv_read read;

    (void)state;
    execute("SET GLOBAL max_allowed_packet=1048576");
    jobq__store_disconnect(store);
    commit.claim = take_claim().claim;
    execute("SET GLOBAL max_allowed_packet=16777216");
    assert_code(jobq__store_kv_commit(store, &commit), JOBQ_ELIMIT);
    assert_error_contains("1048576 bytes");
    writes[2].value = large;
    assert_int_equal(run_commit(&commit), 0);
    read = journal_read();
    read.max_bytes = 4 * sizeof(bytes);
    assert_ok(jobq__store_kv_read(store, &read));
    assert_int_equal(read.entry_count, 3);
    assert_int_equal(read.entries[2].data.n, large.n);
    assert_int_equal(query_int("SELECT SUM(LENGTH(value)) FROM jobqueue_kv"), 3 * large.n);
}

/* A push deletes an expired job that has its id, without waiting for maintenance. */
static void test_coordination_expired_id_is_reused(void **state)
{
    jobq_push items[] = {grouped_item("a", NULL, /* journaled */ true),
                         grouped_item("b", NULL, /* journaled */ true)};
    MYSQL *client = connect_client(NULL);

    (void)state;
    assert_ok(jobq__store_push(store, items, 2));
    assert_int_equal(cancel_job("a", 1000), 0);
    assert_int_equal(cancel_job("b", 1000), 0);
    discard_journal();
    shift(2000);
    push_job("a", "q");
    items[1] = job_item("b", "q");
    assert_string_equal(push_by_statement(client, &items[1]), "b stored");
    mysql_close(client);
    expect_journal("", "", "a:deleted b:deleted");
    assert_false(find_job("b")->journaled);
}

static void add_backlog(void)
{
    query_int("INSERT INTO jobqueue_job(id, queue, name, enqueued_at, deadline_base, available_at, "
              "state_or_worker, group_name, block_key) "
              "WITH RECURSIVE d(n) AS (SELECT 0 UNION ALL SELECT n+1 FROM d WHERE n<79), "
              "g(name) AS (SELECT 'a' UNION SELECT 'g' UNION SELECT 'z') "
              "SELECT CONCAT_WS('-', name, a.n, b.n), 'q', 'old', 1, 1, a.n, 6, name, "
              "CONCAT(name, X'00') FROM g, d a, d b WHERE b.n<20");
    query_int("INSERT INTO jobqueue_journal(queue, kind, arrival_group, job_count) "
              "SELECT queue, 0, group_name, 1 FROM jobqueue_job "
              "UNION ALL SELECT queue, 3, '', 0 FROM jobqueue_job");
    query_int("INSERT INTO jobqueue_kv SELECT queue, id, id FROM jobqueue_job");
}

static void run_small_round(void)
{
    const jobq_admission admissions[] = {{.group = TEXT("g"), .count = 2, .flags = ADMITTED},
                                         {.group = TEXT("m"), .count = 1, .flags = ADMITTED}};
    const jobq_kv writes[] = {{TEXT("new"), TEXT("1")}, {.key = TEXT("g-1-1")}};
    jobq_kv key = {.key = TEXT("g-2-2")};
    jobq_kv_range range = {.from = TEXT("g"), .to = TEXT("y"), .limit = 5};
    jobq_kv_read read = journal_read();
    jobq_kv_commit commit;

    read.claim = read.claim_ms = 60000;
    read.keys = &key;
    read.ranges = &range;
    read.key_count = read.range_count = 1;
    read.max_entries = read.max_arrivals = 5;
    read.arrivals_after = TEXT("g");
    assert_ok(jobq__store_kv_read(store, &read));
    commit = commit_for(&read);
    commit.writes = writes;
    commit.admissions = admissions;
    commit.write_count = commit.admission_count = 2;
    assert_int_equal(run_commit(&commit), 0);
}

static void list_blocked(jobq_slice group, jobq_slice after)
{
    jobq_list_params l = {.queue = TEXT("q"),
                          .state = JOBQ_BLOCKED,
                          .group = group,
                          .after = after,
                          .limit = 10,
                          .out = &got};

    jobq__batch_reset(&got);
    assert_ok(jobq__store_list(store, &l));
    assert_int_equal(got.count, 10);
}

/* The operations run with outdated table statistics, and again after ANALYZE TABLE. */
static void test_coordination_cost_is_independent_of_backlog(void **state)
{
    const jobq_slice none = {0}, queue = TEXT("q"), cursor = TEXT("19.70.0:g");
    jobq_queue_status status;
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 60000,
                       .queues = &queue,
                       .queue_count = 1,
                       .status = &status,
                       .out = &got};

    (void)state;
    count_jobs("q");
    query_int("ALTER TABLE jobqueue_job STATS_AUTO_RECALC=0");
    query_int("ALTER TABLE jobqueue_journal STATS_AUTO_RECALC=0");
    query_int("ALTER TABLE jobqueue_kv STATS_AUTO_RECALC=0");
    add_backlog();
    for (int round = 0; round < 2; round++) {
        assert_reads_few_rows(run_small_round());
        assert_reads_few_rows(assert_ok(jobq__store_exchange(store, &x)));
        assert_reads_few_rows(assert_int_equal(reserve_jobs("w", "q", 10), 2));
        assert_reads_few_rows(assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0));
        assert_reads_few_rows(assert_int_equal(wait_for_queue(1000), JOBQ_WAIT_JOBS));
        take_claim();
        assert_reads_few_rows(wait_for_queue(1));
        store_status(0, 0);
        assert_reads_few_rows(list_blocked(none, none));
        assert_reads_few_rows(list_blocked(none, cursor));
        assert_reads_few_rows(list_blocked(TEXT("g"), none));
        assert_reads_few_rows(list_blocked(TEXT("g"), cursor));
        jobq__batch_reset(&got);
        assert_reads_few_rows(assert_ok(jobq__store_queues(store, &got)));
        query_int("ANALYZE TABLE jobqueue_job, jobqueue_journal, jobqueue_kv");
    }
}

int main(void)
{
    static const contract_driver driver = {
        .name = "contract: mysql",
        .fresh_dsn = fresh_dsn,
        .features = JOBQ_FEATURE_SHARED | JOBQ_FEATURE_PRIORITY | JOBQ_FEATURE_UNIQUE |
                    JOBQ_FEATURE_ATOMIC_BATCH | JOBQ_FEATURE_DUE_ORDER |
                    JOBQ_FEATURE_USER_STATEMENT | JOBQ_FEATURE_TX_STATEMENT,
        .shift = shift,
        .check = check_job_states,
        .run_in_transaction = run_in_transaction,
    };
    static const struct CMUnitTest driver_tests[] = {
        cmocka_unit_test(test_minimum_server_version),
        cmocka_unit_test(test_bad_dsns),
        cmocka_unit_test(test_unix_socket),
        cmocka_unit_test(test_batch_without_bulk_execution),
        cmocka_unit_test(test_required_privileges),
        cmocka_unit_test(test_too_many_connections),
        cmocka_unit_test(test_read_only_store_rejects_a_push),
        cmocka_unit_test(test_migrate_false),
        cmocka_unit_test(test_newer_schema),
        cmocka_unit_test(test_interrupted_migration_is_rerun),
        cmocka_unit_test(test_prerelease_schema_is_rejected),
        cmocka_unit_test(test_truncated_tables),
        cmocka_unit_test(test_view_needs_show_view),
        cmocka_unit_test(test_databases_are_independent),
        cmocka_unit_test(test_view_shows_jobs_in_every_state),
        cmocka_unit_test(test_reasons_in_the_view),
        cmocka_unit_test(test_view_omits_internal_queues),
        cmocka_unit_test(test_strings_compare_bytewise),
        cmocka_unit_test(test_bodies_of_boundary_sizes_stay_intact),
        cmocka_unit_test(test_oversized_job_is_rejected),
        cmocka_unit_test(test_job_survives_lower_packet_limit),
        cmocka_unit_test(test_unusual_session_defaults),
        cmocka_unit_test(test_reconnects_after_idle_disconnect),
        cmocka_unit_test(test_calls_recover_after_a_server_restart),
        cmocka_unit_test(test_grace_period_after_restart),
        cmocka_unit_test(test_calls_to_a_frozen_server_time_out),
        cmocka_unit_test(test_uncommitted_push_does_not_block),
        cmocka_unit_test(test_locked_rows_are_skipped),
        cmocka_unit_test(test_locked_is_not_empty),
        cmocka_unit_test(test_lock_wait_times_out),
        cmocka_unit_test(test_deadlock_is_retried),
        cmocka_unit_test(test_connection_killed_during_call),
        cmocka_unit_test(test_timed_out_exchange_is_terminated),
        cmocka_unit_test(test_error_in_a_later_result_set),
        cmocka_unit_test(test_statements_per_job),
        cmocka_unit_test(test_order_and_limits_across_queues),
        cmocka_unit_test(test_expired_worker_records_are_deleted),
        cmocka_unit_test(test_worker_record_deleted_during_exchange),
        cmocka_unit_test(test_job_with_an_old_position_is_reserved_next),
        cmocka_unit_test(test_open_snapshot_adds_few_page_reads),
        cmocka_unit_test(test_capacity_set_by_another_client),
        cmocka_unit_test(test_successor_respects_capacity),
        cmocka_unit_test(test_unlimited_push_is_one_statement),
        cmocka_unit_test(test_capacity_with_concurrent_producers),
        cmocka_unit_test(test_successor_always_inherits_key),
        cmocka_unit_test(test_last_debounced_push_is_never_lost),
        cmocka_unit_test(test_replacement_does_not_starve_job),
        cmocka_unit_test(test_orphaned_successor_is_promoted),
        cmocka_unit_test(test_oversized_result_is_rejected),
        cmocka_unit_test(test_traffic_leaves_no_rows),
        cmocka_unit_test(test_metrics_expire_after_a_day),
        cmocka_unit_test(test_expired_jobs_deleted_in_batches),
        cmocka_unit_test(test_guard_parameters_and_results),
        cmocka_unit_test(test_values_in_a_comma_locale),
        cmocka_unit_test(test_guard_within_a_batch),
        cmocka_unit_test(test_guard_and_push_are_atomic),
        cmocka_unit_test(test_fenced_statement_needs_the_lease),
        cmocka_unit_test(test_fenced_statement_calls_procedure),
        cmocka_unit_test(test_fenced_statement_blocks_settlement),
        cmocka_unit_test(test_push_in_a_transaction),
        cmocka_unit_test(test_replace_in_a_transaction),
        cmocka_unit_test(test_unique_key_holds_with_an_old_snapshot),
        cmocka_unit_test(test_snapshot_conflict_turns_isolation_off),
        cmocka_unit_test(test_does_not_block_others),
        cmocka_unit_test(test_done_in_a_transaction),
        cmocka_unit_test(test_missing_routine_privilege),
        cmocka_unit_test(test_orphaned_jobs_are_rescued),
        cmocka_unit_test(test_audit_under_load),
        cmocka_unit_test(test_diagnose_names_bad_settings),
        cmocka_unit_test(test_diagnose_reports_missing_tables),
        cmocka_unit_test(test_diagnose_finishes_without_an_index),
        cmocka_unit_test(test_diagnose_reports_a_newer_schema),
        cmocka_unit_test(test_diagnose_names_missing_privileges),
        cmocka_unit_test(test_ordinary_user_works_with_the_binary_log),
        cmocka_unit_test(test_demoted_primary),
        cmocka_unit_test(test_tls_fails_closed),
        cmocka_unit_test(test_call_is_atomic),
        cmocka_unit_test(test_procedure_push_in_a_transaction),
        cmocka_unit_test(test_procedure_replace_in_a_transaction),
        cmocka_unit_test(test_procedure_old_snapshot),
        cmocka_unit_test(test_procedure_does_not_block_others),
        cmocka_unit_test(test_procedure_call_is_atomic),
        cmocka_unit_test(test_corrupt_counters_do_not_block_the_queue),
        cmocka_unit_test(test_many_queues_take_few_statements),
        cmocka_unit_test(test_cost_is_independent_of_other_queues),
        cmocka_unit_test(test_coordination_locked_job_holds_up_only_its_group),
        cmocka_unit_test(test_coordination_frozen_commit_is_rolled_back),
        cmocka_unit_test(test_coordination_frozen_key_deletion_is_rolled_back),
        cmocka_unit_test(test_coordination_resumed_scan_finds_admitted_jobs),
        cmocka_unit_test(test_coordination_packet_limit),
        cmocka_unit_test(test_coordination_expired_id_is_reused),
        cmocka_unit_test(test_coordination_cost_is_independent_of_backlog),
    };

    return contract_main(&driver, driver_tests, sizeof(driver_tests) / sizeof(driver_tests[0]));
}
