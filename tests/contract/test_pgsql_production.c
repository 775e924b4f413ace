/* SPDX-License-Identifier: MIT
 *
 * PostgreSQL under production conditions: shared databases, replication, old data, many workers.
 *
 * `store` is the handle under test, and `got` holds the jobs reserved last (contract.h). In raw
 * SQL, job states are 0 (ready, delayed or reserved), 3 (done) and 4 (dead), and rank encodes the
 * priority. `fence` increases with each delivery.
 */
#include "contract/pgsql_fixture.h"
#include "contract/shared/guarantees.h"

#include <sys/wait.h>
#include <unistd.h>

#include "harness/proxy.h"

static int set_up(void **state)
{
    int64_t now_ms;

    (void)state;
    store = contract_open(fresh_dsn());
    /* An explicit migration would use up a sequence number, and some tests count them from 1. */
    assert_ok(jobq__store_now(store, &now_ms)); /* creates the schema */
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    jobq__store_free(store);
    return 0;
}

static void reopen(const char *options)
{
    char address[500];

    snprintf(address, sizeof(address), "%s?schema=%s&%s", server_dsn(postgres), schema, options);
    jobq__store_free(store);
    store = contract_open(address);
}

static void exercise_store(void)
{
    jobq_batch out = {0};
    jobq_control restart = {.action = JOBQ_CONTROL_RESTART, .out = &out};

    push_job("a", "q");
    assert_non_null(find_job("a"));
    assert_int_equal(count_jobs("q").ready, 1);
    assert_null(strstr(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "schema:"));
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    maintain_all();
    assert_ok(jobq__store_control(store, &restart));
    /* The generation counts restart requests. */
    assert_true(restart.generation > 0);
    jobq__batch_free(&out);
}

/* The store can share a schema with application objects of the same names. */
static void test_shared_schema(void **state)
{
    (void)state;
    snprintf(schema, sizeof(schema), "application");
    execute("CREATE SCHEMA application; CREATE TABLE job (id int); CREATE TABLE meta (id int); "
            "CREATE FUNCTION now_ms() RETURNS bigint LANGUAGE sql AS 'SELECT 7::bigint'");
    reopen("read_timeout=20");
    exercise_store();
    assert_int_equal(query_int("SELECT now_ms()"), 7);
    assert_true(query_int("SELECT has_function_privilege('public', 'now_ms()', 'EXECUTE')::int"));
    assert_false(query_int(
        "SELECT has_function_privilege('public', 'jobqueue_exchange'::regproc, 'EXECUTE')::int"));
}

/* Logical replication needs a primary key on every table that is updated. */
static void test_publication(void **state)
{
    (void)state;
    execute("CREATE PUBLICATION everything FOR ALL TABLES");
    exercise_store();
    execute("DROP PUBLICATION everything");
    assert_int_equal(
        query_int("SELECT count(*) FROM pg_class c WHERE relkind = 'r' AND relpersistence = 'p' "
                  "AND relnamespace = current_schema()::regnamespace AND NOT EXISTS "
                  "(SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary)"),
        0);
}

#define ON_ALL_TABLES(command)                                                                \
    "DO $$ BEGIN EXECUTE (SELECT '" command " ' || string_agg(tablename, ',') || ' CASCADE' " \
    "FROM pg_tables WHERE schemaname = current_schema()); END $$"

static void test_truncated_and_dropped_tables(void **state)
{
    (void)state;
    execute(ON_ALL_TABLES("TRUNCATE"));
    reopen("read_timeout=20&migrate=false");
    exercise_store();
    execute(ON_ALL_TABLES("DROP TABLE"));
    reopen("read_timeout=20");
    exercise_store();
}

static void test_invalid_schema_version_is_rejected(void **state)
{
    (void)state;
    execute("ALTER TABLE jobqueue_schema_version DROP compatible_version");
    reopen("read_timeout=20");
    assert_code(jobq__store_schema(store), JOBQ_ECONF);
    assert_error_contains("version is invalid");
}

/* Every common operator is shadowed by one that fails. */
static void test_hostile_search_path(void **state)
{
    (void)state;
    execute("CREATE SCHEMA evil; DO $$ DECLARE o record; BEGIN "
            "FOR o IN SELECT oid, oprname, oprleft::regtype AS l, oprright::regtype AS r "
            "FROM pg_operator WHERE oprkind = 'b' AND oprname IN ('=', '>', '+', '*') LOOP "
            "EXECUTE format('CREATE FUNCTION evil.f%s(%s, %s) RETURNS boolean LANGUAGE plpgsql "
            "AS ''BEGIN RAISE division_by_zero; END''; CREATE OPERATOR evil.%s "
            "(LEFTARG = %2$s, RIGHTARG = %3$s, FUNCTION = evil.f%1$s)', "
            "o.oid, o.l, o.r, o.oprname); END LOOP; END $$");
    fresh_dsn();
    reopen("read_timeout=20&options=-csearch_path=evil,pg_catalog&listen=false");
    exercise_store();
    reopen("read_timeout=20&options=-csearch_path=evil,pg_catalog");
    exercise_store();
}

static void test_tls_options_never_allow_clear_text(void **state)
{
    static const char *const options[] = {"verify=true", "verify=false", "cert=/dev/null",
                                          "ca=/dev/null&sslmode=prefer",
                                          "verify=true&sslmode=disable"};

    (void)state;
    for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
        reopen(options[i]);
        assert_true(jobq__store_schema(store) < 0);
        assert_error_contains(strstr(options[i], "sslmode") ? "contradicts" : "SSL");
    }
}

static void test_retained_jobs_free_capacity(void **state)
{
    jobq_capacity_params limit = {.queue = TEXT("q"), .value = 2};
    jobq_push items[] = {job_item("b", "q"), job_item("c", "q")};
    jobq_settlement done;

    (void)state;
    assert_ok(jobq__store_capacity(store, &limit));
    push_job("a", "q");
    done = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    done.keep_ms = 60000;
    assert_int_equal(settle_with("w", &done), 0);
    assert_ok(jobq__store_push(store, items, 2));
    assert_int_equal(count_jobs("q").ready, 2);
}

static void test_corrupt_rows_do_not_block(void **state)
{
    (void)state;
    push_job("deleted", "q");
    push_job("corrupt", "q");
    execute("DELETE FROM jobqueue_job WHERE id = 'deleted'; "
            "UPDATE jobqueue_job SET fence = 9223372036854775807, rank = 200");
    assert_int_equal(reserve_jobs("w", "q", 2), 1);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DEAD), 0);
    check_job_states();
}

static void test_reservation_survives_a_crash(void **state)
{
    (void)state;
    reopen("read_timeout=20&options=-csynchronous_commit=on");
    push_job("a", "q");
    /* An asynchronous commit is only lost sometimes, so also check the setting at commit time. */
    execute(
        "CREATE FUNCTION check_commit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
        "ASSERT current_setting('synchronous_commit') = 'on'; RETURN NULL; END $$; "
        "CREATE CONSTRAINT TRIGGER durable AFTER INSERT ON jobqueue_reserved INITIALLY DEFERRED "
        "FOR EACH ROW EXECUTE FUNCTION check_commit()");
    reserve_one("w", "q", "a");
    server_kill(postgres);
    server_restart(postgres);
    assert_int_equal(reserve_jobs("other", "q", 1), 0);
}

/* If the wait for a synchronous standby is cancelled, the job is committed on the primary but may
 * be lost in a failover, so the push reports an unknown outcome. Repeating the push finds the id in
 * use. It must also wait for the standby, rather than confirm a job that is not replicated. */
static void test_unreplicated_push_is_never_confirmed(void **state)
{
    jobq_push item = job_item("a", "q");

    (void)state;
    execute("ALTER SYSTEM SET synchronous_standby_names = 'absent'");
    server_restart(postgres);
    reopen("read_timeout=20&options=-csynchronous_commit=on");
    for (int attempt = 0; attempt < 2; attempt++) {
        const pid_t canceller = fork();

        if (canceller == 0) {
            wait_until(query_int("SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity "
                                 "WHERE wait_event = 'SyncRep'") > 0);
            _exit(0);
        }
        assert_code(jobq__store_push(store, &item, 1), JOBQ_EUNKNOWN);
        assert_error_contains("standby");
        waitpid(canceller, NULL, 0);
    }
    execute("ALTER SYSTEM RESET synchronous_standby_names");
    server_restart(postgres);
    assert_int_equal(push_item(&item), JOBQ_EEXISTS);
}

static void test_frozen_host_in_the_host_option(void **state)
{
    server *frozen = server_start("postgres", /* shiftable_clock */ false);
    char options[128];

    (void)state;
    server_freeze(frozen);
    snprintf(options, sizeof(options), "host=127.0.0.1,127.0.0.1&port=%d,%d", server_port(frozen),
             server_port(postgres));
    reopen(options);
    push_job("a", "q");
    server_thaw(frozen);
    server_remove(frozen);
}

/* rule K2: there are so many hosts that the slow one gets a single turn. */
static void test_slow_host_connects_during_the_turns_of_others(void **state)
{
    proxy *slow = proxy_start(server_port(postgres), NULL);
    proxy *frozen = proxy_start(server_port(postgres), NULL);
    char options[300] = "host=127.0.0.1";
    size_t n = strlen(options);

    (void)state;
    proxy_delay(slow, TO_SERVER, 600);
    proxy_freeze(frozen);
    for (int i = 1; i < 10; i++)
        n += (size_t)snprintf(options + n, sizeof(options) - n, ",127.0.0.1");
    snprintf(options + n, sizeof(options) - n, "&port=%d,%d&connect_timeout=10&read_timeout=60",
             proxy_port(slow), proxy_port(frozen));
    reopen(options);
    push_job("a", "q");
    proxy_stop(frozen);
    proxy_stop(slow);
}

/* The first host is read-only for three seconds, like a standby before its promotion. The driver
 * must return to it while it is still waiting for the frozen host. */
static void test_promotion_while_waiting_for_a_frozen_host(void **state)
{
    server *frozen = server_start("postgres", /* shiftable_clock */ false);
    PGconn *client = connect_client();
    char options[128];

    (void)state;
    server_freeze(frozen);
    run_sql(client, "ALTER ROLE CURRENT_USER SET default_transaction_read_only = on");
    assert_true(PQsendQuery(
        client, "SELECT pg_sleep(3); ALTER ROLE CURRENT_USER RESET default_transaction_read_only"));
    snprintf(options, sizeof(options), "host=127.0.0.1,127.0.0.1&port=%d,%d&connect_timeout=20",
             server_port(postgres), server_port(frozen));
    reopen(options);
    push_job("a", "q");
    PQfinish(client);
    server_thaw(frozen);
    server_remove(frozen);
}

static int wait_for_jobs(jobq__store *listener, int64_t timeout_ms)
{
    const jobq_slice queue = TEXT("q");
    const jobq_wait w = {.queues = &queue,
                         .queue_count = 1,
                         .timeout_ms = timeout_ms,
                         .poll_ms = 20000,
                         .wake_fd = -1};

    return jobq__store_wait(listener, &w);
}

static void expect_notification(PGconn *client, const char *start)
{
    PGnotify *notification = NULL;

    wait_until(notification || (PQconsumeInput(client) && (notification = PQnotifies(client))));
    assert_memory_equal(notification->extra, start, strlen(start));
    PQfreemem(notification);
}

/* Executes `sql` once the next wait has made its first check, and returns that wait's result. */
static int wait_during(const char *sql, int timeout_ms)
{
    pid_t other;
    int rc;

    store_now(); /* so that the session's last query is not the previous wait's */
    other = fork();
    if (other == 0) {
        wait_until(
            query_int("SELECT count(*) FROM pg_stat_activity WHERE state = 'idle' "
                      "AND query LIKE '%.jobqueue_poll($%' AND application_name = 'jobqueue'") > 0);
        execute(sql);
        _exit(0);
    }
    rc = wait_for_jobs(store, timeout_ms);
    waitpid(other, NULL, 0);
    return rc;
}

/* A push chooses one idle worker from the table `listener` and wakes only that one. If the chosen
 * worker is dead, another must fetch the job instead. The test inserts a row with the key 7 for a
 * dead worker, and marks the live worker as `busy` so that the push chooses the dead one. It then
 * expects two notifications: "w7 ..." is the wakeup for worker 7, and "a7 ..." is the live worker
 * announcing that it has acted on that wakeup. */
static void test_wakeup_of_a_dead_worker_is_taken_over(void **state)
{
    PGconn *observer = connect_client();
    char listen[64];

    (void)state;
    snprintf(listen, sizeof(listen), "LISTEN jobqueue_%s", schema);
    run_sql(observer, listen);
    assert_int_equal(wait_for_jobs(store, 300), JOBQ_WAIT_TIMEOUT);
    execute(
        "UPDATE jobqueue_listener SET busy = true; "
        "INSERT INTO jobqueue_listener (key, expires_at, queue) VALUES (7, 4000000000000, 'q')");
    assert_int_equal(wait_during("SELECT jobqueue_push('q', 'n', '1')", 20000), JOBQ_WAIT_JOBS);
    assert_int_equal(reserve_jobs("w", "q", 1), 1);
    expect_notification(observer, "w7 ");
    expect_notification(observer, "a7 ");
    assert_true(query_int("SELECT busy::int FROM jobqueue_listener WHERE key = 7"));
    PQfinish(observer);
}

/* Registers `count` dead listeners that precede this connection, and lets it find its position. */
static void wait_behind_listeners(int count)
{
    char sql[160];

    snprintf(sql, sizeof(sql),
             "INSERT INTO jobqueue_listener (key, expires_at, queue) "
             "SELECT generate_series(1, %d), 4000000000000, 'q'",
             count);
    execute(sql);
    assert_int_equal(wait_for_jobs(store, 300), JOBQ_WAIT_TIMEOUT);
}

#define WAKEUP_FOR_ANYONE "SELECT jobqueue_notify('w0 1 q')"

static void test_eighth_listener_acts_on_an_unanswered_wakeup(void **state)
{
    (void)state;
    wait_behind_listeners(7);
    assert_int_equal(wait_during(WAKEUP_FOR_ANYONE, 20000), JOBQ_WAIT_JOBS);
}

static void test_ninth_listener_polls_until_it_moves_up(void **state)
{
    (void)state;
    wait_behind_listeners(8);
    assert_int_equal(wait_during(WAKEUP_FOR_ANYONE, 700), JOBQ_WAIT_TIMEOUT);
    assert_int_equal(wait_during("SELECT jobqueue_push('q', 'n', '1')", 20000), JOBQ_WAIT_JOBS);
    assert_int_equal(reserve_jobs("w", "q", 1), 1);

    execute("UPDATE jobqueue_listener SET busy = true WHERE key = 1");
    assert_int_equal(wait_for_jobs(store, 300), JOBQ_WAIT_TIMEOUT);
    assert_int_equal(wait_during(WAKEUP_FOR_ANYONE, 20000), JOBQ_WAIT_JOBS);
}

#ifndef AGED_JOBS
#define AGED_JOBS "30000"
#endif

/* Fills other queues, whose names sort before and after "q". The job's `version` selects its state:
 * 0 ready, 1 delayed, 2 reserved, 3 done, 4 dead. */
static const char add_unrelated_jobs[] =
    "INSERT INTO jobqueue_job (queue, id, name, version, rank, enqueued_at, "
    "available_at, unique_key, state, "
    "died_at, keep_until) SELECT chr(97 + i % 2 * 25) || i % 2501, i, 'n', s, 19, i, "
    "4000000000000 + i, int4send(i), CASE WHEN s > 2 THEN s ELSE 0 END, CASE s WHEN 4 THEN i END, "
    "CASE WHEN s > 2 THEN 4000000000000 + i END "
    "FROM generate_series(1, " AGED_JOBS ") i, mod(i, 5) s; "
    "INSERT INTO jobqueue_ready SELECT available_at, seq, 0, rank, queue FROM "
    "jobqueue_job WHERE version = 0; "
    "INSERT INTO jobqueue_delayed SELECT available_at, seq, 0, rank, queue FROM jobqueue_job "
    "WHERE version = 1 AND queue <> 'q'; "
    "INSERT INTO jobqueue_reserved SELECT seq, 1, 1, queue FROM jobqueue_job WHERE version = 2; "
    "INSERT INTO jobqueue_activity SELECT 3, 1, 1, 1, 0, 0, 0, 0, id, '', '' FROM "
    "jobqueue_job WHERE version = 3";

#define LIST(state, queue) \
    "jobqueue_list_jobs(" state ", " queue ", 1, -1, -5000000000000, -1, 0, 0, jobqueue_now_ms())"
/* Calls of the driver's stored functions (libjobqueue/driver/pgsql/sql/functions). */
static const char *const operations[] = {
    "jobqueue_job_info(jobqueue_find_seqs('{later}', 'q'), NULL, NULL, false, false, 0)",
    "jobqueue_has_ended('later')",
    "jobqueue_cancel('{later}', 1, 11, NULL, NULL, NULL, '{0}', false, false, false, false, false)",
    "jobqueue_update_jobs('{dead}', 0, 16, false, false, true, NULL, NULL, NULL, NULL)",
    "jobqueue_update_jobs('{dead,later,reserved}', 1, 63, false, false, false, "
    "NULL, NULL, NULL, NULL)",
    "jobqueue_update_jobs('{later}', 2, 2, false, false, false, NULL, NULL, NULL, NULL)",
    "jobqueue_change_queue('q', 'r', false, false, '{later,reserved}', '{0,0}', '{0,0}')",
    "jobqueue_reschedule('{later,reserved}', 1, 1)",
    "jobqueue_attachments('q', 'later', NULL, 0, 0, '{a,b}', '{x,NULL}', true, NULL, true)",
    "jobqueue_push_single('x', 'q', 'n', 1, 19, 0, 'k', NULL, '1', 0)",
    "jobqueue_clear('q', 100, false)",
    "jobqueue_queue_counts('q')",
    "jobqueue_get_activity(3, 'q', 0, 1000, 9000000000000)",
    "jobqueue_worker_reservations('w')",
    "jobqueue_renew('w', 3600000, '{}', '{}', NULL, 0, NULL, NULL, 0, NULL, NULL, NULL)",
    "jobqueue_maintain(100, 10, true, NULL, NULL, -1)",
    "jobqueue_rescue_orphans(100, 0)",
    "jobqueue_poll('{q}', '{}', '{}', '{}', '{}', 1, NULL, -1)",
    ("jobqueue_exchange('w', 3600000, '{2}', '{1}', NULL, NULL, NULL, NULL, NULL, NULL, "
     "NULL, NULL, NULL, NULL, "
     "'{q}', '{}', '{}', '{}', '{}', 10, 10, 0, 2, -1, NULL, false, '{}', '{}', '{}')"),
    "jobqueue_done('reserved', 'w', 2, 1, 60000, 1, 'result', 'history')",
    LIST("0", "'q'"),
    "jobqueue_list_jobs(-1, 'q', 1, 0, 0, 0, 0, 0, jobqueue_now_ms())",
    "jobqueue_list_jobs(0, 'q', 1, 19, 0, 0, 0, 0, jobqueue_now_ms())",
    LIST("1", "'q'"),
    LIST("2", "'q'"),
    LIST("3", "'q'"),
    LIST("4", "'q'"),
    LIST("4", "NULL"),
};
enum { OPERATIONS = sizeof(operations) / sizeof(operations[0]) };

/* Each operation may read about three times as many pages as on the small store, because the
 * indexes grow from one level to at most three. */
static void expect_similar_costs(PGconn *client, const int64_t *baseline, const char *condition)
{
    bool similar = true;

    for (int i = 0; i < OPERATIONS; i++) {
        const int64_t pages = count_pages(client, operations[i]);

        if (pages > 3 * baseline[i] + 5) {
            print_message("%s: %s reads %d pages instead of %d\n", condition, operations[i],
                          (int)pages, (int)baseline[i]);
            similar = false;
        }
    }
    assert_true(similar);
}

/* Checks that operations on one queue stay cheap after many jobs are added to other queues. */
static void check_aged_store(bool analyze_while_small)
{
    PGconn *client = connect_client();
    int64_t baseline[OPERATIONS];

    begin_worker("unrelated", 3600000);
    begin_worker("w", 3600000);
    push_job("dead", "q");
    push_job("reserved", "q");
    push_job("ready", "q");
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DEAD), 0);
    run_sql(
        client,
        "UPDATE jobqueue_reserved SET nonce = 1; "
        "SELECT jobqueue_push_single('later', 'q', 'n', 1, 19, -3600000, 'k', NULL, '1', NULL)");
    if (analyze_while_small)
        run_sql(client, "VACUUM ANALYZE jobqueue_job, jobqueue_ready, jobqueue_delayed, "
                        "jobqueue_reserved, jobqueue_activity");
    for (int i = 0; i < OPERATIONS; i++)
        baseline[i] = count_pages(client, operations[i]);
    run_sql(client, add_unrelated_jobs);
    expect_similar_costs(client, baseline, "old plans");
    run_sql(client, "DISCARD PLANS");
    expect_similar_costs(client, baseline, "old statistics");
    run_sql(client, "ANALYZE jobqueue_job, jobqueue_ready, jobqueue_delayed, jobqueue_reserved, "
                    "jobqueue_activity");
    expect_similar_costs(client, baseline, "fresh statistics");
    PQfinish(client);
}

static void test_aged_store_without_statistics(void **state)
{
    (void)state;
    check_aged_store(/* analyze_while_small */ false);
}

static void test_aged_store_with_stale_statistics(void **state)
{
    (void)state;
    check_aged_store(/* analyze_while_small */ true);
}

/* ---- statement counts ------------------------------------------------------------------------ */

/* A row's cmin is the number of the statement that wrote it, within its transaction. */
static void test_like_settlements_share_their_statements(void **state)
{
    static const int ops[] = {JOBQ_OP_DONE, JOBQ_OP_RETRY, JOBQ_OP_DEAD, JOBQ_OP_REQUEUE};
    enum { SERIES = 4, LENGTH = 5, JOBS = SERIES * LENGTH, LOST = 1, REPEATED = 8 };
    jobq_settlement items[JOBS];
    jobq_exchange exchange = {.worker = TEXT("w"), .lease_ms = 30000, .settle = items};

    (void)state;
    begin_worker("w", 30000);
    execute("SELECT jobqueue_push('q', 'n', '1', id => i::text) "
            "FROM generate_series(1, 20) i");
    assert_int_equal(reserve_jobs("w", "q", JOBS), JOBS);
    for (const jobq_record *job = got.first; job; job = job->next) {
        jobq_settlement *item = &items[exchange.settle_count];

        *item = settlement(job, ops[exchange.settle_count++ / LENGTH]);
        item->keep_ms = 60000;
        item->delay_ms = 60000 * (int64_t)exchange.settle_count;
        item->error = job->id;
    }
    /* A rejected settlement must not shift the details and delays of the others. */
    execute("DELETE FROM jobqueue_reserved WHERE seq = 2; DELETE FROM jobqueue_job WHERE seq = 2");
    items[REPEATED].token = items[REPEATED - 2].token;
    assert_ok(jobq__store_exchange(store, &exchange));

    for (int i = 0; i < JOBS; i++)
        assert_int_equal(items[i].result, i == LOST || i == REPEATED ? JOBQ_ELEASE : 0);
    assert_int_equal(
        query_int("SELECT count(*) FROM jobqueue_job JOIN jobqueue_job_detail USING (seq) "
                  "WHERE error = id::bytea"),
        JOBS - 2);
    assert_int_equal(query_int("SELECT count(DISTINCT due - 60000 * seq) FROM jobqueue_delayed"),
                     1);
    assert_int_equal(
        query_int("SELECT count(DISTINCT cmin::text) FROM jobqueue_job WHERE fence > 0"), SERIES);
    assert_int_equal(query_int("SELECT count(DISTINCT cmin::text) FROM jobqueue_job_detail"),
                     SERIES);
}

/* rule F6: a failure hook is stored only if its own settlement is accepted. */
static void test_failure_hooks_share_their_statements(void **state)
{
    enum { JOBS = 7, DONE = 0, LOST = 2, REPEATED = 4, OTHER_REASON = 6 };
    static const char *const ids[JOBS] = {"a", "b", "c", "d", "e", "f", "g"};
    jobq_push hooks[JOBS];
    jobq_settlement items[JOBS];
    jobq_exchange exchange = {.worker = TEXT("w"), .lease_ms = 30000, .settle = items};

    (void)state;
    begin_worker("w", 30000);
    execute("SELECT jobqueue_push('q', 'n', '1') FROM generate_series(1, 7)");
    assert_int_equal(reserve_jobs("w", "q", JOBS), JOBS);
    for (const jobq_record *job = got.first; job; job = job->next) {
        const size_t i = exchange.settle_count++;

        hooks[i] = job_item(ids[i], "\x01q");
        hooks[i].body = hooks[i].id;
        items[i] = settlement(job, i == DONE ? JOBQ_OP_DONE : JOBQ_OP_DEAD);
        items[i].failure_hook = i == DONE ? NULL : &hooks[i];
    }
    execute("DELETE FROM jobqueue_reserved WHERE seq = 3; DELETE FROM jobqueue_job WHERE seq = 3");
    items[REPEATED].token = items[REPEATED - 1].token;
    items[OTHER_REASON].reason++;
    assert_ok(jobq__store_exchange(store, &exchange));

    for (int i = 0; i < JOBS; i++)
        assert_int_equal(find_job(ids[i]) != NULL, i != DONE && i != LOST && i != REPEATED);
    assert_int_equal(query_int("SELECT count(*) FROM jobqueue_job WHERE body = id::bytea"), 4);
    assert_int_equal(
        query_int("SELECT count(DISTINCT cmin::text) FROM jobqueue_job WHERE fence > 0"), 2);
    assert_int_equal(query_int("SELECT count(DISTINCT cmin::text) FROM jobqueue_ready"), 1);
}

static void test_empty_queue_costs_one_scan_of_ready_jobs(void **state)
{
    PGconn *client = connect_client();

    (void)state;
    run_sql(client, "BEGIN");
    run_sql(client,
            "SELECT * FROM jobqueue_exchange('w', 3600000, NULL, NULL, NULL, NULL, NULL, NULL, "
            "NULL, NULL, NULL, NULL, NULL, NULL, '{a,b,c}', '{}', '{}', '{}', '{}', 10, 10, 0, "
            "2, -1, NULL, false, '{}', '{}', '{}')");
    assert_string_equal(
        query_string(client, "SELECT pg_stat_get_xact_numscans('jobqueue_ready_pkey'::regclass)"),
        "3");
    PQfinish(client);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TEST(test_shared_schema),
        TEST(test_publication),
        TEST(test_truncated_and_dropped_tables),
        TEST(test_invalid_schema_version_is_rejected),
        TEST(test_hostile_search_path),
        TEST(test_tls_options_never_allow_clear_text),
        TEST(test_retained_jobs_free_capacity),
        TEST(test_corrupt_rows_do_not_block),
        TEST(test_reservation_survives_a_crash),
        TEST(test_unreplicated_push_is_never_confirmed),
        TEST(test_frozen_host_in_the_host_option),
        TEST(test_slow_host_connects_during_the_turns_of_others),
        TEST(test_promotion_while_waiting_for_a_frozen_host),
        TEST(test_wakeup_of_a_dead_worker_is_taken_over),
        TEST(test_eighth_listener_acts_on_an_unanswered_wakeup),
        TEST(test_ninth_listener_polls_until_it_moves_up),
        TEST(test_aged_store_without_statistics),
        TEST(test_aged_store_with_stale_statistics),
        TEST(test_like_settlements_share_their_statements),
        TEST(test_failure_hooks_share_their_statements),
        TEST(test_empty_queue_costs_one_scan_of_ready_jobs),
    };

    cmocka_set_test_filter(getenv("JOBQUEUE_TEST_ONLY"));
    return cmocka_run_group_tests_name("postgresql: production", tests, NULL, NULL);
}
