/* SPDX-License-Identifier: MIT
 *
 * Tests the public API of a worker that has not started: handlers, options, queues and names (rules
 * G2, G6).
 */
#include "config/settings.h"
#include "harness/harness.h"

#include <jobqueue/jobqueue.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "util/os/fd.h"
#include "util/os/platform.h"
#include "worker/application/handlers.h"
#include "worker/prepare.h"
#include "worker/process/memory.h"
#include "worker/process/signals.h"

typedef struct {
    jobq_queue *queue;
    jobq_worker *worker;
} fixture;

static int set_up(void **state)
{
    static fixture f;

    assert_ok(jobq_queue_new("memory:", NULL, &f.queue));
    assert_ok(jobq_worker_new(f.queue, NULL, &f.worker));
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    jobq_worker_free(f->worker);
    jobq_queue_free(f->queue);
    return 0;
}

static jobq_conf *conf_of(int scope, const char *name, const char *value)
{
    jobq_conf *conf = jobq_conf_new(scope, JOBQ_STYLE_SNAKE);

    assert_ok(jobq_conf_set(conf, name, value, strlen(value)));
    return conf;
}

/* Rule G6: a handler is identified by its name and version. */
static void test_registers_handlers(void **state)
{
    fixture *f = *state;
    jobq_conf *push_conf = jobq_conf_new(JOBQ_SCOPE_PUSH, JOBQ_STYLE_SNAKE);

    assert_ok(jobq_worker_handle(f->worker, "a", 1, /* version */ 1, NULL));
    assert_ok(jobq_worker_handle(f->worker, "a", 1, /* version */ 2, NULL));
    assert_ok(jobq_worker_handle(f->worker, "ab", 2, /* version */ 1, NULL));
    assert_code(jobq_worker_handle(f->worker, "a", 1, /* version */ 2, NULL), JOBQ_EINVAL);
    assert_error_contains("a handler for \"a\" version 2 is already registered");
    assert_code(jobq_worker_handle(f->worker, "b", 1, /* version */ 0, NULL), JOBQ_EINVAL);
    assert_code(jobq_worker_handle(f->worker, "", 0, /* version */ 1, NULL), JOBQ_EINVAL);
    assert_code(jobq_worker_handle(f->worker, "b", 1, /* version */ 1, push_conf), JOBQ_EINVAL);
    assert_int_equal(jobq__worker_find_handler(f->worker, jobq__slice("a", 1), 2), 1);
    assert_int_equal(jobq__worker_find_handler(f->worker, jobq__slice("ab", 2), 1), 2);
    assert_int_equal(jobq__worker_find_handler(f->worker, jobq__slice("ab", 2), 2), -1);
    assert_int_equal(jobq__worker_find_handler(f->worker, jobq__slice("b", 1), 1), -1);
    jobq_conf_free(push_conf);
}

static void test_lists_handlers_and_queues(void **state)
{
    fixture *f = *state;
    const char *const queues[] = {"high", "default", "high"};
    jobq__buf buf = {0};

    assert_ok(jobq_worker_handle(f->worker, "mail.send", 9, /* version */ 3, NULL));
    assert_ok(jobq__worker_prepare(f->worker, queues, 3, NULL, false));
    jobq__worker_list_handlers(f->worker, &buf);
    jobq__worker_list_queues(f->worker, &buf);
    assert_string_equal(jobq__buf_text(&buf), "mail.send@3\nhigh\ndefault\n");
    jobq__buf_free(&buf);
    assert_ok(jobq__worker_prepare(f->worker, NULL, 0, NULL, false));
    assert_int_equal(f->worker->queue_count, 1);
    assert_string_equal(f->worker->queues[0], "default");
    assert_code(jobq__worker_prepare(f->worker, (const char *const[]){"a,b"}, 1, NULL, false),
                JOBQ_EINVAL);
}

/* The memory store is private to one process, so the worker runs handlers in that process
 * (inline) and rejects child processes. */
static void test_memory_store_runs_inline(void **state)
{
    fixture *f = *state;
    jobq_conf *two = conf_of(JOBQ_SCOPE_WORKER, "processes", "2");

    assert_ok(jobq__worker_prepare(f->worker, NULL, 0, NULL, false));
    assert_int_equal(f->worker->run_conf->s.processes, 0);
    assert_code(jobq__worker_prepare(f->worker, NULL, 0, two, false), JOBQ_EINVAL);
    assert_error_contains("processes must be 0");
    jobq_conf_free(two);
}

/* Options for one run override those given to the constructor. */
static void test_run_options_override_constructor(void **state)
{
    fixture *f = *state;
    jobq_conf *initial = conf_of(JOBQ_SCOPE_WORKER, "max_jobs", "5"),
              *overrides = conf_of(JOBQ_SCOPE_WORKER, "lease", "12");
    jobq_worker *worker;

    assert_ok(jobq_worker_new(f->queue, initial, &worker));
    assert_ok(jobq__worker_prepare(worker, NULL, 0, overrides, false));
    assert_int_equal(worker->run_conf->s.max_jobs, 5);
    assert_int_equal(worker->run_conf->s.lease_ms, 12000);
    assert_ok(jobq__worker_prepare(worker, NULL, 0, NULL, false));
    assert_int_not_equal(worker->run_conf->s.lease_ms, 12000);
    jobq_worker_free(worker);
    jobq_conf_free(initial);
    jobq_conf_free(overrides);
}

static bool may_retry(jobq_worker *worker, jobq_job *job, char thrown)
{
    job->owner = worker;
    return jobq__worker_may_retry(job, &(jobq_exception){.class_name = {&thrown, 1}},
                                  /* ignore_retry_on */ false);
}

/* The handler's option overrides the worker's. */
static void test_dont_retry(void **state)
{
    fixture *f = *state;
    jobq_conf *worker_conf = conf_of(JOBQ_SCOPE_WORKER, "dont_retry", "W"),
              *handler_conf = conf_of(JOBQ_SCOPE_HANDLER, "dont_retry", "H");
    jobq_job job = {.version = 1, .name = {"own", 3}};
    jobq_worker *worker;

    assert_ok(jobq_worker_new(f->queue, worker_conf, &worker));
    assert_ok(jobq_worker_handle(worker, "own", 3, /* version */ 1, handler_conf));
    assert_ok(jobq_worker_handle(worker, "plain", 5, /* version */ 1, NULL));
    assert_false(may_retry(worker, &job, 'H'));
    assert_true(may_retry(worker, &job, 'W'));
    job.name = jobq__slice("plain", 5);
    assert_false(may_retry(worker, &job, 'W'));
    job.name = jobq__slice("unknown", 7);
    assert_false(may_retry(worker, &job, 'W'));
    assert_int_equal(jobq_worker_handler_index(worker, &job), -1);
    assert_false(jobq_worker_maps_as_objects(worker, &job));
    jobq_worker_free(worker);
    jobq_conf_free(worker_conf);
    jobq_conf_free(handler_conf);
}

static void test_not_started(void **state)
{
    fixture *f = *state;
    jobq_job *job;
    jobq_event *event;
    const char *name;

    assert_code(jobq_worker_next(f->worker, &job, &event), JOBQ_EINVAL);
    assert_code(jobq_worker_finish(f->worker), JOBQ_EINVAL);
    assert_false(jobq_worker_ready(f->worker));
    jobq_worker_stop(f->worker); /* nothing to stop */
    assert_int_equal(jobq_worker_jobs_run(f->worker), 0);
    assert_string_equal(jobq_worker_stop_reason(f->worker), "");
    assert_true(strlen(jobq_worker_id(f->worker)) > 0 && strlen(jobq_worker_id(f->worker)) <= 64);
    jobq_worker_counter(f->worker, 0, &name);
    assert_string_equal(name, "pushed");
    jobq_worker_counter(f->worker, 1000, &name);
    assert_null(name);
}

static void test_rejects_unknown_event(void **state)
{
    fixture *f = *state;

    assert_ok(jobq_worker_listen(f->worker, "job.crashed"));
    assert_code(jobq_worker_listen(f->worker, "job.krashed"), JOBQ_EINVAL);
    assert_error_contains("job.krashed");
}

/* Rule L2: creating a worker reads the generation, which counts the store's restart requests. If
 * the store is unreachable, creation still succeeds and the generation is -1 (unknown). */
static void test_creation_with_unreachable_store(void **state)
{
    jobq_queue *queue;
    jobq_worker *worker;

    (void)state;
    assert_ok(jobq_queue_new("sqlite:/dev/null/q.db", NULL, &queue));
    assert_ok(jobq_worker_new(queue, NULL, &worker));
    assert_int_equal(worker->restart_mark.generation, -1);
    assert_int_equal(jobq_error_code(jobq_error_last()), 0);
    jobq_worker_set_restart_mark(worker, (jobq_restart_mark){7, 9});
    assert_int_equal(worker->restart_mark.generation, 7);
    jobq_worker_free(worker);
    jobq_queue_free(queue);
}

static void test_stop_messages(void **state)
{
    static const struct {
        uint32_t reason;
        int64_t number;
        const char *expected;
    } rows[] = {{JOBQ__STOP_SIGNAL, 0, "shutdown requested"},
                {JOBQ__STOP_RESTART, 0, "restart requested"},
                {JOBQ__STOP_MAX_JOBS, 12, "ran 12 jobs"},
                {JOBQ__STOP_MAX_JOBS, 1, "ran 1 job"},
                {JOBQ__STOP_STORE_FAILURES, 1, "1 consecutive store failure"},
                {JOBQ__STOP_MAX_TIME, 55, "max_time reached after 55 s"},
                {JOBQ__STOP_EMPTY, 0, "the queues are empty"},
                {JOBQ__STOP_STORE_FAILURES, 5, "5 consecutive store failures"},
                {JOBQ__STOP_NONE, 0, ""},
                {4711, 0, ""}};
    static jobq__control_block control_block;
    char text[128];

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        atomic_store(&control_block.stop_reason, rows[i].reason);
        atomic_store(&control_block.stop_number, rows[i].number);
        jobq__control_block_stop_message(&control_block, text, sizeof(text));
        assert_string_equal(text, rows[i].expected);
    }
    strcpy(control_block.stop_detail, " (paused: mail)"); /* rule G3 */
    atomic_store(&control_block.stop_reason, JOBQ__STOP_EMPTY);
    jobq__control_block_stop_message(&control_block, text, sizeof(text));
    assert_string_equal(text, "the queues are empty (paused: mail)");
    atomic_store(&control_block.stop_reason, JOBQ__STOP_SIGNAL);
    jobq__control_block_stop_message(&control_block, text, sizeof(text));
    assert_string_equal(text, "shutdown requested");
}

/* Rule H3: signals and wakeups from other threads reach the worker through the same pipe, which
 * holds 65536 bytes. Repeated wakeups must not fill it, or a signal would be lost. */
static void test_wakeups_do_not_fill_signal_pipe(void **state)
{
    (void)state;
    assert_ok(jobq__signals_install(/* pool */ false));
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 70000; i++)
            jobq__signals_wake();
        assert_int_equal(jobq__fd_wait(jobq__signals_fd(), 0), 1); /* it ends the wait */
        raise(SIGTERM);
        assert_int_equal(jobq__signals_next(), SIGTERM);
        assert_int_equal(jobq__signals_next(), 0);
        assert_int_equal(jobq__fd_wait(jobq__signals_fd(), 0), 0);
    }
    jobq__signals_restore();
}

/* A measurement walks all of the process's pages, which takes as long as dozens of short jobs. */
static void test_memory_is_not_measured_far_below_the_limit(void **state)
{
    jobq__memory_gauge gauge = {0};

    (void)state;
    assert_int_equal(jobq__memory_check(&gauge, /* limit_kb */ INT64_C(1) << 40), 0);
    usleep(200);
    assert_int_equal(jobq__memory_check(&gauge, /* limit_kb */ 1) > 0, jobq__os_private_kb() > 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_registers_handlers),
        TEST(test_lists_handlers_and_queues),
        TEST(test_memory_store_runs_inline),
        TEST(test_run_options_override_constructor),
        TEST(test_dont_retry),
        TEST(test_not_started),
        TEST(test_rejects_unknown_event),
        cmocka_unit_test(test_stop_messages),
        cmocka_unit_test(test_creation_with_unreachable_store),
        cmocka_unit_test(test_wakeups_do_not_fill_signal_pipe),
        cmocka_unit_test(test_memory_is_not_measured_far_below_the_limit),
    };

    return cmocka_run_group_tests_name("worker/worker", tests, NULL, NULL);
}
