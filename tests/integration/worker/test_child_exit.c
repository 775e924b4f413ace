/* SPDX-License-Identifier: MIT
 *
 * When a child (a forked process that runs handlers) of a C worker exits, it flushes stdio and runs
 * the exit handlers that jobs registered, but not those inherited from the master, the process that
 * started the worker (rule K7). All of them write to one text file, the ledger.
 */
#include "integration/pool.h"

static FILE *stream;

static void exit_handler_of_master(void)
{
    if (stream)
        fputs("inherited exit handler\n", stream);
}

static void exit_handler_of_job(void)
{
    fputs("own exit handler\n", stream);
}

static int write_buffered(jobq_job *job, void *user_data)
{
    (void)job;
    (void)user_data;
    fputs("job\n", stream);
    return atexit(exit_handler_of_job) == 0 ? JOBQ_OUTCOME_DONE : JOBQ_OUTCOME_FAILED;
}

static void test_flushes_stdio_and_runs_own_handlers(void **state)
{
    pool *p = *state;
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    jobq_worker *worker = NULL;

    stream = fopen(p->ledger, "a");
    assert_non_null(stream);
    fputs("master\n", stream);
    atexit(exit_handler_of_master);
    pool_push_many(p, "noop", 0, NULL, 3);
    assert_int_equal(jobq_conf_set(conf, "stop_when_empty", "true", 4), 0);
    assert_int_equal(jobq_conf_set(conf, "recycle_jobs", "1", 1), 0);
    assert_int_equal(jobq_conf_set(conf, "output", "quiet", 5), 0);
    assert_int_equal(jobq_worker_new(p->queue, conf, &worker), 0);
    assert_int_equal(jobq_worker_handle(worker, "noop", 4, /* version */ 1, NULL), 0);
    assert_int_equal(jobq_worker_run(worker, NULL, 0, write_buffered, NULL), 0);
    jobq_worker_free(worker);
    jobq_conf_free(conf);
    fclose(stream);
    stream = NULL;

    assert_int_equal(pool_ledger_count(p, "master"), 1);
    assert_int_equal(pool_ledger_count(p, "job"), 3);
    assert_int_equal(pool_ledger_count(p, "own exit handler"), 3);
    assert_int_equal(pool_ledger_count(p, "inherited exit handler"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_flushes_stdio_and_runs_own_handlers, pool_set_up,
                                        pool_tear_down),
    };

    return cmocka_run_group_tests_name("integration/child_exit", tests, NULL, NULL);
}
