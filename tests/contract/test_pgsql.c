/* SPDX-License-Identifier: MIT
 *
 * Runs the contract suite (the tests that every driver must pass) on PostgreSQL, plus
 * server-specific tests: the view, pushing from SQL, privileges, terminated backends, connection
 * poolers and concurrent transactions.
 *
 * `store` is the handle under test, and `got` holds the jobs reserved last (contract.h). A push
 * result is 0 (stored), 1 (key conflict), 2 (replaced) or an error. shift() advances the server's
 * clock.
 */
#include "contract/pgsql_fixture.h"
#include "contract/shared/coordination.h"

#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "driver/common/schema.h"
#include "driver/pgsql/pgsql.h"
#include "harness/server.h"
#include "payload/header.h"
#include "util/alloc.h"
#include "util/clock.h"

/* ---- the view -------------------------------------------------------------------------------- */

static int64_t count_view_rows(const char *where)
{
    char sql[400];

    snprintf(sql, sizeof(sql), "SELECT count(*) FROM jobqueue_jobs WHERE %s", where);
    return query_int(sql);
}

/* rule N6: the view shows jobs in every state, with readable columns. */
static void test_view_shows_jobs_in_every_state(void **state)
{
    jobq_push json = job_item("json", "mail");

    (void)state;
    json.body = TEXT("{\"a\":1}");
    json.unique = TEXT("k\xc3\xa4y");
    store_one_of_each(&json);
    assert_int_equal(count_view_rows("id = 'json' AND state = 'ready' AND queue = 'mail' AND "
                                     "payload->'a' = '1' AND unique_key = 'k\xc3\xa4y' AND "
                                     "enqueued_at > now() - interval '1 day'"),
                     1);
    assert_int_equal(count_view_rows("id = 'later' AND state = 'delayed' AND "
                                     "payload = '\"a26869\"'"),
                     1);
    assert_int_equal(
        count_view_rows("state = 'reserved' AND reserved_by = 'worker-1' AND deliveries = 1"), 1);
    assert_int_equal(count_view_rows("state = 'dead' AND reason = 'attempts_exhausted' AND "
                                     "died_at IS NOT NULL"),
                     1);
}

/* rule N6: the view shows the reasons of dead jobs by name. */
static void test_reasons_in_the_view(void **state)
{
    (void)state;
    expect_reason_names(count_view_rows);
}

static void test_lanes_in_the_view(void **state)
{
    (void)state;
    expect_view_hides_lanes(count_view_rows);
}

/* rule F6: failure hooks appear in neither the view nor the counts. A failure hook is the job that
 * runs a dead job's `failed` callback. It is in an internal queue, whose name starts with byte
 * 1. */
static void test_failure_hooks_are_hidden(void **state)
{
    (void)state;
    push_job("a", "q");
    push_job("hook", "\x01q");
    assert_int_equal(count_view_rows("true"), 1);
    assert_int_equal(count_view_rows("id = 'hook'"), 0);
    assert_int_equal(count_jobs("q").ready, 1);
    reserve_one("w", "\x01q", "hook");
    assert_int_equal(count_view_rows("true"), 1);
    assert_int_equal(count_jobs("q").reserved, 0);
}

/* ---- pushing in SQL -------------------------------------------------------------------------- */

/* rule B8: the SQL push function stores a JSON payload and its arguments. */
static void test_sql_push_stores_its_arguments(void **state)
{
    jobq__arena arena = {0};
    jobq__header header;
    const jobq_record *r;

    (void)state;
    assert_int_equal(count_jobs("mail").ready, 0);
    execute("SELECT jobqueue_push('mail', 'invoice.send', '{\"n\": 9223372036854775807}', "
            "id => 'from-sql', priority => 3, version => 7), "
            "jobqueue_push('mail', 'n', NULL, id => 'delay', delay => '1 hour'), "
            "jobqueue_push('mail', 'n', '{\"$time\": \"2030-02-28T00:00:00+01:00[CET]\"}', "
            "id => 'at', "
            "at => to_timestamp(jobqueue_now_ms() / 1000 + 7200))");
    assert_in_range(find_job("delay")->available_at_ms - store_now(), 3500000, 3600000);
    assert_in_range(find_job("at")->available_at_ms - store_now(), 7100000, 7200000);
    r = find_job("from-sql");
    assert_non_null(r);
    assert_int_equal(jobq__header_read(r->header, &arena, &header), 0);
    assert_int_equal(header.format, JOBQ_FORMAT_JSON);
    jobq__arena_free(&arena);
    assert_true(jobq__slice_equal(r->body, TEXT("{\"n\": 9223372036854775807}")));
    assert_int_equal(r->priority, 3);
    assert_int_equal(r->version, 7);
    r = reserve_one("w", "mail", "from-sql");
    assert_int_equal(settle_op("w", r, JOBQ_OP_DONE), 0);
}

/* rule B8: a rollback discards the job. A duplicate id is reported as a result and does not abort
 * the transaction. */
static void test_rollback_discards_a_pushed_job(void **state)
{
    PGconn *client;

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    client = connect_client();
    run_sql(client, "BEGIN");
    run_sql(client, "SELECT jobqueue_push('q', 'n', '1', id => 'gone')");
    run_sql(client, "ROLLBACK");
    assert_null(find_job("gone"));
    run_sql(client, "BEGIN");
    assert_string_equal(
        query_string(client, "SELECT result FROM jobqueue_push('q', 'n', '1', id => 'a')"),
        "stored");
    assert_string_equal(
        query_string(client,
                     "SELECT id || ' ' || result FROM jobqueue_push('q', 'n', '2', id => 'a')"),
        "a duplicate");
    run_sql(client, "SELECT jobqueue_push('q', 'n', '3', id => 'b', delay => '0')");
    assert_null(find_job("a"));
    run_sql(client, "COMMIT");
    PQfinish(client);
    assert_int_equal(reserve_jobs("w", "q", 9), 2);
    expect_ids("a b");
}

/* Rule B8. */
static void test_invalid_arguments_are_rejected(void **state)
{
    static const struct {
        const char *arguments, *message;
    } rows[] = {
        {"'q', 'n', '1', unique_key => 'k'", "unique_key => unknown) does not exist"},
        {"'q', 'n', '1', delay => '-1 second'", "delay must be"},
        {"'q', 'n', '1', delay => '11 years'", "delay must be"},
        {"'q', 'n', '1', delay => '1 second', at => now()", "at must be"},
        {"'q', 'n', '1', at => now() + '11 years'", "at must be"},
        {"'q', 'n', '1', at => '1960-01-01'", "at must be"},
        {"'q', 'n', '1', priority => 10", "priority must be"},
        {"'q', 'n', '1', version => 0", "version must be"},
        {"'q', 'n', '1', id => 'a b'", "id must be"},
        {"'q', 'n', '1', group_name => 'a*'", "group_name must be"},
        {"'q', 'n', '1', group_name => ''", "group_name must be"},
        {"' q', 'n', '1'", "queue must be"},
        {"'q,r', 'n', '1'", "queue must be"},
        {"'q', '', '1'", "name must be"},
        {"'q', 'n', '18446744073709551616'", "payload must be"},
        {"'q', 'n', (repeat('9', 400) || '.5')::jsonb", "payload must be"},
        {"'q', 'n', '{\"$bytes\": 5}'", "payload must be"},
        {"'q', 'n', '{\"$time\": \"2030-02-28T00:00:00Z[a b]\"}'", "payload must be"},
        {"'q', 'n', '{\"$time\": \"2030-02-30T00:00:00Z\"}'", "payload must be"},
        {"'q', 'n', (repeat('[', 65) || repeat(']', 65))::jsonb", "payload must be"},
    };
    PGconn *client;
    char sql[300];

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    client = connect_client();
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        snprintf(sql, sizeof(sql), "SELECT jobqueue_push(%s)", rows[i].arguments);
        if (try_sql(client, sql))
            fail_msg("%s was accepted", sql);
        if (!strstr(PQerrorMessage(client), rows[i].message))
            fail_msg("%s: %s", sql, PQerrorMessage(client));
    }
    PQfinish(client);
    assert_int_equal(count_jobs("q").ready, 0);
}

/* rule B8: pushing works with standard_conforming_strings off, as legacy applications require. */
static void test_push_works_without_standard_strings(void **state)
{
    PGconn *client;

    (void)state;
    execute("ALTER DATABASE jobqueue SET standard_conforming_strings = off");
    jobq__store_disconnect(store);
    fresh_dsn();
    client = connect_client();
    jobq__store_free(store);
    store = contract_open(dsn);
    assert_int_equal(count_jobs("q").ready, 0); /* creates the schema with that setting */
    run_sql(client, "SELECT jobqueue_push('q', 'n', '{\"a\": 1.5}', delay => '0.5 seconds')");
    PQfinish(client);
    execute("ALTER DATABASE jobqueue RESET standard_conforming_strings");
    assert_int_equal(
        query_int("SELECT count(*) FROM jobqueue_job WHERE header = decode('016a', 'hex')"), 1);
}

/* rule B8: the commit wakes an idle worker. */
static void test_commit_wakes_an_idle_worker(void **state)
{
    jobq_slice q = TEXT("q");
    jobq_wait w = {
        .queues = &q, .queue_count = 1, .timeout_ms = 20000, .poll_ms = NEVER_MS, .wake_fd = -1};
    PGconn *client;
    pid_t pid;

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    pid = fork();
    if (pid == 0) {
        client = connect_client();
        run_sql(client, "BEGIN; SELECT jobqueue_push('q', 'n', '1')");
        usleep(400000); /* the worker goes idle meanwhile */
        run_sql(client, "COMMIT");
        _exit(0);
    }
    usleep(100000);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    assert_int_equal(reserve_jobs("w", "q", 1), 1);
    waitpid(pid, NULL, 0);
}

/* rule C7: a listening worker finds a job whose push sent no notification. */
static void test_idle_worker_finds_an_unannounced_job(void **state)
{
    jobq_slice q = TEXT("q");
    jobq_wait w = {
        .queues = &q, .queue_count = 1, .timeout_ms = 9000, .poll_ms = NEVER_MS, .wake_fd = -1};
    PGconn *notifier;
    pid_t pid;

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    notifier = connect_client();
    run_sql(notifier, "BEGIN; SELECT jobqueue_push('q', 'uncommitted', '1')");
    pid = fork();
    if (pid == 0) {
        usleep(400000); /* the worker goes idle meanwhile */
        run_sql(connect_client(), "SELECT jobqueue_push('q', 'n', '1')");
        _exit(0);
    }
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    assert_int_equal(reserve_jobs("w", "q", 2), 1);
    waitpid(pid, NULL, 0);
    PQfinish(notifier);
}

/* Parameter names must avoid the keywords added in PostgreSQL 16 to 18, or CREATE FUNCTION
 * fails. */
static void test_parameters_avoid_new_keywords(void **state)
{
    char sql[512];

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    snprintf(sql, sizeof(sql),
             "SELECT count(*) FROM pg_proc p, unnest(p.proargnames) name "
             "WHERE p.pronamespace = '%s'::regnamespace AND name IN ('json', 'json_array', "
             "'json_arrayagg', 'json_exists', 'json_object', 'json_objectagg', 'json_query', "
             "'json_scalar', 'json_serialize', 'json_table', 'json_value', 'merge_action', "
             "'system_user')",
             schema);
    assert_int_equal(query_int(sql), 0);
}

/* Objects earlier in the caller's search_path must not shadow those that push() uses. Rule B8. */
static void test_search_path_cannot_shadow_push(void **state)
{
    PGconn *client;

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    client = connect_client();
    run_sql(client,
            "DROP SCHEMA IF EXISTS evil CASCADE; CREATE SCHEMA evil; "
            "CREATE FUNCTION evil.trap(text, text) RETURNS boolean LANGUAGE plpgsql AS "
            "'BEGIN RAISE EXCEPTION ''trapped''; END'; "
            "CREATE OPERATOR evil.= (LEFTARG = text, RIGHTARG = text, PROCEDURE = evil.trap); "
            "CREATE FUNCTION evil.pg_notify(text, text) RETURNS void LANGUAGE plpgsql AS "
            "'BEGIN RAISE EXCEPTION ''trapped''; END'; "
            "CREATE TABLE evil.jobqueue_job(); CREATE TABLE evil.queue(); "
            "SET search_path = evil, pg_catalog");
    assert_false(try_sql(client, "SELECT 'a'::text = 'b'::text"));
    {
        char sql[128];

        snprintf(sql, sizeof(sql), "SELECT result FROM %s.jobqueue_push('q', 'n', '1')", schema);
        assert_string_equal(query_string(client, sql), "stored");
    }
    run_sql(client, "DROP SCHEMA evil CASCADE");
    PQfinish(client);
    assert_int_equal(count_jobs("q").ready, 1);
}

/* ---- schema and privileges ------------------------------------------------------------------- */

static int pause_all(jobq__store *handle)
{
    jobq_batch out = {0};
    jobq_control c = {.action = JOBQ_CONTROL_PAUSE, .out = &out};
    int rc = jobq__store_control(handle, &c);

    jobq__batch_free(&out);
    return rc;
}

static jobq__store *open_with(const char *options)
{
    char url[600];

    snprintf(url, sizeof(url), "%s&%s", dsn, options);
    return contract_open(url);
}

static void test_migrate_false(void **state)
{
    jobq__store *other;
    int64_t now_ms;

    (void)state;
    other = open_with("migrate=false");
    assert_code(jobq__store_now(other, &now_ms), JOBQ_ECONF);
    assert_error_contains("jobqueue migrate");
    assert_true(jobq_error_is_fatal(jobq_error_last()));
    assert_ok(jobq__store_schema(other)); /* explicit migration still works */
    assert_ok(jobq__store_now(other, &now_ms));
    jobq__store_free(other);
}

static void test_newer_schema(void **state)
{
    char restore[200];
    jobq_push item = job_item("b", "q");

    (void)state;
    push_job("a", "q");
    jobq__store_disconnect(store);
    execute("ALTER TABLE jobqueue_schema_version ALTER version SET DEFAULT 999, "
            "ALTER compatible_version SET DEFAULT 999");
    assert_code(jobq__store_push(store, &item, 1), JOBQ_ECONF);
    assert_error_contains("schema version 999 is newer than this library's");
    assert_true(jobq_error_is_fatal(jobq_error_last()));
    snprintf(restore, sizeof(restore),
             "ALTER TABLE jobqueue_schema_version ALTER version SET DEFAULT %d, "
             "ALTER compatible_version SET DEFAULT %d",
             JOBQ__SCHEMA_VERSION, JOBQ__COMPATIBLE_VERSION);
    execute(restore);
    assert_ok(jobq__store_push(store, &item, 1));
}

static void test_schemas_side_by_side(void **state)
{
    jobq__store *other;
    jobq_batch out = {0};
    jobq_push item = job_item("a", "q");

    (void)state;
    push_job("a", "q");
    other = contract_open(contract_fresh_dsn());
    assert_int_equal(jobq__store_find(other, (jobq_slice){0}, TEXT("a"), &out), JOBQ_ENOTFOUND);
    assert_ok(jobq__store_push(other, &item, 1));
    assert_int_equal(item.result, 0);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    assert_ok(jobq__store_find(other, (jobq_slice){0}, TEXT("a"), &out));
    jobq__batch_free(&out);
    jobq__store_free(other);
}

/* The privileges listed in doc/operations/postgresql.md are sufficient. Lacking them is a fatal
 * error. */
static void test_required_privileges(void **state)
{
    static const char *const grants[] = {
        "USAGE ON SCHEMA", "SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA",
        "USAGE ON ALL SEQUENCES IN SCHEMA", "EXECUTE ON ALL FUNCTIONS IN SCHEMA"};
    jobq_push item = job_item("a", "q");
    jobq__store *other;
    char sql[200], url[500];

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    execute("DO $$ BEGIN CREATE ROLE worker LOGIN; EXCEPTION WHEN duplicate_object THEN END $$");
    snprintf(url, sizeof(url), "%s&user=worker&migrate=false", dsn);
    other = contract_open(url);
    assert_code(jobq__store_push(other, &item, 1), JOBQ_ECONF);
    assert_error_contains("permission denied");
    assert_error_contains("grant the role USAGE");
    assert_true(jobq_error_is_fatal(jobq_error_last()));
    for (size_t i = 0; i < sizeof(grants) / sizeof(grants[0]); i++) {
        snprintf(sql, sizeof(sql), "GRANT %s %s TO worker", grants[i], schema);
        execute(sql);
    }
    assert_ok(jobq__store_push(other, &item, 1));
    assert_int_equal(item.result, 0);
    jobq__store_free(store);
    store = other;
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DEAD), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DELETE, "a", /* dry_run */ false), 0);
    maintain_all();
    execute("DROP OWNED BY worker");
}

/* Connection errors name the cause and never include the password. */
static void test_connection_errors(void **state)
{
    static const struct {
        const char *before; /* text before the port; NULL selects the unused port 1 */
        const char *after;
        int code;
        const char *message;
    } rows[] = {
        {"", "/nowhere", JOBQ_ECONF, "does not exist"},
        {"", "/jobqueue?user=nobody", JOBQ_ECONF, "does not exist"},
        {NULL, "/jobqueue?x=1", 0, "unknown option"},
        {NULL, "/jobqueue?options=-cgeqo=on", JOBQ_ECONNECT, "refused"},
        {"", "/jobqueue?sslmode=require", JOBQ_ECONNECT, "SSL"},
        {"1,127.0.0.1:", "/jobqueue", 0, NULL}, /* the second host responds */
        {"", "/jobqueue?application_name=mine", 0, NULL},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        jobq__store *other = NULL;
        char url[300];
        int64_t now_ms;
        int rc;

        snprintf(url, sizeof(url), "postgresql://jobqueue:secret@127.0.0.1:%s%d%s",
                 rows[i].before ? rows[i].before : "", rows[i].before ? server_port(postgres) : 1,
                 rows[i].after);
        rc = jobq__store_new(url, NULL, &other);
        if (rc == 0)
            rc = jobq__store_now(other, &now_ms);
        if (rows[i].message ? rc >= 0 : rc < 0)
            fail_msg("%s: %d %s", url, rc, jobq_error_message(jobq_error_last()));
        if (rc < 0) {
            if (!strstr(jobq_error_message(jobq_error_last()), rows[i].message) ||
                strstr(jobq_error_message(jobq_error_last()), "secret") ||
                (rows[i].code && rc != rows[i].code))
                fail_msg("%s: %d %s", url, rc, jobq_error_message(jobq_error_last()));
        }
        jobq__store_free(other);
    }
}

static void test_wrong_password(void **state)
{
    char path[300], url[300];
    jobq__store *other;
    int64_t now_ms;
    FILE *f;

    (void)state;
    execute("DO $$ BEGIN CREATE ROLE locked LOGIN PASSWORD 'right'; "
            "EXCEPTION WHEN duplicate_object THEN END $$");
    snprintf(path, sizeof(path), "%s/data/pg_hba.conf", server_directory(postgres));
    f = fopen(path, "r+");
    assert_non_null(f);
    {
        static char old[20000];
        size_t n = fread(old, 1, sizeof(old), f);

        rewind(f);
        fputs("host all locked 127.0.0.1/32 scram-sha-256\n", f);
        fwrite(old, 1, n, f);
    }
    fclose(f);
    execute("SELECT pg_reload_conf()");
    snprintf(url, sizeof(url), "postgresql://locked:wrong@127.0.0.1:%d/jobqueue",
             server_port(postgres));
    other = contract_open(url);
    wait_until(jobq__store_now(other, &now_ms) == JOBQ_ECONF &&
               strstr(jobq_error_message(jobq_error_last()), "password"));
    assert_true(jobq_error_is_fatal(jobq_error_last()));
    assert_null(strstr(jobq_error_message(jobq_error_last()), "wrong"));
    jobq__store_free(other);
}

/* ---- outages --------------------------------------------------------------------------------- */

/* rule K2: a connection that ended while idle is noticed before anything is sent. */
static void test_terminated_while_idle(void **state)
{
    (void)state;
    push_job("a", "q");
    for (int i = 0; i < 3; i++) {
        char id[8];

        execute("SELECT pg_terminate_backend(pid) " FROM_DRIVER_SESSIONS);
        wait_until(query_int("SELECT count(*) " FROM_DRIVER_SESSIONS) == 0);
        snprintf(id, sizeof(id), "b%d", i);
        push_job(id, "q");
    }
    reserve_one("w", "q", "a");
    execute("SELECT pg_terminate_backend(pid) " FROM_DRIVER_SESSIONS);
    wait_until(query_int("SELECT count(*) " FROM_DRIVER_SESSIONS) == 0);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0); /* the token is still valid */
    assert_int_equal(count_jobs("q").ready, 3);
}

/* Forks a process that terminates the store's backend as soon as it waits for a lock. */
static pid_t terminate_when_blocked(void)
{
    pid_t pid = fork();

    if (pid == 0) {
        wait_until(query_int("SELECT count(*) " FROM_DRIVER_SESSIONS
                             " AND wait_event_type = 'Lock'") == 1);
        execute("SELECT pg_terminate_backend(pid) " FROM_DRIVER_SESSIONS
                " AND wait_event_type = 'Lock'");
        _exit(0);
    }
    return pid;
}

/* rule K2: a call whose backend is terminated fails with a retryable error and has no effect. */
static void test_terminated_during_call(void **state)
{
    jobq_push item = job_item("b", "q");
    jobq_settlement s;
    PGconn *client;
    pid_t pid;

    (void)state;
    push_job("a", "q");
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    client = connect_client();
    for (int round = 0; round < 2; round++) {
        jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = &s, .settle_count = 1};

        run_sql(client, "BEGIN; LOCK TABLE jobqueue_job IN ACCESS EXCLUSIVE MODE");
        pid = terminate_when_blocked();
        assert_code(round ? jobq__store_exchange(store, &x) : jobq__store_push(store, &item, 1),
                    JOBQ_EIO);
        assert_true(jobq_error_is_retryable(jobq_error_last()));
        assert_error_contains("57P01");
        run_sql(client, "COMMIT");
        waitpid(pid, NULL, 0);
        if (round == 0)
            assert_null(find_job("b"));
    }
    PQfinish(client);
    assert_ok(jobq__store_push(store, &item, 1));
    assert_int_equal(item.result, 0);
    assert_int_equal(settle_with("w", &s), 0);
}

/* rule C6: jobs locked by another transaction neither make the queue appear empty nor cause busy
 * polling. */
static void poll_locked_queue(jobq__store *handle, bool want_skipped)
{
    const jobq_slice queue = TEXT("q");
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .queues = &queue,
                       .queue_count = 1,
                       .want = 5,
                       .want_ready_jobs_locked = want_skipped,
                       .out = &got};
    const jobq_wait w = {
        .queues = &queue, .queue_count = 1, .timeout_ms = 1000, .poll_ms = 200, .wake_fd = -1};
    const int64_t end_ms = jobq__clock_mono_ms() + 1500;
    int rounds = 0;

    for (; jobq__clock_mono_ms() < end_ms; rounds++) {
        assert_ok(jobq__store_exchange(handle, &x));
        assert_int_equal(x.ready_jobs_locked, want_skipped);
        assert_false(want_skipped && x.exhausted);
        assert_true(jobq__store_wait(handle, &w) >= 0);
    }
    if (rounds >= 50)
        fail_msg("%d rounds in 1.5 s", rounds);
}

/* Rule C6. */
static void test_locked_is_not_empty(void **state)
{
    jobq__store *pooled = open_with("listen=false");
    PGconn *client;

    (void)state;
    push_job("a", "q");
    client = connect_client();
    run_sql(client, "BEGIN");
    run_sql(client, "SELECT * FROM jobqueue_ready FOR UPDATE");
    poll_locked_queue(store, /* want_skipped */ true);
    poll_locked_queue(store, /* want_skipped */ false);
    poll_locked_queue(pooled, /* want_skipped */ true);
    poll_locked_queue(pooled, /* want_skipped */ false);
    run_sql(client, "ROLLBACK");
    PQfinish(client);
    jobq__store_free(pooled);
    reserve_one("w", "q", "a");
}

/* rule K2: a timed-out exchange cannot reserve jobs once the next call has been made. */
static void test_timed_out_call_reserves_nothing(void **state)
{
    jobq_slice q = TEXT("q");
    jobq__store *short_timeout;
    jobq_batch reserved = {0};
    PGconn *client;
    char url[500];

    (void)state;
    push_job("a", "q");
    snprintf(url, sizeof(url), "%s?schema=%s&read_timeout=1", server_dsn(postgres), schema);
    short_timeout = contract_open(url);
    client = connect_client();
    for (int round = 0; round < 3; round++) {
        jobq_exchange x = {.worker = TEXT("w"),
                           .lease_ms = 30000,
                           .queues = &q,
                           .queue_count = 1,
                           .want = 1,
                           .out = &got};

        run_sql(client, "BEGIN; LOCK TABLE jobqueue_ready IN ACCESS EXCLUSIVE MODE");
        assert_code(jobq__store_exchange(short_timeout, &x), JOBQ_ETIMEOUT);
        assert_ok(jobq__store_list_reserved(short_timeout, TEXT("w"), &reserved));
        assert_null(reserved.first);
        run_sql(client, "COMMIT");
        wait_until(query_int("SELECT count(*) " FROM_DRIVER_SESSIONS
                             " AND wait_event_type = 'Lock'") == 0);
        wait_until(query_int("SELECT count(*) " FROM_DRIVER_SESSIONS " AND state = 'active'") == 0);
        assert_int_equal(query_int("SELECT count(*) FROM jobqueue_reserved"), 0);
    }
    PQfinish(client);
    jobq__store_free(short_timeout);
    reserve_one("w", "q", "a");
}

/* After losing its connection, a worker receives notifications again in its next wait. */
static void test_worker_listens_again_after_reconnecting(void **state)
{
    jobq_slice q = TEXT("q");
    jobq_wait w = {
        .queues = &q, .queue_count = 1, .timeout_ms = 20000, .poll_ms = NEVER_MS, .wake_fd = -1};
    pid_t pid;

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    pid = fork();
    if (pid == 0) {
        usleep(300000);
        execute("SELECT pg_terminate_backend(pid) " FROM_DRIVER_SESSIONS);
        _exit(0);
    }
    assert_code(jobq__store_wait(store, &w), JOBQ_EIO);
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    waitpid(pid, NULL, 0);
    pid = fork();
    if (pid == 0) {
        jobq__store *child_store = contract_open(dsn);
        jobq_push item = job_item("a", "q");

        usleep(500000);
        _exit(jobq__store_push(child_store, &item, 1) < 0);
    }
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    waitpid(pid, NULL, 0);
}

/* rule K3: a read-only database rejects a push with a descriptive, temporary error. */
static void test_read_only_store_rejects_a_push(void **state)
{
    jobq_push item = job_item("b", "q");
    PGconn *client;

    (void)state;
    push_job("a", "q");
    execute("ALTER DATABASE jobqueue SET default_transaction_read_only = on");
    jobq__store_disconnect(store);
    assert_code(jobq__store_push(store, &item, 1), JOBQ_EIO);
    assert_error_contains("read-only");
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    client = connect_client();
    run_sql(client, "SET default_transaction_read_only = off");
    run_sql(client, "ALTER DATABASE jobqueue RESET default_transaction_read_only");
    PQfinish(client);
    assert_ok(jobq__store_push(store, &item, 1));
    assert_int_equal(count_jobs("q").ready, 2);
}

/* A value that the server rejects does not affect later calls. */
static void test_rejected_value(void **state)
{
    jobq_push item = job_item("a", "q");

    (void)state;
    item.name = jobq__slice("a\0b", 3);
    assert_code(jobq__store_push(store, &item, 1), JOBQ_EINVAL);
    push_job("a", "q");
}

static void test_frozen_server_times_out(void **state)
{
    jobq_push item = job_item("b", "q");
    jobq__store *short_timeout;
    char url[500];
    int64_t now_ms;

    (void)state;
    snprintf(url, sizeof(url), "%s?schema=%s&read_timeout=1&connect_timeout=1",
             server_dsn(postgres), schema);
    short_timeout = contract_open(url);
    assert_ok(jobq__store_schema(store)); /* can take more than a second on a busy machine */
    assert_ok(jobq__store_push(short_timeout, &item, 1));
    item = job_item("b2", "q");
    assert_ok(jobq__store_push(short_timeout, &item, 1)); /* prepared from here on */
    item = job_item("c", "q");
    server_freeze(postgres);
    assert_code(jobq__store_push(short_timeout, &item, 1), JOBQ_EUNKNOWN);
    assert_code(jobq__store_push(short_timeout, &item, 1), JOBQ_ECONNECT);
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    server_thaw(postgres);
    wait_until(jobq__store_now(short_timeout, &now_ms) == 0);
    assert_ok(jobq__store_push(short_timeout, &item, 1));
    jobq__store_free(short_timeout);
}

/* ---- concurrent transactions ----------------------------------------------------------------- */

/* rule C1: a job requeued by another worker is delivered first, although this worker normally
 * resumes its scan of the index after the last job that it reserved. */
static void test_requeued_by_another_worker(void **state)
{
    jobq__store *original = store, *other = contract_open(dsn);
    jobq_record first;

    (void)state;
    for (char c = 'a'; c <= 'f'; c++) {
        const char id[2] = {c, 0};

        push_job(id, "q");
    }
    /* The position at which a scan resumes stays one second behind the clock. Make the jobs older
     * than that, so that the position can move past them. */
    shift(5000);
    store = other;
    first = *reserve_one("w2", "q", "a");
    first.id = TEXT("a");
    store = original;
    reserve_one("w1", "q", "b");
    reserve_one("w1", "q", "c");
    store = other;
    assert_int_equal(settle_op("w2", &first, JOBQ_OP_REQUEUE), 0);
    store = original;
    reserve_one("w1", "q", "a");
    reserve_one("w1", "q", "d");
    jobq__store_free(other);
}

/* A push that commits late is delivered even though the worker has scanned past its position. */
static void test_late_commit(void **state)
{
    PGconn *client;
    char id[8];

    (void)state;
    push_job("a", "q");
    reserve_one("w", "q", "a");
    client = connect_client();
    run_sql(client, "BEGIN; SELECT jobqueue_push('q', 'n', '1', id => 'late')");
    shift(5000);
    for (int i = 0; i < 4; i++) {
        snprintf(id, sizeof(id), "b%d", i);
        push_job(id, "q");
    }
    shift(5000);
    reserve_one("w", "q", "b0");
    reserve_one("w", "q", "b1");
    run_sql(client, "COMMIT");
    PQfinish(client);
    /* The driver scans from the start of the queue every two seconds, which finds the late job. */
    usleep(2100000);
    reserve_one("w", "q", "late");
    assert_int_equal(reserve_jobs("w", "q", 9), 2);
    expect_ids("b2 b3");
}

/* ---- single pushes --------------------------------------------------------------------------- */

/* rules B1, C1: the fast path for ids that the library generated (fresh_id) handles delays,
 * priorities, ordering and duplicate ids. */
static void test_push_with_generated_id(void **state)
{
    jobq_push item = job_item("a", "q");
    jobq_batch queues = {0};

    (void)state;
    item.fresh_id = true;
    assert_int_equal(push_item(&item), 0);
    assert_int_equal(push_item(&item), JOBQ_EEXISTS);
    item = job_item("later", "q");
    item.fresh_id = true;
    item.delay_ms = 60000;
    assert_int_equal(push_item(&item), 0);
    item = job_item("past", "q");
    item.fresh_id = true;
    item.at_ms = 1000;
    item.priority = 5;
    item.version = 3;
    item.header = jobq__slice(NULL, 0);
    assert_int_equal(push_item(&item), 0);
    item = job_item("key", "q");
    item.fresh_id = true;
    item.unique = TEXT("k");
    assert_int_equal(push_item(&item), 0);
    item.id = TEXT("other");
    assert_int_equal(push_item(&item), ITEM_CONFLICT);
    assert_string_equal(item.key_owner, "key");
    assert_int_equal(count_jobs("q").ready, 3);
    assert_int_equal(count_jobs("q").delayed, 1);
    assert_int_equal(reserve_one("w", "q", "past")->version, 3);
    assert_int_equal(reserve_jobs("w", "q", 9), 2);
    expect_ids("a key");
    pass_time(61000, 61000);
    assert_int_equal(find_job("later")->state, JOBQ_READY);
    assert_ok(jobq__store_queues(store, &queues));
    assert_int_equal(queues.count, 1);
    jobq__batch_free(&queues);
}

/* ---- names of queues ------------------------------------------------------------------------- */

/* rule B8: an uncommitted push to a new queue does not block other pushes to that queue. */
static void test_new_queue_in_a_long_transaction(void **state)
{
    jobq_push items[2];
    jobq_batch queues = {0};
    PGconn *client;

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    client = connect_client();
    run_sql(client, "BEGIN; SELECT jobqueue_push('new', 'n', '1', id => 'late')");
    push_job("single", "new");
    items[0] = job_item("many-1", "new");
    items[1] = job_item("many-2", "new");
    assert_ok(jobq__store_push(store, items, 2));
    reserve_one("w", "new", "single");
    run_sql(client, "COMMIT");
    PQfinish(client);
    assert_int_equal(count_jobs("new").ready, 3);
    assert_ok(jobq__store_queues(store, &queues));
    assert_int_equal(queues.count, 1);
    assert_true(jobq__slice_equal(queues.first->queue, TEXT("new")));
    jobq__batch_free(&queues);
}

/* Two transactions that create the same queues in opposite order do not block each other. Rule
 * B8. */
static void test_new_queues_do_not_deadlock(void **state)
{
    jobq_batch queues = {0};
    PGconn *left, *right;

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    left = connect_client();
    right = connect_client();
    run_sql(left, "SET lock_timeout = '2s'; BEGIN; SELECT jobqueue_push('a', 'n', '1')");
    run_sql(right, "SET lock_timeout = '2s'; BEGIN; SELECT jobqueue_push('b', 'n', '1')");
    run_sql(left, "SELECT jobqueue_push('b', 'n', '2')");
    run_sql(right, "SELECT jobqueue_push('a', 'n', '2')");
    run_sql(right, "COMMIT");
    run_sql(left, "COMMIT");
    PQfinish(left);
    PQfinish(right);
    assert_int_equal(count_jobs("a").ready, 2);
    assert_int_equal(count_jobs("b").ready, 2);
    assert_ok(jobq__store_queues(store, &queues));
    assert_int_equal(queues.count, 2);
    jobq__batch_free(&queues);
}

/* ---- worker control -------------------------------------------------------------------------- */

/* A pause from another process ends the wait before its timeout and its poll interval. */
static void wait_for_control(jobq__store *handle)
{
    jobq_slice q = TEXT("q");
    jobq_batch out = {0};
    jobq_control c = {.action = JOBQ_CONTROL_READ, .out = &out};
    jobq_wait w = {.queues = &q,
                   .queue_count = 1,
                   .timeout_ms = 20000,
                   .poll_ms = NEVER_MS,
                   .wake_fd = -1,
                   .control_version = &c.control_version};
    pid_t pid;

    assert_ok(jobq__store_control(handle, &c));
    jobq__batch_free(&out);
    pid = fork();
    if (pid == 0) {
        jobq__store *child_store = contract_open(dsn);

        usleep(500000); /* let the parent finish its initial polls */
        _exit(pause_all(child_store) < 0);
    }
    assert_int_equal(jobq__store_wait(handle, &w), JOBQ_WAIT_CONTROL);
    waitpid(pid, NULL, 0);
}

/* rule L1: an idle worker is notified of a pause immediately. Without LISTEN it polls every
 * second. */
static void test_idle_worker_is_notified(void **state)
{
    jobq__store *pooled = open_with("listen=false");

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    wait_for_control(store);
    wait_for_control(store);
    wait_for_control(pooled);
    jobq__store_free(pooled);
}

/* rule L3, rule F6: a cancellation waits for a concurrent reservation and then finds the job
 * reserved. The failure hook is stored only if the job becomes dead. */
static void test_cancel_race_and_failure_hook(void **state)
{
    jobq_push hook = job_item("hook", "\x01q");
    jobq_cancel_params c = {.id = TEXT("a"), .reason = REASON_CANCELLED, .failure_hook = &hook};
    PGconn *client;
    pid_t pid;

    (void)state;
    push_job("a", "q");
    client = connect_client();
    run_sql(client,
            "BEGIN; WITH t AS (DELETE FROM jobqueue_ready RETURNING seq), "
            "w AS (INSERT INTO jobqueue_worker(id, lease_expires_at, lease, started_at) "
            "VALUES ('w', 4000000000000, 60000, 0) RETURNING key) "
            "INSERT INTO jobqueue_reserved(seq, nonce, worker, queue) SELECT t.seq, 5, w.key, 'q' "
            "FROM t, w");
    pid = fork();
    if (pid == 0) {
        jobq__store *child_store = contract_open(dsn);

        _exit(jobq__store_cancel(child_store, &c) < 0 || c.result != JOBQ_STILL_RESERVED);
    }
    wait_until(query_int("SELECT count(*) " FROM_DRIVER_SESSIONS " AND wait_event_type = 'Lock'") ==
               1);
    run_sql(client, "COMMIT");
    PQfinish(client);
    {
        int status;

        waitpid(pid, &status, 0);
        assert_int_equal(status, 0);
    }
    assert_null(find_job("hook"));
    push_job("b", "q");
    c.id = TEXT("b");
    assert_ok(jobq__store_cancel(store, &c));
    assert_int_equal(c.result, 0);
    assert_int_equal(find_job("b")->state, JOBQ_DEAD);
    reserve_one("v", "\x01q", "hook");
}

/* A wait normally begins with a query for ready jobs. If an exchange has just found the queues
 * empty, the driver skips that query, so the session's last query is still the exchange. This also
 * holds if the wait includes "\x01q", the internal queue for failure hooks, which the exchange did
 * not read. */
static void test_wait_skips_poll_after_empty_exchange(void **state)
{
    const jobq_slice queues[] = {TEXT("q"), TEXT("\x01q")};
    const jobq_wait w = {
        .queues = queues, .queue_count = 2, .timeout_ms = 300, .poll_ms = 50, .wake_fd = -1};
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .queues = queues,
                       .queue_count = 1,
                       .want = 1,
                       .want_rescued = 1,
                       .out = &got};

    (void)state;
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT); /* registers the listener */
    assert_ok(jobq__store_exchange(store, &x));
    assert_true(x.exhausted);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
    assert_int_equal(
        query_int("SELECT count(*) " FROM_DRIVER_SESSIONS " AND query LIKE '%jobqueue_exchange(%'"),
        1);
    push_job("hook", "\x01q"); /* still wakes the worker */
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
}

/* ---- poolers --------------------------------------------------------------------------------- */

static int free_port(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t n = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM, 0), port;

    assert_int_equal(bind(fd, (struct sockaddr *)&address, n), 0);
    getsockname(fd, (struct sockaddr *)&address, &n);
    port = ntohs(address.sin_port);
    close(fd);
    return port;
}

/* Starts PgBouncer in transaction mode. Returns 0 if it is not installed. */
static pid_t start_pooler(int port, const char *auth_type)
{
    char directory[200], path[256], log[256], users[256];
    FILE *f;
    pid_t pid;

    if (access("/usr/sbin/pgbouncer", X_OK) < 0)
        return 0;
    snprintf(directory, sizeof(directory), "/tmp/jobqueue-pooler-%d", (int)getpid());
    mkdir(directory, 0755);
    snprintf(path, sizeof(path), "%s/pgbouncer.ini", directory);
    snprintf(log, sizeof(log), "%s/log", directory);
    snprintf(users, sizeof(users), "%s/users", directory);
    f = fopen(path, "w");
    assert_non_null(f);
    fprintf(f,
            "[databases]\njobqueue = host=127.0.0.1 port=%d dbname=jobqueue user=jobqueue\n"
            "[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = %d\nunix_socket_dir =\n"
            "auth_type = %s\nauth_file = %s\npool_mode = transaction\ndefault_pool_size = 2\n",
            server_port(postgres), port, auth_type, users);
    fclose(f);
    f = fopen(users, "w");
    assert_non_null(f);
    fputs("\"jobqueue\" \"secret\"\n", f);
    fclose(f);
    pid = fork();
    if (pid == 0) {
        if (freopen(log, "w", stdout))
            dup2(1, 2);
        execl("/usr/sbin/pgbouncer", "pgbouncer", "-u", "nobody", path, (char *)NULL);
        _exit(127);
    }
    return pid;
}

static void stop_pooler(pid_t pid)
{
    char command[200];

    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
    snprintf(command, sizeof(command), "rm -rf /tmp/jobqueue-pooler-%d", (int)getpid());
    if (system(command) != 0)
        print_message("%s failed\n", command);
}

/* Consecutive calls use different handles, so a lock that belonged to a session would show. */
static void run_rounds(jobq__store **stores, int count)
{
    for (int i = 0; i < count; i++) {
        jobq_kv_read read;
        jobq_kv_commit commit;

        store = stores[i];
        push_grouped("grouped", "g");
        read = take_claim();
        assert_int_equal(read.arrival_count, 1);
        commit = commit_for(&read);
        store = stores[(i + 1) % count];
        assert_int_equal(run_commit(&commit), 0);
        admit("g", 1, ADMITTED);
        assert_int_equal(settle_op("w", reserve_one("w", "q", "grouped"), JOBQ_OP_DONE), 0);
        expect_journal("", "g:1>0", "");
    }
    assert_int_equal(query_int("SELECT count(*) FROM jobqueue_coordinator"), 1);
}

static void work_through_pooler(const char *address)
{
    jobq__store *direct = store, *stores[4];
    int64_t now_ms;
    char id[16];

    for (int i = 0; i < 4; i++) {
        stores[i] = contract_open(address);
        wait_until(jobq__store_now(stores[i], &now_ms) == 0);
    }
    for (int i = 0; i < 40; i++) {
        store = stores[i % 4];
        snprintf(id, sizeof(id), "p%d", i);
        push_job(id, "q");
    }
    for (int i = 0; i < 40; i++) {
        store = stores[i % 4];
        snprintf(id, sizeof(id), "p%d", i);
        reserve_one("w", "q", id);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    }
    run_rounds(stores, 4);
    store = stores[0];
    {
        jobq_slice q = TEXT("q");
        jobq_wait w = {
            .queues = &q, .queue_count = 1, .timeout_ms = 200, .poll_ms = 50, .wake_fd = -1};

        assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
        push_job("last", "q");
        assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    }
    store = direct;
    for (int i = 0; i < 4; i++)
        jobq__store_free(stores[i]);
}

/* Four handles share two connections. The driver must detect the pooler and avoid session state. */
static void test_pooler(void **state)
{
    int port = free_port();
    char address[300];
    pid_t pid;

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    pid = start_pooler(port, "any");
    if (pid == 0)
        fail_msg("pgbouncer is not installed");
    snprintf(address, sizeof(address),
             "postgresql://jobqueue@127.0.0.1:%d/jobqueue?schema=%s&read_timeout=20", port, schema);
    work_through_pooler(address);
    stop_pooler(pid);
}

static int log_in_to_pooler(int port, const char *account, const char *database)
{
    char address[300];
    jobq__store *pooled;
    int rc;

    snprintf(address, sizeof(address), "postgresql://%s@127.0.0.1:%d/%s?schema=%s", account, port,
             database, schema);
    assert_ok(jobq__store_new(address, NULL, &pooled));
    rc = jobq__store_now(pooled, &(int64_t){0});
    jobq__store_free(pooled);
    return rc;
}

/* Rule K1. PgBouncer gives these errors the same SQLSTATE as an outage. */
static void test_wrong_login_at_pooler_is_a_configuration_error(void **state)
{
    static const char *const auth_types[] = {"md5", "scram-sha-256"};

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        const int port = free_port();
        const pid_t pid = start_pooler(port, auth_types[i]);
        int password_rc, user_rc, database_rc;

        assert_int_not_equal(pid, 0);
        wait_until(log_in_to_pooler(port, "jobqueue:secret", "jobqueue") == 0);
        password_rc = log_in_to_pooler(port, "jobqueue:wrong", "jobqueue");
        user_rc = log_in_to_pooler(port, "wrong:secret", "jobqueue");
        database_rc = log_in_to_pooler(port, "jobqueue:secret", "wrong");
        stop_pooler(pid);
        assert_int_equal(password_rc, JOBQ_ECONF);
        assert_int_equal(user_rc, JOBQ_ECONF);
        assert_int_equal(database_rc, JOBQ_ECONF);
    }
}

static void test_listen_false(void **state)
{
    jobq__store *direct = store;
    jobq_slice q = TEXT("q");
    jobq_wait w = {.queues = &q, .queue_count = 1, .timeout_ms = 100, .poll_ms = 50, .wake_fd = -1};

    (void)state;
    push_job("a", "q");
    store = open_with("listen=false");
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
    assert_int_equal(query_int("SELECT count(*) FROM jobqueue_listener"), 0);
    jobq__store_free(direct);
}

static void run_in_transaction(const jobq_statement *statement, void (*meanwhile)(void),
                               bool commit)
{
    PGconn *client = connect_client();

    run_sql(client, "BEGIN");
    if (!run_tx_statement(client, statement))
        fail_msg("%s", PQerrorMessage(client));
    if (meanwhile)
        meanwhile();
    run_sql(client, commit ? "COMMIT" : "ROLLBACK");
    PQfinish(client);
}

int main(void)
{
    static const contract_driver driver = {
        .name = "contract: postgresql",
        .fresh_dsn = fresh_dsn,
        .features = JOBQ_FEATURE_SHARED | JOBQ_FEATURE_ATOMIC_BATCH | JOBQ_FEATURE_TX_STATEMENT,
        .shift = shift,
        .check = check_job_states,
        .run_in_transaction = run_in_transaction,
    };
    static const struct CMUnitTest driver_tests[] = {
        cmocka_unit_test(test_view_shows_jobs_in_every_state),
        cmocka_unit_test(test_reasons_in_the_view),
        cmocka_unit_test(test_lanes_in_the_view),
        cmocka_unit_test(test_failure_hooks_are_hidden),
        cmocka_unit_test(test_sql_push_stores_its_arguments),
        cmocka_unit_test(test_rollback_discards_a_pushed_job),
        cmocka_unit_test(test_invalid_arguments_are_rejected),
        cmocka_unit_test(test_push_works_without_standard_strings),
        cmocka_unit_test(test_commit_wakes_an_idle_worker),
        cmocka_unit_test(test_idle_worker_finds_an_unannounced_job),
        cmocka_unit_test(test_search_path_cannot_shadow_push),
        cmocka_unit_test(test_parameters_avoid_new_keywords),
        cmocka_unit_test(test_migrate_false),
        cmocka_unit_test(test_newer_schema),
        cmocka_unit_test(test_schemas_side_by_side),
        cmocka_unit_test(test_required_privileges),
        cmocka_unit_test(test_connection_errors),
        cmocka_unit_test(test_wrong_password),
        cmocka_unit_test(test_terminated_while_idle),
        cmocka_unit_test(test_terminated_during_call),
        cmocka_unit_test(test_locked_is_not_empty),
        cmocka_unit_test(test_timed_out_call_reserves_nothing),
        cmocka_unit_test(test_worker_listens_again_after_reconnecting),
        cmocka_unit_test(test_read_only_store_rejects_a_push),
        cmocka_unit_test(test_rejected_value),
        cmocka_unit_test(test_frozen_server_times_out),
        cmocka_unit_test(test_requeued_by_another_worker),
        cmocka_unit_test(test_late_commit),
        cmocka_unit_test(test_push_with_generated_id),
        cmocka_unit_test(test_new_queue_in_a_long_transaction),
        cmocka_unit_test(test_new_queues_do_not_deadlock),
        cmocka_unit_test(test_idle_worker_is_notified),
        cmocka_unit_test(test_wait_skips_poll_after_empty_exchange),
        cmocka_unit_test(test_cancel_race_and_failure_hook),
        cmocka_unit_test(test_pooler),
        cmocka_unit_test(test_wrong_login_at_pooler_is_a_configuration_error),
        cmocka_unit_test(test_listen_false),
    };

    return contract_main(&driver, driver_tests, sizeof(driver_tests) / sizeof(driver_tests[0]));
}
