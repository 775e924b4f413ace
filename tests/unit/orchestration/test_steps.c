/* SPDX-License-Identifier: MIT
 *
 * Durable steps in jobs from jobq_queue_reserve, on the memory store (rules S1-S10, S22). Child
 * jobs have their own suite, and tests/integration/features/test_steps.c covers workers.
 *
 * "Reported:" marks a failure that users of another system have reported. Progress that is stored
 * inside an application's transaction (rails#55174) is tested in the bindings, which can see one.
 */
#include "unit/core/store.h"

#include <jobqueue/filter.h>
#include <jobqueue/jobqueue.h>
#include <jobqueue/steps.h>
#include <jobqueue/sys/worker.h>
#include <poll.h>

#include "driver/store/store.h"
#include "harness/actions.h"
#include "harness/scripted.h"
#include "orchestration/steps/record.h"
#include "unit/core/limit_options.h"
#include "util/clock.h"
#include "util/error.h"

enum { MINUTE_MS = 60000, HOUR_MS = 3600000 };

static jobq_queue *queue;
static jobq_job *job; /* the current run */
static jobq_step step;
static char id[JOBQ_ID_SIZE];

static int set_up(void **state)
{
    const int rc = open_memory(state);

    queue = *state;
    job = NULL;
    if (rc == 0)
        scripted_install(queue);
    return rc;
}

static int tear_down(void **state)
{
    jobq_job_free(job);
    return close_store(state);
}

/* ---- helpers --------------------------------------------------------------------------------- */

/* Begins the next run, if a job is ready. */
static bool run(void)
{
    jobq_job_free(job);
    job = reserve(queue);
    return job != NULL;
}

static void start(const char *option, const char *value)
{
    push(queue, "a", option, value, id);
    assert_true(run());
}

static void advance(int64_t ms)
{
    assert_ok(jobq_queue_advance_time(queue, ms));
}

/* Settles a suspended run, as a handler does by returning. */
static void end_suspended(void)
{
    assert_int_equal(step.state, JOBQ_STEP_SUSPENDED);
    assert_ok(jobq_job_done(job));
}

static void run_again(void)
{
    assert_ok(jobq_job_release(job, 0));
    assert_true(run());
}

static jobq_step_value json(const char *text)
{
    return (jobq_step_value){text, strlen(text), JOBQ_FORMAT_JSON};
}

static void assert_value(const char *expected)
{
    assert_int_equal(step.value.format, JOBQ_FORMAT_JSON);
    assert_int_equal(step.value.n, strlen(expected));
    assert_memory_equal(step.value.body, expected, step.value.n);
}

static jobq_step_state begin(const char *name)
{
    assert_ok(jobq_job_step_begin(job, name, NULL, &step));
    return step.state;
}

static void assert_runs(const char *name, const char *result)
{
    assert_int_equal(begin(name), JOBQ_STEP_RUNNING);
    assert_ok(jobq_job_step_done(job, &step, json(result)));
    assert_value(result);
}

static void assert_stored(const char *name, const char *result)
{
    assert_int_equal(begin(name), JOBQ_STEP_DONE);
    assert_value(result);
}

/* Returns whether the step will be tried again. */
static bool throw_error(const jobq_conf *options)
{
    const jobq_exception error = {.class_name = jobq__slice_text("Declined"),
                                  .message = jobq__slice_text("no funds"),
                                  .where = jobq__slice_text("pay.c:1"),
                                  .trace = jobq__slice_text("trace")};
    const int rc = jobq_job_step_failed(job, &step, &error, json("402"), options);

    assert_in_range(rc, 0, 1);
    assert_int_equal(step.state, JOBQ_STEP_SUSPENDED);
    return rc;
}

/* Fails a step for good, and reaches it again in the next run. */
static void fail_step(const char *name)
{
    assert_int_equal(begin(name), JOBQ_STEP_RUNNING);
    assert_ok(jobq_job_step_failed(job, &step,
                                   &(jobq_exception){.traits = JOBQ_EXCEPTION_NOT_RETRYABLE},
                                   (jobq_step_value){0}, NULL));
    assert_true(jobq_job_is_suspended(job));
    run_again();
    assert_int_equal(begin(name), JOBQ_STEP_FAILED);
}

/* Abandons the run as a worker that dies does. */
static void run_after_rescue(void)
{
    for (int k = 0; k < 100 && !run(); k++)
        jobq__clock_shift(1000, 1000);
}

static void run_after_backoff(void)
{
    end_suspended();
    assert_false(run());
    advance(HOUR_MS);
    assert_true(run());
}

static jobq_step_state sleep_for(int64_t ms)
{
    assert_ok(jobq_job_sleep(job, "nap", ms, &step));
    return step.state;
}

static jobq_step_state wait_for(int64_t timeout_ms)
{
    assert_ok(jobq_job_wait_for_any(job, (const char *[]){"go"}, 1, timeout_ms, &step, NULL));
    return step.state;
}

static void send_signal(const char *value)
{
    assert_ok(jobq_queue_signal(queue, id, "go", json(value), NULL));
}

static int64_t number_of(jobq_info_number_field which)
{
    jobq_info *info;
    int64_t number;

    assert_ok(jobq_queue_find(queue, id, strlen(id), &info));
    number = jobq_info_number(info, which);
    jobq_info_free(info);
    return number;
}

static void assert_dead(const char *reason)
{
    jobq_info *info;

    assert_ok(jobq_queue_find(queue, id, strlen(id), &info));
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_STATE), JOBQ_DEAD);
    assert_string_equal(jobq_info_text(info, JOBQ_INFO_REASON, NULL), reason);
    jobq_info_free(info);
}

static void retry_dead(bool fresh)
{
    const jobq_action action = {.kind = JOBQ_ACTION_RETRY, .fresh = fresh};

    assert_int_equal(jobq_test_count_changed(queue, id, "dead", action), 1);
    assert_true(run());
}

static void add_to_listing(const jobq_step_info *info, void *listing)
{
    jobq__buf_addf(listing, "%s#%d %s %s; ", info->name, (int)info->occurrence,
                   jobq_step_kind_name(info->kind), jobq_step_state_name(info->step.state));
}

static void assert_listing(const char *expected)
{
    jobq__buf listing = {0};

    assert_ok(jobq_queue_steps(queue, id, add_to_listing, &listing));
    assert_string_equal(jobq__buf_text(&listing), expected);
    jobq__buf_free(&listing);
}

/* ---- functions ------------------------------------------------------------------------------- */

/* Rule S2. Reported: a stored value has another type after resuming (rails#58045). */
static void test_replay_returns_the_same_value(void **state)
{
    (void)state;
    start(NULL, NULL);
    assert_runs("a", "1.0");
    assert_runs("a", "null");
    begin("nothing");
    assert_ok(jobq_job_step_done(job, &step, (jobq_step_value){0}));
    assert_code(jobq_job_step_done(job, &step, json("1")), JOBQ_EINVAL);
    run_again();
    assert_stored("a", "1.0");
    assert_stored("a", "null");
    assert_int_equal(begin("nothing"), JOBQ_STEP_DONE);
    assert_null(step.value.body);
    assert_runs("a", "3");
}

static void test_run_reads_once_and_writes_once_per_step(void **state)
{
    (void)state;
    start(NULL, NULL);
    run_again();
    assert_int_equal(scripted_count(SCRIPTED_ATTACHMENTS), 0);
    for (int i = 0; i < 100; i++)
        assert_runs("a", "1");
    assert_int_equal(scripted_count(SCRIPTED_ATTACHMENTS), 101);
    run_again();
    for (int i = 0; i < 100; i++)
        assert_stored("a", "1");
    assert_int_equal(scripted_count(SCRIPTED_ATTACHMENTS), 102);
}

/* Rule S1. Reported: work that older code began is not recovered (dbos-transact-golang#174). */
static void test_changed_code_continues(void **state)
{
    (void)state;
    start(NULL, NULL);
    assert_runs("first", "1");
    assert_runs("removed", "2");
    assert_runs("old name", "3");
    assert_runs("last", "4");
    run_again();
    assert_stored("last", "4");
    assert_runs("added", "5");
    assert_runs("new name", "6");
    assert_stored("first", "1");
}

static void test_name_of_another_kind_is_rejected(void **state)
{
    (void)state;
    start(NULL, NULL);
    assert_runs("nap", "1");
    run_again();
    assert_code(jobq_job_sleep(job, "nap", 1, &step), JOBQ_EINVAL);
    assert_error_contains("is stored as a function, but the handler now uses it as a sleep");
    run_again();
    assert_stored("nap", "1");
}

static void test_invalid_arguments_are_rejected(void **state)
{
    static const char *const names[] = {NULL, "", "a\nb", "\xff"};
    char longest[JOBQ__STEP_NAME_MAX + 2] = "";

    (void)state;
    start(NULL, NULL);
    for (size_t i = 0; i < 4; i++) {
        assert_code(jobq_job_step_begin(job, names[i], NULL, &step), JOBQ_EINVAL);
        assert_code(jobq_queue_signal(queue, id, names[i], json("1"), NULL), JOBQ_EINVAL);
    }
    memset(longest, 'x', JOBQ__STEP_NAME_MAX + 1);
    assert_code(jobq_job_step_begin(job, longest, NULL, &step), JOBQ_EINVAL);
    assert_runs(longest + 1, "1");
    assert_code(jobq_job_sleep(job, "a", -1, &step), JOBQ_EINVAL);
    assert_code(jobq_job_wait_for_any(job, (const char *[]){"a"}, 1, INT64_MAX, &step, NULL),
                JOBQ_EINVAL);
    assert_code(jobq_queue_signal(queue, id, "a", json("{"), NULL), JOBQ_EPAYLOAD);
}

/* Rules S2, S3. */
static void test_retry_continues_from_the_checkpoint(void **state)
{
    (void)state;
    start(NULL, NULL);
    begin("loop");
    assert_null(step.value.body);
    assert_ok(jobq_job_step_checkpoint(job, &step, json("1")));
    assert_ok(jobq_job_step_checkpoint(job, &step, json("2")));
    for (int i = 0; i < 4; i++) { /* only the change of the cursor renews the three tries */
        throw_error(NULL);
        run_after_backoff();
        assert_int_equal(begin("loop"), JOBQ_STEP_RUNNING);
        assert_value(i < 2 ? "2" : "300");
        assert_ok(jobq_job_step_checkpoint(job, &step, json(i < 1 ? "2" : "300")));
    }
    assert_false(throw_error(NULL));
    run_again();
    assert_ok(jobq_job_fail(job));
    retry_dead(/* fresh */ false);
    assert_int_equal(begin("loop"), JOBQ_STEP_RUNNING);
    assert_value("300");
    assert_true(throw_error(NULL));
}

static void test_every_run_sees_the_last_failure(void **state)
{
    jobq_conf *options = jobq_conf_new(JOBQ_SCOPE_HANDLER, 0);

    (void)state;
    assert_ok(jobq_conf_set_int(options, "tries", 2));
    assert_ok(jobq_conf_set_int(options, "backoff", 0));
    start("tries", "1");
    begin("charge");
    throw_error(options);
    end_suspended();
    assert_true(run());
    begin("charge");
    assert_false(throw_error(options));
    run_again();
    begin("charge");
    for (int i = 0; i < 2; i++) {
        assert_int_equal(step.state, JOBQ_STEP_FAILED);
        assert_string_equal(step.error_class, "Declined");
        assert_string_equal(step.error_message, "no funds");
        assert_string_equal(step.error_where, "step \"charge\" at pay.c:1");
        assert_string_equal(step.error_trace, "trace");
        assert_value("402");
        run_again();
        begin("charge");
    }
    jobq_conf_free(options);
}

static void test_nested_step_is_refused(void **state)
{
    jobq_step inner;

    (void)state;
    start(NULL, NULL);
    begin("outer");
    assert_code(jobq_job_sleep(job, "inner", 1, &inner), JOBQ_ESTATE);
    assert_ok(jobq_job_step_done(job, &step, json("1")));
    assert_int_equal(begin("next"), JOBQ_STEP_RUNNING);
}

/* Rule S2. */
static void test_no_step_follows_a_lost_result_that_is_used(void **state)
{
    (void)state;
    start(NULL, NULL);
    begin("charge");
    assert_ok(jobq_job_step_done_without_result(job, &step, "too large"));
    assert_code(jobq_job_step_begin(job, "again", NULL, &step), JOBQ_ESTEPVALUE);
    run_again();
    assert_int_equal(begin("charge"), JOBQ_STEP_DONE);
    assert_code(jobq_job_step_begin(job, "again", NULL, &step), JOBQ_ESTEPVALUE);
    jobq_job_ignore_lost_result(job);
    assert_int_equal(begin("again"), JOBQ_STEP_RUNNING);
}

static void test_step_is_not_retried_after_the_deadline(void **state)
{
    (void)state;
    start("retry_until", "600");
    begin("charge");
    throw_error(NULL);
    run_after_backoff();
    begin("charge");
    assert_false(throw_error(NULL));
}

static void test_retry_reopens_only_the_step_that_ended_the_job(void **state)
{
    (void)state;
    start(NULL, NULL);
    fail_step("ship");
    begin("refund"); /* it may have had its effect, although it is not stored */
    assert_ok(jobq_job_fail(job));
    retry_dead(/* fresh */ false);
    assert_int_equal(begin("ship"), JOBQ_STEP_FAILED);
    assert_int_equal(wait_for(0), JOBQ_STEP_TIMED_OUT);
    assert_ok(jobq_job_fail(job));
    retry_dead(/* fresh */ false);
    assert_int_equal(begin("ship"), JOBQ_STEP_FAILED);
    assert_int_equal(wait_for(HOUR_MS), JOBQ_STEP_SUSPENDED);
}

static int64_t retry_from(const char *name, bool dry_run)
{
    jobq_action action = {.kind = JOBQ_ACTION_RETRY,
                          .ids = (const char *[]){id},
                          .id_count = 1,
                          .step = name,
                          .dry_run = dry_run};
    const int rc = jobq_queue_apply(queue, NULL, &action);

    return rc < 0 ? rc : action.affected;
}

/* Rule S16. */
static void test_retry_is_refused_only_if_a_handled_failure_ended_the_job(void **state)
{
    (void)state;
    start(NULL, NULL);
    fail_step("ship");
    assert_runs("alert", "1");
    jobq_job_set_error(job, NULL, 0, "unrelated", 9, NULL, 0, NULL, 0);
    assert_ok(jobq_job_fail(job));
    retry_dead(/* fresh */ false);
    assert_int_equal(begin("ship"), JOBQ_STEP_FAILED);
    jobq_job_set_error(job, NULL, 0, NULL, 0, step.error_where, strlen(step.error_where), NULL, 0);
    assert_ok(jobq_job_fail(job));
    jobq_action retry = {.kind = JOBQ_ACTION_RETRY, .all = true};
    assert_code(jobq_queue_apply(queue, NULL, &retry), JOBQ_EINCOMPLETE);
    assert_int_equal(retry.affected, 0);
    assert_int_equal(retry_from(NULL, /* dry_run */ false), JOBQ_EINCOMPLETE);
    assert_error_contains("after step \"ship\" failed");
    assert_int_equal(retry_from("ship", /* dry_run */ false), 1);
    assert_true(run());
    assert_runs("ship", "1");
    assert_runs("alert", "1");
}

static void test_retry_from_a_step_discards_the_later_ones(void **state)
{
    (void)state;
    start(NULL, NULL);
    send_signal("7");
    assert_runs("send", "1");
    assert_runs("send", "2");
    assert_int_equal(wait_for(-1), JOBQ_STEP_DONE);
    for (int i = 0; i < JOBQ_ATTACHMENT_MAX_WRITES; i++)
        assert_runs("later", "3");
    assert_int_equal(retry_from("send #1", /* dry_run */ false),
                     JOBQ_EINCOMPLETE); /* it is not dead */
    assert_ok(jobq_job_fail(job));
    assert_int_equal(retry_from("sent", /* dry_run */ false), JOBQ_EINCOMPLETE);
    assert_int_equal(retry_from("send", /* dry_run */ false), JOBQ_EINCOMPLETE);
    assert_error_contains("\"send #2\"");
    assert_int_equal(retry_from("send #1", /* dry_run */ true), 1);
    assert_int_equal(retry_from("send #2", /* dry_run */ false), 1);
    assert_listing("send#0 function done; go#0 wait done; ");
}

/* Rule S15. The lease of each run expires, so only the store counts the crash. */
static void test_progress_renews_the_tries_of_a_rescued_job(void **state)
{
    (void)state;
    start("tries", "2");
    for (int i = 0; i < 5; i++) {
        assert_non_null(job);
        assert_int_equal(jobq_job_get(job, JOBQ_JOB_ATTEMPT), i ? 2 : 1);
        if (i < 4)
            assert_runs(&"abcd"[i], "1");
        run_after_rescue();
    }
    assert_dead("crashed");
}

/* Rule S3. JOBQ_OUTCOME_LEASE_LOST stands for the death of the whole worker. */
static void assert_interruptions_use_tries(jobq_outcome outcome, const char *job_tries, int tries)
{
    jobq_conf *options = jobq_conf_new(JOBQ_SCOPE_HANDLER, 0);
    const bool dies = outcome == JOBQ_OUTCOME_LEASE_LOST;

    assert_ok(jobq_conf_set_int(options, "tries", tries));
    assert_ok(jobq_conf_set_int(options, "backoff", 0));
    start("tries", job_tries);
    for (int i = 0; i < tries; i++) {
        assert_ok(jobq_job_step_begin(job, "ship", options, &step));
        assert_int_equal(step.state, JOBQ_STEP_RUNNING);
        assert_int_equal(step.failures, i);
        if (!dies)
            assert_ok(jobq_job_settle(job, outcome, -1));
        run_after_rescue();
        run_again(); /* as middleware does that finds the dead run's lock */
    }
    assert_ok(jobq_job_step_begin(job, "ship", options, &step));
    assert_int_equal(step.state, JOBQ_STEP_FAILED);
    assert_string_equal(step.error_class, dies ? "crashed" : jobq_outcome_name(outcome));
    assert_int_equal(begin("refund"), JOBQ_STEP_RUNNING);
    assert_int_equal(step.failures, 0);
    assert_ok(jobq_job_done(job));
    jobq_conf_free(options);
}

static void test_every_interruption_uses_one_try_of_the_step(void **state)
{
    static const jobq_outcome outcomes[] = {JOBQ_OUTCOME_TIMED_OUT, JOBQ_OUTCOME_CRASHED,
                                            JOBQ_OUTCOME_EXITED, JOBQ_OUTCOME_STOPPED,
                                            JOBQ_OUTCOME_LEASE_LOST};

    (void)state;
    for (size_t i = 0; i < sizeof(outcomes) / sizeof(*outcomes); i++) {
        assert_interruptions_use_tries(outcomes[i], "1", 1);
        assert_interruptions_use_tries(outcomes[i], "3", 1);
        assert_interruptions_use_tries(outcomes[i], "3", 3);
        assert_interruptions_use_tries(outcomes[i], "1", 12);
    }
}

static void test_interruption_uses_a_try_of_each_concurrent_step(void **state)
{
    (void)state;
    start("tries", "2");
    for (int i = 0; i < 2; i++) {
        jobq_job_allow_overlapping_steps(job);
        assert_int_equal(begin("a"), JOBQ_STEP_RUNNING);
        assert_int_equal(begin("b"), JOBQ_STEP_RUNNING);
        run_after_rescue();
    }
    assert_int_equal(begin("a"), JOBQ_STEP_FAILED);
    assert_int_equal(begin("b"), JOBQ_STEP_FAILED);
}

static void test_max_crashes_ends_a_step_with_unlimited_tries(void **state)
{
    int starts = 0;

    (void)state;
    for (start("tries", "0"); starts < 20 && begin("a") == JOBQ_STEP_RUNNING; starts++)
        run_after_rescue();
    assert_int_equal(starts, 3);
}

static void test_crash_between_steps_does_not_fail_a_step_with_one_try(void **state)
{
    jobq_conf *options = jobq_conf_new(JOBQ_SCOPE_HANDLER, 0);

    (void)state;
    assert_ok(jobq_conf_set_int(options, "tries", 1));
    start(NULL, NULL);
    run_after_rescue();
    assert_ok(jobq_job_step_begin(job, "charge", options, &step));
    assert_int_equal(step.state, JOBQ_STEP_RUNNING);
    jobq_conf_free(options);
}

/* Rule S4. */
static void test_concurrent_wait_fails_the_job(void **state)
{
    (void)state;
    start(NULL, NULL);
    wait_for(-1);
    assert_code(jobq_job_reject_concurrent_wait(job, "second"), JOBQ_EINVAL);
    assert_error_contains("step \"second\" cannot wait");
    end_suspended();
    assert_dead("not_retryable");
}

static void test_stale_worker_cannot_store_a_step(void **state)
{
    jobq_job *stale;
    jobq_step stale_step;

    (void)state;
    start(NULL, NULL);
    begin("a");
    stale = job;
    stale_step = step;
    job = NULL;
    for (int i = 0; i < 100 && !run(); i++) /* until the lease expires and the job is rescued */
        jobq__clock_shift(1000, 1000);
    assert_runs("a", "2");
    assert_code(jobq_job_step_done(stale, &stale_step, json("1")), JOBQ_ELEASE);
    assert_code(jobq_job_step_begin(stale, "b", NULL, &stale_step), JOBQ_ELEASE);
    jobq_job_free(stale);
    run_again();
    assert_stored("a", "2");
}

/* Rule S2. Reported: a restart of the database strands work (dbos-transact-py#804). */
static void test_write_is_repeated_after_a_store_error(void **state)
{
    (void)state;
    start(NULL, NULL);
    scripted_fail(SCRIPTED_ATTACHMENTS, 2, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    scripted_fail_again(SCRIPTED_ATTACHMENTS, 1, SCRIPTED_BEFORE, JOBQ_ECONNECT);
    assert_runs("a", "1");
    send_signal("1");
    send_signal("2");
    scripted_fail(SCRIPTED_ATTACHMENTS, 2, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    wait_for(-1);
    assert_value("1");
    wait_for(-1);
    assert_value("2");
}

static int reject_writes(void *store, jobq_attachments *call)
{
    (void)store;
    (void)call;
    return jobq__error_set(JOBQ_EIO, "the disk is full");
}

static void test_full_store_keeps_earlier_steps(void **state)
{
    const jobq_driver *const driver = queue->store->driver;
    jobq_driver full = *driver;

    (void)state;
    start(NULL, NULL);
    assert_runs("a", "1");
    full.attachments = reject_writes;
    queue->store->driver = &full;
    begin("b");
    assert_code(jobq_job_step_done(job, &step, json("2")), JOBQ_EIO);
    assert_code(jobq_job_sleep(job, "nap", 1000, &step), JOBQ_EIO);
    assert_false(jobq_job_is_suspended(job));
    queue->store->driver = driver;
    run_again();
    assert_stored("a", "1");
    assert_runs("b", "2");
}

static void test_first_try_counts_if_its_end_cannot_be_stored(void **state)
{
    const jobq_driver *const driver = queue->store->driver;
    jobq_driver full = *driver;

    (void)state;
    start("tries", "3");
    begin("ship");
    full.attachments = reject_writes;
    queue->store->driver = &full;
    assert_code(jobq_job_step_done(job, &step, json("2")), JOBQ_EIO);
    queue->store->driver = driver;
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_FAILED, 0));
    assert_true(run());
    assert_int_equal(begin("ship"), JOBQ_STEP_RUNNING);
    assert_int_equal(step.failures, 1);
}

static void test_interrupted_try_counts_if_the_next_run_fails_before_the_step(void **state)
{
    (void)state;
    start("tries", "3");
    begin("ship");
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_STOPPED, -1));
    assert_true(run());
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_FAILED, 0));
    assert_true(run());
    assert_int_equal(begin("ship"), JOBQ_STEP_RUNNING);
    assert_int_equal(step.failures, 1);
}

/* ---- suspension ------------------------------------------------------------------------------ */

/* Rules S4, S6. */
static int (*prompt_attachments)(void *store, jobq_attachments *call);

static int late_attachments(void *store, jobq_attachments *call)
{
    const int rc = prompt_attachments(store, call);

    poll(NULL, 0, 30);
    return rc;
}

static void read_due_time(const jobq_step_info *info, void *due_at_ms)
{
    *(int64_t *)due_at_ms = info->due_at_ms;
}

/* The time in a reply is out of date if the process was frozen before it read the reply. */
static void test_late_reply_does_not_shorten_a_sleep(void **state)
{
    jobq_driver *scripted = (jobq_driver *)(uintptr_t)jobq__store_driver(queue->store);
    int64_t now_ms, due_at_ms = 0;

    (void)state;
    start("tries", "1");
    prompt_attachments = scripted->attachments;
    scripted->attachments = late_attachments;
    scripted->advance_time = NULL; /* like every store that is not in memory */
    assert_runs("first", "1");
    assert_ok(jobq__store_now(queue->store, &now_ms));
    sleep_for(HOUR_MS);
    assert_ok(jobq_queue_steps(queue, id, read_due_time, &due_at_ms));
    assert_true(due_at_ms >= now_ms + HOUR_MS - 3); /* each reading is rounded down */
}

/* Rule F4. */
static void test_sleeping_job_cannot_be_run_now(void **state)
{
    (void)state;
    start("tries", "1");
    sleep_for(HOUR_MS);
    end_suspended();
    assert_int_equal(jobq_test_apply(queue, id, (jobq_action){.kind = JOBQ_ACTION_RETRY}),
                     JOBQ_SKIP_REFUSED);
    assert_error_contains("a step has suspended it");
}

static int slow_attachments(void *store, jobq_attachments *call)
{
    poll(NULL, 0, 100);
    return prompt_attachments(store, call);
}

/* Tests of applications rely on this, even on a machine that is busy. */
static void test_advancing_by_its_duration_ends_a_sleep(void **state)
{
    jobq_driver *scripted = (jobq_driver *)(uintptr_t)jobq__store_driver(queue->store);

    (void)state;
    start("tries", "1");
    prompt_attachments = scripted->attachments;
    scripted->attachments = slow_attachments;
    assert_runs("first", "1");
    scripted->attachments = prompt_attachments;
    sleep_for(HOUR_MS);
    end_suspended();
    advance(HOUR_MS);
    assert_true(run());
    assert_int_equal(sleep_for(HOUR_MS), JOBQ_STEP_DONE);
}

static void test_sleep_uses_no_try_and_keeps_its_due_time(void **state)
{
    (void)state;
    start("tries", "1");
    assert_int_equal(sleep_for(0), JOBQ_STEP_DONE);
    sleep_for(HOUR_MS);
    end_suspended();
    send_signal("1");
    advance(HOUR_MS - MINUTE_MS);
    assert_false(run());
    advance(MINUTE_MS);
    assert_true(run());
    assert_int_equal(sleep_for(HOUR_MS), JOBQ_STEP_DONE);
    assert_int_equal(sleep_for(2 * (int64_t)HOUR_MS), JOBQ_STEP_DONE);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_ATTEMPT), 1);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_RELEASES), 0);
    for (int i = 0; i < JOBQ__COUNTERS; i++)
        if (i != JOBQ__COUNT_PUSHED && i != JOBQ__COUNT_RECEIVED && i != JOBQ__COUNT_LAST_AGE)
            assert_int_equal(queue->counters[i], 0);
}

static void test_no_outcome_overrides_a_suspension(void **state)
{
    (void)state;
    start("tries", "1");
    for (int outcome = 0; outcome < JOBQ_OUTCOMES; outcome++) {
        for (int i = 0; i <= outcome; i++)
            sleep_for(MINUTE_MS);
        assert_int_equal(begin("next"), JOBQ_STEP_SUSPENDED);
        assert_ok(jobq_job_settle(job, (jobq_outcome)outcome, 0));
        assert_false(run());
        advance(MINUTE_MS);
        assert_true(run());
    }
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_SUSPENDED, 0)); /* no step has suspended it */
    assert_dead("attempts_exhausted");
}

static void test_concurrent_step_ends_after_the_suspension(void **state)
{
    jobq_step running;

    (void)state;
    start(NULL, NULL);
    jobq_job_allow_overlapping_steps(job);
    begin("slow");
    running = step;
    wait_for(-1);
    assert_ok(jobq_job_step_done(job, &running, json("1")));
    end_suspended();
    assert_false(run());
    send_signal("2");
    assert_true(run());
    assert_stored("slow", "1");
}

/* Rule S6. */
static void test_deadlines_do_not_end_a_suspended_job(void **state)
{
    (void)state;
    start("expires", "60");
    sleep_for(HOUR_MS);
    end_suspended();
    advance(HOUR_MS);
    assert_true(run());
    assert_ok(jobq_job_done(job));

    start("retry_until", "60");
    assert_ok(jobq_job_retry(job, 0));
    assert_true(run());
    sleep_for(HOUR_MS);
    end_suspended();
    advance(HOUR_MS);
    assert_true(run());
    assert_ok(jobq_job_release(job, 0));
    assert_dead("deadline_passed");
}

/* Rules S5, S9. */
static void test_cancelled_job_keeps_its_steps_for_a_retry(void **state)
{
    (void)state;
    start(NULL, NULL);
    assert_runs("a", "1");
    wait_for(-1);
    assert_in_range(jobq_test_cancel(queue, id, /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    end_suspended();
    assert_false(run());
    assert_dead("cancelled");
    retry_dead(/* fresh */ false);
    assert_stored("a", "1");
    wait_for(-1);
    end_suspended();
    assert_in_range(jobq_test_cancel(queue, id, /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    send_signal("2");
    assert_dead("cancelled");
    retry_dead(/* fresh */ false);
    assert_int_equal(wait_for(-1), JOBQ_STEP_DONE);
}

static void test_cancelled_job_stops_at_its_next_step(void **state)
{
    (void)state;
    start(NULL, NULL);
    assert_in_range(jobq_test_cancel(queue, id, /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    wait_until(jobq_job_is_cancelled(job));
    begin("a");
    end_suspended();
    assert_dead("cancelled");
}

static void test_paused_queue_does_not_continue_a_job(void **state)
{
    (void)state;
    start(NULL, NULL);
    assert_ok(jobq_queue_pause(queue, "q", 1, 0));
    assert_runs("a", "1");
    wait_for(-1);
    end_suspended();
    send_signal("1");
    assert_false(run());
    assert_ok(jobq_queue_resume(queue, "q", 1));
    advance(MINUTE_MS);
    assert_true(run());
}

static void suspend_first_of_two(const char *limit)
{
    assert_ok(try_limit(queue, "q", "g", limit));
    start("group", "g");
    push(queue, "second", "group", "g", NULL);
    wait_for(-1);
    end_suspended();
}

/* Rule S4. */
static void test_suspended_job_frees_its_slot(void **state)
{
    (void)state;
    suspend_first_of_two("concurrency=1");
    assert_true(run());
    send_signal("1");
    assert_null(reserve(queue));
    assert_ok(jobq_job_done(job));
    assert_true(run());
    assert_string_equal(jobq_job_id(job), id);
}

static void test_suspended_job_holds_up_its_ordered_group(void **state)
{
    (void)state;
    suspend_first_of_two("ordered=true");
    assert_false(run());
    send_signal("1");
    assert_true(run());
    assert_string_equal(jobq_job_id(job), id);
    assert_ok(jobq_job_done(job));
    assert_true(run());
}

/* Rule S10. */
static void test_chain_waits_for_a_suspended_member(void **state)
{
    jobq_flow *flow;

    (void)state;
    assert_ok(jobq_flow_new(queue, JOBQ_FLOW_CHAIN, NULL, &flow));
    for (int i = 0; i < 2; i++) {
        jobq_message *m = message(i ? "second" : "first", NULL, NULL);

        assert_ok(jobq_flow_add(flow, m, NULL, NULL, 0));
        jobq_message_free(m);
    }
    assert_ok(jobq_flow_commit(flow));
    assert_true(run());
    sleep_for(HOUR_MS);
    end_suspended();
    assert_false(run());
    advance(HOUR_MS);
    assert_true(run());
    assert_int_equal(sleep_for(HOUR_MS), JOBQ_STEP_DONE);
    assert_ok(jobq_job_done(job));
    assert_true(run());
    strcpy(id, jobq_job_id(job));
    assert_string_equal(jobq_job_name(job, NULL), "second");
    wait_for(-1);
    end_suspended();
    assert_in_range(jobq_test_cancel(queue, jobq_flow_id(flow), /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    assert_false(run());
    assert_dead("cancelled"); /* it has started, so it is not deleted */
    jobq_flow_free(flow);
}

/* ---- signals --------------------------------------------------------------------------------- */

/* Rule S7. Reported: a signal sent just before the wait is missed (inngest#1433). */
static void test_signal_is_taken_whenever_it_arrives(void **state)
{
    (void)state;
    push(queue, "a", NULL, NULL, id);
    send_signal("1"); /* before the run */
    assert_true(run());
    wait_for(-1);
    assert_value("1");
    send_signal("2"); /* after the run has read its steps */
    wait_for(-1);
    assert_value("2");
    wait_for(-1);
    send_signal("3"); /* before the suspension is stored */
    end_suspended();
    assert_true(run());
    for (int i = 0; i < 3; i++)
        assert_int_equal(wait_for(-1), JOBQ_STEP_DONE);
    assert_value("3");
    wait_for(-1);
    end_suspended();
    assert_ok(jobq_queue_signal(queue, id, "other", json("0"), NULL));
    assert_false(run());
    send_signal("4"); /* during the wait */
    assert_true(run());
    for (int i = 0; i < 4; i++)
        assert_int_equal(wait_for(-1), JOBQ_STEP_DONE);
    assert_value("4");
}

/* Rule S7. Reported: a timeout is not stored, so a replay waits or invents a signal (absurd#96). */
static void test_timeout_is_stored(void **state)
{
    (void)state;
    start(NULL, NULL);
    wait_for(MINUTE_MS);
    end_suspended();
    advance(MINUTE_MS);
    assert_true(run());
    assert_int_equal(wait_for(MINUTE_MS), JOBQ_STEP_TIMED_OUT);
    assert_ok(jobq_job_retry(job, HOUR_MS));
    send_signal("null");
    assert_false(run());
    advance(HOUR_MS);
    assert_true(run());
    assert_int_equal(wait_for(MINUTE_MS), JOBQ_STEP_TIMED_OUT);
    assert_int_equal(wait_for(0), JOBQ_STEP_DONE);
    assert_value("null");
    assert_int_equal(wait_for(0), JOBQ_STEP_TIMED_OUT);
}

/* Returns the name of the signal, or else of the step's state. */
static const char *wait_for_answer(int64_t timeout_ms)
{
    static const char *const names[] = {"yes", "no"};
    size_t index = 0;

    assert_ok(jobq_job_wait_for_any(job, names, 2, timeout_ms, &step, &index));
    return step.state == JOBQ_STEP_DONE ? names[index] : jobq_step_state_name(step.state);
}

/* Rule S7. */
static void test_wait_takes_the_first_of_several_signals(void **state)
{
    (void)state;
    start(NULL, NULL);
    assert_string_equal(wait_for_answer(0), "timed_out");
    send_signal("0");
    assert_ok(jobq_queue_signal(queue, id, "no", json("1"), NULL));
    assert_ok(jobq_queue_signal(queue, id, "yes", json("2"), NULL));
    assert_string_equal(wait_for_answer(0), "no");
    assert_string_equal(wait_for_answer(0), "yes");
    assert_string_equal(wait_for_answer(-1), "suspended");
    end_suspended();
    assert_false(run());
    assert_ok(jobq_queue_signal(queue, id, "no", json("3"), NULL));
    assert_true(run());
    assert_string_equal(wait_for_answer(0), "timed_out");
    assert_code(jobq_job_wait_for_any(job, (const char *[]){"yes"}, 1, 0, &step, NULL),
                JOBQ_EINVAL);
    assert_error_contains("took the signal \"no\"");
    assert_string_equal(wait_for_answer(0), "yes");
    assert_string_equal(wait_for_answer(-1), "no");
    assert_value("3");
}

/* Rule S7. */
static void test_signal_with_a_key_is_stored_once(void **state)
{
    (void)state;
    start(NULL, NULL);
    assert_ok(jobq_queue_signal(queue, id, "go", json("1"), "a"));
    assert_int_equal(wait_for(0), JOBQ_STEP_DONE);
    assert_ok(jobq_queue_signal(queue, id, "go", json("2"), "a"));
    assert_ok(jobq_queue_signal(queue, id, "go", json("3"), "b"));
    assert_int_equal(wait_for(0), JOBQ_STEP_DONE);
    assert_value("3");
    assert_code(jobq_queue_signal(queue, id, "go", json("4"), ""), JOBQ_EINVAL);
}

/* Metrics and the long-wait check measure from the time at which a job became available. */
static void test_wait_time_counts_from_the_signal(void **state)
{
    (void)state;
    start(NULL, NULL);
    wait_for(-1);
    end_suspended();
    advance(HOUR_MS);
    send_signal("1");
    assert_in_range(number_of(JOBQ_INFO_AVAILABLE_AT_MS) - number_of(JOBQ_INFO_ENQUEUED_AT_MS),
                    HOUR_MS, HOUR_MS + MINUTE_MS);
}

static void test_signal_needs_an_unfinished_job(void **state)
{
    (void)state;
    assert_code(jobq_queue_signal(queue, "missing", "go", json("1"), NULL), JOBQ_ENOTFOUND);
    assert_error_contains("job \"missing\" does not exist");
    start("track", "true");
    assert_runs("a", "1");
    assert_ok(jobq_job_done(job));
    assert_code(jobq_queue_signal(queue, id, "go", json("1"), NULL), JOBQ_ENOTFOUND);
    assert_error_contains("is done");
    assert_listing("a#0 function done; ");
}

/* ---- bounds, damage and listing -------------------------------------------------------------- */

/* Rule S8. */
static void test_number_of_steps_and_signals_is_bounded(void **state)
{
    (void)state;
    start(NULL, NULL);
    for (int i = 0; i < JOBQ__UNUSED_SIGNALS_MAX; i++)
        send_signal("1");
    assert_code(jobq_queue_signal(queue, id, "other", json("1"), NULL), JOBQ_ELIMIT);
    wait_for(-1);
    send_signal("1");
    for (int i = 1; i < JOBQ__STEPS_MAX; i++)
        assert_runs("a", "1");
    assert_code(jobq_job_step_begin(job, "b", NULL, &step), JOBQ_ELIMIT);
    assert_error_contains("has 10000 steps");
    run_again();
    assert_stored("a", "1");
}

static void test_size_of_steps_is_bounded(void **state)
{
    enum { SIZE = 1 << 20 };
    static char text[SIZE + 2];

    (void)state;
    memset(text, ' ', SIZE);
    text[SIZE] = '1';
    start(NULL, NULL);
    begin("loop");
    assert_code(jobq_job_step_done(job, &step, json(text)), JOBQ_ELIMIT);
    assert_error_contains("step \"loop\" has 1048577 bytes, max_payload allows 1048576");
    for (int i = 0; i < 10; i++) /* each checkpoint replaces the previous one */
        assert_ok(jobq_job_step_checkpoint(job, &step, json(text + 1)));
    for (int i = 0; i < 6; i++)
        assert_runs("a", text + 1);
    begin("a");
    assert_code(jobq_job_step_done(job, &step, json(text + 1)), JOBQ_ELIMIT);
    assert_ok(jobq_job_step_done(job, &step, json("1")));
}

static void damage(char letter, const char *name)
{
    jobq__step_key key;
    const jobq_kv write = {jobq__step_key_make(&key, letter, name, 0), jobq__slice_text("damaged")};
    jobq_attachments call = {.queue = jobq__slice_text("q"),
                             .id = jobq__slice_text(id),
                             .writes = &write,
                             .write_count = 1,
                             .out = &queue->batch};

    assert_ok(jobq__store_attachments(queue->store, &call));
}

/* Rule S9. */
static void test_fresh_retry_recovers_from_a_damaged_record(void **state)
{
    (void)state;
    start(NULL, NULL);
    assert_runs("a", "1");
    damage(JOBQ__KEY_STEP, "b");
    damage(JOBQ__KEY_SIGNAL, "go");
    run_again();
    assert_stored("a", "1");
    assert_code(jobq_job_step_begin(job, "b", NULL, &step), JOBQ_EPAYLOAD);
    assert_error_contains("step \"b\"");
    assert_error_contains("retry --fresh");
    assert_code(jobq_job_wait_for_any(job, (const char *[]){"go"}, 1, -1, &step, NULL),
                JOBQ_EPAYLOAD);
    assert_listing("b#0 function failed; go#0 signal failed; a#0 function done; ");
    assert_ok(jobq_job_fail(job));
    retry_dead(/* fresh */ true);
    assert_listing("");
    assert_runs("b", "2");
}

static void test_steps_are_listed_in_order(void **state)
{
    (void)state;
    start(NULL, NULL);
    assert_runs("z", "1");
    assert_runs("a", "1");
    assert_runs("z", "1");
    sleep_for(MINUTE_MS);
    end_suspended();
    assert_listing("z#0 function done; a#0 function done; z#1 function done; "
                   "nap#0 sleep suspended; ");
    advance(MINUTE_MS);
    send_signal("1");
    assert_listing("z#0 function done; a#0 function done; z#1 function done; nap#0 sleep done; "
                   "go#0 signal done; ");
}

/* ---- lists of suspended jobs (rule F7) ------------------------------------------------------- */

static void start_waiting(size_t name_count)
{
    const char *const names[] = {"approved", "declined"};

    start(NULL, NULL);
    assert_ok(jobq_job_wait_for_any(job, names, name_count, -1, &step, NULL));
    end_suspended();
}

/* Lists the jobs, and returns how often that has read a job's steps, or an error code. */
static int count_step_reads(const char *signal, bool omits_waits)
{
    const jobq_filter filter = {.size = sizeof(filter), .signal = signal};
    const int before = scripted_count(SCRIPTED_ATTACHMENTS);
    jobq_scan *scan;
    int rc;

    assert_ok(
        jobq_scan_start(queue, &filter, &(jobq_scan_options){.omits_waits = omits_waits}, &scan));
    while (jobq_scan_next(scan))
        continue;
    rc = jobq_scan_finish(scan, NULL);
    return rc < 0 ? rc : scripted_count(SCRIPTED_ATTACHMENTS) - before;
}

static void test_list_reads_steps_only_for_an_ambiguous_key(void **state)
{
    (void)state;
    push(queue, "a", "delay", "3600", id);
    start_waiting(1);
    assert_int_equal(count_step_reads(NULL, /* omits_waits */ false), 0);

    start(NULL, NULL);
    assert_ok(jobq_job_sleep(job, "later", HOUR_MS, &step));
    end_suspended();
    assert_int_equal(count_step_reads(NULL, /* omits_waits */ false), 1);
    assert_int_equal(count_step_reads("approved", /* omits_waits */ false), 0);

    start_waiting(2);
    assert_int_equal(count_step_reads("approved", /* omits_waits */ false), 1);
    assert_int_equal(count_step_reads(NULL, /* omits_waits */ true), 0);
}

static void test_list_fails_if_the_steps_cannot_be_read(void **state)
{
    (void)state;
    start_waiting(2);
    scripted_fail(SCRIPTED_ATTACHMENTS, 1, SCRIPTED_BEFORE, JOBQ_EIO);
    assert_int_equal(count_step_reads("approved", /* omits_waits */ false), JOBQ_EIO);
    scripted_fail(SCRIPTED_ATTACHMENTS, 1, SCRIPTED_BEFORE, JOBQ_EIO);
    assert_int_equal(count_step_reads(NULL, /* omits_waits */ false), JOBQ_EIO);
}

static void test_actions_refuse_the_filter_signal(void **state)
{
    const jobq_filter filter = {.size = sizeof(filter), .state = "delayed", .signal = "other"};

    (void)state;
    start_waiting(1);
    for (int kind = JOBQ_ACTION_CANCEL; kind <= JOBQ_ACTION_MOVE; kind++) {
        jobq_action action = {.kind = (jobq_action_kind)kind, .to = "slow"};

        assert_int_equal(jobq_queue_apply(queue, &filter, &action), JOBQ_EINVAL);
        assert_non_null(strstr(jobq_error_message(jobq_error_last()), "signal only lists"));
    }
}

/* ---- previews (rule S22) --------------------------------------------------------------------- */

static void copy_preview(jobq_step_value value, void *text)
{
    jobq__buf_add(text, value.body, value.n);
}

/* `expected` is NULL for no preview. */
static void assert_preview(const char *expected)
{
    jobq__buf text = {0};

    assert_int_equal(jobq_queue_preview(queue, id, copy_preview, &text), expected != NULL);
    if (expected)
        assert_string_equal(jobq__buf_text(&text), expected);
    jobq__buf_free(&text);
}

static int try_preview_after(int64_t ms, const char *value)
{
    jobq__clock_shift(ms, ms);
    return jobq_job_step_preview(job, &step, json(value));
}

static void preview(const char *value)
{
    assert_int_equal(try_preview_after(100, value), 1);
}

static bool is_preview_stored(void)
{
    jobq_batch memory = {0};
    jobq_attachments all = {
        .queue = jobq__slice_text("q"), .id = jobq__slice_text(id), .read = true, .out = &memory};
    bool is_stored = false;

    assert_ok(jobq__store_attachments(queue->store, &all));
    for (size_t i = 0; i < all.item_count; i++)
        is_stored |= jobq__slice_equal(all.items[i].key, jobq__slice_text(JOBQ__PREVIEW_KEY));
    jobq__batch_free(&memory);
    return is_stored;
}

static void test_preview_lasts_until_its_step_ends(void **state)
{
    (void)state;
    start(NULL, NULL);
    begin("reply");
    assert_preview(NULL);
    preview("1");
    preview("12");
    assert_listing("");
    assert_ok(jobq_job_step_checkpoint(job, &step, json("7")));
    assert_preview("12");
    assert_ok(jobq_job_step_done(job, &step, json("123")));
    assert_false(is_preview_stored());
    assert_code(try_preview_after(100, "1234"), JOBQ_EINVAL);
    assert_ok(jobq_job_done(job));
    assert_code(jobq_queue_preview(queue, id, copy_preview, NULL), JOBQ_ENOTFOUND);
}

static void test_preview_renews_no_try_and_is_no_cursor(void **state)
{
    int tries = 0;

    (void)state;
    start("tries", "3");
    while (begin("reply") == JOBQ_STEP_RUNNING && ++tries < 10) {
        assert_null(step.value.body);
        preview(tries % 2 ? "1" : "2");
        throw_error(NULL);
        assert_false(is_preview_stored());
        assert_ok(jobq_job_done(job));
        advance(HOUR_MS);
        assert_true(run());
    }
    assert_int_equal(tries, 3);
}

static void test_preview_within_100_ms_is_dropped(void **state)
{
    int calls;

    (void)state;
    start(NULL, NULL);
    begin("search");
    assert_int_equal(try_preview_after(0, "1"), 1);
    calls = scripted_count(SCRIPTED_ATTACHMENTS);
    assert_int_equal(try_preview_after(99, "2"), 0);
    assert_false(jobq_job_is_preview_due(job));
    assert_int_equal(scripted_count(SCRIPTED_ATTACHMENTS), calls);
    assert_preview("1");
    assert_int_equal(try_preview_after(1, "3"), 1);

    assert_ok(jobq_job_step_done(job, &step, json("0")));
    begin("reply");
    assert_int_equal(try_preview_after(0, "4"), 1);
}

static void test_preview_with_a_lost_reply_is_not_repeated_but_deleted(void **state)
{
    int calls;

    (void)state;
    start(NULL, NULL);
    begin("reply");
    scripted_fail(SCRIPTED_ATTACHMENTS, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    calls = scripted_count(SCRIPTED_ATTACHMENTS);
    assert_code(try_preview_after(0, "1"), JOBQ_EUNKNOWN);
    assert_int_equal(scripted_count(SCRIPTED_ATTACHMENTS), calls + 1);
    assert_true(is_preview_stored());
    assert_ok(jobq_job_step_done(job, &step, json("12")));
    assert_false(is_preview_stored());
}

static int time_out_after_a_second(void *store, jobq_attachments *call)
{
    (void)store, (void)call;
    jobq__clock_shift(1000, 1000);
    return jobq__error_set(JOBQ_ECONNECT, "no reply");
}

static void test_slow_failure_pauses_previews_ten_times_as_long(void **state)
{
    const jobq_driver *working = queue->store->driver;
    jobq_driver stopped = *working;

    (void)state;
    start(NULL, NULL);
    begin("reply");
    stopped.attachments = time_out_after_a_second;
    queue->store->driver = &stopped;
    assert_code(try_preview_after(0, "1"), JOBQ_ECONNECT);
    queue->store->driver = working;
    assert_int_equal(try_preview_after(9999, "2"), 0);
    assert_int_equal(try_preview_after(1, "3"), 1);
}

static void test_preview_of_a_crashed_run_is_hidden_and_then_deleted(void **state)
{
    (void)state;
    start(NULL, NULL);
    begin("reply");
    preview("1");
    run_after_rescue();
    assert_preview(NULL);
    assert_int_equal(begin("reply"), JOBQ_STEP_RUNNING);
    assert_int_equal(step.failures, 1);
    assert_null(step.value.body);
    assert_false(is_preview_stored());
}

static void test_job_that_is_not_running_has_no_preview(void **state)
{
    (void)state;
    start(NULL, NULL);
    begin("reply");
    preview("1");
    assert_ok(jobq_job_fail(job));
    assert_preview(NULL);
    retry_dead(/* fresh */ false);
    assert_preview(NULL);
}

static void test_run_that_has_lost_its_job_cannot_store_a_preview(void **state)
{
    jobq_job *stale;

    (void)state;
    start(NULL, NULL);
    begin("reply");
    stale = job;
    job = NULL;
    run_after_rescue();
    assert_code(jobq_job_step_preview(stale, &step, json("1")), JOBQ_ELEASE);
    jobq_job_free(stale);
    assert_false(is_preview_stored());
}

static void test_preview_does_not_count_towards_the_size_of_steps(void **state)
{
    enum { SIZE = 1 << 20 };
    static char text[SIZE + 2];

    (void)state;
    memset(text, ' ', SIZE);
    text[SIZE] = '1';
    start(NULL, NULL);
    for (int i = 0; i < 6; i++)
        assert_runs("a", text + 1);
    begin("reply");
    assert_code(try_preview_after(0, text), JOBQ_ELIMIT);
    preview(text + 1);
    run_again();
    assert_runs("reply", text + 1);
}

static void test_concurrent_step_deletes_only_its_own_preview(void **state)
{
    jobq_step first;

    (void)state;
    start(NULL, NULL);
    jobq_job_allow_overlapping_steps(job);
    begin("first");
    preview("1");
    first = step;
    begin("second");
    preview("2");
    assert_ok(jobq_job_step_done(job, &first, json("0")));
    assert_preview("2");
}

static void test_preview_after_the_suspension_keeps_the_wait(void **state)
{
    jobq_step running;

    (void)state;
    start(NULL, NULL);
    jobq_job_allow_overlapping_steps(job);
    begin("slow");
    running = step;
    wait_for(-1);
    assert_int_equal(jobq_job_step_preview(job, &running, json("1")), 1);
    end_suspended();
    assert_false(run());
    send_signal("2");
    assert_true(run());
}

#define STEP_TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STEP_TEST(test_replay_returns_the_same_value),
        STEP_TEST(test_run_reads_once_and_writes_once_per_step),
        STEP_TEST(test_changed_code_continues),
        STEP_TEST(test_name_of_another_kind_is_rejected),
        STEP_TEST(test_invalid_arguments_are_rejected),
        STEP_TEST(test_retry_continues_from_the_checkpoint),
        STEP_TEST(test_every_run_sees_the_last_failure),
        STEP_TEST(test_nested_step_is_refused),
        STEP_TEST(test_no_step_follows_a_lost_result_that_is_used),
        STEP_TEST(test_step_is_not_retried_after_the_deadline),
        STEP_TEST(test_retry_reopens_only_the_step_that_ended_the_job),
        STEP_TEST(test_progress_renews_the_tries_of_a_rescued_job),
        STEP_TEST(test_every_interruption_uses_one_try_of_the_step),
        STEP_TEST(test_interruption_uses_a_try_of_each_concurrent_step),
        STEP_TEST(test_max_crashes_ends_a_step_with_unlimited_tries),
        STEP_TEST(test_crash_between_steps_does_not_fail_a_step_with_one_try),
        STEP_TEST(test_retry_is_refused_only_if_a_handled_failure_ended_the_job),
        STEP_TEST(test_retry_from_a_step_discards_the_later_ones),
        STEP_TEST(test_concurrent_wait_fails_the_job),
        STEP_TEST(test_stale_worker_cannot_store_a_step),
        STEP_TEST(test_write_is_repeated_after_a_store_error),
        STEP_TEST(test_full_store_keeps_earlier_steps),
        STEP_TEST(test_first_try_counts_if_its_end_cannot_be_stored),
        STEP_TEST(test_interrupted_try_counts_if_the_next_run_fails_before_the_step),
        STEP_TEST(test_late_reply_does_not_shorten_a_sleep),
        STEP_TEST(test_sleeping_job_cannot_be_run_now),
        STEP_TEST(test_advancing_by_its_duration_ends_a_sleep),
        STEP_TEST(test_sleep_uses_no_try_and_keeps_its_due_time),
        STEP_TEST(test_no_outcome_overrides_a_suspension),
        STEP_TEST(test_concurrent_step_ends_after_the_suspension),
        STEP_TEST(test_deadlines_do_not_end_a_suspended_job),
        STEP_TEST(test_cancelled_job_keeps_its_steps_for_a_retry),
        STEP_TEST(test_cancelled_job_stops_at_its_next_step),
        STEP_TEST(test_paused_queue_does_not_continue_a_job),
        STEP_TEST(test_suspended_job_frees_its_slot),
        STEP_TEST(test_suspended_job_holds_up_its_ordered_group),
        STEP_TEST(test_chain_waits_for_a_suspended_member),
        STEP_TEST(test_signal_is_taken_whenever_it_arrives),
        STEP_TEST(test_timeout_is_stored),
        STEP_TEST(test_wait_takes_the_first_of_several_signals),
        STEP_TEST(test_signal_with_a_key_is_stored_once),
        STEP_TEST(test_wait_time_counts_from_the_signal),
        STEP_TEST(test_signal_needs_an_unfinished_job),
        STEP_TEST(test_number_of_steps_and_signals_is_bounded),
        STEP_TEST(test_size_of_steps_is_bounded),
        STEP_TEST(test_fresh_retry_recovers_from_a_damaged_record),
        STEP_TEST(test_steps_are_listed_in_order),
        STEP_TEST(test_list_reads_steps_only_for_an_ambiguous_key),
        STEP_TEST(test_list_fails_if_the_steps_cannot_be_read),
        STEP_TEST(test_actions_refuse_the_filter_signal),
        STEP_TEST(test_preview_lasts_until_its_step_ends),
        STEP_TEST(test_preview_renews_no_try_and_is_no_cursor),
        STEP_TEST(test_preview_within_100_ms_is_dropped),
        STEP_TEST(test_preview_with_a_lost_reply_is_not_repeated_but_deleted),
        STEP_TEST(test_slow_failure_pauses_previews_ten_times_as_long),
        STEP_TEST(test_preview_of_a_crashed_run_is_hidden_and_then_deleted),
        STEP_TEST(test_job_that_is_not_running_has_no_preview),
        STEP_TEST(test_run_that_has_lost_its_job_cannot_store_a_preview),
        STEP_TEST(test_preview_does_not_count_towards_the_size_of_steps),
        STEP_TEST(test_concurrent_step_deletes_only_its_own_preview),
        STEP_TEST(test_preview_after_the_suspension_keeps_the_wait),
    };

    jobq__clock_freeze(true);
    return cmocka_run_group_tests_name("orchestration/steps", tests, NULL, NULL);
}
