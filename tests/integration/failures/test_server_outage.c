/* SPDX-License-Identifier: MIT
 *
 * A worker whose store is stopped, killed, frozen or disconnected. The ledger must show that no job
 * is lost, and that a job runs twice only if the worker logged a reason (rules C2, C5, D6, H2, J1,
 * K1, K2).
 *
 * Some handlers wait until the test opens the gate, a flag in that file.
 */
#include "harness/proxy.h"
#include "harness/stores.h"
#include "integration/pool.h"

#include <jobqueue/sys/worker.h>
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
    static fixture f;
    const char *dsn;

    f.kind = *(store_kind *)*state;
    f.server = store_start_durable(f.kind, /* shiftable_clock */ true);
    f.proxy = proxy_start(server_port(f.server), NULL);
    dsn = proxy_dsn(f.proxy, server_dsn(f.server), server_port(f.server));
    pool_open_at(&f.pool, server_dsn(f.server), dsn_with_options(dsn, SHORT_TIMEOUTS));
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    pool_close(&f->pool);
    proxy_stop(f->proxy);
    server_remove(f->server);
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
        fprintf(stderr, "cannot print the diagnostics\n");
}

/* Checks that all jobs ran, with at most one rerun per logged lost lease or lost outcome. */
static void check_ledger(pool *p, const char *name, int jobs)
{
    char begin[64], end[64];
    int reported = count_log_lines(p, "Outcome unknown: ") + count_log_lines(p, "Lease lost: ") +
                   count_log_lines(p, "Result lost: ");

    snprintf(begin, sizeof(begin), "begin %s", name);
    snprintf(end, sizeof(end), "end %s", name);
    if (pool_ledger_count(p, end) < jobs || pool_ledger_count(p, begin) > jobs + reported) {
        print_diagnostics(p);
        fail_msg("%d jobs, %d started, %d ended, %d logged reasons for a rerun", jobs,
                 pool_ledger_count(p, begin), pool_ledger_count(p, end), reported);
    }
    print_message("%d jobs, %d started, %d logged reasons for a rerun\n", jobs,
                  pool_ledger_count(p, begin), reported);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
}

/* ---- stopped --------------------------------------------------------------------------------- */

/* Rules D6, K1, K2: jobs that finish during an outage are acknowledged later, under their original
 * reservations. */
static void test_results_survive_outage(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool;

    pool_push_many(p, "wait_for_gate", 0, NULL, 2);
    pool_start(p, "processes=2 stop_when_empty=1 max_reserve_failures=0");
    wait_until(pool_ledger_count(p, "begin wait_for_gate") == 2);
    server_stop(f->server);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end wait_for_gate") == 2);
    wait_until(pool_output_contains(p, "error: store call failed: "));
    server_restart(f->server);
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "begin wait_for_gate"), 2);
    check_ledger(p, "wait_for_gate", 2);
}

static const pool *outage_pool;

/* Waits for the gate to open, then sets a result of the size given by the job's argument. */
static int handle_gated_result(jobq_job *job, void *user_data)
{
    const size_t n = (size_t)pool_argument(job);
    char *body = malloc(n);
    int rc;

    (void)user_data;
    memset(body, 'r', n);
    body[0] = body[n - 1] = '"';
    pool_ledger_record("begin", "gated_result", jobq_job_id(job));
    while (!pool_gate_is_open(outage_pool))
        usleep(5000);
    rc = jobq_job_set_result(job, JOBQ_FORMAT_JSON, body, n);
    free(body);
    pool_ledger_record("end", "gated_result", jobq_job_id(job));
    return rc < 0 ? rc : JOBQ_OUTCOME_DONE;
}

static int run_gated_result_worker(jobq_worker *worker)
{
    const int rc = jobq_worker_handle(worker, "gated_result", 12, /* version */ 1, NULL);

    return rc < 0 ? rc : jobq_worker_run(worker, NULL, 0, handle_gated_result, NULL);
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
static void test_large_results_survive(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool;

    outage_pool = p;
    p->loop = run_gated_result_worker;
    pool_push(p, "gated_result", 300000, "id=first track=true");
    pool_push(p, "gated_result", 900000, "id=second track=true");
    pool_push(p, "gated_result", 20, "id=third track=true");
    pool_start(p, "processes=3");
    wait_until(pool_ledger_count(p, "begin gated_result") == 3);
    server_stop(f->server);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end gated_result") == 3);
    wait_until(pool_output_contains(p, "error: store call failed: "));
    server_restart(f->server);
    check_result(p, "first", 300000);
    check_result(p, "second", 900000);
    check_result(p, "third", 20);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin gated_result"), 3);
}

/* Starts two jobs in one child, then runs and settles them in turn. */
static int run_two_jobs_in_one_child(jobq_worker *worker)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_HANDLER, JOBQ_STYLE_SNAKE);
    jobq_job *jobs[2], *job;
    jobq_event *event;
    int code = 0, rc, count = 0;

    jobq_conf_set_bool(conf, "async_handler", true);
    rc = jobq_worker_handle(worker, "gated_result", 12, /* version */ 1, conf);
    jobq_conf_free(conf);
    if (rc < 0 || (rc = jobq_worker_start(worker, NULL, 0, NULL, &code)) <= 0)
        return rc < 0 ? rc : code;
    while ((rc = jobq_worker_poll(worker, &job, &event)) > 0) {
        if (rc != JOBQ_STEP_JOB) {
            usleep(2000);
            continue;
        }
        jobs[count++] = job;
        for (int i = 0; count == 2 && i < 2; i++) {
            jobq_job_settle(jobs[i], (jobq_outcome)handle_gated_result(jobs[i], NULL),
                            /* delay_ms */ -1);
            pool_ledger_record("settled", "gated_result", "-");
        }
        count %= 2;
    }
    return jobq_worker_finish(worker);
}

/* Rules D6, N7: a child has one buffer for large results, so its second one waits until the first
 * is stored. */
static void test_second_large_result_waits_for_the_first(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool;

    outage_pool = p;
    p->loop = run_two_jobs_in_one_child;
    pool_push(p, "gated_result", 300000, "id=first track=true");
    pool_push(p, "gated_result", 900000, "id=second track=true");
    pool_start(p, "processes=1 async_support=full async_concurrency=2");
    wait_until(pool_ledger_count(p, "begin gated_result") == 1);
    server_stop(f->server);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end gated_result") == 2);
    wait_until(pool_output_contains(p, "error: store call failed: "));
    assert_int_equal(pool_ledger_count(p, "settled"), 1);
    server_restart(f->server);
    check_result(p, "first", 300000);
    check_result(p, "second", 900000);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin gated_result"), 2);
}

/* Rules K1, J1: the worker exits after max_reserve_failures and logs the lost results. */
static void test_exits_after_max_failures(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool;

    pool_push(p, "wait_for_gate", 0, NULL);
    pool_start(p, "processes=1 max_reserve_failures=2 lease=2");
    wait_until(pool_ledger_count(p, "begin wait_for_gate") == 1);
    server_stop(f->server);
    pool_open_gate(p);
    assert_int_equal(pool_wait(p), 1);
    assert_true(count_log_lines(p, "error: store call failed: ") >= 1);
    assert_true(pool_output_contains(p, "Stopping: 2 consecutive store failures"));
    /* The outcome is unknown if the connection broke during the exchange. */
    assert_true(pool_output_contains(p, "Result lost: wait_for_gate") ||
                pool_output_contains(p, "Outcome unknown: wait_for_gate"));
    server_restart(f->server);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED) + pool_stat(p, JOBQ_STAT_READY), 1);
}

/* Waits until the worker has sent nothing to the store for 300 ms. */
static void wait_until_idle(fixture *f)
{
    int64_t before = -1, since_ms = 0;
    const int64_t end_ms = jobq__clock_mono_ms() + HANG_MS;

    while (since_ms == 0 || jobq__clock_mono_ms() - since_ms < 300) {
        const int64_t bytes = proxy_bytes(f->proxy, TO_SERVER);

        if (bytes != before)
            since_ms = jobq__clock_mono_ms();
        before = bytes;
        assert_true(jobq__clock_mono_ms() < end_ms);
        usleep(20000);
    }
}

/* Rule H2: shutdown does not wait for a store that refuses connections or does not respond. A
 * worker that waited would do so for its lease of an hour. */
static void test_shutdown_does_not_wait_for_store(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool;

    pool_push(p, "noop", 0, NULL);
    pool_start(p, "processes=1 max_reserve_failures=0 lease=3600");
    wait_until(count_log_lines(p, "Processed: noop") == 1);
    /* If an exchange were cut off, the worker would not know whether it had reserved jobs, and
     * would have a reason to wait for the store. */
    wait_until_idle(f);
    proxy_refuse(f->proxy);
    wait_until(pool_output_contains(p, "error: store call failed: "));
    pool_stop(p);
    proxy_clear_faults(f->proxy);
    pool_start(p, "processes=1 max_reserve_failures=0 lease=3600");
    pool_push(p, "noop", 0, NULL);
    wait_until(count_log_lines(p, "Processed: noop") == 2);
    wait_until_idle(f);
    proxy_freeze(f->proxy);
    pool_stop(p);
    proxy_clear_faults(f->proxy);
}

/* ---- under load ------------------------------------------------------------------------------ */

enum { LOAD_JOBS = 200 };

static void start_load(pool *p)
{
    pool_push_many(p, "sleep", 10, NULL, LOAD_JOBS);
    pool_start(p, "processes=3 stop_when_empty=1 max_reserve_failures=0");
}

/* Waits until `percent` percent of the jobs have finished. */
static void wait_for_progress(pool *p, int percent)
{
    wait_until(pool_ledger_count(p, "end sleep") >= LOAD_JOBS * percent / 100);
}

/* Rule K2. */
static void test_jobs_survive_server_restarts(void **state)
{
    fixture *f = *state;

    start_load(&f->pool);
    for (int i = 1; i <= 2; i++) {
        wait_for_progress(&f->pool, 30 * i);
        server_restart(f->server);
    }
    assert_int_equal(pool_wait(&f->pool), 0);
    check_ledger(&f->pool, "sleep", LOAD_JOBS);
}

/* Acknowledged writes survive a SIGKILL of the server. Rule K2. */
static void test_jobs_survive_server_kill(void **state)
{
    fixture *f = *state;

    start_load(&f->pool);
    wait_for_progress(&f->pool, 40);
    server_kill(f->server);
    server_restart(f->server);
    assert_int_equal(pool_wait(&f->pool), 0);
    check_ledger(&f->pool, "sleep", LOAD_JOBS);
}

/* Rule K2. */
static void test_jobs_survive_frozen_server(void **state)
{
    fixture *f = *state;

    pool_push(&f->pool, "wait_for_gate", 0,
              NULL); /* keeps the worker running until the server is frozen */
    start_load(&f->pool);
    wait_for_progress(&f->pool, 30);
    server_freeze(f->server);
    pool_open_gate(&f->pool);
    wait_until(pool_output_contains(&f->pool, "error: store call failed: "));
    server_thaw(f->server);
    assert_int_equal(pool_wait(&f->pool), 0);
    check_ledger(&f->pool, "sleep", LOAD_JOBS);
}

/* Connections are cut repeatedly, in either direction, after a random number of bytes. Rule K2. */
static void test_jobs_survive_cut_connections(void **state)
{
    fixture *f = *state;
    unsigned seed = jobq_test_seed();

    start_load(&f->pool);
    for (int i = 1; i <= 5; i++) {
        const proxy_direction direction = rand_r(&seed) % 2 ? TO_SERVER : TO_CLIENT;

        wait_for_progress(&f->pool, 14 * i);
        if (i % 4 == 0)
            proxy_half_close(f->proxy, direction, (int64_t)(rand_r(&seed) % 600));
        else
            proxy_cut(f->proxy, direction, (int64_t)(rand_r(&seed) % 600));
    }
    assert_int_equal(pool_wait(&f->pool), 0);
    check_ledger(&f->pool, "sleep", LOAD_JOBS);
    assert_true(proxy_cuts(f->proxy) >= 2);
}

/* When replies are dropped, the call ends by timeout rather than by a connection reset. Rule K2. */
static void test_jobs_survive_dropped_replies(void **state)
{
    fixture *f = *state;

    start_load(&f->pool);
    wait_for_progress(&f->pool, 30);
    proxy_discard(f->proxy, TO_CLIENT);
    wait_until(pool_output_contains(&f->pool, "error: store call failed: "));
    proxy_clear_faults(f->proxy);
    proxy_drop(f->proxy);
    assert_int_equal(pool_wait(&f->pool), 0);
    check_ledger(&f->pool, "sleep", LOAD_JOBS);
}

/* Closes all client connections from the server side. On Redis, also flushes the script cache. */
static void kill_connections(const fixture *f)
{
    char text[64], *session_ids, *id;

    switch (f->kind) {
    case STORE_REDIS:
        store_admin(f->server, f->kind, "SCRIPT FLUSH");
        store_admin(f->server, f->kind, "CLIENT KILL TYPE normal SKIPME yes");
        store_admin(f->server, f->kind, "CLIENT KILL TYPE pubsub");
        break;
    case STORE_POSTGRES:
        store_admin(f->server, f->kind,
                    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                    "WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()");
        break;
    default:
        session_ids = strdup(store_admin(f->server, f->kind,
                                         "SELECT id FROM information_schema.processlist "
                                         "WHERE user = 'jobqueue' AND id <> connection_id()"));
        for (char *list = session_ids; (id = strtok_r(list, "\n", &list));) {
            snprintf(text, sizeof(text), "KILL SOFT %s", id);
            store_admin_try(f->server, f->kind, text); /* the session may have ended already */
        }
        free(session_ids);
    }
}

/* Rule K2. */
static void test_jobs_survive_killed_connections(void **state)
{
    fixture *f = *state;

    start_load(&f->pool);
    for (int i = 1; i <= 2; i++) {
        wait_for_progress(&f->pool, 30 * i);
        kill_connections(f);
    }
    assert_int_equal(pool_wait(&f->pool), 0);
    check_ledger(&f->pool, "sleep", LOAD_JOBS);
}

/* An idle worker reconnects each time, without reaching max_reserve_failures. Rule K2. */
static void test_idle_worker_reconnects(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool;

    pool_start(p, "processes=1 max_reserve_failures=3");
    for (int i = 1; i <= 3; i++) {
        pool_push(p, "noop", 0, NULL);
        wait_until(pool_ledger_count(p, "end noop") == i);
        wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
        kill_connections(f);
        jobq_queue_disconnect(p->queue);
    }
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 3);
}

/* ---- leases ---------------------------------------------------------------------------------- */

/* Rule C2: heartbeats that are delayed for less than a lease lose no job to another worker. */
static void test_short_freeze_keeps_lease(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool, other;

    pool_open_at(&other, p->dsn, NULL);
    pool_push(p, "sleep", 6000, NULL);
    pool_start(p, "processes=1 lease=4 max_reserve_failures=0");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    pool_start(&other, "processes=1 lease=4 max_reserve_failures=0");
    usleep(500000);
    proxy_freeze(f->proxy); /* affects only the first worker */
    usleep(1500000);
    proxy_clear_faults(f->proxy);
    proxy_drop(f->proxy);
    wait_until(pool_ledger_count(p, "end sleep") == 1);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 1);
    assert_int_equal(pool_ledger_count(&other, "begin sleep"), 0);
    pool_stop(&other);
    pool_close(&other);
}

/* Rule C5: no jobs are rescued for one lease after the store has started. */
static void test_no_rescue_after_server_start(void **state)
{
    fixture *f = *state;
    jobq_job *job = NULL;
    pool other;

    pool_open_at(&other, f->pool.dsn, NULL);
    pool_push(&f->pool, "noop", 0, "backoff=0");
    assert_int_equal(jobq_queue_reserve(f->pool.queue, NULL, 0, 60000, &job), 1);
    server_stop(f->server);
    server_shift(f->server, 90000);
    server_restart(f->server);
    /* The job's 60-second lease has now expired by the server's clock. Two rules delay its rescue.
     * First, a new worker waits ten seconds before it rescues any job, and does not exit meanwhile,
     * even with stop_when_empty. Second, the store allows no rescue until the server has been up
     * for the length of the lease. The worker below tries to rescue the job once its ten seconds
     * are over, so if it exits without running the job, the second rule has worked. */
    pool_start(&other, "processes=1 stop_when_empty=1");
    assert_int_equal(pool_wait(&other), 0);
    assert_int_equal(pool_ledger_count(&other, "begin noop"), 0);
    wait_until(jobq_job_extend(job) == 0);
    jobq_job_free(job);
    pool_close(&other);
}

/* Rules C3, C5: a worker cut off from a healthy store loses its job, and its result is rejected. */
static void test_disconnected_worker_loses_its_job(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool, other;

    pool_open_at(&other, p->dsn, NULL);
    pool_push(p, "wait_for_gate", 0, "backoff=0");
    pool_start(p, "processes=1 lease=1");
    wait_until(pool_ledger_count(p, "begin wait_for_gate") == 1);
    proxy_refuse(f->proxy);
    pool_start(&other, "processes=1");
    wait_until(pool_ledger_count(&other, "begin wait_for_gate") == 1);
    proxy_clear_faults(f->proxy);
    pool_open_gate(p);
    wait_until(pool_output_contains(p, "Lease lost: wait_for_gate"));
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 1);
    pool_open_gate(&other);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(&other);
    pool_close(&other);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_results_survive_outage),
        STORE_TEST(test_large_results_survive),
        STORE_TEST(test_second_large_result_waits_for_the_first),
        STORE_TEST(test_exits_after_max_failures),
        STORE_TEST(test_shutdown_does_not_wait_for_store),
        STORE_TEST(test_jobs_survive_server_restarts),
        STORE_TEST(test_jobs_survive_server_kill),
        STORE_TEST(test_jobs_survive_frozen_server),
        STORE_TEST(test_jobs_survive_cut_connections),
        STORE_TEST(test_jobs_survive_dropped_replies),
        STORE_TEST(test_jobs_survive_killed_connections),
        STORE_TEST(test_idle_worker_reconnects),
        STORE_TEST(test_short_freeze_keeps_lease),
        STORE_TEST(test_no_rescue_after_server_start),
        STORE_TEST(test_disconnected_worker_loses_its_job),
    };

    return stores_run_on_servers("integration/server_outage", tests,
                                 sizeof(tests) / sizeof(tests[0]), set_up, tear_down);
}
