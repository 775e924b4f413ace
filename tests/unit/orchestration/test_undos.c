/* SPDX-License-Identifier: MIT
 *
 * Undos, in jobs from jobq_queue_reserve on the memory store (rules S17, S18, S19, S20, S21).
 *
 * A handler is a string with a character for each step:
 *
 *     a-f  a function with an undo       n  a function without one     .  a commit
 *     k    a call with an undo           w  a wait for a signal        !  a bug
 *     #    a call of fail()
 *     l    a call without one
 *
 * The trace has the letter of each function that starts, and the capital letter for its undo.
 */
#include "config/settings.h"
#include "harness/actions.h"
#include "unit/core/store.h"
#include <jobqueue/sys/attempt.h>

#include <ctype.h>
#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/worker.h>

#include "core/queue.h"
#include "driver/store/store.h"
#include "util/error.h"

enum { HOUR_MS = 3600000, LETTERS = 128 };

static jobq_queue *queue;
static char id[JOBQ_ID_SIZE], trace[256], keys[LETTERS][JOBQ_STEP_KEY_SIZE];
static const char *handler, *child_handler, *failing;
static void (*during_function)(char letter);
static void (*after_next_read)(void);
static const jobq_driver *real;
static int writes, lost_write; /* the reply to that write is lost; 0 = none */

static int attachments(void *store, jobq_attachments *call)
{
    const int rc = real->attachments(store, call);
    void (*interference)(void) = call->read ? after_next_read : NULL;

    if (interference) {
        after_next_read = NULL;
        interference();
    }
    return call->write_count > 0 && ++writes == lost_write ? jobq__error_nomem() : rc;
}

static int set_up(void **state)
{
    static jobq_driver wrapper;
    const int rc = open_memory(state);

    queue = *state;
    real = jobq__store_driver(queue->store);
    wrapper = *real;
    wrapper.attachments = attachments;
    queue->store->driver = &wrapper;
    trace[0] = '\0';
    failing = "";
    during_function = NULL;
    writes = lost_write = 0;
    return rc;
}

/* ---- the handler ----------------------------------------------------------------------------- */

static int run_function(jobq_job *job, char letter, jobq_step *step)
{
    if (step->state == JOBQ_STEP_UNDO)
        letter = (char)toupper(letter);
    else if (step->state != JOBQ_STEP_RUNNING)
        return 0;
    strncat(trace, &letter, 1);
    assert_ok(jobq_job_step_key(job, step, keys[(int)letter]));
    if (during_function)
        during_function(letter);
    if (strchr(failing, letter))
        return jobq_job_step_failed(job, step,
                                    &(jobq_exception){.message = jobq__slice_text("refused")},
                                    (jobq_step_value){0}, NULL);
    return jobq_job_step_done(job, step, (jobq_step_value){0});
}

static int call_child(jobq_job *job, bool has_undo, jobq_step *step)
{
    jobq_message *m = jobq_message_new();
    const jobq_call call = {.messages = &m, .count = 1, .timeout_ms = -1, .has_undo = has_undo};
    jobq_step child;
    int rc;

    assert_ok(jobq_message_set_name(m, "child", 5));
    assert_ok(jobq_conf_set(jobq_message_options(m), "tries", "1", 1));
    rc = jobq_job_call(job, "k", &call, step, &child);
    jobq_message_free(m);
    return rc;
}

static int run_step(jobq_job *job, char letter, jobq_step *step)
{
    const char *name = (char[]){letter, '\0'};
    int rc;

    if (letter == '.')
        return jobq_job_commit(job, step);
    if (letter == 'w')
        return jobq_job_wait_for_any(job, &name, 1, /* no timeout */ -1, step, NULL);
    if (letter == 'k' || letter == 'l')
        rc = call_child(job, letter == 'k', step);
    else if (letter == 'n')
        rc = jobq_job_step_begin(job, name, NULL, step);
    else
        rc = jobq_job_step_begin_with_undo(job, name, NULL, step);
    return rc < 0 ? rc : run_function(job, letter, step);
}

static jobq_outcome handle(jobq_job *job)
{
    const char *next = strcmp(jobq_job_id(job), id) == 0 ? handler : child_handler;
    jobq_exception uncaught = {.traits = JOBQ_EXCEPTION_FROM_STEP | JOBQ_EXCEPTION_NOT_RETRYABLE};
    jobq_step step = {.state = JOBQ_STEP_DONE};
    jobq_decision decision;

    for (; *next && step.state == JOBQ_STEP_DONE; next++) {
        if (*next == '#')
            return JOBQ_OUTCOME_FAILED_BY_HANDLER;
        if (*next == '!')
            return JOBQ_OUTCOME_NOT_RETRYABLE;
        if (run_step(job, *next, &step) < 0)
            return JOBQ_OUTCOME_RELEASED;
    }
    if (step.state != JOBQ_STEP_FAILED || jobq_job_is_suspended(job))
        return JOBQ_OUTCOME_DONE;
    uncaught.message = jobq__slice_text(step.error_message);
    jobq_attempt_decide(job, &uncaught, &decision);
    return decision.outcome;
}

/* ---- helpers --------------------------------------------------------------------------------- */

static void run_ready_jobs(void)
{
    for (jobq_job *job; (job = reserve(queue)) != NULL; jobq_job_free(job)) {
        const jobq_outcome outcome = handle(job);

        if (jobq_job_settle(job, outcome, -1) < 0)
            assert_ok(jobq_job_settle(job, outcome, -1));
    }
}

static void work(void)
{
    trace[0] = '\0';
    for (int i = 0; i < 10; i++) {
        run_ready_jobs();
        assert_ok(jobq_queue_advance_time(queue, HOUR_MS));
    }
}

static void start(const char *steps, const char *failing_functions)
{
    handler = steps;
    failing = failing_functions;
    push(queue, "saga", "tries", "2", id);
    work();
}

static void assert_dead(const char *expected_trace, const char *reason)
{
    jobq_info *info;

    assert_string_equal(trace, expected_trace);
    assert_ok(jobq_queue_find(queue, id, strlen(id), &info));
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_STATE), JOBQ_DEAD);
    assert_string_equal(jobq_info_text(info, JOBQ_INFO_REASON, NULL), reason);
    jobq_info_free(info);
}

static void assert_done(const char *expected_trace)
{
    jobq_info *info;

    assert_string_equal(trace, expected_trace);
    assert_int_equal(jobq_queue_find(queue, id, strlen(id), &info), JOBQ_ENOTFOUND);
}

static int64_t try_retry(const char *step, bool fresh)
{
    return jobq_test_count_changed(
        queue, id, "dead", (jobq_action){.kind = JOBQ_ACTION_RETRY, .step = step, .fresh = fresh});
}

static void retry(const char *failing_functions, const char *step, bool fresh)
{
    failing = failing_functions;
    assert_int_equal(try_retry(step, fresh), 1);
    work();
}

static void cancel(void)
{
    assert_int_equal(jobq_test_cancel(queue, id, /* hard */ false), JOBQ_JOB_REQUESTED);
}

/* ---- giving up ------------------------------------------------------------------------------- */

static void test_undos_run_newest_first_including_the_failed_step(void **state)
{
    (void)state;
    start("anbcd", "c");
    assert_dead("anbccCBA", "not_retryable");
    assert_string_equal(keys['c'], keys['C']);
    assert_string_not_equal(keys['a'], keys['b']);
}

static void test_failing_a_job_runs_its_undos(void **state)
{
    (void)state;
    start("ab#", "");
    assert_dead("abBA", "failed_by_handler");
}

static void test_only_a_step_with_an_undo_costs_a_second_write(void **state)
{
    (void)state;
    start("nan", "");
    assert_int_equal(writes, 4);
}

static void test_steps_before_a_commit_are_neither_undone_nor_repeated(void **state)
{
    (void)state;
    start("a.bn", "n");
    assert_dead("abnnB", "not_retryable");
    retry("", NULL, /* fresh */ false);
    assert_done("bn");
}

static void test_bug_undoes_nothing_until_the_dead_job_is_cancelled(void **state)
{
    (void)state;
    start("ab!c", "");
    assert_dead("ab", "not_retryable");
    cancel();
    work();
    assert_dead("BA", "cancelled");
}

static void test_retention_spares_a_job_with_pending_undos(void **state)
{
    (void)state;
    queue->conf->s.keep_dead_ms = 1000;
    start("a!", "");
    assert_ok(jobq_test_purge_expired(queue));
    assert_dead("a", "not_retryable");
}

static void test_lost_reply_to_any_write_loses_no_undo(void **state)
{
    (void)state;
    for (lost_write = 1; lost_write == 1 || lost_write <= writes; lost_write++) {
        writes = 0;
        start("abn", "n");
        assert_dead("abnnBA", "not_retryable");
        retry("", NULL, /* fresh */ false);
        assert_done("abn");
    }
}

/* ---- changed handlers ------------------------------------------------------------------------ */

static void test_handler_that_skips_its_steps_does_not_complete(void **state)
{
    (void)state;
    start("aw", "");
    handler = "";
    assert_ok(jobq_queue_signal(queue, id, "w", (jobq_step_value){0}, NULL));
    work();
    assert_dead("", "not_retryable");
}

static void test_commit_is_refused_after_a_step_with_a_pending_undo_was_renamed(void **state)
{
    (void)state;
    start("aw.n", "");
    handler = "bw.n";
    assert_ok(jobq_queue_signal(queue, id, "w", (jobq_step_value){0}, NULL));
    work();
    assert_dead("b", "not_retryable");
}

static void test_new_step_does_not_run_while_the_job_is_undone(void **state)
{
    (void)state;
    start("abw", "");
    handler = "acbw";
    cancel();
    work();
    assert_dead("", "undo_failed");
    handler = "abw";
    retry("", NULL, /* fresh */ false);
    assert_dead("BA", "cancelled");
}

/* ---- retries --------------------------------------------------------------------------------- */

static void test_retry_only_continues_a_failed_undo(void **state)
{
    (void)state;
    start("abc", "cB");
    assert_dead("abccCBB", "undo_failed");
    assert_int_equal(try_retry(NULL, /* fresh */ true), 0);
    assert_int_equal(try_retry("c", /* fresh */ false), 0);
    retry("", NULL, /* fresh */ false);
    assert_dead("BA", "not_retryable");
}

static void test_undone_job_begins_again_and_its_undone_steps_have_new_keys(void **state)
{
    char earlier[3][JOBQ_STEP_KEY_SIZE], not_undone[JOBQ_STEP_KEY_SIZE];

    (void)state;
    start("an", "n");
    strcpy(not_undone, keys['n']);
    assert_int_equal(try_retry("n", /* fresh */ false), 0);
    for (int i = 0; i < 3; i++) {
        strcpy(earlier[i], keys['a']);
        retry("n", NULL, i == 1);
        assert_dead("annA", "not_retryable");
        assert_string_equal(keys['a'], keys['A']);
        assert_string_equal(keys['n'], not_undone);
        for (int j = 0; j <= i; j++)
            assert_string_not_equal(keys['a'], earlier[j]);
    }
}

static void test_discarded_step_keeps_its_key_and_its_undo(void **state)
{
    char key[JOBQ_STEP_KEY_SIZE];

    (void)state;
    for (int is_fresh = 0; is_fresh < 2; is_fresh++) {
        start("anb!", "");
        strcpy(key, keys['a']);
        retry("a", is_fresh ? NULL : "a", is_fresh);
        assert_dead("aaBA", "not_retryable");
        assert_string_equal(keys['a'], key);
    }
}

static void test_fresh_retry_does_not_undo_committed_steps(void **state)
{
    (void)state;
    start("ab.n", "n");
    retry("b", NULL, /* fresh */ true);
    assert_dead("abb", "not_retryable");
}

/* ---- cancellation ---------------------------------------------------------------------------- */

static void cancel_in_b(char letter)
{
    if (tolower(letter) == 'b')
        cancel();
}

static void test_job_that_is_cancelled_while_it_runs_keeps_the_backoff_of_its_undos(void **state)
{
    (void)state;
    handler = "abwc";
    failing = "B";
    during_function = cancel_in_b;
    push(queue, "saga", "backoff", "60", id);
    run_ready_jobs();
    assert_string_equal(trace, "abB");
    failing = "";
    work();
    assert_dead("BA", "cancelled");
}

static void test_cancellation_ends_the_backoff_of_a_step(void **state)
{
    (void)state;
    handler = "ab";
    failing = "b";
    push(queue, "saga", "backoff", "60", id);
    run_ready_jobs();
    cancel();
    run_ready_jobs();
    assert_dead("abBA", "cancelled");
}

static void test_cancellation_by_filter_counts_the_job_once(void **state)
{
    jobq_action action = {.kind = JOBQ_ACTION_CANCEL, .all = true};

    (void)state;
    start("abw", "");
    assert_ok(jobq_queue_apply(queue, NULL, &action));
    assert_int_equal(action.affected, 1);
    work();
    assert_dead("BA", "cancelled");
}

static int cancel_after_a_run(void *store, jobq_cancel_params *jobs, size_t n)
{
    if (!*trace)
        run_ready_jobs();
    return real->cancel(store, jobs, n);
}

static void test_job_that_runs_its_first_steps_during_the_cancellation_is_undone(void **state)
{
    static jobq_driver wrapper;

    (void)state;
    wrapper = *real;
    wrapper.cancel = cancel_after_a_run;
    queue->store->driver = &wrapper;
    handler = "abw";
    for (int by_filter = 0; by_filter < 2; by_filter++) {
        trace[0] = '\0';
        push(queue, "saga", NULL, NULL, id);
        if (by_filter)
            assert_ok(
                jobq_queue_apply(queue, NULL, &(jobq_action){JOBQ_ACTION_CANCEL, .all = true}));
        else
            cancel();
        work();
        assert_dead("BA", "cancelled");
    }
}

static int exchange_after_a_cancellation(void *store, jobq_exchange *exchange)
{
    jobq_cancel_params request = {.id = jobq__slice_text(id), .only_reserved = true};

    if (exchange->settle_count > 0 && exchange->settle->op == JOBQ_OP_DEAD)
        assert_ok(real->cancel(store, &request, 1));
    return real->exchange(store, exchange);
}

static void test_job_that_is_cancelled_just_before_it_is_settled_as_dead_is_undone(void **state)
{
    static jobq_driver wrapper;

    (void)state;
    wrapper = *real;
    wrapper.exchange = exchange_after_a_cancellation;
    queue->store->driver = &wrapper;
    start("a!", "");
    assert_dead("aA", "cancelled");
}

static void cancel_in_n(char letter)
{
    if (letter == 'n')
        cancel();
}

static void test_job_that_dies_before_it_notices_its_cancellation_is_undone(void **state)
{
    (void)state;
    during_function = cancel_in_n;
    start("na!", "");
    assert_dead("naA", "cancelled");
}

static void signal_and_work(void)
{
    assert_ok(jobq_queue_signal(queue, id, "w", (jobq_step_value){0}, NULL));
    work();
}

static void test_job_that_dies_while_it_is_being_cancelled_is_undone(void **state)
{
    (void)state;
    start("aw!", "");
    after_next_read = signal_and_work;
    cancel();
    work();
    assert_dead("A", "cancelled");
}

static void test_undo_that_becomes_pending_during_the_cancellation_runs(void **state)
{
    (void)state;
    start("waw", "");
    after_next_read = signal_and_work;
    assert_in_range(jobq_test_cancel(queue, id, /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    work();
    assert_dead("A", "cancelled");
}

static void cancel_and_work(void)
{
    cancel();
    work();
}

static int reads_before_race;

static void cancel_and_work_after_reads(void)
{
    if (reads_before_race-- > 0)
        after_next_read = cancel_and_work_after_reads;
    else
        cancel_and_work();
}

/* A cancellation reads the job's steps three times. Only after the last is it sure to proceed. */
static void test_slower_of_two_cancellations_does_not_make_the_job_begin_again(void **state)
{
    (void)state;
    for (int reads = 0; reads < 3; reads++) {
        start("a!", "");
        reads_before_race = reads;
        after_next_read = cancel_and_work_after_reads;
        assert_int_equal(jobq_test_cancel(queue, id, /* hard */ false),
                         reads == 2 ? JOBQ_JOB_REQUESTED : JOBQ_SKIP_WRONG_STATE);
        work();
        assert_dead("", "cancelled");
    }
}

static void test_cancellation_by_filter_can_be_repeated_after_an_error(void **state)
{
    const jobq_action action = {.kind = JOBQ_ACTION_CANCEL, .all = true};
    jobq_action first = action, second = action;

    (void)state;
    start("aw", "");
    lost_write = writes + 1;
    assert_int_equal(jobq_queue_apply(queue, NULL, &first), JOBQ_ENOMEM);
    assert_ok(jobq_queue_apply(queue, NULL, &second));
    work();
    assert_dead("A", "cancelled");
}

/* ---- child jobs ------------------------------------------------------------------------------ */

static void test_undo_of_a_call_runs_if_the_child_has_succeeded(void **state)
{
    (void)state;
    child_handler = "e";
    start("akn", "n");
    assert_dead("aennKA", "not_retryable");
}

static void test_undo_of_a_call_runs_if_the_child_has_failed_after_its_commit(void **state)
{
    (void)state;
    child_handler = "e.n";
    start("ak", "n");
    assert_dead("aenKA", "not_retryable");
}

static void
test_call_that_was_not_undone_continues_its_child_when_the_job_begins_again(void **state)
{
    (void)state;
    child_handler = "e!";
    start("aln", "");
    assert_dead("aeEA", "not_retryable");
    child_handler = "e";
    retry("n", NULL, /* fresh */ false);
    assert_dead("aennA", "not_retryable");
    retry("", NULL, /* fresh */ false);
    assert_done("an");
}

static void test_failed_child_undoes_itself_before_its_parent(void **state)
{
    (void)state;
    child_handler = "ef";
    start("ak", "f");
    assert_dead("aefFEA", "not_retryable");
    retry("", NULL, /* fresh */ false);
    assert_done("aef");
}

static void test_cancelled_parent_waits_for_the_undos_of_its_child(void **state)
{
    (void)state;
    child_handler = "efw";
    start("ak", "");
    cancel();
    work();
    assert_dead("FEA", "cancelled");
}

static void cancel_in_e(char letter)
{
    if (letter == 'e') {
        cancel();
        run_ready_jobs();
    }
}

static void test_child_that_completes_after_the_cancellation_is_undone(void **state)
{
    (void)state;
    child_handler = "e";
    during_function = cancel_in_e;
    start("ak", "");
    assert_dead("aeKA", "cancelled");
}

static void test_parent_undoes_a_child_that_has_died_of_a_bug(void **state)
{
    (void)state;
    child_handler = "e!";
    start("ak", "");
    assert_dead("aeEA", "not_retryable");
}

static void test_retry_of_the_parent_continues_the_failed_undo_of_a_child(void **state)
{
    (void)state;
    child_handler = "ef";
    start("ak", "fE");
    assert_dead("aefFE", "undo_failed");
    retry("", NULL, /* fresh */ false);
    assert_dead("EA", "not_retryable");
}

static void test_fresh_retry_is_refused_if_it_would_repeat_a_call_with_an_undo(void **state)
{
    (void)state;
    child_handler = "e";
    start("k!", "");
    assert_int_equal(try_retry(NULL, /* fresh */ true), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, close_store)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_undos_run_newest_first_including_the_failed_step),
        TEST(test_failing_a_job_runs_its_undos),
        TEST(test_only_a_step_with_an_undo_costs_a_second_write),
        TEST(test_steps_before_a_commit_are_neither_undone_nor_repeated),
        TEST(test_bug_undoes_nothing_until_the_dead_job_is_cancelled),
        TEST(test_retention_spares_a_job_with_pending_undos),
        TEST(test_lost_reply_to_any_write_loses_no_undo),
        TEST(test_handler_that_skips_its_steps_does_not_complete),
        TEST(test_commit_is_refused_after_a_step_with_a_pending_undo_was_renamed),
        TEST(test_new_step_does_not_run_while_the_job_is_undone),
        TEST(test_retry_only_continues_a_failed_undo),
        TEST(test_undone_job_begins_again_and_its_undone_steps_have_new_keys),
        TEST(test_discarded_step_keeps_its_key_and_its_undo),
        TEST(test_fresh_retry_does_not_undo_committed_steps),
        TEST(test_job_that_is_cancelled_while_it_runs_keeps_the_backoff_of_its_undos),
        TEST(test_cancellation_ends_the_backoff_of_a_step),
        TEST(test_cancellation_by_filter_counts_the_job_once),
        TEST(test_job_that_runs_its_first_steps_during_the_cancellation_is_undone),
        TEST(test_job_that_is_cancelled_just_before_it_is_settled_as_dead_is_undone),
        TEST(test_job_that_dies_before_it_notices_its_cancellation_is_undone),
        TEST(test_job_that_dies_while_it_is_being_cancelled_is_undone),
        TEST(test_undo_that_becomes_pending_during_the_cancellation_runs),
        TEST(test_slower_of_two_cancellations_does_not_make_the_job_begin_again),
        TEST(test_cancellation_by_filter_can_be_repeated_after_an_error),
        TEST(test_undo_of_a_call_runs_if_the_child_has_succeeded),
        TEST(test_undo_of_a_call_runs_if_the_child_has_failed_after_its_commit),
        TEST(test_call_that_was_not_undone_continues_its_child_when_the_job_begins_again),
        TEST(test_failed_child_undoes_itself_before_its_parent),
        TEST(test_cancelled_parent_waits_for_the_undos_of_its_child),
        TEST(test_child_that_completes_after_the_cancellation_is_undone),
        TEST(test_parent_undoes_a_child_that_has_died_of_a_bug),
        TEST(test_retry_of_the_parent_continues_the_failed_undo_of_a_child),
        TEST(test_fresh_retry_is_refused_if_it_would_repeat_a_call_with_an_undo),
    };

    return cmocka_run_group_tests_name("orchestration/undos", tests, NULL, NULL);
}
