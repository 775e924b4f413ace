/* SPDX-License-Identifier: MIT
 *
 * Chains, batches and graphs on the memory store (rules V1, V2, V3, V4, V5, V6, V7, V8, V9).
 *
 * The tests run jobs with jobq_queue_reserve, which also runs the coordinator. A job is written as
 * "name" or "name@queue". The trace lists the names of the jobs that ran, in order.
 */
#include "harness/actions.h"
#include "harness/harness.h"

#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/worker.h>
#include <stdio.h>
#include <string.h>

#include "core/queue.h"
#include "driver/store/store.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/outbox.h"
#include "orchestration/flows/format.h"
#include "util/alloc.h"
#include "util/error.h"

enum { MINUTE_MS = 60000, HOUR_MS = 3600 * 1000, DAY_MS = 24 * HOUR_MS };

static jobq_queue *queue;
static jobq_flow *flow;
static char id[JOBQ_FLOW_ID_SIZE], trace[256];
static const char *failing; /* jobs with this name fail */

static int set_up(void **state)
{
    (void)state;
    failing = "bad";
    flow = NULL;
    return jobq_queue_new("memory:", NULL, &queue);
}

static int tear_down(void **state)
{
    (void)state;
    jobq_flow_free(flow);
    jobq_queue_free(queue);
    return 0;
}

/* ---- creating -------------------------------------------------------------------------------- */

static jobq_message *fill(jobq_message *m, const char *job)
{
    const char *at = strchr(job, '@');

    assert_ok(jobq_message_set_name(m, job, at ? (size_t)(at - job) : strlen(job)));
    if (at)
        assert_ok(jobq_conf_set(jobq_message_options(m), "queue", at + 1, strlen(at + 1)));
    return m;
}

/* Begins a flow that has all three callbacks. */
static void begin_with(jobq_flow_kind kind, const char *on_failure)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_FLOW, JOBQ_STYLE_SNAKE);

    jobq_flow_free(flow);
    assert_ok(jobq_conf_set(conf, "on_failure", on_failure, strlen(on_failure)));
    assert_ok(jobq_flow_new(queue, kind, conf, &flow));
    fill(jobq_flow_callback(flow, JOBQ_FLOW_THEN), "then");
    fill(jobq_flow_callback(flow, JOBQ_FLOW_CATCH), "catch");
    fill(jobq_flow_callback(flow, JOBQ_FLOW_FINALLY), "finally");
    jobq_conf_free(conf);
}

static void begin(jobq_flow_kind kind)
{
    begin_with(kind, "continue");
}

static int try_add(const char *job, const char *key, const char *first, const char *second)
{
    const char *const after[] = {first, second};
    jobq_message *m = fill(jobq_message_new(), job);
    const int rc = jobq_flow_add(flow, m, key, after, (size_t)(!!first + !!second));

    jobq_message_free(m);
    if (rc == 0)
        strcpy(id, jobq_flow_id(flow));
    return rc;
}

static void add(const char *job, int count)
{
    while (count-- > 0)
        assert_ok(try_add(job, NULL, NULL, NULL));
}

static void commit(void)
{
    assert_ok(jobq_flow_commit(flow));
    strcpy(id, jobq_flow_id(flow));
}

/* ---- running --------------------------------------------------------------------------------- */

static jobq_job *reserve_from(const char *const *queues, size_t count)
{
    jobq_job *job = NULL;

    assert_true(jobq_queue_reserve(queue, queues, count, 30000, &job) >= 0);
    return job;
}

static jobq_job *reserve(const char *name)
{
    return reserve_from(&name, 1);
}

static void finish(jobq_job *job, const char *json)
{
    if (json)
        assert_ok(jobq_job_set_result(job, JOBQ_FORMAT_JSON, json, strlen(json)));
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
}

/* Runs jobs until the queues are empty, and returns their number. */
static int run_queues(const char *const *queues, size_t count)
{
    jobq_job *job;
    int ran = 0;

    trace[0] = '\0';
    for (; (job = reserve_from(queues, count)) != NULL; ran++) {
        const char *name = jobq_job_name(job, NULL);
        const size_t used = strlen(trace);

        snprintf(trace + used, sizeof(trace) - used, "%s%s", used ? " " : "", name);
        assert_ok(strcmp(name, failing) == 0 ? jobq_job_fail(job) : jobq_job_done(job));
        jobq_job_free(job);
    }
    return ran;
}

static int run(void)
{
    return run_queues((const char *[]){"default", "a", "b"}, 3);
}

static void assert_runs(const char *expected)
{
    run();
    assert_string_equal(trace, expected);
}

static void advance(int64_t ms)
{
    assert_ok(jobq_queue_advance_time(queue, ms));
}

/* ---- inspecting ------------------------------------------------------------------------------ */

/* The counts are pending, done, failed and skipped. */
static void assert_status(const char *expected)
{
    jobq_flow_status s;
    char text[128];

    assert_ok(jobq_queue_find_flow(queue, id, strlen(id), &s));
    snprintf(text, sizeof(text), "%s %d %d %d %d", jobq_flow_state_name(s.state), (int)s.pending,
             (int)s.done, (int)s.failed, (int)s.skipped);
    assert_string_equal(text, expected);
}

static void assert_result(jobq_job *job, const char *key, const char *json)
{
    jobq_flow_result result;

    assert_ok(jobq_job_result_of(job, key, &result));
    assert_int_equal(result.n, strlen(json));
    assert_memory_equal(result.body, json, result.n);
}

static void assert_error(int rc, int code, const char *text)
{
    assert_int_equal(rc, code);
    if (!strstr(jobq_error_message(jobq_error_last()), text))
        fail_msg("\"%s\" is not in: %s", text, jobq_error_message(jobq_error_last()));
}

static size_t count_keys(const char *name, jobq__key_kind kind)
{
    jobq_kv_range range;
    jobq__txn txn;

    jobq__txn_init(&txn, queue->store, jobq__slice_text(name));
    range = jobq__txn_prefix_range(&txn, jobq__txn_key(&txn, kind, jobq__slice(NULL, 0)), 1000);
    jobq__txn_prefetch_range(&txn, &range);
    assert_ok(jobq__txn_fetch(&txn));
    jobq__txn_free(&txn);
    return range.count;
}

static int64_t retry_dead(void)
{
    return jobq_test_retry_dead(queue, id);
}

static int64_t delete_dead(void)
{
    return jobq_test_delete_dead(queue, id);
}

/* ---- order and results ----------------------------------------------------------------------- */

/* Rule V1. */
static void test_chain_passes_results_across_queues(void **state)
{
    jobq_flow_result result;
    jobq_job *job;

    (void)state;
    begin(JOBQ_FLOW_CHAIN);
    add("one@a", 1);
    add("two@b", 1);
    commit();
    assert_null(reserve("b"));
    job = reserve("a");
    assert_string_equal(jobq_job_flow_id(job), id);
    assert_error(jobq_job_result_of(job, NULL, &result), JOBQ_EINVAL, "key of a member");
    finish(job, "11");
    assert_status("running 1 1 0 0");
    job = reserve("b");
    assert_result(job, NULL, "11");
    assert_result(job, "0", "11");
    assert_error(jobq_job_result_of(job, "1", &result), JOBQ_ENOTFOUND, "is not done");
    finish(job, "22");
    assert_status("done 0 2 0 0"); /* nothing has reserved from the home queue since */
    job = reserve("default");
    assert_result(job, NULL, "22");
    finish(job, NULL);
    assert_runs("finally");
    assert_int_equal(count_keys("a", JOBQ__KEY_OUTBOX) + count_keys("b", JOBQ__KEY_OUTBOX), 0);
}

/* Rule V1. */
static void test_member_waits_for_all_dependencies(void **state)
{
    (void)state;
    begin(JOBQ_FLOW_GRAPH);
    assert_ok(try_add("join", "join", "left", "right"));
    assert_ok(try_add("right@b", "right", "root", "root"));
    assert_ok(try_add("left", "left", "root", NULL));
    assert_ok(try_add("root@a", "root", NULL, NULL));
    commit();
    assert_runs("root left right join then finally");
}

/* Rule V1. */
static void test_wide_graph_takes_several_rounds(void **state)
{
    char key[16];

    (void)state;
    begin(JOBQ_FLOW_GRAPH);
    assert_ok(try_add("root", "root", NULL, NULL));
    for (int i = 0; i < 4500; i++) {
        snprintf(key, sizeof(key), "k%d", i);
        assert_ok(try_add(i % 2 ? "leaf" : "leaf@a", key, "root", NULL));
    }
    commit();
    assert_int_equal(run(), 4503);
    assert_status("done 0 4501 0 0");
}

/* Rule V2. */
static void test_invalid_flows_store_nothing(void **state)
{
    const char *const options[][2] = {{"id", "x"}, {"unique", "x"}, {"on_expire", "drop"}};
    jobq_flow_status list[1];

    (void)state;
    begin(JOBQ_FLOW_GRAPH);
    assert_ok(try_add("x", "tail", "b", NULL));
    assert_ok(try_add("x", "root", NULL, NULL));
    assert_ok(try_add("x", "a", "root", "b"));
    assert_ok(try_add("x", "b", "a", NULL));
    assert_error(jobq_flow_commit(flow), JOBQ_EINVAL, "cycle: \"a\" after \"b\" after \"a\"");
    begin(JOBQ_FLOW_GRAPH);
    assert_error(try_add("x", "#0", NULL, NULL), JOBQ_EINVAL, "#0");
    assert_ok(try_add("x", "a", "typo", NULL));
    assert_error(jobq_flow_commit(flow), JOBQ_EINVAL, "\"a\" runs after \"typo\"");
    begin(JOBQ_FLOW_GRAPH);
    assert_ok(try_add("x", "a", NULL, NULL));
    assert_ok(try_add("x", "a", NULL, NULL));
    assert_error(jobq_flow_commit(flow), JOBQ_EINVAL, "two members");
    begin(JOBQ_FLOW_BATCH);
    for (size_t i = 0; i < 3; i++) {
        jobq_message *m = fill(jobq_message_new(), "x");

        assert_ok(jobq_conf_set(jobq_message_options(m), options[i][0], options[i][1],
                                strlen(options[i][1])));
        assert_error(jobq_flow_add(flow, m, NULL, NULL, 0), JOBQ_EINVAL, options[i][0]);
        jobq_message_free(m);
    }
    assert_int_equal(jobq_queue_flows(queue, NULL, NULL, 1, list), 0);
    assert_runs("");
}

/* Rule V2. */
static void test_capacity_refuses_producers_but_not_dependents(void **state)
{
    const char *const members[] = {"x", "x@a"};

    (void)state;
    assert_ok(jobq_queue_set_capacity(queue, "default", 7, 1));
    assert_ok(jobq_queue_set_capacity(queue, "a", 1, 1));
    for (size_t i = 0; i < 2; i++) {
        begin(JOBQ_FLOW_BATCH);
        add("x", 1);
        add(members[i], 2);
        assert_error(jobq_flow_commit(flow), JOBQ_EFULL, "is full");
    }
    begin(JOBQ_FLOW_GRAPH);
    assert_ok(try_add("root", "root", NULL, NULL));
    assert_ok(try_add("x", "1", "root", NULL));
    assert_ok(try_add("y", "2", "root", NULL));
    commit();
    assert_runs("root x y then finally");
}

/* Rule V3. */
static void test_missing_result_is_not_nil(void **state)
{
    jobq_flow_result result;
    jobq_job *job;

    (void)state;
    begin(JOBQ_FLOW_BATCH);
    add("x", 2);
    add("bad", 1);
    commit();
    finish(reserve("default"), NULL);
    job = reserve("default");
    jobq_job_set_result_error(job, "too odd", 7);
    finish(job, NULL);
    assert_runs("bad catch finally");
    assert_ok(jobq_queue_flow_result(queue, id, strlen(id), "0", &result));
    assert_memory_equal(result.body, "\xc0", 1);
    assert_error(jobq_queue_flow_result(queue, id, strlen(id), "1", &result), JOBQ_EPAYLOAD,
                 "too odd");
    assert_error(jobq_queue_flow_result(queue, id, strlen(id), "2", &result), JOBQ_ENOTFOUND,
                 "has failed");
    assert_error(jobq_queue_flow_result(queue, id, strlen(id), "3", &result), JOBQ_ENOTFOUND,
                 "does not exist");
}

/* ---- failures -------------------------------------------------------------------------------- */

/* Rule V4. */
static void test_empty_batch_succeeds(void **state)
{
    (void)state;
    begin(JOBQ_FLOW_BATCH);
    commit();
    assert_status("done 0 0 0 0");
    assert_runs("then finally");
}

/* Rule V5. */
static void test_retry_resumes_a_failed_flow(void **state)
{
    jobq_flow_status status;

    (void)state;
    begin(JOBQ_FLOW_GRAPH);
    assert_ok(try_add("other", "other", NULL, NULL));
    assert_ok(try_add("bad@a", "bad", NULL, NULL));
    assert_ok(try_add("child", "child", "bad", NULL));
    assert_ok(try_add("unrelated@b", "unrelated", "other", NULL));
    commit();
    assert_error(jobq_queue_wait_flow(queue, id, strlen(id), 0, &status), JOBQ_EPENDING, id);
    assert_runs("other bad catch unrelated finally");
    assert_error(jobq_queue_wait_flow(queue, id, strlen(id), 0, &status), JOBQ_EDEAD,
                 "failed: 2 done, 1 failed, 1 skipped");
    assert_int_equal(retry_dead(), 1);
    assert_status("running 2 2 0 0");
    assert_runs("bad");
    failing = "";
    assert_int_equal(retry_dead(), 1);
    assert_runs("bad child then");
    assert_ok(jobq_queue_wait_flow(queue, id, strlen(id), 0, &status));
}

/* Rule V5. */
static void test_cleared_members_fail(void **state)
{
    (void)state;
    begin(JOBQ_FLOW_BATCH);
    add("x", 3);
    commit();
    assert_int_equal(jobq_queue_clear(queue, "default", 7, NULL, NULL), 3);
    assert_runs("catch finally");
    assert_status("failed 0 0 3 0");
}

static void apply_to_name(jobq_action_kind kind, const char *name, const char *reason)
{
    const jobq_filter filter = {.size = sizeof(filter),
                                .name = name,
                                .reason = reason,
                                .state = reason ? "dead" : "waiting"};
    jobq_action action = {.kind = kind};

    assert_ok(jobq_queue_apply(queue, &filter, &action));
    assert_int_equal(action.affected, 1);
}

static void begin_batch_with_cancelled_member(const char *other)
{
    begin_with(JOBQ_FLOW_BATCH, "cancel");
    add("removed", 1);
    add(other, 2);
    commit();
    apply_to_name(JOBQ_ACTION_CANCEL, "removed", NULL);
}

/* Rule V5. */
static void test_cancelled_member_of_batch_is_pending_until_retried(void **state)
{
    (void)state;
    begin_batch_with_cancelled_member("x");
    assert_runs("x x");
    assert_status("running 1 2 0 0");
    apply_to_name(JOBQ_ACTION_RETRY, "removed", "cancelled");
    assert_runs("removed then finally");
}

/* Rule V5. */
static void test_deleting_a_member_does_not_cancel_the_others(void **state)
{
    (void)state;
    begin_batch_with_cancelled_member("x");
    apply_to_name(JOBQ_ACTION_DELETE, "removed", "cancelled");
    assert_runs("x x catch finally");
    assert_status("failed 0 2 1 0");
}

/* Rule V5. */
static void test_failure_after_a_cancelled_member_cancels_the_batch(void **state)
{
    (void)state;
    begin_batch_with_cancelled_member("bad");
    assert_runs("bad catch finally");
    assert_status("cancelled 0 0 2 1");
}

/* Rule V6. */
static void test_cancellation_is_final(void **state)
{
    jobq_job *running;

    (void)state;
    begin(JOBQ_FLOW_GRAPH);
    assert_ok(try_add("running", "running", NULL, NULL));
    assert_ok(try_add("waiting", "waiting", NULL, NULL));
    assert_ok(try_add("remote@a", "remote", NULL, NULL));
    assert_ok(try_add("child", "child", "running", NULL));
    commit();
    running = reserve("default");
    assert_int_equal(jobq_test_cancel(queue, id, /* hard */ false), JOBQ_JOB_REQUESTED);
    assert_status("cancelled 1 0 0 3");
    assert_runs("");
    finish(running, NULL);
    assert_runs("finally");
    assert_int_equal(jobq_test_cancel(queue, id, /* hard */ false), JOBQ_SKIP_WRONG_STATE);
    assert_error_contains("finished");
    assert_int_equal(retry_dead(), 0);
    assert_runs("");
    assert_status("cancelled 0 1 0 3");
}

/* Rule V6. */
static void test_no_retry_runs_a_member_of_a_cancelled_flow(void **state)
{
    char member[JOBQ_FLOW_ID_SIZE];
    jobq_job *job;

    (void)state;
    begin_with(JOBQ_FLOW_BATCH, "cancel");
    add("x", 1);
    commit();
    job = reserve("default");
    strcpy(member, jobq_job_id(job));
    assert_ok(jobq_job_fail(job));
    jobq_job_free(job);
    failing = "catch";
    assert_runs("catch finally");
    assert_int_equal(retry_dead(), 1);
    assert_runs("catch");
    assert_int_equal(jobq_test_retry_dead(queue, member), 0);
    /* A retry that has checked the flow just before its cancellation reaches the store. */
    assert_ok(jobq__store_update_jobs(
        queue->store,
        &(jobq_update_params){JOBQ_UPDATE_RETRY, .ids = &(jobq_slice){member, strlen(member)},
                              .count = 1, .results = &(int){0}}));
    assert_runs("");
    assert_status("cancelled 0 0 0 1");
}

static int (*real_read)(void *store, jobq_kv_read *read);

static int read_unless_home(void *store, jobq_kv_read *read)
{
    return jobq__slice_equal(read->queue, jobq__slice_text("b")) ? JOBQ_EIO
                                                                 : real_read(store, read);
}

/* Rule V6. */
static void test_member_waits_while_its_flow_cannot_be_read(void **state)
{
    const jobq_driver *real = queue->store->driver;
    jobq_driver faulty = *real;

    (void)state;
    begin(JOBQ_FLOW_BATCH);
    add("home@b", 1);
    add("away@a", 1);
    commit();
    real_read = real->kv_read;
    faulty.kv_read = read_unless_home;
    queue->store->driver = &faulty;
    assert_null(reserve("a"));
    queue->store->driver = real;
    advance(2000);
    assert_int_equal(run(), 4);
    assert_status("done 0 2 0 0");
}

/* Rule V6. */
static void test_failure_can_cancel_the_flow(void **state)
{
    jobq_job *job;

    (void)state;
    begin_with(JOBQ_FLOW_BATCH, "cancel");
    add("bad", 1);
    add("x@a", 20);
    commit();
    job = reserve("default");
    assert_ok(jobq_job_fail(job));
    jobq_job_free(job);
    assert_runs("catch finally");
    assert_status("cancelled 0 0 1 20");
}

/* ---- growing flows --------------------------------------------------------------------------- */

/* Rule V7. */
static void test_large_batch_stores_only_its_first_members(void **state)
{
    (void)state;
    begin(JOBQ_FLOW_BATCH);
    add("x", 700);
    assert_int_equal(run(), 500);
    assert_status("running 0 500 0 0"); /* the batch is not sealed */
    add("x@a", 700);
    commit();
    assert_int_equal(run(), 902);
    assert_status("done 0 1400 0 0");
    /* The additional keys are the unused callback and the outline of the callbacks. */
    assert_int_equal(count_keys("default", JOBQ__KEY_FLOW_DATA), JOBQ_FLOW_LISTED_MEMBERS + 2);
}

/* Rule V7. */
static void test_unfinished_batch_is_abandoned(void **state)
{
    (void)state;
    begin(JOBQ_FLOW_BATCH);
    add("x", 501);
    assert_int_equal(run(), 500);
    advance(HOUR_MS / 2);
    add("x", 500);
    assert_int_equal(run(), 500);
    advance(HOUR_MS * 3 / 4);
    assert_runs("");
    advance(HOUR_MS / 2);
    assert_runs("catch finally");
    assert_status("abandoned 0 1000 0 0");
    assert_error(jobq_flow_commit(flow), JOBQ_ENOTFOUND, "abandoned");

    begin(JOBQ_FLOW_BATCH);
    add("x", 501);
    jobq_flow_free(flow);
    flow = NULL;
    assert_runs("catch finally");
    assert_status("abandoned 0 0 0 500");
    assert_ok(jobq_queue_set_capacity(queue, "default", 7, 1));
    begin(JOBQ_FLOW_BATCH);
    add("x", 1);
    commit(); /* the abandoned members use no capacity */
}

/* Rule V8. */
static void test_running_member_adds_members(void **state)
{
    jobq_message *added[] = {fill(jobq_message_new(), "near"), fill(jobq_message_new(), "far@b")};
    jobq_job *job;

    (void)state;
    begin(JOBQ_FLOW_CHAIN);
    add("first", 1);
    add("adder@a", 1);
    commit();
    finish(reserve("default"), NULL);
    job = reserve("a");
    assert_ok(jobq_job_add_members(job, added, 2));
    finish(job, NULL);
    assert_status("running 2 2 0 0");
    finish(reserve("b"), "77");
    assert_null(reserve("default"));
    finish(reserve("a"), NULL);
    job = reserve("default");
    assert_result(job, "#1", "77");
    assert_error(jobq_job_add_members(job, added, 2), JOBQ_EINVAL, "not a member");
    finish(job, NULL);
    jobq_message_free(added[0]);
    jobq_message_free(added[1]);
}

/* ---- retention and listing ------------------------------------------------------------------- */

/* Rule V9. */
static void test_flow_is_kept_while_a_job_needs_it(void **state)
{
    jobq_flow_status status;

    (void)state;
    begin(JOBQ_FLOW_CHAIN);
    add("bad", 1);
    add("x", 600);
    commit();
    assert_runs("bad catch finally");
    advance(2 * DAY_MS);
    assert_runs("");
    assert_int_equal(delete_dead(), 1);
    advance(DAY_MS - HOUR_MS);
    assert_runs("");
    assert_status("failed 0 0 1 600");
    advance(2 * HOUR_MS);
    assert_runs("");
    assert_error(jobq_queue_find_flow(queue, id, strlen(id), &status), JOBQ_ENOTFOUND, id);
    assert_int_equal(count_keys("default", JOBQ__KEY_FLOW_DATA), 0);
    assert_int_equal(count_keys("default", JOBQ__KEY_TIMER), 0);
}

static void test_flows_are_listed_newest_first(void **state)
{
    const char *const jobs[] = {"one@a", "two@b", "three@a"};
    jobq_flow_status list[2], rest[2];

    (void)state;
    for (size_t i = 0; i < 3; i++) {
        begin(JOBQ_FLOW_CHAIN);
        add(jobs[i], 1);
        commit();
    }
    assert_int_equal(jobq_queue_flows(queue, NULL, NULL, 2, list), 2);
    assert_string_equal(list[0].name, "three");
    assert_string_equal(list[1].queue, "b");
    assert_int_equal(jobq_queue_flows(queue, NULL, list[1].id, 2, rest), 1);
    assert_string_equal(rest[0].name, "one");
    assert_int_equal(jobq_queue_flows(queue, "b", NULL, 2, list), 1);
}

/* ---- messages between queues ----------------------------------------------------------------- */

static int (*real_commit)(void *store, jobq_kv_commit *commit);
static int commits_until_failure;

/* Simulates a process that dies: the chosen commit and all later ones fail. */
static int failing_commit(void *store, jobq_kv_commit *c)
{
    return --commits_until_failure < 0 ? JOBQ_EIO : real_commit(store, c);
}

/* Rule V4. */
static void test_sender_may_die_at_any_commit(void **state)
{
    const jobq_driver *real = queue->store->driver;
    jobq_driver faulty = *real;

    (void)state;
    real_commit = real->kv_commit;
    faulty.kv_commit = failing_commit;
    for (int survived = 0; survived < 14; survived++) {
        jobq_job *job;

        begin(JOBQ_FLOW_CHAIN);
        add("one@home", 1);
        add("two@a", 1);
        add("three@b", 1);
        commit();
        finish(reserve("home"), NULL);
        job = reserve("a");
        commits_until_failure = survived;
        queue->store->driver = &faulty;
        finish(job, NULL);
        queue->store->driver = real;
        for (int i = 0; i < 3; i++) { /* the claims of the dead process expire */
            advance(1000);
            assert_null(reserve("a"));
        }
        assert_runs("three then finally");
        assert_status("done 0 3 0 0");
    }
}

static void begin_idempotent(void)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_FLOW, JOBQ_STYLE_SNAKE);

    jobq_flow_free(flow);
    assert_ok(jobq_conf_set(conf, "id", "order", 5));
    assert_ok(jobq_conf_set(conf, "idempotent", "true", 4));
    assert_ok(jobq_flow_new(queue, JOBQ_FLOW_BATCH, conf, &flow));
    jobq_conf_free(conf);
}

static int lose_reply_of_pushes(void *store, jobq_kv_commit *c)
{
    const int rc = real_commit(store, c);

    return c->push_count > 0 ? jobq__error_set(JOBQ_EUNKNOWN, "the reply was lost") : rc;
}

/* rule V2 */
static void test_idempotent_flow_can_be_repeated_after_a_lost_reply(void **state)
{
    const jobq_driver *real = queue->store->driver;
    jobq_driver faulty = *real;
    char first[JOBQ_FLOW_ID_SIZE];

    (void)state;
    real_commit = real->kv_commit;
    faulty.kv_commit = lose_reply_of_pushes;
    assert_ok(jobq_queue_set_capacity(queue, "default", 7, 1));
    begin_idempotent();
    add("x", 2);
    assert_error(jobq_flow_commit(flow), JOBQ_EFULL, "is full"); /* the id remains unused */
    begin_idempotent();
    add("x", 1);
    strcpy(first, id);
    queue->store->driver = &faulty;
    assert_int_equal(jobq_flow_commit(flow), JOBQ_EUNKNOWN);
    queue->store->driver = real;
    begin_idempotent();
    add("x", 1);
    commit();
    assert_string_equal(id, first);
    assert_runs("x");
    advance(DAY_MS + 1); /* no round has deleted the first flow yet */
    begin_idempotent();
    add("again", 1);
    commit();
    assert_runs("again");
    assert_int_equal(count_keys("default", JOBQ__KEY_FLOW_ALIAS), 1);
    advance(DAY_MS + 1);
    assert_runs("");
    assert_int_equal(count_keys("default", JOBQ__KEY_FLOW_ALIAS), 0);
}

/* rule V2 */
static void test_repeating_an_abandoned_flow_fails(void **state)
{
    (void)state;
    begin_idempotent();
    add("x", 501);
    begin_idempotent();
    assert_error(try_add("x", NULL, NULL, NULL), JOBQ_EEXISTS, "was abandoned");
}

/* The n-th allocation of the commit or of the rounds after it fails. Rule V4. */
static void test_allocation_failure_loses_nothing(void **state)
{
    bool is_reached = true;

    (void)state;
    for (int64_t n = 1; is_reached; n++) {
        int64_t count_before;
        int rc;

        begin(JOBQ_FLOW_GRAPH);
        assert_ok(try_add("join", "join", "left", "right"));
        assert_ok(try_add("left@a", "left", NULL, NULL));
        assert_ok(try_add("right@b", "right", NULL, NULL));
        count_before = jobq__alloc_count();
        jobq__alloc_fail_at(n, /* sticky */ 0);
        rc = jobq_flow_commit(flow);
        is_reached = jobq__alloc_count() - count_before >= n;
        jobq__alloc_fail_at(0, /* sticky */ 0);
        assert_true(rc == 0 || rc == JOBQ_ENOMEM);
        advance(1000); /* a failed round keeps its claim */
        assert_int_equal(run(), rc == 0 ? 5 : 0);
    }
}

static void count_flow_findings(void *count, const jobq_finding *finding)
{
    *(int *)count += strcmp(finding->check, "flows") == 0;
}

static void skip_message_number(jobq__txn *txn, void *unused)
{
    (void)unused;
    jobq__encode_int(jobq__txn_encoder(txn), 5);
    jobq__encode_int(&txn->scratch, 0);
    jobq__txn_put(txn, jobq__txn_key(txn, JOBQ__KEY_LAST_SENT, jobq__slice_text("a")),
                  jobq__txn_sealed(txn));
}

static void test_doctor_reports_lost_messages(void **state)
{
    int findings = 0;

    (void)state;
    assert_ok(jobq__txn_run(queue->store, jobq__slice_text("default"), skip_message_number, NULL));
    begin(JOBQ_FLOW_CHAIN);
    add("one", 1);
    add("two@a", 1);
    commit();
    jobq_queue_doctor(queue, count_flow_findings, &findings);
    assert_int_equal(findings, 0);
    assert_runs("one two then finally");
    jobq_queue_doctor(queue, count_flow_findings, &findings);
    assert_int_equal(findings, 1);
}

/* ---- damaged records ------------------------------------------------------------------------- */

typedef struct {
    jobq_slice (*key)(jobq__txn *txn, jobq_slice flow, int64_t index);
    int64_t index;
    size_t offset, size;
} damage;

static jobq_slice summary_key(jobq__txn *txn, jobq_slice flow_id, int64_t index)
{
    (void)index;
    return jobq__flow_summary_key(txn, flow_id);
}

static jobq_slice result_key(jobq__txn *txn, jobq_slice flow_id, int64_t index)
{
    return jobq__member_result_key(txn, flow_id, jobq__slice(NULL, 0), index);
}

static void flip_bits(jobq__txn *txn, void *user_data)
{
    damage *d = user_data;
    const jobq_slice key = d->key(txn, jobq__slice_text(id), d->index);
    const jobq_slice value = jobq__txn_get(txn, key);
    char *copy = jobq__txn_alloc(txn, value.n);

    memcpy(copy, value.p, value.n);
    copy[d->offset] ^= 10;
    d->size = value.n;
    jobq__txn_put(txn, key, jobq__slice(copy, value.n));
}

/* A second call restores the record. */
static void toggle_damage(damage *d)
{
    assert_ok(jobq__txn_run(queue->store, jobq__slice_text("default"), flip_bits, d));
}

static int count_findings(void)
{
    int findings = 0;

    jobq_queue_doctor(queue, count_flow_findings, &findings);
    return findings;
}

/* Damages each byte of the record in turn. */
static void assert_damage_is_confined(damage d, const char *runs, const char *status)
{
    do {
        begin(JOBQ_FLOW_GRAPH);
        assert_ok(try_add("one", "one", NULL, NULL));
        assert_ok(try_add("two", "two", NULL, NULL));
        assert_ok(try_add("join", "join", "one", "two"));
        commit();
        toggle_damage(&d);
        assert_runs(runs);
        assert_status(status);
        assert_int_equal(count_findings(), 1);
        begin(JOBQ_FLOW_CHAIN);
        add("healthy", 2);
        commit();
        assert_runs("healthy healthy then finally");
        advance(2 * DAY_MS);
        assert_runs("");
        assert_int_equal(count_keys("default", JOBQ__KEY_FLOW_DATA), 0);
    } while (++d.offset < d.size);
}

/* Rule V5. */
static void test_damaged_record_affects_only_its_flow(void **state)
{
    const damage records[] = {{jobq__member_node_key, .index = 2},
                              {jobq__member_unmet_key, .index = 2}};

    (void)state;
    for (size_t i = 0; i < 2; i++)
        assert_damage_is_confined(records[i], "one two catch finally", "failed 0 2 0 1");
    assert_damage_is_confined((damage){jobq__member_node_key, .index = 0}, "one two catch finally",
                              "failed 0 2 0 1");
    assert_damage_is_confined(
        (damage){jobq__member_node_key, .index = JOBQ__FIRST_CALLBACK_INDEX + JOBQ_FLOW_FINALLY},
        "one two join then", "done 0 3 0 0");
}

/* rule V5 */
static void test_unreadable_flow_continues_once_it_is_readable(void **state)
{
    damage d = {.key = summary_key};
    jobq_flow_status list[2];

    (void)state;
    begin(JOBQ_FLOW_BATCH);
    add("x", 2);
    commit();
    finish(reserve("default"), NULL);
    jobq__coordinator_catch_up(queue->store, jobq__slice_text("default"), JOBQ__CATCH_UP_MS);
    toggle_damage(&d);
    assert_runs("");
    advance(8 * DAY_MS);
    assert_runs("");
    assert_int_equal(jobq_queue_flows(queue, NULL, NULL, 2, list), 1);
    assert_string_equal(list[0].id, id);
    assert_status("unreadable 0 0 0 0");
    toggle_damage(&d);
    advance(MINUTE_MS);
    assert_runs("x then finally");
    assert_status("done 0 2 0 0");
}

/* rule V5 */
static void test_unreadable_flow_can_be_cancelled(void **state)
{
    damage d = {.key = summary_key};

    (void)state;
    begin(JOBQ_FLOW_CHAIN);
    add("x", 2);
    commit();
    toggle_damage(&d);
    assert_runs("");
    assert_int_equal(jobq_test_cancel(queue, id, /* hard */ false), JOBQ_JOB_CHANGED);
    advance(MINUTE_MS);
    assert_runs("");
    assert_status("cancelled 0 0 0 0");
    assert_int_equal(count_findings(), 0);
    advance(INT64_C(31) * DAY_MS);
    assert_runs("");
    assert_int_equal(
        count_keys("default", JOBQ__KEY_FLOW) + count_keys("default", JOBQ__KEY_FLOW_DATA), 0);
}

/* rule V5 */
static void test_damaged_result_is_not_returned(void **state)
{
    damage d = {.key = result_key};
    jobq_flow_result result;

    (void)state;
    begin(JOBQ_FLOW_CHAIN);
    add("x", 1);
    commit();
    finish(reserve("default"), "1234");
    do {
        toggle_damage(&d);
        assert_error(jobq_queue_flow_result(queue, id, strlen(id), "0", &result), JOBQ_EPAYLOAD,
                     "damaged");
        toggle_damage(&d);
    } while (++d.offset < d.size);
}

/* ---- stalled flows --------------------------------------------------------------------------- */

static void append_finding(void *text, const jobq_finding *finding)
{
    if (strcmp(finding->check, "flows") == 0)
        jobq__buf_addf(text, "%s\n", finding->text);
}

static void assert_diagnosis(const char *expected)
{
    jobq__buf text = {0};

    jobq_queue_doctor(queue, append_finding, &text);
    if (!strstr(jobq__buf_text(&text), id) || !strstr(jobq__buf_text(&text), expected))
        fail_msg("the flow or \"%s\" is not in: %s", expected, jobq__buf_text(&text));
    jobq__buf_free(&text);
}

/* rule V5 */
static void test_doctor_names_a_flow_that_has_missed_an_event(void **state)
{
    damage d = {.key = summary_key};
    jobq_job *running;

    (void)state;
    begin(JOBQ_FLOW_CHAIN);
    add("x", 2);
    commit();
    running = reserve("default");
    toggle_damage(&d);
    finish(running, NULL);
    assert_runs("");
    toggle_damage(&d);
    assert_diagnosis("cannot complete: its count of members is damaged");
    toggle_damage(&d);
    assert_int_equal(jobq_test_cancel(queue, id, /* hard */ false), JOBQ_JOB_CHANGED);
    assert_runs("");
    assert_int_equal(count_findings(), 0);
}

/* rule V1 */
static void test_doctor_names_a_flow_that_waits_for_a_worker(void **state)
{
    jobq_clear_params clear = {.queue = jobq__slice_text("a"), .limit = 1};

    (void)state;
    begin(JOBQ_FLOW_CHAIN);
    add("one", 1);
    add("two@a", 1);
    commit();
    finish(reserve("default"), NULL);
    advance(HOUR_MS);
    assert_int_equal(count_findings(), 0);              /* its job is waiting */
    assert_ok(jobq__store_clear(queue->store, &clear)); /* by a process that then dies */
    assert_diagnosis("queue \"a\" has changes to process and no live worker");
    run();
    advance(HOUR_MS);
    assert_int_equal(count_findings() + (int)count_keys("default", JOBQ__KEY_UNFINISHED_FLOW), 0);
}

static void count_a_lost_member(jobq__txn *txn, void *unused)
{
    jobq__flow_summary summary;

    (void)unused;
    assert_true(jobq__flow_summary_get(txn, jobq__slice_text(id), &summary));
    summary.created++;
    summary.started++;
    jobq__flow_summary_put(txn, &summary);
}

/* rules V1 and V5 */
static void test_doctor_names_a_flow_that_nothing_can_advance(void **state)
{
    (void)state;
    begin(JOBQ_FLOW_BATCH);
    add("x", 1);
    commit();
    assert_ok(jobq__txn_run(queue->store, jobq__slice_text("default"), count_a_lost_member, NULL));
    assert_runs("x");
    assert_int_equal(count_findings(), 0);
    advance(2 * MINUTE_MS);
    assert_diagnosis("its queues have no jobs");
    assert_int_equal(jobq_test_cancel(queue, id, /* hard */ false), JOBQ_JOB_REQUESTED);
    assert_int_equal(count_findings(), 0);
    toggle_damage(&(damage){.key = summary_key});
    assert_diagnosis("is damaged or was written by a later version");
}

/* rule V9 */
static void test_expired_flow_of_a_queue_without_a_worker_can_be_deleted(void **state)
{
    (void)state;
    begin(JOBQ_FLOW_CHAIN);
    add("x@a", 1);
    commit();
    assert_runs("x then finally");
    advance(2 * DAY_MS);
    assert_diagnosis("has expired");
    assert_int_equal(jobq_test_apply(queue, id, (jobq_action){.kind = JOBQ_ACTION_DELETE}),
                     JOBQ_JOB_CHANGED);
    assert_int_equal(count_keys("a", JOBQ__KEY_FLOW) + count_keys("a", JOBQ__KEY_FLOW_DATA), 0);
}

/* ---- listing members ------------------------------------------------------------------------- */

/* A member is written as key=name@queue:state, followed by <key for each dependency. */
static void assert_members(int64_t offset, size_t limit, const char *expected)
{
    const jobq_flow_member *m;
    jobq_flow_members *members;
    jobq__buf text = {0};

    assert_ok(jobq_queue_flow_members(queue, id, strlen(id), NULL, offset - 1, limit, &members));
    for (size_t i = 0; (m = jobq_flow_members_get(members, i)) != NULL; i++) {
        jobq__buf_addf(&text, "%s%s=%s@%s:%s", i ? " " : "", m->key, m->name ? m->name : "?",
                       m->queue ? m->queue : "?", m->state);
        for (size_t k = 0; k < m->after_count; k++)
            jobq__buf_addf(&text, "<%s", m->after[k]);
    }
    assert_string_equal(jobq__buf_text(&text), expected);
    jobq__buf_free(&text);
    jobq_flow_members_free(members);
}

static void test_members_of_a_graph_keep_their_dependencies(void **state)
{
    jobq_flow_members *members;
    jobq_job *job;

    (void)state;
    begin(JOBQ_FLOW_GRAPH);
    assert_ok(try_add("root@a", "r", NULL, NULL));
    assert_ok(try_add("join", "j", "x", "y"));
    assert_ok(try_add("good", "x", "r", NULL));
    assert_ok(try_add("bad@b", "y", "r", NULL));
    commit();
    assert_members(0, 2, "r=root@a:ready j=join@default:waiting<x<y");
    job = reserve("a");
    assert_members(0, 1, "r=root@a:reserved");
    assert_ok(jobq_queue_flow_members(queue, id, strlen(id), NULL, -1, 1, &members));
    assert_string_equal(jobq_flow_members_get(members, 0)->job_id, jobq_job_id(job));
    jobq_flow_members_free(members);
    finish(job, NULL);
    run();
    assert_members(0, 9,
                   "r=root@a:done j=join@default:skipped<x<y x=good@default:done<r y=bad@b:dead<r");
    assert_int_equal(delete_dead(), 1);
    assert_members(3, 9, "y=bad@b:deleted<r");
}

static void test_members_are_listed_in_pages(void **state)
{
    jobq_flow_members *members;

    (void)state;
    begin(JOBQ_FLOW_CHAIN);
    add("step", 64);
    add("last@a", 66);
    commit();
    assert_members(63, 2, "63=step@default:waiting<62 64=last@a:waiting<63");
    assert_members(130, 1, "");
    assert_ok(jobq_queue_flow_members(queue, id, strlen(id), NULL, 0, 1000, &members));
    assert_string_equal(jobq_flow_members_get(members, 128)->key, "129");
    assert_null(jobq_flow_members_get(members, 129));
    jobq_flow_members_free(members);
    assert_error(jobq_queue_flow_members(queue, id, strlen(id), NULL, -2, 1, &members), JOBQ_EINVAL,
                 "after must be");
    assert_error(jobq_queue_flow_members(queue, id, strlen(id), NULL, -1, 1001, &members),
                 JOBQ_EINVAL, "limit must be");
    assert_error(jobq_queue_flow_members(queue, "x", 1, NULL, -1, 1, &members), JOBQ_ENOTFOUND,
                 "no flow");
}

static void test_members_of_a_batch_are_found_by_their_jobs(void **state)
{
    jobq_message *added = fill(jobq_message_new(), "extra@b");
    jobq_job *job;

    (void)state;
    begin(JOBQ_FLOW_BATCH);
    add("good", 1);
    add("bad@a", 1);
    commit();
    job = reserve("default");
    assert_ok(jobq_job_add_members(job, &added, 1));
    jobq_message_free(added);
    finish(job, NULL);
    assert_members(0, 9, "0=good@?:done 1=bad@a:ready #0=extra@b:ready");
    run();
    assert_members(0, 9, "0=good@?:done 1=bad@a:dead #0=?@?:done");
}

/* ---- deleting (rule F4) ---------------------------------------------------------------------- */

static int64_t delete_any(const char *job_or_flow, bool dry_run)
{
    return jobq_test_count_changed(queue, job_or_flow, "any",
                                   (jobq_action){.kind = JOBQ_ACTION_DELETE, .dry_run = dry_run});
}

static void test_deleted_member_fails_its_flow_without_a_worker_for_its_queue(void **state)
{
    jobq_list *list;

    (void)state;
    begin(JOBQ_FLOW_CHAIN);
    add("first", 1);
    add("second@unserved", 1);
    commit();
    assert_runs("first");
    assert_ok(jobq_queue_jobs(queue, "unserved", strlen("unserved"), JOBQ_READY, 1, NULL, &list));
    assert_int_equal(
        delete_any(jobq_info_text(jobq_list_get(list, 0), JOBQ_INFO_ID, NULL), /* dry_run */ false),
        1);
    jobq_list_free(list);
    assert_runs("catch finally");
    assert_status("failed 0 1 1 0");
}

static void test_flow_can_be_deleted_once_it_has_finished(void **state)
{
    (void)state;
    for (int fails = 0; fails < 2; fails++) {
        begin(JOBQ_FLOW_CHAIN);
        add("first", 1);
        add(fails ? "bad@a" : "good@a", 2);
        commit();
        assert_int_equal(delete_any(id, /* dry_run */ false), 0);
        run();
        assert_int_equal(delete_any(id, /* dry_run */ true), 1);
        assert_int_equal(delete_any(id, /* dry_run */ false), 1);
        assert_int_equal(
            count_keys("default", JOBQ__KEY_FLOW) + count_keys("default", JOBQ__KEY_FLOW_DATA), 0);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_chain_passes_results_across_queues),
        TEST(test_member_waits_for_all_dependencies),
        TEST(test_wide_graph_takes_several_rounds),
        TEST(test_invalid_flows_store_nothing),
        TEST(test_capacity_refuses_producers_but_not_dependents),
        TEST(test_missing_result_is_not_nil),
        TEST(test_empty_batch_succeeds),
        TEST(test_retry_resumes_a_failed_flow),
        TEST(test_cleared_members_fail),
        TEST(test_cancelled_member_of_batch_is_pending_until_retried),
        TEST(test_deleting_a_member_does_not_cancel_the_others),
        TEST(test_failure_after_a_cancelled_member_cancels_the_batch),
        TEST(test_cancellation_is_final),
        TEST(test_no_retry_runs_a_member_of_a_cancelled_flow),
        TEST(test_member_waits_while_its_flow_cannot_be_read),
        TEST(test_failure_can_cancel_the_flow),
        TEST(test_large_batch_stores_only_its_first_members),
        TEST(test_unfinished_batch_is_abandoned),
        TEST(test_running_member_adds_members),
        TEST(test_flow_is_kept_while_a_job_needs_it),
        TEST(test_flows_are_listed_newest_first),
        TEST(test_sender_may_die_at_any_commit),
        TEST(test_idempotent_flow_can_be_repeated_after_a_lost_reply),
        TEST(test_repeating_an_abandoned_flow_fails),
        TEST(test_allocation_failure_loses_nothing),
        TEST(test_doctor_reports_lost_messages),
        TEST(test_damaged_record_affects_only_its_flow),
        TEST(test_doctor_names_a_flow_that_has_missed_an_event),
        TEST(test_unreadable_flow_continues_once_it_is_readable),
        TEST(test_unreadable_flow_can_be_cancelled),
        TEST(test_damaged_result_is_not_returned),
        TEST(test_doctor_names_a_flow_that_waits_for_a_worker),
        TEST(test_doctor_names_a_flow_that_nothing_can_advance),
        TEST(test_expired_flow_of_a_queue_without_a_worker_can_be_deleted),
        TEST(test_members_of_a_graph_keep_their_dependencies),
        TEST(test_members_are_listed_in_pages),
        TEST(test_members_of_a_batch_are_found_by_their_jobs),
        TEST(test_deleted_member_fails_its_flow_without_a_worker_for_its_queue),
        TEST(test_flow_can_be_deleted_once_it_has_finished),
    };

    return cmocka_run_group_tests_name("orchestration/flows", tests, NULL, NULL);
}
