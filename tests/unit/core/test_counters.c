/* SPDX-License-Identifier: MIT
 *
 * Tests counters (rule N2), the original enqueue time (rule N3) and manual lease extension (rules
 * O1, O2).
 *
 * A manual reservation is a job taken with jobq_queue_reserve() instead of by a worker. An inline
 * worker runs handlers in the calling process.
 */
#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/worker.h>

#include "core/queue.h"
#include "driver/store/store.h"
#include "harness/actions.h"
#include "store.h"
#include "util/clock.h"
#include "util/error.h"

static void assert_counters(int64_t (*counter)(const void *source, size_t i, const char **name),
                            const void *source, const char *expected)
{
    char actual[512] = "";
    const char *name;
    size_t n = 0;

    for (size_t i = 0; counter(source, i, &name) >= 0 && name; i++)
        if (counter(source, i, NULL) && !strstr(name, "_ms")) /* durations are not reproducible */
            n += (size_t)snprintf(actual + n, sizeof(actual) - n, "%s=%lld ", name,
                                  (long long)counter(source, i, NULL));
    assert_string_equal(actual, expected);
}

static int64_t queue_counter(const void *queue, size_t i, const char **name)
{
    return jobq_queue_counter(queue, i, name);
}

static int64_t worker_counter(const void *worker, size_t i, const char **name)
{
    return jobq_worker_counter(worker, i, name);
}

static int simulate_outage(void *store, jobq_push *items, size_t n)
{
    (void)store;
    (void)items;
    (void)n;
    return jobq__error_set_driver(JOBQ_EIO, JOBQ__RETRYABLE, "fake", 7, "the store is unavailable");
}

static void settle_next(jobq_queue *queue, jobq_outcome outcome)
{
    jobq_job *job = reserve(queue);

    assert_non_null(job);
    assert_ok(jobq_job_settle(job, outcome, /* delay_ms */ 0));
    jobq_job_free(job);
}

/* Covers rule N2: each call is counted once, according to its outcome. */
static void queue_counts_each_call(void **state)
{
    jobq_queue *queue = *state;
    const jobq_driver *real = queue->store->driver;
    jobq_driver fake = *real;
    jobq_message *m = message("n", "id", "twice");

    assert_counters(queue_counter, queue, "");
    assert_null(reserve(queue));
    assert_counters(queue_counter, queue, "");
    assert_ok(jobq_queue_push(queue, m));
    assert_code(jobq_queue_push(queue, m), JOBQ_EEXISTS);
    push(queue, "n", NULL, NULL, NULL);
    assert_counters(queue_counter, queue, "pushed=2 push_rejected=1 ");
    settle_next(queue, JOBQ_OUTCOME_RELEASED);
    settle_next(queue, JOBQ_OUTCOME_DONE);
    settle_next(queue, JOBQ_OUTCOME_FAILED);
    settle_next(queue, JOBQ_OUTCOME_FAILED_BY_HANDLER);
    fake.push = simulate_outage;
    queue->store->driver = &fake;
    assert_code(jobq_queue_push(queue, m), JOBQ_EIO);
    queue->store->driver = real;
    jobq_message_free(m);
    jobq_queue_disconnect(queue); /* counters do not need a connection */
    assert_counters(queue_counter, queue,
                    "pushed=2 push_rejected=1 store_failures=1 received=4 done=1 failed=2 "
                    "retried=1 released=1 dead=1 ");
}

/* Starts the next job of "q" in an inline worker. Call finish_one() afterwards. */
static jobq_job *start_one(jobq_queue *queue, jobq_worker **worker_out)
{
    static const char *const names[] = {"q"};
    jobq_event *event;
    jobq_job *job;

    assert_ok(jobq_worker_new(queue, NULL, worker_out));
    assert_ok(jobq_worker_handle(*worker_out, "n", 1, /* version */ 1, NULL));
    assert_int_equal(assert_ok(jobq_worker_start_one(*worker_out, names, 1)), JOBQ_ROLE_INLINE);
    assert_int_equal(assert_ok(jobq_worker_next(*worker_out, &job, &event)), JOBQ_STEP_JOB);
    return job;
}

static void finish_one(jobq_worker *worker)
{
    jobq_event *event;
    jobq_job *job;

    assert_int_equal(assert_ok(jobq_worker_next(worker, &job, &event)), JOBQ_STEP_STOP);
    assert_int_equal(assert_ok(jobq_worker_finish(worker)), 0);
}

/* Covers rule N2: a worker's counters include the jobs pushed through its queue handle, and the
 * outcomes of the jobs that it processed in its last run. */
static void worker_counts_include_queue(void **state)
{
    jobq_queue *queue = *state;
    jobq_worker *worker;

    push(queue, "n", NULL, NULL, NULL);
    assert_ok(jobq_job_retry(start_one(queue, &worker), /* delay_ms */ 0));
    finish_one(worker);
    assert_counters(worker_counter, worker, "pushed=1 received=1 failed=1 retried=1 ");
    assert_int_equal(jobq_worker_jobs_run(worker), 1);
    jobq_worker_free(worker);
}

/* Reserves the job, checks its enqueue time and age, and settles it. */
static void expect_pushed_at(jobq_queue *queue, int64_t pushed_at, int64_t age_ms,
                             jobq_outcome outcome)
{
    jobq_job *job = reserve(queue);

    assert_non_null(job);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_ENQUEUED_AT_MS), pushed_at);
    assert_true(jobq_job_get(job, JOBQ_JOB_AGE_MS) >= age_ms);
    assert_true(jobq_job_get(job, JOBQ_JOB_AGE_MS) < age_ms + 30000);
    assert_ok(jobq_job_settle(job, outcome, /* delay_ms */ 0));
    jobq_job_free(job);
    jobq__clock_shift(60000, 60000);
}

/* Covers rule N3: age is measured from the original push, even after a retry, a release or a replay
 * of the dead job. */
static void preserves_enqueue_time(void **state)
{
    jobq_queue *queue = *state;
    jobq_info *info;
    const char *ids[1];
    int64_t pushed_at;
    char id[JOBQ_ID_SIZE];

    push(queue, "n", NULL, NULL, id);
    assert_ok(jobq_queue_find(queue, id, strlen(id), &info));
    pushed_at = jobq_info_number(info, JOBQ_INFO_ENQUEUED_AT_MS);
    jobq_info_free(info);
    assert_true(pushed_at > 0);
    expect_pushed_at(queue, pushed_at, 0, JOBQ_OUTCOME_FAILED);
    expect_pushed_at(queue, pushed_at, 60000, JOBQ_OUTCOME_RELEASED);
    expect_pushed_at(queue, pushed_at, 120000, JOBQ_OUTCOME_FAILED_BY_HANDLER);
    ids[0] = id;
    assert_int_equal(assert_ok((int)jobq_test_retry_dead(queue, ids[0])), 1);
    expect_pushed_at(queue, pushed_at, 180000, JOBQ_OUTCOME_DONE);
}

static int64_t reserved_until(jobq_queue *queue, const jobq_job *job)
{
    const char *id = jobq_job_id(job);
    jobq_info *info;
    int64_t until;

    assert_ok(jobq_queue_find(queue, id, strlen(id), &info));
    until = jobq_info_number(info, JOBQ_INFO_RESERVED_UNTIL_MS);
    jobq_info_free(info);
    return until;
}

/* Advances the clock and checks that extending moves the lease expiry by the same amount. */
static void expect_extended(jobq_queue *queue, jobq_job *job, int64_t advance_ms)
{
    int64_t before = reserved_until(queue, job);

    jobq__clock_shift(advance_ms, advance_ms);
    assert_ok(jobq_job_extend(job));
    assert_true(reserved_until(queue, job) >= before + advance_ms - 1);
    assert_false(jobq_job_is_cancelled(job));
}

/* Rule O1: extending the 30 s lease every 15 s keeps the job reserved for 60 s. Rule O2: a
 * redelivery has the same id and a higher fencing token (a number that grows with each
 * delivery). */
static void extends_manual_reservation(void **state)
{
    jobq_queue *queue = *state;
    jobq_job *job;
    int64_t fence;
    char id[JOBQ_ID_SIZE];

    push(queue, "n", NULL, NULL, id);
    job = reserve(queue);
    fence = jobq_job_get(job, JOBQ_JOB_FENCE);
    for (int i = 0; i < 4; i++)
        expect_extended(queue, job, 15000);
    assert_null(reserve(queue));
    assert_ok(jobq_job_release(job, /* delay_ms */ 0));
    jobq_job_free(job);
    job = reserve(queue);
    assert_string_equal(jobq_job_id(job), id);
    assert_true(jobq_job_get(job, JOBQ_JOB_FENCE) > fence);
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
}

/* Rule O1: an inline worker's job can extend its lease. */
static void extends_inline(void **state)
{
    jobq_queue *queue = *state;
    jobq_worker *worker;
    jobq_job *job;

    push(queue, "n", NULL, NULL, NULL);
    job = start_one(queue, &worker);
    for (int i = 0; i < 2; i++)
        expect_extended(queue, job, 10000);
    assert_ok(jobq_job_done(job));
    finish_one(worker);
    jobq_worker_free(worker);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        on_both(queue_counts_each_call), on_both(worker_counts_include_queue),
        on_both(preserves_enqueue_time), on_both(extends_manual_reservation),
        on_both(extends_inline),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
