/* SPDX-License-Identifier: MIT
 *
 * Runs the tests that every driver must pass (contract.c) on a Redis Cluster with three master
 * nodes, plus Cluster-specific tests. A slot is a Cluster hash slot.
 *
 * `store` is the store under test, and `got` holds the jobs that were reserved last.
 */
#include "contract/redis_common.h"
#include "contract/redis_coordination.h"
#include "contract/redis_holds.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "driver/redis/redis.h"
#include "driver/store/store.h"
#include "harness/cluster.h"
#include "harness/proxy.h"
#include "harness/stores.h"

enum { NO_NODE_TIMEOUT_MS = 1000000000 }; /* a node timeout that no clock shift reaches */

static cluster redis;
static bool started;
static char dsn[400];
static int prefix_count;
static int64_t shifted_ms;

static const char *fresh_dsn(void)
{
    if (!started)
        cluster_start(&redis, /* shiftable_clock */ true, NO_NODE_TIMEOUT_MS, "");
    started = true;
    if (shifted_ms) /* undo the previous test's clock shift */
        cluster_shift(&redis, -shifted_ms);
    shifted_ms = 0;
    snprintf(dsn, sizeof(dsn), "%s?read_timeout=20&prefix=test%d", redis.dsn, ++prefix_count);
    return dsn;
}

static void shift(int64_t ms)
{
    cluster_shift(&redis, ms);
    shifted_ms += ms;
}

/* ---- slots ----------------------------------------------------------------------------------- */

static void test_slots(void **state)
{
    static const struct {
        const char *key;
        int slot; /* -1: only compared with the server's answer */
    } rows[] = {{"123456789", 0x31c3 % RDS_SLOTS}, {"{a}b", 15495}, {"a", 15495}, {"{}a", -1}};
    static const char command[] = "*4\r\n$7\r\nEVALSHA\r\n$3\r\nabc\r\n$1\r\n1\r\n$5\r\n{p:q}\r\n";
    jobq_slice key = jobq__redis_key_of(command, sizeof(command) - 1);

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if (rows[i].slot >= 0)
            assert_int_equal(jobq__redis_slot(rows[i].key, strlen(rows[i].key)), rows[i].slot);
    assert_int_equal(key.n, 5);
    assert_memory_equal(key.p, "{p:q}", 5);
    assert_null(jobq__redis_key_of("*1\r\n$4\r\nTIME\r\n", 14).p);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        assert_int_equal(jobq__redis_slot(rows[i].key, strlen(rows[i].key)),
                         cluster_slot(&redis, rows[i].key));
}

/* The slot and the server of a queue of the store under test. */
static int slot_of(const char *queue)
{
    char key[64];

    snprintf(key, sizeof(key), "{test%d:%s}", prefix_count, queue);
    return cluster_slot(&redis, key);
}

static size_t owner_of(const char *queue)
{
    return cluster_owner(&redis, slot_of(queue));
}

/* Returns a queue name whose node is not in the given bit mask. */
static const char *queue_on_other_node(unsigned excluded)
{
    static char names[8][8];
    static int next;
    char *name = names[next++ % 8];

    for (int i = 0; i < 100; i++) {
        snprintf(name, sizeof(names[0]), "s%d", i);
        if (!(excluded >> owner_of(name) & 1))
            return name;
    }
    fail_msg("every queue is on the same servers");
    return NULL;
}

/* Lookups in the store-wide keys all go to one node, which would limit the whole Cluster. */
static void test_generated_ids_in_several_queues_need_no_lookups(void **state)
{
    enum { JOBS = 200 };
    static const char field[] = "cmdstat_hget:calls=";
    static jobq_push items[JOBS];
    static char ids[JOBS][40];

    (void)state;
    for (int i = 0; i < JOBS; i++) {
        snprintf(ids[i], sizeof(ids[i]), "00000000-0000-7000-8000-%012d", i);
        items[i] = job_item(ids[i], i % 2 ? "odd" : "even");
        items[i].fresh_id = true;
        jobq__queue_tag(items[i].queue, ids[i] + JOBQ__QUEUE_TAG_OFFSET);
    }
    for (size_t node = 0; node < CLUSTER_MASTERS; node++)
        cluster_command(&redis, node, "config resetstat");
    assert_ok(jobq__store_push(store, items, JOBS));
    for (size_t node = 0; node < CLUSTER_MASTERS; node++) {
        const char *line = strstr(cluster_command(&redis, node, "info commandstats"), field);

        assert_in_range(line ? atoi(line + strlen(field)) : 0, 0, 10);
    }
    assert_non_null(find_job(ids[JOBS - 2]));
    assert_non_null(find_job(ids[JOBS - 1]));
}

/* Whatever a queue is called, all its keys share a slot. */
static void test_queue_keys_share_a_slot(void **state)
{
    static const char *const names[] = {"default", "{a}b", "x{y", "}z{", "{}", "\xc3\xa4:%7B"};
    char braces[500];
    jobq__store *first = store;

    (void)state;
    snprintf(braces, sizeof(braces), "%s{}x{", dsn);
    store = contract_open(braces);
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        jobq_clear_params c = {.queue = TEXT(names[i]), .limit = 10};
        jobq_push later = job_item("later", names[i]);
        char ids[4][16];

        for (int k = 0; k < 4; k++)
            snprintf(ids[k], sizeof(ids[k]), "j%zu-%d", i, k);
        later.id = TEXT(ids[3]);
        later.delay_ms = 60000;
        later.unique = TEXT("key");
        push_job(ids[0], names[i]);
        push_job(ids[1], names[i]);
        push_job(ids[2], names[i]);
        assert_int_equal(push_item(&later), 0);
        later.id = TEXT("other");
        assert_int_equal(push_item(&later), ITEM_CONFLICT);
        reserve_one("w", names[i], ids[0]);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_RETRY), 0);
        reserve_one("w", names[i], ids[1]);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_DEAD), 0);
        assert_int_equal(count_jobs(names[i]).dead, 1);
        assert_int_equal(count_jobs(names[i]).ready, 2);
        assert_int_equal(count_jobs(names[i]).delayed, 1);
        assert_ok(jobq__store_clear(store, &c));
        assert_int_equal(c.cleared, 3);
        assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, ids[1], /* dry_run */ false), 0);
        reserve_one("w", names[i], ids[1]);
    }
    jobq__store_free(store);
    store = first;
}

/* rule C1: an exchange across nodes respects the queue order and the requested job count. */
static void test_queue_order_across_nodes(void **state)
{
    const char *names[4];
    jobq_slice queues[4];
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .queues = queues,
                       .queue_count = 4,
                       .want = 3,
                       .out = &got};

    (void)state;
    names[0] = queue_on_other_node(0);
    names[1] = queue_on_other_node(1u << owner_of(names[0]));
    names[2] = queue_on_other_node(1u << owner_of(names[0]) | 1u << owner_of(names[1]));
    names[3] = "last";
    for (int i = 3; i >= 0; i--) {
        char id[2][8];

        queues[i] = TEXT(names[i]);
        for (int k = 0; k < 2; k++) {
            snprintf(id[k], sizeof(id[k]), "%d%c", i, 'a' + k);
            push_job(id[k], names[i]);
        }
    }
    jobq__batch_reset(&got);
    assert_ok(jobq__store_exchange(store, &x));
    expect_ids("0a 0b 1a");
    assert_false(x.exhausted);
    jobq__batch_reset(&got);
    x.want = 10;
    assert_ok(jobq__store_exchange(store, &x));
    expect_ids("1b 2a 2b 3a 3b");
    jobq__batch_reset(&got);
    assert_ok(jobq__store_exchange(store, &x));
    assert_int_equal(got.count, 0);
    assert_true(x.exhausted);
}

/* rule C7, C9: a wait across nodes ends on a push to any of its queues, or on a restart request. */
static void test_wait_across_nodes(void **state)
{
    const char *names[3];
    jobq_slice queues[3];
    int64_t control = 0;
    jobq_wait w = {.queues = queues,
                   .queue_count = 3,
                   .timeout_ms = 20000,
                   .poll_ms = 20000,
                   .wake_fd = -1,
                   .control_version = &control};

    (void)state;
    names[0] = queue_on_other_node(0);
    names[1] = queue_on_other_node(1u << owner_of(names[0]));
    names[2] = queue_on_other_node(1u << owner_of(names[0]) | 1u << owner_of(names[1]));
    for (int i = 0; i < 3; i++)
        queues[i] = TEXT(names[i]);
    for (int i = 0; i < 4; i++) {
        jobq_control c = {.action = JOBQ_CONTROL_RESTART, .out = &got};
        pid_t pid = fork();
        int status;

        if (pid == 0) {
            jobq_push item = job_item("job", names[i % 3]);

            poll(NULL, 0, 100);
            _exit(i < 3 ? jobq__store_push(store, &item, 1) : jobq__store_control(store, &c));
        }
        assert_int_equal(jobq__store_wait(store, &w), i < 3 ? JOBQ_WAIT_JOBS : JOBQ_WAIT_CONTROL);
        assert_int_equal(waitpid(pid, &status, 0), pid);
        assert_int_equal(status, 0);
        if (i < 3)
            assert_int_equal(settle_op("w", reserve_one("w", names[i], "job"), JOBQ_OP_DONE), 0);
    }
}

/* ---- slot migration -------------------------------------------------------------------------- */

enum { MOVED_JOBS = 400 };

/* Alternates generated and caller-supplied ids. The pauses make the pushes overlap the
 * migration. */
static void run_producer(void)
{
    for (int i = 0; i < MOVED_JOBS; i++) {
        char id[32];
        jobq_push item;

        snprintf(id, sizeof(id), "moved-%d", i);
        item = job_item(id, "q");
        item.fresh_id = i % 2;
        if (jobq__store_push(store, &item, 1) != 0 || item.result != 0) {
            fprintf(stderr, "push: %s\n", jobq_error_message(jobq_error_last()));
            _exit(1);
        }
        poll(NULL, 0, 3);
    }
    _exit(0);
}

static pid_t start_child(void (*run)(void))
{
    pid_t pid = fork();

    if (pid == 0) {
        run();
        _exit(0);
    }
    assert_true(pid > 0);
    return pid;
}

/* Reserves and settles until every job was seen; each must be delivered once. */
static void run_worker(void)
{
    static bool seen[MOVED_JOBS];
    jobq_slice q = TEXT("q");
    int done = 0;

    while (done < MOVED_JOBS) {
        jobq_wait w = {
            .queues = &q, .queue_count = 1, .timeout_ms = 5000, .poll_ms = 100, .wake_fd = -1};

        if (reserve_jobs("w", "q", 7) == 0 && jobq__store_wait(store, &w) < 0) {
            fprintf(stderr, "wait: %s\n", jobq_error_message(jobq_error_last()));
            _exit(2);
        }
        for (const jobq_record *r = got.first; r; r = r->next) {
            int job_index = atoi((const char *)r->id.p + strlen("moved-"));

            if (seen[job_index] || settle_op("w", r, JOBQ_OP_DONE) != 0)
                _exit(3);
            seen[job_index] = true;
            done++;
        }
    }
    _exit(0);
}

/* Migrates a slot slowly, so that its keys are split between two nodes for a while. */
static void migrate_slot_slowly(int slot, size_t from, size_t to)
{
    cluster_begin_migration(&redis, slot, from, to);
    poll(NULL, 0, 100);
    cluster_migrate_keys(&redis, slot, from, to, 1);
    poll(NULL, 0, 200);
    while (cluster_migrate_keys(&redis, slot, from, to, 100) > 0)
        ;
    poll(NULL, 0, 100);
    cluster_finish_migration(&redis, slot, to);
    poll(NULL, 0, 200);
}

static void expect_clean_exit(pid_t pid)
{
    int status;

    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
}

/* rule K2: MOVED, ASK and TRYAGAIN cause no failed calls and no lost or duplicated jobs. */
static void test_moving_slot_loses_no_job(void **state)
{
    pid_t producer, worker;
    int slot;

    (void)state;
    push_job("first", "q");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "first"), JOBQ_OP_DONE), 0);
    slot = slot_of("q");
    producer = start_child(run_producer);
    worker = start_child(run_worker);
    for (int i = 0; i < 4; i++) {
        size_t from = cluster_owner(&redis, slot);

        migrate_slot_slowly(slot, from, (from + 1) % CLUSTER_MASTERS);
    }
    expect_clean_exit(producer);
    expect_clean_exit(worker);
    /* This also works although this process has not seen the migrations. */
    assert_int_equal(count_jobs("q").ready + count_jobs("q").reserved, 0);
}

/* A worker that waits during a slot migration must be woken by a push to the new node. */
static void wait_for_one(void)
{
    jobq_slice q = TEXT("q");
    jobq_wait w = {
        .queues = &q, .queue_count = 1, .timeout_ms = 20000, .poll_ms = 20000, .wake_fd = -1};

    while (reserve_jobs("w", "q", 1) == 0)
        if (jobq__store_wait(store, &w) != JOBQ_WAIT_JOBS)
            _exit(1);
    _exit(settle_op("w", got.first, JOBQ_OP_DONE));
}

/* Rule K2. */
static void test_moving_slot_wakes(void **state)
{
    int slot;
    size_t from;
    pid_t waiter;

    (void)state;
    push_job("first", "q");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "first"), JOBQ_OP_DONE), 0);
    slot = slot_of("q");
    from = cluster_owner(&redis, slot);
    waiter = start_child(wait_for_one);
    poll(NULL, 0, 300);
    migrate_slot_slowly(slot, from, (from + 1) % CLUSTER_MASTERS);
    push_job("second", "q");
    expect_clean_exit(waiter);
}

/* ---- node failures --------------------------------------------------------------------------- */

static int push_result(const char *id, const char *queue)
{
    jobq_push item = job_item(id, queue);
    int rc = jobq__store_push(store, &item, 1);

    return rc < 0 ? rc : item.result;
}

/* rule K2: killing a master makes its queues unavailable, then all queues (CLUSTERDOWN). The driver
 * recovers when the master restarts. */
static void test_driver_recovers_when_a_master_returns(void **state)
{
    static cluster dedicated;
    char other_dsn[300];
    jobq__store *first = store;
    int tries = 0;
    bool down = false;

    (void)state;
    cluster_start(&dedicated, /* shiftable_clock */ false, 1000,
                  "--appendonly yes --appendfsync always");
    snprintf(other_dsn, sizeof(other_dsn), "%s?read_timeout=5&prefix=own", dedicated.dsn);
    store = contract_open(other_dsn);
    push_job("a", "q");
    reserve_one("w", "q", "a");
    size_t killed_node = cluster_owner(&dedicated, cluster_slot(&dedicated, "{own:q}"));
    server_kill(dedicated.nodes[killed_node]);
    assert_true(push_result("b", "q") < 0);
    while (!down && tries++ < 200) {
        assert_true(push_result("b", "q") < 0);
        assert_true(jobq_error_is_retryable(jobq_error_last()));
        down =
            strstr(cluster_command(&dedicated, (killed_node + 1) % CLUSTER_MASTERS, "cluster info"),
                   "cluster_state:fail") != NULL;
        poll(NULL, 0, 50);
    }
    assert_true(down);
    assert_true(push_result("c", "s1") < 0); /* regardless of the queue's node */
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    server_restart(dedicated.nodes[killed_node]);
    cluster_wait_healthy(&dedicated);
    tries = 0;
    while (push_result("b", "q") < 0 && tries++ < 100)
        poll(NULL, 0, 50);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0); /* the token is still valid */
    reserve_one("w", "q", "b");
    jobq__store_free(store);
    store = first;
    cluster_remove(&dedicated);
}

/* ---- configuration errors -------------------------------------------------------------------- */

static void expect_connect_error(const char *other_dsn, const char *fragment)
{
    jobq__store *other = contract_open(other_dsn);
    int64_t now_ms;

    assert_code(jobq__store_now(other, &now_ms), JOBQ_ECONF);
    assert_error_contains(fragment);
    jobq__store_free(other);
}

static void test_configuration_errors(void **state)
{
    char other_dsn[300];

    (void)state;
    expect_connect_error(server_dsn(redis.nodes[0]), "redis-cluster://");
    snprintf(other_dsn, sizeof(other_dsn), "%s/1", redis.dsn);
    expect_connect_error(other_dsn, "only database 0");
    for (size_t i = 0; i < CLUSTER_MASTERS; i++)
        cluster_command(&redis, i, "config set requirepass secret");
    jobq__store_disconnect(store);
    expect_connect_error(redis.dsn, "NOAUTH");
    snprintf(other_dsn, sizeof(other_dsn), "redis-cluster://:secret@%s?prefix=secret",
             redis.dsn + strlen("redis-cluster://"));
    jobq__store *other = contract_open(other_dsn);
    jobq_push item = job_item("a", "q");

    assert_int_equal(jobq__store_push(other, &item, 1), 0);
    jobq__store_free(other);
    for (size_t i = 0; i < CLUSTER_MASTERS; i++)
        cluster_command(&redis, i, "-a secret config set requirepass ''");
}

/* rule P2: TLS works with a single-node cluster that does not announce its address. */
static void test_connections_use_tls(void **state)
{
    char directory[] = "/tmp/jobqueue-tls-XXXXXX", text[500];
    int port = server_free_port(), tries = 0;
    jobq_push item = job_item("a", "q");
    jobq__store *other;
    int64_t now_ms;
    server *dedicated;

    (void)state;
    while (port > 50000) /* the cluster bus uses port + 10000 */
        port = server_free_port();
    assert_non_null(mkdtemp(directory));
    server_make_certificate(directory);
    snprintf(text, sizeof(text),
             "--cluster-enabled yes --tls-cluster yes --tls-port %d --tls-cert-file %s/cert.pem "
             "--tls-key-file %s/key.pem --tls-ca-cert-file %s/cert.pem --tls-auth-clients no",
             port, directory, directory, directory);
    dedicated = server_start_with("redis", /* shiftable_clock */ false, text);
    store_admin(dedicated, STORE_REDIS, "cluster addslots $(seq 0 16383)");
    while (!strstr(store_admin(dedicated, STORE_REDIS, "cluster info"), "cluster_state:ok") &&
           tries++ < 200)
        poll(NULL, 0, 50);
    snprintf(text, sizeof(text), "rediss-cluster://localhost:%d?ca=%s/cert.pem", port, directory);
    other = contract_open(text);
    assert_int_equal(jobq__store_push(other, &item, 1), 0);
    assert_int_equal(item.result, 0);
    jobq__store_free(other);
    snprintf(text, sizeof(text), "rediss-cluster://127.0.0.1:%d?ca=%s/cert.pem", port, directory);
    other = contract_open(text);
    assert_code(jobq__store_now(other, &now_ms), JOBQ_ECONF);
    assert_error_contains("IP address mismatch");
    jobq__store_free(other);
    server_remove(dedicated);
    snprintf(text, sizeof(text), "rm -r '%s'", directory);
    assert_int_equal(system(text), 0);
}

/* ---- user scripts ---------------------------------------------------------------------------- */

/* rules B7, O1: the application's Lua code (push conditions and statements of a running job) may
 * only access keys in the queue's slot, even if other keys are on the same node. */
static void test_scripts_are_limited_to_the_slot(void **state)
{
    static const char *const names[] = {"other", "another", "x", "y", "z"};
    jobq_push item = job_item("a", "q");
    jobq_fenced_params e = {.worker = TEXT("w"), .id = TEXT("b"), .queue = TEXT("q"), .out = &got};
    jobq_param params[1] = {{.type = JOBQ_PARAM_TEXT}};
    jobq_statement guard = {
        .text = TEXT("redis.call('SET', ARGV[1], 1) return 1"), .params = params, .param_count = 1};
    char key_in_slot[64];

    (void)state;
    snprintf(key_in_slot, sizeof(key_in_slot), "{test%d:q}mine", prefix_count);
    item.guard = &guard;
    for (size_t i = 0; i < 5; i++) {
        params[0].bytes = TEXT(names[i]);
        assert_code(jobq__store_push(store, &item, 1), JOBQ_EINVAL);
        assert_error_contains("slot");
        assert_null(find_job("a"));
    }
    params[0].bytes = TEXT(key_in_slot);
    assert_int_equal(push_item(&item), 0);
    push_job("b", "q");
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    e.token = got.last->token;
    e.statement = guard;
    assert_ok(jobq__store_execute_fenced(store, &e));
    assert_int_equal(e.result, 0);
    params[0].bytes = TEXT("other");
    assert_code(jobq__store_execute_fenced(store, &e), JOBQ_EINVAL);
    assert_error_contains("slot");
}

static void test_script_that_misuses_a_key_leaves_it_intact(void **state)
{
    jobq_push item = job_item("a", "q");
    jobq_statement guard = {.text = TEXT("local key = KEYS[1] .. 'mine' redis.call('SET', key, 1) "
                                         "return redis.call('LPUSH', key, 1)")};

    (void)state;
    item.guard = &guard;
    assert_code(jobq__store_push(store, &item, 1), JOBQ_EINVAL);
    guard.text = TEXT("return redis.call('GET', KEYS[1] .. 'mine') == '1'");
    assert_int_equal(push_item(&item), 0);
}

/* rule N5: diagnostics check every master. */
static void test_diagnose_server_settings(void **state)
{
    jobq_diagnose_params e = {.out = &got};
    int bad = 0, masters = 0, slots = 0;

    (void)state;
    push_job("a", "q");
    cluster_command(&redis, 1, "config set maxmemory-policy allkeys-lru");
    jobq__batch_reset(&got);
    assert_ok(jobq__store_diagnose(store, &e));
    cluster_command(&redis, 1, "config set maxmemory-policy noeviction");
    for (const jobq_finding_record *r = e.findings; r; r = r->next) {
        masters += strcmp(r->check, "eviction") == 0;
        slots += strcmp(r->check, "cluster") == 0 && r->severity == JOBQ_DIAGNOSE_OK;
        bad += strcmp(r->check, "eviction") == 0 && r->severity == JOBQ_DIAGNOSE_PROBLEM;
    }
    assert_int_equal(masters, CLUSTER_MASTERS);
    assert_int_equal(slots, CLUSTER_MASTERS);
    assert_int_equal(bad, 1);
}

/* A worker keeps working while a node is down, provided that this node holds neither the worker's
 * queue nor the keys that all queues share (those that start with "{jobqueue}"). Rule K2. */
static void test_unrelated_master_is_not_needed(void **state)
{
    static cluster dedicated;
    char text[300], other[16];
    jobq__store *first = store;
    jobq_push item;
    size_t owner, i = 0;

    (void)state;
    cluster_start(&dedicated, /* shiftable_clock */ false, NO_NODE_TIMEOUT_MS, "");
    do {
        snprintf(other, sizeof(other), "s%zu", i++);
        snprintf(text, sizeof(text), "{jobqueue:%s}", other);
        owner = cluster_owner(&dedicated, cluster_slot(&dedicated, text));
    } while (owner == cluster_owner(&dedicated, cluster_slot(&dedicated, "{jobqueue}")) ||
             owner == cluster_owner(&dedicated, cluster_slot(&dedicated, "{jobqueue:q}")));
    store = contract_open(dedicated.dsn);
    begin_worker("v", 30000);
    push_job("running", other);
    reserve_one("v", other, "running");
    item = job_item("due", other);
    item.delay_ms = 1;
    assert_int_equal(push_item(&item), 0);
    jobq__store_free(store);
    server_kill(dedicated.nodes[owner]);
    store = contract_open(dedicated.dsn);
    begin_worker("w", 30000);
    push_job("a", "q");
    assert_non_null(find_job("a"));
    maintain_all();
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    assert_ok(jobq__store_list_reserved(store, TEXT("w"), &got));
    assert_ok(jobq__store_workers(store, &got));
    jobq__store_free(store);
    store = first;
    cluster_remove(&dedicated);
}

/* The client's slot table still names a frozen node, whose slot another node has taken over. */
static void test_frozen_master_is_replaced_while_connecting(void **state)
{
    char shared_key[32];
    const char *queue;
    size_t shared_owner, frozen;

    (void)state;
    snprintf(shared_key, sizeof(shared_key), "{test%d}", prefix_count);
    shared_owner = cluster_owner(&redis, cluster_slot(&redis, shared_key));
    push_job("first", queue_on_other_node(~(1u << shared_owner)));
    /* The client now has connections to two nodes. Node 0 gave it the slot table. */
    queue = queue_on_other_node(1u << 0 | 1u << shared_owner);
    frozen = owner_of(queue);
    migrate_slot_slowly(slot_of(queue), frozen, shared_owner);
    server_freeze(redis.nodes[frozen]);
    push_job("a", queue);
    server_thaw(redis.nodes[frozen]);
    assert_int_equal(count_jobs(queue).ready, 1);
}

/* rule K2: the DSN's only responsive node is slow, or only the address that it announces is. */
static void test_slow_nodes_are_reached(void **state)
{
    proxy *frozen = proxy_start(server_port(redis.nodes[0]), NULL), *slow;
    server *node = server_start_with("redis", /* shiftable_clock */ false, "--cluster-enabled yes");
    char text[200];
    bool announces_proxy;

    (void)state;
    slow = proxy_start(server_port(node), NULL);
    store_admin(node, STORE_REDIS, "cluster addslots $(seq 0 16383)");
    snprintf(text, sizeof(text), "config set cluster-announce-port %d", proxy_port(slow));
    store_admin(node, STORE_REDIS, text);
    wait_until(strstr(store_admin(node, STORE_REDIS, "cluster info"), "cluster_state:ok"));
    /* Redis 6.2 reads its own announced port only when it starts. */
    announces_proxy = !strstr(store_admin(node, STORE_REDIS, "info server"), "redis_version:6.");
    snprintf(text, sizeof(text), "redis-cluster://127.0.0.1:%d", proxy_port(slow));
    jobq__store_free(store);
    store = contract_open(text);
    store_now(); /* loads the scripts, which would take long with a delay for each chunk */
    proxy_freeze(frozen);
    proxy_delay(slow, TO_SERVER, 1200);
    for (int is_direct = 0; is_direct <= announces_proxy; is_direct++) {
        jobq__store *other;
        int64_t now_ms;

        snprintf(text, sizeof(text), "redis-cluster://127.0.0.1:%d,127.0.0.1:%d?connect_timeout=30",
                 proxy_port(frozen), is_direct ? server_port(node) : proxy_port(slow));
        other = contract_open(text);
        assert_ok(jobq__store_now(other, &now_ms));
        assert_int_equal(proxy_connections(slow), 2 + is_direct); /* no attempt was abandoned */
        jobq__store_free(other);
    }
    proxy_stop(slow);
    proxy_stop(frozen);
    server_remove(node);
}

static void test_wait_replicas_uses_the_queues_master(void **state)
{
    char text[500];
    jobq__store *other;
    jobq_push item;

    (void)state;
    snprintf(text, sizeof(text), "%s?prefix=test%d&wait_replicas=1&read_timeout=1", redis.dsn,
             prefix_count);
    other = contract_open(text);
    for (size_t node = 0; node < CLUSTER_MASTERS; node++) {
        const char *queue = queue_on_other_node(~(1u << node));

        item = job_item(queue, queue);
        assert_code(jobq__store_push(other, &item, 1), JOBQ_EUNKNOWN);
        assert_non_null(strstr(cluster_command(&redis, node, "client list"), "cmd=wait"));
    }
    jobq__store_free(other);
}

static void test_wait_replicas_follows_a_moving_slot(void **state)
{
    const int slot = slot_of("q");
    const size_t from = owner_of("q"), to = (from + 1) % CLUSTER_MASTERS;
    bool has_waited_on_target;

    (void)state;
    /* Connect to both nodes now. A new connection during the wait makes the outcome unknown. */
    push_job("first", "q");
    push_job("second", queue_on_other_node(~(1u << to)));
    cluster_command(&redis, to, "config resetstat");
    cluster_begin_migration(&redis, slot, from, to);
    assert_ok(jobq__redis_begin_operation(store->handle));
    assert_ok(jobq__redis_wait_for_replicas(store->handle, TEXT("q"), 1000));
    has_waited_on_target = strstr(cluster_command(&redis, to, "info commandstats"), "cmdstat_wait");
    while (cluster_migrate_keys(&redis, slot, from, to, 100) > 0)
        ;
    cluster_finish_migration(&redis, slot, to);
    assert_true(has_waited_on_target);
}

/* rule V4: a failover could undo the round that wrote a message. The repeated round would use its
 * number for other events, which the destination would ignore if it had received the first. */
static void test_unreplicated_message_is_not_delivered(void **state)
{
    jobq_batch batch = {0};
    jobq_kv_read destination = {
        .queue = TEXT("destination"), .max_entries = 1, .max_bytes = 1000, .out = &batch};
    char text[500];
    jobq__store *waiting;

    (void)state;
    snprintf(text, sizeof(text), "%s?prefix=test%d&wait_replicas=1&read_timeout=5", redis.dsn,
             prefix_count);
    waiting = contract_open(text);
    assert_ok(jobq__txn_run(store, TEXT("q"), redis_add_outbox_message, NULL));
    assert_false(redis_deliver_outbox(waiting)); /* this cluster has no replicas */
    assert_ok(jobq__store_kv_read(store, &destination));
    assert_int_equal(destination.entry_count, 0);
    assert_true(redis_deliver_outbox(store));
    jobq__store_free(waiting);
    jobq__batch_free(&batch);
}

/* Queues that an exchange does not reach are still reported if it reserves fewer jobs than it
 * wants, which here is because of its byte limit. */
static void test_status_of_queues_on_other_nodes(void **state)
{
    const char *first = queue_on_other_node(1u << owner_of("q"));
    const jobq_slice queues[] = {TEXT(first), TEXT("q")};
    jobq_queue_status status[2];

    (void)state;
    push_job("a", first);
    redis_push_grouped("g", 1);
    for (size_t want = 0; want <= 2; want += 2) {
        jobq_exchange x = {.worker = TEXT("w"),
                           .lease_ms = 30000,
                           .queues = queues,
                           .queue_count = 2,
                           .want = want,
                           .want_bytes = 1,
                           .status = status,
                           .out = &got};

        jobq__batch_reset(&got);
        assert_ok(jobq__store_exchange(store, &x));
        assert_int_equal(got.count, want / 2);
        assert_true(status[0].reported && status[0].due_at_ms == 0);
        assert_true(status[1].reported && status[1].due_at_ms > 0);
        assert_true(status[1].due_at_ms <= x.now_ms);
    }
}

int main(void)
{
    static const contract_driver driver = {
        .name = "contract: redis-cluster",
        .fresh_dsn = fresh_dsn,
        .features = JOBQ_FEATURE_SHARED | JOBQ_FEATURE_USER_STATEMENT | JOBQ_FEATURE_EVICTION,
        .shift = shift,
    };
    static const struct CMUnitTest own[] = {
        cmocka_unit_test(test_slots),
        cmocka_unit_test(test_generated_ids_in_several_queues_need_no_lookups),
        cmocka_unit_test(test_queue_keys_share_a_slot),
        cmocka_unit_test(test_queue_order_across_nodes),
        cmocka_unit_test(test_wait_across_nodes),
        cmocka_unit_test(test_moving_slot_loses_no_job),
        cmocka_unit_test(test_moving_slot_wakes),
        cmocka_unit_test(test_wait_replicas_follows_a_moving_slot),
        cmocka_unit_test(test_driver_recovers_when_a_master_returns),
        cmocka_unit_test(test_configuration_errors),
        cmocka_unit_test(test_connections_use_tls),
        cmocka_unit_test(test_scripts_are_limited_to_the_slot),
        cmocka_unit_test(test_script_that_misuses_a_key_leaves_it_intact),
        cmocka_unit_test(test_diagnose_server_settings),
        cmocka_unit_test(test_unrelated_master_is_not_needed),
        cmocka_unit_test(test_frozen_master_is_replaced_while_connecting),
        cmocka_unit_test(test_slow_nodes_are_reached),
        cmocka_unit_test(test_wait_replicas_uses_the_queues_master),
        cmocka_unit_test(test_unreplicated_message_is_not_delivered),
        cmocka_unit_test(test_status_of_queues_on_other_nodes),
        REDIS_COMMON_TESTS,
        REDIS_COORDINATION_TESTS,
        REDIS_HOLD_TESTS,
    };

    return contract_main(&driver, own, sizeof(own) / sizeof(own[0]));
}
