/* SPDX-License-Identifier: MIT
 *
 * A worker on Redis Cluster during slot migration and node failure (rules C5, D6, K2).
 *
 * A slot is a Redis Cluster hash slot.
 */
#include "harness/actions.h"
#include "harness/cluster.h"
#include "integration/pool.h"

#include <poll.h>

#ifndef JOBQ_WITH_REDIS
#define JOBQ_WITH_REDIS 0
#endif

typedef struct {
    cluster redis;
    pool pool;
    int slot; /* hash slot of the queue "default" */
} fixture;

static int set_up(void **state)
{
    static fixture f;
    char dsn[300];

    memset(&f, 0, sizeof(f));
    cluster_start(&f.redis, /* shiftable_clock */ false, 1000,
                  "--appendonly yes --appendfsync always");
    snprintf(dsn, sizeof(dsn), "%s?read_timeout=10&connect_timeout=1&prefix=p", f.redis.dsn);
    f.slot = cluster_slot(&f.redis, "{p:default}");
    pool_open_at(&f.pool, dsn, NULL);
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    pool_close(&f->pool);
    cluster_remove(&f->redis);
    return 0;
}

/* Each job runs once, and the worker logs no errors. */
static void expect_jobs_run_once_during_slot_migration(fixture *f, const char *push_options)
{
    pool *p = &f->pool;

    pool_push_many(p, "sleep", 5, push_options, 600);
    pool_start(p, "processes=3");
    wait_until(pool_ledger_count(p, "end sleep") > 20);
    for (int i = 0; i < 4; i++) {
        size_t from = cluster_owner(&f->redis, f->slot), to = (from + 1) % CLUSTER_MASTERS;

        cluster_begin_migration(&f->redis, f->slot, from, to);
        cluster_migrate_keys(&f->redis, f->slot, from, to, 2);
        poll(NULL, 0, 100);
        while (cluster_migrate_keys(&f->redis, f->slot, from, to, 100) > 0)
            ;
        cluster_finish_migration(&f->redis, f->slot, to);
        poll(NULL, 0, 100);
    }
    wait_until(pool_ledger_count(p, "end sleep") == 600);
    pool_push(p, "noop", 0, push_options); /* the worker is idle by now */
    wait_until(pool_ledger_count(p, "end noop") == 1);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 600);
    if (pool_output_contains(p, "error:"))
        fail_msg("the worker has logged an error:\n%s", pool_output(p));
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

/* Rule K2. */
static void test_jobs_run_once_during_slot_migration(void **state)
{
    expect_jobs_run_once_during_slot_migration(*state, NULL);
}

/* These jobs wait for the coordinator, whose keys and journal move with the slot. Rule K2. */
static void test_grouped_jobs_run_once_during_slot_migration(void **state)
{
    expect_jobs_run_once_during_slot_migration(*state, "group=tenant");
}

/* Rules K2, C15. */
static void test_worker_with_many_queues_follows_slot_migration(void **state)
{
    fixture *f = *state;

    f->pool.has_idle_queues = true;
    expect_jobs_run_once_during_slot_migration(f, NULL);
}

/* The node that owns the queue is killed and restarts with all acknowledged writes. Rule K2. */
static void test_jobs_survive_node_restart(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool;
    server *node = f->redis.nodes[cluster_owner(&f->redis, f->slot)];

    pool_push_many(p, "sleep", 20, NULL, 200);
    pool_start(p, "processes=2 max_reserve_failures=0");
    wait_until(pool_ledger_count(p, "end sleep") > 20);
    server_kill(node);
    wait_until(pool_output_contains(p, "error:"));
    server_restart(node);
    wait_until(pool_ledger_count(p, "end sleep") >= 200);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 200);
    cluster_wait_healthy(&f->redis);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
}

/* Rules L1, L3: cancel, pause and restart reach the worker, whichever nodes hold their keys. */
static void test_control_reaches_workers(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool;
    char id[64];

    pool_start(p, "processes=1");
    snprintf(id, sizeof(id), "%s", pool_push(p, "cancel_fail", UNTIL_GATE, NULL));
    wait_until(pool_ledger_count(p, "begin cancel_fail") == 1);
    assert_int_equal(jobq_test_cancel(p->queue, id, /* hard */ false), JOBQ_JOB_REQUESTED);
    wait_until(pool_ledger_count(p, "noticed-cancel") == 1);
    pool_open_gate(p);
    assert_ok(jobq_queue_pause(p->queue, "default", 7, /* ttl_ms */ 0));
    wait_until(pool_output_contains(p, "Paused"));
    assert_ok(jobq_queue_restart_selected(p->queue, NULL, 0, NULL, 0));
    assert_int_equal(pool_wait(p), 0);
    assert_true(pool_output_contains(p, "restart requested"));
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_jobs_run_once_during_slot_migration, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_grouped_jobs_run_once_during_slot_migration, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_worker_with_many_queues_follows_slot_migration, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_jobs_survive_node_restart, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_control_reaches_workers, set_up, tear_down),
    };

    if (!JOBQ_WITH_REDIS)
        return 0;
    return cmocka_run_group_tests_name("integration/cluster_worker", tests, NULL, NULL);
}
