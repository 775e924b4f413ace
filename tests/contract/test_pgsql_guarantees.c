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
 * In raw SQL, `seq` is the primary key of a job, `rank` is 9 minus its priority, and state 0 means
 * ready, delayed or reserved.
 */
#include "contract/guarantees.h"
#include "contract/pgsql_fixture.h"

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
    assert_true(query_int("SELECT count(*) FROM size_delta") < 200); /* deltas are compacted */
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
            update_dead_job(store, JOBQ_UPDATE_DEAD_DELETE, to_string(r->id), /* dry_run */ false);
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
        n = query_int("SELECT count_jobs('q')");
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
        query_int("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'jobqueue'") == 1,
        10);
    assert_true(query_int("SELECT sum(delta) - count_jobs('q') FROM size_delta") >= 0);
}

/* An uncommitted push does not block other producers. Rule B4. */
static void test_pushes_do_not_wait(void **state)
{
    PGconn *client;

    (void)state;
    set_capacity("q", 3);
    client = connect_client();
    run_sql(client, "BEGIN");
    assert_string_equal(query_string(client, "SELECT result FROM push('q', 'n', '1')"), "stored");
    assert_int_equal(push_with_fresh_id("a", "q"), 0); /* while the first push is uncommitted */
    assert_int_equal(push_with_fresh_id("b", "q"), 0);
    assert_string_equal(query_string(client, "SELECT result FROM push('q', 'n', '1')"), "full");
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
    wait_until(jobq__store_now(store, &now_ms) == 0, 20);
    assert_int_equal(query_int("SELECT count(*) FROM listener"), 0);
    assert_int_equal(push_with_fresh_id("b", "q"), 0);
    assert_int_equal(push_with_fresh_id("c", "q"), JOBQ_EFULL);
    assert_int_equal(push_with_fresh_id("d", "q"), JOBQ_EFULL);
    settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    assert_int_equal(push_with_fresh_id("d", "q"), 0);
}

/* Completing or deleting a job frees capacity. Rule B4. */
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
    assert_ok(jobq__store_cancel(store, &c)); /* dead jobs still count */
    assert_int_equal(push_with_fresh_id("c", "q"), JOBQ_EFULL);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DEAD_DELETE, "b", /* dry_run */ false), 0);
    assert_int_equal(push_with_fresh_id("c", "q"), 0);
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
    execute("INSERT INTO size_delta VALUES ('q', 0, false, 4000000000000)");
    settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    assert_int_equal(push_with_fresh_id("c", "q"), 0);
    assert_int_equal(push_with_fresh_id("more", "q"), JOBQ_EFULL);
    settle_op("w", reserve_one("w", "q", "b"), JOBQ_OP_DEAD);
    assert_int_equal(push_with_fresh_id("more", "q"), JOBQ_EFULL);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DEAD_DELETE, "b", /* dry_run */ false), 0);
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

/* ---- guards (rule B7) ------------------------------------------------------------------------ */

static int push_guarded(const char *id, const char *sql, const jobq_param *params, size_t n)
{
    const jobq_statement guard = {.text = TEXT(sql), .params = params, .param_count = n};
    jobq_push item = job_item(id, "q");

    item.guard = &guard;
    return jobq__store_push(store, &item, 1) < 0 ? jobq_error_code(jobq_error_last()) : item.result;
}

/* Rule B7. */
static void test_guard_parameters_and_results(void **state)
{
    const jobq_param params[] = {{.type = JOBQ_PARAM_INT, .integer = 5},
                                 {.type = JOBQ_PARAM_DOUBLE, .real = 0.5},
                                 {.type = JOBQ_PARAM_TEXT, .bytes = TEXT("2030-01-02")},
                                 {.type = JOBQ_PARAM_BYTES, .bytes = {"\0\xff", 2}},
                                 {.type = JOBQ_PARAM_NULL}};
    static const struct {
        const char *sql;
        int result;
    } rows[] = {
        {"SELECT n > 0 FROM stock WHERE n = $1", 0},
        {"SELECT n = $1 AND half = $2 AND day = $3 AND bytes = $4 AND $5::int IS NULL FROM stock",
         0},
        {"SELECT n FROM stock WHERE n > $1", JOBQ_EGUARD}, /* no row */
        {"SELECT NULL", JOBQ_EGUARD},
        {"SELECT 0", JOBQ_EGUARD},
        {"SELECT 0.00", JOBQ_EGUARD},
        {"SELECT ''", JOBQ_EGUARD},
        {"SELECT ''::bytea", JOBQ_EGUARD},
        {"SELECT 'f'", 0},
        {"SELECT half FROM stock", 0},
        {"SELECT 0.5::float8", 0},
        {"UPDATE stock SET n = n WHERE false", JOBQ_EGUARD},
    };

    (void)state;
    execute("CREATE TABLE IF NOT EXISTS public.stock(n int, half numeric, day date, bytes bytea); "
            "TRUNCATE public.stock; "
            "INSERT INTO public.stock VALUES (5, 0.5, '2030-01-02', '\\x00ff')");
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const int param_count = i == 1 ? 5 : i == 0 || i == 2 ? 1 : 0;
        char id[16];
        int rc;

        snprintf(id, sizeof(id), "job-%zu", i);
        rc = push_guarded(id, rows[i].sql, params, (size_t)param_count);
        if (rc != rows[i].result)
            fail_msg("%s: %d %s", rows[i].sql, rc, jobq_error_message(jobq_error_last()));
    }
    assert_int_equal(count_jobs("q").ready, 5);
    execute("DROP TABLE public.stock");
}

/* rules B7, O1: a locale with a decimal comma does not affect guards or fenced statements. */
static void test_values_in_a_comma_locale(void **state)
{
    jobq_fenced_params e = {.worker = TEXT("w"),
                            .queue = TEXT("q"),
                            .statement = {.text = TEXT("SELECT 0.25::float8")},
                            .out = &output};
    const jobq_record *job;

    jobq_test_comma_locale();
    test_guard_parameters_and_results(state);
    begin_worker("w", 30000);
    job = reserve_one("w", "q", "job-0");
    e.id = job->id;
    e.token = job->token;
    assert_ok(jobq__store_execute_fenced(store, &e));
    assert_int_equal(e.value.type, JOBQ_PARAM_DOUBLE);
    assert_true(e.value.real > 0.24 && e.value.real < 0.26);
    setlocale(LC_ALL, "C");
}

/* rule B7: the writes of a guard that returns false are rolled back. The rest of the batch is
 * stored. */
static void test_writes_of_a_false_guard_are_rolled_back(void **state)
{
    const jobq_statement guard = {
        .text = TEXT("WITH w AS (INSERT INTO public.seen VALUES (1) RETURNING n) "
                     "SELECT n > 1 FROM w")};
    jobq_push items[2] = {job_item("a", "q"), job_item("b", "q")};

    (void)state;
    execute("CREATE TABLE public.seen(n int)");
    items[1].guard = &guard;
    assert_ok(jobq__store_push(store, items, 2));
    assert_int_equal(items[0].result, 0);
    assert_int_equal(items[1].result, JOBQ_EGUARD);
    assert_non_null(find_job("a"));
    assert_int_equal(query_int("SELECT count(*) FROM public.seen"), 0);
    execute("DROP TABLE public.seen");
}

/* A guard error stores nothing, leaves no open transaction and does not affect the next push. Rule
 * B7. */
static void test_guard_error_stores_nothing(void **state)
{
    static const char *const bad[] = {"SELECT 1/0",
                                      "SELEC 1",
                                      "SELECT nothing",
                                      "SELECT 1 FROM nowhere",
                                      "COMMIT",
                                      "ROLLBACK",
                                      "",
                                      "SELECT 1; SELECT 2",
                                      "COPY job TO STDOUT",
                                      "COPY job FROM STDIN",
                                      "SELECT $1"};

    (void)state;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        const int rc = push_guarded("a", bad[i], NULL, 0);

        if (rc != JOBQ_EINVAL)
            fail_msg("%s: %d %s", bad[i], rc, jobq_error_message(jobq_error_last()));
        assert_error_contains("guard");
        assert_int_equal(
            query_int("SELECT count(*) " FROM_DRIVER_SESSIONS " AND state LIKE 'idle in%'"), 0);
        assert_null(find_job("a"));
    }
    assert_int_equal(push_guarded("a", "SELECT 1", NULL, 0), 0);
}

/* Session settings changed by a guard are reset after the push. Rule B7. */
static void test_guard_settings_are_reset(void **state)
{
    static const char *const set[] = {
        "SELECT set_config('statement_timeout', '86400000', false)",
        "SELECT set_config('default_transaction_read_only', 'on', false)",
        "SELECT set_config('search_path', 'nowhere', false)",
    };

    (void)state;
    for (size_t i = 0; i < sizeof(set) / sizeof(set[0]); i++) {
        const char id[] = {(char)('a' + i), '\0'};

        assert_int_equal(push_guarded(id, set[i], NULL, 0), 0);
    }
    assert_int_equal(
        push_guarded("d", "SELECT current_setting('statement_timeout') = '0'", NULL, 0), 0);
    assert_int_equal(push_with_fresh_id("e", "q"), 0);
}

/* A guard error aborts the whole batch. A guard that returns false rejects only its own job. Rule
 * B7. */
static void test_guard_error_aborts_its_batch(void **state)
{
    const jobq_statement yes = {.text = TEXT("SELECT true")}, no = {.text = TEXT("SELECT false")},
                         bad = {.text = TEXT("SELECT 1/0")};
    jobq_push items[3] = {job_item("a", "q"), job_item("b", "q"), job_item("c", "q")};

    (void)state;
    items[0].guard = &yes;
    items[1].guard = &bad;
    assert_code(jobq__store_push(store, items, 3), JOBQ_EINVAL);
    assert_null(find_job("a"));
    items[1].guard = &no;
    assert_ok(jobq__store_push(store, items, 3));
    assert_int_equal(items[0].result, 0);
    assert_int_equal(items[1].result, JOBQ_EGUARD);
    assert_int_equal(items[2].result, 0);
    assert_int_equal(push_guarded("a", "SELECT false", NULL, 0), JOBQ_EEXISTS);
}

/* ---- fenced statements (rule O1) ------------------------------------------------------------- */

static int run_fenced(const jobq_record *job, const char *sql, int64_t *value_out)
{
    jobq_fenced_params e = {.worker = TEXT("w"),
                            .queue = TEXT("q"),
                            .id = job->id,
                            .token = job->token,
                            .statement = {.text = TEXT(sql)},
                            .out = &output};
    int rc = jobq__store_execute_fenced(store, &e);

    if (value_out)
        *value_out = e.value.integer;
    return rc < 0 ? rc : e.result;
}

#define SESSION_IS_UNCHANGED                                                              \
    "SELECT (current_setting('statement_timeout') = '0' AND current_user = session_user " \
    "AND current_setting('default_transaction_read_only') = 'off')::int"

/* Rule O1. */
static void test_fenced_statement_and_stale_token(void **state)
{
    static const char *const settings[] = {
        "SET search_path = nowhere", "SELECT set_config('statement_timeout', '86400000', false)",
        "SET ROLE pg_read_all_stats", "SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY"};
    jobq_record *job;
    int64_t value;

    (void)state;
    execute("CREATE TABLE IF NOT EXISTS public.ledger(n int PRIMARY KEY); TRUNCATE public.ledger");
    push_job("a", "q");
    begin_worker("w", 30000);
    job = reserve_one("w", "q", "a");
    assert_int_equal(run_fenced(job, "INSERT INTO ledger VALUES (1), (2)", &value), 0);
    assert_int_equal(value, 2);
    assert_int_equal(run_fenced(job, "UPDATE ledger SET n = n + 10 RETURNING n", &value), 0);
    assert_int_equal(value, 11);
    /* A failed statement is rolled back. */
    assert_code(run_fenced(job, "INSERT INTO ledger VALUES (5), (5)", NULL), JOBQ_EINVAL);
    assert_error_contains("fenced statement failed");
    assert_int_equal(query_int("SELECT count(*) FROM public.ledger"), 2);
    /* Session settings changed by a statement are reset. */
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        assert_int_equal(run_fenced(job, settings[i], NULL), 0);
        value = 0;
        assert_int_equal(run_fenced(job, SESSION_IS_UNCHANGED, &value), 0);
        if (value != 1)
            fail_msg("\"%s\" was not reset", settings[i]);
    }
    assert_int_equal(push_with_fresh_id("b", "q"), 0);
    assert_int_equal(settle_op("w", job, JOBQ_OP_RETRY), 0);
    assert_int_equal(run_fenced(job, "INSERT INTO ledger VALUES (7)", NULL), JOBQ_ELEASE);
    job = reserve_one("w", "q", NULL);
    assert_int_equal(settle_op("w", job, JOBQ_OP_DONE), 0);
    assert_int_equal(run_fenced(job, "INSERT INTO ledger VALUES (8)", NULL), JOBQ_ELEASE);
    assert_int_equal(query_int("SELECT count(*) FROM public.ledger"), 2);
    execute("DROP TABLE public.ledger");
}

/* A job cannot be rescued while its fenced statement is running. Maintenance skips it without
 * blocking. Rule O1. */
static void test_fenced_statement_prevents_rescue(void **state)
{
    jobq_record *job;
    pid_t pid;

    (void)state;
    execute("DROP TABLE IF EXISTS public.ledger; CREATE TABLE public.ledger(n int)");
    push_job("a", "q");
    push_job("b", "q");
    begin_worker("w", 1000);
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    job = got.first;
    pid = fork();
    if (pid == 0) {
        store = contract_open(dsn);
        _exit(run_fenced(job, "INSERT INTO ledger SELECT 1 FROM pg_sleep(1.5)", NULL) != 0);
    }
    wait_until(
        query_int("SELECT count(*) " FROM_DRIVER_SESSIONS " AND query LIKE '%pg_sleep%'") == 1, 20);
    shift(5000);
    {
        const int64_t start_ms = jobq__clock_mono_ms();

        assert_int_equal(maintain_all().handled, 1);
        assert_true(jobq__clock_mono_ms() - start_ms < 1000);
    }
    assert_int_equal(reserve_jobs("v", "q", 2), 1);
    expect_ids("b");
    reap(&pid, 1);
    assert_int_equal(query_int("SELECT count(*) FROM public.ledger"), 1);
    assert_int_equal(maintain_all().handled, 1);
    reserve_one("v", "q", "a");
    execute("DROP TABLE public.ledger");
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
    item.unique = jobq__slice("k\0\xff", 3);
    item.body = jobq__slice("\x93\0\xff\\", 4);
    item.header = jobq__slice("\1m\x81\xa1t\5", 6);
    item.delay_ms = 60000;
    item.priority = 3;
    client = connect_client();
    run_sql(client, "BEGIN");
    assert_string_equal(push_by_statement(client, &item), "a stored");
    run_sql(client, "ROLLBACK");
    assert_null(find_job("a"));
    run_sql(client, "BEGIN");
    assert_string_equal(push_by_statement(client, &item), "a stored");
    assert_string_equal(push_by_statement(client, &item), "a duplicate");
    item.idempotent = true;
    assert_string_equal(push_by_statement(client, &item), "a conflict");
    item.id = TEXT("b");
    assert_string_equal(push_by_statement(client, &item), "a conflict");
    item.on_duplicate = JOBQ_DUPLICATE_ERROR;
    assert_string_equal(push_by_statement(client, &item), "a duplicate");
    item.id = TEXT("a");
    assert_string_equal(push_by_statement(client, &item), "a conflict"); /* same id as the owner */
    item.id = TEXT("b");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    item.delay_ms = 90000;
    assert_string_equal(push_by_statement(client, &item), "a replaced");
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
    assert_memory_equal(job->unique.p, "k\0\xff", 3);
    assert_null(find_job("c"));
    item.guard = &(jobq_statement){.text = TEXT("SELECT 1")};
    assert_code(jobq__store_tx_statement(store, &(jobq_tx_params){.push = &item, .out = &output}),
                JOBQ_EUNSUPPORTED);
}

/* The commit wakes a worker that went idle after the statement. Rule B8. */
static void test_commit_wakes_a_worker_that_went_idle(void **state)
{
    const jobq_slice q = TEXT("q");
    const jobq_wait w = {
        .queues = &q, .queue_count = 1, .timeout_ms = 20000, .poll_ms = 20000, .wake_fd = -1};
    const jobq_push item = job_item("a", "q");
    PGconn *client;
    int64_t start_ms;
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
    start_ms = jobq__clock_mono_ms();
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    assert_true(jobq__clock_mono_ms() - start_ms < 5000);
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
    run_sql(client, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM job");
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

static const char write_signal[] = "SELECT attachments('q', 'a', NULL, 0, 0, '{signal}', '{x}', "
                                   "only_new => true, awaited_key => NULL, read_all => false)";

static void reserve_and_await_signal(void)
{
    begin_worker("w", 30000);
    reserve_for_completion("a");
    execute("SELECT attachments('q', 'a', 'w', seq, nonce, '{step}', '{x}', only_new => false, "
            "awaited_key => 'signal', read_all => false) FROM reserved");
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
        "SELECT complete_many(worker, now_ms(), ARRAY[seq], ARRAY[nonce], NULL) FROM reserved";

    (void)state;
    begin_worker("w", 30000);
    reserve_for_completion("a");
    overlap(write_signal, complete);
    reserve_and_await_signal();
    overlap(write_signal, complete);
    reserve_and_await_signal();
    overlap(complete, write_signal);
    assert_int_equal(query_int("SELECT count(*) FROM job"), 0);
    assert_int_equal(query_int("SELECT count(*) FROM attachment"), 0);
}

static void test_write_during_suspension_makes_the_job_ready(void **state)
{
    char suspend[300];

    (void)state;
    snprintf(suspend, sizeof(suspend),
             "SELECT settle_series(worker, now_ms(), ARRAY[seq], nonce, %d, "
             "delays_ms => '{3600000}', awaits => true) FROM reserved",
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
    run_sql(client, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM job");
    execute(write_signal);
    assert_false(
        try_sql(client, "SELECT done('a', 'w', seq, nonce, 0, 0, NULL, NULL) FROM reserved"));
    assert_non_null(strstr(PQerrorMessage(client), "could not serialize"));
    PQfinish(client);
}

static void test_audit_finds_attachments_without_a_job(void **state)
{
    jobq_audit audit = {.queue = TEXT("q"), .limit = 100, .out = &output};

    (void)state;
    reserve_and_await_signal();
    execute("INSERT INTO attachment VALUES (999, 'q', 'a', ''), (999, 'q', 'b', '')");
    assert_ok(jobq__store_audit(store, &audit));
    assert_non_null(audit.orphans);
    assert_null(audit.orphans->next);
    execute("DELETE FROM attachment WHERE seq = 999");
}

/* ---- the options of the SQL push function ---------------------------------------------------- */

/* Rule B8. */
static void test_sql_push_accepts_options(void **state)
{
    static const char *const invalid[] = {
        "'{\"on_duplicate\": \"replace\"}'",
        "'{\"unique\": \"k\", \"on_duplicate\": \"sometimes\"}'",
        "'{\"unique\": \"k\", \"max_wait\": 5}'",
        "'{\"unique\": \"k\", \"unique_scope\": \"for_ever\"}'",
        "'{\"idempotent\": true}'",
        "'{\"id\": \"x\", \"idempotent_for\": 5}'",
        "'{\"track\": 1}'",
        "'{\"tags\": \"a\"}'",
        "'{\"tags\": [1]}'",
        "'{\"tags\": [\"\"]}'",
        "'{\"tags\": [\"a,b\"]}'",
        "jsonb_build_object('tags', array_fill('a'::text, '{17}'))",
        "'{\"id\": \"x\", \"idempotent\": true, \"unique\": \"k\", \"on_duplicate\": \"replace\"}'",
    };
    jobq__arena arena = {0};
    jobq__header h;
    PGconn *client = connect_client();
    char sql[300];

    (void)state;
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        snprintf(sql, sizeof(sql), "SELECT push('q', 'n', '1', %s)", invalid[i]);
        if (try_sql(client, sql))
            fail_msg("%s was accepted", sql);
    }
    run_sql(client, "BEGIN");
#define PUSH_RESULT(options) \
    query_string(client, "SELECT id || ' ' || result FROM push('q', 'n', '1', '" options "')")
    assert_string_equal(
        PUSH_RESULT("{\"id\": \"a\", \"unique\": \"k\", \"delay\": 60, \"track\": true, "
                    "\"unique_scope\": \"until_started\", \"idempotent\": true, "
                    "\"idempotent_for\": 90}"),
        "a stored");
    assert_string_equal(PUSH_RESULT("{\"id\": \"a\", \"idempotent\": true}"), "a conflict");
    assert_string_equal(PUSH_RESULT("{\"id\": \"a\", \"tags\": []}"), "a duplicate");
    assert_string_equal(PUSH_RESULT("{\"unique\": \"k\"}"), "a conflict");
    assert_string_equal(PUSH_RESULT("{\"unique\": \"k\", \"on_duplicate\": \"error\"}"),
                        "a duplicate");
    assert_string_equal(
        PUSH_RESULT("{\"unique\": \"k\", \"on_duplicate\": \"replace\", \"delay\": 90, "
                    "\"max_wait\": 5, \"track\": true, \"unique_scope\": "
                    "\"until_started\", \"id\": \"b\", \"tags\": [\"user:7\", \"mail\"]}"),
        "a replaced");
#undef PUSH_RESULT
    run_sql(client, "COMMIT");
    PQfinish(client);
    assert_true(find_job("a")->available_at_ms <= store_now() + 5000);
    assert_int_equal(jobq__header_read(find_job("a")->header, &arena, &h), 0);
    assert_true(h.track && h.until_started);
    assert_true(jobq__slice_equal(h.tags, jobq__slice_text("user:7,mail")));
    assert_int_equal(h.idempotent_for_ms, 90000); /* the value from "a", not "b" */
    jobq__arena_free(&arena);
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
        if (scenario == CANCELLED || scenario == CLEARED) {
            s.op = JOBQ_OP_RETRY;
            s.delay_ms = scenario == CLEARED ? 60000 : 0;
        }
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
    assert_int_equal(query_int("SELECT count(*) FROM job WHERE state = 0"), 0);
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
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DEAD_RETRY, "d0", /* dry_run */ true),
                     JOBQ_ELIMIT);
    for (int i = 0; i < 3; i++) {
        assert_ok(jobq__store_maintain(store, &m));
        assert_int_equal(m.handled, i < 2 ? 10 : 5);
        assert_int_equal(m.more, i < 2);
    }
    assert_int_equal(count_jobs("q").dead, 1);
    assert_int_equal(query_int("SELECT count(*) FROM job_detail"), 0);
    assert_non_null(find_job("forever"));
}

/* ---- diagnostics (rule N5) ------------------------------------------------------------------- */

/* rule C6: a second row for the same job, inserted manually into `ready` or `rescued`, does not
 * block the queue. */
static void test_duplicate_entry_does_not_block(void **state)
{
    static const char *const duplicates[] = {
        "INSERT INTO ready(queue, rank, available_at, seq, size) "
        "SELECT queue, rank, available_at + 1, seq, 1 FROM job WHERE id = 'a'",
        "INSERT INTO rescued(queue, rank, available_at, seq, size) "
        "SELECT queue, rank, available_at, seq, 1 FROM job WHERE id = 'a'"};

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
    execute("DELETE FROM worker");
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

/* Under load, the audit reports exactly the corrupted jobs. The audit prints "ID/STATES" for each
 * inconsistent job. STATES is the sum of 1 (ready), 2 (delayed), 4 (reserved), 8 (done) and 16
 * (dead). "!" means that its worker has no record, and "#N" is an entry whose job, with primary key
 * N, is missing. Rule N5. */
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
    execute("DELETE FROM delayed WHERE seq = (SELECT seq FROM job WHERE id = 'none'); "
            "INSERT INTO ready(queue, rank, available_at, seq, size) "
            "SELECT queue, 0, 4000000000000, seq, 1 FROM job WHERE id = 'two'; "
            "UPDATE reserved SET worker = 999999; "
            "INSERT INTO delayed(due, seq, queue, rank, size) "
            "VALUES (4000000000000, 999999999, 'q', 9, 1); "
            "INSERT INTO ready(queue, rank, available_at, seq, size) "
            "SELECT queue, 0, 4000000000000, seq, 1 FROM job WHERE id = 'also ready'");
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
    execute("TRUNCATE job, ready, rescued, delayed, reserved, job_detail");
}

/* Rule N5. */
static void test_diagnose_indexes(void **state)
{
    const char *problems;
    char sql[300];
    const char *start;
    jobq_diagnose_params e = {.out = &output};

    (void)state;
    execute("DROP INDEX job_expiry; ALTER TABLE reserved DROP CONSTRAINT reserved_pkey");
    problems = diagnose_findings(JOBQ_DIAGNOSE_PROBLEM);
    assert_non_null(strstr(problems, "schema: the table job has no valid index on (keep_until)"));
    assert_non_null(strstr(problems, "schema: the table reserved has no valid index on (seq)"));
    /* Following the advice fixes the problems. */
    jobq__batch_reset(&output);
    assert_ok(jobq__store_diagnose(store, &e));
    for (const jobq_finding_record *r = e.findings; r; r = r->next) {
        start = r->advice ? strstr(r->advice, "execute: ") : NULL;
        if (!start)
            continue;
        snprintf(sql, sizeof(sql), "%s", start + strlen("execute: "));
        execute(sql);
    }
    assert_null(strstr(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "schema:"));
    execute("DROP TABLE metric");
    assert_non_null(
        strstr(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "the table metric is missing"));
}

/* rules N5, N6: diagnostics report missing functions and the view. Migration recreates them with
 * the same grants as the remaining functions. */
static void test_diagnose_functions(void **state)
{
    static const char *const dropped[] = {"exchange", "push_plain", "push", "now_ms"};
    const char *problems;
    jobq_push item = job_item("a", "q");
    char buffer[120];

    (void)state;
    assert_null(strstr(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "schema:"));
    execute("DO $$ BEGIN CREATE ROLE pusher; EXCEPTION WHEN duplicate_object THEN END $$");
    snprintf(buffer, sizeof(buffer), "GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA %s TO pusher",
             schema);
    execute(buffer);
    execute("DO $$ DECLARE f regprocedure; BEGIN FOR f IN SELECT p.oid FROM pg_proc p WHERE "
            "p.pronamespace = current_schema()::regnamespace AND p.proname IN ('exchange', "
            "'push_plain', 'now_ms') LOOP EXECUTE 'DROP FUNCTION ' || f || ' CASCADE'; END LOOP; "
            "END $$");
    execute("DROP FUNCTION push(text, text, bytea, jsonb)");
    jobq__store_free(store);
    store = contract_open(dsn); /* diagnostics must not repair the schema */
    problems = diagnose_findings(JOBQ_DIAGNOSE_PROBLEM);
    for (size_t i = 0; i < sizeof(dropped) / sizeof(dropped[0]); i++) {
        snprintf(buffer, sizeof(buffer), "schema: the function %s is missing; ", dropped[i]);
        assert_non_null(strstr(problems, buffer));
    }
    assert_non_null(strstr(problems, "schema: the view jobqueue_jobs is missing; "));
    assert_null(strstr(problems, "the function push_single"));
    assert_ok(jobq__store_schema(store)); /* `jobqueue migrate` */
    assert_null(strstr(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "schema:"));
    assert_int_equal(push_item(&item), 0);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    assert_int_equal(query_int("SELECT count(*) FROM jobqueue_jobs"), 0);
    assert_int_equal(query_int("SELECT count(*) FROM pg_proc WHERE pronamespace = "
                               "current_schema()::regnamespace AND NOT "
                               "has_function_privilege('pusher', oid, 'EXECUTE')"),
                     0);
    execute("DROP OWNED BY pusher");
}

/* rule N6: migration preserves user objects that depend on the view. Rule N5. */
static void test_migrate_keeps_the_view(void **state)
{
    (void)state;
    execute("CREATE VIEW dependent AS SELECT id FROM jobqueue_jobs; "
            "DROP FUNCTION deregister(text, bigint)");
    assert_ok(jobq__store_schema(store));
    assert_null(strstr(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "schema:"));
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

/* Rule N5. */
static void test_diagnose_privileges(void **state)
{
    jobq__store *owner = store;
    char sql[200], url[500];

    (void)state;
    execute("DO $$ BEGIN CREATE ROLE reader LOGIN; EXCEPTION WHEN duplicate_object THEN END $$");
    snprintf(
        sql, sizeof(sql),
        "GRANT USAGE ON SCHEMA %s TO reader; GRANT SELECT ON ALL TABLES IN SCHEMA %s TO reader",
        schema, schema);
    execute(sql);
    snprintf(url, sizeof(url), "%s&user=reader&migrate=false", dsn);
    store = contract_open(url);
    assert_non_null(
        strstr(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "privileges: this role cannot"));
    jobq__store_free(store);
    store = owner;
    execute("DROP OWNED BY reader");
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
    run_sql(client, "BEGIN; LOCK TABLE job IN ACCESS EXCLUSIVE MODE");
    pid = fork();
    if (pid == 0) {
        wait_until(
            query_int("SELECT count(*) " FROM_DRIVER_SESSIONS " AND wait_event_type = 'Lock'") == 1,
            20);
        server_kill(postgres);
        _exit(0);
    }
    assert_code(jobq__store_wait(store, &w), JOBQ_EIO);
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    reap(&pid, 1);
    PQfinish(client);
    server_restart(postgres);
    wait_until(jobq__store_now(store, &now_ms) == 0, 20);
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
        TEST(test_guard_parameters_and_results),
        TEST(test_values_in_a_comma_locale),
        TEST(test_guard_error_stores_nothing),
        TEST(test_writes_of_a_false_guard_are_rolled_back),
        TEST(test_guard_settings_are_reset),
        TEST(test_guard_error_aborts_its_batch),
        TEST(test_fenced_statement_and_stale_token),
        TEST(test_fenced_statement_prevents_rescue),
        TEST(test_statement_in_a_transaction),
        TEST(test_commit_wakes_a_worker_that_went_idle),
        TEST(test_done_in_a_transaction),
        TEST(test_done_under_an_old_snapshot),
        TEST(test_write_during_completion_leaves_no_attachment),
        TEST(test_write_during_suspension_makes_the_job_ready),
        TEST(test_done_under_a_snapshot_older_than_an_attachment),
        TEST(test_audit_finds_attachments_without_a_job),
        TEST(test_sql_push_accepts_options),
        TEST(test_successor_always_inherits_key),
        TEST(test_concurrent_pushes_orphan_no_successor),
        TEST(test_expired_jobs_deleted_in_batches),
        TEST(test_duplicate_entry_does_not_block),
        TEST(test_orphaned_jobs_are_rescued),
        TEST(test_audit_finds_inconsistencies),
        TEST(test_diagnose_indexes),
        TEST(test_diagnose_functions),
        TEST(test_migrate_keeps_the_view),
        TEST(test_diagnose_settings),
        TEST(test_diagnose_privileges),
        TEST(test_interrupted_read_is_retryable),
    };

    cmocka_set_test_filter(getenv("JOBQUEUE_TEST_ONLY"));
    return cmocka_run_group_tests_name("postgresql: guarantees", tests, NULL, NULL);
}
