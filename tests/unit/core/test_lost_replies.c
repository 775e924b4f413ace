/* SPDX-License-Identifier: MIT
 *
 * Tests queue handles when the store's reply to a push, reservation or acknowledgement is lost
 * (rules B5, C5, K2, O3).
 *
 * scripted_fail(call, n, timing, code) makes the n-th store call of that kind from now fail with
 * `code`: either without executing (SCRIPTED_BEFORE) or after executing, as if the reply were lost
 * (SCRIPTED_AFTER). See harness/scripted.h.
 */
#include "store.h"

#include "harness/scripted.h"
#include "util/clock.h"

static int set_up(void **state)
{
    int rc = open_memory(state);

    if (rc == 0)
        scripted_install(*state);
    return rc;
}

static int try_reserve(jobq_queue *queue, jobq_job **job_out)
{
    static const char *const names[] = {"q"};

    return jobq_queue_reserve(queue, names, 1, 30000, job_out);
}

/* Rule B5: the push is not resent. The error contains the job id so that the caller can look the
 * job up. */
static void test_push_reports_unknown_outcome(void **state)
{
    static const struct {
        scripted_timing timing;
        int64_t stored;
    } cases[] = {{SCRIPTED_BEFORE, 0}, {SCRIPTED_AFTER, 1}};
    jobq_queue *queue = *state;

    for (size_t i = 0; i < 2; i++) {
        jobq_message *m = message("a", NULL, NULL);
        const int calls = scripted_count(SCRIPTED_PUSH);

        scripted_fail(SCRIPTED_PUSH, 1, cases[i].timing, JOBQ_EUNKNOWN);
        assert_code(jobq_queue_push(queue, m), JOBQ_EUNKNOWN);
        assert_string_equal(jobq_error_subject(jobq_error_last()), jobq_message_id(m));
        assert_int_equal(strlen(jobq_message_id(m)), 36);
        assert_int_equal(scripted_count(SCRIPTED_PUSH), calls + 1);
        assert_int_equal(stat(queue, JOBQ_STAT_READY), cases[i].stored);
        jobq_message_free(m);
    }
}

/* In a batch push, each message reports an unknown outcome with its own id. Rule B5. */
static void test_batch_reports_unknown_outcomes(void **state)
{
    jobq_queue *queue = *state;
    jobq_message *m[3];

    for (int i = 0; i < 3; i++)
        m[i] = message("a", NULL, NULL);
    scripted_fail(SCRIPTED_PUSH, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    assert_code(jobq_queue_push_many(queue, m, 3), JOBQ_EUNKNOWN);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(jobq_message_result(m[i]), JOBQ_EUNKNOWN);
        assert_string_equal(jobq_error_subject(jobq_message_error(m[i])), jobq_message_id(m[i]));
        jobq_message_free(m[i]);
    }
    assert_int_equal(stat(queue, JOBQ_STAT_READY), 3);
}

/* Rule K2: a job was reserved but the reply was lost. The next reserve requeues and receives it,
 * without using an attempt or waiting for the lease to expire. */
static void test_recovers_job_after_lost_reserve_reply(void **state)
{
    static const int codes[] = {JOBQ_EUNKNOWN, JOBQ_EIO, JOBQ_ETIMEOUT};
    jobq_queue *queue = *state;

    for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
        jobq_job *job = NULL;
        char id[JOBQ_ID_SIZE];

        push(queue, "a", NULL, NULL, id);
        scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_AFTER, codes[i]);
        assert_code(try_reserve(queue, &job), codes[i]);
        assert_int_equal(stat(queue, JOBQ_STAT_RESERVED), 1);
        scripted_fail(SCRIPTED_LIST_RESERVED, 1, SCRIPTED_BEFORE, JOBQ_ECONNECT);
        assert_code(try_reserve(queue, &job), JOBQ_ECONNECT);
        assert_int_equal(try_reserve(queue, &job), 1);
        assert_string_equal(jobq_job_id(job), id);
        assert_int_equal(jobq_job_get(job, JOBQ_JOB_DELIVERIES), 2);
        assert_int_equal(jobq_job_get(job, JOBQ_JOB_STALLS), 0);
        assert_int_equal(jobq_job_get(job, JOBQ_JOB_ATTEMPT), 1);
        assert_ok(jobq_job_done(job));
        jobq_job_free(job);
        assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);
    }
}

/* If connecting fails, the store cannot have reserved a job. Unlike after a lost reply, the next
 * reserve therefore does not ask the store which jobs this handle has reserved. Rule K2. */
static void test_connect_failure_reserves_nothing(void **state)
{
    jobq_queue *queue = *state;
    jobq_job *job = NULL;

    push(queue, "a", NULL, NULL, NULL);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_BEFORE, JOBQ_ECONNECT);
    assert_code(try_reserve(queue, &job), JOBQ_ECONNECT);
    assert_int_equal(try_reserve(queue, &job), 1);
    assert_int_equal(scripted_count(SCRIPTED_LIST_RESERVED), 0);
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
}

/* Rule C5: after a store failure, the handle waits for one lease period before it rescues (takes
 * back) the jobs of workers whose lease has expired. */
static void test_failure_suspends_rescue(void **state)
{
    jobq_queue *queue = *state;
    jobq_job *job = NULL;

    assert_int_equal(try_reserve(queue, &job), 0);
    assert_true(scripted_rescue_allowed());
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_BEFORE, JOBQ_ECONNECT);
    jobq__clock_shift(2000, 2000); /* maintenance is due again */
    assert_code(try_reserve(queue, &job), JOBQ_ECONNECT);
    jobq__clock_shift(20000, 20000);
    assert_int_equal(try_reserve(queue, &job), 0);
    assert_false(scripted_rescue_allowed());
    jobq__clock_shift(20000, 20000);
    assert_int_equal(try_reserve(queue, &job), 0);
    assert_true(scripted_rescue_allowed());
}

/* The acknowledgement was stored, but its reply was lost. The store rejects a second
 * acknowledgement because the job is gone. The handle cannot tell this from a lost lease, so both
 * calls report an unknown outcome with the job id. Rule K2. */
static void test_lost_ack_reply_is_unknown_outcome(void **state)
{
    jobq_queue *queue = *state;
    jobq_job *job;

    push(queue, "a", NULL, NULL, NULL);
    job = reserve(queue);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    assert_code(jobq_job_done(job), JOBQ_EUNKNOWN);
    assert_string_equal(jobq_error_subject(jobq_error_last()), jobq_job_id(job));
    assert_code(jobq_job_done(job), JOBQ_EUNKNOWN); /* not JOBQ_ELEASE */
    assert_string_equal(jobq_error_subject(jobq_error_last()), jobq_job_id(job));
    assert_error_contains("may or may not have been stored");
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);
    jobq_job_free(job);
}

/* If the acknowledgement never reached the store, a retry completes the job exactly once. Rule
 * K2. */
static void test_unsent_ack_can_be_retried(void **state)
{
    jobq_queue *queue = *state;
    jobq_job *job;

    push(queue, "a", NULL, NULL, NULL);
    job = reserve(queue);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_BEFORE, JOBQ_EUNKNOWN);
    assert_code(jobq_job_done(job), JOBQ_EUNKNOWN);
    assert_ok(jobq_job_extend(job));
    assert_ok(jobq_job_done(job));
    assert_code(jobq_job_done(job), JOBQ_EINVAL);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);
    jobq_job_free(job);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, close_store)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_push_reports_unknown_outcome),
        TEST(test_batch_reports_unknown_outcomes),
        TEST(test_recovers_job_after_lost_reserve_reply),
        TEST(test_connect_failure_reserves_nothing),
        TEST(test_failure_suspends_rescue),
        TEST(test_lost_ack_reply_is_unknown_outcome),
        TEST(test_unsent_ack_can_be_retried),
    };

    return cmocka_run_group_tests_name("core/lost_replies", tests, NULL, NULL);
}
