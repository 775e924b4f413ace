/* SPDX-License-Identifier: MIT
 *
 * Tests the inspection API that the console uses: the worker list (rule N4), including allocation
 * failures, and the doctor's findings (rule N5).
 */
#include "harness/harness.h"

#include <string.h>

#include <jobqueue/inspect.h>

#include "util/alloc.h"

static jobq_queue *open_queue(const char *dsn)
{
    jobq_queue *queue = NULL;

    assert_ok(jobq_queue_new(dsn, NULL, &queue));
    return queue;
}

/* Reserves a job without running a worker (a manual reservation), which the store lists as one. */
static jobq_job *reserve_job(jobq_queue *queue)
{
    jobq_message *m = jobq_message_new();
    jobq_job *job = NULL;

    assert_non_null(m);
    assert_ok(jobq_message_set_name(m, "a", 1));
    assert_ok(jobq_queue_push(queue, m));
    jobq_message_free(m);
    assert_int_equal(jobq_queue_reserve(queue, NULL, 0, 30000, &job), 1);
    return job;
}

/* Rule N4. */
static void test_manual_reservation_listed_as_worker(void **state)
{
    jobq_queue *queue = open_queue("memory:");
    jobq_job *job = reserve_job(queue);
    jobq_workers *w;

    (void)state;
    assert_ok(jobq_queue_workers(queue, &w));
    assert_int_equal(jobq_workers_count(w), 1);
    assert_non_null(jobq_workers_get(w, 0)->id);
    assert_int_equal(jobq_workers_get(w, 0)->reserved, 1);
    assert_int_equal(jobq_workers_get(w, 0)->lease_ms, 30000);
    assert_string_equal(jobq_workers_get(w, 0)->queues[0], "default");
    assert_null(jobq_workers_get(w, 0)->handlers[0]);
    assert_null(jobq_workers_get(w, 1)); /* past the end */
    jobq_workers_free(w);
    jobq_job_free(job);
    jobq_queue_free(queue);
}

static void test_workers_out_of_memory(void **state)
{
    jobq_queue *queue = open_queue("memory:");
    jobq_job *job = reserve_job(queue);
    jobq_workers *w = NULL;
    int rc = JOBQ_ENOMEM;

    (void)state;
    for (int64_t n = 1; rc == JOBQ_ENOMEM && n < 100; n++) {
        jobq__alloc_fail_at(n, 0);
        rc = jobq_queue_workers(queue, &w);
        jobq__alloc_fail_at(0, 0);
        assert_true(rc == 0 || w == NULL);
    }
    assert_ok(rc);
    jobq_workers_free(w);
    jobq_job_free(job);
    jobq_queue_free(queue);
}

typedef struct {
    const char *check;
    jobq_finding_severity severity;
    size_t matches;
} finding_counter;

static void count_matching_finding(void *user_data, const jobq_finding *f)
{
    finding_counter *w = user_data;

    assert_true(f->check && f->text && *f->text);
    assert_true((f->severity == JOBQ_FINDING_OK) == (f->advice == NULL));
    if (strcmp(f->check, w->check) == 0 && f->severity == w->severity)
        w->matches++;
}

/* Rule N5. */
static void test_doctor_findings(void **state)
{
    static const struct {
        const char *dsn, *check;
        jobq_finding_severity severity;
        int rc; /* number of problems, or an error code */
    } cases[] = {{"memory:", "connection", JOBQ_FINDING_OK, 0},
                 {"memory:", "clock", JOBQ_FINDING_OK, 0},
                 {"memory:", "schema", JOBQ_FINDING_OK, 0},
                 {"memory:", "workers", JOBQ_FINDING_OK, 0},
                 {"memory:", "library", JOBQ_FINDING_OK, 0},
                 {"memory:", "lease", JOBQ_FINDING_OK, 0},
                 {"memory:?read_timeout=16", "lease", JOBQ_FINDING_NOTE, 0},
                 {"sqlite:no/such/x.db", "connection", JOBQ_FINDING_PROBLEM, JOBQ_ECONNECT}};

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        jobq_queue *queue = open_queue(cases[i].dsn);
        finding_counter w = {.check = cases[i].check, .severity = cases[i].severity};
        int rc = jobq_queue_doctor(queue, count_matching_finding, &w);

        if (rc != cases[i].rc || w.matches != 1)
            fail_msg("%s: %s: %d, %zu matching findings", cases[i].dsn, cases[i].check, rc,
                     w.matches);
        assert_int_equal(jobq_error_code(jobq_error_last()), rc);
        jobq_queue_free(queue);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_manual_reservation_listed_as_worker),
        cmocka_unit_test(test_workers_out_of_memory),
        cmocka_unit_test(test_doctor_findings),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
