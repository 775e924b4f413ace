/* SPDX-License-Identifier: MIT
 *
 * Tests watches on every store, and counts the store calls of a worker that has 1,000 queues (rule
 * C15). The tests call the worker's engine directly.
 */
#include <jobqueue/jobqueue.h>
#include <stdio.h>
#include <string.h>

#include "core/metrics/backlog.h"
#include "core/queue.h"
#include "driver/store/store.h"
#include "harness/stores.h"
#include "util/alloc.h"
#include "worker/engine/control/pause_state.h"
#include "worker/engine/engine.h"
#include "worker/engine/exchange.h"
#include "worker/engine/fetch/active.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/periodic/backlogs.h"
#include "worker/engine/periodic/coordination.h"
#include "worker/engine/periodic/heartbeat.h"
#include "worker/engine/periodic/long_wait.h"
#include "worker/engine/periodic/rounds.h"
#include "worker/prepare.h"

enum { QUEUES = 1000, DELIVERIES = 16, LEASE_MS = 600000, BATCH = 500 };

static char names[QUEUES][8];
static jobq_queue *queue, *producer;
static jobq_worker *worker;
static jobq__delivery *deliveries;
static jobq__engine *engine;
static const jobq_driver *real;
static jobq_driver observed;
static size_t fetched_queues, lists;

static int observe_exchange(void *store, jobq_exchange *exchange)
{
    fetched_queues = exchange->queue_count;
    return real->exchange(store, exchange);
}

static int observe_list(void *store, jobq_list_params *params)
{
    lists++;
    return real->list(store, params);
}

static int set_up(void **state)
{
    const char *dsn = store_fresh(), *served[QUEUES];

    (void)state;
    for (int i = 0; i < QUEUES; i++) {
        snprintf(names[i], sizeof(names[i]), "q%d", i);
        served[i] = names[i];
    }
    assert_ok(jobq_queue_new(dsn, NULL, &producer));
    assert_ok(jobq_queue_migrate(producer));
    assert_ok(jobq_queue_new(dsn, NULL, &queue));
    assert_ok(jobq_worker_new(queue, NULL, &worker));
    assert_ok(jobq_worker_handle(worker, "job", 3, /* version */ 1, NULL));
    assert_ok(jobq__worker_prepare(worker, served, QUEUES, NULL, false));
    assert_ok(jobq__shared_new(&worker->shared, /* processes */ 0, /* concurrency */ 1,
                               /* max_body */ 0, /* max_result */ 0));
    strcpy(worker->shared.control_block->worker_id, jobq_worker_id(worker));
    assert_non_null(deliveries = jobq__zalloc(DELIVERIES * sizeof(*deliveries)));
    assert_ok(jobq__engine_new(worker, deliveries, DELIVERIES, &engine));
    assert_ok(jobq__heartbeat_send(engine, LEASE_MS, NULL));
    observed = *(real = queue->store->driver);
    observed.exchange = observe_exchange;
    observed.list = observe_list;
    queue->store->driver = &observed;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    queue->store->driver = real;
    jobq__engine_free(engine);
    jobq__free(deliveries);
    jobq_worker_free(worker);
    jobq_queue_free(queue);
    jobq_queue_free(producer);
    return 0;
}

static void push(const char *name, int count, const char *group, int64_t delay_ms)
{
    static char ids[BATCH][16];
    static jobq_push jobs[BATCH];
    static int pushed;

    for (int i = 0; i < count; i++) {
        snprintf(ids[i], sizeof(ids[i]), "%d", ++pushed);
        jobs[i] = (jobq_push){.id = jobq__slice_text(ids[i]),
                              .queue = jobq__slice_text(name),
                              .name = jobq__slice_text("job"),
                              .body = jobq__slice_text("7"),
                              .group = jobq__slice_text(group),
                              .priority = (uint8_t)(i % 2),
                              .version = 1,
                              .delay_ms = delay_ms};
    }
    assert_ok(jobq__store_push(producer->store, jobs, (size_t)count));
}

/* Fetches one job, if there is one, without the effects of time that would change the counts. */
static jobq__inflight *fetch(void)
{
    engine->active->rotated_ms = engine->now_ms;
    engine->active->reuse_until_ms = 0;
    assert_ok(jobq__exchange_run(engine, /* want */ 1, /* want_rescued */ 1));
    return engine->jobs->prefetched.first;
}

static void run_job_of(const char *name)
{
    jobq__inflight *job = fetch();

    assert_non_null(job);
    assert_string_equal(job->delivery->queue, name);
    jobq__jobs_end(engine, job, JOBQ_OUTCOME_DONE);
}

static int wait_for(int64_t timeout_ms)
{
    return jobq__active_wait(engine,
                             (jobq_wait){.timeout_ms = timeout_ms, .poll_ms = 10, .wake_fd = -1});
}

/* ---- tests ----------------------------------------------------------------------------------- */

static void test_fetch_names_only_queues_that_have_or_just_had_jobs(void **state)
{
    (void)state;
    for (int i = QUEUES - 1; i > 0; i -= 31) {
        push(names[i], 1, NULL, 0);
        run_job_of(names[i]);
        assert_in_range(fetched_queues, 1, 2);
    }
}

static void test_job_of_idle_queue_overtakes_later_backlog(void **state)
{
    (void)state;
    push("q999", 100, NULL, 0);
    run_job_of("q999");
    push("q500", 1, NULL, 0);
    run_job_of("q500");
    run_job_of("q999");
}

static void test_requeued_job_is_not_overtaken_because_of_a_slow_answer(void **state)
{
    (void)state;
    push("q5", 1, NULL, 0);
    push("q9", 5, NULL, 0);
    fetch();
    fetch(); /* this answer omits q5 */
    engine->active->reuse_until_ms = INT64_MAX;
    jobq__jobs_requeue_prefetched(engine);
    assert_ok(jobq__exchange_run(engine, /* want */ 0, /* want_rescued */ 0));
    assert_ok(jobq__exchange_run(engine, /* want */ 1, /* want_rescued */ 0));
    assert_string_equal(engine->jobs->prefetched.first->delivery->queue, "q5");
}

static void test_backlogs_of_other_queues_hide_no_job(void **state)
{
    (void)state;
    for (int i = 0; i < 70; i++) {
        char other[24];

        snprintf(other, sizeof(other), "other%d", i);
        push(other, 40, NULL, 0);
    }
    assert_int_equal(wait_for(0), JOBQ_WAIT_TIMEOUT);
    push("q7", 1, NULL, 0);
    run_job_of("q7");
}

/* The first wait outlasts the checks that follow a registration on PostgreSQL. */
static void test_push_ends_the_wait(void **state)
{
    (void)state;
    assert_int_equal(wait_for(300), JOBQ_WAIT_TIMEOUT);
    for (int i = 0; i < 2; i++) {
        assert_null(fetch());
        push("q123", 1, NULL, 0);
        assert_int_equal(wait_for(20000), JOBQ_WAIT_JOBS);
        run_job_of("q123");
    }
}

static void test_lease_covers_held_job_while_other_queues_come_and_go(void **state)
{
    jobq_renewal renewal = {.worker = engine->id, .lease_ms = LEASE_MS};

    (void)state;
    push("q1", 1, NULL, 0);
    assert_non_null(fetch());
    for (int i = 2; i < 40; i++) {
        push(names[i], 1, NULL, 0);
        fetch();
        jobq__jobs_end(engine, engine->jobs->prefetched.last, JOBQ_OUTCOME_DONE);
    }
    fetch();
    assert_ok(jobq__store_renew(queue->store, &renewal));
    assert_int_equal(renewal.reserved, 1);
}

static void test_long_wait_check_takes_few_calls_per_round(void **state)
{
    (void)state;
    for (int i = 0; i < QUEUES; i += 50)
        push(names[i], 2, NULL, 0);
    fetch();
    lists = 0;
    engine->long_wait->pass_started_ms -= 15000;
    jobq__long_wait_tick(engine);
    assert_int_equal(lists, 8);
    for (int round = 0; round < 10; round++)
        jobq__long_wait_tick(engine);
    assert_int_equal(lists, 20);
}

static void test_paused_queues_get_few_rounds_at_a_time(void **state)
{
    (void)state;
    memset(engine->pauses->paused, true, 100);
    jobq__active_set_pauses(engine, engine->pauses->paused);
    jobq__rounds_run_due(engine);
    assert_int_not_equal(engine->coordination->queues[7].round_ended_mono_ms, 0);
    assert_int_equal(engine->coordination->queues[8].round_ended_mono_ms, 0);
    jobq__rounds_run_due(engine);
    assert_int_not_equal(engine->coordination->queues[8].round_ended_mono_ms, 0);
}

static void test_backlogs_of_few_idle_queues_are_sampled(void **state)
{
    (void)state;
    jobq__backlogs_tick(engine);
    assert_in_range(engine->metrics->activity.count, 2, 3);
}

static void test_large_backlog_is_counted_in_bounded_steps(void **state)
{
    jobq__backlog_count count = {0};
    int rc;

    (void)state;
    for (int i = 0; i < 5; i++) {
        push("q1", BATCH, NULL, 0);
        push("q1", BATCH, NULL, LEASE_MS);
        push("q1", BATCH, i % 2 ? "a" : "b", 0);
    }
    assert_non_null(fetch());
    do {
        const int64_t before = count.total;

        rc = jobq__backlog_count_step(&count, queue->store, jobq__slice_text("q1"));
        if (store_under_test() != STORE_REDIS) /* which keeps its counts */
            assert_in_range(count.total - before, 0, JOBQ__BACKLOG_PAGE_JOBS + BATCH);
    } while (rc > 0);
    assert_ok(rc);
    assert_int_equal(count.total, 15 * BATCH);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_SMOKE_TEST(test_fetch_names_only_queues_that_have_or_just_had_jobs),
        STORE_TEST(test_job_of_idle_queue_overtakes_later_backlog),
        STORE_TEST(test_requeued_job_is_not_overtaken_because_of_a_slow_answer),
        STORE_TEST(test_backlogs_of_other_queues_hide_no_job),
        STORE_SMOKE_TEST(test_push_ends_the_wait),
        STORE_TEST(test_lease_covers_held_job_while_other_queues_come_and_go),
        STORE_TEST(test_long_wait_check_takes_few_calls_per_round),
        STORE_TEST(test_paused_queues_get_few_rounds_at_a_time),
        STORE_TEST(test_backlogs_of_few_idle_queues_are_sampled),
        STORE_TEST(test_large_backlog_is_counted_in_bounded_steps),
    };

    return stores_run_on_all("many_queues", tests, sizeof(tests) / sizeof(*tests), set_up,
                             tear_down);
}
