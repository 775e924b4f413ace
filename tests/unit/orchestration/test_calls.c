/* SPDX-License-Identifier: MIT
 *
 * Calls of child jobs, on the memory store (rules S11, S12, S13, S14).
 *
 * The tests run jobs with jobq_queue_reserve, which also runs the coordinator. The parent has the
 * id "p" and is in the queue "default". A child is written as "name" or "name@queue". It returns
 * its name, unless that is `failing`.
 */
#include "harness/actions.h"
#include "harness/harness.h"

#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/worker.h>
#include <stdio.h>
#include <string.h>

#include "core/job/job.h"
#include "core/queue.h"
#include "driver/store/store.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/flows/parent.h"
#include "unit/core/limit_options.h"
#include "util/error.h"

enum { MAX_CHILDREN = 1200, MINUTE_MS = 60000, DAY_MS = 24 * 60 * MINUTE_MS };

static jobq_queue *queue;
static jobq_message *messages[MAX_CHILDREN];
static jobq_step step, children[MAX_CHILDREN];
static size_t child_count;
static const char *failing, *keys;
static int64_t timeout_ms;
static int children_run;

/* ---- a store that counts its calls and can simulate a crash ---------------------------------- */

static const jobq_driver *real;
static int store_calls;
static int crash_at; /* the reply to this call is lost, and later calls fail; 0 = never */
static void (*before_attachments)(void); /* runs once, as another process would at that moment */
static void (*after_claim)(void);        /* likewise */
static void (*before_change)(void);      /* likewise, before a cancellation or deletion */

static bool has_crashed(void)
{
    return crash_at > 0 && store_calls >= crash_at;
}

/* JOBQ_ENOMEM is the one error after which neither steps nor rounds try again. */
static int reply(int rc)
{
    store_calls++;
    return has_crashed() ? jobq__error_nomem() : rc;
}

static int kv_read(void *store, jobq_kv_read *read)
{
    void (*const concurrent_action)(void) = after_claim;
    const int rc = reply(has_crashed() ? 0 : real->kv_read(store, read));

    if (read->claim && concurrent_action) {
        after_claim = NULL;
        concurrent_action();
    }
    return rc;
}

static int kv_commit(void *store, jobq_kv_commit *commit)
{
    return reply(has_crashed() ? 0 : real->kv_commit(store, commit));
}

static int attachments(void *store, jobq_attachments *call)
{
    void (*const concurrent_action)(void) = before_attachments;

    before_attachments = NULL;
    if (concurrent_action)
        concurrent_action();
    return reply(has_crashed() ? 0 : real->attachments(store, call));
}

static void announce_change(void)
{
    void (*const concurrent_action)(void) = before_change;

    before_change = NULL;
    if (concurrent_action)
        concurrent_action();
}

static int cancel_jobs(void *store, jobq_cancel_params *jobs, size_t n)
{
    announce_change();
    return real->cancel(store, jobs, n);
}

static int update_jobs(void *store, jobq_update_params *params)
{
    announce_change();
    return real->update_jobs(store, params);
}

static int set_up(void **state)
{
    static jobq_driver wrapper;

    (void)state;
    failing = "bad";
    keys = "";
    timeout_ms = -1;
    child_count = 0;
    children_run = store_calls = crash_at = 0;
    assert_ok(jobq_queue_new("memory:", NULL, &queue));
    real = jobq__store_driver(queue->store);
    wrapper = *real;
    wrapper.kv_read = kv_read;
    wrapper.kv_commit = kv_commit;
    wrapper.attachments = attachments;
    wrapper.cancel = cancel_jobs;
    wrapper.update_jobs = update_jobs;
    queue->store->driver = &wrapper;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    while (child_count > 0)
        jobq_message_free(messages[--child_count]);
    jobq_queue_free(queue);
    return 0;
}

/* ---- helpers --------------------------------------------------------------------------------- */

static void set(jobq_message *m, const char *option, const char *value)
{
    assert_ok(jobq_conf_set(jobq_message_options(m), option, value, strlen(value)));
}

static jobq_message *message(const char *job)
{
    const char *at = strchr(job, '@');
    jobq_message *m = jobq_message_new();

    assert_ok(jobq_message_set_name(m, job, at ? (size_t)(at - job) : strlen(job)));
    if (at)
        set(m, "queue", at + 1);
    set(m, "tries", "1");
    return m;
}

static void add(const char *job, int count)
{
    while (count-- > 0)
        messages[child_count++] = message(job);
}

static jobq_job *reserve(const char *name)
{
    jobq_job *job = NULL;

    assert_true(jobq_queue_reserve(queue, &name, 1, 30000, &job) >= 0);
    return job;
}

static jobq_job *push_parent(void)
{
    jobq_message *m = message("parent");

    set(m, "id", "p");
    assert_ok(jobq_queue_push(queue, m));
    jobq_message_free(m);
    return reserve("default");
}

static int call(jobq_job *job)
{
    assert_non_null(job);
    return jobq_job_call(
        job, "work",
        &(jobq_call){messages, child_count, keys, strlen(keys), .timeout_ms = timeout_ms}, &step,
        children);
}

static void done(jobq_job *job)
{
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
}

static void die(jobq_job *job)
{
    assert_ok(jobq_job_fail(job));
    jobq_job_free(job);
}

static void suspend(jobq_job *job)
{
    assert_ok(call(job));
    assert_int_equal(step.state, JOBQ_STEP_SUSPENDED);
    done(job);
}

/* Returns the parent after its call has ended in that state. */
static jobq_job *resume(jobq_step_state expected)
{
    jobq_job *job = reserve("default");

    assert_ok(call(job));
    assert_string_equal(jobq_job_name(job, NULL), "parent");
    assert_int_equal(step.state, expected);
    return job;
}

static void run_child(jobq_job *job)
{
    const char *name = jobq_job_name(job, NULL);
    char json[64];

    children_run++;
    if (strcmp(name, failing) == 0) {
        jobq_job_set_error(job, "Oops", 4, "no luck", 7, NULL, 0, NULL, 0);
        die(job);
        return;
    }
    snprintf(json, sizeof(json), "\"%s\"", name);
    assert_ok(jobq_job_set_result(job, JOBQ_FORMAT_JSON, json, strlen(json)));
    done(job);
}

static int run_children(const char *name)
{
    const int before = children_run;

    for (jobq_job *job; (job = reserve(name)) != NULL;)
        run_child(job);
    return children_run - before;
}

static void advance(int64_t ms)
{
    assert_ok(jobq_queue_advance_time(queue, ms));
}

static void cancel(const char *id)
{
    assert_in_range(jobq_test_cancel(queue, id, /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
}

/* The retry is refused, but one that has checked the call just before its end reaches the store. */
static void retry_unwanted_child(const char *id)
{
    const jobq_slice slice = jobq__slice_text(id);
    int result;
    jobq_update_params update = {JOBQ_UPDATE_RETRY, .ids = &slice, .count = 1, .results = &result};

    assert_int_equal(jobq_test_apply(queue, id, (jobq_action){.kind = JOBQ_ACTION_RETRY}),
                     JOBQ_SKIP_REFUSED);
    assert_ok(jobq__store_update_jobs(queue->store, &update));
    assert_int_equal(result, 0);
}

static void retry(const char *id, bool fresh)
{
    const jobq_action action = {.kind = JOBQ_ACTION_RETRY, .fresh = fresh};

    assert_int_equal(jobq_test_count_changed(queue, id, "dead", action), 1);
}

static int64_t backlog(const char *name)
{
    int64_t stats[JOBQ_STATS];

    assert_ok(jobq_queue_stats(queue, name, strlen(name), stats));
    return stats[JOBQ_STAT_BACKLOG];
}

static void assert_json(jobq_step_value value, const char *expected)
{
    char *json;
    size_t n;

    assert_ok(jobq_payload_to_json(value.format, value.body, value.n, &json, &n));
    assert_string_equal(json, expected);
    jobq_text_free(json);
}

static void assert_has(const char *text, const char *part)
{
    if (!strstr(text, part))
        fail_msg("\"%s\" is not in: %s", part, text);
}

static void assert_error(int rc, int code, const char *text)
{
    assert_int_equal(rc, code);
    assert_has(jobq_error_message(jobq_error_last()), text);
}

static void copy_flow_id(const jobq_step_info *info, void *out)
{
    snprintf(out, JOBQ_FLOW_ID_SIZE, "%s", info->flow_id);
}

static size_t count_flow_keys(void)
{
    static const jobq__key_kind kinds[] = {JOBQ__KEY_FLOW, JOBQ__KEY_FLOW_DATA,
                                           JOBQ__KEY_UNFINISHED_FLOW, JOBQ__KEY_TIMER};
    size_t count = 0;
    jobq__txn txn;

    jobq__txn_init(&txn, queue->store, jobq__slice_text("default"));
    for (size_t i = 0; i < sizeof(kinds) / sizeof(*kinds); i++) {
        jobq_kv_range range =
            jobq__txn_prefix_range(&txn, jobq__txn_key(&txn, kinds[i], jobq__slice(NULL, 0)), 1000);

        jobq__txn_prefetch_range(&txn, &range);
        assert_ok(jobq__txn_fetch(&txn));
        count += range.count;
    }
    jobq__txn_free(&txn);
    return count;
}

/* ---- results and waking ---------------------------------------------------------------------- */

/* Rule S11. */
static void test_parent_wakes_once_with_all_results_in_order(void **state)
{
    jobq_job *job;

    (void)state;
    add("one@a", 1);
    add("two", 1);
    add("three@b", 1);
    suspend(push_parent());
    assert_int_equal(run_children("b"), 1);
    assert_int_equal(run_children("default"), 1);
    job = reserve("a");
    assert_null(reserve("default"));
    done(job);
    job = resume(JOBQ_STEP_DONE);
    assert_json(step.value, "[null,\"two\",\"three\"]");
    assert_json(children[0].value, "null");
    assert_json(children[2].value, "\"three\"");
    assert_string_equal(children[1].child_id, jobq_message_id(messages[1]));
    die(job);
    retry("p", /* fresh */ false);
    job = resume(JOBQ_STEP_DONE);
    assert_json(children[1].value, "\"two\"");
    done(job);
    assert_int_equal(backlog("a") + backlog("b") + backlog("default"), 0);
}

/* Rule S11. */
static void test_flow_has_the_name_and_queue_of_the_parent(void **state)
{
    char flow[JOBQ_FLOW_ID_SIZE];
    jobq_flow_status status;

    (void)state;
    add("child@a", 2);
    suspend(push_parent());
    assert_ok(jobq_queue_steps(queue, "p", copy_flow_id, flow));
    assert_ok(jobq_queue_find_flow(queue, flow, strlen(flow), &status));
    assert_string_equal(status.name, "parent");
    assert_string_equal(status.queue, "default");
}

/* Rule S11. */
static void test_call_without_children_is_done_at_once(void **state)
{
    jobq_job *job = push_parent();

    (void)state;
    assert_ok(call(job));
    assert_int_equal(step.state, JOBQ_STEP_DONE);
    assert_json(step.value, "[]");
    done(job);
}

/* Rule S11. In other systems, the parent never woke if a child ended while it was suspending,
 * or if two children ended together (durable-workflow/workflow#493). */
static void test_children_may_end_together_before_the_parent_has_suspended(void **state)
{
    jobq_job *parent = push_parent(), *first, *second;

    (void)state;
    add("x@a", 1);
    add("y@b", 1);
    assert_ok(call(parent));
    first = reserve("a");
    second = reserve("b");
    run_child(second);
    run_child(first);
    assert_null(reserve("default"));
    done(parent);
    done(resume(JOBQ_STEP_DONE));
}

static void run_round_after_claim_expires(void)
{
    advance(11000);
    jobq__coordinator_catch_up(queue->store, jobq__slice_text("default"), /* timeout_ms */ 0);
}

/* The frozen round counts the first child twice, and takes the flow for finished. Rule S11. */
static void test_round_that_has_lost_its_claim_does_not_wake_the_parent_early(void **state)
{
    jobq_job *first, *second;

    (void)state;
    add("x", 2);
    suspend(push_parent());
    first = reserve("default");
    second = reserve("default");
    after_claim = run_round_after_claim_expires;
    run_child(first);
    assert_null(after_claim);
    assert_null(reserve("default"));
    run_child(second);
    done(resume(JOBQ_STEP_DONE));
}

static bool is_parent_suspended(void)
{
    int64_t stats[JOBQ_STATS];

    assert_ok(jobq_queue_stats(queue, "default", 7, stats));
    return stats[JOBQ_STAT_DELAYED] > 0;
}

/* The parent may be gone before the flow has counted its child. Rule S11. */
static void test_flow_is_done_after_a_crash_at_any_store_call_of_its_last_round(void **state)
{
    bool crashed = true;

    (void)state;
    for (int call_number = 1; crashed; call_number++) {
        char flow[JOBQ_FLOW_ID_SIZE];
        jobq_flow_status status;
        jobq_job *job;

        tear_down(NULL);
        set_up(NULL);
        add("x", 1);
        suspend(push_parent());
        job = reserve("default");
        strcpy(flow, job->header.flow.id.p);
        crash_at = store_calls + call_number;
        run_child(job);
        crashed = has_crashed();
        crash_at = 0;
        if (is_parent_suspended())
            advance(11000); /* until the claim has expired */
        done(resume(JOBQ_STEP_DONE));
        advance(11000);
        assert_null(reserve("default"));
        assert_ok(jobq_queue_find_flow(queue, flow, strlen(flow), &status));
        assert_int_equal(status.state, JOBQ_FLOW_DONE);
    }
}

static int count_store_calls(int count)
{
    tear_down(NULL);
    set_up(NULL);
    add("x@a", count);
    suspend(push_parent());
    for (int i = 1; i <= count; i++) {
        assert_null(reserve("default"));
        run_child(reserve("a"));
    }
    done(resume(JOBQ_STEP_DONE));
    return store_calls;
}

/* Rule S11. In another system, 300 children caused a quadratic number of wake-ups
 * (durable-workflow/workflow#363). */
static void test_cost_is_linear_in_the_number_of_children(void **state)
{
    const int few = count_store_calls(30);

    (void)state;
    assert_in_range(count_store_calls(300), few, 12 * few);
}

/* Rule S11. */
static void test_paused_parent_outlasts_the_flow(void **state)
{
    jobq_job *job;

    (void)state;
    add("x@a", 2);
    suspend(push_parent());
    run_child(reserve("a"));
    assert_ok(jobq_queue_pause(queue, "default", strlen("default"), 0));
    run_children("a");
    assert_true(count_flow_keys() > 0);
    advance(2 * DAY_MS);
    jobq__coordinator_catch_up(queue->store, jobq__slice_text("default"), DAY_MS);
    assert_int_equal(count_flow_keys(), 0);
    assert_ok(jobq_queue_resume(queue, "default", strlen("default")));
    job = resume(JOBQ_STEP_DONE);
    assert_json(step.value, "[\"x\",\"x\"]");
    done(job);
    assert_int_equal(backlog("a"), 0);
}

/* Runs the parent and the children until the parent is done. Returns whether a crash occurred. */
static bool run_with_crash(jobq_job *job, int call_number)
{
    bool is_done = false, crashed = false;

    crash_at = store_calls + call_number;
    for (int i = 0; i < 5000 && !is_done; i++) {
        const bool is_parent = job && strcmp(jobq_job_name(job, NULL), "parent") == 0;

        if (is_parent) {
            const int rc = call(job);

            is_done = rc == 0 && step.state == JOBQ_STEP_DONE;
            assert_ok(rc < 0 ? jobq_job_release(job, 0) : jobq_job_done(job));
            jobq_job_free(job);
        } else if (job) {
            run_child(job);
        } else {
            advance(1000);
        }
        if (has_crashed()) {
            crashed = true;
            crash_at = 0;
            advance(11000); /* until the claim has expired */
        }
        job = NULL;
        jobq_queue_reserve(queue, (const char *[]){"default", "a"}, 2, 30000, &job);
    }
    assert_true(is_done);
    assert_null(job);
    return crashed;
}

/* Rule S11. Covers the reports that a restart strands work (dbos-transact-py#804). */
static void test_crash_at_any_store_call_neither_loses_nor_repeats_children(void **state)
{
    bool crashed = true;

    (void)state;
    for (int call_number = 1; crashed; call_number++) {
        tear_down(NULL);
        set_up(NULL);
        add("x", 1);
        add("y@a", 2);
        crashed = run_with_crash(push_parent(), call_number);
        assert_int_equal(children_run, 3);
        assert_int_equal(backlog("a") + backlog("default"), 0);
    }
}

/* Rule S11. */
static void test_later_run_pushes_only_the_missing_children(void **state)
{
    (void)state;
    for (int call_number = 1; backlog("default") <= 1; call_number++) {
        jobq_job *job;

        tear_down(NULL);
        set_up(NULL);
        add("x", MAX_CHILDREN);
        job = push_parent();
        crash_at = store_calls + call_number;
        assert_int_equal(call(job), JOBQ_ENOMEM);
        crash_at = 0;
        assert_ok(jobq_job_release(job, 0));
        jobq_job_free(job);
    }
    assert_int_equal(backlog("default"), 1 + JOBQ_PUSH_CHUNK);
    assert_false(run_with_crash(NULL, /* call_number */ 1000000));
    assert_int_equal(children_run, MAX_CHILDREN);
}

/* Rule S11. */
static void test_children_inherit_priority_and_context(void **state)
{
    jobq_message *parent = message("parent");

    (void)state;
    set(parent, "priority", "9");
    assert_ok(jobq_message_add_context(parent, "t", 1, "parent", 6));
    assert_ok(jobq_queue_push(queue, parent));
    jobq_message_free(parent);
    add("x@a", 2);
    set(messages[0], "priority", "0");
    assert_ok(jobq_message_add_context(messages[0], "t", 1, "own", 3));
    suspend(reserve("default"));
    for (int i = 0; i < 2; i++) {
        jobq_job *job = reserve("a");

        assert_int_equal(job->priority, i ? 0 : 9);
        assert_int_equal(job->header.context_count, 1);
        assert_memory_equal(job->header.context[0].value.p, i ? "own" : "parent", i ? 3 : 6);
        done(job);
    }
}

/* ---- failures -------------------------------------------------------------------------------- */

/* Runs the child in queue "a" until it has stored a step, which it must find in that state. */
static jobq_job *charge(jobq_step_state expected)
{
    jobq_job *job = reserve("a");

    assert_ok(jobq_job_step_begin(job, "charge", NULL, &step));
    assert_int_equal(step.state, expected);
    if (expected == JOBQ_STEP_RUNNING)
        assert_ok(jobq_job_step_done(job, &step, (jobq_step_value){0}));
    return job;
}

/* Rule S12. */
static void test_retry_continues_only_the_failed_children(void **state)
{
    jobq_job *job;

    (void)state;
    add("good@a", 1);
    add("bad@a", 1);
    suspend(push_parent());
    run_child(reserve("a"));
    run_child(charge(JOBQ_STEP_RUNNING));
    job = resume(JOBQ_STEP_FAILED);
    assert_string_equal(step.error_class, "failed_by_handler");
    assert_string_equal(step.error_message, "Oops: no luck");
    assert_string_equal(step.child_id, children[1].child_id);
    assert_json(children[0].value, "\"good\"");
    retry_unwanted_child(children[1].child_id); /* it must not run twice */
    die(job);
    retry("p", /* fresh */ false);
    failing = "";
    assert_null(reserve("a"));
    suspend(reserve("default"));
    advance(1001);
    run_child(charge(JOBQ_STEP_DONE));
    assert_null(reserve("a"));
    job = resume(JOBQ_STEP_DONE);
    assert_json(step.value, "[\"good\",\"bad\"]");
    done(job);
}

/* Rule S12. */
static void test_failure_is_kept_once_the_parent_has_continued(void **state)
{
    jobq_job *job;

    (void)state;
    add("bad@a", 1);
    suspend(push_parent());
    run_children("a");
    job = resume(JOBQ_STEP_FAILED);
    assert_ok(jobq_job_sleep(job, "later", 1000, &step));
    done(job);
    advance(1001);
    job = resume(JOBQ_STEP_FAILED);
    assert_string_equal(children[0].error_message, "Oops: no luck");
    done(job);
    assert_int_equal(backlog("a"), 0);
}

/* Rule S12. */
static void test_child_that_is_retried_alone_keeps_its_steps_and_does_not_run(void **state)
{
    (void)state;
    add("x@a", 1);
    suspend(push_parent());
    die(charge(JOBQ_STEP_RUNNING));
    die(resume(JOBQ_STEP_FAILED));
    retry_unwanted_child(jobq_message_id(messages[0]));
    assert_null(reserve("a"));
    advance(MINUTE_MS + 1000);
    assert_null(reserve("default"));
    assert_int_equal(backlog("a"), 0);
    retry("p", /* fresh */ false);
    suspend(reserve("default"));
    done(charge(JOBQ_STEP_DONE));
    done(resume(JOBQ_STEP_DONE));
}

static void retry_first_child(void)
{
    retry(jobq_message_id(messages[0]), /* fresh */ false);
}

/* Rule S12. */
static void test_child_that_is_retried_before_the_call_ends_runs(void **state)
{
    (void)state;
    add("x@default", 1);
    suspend(push_parent());
    die(reserve("default"));
    retry_first_child();
    run_child(reserve("default"));
    done(resume(JOBQ_STEP_DONE));
}

/* Rule S12. The round has read the child's death, and is about to report it to the parent. */
static void test_child_that_is_retried_while_the_call_ends_is_cancelled(void **state)
{
    (void)state;
    add("x@default", 1);
    suspend(push_parent());
    die(reserve("default"));
    before_attachments = retry_first_child;
    done(resume(JOBQ_STEP_FAILED));
    assert_int_equal(backlog("default"), 1);
    assert_null(reserve("default"));
    advance(MINUTE_MS + 1000);
    assert_null(reserve("default"));
    assert_int_equal(backlog("default"), 0);
}

/* Rule S12. */
static void test_crash_at_any_store_call_of_a_retry_continues_the_children(void **state)
{
    bool crashed = true;

    (void)state;
    for (int call_number = 1; crashed; call_number++) {
        tear_down(NULL);
        set_up(NULL);
        add("bad@a", 2);
        suspend(push_parent());
        run_children("a");
        die(resume(JOBQ_STEP_FAILED));
        retry("p", /* fresh */ false);
        failing = "";
        crashed = run_with_crash(reserve("default"), call_number);
        assert_int_equal(children_run, 4);
    }
}

/* Rule S12. */
static void test_retry_finds_a_child_whose_queue_changed_before_its_push(void **state)
{
    jobq_job *job = push_parent();

    (void)state;
    add("bad@a", 1);
    crash_at = store_calls + 2; /* the steps are read, and the call is stored */
    assert_int_equal(call(job), JOBQ_ENOMEM);
    crash_at = 0;
    assert_ok(jobq_job_release(job, 0));
    jobq_job_free(job);
    set(messages[0], "queue", "b");
    suspend(reserve("default"));
    assert_int_equal(run_children("b"), 1);
    die(resume(JOBQ_STEP_FAILED));
    retry("p", /* fresh */ false);
    failing = "";
    suspend(reserve("default"));
    assert_int_equal(run_children("b"), 1);
    done(resume(JOBQ_STEP_DONE));
}

/* Rules S13 and S14. */
static void test_timeout_cancels_the_children_and_a_retry_waits_for_their_end(void **state)
{
    jobq_job *job, *slow;

    (void)state;
    timeout_ms = 20000;
    add("fast@b", 1);
    add("slow@a", 1);
    add("unstarted@c", 1);
    suspend(push_parent());
    run_children("b");
    advance(timeout_ms + 1);
    slow = charge(JOBQ_STEP_RUNNING);
    job = resume(JOBQ_STEP_FAILED);
    assert_string_equal(step.error_class, "call_timed_out");
    assert_json(children[0].value, "\"fast\"");
    die(job);
    assert_null(reserve("default"));
    assert_int_equal(backlog("c"), 0);
    retry("p", /* fresh */ false);
    suspend(reserve("default"));
    assert_ok(jobq_job_release(slow, 0));
    jobq_job_free(slow);
    assert_null(reserve("a"));
    advance(1001);
    suspend(reserve("default"));
    done(charge(JOBQ_STEP_DONE));
    assert_int_equal(run_children("b") + run_children("c"), 1);
    done(resume(JOBQ_STEP_DONE));
}

static void assert_fails_with(const char *reason)
{
    jobq_job *job = resume(JOBQ_STEP_FAILED);

    assert_string_equal(step.error_class, reason);
    die(job);
    advance(1);
    retry("p", /* fresh */ false);
    if (strcmp(reason, "cancelled") == 0)
        retry(jobq_message_id(messages[0]), /* flags */ 0);
    suspend(reserve("default"));
}

/* Rule S12. Only the expiry needs a worker for the child's queue. */
static void test_every_end_of_a_child_wakes_the_parent(void **state)
{
    char flow[JOBQ_FLOW_ID_SIZE];
    jobq_clear_params clear = {.queue = jobq__slice_text("a"), .limit = 10};

    (void)state;
    add("x@a", 1);
    set(messages[0], "expires", "3600");
    suspend(push_parent());
    cancel(jobq_message_id(messages[0]));
    assert_fails_with("cancelled");
    assert_ok(jobq_queue_steps(queue, "p", copy_flow_id, flow));
    cancel(flow);
    assert_fails_with("cancelled");
    advance(61 * MINUTE_MS);
    assert_null(reserve("a"));
    assert_fails_with("expired");
    assert_int_equal(jobq_queue_clear(queue, "a", 1, NULL, NULL), 1);
    assert_fails_with("deleted");
    die(resume(JOBQ_STEP_FAILED)); /* a deleted child is not pushed again */
    advance(2 * DAY_MS);
    assert_null(reserve("default"));
    retry("p", /* fresh */ false);
    die(resume(JOBQ_STEP_FAILED)); /* nor after its flow has expired */
    assert_int_equal(backlog("a"), 0);
    retry("p", /* fresh */ true);
    suspend(reserve("default"));
    assert_ok(jobq__store_clear(queue->store, &clear)); /* by a process that then dies */
    assert_null(reserve("default"));
    advance(MINUTE_MS + 1000);
    assert_fails_with("deleted");
}

/* Rule S14. In another system, a limit dropped the child, and the parent hung and kept its
 * slot (elastic/kibana#277232). */
static void test_limits_neither_drop_a_child_nor_block_it_behind_its_parent(void **state)
{
    jobq_conf *limit = jobq_conf_new(JOBQ_SCOPE_LIMIT, JOBQ_STYLE_SNAKE);

    (void)state;
    assert_ok(jobq_conf_set(limit, "concurrency", "1", 1));
    assert_ok(jobq_queue_limit(queue, "default", strlen("default"), (jobq_selector){.group = NULL},
                               limit));
    jobq_conf_free(limit);
    add("x", 2);
    assert_ok(jobq_queue_set_capacity(queue, "default", strlen("default"), 2));
    suspend(push_parent());
    run_child(reserve("default"));
    run_child(reserve("default"));
    done(resume(JOBQ_STEP_DONE));
}

static void test_child_cannot_join_the_ordered_group_of_its_parent(void **state)
{
    jobq_message *parent = message("parent");
    jobq_job *job;

    (void)state;
    assert_ok(try_limit(queue, "default", "*", "ordered=true"));
    set(parent, "id", "p");
    set(parent, "group", "g");
    assert_ok(jobq_queue_push(queue, parent));
    jobq_message_free(parent);
    add("x", 2);
    set(messages[0], "group", "other");
    set(messages[1], "group", "g");
    job = reserve("default");
    assert_error(call(job), JOBQ_EINVAL, "its own ordered group \"g\"");
    die(job);

    assert_ok(try_limit(queue, "default", "g", "ordered=false"));
    retry("p", /* fresh */ false);
    suspend(reserve("default"));
    run_child(reserve("default"));
    run_child(reserve("default"));
    done(resume(JOBQ_STEP_DONE));
}

/* Rule S14. */
static void test_results_that_are_too_large_fail_the_call_but_do_not_run_again(void **state)
{
    static char json[200000];
    const int fitting = JOBQ__CALL_MAX_RESULT_BYTES / (int)sizeof(json);
    jobq_job *job;

    (void)state;
    memset(json, 'x', sizeof(json));
    json[0] = json[sizeof(json) - 1] = '"';
    add("x@a", fitting + 2);
    suspend(push_parent());
    job = reserve("a");
    jobq_job_set_result_error(job, "too large", strlen("too large"));
    done(job);
    while ((job = reserve("a")) != NULL) {
        assert_ok(jobq_job_set_result(job, JOBQ_FORMAT_JSON, json, sizeof(json)));
        done(job);
    }
    for (int attempt = 0; attempt < 2; attempt++) {
        job = resume(JOBQ_STEP_FAILED);
        assert_string_equal(step.error_class, "result_lost");
        assert_has(step.error_message, "too large");
        assert_int_equal(children[fitting].state, JOBQ_STEP_DONE);
        assert_has(children[fitting + 1].error_message, "must not exceed 4194304 bytes");
        assert_has(children[fitting + 1].error_message, "and return a reference to it");
        die(job);
        retry("p", /* fresh */ false);
        suspend(reserve("default"));
    }
    assert_int_equal(backlog("a"), 0);
}

/* Rule S14. */
static void test_invalid_call_pushes_nothing(void **state)
{
    jobq_job *job = push_parent();

    (void)state;
    add("x@a", 2);
    set(messages[1], "on_expire", "drop");
    assert_error(call(job), JOBQ_EINVAL, "on_expire");
    assert_error(jobq_job_call(job, "many",
                               &(jobq_call){.messages = messages, .count = 10001, .timeout_ms = -1},
                               &step, children),
                 JOBQ_ELIMIT, "at most 10000 child jobs");
    assert_int_equal(backlog("a"), 0);
    assert_ok(jobq_job_release(job, 0));
    jobq_job_free(job);
    jobq_message_free(messages[--child_count]);
    suspend(reserve("default"));
    run_children("a");
    keys = "changed";
    job = reserve("default");
    assert_error(call(job), JOBQ_EINVAL, "with other keys in an earlier run");
    assert_ok(jobq_job_release(job, 0));
    jobq_job_free(job);
    add("x@a", 1);
    job = reserve("default");
    assert_error(call(job), JOBQ_EINVAL, "called 1 child jobs in an earlier run, but has 2");
    done(job);
}

/* ---- nesting and cancelling ------------------------------------------------------------------ */

/* Runs the job of queue "a" until its call of a job in queue "b". */
static jobq_job *call_grandchild(jobq_step_state expected)
{
    jobq_message *m = message("leaf@b");
    jobq_job *job = reserve("a");

    assert_ok(jobq_job_call(job, "leaf", &(jobq_call){.messages = &m, .count = 1, .timeout_ms = -1},
                            &step, children));
    assert_int_equal(step.state, expected);
    jobq_message_free(m);
    return job;
}

/* Rule S11. */
static void test_child_can_call_children(void **state)
{
    (void)state;
    add("middle@a", 1);
    suspend(push_parent());
    done(call_grandchild(JOBQ_STEP_SUSPENDED));
    assert_null(reserve("default"));
    run_children("b");
    run_child(call_grandchild(JOBQ_STEP_DONE));
    done(resume(JOBQ_STEP_DONE));
}

/* Rule S13. */
static void test_cancelling_the_parent_cancels_its_descendants(void **state)
{
    jobq_job *job;

    (void)state;
    add("finished@c", 1);
    add("middle@a", 1);
    suspend(push_parent());
    run_children("c");
    done(call_grandchild(JOBQ_STEP_SUSPENDED));
    cancel("p");
    assert_int_equal(backlog("a") + backlog("b"), 0);
    retry("p", /* fresh */ false);
    suspend(reserve("default"));
    done(call_grandchild(JOBQ_STEP_SUSPENDED));
    assert_int_equal(run_children("b") + run_children("c"), 1);
    run_child(call_grandchild(JOBQ_STEP_DONE));
    job = resume(JOBQ_STEP_DONE);
    assert_json(step.value, "[\"finished\",\"middle\"]");
    done(job);
}

/* Rule S13. */
static void test_children_do_not_start_without_their_parent(void **state)
{
    jobq_cancel_params bury = {.id = jobq__slice_text("p"), .reason = 1};

    (void)state;
    add("x@a", 2);
    suspend(push_parent());
    assert_ok(jobq__store_cancel(queue->store, &bury));
    assert_int_equal(run_children("a"), 0);
    retry("p", /* fresh */ false);
    suspend(reserve("default"));
    assert_ok(jobq__store_cancel(queue->store, &bury));
    retry("p", /* fresh */ true);
    suspend(reserve("default"));
    assert_int_equal(run_children("a"), 2);
    done(resume(JOBQ_STEP_DONE));
}

/* Rule S13. */
static void test_flow_of_a_deleted_parent_goes_away_with_its_dead_children(void **state)
{
    char flow[JOBQ_FLOW_ID_SIZE];

    (void)state;
    add("x@a", 2);
    suspend(push_parent());
    assert_ok(jobq_queue_steps(queue, "p", copy_flow_id, flow));
    assert_int_equal(jobq_queue_clear(queue, "default", strlen("default"), NULL, NULL), 1);
    for (int day = 0; day < 3; day++) {
        advance(DAY_MS + 1);
        assert_null(reserve("default"));
        assert_int_equal(backlog("a"), 0);
        assert_int_equal(jobq_test_delete_dead(queue, flow), day == 0 ? 2 : 0);
    }
    assert_int_equal(count_flow_keys(), 0);
}

/* Rule S13. */
static void test_deleting_the_parent_cancels_its_children(void **state)
{
    (void)state;
    add("x@a", 2);
    suspend(push_parent());
    assert_int_equal(jobq_test_apply(queue, "p", (jobq_action){.kind = JOBQ_ACTION_DELETE}),
                     JOBQ_JOB_CHANGED);
    assert_int_equal(backlog("a"), 0);
}

static void expect_that_the_parent_stays_suspended(void)
{
    jobq__coordinator_catch_up(queue->store, jobq__slice_text("default"), JOBQ__CATCH_UP_MS);
    assert_null(reserve("default"));
}

/* A parent that woke up would take its stopped children for a retry, and run the failed one. */
static void end_parent_beside_a_worker(jobq_action action)
{
    add("bad@a", 1);
    add("x@b", 1);
    suspend(push_parent());
    assert_int_equal(run_children("a"), 1);
    before_change = expect_that_the_parent_stays_suspended;
    assert_int_equal(jobq_test_apply(queue, "p", action), JOBQ_JOB_CHANGED);
    assert_null(before_change);
    assert_int_equal(backlog("a") + backlog("b") + backlog("default"), 0);
}

/* Rule S13. */
static void test_parent_does_not_run_while_it_is_cancelled(void **state)
{
    (void)state;
    end_parent_beside_a_worker((jobq_action){.kind = JOBQ_ACTION_CANCEL});
}

/* Rule S13. */
static void test_parent_does_not_run_while_it_is_deleted(void **state)
{
    (void)state;
    end_parent_beside_a_worker((jobq_action){.kind = JOBQ_ACTION_DELETE});
}

/* ---- previews (rule S22) --------------------------------------------------------------------- */

static void expect_seven(jobq_step_value value, void *unused)
{
    (void)unused;
    assert_int_equal(value.n, 1);
    assert_memory_equal(value.body, "7", 1);
}

static int read_parent_preview(void)
{
    return jobq_queue_preview(queue, "p", expect_seven, NULL);
}

static jobq_job *reserve_and_preview(const char *name)
{
    jobq_job *job = reserve(name);

    assert_ok(jobq_job_step_begin(job, "reply", NULL, &step));
    assert_int_equal(jobq_job_step_preview(job, &step, (jobq_step_value){"7", 1, JOBQ_FORMAT_JSON}),
                     1);
    return job;
}

static void test_parent_has_the_preview_of_its_single_descendant(void **state)
{
    jobq_job *grandchild;

    (void)state;
    add("child@middle", 1);
    suspend(push_parent());
    assert_int_equal(read_parent_preview(), 0);
    jobq_message_free(messages[--child_count]);
    add("grandchild@llm", 1);
    suspend(reserve("middle"));
    grandchild = reserve_and_preview("llm");
    assert_int_equal(read_parent_preview(), 1);
    done(grandchild);
    assert_int_equal(read_parent_preview(), 0);
}

static void test_parent_of_several_children_has_no_preview(void **state)
{
    jobq_job *child;

    (void)state;
    add("child@llm", 2);
    suspend(push_parent());
    child = reserve_and_preview("llm");
    assert_int_equal(read_parent_preview(), 0);
    done(child);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_parent_wakes_once_with_all_results_in_order),
        TEST(test_flow_has_the_name_and_queue_of_the_parent),
        TEST(test_call_without_children_is_done_at_once),
        TEST(test_children_may_end_together_before_the_parent_has_suspended),
        TEST(test_round_that_has_lost_its_claim_does_not_wake_the_parent_early),
        TEST(test_flow_is_done_after_a_crash_at_any_store_call_of_its_last_round),
        TEST(test_cost_is_linear_in_the_number_of_children),
        TEST(test_paused_parent_outlasts_the_flow),
        TEST(test_crash_at_any_store_call_neither_loses_nor_repeats_children),
        TEST(test_later_run_pushes_only_the_missing_children),
        TEST(test_children_inherit_priority_and_context),
        TEST(test_retry_continues_only_the_failed_children),
        TEST(test_failure_is_kept_once_the_parent_has_continued),
        TEST(test_child_that_is_retried_alone_keeps_its_steps_and_does_not_run),
        TEST(test_child_that_is_retried_before_the_call_ends_runs),
        TEST(test_child_that_is_retried_while_the_call_ends_is_cancelled),
        TEST(test_crash_at_any_store_call_of_a_retry_continues_the_children),
        TEST(test_retry_finds_a_child_whose_queue_changed_before_its_push),
        TEST(test_timeout_cancels_the_children_and_a_retry_waits_for_their_end),
        TEST(test_every_end_of_a_child_wakes_the_parent),
        TEST(test_limits_neither_drop_a_child_nor_block_it_behind_its_parent),
        TEST(test_child_cannot_join_the_ordered_group_of_its_parent),
        TEST(test_results_that_are_too_large_fail_the_call_but_do_not_run_again),
        TEST(test_invalid_call_pushes_nothing),
        TEST(test_child_can_call_children),
        TEST(test_cancelling_the_parent_cancels_its_descendants),
        TEST(test_children_do_not_start_without_their_parent),
        TEST(test_deleting_the_parent_cancels_its_children),
        TEST(test_parent_does_not_run_while_it_is_cancelled),
        TEST(test_parent_does_not_run_while_it_is_deleted),
        TEST(test_flow_of_a_deleted_parent_goes_away_with_its_dead_children),
        TEST(test_parent_has_the_preview_of_its_single_descendant),
        TEST(test_parent_of_several_children_has_no_preview),
    };

    return cmocka_run_group_tests_name("orchestration/calls", tests, NULL, NULL);
}
