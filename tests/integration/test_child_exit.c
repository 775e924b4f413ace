/* SPDX-License-Identifier: MIT
 *
 * The exit of a child in a C program (rule K7).
 */
#include "integration/pool.h"

static FILE *buffered;

static void exit_handler_of_master(void)
{
    if (buffered)
        fputs("inherited exit handler\n", buffered);
}

static void exit_handler_of_job(void)
{
    fputs("own exit handler\n", buffered);
}

static int write_buffered(jobq_job *job, void *payload)
{
    (void)job;
    (void)payload;
    fputs("job\n", buffered);
    return atexit(exit_handler_of_job) == 0 ? JOBQ_OUTCOME_DONE : JOBQ_OUTCOME_FAILED;
}

static void test_flushes_stdio_and_runs_own_handlers(void **state)
{
    pool *p = *state;
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    jobq_worker *worker = NULL;

    buffered = fopen(p->ledger, "a");
    assert_non_null(buffered);
    fputs("master\n", buffered);
    atexit(exit_handler_of_master);
    pool_push_many(p, "note", 0, NULL, 3);
    assert_int_equal(jobq_conf_set(conf, "stop_when_empty", "true", 4), 0);
    assert_int_equal(jobq_conf_set(conf, "recycle_jobs", "1", 1), 0);
    assert_int_equal(jobq_conf_set(conf, "output", "quiet", 5), 0);
    assert_int_equal(jobq_worker_new(p->queue, conf, &worker), 0);
    assert_int_equal(jobq_worker_handle(worker, "note", 4, 1, NULL), 0);
    assert_int_equal(jobq_worker_run(worker, NULL, 0, write_buffered, NULL), 0);
    jobq_worker_free(worker);
    jobq_conf_free(conf);
    fclose(buffered);
    buffered = NULL;

    assert_int_equal(pool_ledger(p, "master"), 1);
    assert_int_equal(pool_ledger(p, "job"), 3);
    assert_int_equal(pool_ledger(p, "own exit handler"), 3);
    assert_int_equal(pool_ledger(p, "inherited exit handler"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_flushes_stdio_and_runs_own_handlers, pool_set_up,
                                        pool_tear_down),
    };

    return cmocka_run_group_tests_name("integration/child_exit", tests, NULL, NULL);
}
