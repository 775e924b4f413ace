/* SPDX-License-Identifier: MIT
 *
 * Counts the store calls of a chain and of a call on an otherwise idle worker (rules V1 and S11).
 * The worker is inline, and its clock is frozen, so that it does no periodic work.
 */
#include <jobqueue/jobqueue.h>
#include <jobqueue/steps.h>
#include <jobqueue/sys/worker.h>
#include <string.h>

#include "core/queue.h"
#include "driver/store/store.h"
#include "harness/actions.h"
#include "harness/harness.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/clock.h"

static jobq_queue *queue;
static const jobq_driver *real;
static int store_calls, finished_jobs;
static int calls_per_parent;
static void (*before_next_claim)(void); /* runs once, as another process would at that moment */

/* ---- a store that counts its calls ----------------------------------------------------------- */

static int exchange(void *store, jobq_exchange *params)
{
    store_calls++;
    return real->exchange(store, params);
}

static int find(void *store, jobq_find_params *params)
{
    store_calls++;
    return real->find(store, params);
}

static int attachments(void *store, jobq_attachments *params)
{
    store_calls++;
    return real->attachments(store, params);
}

static int kv_read(void *store, jobq_kv_read *params)
{
    void (*const concurrent_action)(void) = before_next_claim;

    if (params->claim && concurrent_action) {
        before_next_claim = NULL;
        concurrent_action();
    }
    store_calls++;
    return real->kv_read(store, params);
}

static int kv_commit(void *store, jobq_kv_commit *params)
{
    store_calls++;
    return real->kv_commit(store, params);
}

static int set_up(void **state)
{
    static jobq_driver counting;

    (void)state;
    assert_ok(jobq_queue_new("memory:", NULL, &queue));
    real = jobq__store_driver(queue->store);
    counting = *real;
    counting.exchange = exchange;
    counting.find = find;
    counting.attachments = attachments;
    counting.kv_read = kv_read;
    counting.kv_commit = kv_commit;
    queue->store->driver = &counting;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    jobq_queue_free(queue);
    return 0;
}

/* ---- the jobs and the worker ----------------------------------------------------------------- */

static char chain_id[JOBQ_FLOW_ID_SIZE];

static jobq_message *new_message(const char *name)
{
    jobq_message *message = jobq_message_new();

    assert_ok(jobq_message_set_name(message, name, strlen(name)));
    return message;
}

static void push_chain(int links)
{
    jobq_flow *flow;

    assert_ok(jobq_flow_new(queue, JOBQ_FLOW_CHAIN, NULL, &flow));
    while (links-- > 0) {
        jobq_message *message = new_message("plain");

        assert_ok(jobq_flow_add(flow, message, NULL, NULL, 0));
        jobq_message_free(message);
    }
    assert_ok(jobq_flow_commit(flow));
    strcpy(chain_id, jobq_flow_id(flow));
    jobq_flow_free(flow);
}

/* Returns false if the job is suspended. */
static bool call_children_in_turn(jobq_job *job)
{
    jobq_step step = {.state = JOBQ_STEP_DONE}, child;

    for (int i = 0; i < calls_per_parent && step.state == JOBQ_STEP_DONE; i++) {
        jobq_message *message = new_message("plain");
        const jobq_call call = {.messages = &message, .count = 1, .timeout_ms = -1};

        assert_ok(jobq_job_call(job, "child", &call, &step, &child));
        jobq_message_free(message);
    }
    return step.state == JOBQ_STEP_DONE;
}

/* Works until the queue is empty, and returns the number of store calls. */
static int work(void)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    jobq_worker *worker;
    jobq_event *event;
    jobq_job *job;
    int code;

    assert_ok(jobq_conf_set_int(conf, "processes", 0));
    assert_ok(jobq_conf_set_int(conf, "memory", 0)); /* AddressSanitizer keeps freed memory */
    assert_ok(jobq_conf_set(conf, "stop_when_empty", "true", 4));
    assert_ok(jobq_conf_set(conf, "output", "quiet", 5));
    assert_ok(jobq_worker_new(queue, conf, &worker));
    jobq_conf_free(conf);
    assert_ok(jobq_worker_handle(worker, "plain", 5, /* version */ 1, NULL));
    assert_ok(jobq_worker_handle(worker, "parent", 6, /* version */ 1, NULL));

    store_calls = finished_jobs = 0;
    assert_int_equal(jobq_worker_start(worker, (const char *[]){"default"}, 1, NULL, &code),
                     JOBQ_ROLE_INLINE);
    while (jobq_worker_next(worker, &job, &event) == JOBQ_STEP_JOB) {
        const bool is_parent = strcmp(jobq_job_name(job, NULL), "parent") == 0;

        if (!is_parent || call_children_in_turn(job))
            finished_jobs++;
        jobq_job_settle(job, JOBQ_OUTCOME_DONE, /* delay_ms */ -1);
    }
    assert_int_equal(jobq_worker_finish(worker), 0);
    jobq_worker_free(worker);
    return store_calls;
}

static int count_calls_of_chain(int links)
{
    int count;

    push_chain(links);
    count = work();
    assert_int_equal(finished_jobs, links);
    return count;
}

static int count_calls_of_parent(int calls)
{
    jobq_message *message = new_message("parent");
    int count;

    assert_ok(jobq_queue_push(queue, message));
    jobq_message_free(message);
    calls_per_parent = calls;
    count = work();
    assert_int_equal(finished_jobs, 1 + calls);
    return count;
}

/* ---- tests ----------------------------------------------------------------------------------- */

/* Rule V1. */
static void test_link_of_a_chain_takes_five_store_calls(void **state)
{
    int short_chain;

    (void)state;
    count_calls_of_chain(1); /* leaves a timer, for which each later worker runs one round */
    short_chain = count_calls_of_chain(2);
    assert_int_equal(count_calls_of_chain(12) - short_chain, 10 * 5);
}

/* Rule S11. */
static void test_call_takes_fifteen_store_calls(void **state)
{
    int one_call;

    (void)state;
    count_calls_of_parent(1); /* adds the queue to the index, and leaves a timer */
    one_call = count_calls_of_parent(1);
    assert_int_equal(count_calls_of_parent(11) - one_call, 10 * 15);
}

static void run_round(void)
{
    jobq__coordinator_catch_up(queue->store, jobq__slice_text("default"), /* timeout_ms */ 0);
}

/* Rule V1. */
static void test_link_runs_once_if_another_process_advances_the_chain_first(void **state)
{
    (void)state;
    push_chain(3);
    before_next_claim = run_round;
    work();
    assert_null(before_next_claim);
    assert_int_equal(finished_jobs, 3);
}

static void cancel_chain(void)
{
    assert_int_equal(jobq_test_cancel(queue, chain_id, /* hard */ false), JOBQ_JOB_CHANGED);
}

/* Rule V6. */
static void test_chain_stops_if_it_is_cancelled_just_before_the_round(void **state)
{
    (void)state;
    push_chain(3);
    before_next_claim = cancel_chain;
    work();
    assert_int_equal(finished_jobs, 1);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_link_of_a_chain_takes_five_store_calls),
        TEST(test_call_takes_fifteen_store_calls),
        TEST(test_link_runs_once_if_another_process_advances_the_chain_first),
        TEST(test_chain_stops_if_it_is_cancelled_just_before_the_round),
    };

    jobq__clock_freeze(true);
    return cmocka_run_group_tests_name("worker/flow_calls", tests, NULL, NULL);
}
