/* SPDX-License-Identifier: MIT
 *
 * Network faults: connections are cut at arbitrary bytes, delayed, frozen or refused. A call's
 * result must match the stored data, a partly read connection must not be reused, and the next call
 * must succeed (rules B5, K2).
 *
 * The tests call the store layer directly, through a proxy that injects the faults. A cut closes
 * the connection after a given number of bytes.
 */
#include "harness/proxy.h"
#include "harness/stores.h"

#include <jobqueue/jobqueue.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "driver/driver.h"
#include "util/clock.h"

#define SLICE(s) jobq__slice((s), strlen(s))

typedef struct {
    store_kind kind;
    server *server;
    proxy *proxy;
    jobq__store *direct, *proxied; /* `proxied` connects through the proxy */
} fixture;

static jobq__store *open_store(const char *dsn)
{
    jobq__store *store = NULL;

    assert_ok(jobq__store_new(dsn, NULL, &store));
    return store;
}

static const char *proxied_dsn(const fixture *f)
{
    return proxy_dsn(f->proxy, server_dsn(f->server), server_port(f->server));
}

static int set_up(void **state)
{
    static fixture f;

    f.kind = *(store_kind *)*state;
    f.server = server_start(store_name(f.kind), /* shiftable_clock */ false);
    f.proxy = proxy_start(server_port(f.server), NULL);
    f.direct = open_store(server_dsn(f.server));
    f.proxied = open_store(proxied_dsn(&f));
    assert_ok(jobq__store_schema(f.direct));
    assert_ok(jobq__store_now(f.proxied, &(int64_t){0})); /* connects */
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    jobq__store_free(f->direct);
    jobq__store_free(f->proxied);
    proxy_stop(f->proxy);
    server_remove(f->server);
    return 0;
}

/* ---- helpers --------------------------------------------------------------------------------- */

/* Only for tests that wait for a timeout. Their other calls must succeed within it, and a busy
 * machine can delay those by more than half a second. */
static void use_short_timeouts(fixture *f)
{
    jobq__store_free(f->proxied);
    f->proxied = open_store(dsn_with_options(proxied_dsn(f), "read_timeout=2&connect_timeout=2"));
}

static jobq_push make_push(const char *id, const char *queue)
{
    return (jobq_push){.id = SLICE(id),
                       .queue = SLICE(queue),
                       .name = SLICE("test"),
                       .body = SLICE("the body of a job"),
                       .version = 1};
}

static void push(jobq__store *store, const char *id, const char *queue)
{
    jobq_push item = make_push(id, queue);

    assert_ok(jobq__store_push(store, &item, 1));
    assert_int_equal(item.result, 0);
}

enum { NO_JOB = -1 };

/* Returns the job's state, or NO_JOB if it does not exist. */
static int job_state(fixture *f, const char *id)
{
    jobq_batch out = {0};
    const int rc = jobq__store_find(f->direct, (jobq_slice){0}, SLICE(id), &out);
    const int state = rc == 0 ? out.first->state : NO_JOB;

    if (rc != JOBQ_ENOTFOUND)
        assert_ok(rc);
    jobq__batch_free(&out);
    return state;
}

static jobq_settlement reserve(jobq__store *store, const char *worker, const char *queue,
                               jobq_batch *out)
{
    jobq_slice q = SLICE(queue);
    jobq_exchange x = {.worker = SLICE(worker),
                       .lease_ms = 60000,
                       .queues = &q,
                       .queue_count = 1,
                       .want = 1,
                       .out = out};

    assert_ok(jobq__store_exchange(store, &x));
    assert_non_null(out->last);
    return (jobq_settlement){.token = out->last->token,
                             .id = out->last->id,
                             .queue = out->last->queue,
                             .op = JOBQ_OP_DONE};
}

static bool is_outage(int rc)
{
    return rc == JOBQ_EIO || rc == JOBQ_ECONNECT || rc == JOBQ_ETIMEOUT;
}

/* The error must be a retryable outage, or an unknown outcome that is not retryable (rule B5). */
static void check_failure(int rc)
{
    if (!is_outage(rc) && rc != JOBQ_EUNKNOWN)
        fail_msg("%s: %s", jobq_error_name(rc), jobq_error_message(jobq_error_last()));
    assert_int_equal(jobq_error_code(jobq_error_last()), rc);
    assert_int_equal(jobq_error_is_retryable(jobq_error_last()), rc != JOBQ_EUNKNOWN);
    assert_null(strchr(jobq_error_message(jobq_error_last()), '\n'));
}

/* ---- cuts ------------------------------------------------------------------------------------ */

/* Where and how the proxy closes a connection. */
typedef struct {
    proxy_direction direction;
    bool half_close;
    int64_t offset;
} cut;

/* Each evenly spaced point is cut in both directions, with a full close and with a half close. */
enum { CUT_POINTS = 7, CUTS = 2 * CUT_POINTS * 2 };

/* Returns the k-th cut for an operation that transfers this many bytes in each direction. */
static cut nth_cut(int k, const int64_t bytes[2])
{
    const proxy_direction direction = k % 2 ? TO_CLIENT : TO_SERVER;
    const int point = k / 2 % CUT_POINTS;

    return (cut){.direction = direction,
                 .half_close = k / 2 / CUT_POINTS,
                 .offset = bytes[direction] * point / CUT_POINTS};
}

static void schedule_cut(fixture *f, const cut *c)
{
    if (c->half_close)
        proxy_half_close(f->proxy, c->direction, c->offset);
    else
        proxy_cut(f->proxy, c->direction, c->offset);
}

/* Measures the bytes that `operation` transfers in each direction on a warm connection. */
static void measure_traffic(fixture *f, int (*operation)(fixture *, int), int64_t bytes[2])
{
    int64_t before[2];

    assert_ok(operation(f, 900)); /* warm-up; 900 and 901 exceed every cut number */
    for (int direction = 0; direction < 2; direction++)
        before[direction] = proxy_bytes(f->proxy, (proxy_direction)direction);
    assert_ok(operation(f, 901));
    for (int direction = 0; direction < 2; direction++) {
        bytes[direction] = proxy_bytes(f->proxy, (proxy_direction)direction) - before[direction];
        assert_true(bytes[direction] > 0);
    }
}

static int push_numbered(fixture *f, int k)
{
    char id[16];
    jobq_push item;
    int rc;

    snprintf(id, sizeof(id), "push-%d", k);
    item = make_push(id, "q");
    rc = jobq__store_push(f->proxied, &item, 1);
    assert_int_equal(item.result, rc);
    return rc;
}

/* Rule B5: a push correctly reports stored, not stored or unknown. */
static void test_cut_push_reports_accurately(void **state)
{
    fixture *f = *state;
    int64_t bytes[2];
    int rc[CUTS], unknown = 0, not_stored = 0;
    char id[16];

    measure_traffic(f, push_numbered, bytes);
    for (int k = 0; k < CUTS; k++) {
        const cut c = nth_cut(k, bytes);

        assert_ok(jobq__store_now(f->proxied, &(int64_t){0})); /* reconnects */
        schedule_cut(f, &c);
        rc[k] = push_numbered(f, k);
        if (rc[k] < 0)
            check_failure(rc[k]);
        proxy_clear_faults(f->proxy);
    }
    usleep(100000); /* let the server finish requests it has already received */
    for (int k = 0; k < CUTS; k++) {
        snprintf(id, sizeof(id), "push-%d", k);
        unknown += rc[k] == JOBQ_EUNKNOWN;
        not_stored += is_outage(rc[k]);
        if (rc[k] == 0)
            assert_int_equal(job_state(f, id), JOBQ_READY);
        else if (is_outage(rc[k]))
            assert_int_equal(job_state(f, id), NO_JOB);
    }
    print_message("%d cuts: %d unknown, %d not stored\n", proxy_cuts(f->proxy), unknown,
                  not_stored);
    assert_true(proxy_cuts(f->proxy) >= CUTS / 2 && unknown > 0);
}

/* In one exchange, completes the reserved job done-K and reserves the job next-K. */
static int exchange_numbered(fixture *f, int k)
{
    static jobq_batch reserved, out;
    char id[2][16], queue[2][16]; /* 0: the job to complete, 1: the job to reserve */
    jobq_settlement s;
    jobq_slice q;
    int rc;

    for (int i = 0; i < 2; i++) {
        snprintf(id[i], sizeof(id[0]), "%s-%d", i ? "next" : "done", k);
        snprintf(queue[i], sizeof(queue[0]), "%s-%d", i ? "qn" : "qd", k);
        push(f->direct, id[i], queue[i]);
    }
    jobq__batch_reset(&reserved);
    jobq__batch_reset(&out);
    s = reserve(f->direct, "w", queue[0], &reserved);
    q = SLICE(queue[1]);
    {
        jobq_exchange x = {.worker = SLICE("w"),
                           .lease_ms = 60000,
                           .settle = &s,
                           .settle_count = 1,
                           .queues = &q,
                           .queue_count = 1,
                           .want = 1,
                           .out = &out};

        rc = jobq__store_exchange(f->proxied, &x);
        assert_int_equal(out.count, rc == 0); /* a failed call delivers no jobs */
        if (rc < 0)
            check_failure(rc);
        usleep(is_outage(rc) ? 20000 : 0);
        /* After an error, x.settled tells whether the completion was committed anyway. */
        if (x.settled && rc < 0)
            assert_int_equal(job_state(f, id[0]), NO_JOB);
        else if (is_outage(rc))
            assert_int_equal(job_state(f, id[0]), JOBQ_RESERVED);
        if (rc == 0)
            assert_int_equal(s.result, 0);
    }
    return rc;
}

/* Requeues all jobs that the store lists as reserved by the worker, and returns their number. */
static int requeue_all(fixture *f, const char *worker)
{
    jobq_batch reserved = {0};
    int n = 0;

    assert_ok(jobq__store_list_reserved(f->proxied, SLICE(worker), &reserved));
    for (const jobq_record *r = reserved.first; r; r = r->next, n++) {
        jobq_settlement s = {
            .token = r->token, .id = r->id, .queue = r->queue, .op = JOBQ_OP_REQUEUE};
        jobq_exchange x = {
            .worker = SLICE(worker), .lease_ms = 60000, .settle = &s, .settle_count = 1};

        assert_ok(jobq__store_exchange(f->proxied, &x));
        assert_int_equal(s.result, 0);
    }
    jobq__batch_free(&reserved);
    return n;
}

/* Rules K2, D6: after an interrupted exchange, all reserved jobs can be listed and requeued. No job
 * is lost or left in two states. */
static void test_cut_exchange_loses_no_job(void **state)
{
    fixture *f = *state;
    int64_t bytes[2];
    int unknown = 0, failed = 0;
    char id[16];

    measure_traffic(f, exchange_numbered, bytes);
    requeue_all(f, "w");
    for (int k = 0; k < CUTS; k++) {
        const cut c = nth_cut(k, bytes);
        int rc;

        assert_ok(jobq__store_now(f->proxied, &(int64_t){0}));
        schedule_cut(f, &c);
        rc = exchange_numbered(f, k);
        proxy_clear_faults(f->proxy);
        unknown += rc == JOBQ_EUNKNOWN;
        failed += rc < 0;
    }
    usleep(100000);
    requeue_all(f, "w");
    for (int k = 0; k < CUTS; k++) {
        int state_after;

        snprintf(id, sizeof(id), "done-%d", k);
        state_after = job_state(f, id);
        assert_true(state_after == NO_JOB || state_after == JOBQ_READY);
        snprintf(id, sizeof(id), "next-%d", k);
        assert_int_equal(job_state(f, id), JOBQ_READY);
    }
    assert_int_equal(requeue_all(f, "w"), 0);
    print_message("%d cuts: %d failed, %d of them unknown\n", proxy_cuts(f->proxy), failed,
                  unknown);
    assert_true(proxy_cuts(f->proxy) >= CUTS / 2);
}

/* ---- other operations ------------------------------------------------------------------------ */

static int op_now(jobq__store *s)
{
    return jobq__store_now(s, &(int64_t){0});
}

static int op_renew(jobq__store *s)
{
    jobq_renewal r = {.worker = SLICE("w"), .lease_ms = 60000};

    return jobq__store_renew(s, &r);
}

static int op_maintain(jobq__store *s)
{
    jobq_maintenance m = {.limit = 100, .stalls_per_crash = 10, .allow_rescue = true};

    return jobq__store_maintain(s, &m);
}

static int op_find(jobq__store *s)
{
    static jobq_batch out;

    jobq__batch_reset(&out);
    return jobq__store_find(s, (jobq_slice){0}, SLICE("waiting"), &out);
}

static int op_list(jobq__store *s)
{
    static jobq_batch out;
    jobq_list_params l = {.queue = SLICE("idle"), .limit = 10, .out = &out};
    int rc;

    jobq__batch_reset(&out);
    rc = jobq__store_list(s, &l);
    if (rc == 0)
        assert_int_equal(out.count, 1);
    return rc;
}

static int op_counts(jobq__store *s)
{
    jobq_counts c = {0};
    const int rc = jobq__store_counts(s, SLICE("idle"), &c);

    if (rc == 0)
        assert_int_equal(c.ready, 1);
    return rc;
}

static int op_queues(jobq__store *s)
{
    static jobq_batch out;
    int rc;

    jobq__batch_reset(&out);
    rc = jobq__store_queues(s, &out);
    if (rc == 0)
        assert_true(out.count >= 1);
    return rc;
}

static int op_list_reserved(jobq__store *s)
{
    static jobq_batch out;
    int rc;

    jobq__batch_reset(&out);
    rc = jobq__store_list_reserved(s, SLICE("owner"), &out);
    if (rc == 0)
        assert_int_equal(out.count, 1);
    return rc;
}

static int op_workers(jobq__store *s)
{
    static jobq_batch out;
    int rc;

    jobq__batch_reset(&out);
    rc = jobq__store_workers(s, &out);
    if (rc == 0)
        assert_non_null(out.first_worker);
    return rc;
}

static int op_deregister(jobq__store *s)
{
    return jobq__store_deregister(s, SLICE("no-such-worker"));
}

static int op_update_jobs(jobq__store *s)
{
    jobq_slice id = SLICE("waiting");
    int result = 0;
    jobq_update_params m = {
        .action = JOBQ_UPDATE_RETRY, .ids = &id, .count = 1, .results = &result};

    return jobq__store_update_jobs(s, &m);
}

static int op_reschedule(jobq__store *s)
{
    jobq_slice id = SLICE("waiting");
    int result = 0;
    jobq_reschedule_params params = {.ids = &id, .count = 1, .due_at_ms = 1, .results = &result};

    return jobq__store_reschedule(s, &params);
}

static int op_reserve_from_empty_queue(jobq__store *s)
{
    jobq_slice q = SLICE("no such queue");
    static jobq_batch out;
    jobq_exchange x = {.worker = SLICE("w"),
                       .lease_ms = 60000,
                       .queues = &q,
                       .queue_count = 1,
                       .want = 5,
                       .out = &out};

    return jobq__store_exchange(s, &x);
}

static const struct {
    const char *name;
    int (*run)(jobq__store *s);
} operations[] = {
    {"now", op_now},
    {"renew", op_renew},
    {"maintain", op_maintain},
    {"find", op_find},
    {"list", op_list},
    {"counts", op_counts},
    {"queues", op_queues},
    {"list_reserved", op_list_reserved},
    {"workers", op_workers},
    {"deregister", op_deregister},
    {"update_jobs", op_update_jobs},
    {"reschedule", op_reschedule},
    {"reserve", op_reserve_from_empty_queue},
};
enum { OPERATIONS = sizeof(operations) / sizeof(operations[0]) };

/* Creates the ready job "waiting", and a second job that the worker "owner" has reserved. */
static void seed_jobs(fixture *f)
{
    jobq_batch out = {0};

    push(f->direct, "waiting", "idle");
    push(f->direct, "reserved", "busy");
    reserve(f->direct, "owner", "busy", &out);
    jobq__batch_free(&out);
}

/* An outage never looks like an empty or partial result, and the next call succeeds. Rule K2. */
static void test_every_operation_recovers_from_cut(void **state)
{
    fixture *f = *state;
    int failed = 0;

    seed_jobs(f);
    for (size_t op = 0; op < OPERATIONS; op++) {
        int64_t before = 0, length;

        assert_ok(operations[op].run(f->proxied));
        before = proxy_bytes(f->proxy, TO_CLIENT);
        assert_ok(operations[op].run(f->proxied));
        length = proxy_bytes(f->proxy, TO_CLIENT) - before;
        /* Cuts 0 to 3 hit the reply at each quarter of its length (3 is a half close). Cut 4 hits
         * the request after one byte. */
        for (int k = 0; k < 5; k++) {
            const cut c = {.direction = k == 4 ? TO_SERVER : TO_CLIENT,
                           .half_close = k == 3,
                           .offset = k == 4 ? 1 : length * k / 4};
            int rc;

            schedule_cut(f, &c);
            rc = operations[op].run(f->proxied);
            if (rc != 0)
                check_failure(rc);
            failed += rc != 0;
            proxy_clear_faults(f->proxy);
            rc = operations[op].run(f->proxied);
            if (rc != 0)
                fail_msg("%s after a cut at byte %lld of the reply: %s", operations[op].name,
                         (long long)c.offset, jobq_error_message(jobq_error_last()));
        }
    }
    print_message("%d operations, %d failures caused by cuts\n", OPERATIONS, failed);
    assert_true(failed > OPERATIONS);
}

/* The fault lasts until every call has returned, so a call without a timeout would hang. */
static void expect_timeouts(fixture *f, const char *condition)
{
    for (size_t op = 0; op < OPERATIONS; op++) {
        const int rc = operations[op].run(f->proxied);

        if (rc == 0)
            fail_msg("%s succeeded although the server is %s", operations[op].name, condition);
        check_failure(rc);
    }
}

static void expect_success(fixture *f)
{
    for (size_t op = 0; op < OPERATIONS; op++)
        if (operations[op].run(f->proxied) != 0)
            fail_msg("%s: %s", operations[op].name, jobq_error_message(jobq_error_last()));
}

/* Rule K2. */
static void test_frozen_server_times_out(void **state)
{
    fixture *f = *state;

    use_short_timeouts(f);
    seed_jobs(f);
    expect_success(f);
    server_freeze(f->server);
    expect_timeouts(f, "frozen");
    server_thaw(f->server);
    expect_success(f);
    assert_int_equal(job_state(f, "waiting"), JOBQ_READY);
}

/* Rule K2. */
static void test_dropped_replies_time_out(void **state)
{
    fixture *f = *state;

    use_short_timeouts(f);
    seed_jobs(f);
    expect_success(f);
    proxy_discard(f->proxy, TO_CLIENT);
    expect_timeouts(f, "unable to reply");
    proxy_clear_faults(f->proxy);
    expect_success(f);
}

/* Rule K2. */
static void test_refused_connection_is_retryable(void **state)
{
    fixture *f = *state;

    seed_jobs(f);
    expect_success(f);
    proxy_refuse(f->proxy);
    operations[0].run(f->proxied); /* detects that the old connection is closed */
    for (size_t op = 0; op < OPERATIONS; op++)
        assert_code(operations[op].run(f->proxied), JOBQ_ECONNECT);
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    assert_false(jobq_error_is_fatal(jobq_error_last()));
    proxy_clear_faults(f->proxy);
    expect_success(f);
}

/* Rule K2: after a firewall drops an idle connection, reads succeed, and writes either succeed or
 * report an accurate error. */
static void test_idle_connection_reset(void **state)
{
    fixture *f = *state;

    seed_jobs(f);
    for (int i = 0; i < 3; i++) {
        int rc;

        assert_ok(op_now(f->proxied));
        proxy_drop(f->proxy);
        rc = push_numbered(f, i);
        if (rc != 0)
            check_failure(rc);
        assert_ok(op_find(f->proxied));
    }
}

/* Slow, fragmented replies are reassembled. Rule K2. */
static void test_fragmented_replies_are_reassembled(void **state)
{
    fixture *f = *state;

    seed_jobs(f);
    proxy_delay(f->proxy, TO_SERVER, 20);
    proxy_delay(f->proxy, TO_CLIENT, 20);
    expect_success(f);
    assert_ok(push_numbered(f, 1));
    assert_int_equal(job_state(f, "push-1"), JOBQ_READY);
}

/* A reply that arrives after its call timed out is not mistaken for the next reply. Rule K2. */
static void test_late_reply_is_discarded(void **state)
{
    fixture *f = *state;
    jobq_batch out = {0};
    char id[16];

    use_short_timeouts(f);
    for (int i = 0; i < 4; i++) {
        snprintf(id, sizeof(id), "late-%d", i);
        push(f->direct, id, "q");
    }
    for (int i = 0; i < 3; i++) {
        assert_ok(op_now(f->proxied));
        proxy_delay(f->proxy, TO_CLIENT, 3000);
        snprintf(id, sizeof(id), "late-%d", i);
        check_failure(jobq__store_find(f->proxied, (jobq_slice){0}, SLICE(id), &out));
        proxy_clear_faults(f->proxy);
        snprintf(id, sizeof(id), "late-%d", i + 1);
        jobq__batch_reset(&out);
        assert_ok(jobq__store_find(f->proxied, (jobq_slice){0}, SLICE(id), &out));
        assert_string_equal(out.first->id.p, id);
        jobq__batch_reset(&out);
    }
    jobq__batch_free(&out);
}

/* A wait returns when its connection closes, and does not spin while the server is silent. */
static void test_wait_returns_when_connection_closes(void **state)
{
    fixture *f = *state;
    jobq_slice q = SLICE("q");
    jobq_wait w = {
        .queues = &q, .queue_count = 1, .timeout_ms = NEVER_MS, .poll_ms = 500, .wake_fd = -1};
    int rc;
    pid_t pid;

    push(f->direct, "unrelated", "other");
    w.timeout_ms = 100;
    assert_int_equal(assert_ok(jobq__store_wait(f->proxied, &w)), JOBQ_WAIT_TIMEOUT);
    w.timeout_ms = NEVER_MS;
    pid = fork();
    if (pid == 0) {
        usleep(200000);
        proxy_refuse(f->proxy);
        _exit(0);
    }
    rc = jobq__store_wait(f->proxied, &w);
    assert_true(rc == JOBQ_WAIT_JOBS || is_outage(rc));
    wait_until(waitpid(pid, NULL, WNOHANG) == pid);
    proxy_clear_faults(f->proxy);
    push(f->direct, "now", "q");
    if ((rc = jobq__store_wait(f->proxied, &w)) < 0) /* may detect the closed connection */
        rc = jobq__store_wait(f->proxied, &w);
    assert_int_equal(rc, JOBQ_WAIT_JOBS);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_cut_push_reports_accurately),
        STORE_TEST(test_cut_exchange_loses_no_job),
        STORE_TEST(test_every_operation_recovers_from_cut),
        STORE_TEST(test_frozen_server_times_out),
        STORE_TEST(test_dropped_replies_time_out),
        STORE_TEST(test_refused_connection_is_retryable),
        STORE_TEST(test_idle_connection_reset),
        STORE_TEST(test_fragmented_replies_are_reassembled),
        STORE_TEST(test_late_reply_is_discarded),
        STORE_TEST(test_wait_returns_when_connection_closes),
    };

    return stores_run_on_servers("integration/network_faults", tests,
                                 sizeof(tests) / sizeof(tests[0]), set_up, tear_down);
}
