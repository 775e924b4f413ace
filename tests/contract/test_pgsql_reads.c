/* SPDX-License-Identifier: MIT
 *
 * Tests the reads that the PostgreSQL driver sends as plain queries, except behind a pooler.
 */
#include "contract/pgsql_fixture.h"
#include "contract/shared/coordination.h"

static const char *const ids[] = {"ready", "later", "held", "dead", "blocked", "missing"};
static const char *const queues[] = {"q", "mail", "r", "d", "unknown"};

/* The server adds a session's statistics to its totals when the session ends. */
static void reopen(const char *options)
{
    char address[500];

    snprintf(address, sizeof(address), "%s&options=-ctrack_functions=pl&%s", dsn, options);
    jobq__store_free(store);
    wait_until(query_int("SELECT count(*) " FROM_DRIVER_SESSIONS) == 0);
    store = contract_open(address);
}

static int set_up(void **state)
{
    const jobq_kv writes[] = {{TEXT("b"), TEXT("2")}, {TEXT("a"), TEXT("1")}};
    jobq_attachments attach = {
        .queue = TEXT("r"), .id = TEXT("held"), .writes = writes, .write_count = 2, .out = &got};
    jobq_control pause = {.action = JOBQ_CONTROL_PAUSE, .queue = TEXT("mail"), .out = &got};
    jobq_push ready = job_item("ready", "q");

    (void)state;
    store = contract_open(fresh_dsn());
    begin_worker("worker-1", 3600000);
    store_one_of_each(&ready);
    push_grouped("blocked", "g");
    assert_ok(jobq__store_attachments(store, &attach));
    assert_ok(jobq__store_control(store, &pause));
    execute("SELECT jobqueue_set_capacity('q', 7)");
    reopen("listen=true");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    jobq__store_free(store);
    return 0;
}

/* ---- describing the store -------------------------------------------------------------------- */

static void describe_job(jobq__buf *text, const char *id)
{
    const jobq_record *job = find_job(id);

    if (job)
        jobq__buf_addf(text, "%s: state %d, fence %lld, until %lld, body %zu\n", id, job->state,
                       (long long)job->fence, (long long)job->reserved_until_ms, job->body.n);
}

static void describe_attachments(jobq__buf *text, const char *queue, const char *id)
{
    jobq_attachments all = {.queue = TEXT(queue), .id = TEXT(id), .read = true, .out = &got};

    assert_ok(jobq__store_attachments(store, &all));
    jobq__buf_addf(text, "%s in %s: %d", id, queue, all.result);
    for (size_t i = 0; i < all.item_count; i++) {
        jobq__buf_adds(text, " ");
        jobq__buf_add(text, all.items[i].key.p, all.items[i].key.n);
        jobq__buf_add(text, all.items[i].value.p, all.items[i].value.n);
    }
    jobq__buf_adds(text, "\n");
}

static void describe_queue(jobq__buf *text, const char *queue)
{
    const jobq_counts counts = count_jobs(queue);
    const int64_t values[] = {counts.ready,    counts.delayed,  counts.blocked,
                              counts.reserved, counts.dead,     counts.cancelled,
                              counts.retrying, counts.capacity, counts.oldest_ready_at_ms};

    jobq__buf_addf(text, "%s:", queue);
    for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++)
        jobq__buf_addf(text, " %lld", (long long)values[i]);
    jobq__buf_adds(text, "\n");
}

/* Makes every kind of read, and returns the results. The caller frees them. */
static jobq__buf describe_store(void)
{
    jobq_control control = {.action = JOBQ_CONTROL_READ, .out = &got};
    jobq__buf text = {0};

    for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++) {
        describe_job(&text, ids[i]);
        describe_attachments(&text, "r", ids[i]);
        describe_attachments(&text, "q", ids[i]);
    }
    for (size_t i = 0; i < sizeof(queues) / sizeof(queues[0]); i++)
        describe_queue(&text, queues[i]);
    jobq__batch_reset(&got);
    assert_ok(jobq__store_deferred_queues(store, &got));
    assert_ok(jobq__store_control(store, &control));
    assert_non_null(control.pauses);
    jobq__buf_addf(&text, "deferred %zu, version %lld, paused %.*s", got.count,
                   (long long)control.control_version, (int)control.pauses->queue.n,
                   (const char *)control.pauses->queue.p);
    return text;
}

static void read_store(void)
{
    jobq__buf text = describe_store();

    jobq__buf_free(&text);
}

/* ---- tests ----------------------------------------------------------------------------------- */

static int64_t count_function_calls(void)
{
    return query_int("SELECT sum(calls) FROM pg_stat_user_functions "
                     "WHERE schemaname = current_schema()");
}

/* rule K9: a new session compiles no PL/pgSQL function for a poll. */
static void test_reads_call_functions_only_behind_a_pooler(void **state)
{
    (void)state;
    read_store();
    reopen("listen=false");
    assert_int_equal(count_function_calls(), 0);
    read_store();
    reopen("listen=false");
    wait_until(count_function_calls() > 0);
}

/* rule K9 */
static void test_a_pooler_changes_no_result(void **state)
{
    jobq__buf direct = describe_store(), pooled;

    (void)state;
    reopen("listen=false");
    pooled = describe_store();
    assert_non_null(strstr(jobq__buf_text(&direct), "held in r: 0 a1 b2\n"));
    assert_string_equal(jobq__buf_text(&direct), jobq__buf_text(&pooled));
    jobq__buf_free(&direct);
    jobq__buf_free(&pooled);
}

/* rule K9: the plans of a small store, which the session keeps, also suit a large one. */
static void test_reads_do_not_scan_other_jobs(void **state)
{
    enum { OTHER_JOBS = 2000 };
    static const char rows_read[] =
        "SELECT (SELECT sum(seq_tup_read) FROM pg_stat_user_tables "
        "WHERE schemaname = current_schema()) + (SELECT sum(idx_tup_read) "
        "FROM pg_stat_user_indexes WHERE schemaname = current_schema())";
    char add_jobs[200];

    (void)state;
    snprintf(add_jobs, sizeof(add_jobs),
             "SET track_counts = off; "
             "SELECT jobqueue_push('other', 'n', '1') FROM generate_series(1, %d)",
             OTHER_JOBS);
    execute("ANALYZE");
    read_store();
    read_store();
    execute(add_jobs);
    read_store();
    reopen("listen=true");
    assert_in_range(query_int(rows_read), 1, OTHER_JOBS - 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TEST(test_reads_call_functions_only_behind_a_pooler),
        TEST(test_a_pooler_changes_no_result),
        TEST(test_reads_do_not_scan_other_jobs),
    };

    cmocka_set_test_filter(getenv("JOBQUEUE_TEST_ONLY"));
    return cmocka_run_group_tests_name("postgresql: reads", tests, NULL, NULL);
}
