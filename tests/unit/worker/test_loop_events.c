/* SPDX-License-Identifier: MIT
 *
 * Tests when the `looping` and `idle` events are emitted (rule M1), using a simulated clock.
 *
 * As in Laravel, `looping` precedes each job, and a listener can veto it to keep the worker from
 * starting jobs. `idle` reports that the worker has run out of jobs.
 */
#include "harness/harness.h"

#include <jobqueue/jobqueue.h>

#include "worker/application/event.h"

enum { SLEEP_MS = 1000 }; /* the option's default */

static jobq_worker *worker;
static jobq_event event, *emitted;
static int64_t now_ms;

static int set_up(void **state)
{
    jobq_queue *queue;

    assert_ok(jobq_queue_new("memory:", NULL, &queue));
    *state = queue;
    assert_ok(jobq_worker_new(queue, NULL, &worker));
    worker->run_conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    jobq__loop_listen(worker, "looping");
    jobq__loop_listen(worker, "idle");
    now_ms = 1000000;
    return 0;
}

static int tear_down(void **state)
{
    jobq_worker_free(worker);
    jobq_queue_free(*state);
    return 0;
}

static bool emits_looping_before_job(void)
{
    return jobq__loop_before_job(worker, &event, now_ms, &emitted) == JOBQ_STEP_EVENT;
}

static bool emits_looping_on_timer(void)
{
    return jobq__loop_on_timer(worker, &event, now_ms, &emitted) == JOBQ_STEP_EVENT;
}

static bool emits_idle(void)
{
    return jobq__loop_idle(worker, &event, &emitted) == JOBQ_STEP_EVENT;
}

/* Rule M1: `looping` is emitted exactly once before each job. */
static void test_before_each_job(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        assert_true(emits_looping_before_job());
        assert_string_equal(emitted->name, "looping");
        assert_false(emits_looping_before_job());
        jobq__loop_job_started(worker);
    }
}

/* Rule M1: a job arrives while the `idle` listeners are running. `looping` was emitted before
 * `idle`, but its listeners may want to veto by now, so it is emitted again before the job
 * starts. */
static void test_looping_is_emitted_again_after_idle(void **state)
{
    (void)state;
    assert_true(emits_looping_on_timer());
    assert_true(emits_idle());
    assert_string_equal(emitted->name, "idle");
    assert_false(emits_idle());
    assert_true(emits_looping_before_job());
    jobq__loop_job_started(worker);
    assert_true(emits_idle());
}

/* Rule M1: an idle worker emits `looping` once per polling interval (the option `sleep`). */
static void test_idle_worker_emits_looping_periodically(void **state)
{
    (void)state;
    assert_true(emits_looping_on_timer());
    now_ms += SLEEP_MS - 1;
    assert_false(emits_looping_on_timer());
    assert_int_equal(jobq__loop_wait_ms(worker, now_ms, 60000), 1);
    now_ms++;
    assert_true(emits_looping_on_timer());
}

/* Rule M1: a veto lasts until the next `looping` event and suppresses `idle`. */
static void test_veto_lasts_until_the_next_looping(void **state)
{
    (void)state;
    assert_true(emits_looping_on_timer());
    jobq_worker_veto(worker);
    assert_true(worker->loop.vetoed);
    assert_false(emits_idle());
    now_ms += SLEEP_MS;
    assert_true(emits_looping_on_timer());
    assert_false(worker->loop.vetoed);
}

/* No events are emitted without listeners. Rule M1. */
static void test_no_events_without_listeners(void **state)
{
    (void)state;
    worker->loop.wants_looping = worker->loop.wants_idle = false;
    assert_false(emits_looping_before_job());
    assert_false(emits_looping_on_timer());
    assert_false(emits_idle());
    assert_int_equal(jobq__loop_wait_ms(worker, now_ms, 60000), 60000);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_before_each_job),
        TEST(test_looping_is_emitted_again_after_idle),
        TEST(test_idle_worker_emits_looping_periodically),
        TEST(test_veto_lasts_until_the_next_looping),
        TEST(test_no_events_without_listeners),
    };

    return cmocka_run_group_tests_name("worker/loop_events", tests, NULL, NULL);
}
