/* SPDX-License-Identifier: MIT
 *
 * A worker whose store is stopped, killed, frozen or disconnected. The ledger must show that no job
 * is lost, and that a job runs twice only if the worker logged a reason (rules C2, C5, D6, H2, J1,
 * K1, K2).
 */
#include "harness/proxy.h"
#include "harness/stores.h"
#include "integration/pool.h"

#include <time.h>

#include "util/clock.h"

typedef struct {
    store_kind kind;
    server *server;
    proxy *proxy;
    pool pool;
} fixture;

/* Short deadlines, so that an outage is noticed while the test runs. */
#define SHORT_TIMEOUTS "read_timeout=1&connect_timeout=1"

static int set_up(void **state)
{
    static fixture s;
    const char *dsn;

    setenv("JOBQUEUE_TEST_SHORT_LEASE", "1", 1);
    s.kind = *(store_kind *)*state;
    s.server = store_start_durable(s.kind, true);
    s.proxy = proxy_start(server_port(s.server), NULL);
    dsn = proxy_dsn(s.proxy, server_dsn(s.server), server_port(s.server));
    pool_open_at(&s.pool, server_dsn(s.server), store_option(dsn, SHORT_TIMEOUTS));
    *state = &s;
    return 0;
}

static int tear_down(void **state)
{
    fixture *s = *state;

    pool_close(&s->pool);
    proxy_stop(s->proxy);
    server_remove(s->server);
    return 0;
}

/* ---- the ledger ------------------------------------------------------------------------------ */

static int count_log_lines(const pool *p, const char *text)
{
    FILE *f = fopen(p->output, "r");
    char line[1024];
    int n = 0;

    while (f && fgets(line, sizeof(line), f))
        n += strstr(line, text) != NULL;
    if (f)
        fclose(f);
    return n;
}

/* Prints the worker's unusual log lines and the jobs that started twice. */
static void print_diagnostics(const pool *p)
{
    char line[1200];

    snprintf(line, sizeof(line),
             "grep -v 'Processed: ' '%s' | tail -40 >&2; grep ^begin '%s' | cut -d' ' -f3 | sort | "
             "uniq -d | while read id; do grep \"$id\" '%s' '%s' >&2; done",
             p->output, p->ledger, p->ledger, p->output);
    if (system(line) != 0)
        fprintf(stderr, "no shell\n");
}

/* Checks that all jobs ran, with at most one rerun per logged lost lease or lost outcome. */
static void check_ledger(pool *p, const char *name, int jobs)
{
    char begin[64], end[64];
    int reported = count_log_lines(p, "Outcome unknown: ") + count_log_lines(p, "Lease lost: ") +
                   count_log_lines(p, "Result lost: ");

    snprintf(begin, sizeof(begin), "begin %s", name);
    snprintf(end, sizeof(end), "end %s", name);
    if (pool_ledger(p, end) < jobs || pool_ledger(p, begin) > jobs + reported) {
        print_diagnostics(p);
        fail_msg("%d jobs, %d begun, %d ended, %d reported", jobs, pool_ledger(p, begin),
                 pool_ledger(p, end), reported);
    }
    print_message("%d jobs, %d begun, %d reported\n", jobs, pool_ledger(p, begin), reported);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
}

/* ---- stopped --------------------------------------------------------------------------------- */

/* Rules D6, K1, K2: jobs that finish during an outage are settled later with their original
 * tokens. */
static void test_d6_results_survive(void **state)
{
    fixture *s = *state;
    pool *p = &s->pool;

    pool_push_many(p, "waits", 0, NULL, 2);
    pool_start(p, "processes=2 stop_when_empty=1 max_reserve_failures=0");
    wait_until(pool_ledger(p, "begin waits") == 2, 20);
    server_stop(s->server);
    pool_write(p, "said go");
    wait_until(pool_ledger(p, "end waits") == 2, 20);
    wait_until(pool_output_contains(p, "error: store call failed: "), 30);
    server_restart(s->server);
    assert_int_equal(pool_wait(p, 60), 0);
    assert_int_equal(pool_ledger(p, "begin waits"), 2);
    check_ledger(p, "waits", 2);
}

/* The handler below waits for "said go", then sets a result that may exceed the ring buffer. */
static const pool *outage_pool;
static int leave_result(jobq_job *job, void *payload)
{
    const size_t n = (size_t)pool_argument(job);
    char *body = malloc(n);
    int rc;

    (void)payload;
    memset(body, 'r', n);
    body[0] = body[n - 1] = '"';
    pool_note("begin", "leaves_result", jobq_job_id(job));
    while (pool_ledger(outage_pool, "said go") == 0)
        usleep(5000);
    rc = jobq_job_set_result(job, JOBQ_FORMAT_JSON, body, n);
    free(body);
    pool_note("end", "leaves_result", jobq_job_id(job));
    return rc < 0 ? rc : JOBQ_OUTCOME_DONE;
}

static int leave_results(jobq_worker *worker)
{
    const int rc = jobq_worker_handle(worker, "leaves_result", 13, 1, NULL);

    return rc < 0 ? rc : jobq_worker_run(worker, NULL, 0, leave_result, NULL);
}

static void check_result(pool *p, const char *id, size_t size)
{
    jobq_info *info;
    size_t n = 0;

    assert_ok(jobq_queue_wait(p->queue, id, strlen(id), 60000, &info));
    assert_non_null(jobq_info_result(info, &n, NULL, NULL));
    assert_int_equal(n, size);
    jobq_info_free(info);
}

/* Rules D6, N7: results of any size are kept during an outage. */
static void test_d6_large_results_survive(void **state)
{
    fixture *s = *state;
    pool *p = &s->pool;

    outage_pool = p;
    p->loop = leave_results;
    pool_push(p, "leaves_result", 300000, "id=first track=true");
    pool_push(p, "leaves_result", 900000, "id=second track=true");
    pool_push(p, "leaves_result", 20, "id=third track=true");
    pool_start(p, "processes=3");
    wait_until(pool_ledger(p, "begin leaves_result") == 3, 20);
    server_stop(s->server);
    pool_write(p, "said go");
    wait_until(pool_ledger(p, "end leaves_result") == 3, 20);
    wait_until(pool_output_contains(p, "error: store call failed: "), 30);
    server_restart(s->server);
    check_result(p, "first", 300000);
    check_result(p, "second", 900000);
    check_result(p, "third", 20);
    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p, 30), 0);
    assert_int_equal(pool_ledger(p, "begin leaves_result"), 3);
}

/* Rules K1, J1: the worker exits after max_reserve_failures and logs the lost results. */
static void test_k1_exits_after_max_failures(void **state)
{
    fixture *s = *state;
    pool *p = &s->pool;

    pool_push(p, "waits", 0, NULL);
    pool_start(p, "processes=1 max_reserve_failures=2 lease=2");
    wait_until(pool_ledger(p, "begin waits") == 1, 20);
    server_stop(s->server);
    pool_write(p, "said go");
    assert_int_equal(pool_wait(p, 60), 1);
    assert_true(count_log_lines(p, "error: store call failed: ") >= 1);
    assert_true(pool_output_contains(p, "Stopping: 2 consecutive store failures"));
    /* The outcome is unknown if the connection broke during the exchange. */
    assert_true(pool_output_contains(p, "Result lost: waits") || pool_output_contains(p, "Outcome unknown: waits"));
    server_restart(s->server);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED) + pool_stat(p, JOBQ_STAT_READY), 1);
}

/* Waits until the worker has sent nothing to the store for 300 ms. */
static void wait_until_idle(fixture *s)
{
    int64_t before = -1, since_ms = 0;
    const int64_t end_ms = jobq__clock_mono_ms() + 30000;

    while (since_ms == 0 || jobq__clock_mono_ms() - since_ms < 300) {
        const int64_t carried = proxy_bytes(s->proxy, TO_SERVER);

        if (carried != before)
            since_ms = jobq__clock_mono_ms();
        before = carried;
        assert_true(jobq__clock_mono_ms() < end_ms);
        usleep(20000);
    }
}

static int64_t ms_to_end(pool *p)
{
    const int64_t began_ms = jobq__clock_mono_ms();

    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p, 30), 0);
    return jobq__clock_mono_ms() - began_ms;
}

/* Rule H2: shutdown does not wait for a store that refuses connections or does not respond. The
 * time limits are generous, and the measured times are printed. */
static void test_h2_term_in_an_outage(void **state)
{
    fixture *s = *state;
    pool *p = &s->pool;
    int64_t refused_ms, silent_ms;

    pool_push(p, "note", 0, NULL);
    pool_start(p, "processes=1 max_reserve_failures=0");
    wait_until(count_log_lines(p, "Processed: note") == 1, 20);
    wait_until_idle(s); /* an interrupted exchange would leave reservations in doubt */
    proxy_refuse(s->proxy);
    wait_until(pool_output_contains(p, "error: store call failed: "), 30);
    refused_ms = ms_to_end(p);
    proxy_clear_faults(s->proxy);
    pool_start(p, "processes=1 max_reserve_failures=0");
    pool_push(p, "note", 0, NULL);
    wait_until(count_log_lines(p, "Processed: note") == 2, 20);
    wait_until_idle(s);
    proxy_freeze(s->proxy);
    silent_ms = ms_to_end(p);
    proxy_clear_faults(s->proxy);
    print_message("ended %lld ms after TERM when refused, %lld ms when silent\n",
                  (long long)refused_ms, (long long)silent_ms);
    assert_true(refused_ms < 4000); /* there are no jobs to settle or requeue */
    assert_true(silent_ms < 9000);
}

/* ---- under load ------------------------------------------------------------------------------ */

enum { LOAD = 200 };

static void start_load(pool *p)
{
    pool_push_many(p, "nap", 10, NULL, LOAD);
    pool_start(p, "processes=3 stop_when_empty=1 max_reserve_failures=0");
}

/* Waits until `share` percent of the jobs have finished. */
static void wait_for_progress(pool *p, int share)
{
    wait_until(pool_ledger(p, "end nap") >= LOAD * share / 100, 60);
}

static void test_k2_restarts(void **state)
{
    fixture *s = *state;

    start_load(&s->pool);
    for (int i = 1; i <= 2; i++) {
        wait_for_progress(&s->pool, 30 * i);
        server_restart(s->server);
    }
    assert_int_equal(pool_wait(&s->pool, 60), 0);
    check_ledger(&s->pool, "nap", LOAD);
}

/* Acknowledged writes survive a SIGKILL of the server. */
static void test_k2_killed(void **state)
{
    fixture *s = *state;

    start_load(&s->pool);
    wait_for_progress(&s->pool, 40);
    server_kill(s->server);
    server_restart(s->server);
    assert_int_equal(pool_wait(&s->pool, 60), 0);
    check_ledger(&s->pool, "nap", LOAD);
}

static void test_k2_frozen(void **state)
{
    fixture *s = *state;

    pool_push(&s->pool, "waits", 0, NULL); /* keeps the worker running until the server is frozen */
    start_load(&s->pool);
    wait_for_progress(&s->pool, 30);
    server_freeze(s->server);
    pool_write(&s->pool, "said go");
    wait_until(pool_output_contains(&s->pool, "error: store call failed: "), 20);
    server_thaw(s->server);
    assert_int_equal(pool_wait(&s->pool, 60), 0);
    check_ledger(&s->pool, "nap", LOAD);
}

/* Connections are cut repeatedly, in either direction, after a random number of bytes. */
static void test_k2_cut(void **state)
{
    fixture *s = *state;
    unsigned seed = (unsigned)time(NULL);

    print_message("seed %u\n", seed);
    start_load(&s->pool);
    for (int i = 1; i <= 5; i++) {
        const proxy_direction way = rand_r(&seed) % 2 ? TO_SERVER : TO_CLIENT;

        wait_for_progress(&s->pool, 14 * i);
        if (i % 4 == 0)
            proxy_half_close(s->proxy, way, (int64_t)(rand_r(&seed) % 600));
        else
            proxy_cut(s->proxy, way, (int64_t)(rand_r(&seed) % 600));
    }
    assert_int_equal(pool_wait(&s->pool, 60), 0);
    check_ledger(&s->pool, "nap", LOAD);
    assert_true(proxy_cuts(s->proxy) >= 2);
}

/* When replies are dropped, the call ends by timeout rather than by a connection reset. */
static void test_k2_replies_dropped(void **state)
{
    fixture *s = *state;

    start_load(&s->pool);
    wait_for_progress(&s->pool, 30);
    proxy_discard(s->proxy, TO_CLIENT);
    wait_until(pool_output_contains(&s->pool, "error: store call failed: "), 20);
    proxy_clear_faults(s->proxy);
    proxy_drop(s->proxy);
    assert_int_equal(pool_wait(&s->pool, 60), 0);
    check_ledger(&s->pool, "nap", LOAD);
}

/* Closes all client connections from the server side. On Redis, also flushes the script cache. */
static void kill_connections(const fixture *s)
{
    char text[64], *rest, *id;

    switch (s->kind) {
    case STORE_REDIS:
        store_admin(s->server, s->kind, "SCRIPT FLUSH");
        store_admin(s->server, s->kind, "CLIENT KILL TYPE normal SKIPME yes");
        store_admin(s->server, s->kind, "CLIENT KILL TYPE pubsub");
        break;
    case STORE_POSTGRES:
        store_admin(s->server, s->kind,
                    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                    "WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()");
        break;
    default:
        rest = strdup(store_admin(s->server, s->kind,
                                  "SELECT id FROM information_schema.processlist "
                                  "WHERE user = 'jobqueue' AND id <> connection_id()"));
        for (char *list = rest; (id = strtok_r(list, "\n", &list));) {
            snprintf(text, sizeof(text), "KILL SOFT %s", id);
            store_admin_try(s->server, s->kind, text); /* the session may have ended already */
        }
        free(rest);
    }
}

static void test_k2_connections_killed(void **state)
{
    fixture *s = *state;

    start_load(&s->pool);
    for (int i = 1; i <= 2; i++) {
        wait_for_progress(&s->pool, 30 * i);
        kill_connections(s);
    }
    assert_int_equal(pool_wait(&s->pool, 60), 0);
    check_ledger(&s->pool, "nap", LOAD);
}

/* An idle worker reconnects each time, without reaching max_reserve_failures. */
static void test_k2_idle_connections_killed(void **state)
{
    fixture *s = *state;
    pool *p = &s->pool;

    pool_start(p, "processes=1 max_reserve_failures=3");
    for (int i = 1; i <= 3; i++) {
        pool_push(p, "note", 0, NULL);
        wait_until(pool_ledger(p, "end note") == i, 30);
        wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0, 10);
        kill_connections(s);
        jobq_queue_disconnect(p->queue);
    }
    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p, 20), 0);
    assert_int_equal(pool_ledger(p, "begin note"), 3);
}

/* ---- leases ---------------------------------------------------------------------------------- */

/* Rule C2, case B104: heartbeats that stall for less than a lease lose no job to another worker. */
static void test_c2_heartbeat_through_a_freeze(void **state)
{
    fixture *s = *state;
    pool *p = &s->pool, other;

    pool_open_at(&other, p->dsn, NULL);
    pool_push(p, "nap", 6000, NULL);
    pool_start(p, "processes=1 lease=4 max_reserve_failures=0");
    wait_until(pool_ledger(p, "begin nap") == 1, 20);
    pool_start(&other, "processes=1 lease=4 max_reserve_failures=0");
    usleep(500000);
    proxy_freeze(s->proxy); /* affects only the first worker */
    usleep(1500000);
    proxy_clear_faults(s->proxy);
    proxy_drop(s->proxy);
    wait_until(pool_ledger(p, "end nap") == 1, 20);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0, 20);
    assert_int_equal(pool_ledger(p, "begin nap"), 1);
    assert_int_equal(pool_ledger(&other, "begin nap"), 0);
    pool_signal(&other, SIGTERM);
    assert_int_equal(pool_wait(&other, 20), 0);
    pool_close(&other);
}

static void end_other(pool *other)
{
    pool_signal(other, SIGTERM);
    assert_int_equal(pool_wait(other, 20), 0);
    pool_close(other);
}

/* Rule C5: no jobs are rescued for one lease after the store has started. */
static void test_c5_grace_after_start(void **state)
{
    fixture *s = *state;
    jobq_job *job = NULL;
    pool other;

    pool_open_at(&other, s->pool.dsn, NULL);
    pool_push(&s->pool, "note", 0, "backoff=0");
    assert_int_equal(jobq_queue_reserve(s->pool.queue, NULL, 0, 60000, &job), 1);
    server_stop(s->server);
    server_shift(s->server, 90000);
    server_restart(s->server);
    /* This worker outlasts its own grace period of ten seconds. */
    pool_start(&other, "processes=1 stop_when_empty=1");
    assert_int_equal(pool_wait(&other, 40), 0);
    assert_int_equal(pool_ledger(&other, "begin note"), 0);
    wait_until(jobq_job_extend(job) == 0, 20);
    jobq_job_free(job);
    pool_close(&other);
}

/* Rules C3, C5: a worker that alone is disconnected loses its job, and its result is rejected. */
static void test_c5_disconnected_worker(void **state)
{
    fixture *s = *state;
    pool *p = &s->pool, other;

    pool_open_at(&other, p->dsn, NULL);
    pool_push(p, "waits", 0, "backoff=0");
    pool_start(p, "processes=1 lease=1");
    wait_until(pool_ledger(p, "begin waits") == 1, 20);
    proxy_refuse(s->proxy);
    pool_start(&other, "processes=1");
    wait_until(pool_ledger(&other, "begin waits") == 1, 20);
    proxy_clear_faults(s->proxy);
    pool_write(p, "said go");
    wait_until(pool_output_contains(p, "Lease lost: waits"), 20);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 1);
    pool_write(&other, "said go");
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0, 20);
    end_other(&other);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_d6_results_survive),
        STORE_TEST(test_d6_large_results_survive),
        STORE_TEST(test_k1_exits_after_max_failures),
        STORE_TEST(test_h2_term_in_an_outage),
        STORE_TEST(test_k2_restarts),
        STORE_TEST(test_k2_killed),
        STORE_TEST(test_k2_frozen),
        STORE_TEST(test_k2_cut),
        STORE_TEST(test_k2_replies_dropped),
        STORE_TEST(test_k2_connections_killed),
        STORE_TEST(test_k2_idle_connections_killed),
        STORE_TEST(test_c2_heartbeat_through_a_freeze),
        STORE_TEST(test_c5_grace_after_start),
        STORE_TEST(test_c5_disconnected_worker),
    };

    return stores_run("integration/server_outage", tests, sizeof(tests) / sizeof(tests[0]), set_up, tear_down);
}
