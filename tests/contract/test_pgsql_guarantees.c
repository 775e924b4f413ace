/* SPDX-License-Identifier: MIT
 *
 * PostgreSQL tests beyond those that every driver must pass: capacity with concurrent producers,
 * statements in application transactions, races on unique keys, and diagnostics.
 *
 * `store` is the handle under test, and `got` holds the jobs reserved last (contract.h). A push
 * result is 0 (stored), 1 (key conflict), 2 (replaced) or an error. shift() advances the server's
 * clock. The driver tracks the size of a queue with a capacity as the sum of its rows in the table
 * size_delta.
 *
 * In raw SQL, `seq` is the primary key of a job, `rank` encodes its priority, and state 0 means
 * ready, delayed or reserved.
 */
#include "contract/pgsql_fixture.h"
#include "contract/shared/guarantees.h"

#include <locale.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "driver/pgsql/pgsql.h"
#include "payload/header.h"
#include "util/alloc.h"
#include "util/clock.h"

static jobq_batch output;

static int set_up(void **state)
{
    (void)state;
    store = contract_open(fresh_dsn());
    assert_int_equal(count_jobs("q").ready, 0); /* creates the schema */
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    check_job_states();
    jobq__store_free(store);
    store = NULL;
    return 0;
}

static void set_capacity(const char *queue, int64_t value)
{
    jobq_capacity_params l = {.queue = TEXT(queue), .value = value};

    assert_ok(jobq__store_capacity(store, &l));
}

/* An assertion for child processes, which cannot report to cmocka. */
static void child_assert(bool ok)
{
    if (!ok)
        _exit(9);
}

static void reap(const pid_t *pids, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        int status = -1;

        assert_int_equal(waitpid(pids[i], &status, 0), pids[i]);
        assert_int_equal(status, 0);
    }
}

/* Pushes a job as if the library had generated its id, which is the common case. */
static int push_with_fresh_id(const char *id, const char *queue)
{
    jobq_push item = job_item(id, queue);

    item.fresh_id = true;
    return push_item(&item);
}

/* ---- capacity (rule B4) ---------------------------------------------------------------------- */

enum { PUSHERS = 8, PUSHES = 60, CAPACITY = 200 };

/* Pushes single jobs and batches. Returns the number of jobs stored. */
static int push_many(int producer)
{
    int stored = 0;

    store = contract_open(dsn);
    for (int i = 0; i < PUSHES; i++) {
        jobq_push items[3];
        char ids[3][32];
        const size_t n = i % 5 == 4 ? 3 : 1;

        for (size_t k = 0; k < n; k++) {
            snprintf(ids[k], sizeof(ids[k]), "%d-%d-%zu", producer, i, k);
            items[k] = job_item(ids[k], "q");
            items[k].fresh_id = true;
        }
        child_assert(jobq__store_push(store, items, n) == 0);
        for (size_t k = 0; k < n; k++) {
            child_assert(items[k].result == 0 || items[k].result == JOBQ_EFULL);
            stored += items[k].result == 0;
        }
    }
    return stored;
}

/* The queue fills up and exceeds its capacity by no more than the in-flight pushes. Rule B4. */
static void test_capacity_with_concurrent_producers(void **state)
{
    pid_t pids[PUSHERS];
    int out[2], stored = 0, counted;

    (void)state;
    set_capacity("q", CAPACITY);
    assert_int_equal(pipe(out), 0);
    for (int producer = 0; producer < PUSHERS; producer++) {
        pids[producer] = fork();
        if (pids[producer] == 0) {
            const int n = push_many(producer);

            _exit(write(out[1], &n, sizeof(n)) != sizeof(n));
        }
    }
    reap(pids, PUSHERS);
    for (int producer = 0; producer < PUSHERS; producer++) {
        int n;

        assert_int_equal(read(out[0], &n, sizeof(n)), sizeof(n));
        stored += n;
    }
    counted = (int)count_jobs("q").ready;
    print_message("%d jobs stored with a capacity of %d\n", counted, CAPACITY);
    assert_int_equal(counted, stored);
    assert_true(counted >= CAPACITY && counted < CAPACITY + 3 * PUSHERS);
    assert_int_equal(push_with_fresh_id("more", "q"), JOBQ_EFULL);
    assert_true(query_int("SELECT count(*) FROM jobqueue_size_delta") <
                200); /* deltas are compacted */
}

static void push_until(int producer, int64_t until_ms)
{
    store = contract_open(dsn);
    for (int i = 0; jobq__clock_mono_ms() < until_ms; i++) {
        char id[32];

        snprintf(id, sizeof(id), "%d-%d", producer, i);
        push_with_fresh_id(id, "q");
    }
    _exit(0);
}

static const char *to_string(jobq_slice s)
{
    static char string[64];

    snprintf(string, sizeof(string), "%.*s", (int)s.n, (const char *)s.p);
    return string;
}

/* Processes batches of varying size. Some jobs are marked dead and then deleted. */
static void finish_until(const char *worker, int64_t until_ms)
{
    store = contract_open(dsn);
    begin_worker(worker, 30000);
    for (int i = 0; jobq__clock_mono_ms() < until_ms; i++) {
        jobq_settlement s[8];
        jobq_exchange x = {.worker = TEXT(worker), .lease_ms = 30000, .settle = s};

        reserve_jobs(worker, "q", (size_t)i % 8 + 1);
        x.settle_count = 0;
        for (jobq_record *r = got.first; r; r = r->next)
            s[x.settle_count++] = settlement(r, i % 7 == 0 ? JOBQ_OP_DEAD : JOBQ_OP_DONE);
        child_assert(jobq__store_exchange(store, &x) == 0);
        for (jobq_record *r = got.first; r && i % 7 == 0; r = r->next)
            update_dead_job(store, JOBQ_UPDATE_DELETE, to_string(r->id), /* dry_run */ false);
    }
    _exit(0);
}

/* The capacity is enforced while producers and workers run or are killed. The size estimate is
 * never too low. Rule B4. */
static void test_capacity_with_producers_and_workers(void **state)
{
    const int64_t until_ms = jobq__clock_mono_ms() + 3000;
    int64_t max_size = 0, n;
    pid_t pids[7];

    (void)state;
    set_capacity("q", 50);
    for (int i = 0; i < 7; i++) {
        char worker[8];

        snprintf(worker, sizeof(worker), "w%d", i);
        pids[i] = fork();
        if (pids[i] == 0 && i < 4)
            push_until(i, until_ms);
        if (pids[i] == 0)
            finish_until(worker, until_ms);
    }
    for (int i = 0; jobq__clock_mono_ms() < until_ms; i++) {
        n = query_int("SELECT jobqueue_count_jobs('q')");
        max_size = n > max_size ? n : max_size;
        if (i == 20) {
            kill(pids[0], SIGKILL);
            kill(pids[6], SIGKILL);
        }
    }
    reap(pids + 1, 5);
    waitpid(pids[0], NULL, 0);
    waitpid(pids[6], NULL, 0);
    print_message("largest size: %d, with a capacity of 50\n", (int)max_size);
    assert_true(max_size >= 40 && max_size < 50 + 4);
    wait_until(
        query_int("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'jobqueue'") ==
        1);
    assert_true(
        query_int("SELECT sum(delta) - jobqueue_count_jobs('q') FROM jobqueue_size_delta") >= 0);
}

/* An uncommitted push does not block other producers. Rule B4. */
static void test_pushes_do_not_wait(void **state)
{
    PGconn *client;

    (void)state;
    set_capacity("q", 3);
    client = connect_client();
    run_sql(client, "BEGIN");
    assert_string_equal(query_string(client, "SELECT result FROM jobqueue_push('q', 'n', '1')"),
                        "stored");
    assert_int_equal(push_with_fresh_id("a", "q"), 0); /* while the first push is uncommitted */
    assert_int_equal(push_with_fresh_id("b", "q"), 0);
    assert_string_equal(query_string(client, "SELECT result FROM jobqueue_push('q', 'n', '1')"),
                        "full");
    run_sql(client, "COMMIT"); /* a full queue does not abort the transaction */
    PQfinish(client);
    assert_int_equal(push_with_fresh_id("c", "q"), JOBQ_EFULL);
    assert_int_equal(count_jobs("q").ready, 3);
}

/* A capacity set through another handle applies to the next push. Rule B4. */
static void test_capacity_set_by_another_client(void **state)
{
    jobq__store *other = contract_open(dsn), *original = store;

    (void)state;
    assert_int_equal(push_with_fresh_id("a", "q"), 0);
    store = other;
    set_capacity("q", 2);
    store = original;
    assert_int_equal(push_with_fresh_id("b", "q"), 0);
    assert_int_equal(push_with_fresh_id("c", "q"), JOBQ_EFULL);
    store = other;
    set_capacity("q", 0);
    store = original;
    assert_int_equal(push_with_fresh_id("c", "q"), 0);
    assert_int_equal(push_with_fresh_id("d", "q"), 0);
    jobq__store_free(other);
}

/* Rule B4. */
static void test_capacity_survives_a_crash(void **state)
{
    int64_t now_ms;

    (void)state;
    set_capacity("q", 2);
    assert_int_equal(push_with_fresh_id("a", "q"), 0);
    execute("CHECKPOINT"); /* test servers do not commit durably */
    server_kill(postgres);
    server_restart(postgres);
    wait_until(jobq__store_now(store, &now_ms) == 0);
    assert_int_equal(query_int("SELECT count(*) FROM jobqueue_listener"), 0);
    assert_int_equal(push_with_fresh_id("b", "q"), 0);
    assert_int_equal(push_with_fresh_id("c", "q"), JOBQ_EFULL);
    assert_int_equal(push_with_fresh_id("d", "q"), JOBQ_EFULL);
    settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    assert_int_equal(push_with_fresh_id("d", "q"), 0);
}

/* Completing or cancelling a job frees its capacity, once. Rule B4. */
static void test_removed_jobs_free_capacity(void **state)
{
    jobq_cancel_params c = {.id = TEXT("b"), .reason = REASON_CANCELLED};
    char id[16];

    (void)state;
    set_capacity("q", 2);
    for (int round = 0; round < 150; round++) {
        snprintf(id, sizeof(id), "r%d", round);
        assert_int_equal(push_with_fresh_id(id, "q"), 0);
        settle_op("w", reserve_one("w", "q", id), JOBQ_OP_DONE);
    }
    assert_int_equal(push_with_fresh_id("a", "q"), 0);
    assert_int_equal(push_with_fresh_id("b", "q"), 0);
    assert_ok(jobq__store_cancel(store, &c));
    assert_int_equal(push_with_fresh_id("c", "q"), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DELETE, "b", /* dry_run */ false), 0);
    assert_int_equal(push_with_fresh_id("d", "q"), JOBQ_EFULL);
}

/* The size of a large, full queue is cached. Completed, deleted, cleared and expired jobs must
 * still free capacity immediately. Rule B4. */
static void test_cached_size_tracks_removals(void **state)
{
    jobq_clear_params clearing = {.queue = TEXT("q"), .limit = 1};
    jobq_settlement s;

    (void)state;
    begin_worker("w", 3600000);
    set_capacity("q", 2);
    assert_int_equal(push_with_fresh_id("a", "q"), 0);
    assert_int_equal(push_with_fresh_id("b", "q"), 0);
    assert_int_equal(push_with_fresh_id("more", "q"), JOBQ_EFULL); /* triggers an exact count */
    /* Add a row that changes the size by 0 but has a valid_until in the far future. The driver then
     * keeps using the cached size instead of counting the jobs again. */
    execute("INSERT INTO jobqueue_size_delta VALUES ('q', 0, false, 4000000000000)");
    settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    assert_int_equal(push_with_fresh_id("c", "q"), 0);
    assert_int_equal(push_with_fresh_id("more", "q"), JOBQ_EFULL);
    settle_op("w", reserve_one("w", "q", "b"), JOBQ_OP_DEAD);
    assert_int_equal(push_with_fresh_id("more", "q"), JOBQ_EFULL);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DELETE, "b", /* dry_run */ false), 0);
    assert_int_equal(push_with_fresh_id("d", "q"), 0);
    assert_ok(jobq__store_clear(store, &clearing));
    assert_int_equal(push_with_fresh_id("e", "q"), 0);
    assert_int_equal(push_with_fresh_id("more", "q"), JOBQ_EFULL);
    s = settlement(reserve_one("w", "q", NULL), JOBQ_OP_DEAD);
    s.keep_ms = 1000;
    assert_int_equal(settle_with("w", &s), 0);
    shift(2000);
    assert_int_equal(push_with_fresh_id("more", "q"), JOBQ_EFULL);
    assert_int_equal(maintain_all().handled, 1);
    assert_int_equal(push_with_fresh_id("f", "q"), 0);
    assert_int_equal(push_with_fresh_id("more", "q"), JOBQ_EFULL);
}

/* ---- statements for the caller's own transaction (rules B8, O1) ------------------------------ */

static const char *push_by_statement(PGconn *client, const jobq_push *item)
{
    jobq_tx_params r = {.push = item, .out = &output};

    jobq__batch_reset(&output);
    assert_ok(jobq__store_tx_statement(store, &r));
    return run_tx_statement(client, &r.statement);
}

/* Rule B8. */
static void test_statement_in_a_transaction(void **state)
{
    jobq_push item = job_item("a", "q");
    const jobq_record *job;
    PGconn *client;

    (void)state;
    set_capacity("full", 1);
    push_job("first", "full");
    item.body = jobq__slice("\x93\0\xff\\", 4);
    item.header = jobq__slice("\1m\x81\xa1t\5", 6);
    item.delay_ms = 90000;
    item.priority = 3;
    client = connect_client();
    run_sql(client, "BEGIN");
    assert_string_equal(push_by_statement(client, &item), "a stored");
    run_sql(client, "ROLLBACK");
    assert_null(find_job("a"));
    run_sql(client, "BEGIN");
    assert_string_equal(push_by_statement(client, &item), "a stored");
    assert_string_equal(push_by_statement(client, &item), "a duplicate");
    item = job_item("c", "full");
    assert_string_equal(push_by_statement(client, &item), "c full");
    run_sql(client, "COMMIT");
    PQfinish(client);
    job = find_job("a");
    assert_int_equal(job->state, JOBQ_DELAYED);
    assert_int_equal(job->priority, 3);
    assert_true(job->available_at_ms > store_now() + 80000);
    assert_int_equal(job->body.n, 4);
    assert_memory_equal(job->body.p, "\x93\0\xff\\", 4);
    assert_memory_equal(job->header.p, "\1m\x81\xa1t\5", 6);
    assert_null(find_job("c"));
}

/* The commit wakes a worker that went idle after the statement. Rule B8. */
static void test_commit_wakes_a_worker_that_went_idle(void **state)
{
    const jobq_slice q = TEXT("q");
    const jobq_wait w = {
        .queues = &q, .queue_count = 1, .timeout_ms = 20000, .poll_ms = NEVER_MS, .wake_fd = -1};
    const jobq_push item = job_item("a", "q");
    PGconn *client;
    pid_t pid;

    (void)state;
    pid = fork();
    if (pid == 0) {
        store = contract_open(dsn);
        client = connect_client();
        run_sql(client, "BEGIN");
        child_assert(push_by_statement(client, &item) != NULL);
        usleep(400000);
        run_sql(client, "COMMIT");
        _exit(0);
    }
    usleep(100000);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    reserve_one("w", "q", "a");
    reap(&pid, 1);
}

/* Pushes and reserves a job whose unique key is its id. Returns the settlement that completes
 * it. */
static jobq_settlement reserve_for_completion(const char *id)
{
    jobq_push item = job_item(id, "q");

    item.unique = TEXT(id);
    assert_int_equal(push_item(&item), 0);
    return settlement(reserve_one("w", "q", id), JOBQ_OP_DONE);
}

static int push_successor(const char *id, const char *key)
{
    jobq_push item = job_item(id, "q");

    item.unique = TEXT(key);
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    return push_item(&item);
}

/* Rule O1. */
static void test_done_in_a_transaction(void **state)
{
    jobq_settlement s;
    jobq_tx_params r = {.worker = TEXT("w"), .done = &s, .out = &output};
    const jobq_record *job;
    PGconn *client;

    (void)state;
    execute("DROP TABLE IF EXISTS public.work; CREATE TABLE public.work(n int)");
    begin_worker("w", 30000);
    s = reserve_for_completion("a");
    s.keep_ms = 100000;
    /* A tombstone is a done job that is kept without its body. */
    s.keep_tombstone = true;
    s.stored_result = TEXT("job result");
    s.history = TEXT("entry");
    assert_int_equal(push_successor("next", "a"), ITEM_REPLACED);
    client = connect_client();
    jobq__batch_reset(&output);
    assert_ok(jobq__store_tx_statement(store, &r));
    run_sql(client, "BEGIN; INSERT INTO public.work VALUES (1)");
    assert_string_equal(run_tx_statement(client, &r.statement), "t");
    run_sql(client, "ROLLBACK"); /* undoes both the insert and the completion */
    assert_int_equal(find_job("a")->state, JOBQ_RESERVED);
    run_sql(client, "BEGIN; INSERT INTO public.work VALUES (1)");
    assert_string_equal(run_tx_statement(client, &r.statement), "t");
    run_sql(client, "COMMIT");
    job = find_job("a");
    assert_int_equal(job->state, JOBQ_DONE);
    assert_int_equal(job->body.n, 0);
    assert_memory_equal(job->stored_result.p, "job result", 10);
    assert_int_equal(job->history_count, 1);
    assert_int_equal(settle_with("w", &s), JOBQ_ELEASE);
    /* The token is stale now: the application's transaction fails. */
    run_sql(client, "BEGIN; INSERT INTO public.work VALUES (2)");
    assert_null(run_tx_statement(client, &r.statement));
    assert_non_null(strstr(PQerrorMessage(client), "the lease of job a is lost"));
    assert_false(try_sql(client, "INSERT INTO public.work VALUES (3)"));
    run_sql(client, "COMMIT");
    assert_int_equal(query_int("SELECT count(*) FROM public.work"), 1);
    PQfinish(client);
    maintain_all();
    reserve_one("w", "q", "next"); /* the successor now owns the key */
    execute("DROP TABLE public.work");
}

/* A transaction whose snapshot was taken before the successor was pushed cannot see the successor,
 * and so could not pass the unique key to it. Completing the job in such a transaction must
 * therefore fail with a serialization error. A new transaction succeeds. Rule O1. */
static void test_done_under_an_old_snapshot(void **state)
{
    jobq_settlement s;
    jobq_tx_params r = {.worker = TEXT("w"), .done = &s, .out = &output};
    PGconn *client;

    (void)state;
    begin_worker("w", 30000);
    s = reserve_for_completion("a");
    jobq__batch_reset(&output);
    assert_ok(jobq__store_tx_statement(store, &r));
    client = connect_client();
    run_sql(client, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM jobqueue_job");
    assert_int_equal(push_successor("next", "a"), ITEM_REPLACED);
    assert_null(run_tx_statement(client, &r.statement));
    assert_non_null(strstr(PQerrorMessage(client), "could not serialize"));
    run_sql(client, "ROLLBACK");
    run_sql(client, "BEGIN ISOLATION LEVEL REPEATABLE READ");
    assert_string_equal(run_tx_statement(client, &r.statement), "t");
    run_sql(client, "COMMIT");
    PQfinish(client);
    maintain_all();
    reserve_one("w", "q", "next");
}

/* ---- attachments that race with a settlement ------------------------------------------------- */

static const char write_signal[] =
    "SELECT jobqueue_attachments('q', 'a', NULL, 0, 0, '{signal}', '{x}', "
    "only_new => true, awaited_key => NULL, read_all => false)";

static void reserve_and_await_signal(void)
{
    begin_worker("w", 30000);
    reserve_for_completion("a");
    execute("SELECT jobqueue_attachments('q', 'a', 'w', seq, nonce, '{step}', '{x}', "
            "only_new => false, "
            "awaited_key => 'signal', read_all => false) FROM jobqueue_reserved");
}

/* Starts `second` while `first` is uncommitted, and commits once it waits for a lock. */
static void overlap(const char *first, const char *second)
{
    PGconn *holder = connect_client(), *waiter = connect_client();
    PGresult *res;

    run_sql(holder, "BEGIN");
    run_sql(holder, first);
    assert_true(PQsendQuery(waiter, second));
    while (query_int("SELECT count(*) FROM pg_locks WHERE NOT granted") == 0)
        assert_true(PQconsumeInput(waiter) && PQisBusy(waiter));
    run_sql(holder, "COMMIT");
    res = PQgetResult(waiter);
    assert_int_equal(PQresultStatus(res), PGRES_TUPLES_OK);
    PQclear(res);
    PQfinish(holder);
    PQfinish(waiter);
}

static void test_write_during_completion_leaves_no_attachment(void **state)
{
    static const char complete[] =
        "SELECT jobqueue_complete_many(worker, jobqueue_now_ms(), ARRAY[seq], "
        "ARRAY[nonce], NULL) FROM jobqueue_reserved";

    (void)state;
    begin_worker("w", 30000);
    reserve_for_completion("a");
    overlap(write_signal, complete);
    reserve_and_await_signal();
    overlap(write_signal, complete);
    reserve_and_await_signal();
    overlap(complete, write_signal);
    assert_int_equal(query_int("SELECT count(*) FROM jobqueue_job"), 0);
    assert_int_equal(query_int("SELECT count(*) FROM jobqueue_attachment"), 0);
}

static void test_write_during_suspension_makes_the_job_ready(void **state)
{
    char suspend[300];

    (void)state;
    snprintf(suspend, sizeof(suspend),
             "SELECT jobqueue_settle_series(worker, jobqueue_now_ms(), ARRAY[seq], nonce, %d, "
             "delays_ms => '{3600000}', awaits => true) FROM jobqueue_reserved",
             JOBQ_OP_RETRY);
    reserve_and_await_signal();
    overlap(write_signal, suspend);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    reserve_and_await_signal();
    overlap(suspend, write_signal);
    reserve_one("w", "q", "a");
}

/* The transaction could not delete an attachment that its snapshot does not contain. */
static void test_done_under_a_snapshot_older_than_an_attachment(void **state)
{
    PGconn *client;

    (void)state;
    reserve_and_await_signal();
    client = connect_client();
    run_sql(client, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM jobqueue_job");
    execute(write_signal);
    assert_false(try_sql(
        client,
        "SELECT jobqueue_done('a', 'w', seq, nonce, 0, 0, NULL, NULL) FROM jobqueue_reserved"));
    assert_non_null(strstr(PQerrorMessage(client), "could not serialize"));
    PQfinish(client);
}

static void test_audit_finds_attachments_without_a_job(void **state)
{
    (void)state;
    reserve_and_await_signal();
    execute("INSERT INTO jobqueue_attachment VALUES (999, 'q', 'a', ''), (999, 'q', 'b', '')");
    assert_string_equal(audit_orphans("q"), "#999/0 ");
    execute("DELETE FROM jobqueue_attachment WHERE seq = 999");
}

/* ---- successors (rule B6) -------------------------------------------------------------------- */

/* However the key's owner ends, its successor takes over the key and runs. Rule B6. */
static void test_successor_always_inherits_key(void **state)
{
    enum {
        DONE,
        RETAINED,
        DEAD,
        KEY_RELEASED,
        STATEMENT,
        CANCELLED,
        CLEARED,
        RESCUED_AND_DONE,
        SCENARIO_COUNT
    };
    jobq_renewal renewal = {.worker = TEXT("w"), .lease_ms = 30000};

    (void)state;
    begin_worker("w", 30000);
    for (int scenario = 0; scenario < SCENARIO_COUNT; scenario++) {
        char first[16], second[16];
        jobq_settlement s;
        jobq_push again;

        snprintf(first, sizeof(first), "first-%d", scenario);
        snprintf(second, sizeof(second), "second-%d", scenario);
        s = reserve_for_completion(first);
        assert_int_equal(push_successor(second, first), ITEM_REPLACED);
        s.op = scenario == DEAD           ? JOBQ_OP_DEAD
               : scenario == KEY_RELEASED ? JOBQ_OP_FREE_KEY
                                          : JOBQ_OP_DONE;
        s.keep_ms = scenario == RETAINED ? 1000 : 0;
        if (scenario == CANCELLED || scenario == CLEARED)
            s.op = JOBQ_OP_RETRY; /* ready jobs are cleared before delayed ones */
        if (scenario == STATEMENT) {
            jobq_tx_params r = {.worker = TEXT("w"), .done = &s, .out = &output};
            PGconn *client = connect_client();

            jobq__batch_reset(&output);
            assert_ok(jobq__store_tx_statement(store, &r));
            assert_non_null(run_tx_statement(client, &r.statement));
            PQfinish(client);
        } else if (scenario == RESCUED_AND_DONE) {
            shift(40000);
            maintain_all();
            assert_code(jobq__store_renew(store, &renewal), JOBQ_ELEASE);
            assert_int_equal(settle_with("w", &s), JOBQ_ELEASE);
            s.token = reserve_one("w", "q", first)->token;
            assert_int_equal(settle_with("w", &s), 0);
        } else {
            assert_int_equal(settle_with("w", &s), 0);
        }
        if (scenario == CANCELLED) {
            jobq_cancel_params c = {.id = TEXT(first), .reason = REASON_CANCELLED};

            assert_ok(jobq__store_cancel(store, &c));
            assert_int_equal(c.result, 0);
        } else if (scenario == CLEARED) {
            jobq_clear_params c = {.queue = TEXT("q"), .limit = 1};

            assert_ok(jobq__store_clear(store, &c));
            assert_int_equal(c.cleared, 1);
            assert_null(find_job(first));
        }
        maintain_all();
        again = job_item("again", "q");
        again.unique = TEXT(first);
        assert_int_equal(push_item(&again), ITEM_CONFLICT);
        assert_string_equal(again.key_owner, second);
        s.op = JOBQ_OP_DONE;
        assert_int_equal(settle_with("w", &s), scenario == KEY_RELEASED ? 0 : JOBQ_ELEASE);
        assert_int_equal(push_item(&again), ITEM_CONFLICT); /* the successor still owns the key */
        assert_int_equal(settle_op("w", reserve_one("w", "q", second), JOBQ_OP_DONE), 0);
        assert_string_equal(audit_orphans("q"), "");
    }
}

static void replace_until(int producer, int64_t until_ms)
{
    char id[32];

    store = contract_open(dsn);
    for (int i = 0; jobq__clock_mono_ms() < until_ms; i++) {
        char key[8];

        snprintf(id, sizeof(id), "%d-%d", producer, i);
        snprintf(key, sizeof(key), "k%d", i % 3);
        child_assert(push_successor(id, key) >= 0);
    }
    _exit(0);
}

static void work_until(const char *worker, int64_t until_ms)
{
    store = contract_open(dsn);
    begin_worker(worker, 30000);
    for (int i = 0; jobq__clock_mono_ms() < until_ms; i++) {
        static const int ops[] = {JOBQ_OP_DONE, JOBQ_OP_DEAD, JOBQ_OP_RETRY, JOBQ_OP_REQUEUE,
                                  JOBQ_OP_FREE_KEY};
        jobq_settlement s;

        maintain_all();
        if (reserve_jobs(worker, "q", 1) == 0)
            continue;
        s = settlement(got.first, ops[i % 5]);
        child_assert(settle_with(worker, &s) == 0);
        s.op = JOBQ_OP_DONE;
        child_assert(i % 5 != 4 || settle_with(worker, &s) == 0);
    }
    _exit(0);
}

/* Four producers and three workers compete for three keys. No successor is orphaned, and all keys
 * are free at the end. Rule B6. */
static void test_concurrent_pushes_orphan_no_successor(void **state)
{
    const int64_t until_ms = jobq__clock_mono_ms() + 3000;
    pid_t pids[7];

    (void)state;
    for (int i = 0; i < 7; i++) {
        char worker[8];

        snprintf(worker, sizeof(worker), "w%d", i);
        pids[i] = fork();
        if (pids[i] == 0 && i < 4)
            replace_until(i, until_ms);
        if (pids[i] == 0)
            work_until(worker, until_ms);
    }
    while (jobq__clock_mono_ms() < until_ms)
        assert_string_equal(audit_orphans("q"), "");
    reap(pids, 7);
    assert_string_equal(audit_orphans("q"), "");
    begin_worker("w", 30000);
    for (int empty = 0; empty < 2;) {
        maintain_all();
        if (reserve_jobs("w", "q", 1) == 0)
            empty++;
        else
            assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    }
    assert_int_equal(count_jobs("q").delayed + count_jobs("q").reserved, 0);
    assert_int_equal(query_int("SELECT count(*) FROM jobqueue_job WHERE state = 0"), 0);
}

/* ---- retention (rule F4) --------------------------------------------------------------------- */

/* Rule F4. */
static void test_expired_jobs_deleted_in_batches(void **state)
{
    jobq_maintenance m = {.limit = 10, .allow_rescue = true};
    jobq_settlement s;
    char id[16];

    (void)state;
    begin_worker("w", 3600000);
    for (int i = 0; i < 25; i++) {
        snprintf(id, sizeof(id), "d%d", i);
        push_job(id, "q");
        s = settlement(reserve_one("w", "q", id), JOBQ_OP_DEAD);
        s.keep_ms = 10000;
        s.error = TEXT("error");
        s.history = TEXT("entry");
        assert_int_equal(settle_with("w", &s), 0);
    }
    push_job("forever", "q");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "forever"), JOBQ_OP_DEAD), 0);
    assert_true(maintain_all().next_due_ms > store_now());
    shift(11000);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "d0", /* dry_run */ true),
                     JOBQ_ELIMIT);
    for (int i = 0; i < 3; i++) {
        assert_ok(jobq__store_maintain(store, &m));
        assert_int_equal(m.handled, i < 2 ? 10 : 5);
        assert_int_equal(m.more, i < 2);
    }
    assert_int_equal(count_jobs("q").dead, 1);
    assert_int_equal(query_int("SELECT count(*) FROM jobqueue_job_detail"), 0);
    assert_non_null(find_job("forever"));
}

/* ---- diagnostics (rule N5) ------------------------------------------------------------------- */

/* rule C6: a second row for the same job, inserted manually into `ready` or `rescued`, does not
 * block the queue. */
static void test_duplicate_entry_does_not_block(void **state)
{
    static const char *const duplicates[] = {
        "INSERT INTO jobqueue_ready(queue, rank, available_at, seq, size) "
        "SELECT queue, rank, available_at + 1, seq, 1 FROM jobqueue_job WHERE id = 'a'",
        "INSERT INTO jobqueue_rescued(queue, rank, available_at, seq, size) "
        "SELECT queue, rank, available_at, seq, 1 FROM jobqueue_job WHERE id = 'a'"};

    (void)state;
    begin_worker("w", 3600000);
    for (size_t i = 0; i < sizeof(duplicates) / sizeof(duplicates[0]); i++) {
        push_job("a", "q");
        push_job("b", "q");
        execute(duplicates[i]);
        assert_int_equal(reserve_jobs("w", "q", 9), 2);
        for (const jobq_record *r = got.first; r; r = r->next)
            assert_int_equal(settle_op("w", r, JOBQ_OP_DONE), 0);
        assert_string_equal(audit_orphans("q"), "");
    }
}

static void delete_worker_records(void)
{
    execute("DELETE FROM jobqueue_worker");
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

/* Under load, the audit reports exactly the corrupted jobs. */
static void test_audit_finds_inconsistencies(void **state)
{
    int64_t until_ms;
    char expected[400], seq[32];
    jobq_settlement s;
    jobq_push later;
    pid_t pid;

    (void)state;
    begin_worker("w", 3600000);
    push_job("none", "q");
    push_job("two", "q");
    push_job("ownerless", "q");
    assert_int_equal(reserve_jobs("w", "q", 3), 3);
    for (const jobq_record *r = got.first; r; r = r->next) {
        s = settlement(r, JOBQ_OP_RETRY);
        s.delay_ms = memcmp(r->id.p, "two", 3) == 0 ? 0 : 3600000;
        if (memcmp(r->id.p, "ownerless", 3) != 0)
            assert_int_equal(settle_with("w", &s), 0);
    }
    settle_op("w", reserve_one("w", "q", "two"), JOBQ_OP_DEAD);
    later = job_item("also ready", "q");
    later.delay_ms = 3600000;
    assert_int_equal(push_item(&later), 0);
    assert_string_equal(audit_orphans("q"), "");
    execute("DELETE FROM jobqueue_delayed WHERE seq = (SELECT seq FROM jobqueue_job WHERE "
            "id = 'none'); "
            "INSERT INTO jobqueue_ready(queue, rank, available_at, seq, size) "
            "SELECT queue, 1, 4000000000000, seq, 1 FROM jobqueue_job WHERE id = 'two'; "
            "UPDATE jobqueue_reserved SET worker = 999999; "
            "INSERT INTO jobqueue_delayed(due, seq, queue, rank, size) "
            "VALUES (4000000000000, 999999999, 'q', 9, 1); "
            "INSERT INTO jobqueue_ready(queue, rank, available_at, seq, size) "
            "SELECT queue, 1, 4000000000000, seq, 1 FROM jobqueue_job WHERE id = 'also ready'");
    pid = fork();
    until_ms = jobq__clock_mono_ms() + 2000;
    if (pid == 0) {
        store = contract_open(dsn);
        begin_worker("v", 30000);
        for (int i = 0; jobq__clock_mono_ms() < until_ms; i++) {
            jobq_push item;
            char id[16];

            snprintf(id, sizeof(id), "t%d", i);
            item = job_item(id, "q");
            item.priority = 9;
            item.delay_ms = i % 3 == 2;
            child_assert(push_item(&item) == 0);
            maintain_without_rescue();
            if (reserve_jobs("v", "q", 1) == 1 && memcmp(got.first->id.p, "t", 1) == 0)
                child_assert(settle_op("v", got.first, i % 2 ? JOBQ_OP_RETRY : JOBQ_OP_DONE) == 0);
        }
        _exit(0);
    }
    snprintf(seq, sizeof(seq), "#999999999");
    snprintf(expected, sizeof(expected), "none/0 ownerless/4! two/17 %s/2 also ready/3 ", seq);
    while (jobq__clock_mono_ms() < until_ms) {
        const char *found = audit_orphans("q");

        if (!strstr(found, "none/0 ") || !strstr(found, "ownerless/4! ") ||
            !strstr(found, "two/17 ") || !strstr(found, "#999999999/2 ") ||
            !strstr(found, "also ready/3 ") || strlen(found) != strlen(expected))
            fail_msg("found %s", found);
    }
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
    execute("TRUNCATE jobqueue_job, jobqueue_ready, jobqueue_rescued, jobqueue_delayed, "
            "jobqueue_reserved, jobqueue_job_detail");
}

/* rule N6: migration recreates missing functions and the view, with the same grants as the
 * remaining functions. */
static void test_migrate_recreates_functions(void **state)
{
    jobq_push item = job_item("a", "q");
    char buffer[120];

    (void)state;
    execute("DO $$ BEGIN CREATE ROLE pusher; EXCEPTION WHEN duplicate_object THEN END $$");
    snprintf(buffer, sizeof(buffer), "GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA %s TO pusher",
             schema);
    execute(buffer);
    execute(
        "DO $$ DECLARE f regprocedure; BEGIN FOR f IN SELECT p.oid FROM pg_proc p WHERE "
        "p.pronamespace = current_schema()::regnamespace AND p.proname IN ('jobqueue_exchange', "
        "'jobqueue_push_plain', 'jobqueue_now_ms') LOOP EXECUTE 'DROP FUNCTION ' || f "
        "|| ' CASCADE'; END LOOP; "
        "END $$");
    execute("DROP FUNCTION jobqueue_push");
    jobq__store_free(store);
    store = contract_open(dsn);
    assert_ok(jobq__store_schema(store)); /* `jobqueue migrate` */
    assert_int_equal(push_item(&item), 0);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    assert_int_equal(query_int("SELECT count(*) FROM jobqueue_jobs"), 0);
    assert_int_equal(query_int("SELECT count(*) FROM pg_proc WHERE pronamespace = "
                               "current_schema()::regnamespace AND NOT "
                               "has_function_privilege('pusher', oid, 'EXECUTE')"),
                     0);
    execute("DROP OWNED BY pusher");
}

/* rule N6: migration preserves user objects that depend on the view. */
static void test_migrate_keeps_the_view(void **state)
{
    (void)state;
    execute("CREATE VIEW dependent AS SELECT id FROM jobqueue_jobs; "
            "DROP FUNCTION jobqueue_deregister(text, bigint)");
    assert_ok(jobq__store_schema(store));
    execute("SELECT 'jobqueue_deregister(text, bigint)'::regprocedure");
    assert_int_equal(query_int("SELECT count(*) FROM dependent"), 0);
}

/* Rule N5. */
static void test_diagnose_settings(void **state)
{
    server *original_server = postgres;
    jobq__store *owner = store;
    char url[500];
    const char *problems = diagnose_findings(JOBQ_DIAGNOSE_PROBLEM);

    (void)state;
    /* Test servers run with durability disabled. */
    assert_non_null(strstr(problems, "durability: fsync is off"));
    assert_non_null(strstr(problems, "durability: full_page_writes is off"));
    postgres = server_start_with("postgres", /* shiftable_clock */ false,
                                 "-c fsync=on -c full_page_writes=on -c synchronous_commit=on "
                                 "-c autovacuum=off -c idle_in_transaction_session_timeout=600000");
    snprintf(url, sizeof(url), "%s?schema=%s", server_dsn(postgres), schema);
    store = contract_open(url);
    assert_string_equal(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "vacuum: autovacuum is off; ");
    assert_string_equal(diagnose_findings(JOBQ_DIAGNOSE_NOTE), "");
    execute("ALTER ROLE jobqueue SET synchronous_commit = off");
    execute("ALTER ROLE jobqueue SET statement_timeout = 1000");
    jobq__store_free(store);
    snprintf(url, sizeof(url), "%s?schema=%s&listen=false", server_dsn(postgres), schema);
    store = contract_open(url);
    assert_non_null(strstr(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "synchronous_commit is off"));
    assert_non_null(strstr(diagnose_findings(JOBQ_DIAGNOSE_NOTE), "listen: listen=false"));
    assert_non_null(strstr(diagnose_findings(JOBQ_DIAGNOSE_NOTE), "statement_timeout is 1000 ms"));
    jobq__store_free(store);
    server_remove(postgres);
    postgres = original_server;
    store = owner;
}

/* ---- outages --------------------------------------------------------------------------------- */

/* rule K2: a server crash during a read-only call gives JOBQ_EIO rather than JOBQ_EUNKNOWN. */
static void test_interrupted_read_is_retryable(void **state)
{
    const jobq_wait w = {.timeout_ms = 20000, .poll_ms = 200, .wake_fd = -1, .job = TEXT("a")};
    int64_t now_ms;
    PGconn *client;
    pid_t pid;

    (void)state;
    push_job("a", "q");
    client = connect_client();
    run_sql(client, "CHECKPOINT");
    run_sql(client, "BEGIN; LOCK TABLE jobqueue_job IN ACCESS EXCLUSIVE MODE");
    pid = fork();
    if (pid == 0) {
        wait_until(query_int("SELECT count(*) " FROM_DRIVER_SESSIONS
                             " AND wait_event_type = 'Lock'") == 1);
        server_kill(postgres);
        _exit(0);
    }
    assert_code(jobq__store_wait(store, &w), JOBQ_EIO);
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    reap(&pid, 1);
    PQfinish(client);
    server_restart(postgres);
    wait_until(jobq__store_now(store, &now_ms) == 0);
    assert_non_null(find_job("a"));
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TEST(test_capacity_with_concurrent_producers),
        TEST(test_capacity_with_producers_and_workers),
        TEST(test_pushes_do_not_wait),
        TEST(test_capacity_set_by_another_client),
        TEST(test_capacity_survives_a_crash),
        TEST(test_removed_jobs_free_capacity),
        TEST(test_cached_size_tracks_removals),
        TEST(test_statement_in_a_transaction),
        TEST(test_commit_wakes_a_worker_that_went_idle),
        TEST(test_done_in_a_transaction),
        TEST(test_done_under_an_old_snapshot),
        TEST(test_write_during_completion_leaves_no_attachment),
        TEST(test_write_during_suspension_makes_the_job_ready),
        TEST(test_done_under_a_snapshot_older_than_an_attachment),
        TEST(test_audit_finds_attachments_without_a_job),
        TEST(test_successor_always_inherits_key),
        TEST(test_concurrent_pushes_orphan_no_successor),
        TEST(test_expired_jobs_deleted_in_batches),
        TEST(test_duplicate_entry_does_not_block),
        TEST(test_orphaned_jobs_are_rescued),
        TEST(test_audit_finds_inconsistencies),
        TEST(test_migrate_recreates_functions),
        TEST(test_migrate_keeps_the_view),
        TEST(test_diagnose_settings),
        TEST(test_interrupted_read_is_retryable),
    };

    cmocka_set_test_filter(getenv("JOBQUEUE_TEST_ONLY"));
    return cmocka_run_group_tests_name("postgresql: guarantees", tests, NULL, NULL);
}
