/* SPDX-License-Identifier: MIT
 *
 * Tests weighted queues (rules W1, W2, W9) with the memory store. The tests call the worker's
 * engine directly, and count the jobs that it fetches from the queues "a", "b" and "c".
 */
#include "harness/harness.h"

#include <jobqueue/jobqueue.h>
#include <stdlib.h>
#include <string.h>

#include "api/flows/flows.h"
#include "config/settings.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/rng.h"
#include "worker/engine/children/demand.h"
#include "worker/engine/control/control.h"
#include "worker/engine/engine.h"
#include "worker/engine/exchange.h"
#include "worker/engine/fetch/weights.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/periodic/coordination.h"
#include "worker/engine/periodic/heartbeat.h"
#include "worker/engine/periodic/rounds.h"
#include "worker/prepare.h"

enum { A, B, C, QUEUES, DELIVERIES = 256 };

static const char *const names[QUEUES] = {"a", "b", "c"};
static jobq_queue *queue;
static jobq_worker *worker;
static jobq__delivery *deliveries;
static jobq__engine *engine;
/* What the last call of run_jobs() did: */
static int ran[QUEUES], exchanges;
static int priority; /* of the jobs that are pushed next */

static int set_up(void **state)
{
    (void)state;
    jobq__clock_freeze(true);
    assert_ok(jobq_queue_new("memory:", NULL, &queue));
    assert_ok(jobq_worker_new(queue, NULL, &worker));
    assert_ok(jobq_worker_handle(worker, "job", 3, /* version */ 1, NULL));
    assert_non_null(deliveries = jobq__zalloc(DELIVERIES * sizeof(*deliveries)));
    engine = NULL;
    priority = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    jobq__engine_free(engine);
    jobq__free(deliveries);
    jobq_worker_free(worker);
    jobq_queue_free(queue);
    jobq__clock_freeze(false);
    return 0;
}

/* ---- helpers --------------------------------------------------------------------------------- */

static int prepare_worker(const char *weights)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    int rc = jobq_conf_set(conf, "weights", weights, strlen(weights));

    if (rc == 0)
        rc = jobq__worker_prepare(worker, names, QUEUES, conf, false);
    jobq_conf_free(conf);
    return rc;
}

static void start_worker(const char *weights)
{
    jobq__engine_free(engine);
    assert_ok(prepare_worker(weights));
    assert_ok(jobq__shared_new(&worker->shared, /* processes */ 0, /* concurrency */ 1,
                               /* max_body */ 0, /* max_result */ 0));
    strcpy(worker->shared.control_block->worker_id, jobq_worker_id(worker));
    assert_ok(jobq__engine_new(worker, deliveries, DELIVERIES, &engine));
    assert_ok(jobq__heartbeat_send(engine, /* lease_ms */ 30000, NULL));
}

static void push_to_group(int i, int count, const char *group)
{
    while (count-- > 0) {
        jobq_message *message = jobq_message_new();

        assert_ok(jobq_message_set_name(message, "job", 3));
        assert_ok(jobq_conf_set(jobq_message_options(message), "queue", names[i], 1));
        assert_ok(
            jobq_conf_set(jobq_message_options(message), "priority", &"0123456789"[priority], 1));
        if (group)
            assert_ok(jobq_conf_set(jobq_message_options(message), "group", group, strlen(group)));
        assert_ok(jobq_queue_push(queue, message));
        jobq_message_free(message);
    }
}

static void push(int a, int b, int c)
{
    push_to_group(A, a, NULL);
    push_to_group(B, b, NULL);
    push_to_group(C, c, NULL);
}

/* Runs at least `total` jobs in a worker that asks for `want` at a time. Of the jobs of queue
 * `slow` (-1 = none), it runs only the first of each fetch and returns the others unstarted. */
static void run_jobs_with_slow_queue(int total, int want, int slow)
{
    memset(ran, 0, sizeof(ran));
    engine->demand->prefetch_count = want - 1;
    for (exchanges = 0; ran[A] + ran[B] + ran[C] < total; exchanges++) {
        jobq__inflight *inflight;

        assert_true(exchanges < 10 * total + 10);
        assert_ok(jobq__exchange_run(engine, want, /* want_rescued */ 0));
        jobq__rounds_run_due(engine);
        while ((inflight = engine->jobs->prefetched.first) != NULL) {
            const int i = inflight->delivery->queue[0] - 'a';

            ran[i]++;
            jobq__jobs_end(engine, inflight, JOBQ_OUTCOME_DONE);
            if (i == slow)
                jobq__jobs_requeue_prefetched(engine);
        }
    }
}

static void run_jobs(int total, int want)
{
    run_jobs_with_slow_queue(total, want, /* slow */ -1);
}

#define assert_ran(a, b, c, margin)                                                           \
    do {                                                                                      \
        if (abs(ran[A] - (a)) > (margin) || abs(ran[B] - (b)) > (margin) ||                   \
            abs(ran[C] - (c)) > (margin))                                                     \
            fail_msg("ran %d, %d, %d; expected %d, %d, %d", ran[A], ran[B], ran[C], a, b, c); \
    } while (0)

/* ---- tests ----------------------------------------------------------------------------------- */

static void test_single_jobs_follow_the_weights(void **state)
{
    (void)state;
    push(100, 100, 100);
    start_worker("1,5,2");
    for (int turn = 0; turn < 10; turn++) {
        run_jobs(8, /* want */ 1);
        assert_ran(1, 5, 2, 1);
    }
}

static void test_batches_follow_the_weights_and_stay_large(void **state)
{
    (void)state;
    push(2000, 2000, 2000);
    start_worker("6,3,1");
    run_jobs(3000, /* want */ 60);
    assert_ran(1800, 900, 300, 60);
    assert_in_range(exchanges, 50, 95); /* 60, 30 and 10 jobs each */
}

static void test_empty_queues_do_not_shrink_batches(void **state)
{
    (void)state;
    push(0, 1000, 0);
    start_worker("1000,1,1000");
    run_jobs(1000, /* want */ 50);
    assert_in_range(exchanges, 20, 23);
}

/* The pool is large enough to let one queue get far ahead of another. */
static void test_empty_queue_earns_no_credit(void **state)
{
    (void)state;
    push(1000, 0, 0);
    start_worker("1,1,1");
    atomic_store(&engine->control_block->pool_size, 100);
    run_jobs(500, /* want */ 1);
    push(0, 100, 100);
    run_jobs(30, /* want */ 1);
    assert_ran(10, 10, 10, 1);
}

static void test_paused_queue_is_skipped_and_earns_no_credit(void **state)
{
    (void)state;
    push(200, 200, 200);
    start_worker("3,4,1");
    atomic_store(&engine->control_block->pool_size, 100);
    assert_ok(jobq_queue_pause(queue, "b", 1, /* ttl_ms */ 0));
    assert_ok(jobq__control_read(engine));
    run_jobs(100, /* want */ 1);
    assert_int_equal(ran[B], 0);
    assert_ran(75, 0, 25, 1);
    assert_ok(jobq_queue_resume(queue, "b", 1));
    assert_ok(jobq__control_read(engine));
    run_jobs(40, /* want */ 1);
    assert_ran(15, 20, 5, 2);
}

/* After the batch, the jobs turn slow, so that the worker holds only one at a time. */
static void test_large_batch_does_not_cause_a_long_wait(void **state)
{
    int first;

    (void)state;
    push(300, 300, 300);
    start_worker("1,1,1");
    run_jobs(200, /* want */ 200);
    first = ran[A] ? A : ran[B] ? B : C;
    run_jobs(5, /* want */ 1);
    assert_true(ran[first] >= 1);
}

static void test_unstarted_jobs_are_not_charged(void **state)
{
    (void)state;
    push(400, 400, 400);
    start_worker("1,1,1");
    run_jobs_with_slow_queue(600, /* want */ 10, B);
    assert_ran(200, 200, 200, 15);
}

/* Jobs with a group are blocked until the worker asks for them, so their queues look empty. */
static void test_grouped_jobs_follow_the_weights(void **state)
{
    (void)state;
    push_to_group(A, 1000, "shop");
    push_to_group(B, 1000, NULL);
    push_to_group(C, 1000, "shop");
    start_worker("5,2,1");
    run_jobs(160, /* want */ 1);
    assert_ran(100, 40, 20, 5);
    run_jobs(800, /* want */ 20);
    assert_ran(500, 200, 100, 20);
}

static void test_workers_that_run_one_job_follow_the_weights(void **state)
{
    int total[QUEUES] = {0};

    (void)state;
    push(400, 400, 400);
    jobq__rng_seed(1);
    for (int n = 0; n < 400; n++) {
        start_worker("1,2,5");
        run_jobs(1, /* want */ 1);
        assert_ok(jobq__exchange_run(engine, /* want */ 0, /* want_rescued */ 0));
        for (int i = 0; i < QUEUES; i++)
            total[i] += ran[i];
    }
    jobq__rng_seed(0);
    memcpy(ran, total, sizeof(ran));
    assert_ran(50, 100, 250, 30);
}

/* ---- priorities between queues (rule W9) ----------------------------------------------------- */

static void push_urgent(int a, int b, int c)
{
    priority = 3;
    push(a, b, c);
    priority = 0;
}

static void start_with_urgent_queues_first(void)
{
    start_worker("1,1,1");
    worker->run_conf->s.urgent_queues_first = true;
}

static void test_weights_alone_ignore_priorities(void **state)
{
    (void)state;
    push_urgent(100, 0, 0);
    push(0, 100, 0);
    start_worker("1,1,1");
    run_jobs(100, /* want */ 1);
    assert_ran(50, 50, 0, 1);
}

static void test_few_jobs_overtake_urgent_ones(void **state)
{
    (void)state;
    push(0, 2000, 0);
    for (int trial = 0; trial < 40; trial++) { /* the first queue is drawn at random */
        const int urgent = trial % 2 ? A : C;
        int left = 10, overtaking = 0;

        push_urgent(urgent == A ? left : 0, 0, urgent == C ? left : 0);
        start_with_urgent_queues_first();
        while (left > 0) {
            run_jobs(1, /* want */ trial < 20 ? 1 : 8);
            left -= ran[urgent];
            overtaking += left > 0 ? ran[B] : 0;
        }
        assert_in_range(overtaking, 0, 3);
        assert_ok(jobq__exchange_run(engine, /* want */ 0, /* want_rescued */ 0)); /* settles */
    }
}

static void test_equally_urgent_queues_share_and_none_starves(void **state)
{
    (void)state;
    push_urgent(200, 0, 200);
    push(0, 200, 0);
    start_with_urgent_queues_first();
    run_jobs(210, /* want */ 1);
    assert_ran(100, 10, 100, 2);
}

static void test_urgent_job_in_a_less_urgent_queue_is_found(void **state)
{
    (void)state;
    push_urgent(200, 0, 0);
    push(0, 200, 0);
    start_with_urgent_queues_first();
    run_jobs(4, /* want */ 1);
    push_urgent(0, 50, 0);
    run_jobs(11, /* want */ 1);
    assert_true(ran[B] >= 1);
    run_jobs(20, /* want */ 1);
    assert_ran(10, 10, 0, 1);
}

static void test_returned_job_keeps_the_turn_of_its_queue(void **state)
{
    (void)state;
    push_urgent(200, 0, 0);
    push(0, 200, 0);
    start_with_urgent_queues_first();
    run_jobs(4, /* want */ 1);
    for (bool is_from_b = false; !is_from_b;) {
        assert_ok(jobq__exchange_run(engine, /* want */ 1, /* want_rescued */ 0));
        is_from_b = engine->jobs->prefetched.first->delivery->queue[0] == 'b';
        jobq__jobs_end(engine, engine->jobs->prefetched.first,
                       is_from_b ? JOBQ_OUTCOME_UNSTARTED : JOBQ_OUTCOME_DONE);
    }
    run_jobs(1, /* want */ 1);
    assert_ran(0, 1, 0, 0);
}

static void test_batches_stay_large_without_more_urgent_jobs(void **state)
{
    (void)state;
    push_urgent(10, 0, 0);
    push(0, 1000, 1000);
    start_with_urgent_queues_first();
    run_jobs(1500, /* want */ 50);
    assert_ran(10, 750, 750, 50);
    assert_in_range(exchanges, 30, 40);
}

static void test_paused_urgent_queue_does_not_shrink_batches(void **state)
{
    (void)state;
    push_urgent(100, 0, 0);
    push(0, 1000, 0);
    start_with_urgent_queues_first();
    run_jobs(4, /* want */ 1);
    assert_ok(jobq_queue_pause(queue, "a", 1, /* ttl_ms */ 0));
    assert_ok(jobq__control_read(engine));
    run_jobs(500, /* want */ 50);
    assert_in_range(exchanges, 10, 11);
}

/* ---- other subjects -------------------------------------------------------------------------- */

static void test_invalid_weights_are_rejected(void **state)
{
    static const char *const invalid[] = {"", "1,,1", "1,0,1", "1,1001,1", "1,1.5,1", "1,-1,1"};
    char too_many[2 * 65] = "1";

    (void)state;
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        assert_code(prepare_worker(invalid[i]), JOBQ_EINVAL);
        assert_error_contains("from 1 to 1000");
    }
    for (size_t i = 1; i < 65; i++)
        memcpy(too_many + 2 * i - 1, ",1", 3);
    assert_code(prepare_worker(too_many), JOBQ_EINVAL);
    assert_error_contains("at most 64");
    assert_code(prepare_worker("3,1"), JOBQ_EINVAL);
    assert_error_contains("weights has 2 values, but the worker serves 3 queues");
}

/* Starts a worker whose first queue has jobs that await an admission, while a frozen process has
 * that queue's claim. The second queue has a ready job. */
static void start_behind_frozen_process(int64_t claim_ms)
{
    jobq_kv_read claim = {.queue = jobq__slice_text("a"), .claim = 1, .claim_ms = claim_ms};
    jobq_batch batch = {0};

    push_to_group(A, 1, "g");
    jobq__coordinator_catch_up(queue->store, claim.queue, /* timeout_ms */ 0);
    claim.out = &batch;
    assert_ok(jobq__store_kv_read(queue->store, &claim));
    jobq__batch_free(&batch);
    start_worker("1000,1,1");
    assert_ok(jobq__exchange_run(engine, /* want */ 1, /* want_rescued */ 0));
    engine->weights->usage[A] = -2; /* it goes first, whichever queue was drawn */
    push(0, 1, 0);
}

static void test_long_claim_does_not_hold_up_other_queues(void **state)
{
    (void)state;
    start_behind_frozen_process(10000);
    run_jobs(1, /* want */ 1);
    assert_ran(0, 1, 0, 0);
}

static void test_waiting_for_a_short_claim_does_not_spin(void **state)
{
    int64_t started_ms;

    (void)state;
    start_behind_frozen_process(1000);
    assert_ok(jobq__exchange_run(engine, /* want */ 1, /* want_rescued */ 0));
    assert_null(engine->jobs->prefetched.first);
    jobq__clock_freeze(false);
    started_ms = jobq__clock_mono_ms();
    jobq__engine_wait_store(engine, /* timeout_ms */ 1000, /* wake_fd */ -1);
    assert_true(jobq__clock_mono_ms() - started_ms >= 5);
    assert_true(engine->input.fetch.may_have_jobs);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

/* Rule T9. Only another process sees the wrong time. */
static void test_timer_from_a_wrong_clock_is_corrected_at_once(void **state)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_SCHEDULE, JOBQ_STYLE_SNAKE);
    jobq_message *message = jobq_message_new();

    (void)state;
    assert_ok(jobq_message_set_name(message, "job", 3));
    assert_ok(jobq_conf_set(conf, "queue", "a", 1));
    assert_ok(jobq_conf_set(conf, "every", "1", 1));
    assert_ok(jobq_queue_schedule(queue, "s", 1, message, conf));
    jobq_message_free(message);
    jobq_conf_free(conf);
    start_worker("1,1,1");
    assert_ok(jobq__store_advance_time(queue->store, 1000));
    run_jobs(1, /* want */ 1);
    assert_ok(jobq__store_advance_time(queue->store, 86400000));
    jobq__coordinator_catch_up(queue->store, jobq__slice_text("a"), /* timeout_ms */ 0);
    assert_ok(jobq__store_advance_time(queue->store, -86400000));
    assert_ok(jobq__exchange_run(engine, /* want */ 0, /* want_rescued */ 0)); /* settles */
    assert_int_equal(jobq_queue_clear(queue, "a", 1, NULL, NULL), 1);
    assert_ok(jobq__exchange_run(engine, /* want */ 1, /* want_rescued */ 0));
    jobq__rounds_run_due(engine);
    assert_ok(jobq__store_advance_time(queue->store, 1000));
    run_jobs(1, /* want */ 1);
}

/* Rule V6. The event alone stands for a cancellation that had no time to delete the members. */
static void test_cancelled_flow_leaves_a_paused_queue_within_seconds(void **state)
{
    jobq__flow_event cancel = {.type = JOBQ__FLOW_EVENT_CANCEL, .to = jobq__slice_text("a")};
    jobq_message *message = jobq_message_new();
    int64_t stats[JOBQ_STATS];
    jobq_flow *flow;

    (void)state;
    assert_ok(jobq_message_set_name(message, "job", 3));
    assert_ok(jobq_conf_set(jobq_message_options(message), "queue", "a", 1));
    assert_ok(jobq_flow_new(queue, JOBQ_FLOW_BATCH, NULL, &flow));
    assert_ok(jobq_flow_add(flow, message, /* key */ NULL, /* after */ NULL, 0));
    assert_ok(jobq_flow_commit(flow));
    assert_ok(jobq_queue_pause(queue, "a", 1, /* ttl_ms */ 0));
    start_worker("1,1,1");
    assert_ok(jobq__control_read(engine));
    jobq__rounds_run_due(engine);
    cancel.flow = jobq__slice_text(jobq_flow_id(flow));
    assert_ok(jobq__flow_send(queue->store, &cancel));
    jobq_flow_free(flow);
    jobq_message_free(message);
    jobq__clock_shift(5000, 5000);
    engine->now_ms = jobq__clock_mono_ms();
    for (int i = 0; i < 3; i++)
        jobq__rounds_run_due(engine);
    assert_ok(jobq_queue_stats(queue, "a", 1, stats));
    assert_int_equal(stats[JOBQ_STAT_BACKLOG], 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_single_jobs_follow_the_weights),
        TEST(test_batches_follow_the_weights_and_stay_large),
        TEST(test_empty_queues_do_not_shrink_batches),
        TEST(test_empty_queue_earns_no_credit),
        TEST(test_paused_queue_is_skipped_and_earns_no_credit),
        TEST(test_large_batch_does_not_cause_a_long_wait),
        TEST(test_unstarted_jobs_are_not_charged),
        TEST(test_grouped_jobs_follow_the_weights),
        TEST(test_workers_that_run_one_job_follow_the_weights),
        TEST(test_weights_alone_ignore_priorities),
        TEST(test_few_jobs_overtake_urgent_ones),
        TEST(test_equally_urgent_queues_share_and_none_starves),
        TEST(test_urgent_job_in_a_less_urgent_queue_is_found),
        TEST(test_returned_job_keeps_the_turn_of_its_queue),
        TEST(test_batches_stay_large_without_more_urgent_jobs),
        TEST(test_paused_urgent_queue_does_not_shrink_batches),
        TEST(test_long_claim_does_not_hold_up_other_queues),
        TEST(test_waiting_for_a_short_claim_does_not_spin),
        TEST(test_timer_from_a_wrong_clock_is_corrected_at_once),
        TEST(test_cancelled_flow_leaves_a_paused_queue_within_seconds),
        TEST(test_invalid_weights_are_rejected),
    };

    return cmocka_run_group_tests_name("worker/weights", tests, NULL, NULL);
}
