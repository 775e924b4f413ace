/* SPDX-License-Identifier: MIT
 *
 * The outcome and event that follow from what a handler has done (rules D1 to D4).
 */
#include "harness/harness.h"

#include <jobqueue/sys/attempt.h>

#include "core/job/job.h"

static int interrupt;
static bool cancelled;

static int peek_interrupt(const jobq_job *job)
{
    (void)job;
    return interrupt;
}

static int receive_interrupt(jobq_job *job)
{
    return peek_interrupt(job);
}

static bool is_cancelled(const jobq_job *job)
{
    (void)job;
    return cancelled;
}

static const jobq__job_ops ops = {.interrupted = receive_interrupt,
                                  .peek_interrupt = peek_interrupt,
                                  .is_cancelled = is_cancelled,
                                  .is_lost = is_cancelled};
static jobq_job job;
static jobq_decision decision;

static int reset(void **state)
{
    (void)state;
    jobq__job_release_memory(&job);
    job = (jobq_job){.ops = &ops};
    interrupt = JOBQ_INTERRUPT_NONE;
    cancelled = false;
    return 0;
}

static void throw_with(unsigned traits)
{
    jobq_attempt_decide(&job, &(jobq_exception){.traits = traits, .retry_after_ms = 7}, &decision);
}

static void assert_decision(jobq_outcome outcome, const char *event)
{
    assert_string_equal(jobq_outcome_name(decision.outcome), jobq_outcome_name(outcome));
    assert_string_equal(decision.event ? decision.event : "", event);
}

static void test_traits_select_the_outcome(void **state)
{
    static const struct {
        unsigned traits;
        jobq_outcome outcome;
        const char *event;
        int64_t delay_ms;
    } cases[] = {
        {0, JOBQ_OUTCOME_FAILED, "job.exception", -1},
        {JOBQ_EXCEPTION_RETRY_AFTER, JOBQ_OUTCOME_FAILED, "job.exception", 7},
        {JOBQ_EXCEPTION_NOT_RETRYABLE, JOBQ_OUTCOME_NOT_RETRYABLE, "job.exception", -1},
        {JOBQ_EXCEPTION_BAD_PAYLOAD, JOBQ_OUTCOME_UNDECODABLE, "job.exception", -1},
        {JOBQ_EXCEPTION_EXIT, JOBQ_OUTCOME_EXITED, "", -1},
        /* These are ordinary failures unless the library has caused them. */
        {JOBQ_EXCEPTION_TIMEOUT, JOBQ_OUTCOME_FAILED, "job.exception", -1},
        {JOBQ_EXCEPTION_STOP, JOBQ_OUTCOME_FAILED, "job.exception", -1},
        {JOBQ_EXCEPTION_SUSPENSION, JOBQ_OUTCOME_FAILED, "job.exception", -1},
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        reset(state);
        throw_with(cases[i].traits);
        assert_decision(cases[i].outcome, cases[i].event);
        assert_int_equal(decision.delay_ms, cases[i].delay_ms);
    }
}

static void test_caught_timeout_is_no_success(void **state)
{
    (void)state;
    interrupt = JOBQ_INTERRUPT_TIMEOUT;
    jobq_job_interrupted(&job);
    jobq_attempt_decide(&job, NULL, &decision);
    assert_decision(JOBQ_OUTCOME_TIMED_OUT, "");
}

static void test_timeout_that_never_reached_the_handler_is_ignored(void **state)
{
    (void)state;
    interrupt = JOBQ_INTERRUPT_TIMEOUT;
    jobq_attempt_decide(&job, NULL, &decision);
    assert_decision(JOBQ_OUTCOME_DONE, "job.processed");
}

static void test_stop_of_a_cancelled_job_is_no_failure(void **state)
{
    (void)state;
    cancelled = true;
    throw_with(JOBQ_EXCEPTION_STOP);
    assert_decision(JOBQ_OUTCOME_STOPPED, "job.exception");
}

static void test_explicit_outcome_is_final(void **state)
{
    (void)state;
    assert_ok(jobq_attempt_set_outcome(&job, JOBQ_OUTCOME_RELEASED, 30, NULL));
    assert_code(jobq_attempt_fail(&job, NULL, /* undo */ true), JOBQ_ESTATE);
    throw_with(JOBQ_EXCEPTION_NOT_RETRYABLE);
    assert_decision(JOBQ_OUTCOME_RELEASED, "job.released");
    assert_int_equal(decision.delay_ms, 30);
    assert_int_equal(decision.report, JOBQ_REPORT_IGNORED);
}

static void test_rollback_fails_only_a_successful_job(void **state)
{
    (void)state;
    jobq_attempt_decide(&job, NULL, &decision);
    assert_true(jobq_decision_apply_rollback(&decision));
    assert_decision(JOBQ_OUTCOME_NOT_RETRYABLE, "job.exception");
    assert_false(jobq_decision_apply_rollback(&decision));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, reset, reset)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_traits_select_the_outcome),
        TEST(test_caught_timeout_is_no_success),
        TEST(test_timeout_that_never_reached_the_handler_is_ignored),
        TEST(test_stop_of_a_cancelled_job_is_no_failure),
        TEST(test_explicit_outcome_is_final),
        TEST(test_rollback_fails_only_a_successful_job),
    };

    return cmocka_run_group_tests_name("core/decision", tests, NULL, NULL);
}
