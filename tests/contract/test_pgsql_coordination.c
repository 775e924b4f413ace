/* SPDX-License-Identifier: MIT
 *
 * What only PostgreSQL can get wrong about doc/internals/coordination.md, which explains the terms:
 * transactions that commit late or keep rows locked, and deleted rows that an old snapshot keeps in
 * the indexes. sql/functions/coordinator/journal.sql explains the floor, and *_gaps.sql the gaps.
 */
#include "contract/pgsql_fixture.h"
#include "contract/shared/coordination.h"

static PGconn *application;

static int set_up(void **state)
{
    (void)state;
    store = contract_open(fresh_dsn());
    assert_ok(jobq__store_schema(store));
    application = connect_client();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    PQfinish(application);
    jobq__store_free(store);
    return 0;
}

static void reopen(const char *options)
{
    char address[600];

    snprintf(address, sizeof(address), "%s&%s", dsn, options);
    jobq__store_free(store);
    store = contract_open(address);
}

/* ---- the application's transactions ---------------------------------------------------------- */

static void test_sql_push_takes_a_group(void **state)
{
    (void)state;
    execute("SELECT jobqueue_push('q', 'n', '1', id => 'a', group_name => 'shop:1')");
    assert_string_equal(
        query_string(application, "SELECT state || ' ' || group_name FROM jobqueue_jobs"),
        "blocked shop:1");
    expect_journal("shop:1:1", "", "");
    admit("shop:1", 1, ADMITTED);
    assert_string_equal(query_string(application, "SELECT state FROM jobqueue_jobs"), "ready");
}

static void test_late_commit_is_not_missed(void **state)
{
    (void)state;
    run_sql(application, "BEGIN; SELECT jobqueue_push('q', 'n', '1', group_name => 'late')");
    for (int i = 0; i < 3; i++) {
        append_message("m");
        expect_journal("", "", "m:message");
    }
    run_sql(application, "COMMIT");
    assert_int_equal(wait_for_queue(0), JOBQ_WAIT_JOBS);
    assert_true(store_status(0, 0).due_at_ms > 0); /* this round leaves the entry alone */
    expect_journal("late:1", "", "");
    assert_int_equal(store_status(0, 0).due_at_ms, 0);
}

/* The order must not be that of the transaction ids, neither in a short nor in a long journal. */
static void test_entry_of_an_old_transaction_keeps_its_order(void **state)
{
    (void)state;
    for (int is_long = 0; is_long < 2; is_long++) {
        jobq_kv_read read;

        run_sql(application, "BEGIN; SELECT txid_current()");
        append_message("first");
        store_status(0, 0);
        run_sql(application,
                "SELECT jobqueue_write_keys_and_journal('q', '{}', '{}', '{}', '{}', '{}', "
                "'{second}'); COMMIT");
        if (is_long)
            execute("SELECT jobqueue_write_keys_and_journal('q', '{}', '{}', '{}', '{}', '{}', "
                    "array_fill('x'::bytea, '{2500}'))");
        read = take_claim();
        assert_true(read.entry_count >= 2);
        assert_true(jobq__slice_equal(read.entries[0].data, TEXT("first")));
        assert_true(jobq__slice_equal(read.entries[1].data, TEXT("second")));
        discard_journal();
    }
}

static void test_many_arrivals_are_read_by_group(void **state)
{
    jobq_kv_read read = journal_read();

    (void)state;
    run_sql(application, "BEGIN; SELECT jobqueue_push('q', 'n', '1', group_name => 'z')");
    store_status(0, 0);
    execute("INSERT INTO jobqueue_journal (queue, kind, is_arrival, group_name, job_count) "
            "SELECT 'q', 0, true, 'g', 1 FROM generate_series(1, 2500)");
    run_sql(application, "COMMIT");
    read.arrivals_after = TEXT("g");
    assert_ok(jobq__store_kv_read(store, &read));
    assert_int_equal(read.arrival_count, 1);
    assert_true(jobq__slice_equal(read.arrivals[0].group, TEXT("z")));
}

/* A restore into another cluster copies a floor that may be far above its transaction ids. */
static void test_restored_floor_is_ignored(void **state)
{
    (void)state;
    store_status(0, 0);
    execute(
        "UPDATE jobqueue_coordinator SET txid = txid + 1000000, floor_txid = floor_txid + 1000000");
    push_grouped("a", "g");
    expect_journal("g:1", "", "");
}

static void test_round_does_not_wait_for_a_replacing_push(void **state)
{
    (void)state;
    execute("SELECT jobqueue_push_single('a', 'q', 'n', 1, 19, 0, 'k', NULL, '1', NULL, 'g')");
    push_grouped("b", "g");
    push_grouped("c", "g");
    discard_journal();
    run_sql(application,
            "BEGIN; SELECT jobqueue_push_single('x', 'q', 'n', 1, 19, 0, 'k', NULL, '2', 0)");
    admit("g", 1, ADMITTED);
    reserve_one("w", "q", "b");
    admit("g", 1, ADMITTED | ORDERED);
    assert_int_equal(count_jobs("q").blocked, 2);
    run_sql(application, "ROLLBACK");

    /* The shortfall is followed by an arrival, or the group would never be admitted again. */
    assert_true(query_int("SELECT recount_at FROM jobqueue_coordinator") > 0);
    shift(1000);
    expect_journal("g:2", "g:-1", "");
    admit("g", 1, ADMITTED | ORDERED);
    reserve_one("w", "q", "a");
}

static void test_move_skips_a_locked_job(void **state)
{
    (void)state;
    push_grouped("a", "g");
    push_grouped("b", "g");
    admit("g", 1, ADMITTED);
    run_sql(application, "BEGIN; SELECT FROM jobqueue_ready FOR UPDATE; "
                         "SELECT FROM jobqueue_job WHERE id = 'b' FOR UPDATE");
    move_admitted("h");
    move_first("g", "h", 0);
    expect_journal("g:2", "", "");
}

/* The server keeps the queue's lock while it sends a large reply to a frozen process, for example.
 * Other workers must then go on with their jobs, instead of waiting and reporting an outage. */
static void test_stuck_round_makes_the_claim_busy(void **state)
{
    jobq_kv_read read = journal_read();

    (void)state;
    read.claim = read.claim_ms = 1000;
    read.force = true;
    run_sql(application, "BEGIN; SELECT jobqueue_lock_coordinator('q')");
    assert_ok(jobq__store_kv_read(store, &read));
    assert_true(read.claim_refused);
    run_sql(application, "COMMIT");
    assert_ok(jobq__store_kv_read(store, &read));
    assert_false(read.claim_refused);
}

static void test_deleted_job_does_not_stop_an_ordered_group(void **state)
{
    (void)state;
    push_grouped("a", "g");
    push_grouped("b", "g");
    discard_journal();
    execute("DELETE FROM jobqueue_job WHERE id = 'a'");
    admit("g", 1, ADMITTED | ORDERED);
    shift(1000);
    expect_journal("g:1", "g:-1", "");
    admit("g", 1, ADMITTED | ORDERED);
    reserve_one("w", "q", "b");
}

static void run_grouped_job(const char *id)
{
    push_grouped(id, "g");
    assert_int_equal(wait_for_queue(0), JOBQ_WAIT_JOBS);
    expect_journal("g:1", "", "");
    admit("g", 1, ADMITTED);
    assert_int_equal(settle_op("w", reserve_one("w", "q", id), JOBQ_OP_DONE), 0);
    expect_journal("", "g:1>0", "");
    expect_idle();
}

static void test_session_settings(void **state)
{
    (void)state;
    reopen("listen=false");
    run_grouped_job("a");
    assert_int_equal(query_int("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"), 0);
    reopen("options=-c%20default_transaction_isolation%3Dserializable");
    run_grouped_job("b");
}

/* ---- deleted rows ---------------------------------------------------------------------------- */

static void write_key(int64_t claim, const char *key)
{
    const jobq_kv write = {jobq__slice_text(key), TEXT("v")};
    jobq_kv_commit commit = {.claim = claim, .writes = &write, .write_count = 1};

    assert_int_equal(run_commit(&commit), 0);
}

/* Takes the claim 1 and returns the first key that starts with "r", or "". */
static const char *first_key(void)
{
    jobq_kv_range range = {.from = TEXT("r"), .to = TEXT("s"), .limit = 1};
    jobq_kv_read read = journal_read();
    static char key[20];

    read.claim = 1;
    read.force = true;
    read.ranges = &range;
    read.range_count = 1;
    assert_ok(jobq__store_kv_read(store, &read));
    key[0] = '\0';
    if (range.count > 0)
        snprintf(key, sizeof(key), "%.*s", (int)range.items[0].key.n,
                 (const char *)range.items[0].key.p);
    return key;
}

/* Keeps a snapshot and a transaction id, and then leaves many deleted rows in each table. */
static void accumulate_deleted_rows(void)
{
    run_sql(application, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT txid_current()");
    execute("INSERT INTO jobqueue_blocked SELECT jobqueue_now_ms() - 3600000, -i, 19, 'q', 'g' "
            "FROM generate_series(1, 30000) i; "
            "INSERT INTO jobqueue_kv SELECT 'q', 'r5'::bytea || int4send(i), '' "
            "FROM generate_series(1, 30000) i; "
            "INSERT INTO jobqueue_journal (queue, kind, is_arrival, group_name) "
            "SELECT 'q', i % 2, i % 2 = 0, 'g' FROM generate_series(1, 30000) i; "
            "SELECT count(jobqueue_save_coordinator(jobqueue_lock_coordinator('q'))) FROM "
            "generate_series(1, 1000)");
    execute("DELETE FROM jobqueue_blocked WHERE seq < 0; DELETE FROM jobqueue_kv; DELETE "
            "FROM jobqueue_journal");
}

static void test_key_in_a_gap_is_found(void **state)
{
    (void)state;
    accumulate_deleted_rows();
    assert_string_equal(first_key(), "");
    assert_string_equal(query_string(application, "COMMIT; SELECT encode(gap_ends[1], 'escape') "
                                                  "FROM jobqueue_coordinator"),
                        "s");
    write_key(/* claim */ 1, "r7");
    assert_string_equal(first_key(), "r7");
    write_key(/* claim */ 0, "r3");
    assert_string_equal(first_key(), "r3");
}

static void test_job_in_a_gap_is_admitted(void **state)
{
    PGconn *producer = connect_client();

    (void)state;
    run_sql(producer, "BEGIN; SELECT jobqueue_push('q', 'n', '1', id => 'old', group_name => 'g')");
    accumulate_deleted_rows();
    push_grouped("a", "g");
    push_grouped("b", "g");
    discard_journal();
    admit("g", 1, ADMITTED);
    reserve_one("w", "q", "a");
    assert_int_equal(query_int("SELECT count(*) FROM jobqueue_blocked_gap"), 1);
    run_sql(producer, "COMMIT");
    PQfinish(producer);
    assert_string_equal(peek_lane("g", 1).jobs->id.p, "old");
    discard_journal();
    admit("g", 1, ADMITTED);
    reserve_one("w", "q", "old");
}

static void test_job_that_moves_into_a_gap_is_admitted(void **state)
{
    const jobq_admission admission = {.group = TEXT("g"), .count = 1, .flags = ADMITTED};
    jobq_move move;
    jobq_kv_commit commit = {
        .moves = &move, .move_count = 1, .admissions = &admission, .admission_count = 1};

    (void)state;
    push_grouped("old", "h");
    accumulate_deleted_rows();
    push_grouped("a", "g");
    push_grouped("b", "g");
    discard_journal();
    move_first("g", "other", 0);
    assert_int_equal(query_int("SELECT count(*) FROM jobqueue_blocked_gap"), 1);
    move = move_to(peek_lane("h", 1).jobs, "g", 0);
    commit.claim = take_claim().claim;
    assert_int_equal(run_commit(&commit), 0);
    reserve_one("w", "q", "old");
}

/* Calls of the driver's stored functions. */
static const char *const operations[] = {
    "jobqueue_poll('{q}', '{}', '{}', '{}', '{}', 1, NULL, -1)",
    "jobqueue_kv_read('q', 5, 1, true, '{k}', '{r}', '{s}', '{10}', 10, 10, NULL, 1000)",
    ("jobqueue_kv_commit('q', 0, 0, 0, '{k}', '{v}', '{}', '{}', '{}', '{m}', '{g}', "
     "'{1}', '{0}', '{1}', "
     "0, '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', NULL, '{}', '{}', '{}')"),
    "jobqueue_peek('q', '{g,h}', '{1,1}', 0, false)",
    "jobqueue_peek('q', '{NULL}', '{10}', 9, false)",
    "jobqueue_push('q', 'n', '1', group_name => 'g')",
    "jobqueue_job_info(jobqueue_find_seqs('{b}', 'q'), NULL, NULL, false, false, 0)",
    "jobqueue_cancel('{b}', 1, 11, NULL, NULL, NULL, '{0}', false, false, false, false, false)",
};
enum { OPERATIONS = sizeof(operations) / sizeof(operations[0]) };

static void expect_similar_costs(PGconn *client, const int64_t *baseline, const char *condition)
{
    for (int i = 0; i < OPERATIONS; i++) {
        const int64_t pages = count_pages(client, operations[i]);

        /* The indexes grow from one level to at most three. */
        if (pages > 3 * baseline[i] + 20)
            fail_msg("%s: %s reads %d pages instead of %d", condition, operations[i], (int)pages,
                     (int)baseline[i]);
    }
}

static void test_costs_do_not_grow(void **state)
{
    PGconn *client = connect_client();
    int64_t baseline[OPERATIONS];

    (void)state;
    push_grouped("a", "g");
    push_grouped("b", "g");
    discard_journal();
    for (int i = 0; i < OPERATIONS; i++)
        baseline[i] = count_pages(client, operations[i]);

    accumulate_deleted_rows();
    execute("DELETE FROM jobqueue_blocked_gap");
    first_key();
    store_status(0, 0);
    push_grouped("c", "g");
    admit("g", 1, ADMITTED);
    expect_similar_costs(client, baseline, "deleted rows");

    execute("INSERT INTO jobqueue_blocked SELECT 4000000000000, -i, 19, 'q', "
            "CASE WHEN i % 2 = 0 THEN 'g' ELSE int4send(i) END FROM generate_series(1, 30000) i; "
            "INSERT INTO jobqueue_ready SELECT 1, -i, 1, 19, 'q' FROM generate_series(1, 30000) i; "
            "INSERT INTO jobqueue_kv SELECT 'q', 'f'::bytea || int4send(i), '' "
            "FROM generate_series(1, 30000) i");
    expect_similar_costs(client, baseline, "many jobs, groups and keys");
    run_sql(client, "ANALYZE jobqueue_job, jobqueue_blocked, jobqueue_blocked_gap, jobqueue_kv, "
                    "jobqueue_journal, jobqueue_coordinator, jobqueue_ready");
    expect_similar_costs(client, baseline, "fresh statistics");
    PQfinish(client);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TEST(test_sql_push_takes_a_group),
        TEST(test_late_commit_is_not_missed),
        TEST(test_entry_of_an_old_transaction_keeps_its_order),
        TEST(test_many_arrivals_are_read_by_group),
        TEST(test_restored_floor_is_ignored),
        TEST(test_round_does_not_wait_for_a_replacing_push),
        TEST(test_stuck_round_makes_the_claim_busy),
        TEST(test_deleted_job_does_not_stop_an_ordered_group),
        TEST(test_session_settings),
        TEST(test_key_in_a_gap_is_found),
        TEST(test_job_in_a_gap_is_admitted),
        TEST(test_job_that_moves_into_a_gap_is_admitted),
        TEST(test_move_skips_a_locked_job),
        TEST(test_costs_do_not_grow),
    };

    cmocka_set_test_filter(getenv("JOBQUEUE_TEST_ONLY"));
    return cmocka_run_group_tests_name("postgresql: coordination", tests, NULL, NULL);
}
