/* SPDX-License-Identifier: MIT
 *
 * Tests the MySQL driver's coordination operations with locks, frozen clients and a large backlog,
 * and counts the statements of settlements and attachments.
 */
#include "contract/mysql_fixture.h"
#include "contract/shared/coordination.h"

#include <jobqueue/inspect.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/clock.h"

static void test_coordination_locked_job_holds_up_only_its_group(void **state)
{
    const jobq_admission admissions[] = {{.group = TEXT("g"), .count = 3, .flags = ADMITTED},
                                         {.group = TEXT("h"), .count = 1, .flags = ADMITTED}};
    jobq_kv_commit commit = {.admissions = admissions, .admission_count = 2};
    MYSQL *client = connect_client(database);

    (void)state;
    push_grouped("first", "g");
    push_grouped("locked", "g");
    push_grouped("third", "g");
    push_grouped("fourth", "g");
    push_grouped("other", "h");
    discard_journal();
    run_sql(client, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ");
    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_job WHERE id = 'locked' FOR UPDATE");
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

static void test_coordination_move_skips_a_locked_job(void **state)
{
    MYSQL *client = connect_client(database);

    (void)state;
    push_grouped("locked", "g");
    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_job WHERE id = 'locked' FOR UPDATE");
    move_first("g", "h", 0);
    mysql_close(client);
    expect_journal("g:1", "", "");
}

static MYSQL *key_taker;

static void commit_when_awaited(int index)
{
    (void)index;
    wait_until(query_int("SELECT COUNT(*) FROM information_schema.processlist "
                         "WHERE info LIKE 'UPDATE %' AND db = DATABASE()") > 0);
    run_sql(key_taker, "COMMIT");
}

static void test_retry_skips_a_job_whose_key_is_taken_after_the_check(void **state)
{
    jobq_push item = job_item("dead", "q");

    (void)state;
    item.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    assert_int_equal(cancel_job("dead", 0), 0);
    push_job("other", "q");
    key_taker = connect_client(database);
    run_sql(key_taker, "START TRANSACTION");
    run_sql(key_taker,
            "UPDATE jobqueue_job SET unique_key = 'key', key_state = 1 WHERE id = 'other'");
    start_child(commit_when_awaited, 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "dead", /* dry_run */ false),
                     JOBQ_EEXISTS);
    join_children();
    mysql_close(key_taker);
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
    const int64_t deadline_ms = jobq__clock_mono_ms() + HANG_MS;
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
    } while (rc == 0 && read.claim_refused && jobq__clock_mono_ms() < deadline_ms);
    kill(child, SIGCONT);
    assert_int_equal(waitpid(child, &status, 0), child);
    jobq__store_free(impatient);
    assert_ok(rc);
    assert_false(read.claim_refused);
    assert_int_equal(status, 0); /* its commit failed */
    expect_journal("", "", "m:message");
}

/* Every round repeats an outbox message that still has its key, and then deletes that key too. */
static void test_coordination_frozen_key_deletion_is_rolled_back(void **state)
{
    const jobq_kv write = {TEXT("outbox"), TEXT("m")}, deletion = {.key = TEXT("outbox")};
    jobq_kv_commit commit = {.queue = TEXT("q"), .writes = &write, .write_count = 1};
    const int64_t deadline_ms = jobq__clock_mono_ms() + HANG_MS;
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
    const jobq_slice none = {0}, queue = TEXT("q"), cursor = TEXT("19.70.0:67");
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

static void test_coordination_cost_of_moves_is_independent_of_backlog(void **state)
{
    (void)state;
    count_jobs("q");
    query_int("ALTER TABLE jobqueue_job STATS_AUTO_RECALC=0");
    add_backlog();
    query_int("TRUNCATE jobqueue_journal");
    query_int("UPDATE jobqueue_job SET state_or_worker = 0, group_name = NULL, block_key = '' "
              "WHERE group_name = 'z'");
    for (int round = 0; round < 2; round++) {
        assert_reads_few_rows(move_first("g", "h", 0));
        admit("h", 1, ADMITTED);
        assert_reads_few_rows(move_admitted("g"));
        query_int("ANALYZE TABLE jobqueue_job");
    }
}

/* ---- round trips ----------------------------------------------------------------------------- */

/* Returns the number of statements that the exchange has sent. */
static int64_t count_exchange(jobq_exchange *x)
{
    MYSQL *client = connect_client(database);
    const int64_t before = count_statements(client);
    int64_t count;

    x->worker = TEXT("w");
    x->lease_ms = 30000;
    x->out = &got;
    assert_ok(jobq__store_exchange(store, x));
    count = count_statements(client) - before - 1; /* minus SHOW STATUS */
    mysql_close(client);
    for (size_t i = 0; i < x->settle_count; i++)
        assert_int_equal(x->settle[i].result, 0);
    return count;
}

static void assert_text(jobq_slice actual, const char *expected)
{
    assert_true(jobq__slice_equal(actual, TEXT(expected)));
}

/* The texts are not valid UTF-8, and one job has too much data to share a statement. */
static void test_jobs_with_their_own_data_share_statements(void **state)
{
    enum { JOBS = 70, LARGE = 3 };
    static const int ops[] = {JOBQ_OP_DONE, JOBQ_OP_RETRY, JOBQ_OP_DEAD};
    static char ids[JOBS][16], texts[JOBS][16], large[100000];
    static jobq_push items[JOBS], hooks[JOBS];
    static char hook_ids[JOBS][16];
    jobq_settlement settlements[JOBS];

    (void)state;
    memset(large, 0xff, sizeof(large) - 1);
    for (int k = 0; k < 3; k++) {
        const jobq_record *job;

        for (int i = 0; i < JOBS; i++) {
            snprintf(ids[i], sizeof(ids[i]), "%d-%d", k, i);
            snprintf(hook_ids[i], sizeof(hook_ids[i]), "hook-%d", i);
            snprintf(texts[i], sizeof(texts[i]), "\xff%d", i);
            items[i] = job_item(ids[i], "q");
            hooks[i] = job_item(hook_ids[i], "hooks");
        }
        assert_ok(jobq__store_push(store, items, JOBS));
        assert_int_equal(reserve_jobs("w", "q", JOBS), JOBS);
        job = got.first;
        for (int i = 0; i < JOBS; i++, job = job->next) {
            jobq_settlement *s = &settlements[i];

            *s = settlement(job, ops[k]);
            s->keep_ms = ops[k] == JOBQ_OP_RETRY ? 0 : 60000;
            s->delay_ms = ops[k] == JOBQ_OP_RETRY ? 60000 + i : 0;
            s->history = TEXT(texts[i]);
            s->failure_hook = ops[k] == JOBQ_OP_DEAD ? &hooks[i] : NULL;
            *(k == 0 ? &s->stored_result : &s->error) = TEXT(i == LARGE ? large : texts[i]);
        }
        assert_in_range(
            count_exchange(&(jobq_exchange){.settle = settlements, .settle_count = JOBS}), 1, 20);
        for (int i = 0; i < JOBS; i++) {
            job = find_job(ids[i]);
            assert_text(k == 0 ? job->stored_result : job->error, i == LARGE ? large : texts[i]);
            assert_int_equal(job->history_count, 1);
            assert_text(job->history[0], texts[i]);
        }
    }
    assert_int_equal(query_int("SELECT COUNT(DISTINCT due) > 60 FROM jobqueue_job "
                               "WHERE state_or_worker = 2"),
                     1);
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_expiry"), JOBS);
    assert_int_equal(count_jobs("hooks").ready, JOBS);
}

static void test_empty_queues_cost_no_statement_each(void **state)
{
    enum { QUEUES = 60 };
    static char names[QUEUES][8];
    jobq_slice queues[QUEUES];

    (void)state;
    for (int i = 0; i < QUEUES; i++) {
        snprintf(names[i], sizeof(names[i]), "q%d", i);
        queues[i] = TEXT(names[i]);
    }
    begin_worker("w", 30000);
    push_job("last", "q59");
    push_job("first", "q9");
    jobq__batch_reset(&got);
    assert_in_range(
        count_exchange(&(jobq_exchange){.queues = queues, .queue_count = QUEUES, .want = 5}), 1,
        10);
    expect_ids("first last");
}

static void test_coordination_start_and_completion_take_one_statement(void **state)
{
    jobq_settlement settlements[2];

    (void)state;
    if (!is_mariadb())
        skip_because("MySQL has no compound statements");
    push_grouped("a", "g");
    push_grouped("b", "g");
    admit("g", 2, ADMITTED);
    discard_journal();
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    settlements[0] = settlement(got.first, JOBQ_OP_DONE);
    settlements[1] = settlement(got.last, JOBQ_OP_STARTED);
    assert_int_equal(count_exchange(&(jobq_exchange){.settle = settlements, .settle_count = 2}), 1);
    expect_journal("", "g:1>0 g:1>9", "");
}

static void test_attachment_calls_take_one_statement(void **state)
{
    const jobq_kv step = {TEXT("step"), TEXT("1")}, signal = {TEXT("signal"), TEXT("2")};
    jobq_attachments calls[] = {
        {.worker = TEXT("w"), .read = true},
        {.worker = TEXT("w"), .writes = &step, .write_count = 1},
        {.worker = TEXT("w"), .awaited = signal.key},
        {.writes = &signal, .write_count = 1, .only_new = true},
    };
    MYSQL *client;
    jobq_settlement done;

    (void)state;
    if (!is_mariadb())
        skip_because("MySQL has no compound statements");
    push_job("a", "q");
    done = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    client = connect_client(database);
    for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]); i++) {
        const int64_t before = count_statements(client);

        calls[i].queue = TEXT("q");
        calls[i].id = TEXT("a");
        calls[i].token = done.token;
        calls[i].out = &got;
        assert_ok(jobq__store_attachments(store, &calls[i]));
        assert_int_equal(calls[i].result, 0);
        assert_int_equal(count_statements(client) - before - 1, 1);
    }
    assert_int_equal(count_exchange(&(jobq_exchange){.settle = &done, .settle_count = 1}), 1);
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_attachment"), 0);
    mysql_close(client); /* not earlier: the server counts this as a statement, at a later time */
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_coordination_locked_job_holds_up_only_its_group),
        cmocka_unit_test(test_coordination_frozen_commit_is_rolled_back),
        cmocka_unit_test(test_coordination_frozen_key_deletion_is_rolled_back),
        cmocka_unit_test(test_coordination_resumed_scan_finds_admitted_jobs),
        cmocka_unit_test(test_coordination_packet_limit),
        cmocka_unit_test(test_coordination_expired_id_is_reused),
        cmocka_unit_test(test_coordination_cost_is_independent_of_backlog),
        cmocka_unit_test(test_coordination_cost_of_moves_is_independent_of_backlog),
        cmocka_unit_test(test_coordination_move_skips_a_locked_job),
        cmocka_unit_test(test_retry_skips_a_job_whose_key_is_taken_after_the_check),
        cmocka_unit_test(test_jobs_with_their_own_data_share_statements),
        cmocka_unit_test(test_empty_queues_cost_no_statement_each),
        cmocka_unit_test(test_coordination_start_and_completion_take_one_statement),
        cmocka_unit_test(test_attachment_calls_take_one_statement),
    };

    return contract_run("mysql: coordination", &mysql_driver, tests,
                        sizeof(tests) / sizeof(tests[0]));
}
