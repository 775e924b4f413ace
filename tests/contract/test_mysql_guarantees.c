/* SPDX-License-Identifier: MIT
 *
 * Tests capacity, replacing unique keys and retention on MariaDB or MySQL.
 */
#include "contract/mysql_fixture.h"
#include "contract/shared/guarantees.h"
#include "contract/shared/random_workload.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---- capacity -------------------------------------------------------------------------------- */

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
                         "WHERE user='jobqueue' AND id<>CONNECTION_ID()") <=
               1); /* let in-flight pushes finish */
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
        wait_until(maintain_all().handled + 1 > 0 && reserve_jobs("w", "q", 1) == 1);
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
    assert_int_equal(find_job("a")->state, JOBQ_RESERVED);
    s[0].stored_result.n = 12 << 20;
    assert_int_equal(settle_with("w", s), 0);
    assert_int_equal(find_job("a")->stored_result.n, 12 << 20);
    free(body);
}

/* A random workload leaves no rows behind. */
static void test_traffic_leaves_no_rows(void **state)
{

    (void)state;
    run_random_workload(600);
    pass_time(100000, 100000);
    maintain_all();
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_job"), 0);
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_expiry"), 0);
    assert_true(query_int("SELECT COUNT(*) FROM jobqueue_size_delta") <= 200);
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
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DELETE, "dead-00", /* dry_run */ false), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "dead-01", /* dry_run */ false), 0);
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

int main(void)
{
    static const struct CMUnitTest tests[] = {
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
        cmocka_unit_test(test_expired_jobs_deleted_in_batches),
    };

    return contract_run("mysql: guarantees", &mysql_driver, tests,
                        sizeof(tests) / sizeof(tests[0]));
}
