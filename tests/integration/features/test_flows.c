/* SPDX-License-Identifier: MIT
 *
 * Flows with real workers on every store (rules V1, V6 and V7).
 *
 * A pool is a worker with its child processes. The ledger is a text file in which the handlers of
 * pool.h record when they begin and end.
 */
#include "api/flows/flows.h"
#include "harness/actions.h"
#include "harness/stores.h"
#include "integration/pool.h"

static jobq_message *fill(jobq_message *m, const char *name, const char *queue)
{
    assert_ok(jobq_message_set_name(m, name, strlen(name)));
    assert_ok(jobq_conf_set(jobq_message_options(m), "queue", queue, strlen(queue)));
    jobq_writer_int(jobq_message_payload(m), 0);
    return m;
}

/* The members alternate between two queues. Only the callback `finally` is named "sleep". */
static void create(pool *p, jobq_flow_kind kind, int members, char id_out[JOBQ_FLOW_ID_SIZE])
{
    jobq_message *m = jobq_message_new();
    jobq_flow *flow;

    p->queues[0] = "even";
    p->queues[1] = "odd";
    assert_ok(jobq_flow_new(p->queue, kind, NULL, &flow));
    fill(jobq_flow_callback(flow, JOBQ_FLOW_FINALLY), "sleep", "odd");
    for (int i = 0; i < members; i++) {
        jobq_message_reset(m);
        assert_ok(jobq_flow_add(flow, fill(m, "noop", p->queues[i % 2]), NULL, NULL, 0));
    }
    assert_ok(jobq_flow_commit(flow));
    strcpy(id_out, jobq_flow_id(flow));
    jobq_flow_free(flow);
    jobq_message_free(m);
}

static void assert_finishes(pool *p, jobq_flow_kind kind, int members, const char *options)
{
    char id[JOBQ_FLOW_ID_SIZE];
    jobq_flow_status status;
    jobq_flow_result result;

    create(p, kind, members, id);
    assert_int_equal(pool_run(p, options), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), members);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 1);
    assert_ok(jobq_queue_wait_flow(p->queue, id, strlen(id), 0, &status));
    assert_int_equal(status.done, members);
    assert_ok(jobq_queue_flow_result(p->queue, id, strlen(id), "1", &result));
}

/* Rule V1. */
static void test_pool_finishes_a_chain_before_it_stops(void **state)
{
    assert_finishes(*state, JOBQ_FLOW_CHAIN, 8, "processes=2 stop_when_empty=true");
}

/* Rule V1. */
static void test_inline_worker_finishes_a_chain_before_it_stops(void **state)
{
    assert_finishes(*state, JOBQ_FLOW_CHAIN, 8, "processes=0 stop_when_empty=true");
}

/* Rule V7. */
static void test_batch_of_several_chunks(void **state)
{
    assert_finishes(*state, JOBQ_FLOW_BATCH, 600, "processes=2 stop_when_empty=true");
}

/* Rule V6. */
static void test_cancelled_batch_runs_only_its_callback(void **state)
{
    pool *p = *state;
    char id[JOBQ_FLOW_ID_SIZE];
    jobq_flow_status status;

    create(p, JOBQ_FLOW_BATCH, 6, id);
    /* On a slow machine, one call may return before all members are cancelled. */
    wait_until(jobq_test_cancel(p->queue, id, /* hard */ false) != JOBQ_JOB_REQUESTED);
    assert_int_equal(jobq_queue_wait_flow(p->queue, id, strlen(id), 0, &status), JOBQ_EDEAD);
    assert_true(status.skipped == 6 && status.dead == 0);
    pool_start(p, "processes=1");
    wait_until(pool_ledger_count(p, "end sleep") == 1);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin "), 1);
}

static void mark_cancelled(jobq__txn *txn, void *id)
{
    jobq__flow_summary summary;

    assert_true(jobq__flow_summary_get(txn, jobq__slice_text(id), &summary));
    summary.state = JOBQ_FLOW_CANCELLED;
    jobq__flow_summary_put(txn, &summary);
}

/* Only the state is changed, so that no round removes the members before the worker sees them. */
static void assert_skips_members(pool *p, const char *options)
{
    char id[JOBQ_FLOW_ID_SIZE];
    jobq_flow_status status;

    create(p, JOBQ_FLOW_BATCH, 20, id);
    assert_ok(jobq__txn_run(p->queue->store, jobq__slice_text("even"), mark_cancelled, id));
    assert_int_equal(pool_run(p, options), 0);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 0);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 1);
    assert_int_equal(jobq_queue_wait_flow(p->queue, id, strlen(id), 0, &status), JOBQ_EDEAD);
    assert_true(status.skipped == 20 && status.dead == 0);
}

/* Rule V6. */
static void test_pool_starts_no_member_of_a_cancelled_flow(void **state)
{
    assert_skips_members(*state, "processes=2 stop_when_empty=true");
}

/* Rule V6. */
static void test_inline_worker_starts_no_member_of_a_cancelled_flow(void **state)
{
    assert_skips_members(*state, "processes=0 stop_when_empty=true");
}

int main(void)
{
    static const store_test tests[] = {
        STORE_SMOKE_TEST(test_pool_finishes_a_chain_before_it_stops),
        STORE_TEST(test_inline_worker_finishes_a_chain_before_it_stops),
        STORE_TEST(test_cancelled_batch_runs_only_its_callback),
        STORE_TEST(test_pool_starts_no_member_of_a_cancelled_flow),
        STORE_TEST(test_inline_worker_starts_no_member_of_a_cancelled_flow),
        STORE_TEST(test_batch_of_several_chunks),
    };

    return stores_run_on_all("integration/flows", tests, sizeof(tests) / sizeof(tests[0]),
                             pool_set_up, pool_tear_down);
}
